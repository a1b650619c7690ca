//! Groups in snapshots: their stored type, the checks on loading, and what a restore voids.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{
    Cause, ClusterTime, FaultReport, GroupKey, GroupName, GroupSpec, Phase, Predecessor,
    ProposedConfiguration, REASON_BYTES_MAX, Revision, SessionId,
};
use serde::{Deserialize, Deserializer, Serialize};

use crate::groups::alike::Alike;
use crate::groups::depose::REPORTS_KEPT_MAX;
use crate::groups::group::{COOLDOWNS_MAX, Group, GroupBody, HISTORY_MAX, Tenure};
use crate::groups::keys::texts;
use crate::groups::map::GroupMap;
use crate::groups::spread::{Balance, Sweep};
use crate::groups::trouble::Troubles;
use crate::groups::turnover::Turnovers;
use crate::groups::voters::PollMemories;
use crate::groups::{Derived, GroupId, GroupReader, GroupStore, GroupWriter};
use crate::snapshot::bounded;
use crate::snapshot::ensure;

/// Version 1 of the section `groups`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) last: GroupId,
    pub(crate) by_id: GroupMap,
    pub(crate) balance: Balance,
    pub(crate) sweep: Sweep,
    pub(crate) granting_from: ClusterTime,
    pub(crate) polls: PollMemories,
    pub(crate) turnovers: Turnovers,
    pub(crate) troubles: Troubles,
}

impl From<&GroupStore> for V1 {
    fn from(store: &GroupStore) -> Self {
        Self {
            last: store.last,
            by_id: store.by_id.clone(),
            balance: store.balance.clone(),
            sweep: store.sweep.clone(),
            granting_from: store.granting_from,
            polls: store.polls.clone(),
            turnovers: store.turnovers.clone(),
            troubles: store.troubles.clone(),
        }
    }
}

impl From<V1> for GroupStore {
    fn from(stored: V1) -> Self {
        Self {
            last: stored.last,
            by_id: stored.by_id,
            balance: stored.balance,
            sweep: stored.sweep,
            granting_from: stored.granting_from,
            polls: stored.polls,
            turnovers: stored.turnovers,
            troubles: stored.troubles,
            // Empty until `GroupWriter::rebuild`.
            derived: Derived::default(),
            alike: Alike::default(),
        }
    }
}

fn checksum<'a>(texts: impl Iterator<Item = &'a String>) -> u32 {
    texts.fold(0, |sum, text| crc32c::crc32c_append(sum, text.as_bytes()))
}

/// Interns values by checksum, so that equal ones share one allocation.
struct Shared<T>(BTreeMap<u32, Arc<T>>);

impl<T: PartialEq> Shared<T> {
    fn share(&mut self, checksum: u32, own: &mut Arc<T>) {
        let known = self.0.entry(checksum).or_insert_with(|| Arc::clone(own));
        if known == own {
            own.clone_from(known);
        } else {
            known.clone_from(own);
        }
    }
}

impl<'de> Deserialize<'de> for GroupMap {
    /// Groups with equal specs, configurations or bodies share their memory again.
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let (mut specs, mut configurations) = (Shared(BTreeMap::new()), Shared(BTreeMap::new()));
        let mut share_configuration = |own: &mut Arc<ProposedConfiguration>| {
            configurations.share(checksum(texts(own)), own);
        };
        let mut alike = Alike::default();
        bounded::read(from, |groups: &mut Self, id: GroupId, mut group: Group| {
            let mut body = Arc::unwrap_or_clone(group.body);
            let preferred = body.spec.prefer.iter().map(|(name, value)| (name, value));
            let labels = body.spec.require.iter().chain(preferred);
            let sum = checksum(labels.flat_map(|(name, value)| [name, value]));
            specs.share(sum, &mut body.spec);
            for (_, contender) in body.contenders.iter_mut() {
                share_configuration(&mut contender.configuration);
            }
            if let Some(tenure) = body.tenure_mut() {
                share_configuration(&mut tenure.configuration);
            }
            body.fit();
            group.body = alike.share(body);
            groups.insert(id, Arc::new(group));
        })
    }
}

/// Measures a value, unless it equals the last one.
fn size_of_next<'a, T: Eq>(
    last: &mut Option<(&'a Arc<T>, usize)>,
    value: &'a Arc<T>,
    size_bytes: fn(&T) -> usize,
) -> u64 {
    let known = last.filter(|entry| entry.0 == value);
    let bytes = known.map_or_else(|| size_bytes(value), |entry| entry.1);
    last.insert((value, bytes)).1 as u64
}

impl GroupStore {
    /// The approximate size of all specs and configurations in a snapshot, which repeats them.
    /// It visits all contenders.
    #[must_use]
    pub fn stored_specs_bytes(&self) -> u64 {
        let (mut spec, mut configurations, mut sum) = (None, BTreeMap::new(), 0);
        for group in self.by_id.iter() {
            sum += size_of_next(&mut spec, &group.spec, GroupSpec::size_bytes);
            let standing = group.contenders.iter();
            let standing =
                standing.map(|(session, contender)| (Some(*session), &contender.configuration));
            let held = group
                .tenure
                .iter()
                .map(|tenure| (tenure.holder, &tenure.configuration));
            for (session, own) in standing.chain(held) {
                let last = configurations.entry(session).or_default();
                sum += size_of_next(last, own, ProposedConfiguration::size_bytes);
            }
        }
        sum
    }

    /// Asserts that the indexes are those of a copy that was just rebuilt.
    pub(crate) fn assert_indexes(&self, rebuilt: &Self) {
        assert_eq!(
            rebuilt.derived, self.derived,
            "the groups' indexes, rebuilt and kept"
        );
    }

    /// Whether each group has a name of its own, as the index by name shows.
    pub(crate) fn check_names(&self) -> Result<(), String> {
        let (names, groups) = (self.derived.names.len(), self.by_id.len());
        ensure(names == groups, || {
            format!("{groups} groups have {names} names")
        })
    }

    /// Grants no tenure before this time.
    pub(crate) fn delay_granting(&mut self, until: ClusterTime) {
        self.granting_from = self.granting_from.max(until);
    }
}

impl GroupReader<'_> {
    pub(crate) fn check_groups(&self) -> Result<(), String> {
        for group in self.groups.by_id.iter() {
            let id = group.id;
            let filed = self.groups.try_by_id(id);
            let is_filed = filed.is_some_and(|filed| filed.key == group.key);
            ensure(is_filed && id <= self.groups.last, || {
                format!("group {id:?} is misfiled")
            })?;
            self.check_group(group)
                .map_err(|why| format!("group {:?}: {why}", group.key.name))?;
        }
        Ok(())
    }

    fn check_group(&self, group: &Group) -> Result<(), String> {
        ensure(
            group.key.created <= group.spec_revision && group.spec_revision <= self.now.revision,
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
        ensure(
            self.groups.trouble(group.id).is_none() || group.holder().is_some(),
            || "its trouble outlived its tenure".into(),
        )?;
        ensure(group.heir.is_none(), || "an heir outlived its apply".into())?;
        ensure(!group.deleting || group.phase == Phase::Revoking, || {
            "it should be gone".into()
        })?;
        ensure(!group.preempting || group.phase == Phase::Active, || {
            "preempted while not active".into()
        })?;
        ensure(group.token_last.0 <= self.now.revision.0, || {
            "its token is of the future".into()
        })?;
        for session in group.contenders.keys() {
            let found = self
                .sessions
                .get(*session)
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
        let was_active = group.phase.is_believed() || group.phase == Phase::Revoking;
        ensure(tenure.activated_at.is_some() == was_active, || {
            format!("{:?} but wrongly activated", group.phase)
        })?;
        for session in tenure.asked.keys() {
            self.check_part(group, *session)?;
        }
        check_reports(group, tenure)?;
        if let Some(successor) = &tenure.successor {
            self.check_part(group, successor.session)?;
            let found = self.sessions.node_name(successor.session);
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
                    .get(holder)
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
            .get(session)
            .ok_or_else(|| format!("session {session} takes part and is gone"))?;
        ensure(!found.revoked, || {
            format!("session {session} takes part and is revoked")
        })?;
        ensure(group.contenders.contains_key(&session), || {
            format!("session {session} takes part and does not stand")
        })
    }
}

impl GroupWriter<'_> {
    /// Voids all tenures, for a restore. No group gets a leader before `granting_from`.
    /// Returns the groups that this removes, because they were being deleted.
    pub(crate) fn void_groups(&mut self, granting_from: ClusterTime) -> Vec<GroupName> {
        let mut removed = Vec::new();
        self.groups.granting_from = granting_from;
        self.groups.balance = Balance::default();
        self.groups.sweep = Sweep::default();
        self.groups.troubles = Troubles::default();
        let created = self.now.revision;
        let mut alike = Alike::default();
        for group in self.groups.by_id.clone().iter() {
            let id = group.id;
            if group.deleting {
                removed.push(group.key.name.clone());
                self.groups.by_id.remove(id);
                self.groups.forget_polls(id);
            } else {
                self.note_voters(id);
                let mut body = GroupBody::clone(&group.body);
                void(&mut body, created);
                // A new incarnation, so that no tenure of the lost history is taken for one of this
                // group.
                let name = group.key.name.clone();
                let key = GroupKey { name, created };
                let body = alike.share(body);
                self.groups
                    .by_id
                    .insert(id, Arc::new(Group { id, key, body }));
            }
        }
        removed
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

fn void(group: &mut GroupBody, created: Revision) {
    group.spec_revision = created;
    group.phase = Phase::Vacant;
    let holder_last = group.tenure.take().filter(|t| t.activated_at.is_some());
    if let Some(node) = holder_last.and_then(|tenure| tenure.node.clone()) {
        group.holder_last = Some(node);
    }
    group.contenders.clear();
    group.pending = None;
    group.wake = None;
    group.preempting = false;
    group.heir = None;
    // Even if the last known tenure was released: a lost one may have acknowledged more.
    group.predecessor = Some(Predecessor {
        number: group.number_last,
        outcome: Cause::Expired,
        position: group.required,
    });
}
