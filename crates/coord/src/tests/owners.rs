//! Names of nodes and agents belong to their first user.

use quorate_types::{AccessRole, FeatureLevel};

use super::access::{enable, grant, guarded, is_denied, revoke, role};
use super::world::*;
use crate::nodes::facts::Condition;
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
    let session = w.state.sessions().iter().last().unwrap().key;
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
fn a_common_prefix_lets_no_agent_act_for_another_team_s_node() {
    let mut w = two_teams();
    raise(&mut w);
    for user in ["db", "other"] {
        w.change("ada", grant(user, role(AccessRole::Node, "shared/")))
            .unwrap();
    }
    try_name(&mut w, "db").unwrap();
    let offer = Command::OfferSteps {
        session: w.session("other"),
        node: node("db"),
        labels: Default::default(),
        commands: Default::default(),
    };
    assert!(is_owned(&w.by("other", offer.clone())));
    w.change("ada", grant("other", role(AccessRole::Node, "orders/")))
        .unwrap();
    w.by("other", offer).unwrap();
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

#[test]
fn a_user_adopts_a_session_whose_certificate_names_no_user() {
    let mut w = two_teams();
    raise(&mut w);
    w.change("ada", crate::AccessChange::Disable).unwrap();
    let (shared, own) = (w.session("certificate"), w.session("other"));
    w.change("ada", enable()).unwrap();
    let adopt = |session| Command::Names(NameCommand::Adopt { session });
    w.by("db", adopt(shared)).unwrap();
    assert!(is_denied(&w.by("other", adopt(shared))));
    assert!(is_denied(&w.by("db", adopt(own))));
}

#[test]
fn an_ownerless_session_keeps_its_tenures_and_wins_none_until_its_role_is_known() {
    use crate::AccessChange::Disable;
    for is_adopted in [true, false] {
        let mut w = two_teams();
        raise(&mut w);
        w.change("ada", Disable).unwrap();
        let [first, second] = ["n1", "n2"].map(|name| {
            let session = w.open(name);
            w.contend(session, "orders/1");
            session
        });
        w.change("ada", enable()).unwrap();
        assert_eq!(w.group("orders/1").holder(), Some(first.id));
        w.by("ada", Command::CloseSession { session: first })
            .unwrap();
        let adopt = Command::Names(NameCommand::Adopt { session: second });
        assert!(is_denied(&w.by("other", adopt.clone())));
        assert_eq!(w.group("orders/1").holder(), None);
        match is_adopted {
            true => w.by("db", adopt).unwrap(),
            false => w.change("ada", Disable).unwrap(),
        };
        assert_eq!(w.group("orders/1").holder(), Some(second.id));
    }
}

#[test]
fn an_agent_that_has_left_the_team_cannot_keep_its_node_from_leading() {
    let mut w = two_teams();
    raise(&mut w);
    let orders = || role(AccessRole::Node, "orders/");
    w.change("ada", grant("other", orders())).unwrap();
    w.session("db");
    let node = node_spec("db").name;
    let offer = crate::OperationCommand::Offer {
        session: w.session("other"),
        node: node.clone(),
        labels: [].into(),
        commands: [].into(),
        health: quorate_types::NodeHealth::Failing("sick".into()),
        service_start: w.state.sessions().service_start(&node).unwrap(),
        seq: 1,
    };
    w.by("other", Command::Operations(offer)).unwrap();
    let condition = |w: &World| w.state.nodes().facts(&node).condition;
    assert_eq!(condition(&w), Condition::Failing);
    w.change("ada", revoke("other", orders())).unwrap();
    assert_eq!(condition(&w), Condition::Well);
}

#[test]
fn nobody_attaches_a_key_to_a_lease_whose_owner_could_not_renew_it_then() {
    use crate::kv::{KvCaller, KvOp, Put, Txn};
    let mut w = two_teams();
    raise(&mut w);
    let auth_revision = w.state.auth().revision();
    let caller = |user: &str| {
        Some(KvCaller {
            user: user.to_owned(),
            auth_revision,
        })
    };
    for (id, owner, is_allowed) in [(7, "db", false), (8, "root", true), (9, "ada", true)] {
        w.by(
            owner,
            Command::GrantLease {
                caller: caller(owner),
                id,
                ttl_ms: 5_000,
            },
        )
        .unwrap();
        let put = KvOp::Put(Put {
            key: b"note".as_slice().into(),
            lease: id.cast_signed(),
            ..Put::default()
        });
        let nested = KvOp::Txn(Txn {
            compare: Vec::new(),
            success: vec![put.clone()],
            failure: Vec::new(),
        });
        for op in [put, nested] {
            let outcome = w.by(
                "ada",
                Command::Kv {
                    caller: caller("ada"),
                    op,
                },
            );
            assert_eq!(outcome.is_ok(), is_allowed, "{outcome:?}");
        }
    }
}
