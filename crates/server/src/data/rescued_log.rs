//! The audit log on a stopped member's disk, for an export beside its recovered state.

use quorate_coord::State;
use quorate_keys::MemberKey;
use quorate_record::{Checkpoint, Frontier, KeyHistory};
use quorate_storage::{DataDir, RecordReader};

use crate::clock;
use crate::data::boot::BootError;

/// The items in a member's files, and those that its log makes after its snapshot.
#[derive(Debug)]
pub struct RescuedLog {
    /// The whole log's checkpoint, signed with the member's key.
    pub checkpoint: String,
    /// The servers' keys.
    pub keys: KeyHistory,
    files: RecordReader,
    replayed: Vec<Vec<u8>>,
}

/// The items from a number on, up to the first that is damaged.
fn read_on(files: &RecordReader, mut next: u64) -> impl Iterator<Item = Vec<u8>> {
    let pages = std::iter::from_fn(move || {
        let page = files.read(next, usize::MAX);
        next += page.len() as u64;
        (!page.is_empty()).then_some(page)
    });
    pages.flatten()
}

/// The first item after the last gap.
fn unbroken_from(files: &RecordReader) -> Option<u64> {
    let mut from = 0;
    loop {
        match from + read_on(files, from).count() as u64 {
            end if end == files.tree.size() => return Some(from),
            damaged => from = files.next_readable(damaged)?,
        }
    }
}

impl RescuedLog {
    pub(super) fn new(
        data_dir: &DataDir,
        state: &State,
        files: RecordReader,
        replayed: Vec<Vec<u8>>,
    ) -> Result<Self, BootError> {
        let seed = clock::random_bytes().map_err(BootError::Random)?;
        let key = MemberKey::from_seed(&data_dir.key_seed(seed)?);
        let mut keys = state.record().key_history().clone();
        if let Some(due) = keys.due_from(&key) {
            keys.endorse(&key.public(), due);
        }
        Ok(Self {
            checkpoint: Checkpoint::of(data_dir.identity().cluster, state.record().tree())
                .sign(&key),
            keys,
            files,
            replayed,
        })
    }

    /// Repairs the hash files, and returns the tree over the items up to the last gap, which cannot
    /// be rescued.
    ///
    /// # Errors
    /// [`BootError`]: the hash files cannot be written.
    pub fn repair(&self) -> Result<Frontier, BootError> {
        super::audit_hashes::rebuild_hashes(&self.files)?;
        let earlier = unbroken_from(&self.files).and_then(|it| self.files.frontier_before(it));
        Ok(earlier.unwrap_or_else(|| self.files.tree.clone()))
    }

    /// The items that can be rescued. Pass the result of [`repair`](Self::repair) as `earlier`.
    pub fn items(&self, earlier: &Frontier) -> impl Iterator<Item = Vec<u8>> {
        read_on(&self.files, earlier.size()).chain(self.replayed.iter().cloned())
    }
}
