package dev.quorate;

/** What a node does while it leads a group. */
@FunctionalInterface
public interface Work {
  /**
   * Runs on its own thread, which is interrupted when the work is told to stop. Return once
   * {@link Leadership#shouldContinue} is false and nothing is in flight: a handover waits for that.
   * To return earlier ends the campaign.
   *
   * @throws Exception to end the campaign with it. After the work was told to stop, it is only
   *     logged.
   */
  void lead(Leadership leadership) throws Exception;
}
