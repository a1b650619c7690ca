//! `WatchGroups`: a snapshot, then ordered changes without a gap. A watcher that falls behind is
//! told to start over.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_types::{Action, LogIndex, Revision};
use quorate_wire::api::{ApiError, ApiStream, WatchGroups, WatchItem};
use tokio::sync::mpsc;

use super::pulled::pulled;
use super::{Caller, NativeApi};
use crate::access::StandingRight;
use crate::admission::turn::SnapshotTurn;
use crate::metrics::Metrics;
use crate::publish::deltas::Delta;
use crate::publish::{Batch, Version};
use crate::replica::contact::{NO_LEADER_TIME, WATCH_LAG_MAX};

/// Maximum number of groups in one piece of a snapshot. Configurations may be large, and pieces
/// must stay well below the largest message.
const CHUNK_GROUPS: usize = 256;
/// Maximum size of configurations in one piece.
const CHUNK_BYTES: usize = 64 * 1024;
/// How often a watcher without changes is told its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// The API promises progress every ten seconds, so that clients can tell an idle server from a dead
/// one.
const SILENCE_MAX: Duration = Duration::from_secs(8);

type Sender = mpsc::Sender<Result<WatchItem, ApiError>>;

/// Starts a watch once this server has reached the requested revision.
pub(super) async fn start(
    api: Arc<NativeApi>,
    caller: Caller,
    request: WatchGroups,
) -> Result<ApiStream<WatchItem>, ApiError> {
    api.replica.contact.caught_up().await?;
    api.replica.contact.check(NO_LEADER_TIME)?;
    api.replica.contact.check_lag(WATCH_LAG_MAX)?;
    api.replica
        .reach(LogIndex::ZERO, request.min_revision)
        .await?;
    let prefix = Some(request.prefix.clone());
    let turn = SnapshotTurn::new(
        Arc::clone(&api.replica.calls.admission),
        caller.context.origin,
        caller.principal.clone(),
    );
    let mut right = StandingRight::new(caller.principal, Action::View, prefix);
    right.check(&api.replica.version().state)?;
    Ok(pulled(|sender| async move {
        let _open = OpenStream::new(&api.replica.metrics);
        let error = tokio::select! {
            Err(error) = watch(&api, &request.prefix, &mut right, turn, &sender) => error,
            error = api.replica.contact.lost() => error,
        };
        drop(sender.send(Err(error)).await);
    }))
}

/// Counts a watch in the metrics, until it is dropped.
pub(super) struct OpenStream<'a>(&'a Metrics);

impl<'a> OpenStream<'a> {
    pub(super) fn new(metrics: &'a Metrics) -> Self {
        metrics.watch_streams.increment(1.0);
        Self(metrics)
    }
}

impl Drop for OpenStream<'_> {
    fn drop(&mut self) {
        self.0.watch_streams.decrement(1.0);
    }
}

async fn send(sender: &Sender, item: WatchItem) {
    // This future is dropped together with the receiver.
    let _ = sender.send(Ok(item)).await;
}

async fn watch(
    api: &NativeApi,
    prefix: &str,
    right: &mut StandingRight,
    mut turn: SnapshotTurn,
    sender: &Sender,
) -> Result<std::convert::Infallible, ApiError> {
    loop {
        if has_many_groups(api, prefix) {
            turn.begin(SILENCE_MAX).await;
        }
        let (version, mut place) = api.replica.publisher.subscribe();
        right.check(&version.state)?;
        let mut delivered = snapshot(version, prefix, &turn, sender).await;
        turn.end();
        let (mut told, mut told_at) = (delivered, Instant::now());
        let mut progress = tokio::time::interval(PROGRESS_INTERVAL);
        progress.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let next = tokio::select! {
                next = api.replica.publisher.next(&mut place) => next,
                _ = progress.tick() => {
                    api.replica.contact.check_lag(WATCH_LAG_MAX)?;
                    right.check(&api.replica.version().state)?;
                    // The ring leaves out revisions that no stream needs to hear of.
                    if let (newest, end) = api.replica.publisher.subscribe() && end == place {
                        delivered = newest.state.revision();
                    }
                    if told < delivered || told_at.elapsed() >= SILENCE_MAX {
                        send(sender, WatchItem::Progress { revision: delivered }).await;
                        (told, told_at) = (delivered, Instant::now());
                    }
                    continue;
                }
            };
            let Some(batch) = next else { break };
            right.check(&api.replica.version().state)?;
            let revision = batch.revision();
            if send_deltas(batch, prefix, sender).await.is_none() {
                break;
            }
            delivered = delivered.max(revision);
        }
        api.replica.metrics.watch_resyncs.increment(1);
        let reason =
            "the watcher fell too far behind, or this server installed a snapshot".to_owned();
        send(sender, WatchItem::Resync { reason }).await;
    }
}

/// `None` if the ring has dropped the batch meanwhile. A watcher that does not read must not keep it.
async fn send_deltas(mut batch: Arc<Batch>, prefix: &str, sender: &Sender) -> Option<()> {
    let (weak, mut next) = (Arc::downgrade(&batch), 0);
    let is_watched = |delta: &Delta| delta.name().as_str().starts_with(prefix);
    while let Some(skipped) = batch.deltas().await[next..].iter().position(is_watched) {
        let item = batch.deltas().await[next + skipped].to_item();
        next += skipped + 1;
        drop(batch);
        send(sender, item).await;
        batch = weak.upgrade()?;
    }
    Some(())
}

fn has_many_groups(api: &NativeApi, prefix: &str) -> bool {
    let version = api.replica.version();
    let mut groups = version.state.groups().after(prefix, None);
    groups.nth(CHUNK_GROUPS).is_some()
}

async fn snapshot(
    version: Arc<Version>,
    prefix: &str,
    turn: &SnapshotTurn,
    sender: &Sender,
) -> Revision {
    let (revision, mut after) = (version.state.revision(), None);
    loop {
        let (mut chunk, mut bytes) = (Vec::new(), 0);
        for group in version.state.groups().after(prefix, after.as_ref()) {
            let tenure = group.tenure.as_ref();
            bytes += tenure.map_or(0, |it| it.configuration.size_bytes()) + 128;
            chunk.push(crate::publish::deltas::group_state(group));
            if chunk.len() == CHUNK_GROUPS || bytes >= CHUNK_BYTES {
                break;
            }
        }
        let Some(last) = chunk.last() else { break };
        after = Some(last.name.clone());
        send(sender, WatchItem::SnapshotChunk(chunk)).await;
        turn.note_piece();
    }
    drop(version);
    send(sender, WatchItem::SnapshotEnd { revision }).await;
    revision
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use quorate_coord::{Event, State};
    use quorate_types::{GroupKey, GroupName};

    use super::*;
    use crate::publish::Publisher;
    use crate::publish::tests::applied;

    #[tokio::test]
    async fn a_watcher_that_does_not_read_keeps_no_batch() {
        let created = |name| Event::GroupCreated {
            group: GroupKey {
                name: GroupName::new(name).unwrap(),
                created: Revision(1),
            },
        };
        let publisher = Publisher::new(State::new(), None);
        let (_, mut place) = publisher.subscribe();
        publisher.publish(applied(1, ["b", "a1", "a2", "a3"].map(created).into()));
        let batch = publisher.next(&mut place).await.unwrap();
        let (weak, (sender, mut items)) = (Arc::downgrade(&batch), mpsc::channel(1));
        let mut sending = Box::pin(send_deltas(batch, "a", &sender));
        assert_eq!((&mut sending).now_or_never(), None);
        drop(publisher);
        assert!(weak.upgrade().is_none());
        let first = items.recv().await.unwrap().unwrap();
        assert!(matches!(first, WatchItem::Delta { group, .. } if group.name.as_str() == "a1"));
        assert_eq!(sending.await, None);
    }
}
