//! Inflates gRPC requests. tonic stops after the first gzip member of a message, and would apply a
//! request that is cut short.

use std::io::Read;

use axum::body::{Body, BodyDataStream};
use axum::http::HeaderMap;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use flate2::bufread::GzDecoder;
use futures_util::{StreamExt, stream};
use quorate_wire::api::MESSAGE_BYTES_MAX;
use tonic::Status;

use crate::admission::Overloaded;
use crate::http::headers::GRPC_ENCODING;
use crate::http::refusal;
use crate::http::request_size::PREFIX_BYTES;

pub(super) fn is_used(headers: &HeaderMap) -> bool {
    headers.get(&GRPC_ENCODING).is_some_and(|it| it == "gzip")
}

/// The same messages, none of them compressed. `check` gets the size of each, and may end them.
pub(super) fn inflated(
    body: Body,
    check: impl Fn(usize) -> Result<(), Overloaded> + Send + 'static,
) -> Body {
    let state = (body.into_data_stream(), BytesMut::new());
    let messages = stream::try_unfold(state, async |(mut body, mut buffer)| {
        let message = next_message(&mut body, &mut buffer).await?;
        Ok(message.map(|it| (it, (body, buffer))))
    });
    Body::from_stream(messages.map(move |message: Result<Bytes, axum::Error>| {
        let message = message?;
        let checked = check(message.len()).map_err(|it| axum::Error::new(refusal::of_stream(it)));
        checked.map(|()| message)
    }))
}

async fn next_message(
    body: &mut BodyDataStream,
    buffer: &mut BytesMut,
) -> Result<Option<Bytes>, axum::Error> {
    loop {
        if let Some(mut prefix) = buffer.get(..PREFIX_BYTES) {
            let (is_compressed, length) = (prefix.get_u8() == 1, prefix.get_u32() as usize);
            if length > MESSAGE_BYTES_MAX {
                return Err(axum::Error::new(too_large()));
            }
            if buffer.len() >= PREFIX_BYTES + length {
                let message = buffer.split_to(PREFIX_BYTES + length).freeze();
                if buffer.is_empty() {
                    // A stream must not keep the memory of its largest request.
                    *buffer = BytesMut::new();
                }
                return match is_compressed {
                    true => inflate(&message[PREFIX_BYTES..]).map_err(axum::Error::new),
                    false => Ok(message),
                }
                .map(Some);
            }
        }
        match body.next().await {
            Some(data) => buffer.put(data?),
            // The decoder reports a message that is incomplete.
            None => return Ok(Some(buffer.split().freeze()).filter(|it| !it.is_empty())),
        }
    }
}

fn inflate(mut compressed: &[u8]) -> Result<Bytes, Status> {
    let mut message = vec![0; PREFIX_BYTES];
    let mut decoder = GzDecoder::new(&mut compressed).take(MESSAGE_BYTES_MAX as u64 + 1);
    let length = (decoder.read_to_end(&mut message))
        .map_err(|error| Status::invalid_argument(format!("the request is not gzip: {error}")))?;
    if length > MESSAGE_BYTES_MAX {
        return Err(too_large());
    }
    // Only the last member's size is known when the port counts a request.
    if !compressed.is_empty() {
        let why = "the request has bytes after its first gzip member: compress it in one";
        return Err(Status::invalid_argument(why));
    }
    message[1..PREFIX_BYTES].copy_from_slice(&(length as u32).to_be_bytes());
    Ok(message.into())
}

fn too_large() -> Status {
    Status::resource_exhausted(format!(
        "the request is too large: it has over {MESSAGE_BYTES_MAX} bytes"
    ))
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use flate2::Compression;
    use flate2::read::GzEncoder;

    use super::*;

    fn framed(flag: u8, content: &[u8]) -> Vec<u8> {
        [&[flag], &(content.len() as u32).to_be_bytes()[..], content].concat()
    }

    fn zipped(content: &[u8]) -> Vec<u8> {
        let (mut encoder, mut bytes) = (GzEncoder::new(content, Compression::fast()), Vec::new());
        encoder.read_to_end(&mut bytes).unwrap();
        bytes
    }

    async fn read(bytes: &[u8], piece: usize) -> Result<Bytes, String> {
        let pieces = Vec::from_iter(bytes.chunks(piece).map(Bytes::copy_from_slice));
        let body = Body::from_stream(stream::iter(pieces).map(Ok::<_, Infallible>));
        let check = |bytes| match bytes {
            ..1_000 => Ok(()),
            _ => Err(Overloaded { retry_after_ms: 1 }),
        };
        let read = axum::body::to_bytes(inflated(body, check), usize::MAX).await;
        read.map_err(|error| Status::from_error(error.into()).message().to_owned())
    }

    #[tokio::test]
    async fn messages_are_inflated_however_the_stream_is_cut() {
        let sent = [framed(1, &zipped(b"one")), framed(0, b"two"), vec![0, 0]].concat();
        let expected = [framed(0, b"one"), framed(0, b"two"), vec![0, 0]].concat();
        for piece in 1..=sent.len() {
            assert_eq!(read(&sent, piece).await.unwrap(), expected);
        }
    }

    #[tokio::test]
    async fn a_message_is_whole_or_refused() {
        for (content, why) in [
            ([zipped(b"key"), zipped(b"value")].concat(), "in one"),
            (zipped(b"key")[..12].to_vec(), "not gzip"),
            (zipped(&[0; 1_000]), "too many requests"),
            (zipped(&vec![0; MESSAGE_BYTES_MAX + 1]), "too large"),
        ] {
            let error = read(&framed(1, &content), 1_000).await.unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
