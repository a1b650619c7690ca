//! A server's memory in a flood. The shipping [`Ledger`] decides, from readings that are as late as
//! a real server's. What the process really holds is modelled here, and only the checks see that.

use fastrand::Rng;
use quorate_replica::admission::{Held, Ledger, Pressure};

use super::MS;

/// How often a server reads its size.
pub(super) const READING_US: u64 = 25 * MS;
/// How often servers report their pressure to each other.
pub(super) const REPORT_US: u64 = 100 * MS;

/// All numbers are bytes.
#[derive(Default)]
pub(super) struct Memory {
    /// The program and its state.
    pub(super) stored: u64,
    /// Requests that wait, or are in the log.
    pub(super) requests: u64,
    /// Answers that clients have yet to read.
    pub(super) unsent: u64,
    readings: Ledger,
}

impl Memory {
    /// Servers differ widely, as they do after one has restarted.
    pub(super) fn with_limit(limit: u64, random: &mut Rng) -> Self {
        let mut memory = Self {
            stored: limit / 100 * random.u64(5..80),
            ..Self::default()
        };
        memory.readings.limit = Some(limit);
        memory.take_reading();
        memory
    }

    /// How much of its limit the process really takes.
    pub(super) fn percent(&self) -> u64 {
        let bytes = self.stored + self.requests + self.unsent;
        self.readings.limit.map_or(0, |limit| bytes * 100 / limit)
    }

    pub(super) fn take_reading(&mut self) {
        self.readings.baseline = self.stored + self.requests;
        self.readings.resident = self.readings.baseline + self.unsent;
    }

    pub(super) fn report(&self) -> Pressure {
        Pressure::REPORTED[self.ledger().write_pressure().report()]
    }

    pub(super) fn note_report(&mut self, highest: Pressure) {
        self.readings.peer = highest;
    }

    pub(super) fn ledger(&self) -> Ledger {
        let held = Held {
            unsent: self.unsent,
            ..Held::default()
        };
        Ledger {
            held,
            ..self.readings
        }
    }
}
