//! Mistakes that tests plant in the surroundings, to show that each checker catches its bug.
//!
//! They never touch the shipping code: a shell, a disk, a node or a client does its part wrongly.

use quorate_coord::State;

/// A planted mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// The shell does not wait for the write that a message depends on.
    SendBeforePersist,
    /// The same, but not for entries, whose loss would end most runs before a vote matters.
    VoteBeforePersist,
    /// The log writer reports writes as durable before the sync.
    PersistedBeforeSync,
    /// A restarted server forgets its vote.
    ForgetVote,
    /// A restarted server drops the last synced entries of its log.
    DropSyncedSuffix,
    /// One server changes committed entries when it reads them at restart.
    RewriteEntries,
    /// A node counts its TTL from the answer to a keep-alive instead of from sending it.
    TtlFromReply,
    /// A client can propose the leader's own expiry command, and does so early.
    ExpireEarly,
    /// Node clocks run far slower than the bound allows.
    ClockBeyondBound,
    /// The resource accepts writes with any token.
    NoFence,
    /// A client retries an unknown outcome under a new request key.
    RetryWithNewKey,
    /// A server reports unknown outcomes as applied.
    UnknownAsApplied,
    /// A server answers linearizable reads from its own state, without asking the leader.
    ReadWithoutRound,
    /// One server's state differs, because its snapshot lost a group.
    SnapshotSkipsGroups,
    /// One server's memory rots, so its digests differ from what was applied.
    StateRots,
    /// Cut links are never mended.
    NeverHeals,
    /// Nodes report positions that they have not reached.
    LieAboutPosition,
    /// A holder releases while work is in flight.
    ReleaseWithOpenWork,
    /// A watcher continues at a new server without saying which revision it has seen.
    WatchForgetsRevision,
    /// A watcher that fell behind silently continues at the end of the server's ring.
    WatchSkipsLagged,
    /// Snapshots are written from an empty state.
    SnapshotIsEmpty,
    /// Server clocks run far slower than the bound allows.
    ServersCountSlowly,
    /// A watcher of keys continues at a new server with the next change there.
    KeyWatchForgetsRevision,
    /// A server drops the conditions of conditional writes.
    DropConditions,
}

impl Plant {
    /// Whether peers must not remember a replica's past. They would stop it too early.
    #[must_use]
    pub fn hides_seen(self) -> bool {
        matches!(
            self,
            Self::SendBeforePersist
                | Self::VoteBeforePersist
                | Self::PersistedBeforeSync
                | Self::ForgetVote
                | Self::DropSyncedSuffix
                | Self::RewriteEntries
        )
    }
}

/// Makes a state that differs by rot. It keeps the level, since only equal levels are compared.
pub(crate) fn rotten(state: &State) -> State {
    let (index, term) = state.applied();
    let mut rotten = State::new();
    rotten.note_applied(index, term);
    rotten.note_feature_level(state.feature_level());
    rotten
}
