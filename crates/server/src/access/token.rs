//! Authentication tokens. They are stateless, and signed with a key from the replicated state, so
//! that every server accepts them, after a restart, too
//! (docs/internals/key-space.md#users-and-tokens).
//!
//! A token holds no rights: they are looked up with each call.

use std::sync::OnceLock;

use blake3::Hash;
use quorate_types::{LogIndex, WallTime};

/// Version of the format.
const FORM: &str = "q1";
const CONTEXT: &str = "quorate etcd auth token v1";

/// The claims of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Token {
    pub(crate) user: String,
    /// The revision of users and roles when the user authenticated.
    pub(crate) revision: u64,
    /// What the server that made the token had applied. A server that lags behind it cannot check
    /// the token yet.
    pub(crate) index: LogIndex,
    /// When the token ends, by the servers' wall clocks.
    pub(crate) expires: WallTime,
}

impl Token {
    /// The signed text.
    pub(crate) fn sign(&self, key: &[u8]) -> String {
        let user: String = self
            .user
            .bytes()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let claims = format!(
            "{FORM}.{user}.{}.{}.{}",
            self.revision, self.index.0, self.expires.0
        );
        let signature = signature(key, &claims);
        format!("{claims}.{signature}")
    }
}

fn signature(key: &[u8], claims: &str) -> Hash {
    let key = blake3::derive_key(CONTEXT, key);
    blake3::keyed_hash(&key, claims.as_bytes())
}

/// A token as received. Do not trust it before [`verify`](Self::verify).
pub(crate) struct Shown {
    token: Token,
    claims: String,
    signature: Hash,
    /// The key that signed it, once that was found out: a call asks several times.
    signed_with: OnceLock<Box<[u8]>>,
}

impl Shown {
    /// `None` if the text cannot be a token.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (claims, signature) = text.rsplit_once('.')?;
        let signature = Hash::from_hex(signature).ok()?;
        let mut parts = claims.split('.');
        if parts.next()? != FORM {
            return None;
        }
        let user = unhex(parts.next()?)?;
        let mut number = || parts.next()?.parse::<u64>().ok();
        let token = Token {
            user,
            revision: number()?,
            index: LogIndex(number()?),
            expires: WallTime(number()?),
        };
        let claims = claims.to_owned();
        parts.next().is_none().then_some(Self {
            token,
            claims,
            signature,
            signed_with: OnceLock::new(),
        })
    }

    /// How much a server must have applied before it checks the token. Unverified, so wait for it
    /// only briefly.
    pub(crate) fn index(&self) -> LogIndex {
        self.token.index
    }

    /// The claims, if the key signed them and the token has not ended.
    pub(crate) fn verify(&self, key: &[u8], now: WallTime) -> Option<&Token> {
        let is_known = self.signed_with.get().is_some_and(|known| **known == *key);
        // Compared in constant time.
        let is_ours = is_known || signature(key, &self.claims) == self.signature;
        if is_ours && !is_known {
            let _ = self.signed_with.set(key.into()); // another key may be known
        }
        (is_ours && now < self.token.expires).then_some(&self.token)
    }
}

fn unhex(text: &str) -> Option<String> {
    if !text.len().is_multiple_of(2) || !text.is_ascii() {
        return None;
    }
    let digits = text.as_bytes().chunks(2);
    let bytes = digits.map(|pair| {
        let pair = std::str::from_utf8(pair).ok()?;
        u8::from_str_radix(pair, 16).ok()
    });
    String::from_utf8(bytes.collect::<Option<_>>()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> Token {
        Token {
            user: "älice.1".to_owned(),
            revision: 12,
            index: LogIndex(345),
            expires: WallTime(1_000),
        }
    }

    #[test]
    fn a_token_tells_its_user_until_it_ends() {
        let shown = Shown::parse(&token().sign(b"key")).unwrap();
        assert_eq!(shown.index(), LogIndex(345));
        assert_eq!(shown.verify(b"key", WallTime(999)), Some(&token()));
        assert_eq!(shown.verify(b"key", WallTime(1_000)), None);
        assert_eq!(shown.verify(b"another", WallTime(0)), None);
        assert_eq!(shown.verify(b"key", WallTime(999)), Some(&token()));
    }

    #[test]
    fn no_byte_of_a_token_can_be_changed() {
        let text = token().sign(b"key");
        for at in 0..text.len() {
            for byte in *b"01f. " {
                let mut changed = text.clone().into_bytes();
                if changed[at] == byte {
                    continue;
                }
                changed[at] = byte;
                let changed = String::from_utf8(changed).unwrap();
                let found = Shown::parse(&changed);
                let found = found
                    .as_ref()
                    .and_then(|shown| shown.verify(b"key", WallTime(0)));
                assert_eq!(found, None, "{changed}");
            }
            assert!(
                Shown::parse(&text[..at])
                    .is_none_or(|shown| shown.verify(b"key", WallTime(0)).is_none())
            );
        }
        for text in ["", ".", "a.b", "q1.1.1.1.1.00", "DarisuFghIQMHrSB.30"] {
            assert!(Shown::parse(text).is_none(), "{text}");
        }
    }
}
