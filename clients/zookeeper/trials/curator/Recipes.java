import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.apache.curator.RetryPolicy;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;

/** Recipes SERVERS: two sessions use each of Curator's recipes against each other. */
public final class Recipes {
    private static final RetryPolicy RETRY = new RetryNTimes(100, 100);
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();

    private final CuratorFramework ann;
    private final CuratorFramework bob;

    private Recipes(String servers) throws InterruptedException {
        ann = connect(servers);
        bob = connect(servers);
    }

    public static void main(String[] args) throws Exception {
        Harness.exitOnFailure();
        Recipes recipes = new Recipes(args[0]);
        recipes.leaveNodesToExpire();
        recipes.locks();
        recipes.semaphore();
        recipes.counters();
        recipes.barrierAndQueue();
        Harness.report("mutex, read-write lock, semaphore, counters, barrier and queue");
        recipes.selector();
        recipes.transaction();
        Harness.report("leader selector and transactions");
        recipes.failover();
        Harness.report("latch, mutex, cache and group outlive their server and the leader");
        recipes.awaitExpiry();
        Harness.report("an empty container and a TTL node are deleted");
        System.exit(0);
    }

    private static CuratorFramework connect(String servers) throws InterruptedException {
        CuratorFramework client = CuratorFrameworkFactory.newClient(servers, 30_000, 15_000, RETRY);
        client.start();
        check("the client connects", client.blockUntilConnected(60, SECONDS));
        return client;
    }

    private static void check(String fact, boolean holds) {
        if (!holds) {
            throw new AssertionError("expected: " + fact);
        }
    }

    private static void await(String fact, Callable<Boolean> holds) throws Exception {
        long deadline = System.nanoTime() + SECONDS.toNanos(90);
        while (!holds.call()) {
            check(fact, System.nanoTime() < deadline);
            Thread.sleep(20);
        }
    }

    private void leaveNodesToExpire() throws Exception {
        ann.create().creatingParentContainersIfNeeded().forPath("/container/child");
        ann.delete().forPath("/container/child");
        ann.create().withTtl(1000).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath("/ttl");
    }

    private void awaitExpiry() throws Exception {
        await("the TTL node expires", () -> bob.checkExists().forPath("/ttl") == null);
        await("the container is deleted", () -> bob.checkExists().forPath("/container") == null);
    }

    private void locks() throws Exception {
        // Unconditional reads and writes lose updates unless the mutex excludes.
        ann.create().forPath("/sum", "0".getBytes(UTF_8));
        List<Callable<Void>> adders = new ArrayList<>();
        for (CuratorFramework client : List.of(ann, bob, ann, bob)) {
            InterProcessMutex mutex = new InterProcessMutex(client, "/mutex");
            adders.add(() -> {
                for (int round = 0; round < 10; round++) {
                    check("the mutex is granted", mutex.acquire(60, SECONDS));
                    int sum = Integer.parseInt(new String(client.getData().forPath("/sum"), UTF_8));
                    client.setData().forPath("/sum", String.valueOf(sum + 1).getBytes(UTF_8));
                    mutex.release();
                }
                return null;
            });
        }
        for (Future<Void> adder : THREADS.invokeAll(adders)) {
            adder.get();
        }
        // A write brings the session up to date, whichever server it uses.
        ann.create().forPath("/summed");
        check("no update is lost", new String(ann.getData().forPath("/sum"), UTF_8).equals("40"));

        var anns = new InterProcessReadWriteLock(ann, "/shared");
        var bobs = new InterProcessReadWriteLock(bob, "/shared");
        check("a reader enters", anns.readLock().acquire(60, SECONDS));
        check("readers share", bobs.readLock().acquire(60, SECONDS));
        bobs.readLock().release();
        check("a reader excludes a writer", !bobs.writeLock().acquire(200, MILLISECONDS));
        anns.readLock().release();
        check("the writer follows", bobs.writeLock().acquire(60, SECONDS));
    }

    private void semaphore() throws Exception {
        var anns = new InterProcessSemaphoreV2(ann, "/semaphore", 2);
        var bobs = new InterProcessSemaphoreV2(bob, "/semaphore", 2);
        Lease first = anns.acquire(60, SECONDS);
        check("two leases are granted", first != null && anns.acquire(60, SECONDS) != null);
        check("a third is not", bobs.acquire(200, MILLISECONDS) == null);
        first.close();
        check("a returned lease is granted", bobs.acquire(60, SECONDS) != null);
    }

    private void counters() throws Exception {
        for (long expected = 1; expected <= 10; expected++) {
            var counter = new DistributedAtomicLong(expected % 2 == 0 ? ann : bob, "/long", RETRY);
            check("the counter counts", counter.increment().postValue() == expected);
        }
        try (var anns = new SharedCount(ann, "/count", 0);
                var bobs = new SharedCount(bob, "/count", 0)) {
            anns.start();
            bobs.start();
            var stale = bobs.getVersionedValue();
            anns.setCount(7);
            await("the count is shared", () -> bobs.getCount() == 7);
            check("a stale version is refused", !bobs.trySetCount(stale, 8));
        }
    }

    private void barrierAndQueue() throws Exception {
        var anns = new DistributedDoubleBarrier(ann, "/barrier", 2);
        var bobs = new DistributedDoubleBarrier(bob, "/barrier", 2);
        Future<Boolean> entered = THREADS.submit(() -> anns.enter(60, SECONDS));
        Thread.sleep(200);
        check("one member waits", !entered.isDone());
        check("two members enter", bobs.enter(60, SECONDS) && entered.get());
        Future<Boolean> left = THREADS.submit(() -> anns.leave(60, SECONDS));
        check("two members leave", bobs.leave(60, SECONDS) && left.get());

        var producer = new SimpleDistributedQueue(ann, "/queue");
        var consumer = new SimpleDistributedQueue(bob, "/queue");
        for (byte item = 0; item < 10; item++) {
            producer.offer(new byte[] {item});
        }
        for (byte item = 0; item < 10; item++) {
            check("the queue keeps its order", consumer.poll(60, SECONDS)[0] == item);
        }
    }

    private void selector() throws Exception {
        CountDownLatch turns = new CountDownLatch(2);
        var listener = new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework client) {
                turns.countDown();
            }
        };
        try (var anns = new LeaderSelector(ann, "/selector", listener);
                var bobs = new LeaderSelector(bob, "/selector", listener)) {
            anns.start();
            bobs.start();
            check("both take a turn", turns.await(60, SECONDS));
        }
    }

    private void transaction() throws Exception {
        var op = ann.transactionOp();
        ann.transaction().forOperations(op.create().forPath("/a"), op.create().forPath("/a/b"));
        try {
            ann.transaction().forOperations(
                op.delete().forPath("/a/b"), op.check().withVersion(9).forPath("/a"));
            check("a wrong version fails the transaction", false);
        } catch (KeeperException.BadVersionException expected) {
            check("the transaction deleted nothing", ann.checkExists().forPath("/a/b") != null);
        }
    }

    private void failover() throws Exception {
        var leading = new LeaderLatch(ann, "/latch");
        var waiting = new LeaderLatch(bob, "/latch");
        leading.start();
        await("the first latch leads", leading::hasLeadership);
        waiting.start();
        check("the mutex is granted", new InterProcessMutex(ann, "/held").acquire(60, SECONDS));
        var members = new GroupMember(bob, "/group", "bob");
        members.start();
        new GroupMember(ann, "/group", "ann").start();
        await("the group has two members", () -> members.getCurrentMembers().size() == 2);
        CuratorCache cache = CuratorCache.build(bob, "/cached");
        cache.start();

        // Only the text form of a client names its server. The cache's watches must move.
        String client = bob.getZookeeperClient().getZooKeeper().toString();
        String server = client.replaceAll(".*remoteserver:\\S*/(\\S+) .*", "$1");
        var mutex = new InterProcessMutex(bob, "/held");
        for (String victim : List.of(server, "leader")) {
            Harness.request("kill " + victim);
            String path = "/cached/after/" + victim;
            ann.create().idempotent().creatingParentsIfNeeded().forPath(path, new byte[1]);
            await("the cache follows", () -> cache.get(path).isPresent());
            await("the first latch still leads", leading::hasLeadership);
            check("the second latch still waits", !waiting.hasLeadership());
            check("the mutex is still held", !mutex.acquire(200, MILLISECONDS));
            Harness.request("restore");
        }

        ann.close();
        await("the second latch leads", waiting::hasLeadership);
        check("the mutex ends with its session", mutex.acquire(60, SECONDS));
        await("the group has one member", () -> members.getCurrentMembers().size() == 1);
    }
}
