package dev.quorate;

import dev.quorate.v1.NodeSpec;
import java.util.concurrent.ThreadFactory;
import java.util.function.BooleanSupplier;

/** A node's options. The TTL is in nanoseconds, and {@code health} may be null. */
record Settings(
    Client client, NodeSpec spec, long ttl, BooleanSupplier health, ThreadFactory threads) {
  /** Runs stop when only this much of the lease is left. */
  long margin() {
    return ttl / 4;
  }

  /** Calls the user's code, which may block. */
  boolean isHealthy() {
    try {
      return health == null || health.getAsBoolean();
    } catch (RuntimeException | Error e) {
      Log.warn("the health callback of node " + spec.getName() + " failed", e);
      return false;
    }
  }

  /** How long an unhealthy node waits before it asks again. */
  long healthInterval() {
    return Math.min(ttl / 10, Clock.SECOND);
  }
}
