//! Encodes a request from its JSON, by its descriptor alone. Fields may have the names of the
//! protos or their JSON names.
//!
//! It builds no tree: as one, 4 MB of small objects take 500 MB. Errors have the texts of etcd's
//! gateway, because people search for them.

use std::cell::Cell;
use std::fmt;

use prost::encoding;
use prost_reflect::{EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor};
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value as Json;

use super::base64;

/// How the Go code of etcd's gateway calls an object, and a list.
const OBJECT: &str = "map[string]json.RawMessage";
const LIST: &str = "[]json.RawMessage";
/// How much of the caller's text an error repeats.
const QUOTED_CHARS_MAX: usize = 100;

/// What is wrong with the JSON, in the words of etcd's gateway.
pub(super) type Malformed = String;

/// Why a text does not begin with a JSON value.
pub(super) struct SyntaxError {
    pub(super) malformed: Malformed,
    /// Whether more text could complete the value.
    pub(super) is_cut: bool,
}

/// Checks the first value of a text, and returns where it ends; `None` if there is none.
pub(super) fn check_syntax(text: &[u8]) -> Result<Option<usize>, SyntaxError> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match values.next().transpose() {
        Ok(value) => Ok(value.map(|_| values.byte_offset())),
        Err(error) => Err(SyntaxError {
            malformed: explain(&error, text),
            is_cut: error.is_eof(),
        }),
    }
}

/// Encodes a message from a value that has passed [`check_syntax`]. Unknown fields are ignored, as
/// in etcd.
///
/// # Errors
/// [`Malformed`]: a value does not have the type of its field.
pub(super) fn encode(text: &[u8], descriptor: &MessageDescriptor) -> Result<Vec<u8>, Malformed> {
    let refusal = Cell::new(None);
    let read = Reader::new(Wanted::Message(descriptor), &refusal)
        .deserialize(&mut serde_json::Deserializer::from_slice(text));
    match read.map_err(|error| refusal.take().unwrap_or_else(|| explain(&error, text)))? {
        Found::Encoded(message) => Ok(message),
        Found::Other(Json::Null) => Ok(Vec::new()),
        Found::Other(other) => Err(mismatch(&other, OBJECT)),
    }
}

/// What the next value should be.
#[derive(Clone, Copy)]
enum Wanted<'a> {
    Message(&'a MessageDescriptor),
    List(&'a FieldDescriptor),
    Scalar,
}

enum Found {
    /// The wanted message's fields, or the wanted list's items with their tags.
    Encoded(Vec<u8>),
    /// A scalar. An object or a list that was not wanted is skipped, and empty here.
    Other(Json),
}

/// Reads one value.
#[derive(Clone, Copy)]
struct Reader<'a> {
    wanted: Wanted<'a>,
    /// Takes our own error past the parser, which would add a position to its text.
    refusal: &'a Cell<Option<Malformed>>,
}

impl<'a> Reader<'a> {
    fn new(wanted: Wanted<'a>, refusal: &'a Cell<Option<Malformed>>) -> Self {
        Self { wanted, refusal }
    }

    /// The reader of one value of this kind.
    fn of(self, kind: &'a Kind) -> Self {
        let wanted = kind.as_message().map_or(Wanted::Scalar, Wanted::Message);
        Self::new(wanted, self.refusal)
    }

    fn refuse<E: de::Error>(self, why: Malformed) -> E {
        self.refusal.set(Some(why));
        E::custom("refused")
    }

    /// Encodes the next value of an object, with its tag. `null` gives no bytes.
    fn read_field<'de, A: MapAccess<'de>>(
        self,
        field: &FieldDescriptor,
        object: &mut A,
    ) -> Result<Vec<u8>, A::Error> {
        let (kind, mut encoded) = (field.kind(), Vec::new());
        let reader = match field.is_list() {
            true => Reader::new(Wanted::List(field), self.refusal),
            false => self.of(&kind),
        };
        match object.next_value_seed(reader)? {
            Found::Other(Json::Null) => {}
            Found::Encoded(items) if field.is_list() => encoded = items,
            Found::Other(other) if field.is_list() => {
                return Err(self.refuse(mismatch(&other, LIST)));
            }
            found => put(found, field.number(), &kind, &mut encoded)
                .map_err(|why| self.refuse::<A::Error>(why))?,
        }
        Ok(encoded)
    }
}

impl<'de> DeserializeSeed<'de> for Reader<'_> {
    type Value = Found;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Found, D::Error> {
        from.deserialize_any(self)
    }
}

macro_rules! visit_scalars {
    ($($method:ident($kind:ty))*) => {$(
        fn $method<E>(self, value: $kind) -> Result<Found, E> {
            Ok(Found::Other(value.into()))
        }
    )*};
}

impl<'de> Visitor<'de> for Reader<'_> {
    type Value = Found;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    visit_scalars! { visit_bool(bool) visit_i64(i64) visit_u64(u64) visit_f64(f64) visit_str(&str) }

    fn visit_unit<E>(self) -> Result<Found, E> {
        Ok(Found::Other(Json::Null))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Found, A::Error> {
        let Wanted::List(field) = self.wanted else {
            IgnoredAny.visit_seq(items)?;
            return Ok(Found::Other(Json::Array(Vec::new())));
        };
        let (kind, mut encoded) = (field.kind(), Vec::new());
        while let Some(item) = items.next_element_seed(self.of(&kind))? {
            put(item, field.number(), &kind, &mut encoded)
                .map_err(|why| self.refuse::<A::Error>(why))?;
        }
        Ok(Found::Encoded(encoded))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Found, A::Error> {
        let Wanted::Message(descriptor) = self.wanted else {
            IgnoredAny.visit_map(object)?;
            return Ok(Found::Other(Json::Object(serde_json::Map::new())));
        };
        let mut fields = Vec::<(u32, Vec<u8>)>::new();
        while let Some(name) = object.next_key::<String>()? {
            let field = descriptor
                .get_field_by_name(&name)
                .or_else(|| descriptor.get_field_by_json_name(&name));
            let Some(field) = field else {
                object.next_value::<IgnoredAny>()?;
                continue;
            };
            // The last one counts; protobuf would merge them.
            fields.retain(|(number, _)| *number != field.number());
            fields.push((field.number(), self.read_field(&field, &mut object)?));
        }
        let parts = Vec::from_iter(fields.into_iter().map(|(_, encoded)| encoded));
        Ok(Found::Encoded(parts.concat()))
    }
}

/// Appends one value of a field, with its tag.
fn put(found: Found, tag: u32, kind: &Kind, to: &mut Vec<u8>) -> Result<(), Malformed> {
    let json = match found {
        Found::Encoded(message) => {
            encoding::bytes::encode(tag, &message, to);
            return Ok(());
        }
        Found::Other(json) => json,
    };
    let text = |wanted| json.as_str().ok_or_else(|| mismatch(&json, wanted));
    match kind {
        // etcd's gateway crashes at a `null` in a list.
        Kind::Message(_) => return Err(mismatch(&json, OBJECT)),
        Kind::Bytes => {
            let bytes = base64::decode(text("[]uint8")?).map_err(|error| error.to_string())?;
            encoding::bytes::encode(tag, &bytes, to);
        }
        Kind::String => encoding::string::encode(tag, &text("string")?.to_owned(), to),
        Kind::Bool => {
            let value = json.as_bool().ok_or_else(|| mismatch(&json, "bool"))?;
            encoding::bool::encode(tag, &value, to);
        }
        Kind::Int64 => encoding::int64::encode(tag, &integer(&json, "int64", Json::as_i64)?, to),
        Kind::Uint64 => encoding::uint64::encode(tag, &integer(&json, "uint64", Json::as_u64)?, to),
        Kind::Enum(descriptor) => encoding::int32::encode(tag, &read_enum(&json, descriptor)?, to),
        other => unreachable!("no request of etcd has a field of kind {other:?}"),
    }
    Ok(())
}

/// An integer, as a number or a string.
fn integer<T>(json: &Json, kind: &str, fits: impl Fn(&Json) -> Option<T>) -> Result<T, Malformed> {
    let quoted;
    let json = match json {
        Json::String(text) => {
            quoted = scalar(text.as_bytes())?;
            &quoted
        }
        other => other,
    };
    fits(json).ok_or_else(|| match json {
        Json::Number(number) => {
            format!("json: cannot unmarshal number {number} into Go value of type {kind}")
        }
        other => mismatch(other, kind),
    })
}

/// Parses a whole text that should be one scalar.
fn scalar(text: &[u8]) -> Result<Json, Malformed> {
    let (mut parser, refusal) = (serde_json::Deserializer::from_slice(text), Cell::new(None));
    let found = Reader::new(Wanted::Scalar, &refusal).deserialize(&mut parser);
    match found.and_then(|found| parser.end().map(|()| found)) {
        Ok(Found::Other(json)) => Ok(json),
        Ok(Found::Encoded(_)) => unreachable!("only messages and lists are encoded"),
        Err(error) => Err(explain(&error, text)),
    }
}

fn read_enum(json: &Json, descriptor: &EnumDescriptor) -> Result<i32, Malformed> {
    let Json::String(name) = json else {
        return integer(json, "int32", |json| json.as_i64()?.try_into().ok());
    };
    let value = descriptor.get_value_by_name(name);
    value.map(|value| value.number()).ok_or_else(|| {
        let package = descriptor.package_name();
        let inner = descriptor.full_name()[package.len()..].trim_start_matches('.');
        let inner = inner.replace('.', "_");
        let name = String::from_iter(name.chars().take(QUOTED_CHARS_MAX));
        format!("unknown value {name:?} for enum {package}.{inner}")
    })
}

fn mismatch(found: &Json, wanted: &str) -> Malformed {
    let found = match found {
        Json::Null => "null",
        Json::Bool(_) => "bool",
        Json::Number(_) => "number",
        Json::String(_) => "string",
        Json::Array(_) => "array",
        Json::Object(_) => "object",
    };
    format!("json: cannot unmarshal {found} into Go value of type {wanted}")
}

/// A parser's error in the words of etcd's gateway.
fn explain(error: &serde_json::Error, text: &[u8]) -> Malformed {
    if error.is_eof() {
        return "unexpected EOF".to_owned();
    }
    let said = error.to_string();
    if said.starts_with("number out of range") {
        return "json: a number is out of range".to_owned();
    }
    let looking = [
        ("expected value", "looking for beginning of value"),
        (
            "key must be a string",
            "looking for beginning of object key string",
        ),
        (
            "trailing comma",
            "looking for beginning of object key string",
        ),
        ("expected `:`", "after object key"),
        ("expected `,` or `}`", "after object key:value pair"),
        ("expected `,` or `]`", "after array element"),
        ("invalid escape", "in string escape code"),
        ("control character", "in string literal"),
        ("invalid number", "in numeric literal"),
        ("trailing characters", "after top-level value"),
    ];
    let found = looking.iter().find(|(ours, _)| said.starts_with(ours));
    let line = text
        .split_inclusive(|byte| *byte == b'\n')
        .nth(error.line().saturating_sub(1));
    // While it skips a string, the parser stops before a control character, not after it.
    let is_before = said.starts_with("control character");
    let column = error.column().saturating_sub(usize::from(!is_before));
    let byte = line.and_then(|line| line.get(column));
    match (found, byte) {
        (Some((_, looking)), Some(byte)) => {
            format!("invalid character '{}' {looking}", byte.escape_ascii())
        }
        _ => said,
    }
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;

    #[test]
    fn requests_have_only_the_kinds_of_fields_that_are_encoded() {
        let pool = DescriptorPool::decode(quorate_wire::etcd::FILE_DESCRIPTOR_SET).unwrap();
        let methods = pool.services().flat_map(|it| Vec::from_iter(it.methods()));
        let mut messages = Vec::from_iter(methods.map(|method| method.input()));
        let mut next = 0;
        while let Some(message) = messages.get(next).cloned() {
            next += 1;
            for field in message.fields() {
                // It panics at any other kind.
                assert!(put(Found::Other(Json::Null), 1, &field.kind(), &mut Vec::new()).is_err());
                let inner = field.kind().as_message().cloned();
                let inner = inner.filter(|inner| !messages.contains(inner));
                messages.extend(inner);
            }
        }
    }
}
