//! Streams a backup of the state, as fast as its client reads. No copy of it is kept in memory.

use std::io::{self, BufWriter, Write};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, stream};
use quorate_consensus::{Configuration, LogPosition, SnapshotMeta};
use quorate_coord::kv::AuthStore;
use quorate_storage::BackupWriter;
use quorate_types::Principal;
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::{Stream, StreamExt};
use tonic::Status;

use super::{Caller, Etcd};
use crate::admission::blocking::run_admitted;

/// Bytes of a snapshot in one message, as in etcd.
const CHUNK_BYTES: usize = 32 * 1024;
/// A backup holds a thread and an old state, so its client must keep reading.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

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
    /// Buffers above this writer try again when they are dropped.
    has_stalled: bool,
}

impl Write for Chunks {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.has_stalled {
            return Err(io::ErrorKind::TimedOut.into());
        }
        let blob = &bytes[..CHUNK_BYTES.min(bytes.len())];
        self.remaining_bytes = self.remaining_bytes.saturating_sub(blob.len() as u64);
        let chunk = pb::SnapshotResponse {
            header: Some(self.header),
            remaining_bytes: self.remaining_bytes,
            blob: Bytes::copy_from_slice(blob),
            // Not a snapshot of any etcd version.
            version: String::new(),
        };
        let sent = Handle::current().block_on(self.sender.send_timeout(Ok(chunk), STALL_TIMEOUT));
        self.has_stalled = sent.is_err();
        sent.map_err(|_| io::ErrorKind::TimedOut)?;
        Ok(blob.len())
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
        let version = self.read(caller, false).await?;
        caller.check(version.state.auth(), AuthStore::check_admin)?;
        let user = caller
            .user
            .as_ref()
            .and_then(|it| Principal::new(&it.user).ok());
        if !self
            .api
            .record_download(&version.state, user.unwrap_or(caller.principal.clone()))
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
            configuration: Configuration::clone(&self.api.membership.borrow().configuration),
        };
        let snapshot =
            move |to: &mut dyn Write| quorate_codec::write_snapshot(&meta, &version.state, to);
        let measured = run_admitted(MEASURING.acquire(), || BackupWriter::new(snapshot)).await;
        let writer = (measured.expect("it is never closed")).map_err(|it| failed(&it))?;
        let (sender, mut receiver) = mpsc::channel(16);
        let chunks = Chunks {
            sender,
            has_stalled: false,
            header,
            remaining_bytes: writer.size_bytes() as u64,
        };
        let writing = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            writer
                .write(BufWriter::with_capacity(CHUNK_BYTES, chunks))
                .is_ok()
        });
        let failure = writing.into_stream().filter_map(|is_whole| {
            let why = format!(
                "quorate: the backup broke off; a client may pause for {STALL_TIMEOUT:?} at most"
            );
            (!is_whole.unwrap_or(false)).then(|| Err(Status::aborted(why)))
        });
        Ok(stream::poll_fn(move |cx| receiver.poll_recv(cx)).chain(failure))
    }
}
