//! Faults and operators' orders. Each fault ends by itself.

use quorate_coord::Command;
use quorate_types::{NodeName, ShardOrder, TransferMode};

use super::access::Access;
use super::servers::{set, shard, spec};
use super::{Client, FAULTY_MS, HOSTS, SERVERS, TICK_MS, TTL_MS, Weather, World};

/// What happens to a primary some time after a fault has prepared it.
#[derive(Clone, Copy, Debug)]
pub(super) enum Sequel {
    Hangs(usize),
    /// Its agent restarts, and it hangs before that has parked it.
    LosesAgent(usize),
    /// It is cut off, and those who promised not to replace it restart at once.
    LosesPromisers(usize),
}

impl World {
    /// Whether the set has its size, and all members replicate from a writable primary.
    pub(super) fn is_whole(&self) -> bool {
        let (state, members) = (self.cluster.state(), self.members());
        let Some((primary, membership)) = self
            .writable()
            .next()
            .zip(state.shard_reader().membership(&shard()))
        else {
            return false;
        };
        let is_in_sync = |at: &usize| {
            let redis = &self.hosts[*at].redis;
            redis.runs(self.now_ms)
                && redis.history == self.hosts[primary].redis.history
                && (*at == primary || redis.follows(primary))
        };
        let in_sync = (0..HOSTS)
            .filter(|at| members.contains(&self.hosts[*at].name))
            .filter(is_in_sync);
        let size = state
            .shards()
            .sets()
            .next()
            .map_or(0, |(_, it)| it.spec.replicas as usize);
        let is_settled = membership.change.is_none()
            && state
                .shard_reader()
                .shard(&shard())
                .is_some_and(|it| !it.is_moving());
        is_settled && members.len() == size && in_sync.count() == size
    }

    pub(super) fn inflict_faults(&mut self) {
        if let Some((sequel, _)) = self.sequel.take_if(|(_, at_ms)| *at_ms <= self.now_ms) {
            self.inflict_sequel(sequel);
        }
        if !FAULTY_MS.contains(&self.now_ms) || self.random.u8(..80) > 0 {
            return;
        }
        let primary = self.writable().next();
        let primary = primary.filter(|_| self.random.bool());
        let at = primary.unwrap_or_else(|| self.random.usize(..HOSTS));
        let longest_ms = self
            .random
            .choice([TTL_MS / 4, TTL_MS, 4 * TTL_MS])
            .unwrap_or(TTL_MS);
        let until_ms = self.now_ms + self.random.u64(..longest_ms);
        let fault = match self.weather {
            Weather::ServersAway if self.is_undisturbed() && self.random.u8(..25) == 0 => {
                [14, 17, 18, 21][self.random.usize(..3 + usize::from(self.has_links))]
            }
            Weather::ServersAway => 0,
            Weather::Switches => 1,
            Weather::Recovering if self.random.u8(..12) == 0 => 19,
            Weather::Recovering
                if self.is_whole() && self.has_all_votes() && self.random.bool() =>
            {
                24
            }
            _ if self.random.u8(..20) == 0 => 20,
            _ if self.random.u8(..40) == 0 => 25,
            _ if self.random.u8(..30) == 0 => 26,
            _ if self.random.u8(..10) == 0 => self.random.u8(22..24),
            _ => self.random.u8(..17),
        };
        self.trace(|| format!("FAULT {fault} at n{at} until {until_ms}"));
        match fault {
            0 => self.stop_servers(until_ms),
            1 => self.switch(TransferMode::Handover),
            2 => self.switch(TransferMode::Force),
            3 => self.resize(at),
            4 => self.cuts.extend([((at, SERVERS), until_ms)]),
            5 | 6 => {
                let other = self.random.usize(..HOSTS);
                self.cuts.insert((at.min(other), at.max(other)), until_ms);
            }
            7 => self.isolate(at, until_ms),
            8 => self.restart_agent(at, until_ms),
            9..12 => self.freeze(at, until_ms),
            14 => self.cut_from_servers(until_ms),
            15 => self.lead_by_promises(),
            16 => self.resize_behind_a_cut(at, until_ms),
            17 => self.leave_one_with_the_servers(at),
            18 => self.stall_without_successors(),
            19 => self.cut_power(until_ms),
            20 => self.crash_synced_primary(until_ms),
            21 => self.stop_agents(FAULTY_MS.end),
            22 => self.lead_by_links(),
            24 => self.shut_down_site(until_ms),
            25 => {
                let loss = Access::LOSSES[self.random.usize(..Access::LOSSES.len())];
                self.restriction = (loss, until_ms);
            }
            26 => self.lend_address(at, until_ms),
            23 => self.cut_from_peers(at, until_ms + 2 * TTL_MS),
            _ if self.weather != Weather::Rough || self.is_whole() && self.has_all_votes() => {
                self.lose_data(at, until_ms);
            }
            _ => {}
        }
    }

    fn is_undisturbed(&self) -> bool {
        let mut agents = self.hosts.iter().filter_map(|host| host.agent.as_ref());
        self.cuts.is_empty() && agents.all(|agent| agent.frozen_until_ms <= self.now_ms)
    }

    /// The primary's agent stops, and often all others too.
    fn stop_agents(&mut self, until_ms: u64) {
        let (stops_all, primary) = (self.random.bool(), self.writable().next());
        for at in (0..HOSTS).filter(|at| stops_all || Some(*at) == primary) {
            self.restart_agent(at, until_ms);
        }
        self.count("agents stopped for long");
    }

    /// Only links keep the primary, when those end and the replicas' agents restart.
    fn lead_by_links(&mut self) {
        let Some(primary) = self.writable().next() else {
            return;
        };
        let at_ms = self.now_ms + self.random.u64(TTL_MS..3 * TTL_MS);
        self.stop_agents(at_ms + 2 * TTL_MS);
        self.sequel = Some((Sequel::LosesPromisers(primary), at_ms));
    }

    /// A primary is then writable only by its lease, until its replicas depose it.
    fn cut_from_peers(&mut self, at: usize, until_ms: u64) {
        let links = (0..HOSTS).map(|other| (at.min(other), at.max(other)));
        self.cuts.extend(links.map(|link| (link, until_ms)));
        if self.random.u8(..3) == 0 {
            self.sequel = Some((Sequel::LosesAgent(at), self.now_ms + TTL_MS));
        }
    }

    fn stop_servers(&mut self, until_ms: u64) {
        if self.away_until_ms <= self.now_ms {
            self.away_until_ms = until_ms;
            self.cluster.stop_until(until_ms);
        }
    }

    /// All hosts lose the servers, which go on, and the primary's host finds them first.
    fn cut_from_servers(&mut self, until_ms: u64) {
        let primary = self.writable().next();
        for at in 0..HOSTS {
            let until_ms = match self.weather {
                _ if Some(at) == primary => until_ms,
                // The poll that follows would stop writes for a moment.
                Weather::ServersAway => FAULTY_MS.end,
                _ => until_ms + self.random.u64(..2 * TTL_MS),
            };
            self.cuts.insert((at, SERVERS), until_ms);
        }
    }

    /// Only one host reaches the servers, and another is lost. No poll can succeed.
    fn leave_one_with_the_servers(&mut self, kept: usize) {
        let others = || (0..HOSTS).filter(move |it| *it != kept);
        let primary = self.writable().next();
        let lost = others()
            .find(|it| Some(*it) != primary)
            .expect("there are several");
        let links = others().map(|at| (at, SERVERS));
        let links = links.chain((0..HOSTS).map(|at| (at.min(lost), at.max(lost))));
        self.cuts.extend(links.map(|it| (it, FAULTY_MS.end)));
    }

    /// Only the primary's host reaches the servers, and later its database hangs.
    fn stall_without_successors(&mut self) {
        let Some(primary) = self.writable().next() else {
            return;
        };
        // The others need 3 s to notice.
        self.sequel = Some((Sequel::Hangs(primary), self.now_ms + 3_000));
        let others = (0..HOSTS).filter(|it| *it != primary);
        self.cuts
            .extend(others.map(|at| ((at, SERVERS), FAULTY_MS.end)));
    }

    /// All sessions expire, so only promises keep the primary, and a restarted agent need not wait
    /// for its old session.
    fn lead_by_promises(&mut self) {
        let Some(primary) = self.writable().next() else {
            return;
        };
        let until_ms = self.now_ms + self.random.u64(TTL_MS..3 * TTL_MS);
        self.cuts
            .extend((0..HOSTS).map(|at| ((at, SERVERS), until_ms)));
        self.sequel = Some((Sequel::LosesPromisers(primary), until_ms));
    }

    fn inflict_sequel(&mut self, sequel: Sequel) {
        self.trace(|| format!("FAULT {sequel:?}"));
        let until_ms = self.now_ms + 2 * TTL_MS;
        match sequel {
            Sequel::Hangs(primary) => self.hosts[primary].redis.stopped_until_ms = until_ms,
            Sequel::LosesAgent(primary) => {
                self.restart_agent(primary, self.now_ms);
                self.sequel = Some((Sequel::Hangs(primary), self.now_ms + 3 * TICK_MS));
            }
            Sequel::LosesPromisers(primary) => {
                self.isolate(primary, until_ms);
                for at in (0..HOSTS).filter(|at| *at != primary) {
                    self.restart_agent(at, self.now_ms);
                }
            }
        }
    }

    fn isolate(&mut self, at: usize, until_ms: u64) {
        let links = (0..=SERVERS).map(|other| (at.min(other), at.max(other)));
        self.cuts.extend(links.map(|link| (link, until_ms)));
    }

    /// Only the node that is removed keeps replicating.
    fn resize_behind_a_cut(&mut self, removed: usize, until_ms: u64) {
        let primary = self.writable().next();
        self.resize(removed);
        for at in (0..HOSTS).filter(|it| *it != removed && Some(*it) != primary) {
            self.hosts[at].redis.stalled_until_ms = until_ms;
        }
    }

    fn switch(&mut self, mode: TransferMode) {
        if self.cluster.is_idle(Client::Operator) {
            let (group, to) = (shard(), None);
            self.cluster
                .propose(Client::Operator, Command::Transfer { group, to, mode });
        }
    }

    /// A switch must lose nothing, even if the old primary is gone before the poll can ask it.
    pub(super) fn lose_released_primary(&mut self, node: &NodeName) {
        let all_run = self.hosts.iter().all(|host| host.redis.runs(self.now_ms));
        let is_faulty = self.weather == Weather::Switches && FAULTY_MS.contains(&self.now_ms);
        if !all_run || !is_faulty || self.random.u8(..4) > 0 {
            return;
        }
        self.count("primaries lost during a switch");
        let until_ms = self.now_ms + 4 * TTL_MS;
        for host in self.hosts.iter_mut().filter(|host| host.name == *node) {
            host.redis.stopped_until_ms = until_ms;
            if let Some(agent) = &mut host.agent {
                agent.frozen_until_ms = until_ms;
            }
        }
    }

    /// Adds the spare, or removes a node.
    fn resize(&mut self, at: usize) {
        if !self.is_whole() || !self.cluster.is_idle(Client::Operator) {
            return;
        }
        let members = self.members();
        let spare = self.hosts.iter().find(|it| !members.contains(&it.name));
        let (first, replicas) = match spare.map(|it| it.name.clone()) {
            Some(node) => (ShardOrder::Fill { node }, HOSTS as u32),
            None => (
                ShardOrder::Drain {
                    node: self.hosts[at].name.clone(),
                },
                HOSTS as u32 - 1,
            ),
        };
        for order in [
            first,
            ShardOrder::Change {
                set: set(),
                spec: spec(replicas, self.weather),
            },
        ] {
            self.cluster
                .propose(Client::Operator, Command::SteerShards { order });
        }
        self.count("sets resized");
    }

    fn freeze(&mut self, at: usize, until_ms: u64) {
        let (host, which) = (&mut self.hosts[at], self.random.u8(..3));
        if which != 0 {
            host.redis.stopped_until_ms = host.redis.stopped_until_ms.max(until_ms);
        }
        if let Some(agent) = host.agent.as_mut().filter(|_| which != 1) {
            agent.frozen_until_ms = agent.frozen_until_ms.max(until_ms);
        }
    }
}
