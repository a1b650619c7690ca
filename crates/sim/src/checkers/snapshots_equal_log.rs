//! A snapshot and the rest of the log equal the whole log (basis of guarantees 2 and 5).
//!
//! This applies every committed entry to its own state, once. Each replica must get the same result
//! for the entry, whichever snapshot it started from. Sometimes, and at the end of every run, it
//! also reads a server's disk: snapshot and log must give a state with the same digest.

use std::collections::BTreeMap;

use quorate_consensus::{Body, Entry};
use quorate_coord::{Envelope, Outcome, State};
use quorate_replica::{AppliedEntry, apply_configuration};
use quorate_types::LogIndex;

use super::Violation;

/// How many entries pass between digests that are kept for comparison.
const DIGEST_EVERY: u64 = 16;

/// The state of the whole log.
#[derive(Debug)]
pub struct FullLog {
    state: State,
    digest_every: u64,
    digests: BTreeMap<LogIndex, u64>,
    /// States from disks that were compared.
    pub checked: u64,
}

impl Default for FullLog {
    fn default() -> Self {
        Self::new(State::new(), 1)
    }
}

impl FullLog {
    /// The log of a cluster that starts with this state. Digests are `rarity` times rarer than
    /// usual.
    #[must_use]
    pub fn new(state: State, rarity: u32) -> Self {
        Self {
            state,
            digest_every: DIGEST_EVERY * u64::from(rarity),
            digests: BTreeMap::new(),
            checked: 0,
        }
    }

    /// Applies a committed entry. Returns the outcome of its command, if it has one.
    ///
    /// # Errors
    /// If the replica that applied it got something else.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        logged: &Entry<Envelope>,
    ) -> Result<Option<Outcome>, Violation> {
        crate::capture::committed(logged);
        let mut events = Vec::new();
        let mut outcome = None;
        match &logged.body {
            Body::Command(envelope) => {
                outcome = Some(
                    self.state
                        .apply(logged.index, logged.term, envelope, &mut events),
                );
            }
            Body::OwnTerm => self.state.note_applied(logged.index, logged.term),
            Body::Configuration(configuration) => {
                apply_configuration(&mut self.state, logged, configuration, &mut events);
            }
        }
        if entry.index.0.is_multiple_of(self.digest_every) {
            self.digests.insert(entry.index, self.state.digest());
        }
        let (revision, cluster_time) = (self.state.revision(), self.state.cluster_time());
        if events != entry.events
            || (revision, cluster_time) != (entry.revision, entry.cluster_time)
        {
            return Err(violation(format!(
                "entry {} gave {:?} at revision {} on a replica; the whole log gives {events:?} at {revision}",
                entry.index, entry.events, entry.revision
            )));
        }
        Ok(outcome)
    }

    /// The state of the whole log.
    #[must_use]
    pub fn state(&self) -> &State {
        &self.state
    }

    /// The newest index up to `most` for which a digest is kept.
    #[must_use]
    pub fn comparable(&self, most: LogIndex) -> LogIndex {
        let newest = self.state.applied().0;
        if most >= newest {
            return newest;
        }
        let known = self.digests.range(..=most).next_back();
        known.map_or(LogIndex::ZERO, |(index, _)| *index)
    }

    /// Compares the state from a server's snapshot and log.
    ///
    /// # Errors
    /// If the whole log gives another state.
    pub fn on_rebuilt(&mut self, server: usize, rebuilt: &State) -> super::Verdict {
        let (index, found) = (rebuilt.applied().0, rebuilt.digest());
        let expected = if index == self.state.applied().0 {
            Some(self.state.digest())
        } else {
            self.digests.get(&index).copied()
        };
        let Some(expected) = expected else {
            return Ok(());
        };
        self.checked += 1;
        if expected == found {
            return Ok(());
        }
        Err(violation(format!(
            "server {}: its snapshot with the log's tail gives the state {found:016x} at index {index}; the whole log gives \
             {expected:016x}",
            server + 1
        )))
    }
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "snapshots_equal_log",
        guarantee: "2, 5: a snapshot and the log's tail are as good as the whole log",
        what,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_coord::{Command, RequestKey};
    use quorate_types::GroupSpec;
    use quorate_types::{
        ClusterTime, ContractVersion, GroupName, Principal, RequestId, Term, TraceId, WallTime,
    };

    fn created(index: u64, name: &str) -> Entry<Envelope> {
        let group = GroupName::new(name).unwrap();
        let envelope = Envelope {
            principal: Principal::new("t").unwrap(),
            request: RequestKey::Caller(RequestId(u128::from(index))),
            trace: TraceId(1),
            wall: WallTime(0),
            cluster_time: ClusterTime(index),
            contract: ContractVersion(1),
            command: Command::CreateGroups {
                groups: vec![(group, GroupSpec::default())],
            },
        };
        Entry {
            index: LogIndex(index),
            term: Term(1),
            body: Body::Command(envelope.into()),
        }
    }

    fn applied(state: &mut State, entry: &Entry<Envelope>) -> AppliedEntry {
        let Body::Command(envelope) = &entry.body else {
            panic!("a command")
        };
        let mut events = Vec::new();
        let _ = state.apply(entry.index, entry.term, envelope, &mut events);
        AppliedEntry {
            index: entry.index,
            term: entry.term,
            revision: state.revision(),
            cluster_time: state.cluster_time(),
            trace: envelope.trace,
            events,
        }
    }

    #[test]
    fn a_replica_or_a_disk_that_makes_another_state_is_reported() {
        let mut full = FullLog::default();
        let mut replica = State::new();
        let entry = created(1, "a");
        let same = applied(&mut replica, &entry);
        assert!(full.on_committed(&same, &entry).is_ok());
        assert!(full.on_rebuilt(0, &replica).is_ok());
        let mut other = State::new();
        applied(&mut other, &created(1, "b"));
        assert!(full.on_rebuilt(0, &other).is_err());
        // A replica that lost its groups applies the next entry at another revision.
        let mut forgetful = State::new();
        forgetful.note_applied(LogIndex(1), Term(1));
        let entry = created(2, "c");
        let differs = applied(&mut forgetful, &entry);
        assert!(full.on_committed(&differs, &entry).is_err());
    }
}
