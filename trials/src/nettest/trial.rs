//! Runs one case on one cluster: wait for calm, inject the fault, observe, heal, repeat.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use rustix::process::Signal;
use tokio::time::sleep;

use super::case::{Bound, Case, Fault, Partition, SERIES};
use super::lab::{Lab, address, region, space};
use super::load::{Asker, Load, Pace, Silence, View};
use super::options::Options;
use super::program::{CLIENT_PORT, Processes, Program, Shape};
use super::proxy::Proxies;

/// How long a healthy cluster may take to agree on a leader.
const SETTLE_MAX: Duration = Duration::from_secs(60);
/// Time before each fault in which the servers measure the network.
const CALM: Duration = Duration::from_millis(1_500);
/// Extra time for a new cluster. Its timeouts begin as for distant servers, and adapt step by step.
const YOUTH: Duration = Duration::from_secs(8);
/// How long a fault is observed: at least, and at most if writes do not resume.
const WATCH_MIN: Duration = Duration::from_millis(1_000);
const WATCH_MAX: Duration = Duration::from_secs(12);
/// Silences that begin later after a crash are not its effect.
const CRASH_WINDOW: Duration = Duration::from_millis(100);
const CALM_WINDOW: Duration = Duration::from_secs(1);
/// Writes have resumed if the last acknowledgement is no older than this.
const BACK: Duration = Duration::from_millis(60);
/// How long to wait for servers after a heal.
const HEAL_WAIT_MAX: Duration = Duration::from_secs(20);
/// How long the follower of a constrained election falls behind.
const STAGE: Duration = Duration::from_millis(700);
const FLAP: Duration = Duration::from_millis(150);
const PROXIES_WATCHED: Duration = Duration::from_secs(30);
const PROXIES_RESTART_EVERY: Duration = Duration::from_millis(2_500);

/// From one fault of a series to the next.
const SERIES_EVERY: Duration = Duration::from_secs(6);

fn client_addresses(size: usize) -> Vec<String> {
    let at = |at| format!("{}:{CLIENT_PORT}", address(at));
    (0..size).map(at).collect()
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Run {
    pub(crate) silence: Silence,
    /// The longest silence in the second before the fault, caused by the machine itself.
    pub(crate) calm: Duration,
    /// Time from the heal until the last server served again; `Some(None)` if one did not.
    pub(crate) heal: Option<Option<Duration>>,
    /// How far the term rose during the fault.
    pub(crate) elections: u64,
    /// How far the term rose after the heal.
    pub(crate) elections_on_heal: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Measured {
    pub(crate) runs: Vec<Run>,
    /// The election timeout in force before each fault, if the program reports it.
    pub(crate) detections: Vec<Duration>,
    /// The pause predicted by `quorate member plan` before each fault.
    pub(crate) predictions: Vec<Duration>,
    /// Acknowledged writes that were missing at the end.
    pub(crate) lost: usize,
    pub(crate) written: usize,
    pub(crate) notes: Vec<String>,
}

/// A cluster, its client, and the case to run.
pub(crate) struct Bench<'a> {
    lab: &'a Lab,
    case: &'static Case,
    options: &'a Options,
    program: &'a Program,
    size: usize,
    processes: Processes,
    proxies: Option<Proxies>,
    load: Load,
    asker: Asker,
    random: fastrand::Rng,
}

impl<'a> Bench<'a> {
    pub(crate) async fn start(
        lab: &'a Lab,
        program: &'a Program,
        case: &'static Case,
        size: usize,
        options: &'a Options,
    ) -> anyhow::Result<Self> {
        lab.cut(&[])?;
        lab.stretch(case.net)?;
        let proxies = if case.fault == Fault::Proxies {
            Some(Proxies::start(size).await?)
        } else {
            None
        };
        let processes = start_processes(program, case, size, options)?;
        let pace = Pace::of(case.net.rtt_ms());
        Ok(Self {
            lab,
            case,
            options,
            program,
            size,
            processes,
            proxies,
            load: Load::start(&client_addresses(size), pace).with_writers(options.writers),
            asker: Asker::new(&client_addresses(size), pace),
            // Faults must hit different moments of a heartbeat interval, the same ones in each
            // comparison.
            random: fastrand::Rng::with_seed(size as u64),
        })
    }

    pub(crate) async fn measure(mut self) -> anyhow::Result<Measured> {
        let mut measured = Measured::default();
        for run in 0..self.options.runs(self.case) {
            if run > 0 && self.case.is_fresh_each_time() {
                self.start_over(&mut measured).await?;
            }
            let view = self.settle().await?;
            if run == 0 && matches!(self.case.bound, Bound::Predicted(_)) {
                self.name_regions()?;
            }
            let is_young = run == 0 || self.case.is_fresh_each_time();
            if is_young && !self.options.smoke && self.program.quorate().is_some() {
                sleep(YOUTH).await;
            }
            sleep(CALM + Duration::from_millis(self.random.u64(0..200))).await;
            measured.detections.extend(self.detection());
            if matches!(self.case.bound, Bound::Predicted(_)) {
                measured.predictions.extend(self.prediction()?);
            }
            let run = if self.case.is_watched() {
                self.watch(view, &mut measured).await?
            } else {
                self.strike(view).await?
            };
            eprintln!("  {}", shown(&run));
            measured.runs.push(run);
        }
        self.lab.cut(&[])?;
        self.settle().await?;
        if self.options.keep_logs {
            eprintln!("  failed tries: {:?}", self.load.failures());
        }
        let (lost, written) = self.load.finish().await?;
        measured.lost += lost;
        measured.written += written;
        Ok(measured)
    }

    /// Hits the same cluster with each kind of fault in turn, several times.
    pub(crate) async fn measure_series(mut self) -> anyhow::Result<Vec<(&'static Case, Measured)>> {
        let mut kinds: Vec<(&'static Case, Measured)> = SERIES
            .iter()
            .map(|kind| (kind, Measured::default()))
            .collect();
        let rounds = self.options.runs(self.case);
        self.settle().await?;
        if !self.options.smoke {
            sleep(YOUTH).await;
        }
        for _ in 0..rounds {
            self.random.shuffle(&mut kinds);
            for (kind, measured) in &mut kinds {
                self.case = kind;
                let view = self.settle().await?;
                // Avoid hitting the same moment of the servers' timers each time.
                sleep(Duration::from_millis(self.random.u64(0..200))).await;
                measured.detections.extend(self.detection());
                let began = Instant::now();
                let mut run = self.strike(view).await?;
                sleep(SERIES_EVERY.saturating_sub(began.elapsed())).await;
                // Include the effects of the server's return.
                run.silence = self.load.longest_silence(began, began.elapsed());
                eprintln!("  {}: {}", kind.name, shown(&run));
                measured.runs.push(run);
            }
        }
        self.settle().await?;
        let (lost, written) = self.load.finish().await?;
        kinds.sort_by_key(|(kind, _)| SERIES.iter().position(|one| one.name == kind.name));
        let (_, first) = kinds.first_mut().context("a series has kinds")?;
        (first.lost, first.written) = (lost, written);
        Ok(kinds)
    }

    /// Replaces the cluster by a new one.
    async fn start_over(&mut self, measured: &mut Measured) -> anyhow::Result<()> {
        self.settle().await?;
        let (lost, written) = self.load.finish().await?;
        measured.lost += lost;
        measured.written += written;
        self.processes.end();
        self.processes = start_processes(self.program, self.case, self.size, self.options)?;
        let pace = self.pace();
        self.load =
            Load::start(&client_addresses(self.size), pace).with_writers(self.options.writers);
        self.asker = Asker::new(&client_addresses(self.size), pace);
        Ok(())
    }

    /// Waits until all servers serve under one leader.
    async fn settle(&mut self) -> anyhow::Result<View> {
        let began = Instant::now();
        loop {
            let why = match self.asker.agreed().await {
                Ok(view) => return Ok(view),
                Err(why) => why,
            };
            self.processes.check()?;
            if began.elapsed() > SETTLE_MAX {
                bail!("the cluster does not settle: {why}");
            }
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// The JSON output of a `quorate` command on this cluster; `None` for etcd.
    fn ask(&self, words: &[&str]) -> anyhow::Result<Option<serde_json::Value>> {
        let Some(quorate) = self.program.quorate() else {
            return Ok(None);
        };
        let endpoints: Vec<String> = (0..self.size)
            .map(|at| format!("http://{}:{CLIENT_PORT}", address(at)))
            .collect();
        let output = Command::new(quorate)
            .args(words)
            .args(["-o", "json", "--endpoints", &endpoints.join(",")])
            .output()
            .context("start our command line")?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            bail!("`quorate {}`: {}", words.join(" "), said.trim());
        }
        let said = serde_json::from_slice(&output.stdout);
        said.with_context(|| format!("read what `quorate {}` says", words.join(" ")))
            .map(Some)
    }

    /// The largest election timeout in force on our servers.
    fn detection(&self) -> Option<Duration> {
        let status = self.ask(&["status"]).ok()??;
        largest(&status, "detection_timeout_us").map(|us| Duration::from_secs_f64(us / 1e6))
    }

    fn name_regions(&self) -> anyhow::Result<()> {
        for at in 0..self.size {
            let region = format!("r{}", region(at) + 1);
            self.ask(&["member", "update", &space(at), "--region", &region, "--yes"])?;
        }
        Ok(())
    }

    /// The longest pause that `quorate member plan` predicts for the loss of the leader's region.
    fn prediction(&self) -> anyhow::Result<Option<Duration>> {
        let Some(plan) = self.ask(&["member", "plan"])? else {
            return Ok(None);
        };
        let shapes = plan["shapes"].as_array().context("a plan has shapes")?;
        let now = shapes.iter().find(|shape| shape["is_current"] == true);
        let now = now.context("one of the shapes is in force")?;
        let most = now["region_lost"]["at_most_us"].as_u64();
        let most = most.with_context(|| format!("a prediction, not {}", now["region_lost"]))?;
        eprintln!("  predicted: {}", now["region_lost"]);
        Ok(Some(Duration::from_micros(most)))
    }

    async fn strike(&mut self, view: View) -> anyhow::Result<Run> {
        let leader = view.leader;
        let mut began = Instant::now();
        let mut heal = None;
        match self.case.fault {
            Fault::Kill => self.processes.kill(leader)?,
            Fault::Pause => self.processes.signal(leader, Signal::STOP)?,
            Fault::Terminate => self.processes.signal(leader, Signal::TERM)?,
            Fault::Transfer => {
                let to = (leader + 1) % self.size;
                self.asker.transfer(leader, to).await?;
            }
            Fault::Cut(partition) => began = self.cut(partition, leader).await?,
            Fault::Flap => self.flap(leader).await?,
            Fault::Proxies | Fault::Busy | Fault::Nothing => {
                unreachable!("watched cases inject no fault")
            }
            Fault::Series => unreachable!("`measure_series` runs its kinds"),
        }
        let detour = match self.case.fault {
            // The other servers serve all along. What counts is when the follower without a leader
            // does.
            Fault::Cut(Partition::OneLink) => {
                let cut_off = (leader + 1) % self.size;
                Some(self.asker.serves_after(cut_off, WATCH_MAX).await)
            }
            _ => None,
        };
        self.wait_back(began).await;
        let window = match self.case.fault {
            // Writes may stop more than once during a cut.
            Fault::Cut(_) | Fault::Flap => began.elapsed(),
            _ => CRASH_WINDOW + 2 * Duration::from_millis(self.case.net.rtt_ms().into()),
        };
        let silence = match detour {
            Some(served) => Silence {
                length: served.unwrap_or(WATCH_MAX),
                is_open: served.is_none(),
                since: began,
            },
            None => self.load.longest_silence(began, window),
        };
        let calm = self.load.longest_silence_before(began, CALM_WINDOW);
        let term = self.asker.term().await;
        match self.case.fault {
            Fault::Kill => self.processes.start_one(leader)?,
            Fault::Pause => self.processes.signal(leader, Signal::CONT)?,
            Fault::Terminate => {
                while !self.processes.has_ended(leader)? {
                    if began.elapsed() > SETTLE_MAX {
                        bail!("the server did not end when asked to");
                    }
                    sleep(Duration::from_millis(10)).await;
                }
                self.processes.start_one(leader)?;
            }
            Fault::Cut(_) => heal = Some(self.heal().await?),
            _ => {}
        }
        let mut elections_on_heal = 0;
        if heal.is_some() {
            sleep(Duration::from_secs(1)).await;
            elections_on_heal = self.asker.term().await.saturating_sub(term);
        }
        Ok(Run {
            silence,
            calm,
            heal,
            elections: term.saturating_sub(view.term),
            elections_on_heal,
        })
    }

    /// Cuts links, and returns the time of the last stage.
    async fn cut(&self, partition: Partition, leader: usize) -> anyhow::Result<Instant> {
        let stages = partition.stages(leader, self.size);
        let (last, before) = stages.split_last().context("a partition has stages")?;
        for stage in before {
            self.lab.cut(stage)?;
            sleep(STAGE).await;
        }
        let began = Instant::now();
        self.lab.cut(last)?;
        Ok(began)
    }

    async fn flap(&self, leader: usize) -> anyhow::Result<()> {
        let follower = (leader + 1) % self.size;
        let began = Instant::now();
        while began.elapsed() < self.case.hold {
            self.lab.cut(&[(leader, follower), (follower, leader)])?;
            sleep(FLAP).await;
            self.lab.cut(&[])?;
            sleep(FLAP).await;
        }
        Ok(())
    }

    /// Restores all links. Returns how long it took until every server accepted a write.
    async fn heal(&self) -> anyhow::Result<Option<Duration>> {
        self.lab.cut(&[])?;
        if self.options.keep_logs {
            let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
            let in_minute = now.unwrap_or_default().as_millis() % 60_000;
            eprintln!("  healed at second {:.3}", in_minute as f64 / 1_000.0);
        }
        let serving = (0..self.size).map(|at| self.asker.serves_after(at, HEAL_WAIT_MAX));
        let served: Vec<Option<Duration>> = futures_util::future::join_all(serving).await;
        if self.options.keep_logs {
            eprintln!("  servers served again after {served:?}");
        }
        Ok(served
            .into_iter()
            .collect::<Option<Vec<_>>>()
            .and_then(|all| all.into_iter().max()))
    }

    /// Waits for the duration of the fault, and until writes resume or `WATCH_MAX` has passed.
    async fn wait_back(&self, began: Instant) {
        let least = self.case.hold.max(WATCH_MIN);
        let most = self.case.hold.max(WATCH_MAX);
        loop {
            sleep(Duration::from_millis(20)).await;
            let is_back = self
                .load
                .last_ack()
                .is_some_and(|last| last.elapsed() < BACK.max(8 * self.pace().every));
            if began.elapsed() >= most || (began.elapsed() >= least && is_back) {
                return;
            }
        }
    }

    fn pace(&self) -> Pace {
        Pace::of(self.case.net.rtt_ms())
    }

    async fn watch(&mut self, view: View, measured: &mut Measured) -> anyhow::Result<Run> {
        let began = Instant::now();
        match self.case.fault {
            Fault::Busy => {
                let _neighbours = Neighbours::start()?;
                sleep(self.options.watched()).await;
            }
            Fault::Proxies => {
                let proxies = self.proxies.as_mut().context("proxies were started")?;
                let mut restarts = 0;
                while began.elapsed() < PROXIES_WATCHED {
                    sleep(PROXIES_RESTART_EVERY).await;
                    // All proxies, then one after the other.
                    let which = (restarts % (self.size + 1)).checked_sub(1);
                    proxies.restart(which).await?;
                    restarts += 1;
                }
                sleep(WATCH_MIN).await;
                measured.notes.push(format!(
                    "{restarts} restarts, {} idle connections closed",
                    proxies.idle_closed()
                ));
            }
            _ => sleep(self.options.watched()).await,
        }
        self.processes.check()?;
        let silence = self.load.longest_silence(began, began.elapsed());
        let calm = self.load.longest_silence_before(began, CALM_WINDOW);
        let term = self.asker.term().await;
        Ok(Run {
            silence,
            calm,
            heal: None,
            elections: term.saturating_sub(view.term),
            elections_on_heal: 0,
        })
    }
}

fn start_processes(
    program: &Program,
    case: &Case,
    size: usize,
    options: &Options,
) -> anyhow::Result<Processes> {
    let shape = Shape {
        size,
        through_proxies: case.fault == Fault::Proxies,
        data: options.data.as_deref(),
    };
    let mut processes = Processes::start(program, shape)?;
    if options.keep_logs {
        eprintln!("  logs: {}", processes.keep().display());
    }
    Ok(processes)
}

/// Progress output for one run.
fn shown(run: &Run) -> String {
    let ms = |length: Duration| format!("{:.1} ms", length.as_secs_f64() * 1_000.0);
    let mut text = format!("silence {}", ms(run.silence.length));
    text += &format!(" (before: {})", ms(run.calm));
    if run.silence.is_open {
        text += ", not ended";
    }
    text += &format!(", elections {}", run.elections);
    match run.heal {
        Some(Some(after)) => text += &format!(", healed after {}", ms(after)),
        Some(None) => text += ", not healed",
        None => {}
    }
    if run.heal.is_some() {
        text += &format!(", elections after the heal {}", run.elections_on_heal);
    }
    text
}

/// The largest number under `key`, at any depth.
fn largest(value: &serde_json::Value, key: &str) -> Option<f64> {
    let inside: Box<dyn Iterator<Item = Option<f64>>> = match value {
        serde_json::Value::Object(fields) => Box::new(fields.iter().map(|(name, value)| {
            let own = value.as_f64().filter(|_| name == key);
            own.or_else(|| largest(value, key))
        })),
        serde_json::Value::Array(items) => Box::new(items.iter().map(|item| largest(item, key))),
        _ => return None,
    };
    inside.flatten().fold(None, |most, one| {
        Some(most.map_or(one, |most: f64| most.max(one)))
    })
}

/// Processes that use all cores.
struct Neighbours {
    _loops: Vec<quorate_kit::Process>,
}

impl Neighbours {
    fn start() -> anyhow::Result<Self> {
        let cores = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
        let mut busy = Command::new("sh");
        busy.args(["-c", "while :; do :; done"])
            .stdin(Stdio::null());
        let loops = (0..2 * cores).map(|_| quorate_kit::Process::spawn(&mut busy));
        let _loops = loops
            .collect::<Result<_, _>>()
            .context("start a busy neighbour")?;
        Ok(Self { _loops })
    }
}

#[test]
fn the_largest_election_timeout_is_found_wherever_it_is() {
    let status = serde_json::json!({"servers": [{"timing": {"detection_timeout_us": 90}}, {"detection_timeout_us": 120}]});
    assert_eq!(largest(&status, "detection_timeout_us"), Some(120.0));
    assert_eq!(largest(&status, "other"), None);
}
