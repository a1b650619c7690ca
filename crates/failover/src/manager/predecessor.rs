//! Takes over from an agent that has died, without waiting for its session to expire.
//!
//! The agent's file names that session. A copy of the file names it too, while the original agent
//! may still lead. So the agent first needs evidence that it runs where its predecessor did.

use std::net::IpAddr;

use quorate_types::{SessionKey, Time};
use serde::{Deserialize, Serialize};

use super::Manager;
use super::follow::REJOIN_TIMEOUT;
use crate::stored::LastSession;

/// Where an agent runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// Identifies the lock on the agent's file. It changes with a copy, and with each boot.
    pub lock_id: Option<String>,
    /// The address that the agent announces, if it is one of this host's, and not loopback.
    pub address: Option<IpAddr>,
}

impl Host {
    /// Whether an agent that ran on `earlier` is gone. Two machines cannot use one address.
    fn replaces(&self, earlier: &Self) -> bool {
        self.lock_id.is_some() && self.lock_id == earlier.lock_id
            || self.address.is_some() && self.address == earlier.address
    }
}

impl Manager {
    pub(super) fn on_opened(&mut self, key: SessionKey) {
        self.stored.last_session = self.database_address().map(|database| LastSession {
            key,
            host: self.settings.host.clone(),
            database: database.clone(),
        });
        self.predecessor = None;
    }

    /// The session to close before one is opened. Its tenure takes no writes any more.
    pub(super) fn abandoned_session(&self) -> Option<SessionKey> {
        self.dead_predecessor()
            .filter(|_| !self.parks_for_predecessor())
    }

    /// `None` with the driver `exec`, whose commands may outlast an agent for a moment.
    fn database_address(&self) -> Option<&String> {
        self.server_id().and(Some(&self.database.last()?.address))
    }

    fn dead_predecessor(&self) -> Option<SessionKey> {
        let is_of_database = |last: &&LastSession| Some(&last.database) == self.database_address();
        let last = self.predecessor.as_ref().filter(is_of_database)?;
        self.settings.host.replaces(&last.host).then_some(last.key)
    }

    pub(super) fn parks_for_predecessor(&self) -> bool {
        self.dead_predecessor().is_some() && self.tenure.is_stopping()
    }

    /// Has the replicas wait for the last primary, whose own answer elects it again.
    pub(super) fn expect_rejoin(&mut self, now: Time) {
        if self.parks_for_predecessor() && self.stored.led == self.stored.fence {
            self.rejoins_until = now + REJOIN_TIMEOUT;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_lock_or_the_same_address_shows_that_an_agent_is_gone() {
        let host = |lock_id: Option<&str>, address: Option<u8>| Host {
            lock_id: lock_id.map(String::from),
            address: address.map(|last| IpAddr::from([10, 0, 0, last])),
        };
        for (earlier, own, is_gone) in [
            (host(Some("a"), None), host(Some("a"), None), true),
            (host(Some("a"), Some(1)), host(Some("b"), Some(1)), true),
            (host(Some("a"), Some(1)), host(Some("b"), Some(2)), false),
            (host(Some("a"), Some(1)), host(Some("b"), None), false),
            (host(None, None), host(None, None), false),
        ] {
            assert_eq!(own.replaces(&earlier), is_gone, "{own:?} {earlier:?}");
        }
    }
}
