//! The client APIs: `quorate.v1` as plain types, a service trait and a client, and etcd's v3 API.
//!
//! Only this crate sees the generated code of `quorate.v1`: servers implement [`api::Api`] and
//! serve [`routes`]; clients use [`ApiClient`]. etcd's messages are used as they are ([`etcd`]).
//! [`native_calls!`] is the table from which the trait, the service and the client are made.

pub mod api;
mod bytes;
mod calls;
mod client;
mod connection;
mod convert;
mod erased;
pub mod etcd;
mod files;
mod identity;
mod proof;
mod request_size;
mod resolver;
pub mod rpc;
mod seen_time;
mod service;
mod small_buffers;

pub use bytes::WireMessage;
pub use client::{ApiClient, ClientIdentity, ClientTls, ConnectOptions, TIMEOUT_MAX};
pub use connection::{PolledLast, Unvectored};
pub use convert::{error_of, never_sent, shorten_message, without_etcd_prefix};
pub use erased::{AnyMessage, Encoded, Erased};
pub use files::{rename_durably, strip_bom};
pub use identity::{Channel, ExpectedCluster, IDENTITY_HEADER, IDENTITY_UNKNOWN, identity_value};
pub use proof::{ProofError, ProofKeys, TenureProof, issuer};
pub use request_size::{request_items_max, set_memory_limit};
pub use resolver::resolve;
pub use seen_time::{CLUSTER_TIME_HEADER, SeenTime};
pub use service::{grpc_timeout, refusal, routes, routes_by_call};
pub use small_buffers::{BoundedDecoder, SmallBuffers, decode_bounded};

mod proto {
    #![expect(unreachable_pub, clippy::all, reason = "generated from proto/")]
    #![expect(
        dead_code,
        reason = "the messages for logging in are for other languages"
    )]
    include!("generated/quorate.v1.rs");
}
