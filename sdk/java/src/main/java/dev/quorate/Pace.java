package dev.quorate;

import java.util.NavigableMap;
import java.util.TreeMap;

/** When to send keep-alives, and when a stream counts as broken: rules 2 and 9 of node.proto. */
final class Pace {
  private final long ttl;
  private final NavigableMap<Long, Long> unanswered = new TreeMap<>();
  private long roundTrip;
  private boolean hasAnswered;

  Pace(long ttl) {
    this.ttl = ttl;
  }

  long interval() {
    return Math.min(ttl / 3, 4 * Clock.SECOND);
  }

  void onNewStream() {
    unanswered.clear();
    hasAnswered = false;
  }

  void onSent(long seq, long now) {
    unanswered.put(seq, now);
  }

  void onAnswer(long seq, long now) {
    Long sentAt = unanswered.get(seq);
    if (sentAt != null) {
      // A pause of this process is no round trip, and must not hide a dead server afterwards.
      long took = Math.min(now - sentAt, ttl);
      roundTrip = roundTrip == 0 ? Math.min(took, ttl / 12) : (7 * roundTrip + took) / 8;
      hasAnswered = true;
      unanswered.headMap(seq, true).clear();
    }
  }

  long brokenAt() {
    if (unanswered.isEmpty()) {
      return Long.MAX_VALUE;
    }
    long limit = Math.max(ttl / (hasAnswered ? 6 : 3), 2 * roundTrip);
    return unanswered.firstEntry().getValue() + Math.max(limit, 200 * Clock.MILLISECOND);
  }
}
