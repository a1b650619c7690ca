//! Faults and orders, and after them the wait until all shards are whole.

use quorate_coord::{Command, ShardCommand, State};
use quorate_types::{
    ElectionPolicy, GroupName, GroupSpec, NodeAdmission, OverduePolicy, ShardKey, ShardOrder,
    ShardSpec, TransferMode,
};

use super::log::Log;
use super::node::Faults;
use super::{Backup, CALM_MS, Client, Event, FAULTY_MS, TTL_MS, World, set};
use crate::checkers::{Verdict, Violation};
use crate::cluster::Committed;

/// How long an operator waits for missing nodes before accepting a loss.
const ACCEPT_AFTER_MS: u64 = 5_000;

impl World {
    pub(super) fn draw_spec(&mut self) -> ShardSpec {
        let random = &mut self.random;
        // A step that wipes a disk needs a second copy of each write.
        let spare = u32::from(self.operates);
        let replicas = random.choice([1, 2, 3, 3, 3, 3, 4, 4]).expect("not empty");
        let replicas = replicas.max(1 + spare);
        let answers_min = random.bool().then(|| random.u32(1..=replicas - spare));
        ShardSpec {
            replicas,
            spread: random.bool().then(|| "zone".to_owned()),
            loads_max: random.u32(1..4),
            away_max_ms: random.u64(300..4_000),
            group: GroupSpec {
                policy: match random.bool() {
                    true => ElectionPolicy::Priority,
                    false => ElectionPolicy::Freshest { answers_min },
                },
                readiness: random.u8(..4) == 0,
                prepare_deadline_ms: 1_000,
                handover_deadline_ms: 1_000,
                handover_overdue: match random.bool() {
                    true => OverduePolicy::Abort,
                    false => OverduePolicy::Revoke,
                },
                minimum_tenure_ms: random.u64(..1_000),
                cooldown_ms: 200,
                cooldown_max_ms: 1_000,
                ..GroupSpec::default()
            },
        }
    }

    pub(super) fn on_operator_tick(&mut self) {
        let next_ms = self.random.u64(50..600);
        self.after(next_ms, Event::OperatorTick);
        if self.random.u8(..5) < 2 {
            self.strike();
        } else if let Some(order) = self.draw_order() {
            // Many do not fit.
            self.cluster.propose(Client::Operator, order);
        }
    }

    fn strike(&mut self) {
        let index = self.random.usize(..self.nodes.len());
        let until_ms = self.now_ms + self.random.u64(..4 * TTL_MS);
        let choice = self.random.u8(..14);
        self.trace(|| format!("FAULT {choice} of n{index} until {until_ms}"));
        let may_restore = self.restores && !self.is_restored();
        let node = &mut self.nodes[index];
        match choice {
            0 | 1 => {
                node.kill();
                node.faults.down_ms = until_ms;
            }
            2 if self.wipes => {
                node.kill();
                let logs = std::mem::take(&mut node.disk);
                self.checker
                    .on_wiped(logs.values().flat_map(Log::writes).collect());
                self.count("disks wiped");
            }
            3 | 4 => node.faults.frozen_ms = node.faults.frozen_ms.max(until_ms),
            5 | 6 => {
                node.faults.cut_ms = until_ms;
                node.break_stream();
            }
            7 => node.break_stream(),
            8 | 9 if may_restore => self.back_up_or_restore(),
            12 => {
                let current = node.name.clone();
                for other in self.nodes.iter_mut().filter(|other| other.name != current) {
                    other.faults.lags_ms = until_ms;
                }
            }
            // Long enough for a leader to be replaced.
            13 => node.faults.isolated_ms = until_ms + 8 * TTL_MS,
            _ => node.faults.isolated_ms = until_ms,
        }
    }

    /// Strikes where a change of a shard is most fragile. Random faults seldom hit these moments.
    pub(super) fn strike_at_change(&mut self, committed: &Committed) {
        if self.is_calm() {
            return;
        }
        let (before, after) = (
            committed.before.shard_reader(),
            committed.after.shard_reader(),
        );
        let mut leaders = Vec::new();
        for (name, _) in after.iter() {
            let sets = before.membership(name).zip(after.membership(name));
            if sets.is_some_and(|(was, is)| was.set != is.set) {
                leaders.extend(after.route(name).and_then(|route| Some(route.leader?.node)));
            }
        }
        // The new set may lack writes that only the old one has.
        let has_lag = self
            .nodes
            .iter()
            .any(|node| node.faults.lags_ms > self.now_ms);
        for node in &mut self.nodes {
            if has_lag && leaders.contains(&node.name) {
                node.kill();
                node.faults.down_ms = self.now_ms + 4 * TTL_MS;
            }
        }
        // A restored cluster must notice a merge, even if nothing else has changed.
        if self.restores && !self.is_restored() {
            if let Some(Command::SteerShards {
                order: ShardOrder::Merge { .. },
            }) = committed.accepted()
            {
                self.backup = Backup::Taken(Box::new(committed.before.clone()));
            }
            if after.iter().count() < before.iter().count() {
                let delay_ms = self.random.u64(..2 * TTL_MS);
                self.after(delay_ms, Event::Restore);
            }
        }
    }

    fn draw_order(&mut self) -> Option<Command> {
        let (spec, is_restored) = (self.draw_spec(), self.is_restored());
        let (random, state) = (&mut self.random, self.cluster.state());
        let shards: Vec<_> = state.shard_reader().iter().collect();
        let (name, found) = *random.choice(&shards)?;
        let (shard, node) = (name.clone(), random.choice(&self.nodes)?.name.clone());
        let order = match random.u8(..20) {
            0..3 if shards.len() < 5 => ShardOrder::Split { shard },
            0..6 => ShardOrder::Merge { shard },
            6..9 => {
                let from = random.choice(&found.replicas)?.node.clone();
                ShardOrder::Move {
                    shard,
                    from,
                    to: node,
                }
            }
            9 => ShardOrder::Drain { node },
            10 | 11 => ShardOrder::Fill { node },
            12 => ShardOrder::Change { set: set(), spec },
            13 if !is_restored => ShardOrder::Rebalance { set: set() },
            13..17 => {
                use NodeAdmission::{Cordoned, Draining, Open};
                let admission = random.choice([Open, Open, Open, Open, Cordoned, Draining])?;
                return Some(Command::AdmitNode { node, admission });
            }
            17 => {
                return Some(Command::RevokeSession {
                    session: state.node(&node)?.session?,
                });
            }
            _ => {
                let mode = random.choice([TransferMode::Force, TransferMode::Handover])?;
                let to = random.bool().then_some(node);
                return Some(Command::Transfer {
                    group: shard,
                    to,
                    mode,
                });
            }
        };
        Some(Command::SteerShards { order })
    }

    /// Returns whether all shards are whole.
    pub(super) fn on_calm_tick(&mut self) -> Result<bool, Violation> {
        self.after(500, Event::OperatorTick);
        for index in 0..self.nodes.len() {
            // A frozen node's messages are in line for the end of its pause.
            let frozen_ms = self.nodes[index].faults.frozen_ms;
            self.nodes[index].faults = Faults {
                frozen_ms,
                ..Faults::default()
            };
            let (node, state) = (self.nodes[index].name.clone(), self.cluster.state().clone());
            let is_drained = state
                .shards()
                .hosts()
                .any(|(name, it)| *name == node && it.is_drained);
            // Later drains are those of steps.
            if self.now_ms < FAULTY_MS + ACCEPT_AFTER_MS
                && (state.node(&node)).is_some_and(|it| it.admission != NodeAdmission::Open)
            {
                let (node, admission) = (node.clone(), NodeAdmission::Open);
                self.order(Command::AdmitNode { node, admission });
            }
            if is_drained {
                let order = ShardOrder::Fill { node };
                self.order(Command::SteerShards { order });
            }
        }
        if self.now_ms < FAULTY_MS + ACCEPT_AFTER_MS {
            return Ok(false);
        }
        self.accept_losses();
        match self.find_unfinished() {
            None => self.are_operations_over(),
            Some(_) if self.now_ms < FAULTY_MS + CALM_MS => Ok(false),
            Some(what) => Err(Violation {
                checker: "shards_become_whole",
                guarantee: "13: once faults cease, each shard is led, and complete on as many disks as asked for",
                what,
            }),
        }
    }

    /// Only wiped disks and restores excuse a group that stays blocked.
    fn accept_losses(&mut self) {
        let is_restored = self.is_restored();
        if !is_restored && !self.counts.contains_key("disks wiped") {
            return;
        }
        let state = self.cluster.state().clone();
        for blocked in state
            .group_reader()
            .blocked_groups(&set())
            .expect("the set exists")
        {
            let tenure = state
                .group(&blocked.group)
                .and_then(|group| group.tenure.as_ref());
            let all_answered =
                tenure.is_some_and(|tenure| tenure.asked.values().all(Option::is_some));
            if all_answered && blocked.survivor.is_some() {
                let (name, seen) = (blocked.group, state.revision());
                let accept = Command::Shards(ShardCommand::AcceptLoss { name, seen });
                self.cluster.propose(Client::Operator, accept);
            }
        }
        let is_led = |(name, _)| state.group(name).is_some_and(|it| it.phase.is_believed());
        if is_restored
            && state.shard_reader().iter().all(is_led)
            && !self.counts.contains_key("restores ended")
        {
            self.count("restores ended");
            let order = ShardOrder::Rebalance { set: set() };
            self.order(Command::SteerShards { order });
        }
    }

    /// Tells the checker which writes the survivor has. `before` is the state in which the shard
    /// was blocked.
    pub(super) fn on_loss_accepted(&mut self, shard: &GroupName, before: &State) -> Verdict {
        self.count("losses accepted");
        let blocked = before
            .group_reader()
            .blocked_groups(&set())
            .expect("the set exists");
        let blocked = blocked.into_iter().find(|blocked| blocked.group == *shard);
        let (survivor, _) = blocked
            .and_then(|blocked| blocked.survivor)
            .expect("it had a survivor");
        let slots = self
            .cluster
            .state()
            .shard_reader()
            .shard(shard)
            .expect("it was blocked")
            .slots;
        let key = self.key_of(shard);
        let node = self.nodes.iter().find(|node| node.name == survivor);
        let kept = node.and_then(|node| node.disk.get(&key)).map(Log::writes);
        let is_restored = self.is_restored();
        self.checker
            .on_loss_accepted(slots, &kept.unwrap_or_default(), is_restored)
    }

    /// Gives an order that must be accepted.
    pub(super) fn order(&mut self, command: Command) {
        self.cluster.propose_valid(Client::Operator, command);
    }

    pub(super) fn key_of(&self, shard: &GroupName) -> ShardKey {
        let membership = self.cluster.state().shard_reader().membership(shard);
        ShardKey {
            name: shard.clone(),
            id: membership.expect("the set has replica sets").id,
        }
    }

    fn find_unfinished(&self) -> Option<String> {
        let state = self.cluster.state();
        let (_, found) = state.shards().sets().next()?;
        state.shard_reader().iter().find_map(|(name, shard)| {
            let key = self.key_of(name);
            let logs: Vec<_> = self
                .nodes
                .iter()
                .filter_map(|it| it.disk.get(&key))
                .collect();
            let is_whole = !shard.is_moving()
                && state.group(name)?.phase.is_believed()
                && logs.len() == found.spec.replicas as usize
                && logs
                    .iter()
                    .all(|log| self.checker.is_complete(shard.slots, &log.writes()));
            let group = state.group(name)?;
            (!is_whole).then(|| {
                format!(
                    "{name} is on {} disks, {:?}, waits for {:?}, {:?}: {shard:?}, {:?}, {:?}",
                    logs.len(),
                    group.phase,
                    state.shard_reader().shard_waits_for(name, shard),
                    state.group_reader().poll_block(group),
                    state.shard_reader().membership(name),
                    found.spec
                )
            })
        })
    }
}
