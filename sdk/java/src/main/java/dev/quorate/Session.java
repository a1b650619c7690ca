package dev.quorate;

import dev.quorate.v1.ContendEntry;
import dev.quorate.v1.ItemRefusal;
import dev.quorate.v1.KeepAlive;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.NodeUp;
import dev.quorate.v1.Opened;
import dev.quorate.v1.Released;
import dev.quorate.v1.Report;
import dev.quorate.v1.RequestDone;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Drives one session over one stream after another. It lives on the {@link Loop}, which calls
 * {@link #receive} and then {@link #send} in each turn, until the lease is over.
 */
final class Session {
  /** Who is told what happens. */
  interface Owner {
    void onEvent(Lease.Event event);

    void onGroupDeleted(String group);

    void onContendAccepted(String group);

    void onContendRefused(Map<String, QuorateException> errorsByGroup);

    /** An error that another session would not cure. */
    void onFatal(QuorateException error);
  }

  private static final int DEFAULT_DRIFT_PPM = 10_000;
  private static final int MESSAGES_PER_TURN = 256;
  private static final long RESEND_PAUSE = 50 * Clock.MILLISECOND;

  final Lease lease = new Lease(0);
  final Requests requests = new Requests();

  private final Settings settings;
  private final Loop loop;
  private final Owner owner;
  private final long floor;
  private final Pace pace;

  /** Null while another stream is sought. */
  private Connector.Link link;

  /** When to send these. {@code Long.MAX_VALUE}: the health callback or an answer is awaited. */
  private long keepAliveAt;

  private long requestAt;
  private boolean isClosing;
  private volatile boolean isEnded;

  Session(Settings settings, Loop loop, Owner owner, long floor, Connector.Link first) {
    this.settings = settings;
    this.loop = loop;
    this.owner = owner;
    this.floor = floor;
    pace = new Pace(settings.ttl());
    adopt(first);
  }

  boolean isEnded() {
    return isEnded;
  }

  /** Stops believing the tenure, and then reports that. */
  void release(Tenure tenure) {
    lease.release(tenure.id);
    tenure.isReleased = true;
    requests.report(
        Report.newBuilder().setTenure(tenure.id).setReleased(Released.getDefaultInstance()));
  }

  /** Closes the session after the requests that wait. Nothing may run under it any more. */
  void close() {
    isClosing = true;
  }

  /** Gives the session up without telling the servers. */
  void end() {
    isEnded = true;
    lease.close();
    if (link != null) {
      link.call().close();
      link = null;
    }
  }

  void receive() {
    for (int i = 0; link != null; i++) {
      if (i == MESSAGES_PER_TURN) {
        loop.wake();
        break;
      }
      NodeDown message;
      try {
        message = link.call().poll();
      } catch (QuorateException e) {
        reconnect(e.getMessage());
        break;
      }
      if (message == null) {
        // Only now: the answer may have been among the messages that waited.
        if (loop.isDue(pace.brokenAt())) {
          reconnect("a keep-alive got no answer");
        }
        break;
      }
      onMessage(message);
    }
    for (Lease.Event event : lease.poll(Clock.now())) {
      if (event.kind() == Lease.Kind.NEED_RESYNC) {
        reconnect("a directive is missing");
      } else if (event.tenure() != null) {
        owner.onEvent(event);
      }
    }
  }

  void send() {
    if (link != null && loop.isDue(keepAliveAt)) {
      if (settings.health() == null) {
        keepAlive(true);
      } else {
        keepAliveAt = Long.MAX_VALUE;
        CompletableFuture.supplyAsync(settings::isHealthy, Threads.PLATFORM)
            .thenAcceptAsync(this::keepAlive, loop::post);
      }
    }
    if (link != null && loop.isDue(requestAt)) {
      NodeUp request = requests.current();
      if (request == null && isClosing) {
        lease.close();
        request = requests.close();
      }
      if (request != null) {
        link.call().send(request);
        requestAt = Long.MAX_VALUE;
      }
    }
  }

  private void keepAlive(boolean isHealthy) {
    long now = Clock.now();
    keepAliveAt = now + (isHealthy ? pace.interval() : settings.healthInterval());
    if (isHealthy && link != null) {
      long seq = lease.keepAliveSent(now);
      pace.onSent(seq, now);
      var message =
          KeepAlive.newBuilder().setSeq(seq).setClockMs(now / Clock.MILLISECOND).setHealthy(true);
      link.call().send(NodeUp.newBuilder().setKeepAlive(message).build());
      loop.wake();
    }
  }

  private void onMessage(NodeDown message) {
    try {
      settings.client().tokens.admit(floor, message);
    } catch (QuorateException e) {
      end();
      owner.onFatal(e);
      return;
    }
    lease.receive(message);
    switch (message.getMessageCase()) {
      case KEPT_ALIVE -> {
        pace.onAnswer(message.getKeptAlive().getSeq(), Clock.now());
        message.getKeptAlive().getDeletedGroupsList().forEach(owner::onGroupDeleted);
      }
      case STANDING ->
          lease.tenures().stream().filter(tenure -> tenure.isReleased).forEach(this::release);
      case SESSION_GONE -> end();
      case REQUEST_DONE -> onDone(message.getRequestDone());
      case REQUEST_UNKNOWN -> resend(message.getRequestUnknown().getRequestSeq(), 0);
      case REFUSED -> {
        var error = QuorateException.of(message.getRefused().getError());
        if (!message.getRefused().hasRequestSeq() || error.is("unauthenticated")) {
          reconnect(error.getMessage());
        } else {
          resend(message.getRefused().getRequestSeq(), error.retryAfter());
        }
      }
      default -> {}
    }
  }

  private void resend(long seq, long pause) {
    if (requests.isInFlight(seq)) {
      requestAt = Clock.now() + Math.max(pause, RESEND_PAUSE);
    }
  }

  private void onDone(RequestDone done) {
    if (!requests.isInFlight(done.getRequestSeq())) {
      return;
    }
    NodeUp request = requests.finish();
    requestAt = 0;
    if (request.hasClose() || done.getError().getCode().equals("unknown-session")) {
      end();
      return;
    }
    // A refused report or withdrawal is about a tenure or group that is no longer there.
    List<ContendEntry> entries = request.getContend().getEntriesList();
    var errors = new LinkedHashMap<String, QuorateException>();
    if (done.hasError()) {
      var error = QuorateException.of(done.getError());
      entries.forEach(entry -> errors.put(entry.getGroup(), error));
    } else if (request.hasContend()) {
      for (ItemRefusal item : done.getRefusedList()) {
        errors.put(
            entries.get(item.getPosition()).getGroup(), QuorateException.of(item.getError()));
      }
    }
    entries.stream()
        .map(ContendEntry::getGroup)
        .filter(group -> !errors.containsKey(group))
        .forEach(owner::onContendAccepted);
    owner.onContendRefused(errors);
  }

  private void adopt(Connector.Link next) {
    link = next;
    link.call().onArrival(loop::wake);
    Opened opened = link.opened();
    lease.widenDrift(
        opened.hasDriftPpm() ? Integer.toUnsignedLong(opened.getDriftPpm()) : DEFAULT_DRIFT_PPM);
    pace.onNewStream();
    requestAt = 0;
    if (keepAliveAt != Long.MAX_VALUE) {
      keepAliveAt = 0;
    }
  }

  private void reconnect(String reason) {
    if (link == null) {
      return;
    }
    Log.debug("node " + settings.spec().getName() + " resumes its session: " + reason);
    Connector.Link broken = link;
    link = null;
    broken.call().close();
    long processed = lease.processed();
    loop.await(
        () -> new Connector(settings).resume(broken, processed, () -> !isEnded),
        this::onResumed,
        this::onResumeFailed);
  }

  private void onResumed(Connector.Link next) {
    if (!isEnded) {
      adopt(next);
    } else if (next != null) {
      next.call().close();
    }
  }

  private void onResumeFailed(QuorateException error) {
    if (!isEnded) {
      end();
      if (!Connector.isGone(error)) {
        owner.onFatal(error);
      }
    }
  }
}
