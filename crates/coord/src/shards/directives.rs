//! Tells nodes what they host and what they delete. A deletion is always a committed order that
//! names the copy; nothing is ever deleted because an entry is missing.

use std::sync::Arc;

use quorate_types::{
    Assignment, GroupName, NodeName, ReplicaDirective, ReplicaRole, SessionId, SetChange, ShardKey,
    ShardLeader,
};

use crate::context::Context;
use crate::event::Event;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::shards::{
    REPLICAS_MAX, Replica, ReplicaPhase, Shard, ShardReader, ShardStore, ShardWriter,
};

impl ShardStore {
    /// Forgets a host, which keeps the files that it was still to delete.
    pub(super) fn forget_host(&mut self, node: &NodeName) {
        self.hosts.remove(node);
        self.losses.remove(node);
        let orders = self.replica_sets.deletions.clone();
        for order in orders.keys().filter(|(of, _)| of == node) {
            self.replica_sets.deletions.remove(order);
        }
    }

    /// Whether a node's session hosts a set by `HostReplicas`, and so gets directives about it.
    pub(super) fn hosts_replica_sets(&self, node: &NodeName, set: &GroupName) -> bool {
        let sets = self.replica_sets.hosting.get(node);
        sets.is_some_and(|sets| sets.contains(set))
    }
}

impl ShardReader<'_> {
    /// A session's assignments and open deletions, for the start of its stream.
    #[must_use]
    pub fn replica_standing(&self, session: SessionId) -> Vec<ReplicaDirective> {
        let node = self.sessions.node_name(session);
        let hosting = node.and_then(|node| self.shards.replica_sets.hosting.get_key_value(node));
        hosting.map_or_else(Vec::new, |(node, sets)| {
            self.directives_in_force(node, sets)
        })
    }

    fn directives_in_force(&self, node: &NodeName, sets: &[GroupName]) -> Vec<ReplicaDirective> {
        let orders = self.shards.replica_sets.deletions.iter();
        let deletions = orders
            .filter(|((of, _), set)| of == node && sets.contains(set))
            // The shard may have been merged away, and all copies of its heir lost since. Then
            // this is the last copy of its keys: see `resend_deletions`.
            .filter(|((_, shard), _)| self.find_by_key(shard).is_some())
            .map(|((_, shard), _)| ReplicaDirective::Delete(shard.clone()));
        let shards = self.shards.by_id.iter();
        let assignments = shards
            .filter(|(_, shard)| sets.contains(&shard.set))
            .filter_map(|(id, shard)| self.assignment(*id, shard.replica_on(node)?));
        deletions.chain(assignments).collect()
    }

    fn assignment(&self, id: GroupId, replica: &Replica) -> Option<ReplicaDirective> {
        let (shard, membership) = (&self.shards.by_id[&id], self.shards.membership_of(id)?);
        let copy = self.standing_copy(id, &replica.node);
        let mut assignment = Assignment::new(self.shard_key(id)?, shard.slots);
        assignment.epoch = membership.epoch;
        assignment.version = membership.version;
        assignment.set = membership.set.clone();
        assignment.change = membership.change.as_ref().map(|(change, _)| change.clone());
        assignment.is_forming = shard.split_from.is_some();
        assignment.leader = match &shard.split_from {
            Some(parent) => self.filler(parent),
            None => self.shard_leader(id),
        };
        assignment.standing = copy.map(|copy| copy.data);
        let session = self.sessions.session_of(&replica.node);
        let has_stood = membership
            .standing
            .get(&replica.node)
            .map(|copy| copy.session)
            == session;
        assignment.role = match replica.phase {
            _ if assignment.is_forming => ReplicaRole::Following,
            // Its disk may be empty: then it has to queue for loading.
            ReplicaPhase::Hosted if !has_stood => ReplicaRole::Waiting,
            ReplicaPhase::Loading { .. } if !copy.is_some_and(|copy| copy.is_loaded) => {
                ReplicaRole::Loading
            }
            ReplicaPhase::Loading { .. } | ReplicaPhase::Hosted => ReplicaRole::Following,
            _ if self.stands_as_member(id, &replica.node) => ReplicaRole::Following,
            // An order has taken it back, but the leader needs it until the change ends.
            _ if matches!(&assignment.change, Some(SetChange::Members(next)) if next.member_on(&replica.node).is_some()) => {
                ReplicaRole::Following
            }
            _ => ReplicaRole::Waiting,
        };
        Some(ReplicaDirective::Host(Box::new(assignment)))
    }

    pub(super) fn shard_leader(&self, id: GroupId) -> Option<ShardLeader> {
        let (node, tenure) = (self.leader_of(id)?, self.groups.by_id(id).tenure.as_ref()?);
        let endpoints = tenure.configuration.endpoints.clone();
        Some(ShardLeader::new(node.clone(), tenure.token, endpoints))
    }

    /// The leader of a splitting shard, with the token under which it fills the new half.
    fn filler(&self, parent: &GroupName) -> Option<ShardLeader> {
        let id = self.groups.id_of(parent)?;
        let (SetChange::Give { token, .. }, _) = self.shards.change_of(id)? else {
            return None;
        };
        let mut leader = self.shard_leader(id)?;
        leader.token = *token;
        Some(leader)
    }
}

impl ShardWriter<'_> {
    fn direct_node(&mut self, cx: &mut Context<'_>, node: &NodeName, directive: ReplicaDirective) {
        let session = self.sessions.session_of(node);
        if let Some((session, seq)) = session.and_then(|id| self.sessions.next_directive(id)) {
            cx.emit(Event::ReplicaDirective {
                session,
                seq,
                directive: Arc::new(directive),
            });
        }
    }

    /// Begins a session's directives about a set with all that is in force.
    pub(super) fn start_directives(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        set: &GroupName,
    ) {
        let hosting = self.sets_mut().hosting.entry(node.clone()).or_default();
        hosting.push(set.clone());
        cx.changed = true;
        let sets = std::slice::from_ref(set);
        for directive in self.reader().directives_in_force(node, sets) {
            self.direct_node(cx, node, directive);
        }
    }

    /// Repeats the orders to delete copies of shards that have ended, which their nodes have
    /// missed. Only an operator asks for this, and only while all of the set's keys are served.
    pub(super) fn resend_deletions(&mut self, cx: &mut Context<'_>, set: &GroupName) {
        let is_served = |id: &GroupId| self.groups.by_id(*id).phase.is_believed();
        if !self.shards.shards_of(set).iter().all(is_served) {
            return;
        }
        for ((node, shard), of) in self.shards.replica_sets.deletions.clone() {
            if of == *set
                && self.shards.hosts_replica_sets(&node, set)
                && self.reader().find_by_key(&shard).is_none()
            {
                self.direct_node(cx, &node, ReplicaDirective::Delete(shard));
            }
        }
    }

    /// Sends each changed shard to its nodes, once for each revision.
    pub(crate) fn send_assignments(&mut self, cx: &mut Context<'_>) {
        while let Some(id) = cx.reassigned.pop_first() {
            let Some(shard) = self.shards.by_id.get(&id).cloned() else {
                continue;
            };
            for replica in &shard.replicas {
                if self.shards.hosts_replica_sets(&replica.node, &shard.set)
                    && let Some(directive) = self.reader().assignment(id, replica)
                {
                    self.direct_node(cx, &replica.node, directive);
                }
            }
        }
    }

    /// Makes the directives that follow from an edit of a shard.
    pub(super) fn direct_changes(&mut self, cx: &mut Context<'_>, id: GroupId, before: &Shard) {
        let after = Arc::clone(&self.shards.by_id[&id]);
        let has_set = self.shards.has_replica_set(id);
        for replica in &before.replicas {
            if after.replica_on(&replica.node).is_none() && (has_set || replica.is_told()) {
                self.order_deletion(cx, id, &replica.node);
            }
        }
        for replica in &after.replicas {
            if before.replica_on(&replica.node).is_none() {
                self.cancel_deletion(id, &replica.node);
            }
        }
        if has_set {
            cx.reassigned.insert(id);
        }
    }

    /// Orders all nodes of a shard that ends to delete their copies.
    pub(super) fn order_all_deletions(&mut self, cx: &mut Context<'_>, id: GroupId) {
        let shard = Arc::clone(&self.shards.by_id[&id]);
        // The split may have finished after the snapshot: then these are the only copies.
        let is_unknown = self.shards.is_forming(id) && self.shards.sets[&shard.set].is_restored;
        if let Some(key) = self.reader().shard_key(id).filter(|_| !is_unknown) {
            for replica in &shard.replicas {
                self.send_deletion(cx, &replica.node, &shard.set, key.clone());
            }
        }
    }

    /// Orders a node to delete its copy of a shard.
    fn order_deletion(&mut self, cx: &mut Context<'_>, id: GroupId, node: &NodeName) {
        let set = self.shards.by_id[&id].set.clone();
        let Some(key) = self.reader().shard_key(id) else {
            // Released nodes ask for it. The latest orders are kept; older ones leave a file
            // behind.
            let nodes = Arc::make_mut(self.shards).removed.entry(id).or_default();
            nodes.retain(|other| other != node);
            if nodes.len() == REPLICAS_MAX as usize {
                nodes.remove(0);
            }
            nodes.push(node.clone());
            return;
        };
        self.edit_membership(cx, id, |membership| {
            membership.standing.remove(node);
        });
        self.withdraw_node(cx, id, node);
        self.send_deletion(cx, node, &set, key);
    }

    fn send_deletion(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        set: &GroupName,
        key: ShardKey,
    ) {
        if !self.shards.hosts.contains_key(node) {
            return;
        }
        let deletions = &mut self.sets_mut().deletions;
        deletions.insert((node.clone(), key.clone()), set.clone());
        if self.shards.hosts_replica_sets(node, set) {
            self.direct_node(cx, node, ReplicaDirective::Delete(key));
        }
    }

    /// Withdraws the order to delete a copy, because its node hosts the shard again. The order for
    /// a released node only rests: a replica that is dropped before it was told causes no new one.
    fn cancel_deletion(&mut self, id: GroupId, node: &NodeName) {
        if let Some(key) = self.reader().shard_key(id) {
            self.sets_mut().deletions.remove(&(node.clone(), key));
        }
    }
}
