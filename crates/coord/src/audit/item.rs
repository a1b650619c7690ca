//! An item between apply and its file. It shares the names of keys with the key space: one entry
//! can delete all keys, and copies of their names could exceed the memory limit at every replay.

use quorate_record::{Change, Item};
use serde::{Deserialize, Serialize};

use crate::kv::Blob;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ChangedKey {
    pub(super) key: Blob,
    pub(super) is_deleted: bool,
}

/// An item of the audit log that is not encoded yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedItem {
    pub(super) without_keys: Item,
    pub(super) keys: Vec<ChangedKey>,
}

impl From<Item> for RecordedItem {
    fn from(without_keys: Item) -> Self {
        let keys = Vec::new();
        Self { without_keys, keys }
    }
}

impl RecordedItem {
    /// The bytes that the tree seals.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut item = self.without_keys.clone();
        // The stored order has tenures last.
        let tenures = item
            .changes
            .pop_if(|change| matches!(change, Change::Tenures(_)));
        let keys = self.keys.iter().map(|key| Change::Key {
            key: key.key.to_vec(),
            is_deleted: key.is_deleted,
        });
        item.changes.extend(keys.chain(tenures));
        item.encode()
    }
}

#[cfg(test)]
mod tests {
    use quorate_record::Moves;

    use super::*;
    use crate::State;

    #[test]
    fn keys_are_stored_between_the_order_and_the_tenures() {
        let restore = State::new().record_restore(State::new().record().tree());
        let mut item = Item::decode(&restore).unwrap();
        let tenures = Moves::pack(Vec::new(), item.revision);
        item.changes.push(Change::Tenures(tenures));
        let (key, is_deleted) = (vec![200; 300], true);
        let recorded = RecordedItem {
            without_keys: item.clone(),
            keys: vec![ChangedKey {
                key: key.clone().into(),
                is_deleted,
            }],
        };
        item.changes.insert(1, Change::Key { key, is_deleted });
        assert_eq!(Item::decode(&recorded.encode()), Ok(item));
    }
}
