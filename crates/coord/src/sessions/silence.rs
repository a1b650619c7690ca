//! Silence marks: they record that a session fell silent and how long it had left, so that this
//! survives a change of leader (protocol, section 2).
//!
//! Marks are invisible to clients: they change no revision and emit no event. Deliberately absent:
//! when to mark, and when a marked session ends. Only a leader decides that (`replica`).

use std::sync::Arc;

use quorate_types::{SessionKey, Term};

use crate::reply::{Outcome, Rejection, done};
use crate::sessions::SessionStore;

impl SessionStore {
    pub(crate) fn mark_silent(
        &mut self,
        entry: Term,
        stamp: Term,
        marks: &[(SessionKey, u64)],
    ) -> Outcome {
        // The leader that heard nothing may have been deposed, and its successor may have answered
        // keep-alives since.
        if entry != stamp {
            return Err(Rejection::StaleTerm);
        }
        for (key, left_ms) in marks {
            self.set_silent(*key, Some(*left_ms));
        }
        done()
    }

    pub(crate) fn unmark_silent(
        &mut self,
        entry: Term,
        stamp: Term,
        sessions: &[SessionKey],
    ) -> Outcome {
        if entry != stamp {
            return Err(Rejection::StaleTerm);
        }
        for key in sessions {
            self.set_silent(*key, None);
        }
        done()
    }

    /// Sets or removes a mark, if the session lives and is not revoked.
    fn set_silent(&mut self, key: SessionKey, left_ms: Option<u64>) {
        if self.unrevoked(key).is_err() {
            return;
        }
        let session = self
            .by_id
            .get_mut(&key.id)
            .expect("the session was found live just above");
        let silent_ms = left_ms.map(|left_ms| left_ms.min(session.ttl_ms));
        if session.silent_ms != silent_ms {
            Arc::make_mut(session).silent_ms = silent_ms;
        }
    }

    pub(crate) fn forget_marks(&mut self) {
        let marked: Vec<SessionKey> = self
            .iter()
            .filter(|session| session.silent_ms.is_some())
            .map(|session| session.key)
            .collect();
        for key in marked {
            self.set_silent(key, None);
        }
    }
}
