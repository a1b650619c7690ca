package dev.quorate;

/**
 * Lets only the newest leader write to a resource. Keep one at the resource for each group, and
 * store {@link #highest} with the data. It is thread-safe.
 */
public final class Fence {
  private long highest;

  /** A fence that has seen no token. */
  public Fence() {}

  /** A fence with the highest token that the resource has stored. */
  public Fence(long highest) {
    this.highest = highest;
  }

  /**
   * Runs a write, unless a newer leader has written. Writes run one at a time, so that an old one
   * cannot land after a new one.
   *
   * @throws QuorateException with the code {@code stale-token}. Do not retry: stop leading.
   */
  public synchronized void admit(long token, Runnable write) {
    if (Long.compareUnsigned(token, highest) < 0) {
      throw new QuorateException(
          "stale-token",
          "the fencing token %s is older than %s, which has written already"
              .formatted(Long.toUnsignedString(token), Long.toUnsignedString(highest)));
    }
    highest = token;
    write.run();
  }

  /** Returns the highest token that was admitted. */
  public synchronized long highest() {
    return highest;
  }
}
