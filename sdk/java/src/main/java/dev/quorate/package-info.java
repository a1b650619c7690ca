/**
 * Leader election with Quorate. Start with {@link dev.quorate.Node}, or with {@link
 * dev.quorate.LeaderLatch} if you know Curator. No argument or result is null.
 */
package dev.quorate;
