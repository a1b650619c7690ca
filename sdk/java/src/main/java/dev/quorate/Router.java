package dev.quorate;

import dev.quorate.v1.RouteUpdate;
import dev.quorate.v1.WatchRoutesRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * The routes of a set of shards, kept up to date in the background: see {@link Client#router}.
 * Look-ups never wait. While no server answers, they return the last known routes.
 *
 * <p>A route may be out of date. If its leader refuses a key, call {@link #awaitChange} with a
 * short timeout, and try again.
 */
public final class Router implements AutoCloseable {
  private final Watch<WatchRoutesRequest, RouteUpdate> watch;
  private final Object changes = new Object();

  /** By their first slots. Replaced as a whole, so that look-ups take no lock. */
  private volatile NavigableMap<Integer, Route> routes = new TreeMap<>();

  Router(Servers servers, String set) throws InterruptedException {
    watch = new Watch<>(servers, "watch the routes of " + set, Rpc.WATCH_ROUTES, new Reader(set));
    watch.start();
  }

  /** Returns the slot of a key, from 0 to 65,535. It is the same in all SDKs and releases. */
  public static int slotOf(byte[] key) {
    // FNV-1a, with the final mix of splitmix64.
    long hash = 0xcbf2_9ce4_8422_2325L;
    for (byte each : key) {
      hash = (hash ^ Byte.toUnsignedLong(each)) * 0x100_0000_01b3L;
    }
    hash = (hash ^ (hash >>> 30)) * 0xbf58_476d_1ce4_e5b9L;
    hash = (hash ^ (hash >>> 27)) * 0x94d0_49bb_1331_11ebL;
    return (int) ((hash ^ (hash >>> 31)) >>> 48);
  }

  /** Returns the route of a key. */
  public Optional<Route> route(byte[] key) {
    int slot = slotOf(key);
    return Optional.ofNullable(routes.floorEntry(slot))
        .map(Map.Entry::getValue)
        .filter(route -> slot < route.toSlot());
  }

  /** Returns all routes, in the order of their slots. */
  public List<Route> routes() {
    return List.copyOf(routes.values());
  }

  /**
   * Waits until a route is no longer current.
   *
   * @return false if the time has passed first
   * @throws InterruptedException if the thread is interrupted
   */
  public boolean awaitChange(Route route, Duration timeout) throws InterruptedException {
    long began = System.nanoTime();
    synchronized (changes) {
      while (route.equals(routes.get(route.fromSlot()))) {
        long left =
            Math.max(TimeUnit.NANOSECONDS.convert(timeout), 0) - (System.nanoTime() - began);
        if (left <= 0) {
          return false;
        }
        TimeUnit.NANOSECONDS.timedWait(changes, left);
      }
      return true;
    }
  }

  /** Returns why the routes may be out of date, as during an outage or after a role was revoked. */
  public Optional<QuorateException> error() {
    return watch.error();
  }

  @Override
  public void close() {
    watch.close();
  }

  /** Replaces all routes that it overlaps. */
  static void insert(NavigableMap<Integer, Route> table, Route route) {
    var before = table.lowerEntry(route.fromSlot());
    if (before != null && before.getValue().toSlot() > route.fromSlot()) {
      table.remove(before.getKey());
    }
    table.subMap(route.fromSlot(), route.toSlot()).clear();
    table.put(route.fromSlot(), route);
  }

  private static Route routeOf(dev.quorate.v1.Route route) {
    var replicas = new HashMap<String, List<String>>();
    for (var replica : route.getReplicasList()) {
      replicas.put(replica.getNode(), List.copyOf(replica.getEndpointsList()));
    }
    var leader =
        Optional.of(route.getLeader())
            .filter(_ -> route.hasLeader())
            .map(
                known ->
                    new Leader(
                        known.getNode(), known.getToken(), known.getEndpointsList(), Map.of()));
    var slots = route.getSlots();
    return new Route(
        route.getShard(), slots.getFrom(), slots.getTo(), route.getEpoch(), leader, replicas);
  }

  private final class Reader implements Watch.Reader<WatchRoutesRequest, RouteUpdate> {
    private final String set;
    private final List<Route> parts = new ArrayList<>();
    private long revision;

    Reader(String set) {
      this.set = set;
    }

    @Override
    public WatchRoutesRequest restart() {
      parts.clear();
      return WatchRoutesRequest.newBuilder().setSet(set).setMinRevision(revision).build();
    }

    @Override
    public boolean read(RouteUpdate update) {
      update.getRoutesList().forEach(route -> parts.add(routeOf(route)));
      if (!update.getIsLast()) {
        return false;
      }
      revision = update.getRevision();
      if (!parts.isEmpty()) {
        var table = new TreeMap<>(routes);
        parts.forEach(route -> insert(table, route));
        parts.clear();
        synchronized (changes) {
          routes = table;
          changes.notifyAll();
        }
      }
      return true;
    }
  }
}
