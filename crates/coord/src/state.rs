//! The state: one store for each subsystem. A store's fields are private to its folder, so other
//! subsystems change it only through the methods that the folder offers.

mod parts;

use std::sync::Arc;

use quorate_types::{ClusterIdentity, ClusterTime, FeatureLevel, LogIndex, Revision, Term};

use crate::access::AccessStore;
use crate::apply::kv::Alarms;
use crate::audit::RecordStore;
use crate::divergences::DivergenceStore;
use crate::groups::GroupStore;
use crate::kv::{AuthStore, KvStore};
use crate::level::{FEATURE_LEVEL_FIRST, Rule};
use crate::members::MemberStore;
use crate::operations::OperationStore;
use crate::overload::Overload;
use crate::sessions::SessionStore;
use crate::shards::ShardStore;
use crate::tree::TreeStore;

/// The replicated state machine. Clones share structure and are cheap.
///
/// # Invariants
/// - It depends only on the applied entries: no clock, no randomness, no hash order.
/// - `revision`, `cluster_time` and the applied index never decrease.
/// - `identity` never changes once it is set, not even by a restore.
/// - A key's lease is a live session.
#[derive(Clone, Debug)]
pub struct State {
    pub(crate) applied_index: LogIndex,
    pub(crate) applied_term: Term,
    pub(crate) revision: Revision,
    pub(crate) cluster_time: ClusterTime,
    pub(crate) feature_level: FeatureLevel,
    pub(crate) identity: Option<ClusterIdentity>,
    pub(crate) sessions: SessionStore,
    pub(crate) groups: GroupStore,
    pub(crate) alarms: Alarms,
    pub(crate) auth: AuthStore,
    pub(crate) kv: KvStore,
    pub(crate) access: AccessStore,
    pub(crate) members: Arc<MemberStore>,
    pub(crate) record: Arc<RecordStore>,
    pub(crate) operations: Arc<OperationStore>,
    pub(crate) shards: Arc<ShardStore>,
    pub(crate) overload: Arc<Overload>,
    pub(crate) divergences: Arc<DivergenceStore>,
    pub(crate) tree: Arc<TreeStore>,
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
            identity: None,
            sessions: SessionStore::default(),
            groups: GroupStore::default(),
            alarms: Alarms::new(),
            auth: AuthStore::new(),
            kv: KvStore::new(),
            access: AccessStore::default(),
            members: Arc::default(),
            record: Arc::default(),
            operations: Arc::default(),
            shards: Arc::default(),
            overload: Arc::default(),
            divergences: Arc::default(),
            tree: Arc::default(),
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
        let timer = self.groups.first_deadline();
        let balance = self.group_reader().balance_deadline();
        // Each `Advance` frees a part of the compacted history.
        let sweep = (self.kv.swept() < self.kv.compacted()).then_some(self.cluster_time);
        let shards = self.shards.shards_deadline();
        let others = balance.into_iter().chain(sweep).chain(shards);
        let expiry = self.tree.first_expiry();
        timer.into_iter().chain(others).chain(expiry).min()
    }

    /// The level in force, which decides how entries are applied, and what may be written and sent.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        self.feature_level
    }

    /// The cluster's identity. A leader draws it as soon as [`Rule::ClusterIdentity`] is in force.
    #[must_use]
    pub fn identity(&self) -> Option<ClusterIdentity> {
        self.identity
    }

    /// Records the level that the log has reached. Only for a witness, which applies no commands.
    pub fn note_feature_level(&mut self, level: FeatureLevel) {
        self.feature_level = self.feature_level.max(level);
    }

    /// The mode, its reasons, and the rate limits.
    #[must_use]
    pub fn overload(&self) -> &Overload {
        &self.overload
    }

    /// Users of the key space, their roles and permissions.
    #[must_use]
    pub fn auth(&self) -> &AuthStore {
        &self.auth
    }

    /// Whether a rule is in force.
    #[must_use]
    pub fn has(&self, rule: Rule) -> bool {
        rule.holds_at(self.feature_level)
    }
}
