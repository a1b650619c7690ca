//! [`Status`]: what operators see of one replica.

use std::time::Duration;

use quorate_consensus::{Body, Laggard, Pace, PeerProgress, Role};
use quorate_types::{LogIndex, Payload as _, ReplicaId, Revision, Term};

use crate::planning::PlannerFault;
use crate::replica::Replica;

/// From this size of committed but unapplied entries, apply counts as far behind.
const LONG_BACKLOG_BYTES: usize = 16 << 20;
/// What an entry counts beside its command.
const ENTRY_BYTES: usize = 800;

/// One replica at one moment.
#[derive(Clone, Debug)]
pub struct Status {
    /// Its id.
    pub id: ReplicaId,
    /// Its role.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The leader, if known.
    pub leader: Option<ReplicaId>,
    /// Its commit index, which is also applied.
    pub commit: LogIndex,
    /// The last entry of its log.
    pub last: LogIndex,
    /// The first log entry in memory.
    pub first: LogIndex,
    /// Its revision.
    pub revision: Revision,
    /// At a serving leader: the number of sessions.
    pub sessions: Option<usize>,
    /// At a serving leader: how far the most overdue session is past its deadline.
    pub expiry_lag: Option<Duration>,
    /// For how long a write has waited while the disk finished none, if that is a stall.
    pub disk_stalled: Option<Duration>,
    /// Whether a snapshot is being saved, or apply is far behind. The log shrinks after either.
    pub will_free_log: bool,
    /// The number of waiting calls.
    pub calls: usize,
    /// The timing in force, as far as this replica knows.
    pub pace: Pace,
    /// At a leader: the progress of each peer.
    pub progress: Vec<PeerProgress>,
    /// At a witness: how many committed entries it keeps because a member lacks them.
    pub kept: u64,
    /// At a leader: the member because of which witnesses keep the log.
    pub laggard: Option<Laggard>,
    /// At a serving leader: why it makes no plans.
    pub planner_fault: Option<PlannerFault>,
    /// Whether the last comparison found a server with another state.
    pub state_differs: bool,
}

impl Replica {
    fn has_long_backlog(&self) -> bool {
        // Only a large entry makes committed ones wait.
        let Some((first, _)) = self.applied.under_way else {
            return false;
        };
        let mut bytes = 0;
        self.consensus
            .entries(first.index, self.commit())
            .iter()
            .any(|entry| {
                if let Body::Command(envelope) = &entry.body {
                    bytes += ENTRY_BYTES + envelope.size_bytes();
                }
                bytes >= LONG_BACKLOG_BYTES
            })
    }
}

impl Status {
    pub(crate) fn of(replica: &Replica) -> Self {
        let serving = replica.lead.as_ref().and_then(|lead| lead.serving.as_ref());
        Self {
            id: replica.id(),
            role: replica.role(),
            term: replica.term(),
            leader: replica.leader(),
            commit: replica.commit(),
            last: replica.last_index(),
            first: replica.consensus.first_index(),
            revision: replica.state.revision(),
            sessions: serving.map(|serving| serving.leases.len()),
            expiry_lag: serving.map(|serving| serving.leases.overdue(replica.last_step)),
            disk_stalled: replica.disk_stalled(),
            will_free_log: replica.applied.saving.is_some() || replica.has_long_backlog(),
            calls: replica.pending.len(),
            pace: replica.consensus.pace().clone(),
            progress: replica.consensus.progress(),
            kept: replica.consensus.kept(),
            laggard: replica.consensus.laggard(),
            state_differs: replica.compared().differs.is_some(),
            planner_fault: serving
                .and_then(|serving| serving.planning.fault(replica.last_step, &replica.state)),
        }
    }
}
