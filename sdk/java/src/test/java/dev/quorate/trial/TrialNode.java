package dev.quorate.trial;

import dev.quorate.Campaign;
import dev.quorate.Leadership;
import dev.quorate.Node;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/** The program that {@code cargo xtask sdks} judges: see docs/internals/sdks.md. */
public final class TrialNode {
  private static final FileOutputStream OUT = new FileOutputStream(FileDescriptor.out);
  private static final Duration JOB = Duration.ofMillis(50);
  private static final int CHECKS = 100_000;

  private final int count;
  private final AtomicInteger leading = new AtomicInteger();
  private final Set<Leadership> held = ConcurrentHashMap.newKeySet();

  private TrialNode(int count) {
    this.count = count;
  }

  /** Takes {@code work|hold NAME PREFIX COUNT TTL_MS}. */
  public static void main(String[] args) throws InterruptedException {
    if (args.length != 5 || !List.of("work", "hold").contains(args[0])) {
      System.err.println("usage: run node work|hold NAME PREFIX COUNT TTL_MS");
      System.exit(2);
    }
    var trial = new TrialNode(Integer.parseInt(args[3]));
    var ttl = Duration.ofMillis(Long.parseLong(args[4]));
    boolean holds = args[0].equals("hold");
    var builder = Node.builder().name(args[1]).ttl(ttl).closeOnExit();
    if (holds) {
      builder.threadFactory(Thread.ofVirtual().factory());
      Thread.ofPlatform().daemon().start(trial::answerChecks);
    }
    try (var node = builder.start()) {
      var campaigns = new ArrayList<Campaign>();
      for (int i = 0; i < trial.count; i++) {
        campaigns.add(node.campaign(args[2] + i, holds ? trial::hold : TrialNode::work));
      }
      for (Campaign campaign : campaigns) {
        campaign.await();
      }
    }
  }

  private static void work(Leadership leadership) {
    while (leadership.shouldContinue()) {
      record("begin", leadership);
      doJob();
      record("end", leadership);
    }
    record("stop", leadership);
  }

  /** A job is done even after an interrupt. */
  private static void doJob() {
    long end = System.nanoTime() + JOB.toNanos();
    while (System.nanoTime() - end < 0) {
      Thread.interrupted();
      LockSupport.parkNanos(end - System.nanoTime());
    }
  }

  private static void record(String event, Leadership leadership) {
    // On Linux, this is CLOCK_MONOTONIC.
    long before = System.nanoTime();
    long left = leadership.timeLeft().toNanos();
    long after = System.nanoTime();
    String token = Long.toUnsignedString(leadership.token());
    print(event + " " + leadership.group() + " " + token + " " + before + " " + after + " " + left);
  }

  private void hold(Leadership leadership) throws InterruptedException {
    held.add(leadership);
    if (leading.incrementAndGet() == count) {
      print("leading");
    }
    try {
      leadership.awaitFinish();
    } finally {
      leading.decrementAndGet();
      held.remove(leadership);
    }
  }

  private void answerChecks() {
    while (IO.readln() != null) {
      Leadership leadership = held.stream().findAny().orElse(null);
      int valid = 0;
      long began = System.nanoTime();
      for (int i = 0; leadership != null && i < CHECKS; i++) {
        valid += leadership.isValid() ? 1 : 0;
      }
      long took = System.nanoTime() - began;
      print("checked " + valid + " " + took);
    }
  }

  private static void print(String line) {
    try {
      OUT.write((line + "\n").getBytes(StandardCharsets.UTF_8));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
