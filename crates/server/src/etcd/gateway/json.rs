//! Writes etcd's messages as JSON, by their descriptors alone, in the format of etcd's gateway:
//! bytes are base64, 64-bit integers strings, and default values are left out. Names are those of
//! the protos.

use std::collections::BTreeMap;
use std::fmt::Write;

use bytes::Bytes;
use prost::encoding::{self, DecodeContext};
use prost::{DecodeError, Message};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value};
use serde_json::Value as Json;

use super::base64;

/// A larger message is not decoded as a whole.
const WHOLE_BYTES_MAX: usize = 16 << 10;

fn write(message: &DynamicMessage, to: &mut String) {
    to.push('{');
    // In the order of field numbers, without unset fields.
    for (field, value) in message.fields() {
        write_name(&field, to);
        write_value(value, &field.kind(), to);
    }
    to.push('}');
}

/// Begins a field of the object that is open.
fn write_name(field: &FieldDescriptor, to: &mut String) {
    if !to.ends_with('{') {
        to.push(',');
    }
    write_string(field.name(), to);
    to.push(':');
}

/// Like [`write`], but decodes the messages inside a large one one at a time. Decoded, each takes
/// about a kilobyte, however short it is.
fn write_encoded(
    encoded: Bytes,
    descriptor: &MessageDescriptor,
    to: &mut String,
) -> Result<(), DecodeError> {
    if encoded.len() <= WHOLE_BYTES_MAX {
        write(&DynamicMessage::decode(descriptor.clone(), encoded)?, to);
        return Ok(());
    }
    let (scalars, mut nested) = split_nested(encoded, descriptor)?;
    to.push('{');
    for field in descriptor.fields() {
        if let (Some(items), Kind::Message(inner)) = (nested.remove(&field.number()), field.kind())
        {
            write_name(&field, to);
            to.extend(field.is_list().then_some('['));
            for (n, item) in items.into_iter().enumerate() {
                to.extend((n > 0).then_some(','));
                write_encoded(item, &inner, to)?;
            }
            to.extend(field.is_list().then_some(']'));
        } else if scalars.has_field(&field) {
            write_name(&field, to);
            write_value(&scalars.get_field(&field), &field.kind(), to);
        }
    }
    to.push('}');
    Ok(())
}

/// Decodes a message but for the messages in it, which are returned by their field's number.
fn split_nested(
    mut encoded: Bytes,
    descriptor: &MessageDescriptor,
) -> Result<(DynamicMessage, BTreeMap<u32, Vec<Bytes>>), DecodeError> {
    let mut scalars = DynamicMessage::new(descriptor.clone());
    let mut nested = BTreeMap::<u32, Vec<Bytes>>::new();
    while !encoded.is_empty() {
        let (number, wire_type) = encoding::decode_key(&mut encoded)?;
        let (field, context) = (descriptor.get_field(number), DecodeContext::default());
        if field.is_some_and(|it| matches!(it.kind(), Kind::Message(_))) {
            let items = nested.entry(number).or_default();
            encoding::bytes::merge_repeated(wire_type, items, &mut encoded, context)?;
        } else {
            scalars.merge_field(number, wire_type, &mut encoded, context)?;
        }
    }
    Ok((scalars, nested))
}

fn write_value(value: &Value, kind: &Kind, to: &mut String) {
    match value {
        Value::Bool(value) => to.push_str(if *value { "true" } else { "false" }),
        Value::I32(value) => display(value, to),
        Value::U32(value) => display(value, to),
        Value::I64(value) => quoted(value, to),
        Value::U64(value) => quoted(value, to),
        Value::F32(value) => display(value, to),
        Value::F64(value) => display(value, to),
        Value::String(value) => write_string(value, to),
        Value::Bytes(value) => {
            to.push('"');
            base64::encode(value, to);
            to.push('"');
        }
        Value::EnumNumber(number) => match kind.as_enum().and_then(|it| it.get_value(*number)) {
            Some(value) => write_string(value.name(), to),
            None => display(number, to),
        },
        Value::Message(message) => write(message, to),
        Value::List(items) => {
            to.push('[');
            for (n, item) in items.iter().enumerate() {
                if n > 0 {
                    to.push(',');
                }
                write_value(item, kind, to);
            }
            to.push(']');
        }
        Value::Map(_) => unreachable!("no message of etcd has a map"),
    }
}

fn display(value: &impl std::fmt::Display, to: &mut String) {
    write!(to, "{value}").expect("a string takes all");
}

fn quoted(value: &impl std::fmt::Display, to: &mut String) {
    write!(to, "\"{value}\"").expect("a string takes all");
}

pub(super) fn write_string(text: &str, to: &mut String) {
    to.push_str(&Json::from(text).to_string());
}

/// Converts an encoded message to JSON.
///
/// # Errors
/// The bytes are not such a message, which is a bug of our service.
pub(super) fn transcode(
    encoded: Bytes,
    descriptor: &MessageDescriptor,
) -> Result<String, DecodeError> {
    let mut text = String::new();
    write_encoded(encoded, descriptor, &mut text)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::super::read::{Malformed, check_syntax, encode};
    use super::*;

    fn descriptor(name: &str) -> MessageDescriptor {
        DescriptorPool::decode(quorate_wire::etcd::FILE_DESCRIPTOR_SET)
            .unwrap()
            .get_message_by_name(name)
            .unwrap()
    }

    /// Reads a message from JSON and writes it again.
    fn round(name: &str, text: &str) -> Result<String, Malformed> {
        check_syntax(text.as_bytes()).map_err(|it| it.malformed)?;
        let encoded = encode(text.as_bytes(), &descriptor(name))?;
        Ok(transcode(encoded.into(), &descriptor(name)).expect("just encoded"))
    }

    fn range(text: &str) -> Result<String, Malformed> {
        round("etcdserverpb.RangeRequest", text)
    }

    #[test]
    fn names_come_in_both_spellings_and_go_out_as_in_the_protos() {
        let text = r#"{"key":"Zm9v","rangeEnd":"Zm9w","sort_order":"DESCEND","sortTarget":3,"limit":"7","countOnly":false,"nope":[1]}"#;
        assert_eq!(
            range(text).unwrap(),
            r#"{"key":"Zm9v","range_end":"Zm9w","limit":"7","sort_order":"DESCEND","sort_target":"MOD"}"#
        );
        assert_eq!(range(r#"{"key":null,"limit":null}"#).unwrap(), "{}");
        assert_eq!(range("null").unwrap(), "{}");
        assert_eq!(
            range(r#"{"sort_order":9}"#).unwrap(),
            r#"{"sort_order":9}"#,
            "an unknown number is kept"
        );
    }

    #[test]
    fn transactions_nest() {
        let text = r#"{"compare":[{"target":"VALUE","key":"Zm9v","value":""}],"success":[{"requestTxn":{"failure":[{"request_put":{"key":"YQ==","lease":"-1"}}]}}]}"#;
        assert_eq!(
            round("etcdserverpb.TxnRequest", text).unwrap(),
            r#"{"compare":[{"target":"VALUE","key":"Zm9v","value":""}],"success":[{"request_txn":{"failure":[{"request_put":{"key":"YQ==","lease":"-1"}}]}}]}"#
        );
    }

    #[test]
    fn a_large_message_is_written_like_a_small_one() {
        let kvs = vec![r#"{"key":"Zm9v","mod_revision":"7"}"#; 5_000].join(",");
        let range = format!(r#"{{"header":{{}},"kvs":[{kvs}],"more":true,"count":"5000"}}"#);
        let text = format!(
            r#"{{"header":{{"revision":"9"}},"succeeded":true,"responses":[{{"response_put":{{}}}},{{"response_range":{range}}}]}}"#
        );
        assert!(round("etcdserverpb.TxnResponse", &text).unwrap() == text);
    }

    #[test]
    fn refusals_use_the_words_of_etcd() {
        // Each text was recorded from etcd.
        for (text, said) in [
            (r#"{"key":"Zm9v"#, "unexpected EOF"),
            (r#"{"key":"***"}"#, "illegal base64 data at input byte 0"),
            (
                r#"{"sort_order":"BAD"}"#,
                "unknown value \"BAD\" for enum etcdserverpb.RangeRequest_SortOrder",
            ),
            (
                r#"{"sort_order":"1"}"#,
                "unknown value \"1\" for enum etcdserverpb.RangeRequest_SortOrder",
            ),
            (
                "[]",
                "json: cannot unmarshal array into Go value of type map[string]json.RawMessage",
            ),
            (
                r#""x""#,
                "json: cannot unmarshal string into Go value of type map[string]json.RawMessage",
            ),
            (
                r#"{"key":1}"#,
                "json: cannot unmarshal number into Go value of type []uint8",
            ),
            (
                r#"{"limit":1.5}"#,
                "json: cannot unmarshal number 1.5 into Go value of type int64",
            ),
            (
                r#"{"limit":"1.5"}"#,
                "json: cannot unmarshal number 1.5 into Go value of type int64",
            ),
            (
                r#"{"limit":"x"}"#,
                "invalid character 'x' looking for beginning of value",
            ),
            (
                r#"{"serializable":"true"}"#,
                "json: cannot unmarshal string into Go value of type bool",
            ),
            (
                r#"{"serializable":1}"#,
                "json: cannot unmarshal number into Go value of type bool",
            ),
            ("x", "invalid character 'x' looking for beginning of value"),
            (
                "{a:1}",
                "invalid character 'a' looking for beginning of object key string",
            ),
        ] {
            assert_eq!(range(text), Err(said.to_owned()), "{text}");
        }
        let txn = |text| round("etcdserverpb.TxnRequest", text).unwrap_err();
        assert_eq!(
            txn(r#"{"success":{}}"#),
            "json: cannot unmarshal object into Go value of type []json.RawMessage"
        );
        assert_eq!(
            txn(r#"{"success":[1]}"#),
            "json: cannot unmarshal number into Go value of type map[string]json.RawMessage"
        );
        assert!(txn(r#"{"success":[null]}"#).contains("null"));
    }

    #[test]
    fn text_is_escaped() {
        let text = r#"{"name":"a\"b\\\u0007ü"}"#;
        let written = round("etcdserverpb.AuthUserAddRequest", text).unwrap();
        let parse = |text| serde_json::from_str::<Json>(text).unwrap();
        assert_eq!(parse(&written), parse(text));
    }

    #[test]
    fn the_last_of_a_repeated_name_counts() {
        let text = r#"{"success":[{},{}],"failure":[{}],"success":[{}],"failure":null}"#;
        let written = round("etcdserverpb.TxnRequest", text).unwrap();
        assert_eq!(written, r#"{"success":[{}]}"#);
    }

    #[test]
    fn every_kind_of_field_is_read() {
        for (name, text) in [
            (
                "WatchRequest",
                r#"{"create_request":{"filters":["NODELETE","NOPUT"],"prev_kv":true}}"#,
            ),
            ("WatchRequest", r#"{"progress_request":{}}"#),
            ("MemberRemoveRequest", r#"{"ID":"18446744073709551615"}"#),
            ("MemberAddRequest", r#"{"peerURLs":["a",""]}"#),
            ("Compare", r#"{"result":-1,"version":"0"}"#),
        ] {
            assert_eq!(round(&format!("etcdserverpb.{name}"), text).unwrap(), text);
        }
    }

    #[test]
    fn refusals_are_short_and_never_the_parsers_own() {
        let long = format!(r#"{{"sort_order":"{}"}}"#, "x".repeat(1 << 20));
        assert!(range(&long).unwrap_err().len() < 200);
        for (text, said) in [
            (r#"{"limit":1e999}"#, "json: a number is out of range"),
            (
                r#"{"limit":"[{}]"}"#,
                "json: cannot unmarshal array into Go value of type int64",
            ),
            (
                "{\"a\":\"\t\"}",
                "invalid character '\\t' in string literal",
            ),
            (
                "{\"a\":\"\n\"}",
                "invalid character '\\n' in string literal",
            ),
        ] {
            assert_eq!(range(text), Err(said.to_owned()), "{text}");
        }
    }
}
