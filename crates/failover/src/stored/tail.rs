//! Finds the writes of a copy that its leader's history lacks (docs/guides/divergence.md).

use quorate_types::{DataPosition, FencingToken, TailRange};
use serde::{Deserialize, Serialize};

use super::{Fork, Stored};
use crate::driver::{Log, Observation, Role, Tail};

/// Data from outside the set has no position, so its tail ends at one of so many offsets.
const OUTSIDE_OFFSETS: u64 = 1_000_000_000;

/// A copy's log from before its tail was read. Redis serves its backlog only as a primary, and that
/// moment gives the same data a new history id. The copy must not lose its vote by it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pin {
    log: Log,
    /// The id that the data has had since.
    alias: Option<String>,
    /// True until the order to follow or to lead: any new id is such an alias.
    pub(super) is_open: bool,
}

impl Pin {
    /// The log that a history id stands for, if it is the alias.
    pub(super) fn log_of(&self, id: &String) -> Option<&Log> {
        (self.alias.as_ref() == Some(id)).then_some(&self.log)
    }
}

impl Stored {
    /// The last position of each tenure in the history that ends at `end`, the oldest first.
    pub(crate) fn history(&self, end: DataPosition) -> Vec<DataPosition> {
        self.history_by(end, |fork| fork.base)
    }

    /// Whether a tenure began with all writes up to `own`. That holds across restarts too, unlike
    /// the offsets of a stream.
    pub(super) fn contains(&self, token: FencingToken, own: DataPosition) -> bool {
        let history = |end| self.history_by(end, |fork| fork.base.or(fork.loaded));
        let theirs = history(DataPosition { token, offset: 0 });
        DataPosition::last_common(&history(own), &theirs) >= Some(own)
    }

    fn history_by(
        &self,
        end: DataPosition,
        base_of: impl Fn(&Fork) -> Option<DataPosition>,
    ) -> Vec<DataPosition> {
        let base = |later: &DataPosition| {
            let mut forks = self.lineages.iter().map(|lineage| &lineage.fork);
            let fork = forks.find(|fork| fork.token == later.token)?;
            base_of(fork).filter(|base| base.token < later.token)
        };
        let mut history: Vec<_> = std::iter::successors(Some(end), base).collect();
        history.reverse();
        history
    }

    /// What a copy would lose by following a tenure, unless that is saved.
    pub(crate) fn unsaved_tail(&self, log: &Log, token: FencingToken) -> Option<Tail> {
        let (copy, own) = (self.copy.as_ref()?, self.exact_position(log));
        let has_no_tail = match own {
            Some(own) => own.token >= token || own.token == FencingToken::ZERO,
            // Its tail was saved before the order to follow. A history that has come since is the
            // leader's, even if no agent has reported it yet.
            None => copy.followed == token,
        };
        if has_no_tail {
            return None;
        }
        let theirs = self.history(DataPosition { token, offset: 0 });
        let tenures = own.map(|it| self.history(it)).unwrap_or_default();
        let fork = DataPosition::last_common(&tenures, &theirs);
        let has_led = copy.fork.is_some() || own.is_some_and(|it| it.token == self.led);
        let has_gap = fork.is_some_and(|it| has_led && self.may_have_gap(log, it));
        let loaded = self.loaded_rank(log).unwrap_or_default();
        let last = match self.is_from_outside(log) && !has_led {
            true => FencingToken::ZERO,
            false => self.led.max(self.joined).max(loaded.token),
        };
        let has_diverged = match (fork, log) {
            (Some(_), _) => has_gap || own > fork,
            (None, Log::History { is_empty: true, .. }) => false,
            // What a failed resync has left. Intact data can lack an offset too: that from a
            // file, or after a link broke during a pause that no agent has seen.
            (None, Log::History { id, offset, .. })
                if offset.is_none() && copy.origin.as_ref() != Some(id) && copy.followed > last =>
            {
                false
            }
            // It is not from the set, so it may be the only copy.
            (None, _) if last == FencingToken::ZERO => {
                copy.followed == FencingToken::ZERO && !self.has_adopted(token, log)
            }
            // No stream can be compared, as after a restart from an append-only file. So save the
            // copy, unless it is known to be contained.
            (None, _) => {
                let end = own.filter(|_| !has_led).or(self.loaded_end(log));
                let is_contained = end.is_some_and(|end| self.contains(token, end));
                last < token && !is_contained
            }
        };
        // A range names its tail, and one node may bring data from outside several times.
        let offset = match last {
            FencingToken::ZERO => 1 + copy.data.0 % OUTSIDE_OFFSETS,
            _ => 0,
        };
        let end = own.unwrap_or(DataPosition {
            token: last,
            offset,
        });
        let mut tokens = theirs.iter().map(|tenure| tenure.token);
        let successor = tokens.find(|token| *token > fork.unwrap_or(end).token)?;
        let range = TailRange {
            fork: fork.unwrap_or_default(),
            end,
            successor,
        };
        let is_saved = copy
            .saved
            .is_some_and(|it| it.end == end && it.fork <= range.fork);
        (has_diverged && !is_saved).then_some(Tail {
            shard: self.shard?,
            range,
            tenures,
            has_gap,
            led: copy.fork.as_ref().map(|fork| fork.token),
        })
    }

    /// Whether this former primary has been without a backlog since a fork. Its writes of that time
    /// have raised no offset.
    fn may_have_gap(&self, log: &Log, fork: DataPosition) -> bool {
        let Log::History {
            id, has_backlog, ..
        } = log
        else {
            return false;
        };
        let mut forks = self.lineages.iter().map(|lineage| &lineage.fork);
        let was_copied = forks.any(|fork| fork.parent.as_ref() == Some(id));
        // A restart drops the backlog too, but no write follows that.
        let is_same_run = self.copy.as_ref().is_some_and(|it| it.fork.is_some());
        !has_backlog && is_same_run || self.alone > Some(fork) && !was_copied
    }

    /// Call it before the driver is told to save a tail.
    pub(crate) fn begin_saving(&mut self, log: &Log) {
        let pin = &mut self.copy.as_mut().expect("a log was observed").pin;
        let alias = pin.take().and_then(|it| it.alias);
        *pin = Some(Pin {
            log: log.clone(),
            alias,
            is_open: true,
        });
    }

    pub(crate) fn note_saved(&mut self, range: TailRange) {
        if let Some(copy) = &mut self.copy {
            copy.saved = Some(range);
        }
    }

    /// Gives an observation the log that its data had before the tail was read.
    pub(crate) fn resolve_alias(&mut self, seen: &mut Observation) {
        let copy = self.copy.as_mut().filter(|it| it.run == seen.run);
        let Some(pin) = copy.and_then(|copy| copy.pin.as_mut()) else {
            return;
        };
        let Log::History {
            id,
            offset: Some(_),
            ..
        } = &seen.log
        else {
            return;
        };
        pin.is_open &= !matches!(seen.role, Role::Following { .. });
        if pin.is_open && !matches!(&pin.log, Log::History { id: own, .. } if own == id) {
            pin.alias = Some(id.clone());
        }
        if let Some(log) = pin.log_of(id) {
            seen.log = log.clone();
        }
    }
}
