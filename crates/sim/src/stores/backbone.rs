//! The servers as one log: applies commands, ends sessions, runs the planners.

use std::collections::BTreeMap;

use quorate_coord::{
    Command, Event as Applied, FEATURE_LEVEL_MAX, Outcome, PlanInput, Reply, Restore, SetStep,
    ShardAction, ShardCommand, State,
};
use quorate_types::{
    ClusterTime, DriftBound, Phase, Revision, SessionKey, SetChange, Slots, TenureId,
};

use super::node::Message;
use super::{Event, TTL_MS, World};
use crate::checkers::{Verdict, Violation};
use crate::small_backbone::{TERM, envelope, take_expired};

/// How long a server waits out a lease.
const WAIT_MS: u64 = TTL_MS + TTL_MS / 50;

#[derive(Default)]
pub(super) struct Backbone {
    pub(super) state: State,
    /// When each session's last keep-alive arrived.
    pub(super) heard_ms: BTreeMap<SessionKey, u64>,
    /// When each revocation began.
    revoked_ms: BTreeMap<TenureId, u64>,
    /// The revision of the last plan, and when it wants the next.
    planned: (Revision, Option<ClusterTime>),
    pub(super) snapshot: Option<State>,
    pub(super) is_restored: bool,
    /// How far cluster time is behind, after a restore.
    lag_ms: u64,
}

impl World {
    pub(super) fn found_cluster(&mut self) {
        let level = FEATURE_LEVEL_MAX;
        self.apply(Command::RaiseFeatureLevel { level })
            .expect("the level is known");
        let create = Command::CreateShards {
            set: super::set(),
            count: self.random.u32(1..=3),
            spec: self.draw_spec(),
        };
        self.apply(create).expect("the spec is valid");
    }

    fn cluster_time(&self) -> ClusterTime {
        ClusterTime(self.now_ms - self.backbone.lag_ms)
    }

    /// Commits a command, and sends its directives.
    pub(super) fn apply(&mut self, command: Command) -> Outcome {
        let envelope = envelope(self.now_ms, self.cluster_time(), command);
        let (before, mut events) = (self.backbone.state.clone(), Vec::new());
        let state = &mut self.backbone.state;
        let outcome = state.apply(state.applied().0.next(), TERM, &envelope, &mut events);
        crate::capture::applied(state, &envelope);
        self.trace(|| {
            format!(
                "r{} {:?} -> {outcome:?}",
                self.backbone.state.revision(),
                envelope.command
            )
        });
        self.count_changes(&before);
        for event in events {
            match event {
                Applied::Directive { session, directive } => {
                    self.send_down(session, Message::Directive((&directive).into()));
                }
                Applied::ReplicaDirective {
                    session,
                    seq,
                    directive,
                } => self.send_down(session, Message::Replica(seq, directive.as_ref().clone())),
                Applied::SessionOpened { session, .. } => {
                    self.backbone.heard_ms.insert(session, self.now_ms);
                }
                Applied::Transition {
                    to, cause, tenure, ..
                } => {
                    self.trace(|| {
                        format!(
                            "  {} {to:?} {cause:?} {:?} {:?}",
                            tenure.key.group, tenure.token, tenure.node
                        )
                    });
                    if to == Phase::Revoking {
                        self.backbone.revoked_ms.insert(tenure.key, self.now_ms);
                    }
                }
                _ => {}
            }
        }
        outcome
    }

    fn count_changes(&mut self, before: &State) {
        let state = self.backbone.state.clone();
        for (name, shard) in state.shards() {
            let (Some(old), Some(was), Some(is)) = (
                before.shard(name),
                before.membership(name),
                state.membership(name),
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

    pub(super) fn on_command(&mut self, command: Command, from: Option<(usize, u32)>) -> Verdict {
        let before = self.backbone.state.clone();
        let outcome = self.apply(command);
        if let Some((node, life)) = from {
            let opened = match outcome {
                Ok(Reply::SessionOpened { session, .. }) => Some(session),
                _ => None,
            };
            let delay_ms = self.delay_ms();
            self.after(
                delay_ms,
                Event::Message(node, life, Message::Opened(opened)),
            );
        }
        self.check_new_sets(&before)?;
        self.check_moved_slots(&before)
    }

    /// A set must not come to depend on followers that were dead before it was proposed.
    fn check_new_sets(&self, before: &State) -> Verdict {
        for (name, _) in before.shards() {
            let (Some(was), Some(is)) = (
                before.membership(name),
                self.backbone.state.membership(name),
            ) else {
                continue;
            };
            let Some((SetChange::Members(next), since)) = &was.change else {
                continue;
            };
            let leader = before.route(name).and_then(|it| Some(it.leader?.node));
            let live = self.nodes.iter().filter(|it| {
                next.member_on(&it.name).is_some()
                    && Some(&it.name) != leader.as_ref()
                    && it.heard_ms >= since.0 + self.backbone.lag_ms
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
        let state = &self.backbone.state;
        for (name, old) in before.shards().filter(|(it, _)| before.route(it).is_some()) {
            let last = old.slots.to - 1;
            let mut routes = state.shards().filter_map(|(it, _)| state.route(it));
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

    /// A keep-alive arrives. It is answered on the session's stream.
    pub(super) fn on_keep_alive(&mut self, session: SessionKey, seq: u64) {
        let found = self.backbone.state.session(session.id);
        let message = match found.filter(|it| it.key == session && !it.revoked) {
            Some(found) => {
                self.backbone.heard_ms.insert(session, self.now_ms);
                Message::KeptAlive(seq, found.directive_seq)
            }
            None => Message::Gone,
        };
        self.send_down(session, message);
    }

    pub(super) fn on_backbone_tick(&mut self) {
        let now_ms = self.now_ms;
        let mut commands = take_expired(
            &mut self.backbone.heard_ms,
            &mut self.backbone.revoked_ms,
            |at| at + WAIT_MS <= now_ms,
        );
        let is_due = |at: Option<ClusterTime>| at.is_some_and(|at| at <= self.cluster_time());
        let is_due = is_due(self.backbone.state.next_deadline()) || is_due(self.backbone.planned.1);
        commands.extend(is_due.then_some(Command::Advance));
        for command in commands {
            self.apply(command).expect("the leader's own command");
        }
        if is_due || self.backbone.planned.0 != self.backbone.state.revision() {
            self.plan();
        }
        if self.random.u8(..200) == 0 {
            // As after a restart from a snapshot.
            self.backbone.state.check_invariants();
            let bytes = postcard::to_extend(&self.backbone.state, Vec::new()).expect("plain data");
            self.backbone.state = postcard::from_bytes(&bytes).expect("a stored state loads");
        }
        self.after(20, Event::BackboneTick);
    }

    /// Plans arrive late, and until the calm some are invented.
    fn plan(&mut self) {
        // Real servers discount the late keep-alives of a dead process.
        let lives = |key: &SessionKey| self.nodes.iter().any(|it| it.session() == Some(*key));
        let heard = self.backbone.heard_ms.iter().filter(|(key, _)| lives(key));
        let plan = self.backbone.state.plan(&PlanInput {
            heard: heard.map(|(key, at)| (key.id, ClusterTime(*at))).collect(),
            ..PlanInput::default()
        });
        self.backbone.planned = (self.backbone.state.revision(), plan.wake_at);
        let invented = (!self.is_calm() && self.random.u8(..4) == 0).then(|| self.invent());
        let delay_ms = self.delay_ms();
        for command in plan.commands.into_iter().chain(invented.flatten()) {
            self.after(delay_ms, Event::Command(Box::new(command), None));
        }
    }

    fn invent(&mut self) -> Option<Command> {
        use quorate_coord::ReplicaStep::{Load, Remove, Retire};
        let shards: Vec<_> = self.backbone.state.shards().collect();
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

    /// Replaces the cluster by one that is restored from a snapshot.
    pub(super) fn restore(&mut self, snapshot: State) {
        self.count("restores");
        crate::capture::restored(&snapshot, TTL_MS);
        self.trace(|| format!("RESTORE to r{}", snapshot.revision()));
        self.backbone = Backbone {
            lag_ms: self.now_ms - snapshot.cluster_time().0,
            state: snapshot.restored(&Restore {
                ttl_ms_longest: TTL_MS,
                drift: DriftBound::default(),
            }),
            is_restored: true,
            ..Backbone::default()
        };
        // Entries of the old cluster never reach the new one.
        self.queue
            .retain(|_, event| !matches!(event, Event::Command(_, None)));
    }
}
