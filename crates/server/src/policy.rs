//! What kind of call is this? The permission, the overload class and the special treatment of every
//! path of the client port.
//!
//! The rows are in [`quorate_wire::native_calls!`] and in [`table`]. The port calls [`Policy::of`]
//! once for each call. Behind the router, the result is an extension of the request.

mod table;

use std::collections::HashMap;
use std::sync::LazyLock;

use quorate_types::Action;
use quorate_wire::rpc::{ETCD, Etcd, NATIVE, Rpc};

pub(crate) use table::gateway_paths;

/// What a call needs while access control is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needs {
    /// Nothing: probes, and logging in.
    Nothing,
    /// To be a user. Rights to keys are checked with each key.
    User,
    /// To be an administrator.
    Admin,
    /// A role that allows this.
    Role(Action),
}

/// The overload class: what the client port may do to a call under overload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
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
    pub(crate) fn is_vital(self) -> bool {
        matches!(self, Self::Vital | Self::KeepAlive)
    }
}

/// Special treatment of a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    /// Needs no state, so a witness serves it too.
    OnWitness,
    /// Operators inspect a server with it, so it does not wait for the server to catch up.
    Diagnosis,
    /// A stream of keep-alives. Without credentials it does not wait for the server to catch up: a
    /// delay could cost sessions, and it gives no access to keys or groups.
    KeepAlives,
    /// Clients send it before they log in, so a denial without credentials is not audited.
    Probe,
    /// A client's leases depend on it, so a server that cannot serve it sends the client away.
    ForLeases,
    /// Carries a password.
    Login,
    /// A watch of etcd's API, which ends if the server is stuck.
    Watch,
    /// etcd serves it to anybody, so only access control closes it, and not authentication alone.
    OpenInEtcd,

    // The rows of RPCs do not list the following tags, which follow from the protos.
    /// The client may send any number of requests in one call.
    StreamsRequests,
    /// An RPC of etcd's API that streams its responses.
    EtcdStream,
    /// A path of the JSON gateway.
    Gateway,
}

/// How the client port treats the calls of one path.
#[derive(Debug)]
pub(crate) struct Policy {
    /// `None` is refused wherever access is checked. It is not checked for the console's files, nor
    /// for the gateway, whose inner gRPC call is checked instead.
    pub(crate) needs: Option<Needs>,
    pub(crate) kind: Kind,
    tags: Vec<Tag>,
    /// The RPC of etcd's API that has this path.
    pub(crate) etcd_rpc: Option<Etcd>,
}

struct Policies {
    by_path: HashMap<String, Policy>,
    by_prefix: Vec<(&'static str, Policy)>,
    unknown: Policy,
}

static POLICIES: LazyLock<Policies> = LazyLock::new(|| {
    let gateway = (ETCD.iter()).flat_map(|rpc| {
        gateway_paths(rpc.id).map(|path| (path, Policy::of_etcd(rpc).through_gateway()))
    });
    let served = served_paths().map(|(path, policy)| (path.to_owned(), policy));
    Policies {
        by_path: served.chain(gateway).collect(),
        by_prefix: table::prefixes(),
        unknown: Policy::new(None, Kind::Other, &[]),
    }
});

fn served_paths() -> impl Iterator<Item = (&'static str, Policy)> {
    let native = NATIVE.iter().map(|rpc| {
        let policy = table::native(rpc.id).tag_if(rpc.streams_requests, Tag::StreamsRequests);
        (rpc.path, policy)
    });
    let etcd = ETCD.iter().map(|rpc| (rpc.path, Policy::of_etcd(rpc)));
    table::routes().into_iter().chain(native).chain(etcd)
}

/// Every path or prefix at which access is checked, with what it needs.
pub fn permissions() -> impl Iterator<Item = (&'static str, Needs)> {
    let rows = table::prefixes().into_iter().chain(served_paths());
    rows.filter_map(|(path, policy)| Some((path, policy.needs?)))
}

/// The paths of the JSON gateway, each with that of the call behind it.
pub fn json_paths() -> impl Iterator<Item = (String, String)> {
    (ETCD.iter()).flat_map(|rpc| gateway_paths(rpc.id).map(|path| (path, rpc.path.to_owned())))
}

impl Policy {
    pub(crate) fn of(path: &str) -> &'static Self {
        let policies = &*POLICIES;
        policies.by_path.get(path).unwrap_or_else(|| {
            let row = (policies.by_prefix.iter()).find(|(prefix, _)| path.starts_with(prefix));
            row.map_or(&policies.unknown, |(_, policy)| policy)
        })
    }

    pub(crate) fn has(&self, tag: Tag) -> bool {
        self.tags.contains(&tag)
    }

    fn new(needs: impl Into<Option<Needs>>, kind: Kind, tags: &[Tag]) -> Self {
        let (needs, tags) = (needs.into(), tags.to_vec());
        Self {
            needs,
            kind,
            tags,
            etcd_rpc: None,
        }
    }

    fn tag_if(mut self, condition: bool, tag: Tag) -> Self {
        self.tags.extend(condition.then_some(tag));
        self
    }

    fn of_etcd(rpc: &Rpc<Etcd>) -> Self {
        let policy = table::etcd(rpc.id)
            .tag_if(rpc.streams_requests, Tag::StreamsRequests)
            .tag_if(rpc.streams_responses, Tag::EtcdStream);
        Self {
            etcd_rpc: Some(rpc.id),
            ..policy
        }
    }

    /// The policy of the HTTP request around this gRPC call. A refusal never replaces its answer.
    fn through_gateway(&self) -> Self {
        let kind = match self.kind {
            Kind::Read => Kind::Other,
            kind => kind,
        };
        Self::new(None, kind, &[Tag::Gateway])
            .tag_if(self.has(Tag::StreamsRequests), Tag::StreamsRequests)
    }
}

#[cfg(test)]
mod tests;
