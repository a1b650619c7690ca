//! The record of who led what, when and why (docs/guides/audit.md): what an item holds, the tree
//! that seals them all, and the signed checkpoints of that tree.
//!
//! Deliberately absent: which changes are recorded (`coord`), and the files (`storage`).

mod checkpoint;
mod item;
mod key_history;
mod moves;
mod proof;
mod tree;

pub use checkpoint::{Checkpoint, CheckpointError, verifier};
pub use item::{Approvals, Change, Item, ItemError, Subject};
pub use key_history::{Endorsement, KeyHistory, TrustedKey};
pub use moves::{Move, Moved, Moves};
pub use proof::{
    Subtrees, continues, frontier_before, has_item, prove_continuation, prove_item, root_of,
};
pub use quorate_keys::PublicKey;
pub use tree::{Frontier, Hash, hash_of};
