//! The thread that slowly reads the files of the running server to find damage, also a deleted
//! file, and has it repaired while memory still holds the data.
//!
//! `storage` decides what counts as damage; the log writer and the snapshot thread write the
//! repairs.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant};

use quorate_replica::Input;
use quorate_storage::{
    Damage, LogReader, OsDisk, Scrub, SnapshotMeta, StorageError, newest_snapshot,
};

use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::stop::{ErrorChain, Stop};
use crate::threads::snapshot::{Job, JobSender, LastStored};

/// Pause between two passes. The first pass comes as late, because a start reads everything.
const PAUSE: Duration = Duration::from_secs(6 * 3600);
/// Pause after a pass that found damage, to check the repair.
const PAUSE_DAMAGED: Duration = Duration::from_secs(10);
/// Interval of the check for deleted files.
const PAUSE_LISTING: Duration = Duration::from_secs(3);
/// Together with `REST`: at most 8 MiB a second, 28 GiB an hour.
const PIECE_BYTES: usize = 1024 * 1024;
const REST: Duration = Duration::from_millis(125);

/// Starts a pass at once. The thread ends when this is dropped.
pub(crate) type Wake = Sender<()>;

pub(crate) struct Scrubber {
    pub(crate) log: OsDisk,
    pub(crate) log_reader: LogReader<OsDisk>,
    pub(crate) snapshots: OsDisk,
    pub(crate) last_stored: LastStored,
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) jobs: JobSender,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) stop: Stop,
}

pub(crate) fn spawn(scrubber: Scrubber) -> std::io::Result<(Wake, std::thread::JoinHandle<()>)> {
    let (wake, woken) = channel();
    let thread = super::spawn("quorate-scrub", move || {
        let _guard = scrubber.stop.guard("scrub");
        scrubber.run(&woken);
    })?;
    Ok((wake, thread))
}

impl Scrubber {
    fn run(&self, woken: &Receiver<()>) {
        let (mut damaged, mut newest, mut passed_at) = (0, None, Instant::now());
        loop {
            damaged = damaged.max(self.replace_deleted(&mut newest));
            let pause = if damaged > 0 { PAUSE_DAMAGED } else { PAUSE };
            match woken.recv_timeout(PAUSE_LISTING) {
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) if passed_at.elapsed() < pause => continue,
                _ => {}
            }
            let passed = self.pass();
            passed_at = Instant::now();
            match passed {
                Ok(0) if damaged > 0 => {
                    tracing::info!("repaired the damaged files: log and snapshots are intact");
                    self.metrics.scrub_repaired.increment(damaged);
                    damaged = 0;
                }
                Ok(found) => damaged = damaged.max(found),
                // If the problem is more than temporary, the next write there stops the server.
                Err(error) => {
                    tracing::warn!(error = %ErrorChain(&error), "cannot check the log and snapshots for damage");
                }
            }
        }
    }

    /// Has deleted files written again, and returns their number. Stopping instead would lose what
    /// only memory has. `newest` is the snapshot that the previous check found.
    fn replace_deleted(&self, newest: &mut Option<SnapshotMeta>) -> u64 {
        *newest = (*newest).max(self.last_stored.swap(None).as_deref().copied());
        let found = newest_snapshot(&self.snapshots).unwrap_or(*newest);
        let snapshot = std::mem::replace(newest, found).filter(|before| Some(*before) > found);
        let snapshot = snapshot.map(|meta| format!("the snapshot at entry {}", meta.index));
        let deleted = [
            snapshot.map(|file| (file, Input::SnapshotDamaged)),
            (self.log_reader.find_deleted()).map(|file| (file, Input::LogDamaged)),
        ];
        let mut count = 0;
        for (file, repair) in deleted.into_iter().flatten() {
            count += 1;
            self.count_damage();
            tracing::error!(%file, "a file of the data directory was deleted: writing it again; keep clean-up jobs away from there");
            self.inbox.push(repair);
        }
        count
    }

    fn count_damage(&self) {
        self.metrics.scrub_damaged.increment(1);
        (self.metrics.scrub_damaged_at).store(Some(Arc::new(Instant::now())));
    }

    /// Reads everything once and returns the number of damaged places.
    fn pass(&self) -> Result<u64, StorageError> {
        let mut pass = Scrub::begin(self.log.clone(), self.snapshots.clone())?;
        let mut damaged = 0;
        while self.stop.reason().is_none() {
            match pass.read_on(PIECE_BYTES) {
                Ok(None) => break,
                Ok(Some(bytes)) => {
                    self.metrics.scrubbed_bytes.increment(bytes as u64);
                    std::thread::sleep(REST.mul_f64(bytes as f64 / PIECE_BYTES as f64));
                }
                Err(damage) => {
                    damaged += 1;
                    self.count_damage();
                    tracing::error!(damage = %ErrorChain(&damage), "found damaged data on the disk: repairing it; the disk may be failing");
                    self.repair(&damage);
                }
            }
        }
        Ok(damaged)
    }

    fn repair(&self, damage: &Damage) {
        match damage {
            Damage::Log(_) => self.inbox.push(Input::LogDamaged),
            Damage::Snapshot {
                is_newest: true, ..
            } => self.inbox.push(Input::SnapshotDamaged),
            Damage::Snapshot { meta, .. } => {
                // Fails only while the server stops.
                let _ = self.jobs.send(Job::Forget(*meta));
            }
        }
    }
}
