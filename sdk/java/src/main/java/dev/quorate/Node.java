package dev.quorate;

import dev.quorate.v1.NodeSpec;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * One process of your service: it has one session at a time, and campaigns for any number of
 * groups. It connects in the background, and keeps trying while no server answers. It is
 * thread-safe, and its threads are daemons.
 *
 * {@snippet :
 * try (var node = Node.builder().closeOnExit().start()) {
 *   node.campaign("reports", leadership -> {
 *     while (leadership.shouldContinue()) {
 *       writeReport(leadership.token());
 *     }
 *   }).await();
 * }
 * }
 */
public final class Node implements AutoCloseable {
  /** The default deadline of a handover. */
  private static final long EXIT_TIMEOUT_SECONDS = 30;

  private final Elections elections;
  private final Thread hook = new Thread(this::closeAtExit, "quorate-exit");
  private final Object lock = new Object();
  private boolean isClosed;

  private Node(Settings settings, List<Consumer<ConnectionState>> listeners) {
    Executor notifier = Threads.serial("quorate-listeners");
    elections =
        new Elections(
            settings,
            state -> listeners.forEach(listener -> notifier.execute(() -> listener.accept(state))));
  }

  /** Returns a builder with the default options. */
  public static Builder builder() {
    return new Builder();
  }

  /** Returns the node's name. */
  public String name() {
    return elections.settings.spec().getName();
  }

  /** Returns its client, to observe groups or to route keys. */
  public Client client() {
    return elections.settings.client();
  }

  /** Campaigns with {@link CampaignOptions#DEFAULT}. */
  public Campaign campaign(String group, Work work) {
    return campaign(group, CampaignOptions.DEFAULT, work);
  }

  /**
   * Campaigns for a group, and creates it if necessary. Calls the work whenever the node comes to
   * lead, but never while an earlier call runs. Returns at once: {@link Campaign#await} throws a
   * refusal.
   *
   * @throws IllegalStateException if the node is closed, or campaigns for this group already
   * @throws QuorateException if the node has given up, as after a wrong password
   */
  public Campaign campaign(String group, CampaignOptions options, Work work) {
    Objects.requireNonNull(work);
    return begin(
        newCampaign(group),
        options,
        run -> {
          run.interruptOnStop(Thread.currentThread());
          work.lead(run);
        });
  }

  /**
   * Asks all work to finish, waits until it has, and ends the session. Called by the work itself,
   * it does not wait.
   */
  @Override
  public void close() {
    beginClosing();
    Thread current = Thread.currentThread();
    if (elections.campaigns.values().stream().noneMatch(each -> each.workers.contains(current))) {
      elections.closed.join();
    }
  }

  long margin() {
    return elections.settings.margin();
  }

  Campaign newCampaign(String group) {
    return new Campaign(Limits.name("group", group), elections);
  }

  Campaign begin(Campaign campaign, CampaignOptions options, Run.Body body) {
    Objects.requireNonNull(options);
    synchronized (lock) {
      if (isClosed) {
        throw new IllegalStateException("the node is closed");
      }
      if (elections.failure() != null) {
        throw elections.failure().copy();
      }
      if (elections.campaigns.putIfAbsent(campaign.group, campaign) != null) {
        throw new IllegalStateException(
            "the node campaigns for group " + campaign.group + " already: close that first");
      }
      elections.begin(campaign, options, body);
    }
    return campaign;
  }

  private void beginClosing() {
    synchronized (lock) {
      if (!isClosed) {
        isClosed = true;
        elections.close();
      }
    }
  }

  private void closeAtExit() {
    beginClosing();
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(EXIT_TIMEOUT_SECONDS);
    while (!elections.closed.isDone() && System.nanoTime() - deadline < 0) {
      elections.closed.copy().completeOnTimeout(null, 100, TimeUnit.MILLISECONDS).join();
      var left = List.copyOf(elections.campaigns.values());
      if (!left.isEmpty() && left.stream().allMatch(Node::hasCalledExit)) {
        return;
      }
    }
  }

  /** Work that calls {@code System.exit} waits for the hooks, and never returns. */
  private static boolean hasCalledExit(Campaign campaign) {
    return campaign.workers.stream()
        .flatMap(worker -> Stream.of(worker.getStackTrace()))
        .anyMatch(frame -> frame.getClassName().equals("java.lang.Shutdown"));
  }

  private void installHook() {
    Runtime.getRuntime().addShutdownHook(hook);
    elections.closed.thenRun(
        () -> {
          try {
            Runtime.getRuntime().removeShutdownHook(hook);
          } catch (IllegalStateException _) {
            // The JVM is exiting.
          }
        });
  }

  /** The options of a node. A bad one throws {@link IllegalArgumentException}. */
  public static final class Builder {
    private final NodeSpec.Builder spec = NodeSpec.newBuilder().setWeight(1);
    private final List<Consumer<ConnectionState>> listeners = new ArrayList<>();
    private Client client;
    private Duration ttl = Duration.ofSeconds(5);
    private BooleanSupplier health;
    private ThreadFactory threads = Thread.ofPlatform().daemon().name("quorate-work-", 1).factory();
    private boolean closesOnExit;

    private Builder() {}

    /** How to reach the servers. By default, a client with the default options. */
    public Builder client(Client client) {
      this.client = Objects.requireNonNull(client);
      return this;
    }

    /** A name that no other live node has. By default, the host's with a random suffix. */
    public Builder name(String name) {
      spec.setName(Limits.name("node", name));
      return this;
    }

    /** Adds a label, which groups can require or prefer. */
    public Builder label(String key, String value) {
      spec.putLabels(key, value);
      return this;
    }

    /** How long the node keeps its groups without reaching the servers. By default, 5 s. */
    public Builder ttl(Duration ttl) {
      if (ttl.compareTo(Duration.ofMillis(100)) < 0 || ttl.compareTo(Duration.ofDays(1)) > 0) {
        throw new IllegalArgumentException("the TTL is " + ttl + ": choose 100 ms to one day");
      }
      this.ttl = ttl;
      return this;
    }

    /**
     * Asked before each keep-alive. While it is false, throws or hangs, none is sent, so that the
     * node loses its groups after the TTL.
     */
    public Builder health(BooleanSupplier health) {
      this.health = Objects.requireNonNull(health);
      return this;
    }

    /**
     * Makes the thread of each call of the work or of a latch's listeners. By default, a platform
     * thread. Virtual threads suit thousands of groups, but work that computes on them holds up
     * other groups' work.
     */
    public Builder threadFactory(ThreadFactory threads) {
      this.threads = Objects.requireNonNull(threads);
      return this;
    }

    /** Adds a listener. The listeners are called in order, on one thread. */
    public Builder connectionListener(Consumer<ConnectionState> listener) {
      listeners.add(Objects.requireNonNull(listener));
      return this;
    }

    /**
     * Closes the node in a shutdown hook, as at Ctrl-C and SIGTERM. The hook waits up to 30 s for
     * the work, unless that has called {@code System.exit}. Then the JVM exits, and the lease runs
     * out.
     */
    public Builder closeOnExit() {
      closesOnExit = true;
      return this;
    }

    /**
     * Starts the node, without waiting for a server.
     *
     * @throws IllegalStateException if the JVM denies the native access that the clock needs
     */
    public Node start() {
      Clock.require();
      var named = spec.clone();
      if (named.getName().isEmpty()) {
        named.setName(randomName()).putLabels("quorate.ephemeral", "true");
      }
      var settings =
          new Settings(
              client == null ? Client.builder().build() : client,
              Limits.size("node's name and labels", named.build()),
              ttl.toMillis() * Clock.MILLISECOND,
              health,
              threads);
      var node = new Node(settings, List.copyOf(listeners));
      if (closesOnExit) {
        node.installHook();
      }
      node.elections.start();
      return node;
    }

    private static String randomName() {
      String host;
      try {
        host = InetAddress.getLocalHost().getHostName();
      } catch (UnknownHostException _) {
        host = System.getenv().getOrDefault("HOSTNAME", "node");
      }
      return host + "-" + HexFormat.of().formatHex(Rpc.requestId().toByteArray(), 0, 4);
    }
  }
}
