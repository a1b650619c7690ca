package dev.quorate;

import dev.quorate.v1.Directive;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.StandingTenure;
import java.util.HashMap;
import java.util.Map;

/**
 * The tokens that a client's sessions have seen: rule 13 of node.proto. A session's <i>floor</i> is
 * the highest token from before it was opened.
 */
final class Tokens {
  /** Twice as many as a session can take part in. */
  private static final int GROUPS_MAX = 200_000;

  private final Map<String, Long> byGroup = new HashMap<>();
  private long highest;

  synchronized long floor() {
    return highest;
  }

  /** Notes the tokens in a message. Throws if they have gone back. */
  synchronized void admit(long floor, NodeDown message) {
    switch (message.getMessageCase()) {
      case OPENED -> {
        // Tokens are revisions, so those of this session would be lower too.
        if (isBelow(message.getOpened().getSession().getCreated(), floor)) {
          throw goneBack(floor);
        }
      }
      case DIRECTIVE -> {
        Directive directive = message.getDirective();
        long token =
            switch (directive.getKindCase()) {
              case POLL -> directive.getPoll().getToken();
              case PREPARE -> directive.getPrepare().getToken();
              case ACTIVATE -> directive.getActivate().getToken();
              default -> 0;
            };
        admit(floor, directive.getTenure().getGroup(), token);
      }
      case STANDING -> {
        for (StandingTenure listed : message.getStanding().getTenuresList()) {
          admit(floor, listed.getTenure().getGroup(), listed.getToken());
        }
      }
      default -> {}
    }
  }

  private void admit(long floor, String group, long token) {
    if (token == 0) {
      return;
    }
    if (byGroup.size() >= GROUPS_MAX) {
      byGroup.clear();
    }
    long seen = byGroup.getOrDefault(group, 0L);
    if (!isBelow(token, seen)) {
      byGroup.put(group, token);
      highest = isBelow(highest, token) ? token : highest;
    } else if (!isBelow(floor, seen)) {
      // Above the floor, another session of this client has merely heard of a successor sooner.
      throw goneBack(seen);
    }
  }

  private static boolean isBelow(long token, long other) {
    return Long.compareUnsigned(token, other) < 0;
  }

  private static QuorateException goneBack(long seen) {
    return new QuorateException(
        "tokens-gone-back",
        "the cluster's tokens have gone back below "
            + Long.toUnsignedString(seen)
            + ", which this process has seen: restore it again with a higher --epoch");
  }
}
