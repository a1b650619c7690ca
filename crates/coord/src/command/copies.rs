//! Estimates what a small command makes of one spec or label, by copying it for each shard or step.
//!
//! Not part of the replicated state: only admission asks for it.

use quorate_types::{OperationPlan, ShardOrder, heap_bytes};

use crate::access::approvals::Decision;
use crate::command::Command;
use crate::operations::command::OperationCommand;
use crate::shards::SHARDS_MAX;
use crate::state::State;

impl State {
    /// About the bytes of the copies that applying a command makes.
    #[must_use]
    pub fn copied_bytes(&self, command: &Command) -> usize {
        match command {
            Command::CreateShards { count, spec, .. } if *count <= SHARDS_MAX => {
                *count as usize * heap_bytes(&spec.group)
            }
            // All are checked before the first is stored.
            Command::SteerShards {
                order: ShardOrder::Change { set, spec },
            } => 2 * self.shard_updates_bytes(set, &spec.group),
            Command::StartOperation { plan } => self.step_labels_bytes(plan),
            Command::Operations(OperationCommand::Start(start)) => self.step_labels_bytes(&start.0),
            Command::Decide { change, decision } if *decision != Decision::Reject => self
                .asked_command(*change)
                .map_or(0, |command| self.copied_bytes(command)),
            _ => 0,
        }
    }

    /// Each step keeps its agent's value of the label that limits the operation.
    fn step_labels_bytes(&self, plan: &OperationPlan) -> usize {
        let Some((label, _)) = &plan.limits.per_label else {
            return 0;
        };
        let values = self.agents().filter_map(|(_, it)| it.labels.get(label));
        plan.steps().count() * values.map(String::len).max().unwrap_or(0)
    }
}
