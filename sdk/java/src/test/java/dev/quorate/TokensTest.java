package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.quorate.v1.Activate;
import dev.quorate.v1.Directive;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.Opened;
import dev.quorate.v1.SessionKey;
import dev.quorate.v1.TenureId;
import org.junit.jupiter.api.Test;

class TokensTest {
  private final Tokens tokens = new Tokens();

  @Test
  void refusesOnlyTokensBelowOneFromBeforeTheSession() {
    tokens.admit(0, activate("a", 7));
    tokens.admit(0, activate("a", 5));
    assertEquals(7, tokens.floor());
    tokens.admit(7, activate("b", 5));
    tokens.admit(7, activate("a", 7));
    var error = assertThrows(QuorateException.class, () -> tokens.admit(7, activate("a", 6)));
    assertEquals("tokens-gone-back", error.code());
  }

  @Test
  void refusesSessionCreatedBelowTheFloor() {
    var opened = Opened.newBuilder().setSession(SessionKey.newBuilder().setCreated(7));
    NodeDown message = NodeDown.newBuilder().setOpened(opened).build();
    tokens.admit(7, message);
    assertThrows(QuorateException.class, () -> tokens.admit(8, message));
  }

  static NodeDown activate(String group, long token) {
    var directive =
        Directive.newBuilder()
            .setTenure(TenureId.newBuilder().setGroup(group))
            .setActivate(Activate.newBuilder().setToken(token));
    return NodeDown.newBuilder().setDirective(directive).build();
  }
}
