//! All groups by number. A look-up follows a few pointers and compares nothing: when a node leaves,
//! one apply looks for groups a million times.

use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::groups::GroupId;
use crate::groups::group::Group;

/// How many bits of a group's number choose a slot at each level.
const BITS: u32 = 5;
const SLOTS: usize = 1 << BITS;

type Slots<T> = [Option<Arc<T>>; SLOTS];

#[derive(Clone, Debug)]
enum Node {
    Inner(Slots<Node>),
    Leaf(Slots<Group>),
}

/// A map from numbers to groups. Clones share structure.
///
/// # Invariants
/// - All leaves are `height` levels below the top, which is empty if and only if `len` is 0.
#[derive(Clone, Debug, Default)]
pub(crate) struct GroupMap {
    top: Option<Arc<Node>>,
    height: u32,
    len: usize,
}

impl Node {
    fn new(height: u32) -> Arc<Self> {
        Arc::new(if height == 0 {
            Self::Leaf(Slots::default())
        } else {
            Self::Inner(Slots::default())
        })
    }

    fn is_empty(&self) -> bool {
        match self {
            Self::Inner(slots) => slots.iter().all(Option::is_none),
            Self::Leaf(slots) => slots.iter().all(Option::is_none),
        }
    }

    fn remove(self: &mut Arc<Self>, id: GroupId, height: u32) -> Option<Arc<Group>> {
        match Arc::make_mut(self) {
            Self::Leaf(slots) => slots[slot(id, 0)].take(),
            Self::Inner(slots) => {
                let below = &mut slots[slot(id, height)];
                let removed = below.as_mut()?.remove(id, height - 1);
                if below.as_ref().is_some_and(|below| below.is_empty()) {
                    *below = None;
                }
                removed
            }
        }
    }
}

/// The slot of a group in a node so many levels above the leaves.
fn slot(id: GroupId, height: u32) -> usize {
    (id.0 >> (height * BITS)) as usize % SLOTS
}

impl GroupMap {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Whether the tree is high enough for this number.
    fn reaches(&self, id: GroupId) -> bool {
        let bits = (self.height + 1) * BITS;
        self.top.is_some() && id.0.checked_shr(bits).unwrap_or(0) == 0
    }

    pub(crate) fn get(&self, id: GroupId) -> Option<&Arc<Group>> {
        let mut node = self.top.as_ref().filter(|_| self.reaches(id))?;
        let mut height = self.height;
        loop {
            match &**node {
                Node::Leaf(slots) => return slots[slot(id, 0)].as_ref(),
                Node::Inner(slots) => node = slots[slot(id, height)].as_ref()?,
            }
            height -= 1;
        }
    }

    pub(crate) fn get_mut(&mut self, id: GroupId) -> Option<&mut Arc<Group>> {
        let is_there = self.reaches(id);
        let mut node = self.top.as_mut().filter(|_| is_there)?;
        let mut height = self.height;
        loop {
            match Arc::make_mut(node) {
                Node::Leaf(slots) => return slots[slot(id, 0)].as_mut(),
                Node::Inner(slots) => node = slots[slot(id, height)].as_mut()?,
            }
            height -= 1;
        }
    }

    /// Adds a group, or replaces it.
    pub(crate) fn insert(&mut self, id: GroupId, group: Arc<Group>) {
        while !self.reaches(id) {
            if let Some(top) = self.top.take() {
                let mut slots = Slots::default();
                slots[0] = Some(top);
                self.top = Some(Arc::new(Node::Inner(slots)));
                self.height += 1;
            } else {
                self.top = Some(Node::new(self.height));
            }
        }
        let mut node = self.top.as_mut().expect("the tree reaches the number");
        let mut height = self.height;
        let place = loop {
            match Arc::make_mut(node) {
                Node::Leaf(slots) => break &mut slots[slot(id, 0)],
                Node::Inner(slots) => {
                    let below = &mut slots[slot(id, height)];
                    node = below.get_or_insert_with(|| Node::new(height - 1));
                }
            }
            height -= 1;
        };
        self.len += usize::from(place.replace(group).is_none());
    }

    pub(crate) fn remove(&mut self, id: GroupId) -> Option<Arc<Group>> {
        self.get(id)?;
        let removed = self.top.as_mut()?.remove(id, self.height);
        self.len -= 1;
        if self.len == 0 {
            *self = Self::default();
        }
        removed
    }

    /// All groups, in order of creation.
    pub(crate) fn iter(&self) -> Iter<'_> {
        let above = self.top.iter().map(|top| (&**top, 0)).collect();
        Iter { above }
    }
}

/// The nodes on the way to the next group, each with its next slot.
pub(crate) struct Iter<'a> {
    above: Vec<(&'a Node, usize)>,
}

impl<'a> Iterator for Iter<'a> {
    type Item = &'a Arc<Group>;

    fn next(&mut self) -> Option<&'a Arc<Group>> {
        loop {
            let (node, next) = self.above.last_mut()?;
            let at = *next;
            *next += 1;
            if at == SLOTS {
                self.above.pop();
                continue;
            }
            match *node {
                Node::Leaf(slots) => {
                    if let Some(group) = &slots[at] {
                        return Some(group);
                    }
                }
                Node::Inner(slots) => self.above.extend(slots[at].iter().map(|node| (&**node, 0))),
            }
        }
    }
}

impl Serialize for GroupMap {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeMap as _;
        let mut map = to.serialize_map(Some(self.len))?;
        for group in self.iter() {
            map.serialize_entry(&group.id, group)?;
        }
        map.end()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quorate_types::{GroupKey, GroupName, Revision};

    use super::*;
    use crate::groups::group::GroupBody;

    fn group(id: GroupId, created: u64) -> Arc<Group> {
        let name = GroupName::new("a").unwrap();
        let created = Revision(created);
        let key = GroupKey { name, created };
        let body = Arc::new(GroupBody::new(Arc::default(), created));
        Arc::new(Group { id, key, body })
    }

    #[test]
    fn map_holds_what_was_added_and_not_removed_and_a_clone_stays_as_it_was() {
        let (mut map, mut twin) = (GroupMap::default(), BTreeMap::new());
        let mut random = 1_u64;
        for step in 0..20_000 {
            random = random
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            // Numbers of all sizes, so that the tree grows.
            let id = GroupId(((random >> 40) % 1_000) << ((random >> 20 & 3) * 18));
            let copy = (step % 1_000 == 0).then(|| (map.clone(), twin.clone()));
            if random >> 62 == 0 {
                let removed = map.remove(id);
                assert_eq!(removed, twin.remove(&id));
            } else if let Some(found) = map.get_mut(id).filter(|_| random >> 63 == 0) {
                *found = group(id, step);
                twin.insert(id, group(id, step));
            } else {
                map.insert(id, group(id, step));
                twin.insert(id, group(id, step));
            }
            assert_eq!((map.get(id), map.len()), (twin.get(&id), twin.len()));
            if let Some((map, twin)) = copy {
                assert!(map.iter().eq(twin.values()));
            }
        }
        for id in twin.keys() {
            assert!(map.remove(*id).is_some());
        }
        assert!(map.top.is_none(), "an empty map takes no memory");
    }

    #[test]
    fn numbers_up_to_the_largest_are_found() {
        let mut map = GroupMap::default();
        let ids = [0, 31, 32, 1 << 40, u64::MAX].map(GroupId);
        for id in ids {
            assert!(map.get(id).is_none());
            map.insert(id, group(id, 1));
        }
        assert!(map.iter().map(|group| group.id).eq(ids));
        assert!(ids.iter().all(|id| map.get(*id).is_some()));
    }
}
