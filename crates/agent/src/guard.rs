//! The guard runs one COMMAND for `contend` or `lock`, and kills it before another process can get
//! its lease, even if the wrapper is killed, stopped or stuck.
//!
//! The guard reads deadlines from standard input (`lease.rs`), and acts on them by itself. The end
//! of input means that the wrapper is gone, and stops COMMAND.
//!
//! A guard that wakes from a freeze together with COMMAND would be too late. So it is two
//! processes. The inner one keeps the deadlines, and has the kernel kill it at the last. However it
//! dies, the kernel kills COMMAND's process group with it. The outer one is the sub-reaper, and
//! then kills the descendants that left the group. If it is killed or frozen, the wrapper does.
//!
//! Standard input is a socket, which only the inner process keeps open. If COMMAND exits by itself,
//! it answers with the exit code there. Without an answer, COMMAND was stopped: the wrapper cannot
//! know that otherwise, since the guard also acts while the wrapper is paused.

use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{SigEvent, SigevNotify};
use nix::sys::timer::{Expiration, Timer, TimerSetTimeFlags};
use nix::time::ClockId;
use quorate_client::{Time, boot_time};
use quorate_lifeline::Lifeline;
use rustix::event::{PollFd, PollFlags, poll};
use rustix::process::{PidfdFlags, Signal, kill_process, kill_process_group, pidfd_open};
use rustix::time::{TimerfdClockId, TimerfdFlags, timerfd_create};
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, timeout_at};

pub use crate::lease::Line;
use crate::lease::{Deadlines, Due, arm, read_lines};
use crate::process::{self, Context, ProcessError};

/// A guard that runs acts this long before the kernel does, because it can kill the whole group.
const HEAD_START: Duration = Duration::from_millis(1);

/// How long before the end of the lease COMMAND is asked to stop, and killed.
#[derive(Clone, Copy, Debug)]
pub struct Margins {
    /// The margin for SIGTERM.
    pub term_before: Duration,
    /// The margin for SIGKILL.
    pub kill_before: Duration,
}

impl Margins {
    /// When to ask COMMAND to stop, and when to kill it, if the lease ends at `until`.
    pub fn deadlines(&self, until: Time) -> (Time, Time) {
        (until - self.term_before, until - self.kill_before)
    }
}

/// The answer of a guard that cannot work. Without one, COMMAND would be started again and again.
const FAILED: u8 = 1;
/// COMMAND's descendants inherit this variable, by which the wrapper finds them without a guard.
const MARK: &str = "QUORATE_GUARD_ID";
/// How long the outer process may take to clean up, before the wrapper does it.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts COMMAND behind a guard. The `Line` sends deadlines to the guard.
pub fn start(
    command: &[String],
    term_at: Time,
    kill_at: Time,
    environment: impl IntoIterator<Item = (&'static str, String)>,
) -> Result<(Line, Guarded), ProcessError> {
    let (line, input) = UnixStream::pair().context("connect to the guard of COMMAND")?;
    line.set_nonblocking(true)
        .context("connect to the guard of COMMAND")?;
    let answer = line
        .try_clone()
        .context("connect to the guard of COMMAND")?;
    let answer = tokio::net::UnixStream::from_std(answer).context("listen to the guard")?;
    let id = format!("{}-{}", std::process::id(), boot_time().0);
    let mut guard = process::this_program();
    add_arguments(guard.arg("__guard"), command, term_at, kill_at);
    let guard = tokio::process::Command::from(guard)
        .envs(environment)
        .env(MARK, &id)
        .stdin(Stdio::from(OwnedFd::from(input)))
        // Ctrl-C is for this process only, which then stops COMMAND.
        .process_group(0)
        .spawn()
        .context("start the guard of COMMAND")?;
    let guarded = Guarded {
        guard,
        id,
        answer,
        end: None,
    };
    Ok((Line::new(line, term_at), guarded))
}

fn add_arguments(guard: &mut Command, command: &[String], term_at: Time, kill_at: Time) {
    guard
        .args(["--term-at", &term_at.0.to_string()])
        .args(["--kill-at", &kill_at.0.to_string(), "--"])
        .args(command);
}

/// A COMMAND behind its guard.
#[derive(Debug)]
pub struct Guarded {
    guard: tokio::process::Child,
    /// The value of [`MARK`].
    id: String,
    answer: tokio::net::UnixStream,
    /// Known once the inner process has ended, with the deadline for the outer one.
    end: Option<(End, Instant)>,
}

/// How COMMAND ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// It exited by itself, with this code.
    ByItself(u8),
    /// The guard stopped it: on request, or because the lease was not confirmed in time.
    Stopped,
}

impl Guarded {
    /// Waits until COMMAND and all its descendants are gone. Safe to cancel and call again.
    pub async fn end(&mut self) -> Result<End, ProcessError> {
        let (end, cleanup_due) = if let Some(known) = self.end {
            known
        } else {
            let answer = self.answer.read_u8().await;
            let end = answer.map_or(End::Stopped, End::ByItself);
            if let Some(id) = self.guard.id() {
                // A stopped guard would clean nothing up.
                let _ = kill_process(process::pid(id), Signal::CONT);
            }
            *self.end.insert((end, Instant::now() + CLEANUP_TIMEOUT))
        };
        let has_cleaned_up = match timeout_at(cleanup_due, self.guard.wait()).await {
            Ok(waited) => (waited.context("wait for the guard of COMMAND")?.code()).is_some(),
            Err(_) => false,
        };
        if !has_cleaned_up {
            let variable = format!("{MARK}={}", self.id);
            let killed = tokio::task::spawn_blocking(move || process::kill_all_with(&variable));
            killed.await.context("kill what COMMAND started")?;
        }
        Ok(end)
    }
}

/// A timer in the kernel that kills this process, even a stopped one.
struct Fuse(Timer);

impl Fuse {
    fn new(at: Time) -> Result<Self, ProcessError> {
        let signal = nix::sys::signal::Signal::SIGKILL;
        let event = SigEvent::new(SigevNotify::SigevSignal {
            signal,
            si_value: 0,
        });
        let timer = Timer::new(ClockId::CLOCK_BOOTTIME, event);
        let mut fuse = Self(timer.context("create the timer that kills COMMAND")?);
        fuse.set(at)?;
        Ok(fuse)
    }

    fn set(&mut self, at: Time) -> Result<(), ProcessError> {
        // Zero would disarm the timer.
        let at = Expiration::OneShot(Duration::from_nanos(at.0.max(1)).into());
        let set = self.0.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME);
        set.context("set the timer that kills COMMAND")
    }
}

/// Tells the wrapper that COMMAND has exited by itself.
fn answer(code: u8) {
    // Fails if the wrapper is gone, which does not matter.
    let _ = rustix::io::write(std::io::stdin(), &[code]);
}

/// The outer process of the guard. Runs until COMMAND has ended; returns its exit code.
pub fn run(command: &[String], term_at: Time, kill_at: Time) -> Result<u8, ProcessError> {
    let status = start_inner(command, term_at, kill_at)
        .inspect_err(|_| answer(FAILED))
        .and_then(|mut inner| inner.wait().context("wait for the guard of COMMAND"));
    process::kill_descendants();
    Ok(process::shell_code(status?))
}

fn start_inner(command: &[String], term_at: Time, kill_at: Time) -> Result<Child, ProcessError> {
    process::block_stop_signals()?;
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
        .context("become the sub-reaper of COMMAND")?;
    let mut inner = process::dying_with_us();
    add_arguments(
        inner.args(["__guard", "--inner"]),
        command,
        term_at,
        kill_at,
    );
    let null = std::fs::File::open("/dev/null").context("open /dev/null")?;
    let inner = inner.spawn().context("run the guard of COMMAND")?;
    // So the wrapper notices the end of the inner process, even while this one is frozen.
    rustix::stdio::dup2_stdin(null).context("close standard input")?;
    Ok(inner)
}

/// The inner process of the guard.
pub fn run_inner(command: &[String], term_at: Time, kill_at: Time) -> Result<u8, ProcessError> {
    let mut deadlines = Deadlines::new(term_at, kill_at);
    let code = process::block_stop_signals().and_then(|()| run_command(command, &mut deadlines));
    if !deadlines.asked_to_stop {
        answer(*code.as_ref().unwrap_or(&FAILED));
    }
    code
}

fn run_command(command: &[String], deadlines: &mut Deadlines) -> Result<u8, ProcessError> {
    let fuse = Fuse::new(deadlines.kill_at)?;
    let mut child = process::dying_with_us()
        .arg("__exec")
        .arg("--")
        .args(command)
        .stdin(Stdio::null())
        .process_group(0)
        .spawn()
        .context("start COMMAND")?;
    let lifeline = Lifeline::new(child.id()).context("tie COMMAND to its guard");
    let watched = lifeline.and_then(|_lifeline| watch(&mut child, deadlines, fuse));
    if watched.is_err() {
        // COMMAND must not run without deadlines.
        let _ = kill_process_group(process::pid(child.id()), Signal::KILL);
    }
    let status = child.wait().context("wait for COMMAND");
    watched?;
    Ok(process::shell_code(status?))
}

fn watch(child: &mut Child, deadlines: &mut Deadlines, mut fuse: Fuse) -> Result<(), ProcessError> {
    let group = process::pid(child.id());
    let ended = pidfd_open(group, PidfdFlags::empty()).context("watch COMMAND")?;
    let timer =
        timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC).context("set a timer")?;
    let mut input = std::io::stdin();
    rustix::io::ioctl_fionbio(&input, true).context("read the deadlines")?;
    let mut input_open = true;
    let mut pending = Vec::new();
    loop {
        fuse.set(deadlines.kill_at)?;
        arm(&timer, deadlines.next() - HEAD_START)?;
        let mut fds = vec![
            PollFd::new(&ended, PollFlags::IN),
            PollFd::new(&timer, PollFlags::IN),
        ];
        let stdin = input.as_fd();
        if input_open {
            fds.push(PollFd::from_borrowed_fd(stdin, PollFlags::IN));
        }
        match poll(&mut fds, None) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(error) => return Err(error).context("wait for COMMAND or a deadline"),
        }
        // After a pause of this process everything is ready at once: look at events before
        // deadlines.
        if !fds[0].revents().is_empty() {
            return Ok(());
        }
        drop(fds);
        if input_open && !read_lines(&mut input, &mut pending, deadlines) {
            input_open = false;
            deadlines.must_stop = true;
        }
        match deadlines.due(boot_time() + HEAD_START) {
            // Fails if COMMAND is gone already.
            Due::Stop => drop(kill_process_group(group, Signal::TERM)),
            Due::Kill => {
                let _ = kill_process_group(group, Signal::KILL);
                return Ok(());
            }
            Due::Nothing => {}
        }
    }
}
