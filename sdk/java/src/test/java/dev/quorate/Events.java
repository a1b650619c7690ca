package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** What callbacks have seen, for a test to await in order. */
final class Events<T> {
  private static final long TIMEOUT_SECONDS = 60;

  private final BlockingQueue<T> queue = new LinkedBlockingQueue<>();

  /** Work that adds its leadership, and returns when it is asked to. */
  static Work hold(Events<Leadership> runs) {
    return leadership -> {
      runs.add(leadership);
      leadership.awaitFinish();
    };
  }

  /** For conditions that have no event. */
  static void until(Callable<Boolean> condition) throws Exception {
    long began = System.nanoTime();
    while (!condition.call()) {
      assertTrue(System.nanoTime() - began < TIMEOUT_SECONDS * Clock.SECOND, "still false");
      Thread.sleep(20);
    }
  }

  /** Returns once a keep-alive that was sent after this call has extended the lease. */
  static void awaitKeepAlive(Leadership leadership) throws Exception {
    // The first extension may answer an older one.
    for (int i = 0; i < 2; i++) {
      long end = System.nanoTime() + leadership.timeLeft().toNanos() + Clock.SECOND;
      until(() -> leadership.timeLeft().toNanos() + System.nanoTime() > end);
    }
  }

  /** The code with which a campaign is refused. */
  static String refusal(Node node, String group) {
    return assertThrows(QuorateException.class, () -> node.campaign(group, _ -> {}).await()).code();
  }

  void add(T event) {
    queue.add(event);
  }

  T next() throws InterruptedException {
    T event = queue.poll(TIMEOUT_SECONDS, TimeUnit.SECONDS);
    assertNotNull(event, "no event");
    return event;
  }

  void expect(T event) throws InterruptedException {
    assertEquals(event, next());
  }

  boolean isEmpty() {
    return queue.isEmpty();
  }
}
