//! Recovers the state from one member's disk after a majority is gone for good, or an entry cannot
//! be applied.
//!
//! Every entry in the log is applied, committed or not: only the lost members knew which entries
//! after the last known commit were acknowledged. Entries that only they held are lost. A recovery
//! can stop before an entry, but never skips one: later entries depend on its effects.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use quorate_consensus::{Body, Configuration, Entry, SnapshotMeta};
use quorate_coord::tree::TreeCommand;
use quorate_coord::{Command, Envelope, Event, State, TTL_MS_MAX};
use quorate_replica::apply_configuration;
use quorate_storage::{DataDir, LogOptions, RecordFolder, RecordReader, StorageError};
use quorate_types::{ClusterEpoch, ClusterId, LogIndex, ReplicaId};
use serde::Serialize;
use serde_json::json;

use crate::clock;
use crate::data::boot::{self, BootError};
use crate::data::rescued_log::RescuedLog;
use crate::data::saved::{LOCK_TTL_MAX, Saved, SavedError, SavedSummary};
use crate::entry_label::EntryLabel;

/// The end of a log that a recovery leaves out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Dropped {
    /// The first dropped entry.
    pub first: EntryLabel,
    /// The last entry of the log.
    pub last: EntryLabel,
    /// The number of entries of each kind.
    pub kinds: BTreeMap<String, u64>,
    /// The longest TTL of a session that these entries open and that may lead or lock, or 0.
    pub ttl_ms_longest: u64,
}

impl Dropped {
    fn of(entries: &[Entry<Envelope>]) -> Option<Self> {
        let mut kinds = BTreeMap::new();
        for entry in entries {
            *kinds.entry(EntryLabel::of(entry).kind).or_default() += 1;
        }
        Some(Self {
            first: EntryLabel::of(entries.first()?),
            last: EntryLabel::of(entries.last()?),
            kinds,
            ttl_ms_longest: entries.iter().filter_map(holder_ttl_ms).max().unwrap_or(0),
        })
    }
}

/// The TTL of the session that this entry may have opened, if that may lead or hold a lock.
fn holder_ttl_ms(entry: &Entry<Envelope>) -> Option<u64> {
    let Body::Command(envelope) = &entry.body else {
        return None;
    };
    match envelope.command {
        Command::OpenSession {
            ttl_ms,
            node: Some(_),
        }
        | Command::Tree(TreeCommand::Open {
            timeout_ms: ttl_ms, ..
        }) if ttl_ms <= TTL_MS_MAX => Some(ttl_ms),
        Command::OpenSession { ttl_ms, .. } | Command::GrantLease { ttl_ms, .. } => {
            (u128::from(ttl_ms) <= LOCK_TTL_MAX.as_millis()).then_some(ttl_ms)
        }
        _ => None,
    }
}

/// The state on one member's disk.
pub struct Rescued {
    /// The cluster.
    pub cluster: ClusterId,
    /// The cluster's epoch.
    pub epoch: ClusterEpoch,
    /// The member that the disk belongs to.
    pub member: ReplicaId,
    /// How many entries of its log were applied to its newest snapshot.
    pub entries: usize,
    /// A summary of the state after these entries.
    pub summary: SavedSummary,
    /// The members' client addresses; empty if the membership was never changed.
    pub client_addresses: Vec<String>,
    /// The entries that were left out.
    pub dropped: Option<Dropped>,
    /// The audit log up to the same entry, if it has items.
    pub audit_log: Option<RescuedLog>,
    saved: Saved,
    /// Kept locked, so that nobody starts the member meanwhile.
    data_dir: DataDir,
}

impl std::fmt::Debug for Rescued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rescued")
            .field("member", &self.member)
            .field("summary", &self.summary)
            .finish_non_exhaustive()
    }
}

impl Rescued {
    /// Reads the data directory of a member that is stopped.
    ///
    /// # Errors
    /// [`BootError`]: its hint says what to do.
    pub fn read(path: &Path) -> Result<Self, BootError> {
        Self::read_before(path, None)
    }

    /// Like [`read`](Self::read), but drops the entry `stop_before` and all later ones.
    ///
    /// # Errors
    /// [`BootError`]: also if the entry is not in the log after the newest snapshot.
    pub fn read_before(path: &Path, stop_before: Option<LogIndex>) -> Result<Self, BootError> {
        let data_dir = DataDir::open(path)?;
        let identity = data_dir.identity();
        let (log, recovered) = data_dir.open_log(LogOptions::default())?;
        drop(log);
        let snapshots = data_dir.open_snapshots()?;
        let (mut meta, mut state) =
            boot::load_snapshot(Default::default(), &snapshots, &recovered)?;
        let mut entries = recovered
            .records
            .iter()
            .map(boot::decode_record)
            .collect::<Result<Vec<_>, _>>()?;
        entries.retain(|entry| entry.index > meta.last.index);
        let tail = match stop_before {
            Some(index) => split_off(&mut entries, meta.last.index, index)?,
            None => Vec::new(),
        };
        let dropped = Dropped::of(&tail);
        let (sealed, mut items) = (state.record().tree().clone(), Vec::new());
        for entry in &entries {
            let events = catch_unwind(AssertUnwindSafe(|| apply(entry, &mut meta, &mut state)))
                .map_err(|_| BootError::ApplyPanicked(EntryLabel::of(entry)))?;
            items.extend(events.into_iter().filter_map(|event| match event {
                Event::Recorded { item, .. } => Some(item.encode()),
                _ => None,
            }));
        }
        let files = RecordReader {
            folder: RecordFolder::of(path),
            tree: sealed,
        };
        let audit_log = (state.record().tree().size() > 0)
            .then(|| RescuedLog::new(&data_dir, &state, files, items))
            .transpose()?;
        if let Some(dropped) = &dropped {
            // Another server may have applied these entries, and told their sessions to lead.
            state.delay_granting(dropped.ttl_ms_longest);
        }
        let client_addresses = client_addresses(&meta.configuration, &tail);
        let saved = Saved::of(meta, state);
        Ok(Self {
            cluster: identity.cluster,
            epoch: identity.epoch,
            member: identity.member,
            entries: entries.len(),
            summary: saved.summary(),
            client_addresses,
            dropped,
            audit_log,
            saved,
            data_dir,
        })
    }

    /// Packs the state into a snapshot file, from which a new cluster can be restored. The key
    /// space records the recovery.
    ///
    /// # Errors
    /// [`SavedError`]: it cannot be packed.
    pub fn pack(&mut self) -> Result<Vec<u8>, SavedError> {
        let mut record = json!({
            "cluster": self.cluster.to_string(),
            "member": self.member.0,
            "term": self.summary.term,
            "entry": self.summary.index,
            "at_unix_ms": clock::wall().0,
        });
        if let Some(dropped) = &self.dropped {
            record["dropped"] = json!(dropped);
        }
        // A cluster is recovered at most once; the next one has another epoch.
        self.saved
            .record_recovery(&self.epoch.0.to_string(), record.to_string());
        self.saved.pack()
    }

    /// Marks the data directory, so that its member is not started by mistake. Call this once the
    /// file is safe.
    ///
    /// # Errors
    /// [`StorageError`]: the mark may be missing; make sure that the member is not started.
    pub fn mark(&mut self) -> Result<(), StorageError> {
        self.data_dir.mark_recovered(LogIndex(self.summary.index))
    }
}

/// Includes members that the dropped entries add: they may still be running as the old cluster.
fn client_addresses(kept: &Configuration, dropped: &[Entry<Envelope>]) -> Vec<String> {
    let later = dropped.iter().filter_map(|entry| match &entry.body {
        Body::Configuration(configuration) => Some(&configuration.members),
        _ => None,
    });
    let members = later.chain([&kept.members]).flat_map(|it| it.values());
    let addresses = members.map(|member| member.client_address.clone());
    let addresses: BTreeSet<_> = addresses.filter(|it| !it.is_empty()).collect();
    addresses.into_iter().collect()
}

/// Removes and returns the entries from `index` on. `entries` follow the entry `snapshot`.
fn split_off(
    entries: &mut Vec<Entry<Envelope>>,
    snapshot: LogIndex,
    index: LogIndex,
) -> Result<Vec<Entry<Envelope>>, BootError> {
    if index <= snapshot {
        return Err(BootError::EntryInSnapshot { index, snapshot });
    }
    let last = entries.last().map_or(snapshot, |entry| entry.index);
    let at = entries.iter().position(|entry| entry.index == index);
    Ok(entries.split_off(at.ok_or(BootError::EntryBeyondLog { index, last })?))
}

fn apply(entry: &Entry<Envelope>, meta: &mut SnapshotMeta, state: &mut State) -> Vec<Event> {
    let mut events = Vec::new();
    match &entry.body {
        Body::OwnTerm => state.note_applied(entry.index, entry.term),
        Body::Configuration(configuration) => {
            apply_configuration(state, entry, configuration, &mut events);
            meta.configuration = Configuration::clone(configuration);
        }
        Body::Command(envelope) => {
            // Nobody waits for the outcome.
            let _ = state.apply(entry.index, entry.term, envelope, &mut events);
        }
    }
    meta.last = entry.position();
    events
}
