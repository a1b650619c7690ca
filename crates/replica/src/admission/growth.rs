//! Which commands are refused while memory is short (docs/guides/overload.md#memory).

use quorate_coord::kv::{AuthChange, KvOp};
use quorate_coord::{AccessChange, Command, OperationCommand, State};
use quorate_types::ShardOrder;

use super::{BULK_BYTES, FLAT_ENTRIES_MAX};
use crate::snapshot_pace::txn_entries;

/// A smaller spec is never refused: operators need such updates, for example to pause a failover.
const LARGE_SPEC_BYTES: usize = 1 << 10;

/// Whether a flood of such commands could fill the memory. Every command is listed, so that the
/// compiler asks about each new one.
pub(super) fn grows(command: &Command, state: &State) -> bool {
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
