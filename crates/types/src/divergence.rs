//! Divergences: writes that one copy has, and its leader's history lacks
//! (docs/guides/divergence.md). The servers know only their range and their number.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{DataPosition, FencingToken, NodeName, Revision, ShardKey, WallTime};

/// Size limit of a report's `path` and `problem`.
pub const TAIL_TEXT_BYTES_MAX: usize = 500;

/// The part of a copy's history that its leader lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TailRange {
    /// The last position that both have; zero if it is not known.
    pub fork: DataPosition,
    /// The copy's last position.
    pub end: DataPosition,
    /// The first tenure after the fork in the leader's history.
    pub successor: FencingToken,
}

impl TailRange {
    /// Whether two ranges of one shard may have writes in common.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.fork < other.end && other.fork < self.end
    }
}

/// How much of a tail its node has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TailState {
    /// Saving has failed, so the copy does not resync.
    Unsaved,
    /// Its writes are in a file, and some are held.
    Saved,
    /// Only a snapshot of the copy is saved, which cannot be merged.
    Snapshot,
    /// Each write is merged, superseded or discarded.
    Resolved,
    /// It was given up without a look at its writes.
    Dropped,
}

impl TailState {
    /// Whether it waits for a decision.
    #[must_use]
    pub fn is_open(self) -> bool {
        !matches!(self, Self::Resolved | Self::Dropped)
    }
}

impl fmt::Display for TailState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Unsaved => "unsaved",
            Self::Saved => "saved",
            Self::Snapshot => "snapshot",
            Self::Resolved => "resolved",
            Self::Dropped => "dropped",
        })
    }
}

/// The outcomes of a tail's writes. A transaction is one write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteCounts {
    /// Applied to the leader's data.
    pub merged: u64,
    /// Not needed: the data has them, or a higher value.
    pub superseded: u64,
    /// Given up by a rule or an operator.
    pub discarded: u64,
    /// Waiting for a decision.
    pub held: u64,
}

impl fmt::Display for WriteCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} merged, {} superseded, {} discarded, {} held",
            self.merged, self.superseded, self.discarded, self.held
        )
    }
}

/// What a node says about a tail. Repeating it is harmless.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TailReport {
    /// The shard.
    pub shard: ShardKey,
    /// The node that has the tail.
    pub node: NodeName,
    /// Its range.
    pub range: TailRange,
    /// Its state.
    pub state: TailState,
    /// Its directory on that node.
    pub path: String,
    /// The outcomes that are replicated.
    pub counts: WriteCounts,
    /// The outcomes that the last order foresaw, if that was a dry run.
    pub preview: Option<WriteCounts>,
    /// Why it cannot be saved, or the last order failed. It has none of the data.
    pub problem: Option<String>,
    /// The revision of the last order that the node has finished or refused.
    pub answered: Revision,
    /// The id of the ledger in which the leader records this tail's merged writes. It is reported
    /// before the first write, so that a later merge can detect that the ledger was lost.
    pub ledger_id: Option<u64>,
}

impl TailReport {
    /// A tail that is not saved yet.
    #[must_use]
    pub fn new(shard: ShardKey, node: NodeName, range: TailRange) -> Self {
        Self {
            shard,
            node,
            range,
            state: TailState::Unsaved,
            path: String::new(),
            counts: WriteCounts::default(),
            preview: None,
            problem: None,
            answered: Revision::ZERO,
            ledger_id: None,
        }
    }

    /// Whether both are about the same writes on the same node.
    #[must_use]
    pub fn is_same_tail(&self, other: &Self) -> bool {
        (self.range.fork, self.range.end, &self.shard, &self.node)
            == (other.range.fork, other.range.end, &other.shard, &other.node)
    }
}

/// What an operator wants done with a tail's held writes. Positions are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DivergenceOrder {
    /// Find out what a merge would do.
    DryRun,
    /// Merge them by the node's rules.
    Merge,
    /// Give them up.
    Discard,
    /// Close the divergence without its node.
    Abandon,
}

/// The servers' record of a tail.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Divergence {
    /// Its number.
    pub id: u64,
    /// When it was first reported.
    pub found_at: WallTime,
    /// The node's last report.
    pub tail: TailReport,
    /// The order that the node has yet to finish, and the revision at which it was given.
    pub order: Option<(DivergenceOrder, Revision)>,
}

impl Divergence {
    /// A divergence without an order.
    #[must_use]
    pub fn new(id: u64, found_at: WallTime, tail: TailReport) -> Self {
        Self {
            id,
            found_at,
            tail,
            order: None,
        }
    }
}
