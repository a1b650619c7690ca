//! Trials once all shards are whole, each with one fault alone, so that its outcome is certain: a
//! leader is drained beside a follower that hangs, or reaches none of its followers.

use quorate_coord::Command;
use quorate_types::{GroupName, NodeAdmission};

use super::World;
use super::log::Log;
use crate::checkers::{Verdict, Violation};

/// Leaders check their followers this often. Faults are short here, so their patience is too.
pub(super) const LAG_CHECK_MS: u64 = 200;
/// Enough for a leader to notice a follower that lags, and to report it.
const NOTICE_MS: u64 = 10 * LAG_CHECK_MS;
/// One handover that is declined, its pause, and the next with its poll.
const DRAIN_MS: u64 = 8_000;
/// A leader that is cut off stays longer for each one that was replaced before it.
const CUT_OFF_MS: u64 = 8_000;

fn broken(checker: &'static str, what: String) -> Verdict {
    Err(Violation {
        checker,
        guarantee: "9: a group is led by a node that can do the work, if it has one",
        what,
    })
}

impl World {
    fn leader_of(&self, shard: &GroupName) -> Option<usize> {
        let route = self.cluster.state().shard_reader().route(shard)?;
        let leader = route.leader?.node;
        self.nodes.iter().position(|node| node.name == leader)
    }

    pub(super) fn try_sickness(&mut self) -> Verdict {
        self.is_in_trial = true;
        self.run_until(self.now_ms + NOTICE_MS)?;
        let state = self.cluster.state().clone();
        let shards = state.shard_reader();
        let (shard, _) = shards.iter().next().expect("the set has a shard");
        let set = &shards.membership(shard).expect("it is whole").set;
        // The others must be enough for a poll and for writes.
        let (size, acks) = (set.members.len(), set.acks as usize);
        let can_spare = acks > 0 && size >= acks + 2;
        let Some(leader) = self.leader_of(shard).filter(|_| can_spare) else {
            return Ok(());
        };
        let is_follower =
            |at: &usize| *at != leader && set.member_on(&self.nodes[*at].name).is_some();
        let followers: Vec<_> = (0..self.nodes.len()).filter(is_follower).collect();
        let follower = self.random.choice(followers).expect("it has three members");
        match self.random.u8(..3) {
            0 => self.try_cut_off_leader(shard, leader),
            _ => self.try_hung_follower(shard, leader, follower),
        }
    }

    fn try_cut_off_leader(&mut self, shard: &GroupName, leader: usize) -> Verdict {
        self.trace(|| format!("TRIAL n{leader} is cut off"));
        self.nodes[leader].faults.isolated_ms = u64::MAX;
        let group = self.cluster.state().group(shard).expect("it is led");
        let past = group.history.iter();
        let replaced = past.filter(|past| past.revoked_for == Some(quorate_types::Cause::Failed));
        let end_ms = self.now_ms + (CUT_OFF_MS << replaced.count());
        while self.leader_of(shard).is_none_or(|now| now == leader) {
            if self.now_ms > end_ms {
                let what = format!("n{leader} reaches no follower of {shard}, and no other leads");
                return broken("sick_leaders_are_replaced", what);
            }
            self.run_until(self.now_ms + LAG_CHECK_MS)?;
        }
        self.count("leaders replaced that were cut off");
        Ok(())
    }

    fn try_hung_follower(&mut self, shard: &GroupName, leader: usize, hung: usize) -> Verdict {
        // Nodes of release 0.3.0 report no lag.
        self.reports_lag = self.random.bool();
        self.trace(|| format!("TRIAL n{hung} hangs; reported: {}", self.reports_lag));
        self.nodes[hung].faults.isolated_ms = u64::MAX;
        self.run_until(self.now_ms + NOTICE_MS)?;
        let key = self.key_of(shard);
        let writes = |at: usize| self.nodes[at].disk.get(&key).map(Log::writes);
        // A move may have taken its copy away meanwhile.
        let is_behind = writes(hung).is_some() && writes(hung) != writes(leader);
        let group = self.cluster.state().group(shard).expect("it is whole");
        if !is_behind || group.pending.is_some() || self.leader_of(shard) != Some(leader) {
            return Ok(());
        }
        let (node, admission) = (self.nodes[leader].name.clone(), NodeAdmission::Draining);
        self.order(Command::AdmitNode { node, admission });
        let end_ms = self.now_ms + DRAIN_MS;
        while self.leader_of(shard).is_none_or(|now| now == leader) {
            let group = self.cluster.state().group(shard).expect("it is whole");
            let successor = group.successor().map(|successor| &successor.node);
            let is_chosen = successor == Some(&self.nodes[hung].name);
            if self.now_ms > end_ms || is_chosen && self.reports_lag {
                let what = format!("n{leader} hands {shard} over to {successor:?}; n{hung} hangs");
                return broken("handovers_avoid_hung_followers", what);
            }
            if is_chosen {
                self.count("handovers to a follower that hangs");
            }
            self.run_until(self.now_ms + LAG_CHECK_MS / 4)?;
        }
        self.count("drains beside a follower that hangs");
        Ok(())
    }
}
