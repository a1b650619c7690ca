//! What the steps of all operations do to a node, as elections and shards need to know it.

use quorate_types::{GroupName, NodeName, OperationNumber};

use crate::nodes::facts::{NodeFacts, StepClaims, StepFacts};
use crate::operations::budget::may_restart;
use crate::operations::{OperationStore, Step, StepPhase};

impl Step {
    /// Whether its command was ordered, and its node has not been seen back since.
    pub(super) fn keeps_node(&self, passes_health: bool) -> bool {
        let has_failed = self.phase == StepPhase::Failed || self.record.had_failed;
        let has_recovered = has_failed && !self.record.is_in_doubt && passes_health;
        self.record.is_unsettled && !has_recovered
    }
}

impl StepFacts for OperationStore {
    fn claims_on(&self, node: &NodeFacts<'_>) -> StepClaims {
        let mut claims = StepClaims::default();
        let is_here = |(_, step): &(usize, &Step)| step.node.as_ref() == Some(node.name);
        for (_, operation) in self.running() {
            let restarts = |at| may_restart(operation.planned_at(at));
            for (at, step) in operation.steps.under_way().filter(is_here) {
                let may_be_down = matches!(step.phase, StepPhase::Ordered { .. })
                    || step.phase == StepPhase::Returning && node.has_old_session;
                claims.is_restarting |= may_be_down && restarts(at);
            }
            for (at, step) in operation.steps.unsettled().filter(is_here) {
                claims.may_be_restarted |= restarts(at);
                claims.is_taken |= step.keeps_node(node.passes_health);
            }
            for (_, step) in operation.steps.drained().filter(is_here) {
                claims.is_drained = true;
                claims.is_closed |= step.has_closed_node();
            }
        }
        claims.may_be_restarted |= claims.is_restarting;
        claims
    }

    fn is_barred(&self, node: &NodeName, group: &GroupName) -> bool {
        self.barred.get(node) == Some(group)
    }

    fn operation_on(&self, group: &GroupName) -> Option<OperationNumber> {
        self.running()
            .find_map(|(number, operation)| operation.groups.contains(group).then_some(number))
    }
}
