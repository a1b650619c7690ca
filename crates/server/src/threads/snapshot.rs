//! The thread that encodes, saves, reads and receives snapshots, computes digests of states, and
//! reads a witness's old entries, so that the step thread need not.

use std::io::{Read, Write};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;

use arc_swap::ArcSwapOption;
use quorate_consensus::{Entry, Message, SnapshotMeta, UnloadedSuffix};
use quorate_coord::{Envelope, State};
use quorate_replica::{Input, PeerMessage, StateDigest};
use quorate_storage::{LogReader, OsDisk, SnapshotStore, StorageError};
use quorate_types::{LogIndex, ReplicaId, Term};

use crate::admission::memory::WithinMemory;
use crate::data::boot::{BootError, decode_record};
use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::peer::Peers;
use crate::stop::{ErrorChain, Stop, StopReason};
use crate::threads::audit::Recorder;

/// Bytes of a snapshot file in one message.
const CHUNK_BYTES: usize = 256 * 1024;

pub(crate) enum Job {
    /// Encode and save a state.
    Save {
        meta: SnapshotMeta,
        state: Box<State>,
    },
    /// Compute a state's digest, for comparison with the other servers'.
    Digest { index: LogIndex, state: Box<State> },
    /// Drop the entries that a snapshot has replaced.
    Free(Vec<Entry<Envelope>>),
    /// Remove a damaged snapshot that a newer one has replaced.
    Forget(quorate_storage::SnapshotMeta),
    /// Send a piece of a saved file.
    SendChunk {
        to: ReplicaId,
        through: Option<ReplicaId>,
        term: Term,
        request: Option<u64>,
        meta: SnapshotMeta,
        offset: u64,
    },
    /// Send entries that are only on disk.
    SendUnloaded {
        to: ReplicaId,
        through: Option<ReplicaId>,
        suffix: UnloadedSuffix,
    },
    /// Write a piece of an incoming file.
    WriteChunk {
        meta: SnapshotMeta,
        offset: u64,
        total: u64,
        data: Arc<[u8]>,
    },
}

pub(crate) type JobSender = Sender<Job>;
/// Tells the scrub thread of the newest snapshot, so that it notices if the file is deleted.
pub(crate) type LastStored = Arc<ArcSwapOption<quorate_storage::SnapshotMeta>>;

pub(crate) struct SnapshotWorker {
    pub(crate) own: ReplicaId,
    pub(crate) store: SnapshotStore<OsDisk>,
    pub(crate) last_stored: LastStored,
    pub(crate) log: LogReader<OsDisk>,
    pub(crate) recorder: Recorder,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) stop: Stop,
}

/// Starts the thread. It ends when the sender is dropped, or the disk fails.
pub(crate) fn spawn(
    mut worker: SnapshotWorker,
) -> std::io::Result<(JobSender, std::thread::JoinHandle<()>)> {
    let (sender, receiver) = channel();
    let thread = super::spawn("quorate-snapshot", move || {
        let _guard = worker.stop.guard("snapshot");
        // Encoding a million groups keeps a processor busy for seconds.
        super::lower_priority();
        if let Err(error) = worker.run(&receiver) {
            worker.stop.leave(StopReason::Storage(Arc::new(error)));
        }
    })?;
    Ok((sender, thread))
}

fn stored(meta: &SnapshotMeta) -> quorate_storage::SnapshotMeta {
    quorate_storage::SnapshotMeta {
        index: meta.last.index,
        term: meta.last.term,
    }
}

impl SnapshotWorker {
    fn run(&mut self, jobs: &Receiver<Job>) -> Result<(), StorageError> {
        while let Ok(job) = jobs.recv() {
            match job {
                Job::Save { meta, state } => self.save(meta, *state)?,
                Job::Free(entries) => drop(entries),
                Job::Forget(meta) => self.store.forget(meta)?,
                Job::Digest { index, state } => {
                    let digest = StateDigest::of(&state);
                    self.inbox.push(Input::StateDigested { index, digest });
                }
                Job::SendChunk {
                    to,
                    through,
                    term,
                    request,
                    meta,
                    offset,
                } => self.send_chunk((to, through), (term, request), meta, offset)?,
                Job::SendUnloaded {
                    to,
                    through,
                    suffix,
                } => self.send_unloaded((to, through), suffix),
                Job::WriteChunk {
                    meta,
                    offset,
                    total,
                    data,
                } => self.write_chunk(meta, offset, total, &data)?,
            }
        }
        Ok(())
    }

    fn save(&mut self, meta: SnapshotMeta, state: State) -> Result<(), StorageError> {
        let begun = Instant::now();
        // A start from this snapshot does not make these items again.
        if !self.recorder.sync(&state) {
            return Ok(());
        }
        let write = |to: &mut dyn Write| quorate_codec::write_snapshot(&meta, &state, to);
        let bytes = match self.store.save_written(stored(&meta), write) {
            // All servers would stop, and again at their start, so nobody could delete anything.
            Err(error @ StorageError::SnapshotTooLarge { .. }) => {
                tracing::error!(%error, "saving no more snapshots: delete data, then restart");
                return Ok(());
            }
            saved => saved?,
        };
        drop(state);
        self.last_stored.store(Some(Arc::new(stored(&meta))));
        self.metrics.snapshot_seconds.record(begun.elapsed());
        self.metrics.snapshots_saved.increment(1);
        tracing::info!(
            index = meta.last.index.0,
            bytes,
            ms = begun.elapsed().as_millis(),
            "saved a snapshot"
        );
        self.inbox.push(Input::SnapshotSaved { meta });
        Ok(())
    }

    fn send_chunk(
        &self,
        (to, through): (ReplicaId, Option<ReplicaId>),
        asked: (Term, Option<u64>),
        meta: SnapshotMeta,
        offset: u64,
    ) -> Result<(), StorageError> {
        match self.store.read_chunk(stored(&meta), offset, CHUNK_BYTES) {
            Ok((bytes, total)) => {
                let message = Message::snapshot_chunk(asked, meta, offset, total, bytes.into());
                self.send((to, through), message);
                Ok(())
            }
            // A newer snapshot replaced it; the follower is offered that one after a timeout.
            Err(StorageError::SnapshotUnknown { .. }) => {
                tracing::debug!(%to, index = meta.last.index.0, "the requested snapshot was replaced by a newer one");
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    /// A failure does not stop the witness: its vote and its newer entries are still of use.
    fn send_unloaded(&self, way: (ReplicaId, Option<ReplicaId>), suffix: UnloadedSuffix) {
        let read = || -> Result<Vec<_>, BootError> {
            let records = self.log.read(suffix.indexes(), suffix.bytes_max)?;
            records.iter().map(decode_record).collect()
        };
        match read() {
            // All members have received them meanwhile.
            Ok(entries) if entries.is_empty() => {}
            Ok(entries) => self.send(way, suffix.with(entries)),
            Err(error) => {
                let (member, error) = (way.0.0, ErrorChain(&error));
                tracing::error!(member, %error, "cannot read the entries that a member lacks: it cannot lead before another server has sent them");
            }
        }
    }

    fn send(&self, (to, through): (ReplicaId, Option<ReplicaId>), message: Message<Envelope>) {
        let message = PeerMessage::Consensus(message);
        match through {
            None => self.peers.send(to, message),
            Some(next) => self.peers.send(next, message.relayed(self.own, to)),
        }
    }

    fn write_chunk(
        &mut self,
        meta: SnapshotMeta,
        offset: u64,
        total: u64,
        data: &[u8],
    ) -> Result<(), StorageError> {
        match self.try_write_chunk(&meta, offset, total, data) {
            Ok(None) => {
                let next = offset + data.len() as u64;
                self.inbox.push(Input::SnapshotChunkWritten { meta, next });
                Ok(())
            }
            Ok(Some(state)) => {
                tracing::info!(
                    index = meta.last.index.0,
                    bytes = total,
                    "received a snapshot"
                );
                self.last_stored.store(Some(Arc::new(stored(&meta))));
                self.metrics.snapshots_installed.increment(1);
                self.inbox.push(Input::SnapshotArrived { meta, state });
                Ok(())
            }
            Err(ChunkError::Broken(why)) => {
                tracing::warn!(index = meta.last.index.0, %why, "received a damaged snapshot: requesting it again");
                self.store.discard_incoming()?;
                self.inbox.push(Input::SnapshotBroken { meta });
                Ok(())
            }
            Err(ChunkError::NoMemory) => {
                self.stop.leave(StopReason::Reload);
                Ok(())
            }
            Err(ChunkError::Disk(error)) => Err(error),
        }
    }

    fn try_write_chunk(
        &mut self,
        meta: &SnapshotMeta,
        offset: u64,
        total: u64,
        data: &[u8],
    ) -> Result<Option<Box<State>>, ChunkError> {
        if offset == 0 {
            self.store.begin_incoming(stored(meta))?;
        }
        self.store.write_incoming(stored(meta), offset, data)?;
        if offset + data.len() as u64 != total {
            return Ok(None);
        }
        // Stored before it is decoded, so that a restart finds it if the memory runs out.
        self.store.finish_incoming_with(stored(meta), |_| ())?;
        let (found, state) = self.store.decode(stored(meta), decode_within_memory)??;
        if found != *meta {
            return Err(ChunkError::Broken(
                "its content is not what its sender announced".to_owned(),
            ));
        }
        Ok(Some(Box::new(state)))
    }
}

fn decode_within_memory(from: &mut dyn Read) -> Result<(SnapshotMeta, State), ChunkError> {
    let mut from = WithinMemory::new(from);
    quorate_codec::read_snapshot(&mut from).map_err(|error| match from.is_refused {
        true => ChunkError::NoMemory,
        false => ChunkError::Broken(ErrorChain(&error).to_string()),
    })
}

/// Whether the received bytes or this host caused the error.
enum ChunkError {
    NoMemory,
    Broken(String),
    Disk(StorageError),
}

impl From<StorageError> for ChunkError {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::IncomingOutOfOrder { .. }
            | StorageError::SnapshotUnknown { .. }
            | StorageError::IncomingRotten { .. }
            | StorageError::SnapshotTooLarge { .. } => Self::Broken(error.to_string()),
            error => Self::Disk(error),
        }
    }
}
