//! Takes over from an agent that has crashed, without waiting for its session to expire.
//!
//! The lock on the state file shows that the last agent has ended, unless the file was copied. A
//! copy shows by another boot or another process of the database.

use quorate_types::{SessionKey, Time};

use super::Manager;
use super::follow::REJOIN_TIMEOUT;
use crate::stored::LastSession;

impl Manager {
    /// The servers have opened a session.
    pub fn on_opened(&mut self, key: SessionKey) {
        let known = self.settings.boot_id.clone().zip(self.server_id().cloned());
        self.stored.session = known.map(|(boot_id, run)| LastSession { key, boot_id, run });
        self.predecessor = None;
    }

    /// The session to close before one is opened. Its tenure takes no writes any more.
    #[must_use]
    pub fn abandoned_session(&self) -> Option<SessionKey> {
        self.same_predecessor()
            .filter(|_| !self.parks_for_predecessor())
    }

    fn same_predecessor(&self) -> Option<SessionKey> {
        let last = self.predecessor.as_ref()?;
        (Some(&last.run) == self.server_id()).then_some(last.key)
    }

    pub(super) fn parks_for_predecessor(&self) -> bool {
        self.same_predecessor().is_some() && self.tenure.is_stopping()
    }

    /// Has the replicas wait for the last primary, whose own answer elects it again.
    pub(super) fn expect_rejoin(&mut self, now: Time) {
        if self.parks_for_predecessor() && self.stored.led == self.stored.fence {
            self.rejoins_until = now + REJOIN_TIMEOUT;
        }
    }
}
