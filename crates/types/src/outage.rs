//! Outages: why groups had no leader, and for how long (docs/internals/outages.md).

use serde::{Deserialize, Serialize};

use crate::{Cause, FencingToken, GroupName, LogIndex, NodeName, SessionId, TraceId, WallTime};

/// What really happened. A [`Cause`] only says how the servers learned of it.
///
/// Positions are encoded: add variants at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OutageCause {
    /// The leader's connection closed, and it did not come back within its TTL.
    NodeCrashed,
    /// The leader fell silent: it was frozen or cut off, or its host was lost.
    NodeSilent,
    /// The leader's health command kept failing.
    NodeUnhealthy,
    /// The process of a managed database ended.
    DatabaseCrashed,
    /// A managed database stopped answering.
    DatabaseHung,
    /// A managed database answered with errors.
    DatabaseFailing,
    /// An agent gave up its database's tenure without a handover, as at its own restart.
    AgentGaveUp,
    /// The servers had no quorum.
    ServersDown,
    /// Somebody forced a transfer, or revoked the leader's session.
    Forced,
    /// The other contenders reported the leader as faulty.
    Deposed,
    /// The leader missed the deadline of a handover.
    HandoverOverdue,
    /// The leader left on purpose, and no successor was ready within a TTL.
    NoSuccessor,
}

impl OutageCause {
    /// All causes.
    pub const ALL: [Self; 12] = [
        Self::NodeCrashed,
        Self::NodeSilent,
        Self::NodeUnhealthy,
        Self::DatabaseCrashed,
        Self::DatabaseHung,
        Self::DatabaseFailing,
        Self::AgentGaveUp,
        Self::ServersDown,
        Self::Forced,
        Self::Deposed,
        Self::HandoverOverdue,
        Self::NoSuccessor,
    ];

    /// Its name in JSON, metrics and traces.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::NodeCrashed => "node_crashed",
            Self::NodeSilent => "node_silent",
            Self::NodeUnhealthy => "node_unhealthy",
            Self::DatabaseCrashed => "database_crashed",
            Self::DatabaseHung => "database_hung",
            Self::DatabaseFailing => "database_failing",
            Self::AgentGaveUp => "agent_gave_up",
            Self::ServersDown => "servers_down",
            Self::Forced => "forced",
            Self::Deposed => "deposed",
            Self::HandoverOverdue => "handover_overdue",
            Self::NoSuccessor => "no_successor",
        }
    }
}

/// Identifies an outage, whichever server has measured it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct OutageId {
    /// The entry at which the servers learned of it.
    pub index: LogIndex,
    /// The leader's session, unless the servers were down.
    pub session: Option<SessionId>,
}

/// One incident: the groups that one node lost at once, or a time without a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outage {
    /// Its identity.
    pub id: OutageId,
    /// False in the first record of a long one, which a last record replaces.
    pub is_over: bool,
    /// What happened.
    pub cause: OutageCause,
    /// What the node's agent has said, if anything.
    pub detail: String,
    /// The node that led.
    pub node: Option<NodeName>,
    /// How its tenures ended, if they did.
    pub ending: Option<Cause>,
    /// When service stopped, in Unix milliseconds.
    pub began_ms: WallTime,
    /// How long the servers had no quorum, if that is the cause.
    pub servers_down_ms: u64,
    /// How many groups had no leader.
    pub groups: u64,
    /// How many of them still had none when this was recorded.
    pub groups_unled: u64,
    /// The sum of their times without a leader.
    pub leaderless_ms: u64,
    /// The longest of those times.
    pub leaderless_ms_max: u64,
    /// Some of the groups, each with the token of the interrupted tenure.
    pub tenures: Vec<(GroupName, FencingToken)>,
    /// Its trace.
    #[serde(with = "trace_id")]
    pub trace: TraceId,
}

impl Outage {
    /// The most groups that one names.
    pub const TENURES_MAX: usize = 10;
    /// The longest detail.
    pub const DETAIL_BYTES_MAX: usize = 256;

    /// The time without service: the longest of a group, or else that of the servers.
    #[must_use]
    pub fn length_ms(&self) -> u64 {
        match self.groups {
            0 => self.servers_down_ms,
            _ => self.leaderless_ms_max,
        }
    }

    /// The size of its texts.
    #[must_use]
    pub fn text_bytes(&self) -> usize {
        let groups = self.tenures.iter().map(|(group, _)| group.as_str().len());
        let node = self.node.as_ref().map_or(0, |node| node.as_str().len());
        groups.sum::<usize>() + node + self.detail.len()
    }
}

/// Writes a trace id as its 32 hexadecimal digits. JSON's numbers cannot hold it.
mod trace_id {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::TraceId;

    pub(super) fn serialize<S: Serializer>(id: &TraceId, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&format!("{:032x}", id.0))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<TraceId, D::Error> {
        let digits = String::deserialize(from)?;
        (u128::from_str_radix(&digits, 16).map(TraceId)).map_err(D::Error::custom)
    }
}
