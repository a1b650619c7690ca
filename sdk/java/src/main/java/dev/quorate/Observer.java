package dev.quorate;

import dev.quorate.v1.GroupState;
import dev.quorate.v1.Phase;
import dev.quorate.v1.WatchGroupsRequest;
import dev.quorate.v1.WatchItem;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BiConsumer;
import java.util.function.Predicate;

/**
 * Who leads some groups, kept up to date in the background: see {@link Client#observe}. Look-ups
 * never wait. While no server answers, they return the last known state.
 */
public final class Observer implements AutoCloseable {
  private final Map<String, Leader> leaders = new ConcurrentHashMap<>();
  private final Watch<WatchGroupsRequest, WatchItem> watch;

  /** Its monitor keeps the changes and the calls in order. */
  private final List<BiConsumer<String, Optional<Leader>>> listeners = new CopyOnWriteArrayList<>();

  Observer(Servers servers, String prefix, Predicate<String> isWanted) throws InterruptedException {
    var reader = new Reader(prefix, isWanted);
    watch = new Watch<>(servers, "observe \"" + prefix + "\"", Rpc.WATCH_GROUPS, reader);
    watch.start();
  }

  /** Returns the leader of a group, unless it has none or is not observed. */
  public Optional<Leader> leader(String group) {
    return Optional.ofNullable(leaders.get(group));
  }

  /** Returns the groups that have a leader. */
  public Map<String, Leader> leaders() {
    return Map.copyOf(leaders);
  }

  /**
   * Calls the listener with each group that has a leader, and then with each change, on the
   * observer's thread. After a reconnect, changes in between may be left out.
   */
  public void addListener(BiConsumer<String, Optional<Leader>> listener) {
    synchronized (listeners) {
      leaders.forEach((group, leader) -> listener.accept(group, Optional.of(leader)));
      listeners.add(listener);
    }
  }

  /** Returns why the state may be out of date, as during an outage or after a role was revoked. */
  public Optional<QuorateException> error() {
    return watch.error();
  }

  @Override
  public void close() {
    watch.close();
  }

  /** {@code leader} is null if there is none. */
  private void set(String group, Leader leader) {
    synchronized (listeners) {
      Leader before = leader == null ? leaders.remove(group) : leaders.put(group, leader);
      if (Objects.equals(before, leader)) {
        return;
      }
      for (var listener : listeners) {
        try {
          listener.accept(group, Optional.ofNullable(leader));
        } catch (RuntimeException | Error e) {
          Log.warn("a listener for group " + group + " failed", e);
        }
      }
    }
  }

  private static Leader leaderOf(GroupState state) {
    if (state.getPhase() != Phase.PHASE_ACTIVE && state.getPhase() != Phase.PHASE_DRAINING) {
      return null;
    }
    var published = state.getConfiguration();
    return new Leader(
        state.getNode(),
        state.getToken(),
        published.getEndpointsList(),
        published.getMetadataMap());
  }

  private final class Reader implements Watch.Reader<WatchGroupsRequest, WatchItem> {
    private final String prefix;
    private final Predicate<String> isWanted;
    private final Map<String, GroupState> snapshot = new HashMap<>();
    private long revision;

    Reader(String prefix, Predicate<String> isWanted) {
      this.prefix = prefix;
      this.isWanted = isWanted;
    }

    @Override
    public WatchGroupsRequest restart() {
      snapshot.clear();
      return WatchGroupsRequest.newBuilder().setPrefix(prefix).setMinRevision(revision).build();
    }

    @Override
    public boolean read(WatchItem item) {
      switch (item.getItemCase()) {
        case SNAPSHOT_CHUNK ->
            item.getSnapshotChunk().getGroupsList().stream()
                .filter(state -> isWanted.test(state.getName()))
                .forEach(state -> snapshot.put(state.getName(), state));
        case SNAPSHOT_END -> {
          revision = item.getSnapshotEnd().getRevision();
          leaders.keySet().stream()
              .filter(group -> !snapshot.containsKey(group))
              .forEach(group -> set(group, null));
          snapshot.forEach((group, state) -> set(group, leaderOf(state)));
          snapshot.clear();
        }
        case DELTA -> {
          revision = item.getDelta().getRevision();
          GroupState state = item.getDelta().getGroup();
          if (isWanted.test(state.getName())) {
            set(state.getName(), item.getDelta().getDeleted() ? null : leaderOf(state));
          }
        }
        case PROGRESS -> revision = item.getProgress().getRevision();
        case RESYNC -> snapshot.clear();
        default -> {}
      }
      return item.hasSnapshotEnd();
    }
  }
}
