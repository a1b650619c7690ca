//! The API's messages as protobuf bytes without gRPC, for callers with a connection of their own.
//!
//! Uses the same conversions as the service and the client, so that the same messages are refused.

use prost::Message;

use crate::ProofKeys;
use crate::api::*;
use crate::convert::Convert;
use crate::rpc::{reply, request};

/// A message of the API with a protobuf encoding.
pub trait WireMessage: Sized {
    /// Decodes and validates a message.
    ///
    /// # Errors
    /// [`ApiError`] of kind `Invalid`: ignore the whole message.
    fn from_wire(bytes: &[u8]) -> Result<Self, ApiError>;

    /// Encodes the message.
    fn into_wire(self) -> Vec<u8>;
}

macro_rules! as_protobuf {
    ($($plain:ty: $message:ty,)+) => {
        // Inline, so that they are compiled only where they are used.
        $(impl WireMessage for $plain {
            #[inline]
            fn from_wire(bytes: &[u8]) -> Result<Self, ApiError> {
                let message = <$message>::decode(bytes).map_err(|why| {
                    ApiError::invalid(format!("no {}: {why}", stringify!($plain)))
                })?;
                Convert::decode(message)
            }

            #[inline]
            fn into_wire(self) -> Vec<u8> {
                Convert::<$message>::encode(self).encode_to_vec()
            }
        })+
    };
}

// The messages of the streams, and those that several rows share.
as_protobuf! {
    NodeUp: request::Node,
    NodeDown: reply::Node,
    SessionDown: reply::Node,
    WatchGroups: request::WatchGroups,
    WatchItem: reply::WatchGroups,
    WatchRoutes: request::WatchRoutes,
    RouteUpdate: reply::WatchRoutes,
    Done: reply::CreateGroups,
    Moving: reply::Rebalance,
    OperationStarted: reply::StartOperation,
    ListKeys: request::ListKeys,
    ReadRecord: request::ReadRecord,
    RecordPage: reply::ReadRecord,
}

/// Skips the shared messages, since a type can implement a trait only once.
macro_rules! unless_shared {
    (Done: $message:ty) => {};
    (Moving: $message:ty) => {};
    (OperationStarted: $message:ty) => {};
    (ListKeys: $message:ty) => {};
    (ReadRecord: $message:ty) => {};
    (RecordPage: $message:ty) => {};
    ($plain:ty: $message:ty) => {
        as_protobuf!($plain: $message,);
    };
}

macro_rules! messages {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt;
    )*) => {
        $($(unless_shared!($request: request::$rpc);)?)*
        $(unless_shared!($answer: reply::$rpc);)*
    };
}
crate::native_calls!(messages);

#[cfg(test)]
mod tests {
    use quorate_types::{ContractVersion, RequestId};

    use super::*;

    #[test]
    fn bytes_come_back_as_the_same_message() {
        let mutation = Mutation {
            request_id: RequestId(5),
            contract: ContractVersion(1),
        };
        let rebalance = Rebalance {
            mutation,
            prefix: "a/".to_owned(),
            moves_max: 3,
        };
        let bytes = rebalance.clone().into_wire();
        assert_eq!(Rebalance::from_wire(&bytes), Ok(rebalance));
    }

    #[test]
    fn bytes_that_are_no_message_are_refused() {
        let refused = Rebalance::from_wire(&[0xff]).unwrap_err();
        assert_eq!(refused.kind, ApiErrorKind::Invalid);
    }
}
