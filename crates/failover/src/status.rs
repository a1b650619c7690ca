//! What agents tell each other, and what they show to clients and operators.
//!
//! An agent believes only the answers of peers that it has dialled, at addresses from the servers.
//! A question changes nothing that could harm.
//!
//! Agents of the previous release read and write the same JSON, so a new field needs a default.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_types::{
    DataId, DataPosition, FencingToken, NodeHealth, NodeName, ReplicaSet, ShardId, Time,
};
use serde::{Deserialize, Serialize};

use crate::driver::Role;
use crate::stored::{Lineage, Restart};

/// Asks a peer for its [`Status`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Question {
    /// The tenure for which the asker wants a promise, or zero.
    pub token: FencingToken,
    /// Whether the asker's own status has changed, so that the peer should ask back at once.
    pub has_news: bool,
}

/// "For so long I answer no poll, unless this tenure's primary has stopped."
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    /// The tenure.
    pub token: FencingToken,
    /// From the question's arrival. For a link promise: from the last data that the copy received.
    pub duration_ms: u64,
}

impl Promise {
    pub(crate) fn duration(self) -> Duration {
        Duration::from_millis(self.duration_ms)
    }

    pub(crate) fn of(token: FencingToken, duration: Duration) -> Self {
        let duration_ms = duration.as_millis().try_into().unwrap_or(u64::MAX);
        Self { token, duration_ms }
    }
}

/// What a primary adds to its status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Serving {
    /// Its tenure.
    pub token: FencingToken,
    /// The nodes that may replicate from it.
    pub admitted: Vec<NodeName>,
    /// Where it asks each node. Another agent with the same name is not admitted.
    pub ports: BTreeMap<NodeName, String>,
    /// Whether it waits for a successor to catch up.
    pub is_handing_over: bool,
    /// Whether only promises keep it writable.
    pub is_on_promises: bool,
    /// Set if it asks for link promises: the nodes that have given one.
    pub linked: Option<Vec<NodeName>>,
    /// Whether its database would go on taking writes without any agent.
    pub outlasts_agents: bool,
}

/// One agent and its database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The node.
    pub node: NodeName,
    /// The replica set that it belongs to, once the servers have named it.
    pub shard: Option<ShardId>,
    /// Its copy.
    pub data: Option<DataId>,
    /// The database's last known address.
    pub address: Option<String>,
    /// Its process, if the driver can tell that from all others.
    pub server_id: Option<String>,
    /// `None` while the database does not answer.
    pub role: Option<Role>,
    /// `None` while it is not known.
    pub position: Option<DataPosition>,
    /// Set while it is the primary.
    pub serving: Option<Serving>,
    /// The last tenure whose deadline it has let pass. Only links can have extended that.
    pub stopped: FencingToken,
    /// Whether the agent has seen its database dead or read-only after it last told it to lead.
    pub is_demoted: bool,
    /// The token of the poll that it could answer. Zero while it lags, or does not reach the
    /// servers.
    pub polled: FencingToken,
    /// As `polled`, but also while it lags.
    pub asked: FencingToken,
    /// Whether the agent is about to exit.
    pub is_leaving: bool,
    /// Whether it has not heard from the servers for some seconds.
    pub is_cut_off: bool,
    /// Whether it is a former primary that is about to answer the poll in a new session.
    pub is_rejoining: bool,
    /// Whether its database is silent, but not known to be dead.
    pub is_hung: bool,
    /// Whether its database loads a full sync. It then answers a poll that another copy can win.
    pub is_loading: bool,
    /// The histories that it knows.
    pub lineages: Vec<Lineage>,
    /// The last restart through which its copy has kept its id.
    pub restart: Option<Restart>,
    /// The same for its peers, as far as it has seen.
    pub witnessed: BTreeMap<NodeName, Restart>,
    /// The promise that the question asked for, if it is given.
    pub promise: Option<Promise>,
    /// Its stored link promise.
    pub link_promise: Option<Promise>,
    /// As [`LinkState::name`](crate::LinkState::name).
    pub link_name: Option<String>,
    /// As in [`Observation`](crate::Observation).
    pub version: Vec<u32>,
    /// As in [`Observation`](crate::Observation).
    pub priority: i32,
    /// As in [`Observation`](crate::Observation).
    pub is_hidden: bool,
    /// As in [`Observation`](crate::Observation).
    pub attached: u32,
    /// As in [`Observation`](crate::Observation).
    pub has_fence: bool,
    /// Why it cannot stand in for another node.
    pub problem: Option<String>,
    /// What will cause an outage later, such as a password that no longer works.
    pub warning: Option<String>,
    /// As in [`Observation`](crate::Observation).
    #[serde(default)]
    pub weakness: Option<String>,
}

/// The replica set as one agent sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// This agent.
    pub own: Status,
    /// When the driver began its last finished look at the database.
    pub checked_at: Time,
    /// The last answer of each other agent. The role of a silent one is `None`.
    pub peers: Vec<Status>,
    /// The primary's address, and until when that may be said.
    pub primary: Option<(String, Time)>,
    /// The last position of each tenure in the primary's history, and W, once W members have joined
    /// that primary.
    pub final_history: Option<(Vec<DataPosition>, u32)>,
    /// Whether its database has writes that the primary lacks, and that are not saved yet.
    pub has_unsaved_tail: bool,
    /// The position that W + 1 members have reached in the newest tenure.
    pub replicated: Option<DataPosition>,
    /// How many members must answer a poll, if this agent knows the set.
    pub answers_needed: Option<usize>,
    /// How many members would, if the primary were lost.
    pub answers_available: usize,
    /// Whether failover is paused.
    pub is_paused: bool,
}

/// The problem of a replica that lags, even if its database calls the link up.
pub(crate) const NOT_IN_SYNC: &str = "it is not in sync with a primary";

impl Status {
    /// The warning of a Redis at its memory limit. A failover would not help, since the replicas
    /// have the same data.
    pub const IS_FULL: &str = "its Redis has reached `maxmemory`, and refuses writes; delete keys, or raise the limit on all instances";
    /// The only problem of a spare: a healthy database that its set does not need.
    pub const NO_REPLICA: &str = NodeHealth::DATABASE_SPARE;
    /// The same for a spare that has keys.
    pub const NO_REPLICA_WITH_DATA: &str = "the servers have given it no replica, and it has data";
    /// How the problem begins of a database that may not join, because of its weakness.
    pub const TOO_WEAK: &str = "it cannot join: ";
    /// The problem of a database that is parked for another one's data, and bound by no promise.
    pub const STANDS_ASIDE: &str = "an operator has chosen another instance's data";

    /// The database's role, for people.
    #[must_use]
    pub fn role_name(&self) -> &'static str {
        match &self.role {
            _ if self.serving.is_some() => "primary",
            Some(_) if self.is_loading => "syncing",
            Some(role) if role.is_linked() => "replica",
            Some(Role::Following { .. }) => "syncing",
            Some(Role::Parked) => "parked",
            Some(_) => "unknown",
            None => "down",
        }
    }

    /// How far its offset is behind a primary's, once it has joined that tenure.
    #[must_use]
    pub fn lag_behind(&self, end: DataPosition) -> Option<u64> {
        let at = self.position.filter(|it| it.token == end.token)?;
        Some(end.offset.saturating_sub(at.offset))
    }

    /// Whether its database gets a primary's writes.
    pub(crate) fn is_linked(&self) -> bool {
        self.role.as_ref().is_some_and(Role::is_linked)
    }

    /// Whether its copy is a member, and has a position to answer with.
    pub(crate) fn has_vote(&self, set: &ReplicaSet) -> bool {
        let member = set.member_on(&self.node);
        (self.position.is_some() || self.is_loading)
            && member.is_some_and(|it| Some(it.data) == self.data)
    }

    /// Whether it is a healthy database that its set does not need.
    #[must_use]
    pub fn is_spare(&self) -> bool {
        (self.problem.as_ref()).is_some_and(|problem| problem.starts_with(Self::NO_REPLICA))
    }

    /// Whether it is a member that does not keep up with a primary.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.problem.as_deref() == Some(NOT_IN_SYNC)
    }
}
