//! Changes of znodes in the audit log.
//!
//! Each is a message, which released verifiers can read. A new kind of change would stop them.

use quorate_record::{Change, Subject};
use quorate_text::{Message, ZnodeWrite};

use crate::audit::{RecordStore, plain_order};
use crate::event::Event;
use crate::tree::{AUDIT_PREFIX, Author, ChangeKind, TreeChange, TreeStore};

/// The changes that are recorded. For prefixes and queries, a znode is the key that consists of
/// [`AUDIT_PREFIX`] and its path.
pub(super) fn recorded(record: &RecordStore, tree: &TreeStore, events: &[Event]) -> Vec<Change> {
    let is_marked = |path: &str| {
        let covers = |prefix: &str| match prefix.strip_prefix(AUDIT_PREFIX) {
            Some(rest) => path.starts_with(rest),
            None => AUDIT_PREFIX.starts_with(prefix),
        };
        record.prefixes.iter().any(|prefix| covers(prefix))
    };
    let changes = events.iter().filter_map(|event| match event {
        Event::TreeChanged(change) if is_marked(&change.path) => {
            let key = Subject::Key(format!("{AUDIT_PREFIX}{}", change.path).into());
            Some(plain_order(message(tree, change), vec![key]))
        }
        _ => None,
    });
    changes.collect()
}

/// A bound of the size of one such change. Its subject is shorter than its message.
pub(super) fn size_bytes(change: &Change) -> usize {
    match change {
        Change::Ordered { what, .. } => 2 * what.as_stored().len(),
        _ => 0,
    }
}

fn message(tree: &TreeStore, change: &TreeChange) -> Message {
    let path = change.path.to_string();
    match change.by {
        Author::Request(session) => Message::WriteZnode {
            path,
            request: match change.kind {
                ChangeKind::Created => ZnodeWrite::Create,
                ChangeKind::Deleted => ZnodeWrite::Delete,
                ChangeKind::DataSet => ZnodeWrite::SetData,
                ChangeKind::AclSet => ZnodeWrite::SetAcl,
            },
            session,
            address: (tree.client(session).map(|client| client.address.clone()))
                .unwrap_or_default(),
        },
        Author::SessionEnd(session) => Message::EphemeralZnodeEnded { path, session },
        Author::Expiry => Message::ZnodeExpired { path },
    }
}
