package dev.quorate;

import java.lang.System.Logger.Level;
import java.util.concurrent.Executor;

/** Logs on a thread of its own, so that a handler that blocks holds up no keep-alive. */
final class Log {
  private static final Executor WRITER = Threads.serial("quorate-log");

  private Log() {}

  static void debug(String message) {
    WRITER.execute(() -> write(Level.DEBUG, message, null));
  }

  static void warn(String message) {
    warn(message, null);
  }

  /** {@code cause} may be null. */
  static void warn(String message, Throwable cause) {
    WRITER.execute(() -> write(Level.WARNING, message, cause));
  }

  private static void write(Level level, String message, Throwable cause) {
    System.getLogger("dev.quorate").log(level, message, cause);
  }
}
