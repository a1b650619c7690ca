//! The exit code and the hint for an error.

use quorate_agent::process::ProcessError;
use quorate_client::kv::KvFault;
use quorate_client::{ApiErrorKind, Error as ClientError, ErrorKind};
use quorate_server::{ConfigError, StartError, StopReason};

use crate::exit::{Code, Failure};

/// The hint if no server answers.
pub(crate) const UNREACHABLE: &str = "is a server running there, with a leader (`quorate status`)? Does it need https:// and certificates (--cacert, --cert, --key)? Set its address with --endpoints or QUORATE_ENDPOINTS; `quorate dev` starts three servers";

/// The hint if all servers belong to another cluster.
pub(crate) const OTHER_CLUSTER: &str = "check --endpoints. If the cluster was founded anew on purpose, start again with its identity in --cluster-identity";

pub(crate) fn code_of(error: &anyhow::Error) -> Code {
    for cause in error.chain() {
        if let Some(failure) = cause.downcast_ref::<Failure>() {
            return failure.code();
        }
        if let Some(error) = cause.downcast_ref::<ClientError>() {
            return code_of_client(error);
        }
        if cause.is::<ConfigError>()
            || matches!(cause.downcast_ref(), Some(ProcessError::WrongParent { .. }))
        {
            return Code::Usage;
        }
    }
    Code::Failed
}

/// What the user can do about an error, on one line.
pub(crate) fn of(error: &anyhow::Error) -> Option<String> {
    let general = of_causes(error);
    // Connections to Redis or ZooKeeper have other flags.
    let is_of_servers =
        general.as_deref() == Some(UNREACHABLE) || error.chain().any(|it| it.is::<ClientError>());
    let of_connection = quorate_agent::connection_hint(&format!("{error:#}"));
    match (of_connection.filter(|_| is_of_servers), general) {
        // A change may have been applied, whatever broke the connection.
        (Some(cause), Some(check)) if code_of(error) == Code::Unknown => {
            Some(format!("{check}; {cause}"))
        }
        (cause, general) => cause.map(str::to_owned).or(general),
    }
}

fn of_causes(error: &anyhow::Error) -> Option<String> {
    for cause in error.chain() {
        if let Some(failure) = cause.downcast_ref::<Failure>()
            && let Some(hint) = failure.hint()
        {
            return Some(hint.to_owned());
        }
        if let Some(error) = cause.downcast_ref::<ClientError>() {
            return hint_of_client(error).map(str::to_owned);
        }
        if let Some(error) = cause.downcast_ref::<StartError>() {
            return error.hint().map(str::to_owned);
        }
        if let Some(reason) = cause.downcast_ref::<StopReason>() {
            return reason.hint().map(str::to_owned);
        }
    }
    None
}

fn code_of_client(error: &ClientError) -> Code {
    use ApiErrorKind as Api;
    // An earlier attempt may have been applied, whatever the last server answered.
    if *error.kind() == ErrorKind::Unknown {
        return Code::Unknown;
    }
    match error.kv_fault() {
        Some(KvFault::Compacted | KvFault::LeaseNotFound | KvFault::KeyNotFound) => {
            return Code::NotFound;
        }
        Some(KvFault::ReadOnlyKey | KvFault::NoSpace) => return Code::Failed,
        _ => {}
    }
    match error.api_kind() {
        Some(
            Api::UnknownGroup | Api::UnknownNode | Api::UnknownSession | Api::UnknownOperation,
        ) => return Code::NotFound,
        Some(
            Api::NotEligible
            | Api::BadTransfer
            | Api::MembershipRefused
            | Api::StaleTenure
            | Api::SessionRevoked,
        ) => {
            return Code::Conflict;
        }
        Some(Api::NewerContract | Api::PermissionDenied) => return Code::Failed,
        Some(Api::Internal | Api::UnknownOutcome) => return Code::Unknown,
        _ => {}
    }
    match error.kind() {
        ErrorKind::Retry => Code::Unavailable,
        ErrorKind::Invalid => Code::Usage,
        ErrorKind::Conflict => Code::Conflict,
        ErrorKind::NotLeader { .. } | ErrorKind::Fenced | ErrorKind::SessionLost => Code::Lost,
        // `Unknown` is handled above. `ErrorKind` may get more kinds.
        _ => Code::Failed,
    }
}

fn hint_of_client(error: &ClientError) -> Option<&'static str> {
    use ApiErrorKind as Api;
    if let Some(fault) = error.kv_fault() {
        return hint_of_fault(fault, error.kind());
    }
    if *error.kind() == ErrorKind::Unknown {
        return Some(
            "check whether it was done (`quorate group show`, `quorate node list`, `quorate member list`) before you try again",
        );
    }
    let hint = match error.api_kind()? {
        Api::UnknownGroup => {
            "`quorate group list` lists the groups, among them shards such as SET/0000; `quorate group create NAME` creates one"
        }
        Api::UnknownNode => {
            "`quorate node list` lists nodes with a session, and those cordoned or draining"
        }
        Api::UnknownSession => "`quorate session list` lists the sessions",
        Api::UnknownOperation => "`quorate op list` lists the operations",
        Api::GroupExists => {
            "`quorate group show NAME` shows it; `quorate group apply` creates only what is missing"
        }
        Api::NodeLive => {
            "give this node another name, or wait until the session under that name has ended"
        }
        Api::RevisionMismatch => {
            "somebody changed it: look at it again (`quorate group show NAME`) before you retry"
        }
        Api::WrongPhase => "`quorate why GROUP` shows the group's state",
        Api::GroupDeleting => "wait until its last tenure has ended, then create it again",
        Api::NotEligible => {
            "`quorate why GROUP` shows which nodes can lead it, and why the others cannot"
        }
        Api::MembershipRefused => "`quorate member list` shows the members and their progress",
        Api::BadTransfer => "`quorate status` shows the members and their progress",
        Api::NewerContract => "use a `quorate` of the servers' version, or upgrade the servers",
        Api::Overloaded => {
            "nothing was done: try again later. `quorate status` shows overload and short memory, `quorate overload` the rate limits"
        }
        Api::PermissionDenied => {
            "use a certificate (--cert, --key) or a user (--user; QUORATE_PASSWORD) that may do this; `quorate access list` shows who may do what. For nodes and operations, a role for all prefixes that the nodes serve is enough"
        }
        Api::NeedsApproval => {
            "do not repeat it: `quorate approvals list` shows what waits, and others `approve` it"
        }
        Api::NoLeader => {
            "a majority of the servers must run and reach each other: `quorate status` shows them"
        }
        Api::OtherCluster => OTHER_CLUSTER,
        Api::Unreachable => UNREACHABLE,
        Api::Witness => "name the other servers in --endpoints; `quorate status` lists them",
        Api::Behind | Api::ShuttingDown => "try again, or name more servers in --endpoints",
        _ => return None,
    };
    Some(hint)
}

fn hint_of_fault(fault: KvFault, kind: &ErrorKind) -> Option<&'static str> {
    if *kind == ErrorKind::Unknown {
        return Some("check whether it was done (`quorate kv get`) before you try again");
    }
    let hint = match fault {
        KvFault::Compacted => {
            "history before a compaction is gone: read the current keys, and continue from that revision"
        }
        KvFault::FutureRevision => "`quorate kv get KEY -o json` shows the current revision",
        KvFault::LeaseNotFound => {
            "it expired or was revoked, and its keys were deleted; `quorate node list` lists nodes' sessions"
        }
        KvFault::ReadOnlyKey => "only the servers write keys below /quorate/",
        KvFault::NoSpace => {
            "delete keys, or raise quota_backend_bytes; the alarm then ends by itself"
        }
        KvFault::TooLarge => "split the value, or the transaction: servers take 1.5 MiB at most",
        KvFault::Unauthenticated | KvFault::PermissionDenied => {
            "use a user with that permission (--user; QUORATE_PASSWORD in the environment)"
        }
        KvFault::Unreachable => UNREACHABLE,
        KvFault::Unsupported => "the servers do not support this; are they of this version?",
        _ if *kind == ErrorKind::Retry => {
            "`quorate status` shows overload, short memory, and whether a majority of the servers runs"
        }
        _ => return None,
    };
    Some(hint)
}
