//! What the planner may propose about shards, and the safety rules by which apply accepts it.
//!
//! Any action may be stale or wrong. Whatever is proposed, a replica with data goes only while
//! enough others can lead. Pacing and balance are not checked here.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_types::{
    ClusterTime, ElectionPolicy, GroupName, NAME_BYTES_MAX, NodeAdmission, NodeName, Phase,
    Revision,
};
use serde::{Deserialize, Serialize};

use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::eligibility::Purpose;
use crate::groups::shard_facts::ShardFacts;
use crate::level::{Now, Rule};
use crate::shards::changes::SetStep;
use crate::shards::requests::Trigger;
use crate::shards::{
    REPLICAS_MAX, Replica, ReplicaPhase, Shard, ShardReader, ShardStore, ShardWriter,
};

/// One step of a plan for shards. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardAction {
    /// Chooses the nodes that are to host a shard. Replicas on other nodes become surplus.
    Assign {
        /// The shard.
        shard: GroupName,
        /// The nodes that were chosen when the plan was made.
        from: Vec<NodeName>,
        /// The nodes from here on.
        to: Vec<NodeName>,
    },
    /// Moves a replica to its next phase.
    Replica {
        /// The shard.
        shard: GroupName,
        /// The replica's node.
        node: NodeName,
        /// What becomes of the replica.
        step: ReplicaStep,
    },
    /// Hands a merging shard to the leader of the shard that it merges into.
    Unite {
        /// The shard that is to end.
        shard: GroupName,
    },
    /// Calls off a merge because one of its nodes is lost, or they are too few to elect a leader.
    CancelMerge {
        /// The shard that was to end.
        shard: GroupName,
    },
    /// Forgets a host that is away and has no replicas.
    ForgetHost {
        /// The host.
        node: NodeName,
    },
    /// Ends the placement of a set, and closes the requests that it answers.
    Placed {
        /// The set.
        set: GroupName,
        /// The revision of the state that the planner saw.
        seen: Revision,
        /// That state's time.
        at: ClusterTime,
    },
    /// Changes a shard's replica set, or its slots.
    Set {
        /// The shard.
        shard: GroupName,
        /// The change.
        step: SetStep,
    },
}

/// A change of a replica's [phase](ReplicaPhase).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaStep {
    /// A planned replica begins to load.
    Load,
    /// A surplus replica goes; if its node leads, it hands over first.
    Retire,
    /// A leaving replica stays after all, because too few others can lead.
    Keep,
    /// A leaving replica has handed over, and goes.
    Remove,
}

impl ShardAction {
    pub(super) fn size_bytes(&self) -> usize {
        let bytes = |node: &NodeName| node.as_str().len() + 2;
        24 + match self {
            Self::Assign { shard, from, to } => {
                shard.as_str().len() + from.iter().chain(to).map(bytes).sum::<usize>()
            }
            Self::Replica { shard, node, .. } => shard.as_str().len() + bytes(node),
            Self::Unite { shard: name }
            | Self::CancelMerge { shard: name }
            | Self::Placed { set: name, .. } => name.as_str().len(),
            Self::Set { shard, .. } => shard.as_str().len() + NAME_BYTES_MAX,
            Self::ForgetHost { node } => bytes(node),
        }
    }
}

impl ShardStore {
    /// The phase of a node's replica, at a level that has planners.
    pub(super) fn planned_phase(
        &self,
        now: Now,
        id: GroupId,
        node: &NodeName,
    ) -> Option<ReplicaPhase> {
        let shard = self.by_id.get(&id).filter(|_| now.has(Rule::Planners))?;
        shard.phase_on(node)
    }
}

impl ShardReader<'_> {
    /// The nodes whose copies must not simply be dropped, however incomplete: members, those about
    /// to become one, those of nodes that have just returned, those that stand while the set is
    /// short of members, and all while the shard has no leader that is known to have its data.
    fn needed_copies(&self, id: GroupId, shard: &Shard) -> Vec<NodeName> {
        let Some(membership) = self.shards.membership_of(id) else {
            return Vec::new();
        };
        let is_unsure = self.leader_of(id).is_none() && self.groups.by_id(id).was_led()
            || self.shards.sets[&shard.set].is_restored;
        let is_named =
            |node| (self.shards.replica_sets_of(id)).any(|set| set.member_on(node).is_some());
        // After an accepted loss the other survivors are no members, but may have every write.
        let is_short = membership.set.members.len() < shard.wanted().count();
        let is_spare = |node: &NodeName| is_short && self.standing_copy(id, node).is_some();
        let nodes = shard.replicas.iter().map(|replica| &replica.node);
        nodes
            .filter(|node| {
                is_unsure || is_named(node) || is_spare(node) || self.is_unvouched(id, node)
            })
            .cloned()
            .collect()
    }

    fn may_assign(&self, id: GroupId, shard: &Shard, to: &[NodeName]) -> bool {
        let spec = &self.shards.sets[&shard.set].spec;
        let host = |node: &NodeName| self.shards.hosts.get(node);
        // Fewer would lower the number of replicas that must remain when one is retired.
        let least = shard.wanted().count().min(spec.replicas as usize);
        let is_enough = (least..=REPLICAS_MAX as usize).contains(&to.len())
            && BTreeSet::from_iter(to).len() == to.len();
        let is_spread = |node: &NodeName| {
            spec.spread.as_ref().is_none_or(|label| {
                let value = |node: &NodeName| host(node)?.labels.get(label);
                to.iter()
                    .all(|other| other == node || value(other) != value(node))
            })
        };
        let may_get = |node: &NodeName| {
            host(node).is_some_and(|host| host.sets.contains(&shard.set) && host.is_open(spec))
                && self.nodes.may_host_set(node, &shard.set)
                && is_spread(node)
                && shard.phase_on(node) != Some(ReplicaPhase::Leaving)
        };
        // During a split, only the shard's first nodes have its data.
        let may_lose = |node: &NodeName| {
            shard.split_from.is_none()
                || host(node).is_none_or(|host| host.is_gone(spec, self.now.time))
        };
        is_enough
            && !self.is_pinned(id, shard)
            && to.iter().all(|node| shard.wants(node) || may_get(node))
            && shard
                .wanted()
                .all(|node| to.contains(node) || may_lose(node))
    }

    /// Whether a shard must stay on its nodes: it is either side of a merge, or of a split that
    /// waits for its leader.
    pub(super) fn is_pinned(&self, id: GroupId, shard: &Shard) -> bool {
        let mut linked = self.shards.index.linked_to(&self.groups.by_id(id).key.name);
        shard.merges_into.is_some()
            || self.shards.is_forming(id)
            || linked.any(|other| self.shards.merges(other) || self.shards.is_forming(other))
    }

    /// The one step that is safe for a replica, if any.
    pub(super) fn safe_step(
        &self,
        id: GroupId,
        shard: &Shard,
        replica: &Replica,
    ) -> Option<ReplicaStep> {
        let session = || self.sessions.node(&replica.node)?.session;
        let leads =
            || session().is_some_and(|session| self.groups.by_id(id).holder() == Some(session));
        let withdraws = || matches!(self.standing_for(id, &replica.node), Some((_, true)));
        // Until a successor leads, the last leader may have the only current copy.
        let group = self.groups.by_id(id);
        let led_last = !self.shards.has_replica_set(id)
            && group.holder_last.as_ref() == Some(&replica.node)
            && session().is_some();
        let is_needed =
            led_last && (group.history.last()).is_some_and(|past| past.activated_at.is_none());
        let may_go = || {
            !is_needed
                && self.has_enough_without(id, shard, &replica.node)
                && !self.is_splitting_on(id, &replica.node)
                && !self.needed_copies(id, shard).contains(&replica.node)
        };
        match replica.phase {
            ReplicaPhase::Planned => session().map(|_| ReplicaStep::Load),
            // `Keep` undoes a withdrawal, so one of the node's own has to finish first.
            ReplicaPhase::Surplus => (may_go() && !withdraws()).then_some(ReplicaStep::Retire),
            ReplicaPhase::Leaving if may_go() => {
                (!leads() && !led_last).then_some(ReplicaStep::Remove)
            }
            ReplicaPhase::Leaving => Some(ReplicaStep::Keep),
            ReplicaPhase::Loading { .. } | ReplicaPhase::Hosted => None,
        }
    }

    /// Whether enough other replicas have caught up and can lead, so that a node may give up its
    /// own. A restored set gives up none: what it lists may be out of date.
    pub(super) fn has_enough_without(&self, id: GroupId, shard: &Shard, node: &NodeName) -> bool {
        let group = self.groups.by_id(id);
        let can_lead = |replica: &&Replica| {
            let facts = self.group_reader().contender_on(group, &replica.node);
            facts.is_some_and(|facts| facts.may(Purpose::CoverForCopy))
        };
        let others = shard.replicas.iter().filter(|replica| {
            matches!(replica.phase, ReplicaPhase::Hosted | ReplicaPhase::Surplus)
                && replica.node != *node
        });
        let needed = self.shards.replicas_needed(shard);
        // The first count spares most moving shards the look-ups of the second.
        others.clone().count() >= needed
            && others.filter(can_lead).count() >= needed
            && !self.shards.sets[&shard.set].is_restored
    }

    pub(super) fn is_open(&self, node: &NodeName) -> bool {
        self.sessions.has_admission(node, NodeAdmission::Open)
    }

    /// Whether a node still needs its copy of a shard to split the upper half off.
    fn is_splitting_on(&self, id: GroupId, node: &NodeName) -> bool {
        let linked = self.shards.index.linked_to(&self.groups.by_id(id).key.name);
        let mut halves = linked.map(|other| &self.shards.by_id[&other]);
        let loads = |half: &Shard| half.replica_on(node).is_some_and(Replica::is_loading);
        halves.any(|half| half.split_from.is_some() && loads(half))
    }

    /// The node that is to take over a merging shard, once both are on the same nodes.
    pub(super) fn merge_leader(&self, name: &GroupName) -> Option<NodeName> {
        let leader = |name: &GroupName| {
            let group = self.groups.get(name)?;
            group.holder_node().filter(|_| group.phase == Phase::Active)
        };
        let shard = self.shard(name)?;
        let to = leader(shard.merges_into.as_ref()?)?;
        (shard.is_hosted() && self.groups.get(name)?.pending.is_none() && leader(name)? != to)
            .then(|| to.clone())
    }
}

impl ShardWriter<'_> {
    /// Takes an action if its preconditions hold, and says whether they did.
    pub(super) fn apply_shard_action(
        &mut self,
        cx: &mut Context<'_>,
        action: &ShardAction,
    ) -> bool {
        let is_taken = match action {
            ShardAction::Assign { shard, from, to } => self.assign(cx, shard, from, to),
            ShardAction::Replica { shard, node, step } => self.step_replica(cx, shard, node, *step),
            ShardAction::Unite { shard } => {
                let to = self.reader().merge_leader(shard);
                to.is_some_and(|to| self.group_writer().hand_over(cx, shard, Some(&to)))
            }
            ShardAction::CancelMerge { shard } => self.cancel_merge(cx, shard),
            ShardAction::ForgetHost { node } => {
                let is_idle = self.shards.is_away(node) && !self.shards.index.has_replicas(node);
                if is_idle {
                    Arc::make_mut(self.shards).forget_host(node);
                }
                is_idle
            }
            ShardAction::Set { shard, step } => {
                let id = self.reader().find_shard(shard).map(|(id, _)| id);
                id.is_ok_and(|id| self.step_set(cx, id, step))
            }
            ShardAction::Placed { set, seen, at } => {
                let fits = self.shards.sets.contains_key(set)
                    && *seen <= self.now.revision
                    && *at <= self.now.time;
                if fits {
                    self.close_requests(set, *seen, *at);
                }
                fits
            }
        };
        cx.changed |= is_taken;
        is_taken
    }

    fn assign(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        from: &[NodeName],
        to: &[NodeName],
    ) -> bool {
        let Ok((id, shard)) = self.reader().find_shard(name) else {
            return false;
        };
        if !shard.wanted().eq(from) || !self.reader().may_assign(id, shard, to) {
            // The rest of the plan counted on this move.
            self.request_placement(cx, &shard.set.clone(), Trigger::Order);
            return false;
        }
        let now = self.now.time;
        let needed = self.reader().needed_copies(id, shard);
        self.edit_shard(cx, id, |shard| reassign(shard, to, &needed, now));
        if self.shards.has_replica_set(id) {
            self.align_phases(cx, id);
        }
        self.finish_split(cx, id);
        true
    }

    fn step_replica(
        &mut self,
        cx: &mut Context<'_>,
        name: &GroupName,
        node: &NodeName,
        step: ReplicaStep,
    ) -> bool {
        let Ok((id, shard)) = self.reader().find_shard(name) else {
            return false;
        };
        let is_meant = |replica: &Replica| {
            replica.node == *node && self.reader().safe_step(id, shard, replica) == Some(step)
        };
        let Some(at) = shard.replicas.iter().position(is_meant) else {
            return false;
        };
        let set = shard.set.clone();
        let phase = match step {
            ReplicaStep::Load => Some(ReplicaPhase::Loading {
                since: self.now.time,
            }),
            ReplicaStep::Retire | ReplicaStep::Remove => {
                self.withdraw_node(cx, id, node);
                let still_stands = self.reader().standing_for(id, node).is_some();
                still_stands.then_some(ReplicaPhase::Leaving)
            }
            ReplicaStep::Keep => {
                self.group_writer().keep_contender(cx, id, node);
                self.group_writer().resume_drain(cx, id, node);
                Some(ReplicaPhase::Surplus)
            }
        };
        self.edit_shard(cx, id, |shard| match phase {
            Some(phase) => shard.replicas[at].phase = phase,
            None => drop(shard.replicas.remove(at)),
        });
        if matches!(phase, None | Some(ReplicaPhase::Surplus)) {
            // The node can get the shard again.
            self.request_placement(cx, &set, Trigger::Hosts);
            self.finish_split(cx, id);
        }
        true
    }

    pub(super) fn withdraw_node(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        if let Some((session, _)) = self.reader().standing_for(id, node) {
            self.group_writer().withdraw(cx, session, id);
        }
    }

    /// A node contends for a group. If that is a shard which it was loading, it has caught up.
    ///
    /// This cannot wait for the planner: the node may be elected at once and take writes, and a
    /// replica that counts as loading may be dropped.
    pub(super) fn on_contending(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        self.stop_leaving(cx, id, node);
        match self.shards.planned_phase(self.now, id, node) {
            Some(ReplicaPhase::Loading { .. }) if !self.shards.has_replica_set(id) => {
                self.edit_shard(cx, id, |shard| shard.set_phase(node, ReplicaPhase::Hosted));
                self.finish_split(cx, id);
            }
            // Routes list its addresses.
            Some(_) => self.edit_shard(cx, id, |_| ()),
            None => {}
        }
    }

    /// Makes a leaving replica surplus again, because its node contends or withdraws by itself.
    /// Otherwise `Keep` could undo the node's own withdrawal.
    pub(crate) fn stop_leaving(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        if self.shards.is_leaving(self.now, id, node) {
            self.edit_shard(cx, id, |shard| shard.set_phase(node, ReplicaPhase::Surplus));
            self.request_placement(cx, &self.shards.by_id[&id].set.clone(), Trigger::Hosts);
        }
    }

    /// Keeps the leaving replica of a leader that releases, if the others cannot stand in after
    /// all. This cannot wait for the planner: the release elects the next leader.
    pub(crate) fn keep_needed_leader(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let group = self.groups.by_id(id);
        if let Some(node) = group.holder_node().cloned()
            && self.shards.is_leaving(self.now, id, &node)
        {
            self.step_replica(cx, &group.key.name.clone(), &node, ReplicaStep::Keep);
        }
    }

    fn finish_split(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let shard = &self.shards.by_id[&id];
        if shard.split_from.is_some() && !shard.is_moving() && !self.shards.has_replica_set(id) {
            self.request_placement(cx, &shard.set.clone(), Trigger::Hosts);
            self.edit_shard(cx, id, |shard| shard.split_from = None);
        }
    }

    fn cancel_merge(&mut self, cx: &mut Context<'_>, name: &GroupName) -> bool {
        let Ok((id, shard)) = self.reader().find_shard(name) else {
            return false;
        };
        let spec = &self.shards.sets[&shard.set].spec;
        let is_lost = |node| {
            self.shards.hosts.get(node).is_some_and(|host| {
                host.is_lost(spec, self.now.time) || !self.nodes().may_host_set(node, &shard.set)
            })
        };
        // With fewer replicas nobody can be elected, and a merging shard gets no more.
        let needed = match spec.group.policy {
            ElectionPolicy::Freshest { answers_min } => answers_min.unwrap_or(1),
            ElectionPolicy::Priority => 1,
        };
        let is_stuck = shard.wanted().count() < needed as usize
            || shard.wanted().any(is_lost)
            || self.reader().is_giving_over(id);
        let is_due = shard.merges_into.is_some() && is_stuck;
        if is_due {
            self.call_off_merge(cx, id);
        }
        is_due
    }

    pub(super) fn call_off_merge(&mut self, cx: &mut Context<'_>, upper: GroupId) {
        self.request_placement(cx, &self.shards.by_id[&upper].set.clone(), Trigger::Hosts);
        self.drop_change(cx, upper);
        self.edit_shard(cx, upper, |shard| shard.merges_into = None);
    }
}

/// Gives a shard's replicas the phases that lead to `wanted`.
fn reassign(shard: &mut Shard, wanted: &[NodeName], needed: &[NodeName], now: ClusterTime) {
    use ReplicaPhase::{Hosted, Loading, Planned, Surplus};
    // An empty shard has nothing to copy, so its replicas need not queue.
    let phase = if shard.replicas.iter().any(Replica::has_data) {
        Planned
    } else {
        Loading { since: now }
    };
    shard.replicas.retain(|replica| {
        replica.has_data() || wanted.contains(&replica.node) || needed.contains(&replica.node)
    });
    for replica in &mut shard.replicas {
        replica.phase = match (replica.phase, wanted.contains(&replica.node)) {
            (Hosted | Loading { .. } | Planned, false) => Surplus,
            (Surplus, true) => Hosted,
            (phase, _) => phase,
        };
    }
    for node in wanted {
        if shard.replica_on(node).is_none() {
            shard.add_replica(node, phase);
        }
    }
}
