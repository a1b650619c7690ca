package dev.quorate;

/** What an elected node does before it leads. */
@FunctionalInterface
public interface Readiness {
  /**
   * Runs once in each tenure, on a thread that is interrupted if the tenure or the campaign
   * ends.
   *
   * @return whether the node is ready. If not, another is elected.
   * @throws Exception which is logged, and counts as false
   */
  boolean prepare(long token) throws Exception;
}
