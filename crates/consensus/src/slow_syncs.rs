//! Gives elections and transfers more time while syncs are slow (docs/internals/storage.md#slow-disks).
//!
//! Timeouts follow heartbeats, which need no disk. But a vote is synced by its candidate and then by
//! its voter, so on slow disks each candidacy would time out before its votes arrive.

use std::time::Duration;

use quorate_types::{ReplicaId, Time};

use crate::{Consensus, Payload};

/// Candidate and voter may each have to finish an earlier sync first.
const SYNCS_PER_ELECTION: u32 = 4;
/// Caps the sync time, so that a single long stall does not delay elections for long.
const SYNC_TIME_MAX: Duration = Duration::from_secs(1);
const VOTE_TIME_MAX: Duration = Duration::from_secs(10);
/// A transfer's target may need two syncs to catch up. A third allows for their variation.
const COMMITS_PER_TRANSFER_STEP: u32 = 3;
const TRANSFER_STEP_MAX: Duration = Duration::from_secs(5);
/// An older late vote says nothing about its voter's disk.
const LATE_VOTE_KEPT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct SlowSyncs {
    sync_time: Duration,
    commit_time: Duration,
    /// When this replica last stood, or granted a vote or pre-vote.
    granted_at: Option<Time>,
    /// When it last granted a vote to another replica.
    voted_at: Option<Time>,
    stood_at: Option<Time>,
    /// When a vote last missed the election timeout, and its delay. It extends the next timeout.
    late_vote: Option<(Time, Duration)>,
}

impl SlowSyncs {
    pub(crate) fn note_grant(&mut self, now: Time) {
        self.granted_at = Some(now);
    }

    pub(crate) fn note_vote(&mut self, now: Time) {
        (self.granted_at, self.voted_at) = (Some(now), Some(now));
    }

    /// This replica stands. Returns how much longer it waits for votes.
    pub(crate) fn stand(&mut self, now: Time) -> Duration {
        (self.granted_at, self.stood_at) = (Some(now), Some(now));
        match self.late_vote.take() {
            Some((at, delay)) if now.since(at) < LATE_VOTE_KEPT => 2 * delay,
            _ => Duration::ZERO,
        }
    }

    /// Records a vote that arrived after the election timed out, a sign of a slow voter.
    pub(crate) fn note_late_vote(&mut self, now: Time) {
        if let Some(stood_at) = self.stood_at {
            self.late_vote = Some((now, now.since(stood_at).min(VOTE_TIME_MAX)));
        }
    }

    /// The time that an election's syncs take, if all disks are like this one.
    pub(crate) fn election_time(&self) -> Duration {
        SYNCS_PER_ELECTION * self.sync_time.min(SYNC_TIME_MAX)
    }

    /// How long a transfer's target may take to catch up, and again to sync its own vote.
    pub(crate) fn transfer_step_time(&self) -> Duration {
        TRANSFER_STEP_MAX.min(COMMITS_PER_TRANSFER_STEP * self.commit_time)
    }

    /// Whether the last election may still wait for a disk.
    pub(crate) fn is_electing(&self, now: Time) -> bool {
        self.granted_at
            .is_some_and(|at| now.since(at) < self.election_time())
    }
}

impl<C: Payload> Consensus<C> {
    /// Whether this replica's slow vote may still elect a rival of `asker`. Replicas with fast disks
    /// time out meanwhile, and with its pre-vote they would depose the winner.
    pub(crate) fn backs_rival_of(&self, asker: ReplicaId, now: Time) -> bool {
        let syncs = &self.disk.slow_syncs;
        let is_recent = (syncs.voted_at).is_some_and(|at| now.since(at) < syncs.election_time());
        let is_syncing = !syncs.sync_time.is_zero() && self.disk.hard_state != self.hard_state;
        self.leader.is_none()
            && (is_recent || is_syncing)
            && self.hard_state.voted_for.is_some_and(|it| it != asker)
    }

    /// Says how long this leader's commits take, or zero if that is too short to matter.
    pub fn note_commit_time(&mut self, time: Duration) {
        self.disk.slow_syncs.commit_time = time;
    }

    /// Says how long a sync takes, or zero if that is too short to matter.
    pub fn note_sync_time(&mut self, time: Duration) {
        self.disk.slow_syncs.sync_time = time;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_vote_extends_only_a_candidacy_that_follows_soon() {
        let at = |seconds| Time::ZERO + Duration::from_secs(seconds);
        let extension_at = |seconds| {
            let mut syncs = SlowSyncs::default();
            syncs.stand(at(0));
            syncs.note_late_vote(at(3));
            syncs.stand(at(seconds)).as_secs()
        };
        assert_eq!([4, 60].map(extension_at), [6, 0]);
    }
}
