//! Text encodings of keys and values, which are bytes.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::ValueEnum;
use serde::{Serialize, Serializer};

use crate::exit::Failure;

/// The text form of bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Encoding {
    /// UTF-8 as it is. Other bytes are printed escaped (`\xff`), and in JSON as base64.
    #[default]
    Text,
    /// Two hexadecimal digits for each byte.
    Hex,
    /// Standard alphabet, padded.
    Base64,
}

impl Encoding {
    pub(crate) fn read(self, text: &str) -> anyhow::Result<Vec<u8>> {
        let bytes = match self {
            Self::Text => Some(text.as_bytes().to_vec()),
            Self::Hex => from_hex(text),
            Self::Base64 => STANDARD.decode(text).ok(),
        };
        bytes.ok_or_else(|| {
            let name = if self == Self::Hex { "hex" } else { "base64" };
            Failure::usage(format!(
                "`{text}` is not valid {name}, as set by --encoding"
            ))
            .into()
        })
    }
}

/// A named field of bytes. In JSON its name shows the encoding: `key`, `key_hex` or `key_base64`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Field {
    name: String,
    /// Its value in JSON.
    json: String,
    /// Its value in tables.
    pub(crate) text: String,
}

impl Field {
    pub(crate) fn new(name: &str, bytes: &[u8], encoding: Encoding) -> Self {
        let same = |name: String, text: String| Self {
            name,
            json: text.clone(),
            text,
        };
        match (encoding, std::str::from_utf8(bytes)) {
            (Encoding::Text, Ok(text)) => same(name.to_owned(), text.to_owned()),
            (Encoding::Text, Err(_)) => Self {
                name: format!("{name}_base64"),
                json: STANDARD.encode(bytes),
                text: bytes.escape_ascii().to_string(),
            },
            (Encoding::Hex, _) => same(format!("{name}_hex"), to_hex(bytes)),
            (Encoding::Base64, _) => same(format!("{name}_base64"), STANDARD.encode(bytes)),
        }
    }
}

impl Serialize for Field {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map([(&self.name, &self.json)])
    }
}

pub(crate) fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let bytes = text.as_bytes().chunks(2).map(|pair| match pair {
        [high, low] => u8::try_from(digit(high)? << 4 | digit(low)?).ok(),
        _ => None,
    });
    bytes.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_back_from_every_encoding() {
        for len in 0..20_u8 {
            let bytes: Vec<u8> = (0..len)
                .map(|n| n.wrapping_mul(83).wrapping_add(190))
                .collect();
            assert_eq!(from_hex(&to_hex(&bytes)), Some(bytes.clone()));
            let text = STANDARD.encode(&bytes);
            assert_eq!(Encoding::Base64.read(&text).unwrap(), bytes);
        }
        assert_eq!(to_hex(b"\x00\xff"), "00ff");
        assert_eq!(STANDARD.encode(b"Quorate"), "UXVvcmF0ZQ==");
    }

    #[test]
    fn what_is_not_so_encoded_is_refused() {
        for bad in ["f", "0g", "+1"] {
            assert_eq!(from_hex(bad), None, "{bad}");
        }
        for bad in ["a", "YQ", "YQ=", "====", "Y?==", "YQ==YQ=="] {
            assert!(Encoding::Base64.read(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn the_name_of_a_field_tells_how_it_is_written() {
        let check = |bytes: &[u8], encoding, json: &str| {
            let field = Field::new("key", bytes, encoding);
            assert_eq!(serde_json::to_string(&field).unwrap(), json);
        };
        check(b"a", Encoding::Text, r#"{"key":"a"}"#);
        check(b"\xff", Encoding::Text, r#"{"key_base64":"/w=="}"#);
        check(b"a", Encoding::Hex, r#"{"key_hex":"61"}"#);
        check(b"a", Encoding::Base64, r#"{"key_base64":"YQ=="}"#);
    }
}
