//! What nodes say about their copies, in sets that have replica sets.

use quorate_text::{Message, Quantity};
use quorate_types::{
    Action, Cause, ContenderSpec, DataId, GroupName, NodeName, Principal, ReplicaReport,
    SessionKey, ShardId, ShardKey, TenureId, stable_hash,
};

use super::cannot;
use super::sets::Standing;
use crate::command::{Envelope, validate};
use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::commands::Candidacy;
use crate::groups::shard_facts::ShardFacts;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, batch_outcome, done};
use crate::shards::{Replica, ReplicaPhase, ShardReader, ShardWriter};

impl ShardReader<'_> {
    /// The two kinds of node count acknowledgements differently, so they never share a set.
    /// Only a host of a set may convert it, so that a stray node cannot lock out those with the
    /// data.
    fn check_no_released_hosts(&self, set: &GroupName, caller: &NodeName) -> Result<(), Rejection> {
        let hosts = || self.shards.hosts_of(set);
        let is_host = hosts().any(|(node, _)| node == caller);
        let other =
            hosts().find(|(node, host)| *node != caller && (!is_host || host.away_since.is_none()));
        if let Some((node, _)) = other {
            let node = node.clone();
            return Err(cannot(set, Message::HostedWithoutSets { node }));
        }
        let mut shards = self.iter().filter(|(_, shard)| shard.set == *set);
        match shards.find(|(_, shard)| shard.split_from.is_some() || shard.merges_into.is_some()) {
            Some((name, _)) => Err(cannot(name, Message::ReshardingUnfinished)),
            None => Ok(()),
        }
    }

    /// The id of the shard to which a tenure belongs, if that shard has a replica set.
    #[must_use]
    pub fn shard_id(&self, tenure: &TenureId) -> Option<ShardId> {
        let id = self.groups.id_of(&tenure.group)?;
        let is_same = self.groups.by_id(id).key.tenure(tenure.number) == *tenure;
        Some(self.shards.membership_of(id).filter(|_| is_same)?.id)
    }

    pub(super) fn find_by_key(&self, key: &ShardKey) -> Option<GroupId> {
        let id = self.groups.id_of(&key.name)?;
        (self.shards.membership_of(id)?.id == key.id).then_some(id)
    }
}

impl ShardWriter<'_> {
    /// Offers a session's node as a host that gets its shards by directives.
    pub(super) fn host_replicas(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        key: SessionKey,
        set: &GroupName,
        stored: &[ShardKey],
    ) -> Outcome {
        let shards = format!("{set}/");
        self.roles
            .allow(&envelope.principal, Action::Contend, Some(&shards))?;
        let node = self.sessions.node_of(key)?;
        if self.shards.hosts_replica_sets(&node, set) && self.shards.sets.contains_key(set) {
            return done();
        }
        let is_first = !self.shards.replica_sets.seeds.contains_key(set);
        if is_first {
            self.reader().check_no_released_hosts(set, &node)?;
        }
        self.offer_host(cx, key, set)?;
        if is_first {
            // Ids must differ between clusters that went through the same commands.
            let entropy = [u128::from(envelope.wall.0), envelope.trace.0];
            let bytes = entropy.into_iter().flat_map(u128::to_le_bytes);
            self.introduce_sets(cx, set, stable_hash(bytes.chain(node.as_str().bytes())));
        }
        for shard in stored {
            self.adopt_copy(cx, &node, set, shard);
        }
        self.start_directives(cx, &node, set);
        done()
    }

    fn introduce_sets(&mut self, cx: &mut Context<'_>, set: &GroupName, seed: u64) {
        self.sets_mut().seeds.insert(set.clone(), seed);
        for id in self.shards.shards_of(set) {
            self.found_membership(cx, id);
            self.edit_shard(cx, id, |shard| {
                for replica in &mut shard.replicas {
                    if !replica.is_wanted() {
                        replica.phase = ReplicaPhase::Surplus;
                    }
                }
            });
        }
    }

    /// A copy that the shard does not list becomes a surplus replica. So it can be used again, and
    /// is deleted only when enough others exist. Copies of unknown shards stay untouched.
    fn adopt_copy(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        set: &GroupName,
        key: &ShardKey,
    ) {
        let Some(id) = self.reader().find_by_key(key) else {
            return;
        };
        let shard = &self.shards.by_id[&id];
        if shard.set == *set && shard.replica_on(node).is_none() && shard.split_from.is_none() {
            self.edit_shard(cx, id, |shard| {
                shard.add_replica(node, ReplicaPhase::Surplus);
            });
        }
    }

    /// Applies reports. Those that are out of date do nothing: a newer directive is on its way.
    pub(super) fn report_replicas(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        key: SessionKey,
        reports: &[ReplicaReport],
    ) -> Outcome {
        let node = self.sessions.node_of(key)?;
        validate::batch(Quantity::Reports, reports.len())?;
        let mut refused = Vec::new();
        for (at, report) in (0..).zip(reports) {
            match report {
                ReplicaReport::Stand { shard, data, spec } => {
                    let stood = self.stand(cx, caller, (key, &node), shard, *data, spec);
                    refused.extend(stood.err().map(|why| (at, why)));
                }
                ReplicaReport::Progress {
                    shard,
                    data,
                    is_loaded,
                } => self.note_progress(cx, &node, shard, *data, *is_loaded),
                ReplicaReport::Answer { tenure, answer } => {
                    self.group_writer().answer_poll(cx, key, tenure, *answer);
                }
                ReplicaReport::Confirm { shard, version } => {
                    if let Some(id) = self.reader().find_by_key(shard) {
                        self.confirm_change(cx, id, key.id, *version);
                    }
                }
                ReplicaReport::Deleted { shard } => {
                    let order = (node.clone(), shard.clone());
                    cx.changed |= self.sets_mut().deletions.remove(&order).is_some();
                }
                ReplicaReport::Lag { shard, token, lag } => {
                    if let Some(id) = self.reader().find_by_key(shard) {
                        self.group_writer().note_lag(cx, id, (key.id, *token), lag);
                    }
                }
                _ => {}
            }
        }
        batch_outcome(refused)
    }

    fn stand(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        (key, node): (SessionKey, &NodeName),
        shard: &ShardKey,
        data: DataId,
        spec: &ContenderSpec,
    ) -> Result<(), Rejection> {
        let is_hosted = |id: &GroupId| {
            let shard = &self.shards.by_id[id];
            shard.replica_on(node).is_some() && self.shards.hosts_replica_sets(node, &shard.set)
        };
        let Some(id) = self.reader().find_by_key(shard).filter(is_hosted) else {
            return Ok(());
        };
        let known = self.reader().standing_copy(id, node).map(|copy| copy.data);
        if known == Some(data) {
            return self.stand_again(cx, caller, key, id, spec);
        }
        if known.is_some() {
            self.group_writer().note_poll_changed(id);
        }
        if self.groups.by_id(id).holder() == Some(key.id) {
            // The leader has lost the copy that it was elected for.
            self.group_writer().stop_tenure(cx, id, Cause::Ordered);
            self.follow_groups(cx);
        }
        let standing = Standing {
            session: key.id,
            data,
            is_loaded: false,
        };
        // First, because only a node with a copy may contend. A refused node must not be told
        // anything new, or it would ask again for ever.
        let membership = self.shards.membership_of(id);
        if membership.and_then(|membership| membership.standing.get(node)) != Some(&standing) {
            self.edit_membership(cx, id, |membership| {
                membership.standing.insert(node.clone(), standing);
                // The last leader may be back with an older disk.
                let last_winner = &mut membership.last_winner;
                if let Some(winner) = last_winner.take_if(|winner| winner.node == *node) {
                    membership.returned_winner = Some(winner);
                }
            });
            self.align_phases(cx, id);
            cx.dirty.insert(id);
        }
        let mut candidacy = Candidacy::new(self.sessions, key)?;
        self.group_writer()
            .contend(cx, caller, &mut candidacy, (&shard.name, spec))?;
        self.follow_groups(cx);
        cx.reassigned.insert(id);
        Ok(())
    }

    /// Takes the new endpoints or priority of a node that already stands with its copy.
    fn stand_again(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        key: SessionKey,
        id: GroupId,
        spec: &ContenderSpec,
    ) -> Result<(), Rejection> {
        let group = self.groups.by_id(id);
        // A late copy of a report must not undo a withdrawal.
        let has_changed = group.contenders.get(&key.id).is_some_and(|known| {
            !known.withdrawing
                && (known.priority != spec.priority || *known.configuration != spec.configuration)
        });
        if !has_changed || !self.now.has(Rule::StandUpdatesContender) {
            return Ok(());
        }
        let leads_elsewhere = group.tenure.as_ref().is_some_and(|tenure| {
            tenure.holder == Some(key.id)
                && tenure.configuration.endpoints != spec.configuration.endpoints
        });
        let name = group.key.name.clone();
        let mut candidacy = Candidacy::new(self.sessions, key)?;
        self.group_writer()
            .contend(cx, caller, &mut candidacy, (&name, spec))?;
        if leads_elsewhere {
            // Followers and routers know a tenure by the endpoints with which it began.
            self.group_writer().stop_tenure(cx, id, Cause::Ordered);
        }
        self.follow_groups(cx);
        // Routes are sent for the shards that have changed.
        self.edit_shard(cx, id, |_| ());
        Ok(())
    }

    fn note_progress(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        shard: &ShardKey,
        data: DataId,
        is_loaded: bool,
    ) {
        let Some(id) = self.reader().find_by_key(shard) else {
            return;
        };
        if self.reader().leader_of(id) == Some(node) {
            return self.note_giving_progress(cx, id);
        }
        let copy = self.reader().standing_copy(id, node);
        if !copy.is_some_and(|copy| copy.data == data && !copy.is_loaded) {
            return;
        }
        let now = self.now.time;
        self.edit_shard(cx, id, |shard| {
            if shard.replica_on(node).is_some_and(Replica::is_loading) {
                shard.set_phase(node, ReplicaPhase::Loading { since: now });
            }
        });
        self.edit_membership(cx, id, |membership| {
            membership.progressed_at = now;
            if let Some(standing) = membership.standing.get_mut(node) {
                standing.is_loaded = is_loaded;
            }
        });
    }
}
