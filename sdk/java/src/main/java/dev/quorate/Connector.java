package dev.quorate;

import dev.quorate.v1.NodeDown;
import dev.quorate.v1.NodeUp;
import dev.quorate.v1.Open;
import dev.quorate.v1.Opened;
import dev.quorate.v1.Resume;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/** Opens and resumes sessions: rules 10 to 12 of node.proto. Its methods block. */
final class Connector {
  /** A stream whose first answer was {@code Opened}. */
  record Link(Call<NodeUp, NodeDown> call, Opened opened, int server) {}

  private static final String TLS_HINT =
      "; if the servers run, do they need TLS, another CA or another client certificate?";
  private static final long OPEN_TIMEOUT = 3 * Clock.SECOND;

  private final Settings settings;
  private final Servers servers;

  Connector(Settings settings) {
    this.settings = settings;
    servers = settings.client().servers;
  }

  static boolean isGone(QuorateException error) {
    return error.is("unknown-session") || error.is("session-revoked");
  }

  /** Tries until it has a session, or a refusal that waiting cannot cure. Null once not wanted. */
  Link open(BooleanSupplier isWanted) throws InterruptedException {
    String action = "open a session for node " + settings.spec().getName();
    var retries = new Retries(action, servers.count());
    var open =
        Open.newBuilder()
            .setRequestId(Rpc.requestId())
            .setTtlMs(settings.ttl() / Clock.MILLISECOND)
            .setNode(settings.spec())
            .setContractMin(Rpc.CONTRACT_VERSION)
            .setContractMax(Rpc.CONTRACT_VERSION);
    long nameWait = Math.max(15 * Clock.SECOND, 3 * settings.ttl());
    long giveUpAt = Long.MAX_VALUE;
    int server = servers.preferred();
    while (isWanted.getAsBoolean()) {
      if (!settings.isHealthy()) {
        giveUpAt = Long.MAX_VALUE;
        retries.after(QuorateException.unavailable("its health callback is false"));
        TimeUnit.NANOSECONDS.sleep(settings.healthInterval());
        continue;
      }
      try {
        servers.survey();
        return ask(server, NodeUp.newBuilder().setOpen(open).build(), OPEN_TIMEOUT, _ -> {});
      } catch (QuorateException e) {
        if (e.is("node-live")) {
          giveUpAt = Math.min(giveUpAt, Clock.now() + nameWait);
        } else {
          // Sessions do not expire during an outage, so the wait for the name starts again.
          giveUpAt = Long.MAX_VALUE;
          server++;
        }
        boolean needsNewId = isGone(e) || e.is("node-live");
        if (!(needsNewId || e.isTransient()) || Clock.now() >= giveUpAt) {
          throw e.during(action);
        }
        if (needsNewId) {
          open.setRequestId(Rpc.requestId());
        }
        retries.after(
            e.is("unavailable") ? QuorateException.unavailable(e.getMessage() + TLS_HINT) : e);
      }
    }
    return null;
  }

  /**
   * Tries until a server resumes the session. Throws if the session is gone, or waiting cannot cure
   * a refusal. Null once not wanted.
   */
  Link resume(Link broken, long processed, BooleanSupplier isWanted) throws InterruptedException {
    var resume =
        Resume.newBuilder()
            .setSession(broken.opened.getSession())
            .setProcessed(processed)
            .setContractMin(Rpc.CONTRACT_VERSION)
            .setContractMax(Rpc.CONTRACT_VERSION);
    NodeUp hello = NodeUp.newBuilder().setResume(resume).build();
    var retries = new Retries("resume the session of node " + settings.spec().getName(), 1);
    for (int first = broken.server + 1; isWanted.getAsBoolean(); first++) {
      try {
        return new Round(hello, broken.opened).run(first);
      } catch (QuorateException e) {
        if (endsResuming(e)) {
          throw e;
        }
        retries.after(e);
      }
    }
    return null;
  }

  private static boolean endsResuming(QuorateException error) {
    return !error.isTransient();
  }

  private Link ask(int server, NodeUp hello, long timeout, Consumer<Call<NodeUp, NodeDown>> onStart)
      throws InterruptedException {
    var answered = servers.start(server, Rpc.NODE, hello, timeout, onStart);
    NodeDown answer = answered.answer();
    if (answer.hasOpened()) {
      return new Link(answered.call(), answer.getOpened(), answered.server());
    }
    answered.call().close();
    throw switch (answer.getMessageCase()) {
      case REFUSED ->
          servers.afterRefusal(
              answered.server(),
              answered.hadToken(),
              QuorateException.of(answer.getRefused().getError()));
      case SESSION_GONE -> new QuorateException("unknown-session", "the session has ended");
      default -> new QuorateException("internal", "the first answer is " + answer.getMessageCase());
    };
  }

  /** Asks one server after another without waiting for the last, and keeps the first stream. */
  private final class Round {
    private final NodeUp hello;
    private final Opened original;
    private final CompletableFuture<Link> winner = new CompletableFuture<>();
    private final Semaphore finished = new Semaphore(0);
    private final AtomicInteger failures = new AtomicInteger();
    private final long timeout =
        Math.clamp(settings.ttl() / 3, 200 * Clock.MILLISECOND, 2 * Clock.SECOND);
    private volatile QuorateException lastError = QuorateException.unavailable("no server answers");

    Round(NodeUp hello, Opened original) {
      this.hello = hello;
      this.original = original;
    }

    Link run(int first) throws InterruptedException {
      long stagger = Math.clamp(settings.ttl() / 32, 100 * Clock.MILLISECOND, Clock.SECOND);
      long deadline = Clock.now() + timeout;
      int asked = 0;
      while (!winner.isDone() && Clock.now() < deadline) {
        if (asked < servers.count()) {
          int server = first + asked++;
          Threads.PLATFORM.execute(() -> attempt(server));
        }
        finished.tryAcquire(Math.min(stagger, deadline - Clock.now()), TimeUnit.NANOSECONDS);
      }
      winner.completeExceptionally(lastError);
      if (winner.isCompletedExceptionally()) {
        throw (QuorateException) winner.exceptionNow();
      }
      return winner.resultNow();
    }

    private void attempt(int server) {
      try {
        Link link = ask(server, hello, timeout, this::closeUnlessWinner);
        verify(link.opened);
        winner.complete(link);
      } catch (QuorateException e) {
        lastError = e;
        if (endsResuming(e) || failures.incrementAndGet() == servers.count()) {
          winner.completeExceptionally(e);
        }
      } catch (InterruptedException _) {
        Thread.currentThread().interrupt();
      } finally {
        finished.release();
      }
    }

    private void closeUnlessWinner(Call<NodeUp, NodeDown> call) {
      winner.whenComplete(
          (link, _) -> {
            if (link == null || link.call != call) {
              call.close();
            }
          });
    }

    private void verify(Opened opened) {
      if (!opened.getSession().equals(original.getSession())
          || opened.getClusterId() != original.getClusterId()) {
        throw QuorateException.unavailable("a server has resumed another session");
      }
      if (opened.hasNode() && !opened.getNode().equals(settings.spec().getName())) {
        throw new QuorateException("unknown-session", "the session belongs to " + opened.getNode());
      }
    }
  }
}
