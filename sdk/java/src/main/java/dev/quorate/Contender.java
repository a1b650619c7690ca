package dev.quorate;

import dev.quorate.v1.ContendEntry;
import dev.quorate.v1.Failed;
import dev.quorate.v1.NamedSpec;
import dev.quorate.v1.Part;
import dev.quorate.v1.Report;
import java.util.function.Supplier;

/**
 * The state of one campaign. It lives on the {@link Loop}. After each change, {@link #step} does
 * what the state calls for: see "Campaigns" in docs/internals/sdks.md.
 */
final class Contender {
  /** User code that runs for a tenure. {@code run} is null for the readiness callback. */
  private record Task(Tenure tenure, Thread thread, Run run) {}

  final Campaign campaign;
  private final Elections elections;
  private final CampaignOptions options;
  private final Run.Body work;

  /** The tenure to which the node is elected, and the last one that it is ready for. */
  private Tenure tenure;

  private Tenure prepared;
  private Task task;
  private Task reportedLate;

  /** The session that was last asked to contend, or null after a withdrawal. */
  private Session contendsIn;

  private boolean hasJoined;
  private boolean isOrphaned;
  private boolean isPaused;
  private boolean isEnding;
  private QuorateException error;

  Contender(Campaign campaign, Elections elections, CampaignOptions options, Run.Body work) {
    this.campaign = campaign;
    this.elections = elections;
    this.options = options;
    this.work = work;
  }

  NamedSpec groupSpec() {
    return Groups.spec(campaign.group, options.readiness != null);
  }

  void onElected(Tenure elected) {
    tenure = elected;
    onJoined();
    step();
  }

  void onHandoverCalledOff() {
    if (task != null) {
      warn("a handover has ended before the work returned: see the group's --handover-deadline");
    }
    step();
  }

  void onJoined() {
    hasJoined = true;
    isOrphaned = false;
  }

  /** Creating a deleted group would drop the rules that it had. */
  boolean mayCreateGroup() {
    return !hasJoined;
  }

  void onGroupDeleted() {
    if (!isOrphaned) {
      isOrphaned = true;
      warn("it was deleted; waiting until it is created again");
    }
  }

  private void warn(String message) {
    Log.warn("group " + campaign.group + ": " + message);
  }

  /** {@code cause} may be null. The first error counts. */
  void end(QuorateException cause) {
    isEnding = true;
    error = error == null ? cause : error;
    step();
  }

  void stopRun() {
    if (task != null && task.run != null) {
      task.run.stop();
    }
  }

  /** Contends again, unless the node has a tenure or a reason to stay away. */
  void contendAgain() {
    if (tenure == null && contendsIn != null && contendsIn == elections.session()) {
      contend(contendsIn);
    }
  }

  void step() {
    if (campaign.ended.isDone()) {
      return;
    }
    boolean hasLost = tenure != null && tenure.isOver;
    if (hasLost) {
      tenure = null;
    }
    boolean isOutlived = task != null && task.tenure != tenure;
    boolean isWilling = !isEnding && !isOutlived && !isPaused;
    Session session = elections.session();
    // After a loss, the group may be deleted.
    if (session != null && isWilling && (contendsIn != session || hasLost)) {
      contend(session);
    } else if (session != null && !isWilling && contendsIn == session) {
      contendsIn = null;
      session.requests.withdraw(campaign.group);
    }
    if (isOutlived && session != null && task != reportedLate) {
      reportedLate = task;
      warn("not contending until the code of an earlier tenure has returned");
    }
    if (task != null) {
      steerTask(isOutlived);
    }
    if (tenure != null && (task == null || isOutlived)) {
      useTenure(session, isWilling);
    }
    if (isEnding && task == null) {
      elections.remove(campaign, error);
    }
  }

  private void contend(Session session) {
    contendsIn = session;
    session.requests.contend(
        ContendEntry.newBuilder()
            .setGroup(campaign.group)
            .setPriority(options.priority)
            .setConfiguration(options.configuration)
            .build());
  }

  private void steerTask(boolean isOutlived) {
    boolean mustStop = isOutlived || tenure.isStopped;
    boolean mustFinish = mustStop || isEnding || tenure.part == Part.PART_DRAINING;
    if (task.run == null && mustFinish) {
      task.thread.interrupt();
    } else if (mustStop) {
      task.run.stop();
    } else if (mustFinish) {
      task.run.finish();
    }
  }

  /** Nothing runs for the tenure. */
  private void useTenure(Session session, boolean isWilling) {
    boolean isReady = options.readiness == null || prepared == tenure;
    if (tenure.isReleased) {
      return;
    }
    if (tenure.part == Part.PART_PREPARING) {
      // The withdrawal of an unwilling node ends this tenure.
      if (isWilling && isReady) {
        reportOnce(session, Report.newBuilder().setReady(0));
      } else if (isWilling && !tenure.isAnswered) {
        startReadiness();
      }
    } else if (!isWilling || !tenure.leads || tenure.part == Part.PART_DRAINING) {
      session.release(tenure);
    } else if (!elections.hasTimeLeft()) {
      elections.stepWhenConfirmed(this);
    } else if (isReady) {
      startRun(new Run(session.lease, tenure, elections.settings.margin()));
    } else {
      startReadiness();
    }
  }

  private void reportOnce(Session session, Report.Builder report) {
    if (!tenure.isAnswered) {
      tenure.isAnswered = true;
      session.requests.report(report.setTenure(tenure.id));
    }
  }

  private void startReadiness() {
    long token = tenure.token;
    startTask(
        null,
        () -> {
          boolean isReady = callReadiness(token);
          return () -> onPrepared(isReady);
        });
  }

  private boolean callReadiness(long token) {
    try {
      return options.readiness.prepare(token);
    } catch (InterruptedException _) {
      return false;
    } catch (Throwable e) {
      Log.warn("the readiness callback of group " + campaign.group + " failed", e);
      return false;
    }
  }

  private void onPrepared(boolean isReady) {
    if (task.tenure != tenure || tenure.isOver) {
      if (!isEnding) {
        warn("the readiness callback has outlived its tenure: see the group's --prepare-deadline");
      }
      return;
    }
    if (isReady) {
      prepared = tenure;
    } else if (tenure.part == Part.PART_PREPARING) {
      reportOnce(elections.session(), Report.newBuilder().setFailed(Failed.getDefaultInstance()));
    } else {
      // Without the pause, the node would be elected again at once.
      isPaused = true;
      elections.afterPause(
          () -> {
            isPaused = false;
            step();
          });
    }
  }

  private void startRun(Run run) {
    startTask(run, () -> callWork(run));
  }

  private Runnable callWork(Run run) {
    Throwable thrown = null;
    try {
      if (run.shouldContinue()) {
        work.lead(run);
      }
    } catch (Throwable e) {
      thrown = e;
    }
    // The work may have failed because its lease has ended, before the timer has noticed.
    boolean wasStopped = run.shouldStop();
    final boolean wasAsked = run.wasAsked();
    run.markReturned();
    if (thrown != null && !wasStopped) {
      var failure = QuorateException.workFailed(campaign.group, thrown);
      return () -> end(failure);
    }
    if (thrown != null && !(thrown instanceof InterruptedException)) {
      Log.warn("the work of group " + campaign.group + " failed after it was told to stop", thrown);
    }
    return wasAsked ? () -> {} : () -> end(null);
  }

  /** Calls user code on a new thread. It returns what to do next on the loop. */
  private void startTask(Run run, Supplier<Runnable> body) {
    Runnable call =
        () -> {
          campaign.workers.add(Thread.currentThread());
          Runnable next = body.get();
          campaign.workers.remove(Thread.currentThread());
          elections.loop.post(
              () -> {
                next.run();
                task = null;
                step();
              });
        };
    task = new Task(tenure, elections.settings.threads().newThread(call), run);
    task.thread.start();
  }
}
