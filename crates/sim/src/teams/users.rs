//! What the users try, whether they may or not. `ada` administers, `ann` approves, `otto` operates
//! the whole cluster, and `a-op` the team `a/`.

use quorate_coord::kv::{KvCaller, Secret};
use quorate_coord::{AccessChange, Command, Decision, NameCommand, NodeSpec, OperationCommand};
use quorate_types::{
    AccessGrant, AccessRole, Action, ApprovalRule, ContenderSpec, ContractVersion, GroupName,
    GroupSpec, NodeAdmission, NodeName, OperationPlan, OperationStage, OperationStep,
    OverduePolicy, Principal, SessionKey, ShardSpec, StepCondition, StepPlace, StepResult,
    TransferMode,
};

use super::{TTL_MS, World};

const GROUPS: [&str; 4] = ["a/1", "a/2", "b/1", "b/2"];
const SETS: [&str; 2] = ["a/s", "b/s"];
const NODE_USERS: [&str; 4] = ["a-db", "a-agent", "b-db", "b-agent"];

type Attempt = Option<(&'static str, Command)>;

fn group(name: &str) -> GroupName {
    GroupName::new(name).expect("a valid name")
}

/// The user who has sent a command.
pub(super) fn named(principal: &Principal) -> &'static str {
    let mut users = ["ada", "ann", "otto", "a-op"].into_iter().chain(NODE_USERS);
    users
        .find(|user| *user == principal.as_str())
        .expect("there are no others")
}

fn role(is_granted: bool, user: &str, role: AccessRole, prefix: &str) -> Command {
    let user = Principal::new(user).expect("a valid name");
    let grant = AccessGrant {
        role,
        prefix: prefix.into(),
    };
    let change = if is_granted {
        AccessChange::Grant { user, grant }
    } else {
        AccessChange::Revoke { user, grant }
    };
    Command::Access { change }
}

pub(super) fn setup() -> Vec<Command> {
    let mut commands = vec![
        role(true, "ada", AccessRole::Admin, ""),
        role(true, "ann", AccessRole::Approver, ""),
        role(true, "otto", AccessRole::Operator, ""),
        role(true, "a-op", AccessRole::Operator, "a/"),
        Command::Access {
            change: AccessChange::Enable {
                token_key: Secret::from(b"key".as_slice()),
            },
        },
        Command::Access {
            change: AccessChange::Record { is_on: true },
        },
    ];
    commands
        .extend(NODE_USERS.map(|it| role(true, it, AccessRole::Node, &format!("{}/", &it[..1]))));
    let spec = ShardSpec {
        replicas: 1,
        away_max_ms: 5_000,
        ..ShardSpec::default()
    };
    commands.extend(SETS.map(|it| Command::CreateShards {
        set: group(it),
        count: 2,
        spec: spec.clone(),
    }));
    commands
}

impl World {
    fn pick<T, const N: usize>(&mut self, all: [T; N]) -> T {
        self.random.choice(all).expect("there are some")
    }

    fn draw_node(&mut self) -> NodeName {
        NodeName::new(self.pick(["n1", "n2", "n3", "n4"])).expect("a valid name")
    }

    fn draw_session(&mut self) -> Option<SessionKey> {
        self.random.choice(Vec::from_iter(
            self.cluster.state().sessions().iter().map(|it| it.key),
        ))
    }

    pub(super) fn draw_command(&mut self) -> Attempt {
        match self.random.u8(..20) {
            0 => Some(("ada", self.draw_administration())),
            1 | 2 => {
                let change = self.checker.waiting.last_key_value().map(|it| *it.0)?;
                let decision = self.pick([Decision::Approve, Decision::Approve, Decision::Reject]);
                Some((
                    self.pick(["ann", "ann", "otto"]),
                    Command::Decide { change, decision },
                ))
            }
            3..7 => self.draw_order(),
            7 | 8 => {
                let node = (self.random.u8(..3) > 0).then(|| NodeSpec {
                    name: self.draw_node(),
                    labels: [].into(),
                    weight: 1,
                    max_tenures: 0,
                    max_preparing: 0,
                    contract_min: ContractVersion(1),
                    contract_max: ContractVersion(1),
                });
                Some((
                    self.pick(NODE_USERS),
                    Command::OpenSession {
                        ttl_ms: TTL_MS,
                        node,
                    },
                ))
            }
            _ => self.draw_request(),
        }
    }

    fn draw_administration(&mut self) -> Command {
        match self.random.u8(..8) {
            0 => Command::Names(NameCommand::Release {
                node: self.draw_node(),
            }),
            1..4 => {
                let rule = ApprovalRule {
                    approvals: 1,
                    from: AccessRole::Approver,
                    within_ms: 10_000,
                };
                let action =
                    self.pick([Action::ForcedTransfer, Action::Drain, Action::RevokeSession]);
                Command::Access {
                    change: AccessChange::Require {
                        action,
                        rule: self.random.bool().then_some(rule),
                    },
                }
            }
            _ => role(
                self.random.u8(..5) > 1,
                self.pick(NODE_USERS),
                AccessRole::Node,
                self.pick(["a/", "b/"]),
            ),
        }
    }

    /// What a node or an agent asks for its session.
    fn draw_request(&mut self) -> Attempt {
        let session = self.draw_session()?;
        let command = match self.random.u8(..6) {
            0 => Command::HostShards {
                session,
                set: group(self.pick(SETS)),
                loads: Vec::new(),
            },
            1 if self
                .cluster
                .state()
                .agents()
                .present()
                .all(|it| it.1.session != session.id) =>
            {
                Command::OfferSteps {
                    session,
                    node: self.draw_node(),
                    labels: [].into(),
                    commands: ["run".to_owned()].into(),
                }
            }
            2 => {
                let order = self
                    .cluster
                    .state()
                    .operations()
                    .orders_for(session.id)
                    .pop()?;
                Command::ReportStep {
                    session,
                    operation: order.operation,
                    step: order.step,
                    attempt: order.attempt,
                    result: StepResult::Done,
                }
            }
            _ => {
                let groups = self
                    .cluster
                    .state()
                    .groups()
                    .iter()
                    .map(|it| (it.key.name.clone(), ContenderSpec::default()));
                Command::Contend {
                    session,
                    groups: groups.collect(),
                }
            }
        };
        Some((self.checker.users[&session.id], command))
    }

    fn draw_order(&mut self) -> Attempt {
        let (user, group) = (
            self.pick(["otto", "otto", "a-op"]),
            group(self.pick(GROUPS)),
        );
        let spec = GroupSpec {
            handover_deadline_ms: self.pick([1, 500]),
            handover_overdue: self.pick([OverduePolicy::Abort, OverduePolicy::Revoke]),
            ..GroupSpec::default()
        };
        let command = match self.random.u8(..14) {
            _ if self.cluster.state().group(&group).is_none() => Command::CreateGroups {
                groups: vec![(group, spec)],
            },
            0 => Command::DeleteGroup {
                group,
                expected: None,
            },
            1 | 2 => Command::UpdateGroup {
                group,
                spec,
                expected: None,
            },
            3..6 => Command::Transfer {
                group,
                to: None,
                mode: self.pick([TransferMode::Handover, TransferMode::Force]),
            },
            6..9 => {
                let admission = self.pick([
                    NodeAdmission::Open,
                    NodeAdmission::Open,
                    NodeAdmission::Draining,
                ]);
                Command::AdmitNode {
                    node: self.draw_node(),
                    admission,
                }
            }
            9 => Command::RevokeSession {
                session: self.draw_session()?.id,
            },
            10 => {
                let caller = Some(KvCaller {
                    user: user.into(),
                    auth_revision: u64::MAX,
                });
                Command::RevokeLease {
                    caller,
                    id: self.draw_session()?.id.0,
                }
            }
            _ => self.draw_operation(group),
        };
        Some((user, command))
    }

    /// One at a time. A step's argument tells the checker whose data it touches.
    fn draw_operation(&mut self, group: GroupName) -> Command {
        if let Some((number, _)) = self
            .cluster
            .state()
            .operations()
            .iter()
            .find(|it| !it.1.is_over)
        {
            return Command::Operations(OperationCommand::Cancel(number));
        }
        let (arguments, on, after) = match self.random.u8(..5) {
            0 | 1 => (
                vec![group.to_string()],
                StepPlace::Leader(group),
                StepCondition::Nothing,
            ),
            2 => (
                vec![group.to_string()],
                StepPlace::Node(self.draw_node()),
                StepCondition::Follows(group),
            ),
            _ => (
                Vec::new(),
                StepPlace::Node(self.draw_node()),
                StepCondition::Drained,
            ),
        };
        let steps = vec![OperationStep {
            on,
            run: "run".into(),
            arguments,
            after,
        }];
        let mut plan = OperationPlan {
            stages: vec![OperationStage {
                steps,
                ..OperationStage::default()
            }],
            ..OperationPlan::default()
        };
        (plan.limits.may_strand, plan.limits.at_once) = (true, 4);
        Command::StartOperation { plan }
    }
}
