//! The writes of a tail, as they are saved and exported.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::DataPosition;
use serde::{Deserialize, Serialize};

/// A key or a value. In JSON it is a string, or `{"base64": "..."}` if it is not UTF-8.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "Encoded", try_from = "Encoded")]
pub struct Blob(pub Vec<u8>);

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Encoded {
    Text(String),
    Binary { base64: String },
}

impl From<Blob> for Encoded {
    fn from(blob: Blob) -> Self {
        match String::from_utf8(blob.0) {
            Ok(text) => Self::Text(text),
            Err(error) => Self::Binary {
                base64: STANDARD.encode(error.as_bytes()),
            },
        }
    }
}

impl TryFrom<Encoded> for Blob {
    type Error = base64::DecodeError;

    fn try_from(encoded: Encoded) -> Result<Self, Self::Error> {
        match encoded {
            Encoded::Text(text) => Ok(Self(text.into())),
            Encoded::Binary { base64 } => STANDARD.decode(base64).map(Self),
        }
    }
}

impl From<&str> for Blob {
    fn from(text: &str) -> Self {
        Self(text.into())
    }
}

impl Blob {
    /// Its text, with replacement characters where it is not UTF-8.
    #[must_use]
    pub fn text(&self) -> std::borrow::Cow<'_, str> {
        String::from_utf8_lossy(&self.0)
    }
}

/// Readers of JSON round a large number that has a fraction, even `.0`.
fn exactly<S: serde::Serializer>(number: &f64, to: S) -> Result<S::Ok, S::Error> {
    match *number as i64 {
        whole if whole as f64 == *number => to.serialize_i64(whole),
        _ => to.serialize_f64(*number),
    }
}

/// What a change does, as far as the rules care.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Effect {
    /// Adds to a number.
    Add(#[serde(serialize_with = "exactly")] f64),
    /// Stores a number.
    Assign(#[serde(serialize_with = "exactly")] f64),
    /// Adds members to a set.
    Insert,
    /// Sets or removes the key's expiry time.
    Expire,
    /// Anything else that reads and writes only this key.
    Other,
    /// Any word of the command may be a key that it changes, in any database.
    Unknown,
    /// It may change all keys.
    Everything,
}

/// Why repeating a change could do what no client has asked for. Only `discard` decides it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Doubt {
    /// The database may have deleted the key to free memory.
    Eviction,
    /// The field has an expiry time that the command does not set, or may have had one.
    FieldExpiry,
}

/// A write's change to one key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Change {
    /// The number of the key's database.
    #[serde(default)]
    pub db: u32,
    /// The key.
    pub key: Blob,
    /// Which of the key's numbers it changes, if the key has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<Blob>,
    /// What it does.
    pub effect: Effect,
    /// When the key expires in the diverged copy, since the Unix epoch; 0 if it is gone there.
    /// If the change itself sets a later time, it is that one. From then on the write is held.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_at_ms: Option<u64>,
    /// Why it must not be repeated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<Doubt>,
    /// The change in the service's own words.
    pub command: Vec<Blob>,
}

impl Change {
    /// A change to a key of database 0 that does not expire.
    #[must_use]
    pub fn new(key: Blob, effect: Effect, command: Vec<Blob>) -> Self {
        Self {
            db: 0,
            key,
            field: None,
            effect,
            expires_at_ms: None,
            doubt: None,
            command,
        }
    }
}

/// A command or a transaction. It is merged whole or not at all.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Write {
    /// The copy's position after it. That identifies it, on whichever node it was saved.
    pub position: DataPosition,
    /// Whether a merge made it. It is skipped, because its own tail still has the original.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_merge: bool,
    /// Its changes, in order.
    pub changes: Vec<Change>,
}

impl Write {
    /// A client's write.
    #[must_use]
    pub fn new(position: DataPosition, changes: Vec<Change>) -> Self {
        Self {
            position,
            is_merge: false,
            changes,
        }
    }

    /// Its size, with each argument counted as at least 1 KiB: many small ones are slow too.
    pub(crate) fn cost_bytes(&self) -> usize {
        self.changes
            .iter()
            .flat_map(|it| &it.command)
            .map(|it| it.0.len().max(1 << 10))
            .sum()
    }
}
