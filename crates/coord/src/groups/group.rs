//! A group and its parts: tenure, contenders, pending transfer, cool-downs, history. Only data and
//! simple look-ups.
//!
//! Deliberately absent: commands about groups (`commands.rs`), phase changes (`lifecycle.rs`), and how
//! equal bodies come to be shared (`alike.rs`).

use std::ops::Deref;
use std::sync::Arc;

use litemap::LiteMap;
use quorate_types::{
    Cause, ClusterTime, ElectionPolicy, FaultReport, FencingToken, GroupKey, GroupSpec, NodeName,
    Phase, Position, Predecessor, ProposedConfiguration, Revision, SessionId, TenureId,
    TenureNumber,
};
use serde::{Deserialize, Serialize};

use crate::event::TenureOf;
use crate::groups::GroupId;
use crate::groups::rare::RareMap;

/// Most past tenures kept per group.
pub const HISTORY_MAX: usize = 8;
/// Most nodes per group whose failures are remembered.
pub(crate) const COOLDOWNS_MAX: usize = 16;

/// How a session contends for a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contender {
    /// Higher is preferred.
    pub priority: i32,
    /// Becomes the tenure's configuration.
    pub configuration: Arc<ProposedConfiguration>,
    /// Whether it has withdrawn, and only finishes the tenure that it holds. A shard's leaving
    /// replica stays so after its tenure, until it is removed or kept.
    pub withdrawing: bool,
    /// When it began to contend.
    pub since: ClusterTime,
}

/// The criterion that decided an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Criterion {
    /// Nobody else was eligible.
    Only,
    /// An operator's order named it.
    Ordered,
    /// It caught up as the chosen successor of a handover.
    Succession,
    /// Its data were the freshest.
    Position,
    /// Its priority was higher.
    Priority,
    /// Its labels matched the preferred ones better.
    Locality,
    /// Its node carried less load for its weight.
    Load,
    /// The rendezvous hash of group and node, all else being equal.
    Hash,
    /// Too few copies had kept their votes, and its data were the newest that remained.
    Recovery,
}

/// The chosen successor of a draining holder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Successor {
    /// The session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// The position that it has caught up to, if it has reported one.
    pub ready: Option<Position>,
}

/// One contender's leadership, from election to end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tenure {
    /// Its number.
    pub number: TenureNumber,
    /// Its token: the revision at which it began.
    pub token: FencingToken,
    /// The elected session; none while polling.
    pub holder: Option<SessionId>,
    /// The holder's node.
    pub node: Option<NodeName>,
    /// What the holder publishes.
    pub configuration: Arc<ProposedConfiguration>,
    /// The criterion that decided for the holder.
    pub won_by: Option<Criterion>,
    /// When it began.
    pub granted_at: ClusterTime,
    /// When it became active.
    pub activated_at: Option<ClusterTime>,
    /// The deadline of its poll, preparation or handover.
    pub deadline: Option<ClusterTime>,
    /// While polling: the contenders asked, and their answers.
    pub asked: RareMap<SessionId, Option<Position>>,
    /// While draining: the successor, if one could be chosen.
    pub successor: Option<Box<Successor>>,
    /// While revoking: the reason.
    pub revoked_for: Option<Cause>,
    /// While led: reports that the holder is faulty; expired ones are dropped only by the next
    /// report. While revoking: the reports that deposed the holder, if any.
    pub reports: RareMap<SessionId, FaultReport>,
}

impl Tenure {
    /// One that nobody holds yet.
    #[must_use]
    pub fn new(number: TenureNumber, token: FencingToken, granted_at: ClusterTime) -> Self {
        Self {
            number,
            token,
            granted_at,
            ..Self::default()
        }
    }
}

/// Why a handover is pending.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PendingKind {
    /// An operator ordered this group's transfer.
    Transfer,
    /// An operator drains the holder's node.
    NodeDrain,
    /// The holder withdrew.
    Withdrawal,
    /// A node with less load or a higher rank takes over.
    Spread,
    /// The holder's health command keeps failing.
    Unhealthy,
}

impl PendingKind {
    /// The cause recorded with the transitions of such a handover.
    #[must_use]
    pub fn cause(self) -> Cause {
        match self {
            Self::Transfer | Self::NodeDrain => Cause::Ordered,
            Self::Withdrawal => Cause::Withdrawn,
            Self::Spread => Cause::Rebalanced,
            Self::Unhealthy => Cause::Failed,
        }
    }

    /// Whether somebody asked for it. The others end with their attempt, or with their tenure.
    #[must_use]
    pub fn is_requested(self) -> bool {
        !matches!(self, Self::Spread | Self::Unhealthy)
    }
}

/// A pending change of leader. It stays until another node leads, or until it is called off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pending {
    /// The reason.
    pub kind: PendingKind,
    /// The node to lead next, if one was named.
    pub to: Option<NodeName>,
    /// The node to leave.
    pub from: Option<NodeName>,
    /// When it was requested.
    pub since: ClusterTime,
    /// When it may be tried again.
    pub not_before: ClusterTime,
}

impl Pending {
    /// One that names no successor, and may begin at once.
    pub(super) fn new(kind: PendingKind, from: Option<NodeName>, now: ClusterTime) -> Self {
        Self {
            kind,
            to: None,
            from,
            since: now,
            not_before: now,
        }
    }
}

/// A node that failed in a group and is not elected there for a while.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cooldown {
    /// The node. A new session does not end its cool-down.
    pub node: NodeName,
    /// Failures in a row.
    pub failures: u32,
    /// When it may be elected here again.
    pub until: ClusterTime,
    /// Whether it applies even if nobody else is eligible. It does after a failure to prepare;
    /// otherwise the node would be elected and fail in a loop.
    pub strict: bool,
}

/// A tenure that is over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastTenure {
    /// Its number.
    pub number: TenureNumber,
    /// Its token.
    pub token: FencingToken,
    /// The elected session.
    pub holder: Option<SessionId>,
    /// Its node.
    pub node: Option<NodeName>,
    /// When it began.
    pub granted_at: ClusterTime,
    /// When it became active; `None` if it never did.
    pub activated_at: Option<ClusterTime>,
    /// When it ended.
    pub ended_at: ClusterTime,
    /// Why it ended.
    pub cause: Cause,
    /// Why it was revoked, if it was.
    pub revoked_for: Option<Cause>,
    /// The position at which it was released.
    pub position: Option<Position>,
    /// The reports that deposed its holder, if it was deposed; at most
    /// [`REPORTS_KEPT_MAX`](crate::REPORTS_KEPT_MAX).
    pub reports: Arc<[FaultReport]>,
}

/// Something that needs exactly one leader: an identity and a [`GroupBody`], which it is read like.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    pub(crate) id: GroupId,
    /// Its identity.
    pub key: GroupKey,
    pub(crate) body: Arc<GroupBody>,
}

impl Deref for Group {
    type Target = GroupBody;

    fn deref(&self) -> &GroupBody {
        &self.body
    }
}

/// All of a group but its identity. Groups that went through the same share one body: a node may
/// lead 100,000 groups, and all of them change when it leaves.
///
/// # Invariants
/// - `tenure` is `None` exactly while `Vacant`; its number and token are `number_last` and
///   `token_last`.
/// - From `Preparing` on the tenure has a holder, which is a contender with a live session.
/// - `deleting` only while `Revoking`: in any other phase the group is removed at once.
/// - `heir` and `unsettled` only within an apply.
/// - Reports of a faulty holder are by other contenders, and only from `Active` on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupBody {
    /// Its spec.
    pub spec: Arc<GroupSpec>,
    /// When the spec last changed.
    pub spec_revision: Revision,
    /// Its phase.
    pub phase: Phase,
    /// The current tenure.
    pub tenure: Option<Arc<Tenure>>,
    /// Its contenders.
    #[serde(deserialize_with = "crate::snapshot::bounded::small_map")]
    pub contenders: LiteMap<SessionId, Contender>,
    /// The pending change of leader.
    pub pending: Option<Box<Pending>>,
    /// Whether it is removed once its tenure has ended.
    pub deleting: bool,
    /// How the last active tenure ended.
    pub predecessor: Option<Predecessor>,
    /// The position at which the last tenure was released. The freshest policy requires it.
    pub required: Option<Position>,
    /// The node that held the last active tenure: elected only if nobody else is eligible.
    pub holder_last: Option<NodeName>,
    /// The number of the last tenure.
    pub number_last: TenureNumber,
    /// The token of the last tenure.
    pub token_last: FencingToken,
    /// Until then there is no voluntary handover.
    pub calm_until: ClusterTime,
    /// Nodes that failed here.
    pub cooldowns: Arc<[Cooldown]>,
    /// Past tenures, oldest first, at most [`HISTORY_MAX`].
    pub history: Arc<[PastTenure]>,
    /// When to look at it again while vacant or active.
    pub(crate) wake: Option<ClusterTime>,
    /// Whether a contender of higher priority takes over once a slot is free.
    pub(crate) preempting: bool,
    /// The successor of the handover that has just ended; it is elected in this apply.
    pub(crate) heir: Option<Box<Successor>>,
    /// Its tenure has just ended, and the same apply will look for the next leader. Until then the
    /// index of groups without a leader leaves it out, since most groups get one at once.
    #[serde(skip)]
    pub(crate) unsettled: bool,
}

impl Group {
    /// The current tenure's identity.
    #[must_use]
    pub fn tenure_key(&self) -> Option<TenureId> {
        self.tenure.as_ref().map(|t| self.key.tenure(t.number))
    }
}

impl GroupBody {
    /// The body of a group that is created at this revision.
    pub(crate) fn new(spec: Arc<GroupSpec>, created: Revision) -> Self {
        Self {
            spec,
            spec_revision: created,
            phase: Phase::Vacant,
            tenure: None,
            contenders: LiteMap::new(),
            pending: None,
            deleting: false,
            predecessor: None,
            required: None,
            holder_last: None,
            number_last: TenureNumber::ZERO,
            token_last: FencingToken::ZERO,
            calm_until: ClusterTime::ZERO,
            cooldowns: Arc::default(),
            history: Arc::default(),
            wake: None,
            preempting: false,
            heir: None,
            unsettled: false,
        }
    }

    /// Adds a contender, or changes it.
    pub(super) fn set_contender(&mut self, session: SessionId, contender: Contender) {
        if !self.contenders.contains_key(&session) {
            self.make_room(1);
        }
        self.contenders.insert(session, contender);
    }

    pub(super) fn set_withdrawing(&mut self, session: SessionId, withdrawing: bool) {
        let contender = self.contenders.get_mut(&session);
        contender.expect("the caller found it").withdrawing = withdrawing;
    }

    /// Makes room for so many more contenders and no others: there may be a million groups.
    fn make_room(&mut self, more: usize) {
        let others = std::mem::take(&mut self.contenders);
        self.contenders = LiteMap::with_capacity(others.len() + more);
        self.contenders.extend(others);
    }

    /// Frees spare memory that was reserved while the group was read from a snapshot.
    pub(super) fn fit(&mut self) {
        self.make_room(0);
        if self.cooldowns.is_empty() {
            self.cooldowns = Arc::default();
        }
        if self.history.is_empty() {
            self.history = Arc::default();
        }
    }

    /// The session that prepares, leads, or is being revoked.
    #[must_use]
    pub fn holder(&self) -> Option<SessionId> {
        self.tenure.as_ref().and_then(|t| t.holder)
    }

    /// The node of the [`holder`](Self::holder).
    pub(crate) fn holder_node(&self) -> Option<&NodeName> {
        self.tenure.as_ref()?.node.as_ref()
    }

    /// Whether a change of leader is pending for this reason.
    pub(super) fn is_pending(&self, kind: PendingKind) -> bool {
        self.pending
            .as_ref()
            .is_some_and(|pending| pending.kind == kind)
    }

    /// The node that the pending change of leader is to leave.
    pub(super) fn pending_from(&self) -> Option<&NodeName> {
        self.pending.as_ref()?.from.as_ref()
    }

    /// The node that the pending change of leader names as the next one.
    pub(super) fn pending_to(&self) -> Option<&NodeName> {
        self.pending.as_ref()?.to.as_ref()
    }

    /// Whether its poll has asked a session.
    pub(super) fn has_asked(&self, session: SessionId) -> bool {
        let tenure = self.tenure.as_ref();
        tenure.is_some_and(|tenure| tenure.asked.contains_key(&session))
    }

    /// The successor of the draining holder.
    #[must_use]
    pub fn successor(&self) -> Option<&Successor> {
        self.tenure.as_ref().and_then(|t| t.successor.as_deref())
    }

    /// The current tenure, to change it.
    pub(super) fn tenure_mut(&mut self) -> Option<&mut Tenure> {
        self.tenure.as_mut().map(Arc::make_mut)
    }

    /// The current tenure of the group with this key.
    pub(super) fn tenure_of(&self, key: &GroupKey) -> Option<TenureOf> {
        let tenure = self.tenure.as_ref()?;
        Some(TenureOf {
            key: key.tenure(tenure.number),
            tenure: Arc::clone(tenure),
        })
    }

    /// Whether the freshest policy applies.
    #[must_use]
    pub fn is_freshest(&self) -> bool {
        matches!(self.spec.policy, ElectionPolicy::Freshest { .. })
    }

    /// Whether its leader is chosen by a poll.
    pub(super) fn is_polled(&self, has_replica_set: bool) -> bool {
        self.is_freshest() || has_replica_set
    }

    /// The cool-down of a node here; it may be over already.
    #[must_use]
    pub fn cooldown(&self, node: &NodeName) -> Option<&Cooldown> {
        self.cooldowns.iter().find(|c| c.node == *node)
    }

    /// Whether anybody has ever led it.
    pub(crate) fn was_led(&self) -> bool {
        let tenure = self.tenure.as_ref();
        self.predecessor.is_some() || tenure.is_some_and(|tenure| tenure.activated_at.is_some())
    }

    /// Whether its holder has withdrawn, and so stops even without a successor.
    #[must_use]
    pub fn holder_withdraws(&self) -> bool {
        self.holder()
            .and_then(|h| self.contenders.get(&h))
            .is_some_and(|c| c.withdrawing)
    }

    /// Whether a transfer, drain or withdrawal is pending, as opposed to a move for balance.
    pub(crate) fn has_requested_handover(&self) -> bool {
        let pending = self.pending.as_ref();
        pending.is_some_and(|pending| pending.kind.is_requested())
    }

    /// Whether a contender has a higher priority than the holder, eligible or not.
    pub(super) fn is_outranked(&self) -> bool {
        let holder = self.holder().and_then(|h| self.contenders.get(&h));
        holder.is_some_and(|holder| {
            self.contenders
                .values()
                .any(|contender| contender.priority > holder.priority)
        })
    }

    /// Whether the last active tenure was released at a known position: no data go beyond it.
    pub(super) fn has_complete_release(&self) -> bool {
        self.predecessor
            .is_some_and(|p| p.outcome == Cause::Released && p.position.is_some())
    }

    /// Whether a successor has to report `Ready` first.
    pub(crate) fn is_prepared_for(&self) -> bool {
        self.spec.readiness || self.is_freshest()
    }
}
