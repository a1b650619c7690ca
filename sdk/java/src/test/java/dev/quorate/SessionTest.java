package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SessionTest {
  private static final Duration SHORT = Duration.ofSeconds(4);

  private final Cluster cluster = Cluster.shared();
  private final Events<Leadership> runs = new Events<>();
  private final Events<ConnectionState> states = new Events<>();

  @Test
  void nodeThatIsCutOffStopsBeforeItsLeaseEndsAndWithdrawsWhileTheWorkGoesOn() throws Exception {
    var validAtStop = new Events<Boolean>();
    var mayReturn = new CompletableFuture<Void>();
    try (var relay = new Relay(cluster.endpoints.getFirst());
        var a =
            cluster
                .node("cut-a")
                .client(relay.client())
                .ttl(Duration.ofSeconds(8))
                .connectionListener(states::add)
                .start();
        var b = cluster.node("cut-b").start()) {
      a.campaign(
          "cut",
          leadership -> {
            Events.hold(runs).lead(leadership);
            validAtStop.add(leadership.shouldStop() && leadership.isValid());
            mayReturn.join();
          });
      final Leadership first = runs.next();
      final Campaign standby = b.campaign("cut", Events.hold(runs));
      relay.cut();
      validAtStop.expect(true);
      final Leadership second = runs.next();
      assertFalse(first.isValid());

      relay.pointAt(cluster.endpoints.getFirst());
      states.expect(ConnectionState.CONNECTED);
      states.expect(ConnectionState.SUSPENDED);
      states.expect(ConnectionState.LOST);
      states.expect(ConnectionState.RECONNECTED);
      standby.close();
      assertFalse(cluster.cli("group show cut").contains("cut-a"));
      mayReturn.complete(null);
      assertTrue(runs.next().token() > second.token());
    }
  }

  @Test
  void campaignsAgainAfterItsSessionIsRevoked() throws Exception {
    try (var node = cluster.node("revoked").ttl(SHORT).start()) {
      node.campaign("revoked", Events.hold(runs));
      Leadership first = runs.next();
      var listed = cluster.cli("session list").lines().filter(line -> line.contains("revoked"));
      cluster.cli("session revoke " + listed.findFirst().orElseThrow().strip().split(" ")[0]);
      assertTrue(runs.next().token() > first.token());
      assertTrue(first.shouldStop());
    }
  }

  @Test
  void unhealthyNodeLosesItsGroupsUntilItRecovers() throws Exception {
    var isHealthy = new AtomicBoolean(true);
    try (var node =
        cluster
            .node("health")
            .ttl(SHORT)
            .health(isHealthy::get)
            .connectionListener(states::add)
            .start()) {
      node.campaign("health", Events.hold(runs));
      final Leadership first = runs.next();
      isHealthy.set(false);
      Events.until(() -> states.next() == ConnectionState.LOST);
      assertTrue(first.shouldStop() && runs.isEmpty());
      isHealthy.set(true);
      assertTrue(runs.next().token() > first.token());
    }
  }

  @Test
  void givesUpIfItsNameStaysInUse() throws Exception {
    try (var first = cluster.node("twice").start()) {
      first.campaign("twice", Events.hold(runs));
      runs.next();
      try (var second = cluster.node("twice").ttl(SHORT).start()) {
        Campaign campaign = second.campaign("twice", Events.hold(runs));
        assertEquals("node-live", assertThrows(QuorateException.class, campaign::await).code());
      }
    }
  }

  @Test
  void doesNotLeadOnceTokensHaveGoneBack() {
    Client client = cluster.client().build();
    client.tokens.admit(0, TokensTest.activate("restored", Long.MAX_VALUE));
    try (var node = cluster.node("restored").client(client).start()) {
      assertEquals("tokens-gone-back", Events.refusal(node, "restored"));
    }
  }

  @Test
  void keepsLeadingWhileServersAreFrozenAndKilled(@TempDir Path folder) throws Exception {
    try (var own = Cluster.start(folder, 3);
        var first = new Relay(own.endpoints.get(0));
        var second = new Relay(own.endpoints.get(1));
        var third = new Relay(own.endpoints.get(2))) {
      var relays = List.of(first, second, third);
      var client =
          Client.builder().endpoints(first.endpoint(), second.endpoint(), third.endpoint());
      try (var node = own.node("a").client(client.build()).ttl(Duration.ofSeconds(12)).start()) {
        node.campaign("g", Events.hold(runs));
        final Leadership leadership = runs.next();
        int frozen = serverInUse(relays, -1);
        own.signal(frozen, "STOP");
        serverInUse(relays, frozen);
        Events.awaitKeepAlive(leadership);
        own.signal(frozen, "CONT");

        own.signal(serverInUse(relays, -1), "KILL");
        Events.awaitKeepAlive(leadership);
        assertTrue(leadership.shouldContinue());
      }
    }
  }

  /** Waits until only one server has a connection, and it is not the given one. */
  private static int serverInUse(List<Relay> relays, int except) throws Exception {
    var used = new ArrayList<Integer>();
    Events.until(
        () -> {
          used.clear();
          IntStream.range(0, relays.size()).filter(i -> relays.get(i).isInUse()).forEach(used::add);
          return used.size() == 1 && used.getFirst() != except;
        });
    return used.getFirst();
  }

  @Test
  void sessionOutlivesAnOutageOfAllServers(@TempDir Path folder) throws Exception {
    try (var own = Cluster.start(folder, 1);
        var node = own.node("a").ttl(SHORT).start()) {
      node.campaign("g", Events.hold(runs));
      Leadership first = runs.next();
      own.signal(0, "STOP");
      first.awaitFinish();
      own.signal(0, "CONT");
      assertTrue(runs.next().token() >= first.token());
    }
  }

  @Test
  void sigtermLetsTheWorkFinishAndEndsTheSession() throws Exception {
    var builder =
        Cluster.java(
            "--enable-native-access=ALL-UNNAMED",
            "dev.quorate.trial.TrialNode",
            "work",
            "sigterm",
            "sigterm/",
            "1",
            "20000");
    builder.environment().put("QUORATE_ENDPOINTS", String.join(",", cluster.endpoints));
    Process java = builder.redirectError(ProcessBuilder.Redirect.DISCARD).start();
    try {
      assertTrue(java.inputReader().readLine().startsWith("begin "));
      // Unlike `Process.destroy`, this leaves the output open.
      java.toHandle().destroy();
      String last = java.inputReader().readAllLines().getLast();
      assertTrue(last.startsWith("stop ") && !last.endsWith(" 0"), last);
      assertFalse(cluster.cli("session list").contains("sigterm"));
    } finally {
      java.destroyForcibly();
    }
  }
}
