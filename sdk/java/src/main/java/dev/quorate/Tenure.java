package dev.quorate;

import dev.quorate.v1.Part;
import dev.quorate.v1.TenureId;

/** A session's part in one tenure. It lives on the thread of its {@link Lease}. */
final class Tenure {
  final TenureId id;
  long token;
  Part part = Part.PART_UNSPECIFIED;
  String successor = "";

  /** Released or revoked: never led again, whatever the servers say. */
  boolean isStopped;

  /** The session no longer takes part. */
  boolean isOver;

  /** The node has reported {@code ready} or {@code failed}. */
  boolean isAnswered;

  /** The node has reported {@code released}. */
  boolean isReleased;

  /** An event has said that it is led. */
  boolean isAnnounced;

  /** The last event has said that its lease is valid. */
  boolean isConfirmed;

  /** Whether the session may act under it while the lease lasts. Any thread may read this. */
  volatile boolean leads;

  Tenure(TenureId id) {
    this.id = id;
  }

  void setPart(Part part) {
    this.part = part;
    leads = !isStopped && (part == Part.PART_ACTIVE || part == Part.PART_DRAINING);
  }

  void stop() {
    isStopped = true;
    leads = false;
  }

  void end() {
    isOver = true;
    stop();
  }
}
