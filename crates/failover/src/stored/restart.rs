//! What a copy is worth after its database has restarted (docs/internals/failover.md#recovery).

use quorate_types::{DataId, DataPosition, FencingToken};

use super::{Identity, Stored};
use crate::driver::{Loaded, Log, Observation};

/// The stream has bytes that no file has, such as those of `WAIT`. So a file that ends
/// between markers, or has all writes of a primary, may reach this much beyond its offset.
const UNFILED_BYTES_MAX: u64 = 1 << 20;

/// Whether a process without the fence has appended to the file since that of `run` ended.
fn has_grown_since_shutdown(seen: &Observation, run: &str) -> bool {
    let shutdown = seen.shutdown.as_ref().filter(|it| it.run == run);
    match (shutdown, &seen.log) {
        (
            Some(shutdown),
            Log::History {
                loaded: Some(file), ..
            },
        ) => !file.is_exact && file.history == shutdown.history && file.offset > shutdown.offset,
        _ => false,
    }
}

impl Stored {
    /// What the file had reached from which this copy has restarted, if the agents can explain it.
    pub(super) fn loaded<'a>(&self, log: &'a Log) -> Option<(DataPosition, &'a Loaded)> {
        let Log::History {
            id,
            loaded: Some(loaded),
            ..
        } = log
        else {
            return None;
        };
        self.copy.as_ref()?.origin.as_ref().filter(|it| *it == id)?;
        let position = self.position_in(&loaded.history, loaded.offset)?;
        let alone = self.alone.filter(|alone| alone.token == position.token);
        Some((position.max(alone.unwrap_or_default()), loaded))
    }

    /// A position beyond which a restarted copy has nothing.
    pub(super) fn loaded_end(&self, log: &Log) -> Option<DataPosition> {
        let (mut end, loaded) = self.loaded(log)?;
        if !loaded.is_exact {
            end.offset = end.offset.saturating_add(UNFILED_BYTES_MAX);
        }
        Some(end)
    }

    /// A position up to which a restarted copy has all writes.
    pub(super) fn loaded_rank(&self, log: &Log) -> Option<DataPosition> {
        let (copy, Log::History { id, loaded, .. }) = (self.copy.as_ref()?, log) else {
            return None;
        };
        let Some((position, _)) = self.loaded(log) else {
            let (history, offset) = loaded.as_ref()?.before.as_ref()?;
            let is_origin = copy.origin.as_ref() == Some(id);
            return self.position_in(history, *offset).filter(|_| is_origin);
        };
        Some(position.max(copy.vote.complete_at().unwrap_or_default()))
    }

    /// Lets a restarted copy keep its id if it has provably lost nothing. Call it before
    /// [`observe`](Self::observe). `watched` is where this agent last saw the earlier process.
    /// Without that, the copy has `new_id` until [witnesses](super::rollback) agree.
    pub(crate) fn keep_vote(
        &mut self,
        seen: &Observation,
        watched: Option<DataPosition>,
        new_id: DataId,
    ) {
        let Some(earlier) = self.copy.clone() else {
            return;
        };
        if has_grown_since_shutdown(seen, &earlier.run) {
            self.is_outside = true;
            return;
        }
        self.copy = Some(Identity::of(seen, new_id));
        let end = self.end_at_shutdown(seen, &earlier.run);
        let Some(end) = end.or_else(|| self.end_of_synced_primary(&seen.log, watched?)) else {
            self.copy = Some(earlier);
            return;
        };
        let copy = self.copy.as_mut().expect("it was made above");
        copy.vote = earlier.vote.after_restart(earlier.data, end);
        if watched.is_some() && earlier.vote.claim().is_none() {
            self.settle_claim(true);
        }
    }

    /// Where the earlier process stopped, if all that it wrote to its files was loaded. A record
    /// counts only for the start that follows it, so one from a backup proves nothing.
    fn end_at_shutdown(&self, seen: &Observation, run: &str) -> Option<DataPosition> {
        let shutdown = seen.shutdown.as_ref().filter(|it| it.run == run)?;
        let at = |offset| self.position_in(&shutdown.history, offset);
        let held = (self.exact_position(&seen.log)).or(self.loaded_rank(&seen.log))?;
        at(shutdown.offset).filter(|_| Some(held) >= at(shutdown.filed))
    }

    /// While the agent runs, the host's cache has all that was written to the file. Only a file that
    /// somebody has put back ends before `watched`.
    fn end_of_synced_primary(&self, log: &Log, watched: DataPosition) -> Option<DataPosition> {
        let (mut end, loaded) = self.loaded(log)?;
        let is_complete = loaded.is_synced && end >= watched;
        end.offset = end.offset.saturating_add(UNFILED_BYTES_MAX);
        is_complete.then_some(end)
    }

    /// Whether the others may go on without newer data that this node may yet find or explain.
    pub(crate) fn trusts_position(&self, log: &Log) -> bool {
        let is_explained = self.exact_position(log).or(self.loaded_rank(log)).is_some();
        match log {
            _ if is_explained => true,
            Log::History { is_empty: true, .. } => self.copy.iter().all(|it| !it.lacks_files),
            _ => self.joined > FencingToken::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::ShardId;

    use super::super::tests::seen;
    use super::*;
    use crate::driver::{Role, Shutdown};

    const FIRST: FencingToken = FencingToken(7);

    fn at(offset: u64) -> DataPosition {
        DataPosition {
            token: FIRST,
            offset,
        }
    }

    /// The primary of the history `b`, and a replica.
    fn pair() -> [Stored; 2] {
        let [mut primary, mut replica] = [(); 2].map(|()| Stored::default());
        let empty = seen("1", Role::Parked, "a", 0);
        primary.join_shard(ShardId(1));
        primary.observe(&empty, || DataId(1));
        primary.begin_tenure(FIRST, &empty.log);
        primary.observe(&seen("1", Role::Primary, "b", 50), || DataId(1));
        replica.join_shard(ShardId(1));
        replica.learn(&primary.lineages);
        replica.observe(&seen("1", Role::Parked, "b", 50), || DataId(2));
        [primary, replica]
    }

    fn file(history: &str, offset: u64, is_exact: bool, is_synced: bool) -> Option<Loaded> {
        Some(Loaded {
            history: history.into(),
            offset,
            is_exact,
            is_synced,
            before: Some(("b".into(), 30)),
        })
    }

    fn restarted(file: Option<Loaded>) -> Observation {
        let mut seen = seen("2", Role::Parked, "new", 0);
        if let Log::History {
            loaded,
            is_append_only,
            ..
        } = &mut seen.log
        {
            (*loaded, *is_append_only) = (file, true);
        }
        seen
    }

    #[test]
    fn only_a_synced_primary_whose_file_reaches_its_last_position_keeps_its_vote() {
        for (file, rank, is_kept) in [
            (file("b", 50, true, true), 50 + UNFILED_BYTES_MAX, true),
            (file("b", 40, true, true), 40, false),
            // As `redis-check-aof --fix` leaves it.
            (file("b", 40, false, true), 40, false),
            (file("b", 60, true, false), 60, false),
            (file("unknown", 60, true, true), 30, false),
            (None, 1, false),
        ] {
            let ([mut stored, _], seen) = (pair(), restarted(file));
            stored.keep_vote(&seen, Some(at(50)), DataId(9));
            stored.observe(&seen, || DataId(9));
            assert_eq!(stored.data() == Some(DataId(1)), is_kept, "{seen:?}");
            assert_eq!(stored.position(&seen.log), Some(at(rank)));
        }
    }

    #[test]
    fn an_orderly_shutdown_keeps_the_vote_only_with_the_files_of_that_process() {
        let appended = |offset| restarted(file("b", offset, true, false));
        for (mut seen, run, rank, is_kept) in [
            (appended(50), "1", 60, true),
            (appended(49), "1", 49, false),
            (appended(50), "older", 50, false),
            (seen("2", Role::Parked, "b", 60), "1", 60, true),
            (seen("2", Role::Parked, "b", 40), "1", 40, false),
            (restarted(None), "1", 0, false),
        ] {
            let [_, mut stored] = pair();
            seen.shutdown = Some(Shutdown {
                run: run.into(),
                history: "b".into(),
                filed: 50,
                offset: 60,
            });
            stored.keep_vote(&seen, None, DataId(9));
            stored.observe(&seen, || DataId(9));
            assert_eq!(stored.data(), Some(DataId(9)));
            assert_eq!(stored.claim() == Some(DataId(2)), is_kept, "{seen:?}");
            assert_eq!(stored.position(&seen.log), Some(at(rank)));
        }
    }

    #[test]
    fn a_copy_that_kept_its_vote_has_no_position_once_its_data_is_flushed() {
        let ([mut stored, _], seen) = (pair(), restarted(file("b", 50, true, true)));
        stored.keep_vote(&seen, Some(at(50)), DataId(9));
        stored.observe(&seen, || DataId(9));
        assert_eq!(stored.position(&restarted(None).log), None);
    }

    #[test]
    fn a_restarted_copy_is_saved_unless_the_winners_file_contains_it() {
        let exact = |offset| file("b", offset, true, false);
        for (winners, own, is_saved) in [
            (exact(60), exact(60), false),
            (exact(60), exact(61), true),
            (exact(60), file("b", 55, false, false), true),
            (
                exact(55 + UNFILED_BYTES_MAX),
                file("b", 55, false, false),
                false,
            ),
            (exact(60), None, true),
            (None, exact(55), true),
        ] {
            let ([mut leader, mut replica], winners) = (pair(), restarted(winners));
            leader.observe(&winners, || DataId(3));
            leader.begin_tenure(FencingToken(8), &winners.log);
            leader.observe(&seen("2", Role::Primary, "d", 0), || DataId(3));
            let mut own = restarted(own);
            // Each process draws an id of its own.
            if let Log::History { id, .. } = &mut own.log {
                *id = "other".into();
            }
            replica.observe(&own, || DataId(4));
            replica.learn(&leader.lineages);
            let tail = replica.unsaved_tail(&own.log, FencingToken(8));
            assert_eq!(tail.is_some(), is_saved, "{winners:?} {own:?}");
        }
    }

    #[test]
    fn a_resynced_copy_is_not_saved_before_it_hears_of_its_leaders_history() {
        let [_, mut replica] = pair();
        let (own, leader) = (restarted(file("b", 55, true, false)), FencingToken(8));
        replica.observe(&own, || DataId(4));
        replica.begin_following(leader);
        let resynced = seen("2", Role::Parked, "unheard of", 0);
        replica.observe(&resynced, || DataId(4));
        assert!(replica.unsaved_tail(&resynced.log, leader).is_none());
        // A later leader may lack it. After a restart, the files may be others.
        assert!(
            replica
                .unsaved_tail(&resynced.log, FencingToken(9))
                .is_some()
        );
        let swapped = seen("3", Role::Parked, "b", 70);
        replica.observe(&swapped, || DataId(5));
        assert!(replica.unsaved_tail(&swapped.log, leader).is_some());
    }

    #[test]
    fn an_empty_copy_is_trusted_only_if_it_had_no_files() {
        for has_files in [false, true] {
            let [_, mut stored] = pair();
            let mut last = seen("1", Role::Parked, "b", 60);
            last.has_files = has_files;
            stored.observe(&last, || DataId(2));
            let mut empty = restarted(None);
            if let Log::History { is_empty, .. } = &mut empty.log {
                *is_empty = true;
            }
            stored.observe(&empty, || DataId(3));
            assert_eq!(stored.trusts_position(&empty.log), !has_files);
        }
    }
}
