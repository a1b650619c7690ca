//! Polls at level 4 of freshest groups that have shown no data: which copy answers.

use quorate_types::*;

use super::world::{World, done, node_spec, plain};
use crate::*;

const TTL_MS: u64 = 1_000;

struct Nodes {
    w: World,
    is_full: bool,
}

impl Nodes {
    fn new(is_full: bool) -> Self {
        let mut w = World::new();
        w.raise(4);
        let policy = ElectionPolicy::Freshest { answers_min: None };
        w.create("g", GroupSpec { policy, ..plain() });
        Self { w, is_full }
    }

    /// `a` was elected at position 0, and `b` and `c` joined afterwards.
    fn led(is_full: bool) -> (Self, [SessionKey; 3]) {
        let mut nodes = Self::new(is_full);
        let sessions = ["a", "b", "c"].map(|name| nodes.join(node_spec(name)));
        nodes.w.check("g", Phase::Active, Some(sessions[0]));
        nodes.w.advance(TTL_MS);
        (nodes, sessions)
    }

    fn join(&mut self, spec: NodeSpec) -> SessionKey {
        let session = self.w.open_spec(spec);
        self.w.contend(session, "g");
        self.w.advance(10);
        self.answer(&[session]);
        session
    }

    fn restart(&mut self, session: SessionKey, name: &str) -> SessionKey {
        self.w.expire(&[session]);
        self.join(node_spec(name))
    }

    /// These answer with position 0, if there is a poll.
    fn answer(&mut self, sessions: &[SessionKey]) {
        for &session in sessions {
            if self.w.group("g").phase != Phase::Polling {
                return;
            }
            let (tenure, position) = (self.w.group("g").tenure_key().unwrap(), Position(0));
            if self.is_full {
                let answer = PollAnswer::at(DataPosition::default());
                let reports = vec![ReplicaReport::Answer { tenure, answer }];
                done(&(self.w).apply(Command::Shards(ShardCommand::Report { session, reports })));
            } else {
                (self.w).report_done(session, "g", Report::Polled { position });
            }
        }
    }

    fn fails_over(&mut self, leader: SessionKey, others: &[SessionKey]) -> bool {
        self.w.expire(&[leader]);
        self.w.state = self.w.stored();
        self.answer(others);
        self.w.group("g").phase == Phase::Active
    }
}

#[test]
fn group_without_writes_survives_one_leader_after_the_other() {
    for is_full in [false, true] {
        let (mut nodes, [a, b, c]) = Nodes::led(is_full);
        assert!(nodes.fails_over(a, &[b, c]));
        let a = nodes.join(node_spec("a"));
        nodes.w.advance(TTL_MS);
        let is_b = nodes.w.group("g").holder() == Some(b.id);
        let (leader, follower) = if is_b { (b, c) } else { (c, b) };
        assert!(nodes.fails_over(leader, &[a, follower]));
    }
}

#[test]
fn nodes_that_took_the_place_of_others_are_not_elected_at_zero() {
    for (is_full, names) in [(false, ["b", "c"]), (true, ["b", "c"]), (false, ["d", "e"])] {
        let (mut nodes, [a, b, c]) = Nodes::led(is_full);
        let others = [nodes.restart(b, names[0]), nodes.restart(c, names[1])];
        assert!(!nodes.fails_over(a, &others));
    }
}

#[test]
fn nodes_that_start_after_the_leaders_end_are_elected_at_zero_only_if_all_answer() {
    let (mut nodes, all) = Nodes::led(false);
    nodes.w.expire(&all);
    for name in ["b", "c", "stranger", "a"] {
        assert_eq!(nodes.w.group("g").holder(), None);
        nodes.join(node_spec(name));
    }
    assert_eq!(nodes.w.group("g").phase, Phase::Active);
}

#[test]
fn restarted_node_counts_once_it_has_followed_for_ten_minutes() {
    let (mut nodes, [a, b, c]) = Nodes::led(true);
    let b = nodes.restart(b, "b");
    nodes.w.advance(600_000);
    assert!(nodes.fails_over(a, &[b, c]));
}

#[test]
fn node_that_joins_while_the_leaders_session_runs_out_is_not_elected_at_zero() {
    let mut nodes = Nodes::new(true);
    let a = nodes.join(node_spec("a"));
    nodes.w.advance(TTL_MS);
    let b = nodes.join(node_spec("b"));
    assert!(!nodes.fails_over(a, &[b]));
}

#[test]
fn restarted_node_counts_once_the_leader_has_told_that_there_are_no_writes() {
    let (mut nodes, [a, b, c]) = Nodes::led(true);
    let (b, position) = (nodes.restart(b, "b"), Position(0));
    nodes.w.report_done(a, "g", Report::Ready { position });
    assert!(nodes.fails_over(a, &[b, c]));
}

#[test]
fn no_answer_at_zero_counts_once_the_leader_has_told_of_a_write() {
    let (mut nodes, [a, b, c]) = Nodes::led(true);
    let position = Position(1);
    nodes.w.report_done(a, "g", Report::Ready { position });
    assert!(!nodes.fails_over(a, &[b, c]));
}

#[test]
fn nodes_without_positions_or_fixed_names_follow_only_their_like() {
    let ephemeral = |name| NodeSpec {
        labels: [(EPHEMERAL_LABEL.to_owned(), "true".to_owned())].into(),
        ..node_spec(name)
    };
    for (first, is_led) in [(ephemeral("host-1"), true), (node_spec("db"), false)] {
        let mut nodes = Nodes::new(false);
        let first = nodes.join(first);
        nodes.w.expire(&[first]);
        nodes.join(ephemeral("host-2"));
        assert_eq!(nodes.w.group("g").phase == Phase::Active, is_led);
    }
}
