package dev.quorate;

/**
 * The state of a node's session, with the names that Curator uses. A change of server that is over
 * before the lease runs low is not reported.
 */
public enum ConnectionState {
  /** The first session is confirmed. */
  CONNECTED,
  /** Only a quarter of the TTL is left, so all work is told to stop. The session may yet last. */
  SUSPENDED,
  /** A session is confirmed again: the same one, or a new one after {@link #LOST}. */
  RECONNECTED,
  /**
   * The session has ended, with all its tenures. A session outlives an outage of the servers, so a
   * node that is cut off learns this only when it reaches them again.
   */
  LOST
}
