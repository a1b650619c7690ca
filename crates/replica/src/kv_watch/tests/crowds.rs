//! The order in which many watches of one stream catch up.

use super::*;

fn from_start() -> KvWatchSpec {
    KvWatchSpec {
        start_revision: 1,
        ..spec("a", "")
    }
}

/// Watches of a key that are 5,000 revisions behind, of which every `step`th changes that key.
fn crowd(watches: usize, step: usize) -> (Hub, KvStreamId, Log) {
    let mut log = Log::new();
    for at in 0..5_000 {
        log.write(&[(if at % step == 0 { "a" } else { "b" }, Some("1"))]);
    }
    let (mut hub, stream) = hub(&log);
    (0..watches).for_each(|_| hub.create(stream, &from_start(), log.revision));
    (hub, stream, log)
}

fn read_piece(hub: &mut Hub, stream: KvStreamId, log: &Log) -> Vec<KvNotice> {
    let caught = hub.take(stream).catch_up.unwrap().scan(log);
    hub.settle(caught)
}

/// Creates a watch of a key that never changes, as a lock's waiter does.
fn create_waiter(hub: &mut Hub, stream: KvStreamId, log: &Log, start_revision: i64) -> WatchKey {
    let mut spec = spec("lock", "");
    (spec.id, spec.start_revision) = (-7, start_revision);
    hub.create(stream, &spec, log.revision);
    hub.streams[&stream].watches[&-7]
}

/// Returns how many watches of a [`crowd`] finish first, and after how many events.
fn served_until_one_is_synced(watches: usize, step: usize) -> (usize, usize) {
    let (mut hub, stream, log) = crowd(watches, step);
    let mut sent = 0;
    while hub.stats().behind == watches {
        let caught = hub.take(stream).catch_up.unwrap().scan(&log);
        sent += caught.found.values().map(Vec::len).sum::<usize>();
        hub.settle(caught);
    }
    let synced = watches - hub.stats().behind;
    drain(&mut hub, stream, &log);
    assert_eq!(hub.stats().behind, 0);
    (synced, sent)
}

#[test]
fn busy_watches_of_a_stream_catch_up_a_few_at_a_time_and_quiet_ones_together() {
    let (synced, sent) = served_until_one_is_synced(300, 1);
    assert!(synced == 4 && sent < 45_000, "{synced} after {sent} events");
    assert_eq!(served_until_one_is_synced(300, 100), (300, 300 * 50));
    assert_eq!(served_until_one_is_synced(6, 1).0, 1);
}

/// Six clients each start a new watch when theirs has caught up. Returns the ids in that order.
fn finishing_order(cancelled: Option<i64>) -> Vec<i64> {
    let (mut hub, stream, log) = crowd(6, 1);
    if let Some(id) = cancelled {
        read_piece(&mut hub, stream, &log);
        hub.cancel(stream, id, log.revision);
        hub.create(stream, &from_start(), log.revision);
    }
    let mut order = Vec::new();
    while order.len() < 10 {
        for notice in read_piece(&mut hub, stream, &log) {
            if let KvNotice::Events { id, revision, .. } = notice
                && revision == log.revision
            {
                order.push(id);
                hub.cancel(stream, id, log.revision);
                hub.create(stream, &from_start(), log.revision);
            }
        }
    }
    order
}

#[test]
fn new_watches_do_not_starve_older_ones() {
    assert_eq!(finishing_order(None), Vec::from_iter(0..10));
}

#[test]
fn after_a_missed_deadline_the_more_patient_go_first_and_then_the_newest_for_a_while() {
    assert_eq!(finishing_order(Some(1)), [0, 7, 8, 9, 10, 11, 12, 2, 3, 4]);
}

/// The pieces that a watch of an unused key needs among 200 that replay again and again.
fn pieces_among_replays(start_revision: i64, step: usize) -> usize {
    let (mut hub, stream, log) = crowd(200, step);
    let waiter = create_waiter(&mut hub, stream, &log, start_revision);
    for pieces in 1..2_000 {
        read_piece(&mut hub, stream, &log);
        if hub.watches[&waiter].synced {
            return pieces;
        }
        if hub.stats().behind <= 200 {
            hub.create(stream, &from_start(), log.revision);
        }
    }
    panic!("the watch starves");
}

#[test]
fn replays_do_not_hold_up_a_quiet_watch_wherever_it_begins() {
    for (start_revision, step) in [(4_990, 1), (3_000, 1), (1, 1), (4_990, 100)] {
        let pieces = pieces_among_replays(start_revision, step);
        assert!(pieces < 10, "{pieces} from {start_revision}");
    }
}

#[test]
fn a_new_replay_before_each_piece_does_not_starve_a_quiet_watch() {
    for (start_revision, step) in [(4_990, 1), (4_990, 100), (1, 1), (1, 100)] {
        let (mut hub, stream, log) = crowd(0, step);
        let waiter = create_waiter(&mut hub, stream, &log, start_revision);
        let has_caught_up = (0..16).any(|_| {
            hub.create(stream, &from_start(), log.revision);
            read_piece(&mut hub, stream, &log);
            hub.watches[&waiter].synced
        });
        assert!(has_caught_up, "from {start_revision}, with step {step}");
    }
}

#[test]
fn a_dropped_piece_does_not_use_up_the_turn_of_its_watches() {
    for pieces_before in 1..=2 {
        let (mut hub, stream, log) = crowd(200, 1);
        (0..pieces_before).for_each(|_| drop(read_piece(&mut hub, stream, &log)));
        let waiter = create_waiter(&mut hub, stream, &log, 4_990);
        for _ in 0..2 {
            drop(hub.take(stream));
            read_piece(&mut hub, stream, &log);
        }
        assert!(hub.watches[&waiter].synced, "after {pieces_before}");
    }
}

#[test]
fn a_quiet_watch_does_not_starve_between_new_ones_that_are_more_and_less_behind() {
    let (mut hub, stream, log) = crowd(0, 100);
    let waiter = create_waiter(&mut hub, stream, &log, 2_500);
    let has_caught_up = (0..8).any(|_| {
        for start_revision in [1, 4_990] {
            let mut spec = from_start();
            spec.start_revision = start_revision;
            hub.create(stream, &spec, log.revision);
        }
        read_piece(&mut hub, stream, &log);
        hub.watches[&waiter].synced
    });
    assert!(has_caught_up);
}
