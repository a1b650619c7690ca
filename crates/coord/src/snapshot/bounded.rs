//! Reads maps from bytes whose length field may be wrong.
//!
//! `imbl` and `litemap` allocate room for as many entries as the bytes claim before they read the
//! first, so a rotten or hostile snapshot of a few bytes would abort the process. These functions
//! allocate only as they read.

use std::fmt;
use std::marker::PhantomData;

use imbl::{OrdMap, OrdSet};
use litemap::LiteMap;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

/// A map that is read by [`map`].
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Map<K: Ord + Clone, V: Clone>(
    #[serde(
        deserialize_with = "map",
        bound(deserialize = "K: Deserialize<'de>, V: Deserialize<'de>")
    )]
    pub(crate) OrdMap<K, V>,
);

struct Entries<M, K, V, F> {
    insert: F,
    reads: PhantomData<(M, K, V)>,
}

impl<'de, M, K, V, F> Visitor<'de> for Entries<M, K, V, F>
where
    M: Default,
    K: Deserialize<'de>,
    V: Deserialize<'de>,
    F: FnMut(&mut M, K, V),
{
    type Value = M;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut from: A) -> Result<M, A::Error> {
        let mut map = M::default();
        while let Some((key, value)) = from.next_entry()? {
            (self.insert)(&mut map, key, value);
        }
        Ok(map)
    }
}

/// Reads a map entry by entry. `insert` adds each of them to the result.
pub(crate) fn read<'de, D, M, K, V>(
    from: D,
    insert: impl FnMut(&mut M, K, V),
) -> Result<M, D::Error>
where
    D: Deserializer<'de>,
    M: Default,
    K: Deserialize<'de>,
    V: Deserialize<'de>,
{
    from.deserialize_map(Entries {
        insert,
        reads: PhantomData,
    })
}

/// Reads a map. Of entries with equal keys the last one counts.
pub(crate) fn map<'de, D, K, V>(from: D) -> Result<OrdMap<K, V>, D::Error>
where
    D: Deserializer<'de>,
    K: Deserialize<'de> + Ord + Clone,
    V: Deserialize<'de> + Clone,
{
    read(from, |map: &mut OrdMap<K, V>, key, value| {
        map.insert(key, value);
    })
}

/// Reads a set.
pub(crate) fn set<'de, D, T>(from: D) -> Result<OrdSet<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Ord + Clone,
{
    Ok(Vec::<T>::deserialize(from)?.into_iter().collect())
}

/// Reads a small map, in the same format.
pub(crate) fn small_map<'de, D, K, V>(from: D) -> Result<LiteMap<K, V>, D::Error>
where
    D: Deserializer<'de>,
    K: Deserialize<'de> + Ord,
    V: Deserialize<'de>,
{
    read(from, |map: &mut LiteMap<K, V>, key, value| {
        map.insert(key, value);
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Eq, serde::Serialize, Deserialize)]
    struct Holder(#[serde(deserialize_with = "map")] OrdMap<u64, u64>);

    #[test]
    fn map_comes_back_as_it_was() {
        let holder = Holder((0_u64..100).map(|at| (at, at * 3)).collect());
        let bytes = postcard::to_allocvec(&holder).unwrap();
        assert_eq!(postcard::from_bytes(&bytes), Ok(holder));
    }

    #[test]
    fn claimed_length_is_refused_without_making_room_for_it() {
        // Claims u64::MAX entries and has none; allocating room for them would abort.
        let bytes = [255, 255, 255, 255, 255, 255, 255, 255, 255, 1];
        assert!(postcard::from_bytes::<Holder>(&bytes).is_err());
    }
}
