//! The cluster's membership as entries carry it: the voters, the shape of their quorums, and the
//! members' addresses. Quorum arithmetic is in `quorum.rs`, changes are in `membership.rs`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{ConfigEpoch, ReplicaId};
use serde::{Deserialize, Serialize};

/// A replica's addresses and its operator's preferences. Quorums do not depend on them: they use
/// the regions in a [`Shape`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Member {
    /// A readable name, such as `s1`.
    pub name: String,
    /// `host:port` of its peer port.
    pub peer_address: String,
    /// `host:port` of its client port.
    pub client_address: String,
    /// Preference for the leader's placement: higher is preferred.
    pub priority: u32,
    /// Its region; empty if unknown.
    pub region: String,
    /// What the leader does with it while it is a learner.
    pub standing: Standing,
    /// Whether it is about to be stopped for a while: it votes, but leads only if nobody else can.
    pub drained: bool,
}

/// What the leader does with a learner without being asked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Standing {
    /// Nothing: it stays a learner until an operator changes that.
    #[default]
    Stays,
    /// The leader makes it a voter once it has caught up.
    Promoted,
    /// It replaces a voter that has been silent for too long, if the servers are configured to
    /// replace such voters.
    Spare,
}

/// Which subsets of the voters are quorums. Election quorums meet each other and every commit
/// quorum (protocol, section 1), which [`VoterSet::check`] ensures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Shape {
    /// More than half, to elect and to commit.
    #[default]
    Majority,
    /// Fixed sizes.
    Flexible {
        /// The size of an election quorum.
        election: u8,
        /// The size of a commit quorum.
        commit: u8,
    },
    /// A majority of the regions, and in each of those a majority of its voters; to elect and to
    /// commit.
    Regions {
        /// The region of every voter.
        labels: BTreeMap<ReplicaId, String>,
    },
}

/// Voters, and the shape of their quorums.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VoterSet {
    /// The voters.
    pub voters: BTreeSet<ReplicaId>,
    /// Which subsets are quorums.
    pub shape: Shape,
}

/// One version of the membership. A replica uses the newest in its log, committed or not (thesis,
/// section 4.1).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Configuration {
    /// Its version.
    pub epoch: ConfigEpoch,
    /// The voters; in a joint configuration, the incoming ones.
    pub incoming: VoterSet,
    /// In a joint configuration, the voters being replaced. Every quorum needs both halves (thesis,
    /// section 4.3).
    pub outgoing: Option<VoterSet>,
    /// Replicas that receive the log without voting.
    pub learners: BTreeSet<ReplicaId>,
    /// Addresses and preferences of all members.
    pub members: BTreeMap<ReplicaId, Member>,
    /// Members, voting or not yet, that keep the log but hold no state and never stand (protocol,
    /// section 6). A witness stays one.
    pub witnesses: BTreeSet<ReplicaId>,
    /// Lower ids were given out. One that no member has was removed, and never returns. Zero in a
    /// new cluster; then the next id follows the highest member's.
    pub next_id: ReplicaId,
    /// Where the leader should be, most preferred region first. Other regions come last.
    pub preferred_regions: Vec<String>,
}
