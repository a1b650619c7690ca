//! Revisions with more changes than fit into one piece, and events that do not fit into memory.

use super::*;

#[test]
fn a_large_revision_is_read_for_one_of_its_many_watches_at_a_time() {
    let mut log = Log::new();
    let (mut hub, stream) = hub(&log);
    for _ in 0..20 {
        hub.create(stream, &spec("k", "l"), log.revision);
    }
    let narrow = hub.open(2);
    hub.create(narrow, &spec("k0", ""), log.revision);
    let keys = Vec::from_iter((0..5_000).map(|it| format!("k{it}")));
    log.write(&Vec::from_iter(keys.iter().map(|it| (it.as_str(), None))));
    dispatch(&mut hub, &log);
    assert_eq!((hub.stats().behind, hub.stats().queued_events), (20, 1));
    let catch_up = hub.take(stream).catch_up.unwrap();
    assert_eq!(catch_up.large_revision(&log), Some(2));
    let mut told = hub.settle(catch_up.scan(&log));
    assert_eq!(told.len(), 1);
    told.extend(drain(&mut hub, stream, &log));
    let is_whole =
        |it: &KvNotice| matches!(it, KvNotice::Events { events, .. } if events.len() == 5_000);
    assert!(told.len() == 20 && told.iter().all(is_whole));
}

#[test]
fn dispatch_leaves_a_huge_revision_to_the_catch_up_of_its_only_watch() {
    let mut log = Log::new();
    let (mut hub, stream) = hub(&log);
    hub.create(stream, &spec("k", "l"), log.revision);
    let keys = Vec::from_iter((0..40_000).map(|it| format!("k{it}")));
    log.write(&Vec::from_iter(keys.iter().map(|it| (it.as_str(), None))));
    assert!(hub.dispatch(&log, &mut Vec::new()), "it stops early");
    dispatch(&mut hub, &log);
    let told = drain(&mut hub, stream, &log);
    assert!(matches!(told.last(), Some(KvNotice::Events { events, .. }) if events.len() == 40_000));
}

#[test]
fn a_long_revision_is_dispatched_in_slices_and_reaches_each_watch_whole() {
    let mut log = Log::new();
    let (mut hub, stream) = hub(&log);
    for (key, end) in [("k0", ""), ("k9998", "l"), ("k1", "")] {
        hub.create(stream, &spec(key, end), log.revision);
    }
    log.write(&[("k0", Some("before"))]);
    log.delete_all((0..10_000).map(|it| format!("k{it}")));
    for _ in 0..4 {
        assert!(hub.dispatch(&log, &mut Vec::new()));
    }
    let told = short(&drain(&mut hub, stream, &log));
    assert_eq!(told, ["+0@1", "+1@1", "+2@1", "0:k0=before@2"]);
    // Dispatch has passed the key of both.
    let late = KvWatchSpec {
        start_revision: 3,
        ..spec("k1", "")
    };
    hub.create(stream, &late, log.revision);
    hub.cancel(stream, 2, log.revision);
    dispatch(&mut hub, &log);
    assert_eq!(hub.stats().behind, 1);
    let told = short(&drain(&mut hub, stream, &log));
    assert_eq!(told[2..], ["0:-k0@3", "1:-k9998,-k9999@3", "3:-k1@3"]);
}

#[test]
fn watches_on_parts_of_a_long_revision_stay_synced_beside_one_on_all_of_it() {
    let mut log = Log::new();
    let (mut hub, wide) = hub(&log);
    hub.create(wide, &spec("0", "a"), log.revision);
    for part in (0..100).chain(0..100) {
        let stream = hub.open(2);
        let (key, end) = (format!("{part}/"), format!("{part}0"));
        hub.create(stream, &spec(&key, &end), log.revision);
    }
    log.delete_all((0..50_000).map(|it| format!("{}/{it}", it / 500)));
    dispatch(&mut hub, &log);
    assert_eq!(
        (hub.stats().behind, hub.stats().queued_events),
        (1, 100_000)
    );
}

#[test]
fn a_watch_whose_events_do_not_fit_into_memory_ends_alone_and_is_told_so() {
    let mut log = Log::new();
    log.delete_all((0..10_000).map(|it| format!("k{it}")));
    let (mut hub, stream) = hub(&log);
    for (key, end) in [("k", "l"), ("k7", "")] {
        let replay = KvWatchSpec {
            start_revision: 2,
            ..spec(key, end)
        };
        hub.create(stream, &replay, log.revision);
    }
    let mut wide = hub.take(stream).catch_up.unwrap();
    let all_bytes = wide.fit(&log, 2, usize::MAX);
    assert_eq!(wide.fit(&log, 2, 1_000), all_bytes);
    let told = hub.settle(wide.give_up(&log, 2));
    assert_eq!(short(&told), ["!0 compacted 3"]);
    let mut narrow = hub.take(stream).catch_up.unwrap();
    assert_eq!(narrow.fit(&log, 2, 1_000), all_bytes / 10_000);
    assert_eq!(short(&hub.settle(narrow.scan(&log))), ["1:-k7@2"]);
    hub.check_invariants();
}

#[test]
fn a_long_revision_is_queued_only_as_far_as_memory_is_left() {
    let mut log = Log::new();
    let (mut hub, stream) = hub(&log);
    hub.create(stream, &spec("k", "l"), log.revision);
    hub.create(stream, &spec("k4999", ""), log.revision);
    log.delete_all((0..5_000).map(|it| format!("k{it}")));
    hub.note_room(100_000);
    dispatch(&mut hub, &log);
    assert_eq!((hub.stats().behind, hub.stats().queued_events), (1, 1));
}

#[test]
fn without_memory_only_a_watch_that_keeps_up_stays_synced_and_none_misses_a_change() {
    let mut log = Log::new();
    let (mut hub, slow) = hub(&log);
    let quick = hub.open(2);
    for stream in [slow, quick] {
        hub.create(stream, &spec("k", ""), log.revision);
        hub.take(stream);
    }
    hub.note_room(0);
    for _ in 0..20 {
        log.write(&[("k", Some("v"))]);
        dispatch(&mut hub, &log);
        assert_eq!(hub.take(quick).notices.len(), 1);
    }
    assert_eq!((hub.stats().behind, hub.stats().queued_events), (1, 4));
    let told = short(&drain(&mut hub, slow, &log)).concat();
    assert_eq!(told.matches("k=v").count(), 20);
}
