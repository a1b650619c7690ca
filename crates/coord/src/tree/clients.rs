//! The sessions of ZooKeeper's clients. Each is one of our sessions without a node; this file has
//! what it needs beyond that.

use std::ops::Bound;
use std::sync::Arc;

use quorate_types::{ClusterTime, SessionId};
use serde::{Deserialize, Serialize};

use crate::event::Event;
use crate::kv::effort::{key_effort, sum_up_to};
use crate::sessions::{Session, SessionStore};
use crate::tree::TreeStore;

/// A hash of a session's random password, so that no log or snapshot lets its reader resume it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PasswordHash(pub [u8; 16]);

/// A client's session.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Client {
    /// Who knows the password may resume the session.
    pub password: PasswordHash,
    /// How often it was resumed. Only the connection that knows this number serves it.
    pub generation: u64,
    /// The address that this connection came from, for people.
    pub address: String,
}

impl TreeStore {
    /// A client's session.
    #[must_use]
    pub fn client(&self, session: SessionId) -> Option<&Client> {
        self.clients.get(&session).map(Arc::as_ref)
    }

    /// The sessions of all clients.
    pub fn sessions(&self) -> impl ExactSizeIterator<Item = SessionId> {
        self.clients.keys().copied()
    }

    /// The clients by session: all, or those after one.
    pub fn clients_after(
        &self,
        session: Option<SessionId>,
    ) -> impl Iterator<Item = (SessionId, &Client)> {
        let from = session.map_or(Bound::Unbounded, Bound::Excluded);
        let found = self.clients.range((from, Bound::Unbounded));
        found.map(|(id, client)| (*id, client.as_ref()))
    }

    /// How many ephemeral znodes a session owns. O(n).
    #[must_use]
    pub fn ephemeral_count_of(&self, session: SessionId) -> usize {
        self.ephemeral_keys(session).count()
    }

    /// Looks up a session for the native API or etcd's, and hides those of ZooKeeper's clients. If
    /// another API ended such a session, its client would still believe that it holds its locks.
    pub(crate) fn lease_or_node_session<'a>(
        &self,
        sessions: &'a SessionStore,
        id: SessionId,
    ) -> Option<&'a Session> {
        sessions.get(id).filter(|_| self.client(id).is_none())
    }

    /// Forgets a client whose session has ended, and deletes its ephemeral znodes.
    pub(crate) fn end_session(
        &mut self,
        session: SessionId,
        now: ClusterTime,
        events: &mut Vec<Event>,
    ) {
        self.clients.remove(&session);
        self.delete_ephemerals(session, now, events);
        events.push(Event::TreeSessionLeft { session });
    }

    /// What the end of a session changes, counted up to `enough`.
    pub(crate) fn session_effort(&self, session: SessionId, enough: usize) -> usize {
        let keys = self.ephemeral_keys(session);
        sum_up_to(keys.map(|key| key_effort(key)), enough)
    }
}
