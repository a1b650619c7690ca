//! Carries out one order: decides from the journal whether its command has to run, runs it, and
//! waits for its check.

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::Stdio;
use std::sync::atomic::Ordering;
use std::time::Duration;

use quorate_client::api::AgentOrder;
use quorate_client::{Session, StepOutcome, StepProgress, StepReport, Time, boot_time};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::{interval, sleep, timeout};

use crate::config::Recipe;
use crate::journal::{Entry, Fate};
use crate::lease::Line;
use crate::output::{Log, last_line, last_line_of};
use crate::process;
use crate::role::Member;
use crate::session::Agent;
use crate::supervisor::{Cause, Ended, Job, STOP_TIMEOUT};

const INTERRUPTED: &str = "it was interrupted";
/// Pause between two checks after a command.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long a killed command may take to end.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a supervisor gets the session's deadlines, unless the TTL is short.
const LEASE_INTERVAL: Duration = Duration::from_millis(100);

/// Stops a command when its order is taken away, but not when the agent exits.
struct Supervised<'a> {
    /// `None` once the command has ended.
    line: Option<Line>,
    agent: &'a Agent,
}

impl Drop for Supervised<'_> {
    fn drop(&mut self) {
        let is_exiting = self.agent.is_exiting.load(Ordering::SeqCst);
        let Some(mut line) = self.line.take().filter(|_| !is_exiting) else {
            return;
        };
        line.stop();
        // Without further deadlines, the supervisor would kill it before its time to stop is up.
        let session = self.agent.session.clone();
        tokio::spawn(timeout(STOP_TIMEOUT, async move {
            while let Some((term_at, kill_at)) = deadlines(&session) {
                line.extend(term_at, kill_at);
                sleep(lease_interval(&session)).await;
            }
        }));
    }
}

fn lease_interval(session: &Session) -> Duration {
    LEASE_INTERVAL.min(session.ttl() / 20)
}

/// When a command gets SIGTERM and SIGKILL, unless the session is confirmed again.
fn deadlines(session: &Session) -> Option<(Time, Time)> {
    let until = session.valid_until()?;
    Some((until - session.ttl() / 5, until - session.ttl() / 20))
}

struct Step<'a> {
    agent: &'a Agent,
    recipe: &'a Recipe,
    order: &'a AgentOrder,
    progress: StepProgress,
    timeout_at: Time,
    /// The end of both streams of the command that explains the outcome best.
    output: (String, String),
}

pub(crate) async fn run_step(
    agent: &Agent,
    recipe: &Recipe,
    order: &AgentOrder,
    progress: StepProgress,
) -> StepReport {
    let mut step = Step {
        agent,
        recipe,
        order,
        progress,
        timeout_at: boot_time() + recipe.timeout(),
        output: Default::default(),
    };
    let mut report = StepReport::from(step.carry_out().await.err().unwrap_or(StepOutcome::Done));
    match &report.outcome {
        StepOutcome::Done => step.log("done"),
        StepOutcome::Failed(why) | StepOutcome::NeedsOperator(why) => {
            let (step, operation) = (order.order.step, order.order.operation);
            tracing::warn!("step {step} of operation {operation}: failed: {why:?}");
        }
    }
    (report.stdout, report.stderr) = step.output;
    if let Err(error) = agent.journal.prune() {
        tracing::warn!("old logs of steps stay: {error}");
    }
    report
}

impl Step<'_> {
    fn log(&self, what: &str) {
        let order = &self.order.order;
        tracing::info!(
            "step {} of operation {}: {what}",
            order.step,
            order.operation
        );
    }

    async fn carry_out(&mut self) -> Result<(), StepOutcome> {
        let (order, recipe) = (&self.order.order, self.recipe);
        let words = if order.undoes {
            &recipe.undo
        } else {
            &recipe.run
        };
        // An earlier command may still be stopping, and has yet to write the journal.
        drop(self.lock().await?);
        self.timeout_at = boot_time() + recipe.timeout();
        if words.is_empty() {
            // Pruning finds logs by their journal entries, so write one. It says `Failed`, so that
            // an `undo` added to the file later still runs.
            self.record(Fate::Failed);
            // There is no `undo` to run, but the aborted command may have left the node down.
            return self.await_check().await;
        }
        if self.has_taken_effect().await? {
            self.log(&format!("{} was done before", order.run));
        } else {
            if let Some(database) = self.agent.database()
                && !database.await_saved(recipe.timeout()).await
            {
                let why = "it did not run, because the database has diverged writes that are not \
                           saved yet; see `quorate divergence list`, and `quorate op agents` \
                           if it is unhealthy";
                return Err(StepOutcome::Failed(why.into()));
            }
            self.step_down()
                .await
                .map_err(|why| StepOutcome::Failed(format!("it did not run: {why}")))?;
            let verb = if order.undoes { "undo " } else { "" };
            let output = self.agent.journal.path_of(order).with_extension("log");
            let command = [&order.run].into_iter().chain(&order.arguments);
            let command: Vec<_> = command.map(|it| it.escape_debug().to_string()).collect();
            self.log(&format!(
                "{verb}{}; output in {}",
                command.join(" "),
                output.display()
            ));
            // The time that `done` and `step_down` took does not count.
            self.timeout_at = boot_time() + recipe.timeout();
            let _running = match self.agent.database() {
                Some(database) => Some(database.begin_step().await),
                None => None,
            };
            let ended = self.run(words, true).await?;
            let why = describe(words, &ended);
            self.output = (ended.stdout, ended.stderr);
            match ended.cause {
                Cause::Exit(0) => {}
                Cause::Stopped => return Err(self.in_doubt(INTERRUPTED)),
                cause if cause.is_cut_short() => return Err(self.in_doubt(&why)),
                _ => return Err(StepOutcome::Failed(why)),
            }
        }
        // An operator may roll the node back before a retry, so the success must not count again.
        let checked = self.await_check().await;
        checked.inspect_err(|_| self.record(Fate::Unknown))
    }

    /// The servers drain only the groups that they elect, not a database's own primary.
    async fn step_down(&self) -> Result<(), String> {
        let config = self.agent.config();
        let member = Member::of(&config, &self.agent.node).filter(|_| self.order.drains);
        if let Some(member) = member
            && member.must_step_down().await?
        {
            self.log("the primary steps down");
            self.progress.say("the primary steps down");
            member.step_down(self.recipe.timeout()).await?;
        }
        Ok(())
    }

    fn record(&self, fate: Fate) {
        let order = &self.order.order;
        let token = order.token;
        if let Err(error) = (Entry { token, fate }).write(&self.agent.journal.path_of(order)) {
            tracing::warn!("write the journal: {error}");
        }
    }

    /// Whether an earlier order did the work. `check` cannot tell: a node is healthy before an
    /// upgrade, too.
    async fn has_taken_effect(&mut self) -> Result<bool, StepOutcome> {
        let (order, recipe) = (&self.order.order, self.recipe);
        let first = self.order.first_token;
        let fate = self.agent.journal.fate_of(order, first);
        let is_interrupted = self.order.is_interrupted;
        match fate {
            Some(Fate::Succeeded) if is_interrupted => Ok(true),
            // The servers may not have heard of the failure, which counts against `--tries`.
            Some(Fate::Failed) if is_interrupted => Err(StepOutcome::Failed(
                "it failed, and then its agent was lost".into(),
            )),
            Some(Fate::Failed) => Ok(false),
            // Earlier orders on this node did not start. Only those on another leader may have.
            None if first != order.token => Ok(false),
            Some(Fate::Unknown) if is_interrupted && recipe.done.is_empty() => {
                Err(self.in_doubt(INTERRUPTED))
            }
            // `done` cannot tell a finished undo from half a step.
            _ if !order.is_repeated || order.undoes || recipe.done.is_empty() => Ok(false),
            _ => {
                let ended = self.run(&recipe.done, false).await?;
                match ended.cause {
                    Cause::Exit(code @ (0 | 1)) => Ok(code == 0),
                    _ => {
                        let why = describe(&recipe.done, &ended);
                        Err(StepOutcome::NeedsOperator(format!(
                            "its effect is unknown: {why}"
                        )))
                    }
                }
            }
        }
    }

    /// The outcome of a command whose effect is unknown. With `done`, the next try can find out.
    fn in_doubt(&self, what: &str) -> StepOutcome {
        let why = format!("{what}, and may or may not have taken effect");
        if !self.recipe.done.is_empty() {
            return StepOutcome::Failed(why);
        }
        StepOutcome::NeedsOperator(format!("{why}; look at the node, then retry or skip"))
    }

    async fn await_check(&mut self) -> Result<(), StepOutcome> {
        let check = &self.recipe.check;
        if check.is_empty() {
            return Ok(());
        }
        let mut last_answer = None;
        loop {
            let ended = self.run(check, false).await?;
            if ended.cause == Cause::Exit(0) {
                return Ok(());
            }
            // A check that the timeout cut short says less than the one before it.
            let ended = last_answer
                .take()
                .filter(|_| ended.cause == Cause::Timeout)
                .unwrap_or(ended);
            let why = describe(check, &ended);
            if boot_time() + CHECK_INTERVAL >= self.timeout_at {
                self.output = (ended.stdout, ended.stderr);
                return Err(StepOutcome::NeedsOperator(format!(
                    "it ran, but the check fails: {why}"
                )));
            }
            self.progress.say(format!("checking: {why}"));
            last_answer = Some(ended);
            sleep(CHECK_INTERVAL).await;
        }
    }

    async fn lock(&self) -> Result<File, StepOutcome> {
        let locked = timeout(
            self.timeout_at.since(boot_time()),
            self.agent.journal.lock(),
        )
        .await;
        // Not `Failed`: the next try would not know of an interruption before this one.
        let why = match locked {
            Ok(Ok(lock)) => return Ok(lock),
            Ok(Err(error)) => format!("lock the journal: {error}"),
            Err(_) => "an earlier command on this node does not end".into(),
        };
        Err(StepOutcome::NeedsOperator(why))
    }

    /// Runs a command under a supervisor, never through a shell.
    async fn run(&self, words: &[String], is_journaled: bool) -> Result<Ended, StepOutcome> {
        let order = &self.order.order;
        let lock = self.lock().await?;
        let (term_at, kill_at) = self.await_lease().await;
        let entry = self.agent.journal.path_of(order);
        let job = Job {
            words: words.iter().chain(&order.arguments).cloned().collect(),
            token: order.token,
            log: entry.with_extension("log"),
            entry: is_journaled.then_some(entry),
            timeout_at: self.timeout_at.0,
            term_at: term_at.0,
            kill_at: kill_at.0,
        };
        let heading = format!("\n--- attempt {}: {:?}\n", order.attempt, job.words);
        Log::open(&job.log).write(heading.as_bytes());
        let left = self.timeout_at.since(boot_time()) + STOP_TIMEOUT + KILL_TIMEOUT;
        let Ok(supervised) = timeout(left, self.supervise(&job, lock)).await else {
            // Its supervisor keeps the lock, so nothing else runs beside it.
            let why = "it took too long, and cannot be stopped; end it on the node";
            return Err(StepOutcome::NeedsOperator(why.into()));
        };
        let cause = match supervised {
            Ok(Some(ended)) => return Ok(ended),
            Ok(None) => {
                // The supervisor was killed, but processes of its command may still run.
                self.agent.journal.kill_leftovers();
                drop(self.lock().await?);
                Cause::Stopped
            }
            Err(error) => Cause::NotStarted(error.to_string()),
        };
        let (stdout, stderr) = Default::default();
        Ok(Ended {
            cause,
            stdout,
            stderr,
        })
    }

    /// Waits until the session is confirmed. If it ends instead, this future is dropped.
    async fn await_lease(&self) -> (Time, Time) {
        loop {
            match deadlines(&self.agent.session) {
                Some(deadlines) if deadlines.0 > boot_time() + self.agent.ttl() / 5 => {
                    return deadlines;
                }
                _ => sleep(lease_interval(&self.agent.session)).await,
            }
        }
    }

    /// An error means that nothing was started; `None`, that the supervisor did not answer.
    async fn supervise(&self, job: &Job, lock: File) -> io::Result<Option<Ended>> {
        let order = &self.order.order;
        let logged_bytes = fs::metadata(&job.log).map_or(0, |it| it.len());
        let (line, input) = UnixStream::pair()?;
        line.set_nonblocking(true)?;
        let mut answers =
            BufReader::new(tokio::net::UnixStream::from_std(line.try_clone()?)?).lines();
        // Dropped at once, with its copies of the socket and the lock. The runtime reaps the child.
        tokio::process::Command::from(process::this_program())
            .arg("__step")
            .env(crate::supervisor::JOB_VARIABLE, serde_json::to_string(job)?)
            .env("QUORATE_NODE", self.agent.node.as_str())
            .env("QUORATE_OPERATION", order.operation.to_string())
            .env("QUORATE_STEP", order.step.to_string())
            .env("QUORATE_TOKEN", order.token.to_string())
            .env("QUORATE_UNDO", if order.undoes { "1" } else { "0" })
            .stdin(Stdio::from(OwnedFd::from(input)))
            .stdout(lock)
            // It may outlive the agent, whose reader would wait for it.
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let mut supervised = Supervised {
            line: Some(Line::new(line, Time(job.term_at))),
            agent: self.agent,
        };
        let mut ticks = interval(lease_interval(&self.agent.session));
        let mut said = None;
        loop {
            tokio::select! {
                answer = answers.next_line() => {
                    supervised.line = None;
                    return Ok(answer.ok().flatten().and_then(|it| serde_json::from_str(&it).ok()));
                }
                _ = ticks.tick() => {}
            }
            if let Some((term_at, kill_at)) = deadlines(&self.agent.session)
                && let Some(line) = &mut supervised.line
            {
                line.extend(term_at, kill_at);
            }
            let line = job
                .entry
                .as_ref()
                .and_then(|_| last_line_of(&job.log, logged_bytes));
            if let Some(line) = line.filter(|it| said.as_ref() != Some(it)) {
                self.progress.say(said.insert(line).as_str());
            }
        }
    }
}

/// Why a command failed, in one line.
fn describe(words: &[String], ended: &Ended) -> String {
    // The arguments may hold a password, and this text goes to the servers.
    let program = format!("`{}`", words.first().map_or("", String::as_str));
    let line = last_line(&ended.stderr).or_else(|| last_line(&ended.stdout));
    let line = line.map_or_else(String::new, |line| format!(": {line}"));
    match &ended.cause {
        Cause::Exit(code) => format!("{program} ended with exit status {code}{line}"),
        Cause::Timeout => format!("{program} took too long{line}"),
        Cause::Stopped => format!("{program} was stopped{line}"),
        Cause::NotStarted(why) => format!("{program} did not start: {why}"),
    }
}
