//! The process that runs one command of a step. It keeps the command's timeout and the end of the
//! agent's session by itself, so both hold if the agent is frozen or killed.
//!
//! Standard input is a socket: deadlines arrive there (`lease.rs`), and the answer is an `Ended` in
//! JSON. Without its agent the command goes on until the session ends, since it may be what
//! restarts the agent. Standard output is the journal's lock, which the agent has taken.
//!
//! The command runs in a session of its own. If it fails or is stopped, everything in that session
//! is stopped. If it succeeds, nothing is; this process then stays to read what its daemons print.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_client::{FencingToken, Time, boot_time};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{PidfdFlags, Signal, WaitId, WaitIdOptions, pidfd_open, waitid};
use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
use serde::{Deserialize, Serialize};

use crate::journal::{Entry, Fate, note_owner};
use crate::lease::{Deadlines, Due, arm, read_lines};
use crate::output::{Log, Tail};
use crate::process::{self, Context, ProcessError};

/// The time between SIGTERM and SIGKILL, unless the session ends sooner.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to look whether stopped processes are gone. Only a parent can wait for that.
const STOP_INTERVAL: Duration = Duration::from_millis(20);
/// More than a pipe holds by default.
const READ_BYTES: usize = 1 << 20;

/// Holds the [`Job`] as JSON. As an argument, it would make a command's `pgrep -f` find this
/// process.
pub(crate) const JOB_VARIABLE: &str = "__QUORATE_JOB";

/// What a supervisor is to do.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Job {
    pub(crate) words: Vec<String>,
    pub(crate) token: FencingToken,
    pub(crate) log: PathBuf,
    /// Where to record the command's fate, unless it only asks something.
    pub(crate) entry: Option<PathBuf>,
    /// `CLOCK_BOOTTIME` in nanoseconds, as are the two deadlines of the session.
    pub(crate) timeout_at: u64,
    pub(crate) term_at: u64,
    pub(crate) kill_at: u64,
}

/// Why a command ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Cause {
    /// By itself, with the code that a shell would report.
    Exit(u8),
    Timeout,
    /// Its order was taken away, or the session was about to end.
    Stopped,
    /// It could not be started, for this reason.
    NotStarted(String),
}

impl Cause {
    /// Whether the command had no chance to say what it did.
    pub(crate) fn is_cut_short(&self) -> bool {
        // These codes are signals, as from the OOM killer or a host that shuts down.
        matches!(self, Self::Stopped | Self::Timeout | Self::Exit(129..=192))
    }
}

/// A supervisor's answer.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Ended {
    pub(crate) cause: Cause,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// A command's standard output and standard error.
struct Streams {
    pipes: [Option<File>; 2],
    tails: [Tail; 2],
    log: Log,
    buffer: Vec<u8>,
}

impl Streams {
    fn attach(&mut self, child: &mut Child) -> io::Result<()> {
        let pipes = [
            child.stdout.take().map(OwnedFd::from),
            child.stderr.take().map(OwnedFd::from),
        ];
        for pipe in pipes.iter().flatten() {
            rustix::io::ioctl_fionbio(pipe, true)?;
        }
        self.pipes = pipes.map(|pipe| pipe.map(File::from));
        Ok(())
    }

    /// Waits for output or one of `others`, and copies what has arrived.
    fn wait(&mut self, others: &[&dyn AsFd]) -> io::Result<()> {
        let open = self.pipes.iter().flatten().map(AsFd::as_fd);
        let all = open.chain(others.iter().map(|it| it.as_fd()));
        let mut fds: Vec<_> = all
            .map(|it| PollFd::from_borrowed_fd(it, PollFlags::IN))
            .collect();
        match poll(&mut fds, None) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        self.copy();
        Ok(())
    }

    fn copy(&mut self) {
        for (pipe, tail) in self.pipes.iter_mut().zip(&mut self.tails) {
            match pipe.as_mut().map(|it| it.read(&mut self.buffer)) {
                Some(Ok(read @ 1..)) => {
                    tail.push(&self.buffer[..read]);
                    self.log.write(&self.buffer[..read]);
                }
                Some(Err(error))
                    if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => {}
                _ => *pipe = None,
            }
        }
    }
}

/// Runs the job in its environment.
pub fn run() -> Result<u8, ProcessError> {
    let job = std::env::var(JOB_VARIABLE).unwrap_or_default();
    let job: Job = serde_json::from_str(&job).context("read the job")?;
    let own = |fd: &dyn AsFd| fd.as_fd().try_clone_to_owned().context("reach the agent");
    let (mut agent, lock) = (
        UnixStream::from(own(&io::stdin())?),
        File::from(own(&io::stdout())?),
    );
    let mut streams = Streams {
        pipes: [None, None],
        tails: Default::default(),
        log: Log::open(&job.log),
        buffer: vec![0; READ_BYTES],
    };
    let cause = match start(&job) {
        Ok(mut child) => {
            // Without the note, only the cleanup after a kill of this process is lost.
            let _ = note_owner(&lock, child.id(), job.token);
            streams
                .attach(&mut child)
                .context("read the command's output")?;
            supervise(&job, &mut child, &mut agent, &mut streams)
                .context("supervise the command")?
        }
        Err(error) => Cause::NotStarted(error),
    };
    let fate = match cause {
        Cause::Exit(0) => Fate::Succeeded,
        _ if cause.is_cut_short() => Fate::Unknown,
        _ => Fate::Failed,
    };
    // If this fails, the entry still says `Unknown`, which is safe.
    let _ = record(&job, fate);
    lock.set_len(0)
        .and_then(|()| lock.unlock())
        .context("release the lock")?;
    let [stdout, stderr] = streams.tails.each_ref().map(Tail::text);
    let answer = serde_json::to_string(&Ended {
        cause,
        stdout,
        stderr,
    })
    .context("answer")?;
    // Fails if the agent is gone. Its successor reads the journal.
    let _ = agent.write_all(format!("{answer}\n").as_bytes());
    // A daemon would get SIGPIPE if nobody read its output.
    while streams.pipes.iter().any(Option::is_some) {
        streams.wait(&[]).context("read the output of a daemon")?;
    }
    Ok(0)
}

fn record(job: &Job, fate: Fate) -> io::Result<()> {
    let entry = Entry {
        token: job.token,
        fate,
    };
    job.entry.as_ref().map_or(Ok(()), |path| entry.write(path))
}

fn start(job: &Job) -> Result<Child, String> {
    record(job, Fate::Unknown).map_err(|error| {
        let path = job.entry.as_ref().expect("only writing can fail").display();
        format!("write the journal {path}: {error}")
    })?;
    if boot_time() >= Time(job.term_at) {
        return Err("the agent's session was about to end".into());
    }
    let mut command = process::dying_with_us();
    command.args(["__exec", "--detach", "--"]).args(&job.words);
    command
        .env_remove(JOB_VARIABLE)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command.spawn().map_err(|error| error.to_string())
}

/// Signals the command and all of its session, and says whether any was left.
fn signal(child: &Child, signal: Signal) -> bool {
    let mut all = process::session_members(child.id());
    let is_left = !all.is_empty();
    // It may not have begun its session yet. Its id is still ours, because it is not reaped.
    if !is_left {
        all.push(process::pid(child.id()));
    }
    process::signal_all(&all, signal) && is_left
}

/// Whether the command has succeeded, if it has ended. It is not reaped.
fn peek(child: &Child) -> io::Result<Option<bool>> {
    let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
    let status = waitid(WaitId::Pid(process::pid(child.id())), options)?;
    Ok(status.map(|it| it.exit_status() == Some(0)))
}

fn supervise(
    job: &Job,
    child: &mut Child,
    agent: &mut UnixStream,
    streams: &mut Streams,
) -> io::Result<Cause> {
    let ended = pidfd_open(process::pid(child.id()), PidfdFlags::empty())?;
    let timer = timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC)?;
    agent.set_nonblocking(true)?;
    let mut deadlines = Deadlines::new(Time(job.term_at), Time(job.kill_at));
    let (mut pending, mut has_agent) = (Vec::new(), true);
    // Why it was stopped, unless it ended by itself, and since when it is being stopped.
    let (mut cause, mut stopping): (Option<Cause>, Option<Time>) = (None, None);
    loop {
        // After a pause of this process everything is ready: look at events before deadlines.
        let has_succeeded = peek(child)?;
        has_agent = has_agent && read_lines(agent, &mut pending, &mut deadlines);
        let now = boot_time();
        let due = deadlines.due(now);
        match (stopping, has_succeeded) {
            (None, Some(true)) => break,
            (Some(_), Some(_)) if process::session_members(child.id()).is_empty() => break,
            (Some(since), _) if due == Due::Kill || now >= since + STOP_TIMEOUT => {
                // A process of another user cannot be killed. Only the command is waited for.
                let is_left = signal(child, Signal::KILL);
                if !is_left && has_succeeded.is_some() {
                    break;
                }
            }
            (None, _)
                if has_succeeded.is_some()
                    || due != Due::Nothing
                    || now >= Time(job.timeout_at) =>
            {
                let why = if due == Due::Nothing {
                    Cause::Timeout
                } else {
                    Cause::Stopped
                };
                (cause, stopping) = (has_succeeded.is_none().then_some(why), Some(now));
                signal(child, Signal::TERM);
                continue;
            }
            _ => {}
        }
        let mut others: Vec<&dyn AsFd> = vec![&timer];
        others.extend(has_agent.then_some(agent as &dyn AsFd));
        others.extend(has_succeeded.is_none().then_some(&ended as &dyn AsFd));
        let next = match stopping {
            Some(_) => now + STOP_INTERVAL,
            None => deadlines.next().min(Time(job.timeout_at)),
        };
        arm(&timer, next).map_err(io::Error::other)?;
        streams.wait(&others)?;
    }
    let status = child.wait()?;
    streams.copy();
    Ok(cause.unwrap_or_else(|| Cause::Exit(process::shell_code(status))))
}
