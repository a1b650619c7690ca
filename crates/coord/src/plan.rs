//! Planners: pure functions from a version of the state to commands (protocol, section 10).
//!
//! The leader calls [`State::plan`] off its step thread, proposes the commands in order, and plans
//! again. Apply never calls a planner, so servers whose planners differ still agree.

use quorate_types::ClusterTime;

use crate::command::Command;
use crate::draft::PlanInput;
use crate::level::Rule;
use crate::operations::command::OperationCommand;
use crate::shards::command::ShardCommand;
use crate::state::State;

/// Most actions in one entry, because clients' writes wait behind it.
const ACTIONS_PER_ENTRY: usize = 32;

/// What the planners want done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// The commands to propose, in order.
    pub commands: Vec<Command>,
    /// How many actions they contain.
    pub actions: usize,
    /// When to plan again, even if nothing changes.
    pub wake_at: Option<ClusterTime>,
}

impl State {
    /// Whether the planners have anything to look at.
    #[must_use]
    pub fn needs_planning(&self) -> bool {
        self.has(Rule::Planners)
            && (self.shards.sets().next().is_some()
                || !self.operations.is_idle()
                || self.nodes().sessions_in_doubt().next().is_some())
    }

    /// Runs the planners, which takes time in proportion to the shards and steps. An empty plan
    /// stays empty until the revision changes or its `wake_at` has come.
    #[must_use]
    pub fn plan(&self, input: &PlanInput) -> Plan {
        if !self.needs_planning() {
            return Plan::default();
        }
        let (operations, shards) = (
            self.operation_reader().plan_operation_actions(input),
            self.shard_reader().plan_shard_actions(),
        );
        let steps = operations.actions.chunks(ACTIONS_PER_ENTRY);
        let steps =
            steps.map(|chunk| Command::Operations(OperationCommand::Planned(chunk.to_vec())));
        let moves = shards.actions.chunks(ACTIONS_PER_ENTRY);
        let moves = moves.map(|chunk| Command::Shards(ShardCommand::Planned(chunk.to_vec())));
        Plan {
            commands: steps.chain(moves).collect(),
            actions: operations.actions.len() + shards.actions.len(),
            wake_at: operations.wake_at.into_iter().chain(shards.wake_at).min(),
        }
    }
}
