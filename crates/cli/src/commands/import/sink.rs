//! The destination. Every transaction also stores the progress, and is applied only if no other
//! import has stored its own.

use std::time::Duration;

use quorate_client::ErrorKind;
use quorate_client::kv::pb::compare::{CompareResult, CompareTarget, TargetUnion};
use quorate_client::kv::pb::request_op::Request;
use quorate_client::kv::pb::response_op::Response;
use quorate_client::kv::pb::{self, Bytes};
use quorate_client::kv::{KeyRange, KvFault, Read};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::{RESERVED, Side, conflict, is_reserved};

/// Servers allow 128 operations by default; one of them stores the progress.
pub(super) const OPERATIONS_MAX: usize = 100;
/// Servers allow 1.5 MiB.
pub(super) const BYTES_MAX: usize = 1024 * 1024;
/// How long the destination may be unavailable.
const PATIENCE: Duration = Duration::from_secs(120);

/// The progress that is stored in the destination.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    /// The revision of the source that is being copied, or up to which all changes are applied.
    pub(super) revision: u64,
    /// While copying: all keys before this one are copied. In hexadecimal.
    pub(super) cursor: Option<String>,
    /// Counts transactions, so that no two values are the same.
    step: u64,
}

/// The destination.
///
/// # Invariants
/// - `place_mod` is the mod revision of the newest progress that this process knows of, or 0.
pub(super) struct Sink {
    to: Side,
    marker: Bytes,
    place: Place,
    place_mod: i64,
}

impl Sink {
    /// Resumes an import from `source`, or begins one into an empty key space.
    pub(super) async fn open(to: Side, source: u64) -> anyhow::Result<Self> {
        let prefix = "quorate-import/";
        let marker = Bytes::from(format!("{prefix}{source:016x}"));
        if let Some(pair) = to.kv.get(marker.clone()).await? {
            let place = serde_json::from_slice(&pair.value).map_err(|error| {
                let message =
                    format!("the import's progress, key {marker:?} of the destination: {error}");
                conflict(
                    message,
                    "delete all keys of the destination, and import again",
                )
            })?;
            let place_mod = pair.mod_revision;
            return Ok(Self {
                to,
                marker,
                place,
                place_mod,
            });
        }
        let all = to.kv.range(Read::of(KeyRange::all()).count_only()).await?;
        let own = Read::of(KeyRange::prefix(RESERVED)).count_only();
        let own = to.kv.range(own).await?;
        if all.count > own.count {
            let message = format!(
                "the destination holds {} keys that did not come from this source",
                all.count - own.count
            );
            let hint = "import into an empty key space (`quorate kv del '' --prefix` empties one)";
            return Err(conflict(message, hint));
        }
        Ok(Self {
            to,
            marker,
            place: Place::default(),
            place_mod: 0,
        })
    }

    pub(super) fn place(&self) -> &Place {
        &self.place
    }

    /// Whether a key of the destination is not a copy.
    pub(super) fn is_own(&self, key: &[u8]) -> bool {
        key == self.marker || is_reserved(key)
    }

    /// Applies operations and stores the progress, in one transaction. False if a lease does not
    /// exist in the destination: grant it again.
    pub(super) async fn apply(
        &mut self,
        operations: Vec<pb::RequestOp>,
        revision: u64,
        cursor: Option<String>,
    ) -> anyhow::Result<bool> {
        let place = Place {
            revision,
            cursor,
            step: self.place.step + 1,
        };
        let note = serde_json::to_vec(&place).expect("numbers and text become JSON");
        let request = self.guarded(operations, put(self.marker.clone(), note.clone().into(), 0));
        let Some(done) = self.settle(request, Some(&note)).await? else {
            return Ok(false);
        };
        self.place = place;
        self.place_mod = done;
        Ok(true)
    }

    /// Deletes the stored progress: the import is complete.
    pub(super) async fn close(&mut self) -> anyhow::Result<()> {
        let request = self.guarded(Vec::new(), delete(self.marker.clone()));
        let done = self.settle(request, None).await?;
        anyhow::ensure!(done.is_some(), "a deletion was refused for a lease");
        Ok(())
    }

    fn guarded(&self, mut operations: Vec<pb::RequestOp>, note: pb::RequestOp) -> pb::TxnRequest {
        operations.push(note);
        let read = Read::of(KeyRange::key(self.marker.clone())).into_request();
        pb::TxnRequest {
            compare: vec![pb::Compare {
                result: CompareResult::Equal.into(),
                target: CompareTarget::Mod.into(),
                key: self.marker.clone(),
                target_union: Some(TargetUnion::ModRevision(self.place_mod)),
                ..pb::Compare::default()
            }],
            success: operations,
            failure: vec![pb::RequestOp {
                request: Some(Request::RequestRange(read)),
            }],
        }
    }

    /// Repeats a transaction until its outcome is known; its condition prevents applying it twice.
    /// Returns the mod revision of the stored progress; `None` if a lease is gone.
    async fn settle(
        &self,
        request: pb::TxnRequest,
        note: Option<&[u8]>,
    ) -> anyhow::Result<Option<i64>> {
        let deadline = Instant::now() + PATIENCE;
        let answer = loop {
            match self.to.kv.txn(request.clone()).await {
                Ok(answer) => break answer,
                Err(error) if error.kv_fault() == Some(KvFault::LeaseNotFound) => return Ok(None),
                Err(error) if may_pass(&error) && Instant::now() < deadline => {
                    tracing::debug!(%error, "outcome unknown; retrying");
                    tokio::time::sleep(Duration::from_millis(200)).await;
                }
                Err(error) => return Err(error.into()),
            }
        };
        if answer.succeeded {
            return Ok(Some(answer.header.map_or(0, |header| header.revision)));
        }
        let found = answer
            .responses
            .into_iter()
            .find_map(|op| match op.response {
                Some(Response::ResponseRange(range)) => Some(range.kvs.into_iter().next()),
                _ => None,
            });
        // An earlier attempt of unknown outcome was applied.
        match (found.flatten(), note) {
            (Some(pair), Some(note)) if pair.value == note => Ok(Some(pair.mod_revision)),
            (None, None) => Ok(Some(0)),
            _ => {
                let message =
                    "another import writes to the destination: the stored progress has changed";
                let hint = "run only one import at a time; this one can be started again later";
                Err(conflict(message, hint))
            }
        }
    }
}

pub(super) fn may_pass(error: &quorate_client::Error) -> bool {
    matches!(error.kind(), ErrorKind::Retry | ErrorKind::Unknown)
}

pub(super) fn put(key: Bytes, value: Bytes, lease: i64) -> pb::RequestOp {
    let put = pb::PutRequest {
        key,
        value,
        lease,
        ..pb::PutRequest::default()
    };
    pb::RequestOp {
        request: Some(Request::RequestPut(put)),
    }
}

pub(super) fn delete(key: Bytes) -> pb::RequestOp {
    let delete = pb::DeleteRangeRequest {
        key,
        ..pb::DeleteRangeRequest::default()
    };
    pb::RequestOp {
        request: Some(Request::RequestDeleteRange(delete)),
    }
}
