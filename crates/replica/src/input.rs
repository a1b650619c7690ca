//! Everything that can happen to a replica, as one closed enum.

use std::time::Duration;

use quorate_consensus::{SnapshotMeta, WriteSeq};
use quorate_coord::State;
use quorate_types::{FeatureLevel, LogIndex, ReplicaId, WallTime};

use crate::call::{CallId, Request};
use crate::comparison::StateDigest;
use crate::large::LargeApplied;
use crate::peer::PeerMessage;
use crate::planning::Planned;

/// One event for [`Replica::step`](crate::Replica::step).
#[derive(Clone, Debug)]
pub enum Input {
    /// Time has passed. Due at [`Replica::deadline`](crate::Replica::deadline) at the latest.
    Tick,
    /// A new connection to a peer.
    PeerConnected {
        /// The peer.
        peer: ReplicaId,
    },
    /// The highest feature level that a peer supports, as it said on connecting, or its connection
    /// is lost.
    PeerLevel {
        /// The peer.
        peer: ReplicaId,
        /// The level. `None`: it is disconnected, and may return with another release.
        level: Option<FeatureLevel>,
    },
    /// A peer has probably crashed: its connections were closed, and it refuses new ones.
    PeerGone {
        /// The peer.
        peer: ReplicaId,
    },
    /// A message from a peer.
    Peer {
        /// The sender.
        from: ReplicaId,
        /// The message.
        message: PeerMessage,
    },
    /// Calls of this server's clients, together as they arrived.
    Calls(Vec<(CallId, Request)>),
    /// All writes up to this one are durable.
    Persisted {
        /// The last durable write.
        through: WriteSeq,
    },
    /// The piece of [`Output::WriteSnapshotChunk`](crate::Output::WriteSnapshotChunk) is written,
    /// and more follow.
    SnapshotChunkWritten {
        /// The snapshot.
        meta: SnapshotMeta,
        /// The offset of the next piece.
        next: u64,
    },
    /// The last piece is written, and the snapshot is verified, durable and decoded.
    SnapshotArrived {
        /// The snapshot.
        meta: SnapshotMeta,
        /// Its state.
        state: Box<State>,
    },
    /// The received snapshot failed verification or decoding.
    SnapshotBroken {
        /// The snapshot.
        meta: SnapshotMeta,
    },
    /// The snapshot of [`Output::SaveSnapshot`](crate::Output::SaveSnapshot) is durable.
    SnapshotSaved {
        /// The snapshot.
        meta: SnapshotMeta,
    },
    /// The log's files are damaged. Memory still has their contents.
    LogDamaged,
    /// The newest snapshot is damaged, so a new one must be saved.
    SnapshotDamaged,
    /// The digest requested by [`Output::DigestState`](crate::Output::DigestState).
    StateDigested {
        /// The last entry applied to that state.
        index: LogIndex,
        /// The digest.
        digest: StateDigest,
    },
    /// The result of [`Output::Apply`](crate::Output::Apply).
    Applied(Box<LargeApplied>),
    /// The result of [`Output::Plan`](crate::Output::Plan).
    Planned(Planned),
    /// The host is overloaded, so this replica may stall at any time. Repeated while that is the
    /// case.
    MayStall {
        /// The expected length of a stall.
        lasts: Duration,
    },
    /// A reading of the wall clock, with which a leader dates its entries.
    WallClock(WallTime),
    /// The process will stop: hand leadership over if this replica leads.
    HandOver,
}
