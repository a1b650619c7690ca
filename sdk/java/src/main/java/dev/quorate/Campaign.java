package dev.quorate;

import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;

/**
 * A node's wish to lead one group. It lasts over losses and handovers: see {@link Node#campaign}.
 */
public final class Campaign implements AutoCloseable {
  final String group;

  /** Completes once no user code runs any more: with the error, if there is one. */
  final CompletableFuture<Optional<QuorateException>> ended = new CompletableFuture<>();

  /** The threads that the campaign's end waits for, and which therefore must not wait for it. */
  final Queue<Thread> workers = new ConcurrentLinkedQueue<>();

  private final Elections elections;

  Campaign(String group, Elections elections) {
    this.group = group;
    this.elections = elections;
  }

  /**
   * Waits until the campaign has ended: it or its node was closed, or the work returned by itself.
   *
   * @throws QuorateException if the servers refused it, or the work threw
   * @throws InterruptedException if the thread is interrupted. The campaign goes on.
   */
  public void await() throws InterruptedException {
    try {
      ended.get();
    } catch (ExecutionException e) {
      throw new AssertionError(e);
    }
    throwIfFailed();
  }

  /**
   * Asks the work to finish, waits until it has, and resigns. Called by the work itself, it does
   * not wait.
   */
  @Override
  public void close() {
    end(null);
    if (!workers.contains(Thread.currentThread())) {
      ended.join();
    }
  }

  /** {@code error} may be null. */
  void end(QuorateException error) {
    elections.end(this, error);
  }

  void throwIfFailed() {
    Optional<QuorateException> error = ended.getNow(Optional.empty());
    if (error.isPresent()) {
      throw error.get().copy();
    }
  }
}
