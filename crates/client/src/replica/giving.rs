//! A leader's wait until all members of another shard have the keys of a split or a merge (rule 14
//! of `replica.proto`). The slots are unavailable meanwhile, so a minority must not prolong it.

use std::time::Duration;

use quorate_types::{Revision, Time};

/// The least time that the last members get to show progress.
const PATIENCE_MIN: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Copying,
    /// All members have the keys: the leader confirms.
    Copied,
    /// The leader serves the slots again, and never confirms this version.
    Abandoned,
}

/// # Invariants
/// - `stage` changes only from `Copying`.
#[derive(Debug)]
pub(super) struct Giving {
    pub(super) version: Revision,
    /// The offset in this shard at which the keys were copied.
    pub(super) source: u64,
    /// The offset in the other shard at which it has all keys.
    barrier: u64,
    began: Time,
    stage: Stage,
    /// The sum of the followers' offsets. A change means progress.
    copied: u64,
    /// Since when the keys are acknowledged, and no follower has got further.
    stalled_since: Option<Time>,
}

impl Giving {
    pub(super) fn new(version: Revision, source: u64, barrier: u64, began: Time) -> Self {
        Self {
            version,
            source,
            barrier,
            began,
            stage: Stage::Copying,
            // Unlike any sum, so that the time of the leader's own copying is no stall.
            copied: u64::MAX,
            stalled_since: None,
        }
    }

    pub(super) fn stage(&self) -> Stage {
        self.stage
    }

    /// Takes the other shard's offsets, and returns whether the copying has got further.
    pub(super) fn advance(
        &mut self,
        now: Time,
        acknowledged: Option<u64>,
        followers: &[Option<u64>],
    ) -> bool {
        if self.stage != Stage::Copying {
            return false;
        }
        let offsets = followers.iter().flatten();
        let copied = offsets.fold(0, |sum, at| self.barrier.min(*at).wrapping_add(sum));
        let has_progressed = std::mem::replace(&mut self.copied, copied) != copied;
        let has_keys = |offset: &Option<u64>| *offset >= Some(self.barrier);
        if has_keys(&acknowledged) && followers.iter().all(has_keys) {
            self.stage = Stage::Copied;
        } else if has_progressed || !has_keys(&acknowledged) {
            self.stalled_since = None;
        } else {
            // A store that copies in one piece shows no progress, so allow the same time again.
            let since = *self.stalled_since.get_or_insert(now);
            if now.since(since) >= since.since(self.began).max(PATIENCE_MIN) {
                self.stage = Stage::Abandoned;
            }
        }
        has_progressed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The stage after these offsets of two followers, one pair a second. W is 1.
    fn stage_after(offsets: impl IntoIterator<Item = (u64, u64)>) -> Stage {
        let mut giving = Giving::new(Revision(1), 0, 100, Time(0));
        for (second, (a, b)) in (0..).zip(offsets) {
            let now = Time(0) + Duration::from_secs(second);
            giving.advance(now, Some(a.max(b)), &[Some(a), Some(b)]);
        }
        giving.stage()
    }

    #[test]
    fn keys_are_copied_only_when_the_last_follower_has_them() {
        assert_eq!(stage_after([(100, 99)]), Stage::Copying);
        assert_eq!(stage_after((0..=100).map(|b| (100, b))), Stage::Copied);
    }

    #[test]
    fn follower_that_hangs_ends_the_attempt_for_good() {
        assert_eq!(stage_after([(100, 0); 6]), Stage::Copying);
        let late = [(100, 0); 7].into_iter().chain([(100, 100)]);
        assert_eq!(stage_after(late), Stage::Abandoned);
    }

    #[test]
    fn last_follower_gets_as_long_as_the_others_took() {
        let after = |seconds| stage_after([vec![(0, 0); 20], vec![(100, 0); seconds]].concat());
        assert_eq!(after(22), Stage::Copying);
        assert_eq!(after(23), Stage::Abandoned);
    }
}
