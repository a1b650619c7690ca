//! What operators order about shards: creating, changing, moving, splitting and merging them.

use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    ElectionPolicy, GroupName, GroupSpec, NAME_BYTES_MAX, NodeName, Phase, SLOTS, SessionKey,
    ShardOrder, ShardSpec, Slots, heap_bytes,
};

use crate::command::validate;
use crate::command::validate::{SET_SPECS_BYTES_MAX, within};
use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, done};
use crate::shards::requests::Trigger;
use crate::shards::{
    REPLICAS_MAX, ReplicaPhase, SHARDS_MAX, Shard, ShardReader, ShardSet, ShardStore, ShardWriter,
    cannot,
};

fn check_spec(spec: &ShardSpec) -> Result<(), Rejection> {
    within(Quantity::Replicas, spec.replicas, 1, REPLICAS_MAX)?;
    if let ElectionPolicy::Freshest {
        answers_min: Some(answers),
    } = spec.group.policy
    {
        within(Quantity::ShardAnswers, answers, 1, spec.replicas)?;
    }
    within(Quantity::LoadsMax, spec.loads_max, 1, SHARDS_MAX)?;
    within(Quantity::AwayMax, spec.away_max_ms, 1, u64::from(u32::MAX))
}

/// `own`, with the fields that differ between `old` and `new` taken from `new`. It keeps its
/// reserved labels, which at level 4 hold its options.
fn with_changes(own: &GroupSpec, old: &GroupSpec, new: &GroupSpec) -> GroupSpec {
    macro_rules! merged {
        ($($field:ident),*) => {
            GroupSpec { $($field: if old.$field == new.$field { own } else { new }.$field.clone()),* }
        };
    }
    let mut spec = merged!(
        require,
        prefer,
        policy,
        readiness,
        prepare_deadline_ms,
        handover_deadline_ms,
        handover_overdue,
        minimum_tenure_ms,
        cooldown_ms,
        cooldown_max_ms,
        spread,
        weight,
        depose_quorum,
        depose_window_ms
    );
    if spec.prefer != own.prefer {
        (spec.prefer).retain(|preferred| new.reserved_labels().all(|label| label != preferred));
        spec.keep_reserved_labels(own);
    }
    spec
}

impl ShardStore {
    pub(crate) fn spec_of(&self, set: &GroupName) -> Option<&ShardSpec> {
        self.sets.get(set).map(|set| &set.spec)
    }
}

impl ShardReader<'_> {
    /// One small order can give a large spec to thousands of shards.
    fn check_specs_size(&self, bytes: usize) -> Result<(), Rejection> {
        match self.now.has(Rule::SizeLimits) {
            true => validate::at_most(Quantity::SetSpecsSize, bytes, SET_SPECS_BYTES_MAX),
            false => Ok(()),
        }
    }

    /// The specs that a set's shards get with a new one for the set. From level 3 on, a shard keeps
    /// its own value of each field that the change leaves alone: nobody asked to replace that.
    fn shard_updates(
        &self,
        set: &GroupName,
        new: &GroupSpec,
    ) -> Result<Vec<(GroupName, Arc<GroupSpec>)>, Rejection> {
        let (mut updates, mut bytes) = (Vec::new(), 0);
        let old = self.shards.spec_of(set).map(|set| &set.group);
        let Some(old) = old.filter(|old| *old != new) else {
            return Ok(updates);
        };
        let ids = self.shards.shards_of(set);
        for alike in ids.chunk_by(|a, b| self.groups.by_id(*a).spec == self.groups.by_id(*b).spec) {
            let spec = Arc::new(match self.now.has(Rule::ShardsKeepOwnSettings) {
                true => with_changes(&self.groups.by_id(alike[0]).spec, old, new),
                false => new.clone(),
            });
            validate::group(&spec)?;
            bytes += alike.len() * heap_bytes(&spec);
            self.check_specs_size(bytes)?;
            let names = alike.iter().map(|id| self.name_of(*id).clone());
            updates.extend(names.map(|name| (name, Arc::clone(&spec))));
        }
        Ok(updates)
    }

    /// A shard that neither moves nor merges.
    fn find_settled(&self, name: &GroupName) -> Result<(GroupId, Arc<Shard>), Rejection> {
        let (id, shard) = self.find_shard(name)?;
        // Placement leaves merging shards alone, so these would never get replicas.
        if self.now.has(Rule::ReshardingChecks) && shard.replicas.is_empty() {
            return Err(cannot(name, Message::ShardUnplaced));
        }
        if self.now.has(Rule::ReshardingChecks) && self.shards.sets[&shard.set].is_restored {
            return Err(cannot(name, Message::SetRestored));
        }
        let mut linked = self.shards.index.linked_to(name);
        // A pending placement may move the shard, and would call off its merge.
        if shard.is_moving()
            || linked.any(|other| self.shards.moving.contains(&other))
            || self.shards.awaits_placement(&shard.set)
        {
            return Err(cannot(name, Message::ShardUnsettled));
        }
        Ok((id, Arc::clone(shard)))
    }

    /// A shard whose slots may change. An operation's steps for it would miss the keys that move.
    fn find_reshardable(&self, name: &GroupName) -> Result<(GroupId, Arc<Shard>), Rejection> {
        let (_, shard) = self.find_shard(name)?;
        let spec = self.shards.labelled_spec(&shard.set);
        if self.now.has(Rule::FixedSlots) && spec.is_some_and(|spec| spec.has_fixed_slots()) {
            return Err(cannot(name, Message::FixedSlots));
        }
        let found = self.find_settled(name)?;
        let operation = self.nodes.steps.operation_on(name);
        match operation.filter(|_| self.now.has(Rule::OperationsExcludeResharding)) {
            Some(operation) => Err(cannot(name, Message::InOperation { operation })),
            None => Ok(found),
        }
    }
}

impl ShardWriter<'_> {
    pub(crate) fn create_shards(
        &mut self,
        cx: &mut Context<'_>,
        set: &GroupName,
        count: u32,
        spec: &ShardSpec,
    ) -> Outcome {
        let spec = &mut spec.clone();
        let options = self.take_options(&mut spec.group);
        within(Quantity::Shards, count, 1, SHARDS_MAX)?;
        let name_bytes = set.as_str().len();
        within(Quantity::SetNameSize, name_bytes, 1, NAME_BYTES_MAX - 8)?;
        check_spec(spec)?;
        self.reader()
            .check_specs_size(count as usize * heap_bytes(&spec.group))?;
        // If the set exists, so does its first group, and this is refused.
        let names: Vec<_> = (0..count).map(|number| shard_name(set, number)).collect();
        let groups = names.iter().map(|name| (name.clone(), &spec.group));
        self.group_writer()
            .create_groups(cx, &groups.collect::<Vec<_>>())?;
        let filed = ShardSet {
            spec: spec.clone(),
            last: count - 1,
            plan_at: None,
            is_restored: false,
        };
        Arc::make_mut(self.shards)
            .sets
            .insert(set.clone(), Arc::new(filed));
        self.request_placement(cx, set, Trigger::Created);
        for (number, name) in (0..).zip(&names) {
            let shard = Shard {
                set: set.clone(),
                slots: Slots {
                    from: SLOTS * number / count,
                    to: SLOTS * (number + 1) / count,
                },
                replicas: Vec::new(),
                load: 1,
                split_from: None,
                merges_into: None,
                changed: self.now.revision_next(),
            };
            let id = self.groups.id_of(name);
            let id = id.expect("its group was created just above");
            self.file_shard(id, shard);
            self.found_membership(cx, id);
        }
        self.change_options(cx, set, options.unwrap_or_default());
        done()
    }

    pub(crate) fn steer_shards(&mut self, cx: &mut Context<'_>, order: &ShardOrder) -> Outcome {
        match order {
            ShardOrder::Change { set, spec } => {
                let (mut spec, mut options) = (spec.clone(), self.shards.set_options(set));
                // Of the options, such an order only changes the fixed slots.
                let stated = self.take_options(&mut spec.group);
                options.has_fixed_slots = stated.is_some_and(|stated| stated.has_fixed_slots);
                self.change_shards(cx, set, &spec)?;
                self.change_options(cx, set, options);
            }
            ShardOrder::Rebalance { set } => {
                let found = self.set_mut(set);
                let found = found.ok_or_else(|| Rejection::UnknownShards { set: set.clone() })?;
                if std::mem::take(&mut found.is_restored) {
                    for id in self.shards.shards_of(set) {
                        self.edit_shard(cx, id, |_| ());
                    }
                }
                self.resend_deletions(cx, set);
                self.request_placement(cx, set, Trigger::Rebalance);
            }
            ShardOrder::Drain { node } => self.drain_host(cx, node, true)?,
            ShardOrder::Fill { node } => self.drain_host(cx, node, false)?,
            ShardOrder::Move { shard, from, to } => self.move_replica(cx, shard, from, to)?,
            ShardOrder::Split { shard } => self.split_shard(cx, shard)?,
            ShardOrder::Merge { shard } => self.merge_shard(cx, shard)?,
            ShardOrder::Delete { set } => {
                self.shards.find_set(set)?;
                for id in self.shards.shards_of(set) {
                    self.end_shard(cx, id);
                }
                let store = Arc::make_mut(self.shards);
                store.sets.remove(set);
                store.options.remove(set);
                store.requests.forget(set);
                // A set that is created again has replica sets from the start, for the nodes that
                // still host this one.
                if !(store.replica_sets.hosting.values()).any(|sets| sets.contains(set)) {
                    store.replica_sets.seeds.remove(set);
                }
                // Nodes that are here will host a new set of this name.
                store.forget_hosts();
            }
        }
        cx.changed = true;
        done()
    }

    /// Deletes a shard with its group.
    pub(super) fn end_shard(&mut self, cx: &mut Context<'_>, id: GroupId) {
        self.order_all_deletions(cx, id);
        self.unfile_shard(id);
        let name = self.groups.by_id(id).key.name.clone();
        let deleted = self.group_writer().delete_group(cx, &name, None);
        deleted.expect("a shard's group is there, and deleted only here");
    }

    pub(super) fn drain_host(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        is_drained: bool,
    ) -> Result<(), Rejection> {
        let store = Arc::make_mut(self.shards);
        let host = store.hosts.get_mut(node);
        let host = host.ok_or_else(|| Rejection::UnknownNode { node: node.clone() })?;
        Arc::make_mut(host).is_drained = is_drained;
        for set in host.sets.clone() {
            if self.shards.sets.contains_key(&set) {
                self.request_placement(cx, &set, Trigger::Order);
            }
        }
        Ok(())
    }

    pub(super) fn change_shards(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        spec: &ShardSpec,
    ) -> Result<(), Rejection> {
        self.shards.find_set(name)?;
        check_spec(spec)?;
        for (shard, updated) in self.reader().shard_updates(name, &spec.group)? {
            self.group_writer()
                .update_group(cx, &shard, updated, None)?;
        }
        self.set_mut(name).expect("it was found above").spec = spec.clone();
        if self.shards.replica_sets.seeds.contains_key(name) {
            for id in self.shards.shards_of(name) {
                // Notes whether its `acks` are out of date.
                self.edit_membership(cx, id, |_| ());
            }
        }
        self.request_placement(cx, name, Trigger::Order);
        Ok(())
    }

    fn move_replica(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        from: &NodeName,
        to: &NodeName,
    ) -> Result<(), Rejection> {
        let (id, shard) = self.reader().find_settled(name)?;
        let hosts = |node: &NodeName| shard.replica_on(node).is_some();
        if hosts(to) {
            return Err(cannot(name, Message::HasReplica { node: to.clone() }));
        }
        if !hosts(from) {
            return Err(cannot(name, Message::HasNoReplica { node: from.clone() }));
        }
        let host = self.shards.hosts.get(to).filter(|host| {
            host.sets.contains(&shard.set) && self.nodes().may_host_set(to, &shard.set)
        });
        let host = host.ok_or_else(|| cannot(name, Message::HostNotInSet { node: to.clone() }))?;
        if host.is_drained {
            return Err(cannot(name, Message::HostDrained { node: to.clone() }));
        }
        let spec = &self.shards.sets[&shard.set].spec;
        if host.away_since.is_some() || self.shards.is_flapping(to, spec, self.now.time) {
            return Err(cannot(name, Message::HostAway { node: to.clone() }));
        }
        if let Some(label) = &spec.spread {
            let value = |node: &NodeName| self.shards.hosts.get(node)?.labels.get(label);
            let own = host.labels.get(label);
            if shard
                .replicas
                .iter()
                .any(|other| other.node != *from && value(&other.node) == own)
            {
                let value = self.now.excerpt(own.map_or("", String::as_str));
                let label = self.now.excerpt(label);
                return Err(cannot(name, Message::SpreadConflict { label, value }));
            }
        }
        self.edit_shard(cx, id, |shard| {
            shard.set_phase(from, ReplicaPhase::Surplus);
            shard.add_replica(to, ReplicaPhase::Planned);
        });
        Ok(())
    }

    fn split_shard(&mut self, cx: &mut Context<'_>, name: &GroupName) -> Result<(), Rejection> {
        let is_merging = |id: &GroupId| self.shards.merges(*id) && self.shards.has_replica_set(*id);
        let upper = self.shards.index.linked_to(name).find(is_merging);
        if let Some(upper) = upper {
            self.call_off_merge(cx, upper);
            return Ok(());
        }
        let (id, shard) = self.reader().find_reshardable(name)?;
        let set = &self.shards.sets[&shard.set];
        // No agent would load the new half.
        let is_managed = set.spec.group.reserved_labels().next().is_some()
            || !self.shards.set_options(&shard.set).is_default();
        if self.now.has(Rule::ReshardingChecks) && is_managed {
            return Err(cannot(name, Message::ManagedDatabase));
        }
        let count = self.shards.shards_of(&shard.set).len();
        within(Quantity::Shards, count + 1, 1, SHARDS_MAX as usize)?;
        let middle = (shard.slots.from + shard.slots.to) / 2;
        if middle == shard.slots.from {
            return Err(cannot(name, Message::SingleSlot));
        }
        // The planner would call the split off at once.
        let is_lost = |node: &&NodeName| {
            (self.shards.hosts.get(*node)).is_none_or(|host| host.is_lost(&set.spec, self.now.time))
        };
        if self.shards.has_replica_set(id)
            && let Some(node) = shard.wanted().find(is_lost).cloned()
        {
            let why = match self.shards.is_drained(&node) {
                true => Message::HostDrained { node },
                false => Message::HostAway { node },
            };
            return Err(cannot(name, why));
        }
        if self.shards.has_replica_set(id) && !self.reader().has_room_to_lead(&shard, 1) {
            return Err(cannot(name, Message::NoRoomToLead));
        }
        let mut number = set.last + 1;
        // Somebody may have given an ordinary group that name.
        while self.now.has(Rule::ReshardingChecks)
            && self.groups.get(&shard_name(&shard.set, number)).is_some()
        {
            number += 1;
        }
        let upper = shard_name(&shard.set, number);
        let group = (upper.clone(), set.spec.group.clone());
        self.group_writer().create_groups(cx, &[group])?;
        let since = self.now.time;
        let mut new = Shard {
            slots: Slots {
                from: middle,
                to: shard.slots.to,
            },
            split_from: Some(name.clone()),
            load: (shard.load / 2).max(1),
            changed: self.now.revision_next(),
            ..shard.as_ref().clone()
        };
        for replica in &mut new.replicas {
            replica.phase = ReplicaPhase::Loading { since };
        }
        let created = self.groups.id_of(&upper);
        let created = created.expect("its group was created just above");
        self.file_shard(created, new);
        self.found_membership(cx, created);
        self.note_resharding(cx, id);
        // With a replica set, the shard keeps its slots until its leader has filled the new half.
        if !self.shards.has_replica_set(id) {
            self.edit_shard(cx, id, |shard| {
                shard.slots.to = middle;
                shard.load = (shard.load / 2).max(1);
            });
        }
        self.set_mut(&shard.set).expect("a shard's set exists").last = number;
        Ok(())
    }

    fn merge_shard(&mut self, cx: &mut Context<'_>, name: &GroupName) -> Result<(), Rejection> {
        let is_forming = |id: &GroupId| self.shards.is_forming(*id);
        let half = self.shards.index.linked_to(name).find(is_forming);
        if let Some(half) = half {
            self.cancel_split(cx, half);
            return Ok(());
        }
        let (_, lower) = self.reader().find_reshardable(name)?;
        let follows = |shard: &Shard| shard.set == lower.set && shard.slots.from == lower.slots.to;
        let next = self.reader().iter().find(|(_, shard)| follows(shard));
        let (next, _) = next.ok_or_else(|| cannot(name, Message::LastShard))?;
        let (id, _) = self.reader().find_reshardable(next)?;
        self.note_resharding(cx, id);
        self.edit_shard(cx, id, |upper| {
            upper.merges_into = Some(name.clone());
            for replica in &mut upper.replicas {
                if lower.replica_on(&replica.node).is_none() {
                    replica.phase = ReplicaPhase::Surplus;
                }
            }
            for wanted in &lower.replicas {
                if upper.replica_on(&wanted.node).is_none() {
                    upper.add_replica(&wanted.node, ReplicaPhase::Planned);
                }
            }
        });
        Ok(())
    }

    /// Ends a shard that merges into another, after the node that leads both has moved its data.
    pub(crate) fn merged_shard(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        name: &GroupName,
    ) -> Outcome {
        self.sessions.unrevoked(key)?;
        let (upper, shard) = self.reader().find_shard(name)?;
        let lower = shard.merges_into.clone();
        let lower = lower.ok_or_else(|| cannot(name, Message::NotMerging))?;
        let (lower, slots) = (self.reader().find_shard(&lower)?.0, shard.slots);
        let set = shard.set.clone();
        let leads = |id| {
            let group = self.groups.by_id(id);
            group.phase == Phase::Active && group.holder() == Some(key.id)
        };
        if !leads(upper) || !leads(lower) {
            return Err(cannot(name, Message::NotLeadingBoth));
        }
        if self.shards.has_replica_set(upper) {
            return Err(cannot(name, Message::HostedWithSets));
        }
        if self.now.has(Rule::ReshardingChecks) && !shard.is_hosted() {
            return Err(cannot(name, Message::ReplicasStillLoad));
        }
        self.end_shard(cx, upper);
        self.edit_shard(cx, lower, |shard| shard.slots.to = slots.to);
        // Its leadership may move again.
        cx.dirty.insert(lower);
        if self.now.has(Rule::Planners) {
            // Placements during the merge have left it out.
            self.request_placement(cx, &set, Trigger::Hosts);
        }
        done()
    }
}

fn shard_name(set: &GroupName, number: u32) -> GroupName {
    set.shard(number)
        .expect("the set's name leaves room for it")
}
