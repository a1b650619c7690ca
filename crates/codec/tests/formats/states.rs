//! States that a snapshot holds.

use std::collections::BTreeMap;

use quorate_coord::kv::{DeleteRange, KvOp, Put};
use quorate_coord::{
    AlarmAction, AlarmKind, Command, Envelope, NodeSpec, Reply, RequestKey, State,
};

use quorate_types::{
    GroupName, GroupSpec, LogIndex, NodeName, ReplicaId, Report, RequestId, SessionId, Term,
};

use crate::commands::{envelope, range};
use crate::values::{contender, group, node, spec};

/// [`state`], after peers deposed the holder of the plain group and one of them reported the next.
pub(crate) fn reported_state() -> State {
    let mut state = state();
    let mut events = Vec::new();
    let mut index = 3;
    let mut apply = |state: &mut State, command| {
        index += 1;
        let envelope = Envelope {
            request: RequestKey::Internal,
            ..envelope(command)
        };
        state
            .apply(LogIndex(index), Term(4), &envelope, &mut events)
            .unwrap()
    };
    let plain = GroupName::new("plain").unwrap();
    let holder = state.sessions().iter().next().unwrap().key;
    let peers = ["node-b", "node-c"].map(|name| {
        let command = Command::OpenSession {
            ttl_ms: 3_000,
            node: Some(NodeSpec {
                name: NodeName::new(name).unwrap(),
                ..node()
            }),
        };
        let Reply::SessionOpened { session, .. } = apply(&mut state, command) else {
            panic!("{name} did not open a session")
        };
        let groups = vec![(plain.clone(), contender())];
        apply(&mut state, Command::Contend { session, groups });
        session
    });
    let current = |state: &State| state.group(&plain).unwrap().tenure_key().unwrap();
    let report = |session, tenure| Command::ReportFaulty {
        session,
        tenure,
        reason: "probes time out".to_owned(),
    };
    let tenure = current(&state);
    for session in peers {
        apply(&mut state, report(session, tenure.clone()));
    }
    let reports = vec![(tenure, Report::Released { position: None })];
    apply(
        &mut state,
        Command::Report {
            session: holder,
            reports,
        },
    );
    let next = current(&state);
    apply(&mut state, report(holder, next));
    let found = state.group(&plain).unwrap();
    assert_eq!(found.history.last().unwrap().reports.len(), 2);
    assert_eq!(found.tenure.as_ref().unwrap().reports.len(), 1);
    state
}

/// [`kept_state`], with the lease marked as silent.
pub(crate) fn marked_state() -> State {
    let mut state = kept_state();
    let mut events = Vec::new();
    let lease = state.session(SessionId(77)).unwrap().key;
    let (last, term) = state.applied();
    let envelope = Envelope {
        request: RequestKey::Internal,
        ..envelope(Command::MarkSilent {
            term,
            marks: vec![(lease, 1_234)],
        })
    };
    state
        .apply(last.next(), term, &envelope, &mut events)
        .unwrap();
    state
}

/// [`reported_state`], with keys, history, a lease and an alarm.
pub(crate) fn kept_state() -> State {
    let mut state = reported_state();
    let mut events = Vec::new();
    let put = |key: &str, lease| Command::Kv {
        caller: None,
        op: KvOp::Put(Put {
            key: key.into(),
            value: "1".into(),
            lease,
            ..Put::default()
        }),
    };
    let commands = [
        Command::GrantLease {
            caller: None,
            id: 77,
            ttl_ms: 60_000,
        },
        put("a", 0),
        put("b", 77),
        put("a", 77),
        Command::Kv {
            caller: None,
            op: KvOp::DeleteRange(DeleteRange {
                range: range("b", ""),
                prev_kv: false,
            }),
        },
        Command::CompactKv {
            caller: None,
            revision: 3,
        },
        Command::Alarm {
            action: AlarmAction::Raise,
            member: ReplicaId(2),
            kind: AlarmKind::NoSpace,
        },
    ];
    let (last, _) = state.applied();
    for (index, command) in (last.0 + 1..).zip(commands) {
        let envelope = Envelope {
            request: RequestKey::Unkeyed,
            ..envelope(command)
        };
        state
            .apply(LogIndex(index), Term(4), &envelope, &mut events)
            .unwrap();
    }
    state
}

/// A state with a session that leads one group and takes part in a poll.
pub(crate) fn state() -> State {
    let mut state = State::new();
    let mut events = Vec::new();
    let plain = GroupName::new("plain").unwrap();
    let caller = |id, command| Envelope {
        request: RequestKey::Caller(RequestId(id)),
        ..envelope(command)
    };
    let opened = state.apply(
        LogIndex(1),
        Term(4),
        &caller(
            1,
            Command::OpenSession {
                ttl_ms: 3_000,
                node: Some(node()),
            },
        ),
        &mut events,
    );
    let Ok(Reply::SessionOpened { session, .. }) = opened else {
        panic!("not opened: {opened:?}")
    };
    let groups = vec![
        (plain.clone(), GroupSpec::default()),
        (
            group(),
            GroupSpec {
                require: BTreeMap::new(),
                ..spec()
            },
        ),
    ];
    state
        .apply(
            LogIndex(2),
            Term(4),
            &caller(2, Command::CreateGroups { groups }),
            &mut events,
        )
        .unwrap();
    let groups = vec![(plain, contender()), (group(), contender())];
    state
        .apply(
            LogIndex(3),
            Term(4),
            &caller(3, Command::Contend { session, groups }),
            &mut events,
        )
        .unwrap();
    state
}
