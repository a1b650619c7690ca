//! Streams over WebSocket, for callers that cannot read an answer while they still send. Each
//! message is one JSON value, in both directions.
//!
//! As in etcd, the token is in `Sec-WebSocket-Protocol: Bearer, TOKEN`, the only header that web
//! pages can set.

use std::convert::Infallible;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::ws::{Message, Utf8Bytes, WebSocket, WebSocketUpgrade};
use axum::extract::{FromRequestParts, Request};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::{Bytes, BytesMut};
use futures_util::stream::SplitStream;
use futures_util::{SinkExt, Stream, StreamExt};
use tokio::sync::oneshot;

use super::body::Limit;
use crate::admission::SharedIntake;
use crate::context::CallContext;
use crate::http::meter::Meter;
use crate::http::oversize::JSON_BYTES_MAX;

/// The subprotocol before the token, which is confirmed to the caller.
const PROTOCOL: &str = "Bearer";
/// The library's default is 128 KiB, which each idle socket would keep.
const READ_BYTES: usize = 4 << 10;

/// Upgrades a connection. `answer` sees its messages as a request body that is still being sent.
pub(super) async fn serve<F>(
    request: Request,
    answer: impl FnOnce(Request) -> F + Send + 'static,
) -> Response
where
    F: Future<Output = Response> + Send,
{
    let (mut parts, _) = request.into_parts();
    let Ok(upgrade) = WebSocketUpgrade::from_request_parts(&mut parts, &()).await else {
        return (StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, "POST")]).into_response();
    };
    let token = token(&parts.headers);
    let meter = parts.extensions.get::<Arc<Meter>>().cloned();
    let intake = parts.extensions.remove::<SharedIntake>();
    let extensions = parts.extensions;
    let footprint = CallContext::of(&extensions).footprint.clone();
    let upgrade = upgrade
        .protocols([PROTOCOL])
        .max_message_size(JSON_BYTES_MAX);
    // Refuses a frame by its announced length.
    let upgrade = upgrade.max_frame_size(JSON_BYTES_MAX);
    let upgrade = upgrade.read_buffer_size(READ_BYTES);
    let serve = async move |socket: WebSocket| {
        let _intake = intake;
        let (mut told, said) = socket.split();
        let (said, left) = values(said);
        let mut request = Request::new(Body::from_stream(said));
        let token = token.map(|token| (header::AUTHORIZATION, token));
        request.headers_mut().extend(token);
        *request.extensions_mut() = extensions;
        let mut lines = answer(request).await.into_body();
        if let Some(meter) = meter {
            lines = meter.stream(lines);
        }
        let messages = lines
            .into_data_stream()
            .filter_map(async |line| message(&line.ok()?))
            .take_until(left)
            .map(Ok);
        // The caller may have disconnected.
        let _ = told.send_all(&mut std::pin::pin!(messages)).await;
        let _ = told.close().await;
    };
    upgrade.on_upgrade(async move |socket| match footprint {
        Some(footprint) => {
            let evicted = footprint.evicted.clone();
            evicted
                .run_until_cancelled(footprint.measure(serve(socket)))
                .await;
        }
        None => serve(socket).await,
    })
}

/// The caller's messages as lines of a body, and a receiver that ends when nobody reads them any
/// more or the caller has disconnected.
fn values(
    said: SplitStream<WebSocket>,
) -> (
    impl Stream<Item = Result<Bytes, Limit>> + Send,
    oneshot::Receiver<Infallible>,
) {
    let (reading, left) = oneshot::channel::<Infallible>();
    let lines = futures_util::stream::unfold((Some(said), reading), async |(said, reading)| {
        let Some(mut said) = said else {
            // The socket cannot be read any more, and the error still has to be sent.
            return std::future::pending().await;
        };
        loop {
            let data = match said.next().await? {
                Ok(Message::Text(text)) => Bytes::from(text),
                Ok(Message::Binary(data)) => data,
                // The socket answers these itself.
                Ok(Message::Ping(_) | Message::Pong(_)) => continue,
                Ok(Message::Close(_)) => return None,
                Err(error) => {
                    let is_too_large = matches!(
                        error.into_inner().downcast_ref(),
                        Some(tungstenite::Error::Capacity(_))
                    );
                    return is_too_large.then_some((Err(Limit::Bytes), (None, reading)));
                }
            };
            let mut line = BytesMut::from(data);
            line.extend_from_slice(b"\n");
            return Some((Ok(line.freeze()), (Some(said), reading)));
        }
    });
    (lines, left)
}

/// A line of an answer as a message, without the line break.
fn message(line: &[u8]) -> Option<Message> {
    let text = std::str::from_utf8(line.trim_ascii_end()).ok()?;
    Some(Message::Text(Utf8Bytes::from(text)))
}

/// The token among the offered subprotocols.
fn token(headers: &HeaderMap) -> Option<HeaderValue> {
    let offered = headers.get(header::SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()?;
    let token = offered.strip_prefix(PROTOCOL)?.strip_prefix(',')?.trim();
    HeaderValue::from_str(&format!("{PROTOCOL} {token}")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(header::HeaderName, &'static str)]) -> HeaderMap {
        let pairs = pairs.iter();
        pairs
            .map(|(name, value)| (name.clone(), HeaderValue::from_static(value)))
            .collect()
    }

    #[test]
    fn tokens_are_found_however_they_are_spaced() {
        let find = |offered| {
            let found = token(&headers(&[(header::SEC_WEBSOCKET_PROTOCOL, offered)]));
            found.map(|token| token.to_str().unwrap().to_owned())
        };
        assert_eq!(find("Bearer, a.b").as_deref(), Some("Bearer a.b"));
        assert_eq!(find("Bearer,a.b").as_deref(), Some("Bearer a.b"));
        assert_eq!(find("chat"), None);
    }
}
