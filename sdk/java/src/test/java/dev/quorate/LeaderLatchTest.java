package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.Test;

class LeaderLatchTest {
  private final Cluster cluster = Cluster.shared();
  private final Events<String> events = new Events<>();

  @Test
  void handoverWaitsForHoldsAndListeners() throws Exception {
    var mayReturn = new CompletableFuture<Void>();
    try (var a = cluster.node("latch-a").start();
        var b = cluster.node("latch-b").start();
        var first = new LeaderLatch(a, "latch");
        var second = new LeaderLatch(b, "latch")) {
      first.addListener(new Listener(() -> {}, mayReturn::join));
      first.start();
      first.acquire().close();
      final var hold = first.acquire();
      events.expect("isLeader");
      second.start();
      cluster.awaitContender("latch", b.name());
      assertFalse(second.await(1, TimeUnit.MILLISECONDS));

      cluster.cli("group transfer latch --to latch-b --no-wait");
      events.expect("notLeader");
      assertTrue(first.tryAcquire(0, TimeUnit.SECONDS).isEmpty());
      assertTrue(first.await(0, TimeUnit.SECONDS), "this thread has a hold");
      mayReturn.complete(null);
      assertTrue(cluster.cli("group show latch").contains("draining"));
      assertTrue(hold.isValid() && !hold.shouldContinue());
      hold.close();
      try (var next = second.acquire()) {
        assertTrue(next.token() > hold.token());
      }
    }
  }

  @Test
  void closeWaitsForTheListener() throws Exception {
    var mayReturn = new CompletableFuture<Void>();
    try (var node = cluster.node("listener").start()) {
      var latch = new LeaderLatch(node, "listener");
      latch.addListener(new Listener(() -> {}, mayReturn::join));
      latch.start();
      events.expect("isLeader");
      var closing = CompletableFuture.runAsync(latch::close, Threads.PLATFORM);
      events.expect("notLeader");
      assertTrue(cluster.cli("group list listener").contains("listener"));
      assertFalse(closing.isDone());
      mayReturn.complete(null);
      closing.get();
      assertThrows(CancellationException.class, latch::await);
    }
  }

  @Test
  void pollingUserHandsOverAfterQuarterOfTheTtl() throws Exception {
    Duration ttl = Duration.ofSeconds(8);
    try (var a = cluster.node("poll-a").ttl(ttl).start();
        var b = cluster.node("poll-b").start();
        var first = new LeaderLatch(a, "poll");
        var second = new LeaderLatch(b, "poll")) {
      first.start();
      first.await();
      second.start();
      cluster.awaitContender("poll", b.name());
      final long askedAt = System.nanoTime();
      assertTrue(first.hasLeadership());
      cluster.cli("group transfer poll --to poll-b --no-wait");
      second.acquire().close();
      assertTrue(System.nanoTime() - askedAt >= ttl.toNanos() / 4);
      assertFalse(first.hasLeadership());
    }
  }

  @Test
  void revocationStopsHoldsAndTheLatchLeadsAgain() throws Exception {
    try (var node = cluster.node("force").start();
        var latch = new LeaderLatch(node, "force")) {
      latch.start();
      long token;
      try (var hold = latch.acquire()) {
        token = hold.token();
        hold.onStop(() -> events.add("stop"));
        cluster.cli("group transfer force --force --no-wait");
        events.expect("stop");
        assertFalse(hold.isValid());
      }
      try (var hold = latch.acquire()) {
        assertTrue(hold.token() > token);
      }
    }
  }

  @Test
  void stopInterruptsSlowListener() throws Exception {
    Runnable slow =
        () -> {
          while (!Thread.currentThread().isInterrupted()) {
            LockSupport.park();
          }
        };
    try (var node = cluster.node("slow").start();
        var latch = new LeaderLatch(node, "slow")) {
      var listener = new Listener(slow, () -> {});
      latch.addListener(listener);
      latch.start();
      events.expect("isLeader");
      latch.removeListener(listener);
      cluster.cli("group transfer slow --force --no-wait");
      events.expect("notLeader");
    }
  }

  @Test
  void listenerThatThrowsEndsTheLatch() throws Exception {
    try (var node = cluster.node("throws").start();
        var latch = new LeaderLatch(node, "throws")) {
      latch.addListener(new Listener(List.of()::getFirst, () -> {}));
      latch.start();
      events.expect("isLeader");
      events.expect("notLeader");
      events.expect("work-failed");
      assertThrows(QuorateException.class, latch::hasLeadership);
      assertThrows(QuorateException.class, latch::await);
      node.campaign("throws", _ -> {}).await();
    }
  }

  private final class Listener implements LeaderLatchListener {
    private final Runnable onLeader;
    private final Runnable onNotLeader;

    Listener(Runnable onLeader, Runnable onNotLeader) {
      this.onLeader = onLeader;
      this.onNotLeader = onNotLeader;
    }

    @Override
    public void isLeader(Leadership leadership) {
      events.add("isLeader");
      onLeader.run();
    }

    @Override
    public void notLeader() {
      events.add("notLeader");
      onNotLeader.run();
    }

    @Override
    public void failed(QuorateException error) {
      events.add(error.code());
    }
  }
}
