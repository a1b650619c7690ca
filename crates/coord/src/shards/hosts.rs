//! Nodes as hosts of shards: their offers, their loads, and their absence.

use std::sync::Arc;

use quorate_text::{Message, Quantity};
use quorate_types::{
    ClusterTime, GroupName, NodeName, SPEC_BYTES_MAX, SessionKey, ShardSpec, heap_bytes,
};

use super::cannot;
use crate::command::validate::{at_most, within};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, done};
use crate::shards::requests::Trigger;
use crate::shards::{HOSTS_MAX, ShardHost, ShardWriter};

impl ShardHost {
    /// When a set stops waiting for this host, if it is away.
    pub(super) fn gone_at(&self, spec: &ShardSpec) -> Option<ClusterTime> {
        self.away_since.map(|since| since.plus_ms(spec.away_max_ms))
    }

    pub(super) fn is_gone(&self, spec: &ShardSpec, now: ClusterTime) -> bool {
        self.gone_at(spec).is_some_and(|at| at <= now)
    }

    /// Whether it is to give up its replicas of a set.
    pub(super) fn is_lost(&self, spec: &ShardSpec, now: ClusterTime) -> bool {
        self.is_gone(spec, now) || !self.is_eligible(spec)
    }

    /// Whether it may get new replicas of a set.
    pub(super) fn is_open(&self, spec: &ShardSpec) -> bool {
        self.away_since.is_none() && self.is_eligible(spec)
    }

    fn is_eligible(&self, spec: &ShardSpec) -> bool {
        let mut required = spec.group.require.iter();
        !self.is_drained && required.all(|(name, value)| self.labels.get(name) == Some(value))
    }
}

impl ShardWriter<'_> {
    /// Makes a session's node a host of a set.
    pub(super) fn offer_host(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        set: &GroupName,
    ) -> Result<(), Rejection> {
        let node = self.sessions.node_of(key)?;
        let ttl_ms = self.sessions.find(key)?.ttl_ms;
        self.shards.find_set(set)?;
        let spec = &self.sessions.filed_node(&node).spec;
        if self.now.has(Rule::SizeLimits) {
            // The host keeps a copy.
            let bytes = heap_bytes(&spec.labels);
            at_most(Quantity::HostLabelsSize, bytes, SPEC_BYTES_MAX)?;
        }
        let known = self.shards.hosts.get(&node).map(Arc::as_ref);
        if known.is_none() {
            let count = self.shards.hosts.len();
            within(Quantity::ShardHosts, count, 0, HOSTS_MAX - 1)?;
        }
        let returns = self.shards.is_away(&node);
        let mut host = ShardHost {
            sets: known.map(|host| host.sets.clone()).unwrap_or_default(),
            labels: spec.labels.clone(),
            weight: spec.weight,
            away_since: None,
            is_drained: self.shards.is_drained(&node),
        };
        if returns {
            host.sets.retain(|set| self.shards.sets.contains_key(set));
        }
        host.sets.insert(set.clone());

        if known != Some(&host) {
            // A return concerns all its sets: its offers for the others will change nothing.
            let sets = if returns && self.now.has(Rule::ReturnPlacesAllSets) {
                host.sets.clone()
            } else {
                [set.clone()].into()
            };
            self.note_host_back(&node, ttl_ms);
            Arc::make_mut(self.shards)
                .hosts
                .insert(node, Arc::new(host));
            for set in &sets {
                self.request_placement(cx, set, Trigger::Hosts);
            }
            cx.changed = true;
        }
        Ok(())
    }

    pub(crate) fn host_shards(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        set: &GroupName,
        loads: &[(GroupName, u32)],
    ) -> Outcome {
        let node = self.sessions.unrevoked(key)?.node.as_ref();
        if self.shards.replica_sets.seeds.contains_key(set)
            && !node.is_some_and(|node| self.shards.hosts_replica_sets(node, set))
        {
            return Err(cannot(set, Message::HostedWithSets));
        }
        self.offer_host(cx, key, set)?;
        for (name, load) in loads {
            // It may have been merged or deleted meanwhile.
            let Ok((id, shard)) = self.reader().find_shard(name) else {
                continue;
            };
            if shard.load == *load || self.groups.by_id(id).holder() != Some(key.id) {
                continue;
            }
            let store = Arc::make_mut(self.shards);
            let shard = store.by_id.get_mut(&id).expect("it was found above");
            Arc::make_mut(shard).load = (*load).max(1);
            self.request_placement(cx, set, Trigger::Loads);
            cx.changed = true;
        }
        done()
    }

    /// Places a set anew after a host has lost or regained its role. A host cannot be told to stop
    /// serving one set, so a loss revokes its session.
    pub(crate) fn follow_host_role(
        &mut self,
        cx: &mut Context<'_>,
        node: &NodeName,
        set: &GroupName,
    ) {
        if !self.shards.sets.contains_key(set) {
            return;
        }
        if let Some(session) = self.sessions.session_of(node)
            && !self.nodes().may_host_set(node, set)
        {
            self.group_writer()
                .revoke_session(cx, session)
                .expect("a node's session lives");
            self.follow_groups(cx);
        }
        self.request_placement(cx, set, Trigger::Hosts);
        cx.changed = true;
    }

    /// Notes that a node's session ended. Others get its shards if it stays away.
    pub(crate) fn miss_host(&mut self, node: &NodeName) {
        if !self.shards.hosts.contains_key(node) {
            return;
        }
        let (now, has_planners) = (self.now.time, self.now.has(Rule::Planners));
        if self.now.has(Rule::FlappingHosts) {
            if self.shards.hosts[node].away_since.is_some() {
                // It died before it offered to host anything, so it has not been back.
                return;
            }
            self.note_host_lost(node);
        }
        let store = Arc::make_mut(self.shards);
        store.replica_sets.hosting.remove(node);
        let host = store.hosts.get_mut(node).expect("it was found above");
        Arc::make_mut(host).away_since = Some(now);
        for name in &host.sets {
            if let Some(set) = store.sets.get_mut(name)
                && !has_planners
            {
                let at = now.plus_ms(set.spec.away_max_ms);
                Arc::make_mut(set).plan_by(at);
            }
        }
        store.forget_hosts();
    }
}
