//! Warns of a member for which witnesses keep too much log.

use quorate_consensus::Laggard;

/// From this many committed entries kept for one member, operators are warned. It is several times
/// what any other server keeps.
const KEPT_MAX: u64 = 200_000;

/// The member for which witnesses keep too many entries, if any.
pub(crate) fn too_far_behind(laggard: Option<Laggard>) -> Option<Laggard> {
    laggard.filter(|laggard| laggard.entries >= KEPT_MAX)
}

/// Decides when to log a warning: once for each doubling.
#[derive(Debug, Default)]
pub(crate) struct Alarm {
    told: Option<u32>,
}

impl Alarm {
    /// Whether to log a warning about the laggard now.
    pub(crate) fn rings(&mut self, laggard: Option<Laggard>) -> bool {
        let level = too_far_behind(laggard).map(|laggard| (laggard.entries / KEPT_MAX).ilog2());
        let rings = level > self.told;
        // The number may shrink a little and grow again. Warn anew only after it has fallen below
        // the limit.
        self.told = level.and(level.max(self.told));
        rings
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::ReplicaId;

    use super::*;

    #[test]
    fn each_doubling_is_told_once_until_the_laggard_has_caught_up() {
        let mut alarm = Alarm::default();
        let mut rings = |entries| {
            let id = ReplicaId(2);
            alarm.rings(Some(Laggard { id, entries }))
        };
        let grows = [10, KEPT_MAX - 1, KEPT_MAX, 2 * KEPT_MAX - 1, 2 * KEPT_MAX];
        assert_eq!(grows.map(&mut rings), [false, false, true, false, true]);
        assert_eq!([KEPT_MAX, 2 * KEPT_MAX].map(&mut rings), [false, false]);
        assert_eq!([0, KEPT_MAX].map(&mut rings), [false, true]);
    }
}
