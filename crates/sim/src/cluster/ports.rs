//! For a small world that runs code inside the servers, as the ZooKeeper port does: it sees each
//! server's own versions and clock, and calls one server once.

use std::fmt::Debug;

use quorate_replica::Request;
use quorate_types::Time;

use super::{Cluster, SERVERS};
use crate::stream::Origin;

impl<C: Copy + Debug + Ord> Cluster<C> {
    /// From here on, [`next`](Self::next) also reports each version that a server publishes.
    pub(crate) fn follow_versions(&mut self) {
        self.tap().follows_versions = true;
    }

    /// Makes one attempt. A server that crashes never responds.
    pub(crate) fn call_at(&mut self, server: usize, client: C, request: Request) {
        let number = self.calls.open_single(client);
        (self.servers).call(server, Origin::SmallWorld(number), request);
    }

    /// Which start of a server is running.
    pub(crate) fn boot_of(&self, server: usize) -> Option<u32> {
        let server = &self.servers.servers[server];
        server.running.as_ref().map(|_| server.boot)
    }

    /// A server's clock. `None` while it is paused.
    pub(crate) fn time_at(&self, server: usize) -> Option<Time> {
        let server = &self.servers.servers[server];
        (server.paused.is_none()).then(|| server.clock.reading(self.servers.now))
    }

    /// Whether a server works, and follows a leader that does.
    pub(crate) fn is_in_touch(&self, server: usize) -> bool {
        let replica = |at: usize| Some(&self.servers.servers[at].running.as_ref()?.replica);
        let leader = self.servers.leader().filter(|_| self.is_serving());
        leader.is_some_and(|leader| {
            let network = &self.servers.network;
            let is_linked =
                |from, to| network.is_connected(from, to) && network.is_reachable(from, to);
            self.time_at(server).is_some()
                && replica(server).map(|own| own.term()) == replica(leader).map(|its| its.term())
                && (server == leader || is_linked(server, leader) && is_linked(leader, server))
        })
    }

    /// How many servers there are.
    pub(crate) const SERVERS: usize = SERVERS;
}
