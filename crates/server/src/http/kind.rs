//! What the client port may do to a call under overload.

/// The calls that sessions, tenures and the steering of an overload depend on.
const VITAL: [&str; 12] = [
    "Node",
    "HostShards",
    "HostReplicas",
    "ReportReplicas",
    "OfferSteps",
    "OfferAgent",
    "TakeSteps",
    "TakeOrders",
    "ReportStep",
    "EndStep",
    "PinMode",
    "LimitRate",
];
/// How the names of the native API's reads begin.
const READS: [&str; 7] = ["List", "Get", "Page", "Read", "Explain", "Describe", "Take"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// Competes with other vital calls only.
    Vital,
    /// Vital, and a stream that etcd's clients resume.
    KeepAlive,
    /// Changes nothing, so a refusal may replace its answer.
    Read,
    /// A read that monitoring needs under overload. It is refused only to a client that does not
    /// read its answers.
    Scrape,
    /// A read with many answers, which may be ended between two of them.
    Stream,
    /// Like [`Other`](Self::Other), but waits for a later call, which must still find room.
    Waiter,
    /// Like [`Other`](Self::Other), but may release a lock, which clients do not retry.
    Release,
    /// Refused only before its request is complete.
    Other,
}

impl Kind {
    pub(super) fn is_vital(self) -> bool {
        matches!(self, Self::Vital | Self::KeepAlive)
    }

    pub(super) fn of(path: &str) -> Self {
        match path.rsplit_once('/').unwrap_or_default() {
            ("/etcdserverpb.Lease", "LeaseKeepAlive")
            | ("/v3/lease" | "/v3beta/lease", "keepalive")
            | ("/grpc.health.v1.Health", "Watch") => Self::KeepAlive,
            ("/grpc.health.v1.Health", _) | ("", "livez" | "readyz" | "health") => Self::Vital,
            ("/etcdserverpb.KV", "RangeStream")
            | ("/etcdserverpb.Watch", _)
            | ("/v3electionpb.Election", "Observe")
            | ("/v3" | "/v3beta", "watch")
            | ("/v3/election" | "/v3beta/election", "observe")
            | ("/quorate.v1.Quorate", "WatchGroups" | "WatchRoutes") => Self::Stream,
            ("/quorate.v1.Quorate", name) if VITAL.contains(&name) => Self::Vital,
            ("/quorate.v1.Quorate", name) if READS.iter().any(|it| name.starts_with(it)) => {
                Self::Read
            }
            (_, "Lock" | "Campaign" | "lock" | "campaign") if path.starts_with("/v3") => {
                Self::Waiter
            }
            ("/etcdserverpb.KV", "DeleteRange") | ("/etcdserverpb.Lease", "LeaseRevoke") => {
                Self::Release
            }
            (service, "revoke") if service.starts_with("/v3") && service.ends_with("/lease") => {
                Self::Release
            }
            (_, "deleterange" | "Unlock" | "unlock" | "Resign" | "resign")
                if path.starts_with("/v3") =>
            {
                Self::Release
            }
            ("/v3electionpb.Election", "Leader") => Self::Read,
            ("", "metrics") => Self::Scrape,
            _ if ["/leader/", "/record/", "/api/"]
                .iter()
                .any(|it| path.starts_with(it)) =>
            {
                Self::Read
            }
            _ => Self::Other,
        }
    }
}

/// Whether a client may send any number of requests in one such call.
pub(super) fn streams_requests(path: &str) -> bool {
    matches!(
        path.rsplit_once('/').unwrap_or_default(),
        ("/etcdserverpb.Lease", "LeaseKeepAlive")
            | ("/etcdserverpb.Watch", _)
            | ("/v3/lease" | "/v3beta/lease", "keepalive")
            | ("/v3" | "/v3beta", "watch")
            | ("/quorate.v1.Quorate", "Node")
    )
}

#[cfg(test)]
mod tests {
    use quorate_types::Action;

    use super::*;
    use crate::access::{CALLS, Needs};

    #[test]
    fn only_native_calls_that_change_nothing_may_lose_their_answer() {
        let native = || CALLS.iter().filter(|it| it.0.starts_with("/quorate."));
        let needs_more = |path: &str| path.ends_with("ListAccess") || path.ends_with("TakeShards");
        for (path, needs) in native().filter(|it| !needs_more(it.0)) {
            if matches!(Kind::of(path), Kind::Read | Kind::Stream) {
                assert_eq!(*needs, Needs::Role(Action::View), "{path}");
            }
        }
        let vital = native().filter(|it| Kind::of(it.0) == Kind::Vital);
        assert_eq!(vital.count(), VITAL.len());
    }

    #[test]
    fn a_call_of_the_gateway_has_the_kind_of_its_grpc_call() {
        for (json, grpc) in crate::etcd::json_paths() {
            if Kind::of(&grpc) != Kind::Read {
                assert_eq!(Kind::of(&json), Kind::of(&grpc), "{json}");
            }
        }
    }
}
