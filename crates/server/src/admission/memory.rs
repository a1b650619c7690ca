//! Gathers the readings for the [`Ledger`], which decides what fits.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::Instant;

use quorate_replica::admission::{Budget, Held, Ledger, Use};

use super::Counted;
use super::cgroup::{UNLIMITED, cgroup_limit};
use super::fullness::PeerFullness;
use super::lag::Lag;

/// What the deletion of a leased key adds to the history and to the versions in use.
pub(crate) const EXPIRY_BYTES: u64 = 384;
/// What a connection takes once it is in use.
const BUFFER_BYTES: usize = 60 << 10;

static HOST_BYTES: LazyLock<u64> = LazyLock::new(|| {
    let host = rustix::system::sysinfo();
    host.totalram.saturating_mul(host.mem_unit.into())
});

/// The fields of the [`Ledger`], shared between threads.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    limit: AtomicU64,
    resident: AtomicU64,
    baseline: AtomicU64,
    held: Totals,
    lease_reserve: AtomicU64,
    election_reserve: AtomicU64,
    stored_specs: AtomicU64,
    peers: PeerFullness,
    /// Apply lag, which is reported to peers in the same byte as memory use.
    pub(crate) lag: Lag,
}

/// The fields of [`Held`].
#[derive(Debug, Default)]
struct Totals {
    unsent: Arc<AtomicUsize>,
    reservations: Arc<AtomicUsize>,
    renewals: Arc<AtomicUsize>,
    new_connections: Arc<AtomicUsize>,
    budgets: [AtomicUsize; Budget::COUNT],
}

impl Memory {
    pub(crate) fn with_limit(limit: Option<u64>) -> Self {
        Self {
            limit: AtomicU64::new(limit.unwrap_or(UNLIMITED)),
            ..Self::default()
        }
    }

    /// The current readings. This takes no lock, since every write needs them.
    pub(crate) fn ledger(&self) -> Ledger {
        let load = |total: &AtomicUsize| total.load(Relaxed) as u64;
        Ledger {
            limit: Some(self.limit.load(Relaxed)).filter(|limit| *limit < UNLIMITED),
            host: *HOST_BYTES,
            resident: self.resident.load(Relaxed),
            baseline: self.baseline.load(Relaxed),
            held: Held {
                unsent: load(&self.held.unsent),
                reservations: load(&self.held.reservations),
                renewals: load(&self.held.renewals),
                new_connections: load(&self.held.new_connections),
                budgets: self.held.budgets.each_ref().map(load),
            },
            reserve: self.lease_reserve.load(Relaxed) + self.election_reserve.load(Relaxed),
            stored_specs: self.stored_specs.load(Relaxed),
            peer: self.peers.highest(Instant::now),
        }
    }

    /// Whether a use fits. To refuse a call, use [`Admission::check`](super::Admission::check).
    pub(crate) fn allows(&self, wanted: Use) -> bool {
        wanted.is_exempt() || self.ledger().allows(wanted)
    }

    /// Sets a use's memory aside, if it needs that. The error is the use that does not fit.
    pub(crate) fn reserve(&self, wanted: Use) -> Result<Option<Counted>, Use> {
        let Some(bytes) = wanted.reserved_bytes() else {
            return self.allows(wanted).then_some(None).ok_or(wanted);
        };
        let (mut ledger, is_renewal) = (self.ledger(), matches!(wanted, Use::Renewal));
        let total = Arc::clone(if is_renewal {
            &self.held.renewals
        } else {
            &self.held.reservations
        });
        // Deciding and counting are one step, so that two threads cannot both take the last bytes.
        let taken = total.try_update(Relaxed, Relaxed, |others| {
            if is_renewal {
                ledger.held.renewals = others as u64;
            } else {
                ledger.held.reservations = others as u64;
            }
            ledger.allows(wanted).then_some(others + bytes)
        });
        taken
            .map(|_| Some(Counted { total, bytes }))
            .map_err(|_| wanted)
    }

    /// Counts an answer as unread by its client.
    pub(crate) fn count_unsent(&self, bytes: usize) -> Counted {
        Counted::add(&self.held.unsent, bytes)
    }

    /// Counts a connection that has yet to allocate its buffers. Thousands of silent ones can begin
    /// at once, faster than any could be closed.
    pub(crate) fn count_new_connection(&self) -> Counted {
        Counted::add(&self.held.new_connections, BUFFER_BYTES)
    }

    /// What all connections hold of a budget.
    pub(super) fn total_of(&self, budget: Budget) -> &AtomicUsize {
        &self.held.budgets[budget as usize]
    }

    pub(crate) fn set_limit(&self, limit: Option<u64>) {
        self.limit.store(limit.unwrap_or(UNLIMITED), Relaxed);
        quorate_wire::set_memory_limit(limit.unwrap_or(*HOST_BYTES) as usize);
    }

    /// Takes a reading of the process's size.
    pub(super) fn note(&self, resident: u64) {
        let unsent = self.held.unsent.load(Relaxed) as u64;
        self.resident.store(resident, Relaxed);
        (self.baseline).store(resident.saturating_sub(unsent), Relaxed);
    }

    pub(crate) fn note_leased_keys(&self, count: usize) {
        (self.lease_reserve).store(count as u64 * EXPIRY_BYTES, Relaxed);
    }

    /// An election writes its group's key twice: when the holder prepares, and when it leads.
    pub(crate) fn note_group_keys(&self, bytes_max: u64) {
        self.election_reserve.store(2 * bytes_max, Relaxed);
    }

    pub(crate) fn note_stored_specs(&self, bytes: u64) {
        self.stored_specs.store(bytes, Relaxed);
    }

    /// The byte that tells a peer how full memory is.
    pub(crate) fn report(&self) -> u8 {
        let now = Instant::now();
        self.peers.encode(self.ledger().write_pressure(), now) | self.lag.encode(now)
    }

    /// Takes a peer's [`report`](Self::report).
    pub(crate) fn note_report(&self, byte: u8) {
        self.peers.note(byte, Instant::now());
        self.lag.note_report(byte, Instant::now());
    }
}

/// Reads a snapshot beside the old state, and fails once there is no memory for that.
pub(crate) struct WithinMemory<'a> {
    reader: &'a mut dyn Read,
    memory: Memory,
    unchecked_bytes: usize,
    pub(crate) is_refused: bool,
}

impl<'a> WithinMemory<'a> {
    const CHECK_BYTES: usize = 256 << 10;

    pub(crate) fn new(reader: &'a mut dyn Read) -> Self {
        Self {
            reader,
            memory: Memory::with_limit(cgroup_limit()),
            unchecked_bytes: 0,
            is_refused: false,
        }
    }

    fn note(&mut self, resident: u64) {
        self.memory.note(resident);
        (self.unchecked_bytes, self.is_refused) = (0, !self.memory.allows(Use::Recovery));
    }
}

impl Read for WithinMemory<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unchecked_bytes >= Self::CHECK_BYTES {
            self.note(crate::metrics::resident_bytes().unwrap_or(0));
        }
        if self.is_refused {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        (self.reader.read(buffer)).inspect(|read| self.unchecked_bytes += read)
    }
}

#[cfg(test)]
mod tests {
    use quorate_replica::admission::{Class, Cost, Growth, Pressure, WriteCost};

    use super::*;

    fn refuses(memory: &Memory, growth: Growth, is_large: bool, bytes: u64) -> bool {
        let (class, units) = (Class::VitalWrites, u64::from(is_large) << 20);
        !memory.allows(Use::Write(WriteCost {
            class,
            cost: Cost { units, bytes },
            growth,
        }))
    }

    #[test]
    fn writes_leave_room_for_the_end_of_all_leases() {
        let memory = Memory::with_limit(Some(512 << 20));
        memory.note(250 << 20);
        memory.note_leased_keys(500_000);
        let ledger = memory.ledger();
        assert_eq!(
            (ledger.pressure(), ledger.write_pressure()),
            (Pressure::None, Pressure::Critical)
        );
        assert!(ledger.shortage().unwrap().contains("183 reserved"));
    }

    #[test]
    fn a_snapshot_beside_the_old_state_leaves_room_for_the_entries_after_it() {
        let is_read_at = |percent| {
            let mut bytes = [0].as_slice();
            let mut reader = WithinMemory::new(&mut bytes);
            reader.memory = Memory::with_limit(Some(100));
            reader.note(percent);
            reader.read(&mut [0]).is_ok()
        };
        assert_eq!([71, 72].map(is_read_at), [true, false]);
    }

    #[test]
    fn specs_that_fill_a_snapshot_stop_writes_without_a_memory_limit() {
        let memory = Memory::with_limit(None);
        memory.note_stored_specs(3_700 << 20);
        let refused = [Growth::Data, Growth::Contenders, Growth::Reports];
        let refused = refused.map(|growth| refuses(&memory, growth, false, 0));
        assert_eq!(refused, [true, true, false]);
        let why = memory.ledger().shortage().unwrap();
        assert!(why.contains("3700 of 4096 MiB"));
    }

    #[test]
    fn contenders_leave_room_for_elections_whose_reports_still_pass() {
        let memory = Memory::with_limit(Some(1 << 30));
        let refused = || {
            [
                Growth::Data,
                Growth::Contenders,
                Growth::Reports,
                Growth::None,
            ]
            .map(|growth| refuses(&memory, growth, false, 0))
        };
        memory.note(500 << 20);
        memory.note_group_keys(200 << 20);
        assert_eq!(refused(), [true, false, false, false]);
        assert!(refuses(&memory, Growth::Contenders, true, 0));
        assert!(!refuses(&memory, Growth::Reports, true, 100 << 20));
        assert!(refuses(&memory, Growth::Reports, true, 140 << 20));
        memory.note_group_keys(220 << 20);
        assert_eq!(refused(), [true, true, false, false]);
        memory.note(930 << 20);
        assert_eq!(refused(), [true, true, true, false]);
    }
}
