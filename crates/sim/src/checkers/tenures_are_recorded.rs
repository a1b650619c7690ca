//! The record has every beginning and end of a tenure once, its items are numbered without gaps, and
//! the state's tree seals just these items (docs/guides/audit.md).

use std::collections::BTreeMap;

use quorate_coord::{Event, State};
use quorate_record::{Change, Frontier, Item, Moved, hash_of};
use quorate_replica::AppliedEntry;
use quorate_types::{GroupName, Phase, TenureNumber};

use super::{Verdict, Violation};

/// Who leads each group, by the record alone.
#[derive(Debug, Default)]
pub struct Recorded {
    led: BTreeMap<GroupName, TenureNumber>,
    tree: Frontier,
    was_on: bool,
    /// Items that were checked.
    pub checked: u64,
}

fn led(state: &State) -> BTreeMap<GroupName, TenureNumber> {
    let leads = |phase| matches!(phase, Phase::Active | Phase::Draining | Phase::Revoking);
    let led = state.groups().iter().filter(|group| leads(group.phase));
    led.filter_map(|group| Some((group.key.name.clone(), group.tenure.as_ref()?.number)))
        .collect()
}

impl Recorded {
    /// An entry was committed, after which the state is this.
    ///
    /// # Errors
    /// If the record does not follow the state.
    pub fn on_committed(&mut self, entry: &AppliedEntry, state: &State) -> Verdict {
        let broken = |what: String| {
            Err(Violation {
                checker: "tenures_are_recorded",
                guarantee: "6: every governance transition is recorded once",
                what: format!("after entry {}: {what}", entry.index),
            })
        };
        for event in &entry.events {
            let Event::Recorded { number, item } = event else {
                continue;
            };
            self.checked += 1;
            if *number != self.tree.size() {
                return broken(format!("item {number} follows {}", self.tree.size()));
            }
            let item = &item.encode();
            self.tree.add(hash_of(item));
            let Ok(item) = Item::decode(item) else {
                return broken(format!("item {number} cannot be read"));
            };
            if let Err(why) = self.follow(&item) {
                return broken(why);
            }
        }
        if self.tree != *state.record().tree() {
            return broken("the state's tree seals other items".to_owned());
        }
        let now = led(state);
        if self.was_on && state.record().is_recorded() && self.led != now {
            return broken(format!(
                "by the record {:?} are led, really {now:?}",
                self.led
            ));
        }
        self.was_on = state.record().is_recorded();
        self.led = now;
        Ok(())
    }

    fn follow(&mut self, item: &Item) -> Result<(), String> {
        for change in &item.changes {
            let Change::Tenures(moves) = change else {
                continue;
            };
            let moves = moves.unpack(item.revision).ok_or("moves cannot be read")?;
            for moved in moves {
                let known = match moved.moved {
                    Moved::Began { .. } => self.led.insert(moved.group.clone(), moved.tenure),
                    Moved::Ended { .. } => self.led.remove(&moved.group),
                };
                let expected = match moved.moved {
                    Moved::Began { .. } => None,
                    Moved::Ended { .. } => Some(moved.tenure),
                };
                if self.was_on && known != expected {
                    return Err(format!("{moved:?} while tenure {known:?} was recorded"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{ClusterTime, LogIndex, Revision, Term, TraceId};

    use super::*;

    #[test]
    fn an_item_that_the_tree_does_not_have_is_reported() {
        let bytes = State::new().record_restore(State::new().record().tree());
        let item = std::sync::Arc::new(Item::decode(&bytes).unwrap().into());
        let entry = AppliedEntry {
            index: LogIndex(1),
            term: Term(1),
            revision: Revision(1),
            cluster_time: ClusterTime::default(),
            trace: TraceId::default(),
            events: vec![Event::Recorded { number: 0, item }],
        };
        let state = State::new();
        assert!(Recorded::default().on_committed(&entry, &state).is_err());
        let nothing = AppliedEntry {
            events: Vec::new(),
            ..entry
        };
        assert!(Recorded::default().on_committed(&nothing, &state).is_ok());
    }
}
