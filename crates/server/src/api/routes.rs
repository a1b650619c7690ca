//! `WatchRoutes`: all routes of a set, then those that change. Each update shows the newest state,
//! so a slow watcher skips steps and never falls behind.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_coord::{Rejection, State};
use quorate_types::{Action, GroupName, Revision};
use quorate_wire::api::{ApiError, ApiStream, Freshness, RouteUpdate, WatchRoutes};
use tokio::sync::mpsc;

use super::pulled::pulled;
use super::watch::OpenStream;
use super::{Caller, NativeApi, refusal};
use crate::access::StandingRight;
use crate::context::CallContext;
use crate::publish::Version;
use crate::publish::deltas::Delta;

/// About the most bytes in one part of an update.
const PART_BYTES: usize = 64 * 1024;
/// How often an idle watcher hears that its server is alive, and reaches a leader.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

type Sender = mpsc::Sender<Result<RouteUpdate, ApiError>>;

pub(super) async fn start(
    api: Arc<NativeApi>,
    caller: Caller,
    request: WatchRoutes,
) -> Result<ApiStream<RouteUpdate>, ApiError> {
    let freshness = Freshness {
        min_revision: request.min_revision,
        stale_ok: true,
    };
    let version = api.replica.version_at(&caller.context, freshness).await?;
    if check_set(&version.state, &request.set).is_err() {
        // This server may not know the set yet.
        api.replica.latest(&caller.context).await?;
    }
    let prefix = Some(format!("{}/", request.set));
    let right = StandingRight::new(caller.principal, Action::View, prefix);
    Ok(pulled(|sender| async move {
        let _open = OpenStream::new(&api.replica.metrics);
        let Err(error) = watch(&api, &request.set, right, &sender).await;
        // The watch ends whether or not its watcher hears why.
        let _ = sender.send(Err(error)).await;
    }))
}

fn check_set(state: &State, set: &GroupName) -> Result<(), ApiError> {
    match state.shards().sets().any(|(name, _)| name == set) {
        true => Ok(()),
        false => Err(refusal::of_rejection(&Rejection::UnknownShards {
            set: set.clone(),
        })),
    }
}

async fn watch(
    api: &NativeApi,
    set: &GroupName,
    mut right: StandingRight,
    sender: &Sender,
) -> Result<Infallible, ApiError> {
    let mut assignments = api.replica.publisher.assignments();
    let (_, mut place) = api.replica.publisher.subscribe();
    let mut idle = tokio::time::interval(IDLE_INTERVAL);
    idle.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut known, mut elected, mut is_idle) = (Revision::ZERO, BTreeSet::new(), false);
    loop {
        let version = api.replica.version();
        let state = &version.state;
        right.check(state)?;
        check_set(state, set)?;
        elected.extend(
            state
                .shard_reader()
                .shards_changed_after(set, known)
                .cloned(),
        );
        elected.retain(|name| {
            state
                .shard_reader()
                .shard(name)
                .is_some_and(|it| it.set == *set)
        });
        known = state.revision();
        if !elected.is_empty() || is_idle {
            send(sender, version, std::mem::take(&mut elected)).await;
        } else {
            drop(version);
        }
        is_idle = false;
        tokio::select! {
            _ = assignments.changed() => {}
            _ = idle.tick() => {
                // A server that is cut off must not keep its watchers on old routes.
                api.replica.latest(&CallContext::NONE).await?;
                is_idle = true;
            }
            batch = api.replica.publisher.next(&mut place) => match batch {
                Some(batch) => {
                    let names = batch.deltas().await.iter().map(Delta::name);
                    elected.extend(names.filter(|it| it.as_str().starts_with(set.as_str())).cloned());
                }
                None => (known, place) = (Revision::ZERO, api.replica.publisher.subscribe().1),
            }
        }
    }
}

/// Sends an update in parts, each made when the watcher is ready for it.
async fn send(sender: &Sender, version: Arc<Version>, shards: BTreeSet<GroupName>) {
    let (revision, mut part, mut bytes) = (version.state.revision(), Vec::new(), 0);
    for shard in shards {
        let Some(route) = version.state.shard_reader().route(&shard) else {
            continue;
        };
        let replicas = route.replicas.iter();
        let sizes = replicas.map(|(node, at)| node.as_str().len() + at.concat().len() + 16);
        // The leader is listed twice.
        bytes += route.shard.as_str().len() + 2 * sizes.sum::<usize>() + 64;
        part.push(route);
        if bytes >= PART_BYTES {
            let full = RouteUpdate::new(revision, std::mem::take(&mut part), false);
            let _ = sender.send(Ok(full)).await;
            bytes = 0;
        }
    }
    drop(version);
    let _ = sender
        .send(Ok(RouteUpdate::new(revision, part, true)))
        .await;
}
