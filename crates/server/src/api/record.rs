//! Reads the record from this server's files, and proves what is in it.

use std::path::Path;

use quorate_record::{Checkpoint, Item, Subject, prove_continuation, prove_item};
use quorate_storage::{RecordFiles, RecordHashes, RecordNames, StorageError};
use quorate_types::Action;
use quorate_wire::api::{
    ApiError, ApiErrorKind, Caller, ProveRecord, ProvenRecord, ReadRecord, RecordPage, RecordProof,
};
use tokio::sync::watch;

use super::{ApiState, REACH_TIMEOUT};
use crate::record::blocking;

/// Most files that are searched for a name in one call, so that each ends soon.
const FILES_TOGETHER: usize = 8;

/// Items with their numbers, and where to read on.
type Found = (Vec<(u64, Vec<u8>)>, u64);

fn internal(error: impl std::fmt::Display) -> ApiError {
    ApiError::new(ApiErrorKind::Internal, error.to_string())
}

/// Waits until the files have caught up with the state.
async fn reach<T>(
    mut files: watch::Receiver<T>,
    is_there: impl FnMut(&T) -> bool,
) -> Result<(), ApiError> {
    let reached = tokio::time::timeout(REACH_TIMEOUT, files.wait_for(is_there)).await;
    if reached.is_ok_and(|reached| reached.is_ok()) {
        return Ok(());
    }
    let message = "this server has not written all of the record yet: its disk is slow, or it still copies older items from the others";
    Err(ApiError::new(ApiErrorKind::Behind, message).retry_after_ms(1_000))
}

fn read(folder: &Path, from: u64, items_max: usize) -> Result<Found, StorageError> {
    let page = RecordFiles::read(folder, from, items_max)?;
    let next = page.first + page.items.len() as u64;
    Ok(((page.first..).zip(page.items).collect(), next))
}

/// Reads only the items that tell of something.
fn find(
    folder: &Path,
    (from, size): (u64, u64),
    items_max: usize,
    about: &Subject,
) -> Result<Found, StorageError> {
    let code = about.code();
    let mut found = Vec::new();
    let mut next = from;
    for _ in 0..FILES_TOGETHER {
        next = RecordNames::find(folder, next, code)?;
        let (items, after) = read(folder, next, usize::MAX)?;
        if items.is_empty() {
            next = size;
            break;
        }
        next = after;
        for (number, item) in items {
            let subjects = Item::decode(&item).and_then(|item| item.subjects());
            if subjects.is_ok_and(|subjects| subjects.contains(about)) {
                found.push((number, item));
                if found.len() >= items_max {
                    return Ok((found, number + 1));
                }
            }
        }
    }
    Ok((found, next))
}

impl ApiState {
    pub(super) async fn read_record(
        &self,
        caller: &Caller,
        request: ReadRecord,
    ) -> Result<RecordPage, ApiError> {
        // The record tells of all groups.
        let version = self
            .read(caller, request.freshness, Action::View, Some(""))
            .await?;
        let state = &version.state;
        let tree = state.record_tree();
        let size = tree.size();
        reach(self.record.readable.clone(), |written| *written >= size).await?;
        let items_max = usize::try_from(request.items_max).unwrap_or(usize::MAX);
        let (folder, from) = (self.record.folder.clone(), request.from);
        let seat = self.admit_list(caller).await?;
        let (items, next) = blocking(move || {
            let _seat = seat;
            match request.about {
                Some(about) => find(&folder, (from, size), items_max.max(1), &about),
                None => read(&folder, from, items_max.max(1)),
            }
        })
        .await
        .map_err(internal)?;
        Ok(RecordPage {
            items,
            next,
            complete_from: self.record.kept.borrow().complete_from,
            size,
            is_on: state.is_recorded(),
            key_prefixes: state.recorded_keys().map(str::to_owned).collect(),
            kept_ms: state.record_kept_ms(),
            checkpoint: Checkpoint::of(self.cluster, tree).sign(&self.key),
        })
    }

    pub(super) async fn prove_record(
        &self,
        caller: &Caller,
        request: ProveRecord,
    ) -> Result<RecordProof, ApiError> {
        let version = self
            .read(caller, request.freshness, Action::View, Some(""))
            .await?;
        let tree = version.state.record_tree();
        let size = tree.size();
        let (asked, is_there) = match request.what {
            ProvenRecord::Item(number) => (number, number < size),
            ProvenRecord::Continues(before) => (before, (1..=size).contains(&before)),
        };
        if !is_there {
            let message = format!("the record has {size} items, so there is no proof for {asked}");
            return Err(ApiError::invalid(message));
        }
        self.reach_hashes(size).await?;
        let hashes = RecordHashes(self.record.folder.clone());
        let proof = blocking(move || match request.what {
            ProvenRecord::Item(number) => prove_item(&hashes, number, size),
            ProvenRecord::Continues(before) => prove_continuation(&hashes, before, size),
        });
        Ok(RecordProof {
            hashes: proof.await.map_err(internal)?,
            checkpoint: Checkpoint::of(self.cluster, tree).sign(&self.key),
        })
    }

    async fn reach_hashes(&self, size: u64) -> Result<(), ApiError> {
        reach(self.record.kept.clone(), |kept| kept.hashes >= size).await
    }

    /// The newest checkpoint whose tree can be read.
    pub(crate) async fn checkpoint(&self) -> Result<String, ApiError> {
        let version = self.publisher.version();
        let tree = version.state.record_tree();
        self.reach_hashes(tree.size()).await?;
        Ok(Checkpoint::of(self.cluster, tree).sign(&self.key))
    }

    /// Hashes of complete subtrees over 256^`level` items each. `None` if the tree lacks some.
    pub(crate) async fn hashes(&self, level: u32, from: u64, count: u64) -> Option<Vec<u8>> {
        let each = 256_u64.checked_pow(level)?;
        let needed = from.checked_add(count)?.checked_mul(each)?;
        if needed > self.record.kept.borrow().hashes {
            return None;
        }
        let hashes = RecordHashes(self.record.folder.clone());
        let hashes = blocking(move || hashes.read(level, from, count)).await;
        Some(hashes.ok()?.iter().flat_map(|hash| hash.0).collect())
    }
}
