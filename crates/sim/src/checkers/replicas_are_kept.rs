//! A replica of a shard goes only while as many others as were asked for can lead, and all keys
//! belong to one shard each (docs/guides/shards.md).

use std::collections::BTreeMap;

use quorate_coord::{Command, Replica, ReplicaPhase, Shard, State};
use quorate_replica::AppliedEntry;
use quorate_types::{GroupName, NodeName, SLOTS, Slots};

use super::{Verdict, Violation};

/// What happened to replicas.
#[derive(Debug, Default)]
pub struct Replicas {
    /// How many replicas each shard must keep: as many as it had at rest, up to the number asked for.
    floors: BTreeMap<GroupName, usize>,
    /// Replicas with data that went.
    pub gone: u64,
}

/// The number of replicas that the operator asked for.
pub(super) fn asked(state: &State, shard: &Shard) -> usize {
    let (_, set) = state
        .shards()
        .sets()
        .find(|(name, _)| **name == shard.set)
        .expect("a shard has a set");
    set.spec.replicas as usize
}

/// Whether a shard's node can lead it.
fn can_lead(state: &State, shard: &GroupName, node: &NodeName) -> bool {
    let session = state.node(node).and_then(|node| node.session);
    let group = state.group(shard).expect("a shard is a group");
    let contender = session.and_then(|session| group.contenders.get(&session));
    contender.is_some_and(|contender| !contender.withdrawing)
}

/// Whether a replica has the shard's data, and nobody told it to go.
fn has_data(shard: &Shard, replica: &Replica) -> bool {
    match replica.phase {
        ReplicaPhase::Hosted | ReplicaPhase::Surplus => true,
        // It splits off what its node has.
        ReplicaPhase::Loading { .. } => shard.split_from.is_some(),
        ReplicaPhase::Planned | ReplicaPhase::Leaving => false,
    }
}

/// The nodes with replicas that have the data, but for those that never came back to split it off.
fn kept<'a>(state: &'a State, shard: &'a Shard) -> impl Iterator<Item = &'a NodeName> {
    let is_live = |name: &NodeName| {
        let mut hosts = state.shards().hosts();
        hosts.any(|(found, host)| found == name && host.away_since.is_none())
    };
    let is_kept = move |replica: &&Replica| {
        has_data(shard, replica)
            && (replica.phase == ReplicaPhase::Hosted
                || replica.phase == ReplicaPhase::Surplus
                || is_live(&replica.node))
    };
    shard.replicas.iter().filter(is_kept).map(|it| &it.node)
}

/// A node that stopped contending for a shard against its will, although it keeps its replica. It
/// is not told, so the shard could stay without a leader beside a healthy copy.
fn barred<'a>(
    command: Option<&Command>,
    before: &State,
    state: &'a State,
) -> Option<(&'a GroupName, &'a NodeName)> {
    let shards = state.shard_reader().iter();
    let mut replicas =
        shards.flat_map(|(name, shard)| shard.replicas.iter().map(move |it| (name, &it.node)));
    replicas.find(|(name, node)| {
        state
            .node(node)
            .and_then(|it| it.session)
            .is_some_and(|id| {
                let contender = |state: &State| state.group(name)?.contenders.get(&id).cloned();
                let was_leaving = before.shard_reader().shard(name).is_some_and(|shard| {
                    let mut replicas = shard.replicas.iter();
                    replicas.any(|it| it.node == **node && it.phase == ReplicaPhase::Leaving)
                });
                let withdrew =
                    matches!(command, Some(Command::Withdraw { session, .. }) if session.id == id);
                was_leaving
                    && contender(before).is_some()
                    && contender(state).is_none()
                    && !withdrew
            })
    })
}

impl Replicas {
    fn update_floors(&mut self, state: &State) {
        self.floors
            .retain(|name, _| state.shard_reader().shard(name).is_some());
        for (name, shard) in state.shard_reader().iter() {
            let hosted = shard
                .replicas
                .iter()
                .filter(|it| it.phase == ReplicaPhase::Hosted);
            // A shard that merges moves to the other one's nodes, however few these are.
            let target = shard
                .merges_into
                .as_ref()
                .and_then(|into| state.shard_reader().shard(into));
            let most = target
                .map_or(usize::MAX, |it| it.replicas.len())
                .min(asked(state, shard));
            let floor = self.floors.entry(name.clone()).or_insert(1);
            *floor = hosted.count().max(*floor).min(most);
        }
    }

    /// An entry was committed, after which the state is this.
    ///
    /// # Errors
    /// If a shard lost a replica too early, a replica that stays cannot lead, or slots have no shard
    /// or two.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        command: Option<&Command>,
        before: &State,
        state: &State,
    ) -> Verdict {
        let broken = |what: String| {
            Err(Violation {
                checker: "replicas_are_kept",
                guarantee: "a shard gives up a replica only once others suffice",
                what: format!("after entry {}: {what}", entry.index),
            })
        };
        self.update_floors(state);
        if let Some((shard, node)) = barred(command, before, state) {
            return broken(format!("{node} keeps {shard}, but can never lead it again"));
        }
        if before.shards().changed_at() == state.shards().changed_at() {
            return Ok(());
        }
        let mut slots: Vec<Slots> = state
            .shard_reader()
            .iter()
            .map(|(_, shard)| shard.slots)
            .collect();
        slots.sort_by_key(|slots| slots.from);
        let is_next = |next: u32, slots: &Slots| (slots.from == next).then_some(slots.to);
        let last = slots.iter().try_fold(0, is_next);
        if !slots.is_empty() && last != Some(SLOTS) {
            return broken(format!("the slots are {slots:?}"));
        }
        for (name, old) in before.shard_reader().iter() {
            let Some((_, new)) = state
                .shard_reader()
                .iter()
                .find(|(found, _)| *found == name)
            else {
                continue;
            };
            let is_left = |node: &NodeName| {
                let mut replicas = new.replicas.iter();
                replicas.any(|it| it.node == *node && has_data(new, it))
            };
            let gone = kept(before, old).filter(|node| !is_left(node)).count() as u64;
            let leaders = kept(state, new).filter(|node| can_lead(state, name, node));
            let left = leaders.count();
            if gone > 0 && left < self.floors[name] {
                return broken(format!("{name} has {left} replicas left: {new:?}"));
            }
            self.gone += gone;
        }
        Ok(())
    }
}
