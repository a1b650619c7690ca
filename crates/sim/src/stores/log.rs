//! A copy of a shard on a simulated disk: a log of writes, each with an id.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;

use quorate_client::replica::ReplicaLog;
use quorate_types::{DataId, DataPosition, FencingToken, Revision, SLOTS, Slots};

/// A write: its key's slot, and a number that no other has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Write {
    pub(super) slot: u32,
    pub(super) id: u32,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Change {
    Begin,
    Put(Write),
    Clear(Slots),
}

pub(super) type Entry = (FencingToken, Change);

#[derive(Debug, Default)]
struct File {
    entries: Vec<Entry>,
    confirmed: Revision,
}

/// Clones share the file: one is on the disk, another in the process.
#[derive(Clone, Debug)]
pub(super) struct Log {
    data: DataId,
    file: Rc<RefCell<File>>,
}

impl Log {
    pub(super) fn new(data: DataId) -> Self {
        let file = Rc::default();
        Self { data, file }
    }

    pub(super) fn push(&self, change: Change) {
        let token = self.position().token;
        self.file.borrow_mut().entries.push((token, change));
    }

    /// The writes that a reader would find.
    pub(super) fn writes(&self) -> BTreeSet<Write> {
        let mut writes = BTreeSet::new();
        for (_, change) in &self.file.borrow().entries {
            match change {
                Change::Begin => {}
                Change::Put(write) => drop(writes.insert(*write)),
                Change::Clear(slots) => writes.retain(|it: &Write| !slots.contains(it.slot)),
            }
        }
        writes
    }

    /// Deletes the writes outside some slots, and returns them.
    pub(super) fn keep_only(&self, slots: Slots) -> BTreeSet<Write> {
        let mut garbage = self.writes();
        garbage.retain(|it| !slots.contains(it.slot));
        if !garbage.is_empty() {
            for (from, to) in [(0, slots.from), (slots.to, SLOTS)] {
                self.push(Change::Clear(Slots { from, to }));
            }
        }
        garbage
    }

    /// How many entries a follower at `at` keeps, and up to `most` that it then appends.
    pub(super) fn after(&self, at: DataPosition, most: usize) -> (usize, Vec<Entry>) {
        let entries = &self.file.borrow().entries;
        let length = usize::try_from(at.offset).expect("a short log");
        if length == 0 || entries.get(length - 1).is_some_and(|it| it.0 == at.token) {
            return (
                length,
                entries.iter().skip(length).take(most).copied().collect(),
            );
        }
        let older = entries.partition_point(|it| it.0 <= at.token);
        (older.min(length - 1), Vec::new())
    }

    pub(super) fn replace_tail(&self, kept: usize, entries: Vec<Entry>) {
        let file = &mut self.file.borrow_mut().entries;
        file.truncate(kept);
        file.extend(entries);
    }
}

impl ReplicaLog for Log {
    fn data_id(&self) -> DataId {
        self.data
    }

    fn position(&self) -> DataPosition {
        let entries = &self.file.borrow().entries;
        DataPosition {
            token: entries.last().map(|it| it.0).unwrap_or_default(),
            offset: entries.len() as u64,
        }
    }

    fn begin(&mut self, token: FencingToken) -> io::Result<()> {
        self.file.borrow_mut().entries.push((token, Change::Begin));
        Ok(())
    }

    fn take_slots(&mut self, slots: Slots, from: &Self) -> io::Result<()> {
        self.push(Change::Clear(slots));
        let writes = from
            .writes()
            .into_iter()
            .filter(|it| slots.contains(it.slot));
        writes.for_each(|write| self.push(Change::Put(write)));
        Ok(())
    }

    fn confirmed(&self) -> Revision {
        self.file.borrow().confirmed
    }

    fn store_confirmed(&mut self, version: Revision) -> io::Result<()> {
        self.file.borrow_mut().confirmed = version;
        Ok(())
    }
}
