//! Hosts shards on a node, for its session (docs/shards.md).

pub(crate) mod tracker;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_types::{GroupName, SessionKey};

use self::tracker::{ShardEvent, ShardTracker};
use crate::error::Error;
use crate::session::{Session, SessionEvent, Shared};

impl Session {
    /// Hosts shards of a set on this session's node. Which ones, it learns by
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

/// Tells the owner what its node hosts, until the session is over.
async fn follow(shared: Arc<Shared>, session: SessionKey, mut tracker: ShardTracker) {
    while !shared.is_gone() {
        let revision = tracker.revision();
        let news = shared.until_answered(|| shared.client.take_shards(session, revision));
        let news = match news.await {
            Ok(news) => news,
            Err(error) => {
                tracing::warn!(%error, "this node no longer learns which shards it hosts");
                return;
            }
        };
        for event in tracker.on_news(news) {
            shared.tell(match event {
                ShardEvent::Host(shard) => SessionEvent::Host { shard },
                ShardEvent::Unhost(shard) => SessionEvent::Unhost { shard },
            });
        }
    }
}
