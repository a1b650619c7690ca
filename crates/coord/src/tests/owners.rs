//! Names of nodes and agents belong to their first user.

use quorate_types::{AccessRole, FeatureLevel};

use super::access::{grant, guarded, is_denied, role};
use super::world::*;
use crate::{Command, NameCommand, Outcome, Rejection};

fn two_teams() -> World {
    let mut w = guarded();
    for (user, prefix) in [("db", "orders/"), ("other", "jobs/")] {
        w.change("ada", grant(user, role(AccessRole::Node, prefix)))
            .unwrap();
    }
    w
}

fn raise(w: &mut World) {
    let level = FeatureLevel(3);
    w.apply(Command::RaiseFeatureLevel { level }).unwrap();
}

/// Opens a session under the name `db`, and closes it.
fn try_name(w: &mut World, user: &str) -> Outcome {
    let node = Some(node_spec("db"));
    let opened = w.by(
        user,
        Command::OpenSession {
            ttl_ms: 1_000,
            node,
        },
    )?;
    let session = w.state.sessions().last().unwrap().key;
    w.by(user, Command::CloseSession { session }).unwrap();
    Ok(opened)
}

fn is_owned(outcome: &Outcome) -> bool {
    matches!(outcome, Err(Rejection::NameOwned { .. }))
}

#[test]
fn name_of_a_node_stays_with_its_user_until_it_is_released() {
    let mut w = two_teams();
    let session = w.session("db");
    raise(&mut w);
    w.by("db", Command::CloseSession { session }).unwrap();
    w.state = w.stored();
    assert!(is_owned(&try_name(&mut w, "other")));
    try_name(&mut w, "db").unwrap();
    let release = Command::Names(NameCommand::Release { node: node("db") });
    assert!(is_denied(&w.by("other", release.clone())));
    w.by("ada", release).unwrap();
    try_name(&mut w, "other").unwrap();
    assert!(is_owned(&try_name(&mut w, "db")));
}

#[test]
fn name_of_an_agent_stays_with_its_user() {
    let mut w = two_teams();
    raise(&mut w);
    let [db, other] = ["db", "other"].map(|user| w.session(user));
    let offer = |session| Command::OfferSteps {
        session,
        node: node("n1"),
        labels: Default::default(),
        commands: Default::default(),
    };
    w.by("db", offer(db)).unwrap();
    w.by("db", Command::CloseSession { session: db }).unwrap();
    assert!(is_owned(&w.by("other", offer(other))));
}

#[test]
fn name_that_is_unused_for_a_month_is_free_again() {
    let mut w = two_teams();
    raise(&mut w);
    try_name(&mut w, "db").unwrap();
    w.now = w.now.plus_ms(31 * 24 * 3_600_000);
    w.session("other");
    try_name(&mut w, "other").unwrap();
}
