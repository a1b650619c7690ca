package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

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
  void routerFollowsSplits() throws Exception {
    Client client = cluster.client().build();
    assertThrows(QuorateException.class, () -> client.router("routed"));
    cluster.cli("shards create routed --count 2 --replicas 1");
    try (var router = client.router("routed")) {
      Route route = router.route("a".getBytes(StandardCharsets.UTF_8)).orElseThrow();
      assertEquals(List.of(0, 32_768), List.of(route.fromSlot(), route.toSlot()));
      assertEquals(2, router.routes().size());
      assertFalse(router.awaitChange(route, Duration.ZERO));
      cluster.cli("shards split " + route.shard());
      assertTrue(router.awaitChange(route, Duration.ofMinutes(1)));
    }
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
