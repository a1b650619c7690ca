//! The transport between servers: three connections to each peer, one for each lane, so that
//! appends and snapshots never delay heartbeats.
//!
//! Messages flow only from the dialler to the acceptor, so a lost connection affects one direction
//! of one lane. Only answers to liveness questions come back. Messages are never retried: the
//! protocol repeats what was dropped.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, RwLock};
use std::time::Instant;

use quorate_consensus::Message;
use quorate_replica::{Lane, PeerMessage};
use quorate_types::ReplicaId;

mod dial;
mod frame;
mod handshake;
mod last_refusal;
mod levels;
mod link;
mod listen;
mod lost_disks;
mod path;
mod probation;
mod pulse;
pub(crate) mod roster;
mod stream;
pub(crate) mod tls_rollout;
mod trouble;

pub(crate) use dial::{Dialler, dial_forever};
pub(crate) use handshake::{Introduction, Process};
pub(crate) use levels::Levels;
pub(crate) use link::Link;
pub(crate) use listen::{PeerListener, accept_forever, configure, limit_segments};
pub(crate) use lost_disks::{LostDisks, SURVIVOR};
pub(crate) use probation::Probation;

use path::Path;

use crate::admission::memory::Memory;
use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::recent::Summary;

/// All lanes, in the order of their numbers on the wire.
pub(crate) const LANES: [Lane; 3] = [Lane::Vital, Lane::Log, Lane::Bulk];

/// The lane's name in logs and metrics.
pub(crate) fn lane_name(lane: Lane) -> &'static str {
    match lane {
        Lane::Vital => "vital",
        Lane::Log => "log",
        Lane::Bulk => "bulk",
    }
}

/// The queues to all peers.
pub(crate) struct Peers {
    links: RwLock<BTreeMap<ReplicaId, Lanes>>,
    /// Servers tell each other how full it is.
    pub(crate) memory: Arc<Memory>,
    pub(crate) own_trouble: trouble::Trouble,
    pub(crate) last_refusal: last_refusal::LastRefusal,
    /// Set when this server hands its leadership over, so that this counts as no lost election.
    pub(crate) has_handed_over: AtomicBool,
}

/// The queues to one peer.
#[derive(Clone)]
pub(crate) struct Lanes {
    pub(crate) links: BTreeMap<Lane, Arc<Link>>,
    /// State shared by the lanes.
    pub(crate) path: Arc<Path>,
}

impl Peers {
    /// Starts without queues: [`roster`] adds them.
    pub(crate) fn new(memory: Arc<Memory>) -> Self {
        Self {
            links: RwLock::default(),
            memory,
            own_trouble: trouble::Trouble::default(),
            last_refusal: last_refusal::LastRefusal::default(),
            has_handed_over: AtomicBool::new(false),
        }
    }

    /// Creates new queues to a peer and replaces the old ones.
    pub(crate) fn add(&self, peer: ReplicaId, inbox: &Arc<Inbox>, metrics: &Metrics) -> Lanes {
        let links = LANES
            .into_iter()
            .map(|lane| (lane, Arc::new(Link::new(lane, metrics))))
            .collect();
        let lanes = Lanes {
            links,
            path: Arc::new(Path::new(peer, Arc::clone(inbox))),
        };
        self.links
            .write()
            .expect("no holder of this lock panics")
            .insert(peer, lanes.clone());
        lanes
    }

    pub(crate) fn remove(&self, peer: ReplicaId) {
        self.links
            .write()
            .expect("no holder of this lock panics")
            .remove(&peer);
    }

    /// The state shared by the lanes to a peer, if this server connects to it.
    pub(crate) fn path(&self, peer: ReplicaId) -> Option<Arc<Path>> {
        let links = self.links.read().expect("no holder of this lock panics");
        links.get(&peer).map(|lanes| Arc::clone(&lanes.path))
    }

    /// The measured round trips to the peers.
    pub(crate) fn round_trips(&self, now: Instant) -> Vec<(ReplicaId, Summary)> {
        let links = self.links.read().expect("no holder of this lock panics");
        let measured = links
            .iter()
            .filter_map(|(peer, lanes)| Some((*peer, lanes.path.round_trips.summary(now)?)));
        measured.collect()
    }

    /// Queues a message without waiting. A full lane drops its oldest message; a lane without a
    /// connection drops the new one.
    pub(crate) fn send(&self, to: ReplicaId, message: PeerMessage) {
        if let Some(link) = self.queue(to, message) {
            link.wake();
        }
    }

    /// Like [`send`](Self::send), but the message may wait until the caller wakes the link.
    pub(crate) fn queue(&self, to: ReplicaId, message: PeerMessage) -> Option<Arc<Link>> {
        if matches!(message, PeerMessage::Consensus(Message::TimeoutNow { .. })) {
            self.has_handed_over.store(true, Ordering::Relaxed);
        }
        // A peer without queues (a removed one, say) cannot be reached.
        let links = self.links.read().expect("no holder of this lock panics");
        let link = &links.get(&to)?.links[&message.lane()];
        link.push(message);
        Some(Arc::clone(link))
    }
}
