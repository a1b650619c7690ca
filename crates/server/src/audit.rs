//! This server's copy of the audit log, beside the path of commits
//! (docs/internals/audit.md).

pub(crate) mod exchange;
pub(crate) mod keeper;
pub(crate) mod notes;
mod removal;
mod repair;
mod retention;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coord::State;
use quorate_storage::{RecordFolder, RecordNames, RecordReader};
use quorate_types::{ReplicaId, WallTime};
use tokio::sync::{Notify, watch};

use crate::admission::blocking::join;
use crate::tasks;

/// What readers share with the keeper.
#[derive(Clone)]
pub(crate) struct AuditView {
    folder: RecordFolder,
    /// How many items were written.
    pub(crate) readable: watch::Receiver<u64>,
    /// The names of the checked files, by their first item.
    pub(crate) names: watch::Sender<BTreeMap<u64, RecordNames>>,
    /// Whether the last check found damage that it could not repair.
    pub(crate) is_damaged: watch::Sender<bool>,
    /// When the last check began that found the log whole.
    whole_at: watch::Sender<Option<tokio::time::Instant>>,
    /// Has the keeper check the changed files at once.
    check_due: Arc<Notify>,
    /// How many items each peer has said that it has copied.
    copied_by: watch::Sender<BTreeMap<ReplicaId, u64>>,
    /// A reader that meets damage has the keeper check all files.
    pub(crate) alarm: Arc<Notify>,
    /// What the keeper has found by [`retention::expired_at_level2`].
    expired_at_level2: watch::Sender<WallTime>,
}

impl AuditView {
    pub(crate) fn new(folder: RecordFolder, readable: watch::Receiver<u64>) -> Self {
        Self {
            folder,
            readable,
            names: watch::Sender::default(),
            is_damaged: watch::Sender::default(),
            whole_at: watch::Sender::default(),
            check_due: Arc::default(),
            copied_by: watch::Sender::default(),
            alarm: Arc::default(),
            expired_at_level2: watch::Sender::default(),
        }
    }

    /// Items before this time may have been deleted.
    pub(crate) fn expired_before(&self, state: &State) -> WallTime {
        state
            .record()
            .expired_before(crate::clock::wall())
            .max(*self.expired_at_level2.borrow())
    }

    /// Waits until the files have caught up with a state. `None`: the server stops.
    pub(crate) async fn reader(&self, state: &State) -> Option<RecordReader> {
        let tree = state.record().tree().clone();
        self.readable
            .clone()
            .wait_for(|it| *it >= tree.size())
            .await
            .ok()?;
        Some(RecordReader {
            folder: self.folder.clone(),
            tree,
        })
    }
}

/// Runs work on the files where it holds up no other task.
pub(crate) async fn blocking<T: Send + 'static>(
    reader: &RecordReader,
    work: impl FnOnce(&RecordReader) -> T + Send + 'static,
) -> T {
    let reader = reader.clone();
    join(tasks::spawn_blocking(move || work(&reader))).await
}
