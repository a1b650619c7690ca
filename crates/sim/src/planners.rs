//! A server's planner thread: it may be slow, and in some worlds its plans are wrong.
//!
//! Apply must keep every safety rule whatever is proposed, and servers with different planners must
//! reach the same state. Once faults cease, all servers run the shipping planners.

use std::time::Duration;

use fastrand::Rng;
use quorate_coord::{
    Command, OperationAction, OperationActionKind, OperationCommand, Plan, ReplicaStep,
    ShardAction, ShardCommand, State,
};
use quorate_replica::{Input, PlanRequest};

use crate::machine::Job;
use crate::world::World;

impl World {
    pub(crate) fn start_planning(&mut self, server: usize, request: Box<PlanRequest>) {
        let takes_us = if let Some(most) = self.setup.plan_takes_max
            && !self.is_calm()
            && self.random.u8(..6) == 0
        {
            self.stats.fault("plan delayed");
            let most = u64::try_from(most.as_micros()).expect("short");
            self.random.u64(20_000..most)
        } else {
            self.random.u64(100..5_000)
        };
        self.after(server, Duration::from_micros(takes_us), Job::Plan(request));
    }

    pub(crate) fn finish_planning(&mut self, server: usize, request: &PlanRequest) {
        let mut planned = request.run(quorate_types::WallTime::default());
        // Every third server keeps the shipping planners.
        let is_faulty = self.setup.planners_differ && server % 3 != 2 && !self.is_calm();
        if let Some(plan) = planned.plan.as_mut().filter(|_| is_faulty) {
            match self.random.u8(..64) {
                0 => {
                    self.stats.fault("planner failed");
                    planned = request.failed();
                }
                1..16 if !plan.commands.is_empty() => {
                    self.stats.fault("planned actions dropped and reordered");
                    garble(plan, &mut self.random);
                }
                16..40 => {
                    self.stats.fault("planned actions invented");
                    let state = self.checkers.full.state();
                    plan.commands.extend(invent_moves(state, &mut self.random));
                    plan.commands.extend(invent_steps(state, &mut self.random));
                }
                _ => {}
            }
        }
        self.step(server, Input::Planned(planned));
    }
}

fn garble(plan: &mut Plan, random: &mut Rng) {
    for command in &mut plan.commands {
        match command {
            Command::Shards(ShardCommand::Planned(actions)) => {
                // Without `Placed` the placement stays due, so a later plan makes up for this one.
                actions.retain(|it| !matches!(it, ShardAction::Placed { .. }) && random.bool());
                random.shuffle(actions);
            }
            Command::Operations(OperationCommand::Planned(actions)) => {
                actions.retain(|_| random.bool());
                random.shuffle(actions);
            }
            _ => {}
        }
    }
    random.shuffle(&mut plan.commands);
}

fn invent_moves(state: &State, random: &mut Rng) -> Option<Command> {
    use ReplicaStep::{Keep, Load, Remove, Retire};
    let shards: Vec<_> = state.shard_reader().iter().collect();
    let hosts: Vec<_> = state.shards().hosts().map(|(node, _)| node).collect();
    let actions = (0..4).map(|_| {
        let (name, found) = *random.choice(&shards)?;
        let (shard, node) = (name.clone(), (*random.choice(&hosts)?).clone());
        Some(match random.u8(..12) {
            0 => ShardAction::Unite { shard },
            1 => ShardAction::CancelMerge { shard },
            2 => ShardAction::ForgetHost { node },
            3 | 4 => {
                let from: Vec<_> = found.wanted().cloned().collect();
                let mut to = from.clone();
                random.shuffle(&mut to);
                to.pop();
                to.extend(random.bool().then_some(node));
                ShardAction::Assign { shard, from, to }
            }
            _ => {
                let step = random.choice([Load, Retire, Keep, Remove])?;
                ShardAction::Replica { shard, node, step }
            }
        })
    });
    let actions = actions.collect::<Option<_>>()?;
    Some(Command::Shards(ShardCommand::Planned(actions)))
}

fn invent_steps(state: &State, random: &mut Rng) -> Option<Command> {
    use OperationActionKind::{
        Begin, End, Finish, HandOver, Order, Pause, PauseAfterCanary, PauseStalled,
    };
    let running: Vec<_> = state
        .operations()
        .iter()
        .filter(|(_, it)| !it.is_over)
        .collect();
    let actions = (0..6).map(|_| {
        let (operation, found) = *random.choice(&running)?;
        // Also a step that does not exist.
        let at = random.u32(..=u32::try_from(found.steps.len()).expect("a few"));
        let kinds = [
            Begin(at),
            Begin(at),
            HandOver(at),
            Order(at),
            Finish(at),
            Pause,
            PauseAfterCanary,
            PauseStalled,
            End,
        ];
        Some(OperationAction {
            operation,
            undoes: found.undoes != (random.u8(..8) == 0),
            kind: random.choice(kinds)?,
        })
    });
    let actions = actions.collect::<Option<_>>()?;
    Some(Command::Operations(OperationCommand::Planned(actions)))
}
