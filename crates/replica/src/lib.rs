//! Joins consensus and coordination behind one entry point, [`Replica::step`]. It does no I/O, so
//! the simulator runs the same code as the server.
//!
//! Deliberately absent: encoding, clocks, threads, sockets, files. The server carries out the
//! [`Output`]s in order.

pub mod admission;
mod apply;
mod ballots;
mod call;
mod commit_timer;
mod comparison;
mod config;
mod congestion;
mod disk;
mod feed;
mod identity;
mod input;
mod kv_watch;
mod large;
mod lead;
mod lease;
mod level;
mod members;
mod output;
mod own_reply;
mod peer;
mod pending;
mod planning;
mod record;
mod relay;
mod renewal;
mod replica;
mod revocation;
mod silence;
mod snapshot_pace;
mod spread_pace;
mod status;
mod taken;
#[cfg(test)]
mod tests;
mod wall_clock;
mod witness;

pub use call::{CallId, MembersRefused, Proposal, Refusal, RefusedBecause, Request, Response};
pub use comparison::{Compared, StateDigest};
pub use config::{Boot, Config};
pub use feed::{Feed, FeedLimits, Next, Place};
pub use input::Input;
pub use kv_watch::{
    KvCatchUp, KvCaught, KvEvent, KvLog, KvNotice, KvStreamId, KvTaken, KvWatchLimits,
    KvWatchRefusal, KvWatchSpec, KvWatchStats, KvWatches, NO_WATCH_ID,
};
pub use large::{LargeApplied, LargeEntry};
pub use level::level_of;
pub use output::{AppliedEntry, Output, Published};
pub use peer::{Lane, PeerMessage, RecordPart};
pub use planning::{PlanRequest, Planned, PlannerFault};
pub use record::apply_configuration;
pub use replica::Replica;
pub use status::Status;
