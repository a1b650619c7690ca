//! Settings and initial state of a replica.

use std::time::Duration;

use quorate_coord::{Envelope, State};
use quorate_keys::MemberKey;
use quorate_types::{DriftBound, FeatureLevel};

/// Settings of one replica.
#[derive(Clone, Debug)]
pub struct Config {
    /// Settings of the consensus protocol.
    pub consensus: quorate_consensus::Config,
    /// This member's key, with which it signs votes.
    pub key: MemberKey,
    /// Bound on clock rates, which must be the same on every server and in every SDK.
    pub drift: DriftBound,
    /// Differs between any two starts of this replica (random in the server), so that answers to an
    /// earlier process are ignored.
    pub incarnation: u64,
    /// Take a snapshot after this many applied entries.
    pub snapshot_entries: u64,
    /// How many entries before a snapshot to keep for slow followers.
    pub snapshot_retain: u64,
    /// The most memory that a leader's log may take while snapshots wait for a follower to catch
    /// up.
    pub catch_up_bytes_max: u64,
    /// Most calls waiting at once; more are refused as overload. The limit for keep-alives is twice
    /// as high, and that for reads half as high.
    pub calls_max: usize,
    /// How long a call may wait for a leader, or for its answer.
    pub call_timeout: Duration,
    /// About how many changes of groups, sessions and keys one step applies. An entry beyond that
    /// is applied on another thread.
    pub apply_effort_max: usize,
    /// A step that is later than this is a stall, which is credited to every session (protocol,
    /// section 2).
    pub stall_min: Duration,
    /// A leader replaces a voter that it has not heard for this long by a spare learner. `None`:
    /// never.
    pub replace_silent_after: Option<Duration>,
    /// A disk has stalled if a write waits and none finished for this long. A leader then hands
    /// over, and no replica stands for election.
    pub disk_stall: Duration,
    /// The highest feature level to which this replica lets the cluster be raised.
    pub feature_level_max: FeatureLevel,
    /// How often the leader compares the replicas' states. Less often if digests take long.
    pub compare_every: Duration,
}

impl Config {
    /// How long a call waits for a leader. Shorter than the client's timeout, so that it learns that
    /// nothing was done.
    pub(crate) fn queue_timeout(&self) -> Duration {
        self.call_timeout * 3 / 5
    }
}

/// The durable state at start.
#[derive(Debug)]
pub struct Boot {
    /// The log, the vote, and what the snapshot covers.
    pub consensus: quorate_consensus::Boot<Envelope>,
    /// The state at the snapshot, or a new one.
    pub state: State,
}
