//! Proofs that an item is in a tree, and that a tree continues an earlier one, as in RFC 6962,
//! sections 2.1.1 and 2.1.2.

use crate::Hash;
use crate::tree::parent;

/// The hashes of a tree's complete subtrees.
pub trait Subtrees {
    /// Why a hash cannot be read.
    type Error;

    /// The root over the 2^`level` items from number `at` * 2^`level` on.
    ///
    /// # Errors
    /// The implementation's.
    fn subtree(&self, level: u32, at: u64) -> Result<Hash, Self::Error>;
}

/// Where the right half of a tree over so many items begins: the largest power of two below.
fn half(items: u64) -> u64 {
    // A checkpoint may claim any size.
    items
        .checked_next_power_of_two()
        .map_or(1 << 63, |all| all / 2)
}

/// The root of the tree over the items `from..to`, of which there must be at least one.
fn root_between<T: Subtrees>(tree: &T, from: u64, to: u64) -> Result<Hash, T::Error> {
    let items = to - from;
    if items.is_power_of_two() {
        return tree.subtree(items.trailing_zeros(), from / items);
    }
    let middle = from + half(items);
    let left = root_between(tree, from, middle)?;
    Ok(parent(left, root_between(tree, middle, to)?))
}

/// The root over the first items.
///
/// # Errors
/// A hash cannot be read.
pub fn root_of<T: Subtrees>(tree: &T, size: u64) -> Result<Hash, T::Error> {
    match size {
        0 => Ok(crate::Frontier::default().root()),
        _ => root_between(tree, 0, size),
    }
}

/// Proves that an item is among the first `size`.
///
/// # Errors
/// A hash cannot be read.
///
/// # Panics
/// If the item is none of them: the caller's bug.
pub fn prove_item<T: Subtrees>(tree: &T, item: u64, size: u64) -> Result<Vec<Hash>, T::Error> {
    assert!(item < size, "item {item} is none of the first {size}");
    let (mut from, mut to) = (0, size);
    let mut proof = Vec::new();
    while to - from > 1 {
        let middle = from + half(to - from);
        if item < middle {
            proof.push(root_between(tree, middle, to)?);
            to = middle;
        } else {
            proof.push(root_between(tree, from, middle)?);
            from = middle;
        }
    }
    proof.reverse();
    Ok(proof)
}

/// Whether a proof shows that an item is in the tree with a root.
#[must_use]
pub fn has_item(proof: &[Hash], (item, hash): (u64, Hash), (size, root): (u64, Hash)) -> bool {
    item < size && root_with(proof, item, hash, 0, size) == Some(root)
}

/// The tree over the items before one, taken from that item's proof in a tree of `size` items. It
/// is not verified: add the remaining items, and compare the root.
#[must_use]
pub fn frontier_before(proof: &[Hash], item: u64, size: u64) -> Option<crate::Frontier> {
    let (mut from, mut to, mut peaks) = (0, size, Vec::new());
    for sibling in proof.iter().rev() {
        let middle = from + half(to - from);
        if item < middle {
            to = middle;
        } else {
            peaks.push(*sibling);
            from = middle;
        }
    }
    crate::Frontier::new(item, peaks)
}

/// The root over the items from one number to before another that a proof gives.
fn root_with(proof: &[Hash], item: u64, hash: Hash, from: u64, to: u64) -> Option<Hash> {
    if to - from == 1 {
        return proof.is_empty().then_some(hash);
    }
    let (other, rest) = proof.split_last()?;
    let middle = from + half(to - from);
    if item < middle {
        Some(parent(root_with(rest, item, hash, from, middle)?, *other))
    } else {
        Some(parent(*other, root_with(rest, item, hash, middle, to)?))
    }
}

/// Proves that the first `size` items begin with the first `before`.
///
/// # Errors
/// A hash cannot be read.
///
/// # Panics
/// If `before` is 0 or above `size`: the caller's bug.
pub fn prove_continuation<T: Subtrees>(
    tree: &T,
    before: u64,
    size: u64,
) -> Result<Vec<Hash>, T::Error> {
    assert!((1..=size).contains(&before), "{before} of {size} items");
    let (mut from, mut to) = (0, size);
    let mut proof = Vec::new();
    while before < to {
        let middle = from + half(to - from);
        if before <= middle {
            proof.push(root_between(tree, middle, to)?);
            to = middle;
        } else {
            proof.push(root_between(tree, from, middle)?);
            from = middle;
        }
    }
    if from > 0 {
        proof.push(root_between(tree, from, to)?);
    }
    proof.reverse();
    Ok(proof)
}

/// Whether a proof shows that the items of an earlier tree begin a later one.
#[must_use]
pub fn continues(
    proof: &[Hash],
    (before, earlier): (u64, Hash),
    (size, later): (u64, Hash),
) -> bool {
    (1..=size).contains(&before)
        && roots_with(proof, before, earlier, 0, size) == Some((earlier, later))
}

/// The roots over the items from one number to before `before`, and to before `to`.
fn roots_with(
    proof: &[Hash],
    before: u64,
    earlier: Hash,
    from: u64,
    to: u64,
) -> Option<(Hash, Hash)> {
    if before == to {
        return match proof {
            [] if from == 0 => Some((earlier, earlier)),
            [only] if from > 0 => Some((*only, *only)),
            _ => None,
        };
    }
    let (other, rest) = proof.split_last()?;
    let middle = from + half(to - from);
    if before <= middle {
        let (old, new) = roots_with(rest, before, earlier, from, middle)?;
        Some((old, parent(new, *other)))
    } else {
        let (old, new) = roots_with(rest, before, earlier, middle, to)?;
        Some((parent(*other, old), parent(*other, new)))
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::{Frontier, hash_of};

    /// The hashes of all items.
    struct Items(Vec<Hash>);

    impl Subtrees for Items {
        type Error = Infallible;

        fn subtree(&self, level: u32, at: u64) -> Result<Hash, Infallible> {
            let items = 1 << level;
            let from = usize::try_from(at).unwrap() * items;
            let mut frontier = Frontier::default();
            for hash in &self.0[from..from + items] {
                frontier.add(*hash);
            }
            Ok(frontier.root())
        }
    }

    const SIZE: u64 = 37;

    fn items() -> Items {
        Items((0..SIZE).map(|at| hash_of(&at.to_le_bytes())).collect())
    }

    fn root(size: u64) -> (u64, Hash) {
        let Ok(root) = root_of(&items(), size);
        (size, root)
    }

    #[test]
    fn a_proof_for_the_largest_size_is_checked_without_overflow() {
        let hash = hash_of(b"item");
        assert!(!has_item(&[hash], (0, hash), (u64::MAX, hash)));
        assert!(!continues(&[hash], (1, hash), (u64::MAX, hash)));
    }

    #[test]
    fn the_root_is_that_of_the_frontier() {
        let mut frontier = Frontier::default();
        for size in 0..=SIZE {
            assert_eq!(root(size), (size, frontier.root()));
            frontier.add(hash_of(&size.to_le_bytes()));
        }
    }

    #[test]
    fn every_item_of_every_tree_is_proven_and_no_other() {
        let tree = items();
        for size in 1..=SIZE {
            for item in 0..size {
                let Ok(proof) = prove_item(&tree, item, size);
                let place = |at: u64| usize::try_from(at).unwrap();
                let hash = tree.0[place(item)];
                assert!(has_item(&proof, (item, hash), root(size)), "{item} {size}");
                let other = tree.0[place((item + 1) % SIZE)];
                assert!(!has_item(&proof, (item, other), root(size)));
                assert!(size == 1 || !has_item(&proof, ((item + 1) % size, hash), root(size)));
                if let Some((_, shorter)) = proof.split_last() {
                    assert!(!has_item(shorter, (item, hash), root(size)));
                }
            }
        }
    }

    #[test]
    fn a_later_tree_is_told_from_a_forked_one() {
        let tree = items();
        let mut forked = items();
        forked.0[2] = hash_of(b"forked");
        for size in 1..=SIZE {
            for before in 1..=size {
                let Ok(proof) = prove_continuation(&tree, before, size);
                assert!(
                    continues(&proof, root(before), root(size)),
                    "{before} {size}"
                );
                if before > 2 {
                    let Ok(other) = root_of(&forked, before);
                    assert!(!continues(&proof, (before, other), root(size)));
                    let Ok(proof) = prove_continuation(&forked, before, size);
                    let Ok(later) = root_of(&forked, size);
                    assert!(!continues(&proof, root(before), (size, later)));
                }
            }
        }
    }
}
