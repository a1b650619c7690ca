//! Access control: who may do what, and that nobody is locked out.

use quorate_types::{AccessGrant, AccessRole, Action, ContenderSpec, Principal, SessionKey};

use super::world::*;
use crate::kv::{AuthChange, AuthError, KvError, ROOT, Secret};
use crate::{AccessChange, Command, Outcome, Rejection, Reply, RequestKey, State};

pub(super) const LEVEL: quorate_types::FeatureLevel = quorate_types::FeatureLevel(2);

pub(super) fn user(name: &str) -> Principal {
    Principal::new(name).unwrap()
}

pub(super) fn role(role: AccessRole, prefix: &str) -> AccessGrant {
    let prefix = prefix.to_owned();
    AccessGrant { role, prefix }
}

pub(super) fn grant(name: &str, role: AccessGrant) -> AccessChange {
    AccessChange::Grant {
        user: user(name),
        grant: role,
    }
}

pub(super) fn revoke(name: &str, role: AccessGrant) -> AccessChange {
    AccessChange::Revoke {
        user: user(name),
        grant: role,
    }
}

pub(super) fn enable() -> AccessChange {
    let token_key = Secret::from(b"key".as_slice());
    AccessChange::Enable { token_key }
}

impl World {
    pub(super) fn by(&mut self, name: &str, command: Command) -> Outcome {
        self.index = self.index.next();
        let mut envelope = self.envelope(RequestKey::Unkeyed, command);
        envelope.principal = user(name);
        let mut events = Vec::new();
        let outcome = self
            .state
            .apply(self.index, self.term, &envelope, &mut events);
        self.events = events;
        self.state.check_invariants();
        outcome
    }

    pub(super) fn change(&mut self, name: &str, change: AccessChange) -> Outcome {
        self.by(name, Command::Access { change })
    }

    pub(super) fn session(&mut self, name: &str) -> SessionKey {
        let node = Some(node_spec(name));
        match self.by(
            name,
            Command::OpenSession {
                ttl_ms: 10_000,
                node,
            },
        ) {
            Ok(Reply::SessionOpened { session, .. }) => session,
            other => panic!("{other:?}"),
        }
    }
}

/// A cluster with the groups `jobs/1` and `orders/1`, where `ada` is the administrator.
pub(super) fn guarded() -> World {
    let mut world = World::new();
    world
        .apply(Command::RaiseFeatureLevel { level: LEVEL })
        .unwrap();
    let groups = ["jobs/1", "orders/1"].map(|name| (group(name), plain()));
    let groups = groups.to_vec();
    world.apply(Command::CreateGroups { groups }).unwrap();
    let admin = role(AccessRole::Admin, "");
    world.change("anonymous", grant("ada", admin)).unwrap();
    world.change("ada", enable()).unwrap();
    assert!(world.state.access().is_guarded());
    world
}

pub(super) fn is_denied(outcome: &Outcome) -> bool {
    matches!(outcome, Err(Rejection::Denied { .. }))
}

#[test]
fn a_role_is_needed_for_each_group() {
    let mut world = guarded();
    let operator = role(AccessRole::Operator, "orders/");
    world.change("ada", grant("otto", operator)).unwrap();
    let delete = |name| Command::DeleteGroup {
        group: group(name),
        expected: None,
    };
    assert!(is_denied(&world.by("otto", delete("jobs/1"))));
    assert!(is_denied(&world.by("eve", delete("orders/1"))));
    assert!(is_denied(&world.by("anonymous", delete("orders/1"))));
    assert!(world.by("otto", delete("orders/1")).is_ok());
    assert!(world.by("ada", delete("jobs/1")).is_ok());
    let node = node("n");
    let drain = Command::AdmitNode {
        node,
        admission: quorate_types::NodeAdmission::Draining,
    };
    // It concerns all groups.
    assert!(is_denied(&world.by("otto", drain)));
}

#[test]
fn a_batch_stands_only_where_its_caller_may() {
    let mut world = guarded();
    let nodes = role(AccessRole::Node, "jobs/");
    world.change("ada", grant("n1", nodes)).unwrap();
    let session = world.session("n1");
    let groups = ["jobs/1", "orders/1"].map(|name| (group(name), ContenderSpec::default()));
    let stand = Command::Contend {
        session,
        groups: groups.to_vec(),
    };
    let Ok(Reply::Partly { refused, .. }) = world.by("n1", stand) else {
        panic!("one of two groups is refused");
    };
    assert!(matches!(
        refused.as_slice(),
        [(1, Rejection::Denied { .. })]
    ));
    let led = world.state.group(&group("jobs/1")).unwrap();
    assert_eq!(led.holder(), Some(session.id));
}

#[test]
fn a_session_belongs_to_who_opened_it() {
    let mut world = guarded();
    for name in ["n1", "n2"] {
        let nodes = role(AccessRole::Node, "");
        world.change("ada", grant(name, nodes)).unwrap();
    }
    let session = world.session("n1");
    let close = Command::CloseSession { session };
    assert!(is_denied(&world.by("n2", close.clone())));
    let revoke = Command::RevokeSession {
        session: session.id,
    };
    assert!(is_denied(&world.by("n1", revoke)));
    assert!(world.by("n1", close).is_ok());
    // A lease's keys would let everybody end it who may write them; this one has none.
    world
        .by(
            "n1",
            Command::GrantLease {
                caller: caller("n1", &world.state),
                id: 7,
                ttl_ms: 60_000,
            },
        )
        .unwrap();
    let end = |caller| Command::RevokeLease { caller, id: 7 };
    let other = caller("n2", &world.state);
    assert!(is_denied(&world.by("n2", end(other))));
    let own = caller("n1", &world.state);
    assert!(world.by("n1", end(own)).is_ok());
}

pub(super) fn caller(name: &str, state: &State) -> Option<crate::kv::KvCaller> {
    Some(crate::kv::KvCaller {
        user: name.to_owned(),
        auth_revision: state.auth().revision(),
    })
}

#[test]
fn an_administrator_whose_name_cannot_log_in_prevents_no_lockout() {
    for (name, is_usable) in [("ada\r", false), ("ada", true)] {
        let mut world = World::new();
        let level = quorate_types::FeatureLevel(3);
        world.apply(Command::RaiseFeatureLevel { level }).unwrap();
        for change in [
            AuthChange::AddUser {
                name: name.into(),
                password: Some(b"hash".as_slice().into()),
            },
            AuthChange::GrantRole {
                user: name.into(),
                role: ROOT.into(),
            },
        ] {
            let caller = None;
            world.apply(Command::Auth { caller, change }).unwrap();
        }
        assert_eq!(world.change("anonymous", enable()).is_ok(), is_usable);
    }
}

#[test]
fn nobody_is_locked_out() {
    let mut world = World::new();
    world
        .apply(Command::RaiseFeatureLevel { level: LEVEL })
        .unwrap();
    assert_eq!(
        world.change("anonymous", enable()),
        Err(Rejection::NoAdmin),
        "there is no administrator"
    );
    let admin = || role(AccessRole::Admin, "");
    world.change("anonymous", grant("ada", admin())).unwrap();
    // `ada` has no password, and the caller has no certificate that says `ada`.
    assert_eq!(world.change("eve", enable()), Err(Rejection::NoAdmin));
    world.change("ada", enable()).unwrap();
    let last = world.change("ada", revoke("ada", admin()));
    assert_eq!(last, Err(Rejection::NoAdmin));
    let root = world.change("ada", revoke(ROOT, admin()));
    assert_eq!(root, Err(Rejection::NoAdmin), "the servers act as root");
    let name = "ada".to_owned();
    for change in [AuthChange::DeleteUser { name }, AuthChange::Disable] {
        let caller = caller("ada", &world.state);
        let refused = world.by("ada", Command::Auth { caller, change });
        let expected = KvError::Auth(AuthError::InvalidManagement);
        assert_eq!(refused, Err(Rejection::Kv(expected)));
    }
}

#[test]
fn only_administrators_change_roles_once_the_key_space_has_users() {
    let mut world = World::new();
    world
        .apply(Command::RaiseFeatureLevel { level: LEVEL })
        .unwrap();
    let password = Some(Secret::from(b"hash".as_slice()));
    let root = || ROOT.to_owned();
    for change in [
        AuthChange::AddUser {
            name: root(),
            password,
        },
        AuthChange::GrantRole {
            user: root(),
            role: root(),
        },
        AuthChange::Enable {
            token_key: Secret::from(b"key".as_slice()),
        },
    ] {
        let caller = None;
        world
            .apply(Command::Auth { caller, change })
            .expect("authentication is off");
    }
    let admin = || role(AccessRole::Admin, "");
    assert!(is_denied(&world.change("eve", grant("eve", admin()))));
    assert!(world.change(ROOT, grant("ada", admin())).is_ok());

    let level = quorate_types::FeatureLevel(3);
    world.apply(Command::RaiseFeatureLevel { level }).unwrap();
    let locked_out = world.change(ROOT, revoke(ROOT, admin()));
    assert_eq!(locked_out, Err(Rejection::NoAdmin));
}

#[test]
fn turning_it_off_leaves_the_key_space_as_it_was() {
    let mut world = guarded();
    assert!(world.state.auth().is_enabled());
    world.change("ada", AccessChange::Disable).unwrap();
    assert!(!world.state.access().is_guarded() && !world.state.auth().is_enabled());
    let delete = Command::DeleteGroup {
        group: group("jobs/1"),
        expected: None,
    };
    assert!(world.by("eve", delete).is_ok());
}

#[test]
fn a_deleted_user_leaves_no_roles_to_the_next_one() {
    let mut world = guarded();
    let operator = || role(AccessRole::Operator, "");
    world.change("ada", grant("otto", operator())).unwrap();
    let caller = caller("ada", &world.state);
    let name = "otto".to_owned();
    let change = AuthChange::DeleteUser { name };
    world.by("ada", Command::Auth { caller, change }).unwrap();
    let viewer = role(AccessRole::Viewer, "");
    world.change("ada", grant("otto", viewer)).unwrap();
    let on = Some("jobs/1");
    assert!(
        world
            .state
            .roles()
            .allow(&user("otto"), Action::View, on)
            .is_ok()
    );
    assert!(
        world
            .state
            .roles()
            .allow(&user("otto"), Action::Transfer, on)
            .is_err()
    );
    assert!(matches!(
        world.change("ada", revoke("otto", operator())),
        Err(Rejection::NotGranted { .. })
    ));
}

#[test]
fn roles_are_part_of_the_stored_state() {
    let mut world = guarded();
    let operator = role(AccessRole::Operator, "orders/");
    world.change("ada", grant("otto", operator)).unwrap();
    let bytes = postcard::to_allocvec(&world.state).unwrap();
    let read: State = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(read.digest(), world.state.digest());
    assert!(read.roles().grants().eq(world.state.roles().grants()));
    // Older servers can read the state of a cluster that they are still part of.
    let old = State::new();
    let bytes = postcard::to_allocvec(&old).unwrap();
    let read: State = postcard::from_bytes(&bytes).unwrap();
    assert_eq!(read.digest(), old.digest());
}

#[test]
fn a_refusal_names_the_role_that_is_missing() {
    let denied = |action, on: Option<&str>| {
        let denied = Rejection::Denied {
            caller: user("eve"),
            action,
            role: action.role(),
            on: on.map(str::to_owned),
        };
        denied.to_string()
    };
    assert_eq!(
        denied(Action::Transfer, Some("jobs/1")),
        "\"eve\" lacks the role `operator` for \"jobs/1\", which `transfer` takes"
    );
    assert_eq!(
        denied(Action::Drain, Some("")),
        "\"eve\" lacks the role `operator` for the whole cluster, which `drain` takes"
    );
    assert_eq!(
        denied(Action::Contend, None),
        "\"eve\" lacks the role `node`, which `contend` takes"
    );
}
