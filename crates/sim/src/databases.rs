//! A small world of replicated databases under their agents
//! (docs/internals/simulation.md#databases).
//!
//! It runs the shipping `Manager` against a `Cluster`, around a model of Redis with the fence. The
//! checks read only that model.

mod access;
mod agent;
mod faults;
mod merges;
mod outsiders;
mod redis;
mod restarts;
mod servers;

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use quorate_failover::{Question, Status, Stored};
use quorate_types::{NodeName, Time};

use self::access::Access;
use self::agent::Agent;
use self::faults::Sequel;
use self::redis::{Mode, Redis};
use crate::checkers::{Verdict, Violation};
use crate::cluster::{Cluster, LEADER_CHANGES, Settings};
use crate::stores::Counts;

const HOSTS: usize = 4;
/// The servers' place among the hosts.
const SERVERS: usize = HOSTS;
const TTL_MS: u64 = 600;
const TICK_MS: u64 = 5;
/// When faults begin and end, and how long the set may take to be whole again after that.
const FAULTY_MS: std::ops::Range<u64> = 3_000..25_000;
const CALM_MS: u64 = 90_000;

/// What must have happened in a range of seeds, or its checks have shown nothing.
pub const EXPECTED: [&str; 29] = [
    LEADER_CHANGES,
    "new leading servers during a failover or switch",
    "tails saved",
    "writes merged",
    "writes held",
    "merges interrupted",
    "writes found in the ledger",
    "writes confirmed",
    "writes without the servers",
    "writes without any agent",
    "agents stopped for long",
    "primaries deposed",
    "primaries stopped by a denial",
    "promotions",
    "partial syncs",
    "full syncs",
    "databases that lose data",
    "switches ordered",
    "primaries lost during a switch",
    "sets resized",
    "power cuts",
    "orderly shutdowns",
    "hosts restored from an image",
    "promotions while a member loads",
    "recoveries",
    "synced primaries that crash",
    "synced primaries that lead again",
    "sessions closed by a restarted agent",
    "strangers at a host's address",
];

/// Which faults a world has, and so what it must keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Weather {
    /// Only the servers or the agents go away: no write is refused.
    ServersAway,
    /// Only planned switches, in which the old primary may fail: no accepted write is lost.
    Switches,
    /// All faults, but one loss of data at a time.
    Rough,
    /// Any number of losses. The set may stay without a primary.
    Ruinous,
    /// Any number of losses and power cuts, in a set that recovers by itself. It loses only writes
    /// that no copy has any more.
    Recovering,
}

/// A caller of the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Client {
    Agent(usize),
    Operator,
}

struct Host {
    name: NodeName,
    /// Its clock's rate, in thousandths.
    rate: u64,
    booted_ms: u64,
    redis: Redis,
    agent: Option<Agent>,
    /// The agent's disk.
    stored: Stored,
    /// Its disk at the last orderly shutdown.
    image: Option<restarts::Image>,
}

impl Host {
    fn time(&self, now_ms: u64) -> Time {
        Time(now_ms * self.rate * 1_000)
    }
}

/// What agents send each other. `life` and `asked_at` are the asker's.
enum Message {
    Question {
        life: u64,
        asked_at: Time,
        question: Question,
    },
    Answer {
        life: u64,
        asked_at: Time,
        status: Box<Status>,
    },
}

struct World {
    random: Rng,
    weather: Weather,
    /// Whether the database supports link promises, which the driver `exec` does not.
    has_links: bool,
    now_ms: u64,
    hosts: Vec<Host>,
    /// A replica makes progress in one of so many ticks.
    replication_ticks: u8,
    /// The second half of a fault, and when it strikes.
    sequel: Option<(Sequel, u64)>,
    cluster: Cluster<Client>,
    /// Until when the servers were last ordered to have no quorum.
    away_until_ms: u64,
    /// What the agents' user may do, and until when.
    restriction: (Access, u64),
    /// When each arrives, from where, and where.
    messages: Vec<(u64, usize, usize, Message)>,
    /// Until when each link is cut.
    cuts: BTreeMap<(usize, usize), u64>,
    /// The writes that must survive.
    confirmed: BTreeSet<u64>,
    /// The history that was last found to have them all.
    checked: u64,
    /// The last primary, until it loses data or another is elected.
    intact_primary: Option<usize>,
    merges: merges::Merges,
    outsiders: outsiders::Outsiders,
    last_id: u64,
    counts: Counts,
    traces: bool,
}

/// Runs one seed.
#[must_use]
pub fn run(seed: u64, traces: bool) -> (Counts, Option<Violation>) {
    let mut random = Rng::with_seed(seed);
    let host = |at: usize| Host {
        name: NodeName::new(&format!("n{at}")).expect("a valid name"),
        rate: random.u64(996..=1_004),
        booted_ms: 0,
        image: None,
        redis: Redis::default(),
        agent: None,
        stored: Stored::default(),
    };
    let mut world = World {
        hosts: (0..HOSTS).map(host).collect(),
        weather: match seed % 10 {
            0 => Weather::ServersAway,
            1 => Weather::Switches,
            2 | 3 => Weather::Ruinous,
            4 | 5 => Weather::Recovering,
            _ => Weather::Rough,
        },
        has_links: !(seed / 10).is_multiple_of(3),
        replication_ticks: [4, 4, 24][random.usize(..3)],
        random,
        now_ms: 0,
        cluster: Cluster::new(Settings {
            seed,
            ttl_ms: TTL_MS,
            faulty_ms: FAULTY_MS,
            traces,
        }),
        away_until_ms: 0,
        restriction: (Access::Granted, 0),
        messages: Vec::new(),
        cuts: BTreeMap::new(),
        confirmed: BTreeSet::new(),
        sequel: None,
        checked: 0,
        intact_primary: None,
        merges: merges::Merges::default(),
        outsiders: outsiders::Outsiders::default(),
        last_id: 0,
        counts: Counts::new(),
        traces,
    };
    let played = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| world.play()));
    let verdict = played.unwrap_or_else(|_| world.violation("panic", "the message is above"));
    (world.counts, verdict.err())
}

impl World {
    fn play(&mut self) -> Verdict {
        self.bring_data();
        self.found_set()?;
        while self.now_ms < FAULTY_MS.end + CALM_MS {
            self.tick()?;
            if self.now_ms > FAULTY_MS.end + 4 * TTL_MS && self.is_whole() && self.merges_are_done()
            {
                self.check_merges()?;
                return match self.random.u8(..3) {
                    0 => self.check_denials(),
                    _ => Ok(()),
                };
            }
        }
        // A second copy can lose its vote while the first is being repaired:
        // docs/internals/failover.md.
        let has_lost = self.counts.contains_key("databases that lose data");
        let may_wait = has_lost && self.weather != Weather::Recovering;
        if may_wait && self.intact_primary.is_none() && self.is_blocked() {
            self.count(if self.weather == Weather::Ruinous {
                "sets that wait for an operator"
            } else {
                "sets that wait for an operator after one loss"
            });
            return Ok(());
        }
        self.violation(
            "sets_recover",
            "the set is not whole long after the last fault",
        )
    }

    fn tick(&mut self) -> Verdict {
        self.now_ms += TICK_MS;
        while let Some(notice) = self.cluster.next(self.now_ms, &mut self.counts)? {
            self.on_notice(notice);
        }
        self.inflict_faults();
        self.deliver_messages();
        for at in 0..HOSTS {
            self.tick_redis(at);
            let was_parked = self.hosts[at].redis.mode == Mode::Parked;
            self.tick_agent(at);
            if let (true, Mode::Replica { of, .. }) = (was_parked, self.hosts[at].redis.mode) {
                self.check_outside_data(at, of)?;
                self.check_saved(at, of)?;
            }
            self.check_primaries()?;
        }
        self.check_outsiders()?;
        self.write()?;
        self.tick_merges();
        Ok(())
    }

    /// Returns whether the condition has held for the whole duration.
    fn run_while(&mut self, duration_ms: u64, holds: fn(&Self) -> bool) -> Result<bool, Violation> {
        let until_ms = self.now_ms + duration_ms;
        while self.now_ms < until_ms && holds(self) {
            self.tick()?;
        }
        Ok(holds(self))
    }

    fn writable(&self) -> impl Iterator<Item = usize> {
        (0..HOSTS).filter(|at| {
            self.hosts[*at]
                .redis
                .takes_writes(self.hosts[*at].time(self.now_ms))
        })
    }

    /// A frozen primary counts, since it may wake at any moment.
    fn check_primaries(&mut self) -> Verdict {
        let writable: Vec<_> = self.writable().collect();
        let redis = match writable[..] {
            [] => return Ok(()),
            [at] => &self.hosts[at].redis,
            _ => return self.violation("one_primary", format!("{writable:?} take writes")),
        };
        if std::mem::replace(&mut self.checked, redis.history) == redis.history {
            return Ok(());
        }
        self.intact_primary = writable.first().copied();
        match self.confirmed.iter().find(|it| !redis.writes.contains(it)) {
            Some(id) => self.violation(
                "confirmed_writes_are_kept",
                format!("{writable:?} lacks write {id}"),
            ),
            None => Ok(()),
        }
    }

    fn write(&mut self) -> Verdict {
        let Some(at) = self.writable().next() else {
            let has_woken = |host: &Host| host.redis.stopped_until_ms + TTL_MS / 2 <= self.now_ms;
            let must_serve = self.weather == Weather::ServersAway
                && FAULTY_MS.contains(&self.now_ms)
                && self.hosts.iter().all(has_woken);
            return match must_serve {
                true => self.violation("writes_go_on", "nobody takes writes"),
                false => Ok(()),
            };
        };
        if self.random.u8(..4) == 0 && self.hosts[at].redis.serves_clients(self.now_ms) {
            let id = self.new_id();
            self.hosts[at].redis.writes.push(id);
            if self.weather == Weather::Switches {
                self.confirmed.insert(id);
            }
            if self.away_until_ms > self.now_ms + TTL_MS {
                self.count("writes without the servers");
            }
            let mut agents = self.hosts.iter().filter_map(|host| host.agent.as_ref());
            if agents.all(|agent| agent.frozen_until_ms > self.now_ms) {
                self.count("writes without any agent");
            }
        }
        Ok(())
    }

    fn violation(&self, checker: &'static str, what: impl std::fmt::Display) -> Verdict {
        Err(Violation {
            checker,
            guarantee: "14: managed databases",
            what: format!("at {} ms, {what}", self.now_ms),
        })
    }

    fn is_linked(&self, a: usize, b: usize) -> bool {
        let cut_until = self.cuts.get(&(a.min(b), a.max(b)));
        cut_until.is_none_or(|until| *until <= self.now_ms)
    }

    /// When something that is sent now arrives. Some things take longer than a lease.
    fn arrival_ms(&mut self) -> u64 {
        let is_rough = !matches!(self.weather, Weather::ServersAway | Weather::Switches)
            && FAULTY_MS.contains(&self.now_ms);
        self.now_ms
            + match self.random.u16(..1_000) {
                0..3 if is_rough => self.random.u64(..2 * TTL_MS),
                3..60 if is_rough => self.random.u64(..100),
                _ => self.random.u64(..8),
            }
    }

    fn new_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn trace(&self, line: impl FnOnce() -> String) {
        if self.traces {
            println!("{:>6} {}", self.now_ms, line());
        }
    }
}
