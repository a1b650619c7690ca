//! A set of groups, stored as bits, because one session may stand in a million groups.

use std::fmt;

use imbl::OrdMap;

use crate::groups::GroupId;

/// Groups whose numbers agree but for this many low bits share an entry.
const BITS: u32 = u64::BITS.trailing_zeros();

/// A set of groups. Clones share structure.
///
/// # Invariants
/// - No entry of `closed` is 0, and none has the number of `open`.
/// - `len` is the number of bits set.
#[derive(Clone, Default)]
pub(crate) struct GroupSet {
    closed: OrdMap<u64, u64>,
    /// The entry that changed last. Large applies go through groups in their order, so most changes
    /// need no search of the map.
    open: Entry,
    len: usize,
}

#[derive(Clone, Copy, Default, PartialEq)]
struct Entry {
    number: u64,
    bits: u64,
}

/// The entry of a group, and its bit there.
fn place(id: GroupId) -> (u64, u64) {
    (id.0 >> BITS, 1 << (id.0 % u64::from(u64::BITS)))
}

/// The groups whose bits are set in an entry, in order.
fn groups(Entry { number, mut bits }: Entry) -> impl Iterator<Item = GroupId> {
    std::iter::from_fn(move || {
        let lowest = (bits != 0).then(|| u64::from(bits.trailing_zeros()))?;
        bits &= bits - 1;
        Some(GroupId(number << BITS | lowest))
    })
}

impl GroupSet {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn contains(&self, id: GroupId) -> bool {
        let (number, bit) = place(id);
        if number == self.open.number {
            return self.open.bits & bit != 0;
        }
        self.closed.get(&number).is_some_and(|bits| bits & bit != 0)
    }

    /// Makes an entry the open one, and returns its bits.
    fn open(&mut self, number: u64) -> &mut u64 {
        if number != self.open.number {
            if self.open.bits != 0 {
                self.closed.insert(self.open.number, self.open.bits);
            }
            let bits = self.closed.remove(&number).unwrap_or(0);
            self.open = Entry { number, bits };
        }
        &mut self.open.bits
    }

    /// Adds a group, if it is not there.
    pub(crate) fn insert(&mut self, id: GroupId) {
        if !self.contains(id) {
            let (number, bit) = place(id);
            *self.open(number) |= bit;
            self.len += 1;
        }
    }

    /// Removes a group, if it is there.
    pub(crate) fn remove(&mut self, id: GroupId) {
        if self.contains(id) {
            let (number, bit) = place(id);
            *self.open(number) &= !bit;
            self.len -= 1;
        }
    }

    /// Adds a group, or removes it.
    pub(crate) fn set(&mut self, id: GroupId, is_in: bool) {
        if is_in {
            self.insert(id);
        } else {
            self.remove(id);
        }
    }

    /// Removes and returns the oldest group.
    pub(crate) fn pop_first(&mut self) -> Option<GroupId> {
        if let Some(&(number, _)) = self.closed.get_min()
            && (number < self.open.number || self.open.bits == 0)
        {
            self.open(number);
        }
        let first = groups(self.open).next()?;
        self.remove(first);
        Some(first)
    }

    /// The entries with groups, from this number on.
    fn entries(&self, from: u64) -> impl Iterator<Item = Entry> {
        let mut open = Some(self.open).filter(|open| open.bits != 0 && open.number >= from);
        let mut closed = self.closed.range(from..).peekable();
        std::iter::from_fn(move || {
            let next = closed.next_if(|(number, _)| open.is_none_or(|open| **number < open.number));
            next.map(|(&number, &bits)| Entry { number, bits })
                .or_else(|| open.take())
        })
    }

    /// All groups, in order of creation.
    pub(crate) fn iter(&self) -> impl Iterator<Item = GroupId> {
        self.entries(0).flat_map(groups)
    }

    /// The groups that were created after this one.
    pub(crate) fn after(&self, id: GroupId) -> impl Iterator<Item = GroupId> {
        let from = self.entries(place(id).0).flat_map(groups);
        from.skip_while(move |found| *found <= id)
    }
}

impl Extend<GroupId> for GroupSet {
    fn extend<I: IntoIterator<Item = GroupId>>(&mut self, ids: I) {
        ids.into_iter().for_each(|id| self.insert(id));
    }
}

impl PartialEq for GroupSet {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.entries(0).eq(other.entries(0))
    }
}

impl Eq for GroupSet {}

impl fmt::Debug for GroupSet {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.debug_set().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    impl FromIterator<GroupId> for GroupSet {
        fn from_iter<I: IntoIterator<Item = GroupId>>(ids: I) -> Self {
            let mut set = Self::default();
            set.extend(ids);
            set
        }
    }

    #[test]
    fn set_holds_what_was_added_and_not_removed() {
        let (mut set, mut twin) = (GroupSet::default(), BTreeSet::new());
        let mut random = 1_u64;
        for step in 0..20_000 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            let id = GroupId((random >> 33) % 700 + 60);
            if random >> 63 == 0 {
                set.insert(id);
                twin.insert(id);
            } else if step % 7 == 0 {
                assert_eq!(set.pop_first(), twin.pop_first());
            } else {
                set.remove(id);
                twin.remove(&id);
            }
            assert_eq!((set.len(), set.is_empty()), (twin.len(), twin.is_empty()));
            assert_eq!(set.contains(id), twin.contains(&id));
            if step % 100 == 0 {
                assert!(set.iter().eq(twin.iter().copied()));
                assert!(set.after(id).eq(twin.range(GroupId(id.0 + 1)..).copied()));
                assert_eq!(set, twin.iter().copied().collect());
            }
        }
        assert!(std::iter::from_fn(|| set.pop_first()).eq(twin));
        assert_eq!(set, GroupSet::default());
    }
}
