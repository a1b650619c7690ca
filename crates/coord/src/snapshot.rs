//! The state as stored in snapshots, without derived data. Loading checks it and never panics.

pub(crate) mod bounded;
mod digest;
mod level4;
pub(crate) mod restore;

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{ClusterTime, FeatureLevel, LogIndex, NodeName, Revision, SessionId, Term};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::access::AccessStore;
use crate::apply::kv::{ALARMS_MAX, Alarms};
use crate::audit::RecordStore;
use crate::divergences::DivergenceStore;
use crate::groups::map::GroupMap;
use crate::groups::spread::{Balance, Sweep};
use crate::groups::voters::PollMemories;
use crate::groups::{GroupId, GroupStore};
use crate::kv::{AuthStore, KvStore};
use crate::level::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, Rule};
use crate::members::MemberStore;
use crate::operations::OperationStore;
use crate::overload::Overload;
use crate::sessions::dedup::Dedup;
use crate::sessions::{Node, Session, SessionStore};
use crate::shards::ShardStore;
use crate::snapshot::level4::Level4;
use crate::state::State;

/// A stored state contradicts itself. The snapshot is corrupt: fetch another one from a peer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stored state is inconsistent: {0}")]
pub struct ImageError(String);

/// The stored state. Each feature level may add parts at the end, which are only there once that
/// level is in force.
pub(crate) struct Image {
    first: FirstImage,
    access: AccessStore,
    members: Arc<MemberStore>,
    record: Arc<RecordStore>,
    operations: Arc<OperationStore>,
    shards: Arc<ShardStore>,
    polls: PollMemories,
    overload: Arc<Overload>,
    divergences: Arc<DivergenceStore>,
    level4: Level4,
}

impl Serialize for Image {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let has_level2 = Rule::AccessControl.holds_at(self.first.feature_level);
        let has_level3 = Rule::Planners.holds_at(self.first.feature_level);
        let has_level4 = Rule::ClusterIdentity.holds_at(self.first.feature_level);
        let later = 5 * usize::from(has_level2) + 8 * usize::from(has_level3);
        let mut parts = to.serialize_tuple(1 + later + usize::from(has_level4))?;
        parts.serialize_element(&self.first)?;
        if has_level2 {
            parts.serialize_element(&self.access)?;
            parts.serialize_element(&self.members)?;
            parts.serialize_element(&self.record)?;
            parts.serialize_element(&self.operations)?;
            parts.serialize_element(&self.shards)?;
        }
        if has_level3 {
            parts.serialize_element(&self.shards.level3_part())?;
            parts.serialize_element(&self.polls)?;
            parts.serialize_element(&self.access.level3_part())?;
            parts.serialize_element(&self.operations.level3_part())?;
            parts.serialize_element(&self.overload)?;
            parts.serialize_element(&self.first.kv.level3_part())?;
            parts.serialize_element(&self.divergences)?;
            parts.serialize_element(self.record.level3_part())?;
        }
        if has_level4 {
            parts.serialize_element(&self.level4)?;
        }
        parts.end()
    }
}

impl<'de> Deserialize<'de> for Image {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct Parts;

        impl<'de> Visitor<'de> for Parts {
            type Value = Image;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a stored state")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut parts: A) -> Result<Image, A::Error> {
                let missing = |at| A::Error::invalid_length(at, &"all parts of a stored state");
                let first: FirstImage = parts.next_element()?.ok_or_else(|| missing(0))?;
                let mut image = Image {
                    first,
                    access: AccessStore::default(),
                    members: Arc::default(),
                    record: Arc::default(),
                    operations: Arc::default(),
                    shards: Arc::default(),
                    polls: PollMemories::default(),
                    overload: Arc::default(),
                    divergences: Arc::default(),
                    level4: Level4::default(),
                };
                if Rule::AccessControl.holds_at(image.first.feature_level) {
                    image.access = parts.next_element()?.ok_or_else(|| missing(1))?;
                    image.members = parts.next_element()?.ok_or_else(|| missing(2))?;
                    image.record = parts.next_element()?.ok_or_else(|| missing(3))?;
                    image.operations = parts.next_element()?.ok_or_else(|| missing(4))?;
                    image.shards = parts.next_element()?.ok_or_else(|| missing(5))?;
                }
                if Rule::Planners.holds_at(image.first.feature_level) {
                    let part = parts.next_element()?.ok_or_else(|| missing(6))?;
                    Arc::make_mut(&mut image.shards).load_level3_part(part);
                    image.polls = parts.next_element()?.ok_or_else(|| missing(7))?;
                    let part = parts.next_element()?.ok_or_else(|| missing(8))?;
                    image.access.load_level3_part(part);
                    let part = parts.next_element()?.ok_or_else(|| missing(9))?;
                    let loaded = Arc::make_mut(&mut image.operations).load_level3_part(part);
                    loaded.map_err(A::Error::custom)?;
                    image.overload = parts.next_element()?.ok_or_else(|| missing(10))?;
                    let part = parts.next_element()?.ok_or_else(|| missing(11))?;
                    image.first.kv.load_level3_part(part);
                    image.divergences = parts.next_element()?.ok_or_else(|| missing(12))?;
                    let part = parts.next_element()?.ok_or_else(|| missing(13))?;
                    Arc::make_mut(&mut image.record).load_level3_part(part);
                }
                if Rule::ClusterIdentity.holds_at(image.first.feature_level) {
                    image.level4 = parts.next_element()?.ok_or_else(|| missing(14))?;
                }
                Ok(image)
            }
        }

        from.deserialize_tuple(15, Parts)
    }
}

/// What the first feature level stores.
#[derive(Serialize, Deserialize)]
struct FirstImage {
    applied_index: LogIndex,
    applied_term: Term,
    revision: Revision,
    cluster_time: ClusterTime,
    feature_level: FeatureLevel,
    session_last: SessionId,
    group_last: GroupId,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    sessions: OrdMap<SessionId, Arc<Session>>,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    nodes: OrdMap<NodeName, Arc<Node>>,
    #[serde(deserialize_with = "crate::groups::stored::read")]
    groups: GroupMap,
    dedup: Dedup,
    balance: Balance,
    sweep: Sweep,
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    alarms: Alarms,
    auth: AuthStore,
    kv: KvStore,
    granting_from: ClusterTime,
}

impl From<State> for Image {
    fn from(state: State) -> Self {
        let level4 = Level4::of(&state);
        let (session_last, sessions, nodes, dedup) = state.sessions.into_parts();
        let polls = state.groups.level3_part();
        let (group_last, groups, balance, sweep, granting_from) = state.groups.into_parts();
        let first = FirstImage {
            applied_index: state.applied_index,
            applied_term: state.applied_term,
            revision: state.revision,
            cluster_time: state.cluster_time,
            feature_level: state.feature_level,
            session_last,
            group_last,
            sessions,
            nodes,
            groups,
            dedup,
            balance,
            sweep,
            alarms: state.alarms,
            auth: state.auth,
            kv: state.kv,
            granting_from,
        };
        Self {
            first,
            access: state.access,
            members: state.members,
            record: state.record,
            operations: state.operations,
            shards: state.shards,
            polls,
            overload: state.overload,
            divergences: state.divergences,
            level4,
        }
    }
}

impl TryFrom<Image> for State {
    type Error = ImageError;

    fn try_from(image: Image) -> Result<Self, ImageError> {
        let first = image.first;
        let mut state = Self {
            applied_index: first.applied_index,
            applied_term: first.applied_term,
            revision: first.revision,
            cluster_time: first.cluster_time,
            feature_level: first.feature_level,
            identity: None,
            sessions: SessionStore::from_parts((
                first.session_last,
                first.sessions,
                first.nodes,
                first.dedup,
            )),
            groups: GroupStore::from_parts((
                first.group_last,
                first.groups,
                first.balance,
                first.sweep,
                first.granting_from,
            )),
            alarms: first.alarms,
            auth: first.auth,
            kv: first.kv,
            access: image.access,
            members: image.members,
            record: image.record,
            operations: image.operations,
            shards: image.shards,
            overload: image.overload,
            divergences: image.divergences,
            tree: Arc::default(),
        };
        state.groups.load_level3_part(image.polls);
        image.level4.load(&mut state);
        state.check_primary().map_err(ImageError)?;
        state.group_writer().rebuild();
        Arc::make_mut(&mut state.shards).rebuild_index();
        Arc::make_mut(&mut state.operations).rebuild_index();
        state.check_derived().map_err(ImageError)?;
        Ok(state)
    }
}

pub(crate) fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

impl State {
    /// Asserts that the state is consistent, and that derived data match the groups. O(n).
    ///
    /// # Panics
    /// When they do not, which is a bug.
    pub fn check_invariants(&self) {
        if let Err(broken) = self.check_primary().and_then(|()| self.check_derived()) {
            panic!("invariant broken at {:?}: {broken}", self.applied_index);
        }
        let mut twin = self.clone();
        twin.group_writer().rebuild();
        self.groups.assert_indexes(&twin.groups);
        assert_eq!(
            twin.sessions, self.sessions,
            "loads and the index of requests, rebuilt and kept"
        );
        self.shards.assert_index();
        self.kv.check_invariants();
        self.tree.assert_indexes();
    }

    /// The checks that need the indexes.
    fn check_derived(&self) -> Result<(), String> {
        self.groups.check_names()?;
        self.groups.check_group_keys(&self.kv)?;
        self.sessions.check_requests()
    }

    fn check_primary(&self) -> Result<(), String> {
        let known = FEATURE_LEVEL_FIRST..=FEATURE_LEVEL_MAX;
        ensure(known.contains(&self.feature_level), || {
            format!("its feature level is {}", self.feature_level)
        })?;
        ensure(self.alarms.len() <= ALARMS_MAX, || {
            "too many alarms are on".into()
        })?;
        self.sessions.check_sessions(self.now())?;
        self.group_reader().check_groups()?;
        self.kv.check_primary()?;
        self.access.check(&self.auth)?;
        self.record.check()?;
        let has_session = |id| self.sessions.get(id).is_some();
        self.operations.check(has_session)?;
        self.tree.check(has_session)?;
        self.shards
            .check(|id| self.groups.try_by_id(*id).is_some())?;
        let has_level = Rule::AccessControl.holds_at(self.feature_level);
        ensure(has_level || self.access.is_unused(), || {
            "access control is used below its feature level".into()
        })?;
        let mut leases = self.kv.leases();
        if let Some(lease) = leases.find(|lease| !has_session(SessionId(*lease))) {
            return Err(format!("keys of session {lease} outlived it"));
        }
        Ok(())
    }
}
