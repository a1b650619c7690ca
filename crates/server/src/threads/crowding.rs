//! Detects that the step thread waits for a processor much of the time, and for long. On such a
//! host the kernel sometimes delays even its own network threads by hundreds of milliseconds, and a
//! healthy leader falls silent.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

/// The host is crowded if the thread waited for this share of the time, in so many looks in a row.
const SHARE_MIN: f64 = 0.02;
const LOOKS_MIN: u32 = 3;
/// Its mean wait must also be this long. Beside idle processors a thread waits often, but only for
/// the thread that woke it: some 60 µs. On a saturated host it waits for others' time slices.
const WAIT_MIN: Duration = Duration::from_micros(250);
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

    pub(crate) fn waits(&self) -> Option<Waits> {
        let mut bytes = [0; 64];
        let length = self.0.read_at(&mut bytes, 0).ok()?;
        let fields = str::from_utf8(&bytes[..length]).ok()?.split_whitespace();
        let mut numbers = fields.skip(1).map_while(|field| field.parse().ok());
        Some(Waits {
            time: Duration::from_nanos(numbers.next()?),
            count: numbers.next()?,
        })
    }
}

/// How long and how often a thread has been ready to run without running, in all.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Waits {
    time: Duration,
    count: u64,
}

/// The waits between two readings.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Look {
    /// The share of the time that they took.
    pub(crate) share: f64,
    pub(crate) mean: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Crowding {
    /// The time and value of the last reading.
    last: Option<(Instant, Waits)>,
    crowded_looks: u32,
}

impl Crowding {
    /// Takes a reading.
    pub(crate) fn follow(&mut self, now: Instant, waits: Waits) -> Look {
        let last = self.last.replace((now, waits));
        let look = last.map_or_else(Look::default, |(at, before)| {
            let time = waits.time.saturating_sub(before.time);
            let count = waits.count.saturating_sub(before.count).max(1);
            Look {
                share: time.div_duration_f64(now - at),
                mean: time.div_f64(count as f64),
            }
        });
        self.crowded_looks = match look.share >= SHARE_MIN && look.mean >= WAIT_MIN {
            true => self.crowded_looks.saturating_add(1),
            false => 0,
        };
        look
    }

    pub(crate) fn is_crowded(&self) -> bool {
        self.crowded_looks >= LOOKS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict after each second, from that second's milliseconds of waiting and its waits.
    fn verdicts(seconds: &[(u64, u64)]) -> Vec<bool> {
        let (mut crowding, mut waits) = (Crowding::default(), Waits::default());
        let mut now = Instant::now();
        crowding.follow(now, waits);
        let verdict = |&(ms, count)| {
            now += Duration::from_secs(1);
            waits.time += Duration::from_millis(ms);
            waits.count += count;
            crowding.follow(now, waits);
            crowding.is_crowded()
        };
        seconds.iter().map(verdict).collect()
    }

    #[test]
    fn one_crowded_second_is_no_crowded_host() {
        let seconds = [900, 1, 100, 100, 100, 1].map(|ms| (ms, 50));
        assert_eq!(
            verdicts(&seconds),
            [false, false, false, false, true, false]
        );
    }

    #[test]
    fn many_short_waits_are_no_crowded_host_but_few_long_ones_are() {
        let (one_writer, busy_neighbours) = ((190, 3_000), (30, 25));
        assert_eq!(verdicts(&[one_writer; 3]), [false; 3]);
        assert_eq!(verdicts(&[busy_neighbours; 3]), [false, false, true]);
    }
}
