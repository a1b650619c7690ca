//! The one scale of how full a server's memory is
//! (docs/reference/overload.md#what-is-refused-when).

/// Each level includes the measures of those below it. Its value is the percentage of the memory
/// limit at which it begins.
///
/// A server refuses its own clients before it asks its peers to do the same. So a flood of reads
/// at one server stops no small writes at the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pressure {
    /// Nothing is refused for this level alone.
    #[default]
    None = 0,
    /// Slowly read streams are reset.
    Half = 50,
    /// Bulk work is refused. The rest is for snapshots, the kernel's buffers, and what other
    /// servers have admitted.
    Short = 65,
    /// Peers refuse bulk writes too. Streams that are far behind are reset.
    Tight = 72,
    /// All that adds data is refused.
    Critical = 80,
    /// Watches and nodes' large requests are refused.
    Exhausted = 87,
    /// Nodes' requests are refused, and peers refuse all that adds data.
    Full = 90,
    /// Vital streams are refused. Only buffers can take a server here.
    AtLimit = 93,
}

impl Pressure {
    /// The levels that servers report to each other. A report is an index into this list.
    pub const REPORTED: [Self; 4] = [Self::None, Self::Half, Self::Tight, Self::Full];

    const HIGHEST_FIRST: [Self; 7] = [
        Self::AtLimit,
        Self::Full,
        Self::Exhausted,
        Self::Critical,
        Self::Tight,
        Self::Short,
        Self::Half,
    ];

    /// The percentage of the limit at which this level begins.
    #[must_use]
    pub fn percent(self) -> u64 {
        self as u64
    }

    /// Rounds this level down to one of [`REPORTED`](Self::REPORTED), and returns its index there.
    #[must_use]
    pub fn report(self) -> usize {
        (Self::REPORTED.iter().rposition(|level| *level <= self)).unwrap_or(0)
    }

    pub(super) fn at_percent(percent: u64) -> Self {
        let mut levels = Self::HIGHEST_FIRST.into_iter();
        (levels.find(|level| percent >= level.percent())).unwrap_or(Self::None)
    }
}
