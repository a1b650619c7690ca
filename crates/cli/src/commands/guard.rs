//! `__guard`, and the flags of `contend` and `lock` that set its deadlines.

use std::time::Duration;

use quorate_agent::guard::{self, Margins};
use quorate_types::Time;
use tokio::time::{Interval, MissedTickBehavior};

use crate::exit::Failure;
use crate::flags::duration;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct GuardArgs {
    /// Be the process that keeps the deadlines.
    #[arg(long)]
    inner: bool,
    /// Ask COMMAND to stop at this time (`CLOCK_BOOTTIME`, nanoseconds).
    #[arg(long)]
    term_at: u64,
    /// Kill COMMAND at this time.
    #[arg(long)]
    kill_at: u64,
    /// The command to run.
    #[arg(last = true, required = true)]
    command: Vec<String>,
}

impl GuardArgs {
    pub(crate) fn run(&self) -> anyhow::Result<u8> {
        let run = if self.inner {
            guard::run_inner
        } else {
            guard::run
        };
        Ok(run(&self.command, Time(self.term_at), Time(self.kill_at))?)
    }
}

/// Flags that set when COMMAND is stopped.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct MarginArgs {
    /// Ask COMMAND to stop this long before the lease ends; by default a quarter of the TTL.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    term_before: Option<Duration>,
    /// Kill COMMAND this long before the lease ends; by default a twentieth of the TTL.
    #[arg(long, value_name = "TIME", value_parser = duration)]
    kill_before: Option<Duration>,
}

impl MarginArgs {
    pub(crate) fn of(&self, ttl: Duration) -> anyhow::Result<Margins> {
        let margins = Margins {
            term_before: self.term_before.unwrap_or(ttl / 4),
            kill_before: self
                .kill_before
                .unwrap_or((ttl / 20).max(Duration::from_millis(10))),
        };
        if margins.kill_before > margins.term_before || margins.term_before >= ttl / 2 {
            let message = format!(
                "--kill-before {:?} and --term-before {:?} do not suit --ttl {ttl:?}",
                margins.kill_before, margins.term_before
            );
            let hint = "keep kill-before <= term-before < ttl / 2: a lease is confirmed every third of the TTL";
            return Err(Failure::usage(message).with_hint(hint).into());
        }
        Ok(margins)
    }
}

/// Each confirmation of a lease extends the deadlines. This ticks so that a guard hears it in time.
pub(crate) fn extension_timer(ttl: Duration) -> Interval {
    let period = (ttl / 40).clamp(Duration::from_millis(5), Duration::from_millis(250));
    let mut timer = tokio::time::interval(period);
    timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
    timer
}
