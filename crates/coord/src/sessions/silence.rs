//! Silence marks: they record that a session fell silent and how long it had left, so that this
//! survives a change of leader (protocol, section 2).
//!
//! Marks are invisible to clients: they change no revision and emit no event. Deliberately absent:
//! when to mark, and when a marked session ends. Only a leader decides that (`replica`).

use std::sync::Arc;

use quorate_types::SessionKey;

use crate::reply::{Outcome, done};
use crate::sessions::SessionStore;

impl SessionStore {
    pub(crate) fn mark_silent(&mut self, marks: &[(SessionKey, u64)]) -> Outcome {
        for (key, left_ms) in marks {
            self.set_silent(*key, Some(*left_ms));
        }
        done()
    }

    pub(crate) fn unmark_silent(&mut self, sessions: &[SessionKey]) -> Outcome {
        for key in sessions {
            self.set_silent(*key, None);
        }
        done()
    }

    /// Sets or removes a mark, if the session lives and is not revoked.
    fn set_silent(&mut self, key: SessionKey, left_ms: Option<u64>) {
        let Ok(session) = self.unrevoked(key) else {
            return;
        };
        let silent_ms = left_ms.map(|left_ms| left_ms.min(session.ttl_ms));
        if session.silent_ms != silent_ms {
            Arc::make_mut(&mut self.by_id[&key.id]).silent_ms = silent_ms;
        }
    }

    pub(crate) fn forget_marks(&mut self) {
        let marked = self.iter().filter(|session| session.silent_ms.is_some());
        for key in marked.map(|session| session.key).collect::<Vec<_>>() {
            self.set_silent(key, None);
        }
    }
}
