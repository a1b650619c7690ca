//! The server's side of `TakeShards`: a long poll on the server's own state, which may lag, then a
//! linearizable read. The node's side is `node/shards.rs`.

use quorate_replica::{Request, Response};
use quorate_types::{Revision, SessionKey};
use quorate_wire::api::ShardNews;

use crate::node::Timer;
use crate::stream::Origin;
use crate::world::{Event, World};

/// A node's request for the shards that changed after a revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ShardPoll {
    pub(crate) node: usize,
    pub(crate) life: u32,
    /// Matches the response to the request.
    pub(crate) tag: u64,
    pub(crate) session: SessionKey,
    pub(crate) known: Revision,
}

impl World {
    /// A request arrives. If the server cannot serve it, the node times out and retries.
    pub(crate) fn on_shard_poll(&mut self, server: usize, poll: ShardPoll) {
        if let Some(waiting) = &mut self.servers[server].paused {
            waiting.push_back(Event::ShardPoll { server, poll });
        } else if self.servers[server].running.is_some() && self.serves(server) {
            let running = self.running(server).expect("it is running");
            running
                .shard_polls
                .retain(|other| other.node != poll.node || other.tag > poll.tag);
            running.shard_polls.push(poll);
            self.wake_shard_polls(server);
        }
    }

    /// Starts the read for each waiting request for which this server has news.
    pub(crate) fn wake_shard_polls(&mut self, server: usize) {
        let Some(running) = self.running(server) else {
            return;
        };
        let changed_at = running.replica.state().shards().changed_at();
        let due = running
            .shard_polls
            .extract_if(.., |poll| changed_at > poll.known);
        for poll in due.collect::<Vec<_>>() {
            self.call(server, Origin::ShardPoll(poll), Request::Read);
        }
    }

    /// Answers a request after its read.
    pub(crate) fn on_shard_poll_read(&mut self, server: usize, poll: ShardPoll, read: &Response) {
        let ShardPoll {
            node, life, tag, ..
        } = poll;
        let is_read = matches!(read, Response::ReadAt { .. });
        if !is_read || self.network.is_node_cut(node, server) || self.network.loses() {
            return;
        }
        let state = self.running(server).expect("it answers").replica.state();
        let found = state
            .shard_reader()
            .shards_for(poll.session, poll.known)
            .ok();
        let news = found.map(|found| {
            Box::new(ShardNews {
                hosted: found.hosted,
                others: found.others,
                count: found.count,
                revision: found.revision,
            })
        });
        let at = self.now + self.network.delay();
        let timer = Timer::ShardNews { tag, news };
        self.at(at, Event::Node { node, life, timer });
    }
}
