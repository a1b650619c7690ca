//! Turns the servers' responses into the shards that a node loads and deletes. Sans-IO: responses
//! come in, events go out. The simulator runs this code.
//!
//! Deliberately absent: requests and retries.

use std::collections::BTreeMap;

use quorate_types::{GroupName, HostedShard, Revision};
use quorate_wire::api::ShardNews;

/// What a node has to do with a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ShardEvent {
    /// Load it, or note its new slots or nodes.
    Host(HostedShard),
    /// Delete its data.
    Unhost(GroupName),
}

/// The shards of one session's node.
///
/// Ask a server for the changes after [`revision`](Self::revision), pass its response to
/// [`on_news`](Self::on_news), handle the events in order, and repeat. Send one request at a time.
#[derive(Debug)]
pub struct ShardTracker {
    /// `None`: the data is on disk, but this session was not told to host it.
    known: BTreeMap<GroupName, Option<HostedShard>>,
    revision: Revision,
}

impl ShardTracker {
    /// Starts with the shards whose data the node has on disk.
    pub fn new(stored: impl IntoIterator<Item = GroupName>) -> Self {
        Self {
            known: stored.into_iter().map(|shard| (shard, None)).collect(),
            revision: Revision::ZERO,
        }
    }

    /// The revision for the next request. Zero asks for all shards.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Handles the response to a request.
    pub fn on_news(&mut self, news: ShardNews) -> Vec<ShardEvent> {
        let mut gone = news.others;
        if self.revision == Revision::ZERO {
            // Only shards that this session was told to host. Data unknown to the servers is kept.
            let is_hosted = |name: &GroupName| news.hosted.iter().any(|it| it.shard == *name);
            let told = self.known.iter().filter(|(_, shard)| shard.is_some());
            let ended = told.filter(|(name, _)| !is_hosted(name));
            gone.extend(ended.map(|(name, _)| name.clone()));
        }
        let mut events = Vec::new();
        for shard in gone {
            if self.known.remove(&shard).is_some() {
                events.push(ShardEvent::Unhost(shard));
            }
        }
        for shard in news.hosted {
            let before = self.known.insert(shard.shard.clone(), Some(shard.clone()));
            let before = before.flatten();
            if before.as_ref() == Some(&shard) {
                continue;
            }
            if before.is_some_and(|before| before.created != shard.created) {
                events.push(ShardEvent::Unhost(shard.shard.clone()));
            }
            events.push(ShardEvent::Host(shard));
        }
        // A deleted shard shows only in the count.
        let is_complete = self.known.values().flatten().count() == news.count as usize;
        self.revision = if is_complete {
            news.revision
        } else {
            Revision::ZERO
        };
        events
    }
}
