//! The rules of admission: what a request costs, how long it may wait, when waiting means overload
//! (docs/guides/overload.md), and what fits in memory. The server does the waiting and measuring.
//!
//! Each [`Class`] has a capacity of its own, and a fair queue in front of it. Every command of a
//! client has a class. Keep-alives have none, and stay fast because little else is under way.

mod growth;
mod ledger;
mod pressure;
mod queue;
mod turns;
mod uses;

use std::time::Duration;

use quorate_coord::{Command, NameCommand, OperationCommand, ShardCommand, State};
use quorate_types::Time;

pub use self::growth::Growth;
pub use self::ledger::{ConnectionBudget, DECODED_COPIES, Held, Ledger, Work};
pub use self::pressure::Pressure;
pub use self::queue::{Cost, FairQueue, Flow, Source, Ticket};
pub use self::uses::{BULK_ANSWER_BYTES, Budget, COUNTED_BYTES, SMALL_REQUEST_BYTES, Share, Use};

const WAIT_MAX: Duration = Duration::from_secs(5);
/// A wait of this length counts as overload, until none was as long for [`CALM_TIME`].
const WAIT_LONG: Duration = Duration::from_millis(200);
const CALM_TIME: Duration = Duration::from_secs(5);
/// A shorter overload is a burst, which does not change the cluster's mode.
const BURST_MAX: Duration = Duration::from_secs(1);
/// A transaction without nested ones has at most so many entries. Larger ones fill the log faster
/// than snapshots empty it, even if they only delete.
const FLAT_ENTRIES_MAX: usize = 3 * 128;
/// What a waiting request takes beside its content.
const REQUEST_BYTES: u64 = 4 << 10;
/// The bytes that each class of writes may have in the log unapplied, for each [`ROUND_TRIP`].
const WINDOW_BYTES: u64 = 512 << 10;
const ROUND_TRIP: Duration = Duration::from_millis(2);
const ROUND_TRIPS_MAX: u64 = 32;
/// Small writes that take longer than this and three round trips shrink their window.
const WRITE_TIME: Duration = Duration::from_millis(30);
/// The same for bulk writes.
const BULK_TIME: Duration = Duration::from_millis(60);
/// A small write costs as much as this many bytes.
const WRITE_BYTES_MIN: u64 = 1 << 10;
/// A write of this size is bulk.
const BULK_BYTES: u64 = 16 << 10;
/// A write that visits this many keys or groups is bulk.
const BULK_EFFORT: usize = 500;
/// What each group or replica in a node's request costs, in the log and in memory.
const ITEM_BYTES: u64 = 128;

/// The kinds of work that cannot take each other's capacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// Small changes.
    Writes,
    /// Large changes, and those that visit much.
    BulkWrites,
    /// Reads of many keys.
    RangeReads,
    /// Short ranges of keys, and the lists of the native API.
    Lists,
    /// Watches that read old changes.
    CatchUps,
    /// Hashing and comparing passwords.
    Logins,
    /// What nodes and agents report or ask for, and what steers an overload.
    VitalWrites,
}

impl Class {
    /// All classes, in the order of their numbers.
    pub const ALL: [Self; 7] = [
        Self::Writes,
        Self::BulkWrites,
        Self::RangeReads,
        Self::Lists,
        Self::CatchUps,
        Self::Logins,
        Self::VitalWrites,
    ];

    /// Its name in metrics.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Writes => "writes",
            Self::BulkWrites => "bulk_writes",
            Self::RangeReads => "range_reads",
            Self::Lists => "lists",
            Self::CatchUps => "catch_ups",
            Self::Logins => "logins",
            Self::VitalWrites => "vital_writes",
        }
    }

    /// Its capacity on a server whose farthest peer has this round trip.
    #[must_use]
    pub fn capacity(self, processors: usize, round_trip: Duration) -> u64 {
        let trips = round_trip.div_duration_f64(ROUND_TRIP) as u64;
        match self {
            Self::Writes | Self::BulkWrites | Self::VitalWrites => {
                WINDOW_BYTES * trips.clamp(1, ROUND_TRIPS_MAX)
            }
            // Each class gets half of the processors, so that none can take them all.
            Self::RangeReads | Self::Lists | Self::Logins => processors.div_ceil(2) as u64,
            // These also wait for their clients.
            Self::CatchUps => processors as u64 * 2,
        }
    }
}

/// The capacity of [`Class::Writes`] or [`Class::VitalWrites`] after a write that took `time`.
/// Keep-alives wait as long as writes do, so a slow server needs a smaller window. A slow disk
/// still gets a quarter to batch.
#[must_use]
pub fn next_write_window(window: u64, time: Duration, round_trip: Duration) -> u64 {
    let full = Class::Writes.capacity(1, round_trip);
    let next = match time > WRITE_TIME + 3 * round_trip {
        true => window.saturating_sub(WRITE_BYTES_MIN),
        false => window + WRITE_BYTES_MIN / 4,
    };
    next.clamp(full / 4, full)
}

/// The capacity of [`Class::BulkWrites`] after a write of `bytes` that took `time`.
///
/// A window sized by the round trip alone would fill a narrow link, which lengthens the round trip
/// further. So slow writes shrink it. It grows only while requests wait, since an unused window
/// says nothing about the link's bandwidth.
#[must_use]
pub fn next_bulk_window<T>(
    queue: &FairQueue<T>,
    bytes: u64,
    time: Duration,
    round_trip: Duration,
) -> u64 {
    let next = match time > BULK_TIME + 3 * round_trip {
        true => queue.capacity.saturating_sub(bytes),
        false if queue.waiting() > 0 => queue.capacity + bytes / 4,
        false => queue.capacity,
    };
    next.clamp(WINDOW_BYTES, Class::BulkWrites.capacity(1, round_trip))
}

impl Cost {
    /// That of a read or a catch-up.
    pub const READ: Self = Self {
        units: 1,
        bytes: REQUEST_BYTES,
    };
}

/// What a command takes.
#[derive(Clone, Copy, Debug)]
pub struct WriteCost {
    /// Where it waits.
    pub class: Class,
    /// How much of the capacity it uses.
    pub cost: Cost,
    /// What it adds to the memory in use.
    pub growth: Growth,
}

impl WriteCost {
    /// The memory of the command itself.
    #[must_use]
    pub fn content_bytes(&self) -> u64 {
        self.cost.bytes - REQUEST_BYTES
    }

    /// Estimates it from the state that this server has applied.
    #[must_use]
    pub fn of(command: &Command, state: &State) -> Self {
        let mut size = command.size_bytes() as u64;
        if let Command::Kv { op, .. } = command {
            size = size.max(state.kv().put_bytes(op, 0) as u64);
        }
        let growth = Growth::of(command, size, state);
        let mut bytes = REQUEST_BYTES
            + match command {
                // The client port has counted a transaction's entries.
                Command::Kv { .. } => size,
                _ => command.heap_bytes() as u64,
            };
        let (class, units) = match state.command_effort(command, BULK_EFFORT) {
            effort if is_vital(command) => {
                size += ITEM_BYTES * effort as u64;
                bytes += ITEM_BYTES * effort as u64;
                (Class::VitalWrites, size.max(WRITE_BYTES_MIN))
            }
            BULK_EFFORT.. => (Class::BulkWrites, ROUND_TRIPS_MAX * WINDOW_BYTES),
            _ if size >= BULK_BYTES => (Class::BulkWrites, size),
            effort => (
                Class::Writes,
                size.max(WRITE_BYTES_MIN * effort.max(1) as u64),
            ),
        };
        Self {
            class,
            cost: Cost { units, bytes },
            growth,
        }
    }
}

/// All requests on a session's stream are vital: a node sends one at a time, so any that waited
/// behind ordinary writes would delay its tenure reports.
fn is_vital(command: &Command) -> bool {
    matches!(
        command,
        Command::Contend { .. }
            | Command::Withdraw { .. }
            | Command::Report { .. }
            | Command::ReportFaulty { .. }
            | Command::WithdrawReport { .. }
            | Command::CloseSession { .. }
            | Command::Tree(quorate_coord::tree::TreeCommand::Resume { .. })
            | Command::Shards(ShardCommand::Report { .. })
            | Command::ReportStep { .. }
            | Command::Operations(
                OperationCommand::Offer { .. } | OperationCommand::EndStep { .. }
            )
            | Command::Names(NameCommand::Adopt { .. })
            | Command::Overload(_)
    )
}

/// How long a request may wait: at most half of its deadline, so that it can still finish.
#[must_use]
pub fn wait_limit(timeout: Option<Duration>) -> Duration {
    timeout.map_or(WAIT_MAX, |timeout| WAIT_MAX.min(timeout / 2))
}

/// The first and the last long wait of a class's latest overload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Strain(Option<(Time, Time)>);

impl Strain {
    /// A request was admitted after this long, or with `None` was refused.
    pub fn note(&mut self, now: Time, waited: Option<Duration>) {
        if waited.is_none_or(|waited| waited >= WAIT_LONG) {
            let began = self.spell(now).map_or(now, |(began, _)| began);
            self.0 = Some((began, now));
        }
    }

    fn spell(&self, now: Time) -> Option<(Time, Time)> {
        self.0.filter(|(_, last)| now.since(*last) < CALM_TIME)
    }

    /// Whether the class is overloaded. That begins after a second, and ends much more slowly.
    #[must_use]
    pub fn is_overloaded(&self, now: Time) -> bool {
        (self.spell(now)).is_some_and(|(began, last)| last.since(began) >= BURST_MAX)
    }
}

/// One user's token bucket, which holds the requests of one second.
#[derive(Clone, Copy, Debug, Default)]
pub struct RateBucket {
    /// When the bucket is full again.
    full_at: Time,
}

impl RateBucket {
    /// Takes one request.
    ///
    /// # Errors
    /// The time until there is room for one.
    pub fn take(&mut self, now: Time, per_second: u32) -> Result<(), Duration> {
        let second = Duration::from_secs(1);
        let full_at = self.full_at.max(now) + second / per_second.max(1);
        if full_at > now + second {
            return Err(full_at.since(now + second));
        }
        self.full_at = full_at;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bulk_window_fills_a_wide_link_and_not_a_narrow_one() {
        let round_trip = Duration::from_millis(64);
        for (bytes_per_ms, expected) in [(4_000, 0..=1 << 20), (1 << 20, 16 << 20..=16 << 20)] {
            let mut queue = FairQueue::new(WINDOW_BYTES);
            let user = quorate_types::Principal::new("a").unwrap();
            queue.push(
                Flow {
                    user,
                    source: Source::Server,
                },
                Cost::READ,
                (),
            );
            for _ in 0..1_000 {
                let time = round_trip + Duration::from_millis(queue.capacity / bytes_per_ms);
                queue.capacity = next_bulk_window(&queue, 200_000, time, round_trip);
            }
            assert!(expected.contains(&queue.capacity), "{}", queue.capacity);
        }
    }

    fn at(ms: u64) -> Time {
        Time::ZERO + Duration::from_millis(ms)
    }

    #[test]
    fn a_burst_is_no_overload_and_a_lull_does_not_end_one() {
        let mut strain = Strain::default();
        strain.note(at(0), None);
        strain.note(at(900), Some(WAIT_LONG));
        strain.note(at(2_000), Some(WAIT_LONG / 2));
        assert!(!strain.is_overloaded(at(2_000)));
        strain.note(at(6_000), None);
        assert!(!strain.is_overloaded(at(6_000)), "this is another burst");
        strain.note(at(7_000), None);
        assert!(strain.is_overloaded(at(11_999)) && !strain.is_overloaded(at(12_000)));
    }

    #[test]
    fn slow_writes_shrink_the_window_unless_distance_explains_them() {
        let settled = |window, times_ms: [u64; 2]| {
            let [time, round_trip] = times_ms.map(Duration::from_millis);
            (0..100_000).fold(window, |window, _| {
                next_write_window(window, time, round_trip)
            })
        };
        assert_eq!(settled(512 << 10, [100, 0]), 128 << 10);
        assert_eq!(settled(128 << 10, [10, 0]), 512 << 10);
        assert_eq!(settled(512 << 10, [100, 40]), 10 << 20);
    }

    #[test]
    fn a_user_gets_its_rate_and_one_second_in_advance() {
        let mut bucket = RateBucket::default();
        let taken = (0..10_000).filter(|ms| bucket.take(at(*ms), 50).is_ok());
        assert_eq!(taken.count(), 549);
        assert_eq!(bucket.take(at(9_999), 50), Err(Duration::from_millis(1)));
    }
}
