//! Replica sets: the nodes whose copies of a shard count, and what servers and nodes tell each
//! other about them (docs/guides/replica-sets.md).

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{
    ContenderSpec, DataId, FencingToken, GroupName, NodeName, Revision, ShardId, Slots, TenureId,
};

/// How far a copy of the data has got. Tokens are compared first, so a deposed leader's long tail
/// never beats a later tenure.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct DataPosition {
    /// The token of the last tenure that the copy joined; zero if it joined none.
    pub token: FencingToken,
    /// Rises with each write, in a unit of the service's choice.
    pub offset: u64,
}

impl DataPosition {
    /// Whether a history contains this position. `history` lists the last position of each tenure.
    #[must_use]
    pub fn is_in(self, history: &[Self]) -> bool {
        history
            .iter()
            .any(|end| end.token == self.token && *end >= self)
    }

    /// Where two histories fork. Each lists the last position of its tenures.
    #[must_use]
    pub fn last_common(ours: &[Self], theirs: &[Self]) -> Option<Self> {
        let shared = |own: &Self| {
            theirs
                .iter()
                .find(|it| it.token == own.token)
                .map(|it| *it.min(own))
        };
        ours.iter().filter_map(shared).max()
    }
}

impl fmt::Display for DataPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.token {
            FencingToken::ZERO => write!(f, "{}", self.offset),
            token => write!(f, "{} of token {token}", self.offset),
        }
    }
}

/// A shard's identity, under which nodes store its data.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ShardKey {
    /// Its name, which a later shard or another cluster may reuse.
    pub name: GroupName,
    /// Its id.
    pub id: ShardId,
}

/// One copy of a shard on one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Member {
    /// The node.
    pub node: NodeName,
    /// The copy.
    pub data: DataId,
}

/// The copies that count when a write is acknowledged and when a leader is elected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplicaSet {
    /// The copies, including the leader's. Empty until the shard's first election.
    pub members: Vec<Member>,
    /// How many members besides the leader must have a write before it is acknowledged.
    pub acks: u32,
}

impl ReplicaSet {
    /// A set of these members.
    #[must_use]
    pub fn new(members: Vec<Member>, acks: u32) -> Self {
        Self { members, acks }
    }

    /// How many members must answer a poll, so that one of them has each acknowledged write.
    #[must_use]
    pub fn answers_needed(&self) -> usize {
        self.members.len().saturating_sub(self.acks as usize).max(1)
    }

    /// The member on a node.
    #[must_use]
    pub fn member_on(&self, node: &NodeName) -> Option<&Member> {
        self.members.iter().find(|member| member.node == *node)
    }
}

/// A change that waits for the leader's confirmation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SetChange {
    /// The replica set becomes this one.
    Members(ReplicaSet),
    /// Another shard takes over slots, in a split or a merge.
    Give {
        /// The slots.
        slots: Slots,
        /// The other shard, which the same node leads.
        to: ShardKey,
        /// The token under which it leads that shard.
        token: FencingToken,
    },
}

/// The leader of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ShardLeader {
    /// Its node.
    pub node: NodeName,
    /// Its fencing token.
    pub token: FencingToken,
    /// Its addresses.
    pub endpoints: Vec<String>,
}

impl ShardLeader {
    /// A leader with this token and these addresses.
    #[must_use]
    pub fn new(node: NodeName, token: FencingToken, endpoints: Vec<String>) -> Self {
        Self {
            node,
            token,
            endpoints,
        }
    }
}

/// What a node does with its copy of a shard while another node leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReplicaRole {
    /// It keeps the copy and answers polls, but copies nothing.
    #[default]
    Waiting,
    /// It copies from the leader, and reports its progress.
    Loading,
    /// It follows the leader.
    Following,
}

/// All that a node needs to know about a shard that it hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Assignment {
    /// The shard.
    pub shard: ShardKey,
    /// Its slots.
    pub slots: Slots,
    /// Rises when the slots change hands, at a split or a merge.
    pub epoch: u64,
    /// Identifies `set` and `change`. It rises when either changes.
    pub version: Revision,
    /// The replica set in force.
    pub set: ReplicaSet,
    /// The change that the leader is to confirm.
    pub change: Option<SetChange>,
    /// The leader, if there is one.
    pub leader: Option<ShardLeader>,
    /// Whether it is the new half of an unfinished split. Its leader fills it, and serves nothing.
    pub is_forming: bool,
    /// What this node does with its copy.
    pub role: ReplicaRole,
    /// The copy with which this session stands for the shard, if it does.
    pub standing: Option<DataId>,
}

impl Assignment {
    /// A shard without a replica set or a leader.
    #[must_use]
    pub fn new(shard: ShardKey, slots: Slots) -> Self {
        Self {
            shard,
            slots,
            epoch: 0,
            version: Revision::ZERO,
            set: ReplicaSet::default(),
            change: None,
            leader: None,
            is_forming: false,
            role: ReplicaRole::Waiting,
            standing: None,
        }
    }
}

/// An order about a shard, numbered with the other directives of the session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReplicaDirective {
    /// Keep a copy of this shard. Replaces the earlier assignment.
    Host(Box<Assignment>),
    /// Delete the copy of this shard. Nothing else ever means that.
    Delete(ShardKey),
}

/// An answer to a poll, from a node that has stopped accepting the writes of earlier leaders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PollAnswer {
    /// The durable position.
    pub position: DataPosition,
    /// The copy that answers; zero in a group without a replica set.
    pub data: DataId,
    /// The last version that this copy confirmed as the leader.
    pub confirmed: Revision,
    /// Whether the copy gets a new id whenever it may have lost writes, even by an older disk. Then
    /// the last leader's answer is enough in a new session too. A set recovers by itself only if
    /// all answers say so, so a copy whose position may be far too low does not.
    pub detects_loss: bool,
}

impl PollAnswer {
    /// The answer in a group without a replica set.
    #[must_use]
    pub fn at(position: DataPosition) -> Self {
        Self {
            position,
            ..Self::default()
        }
    }

    /// The answer of a shard's copy.
    #[must_use]
    pub fn of_copy(data: DataId, position: DataPosition, confirmed: Revision) -> Self {
        Self {
            position,
            data,
            confirmed,
            detects_loss: false,
        }
    }
}

/// What a leader knows of its followers. It replaces all that it said before in its tenure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Lag {
    /// Rises from 1 within a tenure, so that a late report does nothing.
    pub seq: u64,
    /// The members that have not kept up for five seconds.
    pub nodes: Vec<NodeName>,
    /// Whether no other member has kept up, or even got further, for as long.
    pub is_cut_off: bool,
}

impl Lag {
    /// The report with this number.
    #[must_use]
    pub fn new(seq: u64, nodes: Vec<NodeName>, is_cut_off: bool) -> Self {
        Self {
            seq,
            nodes,
            is_cut_off,
        }
    }
}

/// A node's report about a copy. Repeating one is harmless. Positions are encoded: add variants at
/// the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReplicaReport {
    /// The node has this copy, however empty, and contends with it.
    Stand {
        /// The shard.
        shard: ShardKey,
        /// The copy.
        data: DataId,
        /// The node's priority and addresses.
        spec: ContenderSpec,
    },
    /// The copy has got further.
    Progress {
        /// The shard.
        shard: ShardKey,
        /// The copy.
        data: DataId,
        /// Whether it has caught up with the leader.
        is_loaded: bool,
    },
    /// Answers a poll.
    Answer {
        /// The tenure that polls.
        tenure: TenureId,
        /// The answer.
        answer: PollAnswer,
    },
    /// The leader has prepared the change.
    Confirm {
        /// The shard.
        shard: ShardKey,
        /// The version of the assignment that has the change.
        version: Revision,
    },
    /// The copy is deleted, as ordered.
    Deleted {
        /// The shard.
        shard: ShardKey,
    },
    /// Which of the leader's followers lag.
    Lag {
        /// The shard.
        shard: ShardKey,
        /// The leader's token.
        token: FencingToken,
        /// The followers.
        lag: Lag,
    },
}

impl ReplicaReport {
    /// Whether it is a [`Lag`](Self::Lag), which must not share a request with other reports.
    #[must_use]
    pub fn is_lag(&self) -> bool {
        matches!(self, Self::Lag { .. })
    }
}

/// Where the keys of some slots are served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Route {
    /// The shard.
    pub shard: GroupName,
    /// Its slots.
    pub slots: Slots,
    /// Rises when the slots change hands. Zero in a set without replica sets.
    pub epoch: u64,
    /// Its leader, if it has one.
    pub leader: Option<ShardLeader>,
    /// The nodes that have its data, including the leader, with their last known addresses.
    pub replicas: Vec<(NodeName, Vec<String>)>,
}

impl Route {
    /// A shard without nodes.
    #[must_use]
    pub fn new(shard: GroupName, slots: Slots, epoch: u64) -> Self {
        Self {
            shard,
            slots,
            epoch,
            leader: None,
            replicas: Vec::new(),
        }
    }
}
