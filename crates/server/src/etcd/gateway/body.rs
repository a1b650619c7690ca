//! Reads JSON values from a request's body, one by one, as they arrive.

use axum::body::{Body, BodyDataStream};
use bytes::{Buf, BytesMut};
use futures_util::StreamExt;
use quorate_wire::request_items_max;
use serde_json::Value as Json;

use super::json::{self, Malformed};
use crate::http::pacer::Paced;

/// Largest body, or value of a stream: the largest request in base64, and its field names. The
/// service checks the exact limit.
pub(super) const BYTES_MAX: usize = 4 * 1024 * 1024;
/// Shorter values of a stream bypass the pacer, so that keep-alives never wait for it.
const PACED_BYTES: usize = 1 << 10;

/// Why there is no next value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// The body is not valid JSON.
    Malformed(Malformed),
    /// The body exceeds [`BYTES_MAX`] or [`request_items_max`].
    TooLarge,
    /// The caller disconnected.
    Gone,
}

impl Trouble {
    pub(super) fn into_message(self) -> String {
        match self {
            Self::Malformed(malformed) => malformed,
            Self::TooLarge => "etcdserver: request is too large".to_owned(),
            // Nobody is there to read it.
            Self::Gone => "the request body ended early".to_owned(),
        }
    }
}

/// Finds the end of a value as it arrives, and looks at each byte once.
#[derive(Default)]
struct Extent {
    bytes: usize,
    /// Its fields and list items, which grow in parsing.
    items: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Extent {
    /// Whether all brackets and quotes are closed. Numbers and literals have none, so for them this
    /// is true from the first byte.
    fn may_be_whole(&self) -> bool {
        self.bytes > 0 && self.depth == 0 && !self.is_in_string
    }

    /// Continues where the last scan stopped. `json` begins with the value's first byte.
    fn scan(&mut self, json: &[u8]) {
        while !self.may_be_whole()
            && let Some(byte) = json.get(self.bytes)
        {
            self.bytes += 1;
            match byte {
                // A closing quote is missing: end the value here, so that the parser reports it.
                b'\n' if self.is_in_string => (self.depth, self.is_in_string) = (0, false),
                _ if self.is_escaped => self.is_escaped = false,
                b'"' => self.is_in_string = !self.is_in_string,
                _ if self.is_in_string => self.is_escaped = *byte == b'\\',
                b'{' | b'[' => (self.depth, self.items) = (self.depth + 1, self.items + 1),
                b'}' | b']' => self.depth = self.depth.saturating_sub(1),
                b',' => self.items += 1,
                _ => {}
            }
        }
    }
}

/// What has arrived and is not yet parsed.
#[derive(Default)]
struct Unparsed {
    json: BytesMut,
    extent: Extent,
    is_last: bool,
}

impl Unparsed {
    /// Drops the white space before the next value, which would count as part of its length.
    fn skip_blanks(&mut self) {
        self.json
            .advance(self.json.len() - self.json.trim_ascii_start().len());
    }

    /// Whether the next value, as far as it has arrived, takes long to parse.
    fn is_long(&mut self) -> bool {
        self.extent
            .scan(&self.json[..self.json.len().min(PACED_BYTES)]);
        self.extent.bytes >= PACED_BYTES
    }

    /// The next value, if it is complete.
    fn take(&mut self) -> Result<Option<Json>, Trouble> {
        self.extent.scan(&self.json);
        if self.extent.items > request_items_max() {
            return Err(Trouble::TooLarge);
        }
        // Short input is parsed even if it looks incomplete, to report a syntax error at once.
        if !self.extent.may_be_whole() && !self.is_last && self.json.len() >= PACED_BYTES {
            return Ok(None);
        }
        let mut values = serde_json::Deserializer::from_slice(&self.json).into_iter::<Json>();
        match values.next().transpose() {
            Ok(value) => {
                let taken = values.byte_offset();
                self.json.advance(taken);
                self.extent = Extent::default();
                Ok(value)
            }
            Err(error) if error.is_eof() && !self.is_last => Ok(None),
            Err(error) => Err(Trouble::Malformed(json::explain(&error, &self.json))),
        }
    }
}

pub(super) struct Values {
    body: BodyDataStream,
    unparsed: Unparsed,
    /// For a stream, whose reader is not paced.
    turns: Option<Paced>,
}

impl Values {
    pub(super) fn new(body: Body, turns: Option<Paced>) -> Self {
        Self {
            body: body.into_data_stream(),
            unparsed: Unparsed::default(),
            turns,
        }
    }

    /// The only value of a body; `None` if it is empty. Anything after the first value is ignored,
    /// as in etcd.
    pub(super) async fn only(mut self) -> Result<Option<Json>, Trouble> {
        while !self.unparsed.is_last {
            self.more().await?;
        }
        self.next(std::convert::identity).await
    }

    /// Converts the next value, as soon as it is complete. Long values are parsed only when the
    /// pacer gives this stream time.
    pub(super) async fn next<T>(
        &mut self,
        convert: impl Fn(Json) -> T,
    ) -> Result<Option<T>, Trouble> {
        loop {
            self.unparsed.skip_blanks();
            let is_long = self.unparsed.is_long();
            let mut take = || self.unparsed.take().map(|it| it.map(&convert));
            let value = match self.turns.as_mut().filter(|_| is_long) {
                Some(turns) => turns.in_turn(take).await?,
                None => take()?,
            };
            if value.is_some() || self.unparsed.is_last {
                return Ok(value);
            }
            self.more().await?;
        }
    }

    /// Reads the body to its end, and parses nothing.
    pub(super) async fn skip_rest(mut self) -> Result<(), Trouble> {
        let is_last = std::mem::take(&mut self.unparsed).is_last;
        while !is_last && let Some(piece) = self.body.next().await {
            piece.map_err(|_| Trouble::Gone)?;
        }
        Ok(())
    }

    async fn more(&mut self) -> Result<(), Trouble> {
        let Unparsed { json, is_last, .. } = &mut self.unparsed;
        match self.body.next().await {
            None => *is_last = true,
            Some(Ok(bytes)) if json.len() + bytes.len() > BYTES_MAX => {
                return Err(Trouble::TooLarge);
            }
            Some(Ok(bytes)) => json.extend_from_slice(&bytes),
            Some(Err(_)) => return Err(Trouble::Gone),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::convert::identity;

    use bytes::Bytes;
    use futures_util::FutureExt;

    use super::*;

    fn values(pieces: &[&'static str]) -> Values {
        let pieces: Vec<_> = pieces
            .iter()
            .map(|piece| Ok::<_, std::convert::Infallible>(Bytes::from_static(piece.as_bytes())))
            .collect();
        Values::new(Body::from_stream(futures_util::stream::iter(pieces)), None)
    }

    #[tokio::test]
    async fn values_are_found_however_they_are_cut() {
        let mut values = values(&["{\"a\"", ":1}{\"b", "\":{}", "} \n", " {\"c\":2} "]);
        for expected in ["{\"a\":1}", "{\"b\":{}}", "{\"c\":2}"] {
            let value = values.next(identity).await.unwrap().unwrap();
            assert_eq!(value.to_string(), expected);
        }
        assert_eq!(values.next(identity).await, Ok(None));
        assert_eq!(values.next(identity).await, Ok(None));
    }

    #[tokio::test]
    async fn marks_in_strings_end_no_long_value() {
        let value = serde_json::json!({"a": "}\\\"{]\\".repeat(PACED_BYTES), "b": [{}]});
        for piece_bytes in [1, 7, PACED_BYTES, BYTES_MAX] {
            let text = value.to_string().repeat(2).into_bytes();
            let pieces = Vec::from_iter(text.chunks(piece_bytes).map(Bytes::copy_from_slice));
            let pieces = futures_util::stream::iter(pieces).map(Ok::<_, std::io::Error>);
            let open = pieces.chain(futures_util::stream::pending());
            let mut values = Values::new(Body::from_stream(open), None);
            for _ in 0..2 {
                let next = values.next(identity).now_or_never();
                assert_eq!(next, Some(Ok(Some(value.clone()))));
            }
        }
    }

    #[tokio::test]
    async fn a_missing_quote_is_reported_at_the_end_of_its_line() {
        let line = format!("{{\"a\":\"{}}}\n", "x".repeat(PACED_BYTES));
        let pieces = futures_util::stream::iter([Ok::<_, std::io::Error>(line)]);
        let open = Body::from_stream(pieces.chain(futures_util::stream::pending()));
        let next = Values::new(open, None).next(drop).now_or_never();
        assert!(matches!(next, Some(Err(Trouble::Malformed(_)))));
    }

    #[tokio::test]
    async fn the_limit_of_items_holds_for_each_value_of_a_piece() {
        let count = request_items_max() + 1;
        let mut values = values(&["{}".repeat(count.min(BYTES_MAX / 2)).leak()]);
        let mut found = 0;
        while values.next(drop).await.unwrap().is_some() {
            found += 1;
        }
        assert_eq!(found, count.min(BYTES_MAX / 2));
    }

    #[tokio::test]
    async fn only_a_long_value_waits_for_a_turn() {
        let long = format!("{{\"a\":\"{}\"}}", "x".repeat(PACED_BYTES));
        let turns = Some(crate::http::pacer::tests::without_time());
        let mut values = Values::new(Body::from(format!("{{}}\n{long}")), turns);
        assert_eq!(values.next(drop).now_or_never(), Some(Ok(Some(()))));
        assert_eq!(values.next(drop).now_or_never(), None);
    }

    #[tokio::test]
    async fn what_is_no_json_is_told_and_an_empty_body_is_nothing() {
        assert_eq!(values(&[]).only().await, Ok(None));
        assert_eq!(values(&[" \n"]).only().await, Ok(None));
        let only = values(&["{} x"]).only().await;
        assert_eq!(only, Ok(Some(serde_json::json!({}))));
        let cut = values(&["{\"a\":"]).only().await;
        assert_eq!(cut, Err(Trouble::Malformed("unexpected EOF".to_owned())));
        let dense = format!("[{}0]", "0,".repeat(request_items_max())).leak();
        assert_eq!(values(&[dense]).only().await, Err(Trouble::TooLarge));
        let large = "x".repeat(BYTES_MAX / 2 + 1).leak();
        let large = values(&[large, large]).only().await;
        assert_eq!(large, Err(Trouble::TooLarge));
    }
}
