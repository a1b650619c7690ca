//! A map that is almost always empty, and then takes 8 bytes.

use std::ops::Deref;

use litemap::LiteMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A small map for something that is rarely there. It is read like a [`LiteMap`].
///
/// # Invariants
/// - An empty map has no box.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RareMap<K, V>(Option<Box<LiteMap<K, V>>>);

impl<K, V> RareMap<K, V> {
    /// The empty map.
    #[must_use]
    pub const fn new() -> Self {
        Self(None)
    }
}

impl<K: Ord, V> RareMap<K, V> {
    /// Adds an entry, or replaces its value.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        let map = self.0.get_or_insert_with(|| Box::new(LiteMap::new()));
        map.insert(key, value);
    }

    /// Removes an entry, if it is there.
    pub(crate) fn remove(&mut self, key: &K) {
        if let Some(map) = &mut self.0 {
            map.remove(key);
            if map.is_empty() {
                self.0 = None;
            }
        }
    }
}

impl<K, V> Default for RareMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: 'static, V: 'static> Deref for RareMap<K, V> {
    type Target = LiteMap<K, V>;

    fn deref(&self) -> &LiteMap<K, V> {
        self.0.as_deref().unwrap_or(const { &LiteMap::new_vec() })
    }
}

impl<K: Ord, V> From<LiteMap<K, V>> for RareMap<K, V> {
    fn from(map: LiteMap<K, V>) -> Self {
        Self((!map.is_empty()).then(|| Box::new(map)))
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for RareMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        entries.into_iter().collect::<LiteMap<K, V>>().into()
    }
}

impl<K: Serialize + 'static, V: Serialize + 'static> Serialize for RareMap<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.iter())
    }
}

impl<'de, K: Deserialize<'de> + Ord, V: Deserialize<'de>> Deserialize<'de> for RareMap<K, V> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        crate::snapshot::bounded::small_map(from).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn map_takes_room_only_while_it_has_entries() {
        let mut map = RareMap::new();
        assert_eq!((map.len(), size_of_val(&map)), (0, 8));
        map.insert(2, "b");
        map.insert(1, "a");
        assert_eq!(map.iter().collect::<Vec<_>>(), [(&1, &"a"), (&2, &"b")]);
        map.remove(&1);
        map.remove(&2);
        map.remove(&3);
        assert_eq!(map, RareMap::new());
    }

    #[test]
    fn map_is_stored_like_any_other() {
        let map: RareMap<u64, u64> = [(1, 2), (3, 4)].into_iter().collect();
        let bytes = postcard::to_allocvec(&map).unwrap();
        assert_eq!(bytes, [2, 1, 2, 3, 4]);
        assert_eq!(postcard::from_bytes(&bytes), Ok(map));
    }
}
