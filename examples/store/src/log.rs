//! One copy of a shard: a log on disk with one JSON object a line, and the keys that follow from
//! it.

mod divergence;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use quorate_client::divergence::Outcome;
use quorate_client::replica::{ReplicaLog, new_data_id};
use quorate_client::{DataId, DataPosition, FencingToken, Revision, Slots, slot_of};
use serde::{Deserialize, Serialize};

use crate::disk::replace_file;

/// What an entry changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    /// A tenure begins. A follower has joined it once it has this entry.
    Begin,
    Put {
        key: String,
        /// As the log's format has it.
        value: String,
        /// In the asynchronous mode, what the client asked for.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        command: Vec<String>,
    },
    /// The outcome of the diverged write at `origin`, and the value that it leaves.
    Merged {
        key: String,
        value: Option<String>,
        origin: DataPosition,
        outcome: Outcome,
    },
    /// Converts all values to this format. One entry, so that no copy has half of it.
    Format(u32),
    /// Removes the keys of these slots, before those of another shard are written.
    Clear(Slots),
}

/// Two logs with an entry at the same position are the same up to there, except for values that one
/// of them has compacted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) at: DataPosition,
    pub(crate) change: Change,
    /// If a compaction has dropped values just before this entry: the last write that overwrote
    /// one. A log that ends between the two has neither value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    needs: Option<DataPosition>,
}

impl Entry {
    /// About its length as JSON.
    pub(crate) fn size_bytes(&self) -> usize {
        80 + match &self.change {
            Change::Put { key, value, .. }
            | Change::Merged {
                key,
                value: Some(value),
                ..
            } => key.len() + value.len(),
            _ => 0,
        }
    }
}

/// The file's first line is the copy's id, so the id is lost with the data.
#[derive(Debug)]
pub(crate) struct Log {
    path: PathBuf,
    file: File,
    data: DataId,
    confirmed: Revision,
    entries: Vec<Entry>,
    /// The highest `needs` of any entry.
    needs: Option<DataPosition>,
    /// The last entry up to which no value is missing.
    whole: DataPosition,
    keys: BTreeMap<String, String>,
    /// Each key's last write, and its origin if a merge made it.
    last_writes: BTreeMap<String, (DataPosition, Option<DataPosition>)>,
    /// The outcomes of diverged writes. They move to another shard with their keys.
    ledger: BTreeMap<(String, DataPosition), Outcome>,
    format: u32,
    /// Entries up to here are never dropped again, as far as this node has heard.
    pub(crate) acknowledged: DataPosition,
}

/// Values of format 2 begin with their length.
fn encode(value: &str, format: u32) -> String {
    match format {
        1 => value.to_owned(),
        _ => format!("{}:{value}", value.len()),
    }
}

fn decode(value: &str, format: u32) -> &str {
    let split = value.split_once(':').filter(|_| format > 1);
    split.map_or(value, |(_, value)| value)
}

fn lines<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    for entry in entries {
        serde_json::to_writer(&mut text, entry)?;
        text.push(b'\n');
    }
    Ok(text)
}

impl Log {
    /// Opens a log, or creates an empty one. A last line that was cut short is dropped.
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        if !path.try_exists()? {
            let id = serde_json::to_string(&new_data_id())?;
            replace_file(path, format!("{id}\n").as_bytes())?;
        }
        let bytes = std::fs::read(path)?;
        let end = bytes.iter().rposition(|it| *it == b'\n').unwrap_or(0);
        let mut lines = bytes[..end].split(|it| *it == b'\n');
        let confirmed = match std::fs::read(path.with_extension("confirmed")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Revision::ZERO,
            text => serde_json::from_slice(&text?)?,
        };
        let mut log = Self {
            path: path.to_owned(),
            file: File::options().append(true).open(path)?,
            data: serde_json::from_slice(lines.next().unwrap_or_default())?,
            confirmed,
            entries: Vec::new(),
            needs: None,
            whole: DataPosition::default(),
            keys: BTreeMap::new(),
            last_writes: BTreeMap::new(),
            ledger: BTreeMap::new(),
            format: 1,
            acknowledged: DataPosition::default(),
        };
        for line in lines {
            log.apply(serde_json::from_slice(line)?);
        }
        log.file.set_len(end as u64 + 1)?;
        // The last process may have died before its sync.
        log.file.sync_data()?;
        Ok(log)
    }

    fn apply(&mut self, entry: Entry) {
        match &entry.change {
            Change::Begin => {}
            Change::Put { key, value, .. } => {
                self.keys.insert(key.clone(), value.clone());
                self.last_writes.insert(key.clone(), (entry.at, None));
            }
            Change::Merged {
                key,
                value,
                origin,
                outcome,
            } => {
                self.ledger.insert((key.clone(), *origin), *outcome);
                if let Some(value) = value {
                    self.keys.insert(key.clone(), value.clone());
                    self.last_writes
                        .insert(key.clone(), (entry.at, Some(*origin)));
                }
            }
            Change::Format(format) => {
                for value in self.keys.values_mut() {
                    *value = encode(decode(value, self.format), *format);
                }
                self.format = *format;
            }
            Change::Clear(slots) => {
                let stays = |key: &String| !slots.contains(slot_of(key.as_bytes()));
                self.keys.retain(|key, _| stays(key));
                self.ledger.retain(|(key, _), _| stays(key));
            }
        }
        self.needs = self.needs.max(entry.needs);
        if Some(entry.at) >= self.needs {
            self.whole = entry.at;
        }
        self.entries.push(entry);
    }

    /// The position of the last entry. It is ahead of the copy's while a compacted log is loaded.
    pub(crate) fn end(&self) -> DataPosition {
        self.entries.last().map(|it| it.at).unwrap_or_default()
    }

    /// Appends entries, and syncs them to the disk.
    pub(crate) fn append(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        if !entries.is_empty() {
            self.file.write_all(&lines(&entries)?)?;
            self.file.sync_data()?;
            entries.into_iter().for_each(|entry| self.apply(entry));
        }
        Ok(())
    }

    /// Appends changes as the leader.
    fn write(&mut self, token: FencingToken, changes: Vec<Change>) -> io::Result<()> {
        let offsets = self.position().offset + 1..;
        let entries = changes
            .into_iter()
            .zip(offsets)
            .map(|(change, offset)| Entry {
                at: DataPosition { token, offset },
                change,
                needs: None,
            });
        self.append(entries.collect())
    }

    pub(crate) fn put(&mut self, key: &str, value: &str, command: Vec<String>) -> io::Result<()> {
        let (key, value) = (key.to_owned(), encode(value, self.format));
        self.write(
            self.position().token,
            vec![Change::Put {
                key,
                value,
                command,
            }],
        )
    }

    /// A counter's value after an addition.
    pub(crate) fn sum(&self, key: &str, amount: i64) -> Option<String> {
        let before: i64 = self.get(key).map_or(Some(0), |it| it.parse().ok())?;
        Some(before.checked_add(amount)?.to_string())
    }

    pub(crate) fn get(&self, key: &str) -> Option<String> {
        Some(decode(self.keys.get(key)?, self.format).to_owned())
    }

    /// Stores all values in a format, as the leader.
    pub(crate) fn convert(&mut self, format: u32) -> io::Result<()> {
        self.write(self.position().token, vec![Change::Format(format)])
    }

    /// Replaces the file by one with fewer entries.
    fn rewrite(&mut self, entries: Vec<u8>) -> io::Result<()> {
        let mut text = serde_json::to_vec(&self.data)?;
        text.push(b'\n');
        text.extend(entries);
        replace_file(&self.path, &text)?;
        let acknowledged = self.acknowledged;
        *self = Self::open(&self.path)?;
        self.acknowledged = acknowledged;
        Ok(())
    }

    /// Drops the entries after a position, which the leader lacks.
    pub(crate) fn truncate(&mut self, last: DataPosition) -> io::Result<()> {
        let kept = &self.entries[..self.entries.partition_point(|it| it.at <= last)];
        self.acknowledged = self.acknowledged.min(last);
        self.rewrite(lines(kept)?)?;
        self.drop_incomplete()
    }

    /// Drops the entries from the first missing value on. After an accepted loss, the write that
    /// overwrote it may never come.
    pub(crate) fn drop_incomplete(&mut self) -> io::Result<()> {
        match self.whole < self.end() {
            true => self.truncate(self.whole),
            false => Ok(()),
        }
    }

    /// Drops values that acknowledged writes have overwritten.
    pub(crate) fn compact(&mut self) -> io::Result<()> {
        // For each key, the position of its last acknowledged value.
        let mut newest = BTreeMap::new();
        let mut later = None;
        let mut kept: Vec<Entry> = Vec::new();
        for entry in self.entries.iter().rev() {
            // The last entry of each tenure tells other logs how far it went.
            let is_last = later.replace(entry.at.token) != Some(entry.at.token);
            let newest = match &entry.change {
                Change::Put { key, .. } if entry.at <= self.acknowledged => {
                    *newest.entry(key).or_insert(entry.at)
                }
                _ => entry.at,
            };
            match kept.last_mut() {
                Some(next) if newest > entry.at && !is_last => {
                    next.needs = next.needs.max(entry.needs).max(Some(newest));
                }
                _ => kept.push(entry.clone()),
            }
        }
        self.rewrite(lines(kept.iter().rev())?)
    }

    /// The entries that a follower at `at` lacks, or else the position that it must go back to.
    pub(crate) fn after(&self, at: DataPosition) -> Result<&[Entry], DataPosition> {
        let (before, after) =
            (self.entries).split_at(self.entries.partition_point(|it| it.at <= at));
        let found = before.last().map(|entry| entry.at).unwrap_or_default();
        // The entry at `at` was compacted, if its tenure went on after it.
        let goes_on = after.first().is_some_and(|next| next.at.token == at.token);
        if found == at || goes_on {
            Ok(after)
        } else {
            Err(found)
        }
    }
}

impl ReplicaLog for Log {
    fn data_id(&self) -> DataId {
        self.data
    }

    fn position(&self) -> DataPosition {
        self.whole
    }

    fn begin(&mut self, token: FencingToken) -> io::Result<()> {
        self.drop_incomplete()?;
        self.note_led(token)?;
        self.write(token, vec![Change::Begin])
    }

    fn take_slots(&mut self, slots: Slots, from: &Self) -> io::Result<()> {
        let format = self.format.max(from.format);
        let keys = from.keys.iter();
        let puts = keys
            .filter(|(key, _)| slots.contains(slot_of(key.as_bytes())))
            .map(|(key, value)| Change::Put {
                key: key.clone(),
                value: encode(decode(value, from.format), format),
                command: Vec::new(),
            });
        let ledger = from
            .ledger
            .iter()
            .filter(|((key, _), _)| slots.contains(slot_of(key.as_bytes())));
        let ledger = ledger.map(|((key, origin), outcome)| Change::Merged {
            key: key.clone(),
            value: None,
            origin: *origin,
            outcome: *outcome,
        });
        from.note_given(self.confirmed)?;
        let changes = [Change::Clear(slots), Change::Format(format)];
        self.write(
            self.position().token,
            changes.into_iter().chain(puts).chain(ledger).collect(),
        )
    }

    fn confirmed(&self) -> Revision {
        self.confirmed
    }

    fn store_confirmed(&mut self, version: Revision) -> io::Result<()> {
        self.confirmed = version;
        let text = serde_json::to_vec(&version)?;
        replace_file(&self.path.with_extension("confirmed"), &text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(token: u64, offset: u64) -> DataPosition {
        let token = FencingToken(token);
        DataPosition { token, offset }
    }

    #[test]
    fn log_comes_back_with_its_id_and_without_what_was_cut_short() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("0.log");
        let mut log = Log::open(&path).unwrap();
        let data = log.data_id();
        log.begin(FencingToken(7)).unwrap();
        log.put("a", "1", vec![]).unwrap();
        log.put("a", "2", vec![]).unwrap();
        log.store_confirmed(Revision(9)).unwrap();
        assert_eq!(log.after(at(7, 2)).unwrap().len(), 1);
        assert_eq!(log.after(at(8, 9)), Err(at(7, 3)));
        log.truncate(at(7, 2)).unwrap();
        log.file.write_all(b"{\"at\":").unwrap();
        let mut log = Log::open(&path).unwrap();
        assert_eq!(
            (log.position(), log.get("a").unwrap()),
            (at(7, 2), "1".into())
        );
        assert_eq!((log.data_id(), log.confirmed()), (data, Revision(9)));
        log.put("b", "3", vec![]).unwrap();
        assert_eq!(Log::open(&path).unwrap().entries.len(), 3);
        std::fs::remove_file(&path).unwrap();
        assert_ne!(Log::open(&path).unwrap().data_id(), data);
    }

    #[test]
    fn leader_has_a_tail_unless_it_has_confirmed_a_copy_of_all_its_writes() {
        let directory = tempfile::tempdir().unwrap();
        let open = |name| Log::open(&directory.path().join(name)).unwrap();
        let (mut giver, mut receiver) = (open("0.log"), open("1.log"));
        giver.begin(FencingToken(7)).unwrap();
        receiver.store_confirmed(Revision(9)).unwrap();
        receiver
            .take_slots(Slots { from: 0, to: 1 }, &giver)
            .unwrap();
        assert!(giver.own_tenure().is_some());
        giver.store_confirmed(Revision(9)).unwrap();
        assert!(giver.own_tenure().is_none());
        giver.put("a", "1", vec![]).unwrap();
        giver.begin(FencingToken(8)).unwrap();
        assert_eq!(giver.own_tenure().unwrap().fork, at(0, 0));
    }

    #[test]
    fn half_of_a_compacted_log_does_not_pass_for_all_writes_up_to_its_end() {
        let directory = tempfile::tempdir().unwrap();
        let open = |name| Log::open(&directory.path().join(name)).unwrap();
        let (mut leader, mut copy) = (open("0.log"), open("1.log"));
        leader.begin(FencingToken(7)).unwrap();
        for key in ["a", "b", "c", "a"] {
            leader.put(key, "1", vec![]).unwrap();
        }
        leader.acknowledged = at(7, 5);
        leader.compact().unwrap();
        copy.append(leader.entries[..3].to_vec()).unwrap();
        assert_eq!((copy.position(), copy.end()), (at(7, 1), at(7, 4)));
        copy.append(leader.entries[3..].to_vec()).unwrap();
        assert_eq!(copy.position(), at(7, 5));
        copy.truncate(at(7, 4)).unwrap();
        assert_eq!((copy.end(), copy.get("b")), (at(7, 1), None));
    }

    #[test]
    fn compacted_log_has_the_same_values_and_goes_with_logs_that_are_not() {
        let directory = tempfile::tempdir().unwrap();
        let mut log = Log::open(&directory.path().join("0.log")).unwrap();
        for token in [7, 9] {
            log.begin(FencingToken(token)).unwrap();
            for key in ["a", "a", "b", "a"] {
                log.put(key, &format!("{token}:{}", log.position().offset), vec![])
                    .unwrap();
            }
            log.convert(2).unwrap();
        }
        log.acknowledged = at(9, 10);
        log.compact().unwrap();
        let left: Vec<_> = log.entries.iter().map(|it| it.at.offset).collect();
        assert_eq!(left, [1, 6, 7, 9, 10, 11, 12]);
        assert_eq!(
            (log.get("a").unwrap(), log.get("b").unwrap()),
            ("9:10".into(), "9:9".into())
        );
        assert_eq!(log.after(at(7, 3)).unwrap().len(), 6);
        assert_eq!(log.after(at(7, 7)), Err(at(7, 6)));
        log.truncate(at(9, 10)).unwrap();
        assert_eq!(log.position(), at(9, 10));
        // The entries up to there have no value of `a` any more.
        log.truncate(at(7, 6)).unwrap();
        assert_eq!(log.end(), at(7, 1));
    }
}
