//! Which commands are refused while memory is short (docs/reference/overload.md).

use quorate_coord::kv::{AuthChange, KvOp};
use quorate_coord::tree::{TreeCommand, Write};
use quorate_coord::{AccessChange, Command, OperationCommand, ShardCommand, State};
use quorate_types::{ReplicaReport, ShardOrder};

use super::{BULK_BYTES, FLAT_ENTRIES_MAX, ITEM_BYTES};

/// Tenures depend on smaller reports, so those are never refused. A smaller spec is refused last,
/// since operators need such updates, for example to pause a failover.
const LARGE_BYTES: usize = 1 << 10;

/// What a command adds to the memory in use. As memory fills, the first variant is refused first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Growth {
    /// Keys, leases, groups and the like.
    Data,
    /// Sessions, and what they stand for. Groups need them for a leader.
    Contenders,
    /// What is refused last: reports, which elections need, small settings, and large log entries.
    Reports,
    /// Nothing. It always passes, since it may be the way out.
    None,
}

impl Growth {
    /// Every command is listed, so that the compiler asks about each new one.
    pub(super) fn of(command: &Command, size: u64, state: &State) -> Self {
        // A session remembers its last answer, which may refuse each item.
        let is_large = |items| size as usize + items * ITEM_BYTES as usize >= LARGE_BYTES;
        // A bulk command takes memory as a log entry, even if it adds no data.
        let is_bulk = size >= BULK_BYTES;
        let (growth, applies) = match command {
            Command::Kv { op, .. } => (
                Self::Data,
                puts(op) || is_bulk || op.txn_entries() > FLAT_ENTRIES_MAX,
            ),
            Command::Tree(TreeCommand::Write { txns, .. }) => {
                let adds =
                    |write: &Write| matches!(write, Write::Create(_) | Write::SetData { .. });
                (Self::Data, txns.iter().flatten().any(adds))
            }
            Command::Auth { change, .. } => (Self::Data, adds_rights(change)),
            Command::Access { change } => {
                (Self::Data, matches!(change, AccessChange::Grant { .. }))
            }
            // Nodes create their groups at each start.
            Command::CreateGroups { groups } => (
                Self::Data,
                groups.iter().any(|it| state.group(&it.0).is_none()),
            ),
            Command::UpdateGroup { spec, .. } => match spec.size_bytes() {
                LARGE_BYTES.. => (Self::Data, true),
                _ => (Self::Reports, true),
            },
            Command::SteerShards { order } => match order {
                ShardOrder::Change { spec, .. } => {
                    (Self::Data, spec.group.size_bytes() >= LARGE_BYTES)
                }
                _ => (Self::Data, matches!(order, ShardOrder::Split { .. })),
            },
            Command::CreateShards { .. }
            | Command::GrantLease { .. }
            | Command::Tree(TreeCommand::Import { .. })
            | Command::StartOperation { .. }
            | Command::Operations(
                OperationCommand::Start(_) | OperationCommand::StartSettling(..),
            ) => (Self::Data, true),
            Command::OpenSession { .. }
            | Command::Tree(TreeCommand::Open { .. })
            | Command::Contend { .. }
            | Command::OfferSteps { .. }
            | Command::Shards(ShardCommand::HostReplicas { .. }) => (Self::Contenders, true),
            Command::Shards(ShardCommand::Report { reports, .. }) => {
                let stands = |it| matches!(it, &ReplicaReport::Stand { .. });
                (Self::Contenders, reports.iter().any(stands))
            }
            Command::Withdraw { groups, .. } => (Self::Reports, is_large(groups.len())),
            Command::Report { reports, .. } => (Self::Reports, is_large(reports.len())),
            Command::Operations(OperationCommand::Offer { .. }) => (Self::Reports, is_large(0)),
            // A new host gets a copy of its node's labels.
            Command::HostShards { .. } => (Self::Reports, true),
            // These remove something, or change what has a limit of its own.
            Command::CloseSession { .. }
            | Command::RevokeSession { .. }
            | Command::ExpireSessions { .. }
            | Command::VacateTenures { .. }
            | Command::Advance
            | Command::DeleteGroup { .. }
            | Command::ReportFaulty { .. }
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
            | Command::Identify { .. }
            | Command::MemberKeys { .. }
            | Command::Elected { .. }
            | Command::ShardMerged { .. }
            | Command::Shards(_)
            | Command::Divergences(_)
            | Command::ReportStep { .. }
            | Command::SteerOperation { .. }
            | Command::Operations(_)
            | Command::Names(_)
            | Command::Overload(_)
            | Command::Tree(TreeCommand::Resume { .. })
            | Command::Audit(_) => (Self::None, false),
        };
        match applies {
            true => growth,
            false if is_bulk => Self::Reports,
            false => Self::None,
        }
    }
}

fn adds_rights(change: &AuthChange) -> bool {
    matches!(
        change,
        AuthChange::AddUser { .. }
            | AuthChange::AddRole { .. }
            | AuthChange::GrantRole { .. }
            | AuthChange::GrantPermission { .. }
    )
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
    use crate::admission::WriteCost;

    #[test]
    fn groups_that_exist_and_small_settings_are_no_data() {
        let (name, mut state) = (GroupName::new("g").unwrap(), State::new());
        let create = Command::CreateGroups {
            groups: vec![(name.clone(), GroupSpec::default())],
        };
        assert_eq!(WriteCost::of(&create, &state).growth, Growth::Data);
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
        assert_eq!(WriteCost::of(&create, &state).growth, Growth::None);
        let groups = vec![(name.clone(), GroupSpec::default()); 10_000];
        let repeated = Command::CreateGroups { groups };
        assert_eq!(WriteCost::of(&repeated, &state).growth, Growth::Reports);
        for (bytes, expected) in [(10, Growth::Reports), (2_000, Growth::Data)] {
            let spec = GroupSpec {
                prefer: vec![("zone".into(), "x".repeat(bytes))],
                ..GroupSpec::default()
            };
            let update = Command::UpdateGroup {
                group: name.clone(),
                spec,
                expected: None,
            };
            assert_eq!(WriteCost::of(&update, &state).growth, expected);
        }
    }

    #[test]
    fn a_report_counts_by_its_items_and_one_that_stands_as_a_contender() {
        let session = SessionKey {
            id: SessionId(1),
            created: Revision(1),
        };
        let (name, state) = (GroupName::new("g").unwrap(), State::new());
        for (count, expected) in [(1, Growth::None), (10, Growth::Reports)] {
            let groups = vec![name.clone(); count];
            let withdraw = Command::Withdraw { session, groups };
            assert_eq!(WriteCost::of(&withdraw, &state).growth, expected);
        }
        let reports = vec![ReplicaReport::Stand {
            shard: ShardKey {
                name,
                id: ShardId(1),
            },
            data: DataId(1),
            spec: ContenderSpec::default(),
        }];
        let stand = Command::Shards(ShardCommand::Report { session, reports });
        assert_eq!(WriteCost::of(&stand, &state).growth, Growth::Contenders);
    }
}
