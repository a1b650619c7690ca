package dev.quorate;

import java.util.List;
import java.util.Map;

/**
 * The node that leads a group, as last heard.
 *
 * @param node its name
 * @param token the fencing token of its tenure
 * @param endpoints the addresses that it publishes
 * @param metadata what else it publishes; empty in a {@link Route}
 */
public record Leader(
    String node, long token, List<String> endpoints, Map<String, String> metadata) {
  /** Copies the collections. */
  public Leader {
    endpoints = List.copyOf(endpoints);
    metadata = Map.copyOf(metadata);
  }
}
