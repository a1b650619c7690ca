//! The typical and the worst value of the last few measurements.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::lock;

const KEPT: usize = 8;

/// The last few measurements.
#[derive(Debug, Default)]
pub(crate) struct Recent(Mutex<VecDeque<(Instant, Duration)>>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The median, which a single spike does not move.
    pub(crate) typical: Duration,
    /// The minimum, which load does not move.
    pub(crate) least: Duration,
    /// The maximum.
    pub(crate) worst: Duration,
    /// Time since the last measurement.
    pub(crate) age: Duration,
}

impl Recent {
    pub(crate) fn note(&self, now: Instant, sample: Duration) {
        let mut samples = lock(&self.0);
        if samples.len() == KEPT {
            samples.pop_front();
        }
        samples.push_back((now, sample));
    }

    pub(crate) fn is_full(&self) -> bool {
        lock(&self.0).len() == KEPT
    }

    /// `None` before the first measurement.
    pub(crate) fn summary(&self, now: Instant) -> Option<Summary> {
        let samples = lock(&self.0);
        let (last, _) = *samples.back()?;
        let mut lengths: Vec<Duration> = samples.iter().map(|(_, length)| *length).collect();
        drop(samples);
        lengths.sort_unstable();
        Some(Summary {
            typical: lengths[(lengths.len() - 1) / 2],
            least: lengths[0],
            worst: lengths[lengths.len() - 1],
            age: now.saturating_duration_since(last),
        })
    }
}

#[test]
fn a_lone_spike_is_the_worst_and_not_the_usual_until_it_is_forgotten() {
    let ms = Duration::from_millis;
    let (recent, now) = (Recent::default(), Instant::now());
    assert_eq!(recent.summary(now), None);
    for (n, sample) in (0..).zip([900, 3, 4, 5]) {
        recent.note(now + ms(n), ms(sample));
    }
    let summary = recent.summary(now + ms(10)).unwrap();
    assert_eq!((summary.typical, summary.worst), (ms(4), ms(900)));
    assert_eq!(summary.age, ms(7));
    for _ in 0..KEPT {
        recent.note(now, ms(4));
    }
    assert_eq!(recent.summary(now).unwrap().worst, ms(4));
}
