//! Which commands are refused while memory is short (docs/guides/overload.md#memory).

use quorate_coord::kv::{AuthChange, KvOp};
use quorate_coord::{AccessChange, Command, OperationCommand, State};
use quorate_types::ShardOrder;

use super::{BULK_BYTES, FLAT_ENTRIES_MAX};
use crate::snapshot_pace::txn_entries;

/// A smaller spec is never refused: operators need such updates, for example to pause a failover.
const LARGE_SPEC_BYTES: usize = 1 << 10;

/// What a flood of one kind of command would fill the memory with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Growth {
    /// Nothing. It always passes, since it may be the way out.
    None,
    /// Sessions and what they hold. Groups need them for a leader, so they are refused last.
    Sessions,
    /// Keys, leases, groups and the like.
    Data,
}

impl Growth {
    pub(super) fn of(command: &Command, state: &State) -> Self {
        match command {
            Command::OpenSession { .. } | Command::Contend { .. } => Self::Sessions,
            // A session remembers its last answer, which may refuse each item.
            Command::Withdraw { .. } | Command::Report { .. }
                if command.size_bytes() as u64 >= BULK_BYTES =>
            {
                Self::Sessions
            }
            _ if adds_data(command, state) => Self::Data,
            _ => Self::None,
        }
    }
}

/// Every command is listed, so that the compiler asks about each new one.
fn adds_data(command: &Command, state: &State) -> bool {
    match command {
        // A large transaction takes memory as a log entry, even if it only deletes.
        Command::Kv { op, .. } => {
            let is_large = matches!(op, KvOp::Txn(_)) && op.size_bytes() as u64 >= BULK_BYTES;
            puts(op) || is_large || txn_entries(op) > FLAT_ENTRIES_MAX
        }
        Command::Auth { change, .. } => matches!(
            change,
            AuthChange::AddUser { .. }
                | AuthChange::AddRole { .. }
                | AuthChange::GrantRole { .. }
                | AuthChange::GrantPermission { .. }
        ),
        Command::Access { change } => matches!(change, AccessChange::Grant { .. }),
        // Nodes create their groups at each start.
        Command::CreateGroups { groups } => groups.iter().any(|it| state.group(&it.0).is_none()),
        Command::UpdateGroup { spec, .. } => spec.size_bytes() >= LARGE_SPEC_BYTES,
        Command::SteerShards { order } => match order {
            ShardOrder::Change { spec, .. } => spec.group.size_bytes() >= LARGE_SPEC_BYTES,
            _ => matches!(order, ShardOrder::Split { .. }),
        },
        Command::Operations(command) => matches!(command, OperationCommand::Start(_)),
        Command::CreateShards { .. }
        | Command::GrantLease { .. }
        | Command::StartOperation { .. } => true,
        // Nodes send these, and refusing them could cost a tenure or data.
        Command::OpenSession { .. }
        | Command::Contend { .. }
        | Command::Report { .. }
        | Command::ReportFaulty { .. }
        | Command::HostShards { .. }
        | Command::ShardMerged { .. }
        | Command::Shards(_)
        | Command::Divergences(_)
        | Command::OfferSteps { .. }
        | Command::ReportStep { .. }
        // These remove something, or change what has a limit of its own.
        | Command::CloseSession { .. }
        | Command::RevokeSession { .. }
        | Command::ExpireSessions { .. }
        | Command::VacateTenures { .. }
        | Command::Advance
        | Command::DeleteGroup { .. }
        | Command::Withdraw { .. }
        | Command::WithdrawReport { .. }
        | Command::Transfer { .. }
        | Command::AbortTransfer { .. }
        | Command::AdmitNode { .. }
        | Command::Rebalance { .. }
        | Command::CompactKv { .. }
        | Command::RevokeLease { .. }
        | Command::Alarm { .. }
        | Command::MarkSilent { .. }
        | Command::UnmarkSilent { .. }
        | Command::RaiseFeatureLevel { .. }
        | Command::AskForMembers { .. }
        | Command::Decide { .. }
        | Command::MemberKeys { .. }
        | Command::Elected { .. }
        | Command::SteerOperation { .. }
        | Command::Names(_)
        | Command::Overload(_)
        | Command::Audit(_) => false,
    }
}

fn puts(op: &KvOp) -> bool {
    match op {
        KvOp::Put(_) => true,
        KvOp::Txn(txn) => txn.success.iter().chain(&txn.failure).any(puts),
        KvOp::Range(_) | KvOp::DeleteRange(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::{Envelope, RequestKey};
    use quorate_types::*;

    use super::*;

    #[test]
    fn groups_that_exist_and_small_settings_add_nothing() {
        let (name, mut state) = (GroupName::new("g").unwrap(), State::new());
        let create = Command::CreateGroups {
            groups: vec![(name.clone(), GroupSpec::default())],
        };
        assert_eq!(Growth::of(&create, &state), Growth::Data);
        let envelope = Envelope {
            principal: Principal::new("a").unwrap(),
            request: RequestKey::Unkeyed,
            trace: TraceId::default(),
            wall: WallTime::default(),
            cluster_time: ClusterTime(0),
            contract: ContractVersion(1),
            command: create.clone(),
        };
        (state.apply(LogIndex(1), Term(1), &envelope, &mut Vec::new())).unwrap();
        assert_eq!(Growth::of(&create, &state), Growth::None);
        for (bytes, expected) in [(10, Growth::None), (2_000, Growth::Data)] {
            let spec = GroupSpec {
                prefer: vec![("zone".into(), "x".repeat(bytes))],
                ..GroupSpec::default()
            };
            let update = Command::UpdateGroup {
                group: name.clone(),
                spec,
                expected: None,
            };
            assert_eq!(Growth::of(&update, &state), expected);
        }
    }
}
