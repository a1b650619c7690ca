//! Detects stalls of the step loop and the disk from a separate thread, since a stalled thread
//! cannot report itself. Also detects hosts where stalls are likely.
//!
//! It logs when a stall begins and ends, and sets the metrics. The replica decides what follows
//! from a stall (handing over, not standing for election).

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use quorate_replica::Input;
use quorate_types::Time;

use crate::clock;
use crate::inbox::Inbox;
use crate::metrics::Metrics;
use crate::recent::Recent;
use crate::threads::crowding::{self, Crowding, Look, RunQueue};

/// Interval of the checks.
const EVERY: Duration = Duration::from_millis(100);
/// Number of checks between two checks of the host.
const HOST_EVERY: u32 = 10;

/// The time at which a thread began its current piece of work.
#[derive(Debug, Default)]
pub(crate) struct Busy(AtomicU64);

impl Busy {
    /// The thread begins a piece of work.
    pub(crate) fn begin(&self) {
        // Zero means idle.
        self.0.store(clock::now().0.max(1), Ordering::Relaxed);
    }

    /// The thread has finished it.
    pub(crate) fn end(&self) {
        self.0.store(0, Ordering::Relaxed);
    }

    /// How long the current piece has taken so far.
    pub(crate) fn lasts(&self, now: Time) -> Duration {
        match self.0.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            since => now.since(Time(since)),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Watched {
    /// One round of the step loop.
    pub(crate) step: Busy,
    /// One write of the log writer, with its sync.
    pub(crate) sync: Busy,
    /// Durations of the last syncs.
    pub(crate) syncs: Recent,
    /// The step thread's waits for a processor.
    pub(crate) run_queue: OnceLock<Option<RunQueue>>,
    wake_delay_us: AtomicU64,
}

impl Watched {
    /// How late the watchdog woke, on average over the last second.
    pub(crate) fn wake_delay(&self) -> Duration {
        Duration::from_micros(self.wake_delay_us.load(Ordering::Relaxed))
    }
}

/// Tells the replica of a crowded host, and logs when that begins and ends.
fn look_at_host(crowding: &mut Crowding, watched: &Watched, inbox: &Inbox, metrics: &Metrics) {
    let Some(waits) = (watched.run_queue.get()).and_then(|it| it.as_ref()?.waits()) else {
        return;
    };
    let was_crowded = crowding.is_crowded();
    let Look { share, mean } = crowding.follow(Instant::now(), waits);
    metrics.run_queue_ratio.set(share);
    metrics.run_queue_wait_seconds.set(mean.as_secs_f64());
    if crowding.is_crowded() {
        let lasts = crowding::STALL;
        inbox.push(Input::MayStall { lasts });
    }
    match (was_crowded, crowding.is_crowded()) {
        (false, true) => tracing::info!(
            share,
            ?mean,
            "this server waits for processors: while it leads, its failure is noticed later"
        ),
        (true, false) => tracing::info!("this server no longer waits for processors"),
        _ => {}
    }
}

/// Starts the watchdog, which ends when `watched` is dropped.
pub(crate) fn spawn(
    watched: &Arc<Watched>,
    inbox: Arc<Inbox>,
    metrics: Arc<Metrics>,
    stalled_after: Duration,
) -> std::io::Result<std::thread::JoinHandle<()>> {
    let watched = Arc::downgrade(watched);
    super::spawn("quorate-watchdog", move || {
        run(&watched, &inbox, &metrics, stalled_after);
    })
}

fn run(watched: &Weak<Watched>, inbox: &Inbox, metrics: &Metrics, stalled_after: Duration) {
    let mut step = Told::new("the step loop");
    let mut sync = Told::new("the disk");
    let (mut crowding, mut looks) = (Crowding::default(), 0_u32);
    let mut overslept = Duration::ZERO;
    while let Some(watched) = watched.upgrade() {
        looks = looks.wrapping_add(1);
        if looks.is_multiple_of(HOST_EVERY) {
            look_at_host(&mut crowding, &watched, inbox, metrics);
            let mean = std::mem::take(&mut overslept) / HOST_EVERY;
            (watched.wake_delay_us).store(mean.as_micros() as u64, Ordering::Relaxed);
        }
        let now = clock::now();
        let (stepping, syncing) = (watched.step.lasts(now), watched.sync.lasts(now));
        metrics.step_busy_seconds.set(stepping.as_secs_f64());
        metrics.sync_busy_seconds.set(syncing.as_secs_f64());
        step.look(stepping, stalled_after);
        sync.look(syncing, stalled_after);
        drop(watched);
        let began = Instant::now();
        std::thread::sleep(EVERY);
        overslept += began.elapsed().saturating_sub(EVERY);
    }
}

/// Logs each stall once when it begins and once when it ends.
struct Told {
    what: &'static str,
    longest: Option<Duration>,
}

impl Told {
    fn new(what: &'static str) -> Self {
        Self {
            what,
            longest: None,
        }
    }

    fn look(&mut self, lasts: Duration, stalled_after: Duration) {
        let what = self.what;
        match self.longest {
            None if lasts >= stalled_after => {
                tracing::warn!(seconds = lasts.as_secs_f64(), "{what} is stalled");
                self.longest = Some(lasts);
            }
            Some(longest) if lasts < longest => {
                tracing::info!(seconds = longest.as_secs_f64(), "{what} is working again");
                self.longest = None;
            }
            Some(_) => self.longest = Some(lasts),
            None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_at_one_piece_of_work_is_busy_for_that_long_and_idle_after_it() {
        let busy = Busy::default();
        let later = |ms| clock::now() + Duration::from_millis(ms);
        assert_eq!(busy.lasts(later(5_000)), Duration::ZERO);
        busy.begin();
        assert!(busy.lasts(later(5_000)) >= Duration::from_secs(5));
        busy.end();
        assert_eq!(busy.lasts(later(5_000)), Duration::ZERO);
    }

    #[test]
    fn a_stall_is_told_once_and_its_end_once() {
        let mut told = Told::new("it");
        let ms = Duration::from_millis;
        told.look(ms(90), ms(100));
        assert_eq!(told.longest, None);
        told.look(ms(110), ms(100));
        told.look(ms(210), ms(100));
        assert_eq!(told.longest, Some(ms(210)));
        told.look(ms(5), ms(100));
        assert_eq!(told.longest, None);
    }
}
