package dev.quorate;

import java.lang.System.Logger.Level;
import java.util.concurrent.Executor;

/** Logs on a thread of its own, so that a handler that blocks holds up no keep-alive. */
final class Log {
  private static final System.Logger LOGGER = System.getLogger("dev.quorate");
  private static final Executor WRITER = Threads.serial("quorate-log");

  private Log() {}

  static void debug(String message) {
    if (LOGGER.isLoggable(Level.DEBUG)) {
      WRITER.execute(() -> LOGGER.log(Level.DEBUG, message));
    }
  }

  static void warn(String message) {
    WRITER.execute(() -> LOGGER.log(Level.WARNING, message));
  }

  static void warn(String message, Throwable cause) {
    WRITER.execute(() -> LOGGER.log(Level.WARNING, message, cause));
  }
}
