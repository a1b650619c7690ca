//! Directives that the leader has applied, and this server lacks for too long.
//!
//! Keep-alives still pass through a server whose disk hangs. A node that is elected there would
//! hold its group without ever hearing of it. So it has to move, or to lose its session.

use std::collections::BTreeMap;
use std::sync::Mutex;

use quorate_coord::State;
use quorate_types::{DirectiveSeq, SessionId};

use crate::lock;

/// The sessions that were sent away, each with the directive that it waited for.
#[derive(Default)]
pub(crate) struct OverdueDirectives(Mutex<BTreeMap<SessionId, DirectiveSeq>>);

pub(super) fn lacks(state: &State, session: SessionId, seq: DirectiveSeq) -> bool {
    state
        .session(session)
        .is_some_and(|it| it.directive_seq < seq)
}

impl OverdueDirectives {
    pub(super) fn insert(&self, session: SessionId, seq: DirectiveSeq) {
        lock(&self.0).insert(session, seq);
    }

    /// Whether a session that was sent away would still wait here.
    pub(super) fn blocks(&self, state: &State, session: SessionId) -> bool {
        lock(&self.0)
            .get(&session)
            .is_some_and(|seq| lacks(state, session, *seq))
    }

    pub(crate) fn forget_applied(&self, state: &State) {
        lock(&self.0).retain(|session, seq| lacks(state, *session, *seq));
    }
}
