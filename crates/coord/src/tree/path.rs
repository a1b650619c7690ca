//! Paths of znodes, and the keys under which they are stored.
//!
//! A key is the path with a zero byte for its last slash. So a znode's children are neighbours in
//! the map, and come after it.

use std::sync::Arc;

/// A path as a client sent it, which need not be valid.
pub type Path = Arc<str>;

pub(super) fn is_root(path: &str) -> bool {
    path.is_empty() || path == "/"
}

/// The path up to its last slash. `None` if it has none.
#[must_use]
pub fn parent_of(path: &str) -> Option<&str> {
    let (parent, _) = path.rsplit_once('/')?;
    Some(if parent.is_empty() { "/" } else { parent })
}

/// Whether a znode may have this path.
#[must_use]
pub fn is_valid_path(path: &str) -> bool {
    // ZooKeeper forbids surrogates, and so all characters beyond the basic plane.
    let is_forbidden =
        |c| matches!(c, '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..);
    let is_name = |name: &str| !matches!(name, "" | "." | "..") && !name.contains(is_forbidden);
    (path.strip_prefix('/')).is_some_and(|names| names.is_empty() || names.split('/').all(is_name))
}

/// `None` if the path has no slash.
pub(super) fn key_of(path: &str) -> Option<Vec<u8>> {
    if is_root(path) {
        return Some(Vec::new());
    }
    let last_slash = path.rfind('/')?;
    let mut key = path.as_bytes().to_vec();
    key[last_slash] = 0;
    Some(key)
}

pub(super) fn path_of(key: &[u8]) -> String {
    match key {
        [] => "/".to_owned(),
        _ => text(key).replace('\0', "/"),
    }
}

/// What the keys of a znode's children begin with.
pub(super) fn children_prefix(path: &str) -> Vec<u8> {
    let parent = if is_root(path) { "" } else { path };
    [parent.as_bytes(), b"\0"].concat()
}

pub(super) fn text(key: &[u8]) -> &str {
    str::from_utf8(key).expect("keys are made from text")
}
