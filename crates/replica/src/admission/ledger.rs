//! Decides what fits in a server's memory (docs/reference/overload.md).
//!
//! The server fills a [`Ledger`] with its readings, and asks [`Ledger::allows`] about a [`Use`].
//! A new rule is a variant of `Use` and its row there.

use super::Pressure::{AtLimit, Critical, Exhausted, Full, Half, Short, Tight};
use super::uses::RENEWAL_BYTES;
use super::{
    BULK_ANSWER_BYTES, BULK_BYTES, Budget, COUNTED_BYTES, Class, Growth, Pressure, Share, Use,
    WriteCost,
};

/// How many times its size a native request can take once it is decoded: a label of a few bytes
/// becomes two strings in a map.
pub const DECODED_COPIES: usize = 12;
/// A vital command stays in the log, and the state may keep its content twice.
const VITAL_COPIES: u64 = 3;
/// Clients have a backlog once they have this much left to read.
const BACKLOG_BYTES: u64 = 16 << 20;
/// The streams of a connection with this much left to send are the first to be ended. HTTP/2
/// buffers less for a single stream.
const HEAVY_UNSENT_BYTES: usize = 512 << 10;
/// A stream with a piece of this size holds a copy of a large value, and is ended as early.
const LARGE_PIECE_BYTES: usize = 128 << 10;
/// While memory is short, a stream gets no more watches than this. Writers need that memory.
const MANY_WATCHES: usize = 10_000;
/// Specs and configurations in a snapshot count against this as memory does against its limit.
/// That leaves half of the largest snapshot to the keys.
const STORED_SPECS_BYTES_MAX: u64 = 4 << 30;
/// Memory for the waiting requests of one class.
const WAITING_BYTES_MAX: u64 = 256 << 20;
/// Connections may hold this many times the memory that is free below [`CEILING_PERCENT`]. A fixed
/// threshold would close them all, because freed memory stays resident for a while.
const HELD_PER_FREE_BYTE: u64 = 16;
const CEILING_PERCENT: u64 = 95;

/// All that one server knows about memory at one moment. Numbers are bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Ledger {
    /// Without a limit, this server's memory is under no pressure.
    pub limit: Option<u64>,
    /// The host's memory, which sizes the budgets if there is no limit.
    pub host: u64,
    /// The last reading of the process's size.
    pub resident: u64,
    /// That reading, less the answers that were unsent then.
    pub baseline: u64,
    /// What calls and connections hold now.
    pub held: Held,
    /// What the end of all leases and an election in every group would add. Neither can be refused,
    /// so writes leave room for them.
    pub reserve: u64,
    /// The groups' specs and configurations in a snapshot.
    pub stored_specs: u64,
    /// The highest pressure that another server reports.
    pub peer: Pressure,
}

/// The bytes that a server counts itself, since they can pile up between two readings.
#[derive(Clone, Copy, Debug, Default)]
pub struct Held {
    /// Answers that clients have yet to read.
    pub unsent: u64,
    /// Set aside for answers that are being built.
    pub reservations: u64,
    /// Set aside for keep-alives under way.
    pub renewals: u64,
    /// Set aside for connections that have yet to allocate their buffers.
    pub new_connections: u64,
    /// What all connections hold of each [`Budget`].
    pub budgets: [u64; Budget::COUNT],
}

/// Work that adapts to the memory that it may take.
#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// Collecting events for watches.
    Events,
    /// One read.
    Read,
    /// Applying one write, which every server has to do.
    Write,
    /// Queuing the requests of one class.
    Waiting,
}

/// What all connections may hold together (docs/reference/overload.md#connections).
#[derive(Clone, Copy, Debug)]
pub struct ConnectionBudget {
    /// Of buffers that no admitted call or answer explains.
    pub excess_bytes: usize,
    /// The part of that excess which connections without a vital stream may have.
    pub plain_excess_bytes: usize,
    /// Of answers that were left unread for long.
    pub stale_bytes: usize,
    /// Of everything.
    pub total_bytes: usize,
}

impl Ledger {
    /// Whether there is memory for a use.
    #[must_use]
    pub fn allows(&self, wanted: Use) -> bool {
        let is_below = |level| self.pressure() < level;
        if wanted.is_exempt() {
            return true;
        }
        match wanted {
            Use::Connection => is_below(Exhausted) && self.fits(self.held.new_connections, AtLimit),
            Use::VitalConnection => is_below(AtLimit),
            Use::Call(_, share) => share.is_assured() && is_below(Exhausted) || self.is_fair(share),
            Use::Decoding(bytes) => self.fits(bytes as u64 * (1 + DECODED_COPIES as u64), AtLimit),
            Use::Renewal => self.held.renewals + RENEWAL_BYTES as u64 <= self.available() / 16,

            Use::Write(write) => self.allows_write(write),
            Use::Deletions => is_below(Exhausted),

            Use::Answer(bytes @ BULK_ANSWER_BYTES..) => self.has_plenty(bytes),
            Use::Answer(bytes) => self.has_plenty(bytes) || !self.has_backlog(),
            Use::ReservedAnswer(bytes @ BULK_ANSWER_BYTES..) => {
                self.has_plenty(bytes) && self.allows(Use::Reservation(bytes))
            }
            Use::ReservedAnswer(bytes) => self.allows(Use::Answer(bytes)),
            // Together they may not make memory short, or a flood of them would stop writes.
            Use::Reservation(bytes) => {
                let is_alone = self.held.reservations + self.held.unsent < BACKLOG_BYTES;
                is_alone && bytes <= self.room(Work::Read)
                    || self.held.reservations + bytes as u64 <= self.free_below(Short)
            }
            Use::Outgoing(_) | Use::RangePart => {
                self.has_plenty(COUNTED_BYTES) || !self.has_backlog()
            }

            Use::Watch { siblings } if siblings >= MANY_WATCHES => is_below(Short),
            Use::StreamPiece { bytes, unsent }
                if self.has_backlog()
                    && (bytes >= LARGE_PIECE_BYTES || unsent >= HEAVY_UNSENT_BYTES) =>
            {
                is_below(Short)
            }
            Use::Stream | Use::Watch { .. } | Use::Observer { .. } | Use::StreamPiece { .. } => {
                is_below(Exhausted)
            }
            Use::ReadAhead(_, share) => self.is_fair(share),
            // They go well before anything is refused, or once any connection may lack its share.
            Use::SlowStreams => {
                let budgets = [Budget::Pieces, Budget::LargeRevisions, Budget::KeyLists];
                let is_half_free = |budget| 2 * self.held_of(budget) <= self.size_of(budget);
                self.free_below(Half) > self.reserve && budgets.into_iter().all(is_half_free)
            }
            // They go only once they make others wait.
            Use::LaggingStreams => {
                is_below(if self.has_backlog() { Short } else { Tight })
                    && self.held_of(Budget::Pieces) <= self.size_of(Budget::Pieces)
            }

            // Below the last level only a rise ends it, so that a full server can be backed up.
            Use::Backup { began } => self.pressure() <= began.clamp(Critical, Full),
            // The rest is for the entries that arrive before the old state is freed.
            Use::Recovery => is_below(Tight),
        }
    }

    /// Large commands are refused first, so that a flood of them leaves room for small ones.
    fn allows_write(&self, write: WriteCost) -> bool {
        let is_large = write.class == Class::BulkWrites
            || write.class == Class::VitalWrites && write.cost.units >= BULK_BYTES;
        let more = VITAL_COPIES * write.cost.bytes;
        let level_for_nodes = match self.peer {
            // One full peer alone must not leave the groups without leaders.
            Full => Critical,
            _ if is_large => Exhausted,
            _ => Full,
        };
        match write.growth {
            Growth::Data if is_large => self.cluster_pressure() < Short,
            Growth::Data => self.cluster_pressure() < Critical,
            Growth::Contenders => self.write_pressure_with(more) < level_for_nodes,
            // They may use the reserve, which is for the elections that they finish.
            Growth::Reports => self.fits(more, level_for_nodes),
            Growth::None => true,
        }
    }

    /// The most bytes that this work may take.
    #[must_use]
    pub fn room(&self, work: Work) -> usize {
        let (free, bulk) = (self.free_below(Critical), BULK_ANSWER_BYTES as u64);
        let room = match work {
            Work::Events => free,
            Work::Read => free.max(bulk),
            Work::Write => {
                // What the fullest peer is sure to have left, if it has the same limit.
                let next = Pressure::REPORTED.get(self.peer.report() + 1);
                let percent = next.map_or(0, |level| 100 - level.percent());
                free.min(self.available() / 100 * percent).max(bulk)
            }
            Work::Waiting => WAITING_BYTES_MAX.min(self.limit.unwrap_or(u64::MAX) / 16),
        };
        usize::try_from(room).unwrap_or(usize::MAX)
    }

    /// `None` while there is no reason to close a connection.
    #[must_use]
    pub fn connection_budget(&self) -> Option<ConnectionBudget> {
        let (limit, pressure) = (self.available(), self.write_pressure());
        let (excess_bytes, plain_excess_bytes) = match pressure {
            // Leftover buffers must not keep writes refused.
            level if level >= Critical => (limit / 8, limit / 64),
            level if level >= Short => (limit / 8, limit / 8),
            _ if self.resident < limit / 4 => return None,
            // A buffer that grows is held twice for a moment.
            _ => (limit / 4, limit / 4),
        };
        let free = (limit / 100 * CEILING_PERCENT).saturating_sub(self.resident);
        Some(ConnectionBudget {
            excess_bytes: excess_bytes as usize,
            plain_excess_bytes: plain_excess_bytes as usize,
            // Below the backlog at which other clients' answers are refused.
            stale_bytes: if pressure >= Short {
                BACKLOG_BYTES as usize / 2
            } else {
                usize::MAX
            },
            total_bytes: (free * HELD_PER_FREE_BYTE).max(limit / 32) as usize,
        })
    }

    /// Tells people why writes are refused.
    #[must_use]
    pub fn shortage(&self) -> Option<String> {
        let own = self.write_pressure();
        if self.cluster_pressure() > own {
            return Some("another server's or a witness's memory is short".into());
        }
        if self.specs_pressure() >= Short {
            return Some(format!(
                "the groups' specs and configurations take {} of {} MiB in a snapshot",
                self.stored_specs >> 20,
                STORED_SPECS_BYTES_MAX >> 20
            ));
        }
        let limit = self.limit.filter(|_| own >= Short)?;
        let reserve = match self.reserve >> 20 {
            0 => String::new(),
            mib => format!(", and {mib} reserved for elections and the end of leases"),
        };
        Some(format!(
            "memory is short, with {} of {} MiB in use{reserve}",
            self.in_use() >> 20,
            limit >> 20
        ))
    }

    /// The estimate of the process's size. Memory that an answer has freed stays resident at first.
    #[must_use]
    pub fn in_use(&self) -> u64 {
        self.resident.max(self.baseline + self.held.unsent)
    }

    /// How full this server is.
    #[must_use]
    pub fn pressure(&self) -> Pressure {
        self.pressure_with(0)
    }

    /// How full it is for writes, with the reserve and the snapshot's size. It reports this to its
    /// peers.
    #[must_use]
    pub fn write_pressure(&self) -> Pressure {
        self.write_pressure_with(0)
    }

    fn pressure_with(&self, more: u64) -> Pressure {
        let percent = |limit: u64| (self.in_use() + more) * 100 / limit.max(1);
        Pressure::at_percent(self.limit.map_or(0, percent))
    }

    fn write_pressure_with(&self, more: u64) -> Pressure {
        (self.pressure_with(self.reserve + more)).max(self.specs_pressure())
    }

    fn specs_pressure(&self) -> Pressure {
        Pressure::at_percent(self.stored_specs * 100 / STORED_SPECS_BYTES_MAX)
    }

    /// The pressure on new data, which every server has to store.
    fn cluster_pressure(&self) -> Pressure {
        let by_peers = match self.peer {
            Full => Critical,
            Tight => Short,
            _ => Pressure::None,
        };
        self.write_pressure().max(by_peers)
    }

    fn fits(&self, more: u64, level: Pressure) -> bool {
        self.pressure_with(more) < level
    }

    fn available(&self) -> u64 {
        self.limit.unwrap_or(self.host)
    }

    fn free_below(&self, level: Pressure) -> u64 {
        (self.available() / 100 * level.percent()).saturating_sub(self.in_use())
    }

    /// Whether memory is not short, and these bytes would not stop writes.
    fn has_plenty(&self, bytes: usize) -> bool {
        self.pressure() < Short && bytes as u64 <= self.free_below(Critical)
    }

    fn has_backlog(&self) -> bool {
        self.held.unsent >= BACKLOG_BYTES
    }

    /// A connection may hold as much of a budget as all leave free (Choudhury and Hahne's dynamic
    /// threshold). So one gets half, many get equal parts, and a smaller caller always finds room.
    fn is_fair(&self, share: Share) -> bool {
        share.held as u64 + self.held_of(share.budget) <= self.size_of(share.budget)
    }

    fn held_of(&self, budget: Budget) -> u64 {
        self.held.budgets[budget as usize]
    }

    fn size_of(&self, budget: Budget) -> u64 {
        let limit = self.available();
        match budget {
            Budget::VitalStreams if self.pressure() >= AtLimit => 0,
            // It stays whole until then, since leases depend on these streams.
            Budget::VitalStreams => limit / 4,
            _ => (self.free_below(Critical) / 2).clamp(limit / 32, limit / 4),
        }
    }
}

#[cfg(test)]
mod tests;
