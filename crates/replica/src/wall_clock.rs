//! Dates entries by the leader's wall clock. A caller's date may be from before an outage.

use quorate_coord::Envelope;
use quorate_types::{Time, WallTime};

#[derive(Debug, Default)]
pub(crate) struct WallClock {
    now: Time,
    /// The last reading, and when it was taken.
    reading: Option<(Time, WallTime)>,
}

impl WallClock {
    pub(crate) fn advance(&mut self, now: Time) {
        self.now = now;
    }

    pub(crate) fn set(&mut self, wall: WallTime) {
        self.reading = Some((self.now, wall));
    }

    pub(crate) fn date(&self, mut envelope: Envelope) -> Envelope {
        if let Some((at, wall)) = self.reading {
            envelope.wall = WallTime(wall.0.saturating_add(self.now.since(at).as_millis() as u64));
        }
        envelope
    }
}
