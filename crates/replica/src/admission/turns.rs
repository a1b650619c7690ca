//! Whose turn it is, by self-clocked fair queuing.
//!
//! A party's tag is the charge of its next request on top of its last served one's tag, and the
//! lowest tag goes first. So a quiet party passes a flood, and refused requests cost nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::Ticket;

/// A party's next request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Head {
    pub(super) ticket: Ticket,
    pub(super) charge: u64,
}

/// # Invariants
/// - `order` has each party's tag and head.
#[derive(Debug)]
pub(super) struct Turns<K> {
    /// The highest tag that was served.
    served: u64,
    parties: BTreeMap<K, (u64, Head)>,
    order: BTreeSet<(u64, Head)>,
}

impl<K> Default for Turns<K> {
    fn default() -> Self {
        Self {
            served: 0,
            parties: BTreeMap::new(),
            order: BTreeSet::new(),
        }
    }
}

impl<K: Ord> Turns<K> {
    pub(super) fn first(&self) -> Option<Head> {
        self.order.first().map(|(_, head)| *head)
    }

    /// Replaces a party's head. It is charged for the old one only if that `was_served`.
    pub(super) fn set(&mut self, party: K, next: Option<Head>, was_served: bool) {
        let mut start = self.served;
        if let Some((tag, head)) = self.parties.remove(&party) {
            self.order.remove(&(tag, head));
            start = if was_served { tag } else { tag - head.charge };
            self.served = self.served.max(start);
        }
        if let Some(head) = next {
            self.order.insert((start + head.charge, head));
            self.parties.insert(party, (start + head.charge, head));
        }
    }
}
