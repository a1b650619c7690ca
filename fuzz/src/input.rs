//! Reads an input as a sequence of small choices. An exhausted input yields zeros, so every prefix
//! of an input is valid too.

use quorate_consensus::LogPosition;
use quorate_types::{LogIndex, Term};

/// A cursor over an input.
pub struct Input<'a> {
    rest: &'a [u8],
}

impl<'a> Input<'a> {
    /// Starts at the first byte.
    pub fn new(rest: &'a [u8]) -> Self {
        Self { rest }
    }

    /// Whether nothing is left.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    /// The next byte.
    pub fn u8(&mut self) -> u8 {
        let Some((first, rest)) = self.rest.split_first() else {
            return 0;
        };
        self.rest = rest;
        *first
    }

    /// A choice below `bound`, which is at most 256.
    pub fn below(&mut self, bound: u64) -> u64 {
        u64::from(self.u8()) % bound
    }

    /// One of 1 to 256 options.
    pub fn pick<T>(&mut self, options: impl IntoIterator<Item = T>) -> T {
        let mut options: Vec<T> = options.into_iter().collect();
        options.swap_remove(usize::from(self.u8()) % options.len())
    }

    /// Up to three values.
    pub fn several<T>(&mut self, mut make: impl FnMut(&mut Self) -> T) -> Vec<T> {
        (0..self.below(4)).map(|_| make(self)).collect()
    }

    /// Usually 1 to 3, sometimes an extreme.
    pub fn count(&mut self) -> u32 {
        match self.u8() {
            248..=251 => 0,
            252.. => u32::MAX,
            byte => 1 + u32::from(byte % 3),
        }
    }

    /// A short text, which may be empty or need escaping.
    pub fn text(&mut self) -> String {
        self.pick(["a", "größe", "", "{\n"]).to_owned()
    }

    /// A boolean.
    pub fn flag(&mut self) -> bool {
        self.u8() & 1 == 1
    }

    /// The next two bytes.
    pub fn u16(&mut self) -> u16 {
        u16::from_le_bytes([self.u8(), self.u8()])
    }

    /// The next eight bytes.
    pub fn u64(&mut self) -> u64 {
        u64::from_le_bytes(std::array::from_fn(|_| self.u8()))
    }

    /// Up to `count` bytes.
    pub fn take(&mut self, count: usize) -> &'a [u8] {
        let (head, rest) = self.rest.split_at(count.min(self.rest.len()));
        self.rest = rest;
        head
    }

    /// All that is left.
    pub fn rest(&mut self) -> &'a [u8] {
        std::mem::take(&mut self.rest)
    }

    /// Decodes a value and moves past it.
    pub fn decode<T: serde::de::DeserializeOwned>(&mut self) -> Option<T> {
        let (value, rest) = postcard::take_from_bytes(self.rest).ok()?;
        self.rest = rest;
        Some(value)
    }

    /// A number: usually `near` or close to it, sometimes an extreme.
    pub fn number(&mut self, near: u64) -> u64 {
        match self.u8() {
            at @ 0..=11 => near.wrapping_add(u64::from(at)).wrapping_sub(4),
            12 => 0,
            13 => u64::MAX,
            14 => u64::MAX / 2,
            15 => self.u64(),
            _ => near,
        }
    }

    /// A position, usually `near` or close to it.
    pub fn position(&mut self, near: LogPosition) -> LogPosition {
        LogPosition {
            term: Term(self.number(near.term.0)),
            index: LogIndex(self.number(near.index.0)),
        }
    }
}
