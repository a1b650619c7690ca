//! Polls at level 3 among nodes that answer with one number: whose answer counts, and accepting a
//! loss.

use quorate_types::*;

use super::world::{World, done, group, node, plain};
use crate::*;

fn answer(w: &mut World, session: SessionKey, position: u64) {
    let position = Position(position);
    w.report_done(session, "g", Report::Polled { position });
}

/// A freshest group `g` without contenders.
fn vacant(answers_min: Option<u32>) -> World {
    let mut w = World::new();
    w.raise(3);
    let policy = ElectionPolicy::Freshest { answers_min };
    w.create("g", GroupSpec { policy, ..plain() });
    w
}

/// `a` leads, and `b` and `c` contend.
fn led(answers_min: Option<u32>) -> (World, [SessionKey; 3]) {
    let mut w = vacant(answers_min);
    let nodes = ["a", "b", "c"].map(|name| w.open(name));
    nodes.iter().for_each(|it| w.contend(*it, "g"));
    for (session, position) in nodes.into_iter().zip([2, 1, 1]) {
        if w.group("g").phase == Phase::Polling {
            answer(&mut w, session, position);
        }
    }
    w.check("g", Phase::Active, Some(nodes[0]));
    (w, nodes)
}

fn answer_in_full(w: &mut World, session: SessionKey, token: u64, offset: u64) {
    let token = FencingToken(token);
    let reports = vec![ReplicaReport::Answer {
        tenure: w.group("g").tenure_key().unwrap(),
        answer: PollAnswer::at(DataPosition { token, offset }),
    }];
    done(&w.apply(Command::Shards(ShardCommand::Report { session, reports })));
}

fn join(w: &mut World, name: &str) -> SessionKey {
    let session = w.open(name);
    w.contend(session, "g");
    session
}

fn accept_loss(w: &mut World, seen: Revision) -> Outcome {
    let name = group("g");
    w.apply(Command::Shards(ShardCommand::AcceptLoss { name, seen }))
}

#[test]
fn closed_node_with_the_newest_data_leads_and_then_hands_over() {
    for admission in [NodeAdmission::Cordoned, NodeAdmission::Draining] {
        let (mut w, [a, b, c]) = led(Some(2));
        w.apply(Command::AdmitNode {
            node: node("b"),
            admission,
        })
        .unwrap();
        w.expire(&[a]);
        answer(&mut w, c, 50);
        answer(&mut w, b, 100);
        w.check("g", Phase::Draining, Some(b));
        w.release(b, "g", Some(100));
        w.report_done(
            c,
            "g",
            Report::Ready {
                position: Position(100),
            },
        );
        w.check("g", Phase::Active, Some(c));
    }
}

#[test]
fn empty_contenders_do_not_make_a_quorum() {
    let (mut w, [a, b, c]) = led(Some(2));
    let (d, e) = (join(&mut w, "d"), join(&mut w, "e"));
    w.expire(&[a]);
    for (session, position) in [(d, 0), (e, 0), (c, 50)] {
        answer(&mut w, session, position);
        w.check("g", Phase::Polling, None);
    }
    answer(&mut w, b, 100);
    w.check("g", Phase::Active, Some(b));
}

#[test]
fn lone_survivor_waits_for_a_majority() {
    let (mut w, [a, b, c]) = led(None);
    w.expire(&[b]);
    w.expire(&[a]);
    answer(&mut w, c, 50);
    let silent = vec![node("a"), node("b")];
    let block = PollBlock::Votes {
        counted: 1,
        needed: 2,
        silent,
        wiped: Vec::new(),
    };
    assert_eq!(w.state.group_reader().poll_block(w.group("g")), Some(block));
    w.state = w.stored();
    let b = join(&mut w, "b");
    answer(&mut w, b, 100);
    w.check("g", Phase::Active, Some(b));
}

#[test]
fn nodes_that_were_replaced_or_left_long_ago_are_not_waited_for() {
    let (mut w, [a, mut b, c]) = led(None);
    for name in ["d", "e", "f"] {
        w.expire(&[b]);
        w.advance(10);
        b = join(&mut w, name);
    }
    w.advance(10);
    w.expire(&[a]);
    answer(&mut w, b, 7);
    answer(&mut w, c, 5);
    w.check("g", Phase::Active, Some(b));

    let (mut w, [a, b, c]) = led(None);
    w.expire(&[b]);
    w.advance(600_001);
    w.expire(&[a]);
    answer(&mut w, c, 5);
    w.check("g", Phase::Active, Some(c));
}

#[test]
fn later_token_beats_a_longer_tail() {
    let (mut w, [a, b, c]) = led(Some(2));
    w.expire(&[a]);
    answer_in_full(&mut w, b, 3, 900);
    answer_in_full(&mut w, c, 4, 10);
    w.check("g", Phase::Active, Some(c));
}

#[test]
fn successor_that_was_ready_too_early_does_not_win_a_release_without_a_position() {
    let (mut w, [a, b, c]) = led(None);
    let (to, mode) = (Some(node("b")), TransferMode::Handover);
    done(&w.apply(Command::Transfer {
        group: group("g"),
        to,
        mode,
    }));
    w.report_done(
        b,
        "g",
        Report::Ready {
            position: Position(5),
        },
    );
    w.release(a, "g", None);
    for (session, position) in [(b, 5), (c, 5), (a, 9)] {
        answer(&mut w, session, position);
    }
    // It leads for a while, so that `b` can catch up.
    w.check("g", Phase::Active, Some(a));
    w.advance(plain().handover_deadline_ms.max(1_000));
    w.check("g", Phase::Draining, Some(a));
}

#[test]
fn stale_contender_of_higher_priority_costs_the_leader_ever_fewer_tenures() {
    let (mut w, [a, b, c]) = led(None);
    w.contend_at(b, "g", 9);
    let mut tries_s = Vec::new();
    for second in 0..3_600 {
        w.advance(1_000);
        if w.group("g").phase == Phase::Draining {
            tries_s.push(second);
            w.release(a, "g", None);
            for (session, position) in [(b, 5), (c, 5), (a, 200)] {
                answer(&mut w, session, position);
            }
            w.check("g", Phase::Active, Some(a));
        }
    }
    let pauses_s = Vec::from_iter(tries_s.windows(2).map(|it| it[1] - it[0]));
    assert!(pauses_s.is_sorted() && pauses_s.len() < 16, "{pauses_s:?}");
    assert_eq!(pauses_s.last(), Some(&600));
}

#[test]
fn only_an_operator_who_saw_this_outage_accepts_its_loss() {
    let (mut w, [a, b, c]) = led(Some(2));
    let before = w.revision();
    accept_loss(&mut w, before).unwrap_err();
    w.release(a, "g", Some(101));
    for (session, position) in [(a, 0), (b, 0), (c, 3)] {
        let now = w.revision();
        accept_loss(&mut w, now).unwrap_err();
        answer(&mut w, session, position);
    }
    let [blocked] = &w.state.group_reader().blocked_groups(&group("g")).unwrap()[..] else {
        panic!("one group is blocked")
    };
    assert_eq!(blocked.block, PollBlock::Behind { released: 101 });
    assert_eq!(blocked.survivor.as_ref().unwrap().0, node("c"));
    accept_loss(&mut w, before).unwrap_err();
    let seen = w.revision();
    accept_loss(&mut w, seen.next()).unwrap_err();
    accept_loss(&mut w, seen).unwrap();
    w.check("g", Phase::Active, Some(c));
    // The lost position holds up no later election.
    w.expire(&[c]);
    answer(&mut w, a, 4);
    answer(&mut w, b, 4);
    assert_eq!(w.group("g").phase, Phase::Active);
}

#[test]
fn loss_is_not_accepted_once_the_survivor_that_was_shown_has_left() {
    let (mut w, [a, b, c]) = led(Some(3));
    w.expire(&[a]);
    answer(&mut w, b, 0);
    answer(&mut w, c, 100);
    let seen = w.revision();
    w.expire(&[c]);
    accept_loss(&mut w, seen).unwrap_err();
}

#[test]
fn loss_is_not_accepted_for_a_group_that_the_preview_did_not_list() {
    let (mut w, all) = led(Some(2));
    w.expire(&all);
    let seen = w.revision();
    assert_eq!(
        w.state.group_reader().blocked_groups(&group("g")).unwrap(),
        []
    );
    let b = join(&mut w, "b");
    answer(&mut w, b, 1);
    accept_loss(&mut w, seen).unwrap_err();
    // Later rounds of the same poll do not void a preview.
    let (seen, round) = (w.revision(), w.group("g").tenure_key());
    while w.group("g").tenure_key() == round {
        w.advance(1_000);
    }
    answer(&mut w, b, 1);
    accept_loss(&mut w, seen).unwrap();
}

#[test]
fn empty_newcomer_does_not_stand_in_for_a_voter_that_has_just_left() {
    let (mut w, [a, b, c]) = led(None);
    w.expire(&[b]);
    w.advance(10);
    let d = join(&mut w, "d");
    w.advance(10);
    w.expire(&[a]);
    let a = join(&mut w, "a");
    for (session, position) in [(a, 0), (d, 0), (c, 50)] {
        answer(&mut w, session, position);
    }
    w.check("g", Phase::Polling, None);
}

#[test]
fn nodes_without_positions_may_return_under_other_names() {
    let mut w = vacant(None);
    for name in ["host-1", "host-2"] {
        let session = join(&mut w, name);
        answer(&mut w, session, 0);
        w.check("g", Phase::Active, Some(session));
        w.expire(&[session]);
    }
}

#[test]
fn neither_strangers_nor_wiped_voters_outvote_the_missing_ones() {
    for answers_min in [None, Some(2)] {
        for answers in [[("d", 10), ("c", 50)], [("b", 0), ("c", 0)]] {
            let (mut w, nodes) = led(answers_min);
            w.expire(&nodes);
            for (name, position) in answers {
                let session = join(&mut w, name);
                answer(&mut w, session, position);
            }
            w.check("g", Phase::Polling, None);
        }
    }
}

/// Hands `g` over to `b`, which says that it is ready at this position.
fn hand_over(w: &mut World, b: SessionKey, ready: u64) {
    let (group, to, mode) = (group("g"), Some(node("b")), TransferMode::Handover);
    done(&w.apply(Command::Transfer { group, to, mode }));
    let position = Position(ready);
    w.report_done(b, "g", Report::Ready { position });
}

#[test]
fn holder_that_leaves_without_a_position_is_followed_by_a_poll() {
    let (mut w, [a, b, c]) = led(Some(2));
    hand_over(&mut w, b, 0);
    let groups = vec![group("g")];
    done(&w.apply(Command::Withdraw { session: a, groups }));
    w.release(a, "g", None);
    answer(&mut w, b, 50);
    answer(&mut w, c, 100);
    w.check("g", Phase::Active, Some(c));
}

#[test]
fn longer_tail_of_an_earlier_token_has_not_reached_a_released_position() {
    let (mut w, [a, b, c]) = led(None);
    let answer_all = |w: &mut World| {
        for (session, token, offset) in [(b, 10, 150), (c, 20, 99), (a, 20, 100)] {
            answer_in_full(w, session, token, offset);
        }
    };
    let (group, mode) = (group("g"), TransferMode::Force);
    done(&w.apply(Command::Transfer {
        group,
        to: None,
        mode,
    }));
    w.release(a, "g", None);
    answer_all(&mut w);
    w.check("g", Phase::Active, Some(a));
    w.advance(60_000);
    hand_over(&mut w, b, 150);
    w.release(a, "g", Some(100));
    answer_all(&mut w);
    assert_eq!(w.group("g").holder(), Some(a.id));
}

#[test]
fn restored_group_waits_for_the_voters_of_the_snapshot() {
    let (mut w, _) = led(None);
    let restore = Restore {
        ttl_ms_longest: 0,
        drift: DriftBound::default(),
    };
    w.adopt(w.state.clone().restored(&restore));
    let c = join(&mut w, "c");
    while w.group("g").phase == Phase::Vacant {
        w.advance(1_000);
    }
    answer(&mut w, c, 50);
    w.check("g", Phase::Polling, None);
}

#[test]
fn answer_with_a_token_does_not_beat_a_higher_offset_without_one() {
    let (mut w, [a, b, c]) = led(Some(2));
    w.expire(&[a]);
    answer(&mut w, b, 100);
    answer_in_full(&mut w, c, 3, 50);
    let block = PollBlock::TokenMissing(node("b"));
    assert_eq!(w.state.group_reader().poll_block(w.group("g")), Some(block));
}

#[test]
fn nodes_that_began_at_zero_with_full_answers_are_not_replaced_by_empty_ones() {
    let mut w = vacant(None);
    let a = join(&mut w, "a");
    answer_in_full(&mut w, a, 0, 0);
    w.check("g", Phase::Active, Some(a));
    w.expire(&[a]);
    let new = join(&mut w, "new");
    answer_in_full(&mut w, new, 0, 0);
    w.check("g", Phase::Polling, None);
}
