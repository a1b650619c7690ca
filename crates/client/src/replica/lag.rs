//! Which followers of a leader lag (rule 18 of `replica.proto`). It counts checks instead of time,
//! so a leader that was frozen does not blame its followers.

use std::collections::BTreeMap;

use quorate_types::{DataPosition, Lag, Member};

/// How many checks a follower has to get what the leader had at the first.
const PATIENCE: u32 = 5;
/// After how many checks a report is repeated, since servers of an older level drop it.
const REPEAT: u32 = 10;

#[derive(Debug, Default)]
struct Follower {
    /// The last position that it told.
    position: DataPosition,
    is_heard: bool,
    /// The position that it has to tell, and for how many checks it has not.
    goal: DataPosition,
    waited: u32,
    /// For how many checks it has neither got further nor told that it has its goal.
    stalled: u32,
    is_lagging: bool,
}

impl Follower {
    fn check(&mut self, end: DataPosition) {
        if std::mem::take(&mut self.is_heard) && self.position >= self.goal {
            // One that is always late stays lagging.
            self.is_lagging &= self.waited >= PATIENCE;
            (self.goal, self.waited, self.stalled) = (end, 0, 0);
        } else {
            self.waited = self.waited.saturating_add(1);
            self.stalled = self.stalled.saturating_add(1);
            self.is_lagging |= self.waited >= PATIENCE;
        }
    }
}

/// The followers of one tenure.
#[derive(Debug, Default)]
pub(super) struct LagWatch {
    followers: BTreeMap<Member, Follower>,
    reported: Lag,
    /// Checks since the last report.
    checks: u32,
}

impl LagWatch {
    pub(super) fn hear(&mut self, member: &Member, position: DataPosition) {
        if let Some(follower) = self.followers.get_mut(member) {
            if position != follower.position {
                follower.stalled = 0;
            }
            (follower.position, follower.is_heard) = (position, true);
        }
    }

    /// Takes the other members and the leader's position, and returns the report that is due.
    pub(super) fn check<'a>(
        &mut self,
        members: impl Iterator<Item = &'a Member>,
        end: DataPosition,
    ) -> Option<Lag> {
        let mut known = std::mem::take(&mut self.followers);
        for member in members {
            let mut follower = known.remove(member).unwrap_or_default();
            follower.check(end);
            self.followers.insert(member.clone(), follower);
        }
        let lagging = self.followers.iter().filter(|(_, it)| it.is_lagging);
        let nodes: Vec<_> = lagging.map(|(member, _)| member.node.clone()).collect();
        let is_cut_off =
            !nodes.is_empty() && self.followers.values().all(|it| it.stalled >= PATIENCE);
        self.checks = self.checks.saturating_add(1);
        let is_due = (&nodes, is_cut_off) != (&self.reported.nodes, self.reported.is_cut_off)
            || !nodes.is_empty() && self.checks >= REPEAT;
        is_due.then(|| {
            self.checks = 0;
            self.reported = Lag::new(self.reported.seq + 1, nodes, is_cut_off);
            self.reported.clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{DataId, FencingToken, NodeName};

    use super::*;

    /// The reports of 40 seconds: when, how many lag, and whether the leader is cut off. `told`
    /// gives the two followers' offsets in each second, in which the leader has `end`.
    fn reports(
        end: impl Fn(u64) -> u64,
        told: impl Fn(u64) -> [Option<u64>; 2],
    ) -> Vec<(u64, usize, bool)> {
        let members = ["b", "c"].map(|name| Member {
            node: NodeName::new(name).unwrap(),
            data: DataId(1),
        });
        let token = FencingToken(1);
        let mut watch = LagWatch::default();
        let report = |second| {
            for (member, offset) in members.iter().zip(told(second)) {
                if let Some(offset) = offset {
                    watch.hear(member, DataPosition { token, offset });
                }
            }
            let offset = end(second);
            let lag = watch.check(members.iter(), DataPosition { token, offset })?;
            Some((second, lag.nodes.len(), lag.is_cut_off))
        };
        (0..40).filter_map(report).collect()
    }

    #[test]
    fn followers_that_are_idle_or_a_little_behind_do_not_lag() {
        let every_other = |second| (second % 2 == 0).then_some(7);
        assert_eq!(reports(|_| 7, |it| [Some(7), every_other(it)]), []);
        assert_eq!(reports(|it| it + 3, |it| [Some(it + 3), Some(it)]), []);
    }

    #[test]
    fn silent_follower_lags_until_it_keeps_up_again() {
        let told = |second| [Some(7), (!(10..28).contains(&second)).then_some(7)];
        let expected = [(14, 1, false), (24, 1, false), (29, 0, false)];
        assert_eq!(reports(|_| 7, told), expected);
    }

    #[test]
    fn slow_followers_stay_lagging_and_do_not_cut_the_leader_off() {
        let found = reports(|it| it + 8, |it| [Some(it); 2]);
        assert!(found.len() > 1, "{found:?}");
        assert!(found.iter().all(|it| (it.1, it.2) == (2, false)));
    }

    #[test]
    fn leader_is_cut_off_if_its_followers_are_silent_or_get_none_of_its_writes() {
        let silent = |second| [(second < 10).then_some(7); 2];
        assert_eq!(reports(|_| 7, silent)[0], (14, 2, true));
        let stuck = |second: u64| [Some(second.min(9)); 2];
        assert_eq!(reports(|it| it, stuck)[0], (15, 2, true));
    }
}
