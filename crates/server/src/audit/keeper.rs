//! Checks the audit log's files against the state's tree, has them repaired, and deletes expired
//! ones. Readers verify for themselves, so no answer depends on this task.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use quorate_coord::{AuditCommand, Command, RECORD_KEPT_WHILE_ROOM};
use quorate_storage::{FileStamp, RecordNames, RecordReader, StorageError};
use quorate_types::WallTime;
use tokio::time::{Instant, sleep, timeout};

use super::blocking;
use super::exchange::{Exchange, Fetcher};
use super::retention::{BYTES_MAX, delete_expired, expired_at_level2, fits_from};
use crate::clock;
use crate::context::CallContext;
use crate::replica::ReplicaHandle;
use crate::replica::contact::NO_LEADER_TIME;
use crate::threads::audit::Recorder;

/// How often files that have changed are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// How often all are, since a disk can rot unnoticed.
const SCRUB_INTERVAL: Duration = Duration::from_hours(6);
const PAUSE_MIN: Duration = Duration::from_millis(200);
/// Retention never deletes the newest items, so that a wrong setting or clock leaves some.
const ITEMS_KEPT_MIN: u64 = 65_536;

pub(crate) struct Keeper {
    exchange: Exchange,
    fetcher: Fetcher,
    recorder: Recorder,
    /// The files that were found right, by their first item.
    checked: BTreeMap<u64, (Span, [FileStamp; 2])>,
    /// No peer has items before this one.
    fetched_back_to: u64,
}

/// The items that one file must have, or that lie before the first file.
#[derive(Clone, PartialEq, Eq)]
struct Span {
    items: Range<u64>,
    /// Whether another file follows, so that this one may be replaced.
    is_closed: bool,
}

fn spans(reader: &RecordReader, from: u64) -> Vec<(Span, [FileStamp; 2])> {
    let size = reader.tree.size();
    let ends = reader
        .folder
        .firsts()
        .into_iter()
        .filter(|it| (from + 1..=size).contains(it));
    let mut first = from;
    let spans = ends
        .map(|end| (end, true))
        .chain([(size, false)])
        .map(|(end, is_closed)| {
            let items = std::mem::replace(&mut first, end)..end;
            let stamps = reader.folder.stamps(items.start);
            (Span { items, is_closed }, stamps)
        });
    spans.filter(|(span, _)| !span.items.is_empty()).collect()
}

impl Keeper {
    pub(crate) fn new(exchange: Exchange, fetcher: Fetcher, recorder: Recorder) -> Self {
        Self {
            exchange,
            fetcher,
            recorder,
            checked: BTreeMap::new(),
            fetched_back_to: 0,
        }
    }

    /// Runs until the task is dropped.
    pub(crate) async fn run_forever(mut self, replica: Arc<ReplicaHandle>) {
        let mut view = self.exchange.view.clone();
        let mut scrubbed = Instant::now();
        while view.readable.wait_for(|items| *items > 0).await.is_ok() {
            let since = Instant::now();
            let has_caught_up = replica.contact.has_caught_up();
            let is_replaying = !has_caught_up && replica.contact.check(NO_LEADER_TIME).is_ok();
            let round = self.round(has_caught_up).await;
            self.bound_size(&replica).await;
            let has_tried_all = round.is_ok() && self.fetcher.silent.is_empty();
            let is_whole = round.unwrap_or_else(|error| {
                tracing::error!(%error, "cannot write the audit log's folder `record`");
                false
            });
            view.whole_at.send_replace(is_whole.then_some(since));
            // A replay may not have reached the retention that explains missing files.
            let is_damaged = !is_whole && !is_replaying;
            replica.metrics.audit_damaged.set(f64::from(is_damaged));
            if view.is_damaged.send_replace(is_damaged) && is_whole {
                tracing::info!("the audit log is whole again");
            }
            // Damage that nobody can repair must not keep a processor busy.
            sleep(since.elapsed().clamp(PAUSE_MIN, CHECK_INTERVAL)).await;
            let pause =
                CHECK_INTERVAL.max(since.elapsed() * 4 * u32::from(is_damaged && has_tried_all));
            let is_alarmed = tokio::select! {
                alarmed = timeout(pause, view.alarm.notified()) => alarmed.is_ok(),
                () = view.check_due.notified() => false,
            };
            if is_alarmed || scrubbed.elapsed() >= SCRUB_INTERVAL {
                (self.checked, scrubbed) = (BTreeMap::new(), Instant::now());
            }
        }
    }

    async fn reader(&self) -> RecordReader {
        match self
            .exchange
            .view
            .reader(&self.exchange.publisher.version().state)
            .await
        {
            Some(reader) => reader,
            None => std::future::pending().await,
        }
    }

    /// The leader lets the oldest items expire if the log is too large, and its owner has chosen no
    /// retention. That goes through the log, so that every reader can tell it from a deletion.
    async fn bound_size(&self, replica: &ReplicaHandle) {
        let is_bounded = replica.version().state.record().kept_ms() == Some(RECORD_KEPT_WHILE_ROOM);
        if !is_bounded || replica.role.borrow().leader != Some(replica.own) {
            return;
        }
        let (reader, now) = (self.reader().await, clock::wall());
        if let Some(before) = blocking(&reader, move |it| fits_from(it, BYTES_MAX, now)).await
            && before > replica.version().state.record().expired_before(now)
        {
            let expire = Command::Audit(AuditCommand::Expire(before));
            replica.propose_own(&CallContext::NONE, expire).await;
        }
    }

    /// Returns whether the log is whole afterwards. Deletes nothing unless `has_caught_up`: a
    /// restarted server has its snapshot's retention, which may be shorter than the current one.
    async fn round(&mut self, has_caught_up: bool) -> Result<bool, StorageError> {
        let (now, version) = (clock::wall(), self.exchange.publisher.version());
        let record = version.state.record();
        let young = match record.kept_ms() {
            Some(RECORD_KEPT_WHILE_ROOM) => record.expired_before(now),
            kept_ms => WallTime(kept_ms.map_or(0, |it| now.0.saturating_sub(it))),
        };
        let mut expired = self.exchange.view.expired_before(&version.state);
        drop(version);
        self.fetcher.silent.clear();
        let mut reader = self.reader().await;
        let has_root = blocking(&reader, |it| {
            it.prove_continuation(it.tree.size()).is_some()
        })
        .await;
        // The hashes of deleted items are checked only here.
        let needs_hashes = self.checked.is_empty() || !has_root;
        if (needs_hashes || !self.find_damage(&reader, expired).await?.is_empty())
            && !self.fetcher.repair_hashes(&reader).await?
        {
            self.warn(&(0..reader.tree.size()), "hashes");
            return Ok(false);
        }
        let mut damaged = self.find_damage(&reader, expired).await?;
        if damaged.iter().any(|it| !it.is_closed) {
            self.recorder.begin_file().await;
            reader = self.reader().await;
            damaged = self.find_damage(&reader, expired).await?;
        }
        let mut until = reader.tree.size().saturating_sub(ITEMS_KEPT_MIN);
        for Span { items, is_closed } in damaged {
            self.warn(&items, "items");
            if is_closed && !self.fetcher.repair_items(&reader, items.clone()).await? {
                if items.start == 0 && !*self.exchange.view.is_damaged.borrow() {
                    let time = blocking(&reader, expired_at_level2).await;
                    self.exchange.view.expired_at_level2.send_replace(time);
                    expired = expired.max(time);
                }
                // Once a lost item has expired, the log begins after it. Otherwise its alert would
                // last until it is no longer among the newest items.
                until = until.max(items.end);
            }
        }
        self.fetch_back(&reader, expired, young).await?;
        if has_caught_up {
            blocking(&reader, move |it| delete_expired(it, until, young)).await?;
        }
        Ok(self.find_damage(&reader, expired).await?.is_empty())
    }

    /// Copies earlier items that a former retention or a wrong clock may have let go, but that the
    /// current one keeps. It is no damage if no peer has them.
    async fn fetch_back(
        &mut self,
        reader: &RecordReader,
        expired: WallTime,
        young: WallTime,
    ) -> Result<(), StorageError> {
        let first = blocking(reader, move |it| it.first_kept(expired)).await;
        if first == 0 || first == self.fetched_back_to {
            return Ok(());
        }
        let is_expired = first + ITEMS_KEPT_MIN <= reader.tree.size()
            && blocking(reader, move |it| it.is_older(first, young)).await;
        if !is_expired
            && !self.fetcher.repair_items(reader, 0..first).await?
            && self.fetcher.silent.is_empty()
        {
            self.fetched_back_to = first;
        }
        Ok(())
    }

    fn warn(&self, numbers: &Range<u64>, part: &str) {
        if !*self.exchange.view.is_damaged.borrow() {
            tracing::warn!(
                ?numbers,
                "the audit log's folder `record` has damaged or missing {part}: asking the other servers"
            );
        }
    }

    /// Checks the files that have changed since they were found right.
    async fn find_damage(
        &mut self,
        reader: &RecordReader,
        expired: WallTime,
    ) -> Result<Vec<Span>, StorageError> {
        let spans = blocking(reader, move |it| spans(it, it.first_kept(expired))).await;
        let (before, mut damaged) = (std::mem::take(&mut self.checked), Vec::new());
        for (span, stamps) in spans {
            let (first, found) = (span.items.start, (span.clone(), stamps));
            if before.get(&first) == Some(&found) || self.check(reader, span.clone()).await? {
                self.checked.insert(first, found);
            } else {
                damaged.push(span);
            }
        }
        self.exchange
            .view
            .names
            .send_modify(|names| names.retain(|first, _| self.checked.contains_key(first)));
        Ok(damaged)
    }

    /// Whether a file is right. A closed one also gets its names.
    async fn check(&self, reader: &RecordReader, span: Span) -> Result<bool, StorageError> {
        let (Range { start, end }, names) = (span.items, self.exchange.view.names.clone());
        let check = move |reader: &RecordReader| {
            let items = reader.proven(start, reader.folder.read_from(start));
            let is_right =
                start + items.len() as u64 == end && reader.folder.begins_with(start, &items);
            if is_right && span.is_closed {
                let saved = RecordNames::save(&reader.folder, start, &items)?;
                names.send_modify(|all| all.extend([(start, saved)]));
            }
            Ok(is_right)
        };
        blocking(reader, check).await
    }
}
