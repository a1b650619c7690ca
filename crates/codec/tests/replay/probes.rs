//! Tries commands on copies of the state at a checkpoint. A log has few elections in rare states;
//! these commands provoke one in each state that it reaches.

use quorate_coord::{
    Command, Envelope, OperationAction, OperationActionKind, OperationCommand, RequestKey, State,
};
use quorate_types::{
    ContractVersion, NodeAdmission, Phase, Principal, TenureNumber, TraceId, TransferMode,
};

use crate::results::Results;
use crate::run::{Cluster, pin_events};

/// Commands, each with the milliseconds that pass before it.
fn commands(cluster: &Cluster) -> Vec<(u64, Command)> {
    let state = &cluster.state;
    let mut commands = Vec::new();
    let node = cluster.pick(1, state.sessions().nodes());
    let node = node.map(|node| node.spec.name.clone());
    if let Some(group) = cluster.pick(2, state.groups().iter()) {
        let mode = cluster.pick(3, [TransferMode::Handover, TransferMode::Force]);
        for (to, mode) in [
            (None, TransferMode::Handover),
            (node.clone(), mode.unwrap()),
        ] {
            let group = group.key.name.clone();
            commands.push((0, Command::Transfer { group, to, mode }));
        }
        if let Some(holder) = group.holder().and_then(|id| state.session(id)) {
            let session = holder.key;
            commands.push((0, Command::CloseSession { session }));
        }
    }
    if let Some(node) = node {
        let admission = NodeAdmission::Draining;
        commands.push((0, Command::AdmitNode { node, admission }));
    }
    let rebalance = Command::Rebalance {
        prefix: String::new(),
        moves_max: 4,
    };
    commands.extend([(0, rebalance), (60_000, Command::Advance)]);
    commands.extend(stale_commands(cluster).map(|command| (0, command)));
    commands
}

/// What a leader may propose from an outdated view: the end of another tenure, and any step.
fn stale_commands(cluster: &Cluster) -> impl Iterator<Item = Command> {
    let state = &cluster.state;
    let revoking = state
        .groups()
        .iter()
        .find(|group| group.phase == Phase::Revoking);
    let vacate = revoking
        .and_then(|group| group.tenure_key())
        .map(|mut tenure| {
            tenure.number = TenureNumber(tenure.number.0 - 1);
            let (term, tenures) = (state.applied().1, vec![tenure]);
            Command::VacateTenures { term, tenures }
        });
    let running = state
        .operations()
        .iter()
        .filter(|(_, operation)| !operation.is_over);
    let begin = cluster.pick(10, running).and_then(|(number, operation)| {
        let step = cluster.pick(11, 0..operation.steps.len() as u32)?;
        let action = OperationAction {
            operation: number,
            undoes: operation.undoes,
            kind: OperationActionKind::Begin(step),
        };
        Some(Command::Operations(OperationCommand::Planned(vec![action])))
    });
    vacate.into_iter().chain(begin)
}

/// A command that needs no permission, at the state's time.
pub(crate) fn envelope(cluster: &Cluster, state: &State, command: Command) -> Envelope {
    Envelope {
        principal: Principal::new("probe").unwrap(),
        request: RequestKey::Internal,
        trace: TraceId(0),
        wall: cluster.wall,
        cluster_time: state.cluster_time(),
        contract: ContractVersion(1),
        command,
    }
}

pub(crate) fn pin_effects(cluster: &Cluster, results: &mut Results<'_>) {
    for (delay_ms, command) in commands(cluster) {
        let mut state = cluster.state.clone();
        let mut envelope = envelope(cluster, &state, command);
        envelope.cluster_time = envelope.cluster_time.plus_ms(delay_ms);
        let ((index, term), mut events) = (state.applied(), Vec::new());
        let outcome = state.apply(index.next(), term, &envelope, &mut events);
        results.pin("probe's outcome", &(&envelope.command, outcome));
        pin_events(["probe's events", "probe's audit items"], &events, results);
    }
}
