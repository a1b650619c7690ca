//! Passes each RPC to its handler. The generated servers would compile tonic once for each RPC, so
//! here all share a codec that leaves the messages' types out.

use axum::body::Body;
use axum::http;
use bytes::Bytes;
use futures_util::future::{self, BoxFuture};
use futures_util::stream::BoxStream;
use futures_util::{Stream, TryFutureExt, TryStreamExt};
use prost::Message;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::auth_server::Auth;
use quorate_wire::etcd::etcdserverpb::cluster_server::Cluster;
use quorate_wire::etcd::etcdserverpb::kv_server::Kv;
use quorate_wire::etcd::etcdserverpb::lease_server::Lease;
use quorate_wire::etcd::etcdserverpb::maintenance_server::Maintenance;
use quorate_wire::etcd::v3electionpb::election_server::Election;
use quorate_wire::etcd::v3lockpb::lock_server::Lock;
use quorate_wire::rpc::Etcd as Rpc;
use quorate_wire::{AnyMessage, Erased, SmallBuffers, decode_bounded};
use tonic::codec::{Codec, CompressionEncoding};
use tonic::server::{Grpc, ServerStreamingService, StreamingService, UnaryService};
use tonic::{Request, Response, Status, Streaming};

use super::{Etcd, MESSAGE_BYTES_MAX, watch};

type Answer<'a, T> = BoxFuture<'a, Result<Response<T>, Status>>;
type Messages = BoxStream<'static, Result<AnyMessage, Status>>;
/// Decodes a request, calls its handler, and erases the answer's type.
type Handle<T> = fn(&Etcd, Request<Bytes>) -> Answer<'_, T>;

enum Handler {
    Unary(Handle<AnyMessage>),
    Streams(Handle<Messages>),
    KeepAlives,
    Watch,
}

fn handler(rpc: Rpc) -> Handler {
    use Handler::{Streams, Unary};
    match rpc {
        Rpc::Watch => Handler::Watch,
        Rpc::LeaseKeepAlive => Handler::KeepAlives,
        Rpc::Range => Unary(|etcd, it| unary(etcd, it, Kv::range)),
        Rpc::RangeStream => Streams(|etcd, it| streamed(etcd, it, Kv::range_stream)),
        Rpc::Put => Unary(|etcd, it| unary(etcd, it, Kv::put)),
        Rpc::DeleteRange => Unary(|etcd, it| unary(etcd, it, Kv::delete_range)),
        Rpc::Txn => Unary(|etcd, it| unary(etcd, it, Kv::txn)),
        Rpc::Compact => Unary(|etcd, it| unary(etcd, it, Kv::compact)),
        Rpc::LeaseGrant => Unary(|etcd, it| unary(etcd, it, Lease::lease_grant)),
        Rpc::LeaseRevoke => Unary(|etcd, it| unary(etcd, it, Lease::lease_revoke)),
        Rpc::LeaseTimeToLive => Unary(|etcd, it| unary(etcd, it, Lease::lease_time_to_live)),
        Rpc::LeaseLeases => Unary(|etcd, it| unary(etcd, it, Lease::lease_leases)),
        Rpc::MemberAdd => Unary(|etcd, it| unary(etcd, it, Cluster::member_add)),
        Rpc::MemberRemove => Unary(|etcd, it| unary(etcd, it, Cluster::member_remove)),
        Rpc::MemberUpdate => Unary(|etcd, it| unary(etcd, it, Cluster::member_update)),
        Rpc::MemberList => Unary(|etcd, it| unary(etcd, it, Cluster::member_list)),
        Rpc::MemberPromote => Unary(|etcd, it| unary(etcd, it, Cluster::member_promote)),
        Rpc::Alarm => Unary(|etcd, it| unary(etcd, it, Maintenance::alarm)),
        Rpc::Status => Unary(|etcd, it| unary(etcd, it, Maintenance::status)),
        Rpc::Defragment => Unary(|etcd, it| unary(etcd, it, Maintenance::defragment)),
        Rpc::Hash => Unary(|etcd, it| unary(etcd, it, Maintenance::hash)),
        Rpc::HashKV => Unary(|etcd, it| unary(etcd, it, Maintenance::hash_kv)),
        Rpc::Snapshot => Streams(|etcd, it| streamed(etcd, it, Maintenance::snapshot)),
        Rpc::MoveLeader => Unary(|etcd, it| unary(etcd, it, Maintenance::move_leader)),
        Rpc::Downgrade => Unary(|etcd, it| unary(etcd, it, Maintenance::downgrade)),
        Rpc::AuthEnable => Unary(|etcd, it| unary(etcd, it, Auth::auth_enable)),
        Rpc::AuthDisable => Unary(|etcd, it| unary(etcd, it, Auth::auth_disable)),
        Rpc::AuthStatus => Unary(|etcd, it| unary(etcd, it, Auth::auth_status)),
        Rpc::Authenticate => Unary(|etcd, it| unary(etcd, it, Auth::authenticate)),
        Rpc::UserAdd => Unary(|etcd, it| unary(etcd, it, Auth::user_add)),
        Rpc::UserGet => Unary(|etcd, it| unary(etcd, it, Auth::user_get)),
        Rpc::UserList => Unary(|etcd, it| unary(etcd, it, Auth::user_list)),
        Rpc::UserDelete => Unary(|etcd, it| unary(etcd, it, Auth::user_delete)),
        Rpc::UserChangePassword => Unary(|etcd, it| unary(etcd, it, Auth::user_change_password)),
        Rpc::UserGrantRole => Unary(|etcd, it| unary(etcd, it, Auth::user_grant_role)),
        Rpc::UserRevokeRole => Unary(|etcd, it| unary(etcd, it, Auth::user_revoke_role)),
        Rpc::RoleAdd => Unary(|etcd, it| unary(etcd, it, Auth::role_add)),
        Rpc::RoleGet => Unary(|etcd, it| unary(etcd, it, Auth::role_get)),
        Rpc::RoleList => Unary(|etcd, it| unary(etcd, it, Auth::role_list)),
        Rpc::RoleDelete => Unary(|etcd, it| unary(etcd, it, Auth::role_delete)),
        Rpc::RoleGrantPermission => Unary(|etcd, it| unary(etcd, it, Auth::role_grant_permission)),
        Rpc::RoleRevokePermission => {
            Unary(|etcd, it| unary(etcd, it, Auth::role_revoke_permission))
        }
        Rpc::Campaign => Unary(|etcd, it| unary(etcd, it, Election::campaign)),
        Rpc::Proclaim => Unary(|etcd, it| unary(etcd, it, Election::proclaim)),
        Rpc::Leader => Unary(|etcd, it| unary(etcd, it, Election::leader)),
        Rpc::Observe => Streams(|etcd, it| streamed(etcd, it, Election::observe)),
        Rpc::Resign => Unary(|etcd, it| unary(etcd, it, Election::resign)),
        Rpc::Lock => Unary(|etcd, it| unary(etcd, it, Lock::lock)),
        Rpc::Unlock => Unary(|etcd, it| unary(etcd, it, Lock::unlock)),
    }
}

pub(super) fn serve(
    etcd: &Etcd,
    rpc: Rpc,
    request: http::Request<Body>,
) -> BoxFuture<'_, http::Response<tonic::body::Body>> {
    match handler(rpc) {
        Handler::Unary(handle) => {
            Box::pin(async move { grpc(Erased).unary(UnaryMethod(etcd, handle), request).await })
        }
        Handler::Streams(handle) => Box::pin(async move {
            let method = StreamMethod(etcd, handle);
            grpc(Erased).server_streaming(method, request).await
        }),
        Handler::KeepAlives => Box::pin(async move {
            let mut grpc = grpc(SmallBuffers::default());
            grpc.streaming(KeepAlives(etcd), request).await
        }),
        Handler::Watch => Box::pin(watch::serve(etcd, request)),
    }
}

pub(super) fn grpc<C: Codec>(codec: C) -> Grpc<C> {
    Grpc::new(codec)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .accept_compressed(CompressionEncoding::Gzip)
}

fn unary<'a, Q: Message + Default + 'static, A: Message + 'static>(
    etcd: &'a Etcd,
    request: Request<Bytes>,
    method: fn(&'a Etcd, Request<Q>) -> Answer<'a, A>,
) -> Answer<'a, AnyMessage> {
    match decode(request) {
        Ok(request) => Box::pin(method(etcd, request).map_ok(|answer| answer.map(erase))),
        Err(status) => Box::pin(future::err(status)),
    }
}

fn streamed<'a, Q, A, S>(
    etcd: &'a Etcd,
    request: Request<Bytes>,
    method: fn(&'a Etcd, Request<Q>) -> Answer<'a, S>,
) -> Answer<'a, Messages>
where
    Q: Message + Default + 'static,
    A: Message + 'static,
    S: Stream<Item = Result<A, Status>> + Send + 'static,
{
    let erase_all = |stream: S| Box::pin(stream.map_ok(erase)) as Messages;
    match decode(request) {
        Ok(request) => Box::pin(method(etcd, request).map_ok(move |answer| answer.map(erase_all))),
        Err(status) => Box::pin(future::err(status)),
    }
}

fn decode<Q: Message + Default + 'static>(request: Request<Bytes>) -> Result<Request<Q>, Status> {
    let (metadata, extensions, bytes) = request.into_parts();
    let message = decode_bounded(bytes)?;
    Ok(Request::from_parts(metadata, extensions, message))
}

fn erase(message: impl Message + 'static) -> AnyMessage {
    Box::new(message)
}

struct UnaryMethod<'a>(&'a Etcd, Handle<AnyMessage>);

impl<'a> UnaryService<Bytes> for UnaryMethod<'a> {
    type Response = AnyMessage;
    type Future = Answer<'a, AnyMessage>;

    fn call(&mut self, request: Request<Bytes>) -> Self::Future {
        self.1(self.0, request)
    }
}

struct StreamMethod<'a>(&'a Etcd, Handle<Messages>);

impl<'a> ServerStreamingService<Bytes> for StreamMethod<'a> {
    type Response = AnyMessage;
    type ResponseStream = Messages;
    type Future = Answer<'a, Messages>;

    fn call(&mut self, request: Request<Bytes>) -> Self::Future {
        self.1(self.0, request)
    }
}

struct KeepAlives<'a>(&'a Etcd);

impl<'a> StreamingService<pb::LeaseKeepAliveRequest> for KeepAlives<'a> {
    type Response = pb::LeaseKeepAliveResponse;
    type ResponseStream = <Etcd as Lease>::LeaseKeepAliveStream;
    type Future = Answer<'a, Self::ResponseStream>;

    fn call(&mut self, request: Request<Streaming<pb::LeaseKeepAliveRequest>>) -> Self::Future {
        self.0.lease_keep_alive(request)
    }
}
