//! The status of a server, and changes of the membership.

use super::access::Override;
use quorate_types::{
    ClusterEpoch, ClusterId, ConfigEpoch, FeatureLevel, GroupName, LogIndex, NodeName, ReplicaId,
    Revision, Term,
};
use serde::Serialize;

use super::Phase;

/// The current role of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Follows a leader.
    Follower,
    /// Stands for election.
    Candidate,
    /// Leads.
    Leader,
    /// Receives the log, but does not vote.
    Learner,
}

/// A problem that needs a person.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Warning {
    /// For programs, such as `planner_fails`. Later releases add codes.
    pub code: String,
    /// For people: what is wrong, and the way out.
    pub message: String,
    /// What it is about, such as `set cache` or `node a`. Empty for the server that answers.
    pub subject: String,
    /// For people: who should act.
    pub owner: String,
    /// The way out, with which `message` ends. Empty if there is none.
    pub remedy: String,
}

impl Warning {
    /// The owner of all that concerns the servers.
    pub const CLUSTER_OWNER: &str = "the cluster's operators";

    /// A warning about a server. The way out follows the first semicolon of its message.
    pub fn new(code: impl Into<String>, message: impl Into<String>) -> Self {
        let message = message.into();
        let remedy = message.split_once("; ").map_or("", |(_, remedy)| remedy);
        Self {
            code: code.into(),
            subject: String::new(),
            owner: Self::CLUSTER_OWNER.into(),
            remedy: remedy.into(),
            message,
        }
    }

    /// The message without the way out.
    #[must_use]
    pub fn summary(&self) -> &str {
        let rest = self.message.strip_suffix(&self.remedy);
        rest.and_then(|rest| rest.strip_suffix("; "))
            .unwrap_or(&self.message)
    }
}

/// The view of one server; it does not ask the others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ServerStatus {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The server's id.
    pub id: ReplicaId,
    /// Its name.
    pub name: String,
    /// The software's version.
    pub version: String,
    /// Its role.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The leader of this term, if known.
    pub leader: Option<ReplicaId>,
    /// The last index known to be committed.
    pub commit: LogIndex,
    /// The last index applied here.
    pub applied: LogIndex,
    /// The last index of the log here.
    pub last_index: LogIndex,
    /// The revision of the state here.
    pub revision: Revision,
    /// The cluster's clock here.
    pub cluster_time_ms: u64,
    /// The feature level in force: what servers write and send, and how entries are applied.
    pub feature_level: FeatureLevel,
    /// The highest feature level to which this server lets the cluster rise.
    pub feature_level_allowed: FeatureLevel,
    /// The highest feature level that its release supports.
    pub feature_level_known: FeatureLevel,
    /// The version of the membership.
    pub config_epoch: ConfigEpoch,
    /// The members.
    pub members: Vec<ServerMember>,
    /// The timing in force on this server.
    pub timing: BackboneTiming,
    /// The leader's view of the others; empty on other servers.
    pub peers: Vec<PeerProgress>,
    /// Number of live sessions.
    pub sessions: u64,
    /// Number of known nodes.
    pub nodes: u64,
    /// Number of groups in each phase.
    pub groups: Vec<(Phase, u64)>,
    /// Unfinished handovers; the first 100.
    pub pending_transfers: Vec<GroupName>,
    /// Total number of unfinished handovers.
    pub pending_transfers_total: u64,
    /// Nodes that are cordoned or draining.
    pub drains: Vec<PendingDrain>,
    /// Groups whose new spec takes effect when the current tenure ends; the first 100.
    pub pending_specs: Vec<GroupName>,
    /// Set if the disk is stalled: for how many milliseconds it has finished no write. The server
    /// then does not stand for election.
    pub disk_stalled_ms: Option<u64>,
    /// Seconds until the first of its certificates expires; `None` if it has none.
    pub certificate_left_s: Option<u64>,
    /// Changes of the last seven days that needed approvals and were made without.
    pub overrides: Vec<Override>,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// How often the cluster was restored from a snapshot.
    pub cluster_epoch: ClusterEpoch,
    /// The sets of voters that can decide.
    pub shape: QuorumShape,
    /// A change of the voters is in progress.
    pub joint: bool,
    /// Preferred regions for the leader, the most preferred first.
    pub preferred_regions: Vec<String>,
    /// Round trips from here to the other members; those not reached yet are absent.
    pub round_trips: Vec<RoundTrip>,
    /// Median duration of the last few syncs of its disk in microseconds; zero before the first.
    pub sync_us: u64,
    /// The longest of these syncs.
    pub sync_worst_us: u64,
}

/// The round trip to another server, as this server measures it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RoundTrip {
    /// The other server.
    pub to: ReplicaId,
    /// The median of the last few, in microseconds.
    pub typical_us: u64,
    /// The longest of the last few, in microseconds.
    pub worst_us: u64,
    /// Milliseconds since the last measurement.
    pub age_ms: u64,
}

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ServerMember {
    /// Its id.
    pub id: ReplicaId,
    /// Its name; empty if unknown.
    pub name: String,
    /// Its address for other servers.
    pub peer_address: String,
    /// Its address for clients; empty if unknown.
    pub client_address: String,
    /// Whether it votes.
    pub voter: bool,
    /// It keeps the log for its vote, but holds no state and never leads.
    pub witness: bool,
    /// Its region; empty if unknown.
    pub region: String,
    /// Priority for leading; higher is preferred.
    pub priority: u32,
    /// What a learner is for.
    pub standing: LearnerStanding,
    /// It will be stopped for a while. It votes, but leads only if nobody else can.
    pub drained: bool,
}

/// What happens to a learner by itself.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LearnerStanding {
    /// It stays a learner.
    #[default]
    Stays,
    /// It becomes a voter once it has caught up.
    Promoted,
    /// It replaces a voter that is silent for too long.
    Spare,
}

/// The sets of voters that can decide.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum QuorumShape {
    /// More than half.
    #[default]
    Majority,
    /// Separate sizes to elect and to commit.
    Flexible {
        /// Voters needed to elect.
        election: u8,
        /// Voters needed to commit.
        commit: u8,
    },
    /// A majority of the regions, with a majority of the voters in each.
    Regions,
}

/// The membership, current or planned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Membership {
    /// Its version.
    pub config_epoch: ConfigEpoch,
    /// All members.
    pub members: Vec<ServerMember>,
    /// The sets of voters that can decide.
    pub shape: QuorumShape,
    /// This is an intermediate step to the next version.
    pub joint: bool,
    /// Preferred regions for the leader, the most preferred first.
    pub preferred_regions: Vec<String>,
}

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeMembers {
    /// The change.
    pub change: MemberChange,
    /// Only return the result, without changing anything.
    pub dry_run: bool,
}

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a member, which does not vote yet.
    Add {
        /// The new member.
        member: NewMember,
        /// Its id; `None` for the next free one.
        id: Option<ReplicaId>,
    },
    /// Lets a learner vote.
    Promote {
        /// The learner.
        id: ReplicaId,
    },
    /// Removes a member for good.
    Remove {
        /// The member.
        id: ReplicaId,
    },
    /// Replaces a voter by a learner.
    Replace {
        /// The voter.
        old: ReplicaId,
        /// The learner.
        new: ReplicaId,
    },
    /// Changes a member's name, addresses, region or priority.
    Update {
        /// The member.
        id: ReplicaId,
        /// The new values.
        update: MemberUpdate,
    },
    /// Changes the sets of voters that can decide.
    Reshape {
        /// The new shape.
        shape: QuorumShape,
    },
    /// Keeps the leadership away from a member that will be stopped for a while.
    Drain {
        /// The member.
        id: ReplicaId,
        /// Drain it even if stopping it loses the quorum.
        forced: bool,
    },
    /// Lets a drained member lead again.
    Undrain {
        /// The member.
        id: ReplicaId,
    },
    /// Sets the preferred regions for the leader.
    Prefer {
        /// The most preferred first; empty for no preference.
        regions: Vec<String>,
    },
}

/// A member to add.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewMember {
    /// Its name.
    pub name: String,
    /// Its address for other servers.
    pub peer_address: String,
    /// Its address for clients.
    pub client_address: String,
    /// Its region.
    pub region: String,
    /// Priority for leading; higher is preferred.
    pub priority: u32,
    /// Whether it is a witness.
    pub witness: bool,
    /// What a learner is for.
    pub standing: LearnerStanding,
}

/// New values for a member; `None` keeps the old one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberUpdate {
    /// Its name.
    pub name: Option<String>,
    /// Its address for other servers.
    pub peer_address: Option<String>,
    /// Its address for clients.
    pub client_address: Option<String>,
    /// Its region.
    pub region: Option<String>,
    /// Priority for leading.
    pub priority: Option<u32>,
}

/// The timing in force on a server, and the leader's measurements behind it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct BackboneTiming {
    /// Rises with each change; zero before the first.
    pub version: u64,
    /// The leader's heartbeat interval in microseconds.
    pub heartbeat_interval_us: u64,
    /// The delay between two successive ranks of the succession, in microseconds.
    pub gap_us: u64,
    /// The order in which servers stand for election when the leader is lost.
    pub succession: Vec<ReplicaId>,
    /// The timing of each voter.
    pub voters: Vec<VoterTiming>,
    /// The configured minimum of election timeouts, in microseconds.
    pub detection_min_us: u64,
    /// The configured maximum of election timeouts, in microseconds.
    pub detection_max_us: u64,
}

/// One voter's timing, as the leader measured and set it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct VoterTiming {
    /// The voter.
    pub id: ReplicaId,
    /// How long it waits for a silent leader, in microseconds.
    pub detection_timeout_us: u64,
    /// The smoothed round trip from the leader in microseconds; zero before the first measurement.
    pub round_trip_us: u64,
    /// The smoothed deviation of round trips in microseconds.
    pub deviation_us: u64,
    /// The longest recent round trip in microseconds, including stalls.
    pub worst_us: u64,
    /// Unanswered heartbeats in parts per million.
    pub loss_ppm: u32,
}

/// The progress of another server, as the leader sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct PeerProgress {
    /// The server.
    pub id: ReplicaId,
    /// The last index known to be durable there.
    pub matched: LogIndex,
    /// Milliseconds since its last answer; `None` if it has not answered in this term.
    pub silent_ms: Option<u64>,
    /// It is receiving a snapshot.
    pub snapshot: bool,
    /// Number of entries that witnesses keep for it, if those are too many: replace it.
    pub kept_by_witnesses: Option<u64>,
}

/// A node that is cordoned or draining.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PendingDrain {
    /// The node.
    pub node: NodeName,
    /// It is only cordoned, and keeps what it holds.
    pub cordoned: bool,
    /// How many tenures it still holds.
    pub tenures_left: u32,
}
