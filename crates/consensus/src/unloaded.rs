//! The part of a witness's log that is only on its disk (protocol, section 6). The witness must
//! keep these entries for an absent member, for however long, so memory holds only their terms.

use std::ops::RangeInclusive;

use quorate_types::{LogIndex, Term};

use crate::{Entry, LogPosition, Message};

/// A [`Message::Suffix`] whose entries are still to be read from disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnloadedSuffix {
    /// About how much to read.
    pub bytes_max: usize,
    pub(crate) term: Term,
    pub(crate) request: u64,
    pub(crate) previous: LogPosition,
    pub(crate) through: LogIndex,
    pub(crate) end: LogPosition,
    pub(crate) commit: LogIndex,
}

impl UnloadedSuffix {
    /// The entries to read, from the first on. All are committed and durable.
    #[must_use]
    pub fn indexes(&self) -> RangeInclusive<LogIndex> {
        self.previous.index.next()..=self.through
    }

    /// The message with the entries that were read.
    #[must_use]
    pub fn with<C>(self, entries: Vec<Entry<C>>) -> Message<C> {
        Message::Suffix {
            term: self.term,
            request: self.request,
            previous: self.previous,
            entries,
            end: self.end,
            commit: self.commit,
        }
    }
}

/// The position before the first unloaded entry, then the last one of each term.
///
/// # Invariants
/// - Either empty, or at least two positions with rising indexes.
/// - The entries are committed and durable.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Unloaded(Vec<LogPosition>);

impl Unloaded {
    pub(crate) fn new(positions: Vec<LogPosition>) -> Self {
        assert!(
            positions.is_sorted_by(|a, b| a.index < b.index && a.term <= b.term),
            "unloaded entries out of order: {positions:?}"
        );
        match positions.len() {
            0 | 1 => Self::default(),
            _ => Self(positions),
        }
    }

    /// The position before the first entry, if there is one.
    pub(crate) fn start(&self) -> Option<LogPosition> {
        self.0.first().copied()
    }

    pub(crate) fn last(&self) -> Option<LogPosition> {
        self.0.last().copied()
    }

    /// Adds the entries that follow `previous`.
    pub(crate) fn extend<C>(&mut self, previous: LogPosition, entries: &[Entry<C>]) {
        for entry in entries {
            match self.0.as_mut_slice() {
                [] => self.0.extend([previous, entry.position()]),
                [_, .., last] if last.term == entry.term => *last = entry.position(),
                _ => self.0.push(entry.position()),
            }
        }
    }

    /// Forgets the entries up to `through`, and returns its position. `None` if it is not unloaded.
    pub(crate) fn purge(&mut self, through: LogIndex) -> Option<LogPosition> {
        self.start().filter(|start| start.index < through)?;
        let start = self.position(through)?;
        let rest = self.0.iter().copied().filter(|it| it.index > through);
        *self = Self::new(std::iter::once(start).chain(rest).collect());
        Some(start)
    }

    /// The last position at or before `index` whose term is at most `term`; `None` if that is
    /// before the start.
    pub(crate) fn last_at_most(&self, index: LogIndex, term: Term) -> Option<LogPosition> {
        self.start().filter(|start| start.index <= index)?;
        let end = self.0.iter().rfind(|it| it.term <= term)?;
        self.position(index.min(end.index))
    }

    fn position(&self, index: LogIndex) -> Option<LogPosition> {
        let term = self.0.iter().find(|it| it.index >= index)?.term;
        Some(LogPosition { term, index })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Body;

    fn at(index: u64, term: u64) -> LogPosition {
        LogPosition {
            term: Term(term),
            index: LogIndex(index),
        }
    }

    #[test]
    fn terms_are_known_without_the_entries() {
        let entries = [(3, 1), (4, 1), (5, 3), (6, 3), (7, 4)].map(|(index, term)| Entry::<()> {
            index: LogIndex(index),
            term: Term(term),
            body: Body::OwnTerm,
        });
        let mut unloaded = Unloaded::default();
        unloaded.extend(at(2, 1), &entries);
        assert_eq!(unloaded.0, [at(2, 1), at(4, 1), at(6, 3), at(7, 4)]);
        let found = |index, term| unloaded.last_at_most(LogIndex(index), Term(term));
        assert_eq!(found(5, 3), Some(at(5, 3)));
        assert_eq!(found(9, 2), Some(at(4, 1)));
        assert_eq!(found(2, 1), Some(at(2, 1)));
        assert_eq!([found(1, 1), found(5, 0)], [None, None]);
        assert_eq!(unloaded.purge(LogIndex(2)), None);
        assert_eq!(unloaded.purge(LogIndex(5)), Some(at(5, 3)));
        assert_eq!(unloaded.0, [at(5, 3), at(6, 3), at(7, 4)]);
        assert_eq!(unloaded.purge(LogIndex(7)), Some(at(7, 4)));
        assert_eq!(unloaded.start(), None);
    }
}
