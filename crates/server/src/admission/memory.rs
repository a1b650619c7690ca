//! Tracks memory use against the limit, and decides which requests to refuse.

use std::io::{self, Read};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::time::Instant;

use quorate_replica::admission::Growth;

use super::UNSENT_BYTES_MAX;
use super::cgroup::{UNLIMITED, cgroup_limit};
use super::eviction::ConnectionBudget;
use super::fullness::PeerFullness;
use super::lag::Lag;
use super::pressure::Pressure;

/// Connections may hold this many times the memory that is free below [`CEILING_PERCENT`]. A fixed
/// threshold would close them all, because freed memory stays resident for a while.
const HELD_PER_FREE_BYTE: u64 = 16;
const CEILING_PERCENT: u64 = 95;
/// What the deletion of a leased key adds to the history and to the versions in use.
pub(crate) const EXPIRY_BYTES: u64 = 384;
/// Specs and configurations in a snapshot count against this as memory does against its limit.
/// That leaves half of the largest snapshot to the keys.
const STORED_SPECS_BYTES_MAX: u64 = 4 << 30;
/// A vital command stays in the log, and the state may keep its content twice.
const VITAL_COPIES: u64 = 3;

static HOST_BYTES: LazyLock<u64> = LazyLock::new(|| {
    let host = rustix::system::sysinfo();
    host.totalram.saturating_mul(host.mem_unit.into())
});

#[derive(Debug)]
pub(crate) struct Memory {
    limit: AtomicU64,
    /// The last reading, less the answers that were unsent then.
    used: AtomicU64,
    /// The bytes of answers that clients have yet to read. They pile up between two readings.
    pub(super) unsent: Arc<AtomicUsize>,
    /// The last reading. Memory that an answer has freed stays with the process at first.
    resident: AtomicU64,
    /// What the end of all leases would add. That cannot be refused, so writes leave room for it.
    for_leases: AtomicU64,
    /// The same for an election in every group.
    for_elections: AtomicU64,
    stored_specs: AtomicU64,
    peers: PeerFullness,
    /// Apply lag, which is reported to peers in the same byte as memory use.
    pub(super) lag: Lag,
}

impl Memory {
    pub(crate) fn with_limit(limit: Option<u64>) -> Self {
        Self {
            limit: AtomicU64::new(limit.unwrap_or(UNLIMITED)),
            used: AtomicU64::new(0),
            unsent: Arc::default(),
            resident: AtomicU64::new(0),
            for_leases: AtomicU64::new(0),
            for_elections: AtomicU64::new(0),
            stored_specs: AtomicU64::new(0),
            peers: PeerFullness::default(),
            lag: Lag::default(),
        }
    }

    pub(super) fn limit(&self) -> Option<u64> {
        Some(self.limit.load(Ordering::Relaxed)).filter(|it| *it < UNLIMITED)
    }

    /// The limit, or else the host's memory.
    fn available(&self) -> u64 {
        self.limit().unwrap_or_else(|| *HOST_BYTES)
    }

    pub(super) fn set_limit(&self, limit: Option<u64>) {
        (self.limit).store(limit.unwrap_or(UNLIMITED), Ordering::Relaxed);
        quorate_wire::set_memory_limit(self.available() as usize);
    }

    pub(super) fn note(&self, resident: u64) {
        self.resident.store(resident, Ordering::Relaxed);
        (self.used).store(
            resident.saturating_sub(self.unsent() as u64),
            Ordering::Relaxed,
        );
    }

    pub(super) fn unsent(&self) -> usize {
        self.unsent.load(Ordering::Relaxed)
    }

    fn in_use(&self) -> u64 {
        let estimate = self.used.load(Ordering::Relaxed) + self.unsent() as u64;
        estimate.max(self.resident.load(Ordering::Relaxed))
    }

    pub(super) fn note_leased_keys(&self, count: usize) {
        (self.for_leases).store(count as u64 * EXPIRY_BYTES, Ordering::Relaxed);
    }

    /// An election writes its group's key twice: when the holder prepares, and when it leads.
    pub(super) fn note_group_keys(&self, bytes_max: u64) {
        (self.for_elections).store(2 * bytes_max, Ordering::Relaxed);
    }

    fn reserved(&self) -> u64 {
        self.for_leases.load(Ordering::Relaxed) + self.for_elections.load(Ordering::Relaxed)
    }

    pub(super) fn note_stored_specs(&self, bytes: u64) {
        self.stored_specs.store(bytes, Ordering::Relaxed);
    }

    fn stored_percent(&self) -> u64 {
        self.stored_specs.load(Ordering::Relaxed) * 100 / STORED_SPECS_BYTES_MAX
    }

    /// How full this server would be with more data.
    fn write_percent(&self, more: u64) -> u64 {
        (self.percent(self.in_use() + self.reserved() + more)).max(self.stored_percent())
    }

    fn percent(&self, bytes: u64) -> u64 {
        (self.limit()).map_or(0, |limit| bytes * 100 / limit.max(1))
    }

    pub(super) fn pressure(&self) -> Pressure {
        Pressure::at_percent(self.percent(self.in_use()))
    }

    /// This server's memory pressure, counting what is reserved for elections and lease expiry.
    fn own_write_pressure(&self) -> Pressure {
        Pressure::at_percent(self.write_percent(0))
    }

    /// The pressure on writes, which every server has to store.
    fn write_pressure(&self) -> Pressure {
        let by_peers = match self.peers.highest(Instant::now()) {
            Pressure::Full => Pressure::Critical,
            Pressure::Tight => Pressure::Short,
            _ => Pressure::None,
        };
        self.own_write_pressure().max(by_peers)
    }

    /// Whether a command has to be refused for what it adds. Large ones are refused first, so that
    /// a flood of them leaves room for small ones.
    pub(super) fn lacks_room(&self, growth: Growth, is_large: bool, own_bytes: u64) -> bool {
        let more = VITAL_COPIES * own_bytes;
        let percent = match growth {
            Growth::Data if is_large => return self.write_pressure() >= Pressure::Short,
            Growth::Data => return self.write_pressure() >= Pressure::Critical,
            Growth::Contenders => self.write_percent(more),
            // The reserve is for the elections that they finish.
            Growth::Reports => self.percent(self.in_use() + more),
            Growth::None => return false,
        };
        let threshold = match self.peers.highest(Instant::now()) {
            // One full peer alone must not leave the groups without leaders.
            Pressure::Full => Pressure::Critical,
            _ if is_large => Pressure::Exhausted,
            _ => Pressure::Full,
        };
        percent >= threshold.percent()
    }

    /// `None` while there is no reason to close a connection.
    pub(super) fn connection_budget(&self) -> Option<ConnectionBudget> {
        let (limit, resident) = (self.available(), self.resident.load(Ordering::Relaxed));
        let pressure = self.own_write_pressure();
        let (excess_bytes, plain_excess_bytes) = match pressure {
            // Leftover buffers must not keep writes refused.
            level if level >= Pressure::Critical => (limit / 8, limit / 64),
            level if level >= Pressure::Short => (limit / 8, limit / 8),
            _ if resident < limit / 4 => return None,
            // A buffer that grows is held twice for a moment.
            _ => (limit / 4, limit / 4),
        };
        let free = (limit / 100 * CEILING_PERCENT).saturating_sub(resident);
        Some(ConnectionBudget {
            excess_bytes: excess_bytes as usize,
            plain_excess_bytes: plain_excess_bytes as usize,
            // Below the backlog at which other clients' answers are refused.
            stale_bytes: match pressure >= Pressure::Short {
                true => UNSENT_BYTES_MAX / 2,
                false => usize::MAX,
            },
            total_bytes: (free * HELD_PER_FREE_BYTE).max(limit / 32) as usize,
        })
    }

    /// Whether half of the memory is in use or reserved. That is well before anything is refused.
    pub(super) fn is_half_full(&self) -> bool {
        self.room_before(Pressure::Half) as u64 <= self.reserved()
    }

    pub(crate) fn is_tight(&self) -> bool {
        self.pressure() >= Pressure::Tight
    }

    pub(super) fn is_peer_full(&self) -> bool {
        self.peers.highest(Instant::now()) == Pressure::Full
    }

    /// Whether the limit is so far away that no flood reaches it within seconds.
    pub(super) fn is_ample(&self) -> bool {
        (self.limit()).is_none_or(|limit| limit > self.in_use() + (4 << 30))
    }

    /// Whether this many more bytes would bring the server close to being killed.
    pub(super) fn is_at_limit_with(&self, bytes: u64) -> bool {
        self.percent(self.in_use() + bytes) >= Pressure::AtLimit.percent()
    }

    /// The byte that tells a peer how full memory is.
    pub(crate) fn report(&self) -> u8 {
        let now = Instant::now();
        (self.peers).encode(self.own_write_pressure(), now) | self.lag.encode(now)
    }

    /// Takes a peer's [`report`](Self::report).
    pub(crate) fn note_report(&self, byte: u8) {
        self.peers.note(byte, Instant::now());
        self.lag.note_report(byte, Instant::now());
    }

    /// The memory for vital streams. It stays whole until the last, since leases depend on them.
    pub(super) fn stream_budget(&self) -> usize {
        self.available() as usize / 4
    }

    /// The bytes left below a level of pressure. Without a limit, the host's memory counts.
    pub(super) fn room_before(&self, pressure: Pressure) -> usize {
        let room = (self.available() / 100 * pressure.percent()).saturating_sub(self.in_use());
        usize::try_from(room).unwrap_or(usize::MAX)
    }

    /// The bytes that the fullest other server is sure to have left, if it has the same limit.
    pub(super) fn peer_room(&self) -> usize {
        let percent = self.peers.free_percent(Instant::now());
        (self.available() / 100 * percent) as usize
    }

    /// The memory for the vital requests under way, and as much for the others.
    pub(super) fn request_budget(&self) -> usize {
        let limit = self.available() as usize;
        (self.room_before(Pressure::Critical) / 2).clamp(limit / 32, limit / 4)
    }

    /// Describes a shortage for people.
    pub(crate) fn shortage(&self) -> Option<String> {
        let own = self.own_write_pressure();
        if self.write_pressure() > own {
            return Some("another server's or a witness's memory is short".into());
        }
        if self.stored_percent() >= Pressure::Short.percent() {
            return Some(format!(
                "the groups' specs and configurations take {} of {} MiB in a snapshot",
                self.stored_specs.load(Ordering::Relaxed) >> 20,
                STORED_SPECS_BYTES_MAX >> 20
            ));
        }
        let limit = self.limit().filter(|_| own >= Pressure::Short)?;
        let reserved = match self.reserved() >> 20 {
            0 => String::new(),
            mib => format!(", and {mib} reserved for elections and the end of leases"),
        };
        let used = self.in_use();
        Some(format!(
            "memory is short, with {} of {} MiB in use{reserved}",
            used >> 20,
            limit >> 20
        ))
    }
}

/// Reads a snapshot beside the old state, and fails once memory is tight. The rest is needed for
/// the entries after the snapshot, which arrive before the old state is freed.
pub(crate) struct WithinMemory<'a> {
    reader: &'a mut dyn Read,
    memory: Memory,
    unchecked_bytes: usize,
}

impl<'a> WithinMemory<'a> {
    const CHECK_BYTES: usize = 256 << 10;

    pub(crate) fn new(reader: &'a mut dyn Read) -> Self {
        Self {
            reader,
            memory: Memory::with_limit(cgroup_limit()),
            unchecked_bytes: 0,
        }
    }

    pub(crate) fn is_tight(&self) -> bool {
        self.memory.is_tight()
    }
}

impl Read for WithinMemory<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.unchecked_bytes >= Self::CHECK_BYTES {
            self.unchecked_bytes = 0;
            self.memory
                .note(crate::metrics::resident_bytes().unwrap_or(0));
        }
        if self.is_tight() {
            return Err(io::ErrorKind::OutOfMemory.into());
        }
        (self.reader.read(buffer)).inspect(|read| self.unchecked_bytes += read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_leave_room_for_the_end_of_all_leases() {
        let memory = Memory::with_limit(Some(512 << 20));
        memory.note(250 << 20);
        memory.note_leased_keys(500_000);
        assert_eq!(
            (memory.pressure(), memory.write_pressure()),
            (Pressure::None, Pressure::Critical)
        );
        assert!(memory.shortage().unwrap().contains("183 reserved"));
    }

    #[test]
    fn a_snapshot_beside_the_old_state_leaves_room_for_the_entries_after_it() {
        let is_read_at = |percent| {
            let (mut bytes, memory) = ([0].as_slice(), Memory::with_limit(Some(100)));
            memory.note(percent);
            let mut reader = WithinMemory {
                reader: &mut bytes,
                memory,
                unchecked_bytes: 0,
            };
            reader.read(&mut [0]).is_ok()
        };
        assert_eq!([71, 72].map(is_read_at), [true, false]);
    }

    #[test]
    fn specs_that_fill_a_snapshot_stop_writes_without_a_memory_limit() {
        let memory = Memory::with_limit(None);
        memory.note_stored_specs(3_700 << 20);
        let refused = [Growth::Data, Growth::Contenders, Growth::Reports];
        let refused = refused.map(|it| memory.lacks_room(it, false, 0));
        assert_eq!(refused, [true, true, false]);
        assert!(memory.shortage().unwrap().contains("3700 of 4096 MiB"));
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
            .map(|it| memory.lacks_room(it, false, 0))
        };
        memory.note(500 << 20);
        memory.note_group_keys(200 << 20);
        assert_eq!(refused(), [true, false, false, false]);
        assert!(memory.lacks_room(Growth::Contenders, true, 0));
        assert!(!memory.lacks_room(Growth::Reports, true, 100 << 20));
        assert!(memory.lacks_room(Growth::Reports, true, 140 << 20));
        memory.note_group_keys(220 << 20);
        assert_eq!(refused(), [true, true, false, false]);
        memory.note(930 << 20);
        assert_eq!(refused(), [true, true, true, false]);
    }
}
