//! Tenures: who leads a group from its election to its end, and the directives to sessions.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{DirectiveSeq, FencingToken, GroupName, NodeName, Revision, SessionId, TenureNumber};

/// A session's identity. A reused id is told apart by `created` (protocol, section 2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionKey {
    /// Its id.
    pub id: SessionId,
    /// The revision at which it was opened.
    pub created: Revision,
}

/// One tenure of one group. Every command about a tenure names it (protocol, section 4).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TenureId {
    /// The group's name.
    pub group: GroupName,
    /// The revision at which the group was created: a recreated group is another group.
    pub incarnation: Revision,
    /// The tenure's number within the incarnation, from 1.
    pub number: TenureNumber,
}

impl TenureId {
    /// The group whose tenure it is.
    #[must_use]
    pub fn group_key(&self) -> GroupKey {
        GroupKey {
            name: self.group.clone(),
            created: self.incarnation,
        }
    }
}

/// A group's identity. A recreated group of the same name is another group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct GroupKey {
    /// Its name.
    pub name: GroupName,
    /// The revision at which it was created.
    pub created: Revision,
}

impl GroupKey {
    /// One of its tenures.
    #[must_use]
    pub fn tenure(&self, number: TenureNumber) -> TenureId {
        TenureId {
            group: self.name.clone(),
            incarnation: self.created,
            number,
        }
    }
}

/// How current a contender's data is, in a unit of the service's choice. Larger is fresher.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Position(pub u64);

/// The phase of a group. `quorate contract` prints the transitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Nobody leads and nobody is elected.
    Vacant,
    /// A new tenure has a number, and contenders are asked for their positions (freshest policy).
    Polling,
    /// A contender is elected and prepares; it may not lead yet.
    Preparing,
    /// The holder may lead.
    Active,
    /// The holder may lead, and is handing over.
    Draining,
    /// The tenure is being ended: the holder must stop, and its lease is waited out.
    Revoking,
}

impl Phase {
    /// All phases, in their order.
    pub const ALL: [Self; 6] = [
        Self::Vacant,
        Self::Polling,
        Self::Preparing,
        Self::Active,
        Self::Draining,
        Self::Revoking,
    ];

    /// Its name in metrics and in the keys of groups.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Vacant => "vacant",
            Self::Polling => "polling",
            Self::Preparing => "preparing",
            Self::Active => "active",
            Self::Draining => "draining",
            Self::Revoking => "revoking",
        }
    }

    /// Whether the holder may believe that it leads, while its lease lasts.
    #[must_use]
    pub fn is_believed(self) -> bool {
        matches!(self, Self::Active | Self::Draining)
    }
}

/// Why a tenure ended, a session ended, or a phase changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// A contender was available.
    Elected,
    /// Enough contenders answered the poll.
    Polled,
    /// The elected contender was ready, or needed no preparation.
    Ready,
    /// The holder released the group: nothing is in flight.
    Released,
    /// The session expired.
    Expired,
    /// The session was closed by its owner.
    Closed,
    /// An operator or another caller ordered it.
    Ordered,
    /// A revoked tenure's lease was waited out.
    WaitedOut,
    /// A deadline passed.
    Overdue,
    /// The contender reported that it cannot lead, or the holder is unhealthy or cut off.
    Failed,
    /// A handover was called off.
    Aborted,
    /// A better placed contender takes over, as the policy allows.
    Rebalanced,
    /// The contender withdrew.
    Withdrawn,
    /// The group was deleted.
    Deleted,
    /// The session was revoked.
    SessionRevoked,
    /// A quorum of contenders reported the holder as faulty.
    Deposed,
}

/// How the previous tenure ended, so that the successor can complete or roll back its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Predecessor {
    /// Its number.
    pub number: TenureNumber,
    /// Why it ended: [`Cause::Released`] means that nothing is in flight.
    pub outcome: Cause,
    /// The position at which it was released, or the last one known. Unless it was released,
    /// acknowledged work may go beyond it.
    pub position: Option<Position>,
}

/// One order or notice to one session, numbered without gaps (protocol, section 3).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Directive {
    /// Its number.
    pub seq: DirectiveSeq,
    /// The tenure that it is about.
    pub tenure: TenureId,
    /// What it says.
    pub kind: DirectiveKind,
}

/// What a directive says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DirectiveKind {
    /// Fence out older tokens, then report the position.
    Poll {
        /// The new tenure's token.
        token: FencingToken,
        /// Milliseconds left to answer.
        deadline_ms: u64,
    },
    /// You are elected: get ready, then report `Ready`.
    Prepare {
        /// The tenure's token.
        token: FencingToken,
        /// Milliseconds left to prepare.
        deadline_ms: u64,
        /// How the previous tenure ended.
        predecessor: Option<Predecessor>,
    },
    /// You lead, while your session is confirmed.
    Activate {
        /// The tenure's token.
        token: FencingToken,
        /// How the previous tenure ended.
        predecessor: Option<Predecessor>,
    },
    /// You are the chosen successor of this tenure: catch up while its holder still serves.
    CatchUp,
    /// You are no longer the chosen successor of this tenure.
    StandBy,
    /// Hand over: accept no new work, finish what is in flight, then report `Released`.
    Drain {
        /// Milliseconds left to hand over.
        deadline_ms: u64,
        /// The successor, if one is chosen.
        successor: Option<NodeName>,
    },
    /// The handover was called off: keep leading.
    Continue,
    /// Stop leading now, then report `Released`.
    Revoke,
    /// The tenure (or your part in it) is over.
    Ended {
        /// The cause.
        cause: Cause,
    },
}

/// A session's part in a tenure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// Asked for its position, and has not answered.
    Polled,
    /// Asked for its position, and has answered.
    Answered,
    /// Elected, and getting ready.
    Preparing,
    /// Leads.
    Active,
    /// Leads, and hands over.
    Draining,
    /// Led, and must release.
    Revoking,
    /// Chosen to succeed the holder.
    Successor,
}

/// One tenure in which a session takes part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandingTenure {
    /// The tenure.
    pub tenure: TenureId,
    /// The session's part in it.
    pub part: Part,
    /// The tenure's token.
    pub token: FencingToken,
    /// How the previous tenure ended.
    pub predecessor: Option<Predecessor>,
    /// Milliseconds left to answer, prepare or hand over, if there is a deadline.
    pub deadline_ms: Option<u64>,
    /// The successor, during a handover.
    pub successor: Option<NodeName>,
}

/// What clients look up to find the leader.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ProposedConfiguration {
    /// Where clients reach the holder.
    pub endpoints: Vec<String>,
    /// Anything else that the service publishes.
    pub metadata: BTreeMap<String, String>,
}

/// A contender's report about a tenure. It is rejected if that tenure is not the current one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    /// Answers a poll: older tokens are fenced out here, and the data has got to this position.
    Polled {
        /// The position.
        position: Position,
    },
    /// The elected contender has caught up to this position.
    Ready {
        /// The position.
        position: Position,
    },
    /// The elected contender cannot prepare; elect the next.
    Failed,
    /// The holder ended its belief and releases the group. It acknowledges nothing after this.
    Released {
        /// The position that its successor must reach, if known.
        position: Option<Position>,
    },
    /// The holder refuses a handover and keeps leading.
    Declined,
}

/// A contender's claim that a holder is alive but faulty.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultReport {
    /// The reporting session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// What is wrong, in its words.
    pub reason: String,
    /// When it was last repeated, in milliseconds of cluster time.
    pub at_ms: u64,
}
