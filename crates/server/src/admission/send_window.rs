//! How many bytes of answers may be on their way. The rule is that of delay-based congestion
//! control: the window shrinks while round trips to the peers show a queue.

use std::time::{Duration, Instant};

use quorate_replica::admission::ANSWER_WINDOW_BYTES;

const BYTES_MIN: u64 = 16 << 10;
/// Added in each round, so that servers on one link converge to equal windows.
const STEP_BYTES: u64 = 2 << 10;
/// The queueing delay at which the window stays as it is. A round takes as long without any delay.
const DELAY_TARGET: Duration = Duration::from_millis(50);
/// After a longer delay the window grows slowly for this long. Answers leave in bursts, so a single
/// short round trip does not show that the link has room.
const CAUTION_TIME: Duration = Duration::from_secs(2);
/// If the delay keeps the window near its minimum for this long, answers are not its cause.
const STARVED_MAX: Duration = Duration::from_secs(3);
/// Pacing then resumes once no delay has exceeded the target for this long.
const CALM_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct SendWindow {
    bytes: u64,
    cautious_until: Option<Instant>,
    /// The time spent near the minimum, less the time since spent above it.
    starved: Duration,
    suspended_until: Option<Instant>,
}

impl Default for SendWindow {
    fn default() -> Self {
        Self {
            bytes: ANSWER_WINDOW_BYTES,
            cautious_until: None,
            starved: Duration::ZERO,
            suspended_until: None,
        }
    }
}

impl SendWindow {
    /// `None` while answers are not paced.
    pub(super) fn bytes(&self, now: Instant) -> Option<u64> {
        (Some(now) >= self.suspended_until).then_some(self.bytes)
    }

    /// Takes one round trip's queueing delay, and the bytes that were sent ahead of it.
    pub(super) fn adjust(&mut self, now: Instant, delay: Duration, sent_bytes: u64) {
        if self.bytes(now).is_none() {
            if delay > DELAY_TARGET {
                self.suspend(now);
            }
            return;
        }
        let round = DELAY_TARGET + delay;
        self.starved = match self.bytes < 2 * BYTES_MIN {
            true => self.starved + round,
            false => self.starved.saturating_sub(round),
        };
        if delay > DELAY_TARGET {
            self.cautious_until = Some(now + CAUTION_TIME);
        }
        let growth_max = if Some(now) < self.cautious_until {
            1.1
        } else {
            2.0
        };
        let factor = (2 * DELAY_TARGET)
            .div_duration_f64(round)
            .clamp(0.25, growth_max);
        let next = (self.bytes as f64 * factor) as u64 + STEP_BYTES;
        // An unused window says nothing about the link, so it does not grow beyond the first one.
        let proven = self.bytes.max(ANSWER_WINDOW_BYTES).max(4 * sent_bytes);
        self.bytes = next.clamp(BYTES_MIN, proven);
        if self.starved >= STARVED_MAX {
            tracing::warn!(
                ?delay,
                "round trips to all peers stay long, although few answers are sent: not pacing answers until that ends"
            );
            self.suspend(now);
        }
    }

    fn suspend(&mut self, now: Instant) {
        *self = Self {
            suspended_until: Some(now + CALM_TIME),
            ..Self::default()
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUND: Duration = Duration::from_millis(50);

    #[test]
    fn a_flood_fills_a_link_of_any_speed_but_not_its_queue() {
        for bytes_per_second in [1.25e6, 2.5e6, 1.25e8, 1.25e9] {
            let (mut window, mut now) = (SendWindow::default(), Instant::now());
            for round in 0..1_000 {
                let bytes = window.bytes(now).unwrap();
                let sending = Duration::from_secs_f64(bytes as f64 / bytes_per_second);
                assert!(round < 10 || (ROUND..3 * ROUND).contains(&sending));
                now += sending.max(ROUND);
                window.adjust(now, sending.saturating_sub(ROUND), bytes);
            }
        }
    }

    #[test]
    fn an_unused_window_recovers_from_a_delay_and_grows_no_further() {
        let (mut window, now) = (SendWindow::default(), Instant::now());
        window.adjust(now, Duration::from_secs(1), 1_000);
        assert_eq!(window.bytes(now), Some(66 << 10));
        (0..20).for_each(|_| window.adjust(now, Duration::ZERO, 1_000));
        assert_eq!(window.bytes(now), Some(256 << 10));
    }

    #[test]
    fn a_delay_of_another_cause_slows_answers_for_seconds_only() {
        let (mut window, began) = (SendWindow::default(), Instant::now());
        let mut now = began;
        for delay_ms in [300, 300, 0].into_iter().cycle() {
            let Some(bytes) = window.bytes(now) else {
                break;
            };
            let delay = Duration::from_millis(delay_ms);
            now += ROUND + delay;
            window.adjust(now, delay, bytes);
            assert!(now - began < Duration::from_secs(7));
        }
        for delay_ms in [300, 0] {
            now += CALM_TIME / 2;
            window.adjust(now, Duration::from_millis(delay_ms), 0);
            assert_eq!(window.bytes(now), None);
        }
        assert_eq!(window.bytes(now + CALM_TIME / 2), Some(256 << 10));
    }
}
