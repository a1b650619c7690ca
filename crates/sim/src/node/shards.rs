//! A node that hosts shards as docs/guides/shards.md says: it loads and deletes what the SDK's
//! shard logic tells it to, and contends once a replica is loaded. Its disk outlives its process.

use quorate_client::{ShardEvent, ShardTracker};
use quorate_types::{GroupName, HostedShard, Revision};
use quorate_wire::api::ShardNews;

use super::*;
use crate::caller::shards::set;
use crate::resource::Resource;
use crate::shard_polls::ShardPoll;

/// How long to wait for news before asking another server.
const POLL_TIMEOUT: Duration = Duration::from_millis(1_500);

/// A shard's data on a node's disk.
#[derive(Debug)]
struct Stored {
    /// The revision at which the node was last told to host it.
    assigned_at: Revision,
    /// When the copy is complete.
    loaded_at: Moment,
}

/// A node's shards.
#[derive(Debug, Default)]
pub(crate) struct Host {
    disk: BTreeMap<GroupName, Stored>,
    /// The shards that the current session was told to host.
    assigned: BTreeMap<GroupName, HostedShard>,
    tracker: Option<ShardTracker>,
    /// Counts requests; responses to earlier ones are ignored.
    tag: u64,
    /// When to repeat the request. `None` after a refusal, at which the SDK stops asking.
    retry_at: Option<Moment>,
}

impl Host {
    pub(super) fn forget_session(&mut self) {
        self.assigned.clear();
        self.tracker = None;
        self.retry_at = None;
    }

    /// Whether the disk has a complete copy of a shard.
    pub(crate) fn has_loaded(&self, shard: &GroupName, now: Moment) -> bool {
        self.disk.get(shard).is_some_and(|it| it.loaded_at <= now)
    }
}

impl World {
    /// Whether a node may contend for a group: for a shard only once it has loaded it.
    pub(super) fn may_contend(&self, node: usize, group: usize) -> bool {
        let (host, name) = (&self.nodes[node].host, &self.groups[group]);
        group < self.equal_groups().end
            || host.assigned.contains_key(name) && host.has_loaded(name, self.now)
    }

    /// Offers the node as a host, reports loads, finishes merges, and repeats a lost request.
    pub(super) fn tend_shards(&mut self, node: usize, session: SessionKey) {
        if self.nodes[node]
            .host
            .retry_at
            .is_some_and(|at| at <= self.now)
        {
            self.poll_shards(node);
        }
        let this = &mut self.nodes[node];
        let has_set = self.checkers.full.state().shards().sets().next().is_some();
        if !has_set || !this.wants.is_empty() {
            return;
        }
        if this.host.tracker.is_none() || self.calm.is_none() && this.beats.is_multiple_of(11) {
            let shards = this.host.assigned.keys().take(2);
            let loads = shards
                .map(|shard| (shard.clone(), self.random.u32(0..3)))
                .collect();
            this.wants.push_back(Command::HostShards {
                session,
                set: set(),
                loads,
            });
        }
        let leads = |name: &GroupName| this.believed.iter().any(|it| it.group == *name);
        for (shard, hosted) in &this.host.assigned {
            if hosted.merges_into.as_ref().is_some_and(leads) && leads(shard) {
                let shard = shard.clone();
                this.wants
                    .push_back(Command::ShardMerged { session, shard });
            }
        }
    }

    /// The servers have accepted the node as a host.
    pub(super) fn on_hosting(&mut self, node: usize) {
        let host = &mut self.nodes[node].host;
        if host.tracker.is_none() {
            host.tracker = Some(ShardTracker::new(host.disk.keys().cloned()));
            self.poll_shards(node);
        }
    }

    /// Asks any server: the request does not use the session's stream.
    fn poll_shards(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        let (Some(session), Some(tracker)) = (this.session, &this.host.tracker) else {
            return;
        };
        this.host.tag += 1;
        this.host.retry_at = Some(self.now + POLL_TIMEOUT);
        let poll = ShardPoll {
            node,
            life: this.life,
            tag: this.host.tag,
            session,
            known: tracker.revision(),
        };
        let server = self.random.usize(..self.servers.len());
        let server = self.serving_from(server);
        if !self.network.is_node_cut(node, server) && !self.network.loses() {
            let at = self.now + self.network.delay();
            self.at(at, Event::ShardPoll { server, poll });
        }
    }

    pub(super) fn on_shard_news(&mut self, node: usize, tag: u64, news: Option<Box<ShardNews>>) {
        let host = &mut self.nodes[node].host;
        let Some(tracker) = host.tracker.as_mut().filter(|_| host.tag == tag) else {
            return;
        };
        let Some(news) = news else {
            self.stats.fault("shards refused to an ended session");
            host.retry_at = None;
            return;
        };
        let revision = news.revision;
        for event in tracker.on_news(*news) {
            self.trace
                .note(self.now, 25, [node as u64, revision.0, 0], || {
                    format!("n{node} {event:?}")
                });
            match event {
                ShardEvent::Host(shard) => self.load_shard(node, shard, revision),
                ShardEvent::Unhost(shard) => self.delete_shard(node, &shard),
                other => unreachable!("simulated nodes do not handle {other:?}"),
            }
        }
        self.poll_shards(node);
    }

    fn load_shard(&mut self, node: usize, shard: HostedShard, assigned_at: Revision) {
        let name = shard.shard.clone();
        let group = *self.group_index.entry(name.clone()).or_insert_with(|| {
            self.groups.push(name.clone());
            self.resources.push(Resource::default());
            self.groups.len() - 1
        });
        let takes_max_ms = if self.is_calm() { 100 } else { 1_200 };
        let loaded_at = self.now + Duration::from_millis(self.random.u64(..takes_max_ms));
        let this = &mut self.nodes[node];
        let stored = this.host.disk.entry(name.clone()).or_insert(Stored {
            assigned_at,
            loaded_at,
        });
        stored.assigned_at = stored.assigned_at.max(assigned_at);
        let (at, life) = (stored.loaded_at, this.life);
        if this.host.assigned.insert(name, shard).is_none() {
            let timer = Timer::ShardLoaded { group };
            self.at(at, Event::Node { node, life, timer });
        }
    }

    fn delete_shard(&mut self, node: usize, shard: &GroupName) {
        let this = &mut self.nodes[node];
        this.host.assigned.remove(shard);
        let stored = this
            .host
            .disk
            .remove(shard)
            .expect("the SDK names only stored shards");
        let verdict =
            self.checkers
                .deletions
                .on_deleted(&this.spec.name, shard, stored.assigned_at);
        self.judge(verdict);
    }
}
