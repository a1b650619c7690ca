//! Whether a session shows that its service runs. A killed process's session lasts for its TTL, so
//! a service that crashes after each start has a session most of the time.

use quorate_types::{ClusterTime, NodeName, SessionId};

use crate::context::Context;
use crate::nodes::agents::Doubt;
use crate::operations::{OperationReader, OperationWriter, Step, StepPhase};

/// A service that stops outside a step counts as unavailable for at least this many TTLs.
const STEADY_TTLS: u64 = 3;

impl OperationReader<'_> {
    pub(super) fn awaits_keep_alives(&self, step: &Step) -> bool {
        step.phase == StepPhase::Returning
            && (step.node.as_ref()).is_some_and(|node| self.nodes().is_unheard(node))
    }
}

impl OperationWriter<'_> {
    /// Doubts a node's sessions until one is heard after `since`.
    pub(super) fn doubt_sessions(&mut self, node: &NodeName, since: ClusterTime) {
        // A session that is ending is still filed with its node.
        let old_session =
            (self.sessions.session_of(node)).filter(|id| self.sessions.get(*id).is_some());
        let before = self.operations.agents.doubt_of(node);
        let since = before.map_or(since, |doubt| doubt.since.max(since));
        if self.operations.agents.knows(node) {
            self.agents_mut()
                .set_doubt(node, Doubt { since, old_session });
        }
    }

    /// Call it when a service's session ends. `ttl_ms` is the TTL of that session.
    pub(super) fn note_service_stopped(&mut self, node: &NodeName, ttl_ms: u64) {
        let wait_ms = if self.nodes().facts(node).steps().is_restarting {
            0
        } else {
            STEADY_TTLS * ttl_ms
        };
        self.doubt_sessions(node, self.now.time.plus_ms(wait_ms));
    }

    /// Ends the doubt about a session that was alive at `at`, unless the doubt is newer.
    pub(super) fn note_heard(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        at: ClusterTime,
    ) -> bool {
        let Some(node) = self.sessions.node_name(session).cloned() else {
            return false;
        };
        let doubt = self.operations.agents.doubt_of(&node);
        let is_over = doubt.is_some_and(|doubt| doubt.since <= at);
        if is_over {
            self.agents_mut().end_doubt(&node);
            self.group_writer().reconsider_node(cx, &node);
        }
        is_over
    }
}
