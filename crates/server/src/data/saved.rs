//! Saved snapshots: files that servers stream to clients, and from which data directories are
//! restored.
//!
//! A restored cluster keeps its identity, so its clients stay. It has another epoch, so that its
//! servers refuse the old ones, and all its numbers are far above the old ones (protocol, section
//! 7; `State::restored`).

use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_codec::CodecError;
use quorate_consensus::{LogPosition, SnapshotMeta};
use quorate_coord::{RESTORE_RAISE, Restore, State};
use quorate_storage::{
    BackupError, DataDir, Identity, LogOptions, LogStore, RecordFiles, RecordFolder, StorageError,
    Vote, unpack_backup,
};
use quorate_types::{ClusterEpoch, ClusterId, ClusterIdentity};

use crate::clock;
use crate::config::ServerConfig;

/// Why a saved snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SavedError {
    /// The data directory failed. The hint says what to do.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The file is damaged, incomplete or not a snapshot.
    #[error("read `{name}`")]
    Unusable {
        /// The file.
        name: String,
        /// What is wrong.
        #[source]
        source: BackupError,
    },
    /// It passes its checksum but cannot be decoded: a newer release wrote it.
    #[error("read the state in `{name}`")]
    Undecodable {
        /// The file.
        name: String,
        /// What is wrong.
        #[source]
        source: CodecError,
    },
    /// The file claims another entry than its state has.
    #[error("`{name}` claims to be of entry {said}, but its state is of entry {found}")]
    Misplaced {
        /// The file.
        name: String,
        /// The claimed entry.
        said: u64,
        /// The entry of its state.
        found: u64,
    },
    /// The target directory is not empty.
    #[error("`{}` is not empty", path.display())]
    NotEmpty {
        /// Where.
        path: PathBuf,
    },
    /// The requested epoch is not above that of the snapshot, or far too high.
    #[error(
        "epoch {asked} is not allowed: choose one that is 1 to 1,000 above the snapshot's epoch {saved}"
    )]
    BadEpoch {
        /// The requested epoch.
        asked: u64,
        /// The snapshot's.
        saved: u64,
    },
    /// Creating the data directory failed.
    #[error("{what} `{}`", path.display())]
    Io {
        /// What was tried.
        what: &'static str,
        /// On what.
        path: PathBuf,
        /// Why it failed.
        #[source]
        source: std::io::Error,
    },
}

/// A summary of a saved snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedSummary {
    /// The identity of the saved cluster, which a restore keeps. `None` below feature level 4.
    pub identity: Option<ClusterIdentity>,
    /// The epoch of the saved cluster.
    pub epoch: ClusterEpoch,
    /// The last log entry in it.
    pub index: u64,
    /// That entry's term.
    pub term: u64,
    /// The revision of groups and sessions.
    pub revision: u64,
    /// The revision of the key space.
    pub kv_revision: u64,
    /// How many keys there are.
    pub keys: u64,
    /// Size of the key space with its history.
    pub kv_bytes: u64,
    /// How many znodes there are beside the built-in ones.
    pub znodes: u64,
    /// How many sessions there are, leases included.
    pub sessions: u64,
    /// How many groups there are.
    pub groups: u64,
    /// The names of the cluster's members.
    pub members: Vec<String>,
}

/// The result of a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Restored {
    /// The new cluster.
    pub cluster: ClusterId,
    /// The new cluster's epoch, which must be the same on all its servers.
    pub epoch: ClusterEpoch,
    /// The revision from which the key space continues.
    pub kv_revision: u64,
    /// How long after their start the servers grant nothing.
    pub waits: Duration,
}

/// A saved snapshot that has passed its checks.
pub struct Saved {
    meta: SnapshotMeta,
    state: State,
}

/// Subdirectory where a data directory is prepared.
const RESTORING: &str = "restoring";
/// Maximum distance of a new epoch from the snapshot's.
const EPOCHS_MAX: u64 = 1_000;
/// The TTL of sessions that a snapshot does not have: the default of etcd's clients.
const TTL_ASSUMED: Duration = Duration::from_secs(60);
/// Longer leases are taken to expire data. Waiting for them could leave groups without leaders for
/// days.
pub(super) const LOCK_TTL_MAX: Duration = Duration::from_secs(600);

/// The epoch of the cluster with this state. Each restore raises the revision by more than a
/// cluster uses in its life, so the epoch follows from the revision.
fn epoch_of(state: &State) -> ClusterEpoch {
    ClusterEpoch(state.revision().0 / RESTORE_RAISE)
}

impl Saved {
    /// Reads the content of a file; `name` is for messages.
    ///
    /// # Errors
    /// [`SavedError`]: it is damaged, incomplete, not a snapshot, or from a newer release.
    pub fn read(name: &str, bytes: &[u8]) -> Result<Self, SavedError> {
        let plain = unpack_backup(bytes).map_err(|source| SavedError::Unusable {
            name: name.to_owned(),
            source,
        })?;
        let (meta, state) =
            quorate_codec::decode_snapshot(&plain).map_err(|source| SavedError::Undecodable {
                name: name.to_owned(),
                source,
            })?;
        if (meta.last.index, meta.last.term) != state.applied() {
            return Err(SavedError::Misplaced {
                name: name.to_owned(),
                said: meta.last.index.0,
                found: state.applied().0.0,
            });
        }
        Ok(Self { meta, state })
    }

    pub(crate) fn of(meta: SnapshotMeta, state: State) -> Self {
        Self { meta, state }
    }

    pub(crate) fn record_recovery(&mut self, name: &str, record: String) {
        self.state.record_recovery(name, record);
    }

    pub(crate) fn pack(&self) -> Result<Vec<u8>, SavedError> {
        let plain = quorate_codec::encode_snapshot(&self.meta, &self.state);
        quorate_storage::pack_backup(&plain, self.state.identity())
            .map_err(failed("pack the state for", Path::new("")))
    }

    /// Summarizes the snapshot.
    #[must_use]
    pub fn summary(&self) -> SavedSummary {
        SavedSummary {
            identity: self.state.identity(),
            epoch: epoch_of(&self.state),
            index: self.meta.last.index.0,
            term: self.meta.last.term.0,
            revision: self.state.revision().0,
            kv_revision: self.state.kv().revision(),
            keys: self.state.kv().key_count(),
            kv_bytes: self.state.kv().size_bytes(),
            znodes: (self.state.tree().count() - quorate_coord::tree::BUILT_IN_PATHS.len()) as u64,
            sessions: self.state.sessions().iter().count() as u64,
            groups: self.state.groups().iter().count() as u64,
            members: self
                .meta
                .configuration
                .members
                .values()
                .map(|member| member.name.clone())
                .collect(),
        }
    }

    /// How many items the audit log had. A snapshot has none of them, only their root.
    #[must_use]
    pub fn audit_items(&self) -> u64 {
        self.state.record().tree().size()
    }

    /// The TTLs of the leases. Any of them may have taken a lock since.
    pub fn lease_ttls(&self) -> impl Iterator<Item = Duration> {
        let is_lease = |session: &&quorate_coord::Session| {
            session.node.is_none() && self.state.lease_or_node_session(session.key.id).is_some()
        };
        let leases = self.state.sessions().iter().filter(is_lease);
        leases.map(|it| Duration::from_millis(it.ttl_ms))
    }

    /// The `ttl_longest` for an operator who names none.
    #[must_use]
    pub fn ttl_longest(&self) -> Duration {
        let of_locks = self.lease_ttls().filter(|it| *it <= LOCK_TTL_MAX);
        of_locks.fold(TTL_ASSUMED, Duration::max)
    }

    /// Gives a snapshot of feature level 3 the identity that its cluster drew later. Says whether
    /// it did.
    pub fn identify(&mut self, identity: ClusterIdentity) -> bool {
        self.state.identify_saved(identity)
    }

    /// Creates a data directory from it for the configured server. Use the same file, epoch and
    /// `ttl_longest` for all servers of the new cluster, since they must start from one state.
    ///
    /// Without `epoch`, the snapshot's next one is used. `ttl_longest` is the longest TTL of any
    /// node's session that was opened after the snapshot, or lease that has taken a lock since.
    /// Leases with such a TTL are revoked.
    ///
    /// # Errors
    /// [`SavedError`]: nothing was made.
    pub fn restore(
        self,
        config: &ServerConfig,
        epoch: Option<ClusterEpoch>,
        ttl_longest: Duration,
    ) -> Result<Restored, SavedError> {
        let saved = epoch_of(&self.state).0;
        let epoch = epoch.unwrap_or(ClusterEpoch(saved + 1));
        if epoch.0 <= saved || epoch.0 > saved + EPOCHS_MAX {
            let asked = epoch.0;
            return Err(SavedError::BadEpoch { asked, saved });
        }
        let path = &config.data_dir;
        if fs_entries(path)? > 0 {
            let path = path.clone();
            return Err(SavedError::NotEmpty { path });
        }
        let before = self.state.cluster_time();
        let asked_ms = u64::try_from(ttl_longest.as_millis()).unwrap_or(u64::MAX);
        // Left by a recovery that dropped sessions, or by an earlier restore.
        let pending_ms = self.state.groups().granting_from().ms_since(before);
        let restore = Restore {
            ttl_ms_longest: asked_ms.max(pending_ms),
            drift: config.drift,
        };
        let mut state = self.state;
        let old_log = state.record().tree().clone();
        (saved + 1..epoch.0).for_each(|_| state.skip_epoch());
        state = state.restored(&restore);
        state.revoke_leases(asked_ms);
        let waits = Duration::from_millis(state.groups().granting_from().ms_since(before));
        let restored = Restored {
            cluster: config.cluster_id(),
            epoch,
            kv_revision: state.kv().revision(),
            waits,
        };
        let unfinished = Unfinished::begin(path)?;
        let first_item = (old_log.size() > 0).then(|| state.record_restore(&old_log));
        write(&unfinished.aside(), config, epoch, &state)?;
        let mut audit_log = RecordFiles::open(RecordFolder::of(&unfinished.aside()), 0)?;
        audit_log.begin_file()?;
        first_item
            .iter()
            .try_for_each(|it| audit_log.append(0, it))?;
        audit_log.sync()?;
        unfinished.finish()?;
        Ok(restored)
    }
}

/// The parts of a data directory. The identity comes last: without it, no server starts there.
const PARTS: [&str; 5] = ["log", "snapshots", "record", ORIGIN, "identity"];

/// The file with the digest of the restored state, which members compare when they connect.
const ORIGIN: &str = "origin";

/// The digest of the state from which a data directory was restored; 0 if that is unknown.
pub(super) fn origin_in(path: &Path) -> u64 {
    let bytes = std::fs::read(path.join(ORIGIN)).unwrap_or_default();
    bytes.try_into().map_or(0, u64::from_le_bytes)
}

/// Gives new files the owner of the directory around them, which must be able to open them.
fn hand_over(path: &Path, owner: &std::fs::Metadata) -> std::io::Result<()> {
    if path.is_dir() {
        std::fs::read_dir(path)?.try_for_each(|entry| hand_over(&entry?.path(), owner))?;
    }
    std::os::unix::fs::lchown(path, Some(owner.uid()), Some(owner.gid()))
}

/// A data directory being created. It may be a volume, a link, or owned by another user, so it is
/// filled and never replaced. If dropped early, it is restored to what it was.
struct Unfinished<'a> {
    path: &'a Path,
    was_there: bool,
    is_whole: bool,
}

impl<'a> Unfinished<'a> {
    fn begin(path: &'a Path) -> Result<Self, SavedError> {
        let unfinished = Self {
            path,
            was_there: path.exists(),
            is_whole: false,
        };
        let missing = path
            .ancestors()
            .take_while(|it| !it.as_os_str().is_empty() && !it.exists());
        let outermost = missing
            .last()
            .filter(|_| rustix::process::geteuid().is_root());
        std::fs::create_dir_all(path).map_err(failed("create", path))?;
        if let Some(new) = outermost
            && let Ok(owner) = new.join("..").metadata()
            && owner.uid() != 0
        {
            hand_over(new, &owner).map_err(failed("change the owner of", new))?;
        }
        match std::fs::remove_dir_all(unfinished.aside()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(failed("remove", &unfinished.aside())(error))
            }
            _ => Ok(unfinished),
        }
    }

    /// Where the parts are written first, on the same disk.
    fn aside(&self) -> PathBuf {
        self.path.join(RESTORING)
    }

    fn finish(mut self) -> Result<(), SavedError> {
        let aside = self.aside();
        let sync = |path: &Path| {
            let synced = std::fs::File::open(path).and_then(|dir| dir.sync_all());
            synced.map_err(failed("sync", path))
        };
        let owner = self.path.metadata().map_err(failed("look at", self.path))?;
        if rustix::process::geteuid().is_root() && owner.uid() != 0 {
            hand_over(&aside, &owner).map_err(failed("change the owner of", &aside))?;
        }
        for part in PARTS {
            let place = self.path.join(part);
            std::fs::rename(aside.join(part), &place).map_err(failed("put in place", &place))?;
            // The identity must not reach the disk before the rest.
            sync(self.path)?;
        }
        if !self.was_there {
            let parent = self.path.parent();
            let parent = parent.filter(|parent| !parent.as_os_str().is_empty());
            sync(parent.unwrap_or(Path::new(".")))?;
        }
        self.is_whole = true;
        std::fs::remove_dir_all(&aside).map_err(failed("remove", &aside))
    }
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        if self.is_whole {
            return;
        }
        // Ignore errors: parts may be missing, and servers refuse to start with leftovers. Remove
        // the identity first.
        for file in ["identity", ORIGIN] {
            let _ = std::fs::remove_file(self.path.join(file));
        }
        for part in ["log", "snapshots", "record", RESTORING] {
            let _ = std::fs::remove_dir_all(self.path.join(part));
        }
        if !self.was_there {
            let _ = std::fs::remove_dir(self.path);
        }
    }
}

fn write(
    path: &Path,
    config: &ServerConfig,
    epoch: ClusterEpoch,
    state: &State,
) -> Result<(), SavedError> {
    let random = clock::random_u64().map_err(failed("draw an id for", path))?;
    let identity = Identity {
        cluster: config.cluster_id(),
        member: config.own_id(),
        disk: random,
        epoch,
    };
    let (index, term) = state.applied();
    let meta = SnapshotMeta {
        last: LogPosition { term, index },
        configuration: config.initial_configuration(),
    };
    let data_dir = DataDir::open_or_create(path, identity)?;
    let plain = quorate_codec::encode_snapshot(&meta, state);
    data_dir
        .open_snapshots()?
        .save(quorate_storage::SnapshotMeta { index, term }, &plain)?;
    let (mut log, _) = data_dir.open_log(LogOptions::default())?;
    log.purge_prefix(index, term)?;
    // The new cluster has no votes yet; its terms continue after the snapshot's.
    log.save_vote(Vote {
        term,
        voted_for: None,
    })?;
    log.sync()?;
    let origin = path.join(ORIGIN);
    let written = std::fs::File::create(&origin).and_then(|mut file| {
        file.write_all(&state.digest().to_le_bytes())?;
        file.sync_all()
    });
    written.map_err(failed("write", &origin))
}

fn failed<'a>(
    what: &'static str,
    path: &'a Path,
) -> impl FnOnce(std::io::Error) -> SavedError + 'a {
    move |source| SavedError::Io {
        what,
        path: path.to_owned(),
        source,
    }
}

/// Counts the entries of a directory, except those of the file system itself and of a restore that
/// was killed.
fn fs_entries(path: &Path) -> Result<usize, SavedError> {
    match std::fs::read_dir(path) {
        Ok(entries) => {
            let names = entries
                .filter_map(Result::ok)
                .map(|entry| entry.file_name());
            let others = names.filter(|name| {
                name != RESTORING && !quorate_storage::belongs_to_volume(&name.to_string_lossy())
            });
            Ok(others.count())
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(0),
        Err(error) => Err(failed("list", path)(error)),
    }
}
