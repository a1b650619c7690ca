package dev.quorate;

import dev.quorate.v1.ErrorInfo;
import java.util.Set;

/** A refusal by the servers, or another failure that has a {@link #code}. */
public final class QuorateException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private static final Set<String> TRANSIENT =
      Set.of(
          "unavailable",
          "overloaded",
          "no-leader",
          "behind",
          "witness",
          "shutting-down",
          "unknown-outcome",
          "internal");

  private final String code;
  private final long retryAfterMs;

  QuorateException(String code, String message) {
    this(code, message, 0, null);
  }

  QuorateException(String code, String message, long retryAfterMs, Throwable cause) {
    super(message, cause);
    this.code = code;
    this.retryAfterMs = retryAfterMs;
  }

  static QuorateException of(ErrorInfo error) {
    return new QuorateException(error.getCode(), error.getMessage(), error.getRetryAfterMs(), null);
  }

  static QuorateException unavailable(String message) {
    return new QuorateException("unavailable", message);
  }

  static QuorateException bug(Throwable cause) {
    return new QuorateException("internal", "the client has failed: " + cause, 0, cause);
  }

  static QuorateException workFailed(String group, Throwable cause) {
    return new QuorateException("work-failed", "lead group " + group + ": " + cause, 0, cause);
  }

  /**
   * Returns the servers' code, such as {@code permission-denied}, or one of this library: {@code
   * unavailable} (no server answered), {@code tokens-gone-back} (the cluster was restored with an
   * old epoch), {@code stale-token} (from a {@link Fence}) and {@code work-failed} (your code threw
   * the cause).
   */
  public String code() {
    return code;
  }

  @Override
  public String toString() {
    return super.toString() + " (" + code + ")";
  }

  boolean is(String other) {
    return code.equals(other);
  }

  boolean isTransient() {
    return TRANSIENT.contains(code);
  }

  long retryAfter() {
    return retryAfterMs * Clock.MILLISECOND;
  }

  /** The same error, saying what was tried. */
  QuorateException during(String action) {
    return new QuorateException(code, action + ": " + getMessage(), retryAfterMs, getCause());
  }

  /** The same error with the stack of the current thread. */
  QuorateException copy() {
    return new QuorateException(code, getMessage(), retryAfterMs, getCause());
  }
}
