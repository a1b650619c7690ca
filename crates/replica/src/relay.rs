//! Relaying: a replica that cannot reach another one directly uses those that reach both
//! (docs/internals/consensus.md#who-is-cut-off-from-the-leader-reaches-it-through-others).
//!
//! A replica that loses the leader sends pre-vote requests. A follower that refuses one because it
//! hears the leader relays it to the leader. Each replica on the way learns where the request came
//! from, as a network switch does, and answers take the same way back. Safety does not depend on
//! this: a relayed message is like one that the network delayed, repeated or reordered.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_consensus::{Message, Output as Order, Role};
use quorate_coord::Envelope;
use quorate_types::{ReplicaId, Time};

use crate::output::Output;
use crate::peer::PeerMessage;
use crate::replica::Replica;

/// Which peers are heard directly, and which through others.
#[derive(Debug, Default)]
pub(crate) struct Relay {
    /// When each peer last sent a message directly.
    heard_at: BTreeMap<ReplicaId, Time>,
    /// Peers that are not heard directly, and the peer that relays their messages.
    ways: BTreeMap<ReplicaId, ReplicaId>,
}

impl Relay {
    pub(crate) fn connected(&mut self, peer: ReplicaId) {
        self.ways.remove(&peer);
    }

    /// A message came directly from `from`, so answers need no relay.
    fn heard(&mut self, from: ReplicaId, now: Time) {
        self.heard_at.insert(from, now);
        self.ways.remove(&from);
    }

    /// A message of `origin` came through `from`, so answers go back that way. Returns whether
    /// there was no way before, which counts as a new connection. A changed way does not: with
    /// several relays, messages arrive by each in turn, and greeting every change would never end.
    fn learn(&mut self, origin: ReplicaId, from: ReplicaId, silence: Duration, now: Time) -> bool {
        let is_heard = self
            .heard_at
            .get(&origin)
            .is_some_and(|at| now.since(*at) < silence);
        !is_heard && self.ways.insert(origin, from).is_none()
    }

    #[cfg(test)]
    pub(crate) fn has_no_ways(&self) -> bool {
        self.ways.is_empty()
    }

    /// The next replica on the way to `to`.
    fn next(&self, to: ReplicaId) -> ReplicaId {
        self.ways.get(&to).copied().unwrap_or(to)
    }
}

impl Replica {
    /// Handles a message that arrived from `from`, which sent or relayed it.
    pub(crate) fn on_peer(
        &mut self,
        now: Time,
        from: ReplicaId,
        message: PeerMessage,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let own = self.id();
        let PeerMessage::Relayed {
            origin,
            target,
            hops,
            message,
        } = message
        else {
            self.relay.heard(from, now);
            self.pass_on(from, &message, out);
            self.on_peer_message(now, from, message, orders, out);
            return;
        };
        if target == own && !self.is_genuine(origin, &message) {
            return;
        }
        let configuration = self.consensus.configuration();
        // If a member joined while this replica was away, only its messages tell of it.
        let is_welcome = origin != own && !configuration.was_removed(origin);
        if !is_welcome || !(target == own || configuration.is_member(target)) {
            return;
        }
        // Two or three heartbeats. A peer heard since then is probably still reachable directly.
        let silence = self.consensus.election_timeout() / 2;
        let is_new = origin != from && self.relay.learn(origin, from, silence, now);
        if target != own {
            let next = self.relay.next(target);
            if hops > 0 && next != from {
                let message = PeerMessage::Relayed {
                    origin,
                    target,
                    hops: hops - 1,
                    message,
                };
                out.push(Output::Send { to: next, message });
            }
            return;
        }
        if is_new {
            // As with a new connection, messages that were on their way are lost.
            self.consensus.on_peer_connected(now, origin, orders);
        }
        self.on_peer_message(now, origin, *message, orders, out);
    }

    /// Relays a peer's pre-vote request to the leader if this replica hears the leader. The peer
    /// has probably lost its link to it.
    fn pass_on(&self, from: ReplicaId, message: &PeerMessage, out: &mut Vec<Output>) {
        let PeerMessage::Consensus(asked @ Message::PreVoteRequest { .. }) = message else {
            return;
        };
        let Some(leader) = self.consensus.leader() else {
            return;
        };
        if self.consensus.role() != Role::Follower || leader == from {
            return;
        }
        out.push(Output::Send {
            to: self.relay.next(leader),
            message: PeerMessage::Consensus(asked.clone()).relayed(from, leader),
        });
    }

    /// Redirects this step's messages to peers that are reachable only through others.
    pub(crate) fn take_ways(&self, out: &mut Vec<Output>, since: usize) {
        if self.relay.ways.is_empty() {
            return;
        }
        for output in out.split_off(since) {
            self.take_way(output, out);
        }
    }

    fn take_way(&self, mut output: Output, out: &mut Vec<Output>) {
        let (target, probes) = match &output {
            Output::Send { to, message } | Output::SendAfterPersist { to, message, .. } => {
                (*to, message.probes())
            }
            Output::SendSnapshotChunk { to, .. } | Output::SendUnloaded { to, .. } => (*to, false),
            _ => return out.push(output),
        };
        let Some(next) = self.relay.ways.get(&target).copied() else {
            return out.push(output);
        };
        if probes {
            // Also send these directly, so that both notice when the link works again.
            out.push(output.clone());
        }
        match &mut output {
            // Already relayed.
            Output::Send {
                message: PeerMessage::Relayed { .. },
                ..
            } => {}
            Output::Send { to, message } | Output::SendAfterPersist { to, message, .. } => {
                *message = message.clone().relayed(self.id(), target);
                *to = next;
            }
            Output::SendSnapshotChunk { through, .. } | Output::SendUnloaded { through, .. } => {
                *through = Some(next);
            }
            _ => unreachable!("nothing else has a receiver"),
        }
        out.push(output);
    }
}
