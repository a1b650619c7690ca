//! A leader commits an entry only when a commit quorum holds it durably; in a joint configuration,
//! a quorum of each half (guarantees 1 and 5; protocol, section 1; Raft thesis, sections 3.6.2 and
//! 4.3).
//!
//! This records what each server's disk holds, from writes ordered and syncs confirmed, and counts
//! quorums itself. It ignores which of them the leader has heard of.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use quorate_consensus::{Configuration, WriteSeq};
use quorate_types::{LogIndex, ReplicaId, Term};

use super::{Verdict, Violation};
use crate::reference::Quorum;

/// A change of a log that is not durable yet.
#[derive(Debug)]
struct Change {
    seq: WriteSeq,
    truncate_from: Option<LogIndex>,
    purge_through: Option<LogIndex>,
    entries: Vec<(LogIndex, Term)>,
}

/// What a server's disk holds.
#[derive(Debug, Default)]
struct Held {
    /// Everything up to here is in a snapshot, and so was committed.
    base: LogIndex,
    terms: BTreeMap<LogIndex, Term>,
    ordered: VecDeque<Change>,
    /// A fault made the disk lose what it had promised, so it is no longer checked.
    is_excused: bool,
    /// The newest configuration in its log after its last step, by which it decides.
    decides_by: Arc<Configuration>,
}

impl Held {
    fn has(&self, index: LogIndex, term: Term) -> bool {
        self.is_excused || index <= self.base || self.terms.get(&index) == Some(&term)
    }

    fn carry_out(&mut self, change: Change) {
        if let Some(from) = change.truncate_from {
            self.terms.split_off(&from);
        }
        if let Some(through) = change.purge_through {
            self.base = self.base.max(through);
            self.terms = self.terms.split_off(&through.next());
        }
        self.terms.extend(change.entries);
    }
}

/// All disks, and how far the log is known to be committed.
#[derive(Debug, Default)]
pub struct Commits {
    disks: BTreeMap<ReplicaId, Held>,
    committed: LogIndex,
    /// Advances of the commit index that were checked.
    pub checked: u64,
    /// Those that a joint configuration decided.
    pub joint: u64,
}

impl Commits {
    /// A server started with this log on its disk.
    pub fn on_boot(
        &mut self,
        id: ReplicaId,
        base: LogIndex,
        entries: impl Iterator<Item = (LogIndex, Term)>,
        is_excused: bool,
    ) {
        let held = self.disks.entry(id).or_default();
        held.base = base;
        held.terms = entries.collect();
        held.ordered.clear();
        held.is_excused |= is_excused;
        held.decides_by = Arc::default();
    }

    /// A server's log writer was told to change the log.
    pub fn on_ordered(
        &mut self,
        id: ReplicaId,
        seq: WriteSeq,
        truncate_from: Option<LogIndex>,
        purge_through: Option<LogIndex>,
        entries: Vec<(LogIndex, Term)>,
    ) {
        let change = Change {
            seq,
            truncate_from,
            purge_through,
            entries,
        };
        self.disks.entry(id).or_default().ordered.push_back(change);
    }

    /// A server's disk has synced everything up to this write.
    pub fn on_durable(&mut self, id: ReplicaId, through: WriteSeq) {
        let held = self.disks.entry(id).or_default();
        while let Some(change) = held.ordered.pop_front_if(|change| change.seq <= through) {
            held.carry_out(change);
        }
    }

    /// A server has stepped: its commit index, and the newest configuration in its log.
    ///
    /// # Errors
    /// If it is the first to commit an entry that no quorum holds.
    pub fn on_step(
        &mut self,
        id: ReplicaId,
        commit: LogIndex,
        term: Option<Term>,
        newest: &Arc<Configuration>,
    ) -> Verdict {
        let mut verdict = Ok(());
        if commit > self.committed {
            self.committed = commit;
            // The one before the step, which may have appended the next configuration.
            let by = self.disks.get(&id).map(|held| &held.decides_by);
            if let Some(by) = by.filter(|by| !by.incoming.voters.is_empty())
                && let Some(term) = term
            {
                self.checked += 1;
                self.joint += u64::from(by.outgoing.is_some());
                verdict = self.check(id, commit, term, by);
            }
        }
        let held = self.disks.entry(id).or_default();
        held.decides_by = Arc::clone(newest);
        verdict
    }

    fn check(&self, id: ReplicaId, index: LogIndex, term: Term, by: &Configuration) -> Verdict {
        let has = |voter: &ReplicaId| {
            let held = self.disks.get(voter);
            held.is_some_and(|held| held.has(index, term))
        };
        let lacking = std::iter::once(&by.incoming)
            .chain(&by.outgoing)
            .find(|half| !Quorum::Commit.is_met_in(half, has));
        let Some(half) = lacking else { return Ok(()) };
        let holders: Vec<_> = half.voters.iter().filter(|voter| has(voter)).collect();
        Err(Violation {
            checker: "commits_are_held",
            guarantee: "1, 5: an entry is committed when a quorum holds it durably, in a joint configuration one of each half",
            what: format!(
                "{id} committed entry {index} of term {term}, but only {holders:?} of {:?} hold it ({by:?})",
                half.voters
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use quorate_consensus::VoterSet;

    fn set(ids: &[u64]) -> VoterSet {
        VoterSet::majority(ids.iter().copied().map(ReplicaId).collect::<BTreeSet<_>>())
    }

    /// The verdict when `holders` have entry 1 of term 1, and a server commits it.
    fn commit(holders: &[u64], outgoing: Option<&[u64]>) -> Verdict {
        let by = Arc::new(Configuration {
            incoming: set(&[1, 2, 3]),
            outgoing: outgoing.map(set),
            ..Configuration::default()
        });
        let mut commits = Commits::default();
        let (leader, none) = (ReplicaId(1), LogIndex::ZERO);
        commits.on_step(leader, none, Some(Term(1)), &by)?;
        for id in holders.iter().copied().map(ReplicaId) {
            let entries = vec![(LogIndex(1), Term(1))];
            commits.on_ordered(id, WriteSeq(1), None, None, entries);
            commits.on_durable(id, WriteSeq(1));
        }
        commits.on_step(leader, LogIndex(1), Some(Term(1)), &by)
    }

    #[test]
    fn a_commit_without_a_quorum_of_each_half_is_reported() {
        assert!(commit(&[1, 3], None).is_ok());
        assert!(commit(&[1], None).is_err());
        assert!(commit(&[1, 3, 4], Some(&[3, 4, 5])).is_ok());
        assert!(commit(&[1, 2, 3], Some(&[3, 4, 5])).is_err());
        assert!(commit(&[3, 4, 5], Some(&[3, 4, 5])).is_err());
    }

    #[test]
    fn what_is_ordered_and_not_synced_or_was_dropped_does_not_count() {
        let mut commits = Commits::default();
        let by = Arc::new(Configuration {
            incoming: set(&[1]),
            ..Configuration::default()
        });
        let id = ReplicaId(1);
        let entries = |term| vec![(LogIndex(1), Term(term)), (LogIndex(2), Term(term))];
        commits
            .on_step(id, LogIndex::ZERO, Some(Term(1)), &by)
            .unwrap();
        commits.on_ordered(id, WriteSeq(1), None, None, entries(1));
        assert!(
            commits
                .on_step(id, LogIndex(1), Some(Term(1)), &by)
                .is_err()
        );
        commits.on_durable(id, WriteSeq(1));
        commits.on_ordered(id, WriteSeq(2), Some(LogIndex(2)), None, Vec::new());
        commits.on_durable(id, WriteSeq(2));
        assert!(
            commits
                .on_step(id, LogIndex(2), Some(Term(1)), &by)
                .is_err()
        );
    }
}
