//! The value of a key: bytes of its own, or those of a group's key, which groups share in part.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Blob, KeyValue};
use crate::kv::Bytes;
use crate::kv::group_key;

/// A key's value. Its bytes depend on the key: [`KeyValue::value`] returns them.
#[derive(Clone)]
pub struct Value(Form);

#[derive(Clone)]
enum Form {
    Whole(Blob),
    /// What follows the group's name in the value of its key. Thousands of groups may have the same.
    OfGroup(Arc<Box<str>>),
}

impl Value {
    /// The value of a group's key, which continues like this after the group's name.
    pub(crate) fn of_group(rest: Arc<Box<str>>) -> Self {
        Self(Form::OfGroup(rest))
    }

    /// Whether both are whole values, and equal.
    #[expect(
        clippy::disallowed_methods,
        reason = "the address changes only the speed"
    )]
    pub(super) fn has_bytes_of(&self, other: &Self) -> bool {
        let (Form::Whole(own), Form::Whole(theirs)) = (&self.0, &other.0) else {
            return false;
        };
        // `Arc<[u8]>` compares all bytes even with itself.
        std::ptr::eq(own.as_bytes(), theirs.as_bytes()) || own == theirs
    }
}

impl Default for Value {
    fn default() -> Self {
        Self(Form::Whole(Blob::default()))
    }
}

impl<T: Into<Blob>> From<T> for Value {
    fn from(bytes: T) -> Self {
        Self(Form::Whole(bytes.into()))
    }
}

impl KeyValue {
    /// The bytes of the value.
    #[must_use]
    pub fn value(&self) -> Cow<'_, [u8]> {
        match &self.value.0 {
            Form::Whole(bytes) => Cow::Borrowed(bytes),
            Form::OfGroup(rest) => Cow::Owned(group_key::value(&self.key, rest).into_bytes()),
        }
    }

    /// The value as shared bytes.
    #[must_use]
    pub fn value_blob(&self) -> Blob {
        match &self.value.0 {
            Form::Whole(bytes) => bytes.clone(),
            Form::OfGroup(rest) => group_key::value(&self.key, rest).as_str().into(),
        }
    }

    /// The length of the value in bytes.
    #[must_use]
    pub fn value_len(&self) -> usize {
        match &self.value.0 {
            Form::Whole(bytes) => bytes.len(),
            Form::OfGroup(rest) => group_key::value_len(&self.key, rest),
        }
    }

    /// The part of the value that alike groups share, if this is a group's key.
    pub(crate) fn rest_of_group(&self) -> Option<&str> {
        match &self.value.0 {
            Form::Whole(bytes) => group_key::rest_of(&self.key, bytes),
            Form::OfGroup(rest) => Some(rest),
        }
    }
}

/// How many parts are remembered while a snapshot is read.
const RESTS: usize = 4_096;

/// Lets the keys of groups share equal parts of their values, as they did before they were stored.
#[derive(Default)]
pub(super) struct Rests(Vec<Option<Arc<Box<str>>>>);

impl Rests {
    pub(super) fn share(&mut self, kv: &mut KeyValue) {
        let Some(rest) = kv.rest_of_group() else {
            return;
        };
        if self.0.is_empty() {
            self.0.resize(RESTS, None);
        }
        let place = &mut self.0[crc32c::crc32c(rest.as_bytes()) as usize % RESTS];
        let known = place.take().filter(|known| ***known == *rest);
        let known = known.unwrap_or_else(|| Arc::new(rest.into()));
        kv.value = Value::of_group(Arc::clone(place.insert(known)));
    }
}

impl PartialEq for KeyValue {
    fn eq(&self, other: &Self) -> bool {
        let numbers = |kv: &Self| (kv.create_revision, kv.mod_revision, kv.version, kv.lease);
        self.key == other.key
            && numbers(self) == numbers(other)
            && match (&self.value.0, &other.value.0) {
                (Form::OfGroup(rest), Form::OfGroup(their_rest)) => rest == their_rest,
                _ => self.value() == other.value(),
            }
    }
}

impl Eq for KeyValue {}

impl fmt::Debug for Value {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Form::Whole(bytes) => bytes.fmt(to),
            Form::OfGroup(rest) => write!(to, "(the group){rest}"),
        }
    }
}

/// What is stored and sent. Values are whole there.
#[derive(Deserialize)]
#[serde(rename = "KeyValue")]
struct Stored {
    key: Blob,
    value: Blob,
    create_revision: u64,
    mod_revision: u64,
    version: u64,
    lease: u64,
}

impl Serialize for KeyValue {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut to = to.serialize_struct("KeyValue", 6)?;
        to.serialize_field("key", &self.key)?;
        to.serialize_field("value", &Bytes(&self.value()))?;
        to.serialize_field("create_revision", &self.create_revision)?;
        to.serialize_field("mod_revision", &self.mod_revision)?;
        to.serialize_field("version", &self.version)?;
        to.serialize_field("lease", &self.lease)?;
        to.end()
    }
}

impl<'de> Deserialize<'de> for KeyValue {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let stored = Stored::deserialize(from)?;
        Ok(Self {
            key: stored.key,
            value: stored.value.into(),
            create_revision: stored.create_revision,
            mod_revision: stored.mod_revision,
            version: stored.version,
            lease: stored.lease,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_group(name: &str, value: Value) -> KeyValue {
        KeyValue {
            key: format!("{}{name}", group_key::GROUP_KEYS_PREFIX)
                .as_str()
                .into(),
            value,
            ..KeyValue::default()
        }
    }

    #[test]
    fn value_takes_as_much_room_as_its_bytes_did() {
        assert_eq!(size_of::<Value>(), size_of::<Blob>());
    }

    #[test]
    fn shared_value_reads_like_a_whole_one() {
        for name in ["orders/1", "a \"b\" \\ c", "größe"] {
            let rest = ",\"phase\":\"vacant\"}";
            let shared = of_group(name, Value::of_group(Arc::new(rest.into())));
            let quoted = serde_json_like(name);
            let text = format!("{{\"group\":{quoted}{rest}");
            assert_eq!(&*shared.value(), text.as_bytes());
            assert_eq!(&*shared.value_blob(), text.as_bytes());
            assert_eq!(shared.value_len(), text.len());
            let whole = of_group(name, text.as_str().into());
            assert_eq!(whole, shared);
            assert_eq!(
                (whole.rest_of_group(), shared.rest_of_group()),
                (Some(rest), Some(rest))
            );
            let bytes = postcard::to_allocvec(&shared).unwrap();
            assert_eq!(postcard::to_allocvec(&whole).unwrap(), bytes);
            assert_eq!(postcard::from_bytes(&bytes), Ok(shared));
        }
        let other = of_group("a", "{\"group\":\"b\"}".into());
        assert_eq!(other.rest_of_group(), None, "it names another group");
    }

    fn serde_json_like(name: &str) -> String {
        format!("\"{}\"", name.replace('\\', "\\\\").replace('"', "\\\""))
    }
}
