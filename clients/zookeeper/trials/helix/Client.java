import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import org.apache.helix.AccessOption;
import org.apache.helix.HelixAdmin;
import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.manager.zk.ZKHelixAdmin;
import org.apache.helix.model.BuiltInStateModelDefinitions;
import org.apache.helix.model.ExternalView;
import org.apache.helix.model.InstanceConfig;
import org.apache.helix.zookeeper.datamodel.ZNRecord;

/** Client SERVERS NODE...: creates a cluster, and then uses it as a spectator. */
public final class Client {
    static final String CLUSTER = "trial";
    static final String STATE_MODEL = "LeaderStandby";
    private static final String RESOURCE = "table";

    private Client() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        HelixAdmin admin = new ZKHelixAdmin.Builder().setZkAddress(args[0]).build();
        admin.addCluster(CLUSTER);
        admin.addStateModelDef(CLUSTER, STATE_MODEL,
            BuiltInStateModelDefinitions.LeaderStandby.getStateModelDefinition());
        for (String node : List.of(args).subList(1, args.length)) {
            admin.addInstance(CLUSTER, new InstanceConfig(node));
        }
        admin.addResource(CLUSTER, RESOURCE, 8, STATE_MODEL, "FULL_AUTO");
        admin.rebalance(CLUSTER, RESOURCE, 2);
        HelixManager spectator = HelixManagerFactory.getZKHelixManager(
            CLUSTER, "client", InstanceType.SPECTATOR, args[0]);
        spectator.connect();
        var store = spectator.getHelixPropertyStore();
        Harness.serve((verb, key) -> switch (verb) {
            case "write" -> {
                if (!store.set("/keys/" + key, new ZNRecord(key), AccessOption.PERSISTENT)) {
                    throw new IllegalStateException("not written");
                }
                yield List.of();
            }
            case "read" -> store.getChildren("/keys", null, AccessOption.PERSISTENT, 0, 0)
                .stream().map(ZNRecord::getId).toList();
            case "leaders" -> leaders(admin.getResourceExternalView(CLUSTER, RESOURCE));
            default -> throw new IllegalArgumentException(verb);
        });
    }

    /** The node that leads each partition. */
    private static Collection<String> leaders(ExternalView view) {
        List<String> leaders = new ArrayList<>();
        for (String partition : view == null ? List.<String>of() : view.getPartitionSet()) {
            view.getStateMap(partition).forEach((node, state) -> {
                if (state.equals("LEADER")) {
                    leaders.add(node);
                }
            });
        }
        return leaders;
    }
}
