//! The protobuf codec of etcd's API and of native streams: tonic's, with buffers that start small.
//!
//! tonic gives each direction of each call 8 KiB. Most messages need a few hundred bytes, and
//! thousands of calls and watches are open at a time.

use std::any::TypeId;
use std::marker::PhantomData;

use bytes::{Buf, Bytes};
use prost::Message;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic_prost::ProstDecoder;

use crate::etcd::etcdserverpb::TxnRequest;
use crate::proto::NodeUp;
use crate::request_size::{check_entries, check_lists, request_items_max};

/// Initial size of a buffer. It grows with the message.
const BUFFER_BYTES: usize = 512;
/// A stream sends the messages that are ready together, up to this size. tonic's default.
const TOGETHER_BYTES: usize = 32 * 1024;

pub(crate) fn buffer_settings() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, TOGETHER_BYTES)
}

/// Allocates the message's buffer at once. Growing it by doubling would take up to twice the memory
/// that admission has checked.
pub(crate) fn encode_sized(message: &impl Message, buffer: &mut EncodeBuf<'_>) {
    buffer.reserve(message.encoded_len());
    // `encode` would compute the length again.
    message.encode_raw(buffer);
}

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
        BoundedDecoder(ProstDecoder::new(buffer_settings()))
    }
}

/// Encodes into a buffer of the message's size.
#[derive(Debug)]
pub struct SizedEncoder<T>(PhantomData<T>);

impl<T: Message> Encoder for SizedEncoder<T> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, message: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        encode_sized(&message, buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

/// Refuses a request that would take too much memory once it is decoded.
fn check_size<U: 'static>(bytes: &[u8]) -> Result<(), Status> {
    if TypeId::of::<U>() == TypeId::of::<TxnRequest>() {
        check_entries(bytes, request_items_max())?;
    } else if TypeId::of::<U>() == TypeId::of::<NodeUp>() {
        check_lists(bytes)?;
    }
    Ok(())
}

/// Decodes a request of etcd's API that [`Erased`](crate::Erased) has left encoded.
///
/// # Errors
/// The request is malformed, or would take too much memory.
pub fn decode_bounded<U: Message + Default + 'static>(bytes: Bytes) -> Result<U, Status> {
    check_size::<U>(&bytes)?;
    crate::erased::decode(bytes)
}

/// Decodes messages that fit in memory.
#[derive(Debug)]
pub struct BoundedDecoder<U>(ProstDecoder<U>);

impl<U: Message + Default + 'static> Decoder for BoundedDecoder<U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        check_size::<U>(bytes.chunk())?;
        self.0.decode(bytes)
    }

    fn buffer_settings(&self) -> BufferSettings {
        self.0.buffer_settings()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio_stream::StreamExt;
    use tonic::Streaming;
    use tonic::codec::EncodeBody;

    use super::*;
    use crate::erased;
    use crate::etcd::etcdserverpb::PutRequest;
    use crate::proto::{CreateGroupsRequest, NodeDown};

    /// Whether a message with a very long list, in a field that no message knows, is decoded.
    async fn takes_long_list<U: Message + Default + 'static>() -> bool {
        let messages = tokio_stream::once(Ok(Box::new(long_list()) as erased::AnyMessage));
        let body = EncodeBody::new_client(erased::Erased, messages, None, None);
        let decoder = SmallBuffers::<(), U>::default().decoder();
        let mut stream = Streaming::new_request(decoder, body, None, None);
        stream.next().await.unwrap().is_ok()
    }

    #[derive(Message)]
    struct LongList {
        #[prost(string, repeated, tag = "1000")]
        entries: Vec<String>,
    }

    fn long_list() -> LongList {
        LongList {
            entries: vec![String::new(); 70_000],
        }
    }

    #[tokio::test]
    async fn only_requests_of_the_native_api_have_their_lists_checked() {
        let bytes = Bytes::from(long_list().encode_to_vec());
        assert!(erased::decode_request::<CreateGroupsRequest>(bytes.clone()).is_err());
        assert!(erased::decode::<CreateGroupsRequest>(bytes).is_ok());
        assert!(!takes_long_list::<NodeUp>().await);
        assert!(takes_long_list::<NodeDown>().await && takes_long_list::<PutRequest>().await);
    }
}
