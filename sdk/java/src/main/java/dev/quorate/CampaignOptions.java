package dev.quorate;

import dev.quorate.v1.ProposedConfiguration;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** How a node contends for a group. Immutable: begin with {@link #DEFAULT}. */
public final class CampaignOptions {
  /** Priority 0, nothing published, and no readiness callback. */
  public static final CampaignOptions DEFAULT =
      new CampaignOptions(0, ProposedConfiguration.getDefaultInstance(), null);

  final int priority;
  final ProposedConfiguration configuration;

  /** May be null. */
  final Readiness readiness;

  private CampaignOptions(int priority, ProposedConfiguration configuration, Readiness readiness) {
    this.priority = priority;
    this.configuration = Limits.size("endpoints and metadata", configuration);
    this.readiness = readiness;
  }

  /** Elections prefer a higher priority. */
  public CampaignOptions withPriority(int priority) {
    return new CampaignOptions(priority, configuration, readiness);
  }

  /** Observers see these addresses while the node leads. */
  public CampaignOptions withEndpoints(String... endpoints) {
    var changed = configuration.toBuilder().clearEndpoints().addAllEndpoints(List.of(endpoints));
    return new CampaignOptions(priority, changed.build(), readiness);
  }

  /** Observers see this while the node leads. With the endpoints, it may take 64 KiB. */
  public CampaignOptions withMetadata(Map<String, String> metadata) {
    var changed = configuration.toBuilder().clearMetadata().putAllMetadata(metadata);
    return new CampaignOptions(priority, changed.build(), readiness);
  }

  /** The node leads only after this callback has returned true. */
  public CampaignOptions withReadiness(Readiness readiness) {
    return new CampaignOptions(priority, configuration, Objects.requireNonNull(readiness));
  }
}
