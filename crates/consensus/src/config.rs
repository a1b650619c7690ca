//! The settings and the durable state that a core starts with, and the errors of its calls.

use std::time::Duration;

use quorate_types::{OrNone, ReplicaId};

use crate::{Entry, HardState, LogPosition, SnapshotMeta};

/// The settings of one replica's core.
#[derive(Clone, Debug)]
pub struct Config {
    /// This replica.
    pub id: ReplicaId,
    /// The timing until a leader has measured its voters.
    pub timing: Timing,
    /// Limits for adapted timing.
    pub timing_bounds: TimingBounds,
    /// The size of one append. An append always carries at least one entry.
    pub append_bytes_max: usize,
    /// How many unanswered appends a peer may have.
    pub appends_in_flight_max: usize,
    /// A leader refuses proposals beyond this many uncommitted bytes.
    pub uncommitted_bytes_max: usize,
    /// Seeds the jitter of election timeouts.
    pub seed: u64,
}

/// The timing before any measurement. No safety rule reads it (protocol, section 1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// How often a leader sends heartbeats.
    pub heartbeat_interval: Duration,
    /// How long a silent leader is believed alive. Also limits check-quorum and transfers.
    pub election_timeout: Duration,
}

/// Limits for adapted timing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimingBounds {
    /// The shortest heartbeat interval.
    pub heartbeat_min: Duration,
    /// The longest heartbeat interval.
    pub heartbeat_max: Duration,
    /// The shortest election timeout.
    pub detection_min: Duration,
    /// The longest election timeout.
    pub detection_max: Duration,
}

impl TimingBounds {
    /// Bounds that allow nothing but `timing`.
    #[must_use]
    pub fn fixed(timing: Timing) -> Self {
        Self {
            heartbeat_min: timing.heartbeat_interval,
            heartbeat_max: timing.heartbeat_interval,
            detection_min: timing.election_timeout,
            detection_max: timing.election_timeout,
        }
    }

    pub(crate) fn check(self) {
        assert!(
            self.heartbeat_min <= self.heartbeat_max && self.detection_min <= self.detection_max,
            "bounds of timing in the wrong order: {self:?}"
        );
        assert!(
            !self.heartbeat_min.is_zero() && self.heartbeat_min * 2 <= self.detection_min,
            "heartbeats every {:?} cannot keep an election timeout of {:?} from expiring",
            self.heartbeat_min,
            self.detection_min
        );
    }
}

impl Timing {
    pub(crate) fn check(self) {
        assert!(
            !self.heartbeat_interval.is_zero(),
            "a heartbeat interval of zero would never sleep"
        );
        assert!(
            self.heartbeat_interval < self.election_timeout,
            "heartbeats every {:?} cannot keep an election timeout of {:?} from expiring",
            self.heartbeat_interval,
            self.election_timeout
        );
    }
}

/// The durable state found at start.
#[derive(Clone, Debug)]
pub struct Boot<C> {
    /// The vote last saved.
    pub hard_state: HardState,
    /// The newest snapshot. On a fresh start: index 0 and the initial configuration.
    pub snapshot: SnapshotMeta,
    /// The log's entries, consecutive. Those covered by the snapshot are optional. With them, slow
    /// followers catch up without the snapshot, and a log that contradicts the snapshot (after a
    /// crash between its installation and the purge) is detected and repaired.
    pub entries: Vec<Entry<C>>,
    /// What precedes `entries` on disk: the position before the log's first entry, then the last
    /// entry of each term among those that were not loaded. A witness need not load the entries
    /// before the last of its snapshot. If this is empty, a first entry that the snapshot covers
    /// only marks where the log starts.
    pub unloaded: Vec<LogPosition>,
}

/// Only a leader can do this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this replica does not lead; the leader is {}", OrNone(.leader))]
pub struct NotLeader {
    /// The leader of the current term, where known.
    pub leader: Option<ReplicaId>,
}

/// Why a proposal was refused. Nothing was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Propose at the leader.
    #[error("propose: this replica does not lead; the leader is {}", OrNone(.leader))]
    NotLeader {
        /// The leader of the current term, where known.
        leader: Option<ReplicaId>,
    },
    /// Wait until the transfer of leadership is over.
    #[error("propose: leadership is being transferred to {to}")]
    Transferring {
        /// To whom.
        to: ReplicaId,
    },
    /// Wait until more is committed.
    #[error("propose: {uncommitted_bytes} bytes are uncommitted, the limit is {limit_bytes}")]
    Overloaded {
        /// How much is uncommitted.
        uncommitted_bytes: usize,
        /// The limit.
        limit_bytes: usize,
    },
}

/// Why a transfer of leadership was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// Ask the leader.
    #[error("transfer: this replica does not lead; the leader is {}", OrNone(.leader))]
    NotLeader {
        /// The leader of the current term, where known.
        leader: Option<ReplicaId>,
    },
    /// Wait for the transfer under way.
    #[error("transfer: another one to {to} is under way")]
    InProgress {
        /// To whom.
        to: ReplicaId,
    },
    /// Name another replica.
    #[error("transfer to {to}: it is not another voter")]
    NotAnotherVoter {
        /// The replica named.
        to: ReplicaId,
    },
    /// Name another replica, or let it lead again first.
    #[error("transfer to {to}: it is drained for maintenance")]
    Drained {
        /// The replica named.
        to: ReplicaId,
    },
    /// Name another replica, or bring it back first.
    #[error("transfer to {to}: it has not answered within the election timeout")]
    Silent {
        /// The replica named.
        to: ReplicaId,
    },
    /// Try again once another voter answers.
    #[error("transfer: no other voter has answered within the election timeout")]
    NoTarget,
}
