//! Link promises, which keep a primary writable while agents are down
//! (docs/internals/failover.md#without-agents).
//!
//! A replica's agent promises once in a tenure, on disk, to answer no poll for some time after its
//! database has last received data. So each acknowledgement on the replication link renews the
//! promise, and the primary's fence can count those by itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_types::{DataId, FencingToken, Member, NodeName, ReplicaSet, Time};

use super::Manager;
use super::tenure::{Lead, Tenure, without_drift};
use crate::driver::{Links, Role};
use crate::status::{Promise, Status};

/// The link promises that a primary has heard of.
#[derive(Debug, Default)]
pub(super) struct LinkPromises(BTreeMap<NodeName, Promiser>);

#[derive(Debug)]
struct Promiser {
    data: DataId,
    link_name: String,
    duration: Duration,
}

impl LinkPromises {
    pub(super) fn note(&mut self, token: FencingToken, peer: &Status) {
        let promise = peer.link_promise.filter(|promise| promise.token == token);
        match (promise, peer.data, peer.link_name.clone()) {
            (Some(promise), Some(data), Some(link_name)) => {
                let promiser = Promiser {
                    data,
                    link_name,
                    duration: promise.duration(),
                };
                self.0.insert(peer.node.clone(), promiser);
            }
            (None, ..) => drop(self.0.remove(&peer.node)),
            // A restarted agent has yet to look at its database.
            (Some(_), ..) => {}
        }
    }

    pub(super) fn nodes(&self) -> Vec<NodeName> {
        self.0.keys().cloned().collect()
    }

    /// The links of a set's members, if they are enough to hold up a poll.
    fn links(&self, set: &ReplicaSet) -> Option<Links> {
        let of_member = |member: &Member| {
            let promiser = self.0.get(&member.node);
            promiser.filter(|promiser| promiser.data == member.data)
        };
        let promisers = set.members.iter().filter_map(of_member);
        let duration = promisers.clone().map(|promiser| promiser.duration).min()?;
        let names = BTreeSet::from_iter(promisers.map(|promiser| promiser.link_name.clone()));
        let needed = set.acks.max(1);
        (names.len() >= needed as usize).then(|| Links {
            names: Vec::from_iter(names),
            needed,
            lease: without_drift(duration),
        })
    }
}

impl Manager {
    pub(super) fn asks_for_links(&self) -> bool {
        let seen = self.database.last();
        seen.is_some_and(|seen| seen.link.is_supported)
    }

    /// The links that may extend this primary's deadline.
    pub(super) fn links(&self, lead: &Lead) -> Option<Links> {
        let set = self.session.set().filter(|_| !lead.is_changing())?;
        lead.link_promises().links(set)
    }

    /// Whether this primary's fence has links, and enough of those are up.
    pub(super) fn outlasts_agent(&self, now: Time) -> bool {
        let links = self.tenure.lead().and_then(|lead| self.links(lead));
        let (Some(links), Some(seen)) = (links, self.database.current(now)) else {
            return false;
        };
        let is_up = |name: &&String| seen.link.replicas.contains(name);
        seen.link.extended_until.is_some()
            && links.names.iter().filter(is_up).count() >= links.needed as usize
    }

    /// Gives a link promise to a primary that asks for one, and ends one that is no longer needed.
    pub(super) fn update_link_promise(&mut self, peer: &Status) {
        let serving = peer.serving.as_ref();
        self.stored.link_promise.take_if(|promise| {
            peer.is_demoted && promise.token <= peer.stopped
                || serving.is_some_and(|serving| serving.token > promise.token)
        });
        // Less than a TTL, so that it ends before the session of a primary whose host is lost.
        let duration = self.settings.ttl * 3 / 4;
        if let Some(serving) = serving.filter(|serving| serving.linked.is_some())
            && serving.token == self.stored.fence
        {
            // A restart with another TTL must not shorten what the primary counts on.
            (self.stored.link_promise).get_or_insert(Promise::of(serving.token, duration));
        }
    }

    /// The end of this node's link promise, unless its database receives more. Zero without one.
    pub(super) fn link_promised_until(&self) -> Time {
        let promise = self.stored.link_promise.zip(self.database.changed_at());
        promise.map_or(Time::ZERO, |(promise, changed_at)| {
            changed_at + promise.duration()
        })
    }

    /// Whether a restarted agent leaves its primary to the links. It would have to be elected again
    /// after parking, and that takes the servers.
    pub(super) fn keeps_inherited_primary(&self, now: Time) -> bool {
        matches!(self.tenure, Tenure::Inherited { .. })
            && self.database.may_extend()
            && self.session.is_cut_off(now)
    }

    /// The address of a primary that links keep writable, and until when that may be said.
    pub(super) fn primary_by_links(&self, now: Time) -> Option<(String, Time)> {
        let seen = self.database.current(now)?;
        let (address, until) = match &seen.role {
            Role::Following { address, is_linked } if *is_linked => {
                (address, self.link_promised_until())
            }
            Role::Primary => (&seen.address, seen.link.extended_until?),
            _ => return None,
        };
        (now < until).then(|| (address.clone(), until))
    }
}
