//! The beginning of a group key's value, which follows from the key. Only the rest is stored, so
//! that groups can share it.

use std::fmt::Write as _;

/// Prefix of the groups' keys.
pub const GROUP_KEYS_PREFIX: &str = "/quorate/groups/";

/// Appends a JSON string.
pub(crate) fn push_text(json: &mut String, text: &str) {
    json.push('"');
    // Names hardly ever need it.
    if !text.bytes().any(|b| matches!(b, b'"' | b'\\' | ..b' ')) {
        json.push_str(text);
        json.push('"');
        return;
    }
    for c in text.chars() {
        match c {
            '"' | '\\' => json.extend(['\\', c]),
            c if c < ' ' => {
                write!(json, "\\u{:04x}", u32::from(c)).expect("writing to a string cannot fail");
            }
            c => json.push(c),
        }
    }
    json.push('"');
}

/// What the value of a group's key begins with. The group's name follows.
const BEGINNING: &str = "{\"group\":";

/// The name of the group with this key.
fn name_of(key: &[u8]) -> Option<&str> {
    let name = key.strip_prefix(GROUP_KEYS_PREFIX.as_bytes())?;
    std::str::from_utf8(name).ok()
}

/// The value of a group's key, which continues with `rest` after the group's name.
pub(crate) fn value(key: &[u8], rest: &str) -> String {
    let name = name_of(key).expect("only groups' keys have such values");
    let mut json = String::with_capacity(BEGINNING.len() + name.len() + 2 + rest.len());
    json.push_str(BEGINNING);
    push_text(&mut json, name);
    json.push_str(rest);
    json
}

/// The length of [`value`].
pub(crate) fn value_len(key: &[u8], rest: &str) -> usize {
    let name = key.len() - GROUP_KEYS_PREFIX.len();
    let escaped = key.iter().filter(|b| matches!(b, b'"' | b'\\')).count();
    BEGINNING.len() + name + 2 + escaped + rest.len()
}

/// What follows the group's name in the value of its key. `None` if this is no such value.
pub(crate) fn rest_of<'a>(key: &[u8], value: &'a [u8]) -> Option<&'a str> {
    let mut rest = value.strip_prefix(BEGINNING.as_bytes())?;
    rest = rest.strip_prefix(b"\"")?;
    for byte in name_of(key)?.bytes() {
        if matches!(byte, b'"' | b'\\') {
            rest = rest.strip_prefix(b"\\")?;
        }
        rest = rest.strip_prefix(&[byte])?;
    }
    std::str::from_utf8(rest.strip_prefix(b"\"")?).ok()
}
