//! Detects that the step thread waits for a processor much of the time. On such a host the kernel
//! sometimes delays even its own network threads by hundreds of milliseconds, and a healthy leader
//! falls silent.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

/// The host is crowded if the thread waited for this share of the time, in so many looks in a row.
const SHARE_MIN: f64 = 0.02;
const LOOKS_MIN: u32 = 3;
/// How long a process may have to wait on a crowded host.
pub(crate) const STALL: Duration = Duration::from_millis(300);

/// The scheduler's figures for one thread.
#[derive(Debug)]
pub(crate) struct RunQueue(File);

impl RunQueue {
    /// `None` on kernels without these figures.
    pub(crate) fn of_this_thread() -> Option<Self> {
        File::open("/proc/thread-self/schedstat").ok().map(Self)
    }

    /// How long the thread has been ready to run without running, in all.
    pub(crate) fn waited(&self) -> Option<Duration> {
        let mut bytes = [0; 64];
        let length = self.0.read_at(&mut bytes, 0).ok()?;
        let nanos = str::from_utf8(&bytes[..length]).ok()?.split(' ').nth(1)?;
        nanos.parse().ok().map(Duration::from_nanos)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Crowding {
    /// The time and value of the last reading.
    last: Option<(Instant, Duration)>,
    crowded_looks: u32,
}

impl Crowding {
    /// Takes a reading, and returns the share of time spent waiting since the last.
    pub(crate) fn follow(&mut self, now: Instant, waited: Duration) -> f64 {
        let share = self
            .last
            .replace((now, waited))
            .map_or(0.0, |(at, before)| {
                waited.saturating_sub(before).div_duration_f64(now - at)
            });
        self.crowded_looks = match share >= SHARE_MIN {
            true => self.crowded_looks.saturating_add(1),
            false => 0,
        };
        share
    }

    pub(crate) fn is_crowded(&self) -> bool {
        self.crowded_looks >= LOOKS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_crowded_second_is_no_crowded_host() {
        let (mut crowding, now) = (Crowding::default(), Instant::now());
        let waited_ms = [0, 900, 901, 1_000, 1_100, 1_200, 1_201];
        let crowded = (0..).zip(waited_ms).map(|(second, ms)| {
            crowding.follow(now + Duration::from_secs(second), Duration::from_millis(ms));
            crowding.is_crowded()
        });
        assert!(crowded.eq([false, false, false, false, false, true, false]));
    }
}
