//! Commands about groups and their contenders: create, update, delete, contend, withdraw.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    Action, Cause, ContenderSpec, GroupKey, GroupName, GroupSpec, NodeName, Phase, Principal,
    ProposedConfiguration, Revision, SessionKey, SetOptions,
};

use crate::command::validate;
use crate::context::Context;
use crate::event::Event;
use crate::groups::eligibility::missing_label;
use crate::groups::group::{Contender, Group, GroupBody, Pending, PendingKind};
use crate::groups::handover::Retry;
use crate::groups::shard_facts::GroupNotice;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};
use crate::level::Now;
use crate::reply::{Outcome, Rejection, done};
use crate::sessions::{Node, SessionStore};

/// A session that stands in consecutive groups of a command with the same spec.
pub(crate) struct Candidacy {
    key: SessionKey,
    node: NodeName,

    configuration: Arc<ProposedConfiguration>,
    /// The group in which it stood last.
    last: GroupId,
}

impl Candidacy {
    pub(crate) fn new(sessions: &SessionStore, key: SessionKey) -> Result<Self, Rejection> {
        Ok(Self {
            key,
            node: sessions.node_of(key)?,
            configuration: Arc::default(),
            last: GroupId(0),
        })
    }
}

pub(super) fn wrong_phase(group: &Group, needed: Message) -> Rejection {
    Rejection::WrongPhase {
        group: group.key.name.clone(),
        phase: group.phase,
        needed: needed.into(),
    }
}

pub(super) fn not_eligible(group: &Group, node: &NodeName, why: Message) -> Rejection {
    Rejection::NotEligible {
        group: group.key.name.clone(),
        node: node.clone(),
        why: why.into(),
    }
}

/// Refuses a node that lacks a label which the group requires.
pub(super) fn check_labels(group: &Group, node: &Node, now: Now) -> Result<(), Rejection> {
    missing_label(group, node).map_or(Ok(()), |(key, value)| {
        let (key, value) = (now.excerpt(key), now.excerpt(value));
        let why = Message::LacksLabel { key, value };
        Err(not_eligible(group, &node.spec.name, why))
    })
}

impl GroupStore {
    /// The group with this name, unless it is being deleted.
    pub(super) fn find(&self, name: &GroupName) -> Result<GroupId, Rejection> {
        let id = self.find_any(name)?;
        if self.by_id(id).deleting {
            Err(Rejection::GroupDeleting {
                group: name.clone(),
            })
        } else {
            Ok(id)
        }
    }

    /// Like [`find`](Self::find), but first tries the group created after `last`:
    /// long lists mostly name groups in that order.
    fn find_after(&self, last: GroupId, name: &GroupName) -> Result<GroupId, Rejection> {
        match self.try_by_id(GroupId(last.0.saturating_add(1))) {
            Some(next) if next.key.name == *name && !next.deleting => Ok(next.id),
            _ => self.find(name),
        }
    }

    pub(crate) fn expect_revision(
        &self,
        id: GroupId,
        expected: Option<Revision>,
    ) -> Result<(), Rejection> {
        let group = self.by_id(id);
        match expected {
            Some(expected) if expected != group.spec_revision => Err(Rejection::RevisionMismatch {
                group: group.key.name.clone(),
                expected,
                found: group.spec_revision,
            }),
            _ => Ok(()),
        }
    }

    /// The group with this name, even if it is being deleted.
    pub(crate) fn find_any(&self, name: &GroupName) -> Result<GroupId, Rejection> {
        self.id_of(name).ok_or_else(|| Rejection::UnknownGroup {
            group: name.clone(),
        })
    }
}

impl GroupReader<'_> {
    fn check_new_groups(
        &self,
        groups: &[(GroupName, impl Borrow<GroupSpec>)],
    ) -> Result<(), Rejection> {
        validate::batch(Quantity::Groups, groups.len())?;
        // Sorted names with no group between the first and the last need no search each.
        if let [(first, _), .., (last, _)] = groups
            && groups.is_sorted_by(|(a, _), (b, _)| a < b)
            && (self.groups.derived.names.get_next(first)).is_none_or(|(next, _)| next > last)
        {
            return groups
                .iter()
                .try_for_each(|(_, spec)| validate::group(spec.borrow()));
        }
        let mut names = BTreeSet::new();
        for (name, spec) in groups {
            validate::group(spec.borrow())?;
            let created = match self.groups.find(name) {
                Ok(id) => self.groups.by_id(id).key.created,
                Err(Rejection::UnknownGroup { .. }) if names.insert(name) => continue,
                Err(Rejection::UnknownGroup { .. }) => self.now.revision_next(),
                Err(deleting) => return Err(deleting),
            };
            let group = name.clone();
            return Err(Rejection::GroupExists { group, created });
        }
        Ok(())
    }
}

impl GroupWriter<'_> {
    pub(crate) fn create_groups(
        &mut self,
        cx: &mut Context<'_>,
        groups: &[(GroupName, impl Borrow<GroupSpec>)],
    ) -> Outcome {
        self.reader().check_new_groups(groups)?;
        let created = self.now.revision_next();
        cx.events.reserve(groups.len());
        // Groups that are created together mostly have the same spec, and then share their body.
        for alike in groups.chunk_by(|(_, a), (_, b)| a.borrow() == b.borrow()) {
            let spec = Arc::new(alike[0].1.borrow().clone());
            let body = self.groups.alike.share(GroupBody::new(spec, created));
            for (name, _) in alike {
                self.groups.last = GroupId(self.groups.last.0 + 1);
                let key = GroupKey {
                    name: name.clone(),
                    created,
                };
                self.file_group(self.groups.last, key.clone(), Arc::clone(&body));
                cx.moved.push(self.groups.last);
                cx.emit(Event::GroupCreated { group: key });
            }
        }
        done()
    }

    pub(crate) fn update_group(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        spec: Arc<GroupSpec>,
        expected: Option<Revision>,
    ) -> Outcome {
        let id = self.groups.find(name)?;
        self.groups.expect_revision(id, expected)?;
        validate::group(&spec)?;
        if self.groups.by_id(id).spec == spec {
            return done();
        }
        self.revise_spec(cx, id, spec);
        done()
    }

    fn revise_spec(&mut self, cx: &mut Context<'_>, id: GroupId, spec: Arc<GroupSpec>) {
        let revision = self.now.revision_next();
        self.edit(id, |group| {
            group.spec = spec;
            group.spec_revision = revision;
        });
        cx.emit(Event::GroupUpdated {
            group: self.groups.by_id(id).key.clone(),
        });
        cx.dirty.insert(id);
        self.groups.balance.trigger();
    }

    /// Announces a change of a shard's options like one of its spec, unless this apply has done so.
    pub(crate) fn touch_spec(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        if group.spec_revision < self.now.revision_next() {
            self.revise_spec(cx, id, Arc::clone(&group.spec));
        }
    }

    /// Removes the labels of options from a shard's spec, without an event.
    pub(crate) fn take_option_labels(&mut self, id: GroupId) -> SetOptions {
        let mut spec = GroupSpec::clone(&self.groups.by_id(id).spec);
        let options = SetOptions::take_labels(&mut spec);
        if options.is_some() {
            self.edit(id, |group| group.spec = Arc::new(spec));
        }
        options.unwrap_or_default()
    }

    pub(crate) fn delete_group(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        expected: Option<Revision>,
    ) -> Outcome {
        let id = self.groups.find(name)?;
        self.groups.expect_revision(id, expected)?;
        if self.shards.is_shard(id) {
            return Err(Rejection::CannotChangeShard {
                shard: name.clone(),
                why: Message::ShardNotDeletable.into(),
            });
        }
        self.stop_tenure(cx, id, Cause::Deleted);
        if self.groups.by_id(id).phase == Phase::Vacant {
            self.remove_group(cx, id);
        } else {
            self.edit(id, |group| {
                group.deleting = true;
                group.pending = None;
            });
            cx.changed = true;
        }
        done()
    }

    /// Makes a session a contender, or changes its spec. Deliver the notices before the next call.
    pub(crate) fn contend(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        candidacy: &mut Candidacy,
        (name, spec): (&GroupName, &ContenderSpec),
    ) -> Result<(), Rejection> {
        // Most nodes stand in all their groups with the same spec: share what it makes of them.
        if *candidacy.configuration != spec.configuration {
            candidacy.configuration = Arc::new(spec.configuration.clone());
        }

        self.roles
            .allow(caller, Action::Contend, Some(name.as_str()))?;
        validate::contender(spec)?;
        let id = self.groups.find_after(candidacy.last, name)?;
        candidacy.last = id;
        let Candidacy { key, node, .. } = &*candidacy;
        let group = self.groups.by_id(id);
        check_labels(group, self.sessions.filed_node(node), self.now)?;
        let is_contending = group.contenders.contains_key(&key.id);
        if !self
            .shards
            .may_host(self.now, id, node, key.id, is_contending)
        {
            return Err(not_eligible(group, node, Message::NotAHost));
        }
        if self.shards.has_replica_set(id) {
            validate::replica_endpoints(&candidacy.configuration.endpoints)?;
        }
        let before = group.contenders.get(&key.id).cloned();
        let since = before.as_ref().map_or(self.now.time, |c| c.since);
        let contender = Contender {
            priority: spec.priority,
            configuration: Arc::clone(&candidacy.configuration),
            withdrawing: false,
            since,
        };
        if before.as_ref() == Some(&contender) {
            return Ok(());
        }
        let is_new = before.is_none();
        let returns = before.is_some_and(|c| c.withdrawing);
        let (phase, spread) = (group.phase, group.spec.spread);
        self.change(id, |group| group.set_contender(key.id, contender));
        if is_new {
            self.groups.note_contending(key.id, id, true);
        }
        if self.shards.is_shard(id) {
            cx.notices.push((id, GroupNotice::Contending(node.clone())));
        }
        cx.changed = true;
        cx.dirty.insert(id);
        if returns && self.groups.by_id(id).is_pending(PendingKind::Withdrawal) {
            self.call_off(cx, id);
        }
        match phase {
            Phase::Polling => self.join_poll(cx, id, key.id),
            Phase::Active | Phase::Draining if is_new && spread => self.groups.balance.trigger(),
            _ => {}
        }
        Ok(())
    }

    /// Drops a pending handover, whether or not the holder is draining.
    pub(super) fn call_off(&mut self, cx: &mut Context<'_>, id: GroupId) {
        if self.groups.by_id(id).phase == Phase::Draining {
            self.stop_drain(cx, id, Cause::Aborted, Retry::Never);
        } else {
            self.edit(id, |group| group.pending = None);
            cx.changed = true;
            cx.dirty.insert(id);
        }
    }

    pub(crate) fn withdraw(&mut self, cx: &mut Context<'_>, key: SessionKey, id: GroupId) {
        let now = self.now.time;
        let group = self.groups.by_id(id);
        let Some(contender) = group.contenders.get(&key.id) else {
            return;
        };
        let is_holder = group.holder() == Some(key.id);
        if is_holder && contender.withdrawing {
            return;
        }
        cx.changed = true;
        let phase = group.phase;
        self.note_voters(id);
        if is_holder && phase != Phase::Preparing {
            self.edit(id, |group| {
                let from = group.holder_node().cloned();
                group.set_withdrawing(key.id, true);
                if matches!(group.phase, Phase::Active | Phase::Draining) {
                    let to = group.pending.take().and_then(|p| p.to);
                    let pending = Pending::new(PendingKind::Withdrawal, from, now);
                    group.pending = Some(Box::new(Pending { to, ..pending }));
                }
            });
            cx.dirty.insert(id);
            return;
        }
        if is_holder {
            self.end_tenure(cx, id, Cause::Withdrawn, None);
        } else {
            self.leave_aside(cx, id, key.id, Cause::Withdrawn);
        }
        self.drop_contender(id, key.id);
        self.reader().reconsider_poll(cx, id);
    }
}
