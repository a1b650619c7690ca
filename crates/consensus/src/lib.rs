//! The consensus protocol: elections, the replicated log, snapshots and read rounds. Raft after
//! Ongaro's thesis, sans-IO: no clocks, threads, files, sockets or OS randomness. Time and messages
//! come in as parameters, effects go out as [`Output`]s.

mod configuration;
mod entry;
mod message;
mod output;

mod config;
mod consensus;

mod adoption;
mod election;
mod follower;
mod hint;
mod leader;
mod membership;
mod pace;
mod placement;
mod replication;
mod rewrite;
mod round;
mod slow_syncs;
mod snapshot;
mod transfer;
mod unloaded;
mod witness;

mod check;
mod fingerprint;
mod history;
mod log;
mod progress;
mod quorum;
mod seen;

pub use config::{Boot, Config, NotLeader, ProposeError, Timing, TimingBounds, TransferError};
pub use configuration::{Configuration, Member, Shape, Standing, VoterSet};
pub use consensus::Consensus;
pub use entry::{Body, Entry, HardState, LogPosition, SnapshotMeta};
pub use fingerprint::Rename;
pub use membership::{
    MEMBERS_MAX, MemberChange, MemberError, NewShape, PROMOTE_LAG_MAX, VOTERS_MAX,
};
pub use message::{AppendOutcome, Echo, Message, RoundId};
pub use output::{FatalError, Output, Role, Write, WriteSeq};
pub use pace::{Estimate, Pace, VoterPace};
pub use progress::{PeerProgress, PeerState};
pub use quorate_types::Payload;
pub use quorum::ShapeError;
pub use transfer::Backlog;
pub use unloaded::UnloadedSuffix;
pub use witness::Laggard;
