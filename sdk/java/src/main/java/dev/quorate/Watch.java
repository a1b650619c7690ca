package dev.quorate;

import io.grpc.MethodDescriptor;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Follows a stream of changes on its own thread, at one server after another, until it is closed.
 */
final class Watch<Q, R> {
  /** Builds a state from the messages. */
  interface Reader<Q, R> {
    /** A new stream begins: forget what is incomplete, and return its request. */
    Q restart();

    /** Returns whether the state is complete after this message. */
    boolean read(R message);
  }

  /** An idle server speaks at least every ten seconds. */
  private static final long SILENCE_MAX = 12 * Clock.SECOND;

  private static final long FIRST_ANSWER_SECONDS = 10;

  private final Servers servers;
  private final String action;
  private final MethodDescriptor<Q, R> method;
  private final Reader<Q, R> reader;
  private final CompletableFuture<Void> first = new CompletableFuture<>();
  private final Thread thread;
  private volatile QuorateException error;
  private volatile boolean isClosed;
  private Retries retries;

  Watch(Servers servers, String action, MethodDescriptor<Q, R> method, Reader<Q, R> reader) {
    this.servers = servers;
    this.action = action;
    this.method = method;
    this.reader = reader;
    retries = new Retries(action, servers.count());
    thread = Thread.ofPlatform().daemon().name("quorate-watch").unstarted(this::run);
  }

  /** Starts, and waits for the first complete state. */
  void start() throws InterruptedException {
    thread.start();
    try {
      first.get(FIRST_ANSWER_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException | TimeoutException _) {
      close();
      throw error().orElse(QuorateException.unavailable(action + ": no server answers")).copy();
    } catch (InterruptedException e) {
      close();
      throw e;
    }
  }

  Optional<QuorateException> error() {
    return Optional.ofNullable(error);
  }

  void close() {
    isClosed = true;
    thread.interrupt();
  }

  private void run() {
    try {
      for (int server = servers.preferred(); !isClosed; server++) {
        try {
          follow(server);
        } catch (QuorateException e) {
          error = e.during(action);
          if (!e.isTransient() && first.completeExceptionally(e)) {
            return;
          }
          retries.after(e);
        }
      }
    } catch (InterruptedException _) {
      // Closed.
    }
  }

  private void follow(int server) throws InterruptedException {
    servers.survey();
    var answered = servers.start(server, method, reader.restart(), Servers.TIMEOUT, _ -> {});
    try (var call = answered.call()) {
      for (R message = answered.answer(); !isClosed; message = call.take(SILENCE_MAX)) {
        if (reader.read(message)) {
          error = null;
          first.complete(null);
        }
      }
    } finally {
      if (error == null) {
        retries = new Retries(action, servers.count());
      }
    }
  }
}
