//! One codec for all messages of `quorate.v1`, and for those of the JSON gateway.
//!
//! tonic's client and server are generic over the codec. With a codec for each RPC they would be
//! compiled 65 times, and the client again in each crate that uses it.

use bytes::{Buf, BufMut, Bytes};
use prost::Message;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::request_size::check_lists;
use crate::small_buffers::{buffer_settings, encode_sized};

/// A message of any type. It is encoded straight into tonic's buffer, without a copy.
pub type AnyMessage = Box<dyn Encode>;

/// What [`Erased`] can send.
pub trait Encode: Send + Sync {
    /// Appends the message to the buffer.
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>);
}

impl<M: Message> Encode for M {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) {
        encode_sized(self, buffer);
    }
}

/// A message that is already encoded.
pub struct Encoded(pub Vec<u8>);

impl Encode for Encoded {
    fn encode_into(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.put_slice(&self.0);
    }
}

/// Fails with the status that tonic gives to a malformed message.
pub(crate) fn decode<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    M::decode(bytes).map_err(|why| Status::internal(why.to_string()))
}

/// Like [`decode`], but refuses a request that would take too much memory once it is decoded.
pub(crate) fn decode_request<M: Message + Default>(bytes: Bytes) -> Result<M, Status> {
    check_lists(&bytes)?;
    decode(bytes)
}

/// Sends any message, and leaves received ones encoded.
#[derive(Clone, Copy)]
pub struct Erased;

impl Codec for Erased {
    type Encode = AnyMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Erased {
    type Item = AnyMessage;
    type Error = Status;

    fn encode(&mut self, message: AnyMessage, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        Encode::encode_into(&*message, buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}

impl Decoder for Erased {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, bytes: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(bytes.copy_to_bytes(bytes.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffer_settings()
    }
}
