//! Which commands a view offers: those that the servers would accept from this caller. Each is
//! tried on a copy of the state, so no rule is repeated here.

use quorate_coord::{
    AccessChange, Command, Decision, DivergenceCommand, Envelope, OperationCommand, Rejection,
    RequestKey, State,
};
use quorate_types::{
    ChangeNumber, Divergence, DivergenceOrder, GroupName, NodeAdmission, NodeName, OperationNumber,
    OperationOrder, Phase, ShardOrder, TransferMode,
};

use super::Ask;

/// The words after `quorate`.
pub(super) type Commands = Vec<&'static str>;

impl Ask {
    /// The state after a command, unless it is refused. One that must wait for approvals counts.
    fn try_command(&self, command: Command) -> Option<State> {
        let mut state = self.version.state.clone();
        let envelope = Envelope {
            principal: self.caller.principal.clone(),
            request: RequestKey::Unkeyed,
            trace: self.caller.trace,
            wall: crate::clock::wall(),
            cluster_time: state.cluster_time(),
            contract: quorate_wire::api::CONTRACT,
            command,
        };
        let (index, term) = state.applied();
        let outcome = state.apply(index.next(), term, &envelope, &mut Vec::new());
        matches!(outcome, Ok(_) | Err(Rejection::NeedsApproval { .. })).then_some(state)
    }

    fn accepted(&self, commands: impl IntoIterator<Item = (&'static str, Command)>) -> Commands {
        let tried = (commands.into_iter()).map(|(words, it)| self.try_command(it).map(|_| words));
        tried.flatten().collect()
    }

    /// Whether a handover would begin. The servers also accept one that has to wait for a successor.
    pub(super) fn can_hand_over(&self, name: &GroupName) -> bool {
        let phase_in = |state: &State| state.group(name).map(|group| group.phase);
        let transfer = Command::Transfer {
            group: name.clone(),
            to: None,
            mode: TransferMode::Handover,
        };
        let has_others =
            |state: &State| state.group(name).is_some_and(|it| it.contenders.len() > 1);
        phase_in(&self.version.state) == Some(Phase::Active)
            && self.try_command(transfer).is_some_and(|after| {
                let waits = after.access() != self.version.state.access();
                phase_in(&after) == Some(Phase::Draining) || waits && has_others(&after)
            })
    }

    pub(super) fn node_commands(&self, node: &NodeName) -> Commands {
        let Some(found) = self.version.state.node(node) else {
            return Commands::new();
        };
        // It needs the same rights as a drain, which would hand over all groups in the copy.
        let cordon = Command::AdmitNode {
            node: node.clone(),
            admission: NodeAdmission::Cordoned,
        };
        match found.admission {
            _ if self.try_command(cordon).is_none() => Commands::new(),
            NodeAdmission::Open => vec!["node drain", "node cordon"],
            NodeAdmission::Cordoned => vec!["node drain", "node uncordon"],
            NodeAdmission::Draining => vec!["node undrain"],
        }
    }

    pub(super) fn set_commands(&self, set: &GroupName) -> Commands {
        let order = ShardOrder::Rebalance { set: set.clone() };
        self.accepted([("shards rebalance", Command::SteerShards { order })])
    }

    pub(super) fn operation_commands(&self, operation: OperationNumber) -> Commands {
        let steer = |order| Command::SteerOperation { operation, order };
        let mut all = self.version.state.operations().iter();
        let mut commands = match all.find(|(number, _)| *number == operation) {
            Some((_, found)) if found.is_over => return Commands::new(),
            Some((_, found)) if found.paused.is_some() => vec![
                ("op resume", steer(OperationOrder::Resume)),
                ("op retry", steer(OperationOrder::Retry)),
            ],
            _ => vec![("op pause", steer(OperationOrder::Pause))],
        };
        let cancel = Command::Operations(OperationCommand::Cancel(operation));
        commands.push(("op cancel", cancel));
        self.accepted(commands)
    }

    pub(super) fn approval_commands(&self, change: ChangeNumber) -> Commands {
        let decide = |decision| Command::Decide { change, decision };
        self.accepted([
            ("approvals approve", decide(Decision::Approve)),
            ("approvals reject", decide(Decision::Reject)),
        ])
    }

    pub(super) fn divergence_commands(&self, divergence: &Divergence) -> Commands {
        let steer = |order| {
            Command::Divergences(DivergenceCommand::Steer {
                id: divergence.id,
                shard: divergence.tail.shard.name.clone(),
                order,
            })
        };
        self.accepted([
            ("divergence merge --dry-run", steer(DivergenceOrder::DryRun)),
            ("divergence merge", steer(DivergenceOrder::Merge)),
            ("divergence discard", steer(DivergenceOrder::Discard)),
        ])
    }

    pub(super) fn audit_commands(&self) -> Commands {
        let change = AccessChange::Record { is_on: true };
        match self.version.state.record().is_recorded() {
            true => vec!["audit verify"],
            false => self.accepted([("audit on", Command::Access { change })]),
        }
    }
}
