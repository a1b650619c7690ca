//! The record of who led what, when and why.

use quorate_record::{Hash, Subject};

use super::Freshness;

/// Asks for items of the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReadRecord {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// The number of the first item.
    pub from: u64,
    /// At most so many; fewer if they are large.
    pub items_max: u32,
    /// Only those that tell of this.
    pub about: Option<Subject>,
}

/// Some items of the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordPage {
    /// The encoded items with their numbers.
    pub items: Vec<(u64, Vec<u8>)>,
    /// Where to read on.
    pub next: u64,
    /// The server has all items from this number on.
    pub complete_from: u64,
    /// How many items the record has.
    pub size: u64,
    /// Whether changes are recorded.
    pub is_on: bool,
    /// The beginnings of keys whose changes are recorded, too.
    pub key_prefixes: Vec<String>,
    /// For how many milliseconds items are kept. `None`: for good.
    pub kept_ms: Option<u64>,
    /// The tree over all items, signed by the server. Empty if the items lack what the caller may
    /// not see.
    pub checkpoint: String,
}

/// Asks for a proof of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProveRecord {
    /// How fresh the answer must be.
    pub freshness: Freshness,
    /// What to prove.
    pub what: ProvenRecord,
}

/// What can be proven of the record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProvenRecord {
    /// That the item with this number is in it.
    Item(u64),
    /// That it begins with the record that had so many items.
    Continues(u64),
}

/// A proof of the record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordProof {
    /// The record that it is proven for, signed by the server.
    pub checkpoint: String,
    /// For [`quorate_record::has_item`] or [`quorate_record::continues`].
    pub hashes: Vec<Hash>,
}
