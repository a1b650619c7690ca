//! What a replica orders. Carry out its outputs in order.

use std::sync::Arc;

use quorate_consensus::{
    Configuration, Entry, FatalError, Role, SnapshotMeta, UnloadedSuffix, Write, WriteSeq,
};
use quorate_coord::{Envelope, Event, Outcome, State};
use quorate_types::{ClusterTime, LogIndex, ReplicaId, Revision, Term, TraceId, WallTime};

use crate::call::{CallId, Response};
use crate::large::LargeEntry;
use crate::peer::PeerMessage;
use crate::planning::PlanRequest;

/// An order to the server around the replica.
#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "a step gives few outputs, each is moved once, and boxing would allocate for most"
)]
pub enum Output {
    /// Make this durable, then pass [`Input::Persisted`](crate::Input::Persisted).
    Persist(Write<Envelope>),
    /// Send now.
    Send {
        /// The receiver.
        to: ReplicaId,
        /// The message.
        message: PeerMessage,
    },
    /// Send after `write` is durable, because the message promises that.
    SendAfterPersist {
        /// The write to wait for.
        write: WriteSeq,
        /// The receiver.
        to: ReplicaId,
        /// The message.
        message: PeerMessage,
    },
    /// Answer a call of a local client.
    Answer {
        /// The call.
        call: CallId,
        /// The answer.
        response: Response,
    },
    /// Run [`LargeEntry::apply`] on another thread, then pass
    /// [`Input::Applied`](crate::Input::Applied).
    Apply(Box<LargeEntry>),
    /// Run [`PlanRequest::run`] on another thread, then pass
    /// [`Input::Planned`](crate::Input::Planned).
    Plan(Box<PlanRequest>),
    /// Publish a new version for reads and watches, which never block apply.
    Publish(Published),
    /// Encode this and save it durably, off the step thread, then pass
    /// [`Input::SnapshotSaved`](crate::Input::SnapshotSaved).
    SaveSnapshot {
        /// What the snapshot covers.
        meta: SnapshotMeta,
        /// The version to save.
        state: Box<State>,
    },
    /// Drop these entries, which a snapshot has replaced, off the step thread: freeing 100,000 of
    /// them takes tens of milliseconds.
    Free(Vec<Entry<Envelope>>),
    /// Drop this large outcome, which no caller here needs, off the step thread. It may hold a
    /// million keys.
    FreeOutcome(Outcome),
    /// Read a piece of the newest snapshot file and send it in a
    /// [`Message::snapshot_chunk`](quorate_consensus::Message::snapshot_chunk).
    SendSnapshotChunk {
        /// The receiver.
        to: ReplicaId,
        /// This replica's term, for the message.
        term: Term,
        /// The request that this answers, if the receiver adopts this replica's log.
        request: Option<u64>,
        /// The snapshot.
        meta: SnapshotMeta,
        /// Where the piece starts.
        offset: u64,
        /// If the receiver cannot be reached directly: the peer that [relays](PeerMessage::relayed)
        /// the message.
        through: Option<ReplicaId>,
    },
    /// Read entries from the log's files, off the step thread, and send them with
    /// [`UnloadedSuffix::with`]. Send nothing if they cannot be read.
    SendUnloaded {
        /// The receiver.
        to: ReplicaId,
        /// What to read and send.
        suffix: UnloadedSuffix,
        /// If the receiver cannot be reached directly: the peer that relays the message.
        through: Option<ReplicaId>,
    },
    /// Write a piece of an incoming snapshot (offset 0 starts again), then pass
    /// `SnapshotChunkWritten`. After the last piece verify the file, make it durable and decode it,
    /// then pass `SnapshotArrived` or `SnapshotBroken`.
    WriteSnapshotChunk {
        /// The sender.
        from: ReplicaId,
        /// The snapshot.
        meta: SnapshotMeta,
        /// Where the piece starts.
        offset: u64,
        /// The file's length.
        total: u64,
        /// The bytes.
        data: Arc<[u8]>,
    },
    /// The role, the term or the known leader changed.
    RoleChanged {
        /// The new role.
        role: Role,
        /// The new term.
        term: Term,
        /// The leader of `term`, if known.
        leader: Option<ReplicaId>,
    },
    /// Run [`StateDigest::of`](crate::StateDigest::of) off the step thread, one at a time, then
    /// pass [`Input::StateDigested`](crate::Input::StateDigested).
    DigestState {
        /// The last entry applied to it.
        index: LogIndex,
        /// The version to digest.
        state: Box<State>,
    },
    /// Stop the process and ignore all later outputs.
    Fatal(FatalError),
    /// The newest configuration in the log changed, or is now committed: connect to its members.
    Membership {
        /// The configuration.
        configuration: Arc<Configuration>,
        /// Whether it is known to be committed.
        committed: bool,
    },
}

/// A version of the state, and the entries applied since the previous version.
#[derive(Clone, Debug)]
pub struct Published {
    /// The state, immutable. It shares structure with the previous version.
    pub state: State,
    /// One for each entry applied since the previous version, in order. Empty with `reset`.
    pub applied: Vec<AppliedEntry>,
    /// A snapshot replaced the state: the changes are unknown, and watchers start again.
    pub reset: bool,
    /// Cluster time and the proposer's wall clock, from the newest command that a client sent.
    pub clocks: Option<(ClusterTime, WallTime)>,
}

/// The effect of one entry.
#[derive(Clone, Debug)]
pub struct AppliedEntry {
    /// Its index.
    pub index: LogIndex,
    /// Its term.
    pub term: Term,
    /// The revision after it.
    pub revision: Revision,
    /// Cluster time after it.
    pub cluster_time: ClusterTime,
    /// The trace id of its request.
    pub trace: TraceId,
    /// What changed, in order.
    pub events: Vec<Event>,
}
