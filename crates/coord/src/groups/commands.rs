//! Commands about groups and their contenders: create, update, delete, contend, withdraw.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    Action, Cause, ContenderSpec, GroupKey, GroupName, GroupSpec, NodeName, Phase, Principal,
    ProposedConfiguration, Revision, SessionKey,
};

use crate::command::validate;
use crate::context::Context;
use crate::event::Event;
use crate::groups::GroupId;
use crate::groups::elect::missing_label;
use crate::groups::group::{Contender, GroupBody, Pending, PendingKind};
use crate::groups::handover::Retry;
use crate::reply::{Outcome, Rejection, Reply};
use crate::state::State;

/// A session that stands in consecutive groups of a command with the same spec.
struct Candidacy {
    key: SessionKey,
    node: NodeName,
    priority: i32,
    configuration: Arc<ProposedConfiguration>,
}

impl State {
    /// The group with this name, unless it is being deleted.
    pub(super) fn find_group(&self, name: &GroupName) -> Result<GroupId, Rejection> {
        let id = self.groups.derived.names.get(name).copied();
        let id = id.ok_or_else(|| Rejection::UnknownGroup {
            group: name.clone(),
        })?;
        if self.by_id(id).deleting {
            Err(Rejection::GroupDeleting {
                group: name.clone(),
            })
        } else {
            Ok(id)
        }
    }

    /// Like [`find_group`](Self::find_group), but first tries the group created after `last`:
    /// long lists mostly name groups in that order.
    fn find_group_after(&self, last: GroupId, name: &GroupName) -> Result<GroupId, Rejection> {
        match self.group_by(GroupId(last.0.saturating_add(1))) {
            Some(next) if next.key.name == *name && !next.deleting => Ok(next.id),
            _ => self.find_group(name),
        }
    }

    pub(crate) fn batch_outcome(refused: Vec<(u32, Rejection)>) -> Outcome {
        if refused.is_empty() {
            Self::done()
        } else {
            Ok(Reply::Partly {
                revision: Revision::ZERO,
                refused,
            })
        }
    }

    pub(crate) fn create_groups(
        &mut self,
        cx: &mut Context<'_>,
        groups: &[(GroupName, impl Borrow<GroupSpec>)],
    ) -> Outcome {
        self.check_new_groups(groups)?;
        let created = self.revision_next();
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
        Self::done()
    }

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
            let created = match self.find_group(name) {
                Ok(id) => self.by_id(id).key.created,
                Err(Rejection::UnknownGroup { .. }) if names.insert(name) => continue,
                Err(Rejection::UnknownGroup { .. }) => self.revision_next(),
                Err(deleting) => return Err(deleting),
            };
            let group = name.clone();
            return Err(Rejection::GroupExists { group, created });
        }
        Ok(())
    }

    fn expect_revision(&self, id: GroupId, expected: Option<Revision>) -> Result<(), Rejection> {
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

    pub(crate) fn update_group(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        spec: Arc<GroupSpec>,
        expected: Option<Revision>,
    ) -> Outcome {
        let id = self.find_group(name)?;
        self.expect_revision(id, expected)?;
        validate::group(&spec)?;
        if self.by_id(id).spec == spec {
            return Self::done();
        }
        let revision = self.revision_next();
        self.edit(id, |group| {
            group.spec = spec;
            group.spec_revision = revision;
        });
        cx.emit(Event::GroupUpdated {
            group: self.by_id(id).key.clone(),
        });
        cx.dirty.insert(id);
        self.groups.balance.trigger();
        Self::done()
    }

    pub(crate) fn delete_group(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        expected: Option<Revision>,
    ) -> Outcome {
        let id = self.find_group(name)?;
        self.expect_revision(id, expected)?;
        if self.is_shard(id) {
            return Err(Rejection::CannotChangeShard {
                shard: name.clone(),
                why: Message::ShardNotDeletable.into(),
            });
        }
        self.stop_tenure(cx, id, Cause::Deleted);
        if self.by_id(id).phase == Phase::Vacant {
            self.remove_group(cx, id);
        } else {
            self.edit(id, |group| {
                group.deleting = true;
                group.pending = None;
            });
            cx.changed = true;
        }
        Self::done()
    }

    pub(crate) fn contend(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        key: SessionKey,
        groups: &[(GroupName, ContenderSpec)],
    ) -> Outcome {
        let Some(node) = self.unrevoked(key)?.node.clone() else {
            return Err(Rejection::NotANode { session: key.id });
        };
        validate::batch(Quantity::Groups, groups.len())?;
        let mut refused = Vec::new();
        // Most nodes stand in all their groups with the same spec: share what it makes of them.
        let mut candidacy = Candidacy {
            key,
            node,
            priority: 0,
            configuration: Arc::default(),
        };
        let mut last = GroupId(0);
        for (at, (name, spec)) in (0..).zip(groups) {
            if *candidacy.configuration != spec.configuration {
                candidacy.configuration = Arc::new(spec.configuration.clone());
            }
            candidacy.priority = spec.priority;
            let done = self
                .allow(caller, Action::Contend, Some(name.as_str()))
                .and_then(|()| {
                    validate::contender(spec)?;
                    last = self.find_group_after(last, name)?;
                    self.contend_one(cx, last, &candidacy)
                });
            if let Err(rejection) = done {
                refused.push((at, rejection));
            }
        }
        Self::batch_outcome(refused)
    }

    fn contend_one(
        &mut self,
        cx: &mut Context<'_>,
        id: GroupId,
        candidacy: &Candidacy,
    ) -> Result<(), Rejection> {
        let Candidacy { key, node, .. } = candidacy;
        let group = self.by_id(id);
        let name = &group.key.name;
        let filed = self.node(node).expect("a live session's node is filed");
        if let Some((key, value)) = missing_label(group, filed) {
            let why = Message::LacksLabel {
                key: self.excerpt(key),
                value: self.excerpt(value),
            }
            .into();
            return Err(Rejection::NotEligible {
                group: name.clone(),
                node: node.clone(),
                why,
            });
        }
        if !self.may_host(id, node) {
            return Err(Rejection::NotEligible {
                group: name.clone(),
                node: node.clone(),
                why: Message::NotAHost.into(),
            });
        }
        if self.has_replica_set(id) {
            validate::replica_endpoints(&candidacy.configuration.endpoints)?;
        }
        let before = group.contenders.get(&key.id).cloned();
        let since = before.as_ref().map_or(self.cluster_time, |c| c.since);
        let contender = Contender {
            priority: candidacy.priority,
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
            self.note_contending(key.id, id, true);
        }
        self.on_contending(cx, id, node);
        cx.changed = true;
        cx.dirty.insert(id);
        if returns
            && self
                .by_id(id)
                .pending
                .as_ref()
                .is_some_and(|p| p.kind == PendingKind::Withdrawal)
        {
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
        if self.by_id(id).phase == Phase::Draining {
            self.stop_drain(cx, id, Cause::Aborted, Retry::Never);
        } else {
            self.edit(id, |group| group.pending = None);
            cx.changed = true;
            cx.dirty.insert(id);
        }
    }

    pub(crate) fn withdraw(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        groups: &[GroupName],
    ) -> Outcome {
        let Some(node) = self.live(key).map(|session| session.node.clone()) else {
            return Err(Rejection::UnknownSession { session: key.id });
        };
        validate::batch(Quantity::Groups, groups.len())?;
        let mut refused = Vec::new();
        for (at, name) in groups.iter().enumerate() {
            match self.groups.derived.names.get(name).copied() {
                Some(id) => {
                    if let Some(node) = &node {
                        self.stop_leaving(cx, id, node);
                    }
                    self.withdraw_one(cx, key, id);
                }
                None => refused.push((
                    at as u32,
                    Rejection::UnknownGroup {
                        group: name.clone(),
                    },
                )),
            }
        }
        Self::batch_outcome(refused)
    }

    pub(crate) fn withdraw_one(&mut self, cx: &mut Context<'_>, key: SessionKey, id: GroupId) {
        let now = self.cluster_time;
        let group = self.by_id(id);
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
                let from = group.tenure.as_ref().and_then(|t| t.node.clone());
                group
                    .contenders
                    .get_mut(&key.id)
                    .expect("the holder stands")
                    .withdrawing = true;
                if matches!(group.phase, Phase::Active | Phase::Draining) {
                    let to = group.pending.take().and_then(|p| p.to);
                    let kind = PendingKind::Withdrawal;
                    group.pending = Some(Box::new(Pending {
                        kind,
                        to,
                        from,
                        since: now,
                        not_before: now,
                    }));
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
        self.reconsider_poll(cx, id);
    }
}
