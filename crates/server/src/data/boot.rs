//! Opens a data directory and loads what a replica starts with.
//!
//! Refuses a second bootstrap and directories of other members. Repairs nothing.

use std::sync::{Arc, Mutex};

use quorate_codec::CodecError;
use quorate_consensus::{Configuration, HardState, LogPosition, SnapshotMeta};
use quorate_coord::{Envelope, State};
use quorate_keys::MemberKey;
use quorate_storage::{
    DataDir, FileLog, Identity, LogOptions, OsDisk, Recovered, SnapshotStore, StorageError,
};
use quorate_types::{ClusterEpoch, ConfigEpoch, LogIndex, ReplicaId};

use crate::clock;
use crate::config::ServerConfig;
use crate::entry_label::EntryLabel;
use crate::lock;

/// A witness's snapshot holds only the members, so a larger file is not decoded to find out.
const WITNESS_SNAPSHOT_BYTES_MAX: u64 = 16 << 10;

/// Why the data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    /// Storage refused or failed. Its hint says what to do.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The stored data passes its checksums but cannot be decoded: a newer release wrote it, or it
    /// is damaged.
    #[error("read {what} from the data directory")]
    Undecodable {
        /// What was read.
        what: String,
        /// What is wrong.
        #[source]
        source: CodecError,
    },
    /// A record or snapshot is not the one that its place should hold.
    #[error("read {what} from the data directory: it contains {found}; replace this member")]
    Misplaced {
        /// What was read.
        what: String,
        /// What it contains.
        found: String,
    },
    /// A recovery panicked while it applied an entry.
    #[error("applying {0} panicked")]
    ApplyPanicked(EntryLabel),
    /// A recovery was to stop before an entry that the newest snapshot already includes.
    #[error("stop before entry {index}: the snapshot includes all entries through {snapshot}")]
    EntryInSnapshot {
        /// The entry to stop before.
        index: LogIndex,
        /// The snapshot's last entry.
        snapshot: LogIndex,
    },
    /// A recovery was to stop before an entry that this member never received.
    #[error("stop before entry {index}: the log ends at entry {last}")]
    EntryBeyondLog {
        /// The entry to stop before.
        index: LogIndex,
        /// The log's last entry.
        last: LogIndex,
    },
    /// The system provided no random number.
    #[error("read random bytes")]
    Random(#[source] std::io::Error),
}

/// The locked data directory, which also records the peers' disks. Closed when the server stops,
/// even if handles remain.
#[derive(Clone)]
pub(crate) struct SharedDataDir(Arc<Mutex<Option<DataDir>>>);

impl SharedDataDir {
    fn new(data_dir: DataDir) -> Self {
        Self(Arc::new(Mutex::new(Some(data_dir))))
    }

    fn change(
        &self,
        change: impl FnOnce(&mut DataDir) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let mut data_dir = lock(&self.0);
        change(data_dir.as_mut().ok_or(StorageError::Poisoned)?)
    }

    pub(crate) fn remember_peer(&self, peer: ReplicaId, disk: u64) -> Result<(), StorageError> {
        self.change(|open| open.remember_peer(peer, disk))
    }

    /// Whether a peer's disk is recorded.
    pub(crate) fn has_met(&self, peer: ReplicaId) -> bool {
        lock(&self.0)
            .as_ref()
            .is_some_and(|it| it.peers().contains_key(&peer))
    }

    /// Marks the directory as that of a removed member, so that it is never started again.
    pub(crate) fn mark_removed(&self, epoch: ConfigEpoch) -> Result<(), StorageError> {
        self.change(|open| open.mark_removed(epoch))
    }

    /// Marks the directory as that of a member whose state differs from the others'.
    pub(crate) fn mark_differs(&self, index: LogIndex) -> Result<(), StorageError> {
        self.change(|open| open.mark_differs(index))
    }

    pub(crate) fn forget_plaintext_peers(&self) -> Result<(), StorageError> {
        self.change(|open| open.set_plaintext_peers(false))
    }

    pub(crate) fn check_present(&self) -> Result<(), StorageError> {
        self.change(|open| open.check_present())
    }

    /// Releases the directory, so that it can be locked again.
    pub(crate) fn close(&self) {
        lock(&self.0).take();
    }
}

pub(crate) struct Booted {
    pub(crate) data_dir: SharedDataDir,
    pub(crate) disk_id: u64,
    /// The digest of the state from which the directory was restored; 0 if it was not.
    pub(crate) origin: u64,
    /// Whether the member has run without TLS to its peers, and has not yet used it with all.
    pub(crate) has_plaintext_peers: bool,
    /// This member's key.
    pub(crate) key: MemberKey,
    pub(crate) epoch: ClusterEpoch,
    pub(crate) log: FileLog<OsDisk>,
    pub(crate) snapshots: SnapshotStore<OsDisk>,
    /// The disks of the log and of the snapshots.
    pub(crate) disks: (OsDisk, OsDisk),
    pub(crate) consensus: quorate_consensus::Boot<Envelope>,
    pub(crate) state: State,
}

/// Reads to which member a data directory belongs; `None` if it is not initialized.
///
/// # Errors
/// [`BootError`]: it cannot be used; the hint says what to do.
pub fn identity_in(path: &std::path::Path) -> Result<Option<Identity>, BootError> {
    match DataDir::open(path) {
        Ok(dir) => Ok(Some(dir.identity())),
        Err(StorageError::NotInitialized { .. }) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Opens the data directory of this member, or creates it.
pub(crate) fn boot(config: &ServerConfig) -> Result<Booted, BootError> {
    let identity = Identity {
        cluster: config.cluster_id(),
        member: config.own_id(),
        disk: clock::random_u64().map_err(BootError::Random)?,
        epoch: config.cluster_epoch(),
    };
    let mut data_dir = DataDir::open_or_create(&config.data_dir, identity)?;
    if config.peer_tls.is_none() {
        data_dir.set_plaintext_peers(true)?;
    }
    let identity = data_dir.identity();
    let seed = clock::random_bytes().map_err(BootError::Random)?;
    let key = MemberKey::from_seed(&data_dir.key_seed(seed)?);
    let snapshots = data_dir.open_snapshots()?;
    let (log, mut recovered) = data_dir.open_log(LogOptions {
        skip_through: unneeded_through(identity.member, &snapshots),
        ..LogOptions::default()
    })?;
    let disks = data_dir.disks()?;
    // Each record is freed as it is decoded, and the state then reuses that memory.
    let entries = (recovered.records.drain(..))
        .map(|record| decode_record(&record))
        .collect::<Result<Vec<_>, _>>()?;
    let (meta, state) = load_snapshot(config.initial_configuration(), &snapshots, &recovered)?;
    tracing::info!(
        cluster = %identity.cluster,
        epoch = identity.epoch.0,
        member = identity.member.0,
        disk = format!("{:016x}", identity.disk),
        new = data_dir.is_new(),
        term = recovered.vote.term.0,
        snapshot = meta.last.index.0,
        entries = entries.len(),
        torn_bytes = recovered.torn_bytes,
        "opened the data directory"
    );
    let hard_state = HardState {
        term: recovered.vote.term,
        voted_for: recovered.vote.voted_for,
    };
    Ok(Booted {
        has_plaintext_peers: data_dir.has_plaintext_peers(),
        data_dir: SharedDataDir::new(data_dir),
        disk_id: identity.disk,
        origin: super::saved::origin_in(&config.data_dir),
        key,
        epoch: identity.epoch,
        log,
        snapshots,
        disks,
        consensus: quorate_consensus::Boot {
            hard_state,
            snapshot: meta,
            entries,
            unloaded: (std::iter::once(recovered.purged).chain(recovered.skipped))
                .map(|(index, term)| LogPosition { term, index })
                .collect(),
        },
        state,
    })
}

/// The last entry that a witness need not load, or zero. Its log may be larger than its memory.
fn unneeded_through(own: ReplicaId, snapshots: &SnapshotStore<OsDisk>) -> LogIndex {
    // Loading the snapshot for good reports any error.
    let of_witness = || {
        let newest = snapshots.metas().ok()?.pop()?;
        let (_, file_bytes) = snapshots.read_chunk(newest, 0, 0).ok()?;
        let newest = (file_bytes <= WITNESS_SNAPSHOT_BYTES_MAX).then_some(newest)?;
        let decoded = snapshots.decode(newest, quorate_codec::read_snapshot);
        let (meta, _) = decoded.ok()?.ok()?;
        meta.configuration.is_witness(own).then_some(newest.index)
    };
    // The snapshot's last entry shows whether the log belongs to it.
    LogIndex(of_witness().map_or(0, |saved| saved.0.saturating_sub(1)))
}

/// Loads the newest snapshot. Before the first one, this is the initial configuration and an empty
/// state.
pub(crate) fn load_snapshot(
    initial: Configuration,
    snapshots: &SnapshotStore<OsDisk>,
    recovered: &Recovered,
) -> Result<(SnapshotMeta, State), BootError> {
    let newest = snapshots.decode_covering(recovered.purged.0, quorate_codec::read_snapshot)?;
    let Some((stored, decoded)) = newest else {
        // Nothing was ever purged: the log starts with the cluster, and the cluster id guarantees
        // that this is the initial configuration.
        assert_eq!(
            recovered.purged.0,
            LogIndex::ZERO,
            "storage finds a snapshot wherever the log was purged"
        );
        let meta = SnapshotMeta {
            last: LogPosition::default(),
            configuration: initial,
        };
        return Ok((meta, State::new()));
    };
    let what = || format!("the snapshot at entry {}", stored.index);
    let (meta, state) = decoded.map_err(|source| BootError::Undecodable {
        what: what(),
        source,
    })?;
    if (meta.last.term, meta.last.index) != (stored.term, stored.index)
        || state.applied().0 != stored.index
    {
        let found = format!(
            "a snapshot of entry {} with the state of entry {}",
            meta.last.index,
            state.applied().0
        );
        return Err(BootError::Misplaced {
            what: what(),
            found,
        });
    }
    Ok((meta, state))
}

pub(crate) fn decode_record(
    record: &quorate_storage::Record,
) -> Result<quorate_consensus::Entry<Envelope>, BootError> {
    let what = || format!("log entry {}", record.index);
    let entry =
        quorate_codec::decode_entry(&record.bytes).map_err(|source| BootError::Undecodable {
            what: what(),
            source,
        })?;
    if entry.index != record.index || entry.term != record.term {
        let found = format!("entry {} of term {}", entry.index, entry.term);
        return Err(BootError::Misplaced {
            what: what(),
            found,
        });
    }
    Ok(entry)
}
