//! A set of keys in fixed memory.

use fastbloom::BloomFilter;

use crate::write::{Change, Effect};

/// 4 MiB. With a million keys, the false positive rate is about four in a million.
const BITS: usize = 1 << 25;
const HASHES: u32 = 8;

/// A Bloom filter of changed keys. A false positive is safe: it only holds a write.
#[derive(Debug, Default)]
pub struct KeyFilter {
    keys: Option<BloomFilter>,
    has_all: bool,
}

impl KeyFilter {
    /// Adds all keys that a change may touch.
    pub fn insert(&mut self, change: &Change) {
        let keys = (self.keys)
            .get_or_insert_with(|| BloomFilter::with_num_bits(BITS).seed(&0).hashes(HASHES));
        self.has_all |= change.effect == Effect::Everything;
        keys.insert(&(Some(change.db), &change.key));
        if change.effect == Effect::Unknown {
            for word in &change.command {
                keys.insert(&(None::<u32>, word));
            }
        }
    }

    /// Whether a change's key may be in the set.
    #[must_use]
    pub fn contains(&self, change: &Change) -> bool {
        let has = |db: Option<u32>| {
            self.keys
                .as_ref()
                .is_some_and(|it| it.contains(&(db, &change.key)))
        };
        self.has_all || has(Some(change.db)) || has(None)
    }
}
