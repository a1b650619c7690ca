//! The deadlines that a guard or a supervisor keeps by itself, and the lines that extend them:
//!
//! - `lease TERM_AT KILL_AT`: later deadlines, `CLOCK_BOOTTIME` in nanoseconds. They never cancel a
//!   stop, but give the command more time to finish.
//! - `stop`: ask the command to stop now.

use std::io::{Read, Write};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::time::Duration;

use quorate_client::Time;
use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};

use crate::process::{Context, ProcessError};

/// Sends deadlines to a guard or a supervisor. Dropping it stops a guard's COMMAND.
#[derive(Debug)]
pub struct Line {
    line: UnixStream,
    /// The last deadline that was sent.
    term_at: Time,
}

impl Line {
    /// `term_at` is the deadline that the other end started with.
    pub(crate) fn new(line: UnixStream, term_at: Time) -> Self {
        Self { line, term_at }
    }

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

/// Both deadlines, and the progress of stopping.
#[derive(Debug)]
pub(crate) struct Deadlines {
    term_at: Time,
    pub(crate) kill_at: Time,
    /// Stop COMMAND whatever the deadlines are. Never reset.
    pub(crate) must_stop: bool,
    pub(crate) asked_to_stop: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Due {
    Nothing,
    Stop,
    Kill,
}

impl Deadlines {
    pub(crate) fn new(term_at: Time, kill_at: Time) -> Self {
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

    pub(crate) fn due(&mut self, now: Time) -> Due {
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

    pub(crate) fn next(&self) -> Time {
        if self.asked_to_stop {
            self.kill_at
        } else {
            self.term_at.min(self.kill_at)
        }
    }
}

/// Reads all input that has arrived; false at the end of input.
pub(crate) fn read_lines(
    input: &mut impl Read,
    pending: &mut Vec<u8>,
    deadlines: &mut Deadlines,
) -> bool {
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
pub(crate) fn arm(timer: &impl AsFd, at: Time) -> Result<(), ProcessError> {
    // Zero would disarm the timer.
    let at = Duration::from_nanos(at.0.max(1));
    let once = Itimerspec {
        it_interval: Timespec::default(),
        it_value: (at.try_into()).expect("nanoseconds in 64 bits are fewer seconds than i64 holds"),
    };
    timerfd_settime(timer, TimerfdTimerFlags::ABSTIME, &once).context("set the timer")?;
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
