//! [`StorageError`]: why storage refused or failed, and what the operator can do.
//!
//! Deliberately absent: retries. After a failed write or sync the process stops, and reopening
//! shows what is durable (protocol, section 7).

use std::io;
use std::path::PathBuf;

use quorate_types::{ClusterId, ConfigEpoch, LogIndex, ReplicaId, Term};

/// What to do about a member whose disk lost acknowledged data.
const REPLACE_MEMBER: &str = "do not edit, truncate or copy back these files; stop this server, move its data directory away, \
                              and replace it by a new member with a new id, which copies the state from its peers";

/// Why storage refused or failed. After an error of a log the process must stop, and show the
/// [`hint`](Self::hint) to its operator.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The file system is full, or over its quota.
    #[error("{op} `{file}`: no space left")]
    Full {
        /// The operation.
        op: &'static str,
        /// The file.
        file: String,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// A sync failed. The data may be lost, and a second sync would not report it.
    #[error("sync `{file}`: failed; data written to it may be lost")]
    SyncFailed {
        /// The file or directory.
        file: String,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// Any other error of the system.
    #[error("{op} `{file}`: failed")]
    Io {
        /// The operation.
        op: &'static str,
        /// The file.
        file: String,
        /// The system's error.
        #[source]
        source: io::Error,
    },
    /// Acknowledged data is damaged or missing. Nothing was changed.
    #[error("`{file}` is rotten at byte {offset}: {what}; {REPLACE_MEMBER}")]
    Rotten {
        /// The damaged or missing file.
        file: String,
        /// Where the damage was found.
        offset: u64,
        /// What is wrong there.
        what: String,
    },
    /// The directory must have a log, but has none.
    #[error("no log in a data directory that had one; {REPLACE_MEMBER}")]
    LogMissing,
    /// Somebody else removed the open data directory, or a part that a start needs.
    #[error("`{file}` was deleted, moved or replaced while the server ran")]
    Deleted {
        /// The missing part, relative to the data directory.
        file: String,
    },
    /// A newer release wrote this file.
    #[error("`{file}` has format {found}, this release reads up to {supported}")]
    NewerFormat {
        /// The file.
        file: String,
        /// Its format.
        found: u32,
        /// The newest format that this release reads.
        supported: u32,
    },
    /// Another process has the data directory open.
    #[error("open data directory `{}`: in use by another process{}", path.display(), pid.map(|p| format!(" (pid {p})")).unwrap_or_default())]
    InUse {
        /// The directory.
        path: PathBuf,
        /// The other process, if known.
        pid: Option<u32>,
    },
    /// The data directory belongs to another cluster.
    #[error("open data directory `{}`: it belongs to cluster {found}, expected {expected}", path.display())]
    ForeignCluster {
        /// The directory.
        path: PathBuf,
        /// The cluster it belongs to.
        found: ClusterId,
        /// The cluster of this server's configuration.
        expected: ClusterId,
    },
    /// The data directory belongs to another member of the cluster.
    #[error("open data directory `{}`: it belongs to member {found}, expected {expected}", path.display())]
    WrongMember {
        /// The directory.
        path: PathBuf,
        /// The member it belongs to.
        found: ReplicaId,
        /// The member that this server is configured to be.
        expected: ReplicaId,
    },
    /// The directory's member was removed from the cluster.
    #[error("open data directory `{}`: its member was removed from the cluster (membership version {epoch})", path.display())]
    Removed {
        /// The directory.
        path: PathBuf,
        /// The membership version that removed it, or a later one.
        epoch: ConfigEpoch,
    },
    /// The member's state differed from the others' after an entry.
    #[error("open data directory `{}`: its state differed from the other members' after entry {index}", path.display())]
    StateDiffers {
        /// The directory.
        path: PathBuf,
        /// The entry.
        index: LogIndex,
    },
    /// A new cluster was made from the directory's state.
    #[error("open data directory `{}`: a new cluster was made from its state as of entry {index} (`quorate recover`)", path.display())]
    Recovered {
        /// The directory.
        path: PathBuf,
        /// The last entry in that state.
        index: LogIndex,
    },
    /// The directory was never initialized.
    #[error("open data directory `{}`: it has no identity, so it was never initialized", path.display())]
    NotInitialized {
        /// The directory.
        path: PathBuf,
    },
    /// The directory holds data but no identity.
    #[error("open data directory `{}`: it holds data (`{found}`) but no identity", path.display())]
    IdentityMissing {
        /// The directory.
        path: PathBuf,
        /// A file found in it.
        found: String,
    },
    /// A member returned with another disk than before, so it may have forgotten votes.
    #[error(
        "accept member {peer}: its disk is {presented:016x}, but this member knows it with disk {known:016x}"
    )]
    PeerChanged {
        /// The member.
        peer: ReplicaId,
        /// The disk id first seen.
        known: u64,
        /// The disk id it presents now.
        presented: u64,
    },
    /// There is no such snapshot, or not any more.
    #[error("read snapshot at index {index}, term {term}: there is none")]
    SnapshotUnknown {
        /// Its last index.
        index: LogIndex,
        /// Its last term.
        term: Term,
    },
    /// A chunk does not follow the previous one. Ask the sender for `expected`, or start again at
    /// zero.
    #[error("receive snapshot: chunk at byte {found}, expected {expected}")]
    IncomingOutOfOrder {
        /// Where the next chunk must start.
        expected: u64,
        /// Where it started.
        found: u64,
    },
    /// An incoming snapshot is damaged, and was discarded. Start again.
    #[error("receive snapshot: {what}")]
    IncomingRotten {
        /// What is wrong with it.
        what: String,
    },
    /// A snapshot is larger than allowed.
    #[error("snapshot of {bytes} bytes: larger than the limit of {bytes_max}")]
    SnapshotTooLarge {
        /// Its size.
        bytes: u64,
        /// The limit.
        bytes_max: u64,
    },
    /// An earlier operation failed. Only reopening shows what is durable.
    #[error("storage stopped after an earlier failure")]
    Poisoned,
}

/// What to do about a member whose state differs from the others'.
pub const STATE_DIFFERS: &str = "keep this data directory as evidence, and replace the member (`quorate member replace`); if no majority is left, see \"States that differ\" in docs/reference/server.md";

impl StorageError {
    /// What the operator can do, on one line.
    #[must_use]
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::Full { .. } => Some(
                "free space on this file system, then start the server again; nothing acknowledged is lost",
            ),
            Self::SyncFailed { .. } => Some(
                "check the disk and the kernel log, then start the server again; if it keeps failing, replace the member",
            ),
            Self::Io { .. } => {
                Some("check permissions, the disk and the kernel log, then start the server again")
            }
            Self::Rotten { .. } | Self::LogMissing => Some(REPLACE_MEMBER),
            Self::Deleted { .. } => Some(
                "start the server again: it has put back a single deleted file of its log, but a moved or unmounted directory needs you; if it does not start, replace the member, or restore a snapshot if there is no other: see docs/reference/errors.md",
            ),
            Self::NewerFormat { .. } => Some("start the release that wrote it, or a newer one"),
            Self::InUse { .. } => {
                Some("stop the other process, or give this server its own data directory")
            }
            Self::ForeignCluster { .. } => Some(
                "check --data-dir and --initial-cluster; to join this cluster, use an empty data directory",
            ),
            Self::WrongMember { .. } => Some(
                "check --data-dir and the member's id; every member needs its own data directory",
            ),
            Self::Removed { .. } => Some(
                "ids are never reused: add a new member (`quorate member add`) and start it with an empty data directory and --join; this directory may be deleted",
            ),
            Self::StateDiffers { .. } => Some(STATE_DIFFERS),
            Self::Recovered { .. } => Some(
                "start the servers of the new cluster; if that cluster never served clients and the old members are back, delete the file `recovered` in this directory",
            ),
            Self::NotInitialized { .. } => {
                Some("check --data-dir, or initialize it by bootstrapping or joining a cluster")
            }
            Self::IdentityMissing { .. } => Some(
                "check --data-dir; use an empty directory for a new member, or to repeat a restore that was interrupted",
            ),
            Self::PeerChanged { .. } => Some(
                "a member that lost its disk comes back under a new id: remove the old one and add a new one",
            ),
            Self::SnapshotTooLarge { .. } => {
                Some("delete keys or groups, compact the history, then restart the servers")
            }
            Self::SnapshotUnknown { .. }
            | Self::IncomingOutOfOrder { .. }
            | Self::IncomingRotten { .. } => None,
            Self::Poisoned => Some("start the server again; the first failure is in its log"),
        }
    }

    pub(crate) fn io(op: &'static str, file: &str, source: io::Error) -> Self {
        let file = file.to_owned();
        match source.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                Self::Full { op, file, source }
            }
            _ => Self::Io { op, file, source },
        }
    }

    pub(crate) fn sync(file: &str, source: io::Error) -> Self {
        Self::SyncFailed {
            file: file.to_owned(),
            source,
        }
    }

    pub(crate) fn rotten(file: &str, offset: u64, what: impl Into<String>) -> Self {
        Self::Rotten {
            file: file.to_owned(),
            offset,
            what: what.into(),
        }
    }
}
