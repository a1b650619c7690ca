//! What a driver is told, and what it reports. It carries out one order at a time.

use std::time::Duration;

use quorate_types::{DataPosition, FencingToken, ShardId, TailRange, Time};
use serde::{Deserialize, Serialize};

/// The state that a database is to be in. Orders are repeated, so each is idempotent. A driver that
/// is not sure to reach the process that it last observed only observes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order {
    /// Change nothing.
    Observe,
    /// Take no writes, from clients or from a primary.
    Park,
    /// Replicate from a primary.
    Follow {
        /// The primary's tenure.
        token: FencingToken,
        /// Its address.
        address: String,
    },
    /// Be the primary, and take no write after `until`.
    Lead {
        /// The tenure.
        token: FencingToken,
        /// The fence's deadline.
        until: Time,
        /// The replicas whose links may extend that deadline.
        links: Option<Links>,
    },
    /// Hold back clients' writes, but keep serving followers.
    Quiesce {
        /// The fence's deadline.
        until: Time,
    },
    /// Stay parked, and save these writes. That may take many orders.
    Save(Tail),
}

/// Lets a fence extend its own deadline, until the next order to lead, quiesce or park.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Links {
    /// The replicas that count, each by its [`LinkState::name`].
    pub names: Vec<String>,
    /// How many of them must have acknowledged data that was sent after some time.
    pub needed: u32,
    /// How long the fence may stay open from that time.
    pub lease: Duration,
}

/// What a database knows of its replication links.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LinkState {
    /// The name under which a primary lists it.
    pub name: Option<String>,
    /// The names of its own replicas that are online.
    pub replicas: Vec<String>,
    /// Whether its fence understands [`Links`].
    pub is_supported: bool,
    /// Set while its fence has [`Links`]: how far they have extended the deadline, or zero.
    pub extended_until: Option<Time>,
}

/// The writes of a database that its leader's history lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tail {
    /// The replica set.
    pub shard: ShardId,
    /// Their range.
    pub range: TailRange,
    /// The database's last position in each tenure, the oldest first.
    pub tenures: Vec<DataPosition>,
    /// Whether some of the writes may have no offset, so that only a snapshot has them all.
    pub has_gap: bool,
    /// The tenure whose writes this process of the database has taken itself, as the primary.
    pub led: Option<FencingToken>,
}

/// The state that a database is in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// It takes writes.
    Primary,
    /// A primary that holds back writes.
    Quiesced,
    /// It takes no writes.
    Parked,
    /// It replicates, or tries to.
    Following {
        /// The primary's address.
        address: String,
        /// Whether it gets the primary's writes.
        is_linked: bool,
    },
    /// The driver cannot tell until it has carried out an order.
    Unknown,
}

impl Role {
    /// Whether it gets a primary's writes.
    #[must_use]
    pub fn is_linked(&self) -> bool {
        matches!(self, Self::Following { is_linked, .. } if *is_linked)
    }

    /// Whether it may get writes from anybody but this primary.
    pub(crate) fn may_get_writes_besides(&self, primary: &str) -> bool {
        matches!(self, Self::Primary | Self::Quiesced)
            || matches!(self, Self::Following { address, .. } if address != primary)
    }

    pub(crate) fn may_take_writes(&self) -> bool {
        !matches!(self, Self::Parked | Self::Following { .. })
    }
}

/// How far a database's data has got.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Log {
    /// The database keeps tokens itself.
    Position(DataPosition),
    /// The database names its histories, and begins a new one at each promotion.
    History {
        /// Redis' replication id.
        id: String,
        /// `None` if the data may not be what that history says.
        offset: Option<u64>,
        /// Whether it has no keys.
        is_empty: bool,
        /// Whether it restarts from an append-only file, which has no offset.
        is_append_only: bool,
        /// A primary without a backlog saves no offset in its RDB files.
        has_backlog: bool,
        /// The last position in the append-only file that it loaded at its start.
        #[serde(default)]
        loaded: Option<Loaded>,
    },
}

/// The end of an append-only file, in the history in which it was written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loaded {
    /// That history.
    pub history: String,
    /// The offset.
    pub offset: u64,
    /// Otherwise the file may have writes beyond the offset.
    pub is_exact: bool,
    /// Whether a primary wrote it, which sent no write anywhere before that was in the file.
    pub is_synced: bool,
    /// What the data had reached in the history before.
    pub before: Option<(String, u64)>,
}

/// What an earlier process of a database recorded when it stopped in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shutdown {
    /// That process.
    pub run: String,
    /// The history of its data.
    pub history: String,
    /// How far its files had got.
    pub filed: u64,
    /// Its offset in the stream, which also has commands that no file gets.
    pub offset: u64,
}

/// A full sync that has dropped a database's data, and has not replaced it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resync {
    /// The offset that the dropped data had in the log's history.
    pub dropped: u64,
    /// Otherwise the sync has failed. A database that loads takes only the order to park.
    pub is_loading: bool,
}

/// Where the process that answered runs. An address alone proves nothing: a name may still resolve
/// to an address that another database has taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Site {
    /// Whether it should run on the agent's host, and does not.
    pub is_elsewhere: bool,
    /// Where it keeps its files, if the driver can tell.
    pub directory: Option<String>,
}

/// A database after an order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Observation {
    /// Changes whenever the database may have lost data.
    pub run: String,
    /// Where it runs.
    pub site: Site,
    /// Where clients and followers reach it.
    pub address: String,
    /// Its role.
    pub role: Role,
    /// Its data.
    pub log: Log,
    /// How many replicas it serves, managed or not.
    pub attached: u32,
    /// Higher ones are preferred as the primary.
    pub priority: i32,
    /// Whether clients are not to be told of it as a replica.
    pub is_hidden: bool,
    /// Whether it keeps a fence's deadline without its agent.
    pub has_fence: bool,
    /// Its replication links.
    pub link: LinkState,
    /// Its release, the most significant number first. An older one may be unable to copy a newer.
    pub version: Vec<u32>,
    /// The offset of the last marker in its append-only file, if that is of the log's history. The
    /// stream may be further by commands that no file gets.
    pub marked: Option<u64>,
    /// The last orderly shutdown before this process started.
    pub shutdown: Option<Shutdown>,
    /// Set only while the log has no offset.
    pub resync: Option<Resync>,
    /// Whether it would restart from a file.
    pub has_files: bool,
    /// Why it rejects writes, for example with a full disk. It still serves reads, and takes orders.
    pub refusal: Option<String>,
    /// What it lacks for the guarantee, and the remedy, unless its owner has accepted that.
    pub weakness: Option<String>,
    /// After [`Order::Save`]: whether the tail is on disk, or was given up.
    pub is_tail_saved: bool,
}

impl Observation {
    /// Whether it loads a full sync.
    #[must_use]
    pub fn is_loading(&self) -> bool {
        self.resync.is_some_and(|resync| resync.is_loading)
    }
}

/// Why an order brought no observation, in words for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outage {
    /// The database certainly takes no writes.
    Stopped(String),
    /// It may take writes.
    Unknown(String),
}
