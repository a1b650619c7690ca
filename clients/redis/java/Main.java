import io.lettuce.core.ReadFrom;
import io.lettuce.core.RedisClient;
import io.lettuce.core.RedisURI;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Collectors;
import org.redisson.Redisson;
import org.redisson.config.Config;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.Jedis;
import redis.clients.jedis.RedisSentinelClient;

/** Writes to the primary and reads from a replica for ever, through Jedis, Lettuce or Redisson. */
public final class Main {
  private static final String HOST = "127.0.0.1";
  private static final String PASSWORD = System.getenv("PASSWORD");
  private static final List<Integer> PORTS =
      Arrays.stream(System.getenv("PORTS").split(" ")).map(Integer::valueOf).toList();

  private Main() {}

  private static Runnable jedis() {
    var config = DefaultJedisClientConfig.builder().password(PASSWORD).timeoutMillis(500).build();
    var sentinels = PORTS.stream().map(it -> new HostAndPort(HOST, it)).collect(Collectors.toSet());
    var primary =
        RedisSentinelClient.builder()
            .masterName("db")
            .clientConfig(config)
            .sentinels(sentinels)
            .sentinelClientConfig(config)
            .build();
    return () -> {
      primary.incr("jedis");
      // Jedis does not choose replicas by itself.
      try (var sentinel = new Jedis(sentinels.iterator().next(), config)) {
        var usable = sentinel.sentinelReplicas("db").stream().filter(it -> it.get("flags").equals("slave"));
        var port = Integer.parseInt(usable.findFirst().orElseThrow().get("port"));
        try (var replica = new Jedis(new HostAndPort(HOST, port), config)) {
          replica.get("jedis");
        }
      }
    };
  }

  private static Runnable lettuce() {
    var uri = RedisURI.builder().withSentinelMasterId("db").withPassword(PASSWORD.toCharArray());
    PORTS.forEach(it -> uri.withSentinel(HOST, it, PASSWORD));
    var connection = MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri.build());
    connection.setTimeout(Duration.ofMillis(500));
    connection.setReadFrom(ReadFrom.REPLICA);
    return () -> {
      connection.sync().incr("lettuce");
      connection.sync().get("lettuce");
    };
  }

  private static Runnable redisson() {
    var config = new Config().setPassword(PASSWORD);
    var servers = config.useSentinelServers().setMasterName("db").setTimeout(500).setRetryAttempts(0);
    servers.setSentinelPassword(PASSWORD);
    PORTS.forEach(it -> servers.addSentinelAddress("redis://" + HOST + ":" + it));
    var client = Redisson.create(config);
    return () -> {
      client.getAtomicLong("redisson").incrementAndGet();
      client.getBucket("redisson", org.redisson.client.codec.StringCodec.INSTANCE).get();
    };
  }

  public static void main(String[] arguments) throws InterruptedException {
    var round =
        switch (arguments[0]) {
          case "jedis" -> jedis();
          case "lettuce" -> lettuce();
          default -> redisson();
        };
    while (true) {
      try {
        round.run();
      } catch (RuntimeException error) {
        System.out.println(error);
      }
      Thread.sleep(50);
    }
  }
}
