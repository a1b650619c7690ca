//! The guard runs one COMMAND for `contend` or `lock`, and kills it before another process can get
//! its lease, even if the wrapper is killed, stopped or stuck.
//!
//! The guard reads deadlines from standard input, and acts on them by itself:
//! - `lease TERM_AT KILL_AT`: later deadlines, `CLOCK_BOOTTIME` in nanoseconds. They never cancel a
//!   stop, but give COMMAND more time to finish.
//! - `stop`: ask COMMAND to stop now (SIGTERM to its process group).
//! - end of input: the wrapper is gone; same as `stop`.
//!
//! Standard input is a socket. A guard that had to stop COMMAND answers `stopped` there before it
//! exits: the wrapper cannot know otherwise, since the guard also acts while the wrapper is paused.
//!
//! COMMAND runs in its own process group and dies with the guard. As sub-reaper, the guard also
//! kills descendants of COMMAND that left the group.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_client::{Time, boot_time};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::process::{PidfdFlags, Signal, kill_process_group, pidfd_open};
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};

use crate::process::{self, Context, ProcessError};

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

/// The guard's answer if it had to stop COMMAND.
const STOPPED: &[u8] = b"stopped\n";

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
    let guard = tokio::process::Command::from(process::this_program())
        .arg("__guard")
        .args(["--term-at", &term_at.0.to_string()])
        .args(["--kill-at", &kill_at.0.to_string(), "--"])
        .args(command)
        .envs(environment)
        .stdin(Stdio::from(OwnedFd::from(input)))
        // Ctrl-C is for this process only, which then stops COMMAND.
        .process_group(0)
        .spawn()
        .context("start the guard of COMMAND")?;
    Ok((Line { line, term_at }, Guarded { guard, answer }))
}

/// Sends orders to a guard. Dropping it stops COMMAND.
#[derive(Debug)]
pub struct Line {
    line: UnixStream,
    /// The last deadline that was sent.
    term_at: Time,
}

impl Line {
    /// Sends new deadlines, if they are later than the last ones.
    pub fn extend(&mut self, term_at: Time, kill_at: Time) {
        if term_at > self.term_at && self.tell(&format!("lease {} {}\n", term_at.0, kill_at.0)) {
            self.term_at = term_at;
        }
    }

    /// Asks COMMAND to stop now.
    pub fn stop(&mut self) {
        if !self.tell("stop\n") {
            self.hang_up();
        }
    }

    /// Sends a line without blocking; false if it was not sent. The guard then keeps its last
    /// deadlines.
    fn tell(&mut self, text: &str) -> bool {
        match self.line.write(text.as_bytes()) {
            Ok(written) if written == text.len() => true,
            // The guard could not parse anything after a partial line.
            Ok(_) => {
                self.hang_up();
                false
            }
            // The socket is full, or the guard is gone.
            Err(_) => false,
        }
    }

    /// Closes the input, which means `stop` and works even if the socket is full.
    fn hang_up(&self) {
        let _ = self.line.shutdown(Shutdown::Write);
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.hang_up();
    }
}

/// A COMMAND behind its guard.
#[derive(Debug)]
pub struct Guarded {
    guard: tokio::process::Child,
    answer: UnixStream,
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
        let waited = self.guard.wait().await;
        let status = waited.context("wait for the guard of COMMAND")?;
        let mut answer = [0; STOPPED.len()];
        // The guard answers before it exits, so there is nothing to wait for.
        let read = self.answer.read(&mut answer).unwrap_or(0);
        Ok(match &answer[..read] {
            STOPPED => End::Stopped,
            _ => End::ByItself(process::shell_code(status)),
        })
    }
}

/// Both deadlines, and the progress of stopping.
#[derive(Debug)]
struct Deadlines {
    term_at: Time,
    kill_at: Time,
    /// Stop COMMAND whatever the deadlines are. Never reset.
    must_stop: bool,
    asked_to_stop: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Due {
    Nothing,
    Stop,
    Kill,
}

impl Deadlines {
    fn new(term_at: Time, kill_at: Time) -> Self {
        Self {
            term_at,
            kill_at,
            must_stop: false,
            asked_to_stop: false,
        }
    }

    fn on_line(&mut self, line: &str) {
        let mut words = line.split_whitespace();
        match words.next() {
            Some("lease") => {
                let mut time = || words.next().and_then(|word| word.parse().ok()).map(Time);
                if let (Some(term_at), Some(kill_at)) = (time(), time()) {
                    self.kill_at = self.kill_at.max(kill_at);
                    self.term_at = self.term_at.max(term_at);
                }
            }
            Some("stop") => self.must_stop = true,
            _ => {}
        }
    }

    fn due(&mut self, now: Time) -> Due {
        if now >= self.kill_at {
            self.asked_to_stop = true;
            return Due::Kill;
        }
        if (self.must_stop || now >= self.term_at) && !self.asked_to_stop {
            self.asked_to_stop = true;
            return Due::Stop;
        }
        Due::Nothing
    }

    fn next(&self) -> Time {
        if self.asked_to_stop {
            self.kill_at
        } else {
            self.term_at.min(self.kill_at)
        }
    }
}

/// The guard process itself. Runs until COMMAND has ended; returns its exit code.
pub fn run(command: &[String], term_at: Time, kill_at: Time) -> Result<u8, ProcessError> {
    rustix::process::set_child_subreaper(Some(rustix::process::getpid()))
        .context("become the sub-reaper of COMMAND")?;
    let mut child = process::dying_with_us()
        .arg("__exec")
        .arg("--")
        .args(command)
        .stdin(Stdio::null())
        .process_group(0)
        .spawn()
        .context("start COMMAND")?;
    let mut deadlines = Deadlines::new(term_at, kill_at);
    let watched = watch(&mut child, &mut deadlines);
    if watched.is_err() {
        // COMMAND must not run without deadlines.
        let _ = kill_process_group(process::pid(child.id()), Signal::KILL);
    }
    let status = child.wait().context("wait for COMMAND");
    process::kill_descendants();
    watched?;
    if deadlines.asked_to_stop {
        // Fails if the wrapper is gone, which does not matter.
        let _ = rustix::io::write(std::io::stdin(), STOPPED);
    }
    Ok(process::shell_code(status?))
}

fn watch(child: &mut Child, deadlines: &mut Deadlines) -> Result<(), ProcessError> {
    let group = process::pid(child.id());
    let ended = pidfd_open(group, PidfdFlags::empty()).context("watch COMMAND")?;
    let timer =
        timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC).context("set a timer")?;
    let mut input = std::io::stdin();
    fcntl_getfl(&input)
        .and_then(|flags| fcntl_setfl(&input, flags | OFlags::NONBLOCK))
        .context("read the deadlines")?;
    let mut input_open = true;
    let mut pending = Vec::new();
    loop {
        arm(&timer, deadlines.next())?;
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
        match deadlines.due(boot_time()) {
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

/// Reads all input that has arrived; false at the end of input.
fn read_lines(input: &mut impl Read, pending: &mut Vec<u8>, deadlines: &mut Deadlines) -> bool {
    let mut chunk = [0; 4096];
    let is_open = loop {
        match input.read(&mut chunk) {
            Ok(0) => break false,
            Ok(read) => pending.extend_from_slice(&chunk[..read]),
            Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => break true,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(_) => break false,
        }
    };
    while let Some(end) = pending.iter().position(|byte| *byte == b'\n') {
        let line: Vec<u8> = pending.drain(..=end).collect();
        deadlines.on_line(&String::from_utf8_lossy(&line));
    }
    is_open
}

/// Sets the timer to an absolute time; it fires at once if that has passed.
fn arm(timer: &impl AsFd, at: Time) -> Result<(), ProcessError> {
    // Zero would disarm the timer.
    let at = at.0.max(1);
    let value = Timespec {
        tv_sec: i64::try_from(at / 1_000_000_000)
            .expect("nanoseconds in 64 bits are fewer seconds than i64 holds"),
        tv_nsec: i64::try_from(at % 1_000_000_000).expect("less than a second"),
    };
    let never = Timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    timerfd_settime(
        timer,
        TimerfdTimerFlags::ABSTIME,
        &Itimerspec {
            it_interval: never,
            it_value: value,
        },
    )
    .context("set the timer")?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmed_lease_puts_both_deadlines_off_and_an_old_one_does_not_shorten_them() {
        let mut deadlines = Deadlines::new(Time(10), Time(20));
        deadlines.on_line("lease 30 40\n");
        deadlines.on_line("lease 25 35\n");
        assert_eq!((deadlines.term_at, deadlines.kill_at), (Time(30), Time(40)));
        assert_eq!(deadlines.due(Time(29)), Due::Nothing);
        assert_eq!(deadlines.due(Time(30)), Due::Stop);
        assert_eq!(deadlines.due(Time(31)), Due::Nothing);
        assert_eq!(deadlines.next(), Time(40));
        assert_eq!(deadlines.due(Time(40)), Due::Kill);
    }

    /// Reads the pieces one by one.
    fn told(pieces: &[&[u8]]) -> Deadlines {
        struct Pieces<'a>(std::slice::Iter<'a, u8>);
        impl Read for Pieces<'_> {
            fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
                let Some(byte) = self.0.next() else {
                    return Err(std::io::ErrorKind::WouldBlock.into());
                };
                into[0] = *byte;
                Ok(1)
            }
        }
        let mut deadlines = Deadlines::new(Time(10), Time(20));
        let mut pending = Vec::new();
        for piece in pieces {
            assert!(read_lines(
                &mut Pieces(piece.iter()),
                &mut pending,
                &mut deadlines
            ));
        }
        deadlines
    }

    #[test]
    fn a_stop_is_final_in_whatever_order_and_pieces_the_lines_arrive() {
        let orders: [&[u8]; 3] = [
            b"stop\nlease 30 40\n",
            b"lease 30 40\nstop\n",
            b"lease 25 35\nstop\nlease 30 40\n",
        ];
        for text in orders {
            for cut in 0..text.len() {
                let mut deadlines = told(&[&text[..cut], &text[cut..]]);
                assert_eq!(deadlines.due(Time(5)), Due::Stop, "{text:?} cut at {cut}");
                // A confirmation only gives COMMAND time to finish.
                assert_eq!(deadlines.due(Time(39)), Due::Nothing);
                assert_eq!(deadlines.next(), Time(40));
                assert_eq!(deadlines.due(Time(40)), Due::Kill);
            }
        }
    }

    #[test]
    fn both_deadlines_past_means_kill_and_garbage_is_ignored() {
        let mut deadlines = Deadlines::new(Time(10), Time(20));
        deadlines.on_line("lease 99\n");
        deadlines.on_line("lease x y\n");
        deadlines.on_line("\u{fffd}\n");
        assert_eq!(deadlines.due(Time(50)), Due::Kill);
    }

    #[test]
    fn a_stop_reaches_a_guard_that_has_read_nothing_for_long() {
        let (line, mut guard) = UnixStream::pair().unwrap();
        line.set_nonblocking(true).unwrap();
        guard.set_nonblocking(true).unwrap();
        let term_at = Time::ZERO;
        let mut line = Line { line, term_at };
        let mut at = 0;
        while line.term_at == Time(at) {
            at += 1;
            line.extend(Time(at), Time(u64::MAX));
        }
        line.stop();
        let mut deadlines = Deadlines::new(Time(10), Time(20));
        let is_open = read_lines(&mut guard, &mut Vec::new(), &mut deadlines);
        assert!(!is_open || deadlines.must_stop);
        // The last deadlines stay in force.
        assert_eq!(deadlines.term_at, Time(at - 1));
    }
}
