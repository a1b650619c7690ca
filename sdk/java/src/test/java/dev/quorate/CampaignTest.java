package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;

class CampaignTest {
  private final Cluster cluster = Cluster.shared();
  private final Events<Leadership> runs = new Events<>();

  @Test
  void handoverWaitsForTheWork() throws Exception {
    var mayReturn = new CountDownLatch(1);
    try (var a = cluster.node("handover-a").start();
        var b = cluster.node("handover-b").start()) {
      a.campaign(
          "handover",
          leadership -> {
            Events.hold(runs).lead(leadership);
            mayReturn.await();
          });
      final Leadership first = runs.next();
      b.campaign("handover", Events.hold(runs));
      cluster.awaitContender("handover", b.name());
      cluster.cli("group transfer handover --to handover-b --no-wait");
      first.awaitFinish();
      assertTrue(cluster.cli("group show handover").contains("draining"));
      assertTrue(first.isValid() && !first.shouldStop() && !first.shouldContinue());
      assertTrue(runs.isEmpty());
      mayReturn.countDown();
      assertTrue(runs.next().token() > first.token());
      assertFalse(first.isValid());
    }
  }

  @Test
  void workHasPlatformThreadUnlessTheNodeSaysOtherwise() throws Exception {
    var threads = new Events<Thread>();
    Work work = _ -> threads.add(Thread.currentThread());
    try (var a = cluster.node("threads-a").start();
        var b = cluster.node("threads-b").threadFactory(Thread.ofVirtual().factory()).start()) {
      a.campaign("threads-a", work).await();
      assertFalse(threads.next().isVirtual());
      b.campaign("threads-b", work).await();
      assertTrue(threads.next().isVirtual());
    }
  }

  @Test
  void cancelledHandoverStartsAnotherRunUnderTheSameToken() throws Exception {
    var mayReturn = new CountDownLatch(1);
    try (var a = cluster.node("abort-a").ttl(Duration.ofSeconds(6)).start();
        var b = cluster.node("abort-b").start()) {
      a.campaign(
          "abort",
          leadership -> {
            Events.hold(runs).lead(leadership);
            mayReturn.await();
          });
      final Leadership first = runs.next();
      b.campaign("abort", Leadership::awaitFinish);
      cluster.awaitContender("abort", b.name());
      cluster.cli("group transfer abort --to abort-b --no-wait");
      first.awaitFinish();
      cluster.cli("group transfer abort --abort");
      Events.awaitKeepAlive(first);
      mayReturn.countDown();
      assertEquals(first.token(), runs.next().token());
    }
  }

  @Test
  void closingWaitsForTheWorkAndFreesTheName() throws Exception {
    var wasValid = new AtomicBoolean();
    try (var node = cluster.node("closing").start()) {
      node.campaign(
          "closing",
          leadership -> {
            Events.hold(runs).lead(leadership);
            cluster.cli("status");
            wasValid.set(leadership.isValid());
          });
      runs.next();
      assertThrows(IllegalStateException.class, () -> node.campaign("closing", _ -> {}));
    }
    assertTrue(wasValid.get());
    assertFalse(cluster.cli("session list").contains("closing"));
  }

  @Test
  void workThatReturnsOrThrowsEndsTheCampaignAndResigns() throws Exception {
    try (var a = cluster.node("ends-a").start();
        var b = cluster.node("ends-b").start()) {
      a.campaign("ends", runs::add).await();
      assertFalse(runs.next().isValid());
      var bug = new StackOverflowError();
      Campaign failing =
          a.campaign(
              "ends",
              _ -> {
                throw bug;
              });
      assertSame(bug, assertThrows(QuorateException.class, failing::await).getCause());
      b.campaign("ends", runs::add).await();
      assertTrue(runs.next().token() > 0);
    }
  }

  @Test
  void workMayCloseItsOwnNode() throws Exception {
    Node node = cluster.node("self").start();
    node.campaign("self", _ -> node.close()).await();
    node.close();
    assertThrows(IllegalStateException.class, () -> node.campaign("self", _ -> {}));
  }

  @Test
  void deletedGroupInterruptsTheWorkAndStaysDeleted() throws Exception {
    var isFirst = new AtomicBoolean(true);
    try (var node = cluster.node("deleted").start()) {
      node.campaign(
          "deleted",
          leadership -> {
            runs.add(leadership);
            if (isFirst.getAndSet(false)) {
              Thread.sleep(Long.MAX_VALUE);
            }
          });
      final Leadership first = runs.next();
      cluster.cli("group delete deleted");
      Thread.sleep(2_000);
      // This fails if the node has created it.
      cluster.cli("group create deleted");
      assertTrue(runs.next().token() > first.token());
      assertTrue(first.shouldStop());
    }
  }

  @Test
  void failedReadinessIsTriedAgainInAnotherTenure() throws Exception {
    // The node creates the first with readiness. The second is active before the callback runs.
    cluster.cli("group create ready/active --policy freshest");
    try (var node = cluster.node("ready").start()) {
      for (String group : List.of("ready/preparing", "ready/active")) {
        var tokens = new CopyOnWriteArrayList<Long>();
        Readiness second = token -> tokens.add(token) && tokens.size() == 2;
        node.campaign(group, CampaignOptions.DEFAULT.withReadiness(second), Events.hold(runs));
        long token = runs.next().token();
        assertEquals(List.of(tokens.getFirst(), token), tokens);
        assertTrue(token > tokens.getFirst());
      }
    }
  }

  @Test
  void handsOverInGroupWithReadiness() throws Exception {
    var options = CampaignOptions.DEFAULT.withReadiness(_ -> true);
    try (var a = cluster.node("warm-a").start();
        var b = cluster.node("warm-b").start()) {
      a.campaign("warm", options, Events.hold(runs));
      final long first = runs.next().token();
      b.campaign("warm", options, Events.hold(runs));
      cluster.awaitContender("warm", b.name());
      cluster.cli("node drain warm-a");
      assertTrue(runs.next().token() > first);
    }
  }

  @Test
  void refusalEndsOnlyItsCampaign() throws Exception {
    cluster.cli("group create labels/east --require zone=east");
    cluster.cli("group create labels/west --require zone=west");
    try (var node = cluster.node("labels").label("zone", "west").start()) {
      Campaign refused = node.campaign("labels/east", Events.hold(runs));
      node.campaign("labels/west", Events.hold(runs));
      assertEquals("not-eligible", assertThrows(QuorateException.class, refused::await).code());
      assertEquals("labels/west", runs.next().group());
    }
  }

  @Test
  void leadsMoreGroupsThanFitOneBatch() throws Exception {
    var leading = new CountDownLatch(2_500);
    try (var node = cluster.node("many").start()) {
      for (int i = 0; i < 2_500; i++) {
        node.campaign(
            "many/" + i,
            leadership -> {
              leading.countDown();
              leadership.awaitFinish();
            });
      }
      leading.await();
    }
  }
}
