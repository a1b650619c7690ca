//! A model of Redis' replication, with the fence loaded. A write takes one place of the offset.

use std::collections::BTreeMap;

use quorate_failover::{
    LinkState, Links, Loaded, Log, Observation, Order, Resync, Role, Shutdown, Site,
};
use quorate_types::Time;

use super::{FAULTY_MS, HOSTS, Host, TTL_MS, Weather, World};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Mode {
    #[default]
    Parked,
    Primary,
    Replica {
        of: usize,
        is_linked: bool,
    },
}

#[derive(Clone, Debug, Default)]
pub(super) struct Redis {
    /// 0 while it is down.
    pub(super) run: u64,
    /// It is down or frozen until then.
    pub(super) stopped_until_ms: u64,
    /// Until then its link is up, but carries no writes.
    pub(super) stalled_until_ms: u64,
    pub(super) mode: Mode,
    pub(super) history: u64,
    /// The history before its promotion, and where that ended.
    pub(super) parent: (u64, usize),
    pub(super) writes: Vec<u64>,
    /// The history that its files name, and how many writes they have at least.
    pub(super) files: (u64, usize),
    /// The marker of the append-only file that it has restarted from.
    pub(super) loaded: Option<Loaded>,
    /// What the fence recorded at the last orderly shutdown.
    pub(super) shutdown: Option<Shutdown>,
    /// How many writes a full sync has dropped. It has not replaced the history yet.
    pub(super) dropped: Option<usize>,
    pub(super) load: Option<Load>,
    pub(super) deadline: Time,
    pub(super) fence_links: Option<FenceLinks>,
    pub(super) is_paused: bool,
    /// Its node has left the set, and its agent has yet to park it. `WAIT` must not count it then:
    /// docs/internals/failover.md#what-is-not-promised.
    pub(super) is_stray: bool,
}

/// A full sync that has arrived, and is being loaded.
#[derive(Clone, Debug)]
pub(super) struct Load {
    history: u64,
    writes: Vec<u64>,
    until_ms: u64,
}

/// What the fence keeps to extend its deadline.
#[derive(Clone, Debug)]
pub(super) struct FenceLinks {
    links: Links,
    /// The offset at each tick of the last lease.
    samples: Vec<(Time, usize)>,
    /// What each replica has acknowledged.
    acked: BTreeMap<String, usize>,
    until: Time,
}

impl Redis {
    fn set_fence(&mut self, until: Time, links: Option<Links>) {
        self.fence_links = links.map(|links| match self.fence_links.take() {
            Some(earlier) => FenceLinks { links, ..earlier },
            None => FenceLinks {
                links,
                samples: Vec::new(),
                acked: BTreeMap::new(),
                until: Time::ZERO,
            },
        });
        self.deadline = until.max(self.extended_until().unwrap_or_default());
    }

    fn extended_until(&self) -> Option<Time> {
        let fence = self.fence_links.as_ref();
        Some(fence.filter(|_| self.mode == Mode::Primary)?.until)
    }

    /// The clients' writes stand in for the fence's requests for acknowledgements.
    fn extend_deadline(&mut self, now: Time) {
        let Some(fence) = &mut self.fence_links else {
            return;
        };
        let Links {
            names,
            needed,
            lease,
        } = &fence.links;
        let is_covered = |(_, offset): &&(Time, usize)| {
            let has_more = |name: &&String| fence.acked.get(*name) > Some(offset);
            names.iter().filter(has_more).count() >= *needed as usize
        };
        if let Some((at, _)) = fence.samples.iter().rfind(is_covered) {
            fence.until = fence.until.max(*at + *lease);
        }
        fence.samples.retain(|(at, _)| now < *at + *lease);
        fence.samples.push((now, self.writes.len()));
        self.deadline = self.deadline.max(fence.until);
    }

    pub(super) fn takes_writes(&self, now: Time) -> bool {
        self.run > 0 && self.mode == Mode::Primary && now < self.deadline
    }

    pub(super) fn runs(&self, now_ms: u64) -> bool {
        self.run > 0 && now_ms >= self.stopped_until_ms
    }

    pub(super) fn serves_clients(&self, now_ms: u64) -> bool {
        self.runs(now_ms) && !self.is_paused
    }

    pub(super) fn follows(&self, primary: usize) -> bool {
        self.mode
            == Mode::Replica {
                of: primary,
                is_linked: true,
            }
    }

    fn join(&mut self, history: u64) {
        (self.history, self.files.0) = (history, history);
        (self.loaded, self.dropped) = (None, None);
        if let Mode::Replica { is_linked, .. } = &mut self.mode {
            *is_linked = true;
        }
    }

    fn can_continue(&self, replica: &Self) -> bool {
        let offset = replica.writes.len();
        replica.dropped.is_none()
            && (replica.history == self.history && offset <= self.writes.len()
                || replica.history == self.parent.0 && offset <= self.parent.1)
    }
}

impl World {
    pub(super) fn tick_redis(&mut self, at: usize) {
        let (now, id) = (self.hosts[at].time(self.now_ms), self.last_id + 1);
        let redis = &mut self.hosts[at].redis;
        if self.now_ms < redis.stopped_until_ms {
            return;
        }
        if redis.run == 0 {
            redis.run = id;
            if redis.history == 0 {
                redis.history = id;
            }
            self.last_id = id;
        }
        match redis.mode {
            _ if redis.load.is_some() => self.finish_load(at),
            Mode::Primary if now >= redis.deadline => redis.mode = Mode::Parked,
            Mode::Primary => redis.extend_deadline(now),
            Mode::Replica { of, .. } => self.replicate(at, of),
            Mode::Parked => redis.fence_links = None,
        }
    }

    fn replicate(&mut self, at: usize, of: usize) {
        let (source, own) = (&self.hosts[of].redis, &self.hosts[at].redis);
        let may_serve = matches!(
            source.mode,
            Mode::Primary
                | Mode::Replica {
                    is_linked: true,
                    ..
                }
        );
        let is_reached = self.is_linked(at, of) && source.runs(self.now_ms);
        let is_slow =
            self.random.u8(..self.replication_ticks) > 0 || self.now_ms < own.stalled_until_ms;
        if own.follows(of) {
            let is_broken = source.run == 0
                || source.history != own.history
                || source.writes.len() < own.writes.len();
            if is_broken || !is_reached && self.random.u8(..100) == 0 {
                self.hosts[at].redis.mode = Mode::Replica {
                    of,
                    is_linked: false,
                };
            } else if is_reached && (!is_slow || self.weather == Weather::ServersAway) {
                self.copy_writes(at, of);
            }
        } else if is_reached && may_serve && !is_slow {
            self.sync(at, of);
        }
    }

    fn sync(&mut self, at: usize, of: usize) {
        let is_slow = FAULTY_MS.contains(&self.now_ms) && self.random.u8(..3) == 0;
        let until_ms = self.now_ms + self.random.u64(..if is_slow { 6 * TTL_MS } else { 20 });
        let (source, own) = (self.hosts[of].redis.clone(), &mut self.hosts[at].redis);
        if source.can_continue(own) {
            own.join(source.history);
            return self.count("partial syncs");
        }
        own.dropped.get_or_insert(own.writes.len());
        (own.writes, own.loaded) = (Vec::new(), None);
        own.load = Some(Load {
            history: source.history,
            writes: source.writes,
            until_ms,
        });
    }

    /// Some loads fail. After the others, a replica that is not parked confirms writes at once.
    fn finish_load(&mut self, at: usize) {
        let (now_ms, own) = (self.now_ms, &mut self.hosts[at].redis);
        let load = own.load.take_if(|load| load.until_ms <= now_ms);
        if let Some(load) = load.filter(|_| self.random.u8(..8) > 0) {
            (own.files.1, own.writes) = (load.writes.len(), load.writes);
            own.join(load.history);
            self.count("full syncs");
        }
    }

    /// `WAIT 1` is satisfied by any replica of the primary.
    fn copy_writes(&mut self, at: usize, of: usize) {
        let (source, from) = (&self.hosts[of].redis, self.hosts[at].redis.writes.len());
        let end = self
            .random
            .usize(from..=source.writes.len() + 2)
            .min(source.writes.len());
        let writes = source.writes[from..end].to_vec();
        // A client of an earlier primary has lost its connection.
        let own = source.parent.1.saturating_sub(from).min(writes.len());
        if source.mode == Mode::Primary && !self.hosts[at].redis.is_stray && own < writes.len() {
            self.confirmed.extend(&source.writes[..end][from + own..]);
            self.count("writes confirmed");
        }
        self.hosts[at].redis.writes.extend(writes);
        if let Some(fence) = &mut self.hosts[of].redis.fence_links {
            fence.acked.insert(at.to_string(), end);
        }
    }

    /// Does what the driver `redis` does.
    pub(super) fn carry_out(&mut self, at: usize, order: &Order) -> Observation {
        let (id, now) = (self.new_id(), self.hosts[at].time(self.now_ms));
        let follows = |other: &usize| {
            let redis = &self.hosts[*other].redis;
            redis.run > 0 && redis.follows(at)
        };
        let replicas = Vec::from_iter((0..HOSTS).filter(follows).map(|at| at.to_string()));
        let members = self.members();
        let loads = |host: &Host| host.redis.load.is_some() && members.contains(&host.name);
        let has_loading_member = self.hosts.iter().any(loads);
        let redis = &mut self.hosts[at].redis;
        match (order, redis.mode) {
            _ if redis.load.is_some() && *order != Order::Park => {}
            (Order::Park, _) | (Order::Follow { .. }, Mode::Primary) => {
                (redis.mode, redis.is_paused, redis.is_stray) = (Mode::Parked, false, false);
            }
            (Order::Follow { address, .. }, mode) => {
                let of = address.parse().expect("an address is a host's number");
                if !matches!(mode, Mode::Replica { of: was, .. } if was == of) {
                    (redis.mode, redis.is_stray) = (
                        Mode::Replica {
                            of,
                            is_linked: false,
                        },
                        false,
                    );
                }
            }
            (Order::Lead { until, links, .. }, Mode::Parked) if now < *until => {
                (redis.parent, redis.history) = ((redis.history, redis.writes.len()), id);
                redis.mode = Mode::Primary;
                redis.set_fence(*until, links.clone());
                (redis.is_paused, redis.dropped, redis.is_stray) = (false, None, false);
                redis.files = (id, redis.writes.len());
                if redis.loaded.take().is_some_and(|loaded| loaded.is_synced) {
                    self.count("synced primaries that lead again");
                }
                if has_loading_member {
                    self.count("promotions while a member loads");
                }
                self.count("promotions");
            }
            (Order::Lead { until, links, .. }, Mode::Primary) => {
                redis.set_fence(*until, links.clone());
                redis.is_paused = false;
            }
            (Order::Quiesce { until }, Mode::Primary) => {
                redis.set_fence(*until, None);
                redis.is_paused = true;
            }
            _ => {}
        }
        let is_tail_saved = matches!(order, Order::Save(tail) if self.save_tail(at, tail));
        let redis = &self.hosts[at].redis;
        Observation {
            is_tail_saved,
            run: redis.run.to_string(),
            site: Site {
                is_elsewhere: false,
                directory: Some("/data".into()),
            },
            weakness: self.is_weak(at).then(|| "it lacks the fence".into()),
            address: at.to_string(),
            role: match redis.mode {
                Mode::Parked => Role::Parked,
                Mode::Primary if matches!(order, Order::Quiesce { .. }) => Role::Quiesced,
                Mode::Primary => Role::Primary,
                Mode::Replica { of, is_linked } => Role::Following {
                    address: of.to_string(),
                    is_linked,
                },
            },
            log: Log::History {
                id: redis.history.to_string(),
                offset: redis.dropped.is_none().then_some(redis.writes.len() as u64),
                is_append_only: true,
                has_backlog: true,
                loaded: redis.loaded.clone(),
                is_empty: redis.writes.is_empty(),
            },
            attached: replicas.len() as u32,
            link: LinkState {
                name: Some(at.to_string()),
                replicas,
                is_supported: self.has_links,
                extended_until: redis.extended_until(),
            },
            version: Vec::new(),
            priority: 0,
            is_hidden: false,
            has_fence: true,
            marked: None,
            shutdown: redis.shutdown.clone(),
            resync: redis.dropped.map(|dropped| Resync {
                dropped: dropped as u64,
                is_loading: redis.load.is_some(),
            }),
            has_files: false,
            refusal: None,
        }
    }
}
