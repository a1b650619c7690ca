//! Continues from a checkpoint with a few random commands that fit the state, on a copy. Simulated
//! nodes and users mostly behave well; these also fail, lag and change their minds in mid-handover.

use quorate_coord::kv::AuthChange;
use quorate_coord::{
    AccessChange, Command, Decision, Group, NameCommand, OperationCommand, RequestKey,
    ShardCommand, State,
};
use quorate_types::{
    AccessRole, Action, ApprovalRule, ContenderSpec, GroupName, NodeAdmission, NodeHealth,
    NodeName, Part, Position, Principal, Report, SessionKey, TransferMode, stable_hash,
};

use crate::probes::envelope;
use crate::results::Results;
use crate::run::{Cluster, pin_events};

const STEPS: usize = 8;

/// Random choices that no new version of a dependency can change.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = stable_hash(self.0.to_le_bytes().into_iter());
        (self.0 % bound.max(1) as u64) as usize
    }

    fn pick<T>(&mut self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.into_iter().collect();
        let at = self.below(items.len());
        items.into_iter().nth(at)
    }
}

/// A contender's answer to what the group asks of it.
fn answer(state: &State, group: &Group, random: &mut Random) -> Option<Command> {
    let tenure = group.tenure_key()?;
    let required = group.required.map_or(5, |position| position.0);
    let positions = [0, required, required, required.saturating_add(1)];
    let position = Position(random.pick(positions)?);
    let mut answers = Vec::new();
    for id in group.contenders.keys() {
        let parts = state.group_reader().standing(*id)?.parts;
        let held = parts.iter().find(|held| held.tenure == tenure);
        let reports = match held.map(|held| held.part) {
            Some(Part::Polled) => vec![Report::Polled { position }],
            Some(Part::Preparing | Part::Successor) => {
                vec![Report::Ready { position }, Report::Failed]
            }
            Some(Part::Draining | Part::Revoking) => {
                let position = Some(position);
                vec![Report::Released { position }, Report::Declined]
            }
            _ => continue,
        };
        let session = state.session(*id)?.key;
        answers.extend(reports.into_iter().map(|report| (session, report)));
    }
    let (session, report) = random.pick(answers)?;
    let reports = vec![(tenure, report)];
    Some(Command::Report { session, reports })
}

/// A report of a node's health, by its agent if it has one.
fn offer(state: &State, session: SessionKey, node: NodeName, health: NodeHealth) -> Command {
    let agent = state.agents().present().find(|(name, _)| **name == node);
    let agent = agent.map(|(_, agent)| agent);
    let agent_session = agent.and_then(|agent| state.session(agent.session));
    Command::Operations(OperationCommand::Offer {
        session: agent_session.map_or(session, |found| found.key),
        labels: agent.map(|agent| agent.labels.clone()).unwrap_or_default(),
        commands: agent
            .map(|agent| agent.commands.clone())
            .unwrap_or_default(),
        health,
        service_start: state.sessions().service_start(&node).unwrap_or_default(),
        seq: u64::MAX,
        node,
    })
}

fn group_command(state: &State, name: &GroupName, random: &mut Random) -> Option<Command> {
    let group = state.group(name)?;
    if random.below(2) == 0
        && let Some(answer) = answer(state, group, random)
    {
        return Some(answer);
    }
    let contender = state.session(*random.pick(group.contenders.keys())?)?;
    let (session, node, name) = (contender.key, contender.node.clone()?, name.clone());
    Some(match random.below(16) {
        0..=2 => Command::Transfer {
            group: name,
            to: random.pick([None, Some(node)])?,
            mode: TransferMode::Handover,
        },
        3 => Command::AbortTransfer { group: name },
        4 | 5 => offer(state, session, node, NodeHealth::Failing("down".to_owned())),
        6 => offer(state, session, node, NodeHealth::Passing),
        7 => Command::CloseSession { session },
        8 => Command::Withdraw {
            session,
            groups: vec![name],
        },
        9 => Command::Contend {
            session,
            groups: vec![(name, ContenderSpec::default())],
        },
        10 | 11 => {
            use NodeAdmission::{Cordoned, Draining, Open};
            let admission = random.pick([Open, Cordoned, Draining])?;
            Command::AdmitNode { node, admission }
        }
        12 => Command::ReportFaulty {
            session,
            tenure: group.tenure_key()?,
            reason: "slow".to_owned(),
        },
        13 => Command::WithdrawReport {
            session,
            tenure: group.tenure_key()?,
        },
        14 => Command::RevokeSession {
            session: session.id,
        },
        _ => Command::Shards(ShardCommand::AcceptLoss {
            name,
            seen: state.revision(),
        }),
    })
}

fn access_command(state: &State, user: &Principal, random: &mut Random) -> Option<Command> {
    let access = |change| Command::Access { change };
    Some(match random.below(12) {
        0 | 1 => access(AccessChange::Require {
            action: random.pick([Action::ChangeMembers, Action::ForcedTransfer])?,
            rule: Some(ApprovalRule {
                approvals: 1,
                from: AccessRole::Operator,
                within_ms: 60_000,
            }),
        }),
        2 | 3 => Command::AskForMembers {
            action: Action::ChangeMembers,
            what: "add s4".to_owned(),
            change: "s4".to_owned(),
        },
        4..=6 => Command::Decide {
            change: random
                .pick(state.access().waiting_changes(state.cluster_time()))?
                .0,
            decision: Decision::Approve,
        },
        7 if state.access().is_guarded() => access(AccessChange::Disable),
        7 => access(AccessChange::Enable {
            token_key: b"key".as_slice().into(),
        }),
        8 => Command::Auth {
            caller: None,
            change: AuthChange::DeleteUser {
                name: user.as_str().to_owned(),
            },
        },
        9 => Command::Names(NameCommand::Adopt {
            session: random.pick(state.sessions().iter())?.key,
        }),
        10 => Command::Names(NameCommand::Release {
            node: random.pick(state.sessions().nodes())?.spec.name.clone(),
        }),
        _ => Command::Shards(ShardCommand::AcceptLoss {
            name: random.pick(state.groups().iter())?.key.name.clone(),
            seen: state.revision(),
        }),
    })
}

/// Walks in one group, or among roles and approvals.
pub(crate) fn pin_walk(cluster: &Cluster, results: &mut Results<'_>) {
    let mut state = cluster.state.clone();
    let random = &mut Random(state.cluster_time().0 ^ state.applied().0.0);
    let group = random.pick(state.groups().iter());
    let group = group.map(|group| group.key.name.clone());
    let is_about_access = state.auth().is_enabled() && random.below(3) == 0;
    for _ in 0..STEPS {
        let Some(user) = random.pick(&cluster.users) else {
            return;
        };
        let command = match &group {
            _ if is_about_access => access_command(&state, user, random),
            Some(group) => group_command(&state, group, random),
            None => return,
        };
        let command = command.filter(|command| command.feature_level() <= state.feature_level());
        let mut envelope = envelope(cluster, &state, command.unwrap_or(Command::Advance));
        if is_about_access {
            (envelope.principal, envelope.request) = (user.clone(), RequestKey::Unkeyed);
        } else if random.below(5) == 0 {
            envelope.cluster_time = state.next_deadline().unwrap_or(envelope.cluster_time);
        }
        let ((index, term), mut events) = (state.applied(), Vec::new());
        let outcome = state.apply(index.next(), term, &envelope, &mut events);
        results.pin("walk's outcome", &(&envelope.command, outcome));
        pin_events(["walk's events", "walk's audit items"], &events, results);
    }
    let explained = group.and_then(|group| state.group_reader().explain(&group));
    results.pin("explain after a walk", &explained);
}
