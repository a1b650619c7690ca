//! The state: replicated data, indexes derived from them, and simple look-ups.
//!
//! Deliberately absent: the rules. Each family of commands has a file of its own, called by
//! `apply`.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use quorate_types::{
    ClusterTime, DirectiveSeq, FeatureLevel, GroupName, LogIndex, NodeAdmission, NodeName, Phase,
    Principal, Revision, SessionId, SessionKey, Term,
};
use serde::{Deserialize, Serialize};

use crate::access::AccessStore;
use crate::audit::RecordStore;
use crate::command::RequestKey;
use crate::groups::alike::Alike;
use crate::groups::group::Group;
use crate::groups::map::GroupMap;
use crate::groups::set::GroupSet;
use crate::groups::spread::{Balance, Sweep};
use crate::kv::commands::Alarms;
use crate::kv::{AuthStore, KvStore};
use crate::level::FEATURE_LEVEL_FIRST;
use crate::members::MemberStore;
use crate::operations::OperationStore;
use crate::reply::Outcome;
use crate::sessions::dedup::Dedup;
use crate::sessions::spec::NodeSpec;
use crate::shards::ShardStore;
use crate::snapshot::Image;

/// A group's number, never reused. Indexes use it, since it is cheaper than a name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct GroupId(pub(crate) u64);

/// A node's liveness, and the last of its requests.
///
/// # Invariants
/// - `key.id` is the id under which it is stored. A lease may reuse the id of an earlier session;
///   then `key.created` differs.
/// - A session that names a node is that node's live session.
/// - `silent_ms` is at most the TTL, and `None` once the session is revoked: then its end no longer
///   depends on keep-alives.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Session {
    /// Its identity.
    pub key: SessionKey,
    /// Its time to live.
    pub ttl_ms: u64,
    /// The node that it belongs to.
    pub node: Option<NodeName>,
    /// Whether it was revoked: its keep-alives are refused, and it will end.
    pub revoked: bool,
    /// The number of the last directive to it.
    pub directive_seq: DirectiveSeq,
    /// The number of its last request.
    pub request_seq: u64,
    /// That request's outcome.
    pub request_outcome: Option<Arc<Outcome>>,
    /// When it was opened.
    pub opened_at: ClusterTime,
    /// The caller that opened it.
    pub principal: Principal,
    /// The milliseconds left of its TTL when it was marked as silent; `None` while it is not.
    pub silent_ms: Option<u64>,
}

/// A node's load, counted from the groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Load {
    /// Tenures that it holds, including those it prepares.
    pub tenures: u32,
    /// Their weights.
    pub weight: u64,
    /// Tenures it prepares.
    pub preparing: u32,
    /// Tenures that it is to take over.
    pub incoming: u32,
    /// Their weights.
    pub incoming_weight: u64,
    /// How many of them it will have to prepare.
    pub incoming_preparing: u32,
    /// Weights of the tenures that it is handing over.
    pub outgoing_weight: u64,
}

/// A process of the service. It exists while its session lives, or while it is remembered as
/// cordoned or draining.
///
/// # Invariants
/// - `session` is `None` only if `admission` is not `Open`.
/// - `load` matches the groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The spec from when it last opened a session.
    pub spec: NodeSpec,
    /// Its live session.
    pub session: Option<SessionId>,
    /// Whether it may be elected, as set by an operator.
    pub admission: NodeAdmission,
    /// Its load.
    #[serde(skip)]
    pub load: Load,
}

impl Node {
    pub(crate) fn has_tenure_room(&self) -> bool {
        self.spec.max_tenures == 0 || self.load.tenures + self.load.incoming < self.spec.max_tenures
    }

    pub(crate) fn has_preparing_room(&self) -> bool {
        self.spec.max_preparing == 0
            || self.load.preparing + self.load.incoming_preparing < self.spec.max_preparing
    }
}

/// The groups that a session takes part in.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Seat {
    /// Groups that it holds, including those it prepares.
    pub(crate) held: GroupSet,
    /// Groups that poll it, or that it is to take over.
    pub(crate) aside: GroupSet,
    /// Groups that it contends for.
    pub(crate) contending: GroupSet,
}

/// Indexes, derived from the groups and never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Derived {
    pub(crate) names: OrdMap<GroupName, GroupId>,
    /// The groups of each session that has any.
    pub(crate) seats: OrdMap<SessionId, Seat>,
    /// Groups that may need a change soon: vacant ones with contenders, and active ones whose
    /// handover waits for a successor, or where a contender of higher priority may become eligible.
    pub(crate) wanting: GroupSet,
    /// Groups to hand to a contender of higher priority once a slot is free.
    pub(crate) preempting: GroupSet,
    /// When to look at each group again.
    pub(crate) timers: OrdSet<(ClusterTime, GroupId)>,
    /// The number of voluntary handovers under way.
    pub(crate) spreading: usize,
    /// The number of groups in each phase.
    pub(crate) phases: [usize; Phase::ALL.len()],
}

/// The replicated state machine. Clones share structure and are cheap.
///
/// # Invariants
/// - It depends only on the applied entries: no clock, no randomness, no hash order.
/// - `revision`, `cluster_time` and the applied index never decrease.
/// - `derived`, every node's `load` and the keys below `/quorate/` match the groups.
/// - A key's lease is a live session.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Image", into = "Image")]
pub struct State {
    pub(crate) applied_index: LogIndex,
    pub(crate) applied_term: Term,
    pub(crate) revision: Revision,
    pub(crate) cluster_time: ClusterTime,
    pub(crate) feature_level: FeatureLevel,
    pub(crate) session_last: SessionId,
    pub(crate) group_last: GroupId,
    pub(crate) sessions: OrdMap<SessionId, Arc<Session>>,
    pub(crate) nodes: OrdMap<NodeName, Arc<Node>>,
    pub(crate) groups: GroupMap,
    pub(crate) dedup: Dedup,
    pub(crate) balance: Balance,
    pub(crate) sweep: Sweep,
    pub(crate) alarms: Alarms,
    pub(crate) auth: AuthStore,
    pub(crate) kv: KvStore,
    pub(crate) access: AccessStore,
    pub(crate) members: Arc<MemberStore>,
    pub(crate) record: Arc<RecordStore>,
    pub(crate) operations: Arc<OperationStore>,
    pub(crate) shards: Arc<ShardStore>,
    /// Until then no group gets a leader; set by a restore.
    pub(crate) granting_from: ClusterTime,
    pub(crate) derived: Derived,
    /// Of the apply under way; empty between two.
    pub(crate) alike: Alike,
}

impl Default for State {
    fn default() -> Self {
        Self::new()
    }
}

impl State {
    /// The state before the first entry.
    #[must_use]
    pub fn new() -> Self {
        Self {
            applied_index: LogIndex::ZERO,
            applied_term: Term::ZERO,
            revision: Revision::ZERO,
            cluster_time: ClusterTime::ZERO,
            feature_level: FEATURE_LEVEL_FIRST,
            session_last: SessionId::ZERO,
            group_last: GroupId(0),
            sessions: OrdMap::new(),
            nodes: OrdMap::new(),
            groups: GroupMap::default(),
            dedup: Dedup::default(),
            balance: Balance::default(),
            sweep: Sweep::default(),
            alarms: Alarms::new(),
            auth: AuthStore::new(),
            kv: KvStore::new(),
            access: AccessStore::default(),
            members: Arc::default(),
            record: Arc::default(),
            operations: Arc::default(),
            shards: Arc::default(),
            granting_from: ClusterTime::ZERO,
            derived: Derived::default(),
            alike: Alike::default(),
        }
    }

    /// The last applied entry's index and term.
    #[must_use]
    pub fn applied(&self) -> (LogIndex, Term) {
        (self.applied_index, self.applied_term)
    }

    /// The version of the client-visible state.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The cluster time.
    #[must_use]
    pub fn cluster_time(&self) -> ClusterTime {
        self.cluster_time
    }

    /// When the leader should propose `Advance`. A time in the past means that work was left over.
    #[must_use]
    pub fn next_deadline(&self) -> Option<ClusterTime> {
        let timer = self.derived.timers.get_min().map(|(at, _)| *at);
        let balance = self.balance_deadline();
        let sweep = self.has_kv_to_sweep().then_some(self.cluster_time);
        let shards = self.shards_deadline();
        let others = balance.into_iter().chain(sweep).chain(shards);
        timer.into_iter().chain(others).min()
    }

    /// A session.
    #[must_use]
    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(&id).map(Arc::as_ref)
    }

    /// All sessions, by id.
    pub fn sessions(&self) -> impl Iterator<Item = &Session> {
        self.sessions.values().map(Arc::as_ref)
    }

    /// The number of sessions.
    #[must_use]
    pub fn session_count(&self) -> usize {
        self.sessions.len()
    }

    /// A group.
    #[must_use]
    pub fn group(&self, name: &GroupName) -> Option<&Group> {
        let id = self.derived.names.get(name)?;
        self.group_by(*id)
    }

    /// All groups, by name.
    pub fn groups(&self) -> impl Iterator<Item = &Group> {
        self.derived.names.values().map(|id| self.by_id(*id))
    }

    /// The groups whose names start with `prefix`, by name.
    pub fn groups_with_prefix<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a Group> {
        // No name starts with an invalid prefix, unless it is empty. Neither needs a seek.
        let from = GroupName::new(prefix).ok();
        let all = from
            .is_none()
            .then(|| self.derived.names.iter())
            .into_iter()
            .flatten();
        let ranged = from
            .map(|from| self.derived.names.range(from..))
            .into_iter()
            .flatten();
        all.chain(ranged)
            .take_while(move |(name, _)| name.as_str().starts_with(prefix))
            .map(|(_, id)| self.by_id(*id))
    }

    /// The groups after `after` whose names start with `prefix`, without reading those before.
    pub fn groups_after<'a>(
        &'a self,
        prefix: &'a str,
        after: Option<&'a GroupName>,
    ) -> impl Iterator<Item = &'a Group> {
        use std::ops::Bound;
        let start = GroupName::new(prefix).ok();
        let bound = match (after, start.as_ref()) {
            (Some(after), Some(start)) if after < start => Bound::Included(start.clone()),
            (Some(after), _) => Bound::Excluded(after.clone()),
            (None, Some(start)) => Bound::Included(start.clone()),
            (None, None) => Bound::Unbounded,
        };
        self.derived
            .names
            .range((bound, Bound::Unbounded))
            .take_while(move |(name, _)| name.as_str().starts_with(prefix))
            .map(|(_, id)| self.by_id(*id))
    }

    /// The number of groups.
    #[must_use]
    pub fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// The number of groups in a phase, without a look at each.
    #[must_use]
    pub fn group_count_in(&self, phase: Phase) -> usize {
        self.derived.phases[phase as usize]
    }

    /// The groups that a session holds: prepares, leads, or is to release. In order of creation.
    pub fn groups_held(&self, session: SessionId) -> impl Iterator<Item = &Group> {
        self.derived
            .seats
            .get(&session)
            .into_iter()
            .flat_map(|seat| seat.held.iter())
            .map(|id| self.by_id(id))
    }

    /// The groups that a session contends for, in order of creation.
    pub fn groups_contended(&self, session: SessionId) -> impl Iterator<Item = &Group> {
        self.derived
            .seats
            .get(&session)
            .into_iter()
            .flat_map(|seat| seat.contending.iter())
            .map(|id| self.by_id(id))
    }

    /// A node: live, or remembered as cordoned or draining.
    #[must_use]
    pub fn node(&self, name: &NodeName) -> Option<&Node> {
        self.nodes.get(name).map(Arc::as_ref)
    }

    /// All nodes, by name.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.values().map(Arc::as_ref)
    }

    /// The outcome of a request that was already applied.
    #[must_use]
    pub fn dedup_lookup(&self, key: &RequestKey) -> Option<&Outcome> {
        match key {
            RequestKey::Internal | RequestKey::Unkeyed => None,
            RequestKey::Session { session, seq } => {
                let found = self
                    .session(session.id)
                    .filter(|s| s.key == *session && s.request_seq == *seq)?;
                found.request_outcome.as_deref()
            }
            RequestKey::Caller(id) => self.dedup.outcome(*id),
        }
    }

    /// The group with an id that may be out of date.
    pub(crate) fn group_by(&self, id: GroupId) -> Option<&Group> {
        self.groups.get(id).map(Arc::as_ref)
    }

    /// The group with an id from an index.
    pub(crate) fn by_id(&self, id: GroupId) -> &Group {
        self.groups.get(id).expect("an indexed group exists")
    }

    /// The revision that this apply's changes will get.
    pub(crate) fn revision_next(&self) -> Revision {
        self.revision.next()
    }

    /// The session, if it lives and is the one meant.
    pub(crate) fn live(&self, key: SessionKey) -> Option<&Session> {
        self.session(key.id).filter(|s| s.key == key)
    }
}
