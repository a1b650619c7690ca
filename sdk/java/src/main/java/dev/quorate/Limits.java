package dev.quorate;

import com.google.protobuf.Message;
import java.nio.charset.StandardCharsets;

/** The servers' limits. Checking them here fails at once, and spares the rest of a batch. */
final class Limits {
  private static final int NAME_BYTES_MAX = 512;
  private static final int SPEC_BYTES_MAX = 64 * 1024;

  private Limits() {}

  static String name(String kind, String name) {
    int bytes = name.getBytes(StandardCharsets.UTF_8).length;
    if (bytes == 0 || bytes > NAME_BYTES_MAX) {
      throw new IllegalArgumentException(
          "the %s's name has %d bytes: give it 1 to %d".formatted(kind, bytes, NAME_BYTES_MAX));
    }
    if (name.codePoints().anyMatch(Limits::isForbidden)) {
      throw new IllegalArgumentException(
          "the %s's name has a control character or half a surrogate pair: remove it"
              .formatted(kind));
    }
    return name;
  }

  static <T extends Message> T size(String kind, T message) {
    if (message.getSerializedSize() > SPEC_BYTES_MAX) {
      throw new IllegalArgumentException(
          "the %s take %d bytes: shorten them to %d"
              .formatted(kind, message.getSerializedSize(), SPEC_BYTES_MAX));
    }
    return message;
  }

  private static boolean isForbidden(int codePoint) {
    return Character.isISOControl(codePoint) || Character.getType(codePoint) == Character.SURROGATE;
  }
}
