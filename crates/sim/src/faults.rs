//! What goes wrong. `plan.rs` draws a plan from the seed before the run, `strike.rs` carries it
//! out, and the calm ends all faults at once. The summary counts faults that took effect, not
//! planned ones.

use std::time::Duration;

use quorate_consensus::MemberChange;

mod members;
mod old_disk;
mod partition;
mod plan;
mod scrub;
mod strike;

pub use partition::Shape;
pub use plan::plan;

pub(crate) use old_disk::OldDisk;
pub(crate) use scrub::Rotting;
pub(crate) use strike::Rotten;

/// Where in its writing a server dies. For crashes within a write see [`Fault::PowerCutInWrite`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CrashPoint {
    /// Between two outputs of its replica.
    Order,
    /// After the replica ordered a write, before the disk got it.
    BeforeWrite,
    /// While the write's sync is under way.
    DuringSync,
    /// After the sync, before peers or the replica learn of it.
    AfterSync,
    /// After sending the messages that waited for the sync, before the replica learns of it.
    AfterPromises,
}

impl CrashPoint {
    /// Its name in the summary.
    #[must_use]
    pub fn kind(self) -> &'static str {
        match self {
            Self::Order => "crash between orders",
            Self::BeforeWrite => "crash before a write",
            Self::DuringSync => "crash before its sync ended",
            Self::AfterSync => "crash after a sync, before its promises left",
            Self::AfterPromises => "crash after a sync, before it was reported",
        }
    }
}

/// How a snapshot's transfer is interrupted midway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotCut {
    /// The connection breaks.
    Connection,
    /// The sender's process dies.
    Sender,
    /// The receiver loses power.
    Receiver,
}

/// The owner of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whose {
    /// A server's.
    Server(usize),
    /// A node's.
    Node(usize),
}

/// How long servers take to restart, catch up and elect after a fault.
const AFTER: Duration = Duration::from_secs(10);

/// A fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A server's process dies.
    Crash {
        /// The server's index.
        server: usize,
        /// Whether the machine loses power, too: unsynced writes may be lost or torn.
        power: bool,
        /// For how long.
        down: Duration,
    },
    /// A server dies after carrying out a number of its replica's outputs.
    CrashAtOutput {
        /// The server's index.
        server: usize,
        /// How many.
        outputs: u32,
        /// Whether the machine loses power, too.
        power: bool,
    },
    /// A server dies at a point of its writing.
    CrashAt {
        /// The server's index.
        server: usize,
        /// Where.
        point: CrashPoint,
        /// How many times it passes there first.
        passes: u32,
        /// Whether the machine loses power, too.
        power: bool,
    },
    /// A server loses power within a write, after a number of disk operations.
    PowerCutInWrite {
        /// The server's index.
        server: usize,
        /// How many.
        operations: u64,
    },
    /// All servers lose power at once.
    PowerLoss {
        /// For how long.
        down: Duration,
    },
    /// A server's next sync fails.
    FailedSync {
        /// The server's index.
        server: usize,
    },
    /// A server's disk is full for a while.
    FullDisk {
        /// The server's index.
        server: usize,
        /// For how long.
        lasts: Duration,
    },
    /// A server's syncs are slow for a while.
    SlowDisk {
        /// The server's index.
        server: usize,
        /// By how much.
        latency: Duration,
        /// For how long.
        lasts: Duration,
    },
    /// A server's syncs neither finish nor fail for a while.
    StalledDisk {
        /// The server's index.
        server: usize,
        /// For how long.
        lasts: Duration,
    },
    /// A server's next write lands in the wrong place.
    MisdirectedWrite {
        /// The server's index.
        server: usize,
    },
    /// A byte rots on a copy of a server's disk. Opening it must fail or find everything.
    Rot {
        /// The server's index.
        server: usize,
    },
    /// A server stops, a byte of its disk rots, and it starts again. It must refuse to start, or
    /// have lost nothing. If it refuses, the byte is restored.
    RotAtRest {
        /// The server's index.
        server: usize,
        /// How long it is stopped.
        down: Duration,
    },
    /// A server starts from an old copy of its disk.
    OldDisk {
        /// The server's index.
        server: usize,
        /// How old the copy gets.
        age: Duration,
        /// Whether to require that its peers can tell it. Some scenarios ensure this themselves.
        sure: bool,
    },
    /// A server pauses; messages to it wait.
    PauseServer {
        /// The server's index.
        server: usize,
        /// For how long.
        lasts: Duration,
    },
    /// A node pauses.
    PauseNode {
        /// The node's index.
        node: usize,
        /// For how long.
        lasts: Duration,
    },
    /// A node dies and comes back.
    KillNode {
        /// The node's index.
        node: usize,
        /// For how long.
        down: Duration,
    },
    /// Some links between servers are cut.
    Partition {
        /// Its name in the summary.
        kind: &'static str,
        /// The directions to cut, as pairs (from, to).
        cuts: Vec<(usize, usize)>,
        /// Whether the connections break, too.
        breaks: bool,
        /// For how long.
        lasts: Duration,
    },
    /// The next elected server is cut off at once, so its entries reach few servers or none.
    CutWinner {
        /// A server that it still reaches.
        but: Option<usize>,
        /// For how long.
        lasts: Duration,
    },
    /// Links between servers are cut in a shape, usually around the leader.
    Shaped {
        /// Which shape.
        shape: Shape,
        /// The server at the shape's centre. Most shapes choose another one if this is the leader.
        server: usize,
        /// Whether to cut only one direction of each link.
        one_way: bool,
        /// Seeds the remaining choices.
        seed: u64,
        /// Whether the connections break, too.
        breaks: bool,
        /// For how long.
        lasts: Duration,
    },
    /// A link between two servers fails and recovers repeatedly.
    Flap {
        /// One server's index.
        a: usize,
        /// The other's index.
        b: usize,
        /// How often.
        times: u32,
        /// How long it is down each time, and then up.
        period: Duration,
        /// Whether to cut only the direction from `a` to `b`.
        one_way: bool,
    },
    /// A node is cut from servers.
    CutNode {
        /// The node's index.
        node: usize,
        /// From which.
        servers: Vec<usize>,
        /// For how long.
        lasts: Duration,
    },
    /// A server answers candidates in the name of others.
    ForgedVotes {
        /// The server's index.
        server: usize,
        /// For how long.
        lasts: Duration,
    },
    /// The whole network is bad.
    Storm {
        /// Lost messages, of a million.
        loss_ppm: u32,
        /// Duplicated ones.
        duplicate_ppm: u32,
        /// Reordered ones.
        reorder_ppm: u32,
        /// The factor by which delays grow.
        slower: u32,
        /// For how long.
        lasts: Duration,
    },
    /// The connection of two servers breaks and is made again.
    Reset {
        /// Whether new connections are refused at first, as by a restarting proxy. Each server then
        /// believes that the other has crashed.
        refused: bool,
        /// One server's index.
        a: usize,
        /// The other's index.
        b: usize,
    },
    /// All nodes' streams break at once.
    MassReconnect,
    /// A server's directives to nodes are late, but its answers are not.
    LateDirectives {
        /// The server's index.
        server: usize,
        /// By how much at most.
        by: Duration,
        /// For how long.
        lasts: Duration,
    },
    /// A server gets many reads at once.
    Burst {
        /// Where.
        server: usize,
        /// How many.
        calls: usize,
    },
    /// All servers get many reads and writes at once, from clients that do not wait for answers.
    Overload {
        /// How many per server.
        calls: usize,
    },
    /// The leader is told to hand over, as when a server is stopped gracefully.
    HandOver,
    /// An operator asks for a membership change.
    ChangeMembers {
        /// Seeds the choice.
        seed: u64,
    },
    /// An operator asks for this membership change.
    AskForChange(Box<MemberChange>),
    /// A server stops, and starts again with another release.
    ChangeRelease {
        /// The server's index.
        server: usize,
        /// Whether that is the older release.
        is_older: bool,
    },
    /// A server is away until it needs a snapshot, whose transfer is interrupted midway.
    CutSnapshot {
        /// The server's index.
        server: usize,
        /// For how long it is away.
        down: Duration,
        /// How the transfer is cut.
        cut: SnapshotCut,
    },
    /// A holder pauses, and its group is transferred by force meanwhile.
    ForcePausedHolder {
        /// How long it stands still.
        lasts: Duration,
    },
    /// A server's fault that strikes the current leader, if there is one.
    OnLeader(Box<Fault>),
    /// A clock jumps ahead further than the drift bound allows.
    ClockJump {
        /// Whose clock.
        whose: Whose,
        /// How far.
        by: Duration,
    },
    /// A clock runs at a rate far beyond the drift bound.
    ClockRate {
        /// Whose clock.
        whose: Whose,
        /// How much faster than true time.
        rate_ppm: i32,
    },
    /// A clock stops, as `CLOCK_BOOTTIME` does while a hypervisor pauses the machine.
    ClockFrozen {
        /// Whose clock.
        whose: Whose,
        /// Whether the process pauses, too.
        paused: bool,
        /// For how long.
        lasts: Duration,
    },
}

impl Fault {
    /// The node that it strikes.
    #[must_use]
    pub fn node(&self) -> Option<usize> {
        match self {
            Self::PauseNode { node, .. }
            | Self::KillNode { node, .. }
            | Self::CutNode { node, .. }
            | Self::ClockJump {
                whose: Whose::Node(node),
                ..
            }
            | Self::ClockRate {
                whose: Whose::Node(node),
                ..
            }
            | Self::ClockFrozen {
                whose: Whose::Node(node),
                ..
            } => Some(*node),
            _ => None,
        }
    }

    /// How long it may disturb servers, apart from a change of leader. `None` if it does not.
    fn troubles_servers(&self) -> Option<Duration> {
        match self {
            // Reported when it strikes.
            Self::CutWinner { .. }
            | Self::HandOver
            | Self::ChangeMembers { .. }
            | Self::AskForChange(_)
            | Self::PauseNode { .. }
            | Self::KillNode { .. }
            | Self::CutNode { .. }
            | Self::MassReconnect
            | Self::LateDirectives { .. }
            | Self::ForgedVotes { .. }
            | Self::ForcePausedHolder { .. }
            | Self::Rot { .. } => None,
            Self::Crash { down, .. } | Self::PowerLoss { down } => Some(*down + AFTER),
            Self::FullDisk { lasts, .. }
            | Self::SlowDisk { lasts, .. }
            | Self::StalledDisk { lasts, .. }
            | Self::PauseServer { lasts, .. }
            | Self::Partition { lasts, .. }
            | Self::Shaped { lasts, .. }
            | Self::Storm { lasts, .. } => Some(*lasts + AFTER),
            Self::Flap { times, period, .. } => Some(*period * 2 * *times + AFTER),
            Self::Reset { .. }
            | Self::Burst { .. }
            | Self::Overload { .. }
            | Self::ChangeRelease { .. } => Some(AFTER),
            Self::OnLeader(fault) => fault.troubles_servers(),
            // Their end is unknown when they strike.
            Self::CrashAtOutput { .. }
            | Self::CrashAt { .. }
            | Self::PowerCutInWrite { .. }
            | Self::FailedSync { .. }
            | Self::MisdirectedWrite { .. }
            | Self::RotAtRest { .. }
            | Self::OldDisk { .. }
            | Self::CutSnapshot { .. }
            | Self::ClockJump { .. }
            | Self::ClockRate { .. }
            | Self::ClockFrozen { .. } => Some(Duration::MAX),
        }
    }

    /// How long it takes away a single server, if it does nothing else.
    fn loses_one(&self) -> Option<Duration> {
        match self {
            Self::Crash { down: lasts, .. }
            | Self::PauseServer { lasts, .. }
            | Self::Shaped {
                shape: Shape::OneOff | Shape::Mute | Shape::Deaf,
                lasts,
                ..
            } => Some(*lasts),
            _ => None,
        }
    }

    /// The same fault, but on the leader.
    fn on(mut self, leader: usize) -> Self {
        if let Self::Crash { server, .. }
        | Self::CrashAt { server, .. }
        | Self::CrashAtOutput { server, .. }
        | Self::PowerCutInWrite { server, .. }
        | Self::FailedSync { server }
        | Self::FullDisk { server, .. }
        | Self::SlowDisk { server, .. }
        | Self::StalledDisk { server, .. }
        | Self::PauseServer { server, .. }
        | Self::Shaped { server, .. } = &mut self
        {
            *server = leader;
        }
        self
    }
}
