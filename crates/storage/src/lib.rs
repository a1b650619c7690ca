//! What one replica keeps on disk: its log and votes, its snapshots, and the directory's identity.
//!
//! Owns: file formats, the order of writes and syncs, and [`SimDisk`], an in-memory disk with
//! faults that runs the same code. Deliberately absent: threads, retries, and the meaning of
//! entries and snapshots, which are only bytes here.
//!
//! Read [`LogStore`] first (the contract), then [`Disk`] (what it builds on) and [`FileLog`] (the
//! implementation).

mod backup;
mod bytes;
pub mod contract;
mod data_dir;
mod disk;
mod error;
mod log;
mod log_store;
mod marks;
mod record_files;
mod record_folder;
mod record_names;
mod record_reader;
mod record_tree;
mod scrub;
mod sim_disk;
mod snapshot_file;
mod snapshot_store;
mod volume;

pub use backup::{
    BackupCheck, BackupError, BackupWriter, backup_identity, pack_backup, unpack_backup,
};
pub use data_dir::{DataDir, Identity, past_owner};
pub use disk::{Disk, DiskFile, OsDisk, OsFile, inherit_owner, read_kept};
pub use error::{STATE_DIFFERS, StorageError};
pub use log::{FileLog, LogOptions, LogReader};
pub use log_store::{LogStore, Record, Recovered, Vote};
pub use record_files::RecordFiles;
pub use record_folder::{FileStamp, RECORD_FILE_BYTES, RecordFolder};
pub use record_names::RecordNames;
pub use record_reader::RecordReader;
pub use record_tree::MISSING_HASH;
pub use scrub::{Damage, Scrub, newest_snapshot};
pub use sim_disk::{FaultCounts, SimDisk, SimFile};
pub use snapshot_store::{SnapshotMeta, SnapshotStore};
pub use volume::belongs_to_volume;
