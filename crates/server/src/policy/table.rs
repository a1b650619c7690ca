//! The rows of etcd's RPCs and of the HTTP routes: `[permission, overload class, tags...]`.

use quorate_types::Action::*;
use quorate_wire::rpc::{Etcd, Native};

use super::Kind::*;
use super::Needs::*;
use super::Policy;
use super::Tag::*;

macro_rules! policy {
    ($needs:expr, $kind:expr $(, $tag:expr)*) => {
        Policy::new($needs, $kind, &[$($tag),*])
    };
}

macro_rules! native_policies {
    ({ $($stream:ident $stream_policy:tt)* } $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt $default:tt
    )*) => {
        pub(super) fn native(rpc: Native) -> Policy {
            match rpc {
                $(Native::$stream => policy! $stream_policy,)*
                $(Native::$rpc => policy! $policy,)*
            }
        }
    };
}
quorate_wire::native_calls!(native_policies);

/// The current prefix of the JSON gateway, and the one that etcd 3.4 also serves.
const GATEWAY_PREFIXES: [&str; 2] = ["/v3", "/v3beta"];

macro_rules! etcd_calls {
    ($($rpc:ident $policy:tt $($gateway_path:literal)*;)*) => {
        pub(super) fn etcd(rpc: Etcd) -> Policy {
            match rpc {
                $(Etcd::$rpc => policy! $policy,)*
            }
        }

        /// The paths at which the JSON gateway serves an RPC.
        pub(crate) fn gateway_paths(rpc: Etcd) -> impl Iterator<Item = String> {
            let paths: &[&str] = match rpc {
                $(Etcd::$rpc => &[$($gateway_path),*],)*
            };
            (paths.iter()).flat_map(|path| GATEWAY_PREFIXES.map(|prefix| [prefix, path].concat()))
        }
    };
}

// Each row ends with the RPC's paths in the JSON gateway, as in etcd 3.5.
etcd_calls! {
    Range [User, Other] "/kv/range";
    RangeStream [User, Stream];
    Put [User, Other] "/kv/put";
    DeleteRange [User, Release] "/kv/deleterange";
    Txn [User, Other] "/kv/txn";
    Compact [Admin, Other] "/kv/compaction";

    Watch [User, Stream, Watch] "/watch";

    LeaseGrant [User, Other] "/lease/grant";
    LeaseRevoke [User, Release] "/lease/revoke" "/kv/lease/revoke";
    LeaseKeepAlive [User, KeepAlive, KeepAlives, ForLeases] "/lease/keepalive";
    LeaseTimeToLive [User, Other] "/lease/timetolive" "/kv/lease/timetolive";
    LeaseLeases [User, Other] "/lease/leases" "/kv/lease/leases";

    MemberAdd [Admin, Other] "/cluster/member/add";
    MemberRemove [Admin, Other] "/cluster/member/remove";
    MemberUpdate [Admin, Other] "/cluster/member/update";
    MemberList [User, Other, Diagnosis] "/cluster/member/list";
    MemberPromote [Admin, Other] "/cluster/member/promote";

    // Users may list alarms; only administrators may change them.
    Alarm [User, Other] "/maintenance/alarm";
    Status [User, Other, OnWitness, Diagnosis] "/maintenance/status";
    Defragment [Admin, Other] "/maintenance/defragment";
    Hash [Admin, Other] "/maintenance/hash";
    HashKV [Admin, Other] "/maintenance/hashkv";
    Snapshot [Admin, Other] "/maintenance/snapshot";
    MoveLeader [Admin, Other] "/maintenance/transfer-leadership";
    Downgrade [Admin, Other] "/maintenance/downgrade";

    AuthEnable [Admin, Other] "/auth/enable";
    AuthDisable [Admin, Other] "/auth/disable";
    AuthStatus [Nothing, Other] "/auth/status";
    // etcd's Go client logs in for each stream of keep-alives.
    Authenticate [Nothing, Other, ForLeases, Login] "/auth/authenticate";
    UserAdd [Admin, Other] "/auth/user/add";
    // Users may look at themselves, and at their own roles.
    UserGet [User, Other] "/auth/user/get";
    UserList [Admin, Other] "/auth/user/list";
    UserDelete [Admin, Other] "/auth/user/delete";
    UserChangePassword [Admin, Other] "/auth/user/changepw";
    UserGrantRole [Admin, Other] "/auth/user/grant";
    UserRevokeRole [Admin, Other] "/auth/user/revoke";
    RoleAdd [Admin, Other] "/auth/role/add";
    RoleGet [User, Other] "/auth/role/get";
    RoleList [Admin, Other] "/auth/role/list";
    RoleDelete [Admin, Other] "/auth/role/delete";
    RoleGrantPermission [Admin, Other] "/auth/role/grant";
    RoleRevokePermission [Admin, Other] "/auth/role/revoke";

    Campaign [User, Waiter] "/election/campaign";
    Proclaim [User, Other] "/election/proclaim";
    Leader [User, Read] "/election/leader";
    Observe [User, Stream, Watch] "/election/observe";
    Resign [User, Release] "/election/resign";

    Lock [User, Waiter] "/lock/lock";
    Unlock [User, Release] "/lock/unlock";
}

/// The paths that are not in `proto/`.
pub(super) fn routes() -> Vec<(&'static str, Policy)> {
    vec![
        ("/livez", policy![Nothing, Vital]),
        ("/readyz", policy![Nothing, Vital]),
        ("/health", policy![Nothing, Vital]),
        ("/grpc.health.v1.Health/Check", policy![Nothing, Vital]),
        ("/grpc.health.v1.Health/Watch", policy![Nothing, KeepAlive]),
        (
            "/version",
            policy![Role(View), Other, Diagnosis, OpenInEtcd],
        ),
        (
            "/metrics",
            policy![Role(View), Scrape, Diagnosis, OpenInEtcd],
        ),
        ("/.well-known/jwks.json", policy![Role(View), Other]),
    ]
}

/// For paths without a row of their own.
pub(super) fn prefixes() -> Vec<(&'static str, Policy)> {
    vec![
        // Routes with parameters.
        ("/leader/", policy![Role(View), Read]),
        ("/record/", policy![Role(View), Read]),
        ("/api/", policy![Role(View), Read]),
        // Unknown methods of these services are refused in the way that the service is served.
        ("/grpc.health.v1.Health/", policy![None, Vital]),
        (
            "/etcdserverpb.Watch/",
            policy![None, Stream, StreamsRequests],
        ),
        ("/v3", policy![None, Other, Gateway]),
    ]
}
