//! Streams a backup of the state, as fast as its client reads. No copy of it is kept in memory.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, stream};
use quorate_consensus::{Configuration, LogPosition, SnapshotMeta};
use quorate_coord::kv::AuthStore;
use quorate_replica::admission::Use;
use quorate_storage::BackupWriter;
use quorate_types::Principal;
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_stream::{Stream, StreamExt};
use tonic::Status;

use super::{Caller, Etcd};
use crate::admission::blocking::run_admitted;
use crate::tasks;

/// Bytes of a snapshot in one message, as in etcd.
const CHUNK_BYTES: usize = 32 * 1024;
/// A backup holds a thread and an old state, so its client must keep reading.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Further backups wait.
static RUNNING: Semaphore = Semaphore::const_new(8);

/// Measuring a backup takes seconds, for which it must not hold up range reads.
static MEASURING: Semaphore = Semaphore::const_new(1);

type Chunk = Result<pb::SnapshotResponse, Status>;

/// Sends what is written to it as messages.
struct Chunks {
    sender: mpsc::Sender<Chunk>,
    header: pb::ResponseHeader,
    remaining_bytes: u64,
    lacks_memory: Box<dyn Fn() -> bool + Send>,
    /// Why the backup broke off. Buffers above this writer try again when they are dropped.
    failure: Option<Status>,
}

impl Chunks {
    async fn send(&self, chunk: pb::SnapshotResponse) -> Result<(), Status> {
        let shortage = async {
            while !(self.lacks_memory)() {
                sleep(MEMORY_CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = shortage => Err(Status::aborted(
                "quorate: the backup broke off near this server's memory limit; ask another server, or read it faster",
            )),
            sent = timeout(STALL_TIMEOUT, self.sender.send(Ok(chunk))) => match sent {
                Ok(Ok(())) => Ok(()),
                _ => Err(Status::aborted(format!(
                    "quorate: the backup broke off; a client may pause for {STALL_TIMEOUT:?} at most"
                ))),
            },
        }
    }
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let blob = &bytes[..CHUNK_BYTES.min(bytes.len())];
        self.remaining_bytes = self.remaining_bytes.saturating_sub(blob.len() as u64);
        let chunk = pb::SnapshotResponse {
            header: Some(self.header),
            remaining_bytes: self.remaining_bytes,
            blob: Bytes::copy_from_slice(blob),
            // Not a snapshot of any etcd version.
            version: String::new(),
        };
        if self.failure.is_none() {
            self.failure = Handle::current().block_on(self.send(chunk)).err();
        }
        match self.failure {
            None => Ok(blob.len()),
            Some(_) => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn failed(error: &io::Error) -> Status {
    Status::internal(format!("quorate: pack the state: {error}"))
}

impl Etcd {
    /// A backup with everything that was acknowledged anywhere before.
    pub(super) async fn backup(
        &self,
        caller: &Caller,
    ) -> Result<impl Stream<Item = Chunk> + use<>, Status> {
        let permit = RUNNING.acquire().await;
        let memory = Arc::clone(&self.replica.calls.admission.memory);
        let began = memory.ledger().pressure();
        let lacks_memory = Box::new(move || !memory.allows(Use::Backup { began }));
        let version = self.read(caller, false).await?;
        caller.check(version.state.auth(), AuthStore::check_admin)?;
        let user = caller
            .user
            .as_ref()
            .and_then(|it| Principal::new(&it.user).ok());
        if !self
            .replica
            .record_download(
                &caller.context,
                &version.state,
                user.unwrap_or(caller.principal.clone()),
            )
            .await
        {
            return Err(Status::unavailable(
                "quorate: the download could not be recorded in the audit log; try again",
            ));
        }
        let header = self.header(version.state.kv().revision());
        let (index, term) = version.state.applied();
        let meta = SnapshotMeta {
            last: LogPosition { term, index },
            configuration: Configuration::clone(&self.replica.membership.borrow().configuration),
        };
        let identity = version.state.identity();
        let snapshot =
            move |to: &mut dyn Write| quorate_codec::write_snapshot(&meta, &version.state, to);
        let measure = move || BackupWriter::new(snapshot, identity);
        let measured = run_admitted(MEASURING.acquire(), measure).await;
        let writer = (measured.expect("it is never closed")).map_err(|it| failed(&it))?;
        let (sender, mut receiver) = mpsc::channel(16);
        let mut chunks = Chunks {
            sender,
            lacks_memory,
            failure: None,
            header,
            remaining_bytes: writer.size_bytes() as u64,
        };
        let writing = tasks::spawn_blocking(move || {
            let _permit = permit;
            let written = writer
                .write(BufWriter::with_capacity(CHUNK_BYTES, &mut chunks))
                .map(drop);
            chunks.failure.or(written.err().as_ref().map(failed))
        });
        let failure = writing.into_stream().filter_map(|ended| {
            ended
                .unwrap_or_else(|error| Some(failed(&error.into())))
                .map(Err)
        });
        Ok(stream::poll_fn(move |cx| receiver.poll_recv(cx)).chain(failure))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    use super::*;

    #[tokio::test]
    async fn a_backup_that_waits_for_its_client_ends_once_memory_is_lacking() {
        static LACKS_MEMORY: AtomicBool = AtomicBool::new(false);
        let (sender, _unread) = mpsc::channel(1);
        let chunks = Chunks {
            sender,
            header: pb::ResponseHeader::default(),
            remaining_bytes: 0,
            lacks_memory: Box::new(|| LACKS_MEMORY.load(Relaxed)),
            failure: None,
        };
        chunks.send(pb::SnapshotResponse::default()).await.unwrap();
        let mut waiting = Box::pin(chunks.send(pb::SnapshotResponse::default()));
        assert!((&mut waiting).now_or_never().is_none());
        LACKS_MEMORY.store(true, Relaxed);
        assert!(waiting.await.unwrap_err().message().contains("memory"));
    }
}
