package dev.quorate;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class FenceTest {
  @Test
  void refusesAnOlderTokenAfterNewerOneHasWritten() {
    var fence = new Fence(7);
    var written = new ArrayList<String>();
    fence.admit(7, () -> written.add("old"));
    fence.admit(9, () -> written.add("new"));
    var error =
        assertThrows(QuorateException.class, () -> fence.admit(7, () -> written.add("late")));
    assertEquals("stale-token", error.code());
    assertEquals(List.of("old", "new"), written);
    assertEquals(9, fence.highest());
  }

  @Test
  void comparesTokensAsUnsigned() {
    var fence = new Fence(Long.MAX_VALUE);
    fence.admit(Long.MIN_VALUE, () -> {});
    assertThrows(QuorateException.class, () -> fence.admit(1, () -> {}));
  }
}
