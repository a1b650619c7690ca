//! Reads JSON values from a request's body, one by one, as they arrive.

use std::error::Error as _;

use axum::body::{Body, BodyDataStream};
use bytes::{Buf, BytesMut};
use futures_util::StreamExt;
use quorate_wire::request_items_max;

use super::read::{self, Malformed};
use crate::http::oversize::{self, JSON_BYTES_MAX};
use crate::http::pacer::Paced;

/// Deepest nesting of objects and lists: the parser's own limit, which bounds its stack.
const DEPTH_MAX: usize = 127;
/// Shorter values of a stream bypass the pacer, so that keep-alives never wait for it.
const PACED_BYTES: usize = 1 << 10;

/// Why there is no next value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    /// The body is not valid JSON.
    Malformed(Malformed),
    /// The body exceeds a limit.
    Exceeds(Limit),
    /// The caller disconnected.
    Gone,
}

/// The limits of a body, or of one value of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Limit {
    #[error("{}", oversize::TOO_LARGE)]
    Bytes,
    #[error(
        "quorate: this server's memory allows {0} fields and list items in JSON: send the request in parts"
    )]
    Items(usize),
    #[error("quorate: JSON may be nested {DEPTH_MAX} deep: flatten the request")]
    Depth,
}

impl Trouble {
    pub(super) fn into_message(self) -> String {
        match self {
            Self::Malformed(malformed) => malformed,
            Self::Exceeds(limit) => limit.to_string(),
            // Nobody is there to read it.
            Self::Gone => "the request body ended early".to_owned(),
        }
    }
}

/// Finds the end of a value as it arrives, and looks at each byte once.
#[derive(Default)]
struct Extent {
    bytes: usize,
    /// Its fields and list items, which grow in decoding.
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
            && self.depth <= DEPTH_MAX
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

    /// Converts the text of the next value, if it is complete.
    fn take<T>(&mut self, convert: impl Fn(&[u8]) -> T) -> Result<Option<T>, Trouble> {
        self.extent.scan(&self.json);
        if self.extent.depth > DEPTH_MAX {
            return Err(Trouble::Exceeds(Limit::Depth));
        }
        if self.extent.items > request_items_max() {
            return Err(Trouble::Exceeds(Limit::Items(request_items_max())));
        }
        // Short input is parsed even if it looks incomplete, to report a syntax error at once.
        if !self.extent.may_be_whole() && !self.is_last && self.json.len() >= PACED_BYTES {
            return Ok(None);
        }
        match read::check_syntax(&self.json) {
            Ok(None) => Ok(None),
            Ok(Some(end)) => {
                let value = convert(&self.json[..end]);
                self.json.advance(end);
                self.extent = Extent::default();
                Ok(Some(value))
            }
            Err(error) if error.is_cut && !self.is_last => Ok(None),
            Err(error) => Err(Trouble::Malformed(error.malformed)),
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

    /// Converts the only value of a body; `None` if it is empty. Anything after the first value is
    /// ignored, as in etcd.
    pub(super) async fn only<T>(
        mut self,
        convert: impl Fn(&[u8]) -> T,
    ) -> Result<Option<T>, Trouble> {
        while !self.unparsed.is_last {
            self.more().await.map_err(|it| self.give_up(it))?;
        }
        self.next(convert).await
    }

    /// Converts the text of the next value, as soon as it is complete. Long values are parsed only
    /// when the pacer gives this stream time.
    pub(super) async fn next<T>(
        &mut self,
        convert: impl Fn(&[u8]) -> T,
    ) -> Result<Option<T>, Trouble> {
        loop {
            self.unparsed.skip_blanks();
            let is_long = self.unparsed.is_long();
            let mut take = || self.unparsed.take(&convert);
            let taken = match self.turns.as_mut().filter(|_| is_long) {
                Some(turns) => turns.in_turn(take).await,
                None => take(),
            };
            let value = taken.map_err(|it| self.give_up(it))?;
            if value.is_some() || self.unparsed.is_last {
                return Ok(value);
            }
            self.more().await.map_err(|it| self.give_up(it))?;
        }
    }

    /// A caller that has exceeded a limit may still be sending, and must get to read the error.
    fn give_up(&mut self, trouble: Trouble) -> Trouble {
        if matches!(trouble, Trouble::Exceeds(_)) && !self.unparsed.is_last {
            let empty = Body::empty().into_data_stream();
            oversize::discard(std::mem::replace(&mut self.body, empty));
        }
        trouble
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
            Some(Ok(bytes)) if json.len() + bytes.len() > JSON_BYTES_MAX => {
                return Err(Trouble::Exceeds(Limit::Bytes));
            }
            Some(Ok(bytes)) => json.extend_from_slice(&bytes),
            // A WebSocket finds a message too large before it has arrived.
            Some(Err(error)) => {
                let mut causes = std::iter::successors(error.source(), |it| (*it).source());
                let limit = causes.find_map(|cause| cause.downcast_ref());
                return Err(limit.map_or(Trouble::Gone, |limit| Trouble::Exceeds(*limit)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::FutureExt;

    use super::*;

    fn text_of(value: &[u8]) -> String {
        String::from_utf8(value.to_vec()).unwrap()
    }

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
            let value = values.next(text_of).await.unwrap().unwrap();
            assert_eq!(value, expected);
        }
        assert_eq!(values.next(text_of).await, Ok(None));
        assert_eq!(values.next(text_of).await, Ok(None));
    }

    #[tokio::test]
    async fn marks_in_strings_end_no_long_value() {
        let value = serde_json::json!({"a": "}\\\"{]\\".repeat(PACED_BYTES), "b": [{}]});
        for piece_bytes in [1, 7, PACED_BYTES, JSON_BYTES_MAX] {
            let text = value.to_string().repeat(2).into_bytes();
            let pieces = Vec::from_iter(text.chunks(piece_bytes).map(Bytes::copy_from_slice));
            let pieces = futures_util::stream::iter(pieces).map(Ok::<_, std::io::Error>);
            let open = pieces.chain(futures_util::stream::pending());
            let mut values = Values::new(Body::from_stream(open), None);
            for _ in 0..2 {
                let next = values.next(text_of).now_or_never();
                assert_eq!(next, Some(Ok(Some(value.to_string()))));
            }
        }
    }

    #[tokio::test]
    async fn a_missing_quote_is_reported_at_the_end_of_its_line() {
        let line = format!("{{\"a\":\"{}}}\n", "x".repeat(PACED_BYTES));
        let pieces = futures_util::stream::iter([Ok::<_, std::io::Error>(line)]);
        let open = Body::from_stream(pieces.chain(futures_util::stream::pending()));
        let next = Values::new(open, None).next(|_| ()).now_or_never();
        assert!(matches!(next, Some(Err(Trouble::Malformed(_)))));
    }

    #[tokio::test]
    async fn the_limit_of_items_holds_for_each_value_of_a_piece() {
        let count = request_items_max() + 1;
        let mut values = values(&["{}".repeat(count.min(JSON_BYTES_MAX / 2)).leak()]);
        let mut found = 0;
        while values.next(|_| ()).await.unwrap().is_some() {
            found += 1;
        }
        assert_eq!(found, count.min(JSON_BYTES_MAX / 2));
    }

    #[tokio::test]
    async fn only_a_long_value_waits_for_a_turn() {
        let long = format!("{{\"a\":\"{}\"}}", "x".repeat(PACED_BYTES));
        let turns = Some(crate::http::pacer::tests::without_time());
        let mut values = Values::new(Body::from(format!("{{}}\n{long}")), turns);
        assert_eq!(values.next(|_| ()).now_or_never(), Some(Ok(Some(()))));
        assert_eq!(values.next(|_| ()).now_or_never(), None);
    }

    #[tokio::test]
    async fn what_is_no_json_is_told_and_an_empty_body_is_nothing() {
        assert_eq!(values(&[]).only(text_of).await, Ok(None));
        assert_eq!(values(&[" \n"]).only(text_of).await, Ok(None));
        let only = values(&["{} x"]).only(text_of).await;
        assert_eq!(only, Ok(Some("{}".to_owned())));
        let cut = values(&["{\"a\":"]).only(text_of).await;
        assert_eq!(cut, Err(Trouble::Malformed("unexpected EOF".to_owned())));
        let dense = format!("[{}0]", "0,".repeat(request_items_max())).leak();
        let items = Trouble::Exceeds(Limit::Items(request_items_max()));
        assert_eq!(values(&[dense]).only(text_of).await, Err(items));
        let large = "x".repeat(JSON_BYTES_MAX / 2 + 1).leak();
        let large = values(&[large, large]).only(text_of).await;
        assert_eq!(large, Err(Trouble::Exceeds(Limit::Bytes)));
    }
}
