//! The state as stored in snapshots, without derived data. Loading checks it and never panics.

pub(crate) mod bounded;
mod digest;
pub(crate) mod restore;

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::{
    Cause, ClusterTime, FaultReport, FeatureLevel, LogIndex, NodeAdmission, NodeName, Phase,
    REASON_BYTES_MAX, Revision, SessionId, Term,
};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::access::AccessStore;
use crate::audit::RecordStore;
use crate::groups::alike::Alike;
use crate::groups::depose::REPORTS_KEPT_MAX;
use crate::groups::group::{COOLDOWNS_MAX, Group, HISTORY_MAX, Tenure};
use crate::groups::map::GroupMap;
use crate::groups::spread::{Balance, Sweep};
use crate::kv::commands::{ALARMS_MAX, Alarms};
use crate::kv::{AuthStore, KvStore};
use crate::level::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, FEATURE_LEVEL_OF_ACCESS};
use crate::members::MemberStore;
use crate::operations::OperationStore;
use crate::sessions::dedup::Dedup;
use crate::sessions::spec::LEASE_ID_MAX;
use crate::shards::ShardStore;
use crate::state::{Derived, GroupId, Node, Session, State};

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
}

impl Serialize for Image {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let has_access = self.first.feature_level >= FEATURE_LEVEL_OF_ACCESS;
        let mut parts = to.serialize_tuple(if has_access { 6 } else { 1 })?;
        parts.serialize_element(&self.first)?;
        if has_access {
            parts.serialize_element(&self.access)?;
            parts.serialize_element(&self.members)?;
            parts.serialize_element(&self.record)?;
            parts.serialize_element(&self.operations)?;
            parts.serialize_element(&self.shards)?;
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
                };
                if image.first.feature_level >= FEATURE_LEVEL_OF_ACCESS {
                    image.access = parts.next_element()?.ok_or_else(|| missing(1))?;
                    image.members = parts.next_element()?.ok_or_else(|| missing(2))?;
                    image.record = parts.next_element()?.ok_or_else(|| missing(3))?;
                    image.operations = parts.next_element()?.ok_or_else(|| missing(4))?;
                    image.shards = parts.next_element()?.ok_or_else(|| missing(5))?;
                }
                Ok(image)
            }
        }

        from.deserialize_tuple(6, Parts)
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
    #[serde(deserialize_with = "groups")]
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

/// Reads the groups. Those that are alike share what is equal again.
fn groups<'de, D: Deserializer<'de>>(from: D) -> Result<GroupMap, D::Error> {
    fn share<T: PartialEq>(last: &mut Arc<T>, own: &mut Arc<T>) {
        if last == own {
            own.clone_from(last);
        } else {
            last.clone_from(own);
        }
    }
    let mut spec = Arc::default();
    let mut configuration = Arc::default();
    let mut alike = Alike::default();
    bounded::read(
        from,
        |groups: &mut GroupMap, id: GroupId, mut group: Group| {
            let mut body = Arc::unwrap_or_clone(group.body);
            share(&mut spec, &mut body.spec);
            for (_, contender) in body.contenders.iter_mut() {
                share(&mut configuration, &mut contender.configuration);
            }
            if let Some(tenure) = body.tenure_mut() {
                share(&mut configuration, &mut tenure.configuration);
            }
            body.fit();
            group.body = alike.share(body);
            groups.insert(id, Arc::new(group));
        },
    )
}

impl From<State> for Image {
    fn from(state: State) -> Self {
        let first = FirstImage {
            applied_index: state.applied_index,
            applied_term: state.applied_term,
            revision: state.revision,
            cluster_time: state.cluster_time,
            feature_level: state.feature_level,
            session_last: state.session_last,
            group_last: state.group_last,
            sessions: state.sessions,
            nodes: state.nodes,
            groups: state.groups,
            dedup: state.dedup,
            balance: state.balance,
            sweep: state.sweep,
            alarms: state.alarms,
            auth: state.auth,
            kv: state.kv,
            granting_from: state.granting_from,
        };
        Self {
            first,
            access: state.access,
            members: state.members,
            record: state.record,
            operations: state.operations,
            shards: state.shards,
        }
    }
}

impl TryFrom<Image> for State {
    type Error = ImageError;

    fn try_from(image: Image) -> Result<Self, ImageError> {
        let Image {
            first: image,
            access,
            members,
            record,
            operations,
            shards,
        } = image;
        let mut state = Self {
            applied_index: image.applied_index,
            applied_term: image.applied_term,
            revision: image.revision,
            cluster_time: image.cluster_time,
            feature_level: image.feature_level,
            session_last: image.session_last,
            group_last: image.group_last,
            sessions: image.sessions,
            nodes: image.nodes,
            groups: image.groups,
            dedup: image.dedup,
            balance: image.balance,
            sweep: image.sweep,
            alarms: image.alarms,
            auth: image.auth,
            kv: image.kv,
            access,
            members,
            record,
            operations,
            shards,
            granting_from: image.granting_from,
            derived: Derived::default(),
            alike: Alike::default(),
        };
        state.check_primary().map_err(ImageError)?;
        state.rebuild();
        let matches = state.check_names().and_then(|()| state.check_group_keys());
        matches.map_err(ImageError)?;
        state.dedup.check().map_err(ImageError)?;
        Ok(state)
    }
}

fn check_reports(group: &Group, tenure: &Tenure) -> Result<(), String> {
    ensure(
        tenure.reports.is_empty() || tenure.activated_at.is_some(),
        || "who does not lead is reported".into(),
    )?;
    let is_deposed = tenure.revoked_for == Some(Cause::Deposed);
    ensure(!is_deposed || !tenure.reports.is_empty(), || {
        "its holder was deposed by nobody".into()
    })?;
    for (session, report) in tenure.reports.iter() {
        let is_by_another = report.session == *session && tenure.holder != Some(*session);
        ensure(is_by_another, || format!("report of {session} is misfiled"))?;
        // While revoking, the reports are a record: their contenders may have left.
        let stands = group.contenders.contains_key(session);
        ensure(stands || group.phase == Phase::Revoking, || {
            format!("session {session} reports and does not stand")
        })?;
        ensure(report.reason.len() <= REASON_BYTES_MAX, || {
            format!("the reason of {session} is too long")
        })?;
    }
    Ok(())
}

fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

impl State {
    /// Asserts that the state is consistent, and that derived data match the groups. O(n).
    ///
    /// # Panics
    /// When they do not, which is a bug.
    pub fn check_invariants(&self) {
        let checked = self
            .check_primary()
            .and_then(|()| self.check_names())
            .and_then(|()| self.check_group_keys())
            .and_then(|()| self.dedup.check());
        if let Err(broken) = checked {
            panic!("invariant broken at {:?}: {broken}", self.applied_index);
        }
        let mut twin = self.clone();
        twin.rebuild();
        assert!(
            twin.derived == self.derived,
            "an index differs: {:?} rebuilt, {:?} kept",
            twin.derived,
            self.derived
        );
        assert!(
            twin.nodes == self.nodes,
            "a load differs: {:?} rebuilt, {:?} kept",
            twin.nodes,
            self.nodes
        );
        assert!(
            twin.dedup == self.dedup,
            "the index of remembered requests differs from the requests"
        );
        self.kv.check_invariants();
    }

    fn check_primary(&self) -> Result<(), String> {
        let known = FEATURE_LEVEL_FIRST..=FEATURE_LEVEL_MAX;
        ensure(known.contains(&self.feature_level), || {
            format!("its feature level is {}", self.feature_level)
        })?;
        ensure(self.alarms.len() <= ALARMS_MAX, || {
            "too many alarms are on".into()
        })?;
        for (id, session) in &self.sessions {
            // Native sessions are numbered up to `session_last`; leases may have any id.
            let is_numbered = *id <= self.session_last;
            let may_choose = session.node.is_none() && (1..=LEASE_ID_MAX).contains(&id.0);
            ensure(session.key.id == *id && (is_numbered || may_choose), || {
                format!("session {id} is misfiled")
            })?;
            ensure(session.key.created <= self.revision, || {
                format!("session {id} was opened in the future")
            })?;
            ensure(
                session
                    .silent_ms
                    .is_none_or(|left_ms| left_ms <= session.ttl_ms && !session.revoked),
                || format!("session {id} is wrongly marked as silent"),
            )?;
            if let Some(name) = &session.node {
                let node = self
                    .nodes
                    .get(name)
                    .ok_or_else(|| format!("session {id} names no node {name:?}"))?;
                ensure(node.session == Some(*id), || {
                    format!("node {name:?} is not session {id}'s")
                })?;
            }
        }
        for (name, node) in &self.nodes {
            ensure(node.spec.name == *name && node.spec.weight >= 1, || {
                format!("node {name:?} is misfiled")
            })?;
            match node.session {
                None => ensure(node.admission != NodeAdmission::Open, || {
                    format!("node {name:?} is kept for nothing")
                })?,
                Some(id) => {
                    let session = self.sessions.get(&id);
                    ensure(
                        session.is_some_and(|s| s.node.as_ref() == Some(name)),
                        || format!("node {name:?} is not live under {id}"),
                    )?;
                }
            }
        }
        for group in self.groups.iter() {
            let id = group.id;
            let is_filed = self.groups.get(id).is_some_and(|it| it.key == group.key);
            ensure(is_filed && id <= self.group_last, || {
                format!("group {id:?} is misfiled")
            })?;
            self.check_group(group)
                .map_err(|why| format!("group {:?}: {why}", group.key.name))?;
        }
        self.kv.check_primary()?;
        self.access.check(&self.auth)?;
        self.record.check()?;
        let has_session = |id| self.sessions.contains_key(&id);
        self.operations.check(has_session)?;
        self.shards.check(|id| self.groups.get(*id).is_some())?;
        let has_level = self.feature_level >= FEATURE_LEVEL_OF_ACCESS;
        ensure(has_level || self.access.is_unused(), || {
            "access control is used below its feature level".into()
        })?;
        if let Some(lease) = self.kv.leases().find(|lease| {
            let session = self.sessions.get(&SessionId(*lease));
            session.is_none()
        }) {
            return Err(format!("keys of session {lease} outlived it"));
        }
        Ok(())
    }

    /// Whether each group has a name of its own, as the index by name shows.
    fn check_names(&self) -> Result<(), String> {
        let (names, groups) = (self.derived.names.len(), self.groups.len());
        ensure(names == groups, || {
            format!("{groups} groups have {names} names")
        })
    }

    fn check_group(&self, group: &Group) -> Result<(), String> {
        ensure(
            group.key.created <= group.spec_revision && group.spec_revision <= self.revision,
            || "created or changed in the future".into(),
        )?;
        ensure(group.history.len() <= HISTORY_MAX, || {
            "its history is too long".into()
        })?;
        ensure(group.cooldowns.len() <= COOLDOWNS_MAX, || {
            "it remembers too many failures".into()
        })?;
        ensure(
            group.history.iter().all(|past| {
                let is_short = |report: &FaultReport| report.reason.len() <= REASON_BYTES_MAX;
                past.reports.len() <= REPORTS_KEPT_MAX && past.reports.iter().all(is_short)
            }),
            || "it remembers too much of reports".into(),
        )?;
        ensure(group.heir.is_none(), || "an heir outlived its apply".into())?;
        ensure(!group.deleting || group.phase == Phase::Revoking, || {
            "it should be gone".into()
        })?;
        ensure(!group.preempting || group.phase == Phase::Active, || {
            "preempted while not active".into()
        })?;
        ensure(group.token_last.0 <= self.revision.0, || {
            "its token is of the future".into()
        })?;
        for session in group.contenders.keys() {
            let found = self
                .sessions
                .get(session)
                .ok_or_else(|| format!("contender {session} is gone"))?;
            ensure(found.node.is_some(), || {
                format!("contender {session} is no node")
            })?;
        }
        let Some(tenure) = &group.tenure else {
            return ensure(group.phase == Phase::Vacant, || {
                format!("{:?} without a tenure", group.phase)
            });
        };
        ensure(group.phase != Phase::Vacant, || {
            "vacant with a tenure".into()
        })?;
        ensure(
            tenure.number == group.number_last && tenure.token == group.token_last,
            || "its tenure is old".into(),
        )?;
        ensure(
            tenure.successor.is_none() || group.phase == Phase::Draining,
            || "a successor while not draining".into(),
        )?;
        ensure(
            tenure.asked.is_empty() == (group.phase != Phase::Polling),
            || "asked while not polling, or not".into(),
        )?;
        let is_deadlined = matches!(
            group.phase,
            Phase::Polling | Phase::Preparing | Phase::Draining
        );
        ensure(tenure.deadline.is_some() == is_deadlined, || {
            format!("{:?} with a wrong deadline", group.phase)
        })?;
        let was_active = matches!(
            group.phase,
            Phase::Active | Phase::Draining | Phase::Revoking
        );
        ensure(tenure.activated_at.is_some() == was_active, || {
            format!("{:?} but wrongly activated", group.phase)
        })?;
        for session in tenure.asked.keys() {
            self.check_part(group, *session)?;
        }
        check_reports(group, tenure)?;
        if let Some(successor) = &tenure.successor {
            self.check_part(group, successor.session)?;
            let found = self
                .sessions
                .get(&successor.session)
                .and_then(|s| s.node.as_ref());
            ensure(found == Some(&successor.node), || {
                "its successor is of another node".into()
            })?;
        }
        match (group.phase, tenure.holder) {
            (Phase::Polling, None) => Ok(()),
            (Phase::Polling, Some(_)) | (_, None) => {
                Err(format!("{:?} with a wrong holder", group.phase))
            }
            (phase, Some(holder)) => {
                let found = self
                    .sessions
                    .get(&holder)
                    .ok_or_else(|| format!("its holder {holder} is gone"))?;
                ensure(found.node.is_some() && found.node == tenure.node, || {
                    "its holder is of another node".into()
                })?;
                ensure(group.contenders.contains_key(&holder), || {
                    "its holder does not stand".into()
                })?;
                ensure(!found.revoked || phase == Phase::Revoking, || {
                    "its holder's session is revoked".into()
                })
            }
        }
    }

    fn check_part(&self, group: &Group, session: SessionId) -> Result<(), String> {
        let found = self
            .sessions
            .get(&session)
            .ok_or_else(|| format!("session {session} takes part and is gone"))?;
        ensure(!found.revoked, || {
            format!("session {session} takes part and is revoked")
        })?;
        ensure(group.contenders.contains_key(&session), || {
            format!("session {session} takes part and does not stand")
        })
    }
}
