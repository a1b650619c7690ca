//! The sentences that people read. Reword them freely: they are never stored.

use quorate_types::{
    AccessGrant, Action, DivergenceOrder, NodeAdmission, OperationOrder, TransferMode,
};

use crate::message::{Message as M, Quantity, StepEnd, ZnodeWrite};
use crate::word;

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
        M::ApprovableActions => Vec::from_iter(Action::approvable().map(Action::name)).join(", "),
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
        M::ShardUnplaced => "no node hosts it yet; start its nodes first".into(),
        M::NotAMember => "its copy is not in the shard's replica set yet".into(),
        M::HostedWithoutSets { node } => format!(
            "node {node:?} hosts it without replica sets; stop all such nodes, then restart one of \
             them with replica sets"
        ),
        M::HostedWithSets => {
            "it has replica sets, so its nodes must use `HostReplicas` and its reports".into()
        }
        M::ReshardingUnfinished => {
            "a split or a merge is under way; let the nodes that began it finish it".into()
        }
        M::ReplicasStillLoad => "some of its replicas still load; try again".into(),
        M::SetRestored => {
            "its set was restored; check it, then run `quorate shards rebalance`".into()
        }
        M::NoLossToAccept => {
            "this needs a blocked poll that all contenders have answered, and no change since you looked"
                .into()
        }
        M::PolicyOfSet => "its policy is that of its set; use `quorate shards change`".into(),
        M::AcceptLoss { name } => format!("accept the loss of writes in {name:?}"),
        M::Recovered { name, node } => format!(
            "{name:?} recovers from the newest remaining data, on {node:?}; its last writes may be lost"
        ),
        M::ServerOverloaded { server, why } => format!("server {server} is overloaded: {why}"),
        M::OverloadOver { server } => format!("the overload of server {server} is over"),
        M::PinMode { mode: Some(mode) } => format!("pin the mode `{mode}`"),
        M::PinMode { mode: None } => "let the mode follow the load".into(),
        M::LimitRate {
            user,
            per_second: 0,
        } => format!("remove the rate limit of {user:?}"),
        M::LimitRate { user, per_second } => {
            format!("limit {user:?} to {per_second} requests a second")
        }
        M::ReportTail { shard, node, range, state, counts } => format!(
            "report the divergence of {node:?} in {shard:?}, from {} to {}, which token {} lacks: \
             {state}, {counts}",
            range.fork, range.end, range.successor
        ),
        M::SteerDivergence { id, shard, order } => {
            let verb = match order {
                DivergenceOrder::DryRun => "preview a merge of",
                DivergenceOrder::Merge => "merge",
                DivergenceOrder::Discard => "discard",
                _ => "abandon",
            };
            format!("{verb} the held writes of divergence {id} in {shard:?}")
        }
        M::NoSuchDivergence => "this shard has no such divergence".into(),
        M::DivergenceIs { state } => format!("its state is `{state}`"),
        M::DivergenceIsBusy => "its node has not finished the last order".into(),
        M::NoRoomToLead => "no node of it could lead the new half: uncordon one, or raise its \
            `max_tenures`".into(),
        M::Detailed { summary, fields, omitted } => detailed(summary, fields, *omitted),
        M::Denied { user: Some(user), call, count: 1 } => format!("denied to {user:?}: {call}"),
        M::Denied { user: Some(user), call, count } => format!("denied to {user:?} {count} times: {call}"),
        M::Denied { count, .. } => format!("denied {count} more calls"),
        M::TransferLeader { to: None } => "move the servers' leader".into(),
        M::TransferLeader { to: Some(to) } => format!("move the servers' leader to server {to}"),
M::ResizeSet { set, node, is_added, replicas } => match is_added {
true => format!("give {set:?} {replicas} replicas, with node {node:?}, whose own data is replaced"),
false => format!("give {set:?} {replicas} replicas, without node {node:?}"),
},
        M::UpdateSetOptions { set } => format!("change the options of set {set:?}"),
        M::DownloadSnapshot => "download a snapshot".into(),
        M::Outage { outage } => format!("outage: {}", crate::describe_outage(outage)),
        M::ListZnodes => "read the whole ZooKeeper tree, for an export or an import".into(),
        M::ImportZnodes { count: 0, clears: false } => "complete the import of znodes".into(),
        M::ImportZnodes { count, clears: false } => format!("import {count} znodes"),
        M::ImportZnodes { count, clears: true } => format!("replace the ZooKeeper tree by {count} imported znodes"),
        M::WriteZnode { path, request, session, address } => {
            let verb = match request {
                ZnodeWrite::Create => "create",
                ZnodeWrite::Delete => "delete",
                ZnodeWrite::SetData => "set the data of",
                ZnodeWrite::SetAcl => "set the ACL of",
            };
            format!("{verb} znode {path:?}, in session {:#x} from {address}", session.0)
        }
        M::EphemeralZnodeEnded { path, session } => format!("znode {path:?} is deleted: session {:#x} has ended", session.0),
        M::ZnodeExpired { path } => format!("znode {path:?} is deleted: it has expired"),
        M::Restored { items, root } => format!("the cluster was restored from a snapshot, whose audit log had the checkpoint {items}:{root}"),
        M::LacksRole => "its user lacks the role `node` for the group".into(),
        M::ManagedDatabase => "it is a managed database, which has one shard".into(),
        M::FixedSlots => "its set has fixed slots; if its nodes can split and merge, allow that with `quorate shards change SET --fixed-slots=false`".into(),
        M::NoReservedUser => "any name but `anonymous` and `quorate`, which are reserved".into(),
        M::ReleaseName { node } => format!("release the name {node:?}"),
        M::InStep => "a step of an operation needs it to follow".into(),
        M::NotWell => "it is not known to be healthy, so it may lack data; see `quorate op agents` \
            and `quorate divergence list`. If it is fit, reload its agent without `[health]`, or `quorate op forget` an agent that \
            is gone".into(),
        M::Lagging => "its copy lags behind the leader, so a handover would only stall writes; \
            see `quorate shards list`".into(),
        M::InOperation { operation } => format!("operation {operation} works on its data; wait for its end, or cancel it"),
        M::GroupReshards { group } => format!("shard {group:?} is being split or merged; start it afterwards"),
        M::PlanOutdated { group } => format!("the plan has no step for group {group:?}, or that group is gone; make the plan again"),
        M::StepRunsOrIsOver { step } => format!("step {step} runs or is over; to stop it, exclude its node or cancel twice"),
        M::CannotResume { why } => format!("{}; retry, skip, abort or cancel", sentence(why)),
        M::StepContradicts { step } => format!("step {step} runs on a leader that must not lead; name its node"),
        M::IsCancelled => "it was cancelled".into(),
        M::OutdatedByRestore => "the restored cluster does not know what it did after the snapshot; cancel it, look at the nodes, and start a new one".into(),
        M::CanaryDone { steps } => match steps { 1 => "the canary step is done".into(), _ => format!("the {steps} canary steps are done") },
        M::NoProgress { ms } => format!("it made no progress for {} s", ms / 1_000),
        M::CancelOperation { operation } => format!("cancel operation {operation}"),
        M::ExcludeNode { operation, node } => format!("exclude node {node:?} from operation {operation}"),
        M::ForgetAgent { node } => format!("forget the agent of node {node:?}"),
        M::OperationCancelled { operation, title } => format!("{} is cancelled", titled(operation, title)),
        M::OperationEndedWithSkips { operation, title, undoes, skipped } => { let end = if *undoes { "undone" } else { "done" }; let operation = titled(operation, title); format!("{operation} is {end}, except for {skipped} skipped steps") },
        M::SingleSlot => "it has a single slot".into(),
        M::LastShard => "no shard has the slots after its own".into(),
        M::NotMerging => "it does not merge".into(),
        M::NotLeadingBoth => "the session does not lead both shards".into(),
        M::StepNotSkippable { step } => format!("step {step} neither waits nor has failed"),
        M::StageFinal { stage } => format!("stage {stage:?} has begun, and cannot be undone"),
        M::PausedBy { user } => format!("{} paused it", word(user.as_str())),
        M::ClusterRestored => "the cluster was restored".into(),
        M::StepsFailed { step, node, others } => {
            let node = node.as_ref().map_or("no node".into(), |it| word(it.as_str()));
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
            undoes,
        } => {
            let is_of_undo = *undoes && *end != StepEnd::Undone;
            let undo = if is_of_undo { "the undo of " } else { "" };
            let on = node
                .as_ref()
                .map(|node| format!(" on {}", word(node.as_str())))
                .unwrap_or_default();
            let end = match end {
                StepEnd::Done => "is done".into(),
                StepEnd::Undone => "was undone".into(),
                StepEnd::Reported => "was reported as successful, and waits for its node".into(),
                StepEnd::Interrupted => "was interrupted, and may have taken effect".into(),
                StepEnd::Skipped if *undoes => "was skipped, so the step's effect may remain".into(),
                StepEnd::Skipped => "was skipped, and may have taken effect".into(),
                StepEnd::Failed(output) if output.is_empty() => "failed".into(),
                StepEnd::Failed(output) => format!("failed: {output}"),
            };
            format!("{undo}step {step} of {}{on} {end}", titled(operation, title))
        }
        M::OperationPaused {
            operation,
            title,
            reason,
        } => format!(
            "{} is paused: {}",
            titled(operation, title),
            sentence(reason)
        ),
        M::OperationDone { operation, title } => format!("{} is done", titled(operation, title)),
        M::OperationUndone { operation, title } => {
            format!("{} is undone", titled(operation, title))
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
                TransferMode::Force => "forcibly take group",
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
            format!("make change {change} without its approvals: {reason:?}")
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
        M::Record { is_on } => format!("turn the audit log {}", switch(*is_on)),
        M::RecordKeys { prefix, is_on } => match is_on {
            true => format!("record changes of keys below {prefix:?}"),
            false => format!("record no changes of keys below {prefix:?}"),
        },
        M::KeepRecord { kept_ms } => match kept_ms.map(|ms| ms / 3_600_000) {
            None => "keep the audit log for good".into(),
            Some(hours) if hours % 24 == 0 => format!("keep the audit log for {} days", hours / 24),
            Some(hours) => format!("keep the audit log for {hours} hours"),
        },
        M::Authentication { is_on } => format!("turn authentication {}", switch(*is_on)),
        M::AddUser { name } => format!("add user {name:?}"),
        M::DeleteUser { name } => format!("remove user {name:?}"),
        M::ChangePassword { name } => format!("change the password of {name:?}"),
        M::GrantRole { user, role } if role == "root" => format!("make {user:?} an administrator, by the role \"root\""),
        M::GrantRole { user, role } => format!("give {user:?} the key space's role {role:?}"),
        M::RevokeRole { user, role } => format!("take from {user:?} the key space's role {role:?}"),
        M::AddRole { name } => format!("add the key space's role {name:?}"),
        M::DeleteRole { name } => format!("delete the key space's role {name:?}"),
        M::GrantPermission { role } => format!("give the key space's role {role:?} a permission"),
        M::RevokePermission { role } => {
            format!("take a permission from the key space's role {role:?}")
        }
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
        Quantity::RateLimits => "the users with a rate limit",
        Quantity::TailTextSize => "the length of a tail's path or problem in bytes",
        Quantity::OpenDivergences => "the number of open divergences",
        Quantity::ReplicaEndpoints => "the number of a replica's endpoints",
        Quantity::ReplicaEndpointsSize => "the size in bytes of a replica's endpoints",
        Quantity::SetSpecsSize => {
            "the memory in bytes of all shards' specs (use fewer or shorter labels)"
        }
        Quantity::TxnAnswerKeys => {
            "the number of keys in a write's answer (set a limit on its reads, or send them apart)"
        }
        Quantity::TxnVisits => {
            "the least number of keys that a transaction visits (narrow its ranges, or send it in parts)"
        }
        Quantity::HostLabelsSize => {
            "the memory in bytes of a host's labels (use fewer or shorter ones)"
        }
        Quantity::ApprovedCommandsSize => {
            "the size in bytes of the different commands that approvers must see (split the plan)"
        }
        Quantity::Stages => "the number of stages",
        Quantity::TitleSize => "the length of the title in bytes",
        Quantity::StageNameSize => "the length of a stage's name in bytes",
        Quantity::Canaries => "the canary steps",
        Quantity::StepDelay => "the delay between steps in ms",
        Quantity::SettleTime => "the time to settle in ms",
        Quantity::WaitMax => "the longest wait for progress in ms",
        Quantity::WindowDays => "the bits of a window's days",
        Quantity::WindowOpening => "the minute at which a window opens",
        Quantity::WindowLength => "the minutes of a window",
        Quantity::Step => "the step",
        Quantity::AgentCommands => "the commands of an agent",
        Quantity::Retention => "how long the audit log is kept",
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

/// Formats "operation N (TITLE)". A title with parentheses or quotes is quoted, so that it cannot
/// imitate the text after it.
fn titled(operation: &impl std::fmt::Display, title: &str) -> String {
    match title.contains(['(', ')', '"']) {
        true => format!("operation {operation} ({title:?})"),
        false => format!("operation {operation} ({title})"),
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

fn detailed(summary: &M, fields: &[crate::Field], omitted: usize) -> String {
    let values = fields.iter().map(|it| match &it.old {
        Some(old) => format!("{}: {old} -> {}", it.name, it.new),
        None => format!("{}: {}", it.name, it.new),
    });
    let omitted = (omitted > 0).then(|| format!("{omitted} VALUES ARE TOO LARGE TO SHOW"));
    let values: Vec<_> = omitted.into_iter().chain(values).collect();
    format!("{} ({})", sentence(summary), values.join("; "))
}
