//! What the stores' world does with the servers' commits and answers. It also invents plans, and
//! restores the cluster.

use quorate_coord::{
    Command, Event as Applied, Reply, Restore, SetStep, ShardAction, ShardCommand, State,
};
use quorate_types::{ClusterTime, DriftBound, Phase, SetChange, Slots};

use super::node::Message;
use super::{Backup, Client, Event, TTL_MS, World};
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Committed, Notice};

impl World {
    pub(super) fn found_cluster(&mut self) -> Verdict {
        let create = Command::CreateShards {
            set: super::set(),
            count: self.random.u32(1..=3),
            spec: self.draw_spec(),
        };
        self.cluster.found(Client::Operator, None, [create])
    }

    pub(super) fn on_notice(&mut self, notice: Notice<Client>) -> Verdict {
        match notice {
            Notice::Committed(committed) => return self.on_committed(&committed),
            Notice::LeaderChanged => self.count_interrupted(),
            Notice::Answered {
                client,
                outcome: Ok(Reply::SessionOpened { session, .. }),
            } => match client {
                Client::Agent(index) => self.offer_steps(index, session),
                _ => self.answer_opening(client, Message::Opened(Some(session))),
            },
            Notice::Answered {
                client: client @ Client::Opening(..),
                ..
            } => self.answer_opening(client, Message::Opened(None)),
            Notice::KeptAlive {
                session,
                seq,
                directive_seq,
                ..
            } => self.send_down(session, Message::KeptAlive(seq, directive_seq)),
            Notice::SessionGone { session } => self.send_down(session, Message::Gone),
            _ => {}
        }
        Ok(())
    }

    fn answer_opening(&mut self, client: Client, message: Message) {
        if let Client::Opening(node, life) = client {
            let delay_ms = self.delay_ms();
            self.after(delay_ms, Event::Message(node, life, message));
        }
    }

    /// Sends an entry's directives, and checks its effect.
    fn on_committed(&mut self, committed: &Committed) -> Verdict {
        let Committed { before, after, .. } = committed;
        (self.committed_ms.entry(after.cluster_time())).or_insert(self.now_ms);
        for event in &committed.events {
            match event {
                Applied::Directive { session, directive } => {
                    self.send_down(*session, Message::Directive(directive.into()));
                }
                Applied::ReplicaDirective {
                    session,
                    seq,
                    directive,
                } => self.send_down(*session, Message::Replica(*seq, directive.as_ref().clone())),
                _ => {}
            }
        }
        if let Some(Command::Shards(ShardCommand::AcceptLoss { name, .. })) = committed.accepted() {
            self.on_loss_accepted(name, before)?;
        }
        self.strike_at_change(committed);
        self.count_changes(before);
        self.check_new_sets(before)?;
        self.check_moved_slots(before)
    }

    /// When the cluster time was `time`. It stands still while the servers have no leader.
    fn true_ms_of(&self, time: ClusterTime) -> u64 {
        let mut later = self.committed_ms.range(time..);
        let (reached, at_ms) = later.next().expect("the time is of a committed entry");
        at_ms.saturating_sub(reached.ms_since(time))
    }

    /// Counts what a new leader of the servers takes over.
    fn count_interrupted(&mut self) {
        let state = self.cluster.state().clone();
        if state
            .groups()
            .iter()
            .any(|group| group.phase == Phase::Polling)
        {
            self.count("new leading servers during a poll");
        }
        let mut memberships = state
            .shard_reader()
            .iter()
            .filter_map(|(name, _)| state.shard_reader().membership(name));
        if memberships.any(|membership| membership.change.is_some()) {
            self.count("new leading servers during a change of a replica set");
        }
    }

    fn count_changes(&mut self, before: &State) {
        let state = self.cluster.state().clone();
        for (name, shard) in state.shard_reader().iter() {
            let (Some(old), Some(was), Some(is)) = (
                before.shard_reader().shard(name),
                before.shard_reader().membership(name),
                state.shard_reader().membership(name),
            ) else {
                continue;
            };
            match shard.slots.to.cmp(&old.slots.to) {
                std::cmp::Ordering::Less => self.count("shards split"),
                std::cmp::Ordering::Greater => self.count("shards merged"),
                std::cmp::Ordering::Equal if was.set != is.set => {
                    self.count("replica sets changed");
                }
                std::cmp::Ordering::Equal => {}
            }
        }
    }

    /// A set must not come to depend on followers that were dead before it was proposed.
    fn check_new_sets(&self, before: &State) -> Verdict {
        for (name, _) in before.shard_reader().iter() {
            let (Some(was), Some(is)) = (
                before.shard_reader().membership(name),
                self.cluster.state().shard_reader().membership(name),
            ) else {
                continue;
            };
            let Some((SetChange::Members(next), since)) = &was.change else {
                continue;
            };
            let leader = before
                .shard_reader()
                .route(name)
                .and_then(|it| Some(it.leader?.node));
            let live = self.nodes.iter().filter(|it| {
                next.member_on(&it.name).is_some()
                    && Some(&it.name) != leader.as_ref()
                    && it.heard_ms >= self.true_ms_of(*since)
            });
            let needed = (next.acks as usize).min(next.members.len() - 1);
            if is.set == *next && was.set != *next && live.count() < needed {
                return Err(Violation {
                    checker: "new_sets_can_serve",
                    guarantee: "13: a change of the replica set does not stop a shard",
                    what: format!("{name} went from {:?} to {next:?}", was.set),
                });
            }
        }
        Ok(())
    }

    /// Looks on the disks of each shard that has given slots away, for their keys in the new shard.
    fn check_moved_slots(&self, before: &State) -> Verdict {
        let state = self.cluster.state();
        for (name, old) in before
            .shard_reader()
            .iter()
            .filter(|(it, _)| before.shard_reader().route(it).is_some())
        {
            let last = old.slots.to - 1;
            let mut routes = state
                .shard_reader()
                .iter()
                .filter_map(|(it, _)| state.shard_reader().route(it));
            let heir = routes.find(|it| it.slots.contains(last) && it.shard != *name);
            let Some(heir) = heir else {
                continue;
            };
            let slots = Slots {
                from: old.slots.from.max(heir.slots.from),
                to: old.slots.to,
            };
            for node in (self.nodes.iter()).filter(|it| old.wanted().any(|at| *at == it.name)) {
                let logs = node.disk.iter().filter(|(key, _)| key.name == heir.shard);
                let writes = logs.flat_map(|(_, log)| log.writes()).collect();
                self.checker.on_slots_moved(&node.name, slots, &writes)?;
            }
        }
        Ok(())
    }

    /// Until the calm, some changes of the state are followed by an invented plan.
    pub(super) fn on_planner_tick(&mut self) {
        if self.is_calm() {
            return;
        }
        self.after(20, Event::PlannerTick);
        let revision = self.cluster.state().revision();
        if std::mem::replace(&mut self.planned, revision) != revision
            && self.random.u8(..4) == 0
            && let Some(command) = self.invent()
        {
            let delay_ms = self.delay_ms();
            self.after(delay_ms, Event::Command(Client::Stray, Box::new(command)));
        }
    }

    fn invent(&mut self) -> Option<Command> {
        use quorate_coord::ReplicaStep::{Load, Remove, Retire};
        let shards: Vec<_> = self.cluster.state().shard_reader().iter().collect();
        let (name, found) = *self.random.choice(&shards)?;
        let (shard, other) = (name.clone(), self.random.choice(&shards)?.0.clone());
        let node = self.random.choice(&self.nodes)?.name.clone();
        let action = match self.random.u8(..10) {
            0 => {
                let from: Vec<_> = found.wanted().cloned().collect();
                let mut to = from.clone();
                self.random.shuffle(&mut to);
                to.pop();
                to.push(node);
                ShardAction::Assign { shard, from, to }
            }
            1 | 2 => {
                let step = self.random.choice([Load, Retire, Remove])?;
                ShardAction::Replica { shard, node, step }
            }
            choice => {
                let step = match choice {
                    3 => SetStep::Add(node),
                    4 | 5 => SetStep::Remove(node),
                    6 => SetStep::HandOver(node),
                    7 => SetStep::Give(other),
                    8 => SetStep::Acks,
                    _ => SetStep::Cancel,
                };
                ShardAction::Set { shard, step }
            }
        };
        Some(Command::Shards(ShardCommand::Planned(vec![action])))
    }

    /// Takes a snapshot, or replaces the cluster by one that is restored from it.
    pub(super) fn back_up_or_restore(&mut self) {
        let Backup::Taken(snapshot) = std::mem::replace(&mut self.backup, Backup::Restored) else {
            self.backup = Backup::Taken(Box::new(self.cluster.state().clone()));
            return;
        };
        self.count("restores");
        crate::capture::restored(&snapshot, TTL_MS);
        self.trace(|| format!("RESTORE to r{}", snapshot.revision()));
        self.committed_ms = [(snapshot.cluster_time(), self.now_ms)].into();
        self.cluster.restore(snapshot.restored(&Restore {
            ttl_ms_longest: TTL_MS,
            drift: DriftBound::default(),
        }));
        // Entries of the old cluster never reach the new one.
        self.queue.retain(|_, event| match event {
            Event::Command(client, _) => matches!(client, Client::Opening(..)),
            _ => true,
        });
    }
}
