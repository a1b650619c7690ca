package dev.quorate;

/**
 * Told when a {@link LeaderLatch} gains and loses the leadership. The calls alternate, on one
 * thread. An exception ends the latch, so that it does not lead with nothing running.
 */
public interface LeaderLatchListener {
  /**
   * Start the work, and return: {@link #notLeader} waits for that. The thread is interrupted if the
   * work has to stop meanwhile.
   */
  void isLeader(Leadership leadership);

  /**
   * End the work, and return once it has ended: a handover waits for that. Hurry if {@link
   * Leadership#shouldStop} is true.
   */
  void notLeader();

  /** The latch has ended with an error, and will not lead again. */
  default void failed(QuorateException error) {}
}
