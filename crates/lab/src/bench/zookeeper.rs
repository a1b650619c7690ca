//! `quorate bench compare --with zookeeper`: starts the servers, and measures the cases that have a
//! meaning in ZooKeeper's protocol. Both programs get the same client, [`load`].

mod load;

use std::io::{Read as _, Write as _};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use quorate_agent::process;
use quorate_kit::Ensemble;
use tempfile::TempDir;

use self::load::{Job, Load, Until};
use super::case::{Case, Operation, Work};
use super::compare::temporary;
use super::failover::{CALM, longest_gap};
use super::load::Settings;
use super::outcome::{Outcome, Samples};
use super::usage::Usage;
use crate::exit::Failure;

/// The default. The last case starts new servers.
pub(super) const CASES: [Case; 5] = [
    Case::repeat(Operation::Put, 1),
    Case::repeat(Operation::Put, 128),
    Case::repeat(Operation::Serializable, 128),
    Case::new(Work::Failover, 3),
    Case::new(Work::Fill, 1_000_000),
];
const SERVERS: usize = 3;
/// Requests in flight while the tree is filled or a JVM warms up.
const IN_FLIGHT: usize = 128;
/// Maximum time until all servers answer writes.
const READY: Duration = Duration::from_secs(60);

/// Whose servers run.
#[derive(Clone, Copy, Debug)]
pub(super) enum Program<'a> {
    Quorate,
    ZooKeeper {
        class_path: &'a str,
        /// How long a JVM that has just started gets load before it is measured.
        warm_up: Duration,
    },
}

/// Refuses what cannot be measured, before any server starts.
pub(super) fn check(cases: &[Case], settings: Settings) -> Result<(), Failure> {
    let is_known = |case: &&Case| CASES.iter().any(|known| known.work == case.work);
    match cases.iter().find(|case| !is_known(case)) {
        Some(case) => Err(Failure::usage(format!(
            "{case}: with ZooKeeper, expected put, serializable, failover or fill"
        ))),
        None if settings.by_sdk => Err(Failure::usage(
            "--sdk: the SDK does not speak ZooKeeper's protocol",
        )),
        None => Ok(()),
    }
}

/// Starts a cluster with its data below `parent`, and measures all cases.
pub(super) fn measure(
    program: Program<'_>,
    parent: Option<&Path>,
    cases: &[Case],
    settings: Settings,
) -> anyhow::Result<Vec<Option<Outcome>>> {
    let mut running = None;
    let mut outcomes = Vec::new();
    for &case in cases {
        // A JVM keeps the heap that earlier cases have grown, so memory is measured on new servers.
        let mut servers = match running.take().filter(|_| case.work != Work::Fill) {
            Some(servers) => servers,
            None => Servers::start(program, parent, settings)?,
        };
        let outcome = servers.measure(case);
        outcomes.push(Some(outcome.map_err(|error| servers.explain(error))?));
        running = Some(servers);
    }
    Ok(outcomes)
}

struct Servers<'a> {
    program: Program<'a>,
    ensemble: Ensemble,
    load: Load,
    time: Duration,
    /// Whether a server has started since the last warm-up.
    is_cold: bool,
    _directory: TempDir,
}

impl<'a> Servers<'a> {
    fn start(
        program: Program<'a>,
        parent: Option<&Path>,
        settings: Settings,
    ) -> anyhow::Result<Self> {
        let directory = temporary(parent)?;
        let ensemble = Ensemble::new(directory.path(), SERVERS)?;
        let mut servers = Self {
            program,
            load: Load::new(ensemble.addresses(), settings.size),
            ensemble,
            time: settings.time,
            is_cold: true,
            _directory: directory,
        };
        (0..SERVERS).try_for_each(|at| servers.start_one(at))?;
        servers.ready().map_err(|error| servers.explain(error))?;
        Ok(servers)
    }

    fn start_one(&mut self, at: usize) -> anyhow::Result<()> {
        let mut command = process::dying_with_us();
        self.is_cold = true;
        match self.program {
            Program::Quorate => self.ensemble.start_quorate(at, &mut command),
            Program::ZooKeeper { class_path, .. } => {
                // No minimum: the JVM would spread over a heap that it does not need.
                command.args(["__exec", "--", "java", "-Xmx2g"]);
                self.ensemble.start_zookeeper(at, &mut command, class_path)
            }
        }
        .context("start a server")
    }

    fn explain(&mut self, error: anyhow::Error) -> anyhow::Error {
        match self.ensemble.last_words() {
            Some(words) => error.context(words),
            None => error,
        }
    }

    /// Waits until every server answers writes.
    fn ready(&mut self) -> anyhow::Result<()> {
        let begin = Instant::now();
        for address in self.ensemble.addresses() {
            while let Err(error) = load::create_parents(&address) {
                if begin.elapsed() > READY || self.ensemble.servers.ended().is_some() {
                    return Err(error.context(format!("wait for {address}")));
                }
                thread::sleep(Duration::from_millis(100));
            }
        }
        Ok(())
    }

    /// Creates the znodes that are written and read, and lets new JVMs compile their hot code.
    fn prepare(&mut self) -> anyhow::Result<()> {
        if !std::mem::take(&mut self.is_cold) {
            return Ok(());
        }
        self.load.create_keys(IN_FLIGHT)?;
        if let Program::ZooKeeper { warm_up, .. } = self.program {
            for (job, time) in [(Job::Write, warm_up * 3 / 4), (Job::Read, warm_up / 4)] {
                self.load.run(job, IN_FLIGHT, Until::Time(time))?;
            }
        }
        Ok(())
    }

    fn usage(&self) -> anyhow::Result<Usage> {
        let running = self.ensemble.servers.running.iter().flatten();
        Usage::of_processes(running.map(|process| process.id()))
    }

    fn measure(&mut self, case: Case) -> anyhow::Result<Outcome> {
        let job = match case.work {
            Work::Repeat(Operation::Put) => Job::Write,
            Work::Repeat(Operation::Serializable) => Job::Read,
            Work::Failover => return self.fail_over(case),
            Work::Fill => return self.timed(case, Job::Fill, IN_FLIGHT, Until::Count(case.count)),
            _ => unreachable!("{case} was refused"),
        };
        self.prepare()?;
        self.load.run(job, case.count, Until::Time(self.time / 5))?;
        self.timed(case, job, case.count, Until::Time(self.time))
    }

    fn timed(
        &self,
        case: Case,
        job: Job,
        in_flight: usize,
        until: Until,
    ) -> anyhow::Result<Outcome> {
        let before = self.usage()?;
        let (samples, took) = self.load.run(job, in_flight, until)?;
        anyhow::ensure!(!samples.is_empty(), "{case}: {}", samples.why());
        Ok(Outcome::new(case, samples, took, &before, &self.usage()?))
    }

    /// Kills the leader, and restarts it. Each sample is the longest time without an acknowledged
    /// write at the other servers.
    fn fail_over(&mut self, case: Case) -> anyhow::Result<Outcome> {
        let (mut samples, mut took) = (Samples::default(), Duration::ZERO);
        for _ in 0..case.count {
            self.prepare()?;
            let leader = self.leader()?;
            let begin = Instant::now();
            let (load, end) = (&self.load, begin + CALM + self.time);
            let mut acknowledged = thread::scope(|scope| {
                let others = (0..SERVERS).filter(|at| *at != leader);
                let writers = others.map(|at| scope.spawn(move || load.write_steadily(at, end)));
                let writers = Vec::from_iter(writers);
                thread::sleep(CALM);
                self.ensemble.servers.running[leader] = None;
                Vec::from_iter(writers.into_iter().flat_map(load::join))
            });
            acknowledged.retain(|at| *at < end);
            acknowledged.sort_unstable();
            samples.note(longest_gap(begin, acknowledged, end));
            took += end - begin;
            self.start_one(leader)?;
            self.ready()?;
        }
        // Restarted servers count their processor time from zero, so only their memory is reported.
        let usage = self.usage()?;
        Ok(Outcome::new(case, samples, took, &usage, &usage))
    }

    /// The leader's position.
    fn leader(&self) -> anyhow::Result<usize> {
        for (at, address) in self.ensemble.addresses().iter().enumerate() {
            let (mut stream, mut status) = (load::dial(address)?, String::new());
            stream.write_all(b"srvr")?;
            stream.read_to_string(&mut status)?;
            if status.lines().any(|line| line == "Mode: leader") {
                return Ok(at);
            }
        }
        anyhow::bail!("no server leads")
    }
}
