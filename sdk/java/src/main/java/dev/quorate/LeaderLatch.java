package dev.quorate;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Campaigns for one group until it is closed, like Curator's latch. It is thread-safe.
 *
 * <p>Unlike Curator's, it hands over on request, as when its node is drained. The successor begins
 * only when all of these hold:
 *
 * <ul>
 *   <li>each {@link Hold} is closed;
 *   <li>each listener's {@link LeaderLatchListener#notLeader} has returned;
 *   <li>a quarter of the TTL has passed since {@link #hasLeadership} or {@link #await} last said
 *       yes.
 * </ul>
 *
 * {@snippet :
 * try (var latch = new LeaderLatch(node, "reports")) {
 *   latch.start();
 *   try (var hold = latch.acquire()) {
 *     writeReport(hold.token());
 *   }
 * }
 * }
 */
public final class LeaderLatch implements AutoCloseable {
  /** One period in which the latch has the leadership. */
  private static final class Term {
    final Run run;

    /** Guarded by the latch's lock. */
    final Set<Hold> holds = new HashSet<>();

    /** Somebody may have begun work whose end the latch will not learn. */
    volatile boolean wasPolled;

    /** The thread that calls {@code isLeader}, until those calls return. Guarded by the lock. */
    Thread starter = Thread.currentThread();

    Term(Run run) {
      this.run = run;
    }
  }

  private static final Duration HOLD_WARNING = Duration.ofSeconds(10);

  private final Node node;
  private final CampaignOptions options;
  private final Campaign campaign;
  private final List<LeaderLatchListener> listeners = new CopyOnWriteArrayList<>();
  private final Object lock = new Object();
  private volatile Term term;
  private boolean isStarted;
  private boolean isClosed;

  /** A latch with {@link CampaignOptions#DEFAULT}. */
  public LeaderLatch(Node node, String group) {
    this(node, group, CampaignOptions.DEFAULT);
  }

  /** A latch that does nothing until it is started. */
  public LeaderLatch(Node node, String group, CampaignOptions options) {
    this.node = node;
    this.options = Objects.requireNonNull(options);
    campaign = node.newCampaign(group);
  }

  /**
   * Adds a listener. Do so before {@link #start}: it is not told of a leadership that has begun.
   */
  public void addListener(LeaderLatchListener listener) {
    listeners.add(Objects.requireNonNull(listener));
  }

  /** Removes a listener. If it was told that the latch leads, it is still told of the end. */
  public void removeListener(LeaderLatchListener listener) {
    listeners.remove(listener);
  }

  /** Begins to campaign, as {@link Node#campaign} does. Call this once. */
  public void start() {
    synchronized (lock) {
      if (isStarted || isClosed) {
        throw new IllegalStateException("a latch starts only once: create another");
      }
      node.begin(campaign, options, this::lead);
      isStarted = true;
    }
    campaign.ended.thenAccept(error -> Threads.PLATFORM.execute(() -> onEnded(error)));
  }

  /**
   * Returns whether to begin work, without a lock or the network. After true, no other node leads
   * for a quarter of the TTL. For work that may take longer, use {@link #acquire}.
   *
   * @throws QuorateException if the latch has ended with an error
   */
  public boolean hasLeadership() {
    Term current = term;
    if (current == null) {
      campaign.throwIfFailed();
      return false;
    }
    // Before the check, so that the end of the term sees it.
    if (!current.wasPolled) {
      current.wasPolled = true;
    }
    return current.run.shouldContinue();
  }

  /**
   * Waits until {@link #hasLeadership} is true. A thread with a valid hold does not wait.
   *
   * @throws QuorateException if the latch has ended with an error
   * @throws CancellationException if it or its node is closed
   * @throws InterruptedException if the thread is interrupted
   */
  public void await() throws InterruptedException {
    await(Long.MAX_VALUE, TimeUnit.NANOSECONDS);
  }

  /**
   * Like {@link #await()}, but returns false after the timeout.
   *
   * @throws InterruptedException if the thread is interrupted
   */
  public boolean await(long timeout, TimeUnit unit) throws InterruptedException {
    synchronized (lock) {
      return awaitTerm(unit.toNanos(timeout), () -> hasLeadership() || isHeldHere());
    }
  }

  /** The next term would wait for this thread's hold. */
  private boolean isHeldHere() {
    return term != null
        && term.holds.stream().anyMatch(it -> it.owner == Thread.currentThread() && it.isValid());
  }

  /**
   * Waits like {@link #await()}, and keeps a handover waiting until the result is closed. Several
   * threads may each have a hold. It is not reentrant: during a handover, it waits for all holds.
   *
   * @throws InterruptedException if the thread is interrupted
   */
  public Hold acquire() throws InterruptedException {
    return tryAcquire(Long.MAX_VALUE, TimeUnit.NANOSECONDS).orElseThrow();
  }

  /**
   * Like {@link #acquire}, but returns nothing after the timeout.
   *
   * @throws InterruptedException if the thread is interrupted
   */
  public Optional<Hold> tryAcquire(long timeout, TimeUnit unit) throws InterruptedException {
    synchronized (lock) {
      if (!awaitTerm(unit.toNanos(timeout), () -> term != null && term.run.shouldContinue())) {
        return Optional.empty();
      }
      var hold = new Hold(term);
      term.holds.add(hold);
      campaign.workers.add(hold.owner);
      return Optional.of(hold);
    }
  }

  /**
   * Resigns, and waits for the work as a handover does. Called by a listener, or by a thread that
   * has a hold, it does not wait.
   */
  @Override
  public void close() {
    synchronized (lock) {
      isClosed = true;
      lock.notifyAll();
      if (!isStarted) {
        return;
      }
    }
    campaign.close();
  }

  private boolean awaitTerm(long timeout, BooleanSupplier leads) throws InterruptedException {
    long began = System.nanoTime();
    while (true) {
      if (isClosed || campaign.ended.isDone()) {
        campaign.throwIfFailed();
        throw new CancellationException("the latch of group " + campaign.group + " is closed");
      }
      if (!isStarted) {
        throw new IllegalStateException("the latch is not started: call start() first");
      }
      if (leads.getAsBoolean()) {
        return true;
      }
      long left = Math.max(timeout, 0) - (System.nanoTime() - began);
      if (left <= 0) {
        return false;
      }
      TimeUnit.NANOSECONDS.timedWait(lock, left);
    }
  }

  private void lead(Run run) {
    var current = new Term(run);
    run.onStop(() -> stopHolds(current));
    synchronized (lock) {
      term = current;
      lock.notifyAll();
    }
    var told = List.copyOf(listeners);
    told.forEach(listener -> tell(() -> listener.isLeader(run)));
    synchronized (lock) {
      current.starter = null;
      Thread.interrupted();
    }
    uninterruptibly(run::awaitFinish);
    long askedAt = System.nanoTime();
    told.forEach(listener -> tell(listener::notLeader));
    synchronized (lock) {
      long warnAt = System.nanoTime() + HOLD_WARNING.toNanos();
      while (!current.holds.isEmpty()) {
        uninterruptibly(() -> lock.wait(HOLD_WARNING.toMillis()));
        if (System.nanoTime() - warnAt >= 0 && !current.holds.isEmpty()) {
          warnAt = System.nanoTime() + HOLD_WARNING.toNanos();
          var owners = current.holds.stream().map(hold -> hold.owner.getName()).toList();
          Log.warn("group " + campaign.group + " waits for the holds of " + owners);
        }
      }
      term = null;
    }
    if (current.wasPolled) {
      uninterruptibly(
          () -> TimeUnit.NANOSECONDS.sleep(askedAt + node.margin() - System.nanoTime()));
    }
  }

  private void tell(Runnable listener) {
    try {
      listener.run();
    } catch (Throwable e) {
      campaign.end(QuorateException.workFailed(campaign.group, e));
    }
  }

  private void stopHolds(Term ending) {
    synchronized (lock) {
      ending.holds.forEach(hold -> hold.stopped.complete(null));
      if (ending.starter != null) {
        ending.starter.interrupt();
      }
    }
  }

  private void onEnded(Optional<QuorateException> error) {
    synchronized (lock) {
      lock.notifyAll();
    }
    error.ifPresent(cause -> listeners.forEach(listener -> listener.failed(cause)));
  }

  private interface Wait {
    void run() throws InterruptedException;
  }

  /** A listener may have interrupted the thread, which must not release the tenure early. */
  private static void uninterruptibly(Wait wait) {
    while (true) {
      try {
        wait.run();
        return;
      } catch (InterruptedException _) {
        // Wait again.
      }
    }
  }

  /** Work in flight under the latch's leadership. Closing it says that the work is finished. */
  public final class Hold implements Leadership, AutoCloseable {
    private final Term of;
    private final Thread owner = Thread.currentThread();
    private final CompletableFuture<Void> stopped = new CompletableFuture<>();
    private volatile boolean isOpen = true;

    private Hold(Term of) {
      this.of = of;
    }

    @Override
    public String group() {
      return of.run.group();
    }

    @Override
    public long token() {
      return of.run.token();
    }

    @Override
    public boolean shouldContinue() {
      return isOpen && of.run.shouldContinue();
    }

    @Override
    public boolean shouldStop() {
      return !isOpen || of.run.shouldStop();
    }

    @Override
    public boolean isValid() {
      return isOpen && of.run.isValid();
    }

    @Override
    public Duration timeLeft() {
      return isOpen ? of.run.timeLeft() : Duration.ZERO;
    }

    @Override
    public void awaitFinish() throws InterruptedException {
      of.run.awaitFinish();
    }

    @Override
    public boolean awaitFinish(Duration timeout) throws InterruptedException {
      return of.run.awaitFinish(timeout);
    }

    @Override
    public void onStop(Runnable action) {
      stopped.thenRun(() -> Threads.PLATFORM.execute(action));
    }

    /** Lets a handover go on. Without one, the latch keeps the leadership. */
    @Override
    public void close() {
      synchronized (lock) {
        isOpen = false;
        if (of.holds.remove(this)) {
          campaign.workers.remove(owner);
          lock.notifyAll();
        }
      }
    }
  }
}
