package dev.quorate;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** One call of a campaign's work. */
final class Run implements Leadership {
  /** A campaign's {@link Work}, or a latch. */
  interface Body {
    void lead(Run run) throws Exception;
  }

  private final Lease lease;
  private final Tenure tenure;
  private final long token;
  private final long margin;
  private final CountDownLatch finishing = new CountDownLatch(1);
  private final CompletableFuture<Void> stopped = new CompletableFuture<>();
  private volatile boolean isStopping;
  private volatile boolean hasReturned;

  Run(Lease lease, Tenure tenure, long margin) {
    this.lease = lease;
    this.tenure = tenure;
    this.margin = margin;
    token = tenure.token;
  }

  void finish() {
    finishing.countDown();
  }

  void stop() {
    // In this order: work that wakes up must see why.
    isStopping = true;
    finish();
    stopped.complete(null);
  }

  boolean wasAsked() {
    return isStopping || finishing.getCount() == 0;
  }

  void interruptOnStop(Thread thread) {
    stopped.thenRun(thread::interrupt);
  }

  void markReturned() {
    hasReturned = true;
    finish();
  }

  @Override
  public String group() {
    return tenure.id.getGroup();
  }

  @Override
  public long token() {
    return token;
  }

  @Override
  public boolean shouldContinue() {
    return nanosLeft() > 0 && !wasAsked();
  }

  @Override
  public boolean shouldStop() {
    return nanosLeft() == 0 || isStopping;
  }

  @Override
  public boolean isValid() {
    return nanosLeft() > 0;
  }

  @Override
  public Duration timeLeft() {
    return Duration.ofNanos(nanosLeft());
  }

  @Override
  public void awaitFinish() throws InterruptedException {
    awaitFinish(Duration.ofNanos(Long.MAX_VALUE));
  }

  @Override
  public boolean awaitFinish(Duration timeout) throws InterruptedException {
    try {
      return finishing.await(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS);
    } catch (InterruptedException e) {
      if (!isStopping) {
        throw e;
      }
      Thread.currentThread().interrupt();
      return true;
    }
  }

  @Override
  public void onStop(Runnable action) {
    stopped.thenRun(() -> Threads.PLATFORM.execute(action));
  }

  private long nanosLeft() {
    long left = lease.leadsUntil(tenure) - Clock.now();
    if (hasReturned) {
      return 0;
    }
    // The timer may be late. Work that returns because of this check has returned as asked, even if
    // the lease is extended meanwhile.
    if (left <= margin && !isStopping) {
      stop();
    }
    return Math.max(left, 0);
  }
}
