//! Operations, their answers, and which fields of an answer count.
//!
//! Answers are compared without what differs between any two clusters: ids of clusters and members,
//! terms, tokens, lease ids that the server chose, and the exact remaining TTL of leases.

use std::collections::BTreeMap;
use std::fmt;

use quorate_wire::etcd::{etcdserverpb as pb, mvccpb};
use tonic::{Code, Status};

/// Ids from here on stand for leases whose id the server chose; each side maps them to its own.
pub(crate) const ALIASES: i64 = 1_000_000;

/// How many seconds remaining TTLs may differ, besides 2 %: ours extends leases by the leader's
/// pauses, which are common on busy machines, and by the possible clock drift.
const TTL_OFF_BY: u64 = 30;

/// An operation and its user.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Step {
    pub(crate) op: Op,
    pub(crate) who: Who,
}

/// The token that an operation carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Who {
    /// No token.
    Nobody,
    /// The user's newest token, if there is one.
    User(&'static str),
    /// A token that was never issued.
    Forger,
}

macro_rules! calls {
    ($($name:ident($request:ty) -> $answer:ty;)*) => {
        #[derive(Clone, Debug, PartialEq)]
        pub(crate) enum Op {
            $($name($request),)*
            /// Opens a watch on a stream, and waits until it is open.
            Watch(usize, pb::WatchCreateRequest),
            /// Cancels a watch, and waits for that.
            CancelWatch(usize, i64),
            /// Requests a progress notification on a stream.
            Progress(usize),
            /// Closes a stream with all its watches.
            CloseStream(usize),
            /// Sends one keep-alive.
            KeepAlive(i64),
            /// Waits until a lease has expired.
            AwaitExpiry(i64),
            /// Waits until every watch has received all its events, and returns the new ones.
            Barrier,
        }

        /// An answer, without fields that differ between any two clusters.
        #[derive(Clone, Debug, PartialEq)]
        pub(crate) enum Answer {
            $($name($answer),)*
            Watch(pb::WatchResponse),
            KeepAlive(pb::LeaseKeepAliveResponse),
            Watched(BTreeMap<(usize, i64), Seen>),
            Refused(Code, String),
            /// Success without a result.
            Done,
        }

        impl Op {
            /// The name in reports.
            pub(crate) fn name(&self) -> &'static str {
                match self {
                    $(Self::$name(_) => stringify!($name),)*
                    Self::Watch(..) => "Watch",
                    Self::CancelWatch(..) => "CancelWatch",
                    Self::Progress(_) => "Progress",
                    Self::CloseStream(_) => "CloseStream",
                    Self::KeepAlive(_) => "KeepAlive",
                    Self::AwaitExpiry(_) => "AwaitExpiry",
                    Self::Barrier => "Barrier",
                }
            }
        }

        impl Answer {
            /// The revision in the header.
            pub(crate) fn revision(&self) -> Option<i64> {
                let header = match self {
                    $(Self::$name(answer) => &answer.header,)*
                    Self::Watch(answer) => &answer.header,
                    Self::KeepAlive(answer) => &answer.header,
                    Self::Watched(_) | Self::Refused(..) | Self::Done => return None,
                };
                header.as_ref().map(|header| header.revision).filter(|revision| *revision > 0)
            }

            fn header_mut(&mut self) -> Option<&mut pb::ResponseHeader> {
                match self {
                    $(Self::$name(answer) => answer.header.as_mut(),)*
                    Self::Watch(answer) => answer.header.as_mut(),
                    Self::KeepAlive(answer) => answer.header.as_mut(),
                    Self::Watched(_) | Self::Refused(..) | Self::Done => None,
                }
            }
        }
    };
}

calls! {
    Range(pb::RangeRequest) -> pb::RangeResponse;
    Put(pb::PutRequest) -> pb::PutResponse;
    DeleteRange(pb::DeleteRangeRequest) -> pb::DeleteRangeResponse;
    Txn(pb::TxnRequest) -> pb::TxnResponse;
    Compact(pb::CompactionRequest) -> pb::CompactionResponse;
    Grant(pb::LeaseGrantRequest) -> pb::LeaseGrantResponse;
    Revoke(pb::LeaseRevokeRequest) -> pb::LeaseRevokeResponse;
    TimeToLive(pb::LeaseTimeToLiveRequest) -> pb::LeaseTimeToLiveResponse;
    Leases(pb::LeaseLeasesRequest) -> pb::LeaseLeasesResponse;
    HashKv(pb::HashKvRequest) -> pb::HashKvResponse;
    Alarm(pb::AlarmRequest) -> pb::AlarmResponse;
    AuthEnable(pb::AuthEnableRequest) -> pb::AuthEnableResponse;
    AuthDisable(pb::AuthDisableRequest) -> pb::AuthDisableResponse;
    Authenticate(pb::AuthenticateRequest) -> pb::AuthenticateResponse;
    UserAdd(pb::AuthUserAddRequest) -> pb::AuthUserAddResponse;
    UserGet(pb::AuthUserGetRequest) -> pb::AuthUserGetResponse;
    UserList(pb::AuthUserListRequest) -> pb::AuthUserListResponse;
    UserDelete(pb::AuthUserDeleteRequest) -> pb::AuthUserDeleteResponse;
    UserPassword(pb::AuthUserChangePasswordRequest) -> pb::AuthUserChangePasswordResponse;
    UserGrant(pb::AuthUserGrantRoleRequest) -> pb::AuthUserGrantRoleResponse;
    UserRevoke(pb::AuthUserRevokeRoleRequest) -> pb::AuthUserRevokeRoleResponse;
    RoleAdd(pb::AuthRoleAddRequest) -> pb::AuthRoleAddResponse;
    RoleGet(pb::AuthRoleGetRequest) -> pb::AuthRoleGetResponse;
    RoleList(pb::AuthRoleListRequest) -> pb::AuthRoleListResponse;
    RoleDelete(pb::AuthRoleDeleteRequest) -> pb::AuthRoleDeleteResponse;
    RoleGrant(pb::AuthRoleGrantPermissionRequest) -> pb::AuthRoleGrantPermissionResponse;
    RoleRevoke(pb::AuthRoleRevokePermissionRequest) -> pb::AuthRoleRevokePermissionResponse;
}

/// What a watch received since the last barrier.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Seen {
    pub(crate) events: Vec<mvccpb::Event>,
    /// The cancel reason and the compacted revision, if it was cancelled.
    pub(crate) canceled: Option<(String, i64)>,
}

impl Op {
    /// Whether such operations can run concurrently without affecting each other's answers.
    pub(crate) fn only_reads(&self) -> bool {
        matches!(self, Self::Range(_))
    }

    /// Maps all lease ids.
    pub(crate) fn with_leases(mut self, other: &impl Fn(i64) -> i64) -> Self {
        match &mut self {
            Self::Put(put) => put.lease = other(put.lease),
            Self::Txn(txn) => txn_leases(txn, other),
            Self::Revoke(revoke) => revoke.id = other(revoke.id),
            Self::TimeToLive(asked) => asked.id = other(asked.id),
            Self::KeepAlive(id) | Self::AwaitExpiry(id) => *id = other(*id),
            _ => {}
        }
        self
    }
}

fn txn_leases(txn: &mut pb::TxnRequest, other: &impl Fn(i64) -> i64) {
    for compare in &mut txn.compare {
        if let Some(pb::compare::TargetUnion::Lease(lease)) = &mut compare.target_union {
            *lease = other(*lease);
        }
    }
    for op in txn.success.iter_mut().chain(&mut txn.failure) {
        match &mut op.request {
            Some(pb::request_op::Request::RequestPut(put)) => put.lease = other(put.lease),
            Some(pb::request_op::Request::RequestTxn(txn)) => txn_leases(txn, other),
            _ => {}
        }
    }
}

impl Answer {
    pub(crate) fn refused(status: &Status) -> Self {
        Self::Refused(status.code(), status.message().to_owned())
    }

    /// Clears fields that differ between any two clusters, and maps lease ids by `alias`.
    pub(crate) fn comparable(mut self, alias: &impl Fn(i64) -> i64) -> Self {
        if let Some(header) = self.header_mut() {
            header.cluster_id = 0;
            header.member_id = 0;
            header.raft_term = 0;
        }
        match &mut self {
            Self::Range(range) => kvs_leases(&mut range.kvs, alias),
            Self::Put(put) => kv_lease(&mut put.prev_kv, alias),
            Self::DeleteRange(deleted) => kvs_leases(&mut deleted.prev_kvs, alias),
            Self::Txn(txn) => answered_txn(txn, alias),
            Self::Grant(grant) => grant.id = alias(grant.id),
            Self::KeepAlive(kept) => kept.id = alias(kept.id),
            Self::TimeToLive(left) => {
                left.id = alias(left.id);
                // etcd's order is that of a hash map.
                left.keys.sort();
                // Only approximate; [`Self::is_same`] allows a tolerance.
                left.ttl = left.ttl.min(left.granted_ttl);
            }
            Self::Leases(leases) => {
                leases
                    .leases
                    .iter_mut()
                    .for_each(|lease| lease.id = alias(lease.id));
                // The server sorts by expiry time.
                leases.leases.sort_by_key(|lease| lease.id);
            }
            Self::HashKv(hash) => hash.hash = 0,
            Self::Authenticate(token) => token.token.clear(),
            Self::Alarm(alarm) => alarm
                .alarms
                .iter_mut()
                .for_each(|alarm| alarm.member_id = 0),
            Self::Watched(watched) => {
                for event in watched.values_mut().flat_map(|seen| &mut seen.events) {
                    kv_lease(&mut event.kv, alias);
                    kv_lease(&mut event.prev_kv, alias);
                }
            }
            _ => {}
        }
        self
    }

    /// Whether two answers are equal, with a tolerance for remaining TTLs.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        if let (Self::TimeToLive(left), Self::TimeToLive(right)) = (self, other) {
            let mut right = right.clone();
            let off_by = TTL_OFF_BY + left.granted_ttl.unsigned_abs() / 50;
            if left.ttl.abs_diff(right.ttl) <= off_by && (left.ttl < 0) == (right.ttl < 0) {
                right.ttl = left.ttl;
            }
            return *left == right;
        }
        self == other
    }
}

fn answered_txn(txn: &mut pb::TxnResponse, alias: &impl Fn(i64) -> i64) {
    for op in &mut txn.responses {
        match &mut op.response {
            Some(pb::response_op::Response::ResponseRange(range)) => {
                kvs_leases(&mut range.kvs, alias);
            }
            Some(pb::response_op::Response::ResponsePut(put)) => kv_lease(&mut put.prev_kv, alias),
            Some(pb::response_op::Response::ResponseDeleteRange(deleted)) => {
                kvs_leases(&mut deleted.prev_kvs, alias);
            }
            Some(pb::response_op::Response::ResponseTxn(txn)) => answered_txn(txn, alias),
            None => {}
        }
    }
}

fn kvs_leases(kvs: &mut [mvccpb::KeyValue], alias: &impl Fn(i64) -> i64) {
    kvs.iter_mut().for_each(|kv| kv.lease = alias(kv.lease));
}

fn kv_lease(kv: &mut Option<mvccpb::KeyValue>, alias: &impl Fn(i64) -> i64) {
    if let Some(kv) = kv {
        kv.lease = alias(kv.lease);
    }
}

/// Debug output on one line, with long byte strings shortened.
pub(crate) struct Short<T>(pub(crate) T);

/// Bytes shown of a value.
const SHOWN: usize = 200;

impl<T: fmt::Debug> fmt::Display for Short<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = format!("{:?}", self.0);
        for (at, piece) in text.split("b\"").enumerate() {
            if at > 0 {
                f.write_str("b\"")?;
            }
            match piece.find('"') {
                Some(end) if end > SHOWN && at > 0 => {
                    let cut = (0..=SHOWN).rev().find(|cut| piece.is_char_boundary(*cut));
                    write!(
                        f,
                        "{}..{end} long{}",
                        &piece[..cut.unwrap_or(0)],
                        &piece[end..]
                    )?;
                }
                _ => f.write_str(piece)?,
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chosen_lease_ids_are_compared_by_their_alias() {
        let answer = |id, term| {
            let header = pb::ResponseHeader {
                raft_term: term,
                revision: 7,
                ..Default::default()
            };
            Answer::Grant(pb::LeaseGrantResponse {
                header: Some(header),
                id,
                ttl: 60,
                error: String::new(),
            })
        };
        let left = answer(1234, 2).comparable(&|id| if id == 1234 { ALIASES } else { id });
        let right = answer(99, 5).comparable(&|id| if id == 99 { ALIASES } else { id });
        assert!(left.is_same(&right));
        assert_eq!(left.revision(), Some(7));
    }

    #[test]
    fn lease_that_is_gone_differs_from_one_about_to_be() {
        let answer = |ttl| {
            Answer::TimeToLive(pb::LeaseTimeToLiveResponse {
                ttl,
                granted_ttl: 60,
                ..Default::default()
            })
        };
        assert!(answer(59).is_same(&answer(60)));
        assert!(!answer(20).is_same(&answer(60)));
        assert!(!answer(-1).is_same(&answer(0)));
    }

    #[test]
    fn long_values_are_shortened() {
        let op = Op::Put(pb::PutRequest {
            value: vec![b'x'; 1_000].into(),
            ..Default::default()
        });
        let shown = Short(&op).to_string();
        assert!(shown.contains("xxx..1000 long\""), "{shown}");
        assert_eq!(op.name(), "Put");
    }
}
