package dev.quorate;

import dev.quorate.v1.CreateGroupsRequest;
import dev.quorate.v1.ElectionPolicy;
import dev.quorate.v1.GroupSpec;
import dev.quorate.v1.Mutation;
import dev.quorate.v1.NamedSpec;
import dev.quorate.v1.OverduePolicy;
import dev.quorate.v1.PriorityPolicy;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;

/** Creates the groups that campaigns do not find. */
final class Groups {
  /** The defaults of {@code quorate group create}. */
  private static final GroupSpec DEFAULTS =
      GroupSpec.newBuilder()
          .setPolicy(ElectionPolicy.newBuilder().setPriority(PriorityPolicy.getDefaultInstance()))
          .setPrepareDeadlineMs(10_000)
          .setHandoverDeadlineMs(30_000)
          .setHandoverOverdue(OverduePolicy.OVERDUE_POLICY_ABORT)
          .setMinimumTenureMs(5_000)
          .setCooldownMs(1_000)
          .setCooldownMaxMs(60_000)
          .setSpread(true)
          .setWeight(1)
          .build();

  private Groups() {}

  static NamedSpec spec(String group, boolean readiness) {
    var spec = readiness ? DEFAULTS.toBuilder().setReadiness(true).build() : DEFAULTS;
    return NamedSpec.newBuilder().setName(group).setSpec(spec).build();
  }

  /**
   * Blocks, and returns the refusals by group. Contend again for all others: if one of them
   * existed, none was created.
   */
  static Map<String, QuorateException> create(
      Servers servers, List<NamedSpec> groups, BooleanSupplier isWanted)
      throws InterruptedException {
    try {
      createAll(servers, groups, isWanted);
      return Map.of();
    } catch (QuorateException e) {
      if (e.is("group-exists") || e.is("group-deleting")) {
        return Map.of();
      }
      if (groups.size() == 1) {
        String group = groups.getFirst().getName();
        return Map.of(group, e.during("create group " + group));
      }
      // One group that is refused must not end the campaigns of the others.
      var refusals = new HashMap<String, QuorateException>();
      for (NamedSpec group : groups) {
        refusals.putAll(create(servers, List.of(group), isWanted));
      }
      return refusals;
    }
  }

  private static void createAll(Servers servers, List<NamedSpec> groups, BooleanSupplier isWanted)
      throws InterruptedException {
    var retries = new Retries("create group " + groups.getFirst().getName(), servers.count());
    for (int server = servers.preferred(); isWanted.getAsBoolean(); server++) {
      // Each attempt may have its own id: after one that was applied, the groups exist.
      var mutation =
          Mutation.newBuilder().setRequestId(Rpc.requestId()).setContract(Rpc.CONTRACT_VERSION);
      var request =
          CreateGroupsRequest.newBuilder().setMutation(mutation).addAllGroups(groups).build();
      try {
        servers.start(server, Rpc.CREATE_GROUPS, request, Servers.TIMEOUT, _ -> {}).call().close();
        return;
      } catch (QuorateException e) {
        if (!e.isTransient()) {
          throw e;
        }
        retries.after(e);
      }
    }
  }
}
