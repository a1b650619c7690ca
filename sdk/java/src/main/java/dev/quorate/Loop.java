package dev.quorate;

import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * The thread that owns a node's state. It runs no user code, and waits for no lock that user code
 * can hold. Each turn runs the posted tasks, and then the tick.
 */
final class Loop {
  /** Timers stand still during a suspend, so the clock is read at least this often. */
  private static final long SLEEP_MAX = 100 * Clock.MILLISECOND;

  /** Keeps a flood of tasks from delaying the tick. */
  private static final int TASKS_PER_TURN = 256;

  private final Queue<Runnable> tasks = new ConcurrentLinkedQueue<>();
  private final Thread thread;
  private long wakeAt;
  private int awaited;
  private boolean isStopped;

  Loop(String name, Runnable tick, Consumer<Throwable> onBug) {
    thread = Thread.ofPlatform().daemon().name(name).unstarted(() -> run(tick, onBug));
  }

  void start() {
    thread.start();
  }

  /** Any thread may call this. */
  void post(Runnable task) {
    tasks.add(task);
    wake();
  }

  /** Any thread may call this. */
  void wake() {
    LockSupport.unpark(thread);
  }

  /** Runs code that blocks on another thread, and one of the handlers on the loop. */
  <T> void await(Callable<T> blocking, Consumer<T> onResult, Consumer<QuorateException> onError) {
    awaited++;
    Threads.PLATFORM.execute(
        () -> {
          Runnable handler;
          try {
            T result = blocking.call();
            handler = () -> onResult.accept(result);
          } catch (QuorateException e) {
            handler = () -> onError.accept(e);
          } catch (Exception | Error e) {
            handler = () -> onError.accept(QuorateException.bug(e));
          }
          post(handler);
          post(() -> awaited--);
        });
  }

  /** Whether a time has come. If not, the loop turns again by then. */
  boolean isDue(long time) {
    if (Clock.now() >= time) {
      return true;
    }
    wakeAt = Math.min(wakeAt, time);
    return false;
  }

  /** Ends the thread once all that is awaited is handled, so that no connection is left open. */
  void stop() {
    isStopped = true;
  }

  private void run(Runnable tick, Consumer<Throwable> onBug) {
    while (!isStopped || awaited > 0) {
      wakeAt = Clock.now() + SLEEP_MAX;
      try {
        for (int i = 0; i < TASKS_PER_TURN && !tasks.isEmpty(); i++) {
          tasks.remove().run();
        }
        tick.run();
      } catch (RuntimeException | Error e) {
        onBug.accept(e);
      }
      if (tasks.isEmpty()) {
        LockSupport.parkNanos(wakeAt - Clock.now());
      }
    }
  }
}
