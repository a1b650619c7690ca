//! The estimate of what an entry changes is never small for a large entry.

use super::world::{World, done, group, plain};
use crate::kv::{
    Access, AuthChange, DeleteRange, KeyRange, KvCaller, KvOp, Permission, Put, Range, Secret,
    SortTarget,
};
use crate::*;
use quorate_types::*;

const GROUPS: usize = 300;

fn effort(w: &World, command: Command) -> usize {
    w.state
        .effort(&w.envelope(RequestKey::Internal, command), usize::MAX)
}

#[test]
fn effort_follows_the_groups_sessions_and_keys_that_a_command_touches() {
    let mut w = World::new();
    let names: Vec<_> = (0..GROUPS).map(|at| group(&format!("g{at}"))).collect();
    let groups = names.iter().map(|name| (name.clone(), plain())).collect();
    let create = Command::CreateGroups { groups };
    assert_eq!(effort(&w, create.clone()), GROUPS);
    done(&w.apply(create));
    let (busy, idle) = (w.open("busy"), w.open("idle"));
    let contend = |session| Command::Contend {
        session,
        groups: names
            .iter()
            .map(|name| (name.clone(), ContenderSpec::default()))
            .collect(),
    };
    assert_eq!(effort(&w, contend(busy)), GROUPS);
    done(&w.apply(contend(busy)));
    let close = |session| Command::CloseSession { session };
    let expire = |sessions: &[SessionKey]| Command::ExpireSessions {
        term: w.term,
        sessions: sessions.to_vec(),
    };
    assert!(effort(&w, close(busy)) >= GROUPS);
    assert!(effort(&w, close(idle)) <= 2);
    assert!(effort(&w, expire(&[idle, busy])) >= GROUPS);
    assert!(effort(&w, Command::RevokeSession { session: busy.id }) >= GROUPS);
    let drain = |node: &str| Command::AdmitNode {
        node: super::world::node(node),
        admission: NodeAdmission::Draining,
    };
    assert!(effort(&w, drain("busy")) >= GROUPS);
    assert!(effort(&w, drain("idle")) <= 2);
    // Counting stops at the given number.
    let envelope = w.envelope(RequestKey::Internal, expire(&[busy, busy, busy]));
    assert!((10..=3 * GROUPS).contains(&w.state.effort(&envelope, 10)));
}

#[test]
fn effort_of_a_range_is_its_keys_and_more_if_they_are_sorted() {
    let mut w = World::new();
    let kv = |op| Command::Kv { caller: None, op };
    for at in 0..50 {
        let put = Put {
            key: format!("k{at:02}").as_str().into(),
            ..Put::default()
        };
        assert_eq!(effort(&w, kv(KvOp::Put(put.clone()))), 1);
        let request = RequestKey::Unkeyed;
        w.request(request, kv(KvOp::Put(put))).unwrap();
    }
    let deletion = |range_end: &str| {
        let range = KeyRange {
            key: "k".into(),
            range_end: range_end.into(),
        };
        kv(KvOp::DeleteRange(DeleteRange {
            range,
            prev_kv: false,
        }))
    };
    assert_eq!(effort(&w, deletion("l")), 51);
    assert_eq!(effort(&w, deletion("k1")), 11);
    let sorted = KvOp::Range(Range {
        range: KeyRange {
            key: "k".into(),
            range_end: "k1".into(),
        },
        sort_target: SortTarget::Value,
        ..Range::default()
    });
    assert_eq!(effort(&w, kv(sorted)), 111);
}

#[test]
fn effort_of_a_leased_put_counts_each_permitted_range_that_its_check_may_visit() {
    let mut w = World::new();
    let lease = w.open_client().id.0.cast_signed();
    let put = |caller, key: &str| {
        let key = key.into();
        let op = KvOp::Put(Put {
            key,
            lease,
            ..Put::default()
        });
        Command::Kv { caller, op }
    };
    let mut changes = Vec::new();
    for name in ["root", "app"].map(String::from) {
        changes.extend([
            AuthChange::AddRole { name: name.clone() },
            AuthChange::AddUser {
                name: name.clone(),
                password: None,
            },
            AuthChange::GrantRole {
                user: name.clone(),
                role: name,
            },
        ]);
    }
    for key in (0..50).map(|at| format!("k{at:02}")) {
        w.request(RequestKey::Unkeyed, put(None, &key)).unwrap();
        let range = KeyRange {
            key: key.as_str().into(),
            range_end: "".into(),
        };
        let (role, access) = ("app".into(), Access::Write);
        let permission = Permission { access, range };
        changes.push(AuthChange::GrantPermission { role, permission });
    }
    let token_key = Secret::from(b"key".as_slice());
    changes.push(AuthChange::Enable { token_key });
    for change in changes {
        let caller = None;
        w.apply(Command::Auth { caller, change }).unwrap();
    }
    for (user, expected) in [("root", 1), ("app", 51)] {
        let caller = KvCaller {
            user: user.into(),
            ..KvCaller::server()
        };
        assert_eq!(effort(&w, put(Some(caller), "k00")), expected);
    }
}
