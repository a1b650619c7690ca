//! Data and databases that are not the set's: hosts that bring data of their own, hosts that lack
//! the fence, and strangers that answer at a host's address.

use std::collections::BTreeSet;

use quorate_failover::{LinkState, Log, Observation, Order, Role, Site};

use super::redis::Mode;
use super::{HOSTS, Weather, World};
use crate::checkers::Verdict;

/// When the owner of a weak database repairs it.
const REPAIR_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct Outsiders {
    /// The writes that hosts had before the set, and that its first primary lacks.
    writes: BTreeSet<u64>,
    /// The host whose database is weak at first.
    weak: Option<usize>,
    strangers: [Option<Stranger>; HOSTS],
    /// The first order that a stranger got.
    stray_order: Option<(usize, Order)>,
}

/// Somebody else's database, which has taken a host's address.
#[derive(Clone, Debug)]
struct Stranger {
    run: u64,
    site: Site,
    until_ms: u64,
}

impl World {
    /// Gives the hosts data from before the set. Host 0 is the first primary.
    pub(super) fn bring_data(&mut self) {
        if self.weather == Weather::Rough && self.random.bool() {
            self.outsiders.weak = Some(self.random.usize(..HOSTS - 1));
        }
        if self.random.bool() {
            return;
        }
        let (history, shared) = (self.new_id(), [(); 6].map(|()| self.new_id()));
        let first_length = self.random.usize(..shared.len());
        for at in 0..HOSTS {
            let own = [(); 3].map(|()| self.new_id());
            let (history, writes) = match self.random.u8(..3) {
                _ if at == 0 => (history, &shared[..first_length]),
                0 => (own[0], &own[..]),
                _ => (history, &shared[..self.random.usize(..=shared.len())]),
            };
            let is_foreign = |id: &&u64| !shared[..first_length].contains(id);
            (self.outsiders.writes).extend(writes.iter().filter(is_foreign));
            let redis = &mut self.hosts[at].redis;
            (redis.history, redis.writes) = (history, writes.to_vec());
            redis.files = (history, writes.len());
        }
    }

    /// Lets a stopped database start from files that were never the set's.
    pub(super) fn swap_files(&mut self, at: usize) {
        let writes = [(); 3].map(|()| self.new_id());
        self.outsiders.writes.extend(writes);
        self.hosts[at].redis.writes = writes.to_vec();
        self.count("databases with swapped files");
    }

    pub(super) fn is_weak(&self, at: usize) -> bool {
        self.outsiders.weak == Some(at) && self.now_ms < REPAIR_MS
    }

    /// Only an agent that has seen its database can tell it from another on its host.
    pub(super) fn lend_address(&mut self, at: usize, until_ms: u64) {
        let is_known = self.has_all_votes() && self.members().contains(&self.hosts[at].name);
        let is_elsewhere = !is_known || self.random.bool();
        let directory = if is_elsewhere { "/data" } else { "/other" };
        self.outsiders.strangers[at] = Some(Stranger {
            run: self.new_id(),
            site: Site {
                is_elsewhere,
                directory: Some(directory.into()),
            },
            until_ms,
        });
        self.count("strangers at a host's address");
    }

    /// Call it when an agent loses its file, and with it the directory of its database.
    pub(super) fn dismiss_stranger(&mut self, at: usize) {
        self.outsiders.strangers[at] = None;
    }

    /// The stranger's run, while one answers at a host's address.
    pub(super) fn stranger_run(&self, at: usize) -> Option<u64> {
        let stranger = self.outsiders.strangers[at].as_ref()?;
        (self.now_ms < stranger.until_ms).then_some(stranger.run)
    }

    pub(super) fn ask_stranger(&mut self, at: usize, order: &Order) -> Observation {
        if *order != Order::Observe {
            (self.outsiders.stray_order).get_or_insert((at, order.clone()));
        }
        let stranger = self.outsiders.strangers[at].clone().expect("it answers");
        Observation {
            run: stranger.run.to_string(),
            site: stranger.site,
            address: at.to_string(),
            role: Role::Primary,
            log: Log::History {
                id: stranger.run.to_string(),
                offset: Some(1),
                is_empty: false,
                is_append_only: false,
                has_backlog: true,
                loaded: None,
            },
            attached: 0,
            priority: 0,
            is_hidden: false,
            has_fence: false,
            link: LinkState::default(),
            version: Vec::new(),
            marked: None,
            shutdown: None,
            resync: None,
            has_files: false,
            refusal: None,
            weakness: None,
            is_tail_saved: false,
        }
    }

    /// Call it when a database is told to follow. Unlike a tail, such data needs no known position.
    pub(super) fn check_outside_data(&self, at: usize, of: usize) -> Verdict {
        let is_dropped = |id: &&u64| {
            self.outsiders.writes.contains(id)
                && !self.hosts[of].redis.writes.contains(id)
                && !self.merges.is_saved(**id)
        };
        match self.hosts[at].redis.writes.iter().find(is_dropped) {
            Some(id) => self.violation("only_copies_are_saved", format!("n{at} drops write {id}")),
            None => Ok(()),
        }
    }

    pub(super) fn check_outsiders(&self) -> Verdict {
        if let Some((at, order)) = &self.outsiders.stray_order {
            let what = format!("the agent of n{at} gives a stranger the order {order:?}");
            return self.violation("strangers_get_no_orders", what);
        }
        let has_joined = |at: &usize| self.hosts[*at].redis.mode != Mode::Parked;
        match (0..HOSTS).filter(|at| self.is_weak(*at)).find(has_joined) {
            Some(at) => self.violation("weak_databases_do_not_join", format!("n{at} has joined")),
            None => Ok(()),
        }
    }
}
