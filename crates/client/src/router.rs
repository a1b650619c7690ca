//! Finds the leader and the replicas of a key, from one watch of its set.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use futures_util::StreamExt;
use quorate_types::{GroupName, Revision, Route, slot_of};
use quorate_wire::api::{ApiError, ApiErrorKind, WatchRoutes};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::backoff::Backoff;
use crate::client::Client;
use crate::error::{Error, ErrorKind};

/// A server that is silent for this long is given up. An idle one speaks every five seconds.
const SILENCE_MAX: Duration = Duration::from_secs(12);

#[derive(Debug, Default)]
struct Table {
    /// By their first slot.
    routes: BTreeMap<u32, Route>,
    revision: Revision,
    /// Why the last stream ended, until another has delivered.
    error: Option<ApiError>,
}

impl Table {
    fn insert(&mut self, route: Route) {
        let before = self.routes.range(..route.slots.to).rev();
        let overlapping = before.take_while(|(_, it)| it.slots.to > route.slots.from);
        for from in overlapping.map(|(from, _)| *from).collect::<Vec<_>>() {
            self.routes.remove(&from);
        }
        self.routes.insert(route.slots.from, route);
    }
}

/// The routes of a set's shards, kept up to date in the background. Look-ups never wait, and while
/// no server answers they return the last known routes. Clones share one watch.
///
/// A route may be out of date: if its leader refuses a key, wait for [`changed`](Self::changed),
/// but not for long, and try again.
#[derive(Clone, Debug)]
pub struct Router {
    table: watch::Receiver<Table>,
}

impl Router {
    /// The route of a key.
    #[must_use]
    pub fn route(&self, key: &[u8]) -> Option<Route> {
        let (table, slot) = (self.table.borrow(), slot_of(key));
        let (_, route) = table.routes.range(..=slot).next_back()?;
        route.slots.contains(slot).then(|| route.clone())
    }

    /// All routes, by their slots.
    #[must_use]
    pub fn routes(&self) -> Vec<Route> {
        self.table.borrow().routes.values().cloned().collect()
    }

    /// Why the servers refuse to send routes, as after the caller has lost its role. Look-ups return
    /// the last known ones meanwhile, so that the data path goes on.
    #[must_use]
    pub fn error(&self) -> Option<Error> {
        let error = self.table.borrow().error.clone()?;
        Some(Error::api("watch the routes".to_owned(), error))
    }

    /// Waits until routes have changed since the last call, or there is an [`error`](Self::error).
    pub async fn changed(&mut self) {
        if self.table.changed().await.is_err() {
            // The runtime shuts down.
            std::future::pending::<()>().await;
        }
    }
}

impl Client {
    /// Watches the routes of a set, and waits for the first of them.
    ///
    /// # Errors
    /// `Invalid`: there is no such set. `Denied`: the caller may not view it. `Retry`: no server
    /// answered in time.
    pub async fn router(&self, set: &GroupName) -> Result<Router, Error> {
        let (sender, mut table) = watch::channel(Table::default());
        let (client, name) = (self.clone(), set.clone());
        tokio::spawn(async move {
            tokio::select! {
                _ = follow_forever(&client, &name, &sender) => {}
                () = sender.closed() => {}
            }
        });
        let what = format!("watch the routes of {set:?}");
        let is_decided = |it: &Table| !it.routes.is_empty() || it.error.is_some();
        let refused = match timeout(self.options().timeout, table.wait_for(is_decided)).await {
            Ok(Ok(table)) => table.error.clone().filter(|_| table.routes.is_empty()),
            _ => {
                return Err(Error::new(
                    ErrorKind::Retry,
                    format!("{what}: no server answered"),
                ));
            }
        };
        refused.map_or(Ok(Router { table }), |error| Err(Error::api(what, error)))
    }
}

async fn follow_forever(
    client: &Client,
    set: &GroupName,
    table: &watch::Sender<Table>,
) -> Infallible {
    let mut backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(1));
    let mut at = client.preferred();
    loop {
        let before = table.borrow().revision;
        let Err(error) = follow(client, at, set, table).await;
        tracing::debug!(%error, "the watch of routes broke off");
        client.note_failure(at, error.kind);
        if !client.renews_token(&error) && !error.kind.is_transient() {
            table.send_modify(|table| table.error = Some(error));
        }
        if table.borrow().revision > before {
            backoff.reset();
        }
        at += 1;
        tokio::time::sleep(backoff.next()).await;
    }
}

async fn follow(
    client: &Client,
    at: usize,
    set: &GroupName,
    table: &watch::Sender<Table>,
) -> Result<Infallible, ApiError> {
    let silent = || ApiError::new(ApiErrorKind::Unreachable, "the server is silent");
    let request = WatchRoutes::new(set.clone(), table.borrow().revision);
    let connect = async { client.server_as_user(at).await?.watch_routes(request).await };
    let connected = timeout(Duration::from_secs(3), connect).await;
    let mut updates = connected.map_err(|_| silent())??;
    let mut routes = Vec::new();
    loop {
        let update = timeout(SILENCE_MAX, updates.next()).await;
        let mut update = update.ok().flatten().ok_or_else(silent)??;
        routes.append(&mut update.routes);
        if update.is_last {
            table.send_if_modified(|table| {
                (table.revision, table.error) = (update.revision, None);
                let is_news = !routes.is_empty();
                routes.drain(..).for_each(|route| table.insert(route));
                is_news
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Slots;

    use super::*;

    #[test]
    fn a_route_replaces_all_that_it_overlaps() {
        let mut table = Table::default();
        let mut add = |name: &str, from, to| {
            table.insert(Route::new(
                GroupName::new(name).unwrap(),
                Slots { from, to },
                1,
            ));
            let routes = table.routes.values();
            routes.map(|it| it.shard.as_str()).collect::<String>()
        };
        add("a", 0, 10);
        assert_eq!(add("b", 10, 20), "ab");
        assert_eq!(add("a", 0, 5), "ab");
        assert_eq!(add("c", 5, 10), "acb");
        assert_eq!(add("c", 5, 20), "ac");
    }
}
