//! Adds a named node to a set with one shard, or removes it. A database loses its own data when it
//! joins, so there must be no moment at which the planner could choose another host.

use quorate_text::{Message, Quantity};
use quorate_types::{ElectionPolicy, GroupName, NodeName};
use serde::{Deserialize, Serialize};

use super::cannot;
use crate::command::validate::within;
use crate::context::Context;
use crate::groups::shard_facts::ShardFacts;
use crate::reply::{Outcome, done};
use crate::shards::{REPLICAS_MAX, ShardHost, ShardWriter};

/// A change of a set's size by one named node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resize {
    /// The set.
    pub set: GroupName,
    /// The node, which hosts no other set.
    pub node: NodeName,
    /// Whether it joins or leaves.
    pub is_added: bool,
    /// How many replicas the set has afterwards.
    pub replicas: u32,
}

impl ShardWriter<'_> {
    pub(super) fn resize_set(&mut self, cx: &mut Context<'_>, resize: &Resize) -> Outcome {
        let (set, node, is_added) = (&resize.set, resize.node.clone(), resize.is_added);
        let mut spec = self.shards.find_set(set)?.spec.clone();
        let shards = self.shards.shards_of(set);
        within(Quantity::Shards, shards.len(), 1, 1)?;
        let shard = &self.shards.by_id[&shards[0]];
        let has_replica = |node: &NodeName| shard.replica_on(node).is_some();
        // The caller's role may reach no other set.
        let is_own = |host: &ShardHost| host.sets.iter().eq([set]);
        let host = self.shards.hosts.get(&node);
        if host.map_or(is_added, |host| !is_own(host)) {
            return Err(cannot(set, Message::HostNotInSet { node }));
        }
        if is_added && !has_replica(&node) && self.shards.is_away(&node) {
            return Err(cannot(set, Message::HostAway { node }));
        }
        // Fewer would remove a node that nobody has named, and more would add one.
        let others = shard.wanted().filter(|other| **other != node);
        let replicas = others.count() as u32 + u32::from(is_added);
        within(Quantity::Replicas, resize.replicas, replicas, replicas)?;
        let acks = spec.acks();
        if let ElectionPolicy::Freshest { answers_min } = &mut spec.group.policy {
            within(Quantity::Replicas, replicas, acks + 1, REPLICAS_MAX)?;
            *answers_min = Some(replicas - acks);
        }
        spec.replicas = replicas;
        let all = self.shards.hosts();
        let hosts =
            all.filter(|(name, host)| is_own(host) && (**name == node || !has_replica(name)));
        let hosts: Vec<_> = hosts.map(|(name, _)| name.clone()).collect();
        self.change_shards(cx, set, &spec)?;
        for name in hosts {
            let drained = self.drain_host(cx, &name, !is_added || name != node);
            drained.expect("it was found among the hosts");
        }
        cx.changed = true;
        done()
    }
}
