//! Finds expiries by node and by session. Thousands of sessions can begin or end at once, and a
//! scan for each of them would hold up the keep-alives on the same thread.

use foldhash::HashMap;
use quorate_types::{NodeName, SessionId};

use super::{EVENTS_MAX, Events, Expiry};

/// The serial number of each node's and session's last expiry.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpiryIndex {
    /// The serial number of the oldest expiry that is kept.
    first: usize,
    by_node: HashMap<NodeName, usize>,
    by_session: HashMap<SessionId, usize>,
}

impl Events {
    pub(super) fn push_expiry(&mut self, expiry: Expiry) {
        let index = &mut self.index;
        if self.expiries.len() >= EVENTS_MAX
            && let Some(oldest) = self.expiries.pop_front()
        {
            if index.by_node.get(&oldest.node) == Some(&index.first) {
                index.by_node.remove(&oldest.node);
            }
            if index.by_session.get(&oldest.session) == Some(&index.first) {
                index.by_session.remove(&oldest.session);
            }
            index.first += 1;
        }
        let serial = index.first + self.expiries.len();
        index.by_node.insert(expiry.node.clone(), serial);
        index.by_session.insert(expiry.session, serial);
        self.expiries.push_back(expiry);
    }

    /// Builds the index for events that were read from their file.
    pub(super) fn indexed(mut self) -> Self {
        for expiry in std::mem::take(&mut self.expiries) {
            self.push_expiry(expiry);
        }
        self
    }

    pub(super) fn expiry_of_node(&mut self, node: &NodeName) -> Option<&mut Expiry> {
        let serial = self.index.by_node.get(node)?;
        self.expiries.get_mut(serial - self.index.first)
    }

    pub(super) fn expiry_of_session(&mut self, session: SessionId) -> Option<&mut Expiry> {
        let serial = self.index.by_session.get(&session)?;
        self.expiries.get_mut(serial - self.index.first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_expiry_is_found_until_it_is_dropped() {
        let name = |it: u64| NodeName::new(&format!("n{it}")).unwrap();
        let mut events = Events::default();
        let count = EVENTS_MAX as u64 + 2;
        for session in 0..count {
            events.push_expiry(Expiry {
                at_ms: 0,
                session: SessionId(session),
                node: name(if session == 7 { 0 } else { session }),
                ttl_ms: 0,
                groups: 0,
                was_connected: false,
                was_closed: false,
                back_after_ms: None,
                was_unhealthy: false,
                was_failing: false,
                has_agent: false,
                place: None,
            });
        }
        assert_eq!(events.index.by_session.len(), EVENTS_MAX);
        let saved = serde_json::to_vec(&events).unwrap();
        let loaded = serde_json::from_slice::<Events>(&saved).unwrap().indexed();
        for mut events in [events, loaded] {
            let mut of_node = |it| events.expiry_of_node(&name(it)).map(|it| it.session.0);
            assert_eq!([0, 1, 2].map(&mut of_node), [Some(7), None, Some(2)]);
            assert!(events.expiry_of_session(SessionId(1)).is_none());
            let last = events.expiry_of_session(SessionId(count - 1));
            assert_eq!(last.unwrap().node, name(count - 1));
        }
    }
}
