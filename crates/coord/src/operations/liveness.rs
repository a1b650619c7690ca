//! Whether a session shows that its service runs. A killed process's session lasts for its TTL, so
//! a service that crashes after each start has a session most of the time.

use std::sync::Arc;

use quorate_types::{ClusterTime, NodeName, SessionId};
use serde::{Deserialize, Serialize};

use super::{Step, StepPhase};
use crate::context::Context;
use crate::state::State;

/// A service that stops outside a step counts as unavailable for at least this many TTLs.
const STEADY_TTLS: u64 = 3;

/// A service has stopped, or a step may have stopped it. Keep-alives end the doubt.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Doubt {
    /// Earlier keep-alives do not count.
    since: ClusterTime,
    /// The session that it had when a step was reported.
    old_session: Option<SessionId>,
}

impl State {
    fn doubt_of(&self, node: &NodeName) -> Option<Doubt> {
        self.operations.doubts.get(node).copied()
    }

    /// Doubts a node's sessions until one is heard after `since`.
    pub(super) fn doubt_sessions(&mut self, node: &NodeName, since: ClusterTime) {
        // A session that is ending is still filed with its node.
        let old_session = (self.session_of(node)).filter(|it| self.session(*it).is_some());
        let since = self.doubt_of(node).map_or(since, |it| it.since.max(since));
        if self.knows_agent(node) {
            let doubts = &mut Arc::make_mut(&mut self.operations).doubts;
            doubts.insert(node.clone(), Doubt { since, old_session });
        }
    }

    /// Call it when a service's session ends. `ttl_ms` is the TTL of that session.
    pub(super) fn note_service_stopped(&mut self, node: &NodeName, ttl_ms: u64) {
        let wait_ms = match self.is_restarting(node) {
            true => 0,
            false => STEADY_TTLS * ttl_ms,
        };
        self.doubt_sessions(node, self.cluster_time.plus_ms(wait_ms));
    }

    /// Whether a node has the session that it had when a step was reported, not heard since. The
    /// step's command may have killed that process.
    pub(super) fn has_old_session(&self, node: &NodeName) -> bool {
        let old = self.doubt_of(node).and_then(|it| it.old_session);
        old.is_some() && old == self.session_of(node)
    }

    /// A node's session if it needs keep-alives to count, and after which time.
    pub(super) fn unheard_session(&self, node: &NodeName) -> Option<(SessionId, ClusterTime)> {
        Some((self.session_of(node)?, self.doubt_of(node)?.since))
    }

    /// Whether a node's service has a session that counts only after more keep-alives.
    #[must_use]
    pub fn is_unheard(&self, node: &NodeName) -> bool {
        self.unheard_session(node).is_some()
    }

    pub(super) fn unheard_sessions(&self) -> impl Iterator<Item = (SessionId, ClusterTime)> {
        (self.operations.doubts.keys()).filter_map(|node| self.unheard_session(node))
    }

    /// The sessions whose keep-alives the planner needs to know of: [`crate::PlanInput::heard`].
    pub fn sessions_in_doubt(&self) -> impl Iterator<Item = SessionId> {
        self.unheard_sessions().map(|(session, _)| session)
    }

    pub(super) fn awaits_keep_alives(&self, step: &Step) -> bool {
        step.phase == StepPhase::Returning
            && (step.node.as_ref()).is_some_and(|it| self.unheard_session(it).is_some())
    }

    /// Ends the doubt about a session that was alive at `at`, unless the doubt is newer.
    pub(super) fn note_heard(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionId,
        at: ClusterTime,
    ) -> bool {
        let Some(node) = self.session(session).and_then(|it| it.node.clone()) else {
            return false;
        };
        let is_over = self.doubt_of(&node).is_some_and(|it| it.since <= at);
        if is_over {
            Arc::make_mut(&mut self.operations).doubts.remove(&node);
            self.reconsider_node(cx, &node);
        }
        is_over
    }
}
