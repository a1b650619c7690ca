//! Whose nodes a command concerns (docs/reference/access.md#a-teams-nodes).

use crate::command::Command;
use crate::level::Rule;
use crate::operations::command::OperationCommand as Order;
use crate::operations::scope::Scope;
use crate::policy::{Policy, common_prefix};

impl Policy<'_> {
    /// A command about nodes or operations takes the role `operator` for just these prefixes.
    pub(super) fn node_scope(&self, command: &Command) -> Option<Scope> {
        let operations = &self.operations;
        Some(match command {
            _ if !self.now.has(Rule::TeamOperations) => return None,
            Command::AdmitNode { node, .. } => Scope::of(self.nodes.drain_scope(node)),
            Command::StartOperation { plan } => operations.scope_of_plan(plan, None),
            Command::Operations(Order::Start(start) | Order::StartSettling(start, _)) => {
                operations.scope_of_plan(&start.0, start.1.covers.as_deref())
            }
            Command::SteerOperation { operation, .. }
            | Command::Operations(Order::Cancel(operation) | Order::Exclude(operation, _)) => {
                operations.scope_of_operation(*operation)
            }
            Command::Operations(Order::Forget(node)) => Scope::of(self.nodes.command_scope(node)),
            _ => return None,
        })
    }

    /// The prefix for which approvers need their role, if it depends on the state.
    pub(crate) fn approval_scope(&self, command: &Command) -> Option<String> {
        let of_nodes = |scope: Scope| common_prefix(scope.prefixes()).to_owned();
        (self.shard_scope(command)).or_else(|| self.node_scope(command).map(of_nodes))
    }
}
