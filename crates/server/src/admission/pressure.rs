//! The one scale of how full a server's memory is (docs/guides/memory.md#what-is-refused-when).

/// Each level includes the measures of those below it. Its value is the percentage of the memory
/// limit at which it begins.
///
/// A server refuses its own clients before it asks its peers to do the same. So a flood of reads
/// at one server stops no small writes at the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Pressure {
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
    const HIGHEST_FIRST: [Self; 7] = [
        Self::AtLimit,
        Self::Full,
        Self::Exhausted,
        Self::Critical,
        Self::Tight,
        Self::Short,
        Self::Half,
    ];

    pub(super) fn percent(self) -> u64 {
        self as u64
    }

    /// Whether a backup must give up its old version of the state. Only a rise since it `began`
    /// counts below the last level, so that a full server can still be backed up.
    pub(super) fn ends_backup(self, began: Self) -> bool {
        self > began.clamp(Self::Critical, Self::Full)
    }

    pub(super) fn at_percent(percent: u64) -> Self {
        let mut levels = Self::HIGHEST_FIRST.into_iter();
        (levels.find(|it| percent >= it.percent())).unwrap_or(Self::None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_ends_at_the_next_level_from_87_percent() {
        let end_of = |began| {
            (0..100).find(|it| Pressure::at_percent(*it).ends_backup(Pressure::at_percent(began)))
        };
        assert_eq!(
            [10, 82, 88, 91, 95].map(end_of),
            [87, 87, 90, 93, 93].map(Some)
        );
    }
}
