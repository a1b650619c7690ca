//! Approximate sizes of commands: encoded, for admission and limits, and in memory, for the log.

use quorate_types::{Payload, StepResult, TenureId, heap_bytes};

use crate::operations::command::{offer_bytes, plan_bytes};

use crate::access::AccessChange;
use crate::access::approvals::Decision;
use crate::command::{Command, Envelope, Subcommand};
use crate::kv::{Compare, CompareTarget, KeyRange, KeyValue, KvCaller, KvOp, KvOpReply};
use crate::reply::Reply;
use crate::sessions::spec::NodeSpec;

/// Upper bound of the encoded size of a record's numbers and tags.
const FIXED_BYTES: usize = 64;
/// What a transaction's comparison or operation takes in memory, beyond its encoded size.
const TXN_ENTRY_BYTES: usize = 200;

impl NodeSpec {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let labels = self.labels.iter();
        let labels = labels.map(|(key, value)| key.len() + value.len() + 4);
        FIXED_BYTES + self.name.as_str().len() + labels.sum::<usize>()
    }
}

impl KvOp {
    /// A transaction's comparisons and operations, with the nested ones.
    #[must_use]
    pub fn txn_entries(&self) -> usize {
        let KvOp::Txn(txn) = self else {
            return 0;
        };
        let ops = txn.success.iter().chain(&txn.failure);
        txn.compare.len() + ops.map(|op| 1 + op.txn_entries()).sum::<usize>()
    }

    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let range_bytes = |range: &KeyRange| range.key.len() + range.range_end.len() + 16;
        match self {
            KvOp::Range(range) => range_bytes(&range.range) + FIXED_BYTES,
            KvOp::Put(put) => put.key.len() + put.value.len() + 32,
            KvOp::DeleteRange(delete) => range_bytes(&delete.range),
            KvOp::Txn(txn) => {
                let compared = |compare: &Compare| {
                    let value = match &compare.target {
                        CompareTarget::Value(value) => value.len(),
                        _ => 0,
                    };
                    range_bytes(&compare.range) + value + 16
                };
                let ops = txn.success.iter().chain(&txn.failure);
                16 + txn.compare.iter().map(compared).sum::<usize>()
                    + ops.map(KvOp::size_bytes).sum::<usize>()
            }
        }
    }
}

impl KeyValue {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.key.len() + self.value_len() + 32
    }
}

impl KvOpReply {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let all = |kvs: &[KeyValue]| kvs.iter().map(KeyValue::size_bytes).sum::<usize>();
        16 + match self {
            KvOpReply::Range(range) => all(&range.kvs),
            KvOpReply::Put { prev_kv } => prev_kv.as_ref().map_or(0, KeyValue::size_bytes),
            KvOpReply::DeleteRange { prev_kvs, .. } => all(prev_kvs),
            KvOpReply::Txn(txn) => txn.responses.iter().map(KvOpReply::size_bytes).sum(),
        }
    }
}

impl Reply {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        match self {
            Reply::Kv { reply, .. } => FIXED_BYTES + reply.size_bytes(),
            Reply::Tree(reply) => FIXED_BYTES + reply.size_bytes(),
            // A refusal names a group and is short.
            Reply::Partly { refused, .. } => FIXED_BYTES + refused.len() * 256,
            _ => FIXED_BYTES,
        }
    }
}

fn sum<T>(items: &[T], size_bytes: impl Fn(&T) -> usize) -> usize {
    items.iter().map(size_bytes).sum()
}

fn tenure_bytes(tenure: &TenureId) -> usize {
    tenure.group.as_str().len() + FIXED_BYTES
}

fn caller_bytes(caller: Option<&KvCaller>) -> usize {
    caller.map_or(0, |caller| caller.user.len() + 16)
}

impl Command {
    /// Its approximate size in memory.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        match self {
            Command::Kv { op, .. } => self.size_bytes() + op.txn_entries() * TXN_ENTRY_BYTES,
            Command::Tree(command) => self.size_bytes() + command.step_count() * TXN_ENTRY_BYTES,
            _ => heap_bytes(self),
        }
    }

    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        match self {
            Command::OpenSession { node, .. } => node.as_ref().map_or(0, NodeSpec::size_bytes),
            Command::CreateGroups { groups } => sum(groups, |(name, spec)| {
                name.as_str().len() + spec.size_bytes()
            }),
            Command::UpdateGroup { group, spec, .. } => group.as_str().len() + spec.size_bytes(),
            Command::Contend { groups, .. } => sum(groups, |(name, spec)| {
                name.as_str().len() + spec.size_bytes()
            }),
            Command::Withdraw { groups, .. } => sum(groups, |name| name.as_str().len() + 2),
            Command::Report { reports, .. } => sum(reports, |(tenure, _)| tenure_bytes(tenure)),
            Command::VacateTenures { tenures, .. } => sum(tenures, tenure_bytes),
            Command::ExpireSessions { sessions, .. } | Command::UnmarkSilent { sessions, .. } => {
                sessions.len() * 20
            }
            Command::MarkSilent { marks, .. } => marks.len() * 30,
            Command::DeleteGroup { group, .. } | Command::AbortTransfer { group } => {
                group.as_str().len()
            }
            Command::Transfer { group, to, .. } => {
                group.as_str().len() + to.as_ref().map_or(0, |node| node.as_str().len())
            }
            Command::AdmitNode { node, .. } => node.as_str().len(),
            Command::Rebalance { prefix, .. } => prefix.len(),
            Command::ReportFaulty { tenure, reason, .. } => tenure_bytes(tenure) + reason.len(),
            Command::WithdrawReport { tenure, .. } => tenure_bytes(tenure),
            Command::Kv { caller, op } => caller_bytes(caller.as_ref()) + op.size_bytes(),
            Command::CompactKv { caller, .. }
            | Command::GrantLease { caller, .. }
            | Command::RevokeLease { caller, .. } => caller_bytes(caller.as_ref()),
            Command::Alarm { .. } => 0,
            Command::Auth { caller, change } => caller_bytes(caller.as_ref()) + change.size_bytes(),
            Command::Access { change } => match change {
                AccessChange::Grant { user, grant } | AccessChange::Revoke { user, grant } => {
                    user.as_str().len() + grant.prefix.len()
                }
                AccessChange::Enable { token_key } => token_key.as_bytes().len(),
                AccessChange::Disable
                | AccessChange::Require { .. }
                | AccessChange::Record { .. }
                | AccessChange::KeepRecord { .. } => 0,
                AccessChange::RecordKeys { prefix, .. } => prefix.len(),
            },
            Command::AskForMembers { what, change, .. } => what.len() + change.len(),
            Command::StartOperation { plan } => plan_bytes(plan),
            Command::SteerOperation { .. } => 0,
            Command::OfferSteps {
                node,
                labels,
                commands,
                ..
            } => offer_bytes(node, labels, commands),
            Command::ReportStep { result, .. } => match result {
                StepResult::Done => 0,
                StepResult::Failed(said) | StepResult::Running(said) => said.len(),
            },
            Command::CreateShards { set, spec, .. } => set.as_str().len() + heap_bytes(spec),
            Command::SteerShards { order } => heap_bytes(order),
            Command::HostShards { set, loads, .. } => {
                set.as_str().len() + sum(loads, |(shard, _)| shard.as_str().len() + 6)
            }
            Command::ShardMerged { shard, .. } => shard.as_str().len(),
            Command::Decide { decision, .. } => match decision {
                Decision::Override { reason } => reason.len(),
                Decision::Approve | Decision::Reject => 0,
            },
            Command::Shards(command) => command.size_bytes(),
            Command::Operations(command) => command.size_bytes(),
            Command::Names(command) => command.size_bytes(),
            Command::Overload(command) => command.size_bytes(),
            Command::Divergences(command) => command.size_bytes(),
            Command::Audit(command) => command.size_bytes(),
            Command::Tree(command) => command.size_bytes(),
            Command::Identify { .. } => 16,
            Command::MemberKeys { keys } => keys.len() * 40,
            Command::Elected { votes, .. } => votes.len() * 72,
            Command::CloseSession { .. }
            | Command::RevokeSession { .. }
            | Command::Advance
            | Command::RaiseFeatureLevel { .. } => 0,
        }
    }
}

impl Payload for Envelope {
    fn size_bytes(&self) -> usize {
        2 * FIXED_BYTES + self.principal.as_str().len() + self.command.heap_bytes()
    }
}
