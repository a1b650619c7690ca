//! Base64 as in etcd's gateway: writes the standard alphabet with padding, reads both alphabets
//! with or without.

use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use base64::{DecodeError, Engine};

const FORGIVING: GeneralPurposeConfig = GeneralPurposeConfig::new()
    .with_decode_padding_mode(DecodePaddingMode::Indifferent)
    .with_decode_allow_trailing_bits(true);
const USUAL: GeneralPurpose = GeneralPurpose::new(&STANDARD, FORGIVING);
const FOR_URLS: GeneralPurpose = GeneralPurpose::new(&URL_SAFE, FORGIVING);

/// The position of the first byte that is not base64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("illegal base64 data at input byte {at}")]
pub(super) struct Illegal {
    at: usize,
}

pub(super) fn encode(bytes: &[u8], to: &mut String) {
    USUAL.encode_string(bytes, to);
}

/// Decodes a text, ignoring line breaks.
///
/// # Errors
/// [`Illegal`]: the text is not base64.
pub(super) fn decode(text: &str) -> Result<Vec<u8>, Illegal> {
    if text.contains(['\r', '\n']) {
        return decode(&text.replace(['\r', '\n'], ""));
    }
    let engine = if text.contains(['-', '_']) {
        FOR_URLS
    } else {
        USUAL
    };
    engine.decode(text).map_err(|error| Illegal {
        at: match error {
            DecodeError::InvalidByte(at, _) | DecodeError::InvalidLastSymbol { offset: at, .. } => {
                at
            }
            DecodeError::InvalidLength(_) | DecodeError::InvalidPadding => text.len(),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_come_back_however_they_are_written() {
        let mut text = String::new();
        encode(b"any carnal pleas", &mut text);
        assert_eq!(text, "YW55IGNhcm5hbCBwbGVhcw==");
        for same in [
            text.as_str(),
            "YW55IGNhcm5hbCBwbGVhcw",
            "YW55IGNhcm5h\r\nbCBwbGVhcw==",
        ] {
            assert_eq!(decode(same).unwrap(), b"any carnal pleas", "{same}");
        }
        for same in ["+/8=", "-_8=", "+/8", "-_8"] {
            assert_eq!(decode(same).unwrap(), [0xfb, 0xff], "{same}");
        }
        assert_eq!(decode(""), Ok(Vec::new()));
    }

    #[test]
    fn what_is_no_base64_is_refused_at_its_first_wrong_byte() {
        let at = |text| decode(text).unwrap_err().at;
        assert_eq!(at("***"), 0);
        assert_eq!(at("Zm9v*"), 4);
        assert_eq!(at("Zm+_"), 2, "one alphabet at a time");
        assert_eq!(at("Z"), 1);
    }
}
