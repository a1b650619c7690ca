//! The commands of levels 1 and 2 that `commands` lacks, with every variant of their nested enums.

use quorate_coord::kv::{
    Access, AuthChange, KvOp, Permission, Range, Secret, SortOrder, SortTarget,
};
use quorate_coord::{AccessChange, AlarmAction, AlarmKind, Command};
use quorate_types::{
    AccessRole, Action, ApprovalRule, DeposeQuorum, FeatureLevel, GroupName, GroupSpec,
    NodeAdmission, NodeName, OperationLimits, OperationNumber, OperationOrder, OperationPlan,
    OperationStage, OperationStep, OverduePolicy, ReplicaId, ShardOrder, ShardSpec, StepCondition,
    StepPlace, StepResult, TransferMode,
};

use crate::commands::range;
use crate::values::{group, node, session, spec};

pub(crate) fn commands() -> Vec<Command> {
    let raise = vec![Command::RaiseFeatureLevel {
        level: FeatureLevel(2),
    }];
    [
        groups(),
        key_space(),
        users(),
        raise,
        approval_rules(),
        operations(),
        shards(),
    ]
    .concat()
}

fn groups() -> Vec<Command> {
    let admit = |admission| Command::AdmitNode {
        node: node().name,
        admission,
    };
    let update = |handover_overdue| Command::UpdateGroup {
        group: group(),
        spec: GroupSpec {
            handover_overdue,
            depose_quorum: DeposeQuorum::Off,
            ..spec()
        },
        expected: None,
    };
    vec![
        admit(NodeAdmission::Open),
        admit(NodeAdmission::Cordoned),
        update(OverduePolicy::Abort),
        update(OverduePolicy::Revoke),
        Command::Transfer {
            group: group(),
            to: None,
            mode: TransferMode::Handover,
        },
    ]
}

fn key_space() -> Vec<Command> {
    let read = |sort_order, sort_target| Command::Kv {
        caller: None,
        op: KvOp::Range(Range {
            range: range("a", "b"),
            sort_order,
            sort_target,
            ..Range::default()
        }),
    };
    vec![
        read(SortOrder::None, SortTarget::Key),
        read(SortOrder::Ascend, SortTarget::Version),
        read(SortOrder::Ascend, SortTarget::Create),
        read(SortOrder::Ascend, SortTarget::Value),
        Command::Alarm {
            action: AlarmAction::Clear,
            member: ReplicaId(2),
            kind: AlarmKind::NoSpace,
        },
    ]
}

fn users() -> Vec<Command> {
    let (user, role) = (|| "app".to_owned(), || "reader".to_owned());
    let secret = || Secret::from(b"secret".as_slice());
    let permit = |access| AuthChange::GrantPermission {
        role: role(),
        permission: Permission {
            access,
            range: range("a", "b"),
        },
    };
    let changes = [
        AuthChange::Enable {
            token_key: secret(),
        },
        AuthChange::Disable,
        AuthChange::DeleteUser { name: user() },
        AuthChange::ChangePassword {
            name: user(),
            password: secret(),
        },
        AuthChange::GrantRole {
            user: user(),
            role: role(),
        },
        AuthChange::RevokeRole {
            user: user(),
            role: role(),
        },
        AuthChange::AddRole { name: role() },
        AuthChange::DeleteRole { name: role() },
        permit(Access::Read),
        permit(Access::Write),
        permit(Access::ReadWrite),
        AuthChange::RevokePermission {
            role: role(),
            range: range("a", "b"),
        },
    ];
    changes
        .map(|change| Command::Auth {
            caller: None,
            change,
        })
        .into()
}

/// Every action and every role.
fn approval_rules() -> Vec<Command> {
    const RELEASED_ACTIONS: usize = 19;
    let require = |(action, from)| Command::Access {
        change: AccessChange::Require {
            action,
            rule: Some(ApprovalRule {
                approvals: 2,
                from,
                within_ms: 900_000,
            }),
        },
    };
    let roles = AccessRole::ALL.into_iter().cycle();
    Action::all()
        .take(RELEASED_ACTIONS)
        .zip(roles)
        .map(require)
        .collect()
}

pub(crate) fn plan() -> OperationPlan {
    let step = |on, after| OperationStep {
        on,
        run: "restart".to_owned(),
        arguments: vec!["now".to_owned()],
        after,
    };
    let steps = vec![
        step(StepPlace::Node(node().name), StepCondition::Drained),
        step(
            StepPlace::Node(node().name),
            StepCondition::Follows(group()),
        ),
        step(StepPlace::Leader(group()), StepCondition::Nothing),
    ];
    OperationPlan {
        title: "upgrade".to_owned(),
        stages: vec![OperationStage {
            name: "all".to_owned(),
            is_final: true,
            steps,
        }],
        limits: OperationLimits {
            at_once: 2,
            per_label: Some(("zone".to_owned(), 1)),
            tries: 3,
            failures: 4,
            may_strand: true,
        },
    }
}

fn operations() -> Vec<Command> {
    let operation = OperationNumber(7);
    let steer = |order| Command::SteerOperation { operation, order };
    let report = |result| Command::ReportStep {
        session: session(),
        operation,
        step: 5,
        attempt: 2,
        result,
    };
    vec![
        Command::StartOperation { plan: plan() },
        steer(OperationOrder::Pause),
        steer(OperationOrder::Resume),
        steer(OperationOrder::Retry),
        steer(OperationOrder::Skip(5)),
        steer(OperationOrder::Abort),
        Command::OfferSteps {
            session: session(),
            node: node().name,
            labels: node().labels,
            commands: ["restart".to_owned()].into(),
        },
        report(StepResult::Done),
        report(StepResult::Failed("exit status 1".to_owned())),
        report(StepResult::Running("halfway".to_owned())),
    ]
}

fn shards() -> Vec<Command> {
    let set = || GroupName::new("orders").unwrap();
    let spec = ShardSpec {
        replicas: 3,
        spread: Some("zone".to_owned()),
        loads_max: 4,
        away_max_ms: 60_000,
        group: spec(),
    };
    let steer = |order| Command::SteerShards { order };
    vec![
        Command::CreateShards {
            set: set(),
            count: 64,
            spec: spec.clone(),
        },
        steer(ShardOrder::Move {
            shard: group(),
            from: node().name,
            to: NodeName::new("node-b").unwrap(),
        }),
        steer(ShardOrder::Rebalance { set: set() }),
        steer(ShardOrder::Drain { node: node().name }),
        steer(ShardOrder::Fill { node: node().name }),
        steer(ShardOrder::Split { shard: group() }),
        steer(ShardOrder::Merge { shard: group() }),
        steer(ShardOrder::Delete { set: set() }),
        steer(ShardOrder::Change { set: set(), spec }),
        Command::HostShards {
            session: session(),
            set: set(),
            loads: vec![(group(), 9)],
        },
        Command::ShardMerged {
            session: session(),
            shard: group(),
        },
    ]
}
