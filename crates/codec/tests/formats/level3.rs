//! The commands and the snapshot of feature level 3. No planner runs here, so that planners can
//! change without new golden bytes.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_coord::{
    AccessChange, AuditCommand, Command, DivergenceCommand, Envelope, NameCommand, OperationAction,
    OperationActionKind, OperationCommand, Outcome, OverloadCommand, ReplicaStep, Reply,
    RequestKey, SetStep, ShardAction, ShardCommand, State,
};
use quorate_types::{
    ClusterMode, ClusterTime, ContenderSpec, DataId, DataPosition, DivergenceOrder, FeatureLevel,
    FencingToken, GroupName, MaintenanceWindow, NodeHealth, NodeName, OperationNumber,
    OperationOrder, OperationPacing, PollAnswer, Principal, ReplicaId, ReplicaReport, RequestId,
    Revision, SessionId, SessionKey, ShardId, ShardKey, ShardOrder, ShardSpec, StepOutcome,
    StepReport, TailRange, TailReport, TailState, TenureId, TenureNumber,
};

use crate::commands::envelope;
use crate::values::{group, meta, node};
use crate::{golden, hex, level2, states};

const RAISE: Command = Command::RaiseFeatureLevel {
    level: FeatureLevel(3),
};

fn set() -> GroupName {
    GroupName::new("store").unwrap()
}

fn shard_action(action: ShardAction) -> Command {
    Command::Shards(ShardCommand::Planned(vec![action]))
}

fn operation_action(kind: OperationActionKind) -> Command {
    Command::Operations(OperationCommand::Planned(vec![OperationAction {
        operation: OperationNumber(1),
        undoes: false,
        kind,
    }]))
}

pub(crate) fn commands() -> Vec<Command> {
    let replica = |step| {
        shard_action(ShardAction::Replica {
            shard: group(),
            node: node().name,
            step,
        })
    };
    let set_step = |step| {
        shard_action(ShardAction::Set {
            shard: group(),
            step,
        })
    };
    let session = SessionKey {
        id: SessionId(3),
        created: Revision(4),
    };
    let key = ShardKey {
        name: group(),
        id: ShardId(0x5a4d),
    };
    let tenure = TenureId {
        group: group(),
        incarnation: Revision(2),
        number: TenureNumber(5),
    };
    vec![
        RAISE,
        shard_action(ShardAction::Assign {
            shard: group(),
            from: vec![node().name],
            to: vec![NodeName::new("node-b").unwrap()],
        }),
        replica(ReplicaStep::Load),
        replica(ReplicaStep::Retire),
        replica(ReplicaStep::Keep),
        replica(ReplicaStep::Remove),
        shard_action(ShardAction::Unite { shard: group() }),
        shard_action(ShardAction::CancelMerge { shard: group() }),
        shard_action(ShardAction::ForgetHost { node: node().name }),
        shard_action(ShardAction::Placed {
            set: set(),
            seen: Revision(9),
            at: ClusterTime(5_000),
        }),
        operation_action(OperationActionKind::Begin(5)),
        operation_action(OperationActionKind::HandOver(5)),
        operation_action(OperationActionKind::Order(5)),
        operation_action(OperationActionKind::Finish(5)),
        operation_action(OperationActionKind::Pause),
        operation_action(OperationActionKind::End),
        set_step(SetStep::Add(node().name)),
        set_step(SetStep::Remove(node().name)),
        set_step(SetStep::Acks),
        set_step(SetStep::HandOver(node().name)),
        set_step(SetStep::Give(set())),
        set_step(SetStep::Cancel),
        set_step(SetStep::CancelSplit),
        Command::Shards(ShardCommand::HostReplicas {
            session,
            set: set(),
            stored: vec![key.clone()],
        }),
        Command::Shards(ShardCommand::Report {
            session,
            reports: reports(key, tenure),
        }),
        Command::Shards(ShardCommand::AcceptLoss {
            name: set(),
            seen: Revision(9),
        }),
        Command::Shards(ShardCommand::Resize(quorate_coord::Resize {
            set: set(),
            node: node().name,
            is_added: true,
            replicas: 4,
        })),
        Command::Names(NameCommand::Release { node: node().name }),
        Command::Overload(OverloadCommand::Begin {
            server: ReplicaId(2),
            why: "writes".into(),
        }),
        Command::Overload(OverloadCommand::Renew {
            server: ReplicaId(2),
            why: "reads".into(),
        }),
        Command::Overload(OverloadCommand::End {
            server: ReplicaId(2),
        }),
        Command::Overload(OverloadCommand::SlowLeader {
            server: ReplicaId(1),
            delay_us: 30_000,
        }),
        Command::Overload(OverloadCommand::TrimOwnKeys { before: 2 }),
        Command::Overload(OverloadCommand::Pin(Some(ClusterMode::Degraded))),
        Command::Overload(OverloadCommand::Pin(Some(ClusterMode::Normal))),
        Command::Overload(OverloadCommand::LimitRate {
            user: Principal::new("batch").unwrap(),
            per_second: 50,
        }),
        operation_action(OperationActionKind::Heard(session.id, ClusterTime(5))),
        operation_action(OperationActionKind::PauseAfterCanary),
        operation_action(OperationActionKind::PauseStalled),
    ]
    .into_iter()
    .chain(operation_commands(session).map(Command::Operations))
    .chain(divergence_commands().map(Command::Divergences))
    .chain([Command::Names(NameCommand::Adopt { session })])
    .chain(audit_commands().map(Command::Audit))
    .collect()
}

fn audit_commands() -> [AuditCommand; 4] {
    let key = quorate_keys::MemberKey::from_seed(&[1; 32]);
    let mut history = quorate_record::KeyHistory::default();
    history.add(ReplicaId(1), key.public());
    [
        AuditCommand::Denied {
            user: Principal::new("eve").ok(),
            call: "/metrics".into(),
            count: 2,
        },
        AuditCommand::DownloadSnapshot,
        AuditCommand::Endorse(Box::new((key.public(), history.due_from(&key).unwrap()))),
        AuditCommand::TransferLeader(Some(ReplicaId(2))),
    ]
}

fn divergence_commands() -> impl Iterator<Item = DivergenceCommand> {
    let states = [
        TailState::Unsaved,
        TailState::Saved,
        TailState::Snapshot,
        TailState::Resolved,
        TailState::Dropped,
    ];
    let reports = states.map(|state| {
        let shard = ShardKey {
            name: set(),
            id: ShardId(3),
        };
        let mut tail = TailReport::new(shard, node().name, TailRange::default());
        (tail.state, tail.range.end.offset, tail.counts.held) = (state, 90, 4);
        (tail.preview, tail.problem) = (Some(tail.counts), Some("full".into()));
        tail.ledger_id = Some(7);
        DivergenceCommand::Report(Box::new(tail))
    });
    let orders = [
        DivergenceOrder::DryRun,
        DivergenceOrder::Merge,
        DivergenceOrder::Discard,
        DivergenceOrder::Abandon,
    ];
    let orders = orders.map(|order| DivergenceCommand::Steer {
        id: 1,
        shard: set(),
        order,
    });
    reports.into_iter().chain(orders)
}

fn operation_commands(session: SessionKey) -> [OperationCommand; 10] {
    let operation = OperationNumber(1);
    let mut pacing = OperationPacing::default();
    (pacing.canary, pacing.delay_ms, pacing.leaders_last) = (2, 30_000, true);
    pacing.covers = Some("store/".into());
    pacing.window = Some(MaintenanceWindow {
        days: 0x1f,
        opens_minute: 120,
        minutes: 180,
    });
    let offer = |health| OperationCommand::Offer {
        session,
        node: node().name,
        labels: node().labels,
        commands: ["restart".to_owned()].into(),
        health,
        service_start: Revision(7),
        seq: 3,
    };
    let end = |outcome: StepOutcome| {
        let mut report = Box::new(StepReport::from(outcome));
        (report.stdout, report.stderr) = ("out".into(), "err".into());
        OperationCommand::EndStep {
            session,
            operation,
            step: 5,
            attempt: 2,
            report,
        }
    };
    [
        OperationCommand::Start(Box::new((level2::plan(), pacing))),
        OperationCommand::Cancel(operation),
        OperationCommand::Exclude(operation, node().name),
        OperationCommand::Forget(node().name),
        offer(NodeHealth::Unchecked),
        offer(NodeHealth::Passing),
        offer(NodeHealth::Failing("refused".into())),
        end(StepOutcome::Done),
        end(StepOutcome::Failed("no room".into())),
        end(StepOutcome::NeedsOperator("interrupted".into())),
    ]
}

fn reports(shard: ShardKey, tenure: TenureId) -> Vec<ReplicaReport> {
    let (data, token) = (DataId(0xd47a), FencingToken(1));
    vec![
        ReplicaReport::Stand {
            shard: shard.clone(),
            data,
            spec: ContenderSpec::default(),
        },
        ReplicaReport::Progress {
            shard: shard.clone(),
            data,
            is_loaded: true,
        },
        ReplicaReport::Answer {
            tenure,
            answer: PollAnswer::of_copy(data, DataPosition { token, offset: 300 }, Revision(6)),
        },
        ReplicaReport::Confirm {
            shard: shard.clone(),
            version: Revision(7),
        },
        ReplicaReport::Deleted { shard },
    ]
}

/// Adds a set with replica sets, whose shard has elected a leader.
fn add_replica_set(state: &mut State, session: SessionKey) {
    let [set, name] = ["logs", "logs/0000"].map(|it| GroupName::new(it).unwrap());
    let commands = [
        Command::CreateShards {
            set: set.clone(),
            count: 1,
            spec: ShardSpec::default(),
        },
        Command::Shards(ShardCommand::HostReplicas {
            session,
            set,
            stored: Vec::new(),
        }),
        shard_action(ShardAction::Assign {
            shard: name.clone(),
            from: Vec::new(),
            to: vec![node().name],
        }),
    ];
    commands
        .into_iter()
        .for_each(|it| drop(apply(state, it).unwrap()));
    let id = state.shard_reader().membership(&name).unwrap().id;
    // The first round stands, the second answers the poll.
    for _ in 0..2 {
        let group = state.group(&name).unwrap();
        let tenure = group
            .tenure_key()
            .unwrap_or(group.key.tenure(TenureNumber(0)));
        let reports = reports(
            ShardKey {
                name: name.clone(),
                id,
            },
            tenure,
        );
        let reply = apply(
            state,
            Command::Shards(ShardCommand::Report { session, reports }),
        );
        assert!(matches!(reply, Ok(Reply::Done { .. })), "{reply:?}");
    }
    let members = &state.shard_reader().membership(&name).unwrap().set.members;
    assert_eq!(
        members.len(),
        1,
        "{:?}",
        (state.shard_reader().shard(&name), state.group(&name))
    );
}

pub(crate) fn apply(state: &mut State, command: Command) -> Outcome {
    let (last, term) = state.applied();
    let request = match command {
        Command::Shards(_) | Command::Operations(_) => RequestKey::Internal,
        _ => RequestKey::Caller(RequestId(last.next().0.into())),
    };
    state.apply(
        last.next(),
        term,
        &Envelope {
            request,
            ..envelope(command)
        },
        &mut Vec::new(),
    )
}

/// A state with a loading replica, requests for placement, a paused operation with a step under
/// way, audit items, a replica set and a remembered refusal.
pub(crate) fn state() -> State {
    let mut state = states::state();
    let session = state.sessions().iter().next().unwrap().key;
    apply(&mut state, RAISE).unwrap();
    add_replica_set(&mut state, session);
    let commands = [
        Command::Access {
            change: AccessChange::Record { is_on: true },
        },
        Command::CreateShards {
            set: set(),
            count: 2,
            spec: ShardSpec::default(),
        },
        Command::HostShards {
            session,
            set: set(),
            loads: Vec::new(),
        },
        shard_action(ShardAction::Assign {
            shard: GroupName::new("store/0000").unwrap(),
            from: Vec::new(),
            to: vec![node().name],
        }),
        Command::SteerShards {
            order: ShardOrder::Rebalance { set: set() },
        },
        Command::OfferSteps {
            session,
            node: node().name,
            labels: node().labels,
            commands: ["restart".to_owned()].into(),
        },
        Command::StartOperation {
            plan: level2::plan(),
        },
        operation_action(OperationActionKind::Begin(0)),
        Command::SteerOperation {
            operation: OperationNumber(1),
            order: OperationOrder::Pause,
        },
    ];
    for command in commands {
        let reply = apply(&mut state, command.clone()).unwrap();
        assert!(
            !matches!(reply, Reply::Moving { moves: 0, .. }),
            "{command:?} was skipped"
        );
    }
    apply(
        &mut state,
        Command::OpenSession {
            ttl_ms: 1,
            node: None,
        },
    )
    .unwrap_err();
    state
}

#[test]
fn snapshots_of_level_3_are_written_and_read_as_ever() {
    let state = state();
    let bytes = encode_snapshot(&meta(), &state);
    let stored = golden("snapshot_v6", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 6));
    let (_, read) = decode_snapshot(&stored).unwrap();
    read.check_invariants();
    assert_eq!(read.digest(), state.digest());
}
