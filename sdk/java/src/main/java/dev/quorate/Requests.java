package dev.quorate;

import dev.quorate.v1.Close;
import dev.quorate.v1.Contend;
import dev.quorate.v1.ContendEntry;
import dev.quorate.v1.NodeUp;
import dev.quorate.v1.Report;
import dev.quorate.v1.Reports;
import dev.quorate.v1.Withdraw;
import java.util.ArrayDeque;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Queue;
import java.util.SequencedMap;
import java.util.SequencedSet;

/**
 * A session's numbered requests: rule 8 of node.proto. One is in flight, and the rest wait to be
 * batched. Withdrawals go first, so that a node is not elected again when it releases a tenure.
 */
final class Requests {
  private static final int BATCH_MAX = 1_000;
  private static final int BATCH_BYTES_MAX = 3 << 20;

  private final SequencedSet<String> withdrawals = new LinkedHashSet<>();
  private final Queue<Report> reports = new ArrayDeque<>();
  private final SequencedMap<String, ContendEntry> entries = new LinkedHashMap<>();
  private long seq;
  private NodeUp inFlight;

  void contend(ContendEntry entry) {
    withdrawals.remove(entry.getGroup());
    entries.put(entry.getGroup(), entry);
  }

  void withdraw(String group) {
    entries.remove(group);
    withdrawals.add(group);
  }

  void report(Report.Builder report) {
    reports.add(report.build());
  }

  /** The request in flight, or else the next one. Null if there is none. */
  NodeUp current() {
    if (inFlight == null) {
      inFlight = next();
    }
    return inFlight;
  }

  /** Makes {@code Close} the current request. There must be none. */
  NodeUp close() {
    inFlight = NodeUp.newBuilder().setClose(Close.newBuilder().setRequestSeq(++seq)).build();
    return inFlight;
  }

  boolean isInFlight(long requestSeq) {
    return inFlight != null && requestSeq == seq;
  }

  /** Takes out the request in flight. */
  NodeUp finish() {
    NodeUp done = inFlight;
    inFlight = null;
    return done;
  }

  private NodeUp next() {
    if (!withdrawals.isEmpty()) {
      var batch = Withdraw.newBuilder().setRequestSeq(++seq);
      while (!withdrawals.isEmpty() && batch.getGroupsCount() < BATCH_MAX) {
        batch.addGroups(withdrawals.removeFirst());
      }
      return NodeUp.newBuilder().setWithdraw(batch).build();
    }
    if (!reports.isEmpty()) {
      var batch = Reports.newBuilder().setRequestSeq(++seq);
      while (!reports.isEmpty() && batch.getReportsCount() < BATCH_MAX) {
        batch.addReports(reports.remove());
      }
      return NodeUp.newBuilder().setReport(batch).build();
    }
    if (!entries.isEmpty()) {
      var batch = Contend.newBuilder().setRequestSeq(++seq);
      int bytes = 0;
      while (!entries.isEmpty() && batch.getEntriesCount() < BATCH_MAX && bytes < BATCH_BYTES_MAX) {
        ContendEntry entry = entries.pollFirstEntry().getValue();
        bytes += entry.getSerializedSize();
        batch.addEntries(entry);
      }
      return NodeUp.newBuilder().setContend(batch).build();
    }
    return null;
  }
}
