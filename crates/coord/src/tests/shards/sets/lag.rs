//! Members that lag, successors that fail, and leaders that are cut off.

use quorate_types::{Lag, NodeAdmission, ReplicaStatus, Report};

use super::*;

impl Stores {
    pub(super) fn at_level_4(nodes: &[&'static str]) -> Self {
        let mut stores = Self::new(nodes, 1);
        stores.world.raise(4);
        stores
    }

    pub(super) fn followers(&self) -> Vec<&'static str> {
        let others = (self.sessions.iter()).filter(|(_, it)| **it != self.leader(LOWER));
        others.map(|(name, _)| *name).collect()
    }

    fn report_lag(&mut self, seq: u64, nodes: &[&str], is_cut_off: bool) {
        let lag = Lag::new(seq, nodes.iter().map(|it| node(it)).collect(), is_cut_off);
        let (shard, token) = (self.key(LOWER), self.world.group(LOWER).token_last);
        self.report(self.leader(LOWER), ReplicaReport::Lag { shard, token, lag });
    }

    fn drain_leader(&mut self) {
        let node = self.world.group(LOWER).holder_node().unwrap().clone();
        let admission = NodeAdmission::Draining;
        (self.world.apply(Command::AdmitNode { node, admission })).unwrap();
    }

    fn successor(&self) -> Option<String> {
        Some(self.world.group(LOWER).successor()?.node.to_string())
    }

    /// For how many seconds the leader stays, up to a limit.
    fn seconds_until_revoked(&mut self) -> Option<u64> {
        (1..100).find(|_| {
            self.world.advance(1_000);
            self.world.group(LOWER).phase == Phase::Revoking
        })
    }
}

#[test]
fn member_that_lags_is_shown_and_gets_no_handover() {
    for at in 0..2 {
        let mut stores = Stores::at_level_4(&["a", "b", "c"]);
        let followers = stores.followers();
        let (lagging, other) = (followers[at], followers[1 - at]);
        stores.report_lag(1, &[lagging, "stranger"], false);
        let (state, name) = (stores.world.stored(), group(LOWER));
        let reader = state.shard_reader();
        let shard = reader.shard(&name).unwrap();
        let waits = format!("node {lagging:?} lags behind the leader");
        assert_eq!(reader.shard_waits_for(&name, shard), Some(waits));
        let replica = shard.replicas.iter().find(|it| it.node == node(lagging));
        let status = reader.replica_status(&name, replica.unwrap());
        assert_eq!(status, ReplicaStatus::Loading);
        let (_, health) = reader.shard_health(stores.world.now).next().unwrap();
        assert_eq!(health.under_replicated, 1);
        let (to, mode) = (Some(node(lagging)), TransferMode::Handover);
        let group = name.clone();
        (stores.world.apply(Command::Transfer { group, to, mode })).unwrap_err();
        stores.drain_leader();
        assert_eq!(stores.successor().as_deref(), Some(other));
    }
}

#[test]
fn drain_waits_while_all_followers_lag_and_a_late_report_does_nothing() {
    let mut stores = Stores::at_level_4(&["a", "b", "c"]);
    let followers = stores.followers();
    stores.report_lag(2, &followers, false);
    stores.drain_leader();
    stores.report_lag(1, &[], false);
    assert_eq!(stores.successor(), None);
    stores.report_lag(3, &followers[..1], false);
    assert_eq!(stores.successor().as_deref(), Some(followers[1]));
}

#[test]
fn declined_handover_goes_to_the_next_successor_soon_and_then_pauses() {
    let mut stores = Stores::at_level_4(&["a", "b", "c"]);
    let leader = stores.leader(LOWER);
    stores.drain_leader();
    let first = stores.successor().unwrap();
    stores.world.report_done(leader, LOWER, Report::Declined);
    stores.world.advance(1_000);
    assert_ne!(stores.successor().unwrap(), first);
    stores.world.report_done(leader, LOWER, Report::Declined);
    let pause_ms = stores.world.group(LOWER).spec.handover_deadline_ms;
    stores.world.advance(pause_ms - 1);
    assert_eq!(stores.successor(), None);
    stores.world.advance(1);
    assert_eq!(stores.successor(), Some(first));
}

#[test]
fn leaders_that_are_cut_off_are_replaced_ever_later_although_they_are_ahead() {
    let mut stores = Stores::at_level_4(&["a", "b", "c"]);
    let mut waits = Vec::new();
    for _ in 0..3 {
        let (leader, followers) = (stores.leader(LOWER), stores.followers());
        stores.report_lag(1, &followers, true);
        waits.push(stores.seconds_until_revoked().unwrap());
        stores.world.release(leader, LOWER, None);
        stores.answer(leader, LOWER, 1, 9);
        for name in followers {
            stores.answer(stores.sessions[name], LOWER, 1, 5);
        }
        assert_ne!(stores.leader(LOWER), leader);
    }
    assert_eq!(waits, [4, 6, 12]);
}

#[test]
fn leader_that_is_cut_off_stays_if_it_recovers_or_the_others_could_not_serve() {
    for (nodes, dies, recovers) in [
        (&["a", "b"][..], false, false),
        (&["a", "b", "c"], true, false),
        (&["a", "b", "c"], false, true),
    ] {
        let mut stores = Stores::at_level_4(nodes);
        let followers = stores.followers();
        stores.report_lag(1, &followers, true);
        if dies {
            stores.world.expire(&[stores.sessions[followers[0]]]);
        }
        if recovers {
            stores.report_lag(2, &followers[..1], false);
        }
        assert_eq!(stores.seconds_until_revoked(), None);
    }
}
