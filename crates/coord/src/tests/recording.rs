//! What the record says.

use quorate_record::{Change, Item, Moved, Subject};

use super::access::LEVEL;
use super::world::{World, group, plain};
use crate::{AccessChange, Command, Event, Restore};

fn turn(world: &mut World, is_on: bool) {
    let change = AccessChange::Record { is_on };
    world.request_as(1, Command::Access { change }).unwrap();
}

/// A world whose changes are recorded.
fn recorded() -> World {
    let mut world = World::new();
    world
        .apply(Command::RaiseFeatureLevel { level: LEVEL })
        .unwrap();
    turn(&mut world, true);
    world
}

/// The items that the last command made.
fn items(world: &World) -> Vec<Item> {
    let items = world.events.iter().filter_map(|event| match event {
        Event::Recorded { item, .. } => Some(Item::decode(&item.encode()).unwrap()),
        _ => None,
    });
    items.collect()
}

#[test]
fn an_order_is_recorded_once_however_often_it_is_sent() {
    let mut world = recorded();
    let create = || Command::CreateGroups {
        groups: vec![(group("orders/1"), plain())],
    };
    world.request_as(7, create()).unwrap();
    let [item] = &items(&world)[..] else {
        panic!("{:?}", world.events)
    };
    assert_eq!(item.by.as_str(), "tester");
    let created = Change::Ordered {
        what: world.state.now().text(quorate_text::Message::CreateGroup {
            group: group("orders/1"),
        }),
        on: vec![Subject::Group(group("orders/1"))],
        approvals: None,
    };
    assert_eq!(item.changes, [created]);
    world.request_as(7, create()).unwrap();
    assert!(items(&world).is_empty());
    world.request_as(8, create()).unwrap_err();
    assert!(items(&world).is_empty());
}

#[test]
fn the_end_of_a_session_is_one_item_with_all_that_it_led() {
    let mut world = recorded();
    for name in ["a", "b"] {
        world.create(name, plain());
    }
    let holder = world.open("n1");
    world.contend(holder, "a");
    world.contend(holder, "b");
    let sessions = vec![holder];
    let term = world.term;
    world
        .apply(Command::ExpireSessions { term, sessions })
        .unwrap();
    let [item] = &items(&world)[..] else {
        panic!("{:?}", world.events)
    };
    assert_eq!(item.by.as_str(), "quorate");
    let [Change::SessionEnded { node, .. }, Change::Tenures(moves)] = &item.changes[..] else {
        panic!("{item:?}")
    };
    assert_eq!(node.as_str(), "n1");
    let moves = moves.unpack(item.revision).unwrap();
    let ended = |name: &str| {
        let mut moves = moves.iter();
        moves.any(|it| it.group == group(name) && matches!(it.moved, Moved::Ended { .. }))
    };
    assert!(moves.len() == 2 && ended("a") && ended("b"), "{moves:?}");
}

#[test]
fn what_is_off_records_nothing_and_a_restored_cluster_begins_anew() {
    let mut world = recorded();
    let create = |name| Command::CreateGroups {
        groups: vec![(group(name), plain())],
    };
    world.request_as(7, create("a")).unwrap();
    let size = world.state.record().tree().size();
    assert_eq!(size, 2);
    let restore = Restore {
        ttl_ms_longest: 0,
        drift: Default::default(),
    };
    let restored = world.state.clone().restored(&restore);
    assert!(restored.record().is_recorded());
    assert_eq!(restored.record().tree().size(), 0);
    let change = AccessChange::Record { is_on: false };
    world.request_as(2, Command::Access { change }).unwrap();
    assert_eq!(items(&world).len(), 1, "the last item says so");
    world.request_as(8, create("b")).unwrap();
    assert_eq!(world.state.record().tree().size(), size + 1);
}

#[test]
fn an_election_at_a_deadline_is_not_by_the_user_of_the_next_order() {
    let mut world = recorded();
    world.raise(3);
    world.create("a", plain());
    // After a restore, groups are vacant until a deadline.
    world.adopt(world.state.clone().restored(&Restore {
        ttl_ms_longest: 1_000,
        drift: Default::default(),
    }));
    let session = world.open("n1");
    world.contend(session, "a");
    world.check("a", quorate_types::Phase::Vacant, None);
    world.now = world.now.plus_ms(60_000);
    let groups = vec![(group("b"), plain())];
    world.by("otto", Command::CreateGroups { groups }).unwrap();
    let [election, order] = &items(&world)[..] else {
        panic!("{:?}", items(&world))
    };
    assert_eq!(election.by.as_str(), "quorate");
    assert!(matches!(election.changes[..], [Change::Tenures(_)]));
    assert_eq!(order.by.as_str(), "otto");
    assert!(matches!(order.changes[..], [Change::Ordered { .. }]));
}

#[test]
fn keys_and_tenures_of_one_item_fit_into_a_message_together() {
    let mut world = recorded();
    world.raise(3);
    let node = world.open("n1");
    let names = Vec::from_iter((0..7_000).map(|it| group(&format!("{it:x<450}"))));
    let groups = names.iter().map(|it| (it.clone(), plain())).collect();
    world.apply(Command::CreateGroups { groups }).unwrap();
    let groups = names
        .into_iter()
        .map(|it| (it, Default::default()))
        .collect();
    world
        .apply(Command::Contend {
            session: node,
            groups,
        })
        .unwrap();
    let change = AccessChange::RecordKeys {
        prefix: String::new(),
        is_on: true,
    };
    world.request_as(2, Command::Access { change }).unwrap();
    world
        .apply(Command::CloseSession { session: node })
        .unwrap();
    let sizes = Vec::from_iter(items(&world).iter().map(|it| it.encode().len()));
    assert!(sizes.iter().sum::<usize>() > 6_000_000, "{sizes:?}");
    assert!(sizes.iter().all(|it| *it < 4_000_000), "{sizes:?}");
}

#[test]
fn an_outage_is_recorded_once_whichever_servers_send_it() {
    use quorate_types::{LogIndex, Outage, OutageCause, OutageId, TraceId, WallTime};

    let outage = |index, leaderless_ms| Outage {
        id: OutageId {
            index: LogIndex(index),
            session: None,
        },
        is_over: leaderless_ms > 4,
        cause: OutageCause::ServersDown,
        detail: "é".repeat(500),
        node: None,
        ending: None,
        began_ms: WallTime(1),
        servers_down_ms: 9,
        groups: 1,
        groups_unled: 0,
        leaderless_ms,
        leaderless_ms_max: leaderless_ms,
        tenures: Vec::new(),
        trace: TraceId(1),
    };
    let record = |outages| Command::Audit(crate::AuditCommand::Outages(outages));
    let mut world = recorded();
    world.apply(record(vec![outage(1, 5)])).unwrap_err();
    let level = crate::Rule::Outages.level();
    world.apply(Command::RaiseFeatureLevel { level }).unwrap();
    let revision = world.state.revision();
    for leaderless_ms in [3, 4, 5, 4] {
        world.apply(record(vec![outage(1, leaderless_ms)])).unwrap();
        let first = world.state.record().outages().iter().next().unwrap();
        assert_eq!(first.leaderless_ms, if first.is_over { 5 } else { 3 });
    }
    world
        .apply(record(vec![outage(1, 6), outage(2, 7)]))
        .unwrap();
    assert_eq!(items(&world)[0].changes.len(), 1);
    let kept = world.state.record().outages().iter();
    let kept = kept.map(|outage| (outage.leaderless_ms, outage.detail.len()));
    assert_eq!(Vec::from_iter(kept), [(5, 256), (7, 256)]);
    assert_eq!(world.state.revision(), revision, "clients see no change");

    let many = (3..1_000).map(|index| outage(index, 1)).collect();
    world.apply(record(many)).unwrap();
    assert_eq!(world.state.record().outages().iter().count(), 500);
}
