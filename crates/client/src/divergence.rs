//! Saves and merges the writes that a deposed leader's successor lacks (docs/guides/divergence.md).
//!
//! Before a copy drops such writes, give them to [`Tails::save`]. Run [`Tails::reconcile`] beside
//! the node: it reports the tails, and carries out operators' orders through your [`Service`].
//! Both wait for the disk, so keep them off the runtime of the node's session.

mod files;
mod reconcile;
mod tails;

use std::io;
use std::path::Path;

pub use files::{Listing, SNAPSHOT_FILE, TailReader};
pub use quorate_merge::{
    Blob, Change, Doubt, Edit, Effect, Found, KeyFilter, Outcome, Plan, Proposal, Rules,
    RulesError, Step, Strategy, Verdict, Write,
};
use quorate_types::{DataPosition, ShardKey};
pub use quorate_types::{
    Divergence, DivergenceOrder, TailRange, TailReport, TailState, WriteCounts,
};
use serde::{Deserialize, Serialize};
pub use tails::{TailWriter, Tails};

/// How each error about the rules begins.
const RULES_FILE: &str = "the rules file";

/// The tail that a merge is about.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Scope {
    /// Its shard.
    pub shard: ShardKey,
    /// The rule `unchanged` looks at the leader's writes after this position. `None`: the leader
    /// lacks writes from before the tail too, so that rule cannot decide.
    pub fork: Option<DataPosition>,
    /// The tail's last position in each of its tenures.
    pub tenures: Vec<DataPosition>,
    /// Whether nothing may be stored.
    pub is_dry_run: bool,
}

impl Scope {
    /// Whether a merged write was one of this tail's, and so does not count as a change of its key.
    #[must_use]
    pub fn contains(&self, position: DataPosition) -> bool {
        position.is_in(&self.tenures)
    }
}

/// How a node reaches its service's current leader to merge a tail. Give each call a timeout.
/// Errors are shown to operators, so they must not contain data. An error of kind `InvalidInput`
/// fails the merge; any other error is retried.
pub trait Service {
    /// A connection to a leader.
    type Target: Target;

    /// The last position of each tenure in the leader's history, the oldest first. It must fail
    /// until W replicas have joined that leader, because until then the tail may still be elected.
    fn history(&self, shard: &ShardKey) -> impl Future<Output = io::Result<Vec<DataPosition>>>;

    /// Begins a pass over a tail.
    fn connect(&self, scope: Scope) -> impl Future<Output = io::Result<Self::Target>>;
}

/// The leader's side of a merge.
pub trait Target {
    /// About how many changes one call takes. Above 1, the leader must hold each write that shares
    /// a key with one that it has held in the same call.
    const BATCH_CHANGES: usize = 1;

    /// Whether a write may take so long that it has to be the last of its call.
    fn is_slow(_write: &Write) -> bool {
        false
    }

    /// Returns a verdict for each step: the ledger's, or else that of [`Step::decide`]. Unless that
    /// is `Held`, it enters the ledger in one replicated write with the edits.
    fn apply(&mut self, steps: &[Step]) -> impl Future<Output = io::Result<Vec<Verdict>>>;

    /// Waits until W replicas have all verdicts that `apply` has returned, also those from the
    /// ledger. It must fail if a failover may have lost one.
    fn replicated(&mut self) -> impl Future<Output = io::Result<()>>;

    /// For a database that can lose the ledger and keep the data, as by eviction: creates the
    /// ledger if it is missing, and returns a replicated id that changes whenever it is created
    /// anew. `apply` must fail once the id has changed. A dry run creates nothing, and returns a
    /// new id for a missing ledger.
    fn ledger_id(&mut self) -> impl Future<Output = io::Result<Option<u64>>> {
        async { Ok(None) }
    }
}

/// Reads a rules file.
///
/// # Errors
/// `InvalidInput`, with the file, the line and the cause.
pub fn read_rules(path: &Path) -> io::Result<Rules> {
    let rules = std::fs::read(path).and_then(|it| Rules::parse(&it).map_err(io::Error::other));
    rules.map_err(|why| refusal(format!("{RULES_FILE} `{}`: {why}", path.display())))
}

fn refusal(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, why.into())
}
