package dev.quorate;

import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/** Paces the attempts of one action, and logs why they fail after 3 s and then every 30 s. */
final class Retries {
  private static final long BOUND_MAX = 500 * Clock.MILLISECOND;

  private final String action;
  private final int attemptsPerRound;
  private long bound = 20 * Clock.MILLISECOND;
  private long logAt = System.nanoTime() + 3 * Clock.SECOND;
  private int failures;

  Retries(String action, int attemptsPerRound) {
    this.action = action;
    this.attemptsPerRound = attemptsPerRound;
  }

  /** Waits as long as the error asks, and a growing random time once a round has failed. */
  void after(QuorateException error) throws InterruptedException {
    if (System.nanoTime() - logAt >= 0) {
      logAt = System.nanoTime() + 30 * Clock.SECOND;
      Log.warn("still trying to " + action + ": " + error.getMessage());
    }
    long pause = error.retryAfter();
    if (++failures % attemptsPerRound == 0) {
      pause += ThreadLocalRandom.current().nextLong(bound);
      bound = Math.min(2 * bound, BOUND_MAX);
    }
    TimeUnit.NANOSECONDS.sleep(pause);
  }
}
