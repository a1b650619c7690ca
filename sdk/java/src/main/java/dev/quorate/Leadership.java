package dev.quorate;

import java.time.Duration;

/**
 * One period of leading a group. All methods are thread-safe, and the checks take no lock and use
 * no network.
 *
 * <p>The work is asked to <i>finish</i> at a handover and when its campaign is closed: the lease
 * stays valid, and the successor waits. It is told to <i>stop</i> when only a quarter of the TTL is
 * left, or the tenure is revoked or lost. Neither is taken back: if the node keeps the group, there
 * is a new leadership with the same token.
 */
public interface Leadership {
  /** Returns the group's name. */
  String group();

  /** Returns the fencing token, an unsigned number. Send it with every write: see {@link Fence}. */
  long token();

  /** Returns whether to begin more work: false once it is to finish or to stop. */
  boolean shouldContinue();

  /** Returns whether to abandon the work in flight. */
  boolean shouldStop();

  /** Returns whether this node leads at this moment. Check this before each action. */
  boolean isValid();

  /** Returns how long the lease lasts unless it is extended, or zero if it is not valid. */
  Duration timeLeft();

  /**
   * Waits until the work is to finish or to stop.
   *
   * @throws InterruptedException if the thread is interrupted before that
   */
  void awaitFinish() throws InterruptedException;

  /**
   * Waits until the work is to finish or to stop, as a pause between jobs.
   *
   * @return false if the time has passed first
   * @throws InterruptedException if the thread is interrupted before that
   */
  boolean awaitFinish(Duration timeout) throws InterruptedException;

  /** Runs an action on a new thread when the work is told to stop, as to cancel a query. */
  void onStop(Runnable action);
}
