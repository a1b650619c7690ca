//! The JSON forms in the vectors.

use std::path::Path;
use std::sync::LazyLock;

use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage};
use quorate_types::{DataId, DataPosition, FencingToken, Member, NodeName};
use quorate_wire::WireMessage;
use serde_json::{Value, json};

static PROTOS: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../proto");
    let files = protox::compile(["quorate/v1/service.proto"], [protos]).unwrap();
    DescriptorPool::from_file_descriptor_set(files).unwrap()
});

/// Protobuf's JSON form of a message of this name.
pub(super) fn of_message(name: &str, message: impl WireMessage) -> Value {
    let descriptor = PROTOS.get_message_by_name(name).unwrap();
    let message = DynamicMessage::decode(descriptor, &message.into_wire()[..]).unwrap();
    serde_json::to_value(message).unwrap()
}

pub(super) fn to_message<T: WireMessage>(name: &str, value: &Value) -> T {
    let descriptor = PROTOS.get_message_by_name(name).unwrap();
    let message = DynamicMessage::deserialize(descriptor, value).unwrap();
    T::from_wire(&message.encode_to_vec()).unwrap()
}

/// Reads a number, which protobuf writes as a string. An absent one is 0.
pub(super) fn number(value: &Value) -> u64 {
    let parsed = value.as_str().map(|text| text.parse().unwrap());
    parsed.or(value.as_u64()).unwrap_or(0)
}

pub(super) fn of_position(position: DataPosition) -> Value {
    json!({"token": position.token.0.to_string(), "offset": position.offset.to_string()})
}

pub(super) fn to_position(value: &Value) -> DataPosition {
    let (token, offset) = (
        FencingToken(number(&value["token"])),
        number(&value["offset"]),
    );
    DataPosition { token, offset }
}

pub(super) fn of_member(member: &Member) -> Value {
    json!({"node": member.node.as_str(), "data": member.data.0.to_string()})
}

pub(super) fn to_member(value: &Value) -> Member {
    Member {
        node: NodeName::new(value["node"].as_str().unwrap()).unwrap(),
        data: DataId(number(&value["data"])),
    }
}

/// Whether a value is null, false, 0 or empty. Lines leave such fields out.
fn is_absent(value: &Value) -> bool {
    [json!(null), json!(false), json!(0), json!([]), json!({})].contains(value)
}

/// An object without its absent fields.
pub(super) fn compact(mut object: Value) -> Value {
    let fields = object.as_object_mut().unwrap();
    fields.retain(|_, value| !is_absent(value));
    object
}

/// Sets a result, unless it is absent.
pub(super) fn set(line: &mut Value, field: &str, value: Value) {
    if !is_absent(&value) {
        line[field] = value;
    }
}

/// Sets a state if it differs from the last one.
pub(super) fn set_state(line: &mut Value, field: &str, last: &mut Value, state: Value) {
    let state = compact(state);
    if *last != state {
        line[field] = state.clone();
        *last = state;
    }
}

/// The names of the fields in which two objects differ.
pub(super) fn changed_fields<'a>(before: &'a Value, after: &'a Value) -> Vec<&'a String> {
    let objects = [before, after].into_iter().filter_map(Value::as_object);
    let mut names: Vec<_> = objects.flat_map(|object| object.keys()).collect();
    names.retain(|name| before[name] != after[name]);
    names.sort();
    names.dedup();
    names
}
