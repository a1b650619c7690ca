//! What the protocol asks its caller to do, in order.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{ConfigEpoch, LogIndex, OrNone, ReplicaId, Term};

use crate::{Entry, HardState, LogPosition, Message, RoundId, SnapshotMeta, UnloadedSuffix};

/// Identifies a durable write. Writes are carried out in order, and
/// [`Consensus::on_persisted`](crate::Consensus::on_persisted) may report several at once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteSeq(pub u64);

/// One durable write. Its parts are carried out in the order of its fields, then become durable
/// together.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Write<C> {
    /// Its number.
    pub seq: WriteSeq,
    /// Term and vote, if they changed.
    pub hard_state: Option<HardState>,
    /// Drop the entries from here on.
    pub truncate_from: Option<LogIndex>,
    /// Drop the entries up to here, which a durable snapshot covers. If this is beyond the end,
    /// drop all; the log then starts after it.
    pub purge_through: Option<LogPosition>,
    /// Append these entries.
    pub entries: Vec<Entry<C>>,
    /// The log's files are damaged: rewrite the log with `entries`, which are all it holds.
    pub rewrites: bool,
}

/// The role of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// Follows a leader, or waits for one.
    Follower,
    /// Asks for pre-votes.
    PreCandidate,
    /// Stands for election.
    Candidate,
    /// Leads its term.
    Leader,
}

/// Why a replica must stop.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FatalError {
    /// A peer remembers promises that this replica's disk lacks: the disk was rolled back or
    /// replaced (protocol, section 7).
    #[error(
        "replica {peer} saw this member at term {seen_term}, vote {}, match {seen_match:?}, but this member's disk now holds less: it was restored or rolled back",
        OrNone(.seen_vote)
    )]
    RolledBack {
        /// The peer.
        peer: ReplicaId,
        /// The term that it saw.
        seen_term: Term,
        /// The vote that it saw.
        seen_vote: Option<ReplicaId>,
        /// The acknowledged position that it saw.
        seen_match: LogPosition,
    },
    /// A leader's append contradicts a committed entry.
    #[error(
        "an append of term {term} conflicts with the committed entry {index}: a log is corrupt"
    )]
    CommittedConflict {
        /// The leader's term.
        term: Term,
        /// The entry.
        index: LogIndex,
    },
    /// A committed configuration has removed this member; its id is never used again.
    #[error("this member was removed from the cluster (membership version {epoch})")]
    Removed {
        /// The version that removed it, or a later one.
        epoch: ConfigEpoch,
    },
    /// After the same entry, this member's state differs from that of most data voters (protocol,
    /// section 7).
    #[error(
        "after entry {index} the state of this member has the digest {own:016x}, that of most others {majority:016x}: it applied an entry differently, or its memory or disk is damaged"
    )]
    StateDiffers {
        /// The entry.
        index: LogIndex,
        /// The digest here.
        own: u64,
        /// The digest at a majority of the data voters.
        majority: u64,
    },
    /// After one entry the data voters' states differ, and no majority agrees, so none is known to
    /// be right (protocol, section 7).
    #[error(
        "after entry {index} the states of the members differ, and no majority agrees; their digests are {digests:x?}"
    )]
    NoMajorityState {
        /// The entry.
        index: LogIndex,
        /// The digests.
        digests: BTreeMap<ReplicaId, u64>,
    },
}

/// An effect that the caller carries out, in the order given.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output<C> {
    /// Make this durable, then report it.
    Persist(Write<C>),
    /// Send now.
    Send {
        /// The receiver.
        to: ReplicaId,
        /// The message.
        message: Message<C>,
    },
    /// Send once `write` is durable and not before, because the message promises it.
    SendAfterPersist {
        /// The write it waits for.
        write: WriteSeq,
        /// The receiver.
        to: ReplicaId,
        /// The message.
        message: Message<C>,
    },
    /// A commit quorum has confirmed this leader's term in `round`.
    Confirmed {
        /// The round; earlier ones are confirmed, too.
        round: RoundId,
    },
    /// The commit index rose. Read the entries with
    /// [`Consensus::entries`](crate::Consensus::entries).
    Committed {
        /// The new commit index.
        through: LogIndex,
    },
    /// Role, term or known leader changed.
    RoleChanged {
        /// The role now.
        role: Role,
        /// The term now.
        term: Term,
        /// The leader of `term`, where known.
        leader: Option<ReplicaId>,
    },
    /// Read part of the snapshot file from `offset`, and send it with [`Message::snapshot_chunk`].
    SendSnapshotChunk {
        /// The receiver.
        to: ReplicaId,
        /// This replica's term, for the message.
        term: Term,
        /// The request to answer, if the receiver adopts this replica's log; none from a leader.
        request: Option<u64>,
        /// Identifies the snapshot.
        meta: SnapshotMeta,
        /// Where to read from.
        offset: u64,
    },
    /// Read entries from the log's files, and send them with [`UnloadedSuffix::with`]. Send nothing
    /// if they cannot be read.
    SendUnloaded {
        /// The receiver.
        to: ReplicaId,
        /// What to read and send.
        suffix: UnloadedSuffix,
    },
    /// Write this piece of an incoming snapshot (offset 0 starts a new file), then call
    /// [`Consensus::on_snapshot_chunk_written`](crate::Consensus::on_snapshot_chunk_written). After
    /// the last piece, verify and decode the file, make it durable, and call
    /// [`Consensus::on_snapshot_installed`](crate::Consensus::on_snapshot_installed) instead. If
    /// `total` is 0 there is no file: this replica is a witness, and saves a snapshot of its own
    /// with only `meta`.
    WriteSnapshotChunk {
        /// The sender.
        from: ReplicaId,
        /// Identifies the snapshot.
        meta: SnapshotMeta,
        /// Where the piece starts.
        offset: u64,
        /// The file's length.
        total: u64,
        /// The bytes.
        data: Arc<[u8]>,
    },
    /// Stop the process, and ignore later outputs.
    Fatal(FatalError),
}
