//! What operators are shown: the state of all shards, and what an order would change.

use std::collections::BTreeSet;

use quorate_types::{GroupName, NodeAdmission, NodeName, ReplicaStatus, ShardMove, ShardOrder};

use crate::context::Context;
use crate::groups::GroupId;
use crate::groups::shard_facts::ShardFacts;
use crate::nodes::facts::Condition;
use crate::reply::{Rejection, excerpt};
use crate::shards::handles::ShardTrial;
use crate::shards::{Replica, ReplicaPhase, Shard, ShardReader, ShardStore};

/// What an order about shards would do.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShardPreview {
    /// The replicas that it would move.
    pub moves: Vec<ShardMove>,
    /// What else would come of it, for people.
    pub effect: Option<String>,
    /// The copies that it would delete beside those that move, and the safety that it would give up.
    pub losses: Vec<String>,
}

impl ShardStore {
    fn lacks_replicas(&self, shard: &Shard) -> Option<String> {
        let spec = &self.sets[&shard.set].spec;
        let (has, asked) = (shard.wanted().count(), spec.replicas as usize);
        let with = spec.spread.as_deref().map(excerpt);
        let with = with.map_or_else(String::new, |label| format!(" with another {label:?}"));
        (has < asked)
            .then(|| format!("it has {has} of {asked} replicas: no other node{with} can host one"))
    }
}

impl ShardReader<'_> {
    /// How a shard's replica stands, for people.
    #[must_use]
    pub fn replica_status(&self, shard: &GroupName, replica: &Replica) -> ReplicaStatus {
        let Some(id) = self.groups.id_of(shard) else {
            return ReplicaStatus::Away;
        };
        if self.leader_of(id) == Some(&replica.node) {
            return ReplicaStatus::Leads;
        }
        match replica.phase {
            ReplicaPhase::Surplus | ReplicaPhase::Leaving => ReplicaStatus::Leaving,
            ReplicaPhase::Planned => ReplicaStatus::Planned,
            _ if self.is_away(&replica.node) => ReplicaStatus::Away,
            _ if self.groups.is_lagging(id, &replica.node) => ReplicaStatus::Loading,
            _ if self.is_replica_ready(id, &replica.node) => ReplicaStatus::Ready,
            _ => ReplicaStatus::Loading,
        }
    }

    fn is_away(&self, node: &NodeName) -> bool {
        self.sessions.session_of(node).is_none()
    }

    /// What a shard waits for, for people.
    #[must_use]
    pub fn shard_waits_for(&self, name: &GroupName, shard: &Shard) -> Option<String> {
        let id = self.groups.id_of(name)?;
        if let Some(parent) = &shard.split_from
            && self.shards.is_forming(id)
        {
            if !self.has_room_to_lead(shard, 0) {
                return Some(
                    "its nodes are cordoned, or lead as many groups as they may".to_owned(),
                );
            }
            return Some(format!("the leader of {parent:?} moves its data here"));
        }
        let replicas = || shard.replicas.iter();
        let moves = replicas().find_map(|replica| self.move_waits_for(id, replica));
        let stays = || replicas().find_map(|replica| self.stays_because(id, replica));
        let merges = || {
            let into = shard.merges_into.as_ref()?;
            Some(format!("its leader moves the data to {into:?}"))
        };
        let unplaced = || {
            self.shards
                .awaits_placement(&shard.set)
                .then(|| "the leading server is still planning the last order".to_owned())
        };
        let why = (self.lag_in(id, shard))
            .or(moves)
            .or_else(unplaced)
            .or_else(|| self.shards.lacks_replicas(shard))
            .or_else(stays)
            .or_else(merges);
        let is_led =
            replicas().any(|replica| self.replica_status(name, replica) == ReplicaStatus::Leads);
        match (is_led, why) {
            (true, why) => why,
            (false, Some(why)) => Some(format!("nobody leads it; {why}")),
            (false, None) => Some("nobody leads it".to_owned()),
        }
    }

    /// What a shard's leader has reported about the followers that are there.
    fn lag_in(&self, id: GroupId, shard: &Shard) -> Option<String> {
        let nodes = shard.replicas.iter().map(|replica| &replica.node);
        let lagging = nodes
            .filter(|node| self.groups.is_lagging(id, node) && self.stands_as_member(id, node));
        let lagging: Vec<_> = lagging.map(|node| format!("{node:?}")).collect();
        match &lagging[..] {
            [] => None,
            _ if self.groups.is_cut_off(id) => Some("its leader reaches no follower".to_owned()),
            [node] => Some(format!("node {node} lags behind the leader")),
            nodes => Some(format!("nodes {} lag behind the leader", nodes.join(", "))),
        }
    }

    fn move_waits_for(&self, id: GroupId, replica: &Replica) -> Option<String> {
        let node = &replica.node;
        let copy = self.standing_copy(id, node);
        Some(match replica.phase {
            _ if self.is_away(node) => format!("node {node:?} is away"),
            ReplicaPhase::Loading { .. } if copy.is_some_and(|copy| copy.is_loaded) => {
                format!("node {node:?} has loaded it, and its leader is to confirm that")
            }
            ReplicaPhase::Loading { .. } | ReplicaPhase::Planned
                if self.shards.has_replica_set(id) && self.leader_of(id).is_none() =>
            {
                format!("node {node:?} has no leader to copy from")
            }
            ReplicaPhase::Loading { since } if self.shards.has_replica_set(id) => {
                let seconds = self.now.time.ms_since(since) / 1_000;
                format!("node {node:?} loads it; its last progress was {seconds} s ago")
            }
            ReplicaPhase::Loading { since } => {
                let seconds = self.now.time.ms_since(since) / 1_000;
                format!("node {node:?} loads it, for {seconds} s so far")
            }
            ReplicaPhase::Planned if super::planner::waits_for_calm(*self, id) => {
                format!("node {node:?} loads it once the cluster is no longer degraded")
            }
            ReplicaPhase::Planned => format!("node {node:?} loads others first"),
            ReplicaPhase::Leaving => format!("node {node:?} hands it over"),
            ReplicaPhase::Hosted if !self.is_replica_ready(id, node) => {
                format!("node {node:?} should have it, but does not contend")
            }
            ReplicaPhase::Hosted | ReplicaPhase::Surplus => return None,
        })
    }

    /// Why a node keeps a replica that it is to give up.
    fn stays_because(&self, id: GroupId, replica: &Replica) -> Option<String> {
        let node = &replica.node;
        if replica.phase == ReplicaPhase::Surplus {
            let until = self.retirement_waits_for(id);
            return Some(format!("node {node:?} keeps it until {until}"));
        }
        let spec = &self.shards.sets[&self.shards.by_id[&id].set].spec;
        if self.shards.is_flapping(node, spec, self.now.time) {
            return Some(format!("node {node:?} keeps losing its session"));
        }
        let is_drained = self.shards.is_drained(node);
        is_drained.then(|| format!("no other node can host it instead of {node:?}"))
    }

    fn retirement_waits_for(&self, id: GroupId) -> String {
        let shard = &self.shards.by_id[&id];
        if self.shards.sets[&shard.set].is_restored {
            return format!("`quorate shards rebalance {}` ends the restore", shard.set);
        }
        let closed = shard
            .wanted()
            .find_map(|node| match self.sessions.node(node)?.admission {
                NodeAdmission::Open => (self.nodes.facts(node).condition < Condition::Well)
                    .then(|| format!("node {node:?} is healthy; see `quorate op agents`")),
                NodeAdmission::Cordoned => Some(format!("node {node:?} is no longer cordoned")),
                NodeAdmission::Draining => Some(format!("node {node:?} is no longer drained")),
            });
        closed.unwrap_or_else(|| match self.groups.by_id(id).pending {
            Some(_) => "a handover is over; see `quorate why`".to_owned(),
            None if self.groups.by_id(id).calm_until > self.now.time => {
                "the pause after the last election or handover is over".to_owned()
            }
            None => "enough others can lead".to_owned(),
        })
    }

    /// What an order would do.
    ///
    /// # Errors
    /// Those of the order.
    pub fn preview_shards(&self, order: &ShardOrder) -> Result<ShardPreview, Rejection> {
        let (mut ordered, mut events) = (ShardTrial::new(*self), Vec::new());
        ordered
            .writer()
            .steer_shards(&mut Context::new(&mut events), order)?;
        let ordered = ordered.reader();
        let placed = ordered.place_ordered_sets();
        let twin = placed.reader();
        let mut moves = Vec::new();
        for (id, after) in &twin.shards.by_id {
            let Some(before) = self.shards.by_id.get(id).filter(|shard| *shard != after) else {
                continue;
            };
            let nodes = |shard: &Shard| shard.wanted().cloned().collect::<BTreeSet<_>>();
            let (old, new) = (nodes(before), nodes(after));
            let (mut from, mut to) = (old.difference(&new), new.difference(&old));
            loop {
                let (from, to) = (from.next().cloned(), to.next().cloned());
                if from.is_none() && to.is_none() {
                    break;
                }
                let shard = self.groups.by_id(*id).key.name.clone();
                moves.push(ShardMove { shard, from, to });
            }
        }
        let effect = self.effect(&twin, order);
        let losses = self.losses(order, &events);
        Ok(ShardPreview {
            moves,
            effect,
            losses,
        })
    }

    fn effect(&self, twin: &ShardReader<'_>, order: &ShardOrder) -> Option<String> {
        match order {
            ShardOrder::Drain { node } => {
                match twin.iter().filter(|(_, shard)| shard.wants(node)).count() {
                    0 => None,
                    stay => Some(format!(
                        "{stay} replicas stay on {node}: no other node can host them"
                    )),
                }
            }
            ShardOrder::Split { shard } => {
                if (self.iter()).any(|(_, other)| other.merges_into.as_ref() == Some(shard)) {
                    return Some("its merge is called off".to_owned());
                }
                let mut all = twin.iter();
                let (new, found) =
                    all.find(|(_, other)| other.split_from.as_ref() == Some(shard))?;
                Some(format!("{new} gets the slots {}", found.slots))
            }
            ShardOrder::Merge { shard } => {
                let is_splitting = |state: &ShardReader<'_>| {
                    (state.iter()).any(|(_, other)| other.split_from.as_ref() == Some(shard))
                };
                if is_splitting(self) && !is_splitting(twin) {
                    return Some("its split is called off instead".to_owned());
                }
                let mut all = twin.iter();
                let (ends, _) = all.find(|(_, other)| other.merges_into.as_ref() == Some(shard))?;
                Some(format!("{ends} ends once {shard} has its data"))
            }
            ShardOrder::Delete { set } => {
                let count = self.iter().filter(|(_, shard)| shard.set == *set).count();
                Some(format!(
                    "{count} shards end, and their nodes forget the data"
                ))
            }
            _ => None,
        }
    }
}
