//! What is sent, in either version of the protocol.

use std::fmt::Display;

use redis_protocol::resp2::types::{OwnedFrame as Resp2, Resp2Frame as _};
use redis_protocol::resp3::types::{OwnedFrame as Resp3, Resp3Frame as _};
use redis_protocol::{resp2, resp3};

#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Status(String),
    Error(String),
    Text(String),
    Integer(i64),
    Null,
    List(Vec<Reply>),
    /// In RESP2, a list of names and values.
    Map(Vec<(&'static str, Reply)>),
    /// In RESP2, a list.
    Push(Vec<Reply>),
}

impl Reply {
    pub(crate) fn ok() -> Self {
        Self::Status("OK".into())
    }

    pub(crate) fn text(text: impl Display) -> Self {
        Self::Text(text.to_string())
    }

    pub(crate) fn texts(texts: impl IntoIterator<Item = impl Display>) -> Self {
        Self::List(texts.into_iter().map(Self::text).collect())
    }

    /// Strips control characters: a line break in a client's text would end the error early.
    pub(crate) fn error(text: impl AsRef<str>) -> Self {
        Self::Error(format!(
            "{:.400}",
            text.as_ref().replace(char::is_control, " ")
        ))
    }

    pub(crate) fn encode(self, is_resp3: bool) -> Vec<u8> {
        let mut bytes = Vec::new();
        let length = if is_resp3 {
            let frame = self.into_resp3();
            bytes.resize(frame.encode_len(false), 0);
            resp3::encode::complete::encode(&mut bytes, &frame, false)
        } else {
            let frame = self.into_resp2();
            bytes.resize(frame.encode_len(false), 0);
            resp2::encode::encode(&mut bytes, &frame, false)
        };
        bytes.truncate(length.expect("the buffer has the frame's length"));
        bytes
    }

    fn into_resp2(self) -> Resp2 {
        match self {
            Self::Status(text) => Resp2::SimpleString(text.into()),
            Self::Error(text) => Resp2::Error(text),
            Self::Text(text) => Resp2::BulkString(text.into()),
            Self::Integer(number) => Resp2::Integer(number),
            Self::Null => Resp2::Null,
            Self::List(items) | Self::Push(items) => {
                Resp2::Array(items.into_iter().map(Self::into_resp2).collect())
            }
            Self::Map(pairs) => {
                let items = pairs
                    .into_iter()
                    .flat_map(|(name, it)| [Self::text(name), it]);
                Self::List(items.collect()).into_resp2()
            }
        }
    }

    fn into_resp3(self) -> Resp3 {
        let attributes = None;
        let all = |items: Vec<Self>| items.into_iter().map(Self::into_resp3).collect();
        match self {
            Self::Status(text) => Resp3::SimpleString {
                data: text.into(),
                attributes,
            },
            Self::Error(data) => Resp3::SimpleError { data, attributes },
            Self::Text(text) => Resp3::BlobString {
                data: text.into(),
                attributes,
            },
            Self::Integer(data) => Resp3::Number { data, attributes },
            Self::Null => Resp3::Null,
            Self::List(items) => Resp3::Array {
                data: all(items),
                attributes,
            },
            Self::Push(items) => Resp3::Push {
                data: all(items),
                attributes,
            },
            Self::Map(pairs) => {
                let pair =
                    |(name, it): (&str, Self)| (Self::text(name).into_resp3(), it.into_resp3());
                Resp3::Map {
                    data: pairs.into_iter().map(pair).collect(),
                    attributes,
                }
            }
        }
    }
}
