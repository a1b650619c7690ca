//! What a witness does instead of applying entries: it advances in the log, and its snapshots
//! contain only its position (protocol, section 6).
//!
//! Deliberately absent: which entries its log may drop, which consensus decides.

use quorate_consensus::{LogPosition, SnapshotMeta};
use quorate_coord::State;
use quorate_types::{FeatureLevel, LogIndex, Time};

use crate::level::level_of;
use crate::output::Output;
use crate::replica::Replica;

/// The state of a witness: only its position in the log, and the feature level there.
pub(crate) fn bare(at: LogPosition, level: FeatureLevel) -> State {
    let mut state = State::new();
    state.note_applied(at.index, at.term);
    state.note_feature_level(level);
    state
}

impl Replica {
    /// Whether this replica votes and keeps the log, but has no state.
    #[must_use]
    pub fn is_witness(&self) -> bool {
        self.consensus.is_witness()
    }

    /// Advances over committed entries without applying them. Drops any state from before this
    /// replica knew that it is a witness.
    pub(crate) fn pass_through(&mut self, now: Time, through: LogIndex, out: &mut Vec<Output>) {
        let term = self.consensus.term_at(through);
        let at = LogPosition {
            term: term.expect("the log holds what was just committed"),
            index: through,
        };
        let passed = self.consensus.entries(self.applied.index.next(), through);
        let level = passed.iter().map(level_of).max().unwrap_or_default();
        let level = level.max(self.state.feature_level());
        self.replace_state(now, bare(at, level), out);
    }

    /// Starts at a position that the leader names, by saving a snapshot of its own.
    pub(crate) fn start_at(&mut self, meta: SnapshotMeta, out: &mut Vec<Output>) {
        self.applied.starting = Some(meta.clone());
        self.save_bare(meta, out);
    }

    /// Orders a snapshot of the position `index`, which is committed.
    /// `None` if the configuration there does not have this replica as a witness yet: started from
    /// it, the replica would take itself for a member that lost its state.
    pub(crate) fn save_place(
        &self,
        index: LogIndex,
        out: &mut Vec<Output>,
    ) -> Option<SnapshotMeta> {
        let term = self.consensus.term_at(index)?;
        let meta = SnapshotMeta {
            last: LogPosition { term, index },
            configuration: self.consensus.configuration_at(index),
        };
        if !meta.configuration.is_witness(self.id()) {
            return None;
        }
        self.save_bare(meta.clone(), out);
        Some(meta)
    }

    fn save_bare(&self, meta: SnapshotMeta, out: &mut Vec<Output>) {
        let state = Box::new(bare(meta.last, self.state.feature_level()));
        out.push(Output::SaveSnapshot { meta, state });
    }
}
