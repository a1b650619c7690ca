//! Translates the numbers that each side chooses for itself: zxids, session ids and times.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_zookeeper::tree::{Stat, Written, Zxid};
use quorate_zookeeper::wire::Reply;

use super::link::Seen;

/// Stands for a zxid that no reply's header has had.
const UNKNOWN: Zxid = Zxid(i64::MIN);

/// What is known about the numbers of the left side (0) and the right side (1).
///
/// # Invariants
/// `zxids` preserves order, and successful writes have values of their own.
#[derive(Debug)]
pub(super) struct Mapping {
    /// From the left side's to the right side's.
    zxids: BTreeMap<Zxid, Zxid>,
    /// When each transaction can have happened; after its first `Stat`, exactly when.
    times_ms: [BTreeMap<Zxid, RangeInclusive<i64>>; 2],
    /// In the order in which they were opened.
    pub(super) sessions: [Vec<i64>; 2],
}

impl Mapping {
    pub(super) fn new() -> Self {
        Self {
            zxids: [-1, 0].map(|zxid| (Zxid(zxid), Zxid(zxid))).into(),
            times_ms: [(); 2].map(|()| [(Zxid(0), 0..=0)].into()),
            sessions: Default::default(),
        }
    }

    /// The right side's zxid for one of the left side. One that it has not reached stays ahead.
    pub(super) fn translate(&self, left: Zxid) -> Zxid {
        self.zxids.get(&left).copied().unwrap_or(left)
    }

    /// Learns from the headers of two replies, unless that would break an invariant: then they
    /// compare as different. Returns true if only the left side has taken a zxid.
    pub(super) fn learn(
        &mut self,
        [left, right]: [Zxid; 2],
        has_written: bool,
        during_ms: &RangeInclusive<i64>,
    ) -> bool {
        let (&left_last, &right_last) = self.zxids.last_key_value().expect("it is never empty");
        if left <= left_last || right < right_last || (has_written && right == right_last) {
            return false;
        }
        self.zxids.insert(left, right);
        for (times_ms, zxid) in self.times_ms.iter_mut().zip([left, right]) {
            times_ms.entry(zxid).or_insert_with(|| during_ms.clone());
        }
        right == right_last
    }

    /// Rewrites a side's frame so that equivalent ones are equal: with the right side's zxids, the
    /// sessions' ordinals, and 0 for each time that fits its transaction.
    pub(super) fn normalize(&mut self, side: usize, seen: &mut Seen) {
        match seen {
            Seen::Welcome(welcome) if welcome.session != 0 => {
                self.session(side, &mut welcome.session);
                welcome.password.fill(0);
            }
            Seen::Event(event) => self.zxid(side, &mut event.zxid),
            Seen::Reply(_, zxid, result) => {
                self.zxid(side, zxid);
                result.iter_mut().for_each(|reply| self.reply(side, reply));
            }
            _ => {}
        }
    }

    fn reply(&mut self, side: usize, reply: &mut Reply) {
        match reply {
            Reply::Written(
                Written::Created(_, Some(stat)) | Written::DataSet(stat) | Written::AclSet(stat),
            )
            | Reply::Stat(stat)
            | Reply::Data(_, stat)
            | Reply::Children(_, Some(stat))
            | Reply::Acl(_, stat) => self.stat(side, stat),
            Reply::Multi(steps) => {
                (steps.iter_mut().flatten()).for_each(|step| self.reply(side, step));
            }
            _ => {}
        }
    }

    fn stat(&mut self, side: usize, stat: &mut Stat) {
        self.time(side, stat.czxid, &mut stat.ctime_ms);
        self.time(side, stat.mzxid, &mut stat.mtime_ms);
        for zxid in [&mut stat.czxid, &mut stat.mzxid, &mut stat.pzxid] {
            self.zxid(side, zxid);
        }
        self.session(side, &mut stat.ephemeral_owner);
    }

    fn zxid(&self, side: usize, zxid: &mut Zxid) {
        if side == 0 {
            *zxid = self.zxids.get(zxid).copied().unwrap_or(UNKNOWN);
        }
    }

    fn session(&self, side: usize, id: &mut i64) {
        if *id != 0 {
            let position = self.sessions[side].iter().position(|known| known == id);
            *id = position.map_or(-1, |at| at as i64 + 1);
        }
    }

    fn time(&mut self, side: usize, zxid: Zxid, time_ms: &mut i64) {
        match self.times_ms[side].get_mut(&zxid) {
            Some(possible) if possible.contains(time_ms) => {
                *possible = *time_ms..=*time_ms;
                *time_ms = 0;
            }
            _ => *time_ms = time_ms.saturating_abs().max(1),
        }
    }
}

#[test]
fn only_equivalent_stats_are_equal() {
    let stat = |[czxid, mzxid, pzxid, ctime_ms, mtime_ms, ephemeral_owner]: [i64; 6]| {
        let stat = Stat {
            czxid: Zxid(czxid),
            mzxid: Zxid(mzxid),
            pzxid: Zxid(pzxid),
            ctime_ms,
            mtime_ms,
            ephemeral_owner,
            ..Stat::default()
        };
        Seen::Reply(0, Zxid(0), Ok(Reply::Stat(stat)))
    };
    let is_equal = |right| {
        let mut mapping = Mapping::new();
        mapping.sessions = [vec![70, 71], vec![3, 4]];
        mapping.learn([Zxid(5), Zxid(1)], true, &(100..=200));
        mapping.learn([Zxid(9), Zxid(2)], true, &(300..=400));
        let mut both = [stat([5, 5, 9, 150, 150, 71]), stat(right)];
        (0..2).for_each(|side| mapping.normalize(side, &mut both[side]));
        both[0] == both[1]
    };
    assert!(is_equal([1, 1, 2, 110, 110, 4]));
    for wrong in [
        [1, 1, 1, 110, 110, 4],
        [1, 1, 2, 110, 111, 4],
        [1, 1, 2, 310, 310, 4],
        [1, 1, 2, 0, 0, 4],
        [1, 1, 2, 110, 110, 3],
        [1, 1, 2, 110, 110, 0],
    ] {
        assert!(!is_equal(wrong), "{wrong:?}");
    }
}

#[test]
fn a_write_needs_a_new_zxid_and_none_goes_back() {
    let mut mapping = Mapping::new();
    for (left, right, has_written) in [(5, 2, true), (6, 2, true), (7, 1, false), (8, 2, false)] {
        mapping.learn([Zxid(left), Zxid(right)], has_written, &(0..=0));
    }
    let learned = mapping.zxids.keys().map(|zxid| zxid.0);
    assert_eq!(Vec::from_iter(learned), [-1, 0, 5, 8]);
}
