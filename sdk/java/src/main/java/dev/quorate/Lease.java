package dev.quorate;

import dev.quorate.v1.Directive;
import dev.quorate.v1.KeptAlive;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.Part;
import dev.quorate.v1.Standing;
import dev.quorate.v1.StandingTenure;
import dev.quorate.v1.TenureId;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;

/**
 * What one session may believe, and until when: rules 2 to 7 of node.proto. It has no clock,
 * network or thread.
 *
 * <p>One thread passes in all that happens, and calls {@link #poll} afterwards. Any thread may call
 * {@link #leadsUntil}.
 */
final class Lease {
  enum Kind {
    POLL,
    ELECTED,
    ACTIVATED,
    DRAINING,
    CATCH_UP,
    STAND_BY,
    CONTINUE,
    UNCONFIRMED,
    CONFIRMED,
    REVOKED,
    LOST,
    NEED_RESYNC,
    SESSION_LOST
  }

  /** The tenure is null in events about the session. */
  record Event(Kind kind, Tenure tenure, long token, String successor) {}

  /** Before all readings of the clock, with room to subtract from it. */
  static final long NEVER = Long.MIN_VALUE / 2;

  private static final int REMEMBERED_MAX = 64;
  private static final long MILLION = 1_000_000;

  /** When each unanswered keep-alive was sent. */
  private final NavigableMap<Long, Long> sent = new TreeMap<>();

  /** Ends of the lease that wait for a directive, by its number. Later ones last longer. */
  private final NavigableMap<Long, Long> extensions = new TreeMap<>();

  private final Map<TenureId, Tenure> tenures = new LinkedHashMap<>();

  /** Tenures that may need an announcement, so that a poll need not look at all. */
  private final List<Tenure> fresh = new ArrayList<>();

  private List<Event> events = new ArrayList<>();
  private long driftPpm;
  private long lastSent;
  private long processed;
  private volatile long validUntil = NEVER;
  private boolean needsResync;
  private boolean wasValid;
  private boolean isOver;

  Lease(long driftPpm) {
    widenDrift(driftPpm);
  }

  void widenDrift(long ppm) {
    driftPpm = Math.clamp(ppm, driftPpm, MILLION);
  }

  /** Numbers a keep-alive that is sent at {@code now} or later. */
  long keepAliveSent(long now) {
    sent.put(++lastSent, now);
    if (sent.size() > REMEMBERED_MAX) {
      sent.pollFirstEntry();
    }
    return lastSent;
  }

  /** Takes any message, and returns whether it is a replica directive to act on. */
  boolean receive(NodeDown message) {
    if (isOver) {
      return false;
    }
    switch (message.getMessageCase()) {
      case KEPT_ALIVE -> onKeptAlive(message.getKeptAlive());
      case DIRECTIVE -> onDirective(message.getDirective());
      case STANDING -> onStanding(message.getStanding());
      case SESSION_GONE -> close();
      case REPLICA_DIRECTIVE -> {
        long seq = message.getReplicaDirective().getSeq();
        if (isNext(seq)) {
          noteProcessed(seq);
          return true;
        }
      }
      default -> {}
    }
    return false;
  }

  /** Call this before reporting {@code released}. */
  void release(TenureId id) {
    Tenure tenure = tenures.get(id);
    if (tenure != null) {
      tenure.stop();
    }
  }

  /** Ends all tenures for good. Call this before sending {@code Close}. */
  void close() {
    if (isOver) {
      return;
    }
    isOver = true;
    validUntil = NEVER;
    tenures.values().forEach(this::lose);
    tenures.clear();
    emit(Kind.SESSION_LOST, null);
  }

  /** The session may act under the tenure before this time. */
  long leadsUntil(Tenure tenure) {
    // In this order: an extension that follows a revocation must not count for the tenure.
    long until = validUntil;
    return tenure.leads ? until : NEVER;
  }

  long validUntil() {
    return validUntil;
  }

  long processed() {
    return processed;
  }

  boolean isOver() {
    return isOver;
  }

  Collection<Tenure> tenures() {
    return tenures.values();
  }

  /** The events since the last call. A tenure is announced only once the lease is valid. */
  List<Event> poll(long now) {
    boolean isValid = now < validUntil;
    for (Tenure tenure : isValid == wasValid ? fresh : tenures.values()) {
      announce(tenure, isValid);
    }
    wasValid = isValid;
    fresh.clear();
    List<Event> result = events;
    events = new ArrayList<>();
    return result;
  }

  private void announce(Tenure tenure, boolean isValid) {
    if (!tenure.leads || tenure.isConfirmed == isValid) {
      return;
    }
    tenure.isConfirmed = isValid;
    if (tenure.isAnnounced) {
      emit(isValid ? Kind.CONFIRMED : Kind.UNCONFIRMED, tenure);
      return;
    }
    tenure.isAnnounced = true;
    emit(Kind.ACTIVATED, tenure);
    if (tenure.part == Part.PART_DRAINING) {
      emit(Kind.DRAINING, tenure);
    }
  }

  private void onKeptAlive(KeptAlive answer) {
    Long sentAt = sent.remove(answer.getSeq());
    if (sentAt == null) {
      return;
    }
    // Milliseconds times parts per million are nanoseconds.
    long until = sentAt + answer.getTtlMs() * (MILLION - driftPpm);
    long needs = answer.getDirectiveSeq();
    var earlier = extensions.floorEntry(needs);
    if (earlier != null && earlier.getValue() >= until) {
      return;
    }
    extensions.tailMap(needs).values().removeIf(known -> known <= until);
    extensions.put(needs, until);
    if (extensions.size() > REMEMBERED_MAX) {
      extensions.pollFirstEntry();
    }
    extend();
  }

  private void extend() {
    while (!needsResync && !extensions.isEmpty() && extensions.firstKey() <= processed) {
      validUntil = Math.max(validUntil, extensions.pollFirstEntry().getValue());
    }
  }

  /** Whether a directive is the next one. After a gap, asks for a {@code Standing}. */
  private boolean isNext(long seq) {
    if (seq > processed + 1 && !needsResync) {
      needsResync = true;
      emit(Kind.NEED_RESYNC, null);
    }
    return seq == processed + 1;
  }

  private void noteProcessed(long seq) {
    processed = seq;
    needsResync = false;
    extend();
  }

  private void onDirective(Directive directive) {
    if (isNext(directive.getSeq())) {
      process(directive);
      noteProcessed(directive.getSeq());
    } else if (directive.getSeq() > processed && directive.hasRevoke()) {
      // Stopping early is always safe.
      revoke(tenures.get(directive.getTenure()));
    }
  }

  private void process(Directive directive) {
    TenureId id = directive.getTenure();
    Tenure known = tenures.get(id);
    switch (directive.getKindCase()) {
      case POLL -> emit(Kind.POLL, join(id, Part.PART_POLLED, directive.getPoll().getToken()));
      case PREPARE ->
          emit(Kind.ELECTED, join(id, Part.PART_PREPARING, directive.getPrepare().getToken()));
      case ACTIVATE -> fresh.add(join(id, Part.PART_ACTIVE, directive.getActivate().getToken()));
      case CATCH_UP -> emit(Kind.CATCH_UP, join(id, Part.PART_SUCCESSOR, 0));
      case DRAIN -> steer(known, Part.PART_DRAINING, directive.getDrain().getSuccessor());
      case CONTINUE -> steer(known, Part.PART_ACTIVE, "");
      case REVOKE -> {
        revoke(known);
        if (known != null) {
          known.setPart(Part.PART_REVOKING);
        }
      }
      case STAND_BY, ENDED -> {
        Tenure tenure = known == null ? new Tenure(id) : tenures.remove(id);
        tenure.end();
        emit(directive.hasEnded() ? Kind.LOST : Kind.STAND_BY, tenure);
      }
      default -> {}
    }
  }

  private Tenure join(TenureId id, Part part, long token) {
    Tenure tenure = tenures.computeIfAbsent(id, Tenure::new);
    tenure.token = token;
    tenure.isAnnounced = false;
    tenure.isConfirmed = false;
    tenure.setPart(part);
    return tenure;
  }

  /** Begins or cancels a handover. */
  private void steer(Tenure tenure, Part part, String successor) {
    if (tenure == null) {
      return;
    }
    tenure.successor = successor;
    tenure.setPart(part);
    if (tenure.isAnnounced) {
      emit(part == Part.PART_DRAINING ? Kind.DRAINING : Kind.CONTINUE, tenure);
    }
  }

  private void revoke(Tenure tenure) {
    if (tenure != null && !tenure.isStopped) {
      tenure.stop();
      emit(Kind.REVOKED, tenure);
    }
  }

  private void lose(Tenure tenure) {
    tenure.end();
    emit(Kind.LOST, tenure);
  }

  private void onStanding(Standing standing) {
    // An older list comes from a server that lags, and would revive tenures that have ended.
    if (standing.getDirectiveSeq() < processed) {
      return;
    }
    var unlisted = new HashSet<>(tenures.keySet());
    for (StandingTenure listed : standing.getTenuresList()) {
      unlisted.remove(listed.getTenure());
      adopt(listed);
    }
    unlisted.forEach(id -> lose(tenures.remove(id)));
    noteProcessed(standing.getDirectiveSeq());
  }

  private void adopt(StandingTenure listed) {
    Tenure tenure = tenures.computeIfAbsent(listed.getTenure(), Tenure::new);
    final Part before = tenure.part;
    tenure.token = listed.getToken();
    tenure.successor = listed.getSuccessor();
    tenure.setPart(listed.getPart());
    fresh.add(tenure);
    if (before == tenure.part) {
      return;
    }
    switch (tenure.part) {
      case PART_POLLED -> emit(Kind.POLL, tenure);
      case PART_PREPARING -> emit(Kind.ELECTED, tenure);
      case PART_SUCCESSOR -> emit(Kind.CATCH_UP, tenure);
      case PART_REVOKING -> revoke(tenure);
      case PART_ACTIVE, PART_DRAINING -> steer(tenure, tenure.part, tenure.successor);
      default -> {}
    }
  }

  private void emit(Kind kind, Tenure tenure) {
    events.add(
        tenure == null
            ? new Event(kind, null, 0, "")
            : new Event(kind, tenure, tenure.token, tenure.successor));
  }
}
