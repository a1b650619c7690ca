package dev.quorate;

import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** Where code runs. All these threads are daemons. */
final class Threads {
  /** Not virtual threads: busy ones are not preempted, and hold up the others. */
  static final Executor PLATFORM =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("quorate-", 1).factory());

  private Threads() {}

  /** Runs tasks in order, on a thread that exists only while there are some. */
  static Executor serial(String name) {
    var factory = Thread.ofPlatform().daemon().name(name).factory();
    return new ThreadPoolExecutor(0, 1, 1, TimeUnit.SECONDS, new LinkedBlockingQueue<>(), factory);
  }
}
