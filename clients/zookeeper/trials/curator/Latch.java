import java.io.PrintStream;
import java.util.List;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.retry.RetryForever;

/**
 * Latch SERVER TIMEOUT_MS PATH RECORD: contends through one server, and writes each change of its
 * connection and its leadership to the file RECORD, with the time of the machine's monotonic clock.
 */
public final class Latch {
    private Latch() {}

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        int timeout = Integer.parseInt(args[1]);
        PrintStream record = new PrintStream(args[3]);
        // The tracker would add the servers that ZooKeeper lists in /zookeeper/config.
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(args[0])
            .ensembleTracker(false).sessionTimeoutMs(timeout).connectionTimeoutMs(timeout)
            .retryPolicy(new RetryForever(100)).build();
        client.getConnectionStateListenable().addListener(
            (source, state) -> record.println(System.nanoTime() + " " + state));
        client.start();
        LeaderLatch latch = new LeaderLatch(client, args[2]);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                record.println(System.nanoTime() + " LEADS");
            }

            @Override
            public void notLeader() {
                record.println(System.nanoTime() + " STOPS");
            }
        });
        latch.start();

        Harness.serve((verb, argument) -> {
            switch (verb) {
                case "write" -> client.setData().forPath(latch.getOurPath());
                case "contenders" -> {
                    return client.getChildren().forPath(args[2]);
                }
                case "keep-reading" -> new Thread(() -> keepReading(client)).start();
                default -> throw new IllegalArgumentException(verb);
            }
            return List.of();
        });
    }

    /** Each answer to a read tells the client that its server is alive, as one to a ping does. */
    private static void keepReading(CuratorFramework client) {
        try {
            while (true) {
                client.checkExists().forPath("/");
                Thread.sleep(50);
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
    }
}
