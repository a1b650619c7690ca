import org.apache.helix.HelixManager;
import org.apache.helix.HelixManagerFactory;
import org.apache.helix.InstanceType;
import org.apache.helix.examples.LeaderStandbyStateModelFactory;

/** Node SERVERS NAME: a participant, and a controller that contends with the other node's. */
public final class Node {
    private Node() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        HelixManagerFactory.getZKHelixManager(
            Client.CLUSTER, args[1], InstanceType.CONTROLLER, args[0]).connect();
        HelixManager participant = HelixManagerFactory.getZKHelixManager(
            Client.CLUSTER, args[1], InstanceType.PARTICIPANT, args[0]);
        participant.getStateMachineEngine().registerStateModelFactory(
            Client.STATE_MODEL, new LeaderStandbyStateModelFactory());
        participant.connect();
        Thread.sleep(Long.MAX_VALUE);
    }
}
