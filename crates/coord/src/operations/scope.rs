//! The groups that an operation may affect. They decide who may start, steer and see it
//! (docs/reference/access.md#a-teams-nodes).

use std::collections::BTreeSet;
use std::ops::Bound;

use quorate_types::{
    Action, NodeName, OperationNumber, OperationPlan, Principal, StepCondition, StepPlace,
};
use serde::{Deserialize, Serialize};

use crate::access::Roles;
use crate::operations::{Operation, OperationReader};

/// Prefixes of groups' names.
///
/// # Invariants
/// - There is at least one, and none begins with another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Scope(BTreeSet<String>);

impl Scope {
    pub(crate) fn cluster() -> Self {
        Self([String::new()].into())
    }

    /// Without any prefix, it is the whole cluster.
    pub(crate) fn of<'a>(prefixes: impl IntoIterator<Item = &'a str>) -> Self {
        let mut scope = Self(BTreeSet::new());
        // In this order, a prefix comes before all that begin with it.
        for prefix in BTreeSet::from_iter(prefixes) {
            if !scope.covers(prefix) {
                scope.0.insert(prefix.to_owned());
            }
        }
        match scope.0.is_empty() {
            true => Self::cluster(),
            false => scope,
        }
    }

    pub(crate) fn prefixes(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    fn covers(&self, prefix: &str) -> bool {
        let mut before = (self.0).range::<str, _>((Bound::Unbounded, Bound::Included(prefix)));
        (before.next_back()).is_some_and(|own| prefix.starts_with(own.as_str()))
    }

    /// Whether a caller may do something to all its groups.
    pub(crate) fn allows(&self, roles: Roles<'_>, caller: &Principal, action: Action) -> bool {
        (self.prefixes()).all(|on| roles.allow(caller, action, Some(on)).is_ok())
    }
}

impl OperationReader<'_> {
    /// The groups that a plan names, and those of all nodes on which it may run.
    pub(crate) fn scope_of_plan(&self, plan: &OperationPlan, covers: Option<&str>) -> Scope {
        let mut prefixes = Vec::from_iter(covers);
        let mut nodes = self.possible_leaders(plan);
        for step in plan.steps() {
            match &step.on {
                StepPlace::Node(node) => drop(nodes.insert(node.clone())),
                StepPlace::Leader(group) => prefixes.push(group.as_str()),
            }
            if let StepCondition::Follows(group) = &step.after {
                prefixes.push(group.as_str());
            }
        }
        for node in &nodes {
            prefixes.extend(self.nodes().command_scope(node));
        }
        Scope::of(prefixes)
    }

    /// The whole cluster, unless a team has started the operation.
    pub(crate) fn scope_of_operation(&self, number: OperationNumber) -> Scope {
        let operation = self.operations.by_number.get(&number);
        let scope = operation.and_then(|operation| operation.progress.scope.as_deref());
        scope.cloned().unwrap_or_else(Scope::cluster)
    }

    /// Whether a caller may see an operation.
    #[must_use]
    pub fn is_visible_to(&self, caller: &Principal, number: OperationNumber) -> bool {
        self.scope_of_operation(number)
            .allows(self.roles, caller, Action::View)
    }

    /// Whether an operation may run a command on a node. Since it was started, the node's name may
    /// have passed to another team, or its group to a node that serves one.
    pub(super) fn is_in_scope(&self, operation: &Operation, node: &NodeName) -> bool {
        operation.progress.scope.as_ref().is_none_or(|scope| {
            let mut prefixes = self.nodes().command_scope(node).into_iter();
            prefixes.all(|prefix| scope.covers(prefix))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scope_covers_what_begins_with_one_of_its_prefixes() {
        let scope = Scope::of(["b/1", "a/", "a/1", "b/10"]);
        assert_eq!(Vec::from_iter(scope.prefixes()), ["a/", "b/1"]);
        for (prefix, is_covered) in [("a/2", true), ("b/11", true), ("b/", false), ("", false)] {
            assert_eq!(scope.covers(prefix), is_covered, "{prefix}");
        }
        assert_eq!(Scope::of([]), Scope::of(["a/", ""]));
    }
}
