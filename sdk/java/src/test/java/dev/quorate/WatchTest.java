package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Message;
import dev.quorate.v1.HostShardsRequest;
import dev.quorate.v1.ListNodesReply;
import dev.quorate.v1.ListNodesRequest;
import dev.quorate.v1.Mutation;
import dev.quorate.v1.MutationReply;
import dev.quorate.v1.SessionKey;
import io.grpc.MethodDescriptor.MethodType;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WatchTest {
  private final Cluster cluster = Cluster.shared();

  @Test
  void observerFollowsLeadersOverReconnects() throws Exception {
    var seen = new Events<Optional<Leader>>();
    var runs = new Events<Leadership>();
    var options = CampaignOptions.DEFAULT.withEndpoints("db:1").withMetadata(Map.of("k", "v"));
    try (var relay = new Relay(cluster.endpoints.getFirst());
        var node = cluster.node("observed").start();
        var one = relay.client().observe("observed/1");
        var all = node.client().observePrefix("observed/")) {
      one.addListener((_, leader) -> seen.add(leader));
      node.campaign("observed/10", Leadership::awaitFinish);
      final Campaign campaign = node.campaign("observed/1", options, Events.hold(runs));
      var leader = new Leader("observed", runs.next().token(), List.of("db:1"), Map.of("k", "v"));
      seen.expect(Optional.of(leader));
      Events.until(() -> all.leaders().size() == 2);
      assertEquals(Map.of("observed/1", leader), one.leaders());

      relay.cut();
      campaign.close();
      cluster.cli("group delete observed/1");
      relay.pointAt(cluster.endpoints.getLast());
      seen.expect(Optional.empty());
    }
  }

  @Test
  void routerFindsTheLeaderOfKey() throws Exception {
    var states = new Events<ConnectionState>();
    Client client = cluster.client().build();
    assertThrows(QuorateException.class, () -> client.router("routed"));
    cluster.cli("shards create routed --count 2 --replicas 1");
    try (var router = client.router("routed");
        var node = cluster.node("store-1").connectionListener(states::add).start()) {
      byte[] key = "a".getBytes(StandardCharsets.UTF_8);
      Route route = router.route(key).orElseThrow();
      assertEquals(List.of(0, 32_768), List.of(route.fromSlot(), route.toSlot()));
      assertEquals(2, router.routes().size());
      assertFalse(router.awaitChange(route, Duration.ZERO));

      states.expect(ConnectionState.CONNECTED);
      host(node, "routed");
      String show = "shards show " + route.shard();
      Events.until(() -> cluster.cli(show).contains(node.name()));
      var options = CampaignOptions.DEFAULT.withEndpoints("db:1");
      node.campaign(route.shard(), options, Leadership::awaitFinish);
      while (route.leader().isEmpty()) {
        assertTrue(router.awaitChange(route, Duration.ofMinutes(1)));
        route = router.route(key).orElseThrow();
      }
      assertEquals(List.of("db:1"), route.leader().orElseThrow().endpoints());
      assertEquals(Map.of("store-1", List.of("db:1")), route.replicas());
    }
  }

  /** Only a host may lead a shard, and this library has no call to become one. */
  private static void host(Node node, String set) throws InterruptedException {
    var view =
        call(
                node,
                "ListNodes",
                ListNodesRequest.getDefaultInstance(),
                ListNodesReply.getDefaultInstance())
            .getNodesList()
            .stream()
            .filter(each -> each.getSpec().getName().equals(node.name()))
            .findFirst()
            .orElseThrow();
    var request =
        HostShardsRequest.newBuilder()
            .setMutation(Mutation.newBuilder().setRequestId(Rpc.requestId()).setContract(1))
            .setSession(
                SessionKey.newBuilder()
                    .setId(view.getSession())
                    .setCreated(view.getSessionCreated()))
            .setSet(set);
    call(node, "HostShards", request.build(), MutationReply.getDefaultInstance());
  }

  private static <Q extends Message, R extends Message> R call(
      Node node, String name, Q request, R reply) throws InterruptedException {
    var method = Rpc.method("quorate.v1.Quorate/" + name, MethodType.UNARY, request, reply);
    var answered = node.client().servers.start(0, method, request, 60 * Clock.SECOND, _ -> {});
    answered.call().close();
    return answered.answer();
  }

  @Test
  void routeReplacesAllThatItOverlaps() {
    var table = new TreeMap<Integer, Route>();
    for (int[] slots : new int[][] {{0, 10}, {10, 20}, {20, 30}, {30, 40}, {15, 25}}) {
      Router.insert(table, new Route("s", slots[0], slots[1], 0, Optional.empty(), Map.of()));
    }
    assertEquals(Set.of(0, 15, 30), table.keySet());
  }

  @ParameterizedTest
  @CsvSource({"'', 62762", "a, 704", "user/1, 39540", "größe, 48784"})
  void slotsAreThoseOfTheServers(String key, int slot) {
    assertEquals(slot, Router.slotOf(key.getBytes(StandardCharsets.UTF_8)));
  }
}
