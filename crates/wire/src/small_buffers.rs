//! The protobuf codec of both APIs: tonic's, with buffers that start small.
//!
//! tonic gives each direction of each call 8 KiB. Most messages need a few hundred bytes, and
//! thousands of calls and watches are open at a time.

use std::any::{TypeId, type_name};
use std::marker::PhantomData;

use bytes::Buf;
use prost::Message;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic_prost::ProstDecoder;

use crate::etcd::etcdserverpb::TxnRequest;
use crate::request_size::{check_entries, check_lists, request_items_max};

/// Initial size of a buffer. It grows with the message.
const BUFFER_BYTES: usize = 512;
/// A stream sends the messages that are ready together, up to this size. tonic's default.
const TOGETHER_BYTES: usize = 32 * 1024;

/// Encodes `T` and decodes `U`.
#[derive(Debug, Default)]
pub struct SmallBuffers<T, U>(PhantomData<(T, U)>);

impl<T: Message + 'static, U: Message + Default + 'static> Codec for SmallBuffers<T, U> {
    type Encode = T;
    type Decode = U;
    type Encoder = SizedEncoder<T>;
    type Decoder = BoundedDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        SizedEncoder(PhantomData)
    }

    fn decoder(&mut self) -> Self::Decoder {
        BoundedDecoder(ProstDecoder::new(BufferSettings::new(
            BUFFER_BYTES,
            TOGETHER_BYTES,
        )))
    }
}

/// Allocates a message's buffer at once. Growing it by doubling would take up to twice the memory
/// that admission has checked.
#[derive(Debug)]
pub struct SizedEncoder<T>(PhantomData<T>);

impl<T: Message> Encoder for SizedEncoder<T> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, message: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(message.encoded_len());
        // `encode` would compute the length again.
        message.encode_raw(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, TOGETHER_BYTES)
    }
}

/// Clients use this codec too, and answers may have longer lists.
fn is_native_request<U>() -> bool {
    let name = type_name::<U>();
    name.contains("::proto::") && (name.ends_with("Request") || name.ends_with("::NodeUp"))
}

/// Refuses a request that would take too much memory once it is decoded.
#[derive(Debug)]
pub struct BoundedDecoder<U>(ProstDecoder<U>);

impl<U: Message + Default + 'static> Decoder for BoundedDecoder<U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        if TypeId::of::<U>() == TypeId::of::<TxnRequest>() {
            check_entries(bytes.chunk(), request_items_max())?;
        } else if is_native_request::<U>() {
            check_lists(bytes.chunk())?;
        }
        self.0.decode(bytes)
    }

    fn buffer_settings(&self) -> BufferSettings {
        self.0.buffer_settings()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::etcd::etcdserverpb::PutRequest;
    use crate::proto::{CreateGroupsRequest, NodeDown, NodeUp};

    #[test]
    fn only_requests_of_the_native_api_have_their_lists_checked() {
        assert!(is_native_request::<CreateGroupsRequest>() && is_native_request::<NodeUp>());
        assert!(!is_native_request::<NodeDown>() && !is_native_request::<PutRequest>());
    }
}
