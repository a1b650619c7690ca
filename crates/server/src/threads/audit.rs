//! The thread that writes the audit log's items to files, after they were applied. Commits never
//! wait for it; only saving a snapshot does, so that a restart makes every missing item again.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::thread::JoinHandle;

use quorate_coord::{Event, RecordedItem, State};
use quorate_replica::Published;
use quorate_storage::{RecordFiles, RecordFolder, StorageError};
use tokio::sync::{oneshot, watch};

use crate::stop::{Stop, StopReason};

enum Work {
    Add(u64, Arc<RecordedItem>),
    /// Another server's snapshot replaced the state, which has so many items.
    Skip(u64),
    /// Begin a new file, and then drop the sender.
    BeginFile(oneshot::Sender<()>),
    /// Say when so many items are durable.
    Sync(u64, SyncSender<()>),
    /// No more items come.
    End,
}

/// Waits for items. The thread ends when the last of these is dropped, or the disk fails.
#[derive(Clone)]
pub(crate) struct Recorder(Sender<Work>);

/// Hands items to the thread.
pub(crate) struct Feed(Recorder);

/// Starts the thread. The receiver tells how many items can be read.
pub(crate) fn spawn(
    folder: RecordFolder,
    state: &State,
    stop: Stop,
) -> std::io::Result<(Feed, watch::Receiver<u64>, JoinHandle<()>)> {
    let (sender, receiver) = channel();
    let (written, readable) = watch::channel(0);
    let size = state.record().tree().size();
    let thread = super::spawn("quorate-record", move || {
        let _guard = stop.guard("record");
        if let Err(error) = run(folder, size, &receiver, &written) {
            stop.leave(StopReason::Storage(Arc::new(error)));
        }
    })?;
    Ok((Feed(Recorder(sender)), readable, thread))
}

fn run(
    folder: RecordFolder,
    size: u64,
    work: &Receiver<Work>,
    written: &watch::Sender<u64>,
) -> Result<(), StorageError> {
    let mut files = RecordFiles::open(folder, size)?;
    let mut waiting: Vec<(u64, SyncSender<()>)> = Vec::new();
    let mut is_ended = false;
    written.send_replace(files.next());
    while let Ok(next) = work.recv() {
        match next {
            Work::Add(number, item) => files.append(number, &item.encode())?,
            Work::Skip(size) => files.skip_to(size),
            Work::BeginFile(_done) => {
                files.sync()?;
                if let Err(error) = files.begin_file() {
                    tracing::error!(%error, "cannot begin a file of the audit log");
                }
            }
            Work::Sync(size, done) => waiting.push((size, done)),
            Work::End => is_ended = true,
        }
        written.send_if_modified(|known| std::mem::replace(known, files.next()) != files.next());
        if waiting.iter().any(|(size, _)| *size <= files.next()) {
            files.sync()?;
            for (_, done) in waiting.extract_if(.., |(size, _)| *size <= files.next()) {
                let _ = done.send(()); // it may have stopped waiting
            }
        }
        if is_ended {
            waiting.clear();
        }
    }
    files.sync()
}

impl Drop for Feed {
    fn drop(&mut self) {
        drop(self.0.0.send(Work::End));
    }
}

impl Feed {
    /// For who waits for items.
    pub(crate) fn recorder(&self) -> Recorder {
        self.0.clone()
    }

    /// Passes on the items of a new version. An error means that the server is stopping.
    pub(crate) fn published(&self, published: &Published) {
        if published.reset {
            let size = published.state.record().tree().size();
            drop(self.0.0.send(Work::Skip(size)));
        }
        for event in published.applied.iter().flat_map(|entry| &entry.events) {
            if let Event::Recorded { number, item } = event {
                drop(self.0.0.send(Work::Add(*number, Arc::clone(item))));
            }
        }
    }
}

impl Recorder {
    /// Closes the last file, so that it can be repaired.
    pub(crate) async fn begin_file(&self) {
        let (done, begun) = oneshot::channel();
        drop(self.0.send(Work::BeginFile(done))); // the server may be stopping
        drop(begun.await);
    }

    /// Waits until all items of a state are durable. False if the server stops before.
    pub(crate) fn sync(&self, state: &State) -> bool {
        let size = state.record().tree().size();
        if size == 0 {
            return true;
        }
        let (sender, done) = sync_channel(1);
        self.0.send(Work::Sync(size, sender)).is_ok() && done.recv().is_ok()
    }
}
