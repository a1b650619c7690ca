package dev.quorate;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Where the keys of some slots are served.
 *
 * @param shard the shard's name, which is also that of its group
 * @param fromSlot its first slot
 * @param toSlot the slot after its last
 * @param epoch the epoch of its replica set, or 0 if it has none
 * @param leader its leader, if it has one
 * @param replicas the nodes that have its data, including the leader, with their addresses
 */
public record Route(
    String shard,
    int fromSlot,
    int toSlot,
    long epoch,
    Optional<Leader> leader,
    Map<String, List<String>> replicas) {
  /** Copies the map. */
  public Route {
    replicas = Map.copyOf(replicas);
  }
}
