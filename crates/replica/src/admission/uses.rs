//! What memory can be asked for. [`Ledger::allows`](super::Ledger::allows) has the rule for each
//! use.

use super::{Class, Growth, Pressure, WriteCost};

/// An answer of this size is bulk. It stays in memory until its client has read it.
pub const BULK_ANSWER_BYTES: usize = 1 << 20;
/// A smaller answer takes less memory than its call. It is counted only on a stream, where many can
/// pile up.
pub const COUNTED_BYTES: usize = 4 << 10;
/// A request below this size counts as part of its call.
pub const SMALL_REQUEST_BYTES: usize = 2 << 10;
/// What a keep-alive takes until it is answered.
pub(super) const RENEWAL_BYTES: usize = 1 << 10;
/// A connection may hold this much of a budget, even if that has shrunk below what others hold.
const ASSURED_BYTES: usize = 32 << 10;
/// The same for open streams, of which an ordinary client has several.
const ASSURED_STREAM_BYTES: usize = 128 << 10;
/// While memory is exhausted, [`ASSURED_BYTES`] applies only to calls up to this size.
const SMALL_CALL_BYTES: usize = 12 << 10;
/// Small pieces of streams are never refused while their connection has less than this to send.
const ASSURED_UNSENT_BYTES: usize = 32 << 10;
/// An observer with this many candidates and changes takes no more memory than a new one.
const FEW_OBSERVED: usize = 8;

/// The kinds of calls that cannot take each other's memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Budget {
    /// Open streams of sessions and keep-alives, which a client can leak.
    VitalStreams,
    /// Requests of nodes and agents, and probes.
    VitalRequests,
    /// Open watches and other streams of answers. They all grow at once when events arrive, so
    /// their number must be bounded before memory is short.
    Streams,
    /// Small pieces that streams have read ahead.
    Pieces,
    /// The events of large revisions, which are read whole.
    LargeRevisions,
    /// The keys that large streamed ranges have yet to send.
    KeyLists,
    /// Calls that wait for a lock, and may do so for hours.
    Waiters,
    /// Calls that may release a lock.
    Releases,
    /// All other calls.
    Other,
}

impl Budget {
    /// How many budgets there are.
    pub const COUNT: usize = Self::Other as usize + 1;

    /// The class that is overloaded if this budget refuses a call of this size.
    #[must_use]
    pub fn class(self, call_bytes: usize) -> Class {
        match self {
            Self::VitalStreams | Self::VitalRequests => Class::VitalWrites,
            Self::Streams | Self::Pieces | Self::LargeRevisions | Self::KeyLists => Class::CatchUps,
            Self::Other if call_bytes > ASSURED_BYTES => Class::BulkWrites,
            Self::Waiters | Self::Releases | Self::Other => Class::Writes,
        }
    }
}

/// One connection's part of a budget.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    /// The budget.
    pub budget: Budget,
    /// The bytes that the connection holds of it.
    pub held: usize,
}

impl Share {
    pub(super) fn is_assured(self) -> bool {
        match self.budget {
            Budget::Streams => self.held <= ASSURED_STREAM_BYTES,
            _ => self.held <= ASSURED_BYTES,
        }
    }
}

/// What a server wants memory for. An unnamed number is a size in bytes.
#[derive(Clone, Copy, Debug)]
pub enum Use {
    /// A new connection, without closing another one for it.
    Connection,
    /// Exempting a connection with a vital call from being closed when the port is full.
    VitalConnection,
    /// A call that has grown to this size, which its share and the ledger already include.
    Call(usize, Share),
    /// Decoding a message of a stream.
    Decoding(usize),
    /// A keep-alive beyond those that every stream may have under way.
    Renewal,

    /// A command for the log.
    Write(WriteCost),
    /// Deleting keys without a limit. Deletions take memory until they are compacted.
    Deletions,

    /// A read's answer, before it is built or encoded.
    Answer(usize),
    /// The same, with a bulk answer's memory set aside meanwhile, since several reads run at once.
    ReservedAnswer(usize),
    /// Memory that is set aside for a transaction, a write's answer, or a revision's events.
    Reservation(usize),
    /// Data on its way to a client. Refusing it frees little, so its size counts only as small or
    /// not.
    Outgoing(usize),
    /// The next part of a streamed range, whose size is not known yet.
    RangePart,

    /// A new stream of answers.
    Stream,
    /// A further watch.
    Watch {
        /// How many watches its stream has.
        siblings: usize,
    },
    /// The state of an election's observer.
    Observer {
        /// Its candidates and pending changes.
        entries: usize,
    },
    /// Data that a stream reads before it can send it. It may exceed the share, since a revision
    /// or a range cannot be read in part.
    ReadAhead(usize, Share),
    /// An encoded piece of a stream.
    StreamPiece {
        /// Its size.
        bytes: usize,
        /// What its connection has yet to send.
        unsent: usize,
    },
    /// Keeping streams whose clients read slowly or not at all.
    SlowStreams,
    /// Keeping those slow streams that still make progress.
    LaggingStreams,

    /// The old version of the state that a backup keeps.
    Backup {
        /// The pressure when it began.
        began: Pressure,
    },
    /// A snapshot beside the old state, or more of a witness's log, on a server that catches up.
    Recovery,
}

impl Use {
    /// Whether it is allowed whatever the ledger says, so that the server need not read that.
    #[must_use]
    #[inline]
    pub fn is_exempt(self) -> bool {
        match self {
            // Thousands of connections may use their assurance at once.
            Self::Call(bytes, share) if share.budget == Budget::Other => {
                share.is_assured() && bytes <= SMALL_CALL_BYTES
            }
            Self::Call(_, share) => share.is_assured(),
            Self::Decoding(bytes) => bytes < SMALL_REQUEST_BYTES,
            // It may be the way out of a shortage.
            Self::Write(write) => write.growth == Growth::None,
            Self::Answer(bytes)
            | Self::ReservedAnswer(bytes)
            | Self::Outgoing(bytes)
            // A lock's waiter watches from a past revision.
            | Self::ReadAhead(bytes, _) => bytes < COUNTED_BYTES,
            Self::Reservation(bytes) => bytes < 2 * COUNTED_BYTES,
            Self::Observer { entries } => entries <= FEW_OBSERVED,
            Self::StreamPiece { bytes, unsent } => {
                bytes < COUNTED_BYTES && unsent < ASSURED_UNSENT_BYTES
            }
            _ => false,
        }
    }

    /// The bytes to set aside for as long as it lasts.
    #[must_use]
    #[inline]
    pub fn reserved_bytes(self) -> Option<usize> {
        match self {
            Self::Renewal => Some(RENEWAL_BYTES),
            Self::ReservedAnswer(bytes) if bytes >= BULK_ANSWER_BYTES => Some(bytes),
            Self::Reservation(bytes) if !self.is_exempt() => Some(bytes),
            _ => None,
        }
    }

    /// The class that a refusal shows to be overloaded. `None` if it refuses no call.
    #[must_use]
    pub fn class(self) -> Option<Class> {
        match self {
            Self::Call(bytes, share) => Some(share.budget.class(bytes)),
            Self::Decoding(_) => Some(Class::BulkWrites),
            Self::Write(write) => Some(write.class),
            Self::Answer(_)
            | Self::ReservedAnswer(_)
            | Self::Reservation(_)
            | Self::Outgoing(_)
            | Self::RangePart => Some(Class::RangeReads),
            Self::Stream
            | Self::Watch { .. }
            | Self::Observer { .. }
            | Self::ReadAhead(..)
            | Self::StreamPiece { .. } => Some(Class::CatchUps),
            Self::Connection
            | Self::VitalConnection
            | Self::Renewal
            | Self::Deletions
            | Self::SlowStreams
            | Self::LaggingStreams
            | Self::Backup { .. }
            | Self::Recovery => None,
        }
    }
}
