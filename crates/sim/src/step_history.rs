//! What steps have done to nodes, as the log shows it. The checkers of elections excuse a node by
//! this record, and never by the servers' own opinion of the node.

use std::collections::BTreeSet;

use quorate_coord::{Group, Node, State, StepPhase, Tenure};
use quorate_types::{GroupKey, NodeName, Phase, SessionId};

/// The record, up to some entry.
#[derive(Clone, Debug, Default)]
pub struct StepHistory {
    /// Sessions that a node had when a command ended there, until a step finds the node back.
    exposed: BTreeSet<SessionId>,
    /// Nodes that have lost a session while their agent was known, or had none during a command.
    restarted: BTreeSet<NodeName>,
    /// Sessions that did not answer a group's poll by its deadline.
    silent: BTreeSet<(GroupKey, SessionId)>,
    /// Who has ever contended where. A poll may need a node that a step has stopped.
    contended: BTreeSet<(GroupKey, NodeName)>,
}

impl StepHistory {
    /// Adds an entry. Returns the sessions that it shows to be back; pass them to [`Self::forget`]
    /// once the entry is checked, since its elections may have come first.
    pub fn on_committed(&mut self, before: &State, after: &State) -> Vec<SessionId> {
        let mut back = Vec::new();
        for (number, earlier) in before.operations().iter().filter(|(_, it)| !it.is_over) {
            let later = after.operations().iter().find(|(it, _)| *it == number);
            let later = later.into_iter().flat_map(|(_, it)| &it.steps);
            for (was, is) in earlier.steps.iter().zip(later) {
                let node = was.node.as_ref().and_then(|it| after.node(it));
                let Some(session) = node.and_then(|it| it.session) else {
                    if matches!(was.phase, StepPhase::Ordered { .. }) {
                        self.restarted.extend(was.node.clone());
                    }
                    continue;
                };
                match (was.phase, is.phase) {
                    (StepPhase::Returning, StepPhase::Done | StepPhase::Undone) => {
                        back.push(session);
                    }
                    (StepPhase::Ordered { .. }, _) if was.phase != is.phase => {
                        self.exposed.insert(session);
                    }
                    _ => {}
                }
            }
        }
        for (node, _) in after.agents().known() {
            let session = |state: &State| state.node(node)?.session;
            if session(before).is_some() && session(before) != session(after) {
                self.restarted.insert(node.clone());
            }
        }
        for group in before.groups().iter() {
            let poll = group
                .tenure
                .as_deref()
                .filter(|_| group.phase == Phase::Polling);
            let is_overdue =
                |it: &&Tenure| it.deadline.is_some_and(|at| at <= after.cluster_time());
            let asked = poll
                .filter(is_overdue)
                .into_iter()
                .flat_map(|it| it.asked.iter());
            let silent = asked.filter(|(_, answer)| answer.is_none());
            for (session, _) in silent {
                self.silent.insert((group.key.clone(), *session));
            }
        }
        for group in after.groups().iter() {
            let sessions = group.contenders.keys().filter_map(|it| after.session(*it));
            let nodes = sessions.filter_map(|it| it.node.clone());
            self.contended
                .extend(nodes.map(|node| (group.key.clone(), node)));
        }
        back
    }

    /// Ends the excuse of sessions that are back.
    pub fn forget(&mut self, back: &[SessionId]) {
        self.exposed.retain(|it| !back.contains(it));
    }

    /// Whether a step's command may have killed the process that has the node's session.
    pub(crate) fn may_have_killed(&self, node: &Node) -> bool {
        node.session.is_some_and(|it| self.exposed.contains(&it))
    }

    /// Whether a step may refuse to hand over to a node: one may have stopped it, or it has
    /// restarted. How long it must run after that is the fleet's to check.
    pub(crate) fn may_be_down(&self, state: &State, node: &Node) -> bool {
        let mut steps = state.operations().iter().flat_map(|(_, it)| &it.steps);
        self.may_have_killed(node)
            || self.restarted.contains(&node.spec.name)
            || steps.any(|it| {
                it.node.as_ref() == Some(&node.spec.name)
                    && matches!(it.phase, StepPhase::Ordered { .. })
            })
    }

    pub(crate) fn has_silent_contender(&self, group: &Group) -> bool {
        (group.contenders.keys()).any(|it| self.silent.contains(&(group.key.clone(), *it)))
    }

    pub(crate) fn contenders_ever(&self, group: &Group) -> usize {
        let known = self.contended.iter().filter(|(it, _)| *it == group.key);
        known.count().max(group.contenders.len())
    }

    pub(crate) fn has_contended(&self, group: &Group, node: &NodeName) -> bool {
        self.contended.contains(&(group.key.clone(), node.clone()))
    }
}
