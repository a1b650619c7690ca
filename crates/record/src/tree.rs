//! The Merkle tree over the record's items, as in RFC 6962, section 2.1. Its root fixes every item:
//! whoever changes, drops or adds one gets another root.

use std::fmt;

use aws_lc_rs::digest::{Context, SHA256};
use serde::{Deserialize, Serialize};

/// A SHA-256 hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Hash(pub [u8; 32]);

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

fn hash(parts: &[&[u8]]) -> Hash {
    let mut context = Context::new(&SHA256);
    parts.iter().for_each(|part| context.update(part));
    let digest = context.finish();
    Hash(digest.as_ref().try_into().expect("a digest has 32 bytes"))
}

/// The hash of an item.
#[must_use]
pub fn hash_of(item: &[u8]) -> Hash {
    hash(&[&[0], item])
}

pub(crate) fn parent(left: Hash, right: Hash) -> Hash {
    hash(&[&[1], &left.0, &right.0])
}

/// The right edge of the tree: enough to add items, and to know the root.
///
/// # Invariants
/// - `peaks` holds one hash for each bit that is set in `size`, that of the largest subtree first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Frontier {
    size: u64,
    peaks: Vec<Hash>,
}

impl Frontier {
    /// The edge of a tree with so many items. `None` if that takes another number of hashes.
    #[must_use]
    pub fn new(size: u64, peaks: Vec<Hash>) -> Option<Self> {
        Some(Self { size, peaks }).filter(Self::is_consistent)
    }

    /// The roots of its complete subtrees, the largest first.
    #[must_use]
    pub fn peaks(&self) -> &[Hash] {
        &self.peaks
    }

    /// How many items the tree has.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Adds the hash of an item.
    pub fn add(&mut self, item: Hash) {
        let mut peak = item;
        for _ in 0..self.size.trailing_ones() {
            let left = self.peaks.pop().expect("a peak for each bit of the size");
            peak = parent(left, peak);
        }
        self.peaks.push(peak);
        self.size += 1;
    }

    /// The hash that fixes all items.
    #[must_use]
    pub fn root(&self) -> Hash {
        let mut peaks = self.peaks.iter().rev().copied();
        let last = peaks.next().unwrap_or_else(|| hash(&[]));
        peaks.fold(last, |right, left| parent(left, right))
    }

    /// Whether the hashes are as many as the size needs.
    #[must_use]
    pub fn is_consistent(&self) -> bool {
        self.peaks.len() == self.size.count_ones() as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The definition of RFC 6962, word by word.
    fn by_definition(items: &[Vec<u8>]) -> Hash {
        match items {
            [] => hash(&[]),
            [one] => hash_of(one),
            many => {
                let half = many.len().next_power_of_two() / 2;
                let (left, right) = many.split_at(half);
                parent(by_definition(left), by_definition(right))
            }
        }
    }

    #[test]
    fn the_root_is_that_of_the_standard_for_every_size() {
        let items: Vec<Vec<u8>> = (0..70_u8).map(|at| vec![at; usize::from(at)]).collect();
        let mut frontier = Frontier::default();
        for size in 0..items.len() {
            assert_eq!(frontier.root(), by_definition(&items[..size]), "{size}");
            assert!(frontier.is_consistent());
            frontier.add(hash_of(&items[size]));
        }
        let empty = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
        assert_eq!(format!("{:?}", Frontier::default().root()), empty);
    }
}
