//! Generates planners' commands: the real planners' output, fresh or stale, and arbitrary actions.

use quorate_coord::{
    Command, OperationAction, OperationActionKind, OperationCommand, PlanInput, ReplicaStep,
    ShardAction, ShardCommand,
};
use quorate_types::{ClusterTime, OperationNumber, Revision, SessionId, WallTime};

use super::World;
use crate::input::Input;

impl World {
    /// Runs the real planners, and usually applies their plan at once.
    pub(super) fn plan(&mut self, input: &mut Input<'_>) {
        let heard = self
            .state
            .operation_reader()
            .sessions_to_hear()
            .map(|it| (it, ClusterTime(input.number(self.now.0))));
        let heard = heard.collect();
        let wall = WallTime(input.number(self.now.0));
        let commands = self.state.plan(&PlanInput { wall, heard }).commands;
        self.planned.extend(commands.iter().cloned());
        if input.below(4) != 1 {
            for command in commands {
                self.apply_internal(command);
            }
        }
    }

    pub(super) fn planner_command(&self, input: &mut Input<'_>) -> Command {
        match input.below(7) {
            6 => super::audit::command(self.session(input), input),
            5 => super::divergences::command(input),
            4 => Self::overload_command(input),
            0 if !self.planned.is_empty() => input.pick(self.planned.iter().rev().take(4)).clone(),
            1 => Command::Operations(OperationCommand::Planned(input.several(operation_action))),
            _ => Command::Shards(ShardCommand::Planned(
                input.several(|input| self.shard_action(input)),
            )),
        }
    }

    fn shard_action(&self, input: &mut Input<'_>) -> ShardAction {
        let shard = Self::shard(input);
        match input.below(15) {
            12.. => ShardAction::Set {
                shard,
                step: Self::set_step(input),
            },
            0 => ShardAction::Unite { shard },
            1 => ShardAction::CancelMerge { shard },
            2 => ShardAction::ForgetHost {
                node: Self::node(input),
            },
            3 => ShardAction::Placed {
                set: Self::set(input),
                seen: Revision(input.number(self.state.revision().0)),
                at: ClusterTime(input.number(self.now.0)),
            },
            4..=7 => ShardAction::Assign {
                from: match self.state.shard_reader().shard(&shard) {
                    Some(found) if input.below(8) != 1 => found.wanted().cloned().collect(),
                    _ => input.several(Self::node),
                },
                to: input.several(Self::node),
                shard,
            },
            _ => ShardAction::Replica {
                shard,
                node: Self::node(input),
                step: input.pick([
                    ReplicaStep::Load,
                    ReplicaStep::Retire,
                    ReplicaStep::Keep,
                    ReplicaStep::Remove,
                ]),
            },
        }
    }
}

fn operation_action(input: &mut Input<'_>) -> OperationAction {
    use OperationActionKind::{
        Begin, End, Finish, HandOver, Heard, Order, Pause, PauseAfterCanary, PauseStalled,
    };
    let step = input.pick([0, 1, 2, 3, u32::MAX]);
    let session = SessionId(input.below(6));
    OperationAction {
        operation: OperationNumber(input.count().into()),
        undoes: input.below(4) == 1,
        kind: input.pick([
            Begin(step),
            HandOver(step),
            Order(step),
            Finish(step),
            Pause,
            End,
            Heard(session, ClusterTime(u64::from(step) * 10_000)),
            PauseAfterCanary,
            PauseStalled,
        ]),
    }
}
