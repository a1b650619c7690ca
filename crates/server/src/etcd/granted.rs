//! Leases that were granted through this server, and that its own state does not show yet.
//!
//! Keep-alives pass through a server that lags, but only for sessions that it can name. Ending the
//! stream for a new lease would put the client's older leases at risk, too.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};

use quorate_types::{Principal, Revision, SessionId, SessionKey};

use crate::lock;

/// Beyond this many, the oldest grants are forgotten.
const GRANTS_MAX: usize = 16_384;

/// Each session and the user that asked for it, in the order of the answers.
#[derive(Default)]
pub(super) struct Granted(Mutex<VecDeque<(SessionKey, Principal)>>);

impl Granted {
    /// The grants, without the oldest ones that are part of the state at `applied`.
    fn after(&self, applied: Revision) -> MutexGuard<'_, VecDeque<(SessionKey, Principal)>> {
        let mut grants = lock(&self.0);
        while grants
            .front()
            .is_some_and(|(session, _)| session.created <= applied)
        {
            grants.pop_front();
        }
        grants
    }

    pub(super) fn note(&self, session: SessionKey, user: Principal, applied: Revision) {
        let mut grants = self.after(applied);
        if grants.len() == GRANTS_MAX {
            grants.pop_front();
        }
        grants.push_back((session, user));
    }

    /// The newest grant of this id after the revision `applied`.
    pub(super) fn find(&self, id: SessionId, applied: Revision) -> Option<(SessionKey, Principal)> {
        let is_wanted = |session: &SessionKey| session.id == id && session.created > applied;
        let grants = self.after(applied);
        grants
            .iter()
            .rfind(|(session, _)| is_wanted(session))
            .cloned()
    }
}
