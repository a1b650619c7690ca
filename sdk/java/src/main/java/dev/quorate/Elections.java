package dev.quorate;

import dev.quorate.v1.NodeDown;
import dev.quorate.v1.Report;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/**
 * Runs a node's campaigns over one session after another. It lives on its {@link Loop}, except for
 * the methods that say otherwise.
 */
final class Elections implements Session.Owner {
  private record Timer(long at, Runnable action) {}

  /** A standby may miss a deletion, and hears of no lost role. */
  private static final long RECONTEND_INTERVAL = 30 * Clock.SECOND;

  private static final long CLOSE_TIMEOUT = 5 * Clock.SECOND;

  final Settings settings;
  final Loop loop;

  /** The campaigns that have not ended. {@link Node} adds them. */
  final Map<String, Campaign> campaigns = new ConcurrentHashMap<>();

  final CompletableFuture<Void> closed = new CompletableFuture<>();

  private final Consumer<ConnectionState> onState;
  private final Map<String, Contender> contenders = new LinkedHashMap<>();
  private final Set<Contender> unconfirmed = new LinkedHashSet<>();

  /** All have the same delay, so they are in order. */
  private final Queue<Timer> timers = new ArrayDeque<>();

  private Session session;
  private ConnectionState state;

  /** A run may have started since all were last told to stop. */
  private boolean mayHaveRuns;

  private long recontendAt;
  private long closeBy = Long.MAX_VALUE;
  private volatile boolean isClosing;
  private volatile QuorateException failure;

  Elections(Settings settings, Consumer<ConnectionState> onState) {
    this.settings = settings;
    this.onState = onState;
    loop = new Loop("quorate-node " + settings.spec().getName(), this::tick, this::onBug);
  }

  /** For any thread. */
  void start() {
    loop.post(this::open);
    loop.start();
  }

  /** For any thread. Why the node has given up, or null. */
  QuorateException failure() {
    return failure;
  }

  /** For any thread, but not after {@link #close}. */
  void begin(Campaign campaign, CampaignOptions options, Run.Body work) {
    loop.post(
        () -> {
          var contender = new Contender(campaign, this, options, work);
          contenders.put(campaign.group, contender);
          if (failure == null) {
            contender.step();
          } else {
            contender.end(failure);
          }
        });
  }

  /** For any thread. {@code error} may be null. */
  void end(Campaign campaign, QuorateException error) {
    loop.post(
        () -> {
          Contender contender = contenders.get(campaign.group);
          if (contender != null && contender.campaign == campaign) {
            contender.end(error);
          }
        });
  }

  /** For any thread. */
  void close() {
    loop.post(
        () -> {
          isClosing = true;
          forAll(contender -> contender.end(null));
        });
  }

  /** Null between sessions. */
  Session session() {
    return session == null || session.isEnded() ? null : session;
  }

  boolean hasTimeLeft() {
    boolean isLeft = session != null && !loop.isDue(session.lease.validUntil() - settings.margin());
    mayHaveRuns |= isLeft;
    return isLeft;
  }

  void stepWhenConfirmed(Contender contender) {
    unconfirmed.add(contender);
  }

  void afterPause(Runnable action) {
    timers.add(new Timer(Clock.now() + Clock.SECOND, action));
  }

  void remove(Campaign campaign, QuorateException error) {
    unconfirmed.remove(contenders.remove(campaign.group));
    campaigns.remove(campaign.group);
    if (error != null && error != failure) {
      Log.warn("a campaign has ended: " + error.getMessage(), error.getCause());
    }
    campaign.ended.complete(Optional.ofNullable(error));
  }

  @Override
  public void onEvent(Lease.Event event) {
    Tenure tenure = event.tenure();
    Contender contender = contenders.get(tenure.id.getGroup());
    switch (event.kind()) {
      case POLL -> session.requests.report(Report.newBuilder().setTenure(tenure.id).setPolled(0));
      case CATCH_UP ->
          session.requests.report(Report.newBuilder().setTenure(tenure.id).setReady(0));
      case ELECTED, ACTIVATED, REVOKED -> {
        if (tenure.isOver) {
          return;
        }
        if (contender != null) {
          contender.onElected(tenure);
        } else if (event.kind() != Lease.Kind.ELECTED) {
          // The election has crossed the withdrawal.
          session.release(tenure);
        }
      }
      case CONTINUE -> {
        if (contender != null) {
          contender.onHandoverCalledOff();
        }
      }
      case DRAINING, LOST -> {
        if (contender != null) {
          contender.step();
        }
      }
      default -> {}
    }
  }

  @Override
  public void onGroupDeleted(String group) {
    Contender contender = contenders.get(group);
    if (contender != null) {
      contender.contendAgain();
    }
  }

  @Override
  public void onContendAccepted(String group) {
    Contender contender = contenders.get(group);
    if (contender != null) {
      contender.onJoined();
    }
  }

  @Override
  public void onContendRefused(Map<String, QuorateException> errorsByGroup) {
    var unknown = new ArrayList<Contender>();
    errorsByGroup.forEach(
        (group, error) -> {
          Contender contender = contenders.get(group);
          if (contender == null) {
            return;
          }
          if (error.is("unknown-group") && contender.mayCreateGroup()) {
            unknown.add(contender);
          } else if (error.is("unknown-group")) {
            contender.onGroupDeleted();
            afterPause(contender::contendAgain);
          } else if (error.isTransient() || error.is("group-deleting") || Connector.isGone(error)) {
            afterPause(contender::contendAgain);
          } else {
            contender.end(error.during("contend for group " + group));
          }
        });
    if (!unknown.isEmpty()) {
      create(unknown);
    }
  }

  @Override
  public void onFatal(QuorateException error) {
    if (failure == null) {
      failure = error;
      Log.warn(
          "node " + settings.spec().getName() + " gives up: " + error.getMessage(),
          error.getCause());
      forAll(contender -> contender.end(error));
    }
  }

  private void onBug(Throwable bug) {
    if (session != null) {
      session.end();
    }
    onFatal(QuorateException.bug(bug));
  }

  private void create(List<Contender> unknown) {
    var specs = unknown.stream().map(Contender::groupSpec).toList();
    loop.await(
        () -> Groups.create(settings.client().servers, specs, this::isActive),
        refusals -> {
          for (Contender contender : unknown) {
            QuorateException refusal = refusals.get(contender.campaign.group);
            if (refusal == null) {
              contender.contendAgain();
            } else {
              contender.end(refusal);
            }
          }
        },
        this::onFatal);
  }

  private boolean isActive() {
    return !isClosing && failure == null;
  }

  private void open() {
    long floor = settings.client().tokens.floor();
    loop.await(
        () -> new Connector(settings).open(this::isActive),
        link -> onOpened(link, floor),
        this::onFatal);
  }

  private void onOpened(Connector.Link link, long floor) {
    if (link == null) {
      return;
    }
    if (closed.isDone()) {
      link.call().close();
      return;
    }
    session = new Session(settings, loop, this, floor, link);
    try {
      settings.client().tokens.admit(floor, NodeDown.newBuilder().setOpened(link.opened()).build());
    } catch (QuorateException e) {
      onFatal(e);
    }
    recontendAt = Clock.now() + RECONTEND_INTERVAL;
    forAll(Contender::step);
  }

  private void tick() {
    if (session != null) {
      session.receive();
      followLease();
    }
    while (!timers.isEmpty() && loop.isDue(timers.element().at)) {
      timers.remove().action.run();
    }
    if (session != null && loop.isDue(recontendAt)) {
      recontendAt = Clock.now() + RECONTEND_INTERVAL;
      forAll(Contender::contendAgain);
    }
    if (!isActive() && contenders.isEmpty()) {
      windDown();
    }
    if (session != null) {
      session.send();
    }
  }

  private void followLease() {
    boolean wasConfirmed =
        state == ConnectionState.CONNECTED || state == ConnectionState.RECONNECTED;
    if (session.isEnded()) {
      session = null;
      if (!isClosing && state != null && state != ConnectionState.LOST) {
        enter(ConnectionState.LOST);
      }
      if (isActive()) {
        open();
      }
    } else if (hasTimeLeft()) {
      if (!wasConfirmed) {
        enter(state == null ? ConnectionState.CONNECTED : ConnectionState.RECONNECTED);
      }
      var waiting = List.copyOf(unconfirmed);
      unconfirmed.clear();
      waiting.forEach(Contender::step);
    } else if (mayHaveRuns) {
      mayHaveRuns = false;
      forAll(Contender::stopRun);
      if (wasConfirmed && !session.lease.isOver()) {
        enter(ConnectionState.SUSPENDED);
      }
    }
  }

  /** All runs have returned, and there will be no more. */
  private void windDown() {
    if (session != null) {
      closeBy = Math.min(closeBy, Clock.now() + Math.min(CLOSE_TIMEOUT, 2 * settings.ttl()));
      session.close();
      if (loop.isDue(closeBy)) {
        session.end();
        loop.wake();
      }
    } else if (isClosing) {
      loop.stop();
      closed.complete(null);
    }
  }

  private void enter(ConnectionState next) {
    state = next;
    String message = "node " + settings.spec().getName() + ": the session is " + next;
    if (next == ConnectionState.SUSPENDED || next == ConnectionState.LOST) {
      Log.warn(message);
    } else {
      Log.debug(message);
    }
    onState.accept(next);
  }

  /** The action may remove contenders. */
  private void forAll(Consumer<Contender> action) {
    List.copyOf(contenders.values()).forEach(action);
  }
}
