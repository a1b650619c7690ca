//! The commands and the snapshot of feature level 3. No planner runs here, so that planners can
//! change without new golden bytes.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_coord::{
    AccessChange, Command, Envelope, OperationAction, OperationActionKind, OperationCommand,
    Outcome, ReplicaStep, Reply, RequestKey, ShardAction, ShardCommand, State,
};
use quorate_types::{
    ClusterTime, FeatureLevel, GroupName, NodeName, OperationNumber, OperationOrder, RequestId,
    Revision, ShardOrder, ShardSpec,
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
    ]
}

fn apply(state: &mut State, command: Command) -> Outcome {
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
/// way, audit items and a remembered refusal.
fn state() -> State {
    let mut state = states::state();
    let session = state.sessions().next().unwrap().key;
    let commands = [
        RAISE,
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
