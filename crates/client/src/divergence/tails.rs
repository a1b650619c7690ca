//! A node's tails: saving them, and keeping them within their size limit.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use quorate_merge::{Effect, Write};
use quorate_types::{
    GroupName, NodeName, ShardKey, TAIL_TEXT_BYTES_MAX, TailRange, TailReport, TailState,
};
use tokio::sync::Notify;

use super::files::{Manifest, NewFile, SNAPSHOT_FILE, WRITES_FILE, line_of, spare_bytes};

/// How many closed tails stay for `export`.
const FINISHED_MAX: usize = 100;

/// The tails of one node, each in a directory of its own.
#[derive(Debug)]
pub struct Tails {
    directory: PathBuf,
    pub(super) node: NodeName,
    limit_bytes: u64,
    /// All tails by directory, including those that could not be saved.
    manifests: Mutex<BTreeMap<PathBuf, Manifest>>,
    pub(super) added: Notify,
}

/// Cuts a text to what the servers take.
pub(super) fn shortened(text: &impl ToString) -> String {
    let mut text = text.to_string();
    text.truncate(text.floor_char_boundary(TAIL_TEXT_BYTES_MAX));
    text
}

fn size_of_files(directory: &Path) -> u64 {
    let files = fs::read_dir(directory).into_iter().flatten().flatten();
    files.filter_map(|it| Some(it.metadata().ok()?.len())).sum()
}

impl Tails {
    /// Finds the tails in a directory, which is made when the first one is saved. A new tail is
    /// refused if all together would pass `limit_bytes`.
    ///
    /// # Errors
    /// The directory is unreadable.
    pub fn open(directory: &Path, node: NodeName, limit_bytes: u64) -> io::Result<Self> {
        let (directory, mut manifests) = (std::path::absolute(directory)?, BTreeMap::new());
        let entries = directory
            .is_dir()
            .then(|| fs::read_dir(&directory))
            .transpose()?;
        for entry in entries.into_iter().flatten() {
            let path = entry?.path();
            match Manifest::read(&path) {
                Ok(mut manifest) => {
                    (manifest.report.path, manifest.report.node) =
                        (shortened(&path.display()), node.clone());
                    manifests.insert(path, manifest);
                }
                Err(error) => {
                    tracing::warn!(path = %path.display(), %error, "ignoring an unfinished or damaged tail");
                    // A part of a snapshot cannot be loaded, and would never be deleted.
                    let _ = fs::remove_file(path.join(SNAPSHOT_FILE).with_extension("new"));
                }
            }
        }
        Ok(Self {
            directory,
            node,
            limit_bytes,
            manifests: Mutex::new(manifests),
            added: Notify::new(),
        })
    }

    pub(super) fn manifests(&self) -> MutexGuard<'_, BTreeMap<PathBuf, Manifest>> {
        self.manifests.lock().expect("nothing panics under it")
    }

    fn new_manifest(&self, shard: &ShardKey, range: TailRange) -> (PathBuf, Manifest) {
        let TailRange { fork, end, .. } = range;
        let name = format!(
            "{}-{}.{}-{}.{}",
            shard.id, fork.token, fork.offset, end.token, end.offset
        );
        let (path, mut report) = (
            self.directory.join(name),
            TailReport::new(shard.clone(), self.node.clone(), range),
        );
        report.path = shortened(&path.display());
        (
            path,
            Manifest {
                report,
                checksum: 0,
                tenures: vec![fork],
                is_merged: false,
                is_refused: false,
                is_finished: false,
            },
        )
    }

    /// Whether the copy may drop these writes: they are saved, or an operator has given them up.
    #[must_use]
    pub fn may_resync(&self, shard: &ShardKey, range: TailRange) -> bool {
        let path = self.new_manifest(shard, range).0;
        self.manifests()
            .get(&path)
            .is_some_and(|it| it.report.state != TailState::Unsaved)
    }

    /// Saves a tail, and returns whether the copy may drop it. If not, operators get an alert: call
    /// it again after a pause.
    #[must_use]
    pub fn save(
        &self,
        shard: &ShardKey,
        range: TailRange,
        writes: impl IntoIterator<Item = Write>,
    ) -> bool {
        let save = || {
            let mut writer = self.begin(shard, range);
            writes.into_iter().try_for_each(|it| writer.push(&it))?;
            writer.finish()
        };
        self.may_resync(shard, range)
            || save()
                .inspect_err(|why| self.note_failure(shard, range, why))
                .is_ok()
    }

    /// Begins to save a tail piece by piece, unless [`may_resync`](Self::may_resync). If that
    /// fails, call [`note_failure`](Self::note_failure).
    #[must_use]
    pub fn begin(&self, shard: &ShardKey, range: TailRange) -> TailWriter<'_> {
        let (path, manifest) = self.new_manifest(shard, range);
        TailWriter {
            tails: self,
            path,
            manifest,
            file: None,
            room_bytes: 0,
        }
    }

    /// Reports why a tail is not saved.
    pub fn note_failure(&self, shard: &ShardKey, range: TailRange, why: &io::Error) {
        self.note(shard, range, TailState::Unsaved, shortened(why));
    }

    /// Reports a tail that this node is configured not to save.
    pub fn note_dropped(&self, shard: &ShardKey, range: TailRange) {
        self.manifests().retain(|_, it| {
            !it.is_finished || it.report.state != TailState::Dropped || it.has_data()
        });
        self.note(
            shard,
            range,
            TailState::Dropped,
            "its node saves no tails".into(),
        );
    }

    /// Notes that a shard's copy resyncs although a tail is unsaved, because it no longer has it.
    /// The divergence stays open, so that the loss is seen.
    pub fn note_resynced(&self, shard: &GroupName) {
        let why = "the writes are probably lost: the copy changed before they were saved, as by a \
                   restart; `discard` closes this";
        for Manifest { report, .. } in self.manifests().values_mut() {
            if report.state == TailState::Unsaved && report.shard.name == *shard {
                report.problem = Some(why.into());
            }
        }
    }

    fn note(&self, shard: &ShardKey, range: TailRange, state: TailState, why: String) {
        let ((path, new), mut manifests) = (self.new_manifest(shard, range), self.manifests());
        let report = &mut manifests.entry(path).or_insert(new).report;
        if report.state == TailState::Unsaved {
            (report.state, report.problem) = (state, Some(why));
        }
        self.added.notify_one();
    }

    /// Deletes closed tails, the oldest first. `is_due` gets each one, the bytes of all tails, and
    /// the number of closed ones. Returns the bytes that stay.
    fn delete_closed(&self, is_due: impl Fn(&Manifest, u64, usize) -> bool) -> u64 {
        let manifests = self.manifests().clone();
        let mut used: u64 = manifests.keys().map(|it| size_of_files(it)).sum();
        let mut finished: Vec<_> = manifests.iter().filter(|(_, it)| it.is_finished).collect();
        finished.sort_by_key(|(_, it)| std::cmp::Reverse(it.report.range.end));
        while let Some((path, manifest)) = finished.pop() {
            let bytes = size_of_files(path);
            if is_due(manifest, used, finished.len() + 1)
                && (fs::remove_dir_all(path).is_ok() || !path.exists())
            {
                used = used.saturating_sub(bytes);
                self.manifests().remove(path);
            }
        }
        used
    }

    /// Deletes old closed tails, or all of them for a tail that has failed before. Returns the
    /// bytes that are left for it.
    fn make_room(&self, for_tail: &Path) -> u64 {
        let has_failed = self.manifests().contains_key(for_tail);
        let used = self.delete_closed(|_, used, closed| {
            has_failed || used > self.limit_bytes / 2 || closed >= FINISHED_MAX
        });
        self.limit_bytes.saturating_sub(used)
    }

    /// Call it when a tail has been closed. If the disk is short, its replica may need the space.
    pub(super) fn free_short_disk(&self) {
        // A tail that was never saved takes no space, and its manifest lets the copy resync.
        self.delete_closed(|it, used, _| it.has_data() && spare_bytes(&self.directory) < used);
    }
}

/// A tail that is being saved: either its writes, or a snapshot. Dropping it saves nothing.
pub struct TailWriter<'a> {
    tails: &'a Tails,
    path: PathBuf,
    manifest: Manifest,
    file: Option<NewFile>,
    room_bytes: u64,
}

impl TailWriter<'_> {
    fn append(&mut self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                self.room_bytes = self.tails.make_room(&self.path);
                DirBuilder::new()
                    .recursive(true)
                    .mode(0o700)
                    .create(&self.path)?;
                none.insert(NewFile::create(self.path.join(name))?)
            }
        };
        self.room_bytes = self
            .room_bytes
            .checked_sub(bytes.len() as u64)
            .ok_or_else(|| {
                let limit = self.tails.limit_bytes >> 20;
                io::Error::other(format!(
                    "the node's tails would pass their limit of {limit} MiB"
                ))
            })?;
        self.manifest.checksum = crc32c::crc32c_append(self.manifest.checksum, bytes);
        file.append(bytes)
    }

    /// Adds the next write.
    ///
    /// # Errors
    /// The disk fails, the size limit is reached, or the write is invalid.
    pub fn push(&mut self, write: &Write) -> io::Result<()> {
        let Manifest {
            tenures, report, ..
        } = &mut self.manifest;
        // Two writes at one position would count as one in the ledger.
        if Some(&write.position) <= tenures.last() {
            return Err(io::Error::other(
                "the positions of a tail's writes must rise from the fork",
            ));
        }
        let is_infinite =
            |effect| matches!(effect, Effect::Add(it) | Effect::Assign(it) if !f64::is_finite(it));
        if write.changes.iter().any(|it| is_infinite(it.effect)) {
            return Err(io::Error::other("the number of an effect must be finite"));
        }
        tenures.pop_if(|it| it.token == write.position.token);
        tenures.push(write.position);
        report.state = TailState::Saved;
        report.counts.held += 1;
        self.append(WRITES_FILE, &line_of(write)?)
    }

    /// Adds the next part of a snapshot, for a copy that no longer has its writes.
    ///
    /// # Errors
    /// The disk fails, or the size limit is reached.
    pub fn push_snapshot(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.manifest.report.state = TailState::Snapshot;
        self.append(SNAPSHOT_FILE, bytes)
    }

    /// Makes the tail durable, so that the copy may resync. One without writes is not recorded.
    ///
    /// # Errors
    /// The disk fails.
    pub fn finish(mut self) -> io::Result<()> {
        match self.file {
            Some(file) => {
                file.commit()?;
                self.manifest.write(&self.path)?;
                for directory in self.path.ancestors().skip(1).take(3) {
                    File::open(directory).map_or(Ok(()), |it| it.sync_all())?;
                }
            }
            None if self.tails.manifests().contains_key(&self.path) => {
                self.manifest.report.state = TailState::Resolved;
            }
            None => return Ok(()),
        }
        self.tails.manifests().insert(self.path, self.manifest);
        self.tails.added.notify_one();
        Ok(())
    }
}
