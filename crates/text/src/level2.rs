//! Frozen: the sentences that feature levels 1 and 2 store. Any change makes a server diverge from
//! the released ones, which is why this is a copy of `english` and shares nothing with it.

use quorate_types::{AccessGrant, NodeAdmission, NodeName, OperationOrder, TransferMode};

use crate::message::{Message as M, Quantity, StepEnd};

/// How the sentence of [`Message::KeepRecord`](M::KeepRecord) begins below feature level 3.
pub const KEEP_RECORD_AT_LEVEL2: &str = "keep the record for ";

pub(crate) fn sentence(message: &M) -> String {
    match message {
        M::Quantity { of } => quantity(*of).into(),
        M::Number { value } => format!("{value}"),
        M::Milliseconds { value } => format!("{value} ms"),
        M::Verbatim { value } => value.clone(),
        M::Quoted { value } => format!("{value:?}"),
        M::Character { value } => format!("{value:?}"),
        M::Between { min, max } => format!("{min} to {max}"),
        M::AtMost { max } => format!("up to {max}"),
        M::AtLeast { min } => format!("at least {min}"),
        M::ApprovableActions => "delete-group, forced-transfer, drain, revoke-session, \
                                 remove-member, reshape, change-access, operate"
            .into(),
        M::ApproverRoles => "approver, operator, admin".into(),
        M::WaitingChangesLimit { max } => format!("up to {max}; reject some first"),
        M::ApprovalTimeLimit => "1 second to 30 days".into(),
        M::RetentionLimit => "an hour at least, or for good".into(),
        M::NoControlCharacters => "all but control characters".into(),
        M::NoAnonymousUser => {
            "names of certificates and users; this one stands for callers without".into()
        }
        M::NoAdminPrefix => "none: an administrator has the whole cluster".into(),
        M::NoRequestKey => "none: it is never repeated".into(),
        M::CallerRequestKey { id } => format!("Caller({id})"),
        M::SessionRequestKey { session, seq } => {
            format!("Session {{ session: {session:?}, seq: {seq} }}")
        }
        M::NotContending => "it does not stand in the group".into(),
        M::SessionRevoked => "its session is revoked".into(),
        M::Withdrawn => "it has withdrawn".into(),
        M::NodeNotOpen { admission } => format!("it is {admission:?}"),
        M::LacksLabel { key, value } => format!("it lacks the label {key}={value}"),
        M::TenureLimit { limit } => format!("it holds as many tenures as it may ({limit})"),
        M::PreparingLimit { limit } => format!("it prepares as many tenures as it may ({limit})"),
        M::BehindPredecessor { position, required } => {
            format!("it is at {position}, its predecessor released at {required}")
        }
        M::NoHolder => "nobody holds it; name a node to elect, or wait for an election".into(),
        M::NoHandover => "no handover is pending that could be called off".into(),
        M::CannotBeReady => "only who prepares or is to succeed can be ready".into(),
        M::CannotRelease => "only the holder can release".into(),
        M::CannotDecline => "only a handover can be declined, by the holder".into(),
        M::NotPolled => "only who is asked for its position, and while polling, can answer".into(),
        M::CannotFail => {
            "only who prepares, is polled or is to succeed can fail; a holder releases".into()
        }
        M::ReportsItself => "it is the holder; a holder that cannot lead releases".into(),
        M::DeposingOff => "the group's spec does not let its contenders depose".into(),
        M::HolderNotActive => {
            "only who leads can be reported; who prepares has its deadline".into()
        }
        M::RevocationFinal => "a revocation is never taken back".into(),
        M::NotAHost => "it does not host this shard".into(),
        M::ShardNotDeletable => "it ends with its set, or merges with the one before it".into(),
        M::NotAShard => "it is a group, and no shard".into(),
        M::HandoverNeeded => "it is being moved or merged, for which it is handed over".into(),
        M::ShardUnsettled => "it is being moved or merged; try again when it is settled".into(),
        M::HasReplica { node } => format!("node {node:?} hosts it already"),
        M::HasNoReplica { node } => format!("node {node:?} does not host it"),
        M::HostNotInSet { node } => format!("node {node:?} hosts no shards of its set"),
        M::HostDrained { node } => format!("node {node:?} is drained"),
        M::HostAway { node } => format!("node {node:?} is away"),
        M::SpreadConflict { label, value } => {
            format!("it has a replica with {label}={value} already")
        }
        // Level 2 never makes these.
        M::NotAMember
        | M::HostedWithoutSets { .. }
        | M::HostedWithSets
        | M::ReshardingUnfinished
        | M::ReplicasStillLoad
        | M::SetRestored
        | M::NoLossToAccept
        | M::NoRoomToLead
        | M::PolicyOfSet
        | M::InStep
        | M::NotWell
        | M::Lagging
        | M::InOperation { .. }
        | M::GroupReshards { .. }
        | M::PlanOutdated { .. }
        | M::StepRunsOrIsOver { .. }
        | M::CannotResume { .. }
        | M::IsCancelled
        | M::OutdatedByRestore
        | M::StepContradicts { .. }
        | M::CanaryDone { .. }
        | M::NoProgress { .. }
        | M::CancelOperation { .. }
        | M::ExcludeNode { .. }
        | M::ForgetAgent { .. }
        | M::OperationCancelled { .. }
        | M::OperationEndedWithSkips { .. }
        | M::ServerOverloaded { .. }
        | M::OverloadOver { .. }
        | M::PinMode { .. }
        | M::LimitRate { .. }
        | M::ReportTail { .. }
        | M::SteerDivergence { .. }
        | M::NoSuchDivergence
        | M::DivergenceIs { .. }
        | M::DivergenceIsBusy
        | M::AcceptLoss { .. }
        | M::Recovered { .. }
        | M::ReleaseName { .. } => String::new(),
        M::SingleSlot => "it has a single slot".into(),
        M::LastShard => "no shard has the slots after its own".into(),
        M::NotMerging => "it does not merge".into(),
        M::NotLeadingBoth => "the session does not lead both shards".into(),
        M::StepNotSkippable { step } => format!("step {step} neither waits nor has failed"),
        M::StageFinal { stage } => format!("stage {stage:?} has begun, and cannot be undone"),
        M::PausedBy { user } => format!("{user} paused it"),
        M::ClusterRestored => "the cluster was restored".into(),
        M::StepsFailed { step, node, others } => {
            let node = node.as_ref().map_or("no node", NodeName::as_str);
            match others {
                0 => format!("step {step} failed on {node}"),
                _ => format!("step {step} failed on {node}, and {others} others"),
            }
        }
        M::StepEnded {
            operation,
            title,
            step,
            node,
            end,
            undoes: _,
        } => {
            let on = node
                .as_ref()
                .map(|node| format!(" on {node}"))
                .unwrap_or_default();
            let end = match end {
                StepEnd::Done => "is done".into(),
                StepEnd::Undone => "was undone".into(),
                StepEnd::Failed(output) => format!("failed: {output}"),
                StepEnd::Reported | StepEnd::Skipped | StepEnd::Interrupted => {
                    return message.render();
                }
            };
            format!("step {step} of operation {operation} ({title}){on} {end}")
        }
        M::OperationPaused {
            operation,
            title,
            reason,
        } => format!(
            "operation {operation} ({title}) is paused: {}",
            sentence(reason)
        ),
        M::OperationDone { operation, title } => format!("operation {operation} ({title}) is done"),
        M::OperationUndone { operation, title } => {
            format!("operation {operation} ({title}) is undone")
        }
        M::CreateGroup { group } => format!("create group {group:?}"),
        M::CreateGroups { count, first, last } => {
            format!("create {count} groups, {first:?} to {last:?}")
        }
        M::CreateNoGroups => "create no groups".into(),
        M::UpdateGroup { group } => format!("change the spec of group {group:?}"),
        M::DeleteGroup { group } => format!("delete group {group:?}"),
        M::Transfer { group, to, mode } => {
            let how = match mode {
                TransferMode::Handover => "hand group",
                TransferMode::Force => "take group",
            };
            match to {
                Some(node) => format!("{how} {group:?} over to node {node:?}"),
                None => format!("{how} {group:?} from its holder"),
            }
        }
        M::AbortTransfer { group } => format!("call off the handover of group {group:?}"),
        M::Rebalance { prefix } => format!("even out groups below {prefix:?}"),
        M::AdmitNode { node, admission } => match admission {
            NodeAdmission::Draining => format!("drain node {node:?}"),
            NodeAdmission::Cordoned => format!("cordon node {node:?}"),
            NodeAdmission::Open => format!("open node {node:?}"),
        },
        M::EndSession { session } => format!("end session {session}"),
        M::ActForSession { session } => format!("act for session {session}"),
        M::RaiseAlarm { alarm, member } => format!("raise the alarm {alarm} of server {member}"),
        M::ClearAlarm { alarm, member } => format!("clear the alarm {alarm} of server {member}"),
        M::StartOperation { title, steps } => {
            format!("start operation {title:?} with {steps} steps")
        }
        M::SteerOperation { operation, order } => match order {
            OperationOrder::Pause => format!("pause operation {operation}"),
            OperationOrder::Resume => format!("resume operation {operation}"),
            OperationOrder::Retry => format!("retry failed steps of operation {operation}"),
            OperationOrder::Skip(step) => format!("leave out step {step} of operation {operation}"),
            OperationOrder::Abort => format!("abort operation {operation}"),
        },
        M::CreateShards { set, count } => format!("create {count} shards {set:?}"),
        M::MoveShard { shard, from, to } => {
            format!("move shard {shard:?} from node {from:?} to {to:?}")
        }
        M::RebalanceShards { set } => format!("even out the shards of {set:?}"),
        M::DrainHost { node } => format!("move all shards away from node {node:?}"),
        M::FillHost { node } => format!("let node {node:?} host shards again"),
        M::SplitShard { shard } => format!("split shard {shard:?}"),
        M::MergeShard { shard } => format!("merge shard {shard:?} with the next one"),
        M::DeleteShards { set } => format!("delete all shards of {set:?}"),
        M::ChangeShards { set, replicas } => {
            format!("change how shards of {set:?} are placed, with {replicas} replicas")
        }
        M::OtherChange => "another change".into(),
        M::Members {
            voters,
            outgoing,
            learners,
            witnesses,
        } => {
            let mut words = format!("voters {}", voters.join(", "));
            if let Some(outgoing) = outgoing {
                words += &format!(" instead of {}", outgoing.join(", "));
            }
            for (role, names) in [("learners", learners), ("witnesses", witnesses)] {
                if !names.is_empty() {
                    words += &format!("; {role} {}", names.join(", "));
                }
            }
            words
        }
        M::AskForApprovals { change, command } => format!(
            "ask for approvals to {} (change {change})",
            sentence(command)
        ),
        M::Approve { change } => format!("approve change {change}"),
        M::Reject { change } => format!("reject change {change}"),
        M::Override { change, reason } => {
            format!("make change {change} without its approvals: {reason}")
        }
        M::Grant { user, grant } => format!("give {user:?} {}", role(grant)),
        M::Revoke { user, grant } => format!("take from {user:?} {}", role(grant)),
        M::AccessControl { is_on } => format!("turn access control {}", switch(*is_on)),
        M::Require { action, rule } => match rule {
            Some(rule) => format!(
                "make {action} need {} approvals from {}",
                rule.approvals, rule.from
            ),
            None => format!("make {action} need no approvals"),
        },
        M::Record { is_on } => format!("turn the record {}", switch(*is_on)),
        M::RecordKeys { prefix, is_on } => match is_on {
            true => format!("record changes of keys below {prefix:?}"),
            false => format!("record no changes of keys below {prefix:?}"),
        },
        M::KeepRecord { kept_ms } => match kept_ms.map(|ms| ms / 3_600_000) {
            None => format!("{KEEP_RECORD_AT_LEVEL2}good"),
            Some(hours) if hours % 24 == 0 => format!("{KEEP_RECORD_AT_LEVEL2}{} days", hours / 24),
            Some(hours) => format!("{KEEP_RECORD_AT_LEVEL2}{hours} hours"),
        },
        M::Authentication { is_on } => format!("turn authentication {}", switch(*is_on)),
        M::AddUser { name } => format!("add user {name:?}"),
        M::DeleteUser { name } => format!("remove user {name:?}"),
        M::ChangePassword { name } => format!("change the password of {name:?}"),
        M::GrantRole { user, role } => format!("give {user:?} the key space's role {role:?}"),
        M::RevokeRole { user, role } => format!("take from {user:?} the key space's role {role:?}"),
        M::AddRole { name } => format!("add the key space's role {name:?}"),
        M::DeleteRole { name } => format!("delete the key space's role {name:?}"),
        M::GrantPermission { role } => format!("give the key space's role {role:?} a permission"),
        M::RevokePermission { role } => {
            format!("take a permission from the key space's role {role:?}")
        }
        M::Detailed { summary, .. } => sentence(summary),
        // Messages of later levels never get here.
        _ => String::new(),
    }
}

fn quantity(quantity: Quantity) -> &'static str {
    match quantity {
        Quantity::SessionTtl => "the session's TTL in milliseconds",
        Quantity::Alarms => "the number of alarms",
        Quantity::Groups => "the number of groups",
        Quantity::Reports => "the number of reports",
        Quantity::NodeWeight => "the node's weight",
        Quantity::NodeSpecSize => "the size of the node's spec in bytes",
        Quantity::PrepareDeadline => "the prepare deadline in milliseconds",
        Quantity::HandoverDeadline => "the handover deadline in milliseconds",
        Quantity::MinimumTenure => "the minimum tenure in milliseconds",
        Quantity::Cooldown => "the cool-down in milliseconds",
        Quantity::CooldownMax => "the longest cool-down in milliseconds",
        Quantity::GroupWeight => "the group's weight",
        Quantity::DeposeQuorum => "the number of reports that depose a holder",
        Quantity::DeposeWindow => "how long a report of a faulty holder counts in milliseconds",
        Quantity::PreferredLabels => "the number of preferred labels",
        Quantity::PollAnswers => "the least number of answers to a poll",
        Quantity::GroupSpecSize => "the size of the group's spec in bytes",
        Quantity::ReasonSize => "the size of the reason in bytes",
        Quantity::ReasonCharacter => "a character of the reason",
        Quantity::ConfigurationSize => "the size of the proposed configuration in bytes",
        Quantity::FeatureLevel => "the feature level",
        Quantity::KvRequestKey => "the key of a request of the key space",
        Quantity::ShardHosts => "the number of nodes that host shards",
        Quantity::Replicas => "the number of replicas",
        Quantity::ShardAnswers => "the number of answers before an election",
        Quantity::LoadsMax => "how many replicas a node loads at once",
        Quantity::AwayMax => "how long a node may be away in milliseconds",
        Quantity::Shards => "the number of shards",
        Quantity::SetNameSize => "the length of the set's name in bytes",
        Quantity::Steps => "the number of steps",
        Quantity::NodesAtOnce => "the number of nodes at once",
        Quantity::Tries => "the number of tries",
        Quantity::NodesPerLabel => "the number of nodes for each value of a label",
        Quantity::StepArguments => "the arguments of a step",
        Quantity::Operations => "the operations under way",
        // Level 2 never makes these.
        Quantity::Canaries
        | Quantity::RateLimits
        | Quantity::TailTextSize
        | Quantity::OpenDivergences
        | Quantity::ApprovedCommandsSize
        | Quantity::ReplicaEndpoints
        | Quantity::ReplicaEndpointsSize
        | Quantity::SetSpecsSize
        | Quantity::HostLabelsSize
        | Quantity::TxnAnswerKeys
        | Quantity::TxnVisits
        | Quantity::Stages
        | Quantity::TitleSize
        | Quantity::StageNameSize
        | Quantity::StepDelay
        | Quantity::SettleTime
        | Quantity::WaitMax
        | Quantity::WindowDays
        | Quantity::WindowOpening
        | Quantity::WindowLength => "",
        Quantity::Step => "the step",
        Quantity::AgentCommands => "the commands of an agent",
        Quantity::Retention => "how long the record is kept",
        Quantity::RecordedPrefixSize => "the length of the prefix in bytes",
        Quantity::RecordedPrefixes => "the number of recorded prefixes",
        Quantity::ApprovedAction => "the action that is to need approvals",
        Quantity::Approvals => "the number of approvals",
        Quantity::ApprovalTime => "the time for approvals",
        Quantity::ApproverRole => "the role that approves",
        Quantity::WaitingChanges => "the number of changes that wait for approvals",
        Quantity::User => "the user",
        Quantity::AdminPrefix => "the prefix of the role `admin`",
        Quantity::GrantPrefixSize => "the size of the prefix in bytes",
    }
}

fn role(grant: &AccessGrant) -> String {
    match grant.prefix.as_str() {
        "" => format!("the role {}", grant.role),
        prefix => format!("the role {} for {prefix:?}", grant.role),
    }
}

fn switch(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}
