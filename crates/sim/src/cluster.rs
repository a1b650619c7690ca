//! The servers of the small worlds (docs/internals/simulation.md#the-small-worlds).
//!
//! These are the main world's servers, with their disks, network, faults and checkers of the
//! cluster, but without its nodes and callers. A small world brings its own.

mod calls;
mod faults;
mod ports;
mod tap;

use std::collections::{BTreeSet, VecDeque};
use std::fmt::Debug;
use std::time::Duration;

use fastrand::Rng;
use quorate_consensus::{Timing, TimingBounds};
use quorate_coord::{Command, Outcome, State};
use quorate_replica::Response;
use quorate_types::{DirectiveSeq, SessionKey, Term};

use self::calls::Calls;
use self::faults::Faults;
use self::tap::Tapped;
pub(crate) use self::tap::{Committed, Published, Tap};
use crate::checkers::{Verdict, Violation};
use crate::clock::Moment;
use crate::network::Quality;
use crate::setup::{Clocks, Setup};
use crate::stores::Counts;
use crate::world::World;

/// What a small world counts when a new leader of the servers has committed its first entry.
pub(crate) const LEADER_CHANGES: &str = "changes of the servers' leader";

const SERVERS: usize = 3;
/// The user of all commands, unless a world names another.
const USER: &str = "sim";
/// How long the servers may take to found their cluster.
const FOUNDING_MAX: Duration = Duration::from_secs(30);

/// What a small world asks of its servers.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) seed: u64,
    /// The TTL of the world's sessions. Timeouts and faults are scaled to it.
    pub(crate) ttl_ms: u64,
    /// When faults strike the servers.
    pub(crate) faulty_ms: std::ops::Range<u64>,
    /// Whether to print commits and faults.
    pub(crate) traces: bool,
}

/// What the servers tell a small world. `C` names one of its clients.
#[derive(Debug)]
pub(crate) enum Notice<C> {
    /// An entry is committed. Checkers and streams of directives start from here.
    Committed(Box<Committed>),
    /// Another term has begun. Its first entry follows.
    LeaderChanged,
    /// A client learns the outcome of its command, always after the commit.
    Answered { client: C, outcome: Outcome },
    /// A keep-alive is answered.
    KeptAlive {
        client: C,
        session: SessionKey,
        seq: u64,
        directive_seq: DirectiveSeq,
    },
    /// A keep-alive finds that its session has ended.
    SessionGone { session: SessionKey },
    /// A read is answered.
    Read { client: C },
    /// A server has published a version. Only after [`Cluster::follow_versions`].
    Published(Box<Published>),
    /// A server has responded to [`Cluster::call_at`].
    Responded { client: C, response: Box<Response> },
}

/// Three servers, whose leader is crashed, paused and cut off.
///
/// Call [`found`](Self::found) first. Then alternate: take notices from [`next`](Self::next) until
/// the cluster has reached the world's time, and let the world act. A command takes about 2 ms, or
/// as long as an election. It may be committed in another state than the one in which it was made,
/// so checkers must follow [`Notice::Committed`], not the intentions of clients.
pub(crate) struct Cluster<C> {
    settings: Settings,
    random: Rng,
    servers: World,
    /// One instant, in the servers' true time and in the small world's.
    origin: (Moment, u64),
    /// The state after the last commit that the world has taken.
    state: State,
    /// The term of the last commit.
    term: Option<Term>,
    calls: Calls<C>,
    faults: Faults,
    notices: VecDeque<Notice<C>>,
}

impl<C: Copy + Debug + Ord> Cluster<C> {
    pub(crate) fn new(settings: Settings) -> Self {
        let mut random = Rng::with_seed(settings.seed ^ 0xc1_057e);
        Self {
            servers: start_servers(&settings, &mut random),
            faults: Faults::draw(&settings, &mut random),
            settings,
            random,
            origin: (Moment::NEVER, 0),
            state: State::new(),
            term: None,
            calls: Calls::default(),
            notices: VecDeque::new(),
        }
    }

    /// Waits until the cluster serves, and commits the world's first commands. The world's time
    /// begins after that.
    pub(crate) fn found(
        &mut self,
        client: C,
        user: Option<&str>,
        commands: impl IntoIterator<Item = Command>,
    ) -> Verdict {
        self.run_while(|cluster| cluster.servers.checkers.full.state().identity().is_none())?;
        for command in commands {
            self.submit(client, user.unwrap_or(USER), command, true);
        }
        self.run_while(|cluster| !cluster.is_idle(client))?;
        self.origin = (self.servers.now, 0);
        Ok(())
    }

    fn run_while(&mut self, is_waiting: impl Fn(&Self) -> bool) -> Verdict {
        while is_waiting(self) {
            let now = self.servers.now;
            assert!(now < Moment(0) + FOUNDING_MAX, "no cluster is founded");
            self.run_servers(now + Duration::from_millis(1))?;
        }
        Ok(())
    }

    /// Replaces the servers by new ones that start from a restored state. Clients keep only their
    /// attempts to open sessions.
    pub(crate) fn restore(&mut self, state: State) {
        self.origin = (Moment(0), self.now_ms());
        let identity = self.servers.checkers.identity;
        self.servers = start_servers(&self.settings, &mut self.random);
        self.servers.checkers.identity = identity.restored_at(state.applied().0);
        self.servers.restore_disks(&state);
        (self.state, self.term) = (state, None);
        self.notices.clear();
        self.calls.keep_openings();
    }

    /// The committed state. A real client knows less, and later.
    pub(crate) fn state(&self) -> &State {
        &self.state
    }

    pub(crate) fn now_ms(&self) -> u64 {
        let (moment, ms) = self.origin;
        ms + u64::try_from(self.servers.now.since(moment).as_millis()).expect("a short run")
    }

    fn moment_of(&self, at_ms: u64) -> Moment {
        let (moment, ms) = self.origin;
        moment + Duration::from_millis(at_ms.saturating_sub(ms))
    }

    /// Runs the servers until they have something to tell. `None`: they have reached `until_ms`.
    pub(crate) fn next(
        &mut self,
        until_ms: u64,
        counts: &mut Counts,
    ) -> Result<Option<Notice<C>>, Violation> {
        let until = self.moment_of(until_ms);
        while self.notices.is_empty() && self.servers.now < until {
            let fault_at = self.inflict_faults(counts);
            self.run_servers(until.min(fault_at))?;
            self.note_disturbance();
        }
        let notice = self.notices.pop_front();
        match &notice {
            Some(Notice::Committed(committed)) => {
                self.state = committed.after.clone();
                self.trace(|| committed.to_string());
            }
            Some(Notice::LeaderChanged) => {
                *counts.entry(LEADER_CHANGES).or_default() += 1;
                self.trace(|| "NEW LEADER of the servers".to_owned());
            }
            _ => {}
        }
        Ok(notice)
    }

    /// Runs the servers until `until`, a client's next retry, or their next commit or answer.
    fn run_servers(&mut self, until: Moment) -> Verdict {
        let until = until.min(self.send_due_calls());
        while self.tap().is_empty() {
            if !self.servers.handle_next(until) {
                self.servers.now = self.servers.now.max(until);
                break;
            }
            self.servers.violation.take().map_or(Ok(()), Err)?;
        }
        while let Some(tapped) = self.tap().pop() {
            match tapped {
                Tapped::Answer(call, response) => self.on_response(call, response),
                Tapped::Committed(committed) => self.on_committed(committed),
                Tapped::Published(version) => self.notices.push_back(Notice::Published(version)),
            }
        }
        Ok(())
    }

    fn on_committed(&mut self, committed: Box<Committed>) {
        let (_, term) = committed.after.applied();
        if self.term.replace(term).is_some_and(|last| last != term) {
            self.faults.disturbed_ms = self.now_ms();
            self.notices.push_back(Notice::LeaderChanged);
        }
        self.notices.push_back(Notice::Committed(committed));
    }

    fn tap(&mut self) -> &mut Tap {
        self.servers.tap.as_mut().expect("set at the start")
    }

    fn trace(&self, line: impl FnOnce() -> String) {
        if self.settings.traces {
            println!("{:>6} {}", self.now_ms(), line());
        }
    }
}

/// Fast and reliable servers: the main world covers bad disks and networks. An election takes about
/// half a TTL.
fn start_servers(settings: &Settings, random: &mut Rng) -> World {
    let (seed, ttl) = (random.u64(..), Duration::from_millis(settings.ttl_ms));
    let timing = Timing {
        heartbeat_interval: ttl / 12,
        election_timeout: ttl / 3,
    };
    let setup = Setup {
        has_witness: false,
        older: BTreeSet::new(),
        nodes: 0,
        groups: 0,
        equal_groups: 0,
        timing,
        timing_bounds: TimingBounds::fixed(timing),
        clocks: Clocks::WithinBound,
        quality: Quality {
            delay_min: Duration::from_micros(50),
            delay_mean: Duration::from_micros(100),
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
        },
        sync: Duration::from_micros(100),
        snapshot_entries: random.u64(100..400),
        append_bytes: 16 << 10,
        chunk_bytes: 64 << 10,
        codec_every: 16,
        apply_effort_max: usize::MAX,
        plan_takes_max: None,
        digest_rarity: 8,
        planners_differ: false,
        plan: Vec::new(),
        ..Setup::from_seed(seed, Some(SERVERS))
    };
    let mut servers = World::with_servers(seed, setup, false.into(), None);
    servers.tap = Some(Tap::default());
    servers
}
