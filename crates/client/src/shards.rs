//! Hosts shards on a node, for its session (docs/guides/shards.md).

pub(crate) mod tracker;

use std::collections::BTreeMap;
use std::mem::replace;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_types::{GroupName, ReplicaReport, SessionKey, ShardKey};
use quorate_wire::api::{ApiError, HostReplicas};

use self::tracker::{ShardEvent, ShardTracker};
use crate::error::{Error, ErrorKind};
use crate::session::{Session, SessionEvent, Shared};

/// Pause after the servers have refused to tell a node its shards.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

impl Session {
    /// Hosts shards of a set without replica sets, so elections can lose writes: new stores use
    /// [`ReplicaHost`](crate::replica::ReplicaHost). Which ones, it learns by
    /// [`SessionEvent::Host`] and [`SessionEvent::Unhost`].
    ///
    /// `stored` names the shards whose data the node has from before: it is told about those that it
    /// no longer hosts. It keeps those that the servers do not know: they may have been merged,
    /// deleted, or forgotten by a restored cluster.
    ///
    /// # Errors
    /// `Invalid`: there is no such set. `SessionLost`: open a new session. `Denied`: the caller lacks
    /// the role `node`.
    pub async fn host_shards(
        &self,
        set: &GroupName,
        stored: impl IntoIterator<Item = GroupName>,
    ) -> Result<(), Error> {
        self.report_loads(set, &BTreeMap::new()).await?;
        let tracker = ShardTracker::new(stored);
        let following = follow(Arc::clone(self.shared()), self.key(), tracker);
        self.shared().runtime.spawn(following);
        Ok(())
    }

    /// Hosts shards of a set under the rules of `replica.proto`. Orders come as
    /// [`SessionEvent::Replica`] and [`SessionEvent::ReplicaStanding`]. Prefer
    /// [`ReplicaHost`](crate::replica::ReplicaHost), which keeps those rules for you.
    ///
    /// # Errors
    /// As [`host_shards`](Self::host_shards). `Conflict`: other nodes host the set by that call.
    pub async fn host_replicas(&self, set: &GroupName, stored: Vec<ShardKey>) -> Result<(), Error> {
        let shared = self.shared();
        shared.hosts_replicas.store(true, Ordering::SeqCst);
        let request = HostReplicas::new(self.key(), set.clone(), stored);
        let hosted = shared.until_answered(|| shared.client.host_replicas(&request));
        hosted.await.map(drop)
    }

    /// Reports about copies, or answers a poll with a token and an offset. Returns the reports that
    /// were refused, by their places.
    ///
    /// # Errors
    /// `SessionLost`: open a new session.
    pub async fn report_replicas(
        &self,
        reports: &[ReplicaReport],
    ) -> Result<Vec<(u32, ApiError)>, Error> {
        let (client, session) = (self.client(), self.key());
        let reported = self
            .shared()
            .until_answered(|| client.report_replicas(session, reports));
        Ok(reported.await?.refused)
    }

    /// Tells how much shards that this session leads add to its node's load, in a unit of the
    /// service's choice. Shards are placed by it. Once a minute is enough; others count as 1.
    ///
    /// # Errors
    /// As [`host_shards`](Self::host_shards).
    pub async fn report_loads(
        &self,
        set: &GroupName,
        loads: &BTreeMap<GroupName, u32>,
    ) -> Result<(), Error> {
        let (client, session) = (self.client(), self.key());
        let hosted = self
            .shared()
            .until_answered(|| client.host_shards(session, set, loads));
        hosted.await.map(drop)
    }

    /// Ends a shard that merges into another, once its data is there. This session has to lead both.
    ///
    /// # Errors
    /// `Conflict`: it does not merge, or the session does not lead both any more. `SessionLost`: open
    /// a new session.
    pub async fn finish_merge(&self, shard: &GroupName) -> Result<(), Error> {
        let (client, session) = (self.client(), self.key());
        let finished = self
            .shared()
            .until_answered(|| client.finish_merge(session, shard));
        finished.await.map(drop)
    }
}

/// Tells the owner what its node hosts, until the session is over. A refusal does not end this: the
/// node would stay a host in the servers' eyes, and never load or delete a shard again.
async fn follow(shared: Arc<Shared>, session: SessionKey, mut tracker: ShardTracker) {
    let mut has_warned = false;
    while !shared.is_gone() {
        let revision = tracker.revision();
        let news = shared.until_answered(|| shared.client.take_shards(session, revision));
        let news = match news.await {
            Ok(news) => news,
            Err(error) => {
                if *error.kind() != ErrorKind::SessionLost && !replace(&mut has_warned, true) {
                    let error = error.as_logged();
                    tracing::warn!(error, "cannot learn which shards this node hosts; retrying");
                }
                tokio::time::sleep(REFUSED_PAUSE).await;
                continue;
            }
        };
        has_warned = false;
        for event in tracker.on_news(news) {
            shared.tell(match event {
                ShardEvent::Host(shard) => SessionEvent::Host { shard },
                ShardEvent::Unhost(shard) => SessionEvent::Unhost { shard },
            });
        }
    }
}
