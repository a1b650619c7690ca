//! Lets groups with equal bodies share one.
//!
//! One apply may change a million groups, mostly in the same few ways. Sharing what is equal then
//! saves most of the memory. Each change is computed for its own group and only then compared, so
//! sharing cannot affect the state. A cache of transitions would be faster, but an input that its
//! key omits gives a group another group's result.

use std::sync::Arc;

use crate::groups::group::GroupBody;

/// The first changes of an apply skip the search for an equal body: most applies change one group.
const FEW: usize = 4;
/// The initial size of the cache of bodies. It grows when entries keep displacing each other.
const PLACES_MIN: usize = 64;
const PLACES_MAX: usize = 16_384;

/// What one apply has made of groups' bodies. It says nothing about the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Alike {
    changes: usize,
    /// Empty, or places by [`hash_of`].
    bodies: Vec<Option<Arc<GroupBody>>>,
    /// How often a body has lost its place to another one.
    displaced: usize,
}

/// A hash of what mostly differs between bodies that one apply makes: who leads and why, who stands,
/// and since when.
pub(crate) fn hash_of(body: &GroupBody) -> usize {
    let tenure = body.tenure.as_ref();
    let holder = tenure.and_then(|tenure| tenure.holder);
    let won_by = tenure.and_then(|tenure| tenure.won_by);
    let first = body.contenders.values().next();
    let standing = body.contenders.keys().map(|session| session.0);
    let others = [
        holder.map_or(0, |session| session.0),
        won_by.map_or(0, |criterion| criterion as u64),
        first.map_or(0, |contender| contender.since.0),
        body.token_last.0,
    ];
    standing.chain(others).fold(0, mix) as usize
}

fn mix(all: u64, one: u64) -> u64 {
    let all = (all ^ one).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    all ^ all >> 32
}

impl Alike {
    /// Returns a cached equal body, or else caches this one.
    pub(crate) fn share(&mut self, body: GroupBody) -> Arc<GroupBody> {
        self.changes += 1;
        if self.changes <= FEW {
            return Arc::new(body);
        }
        if self.displaced >= self.bodies.len() {
            let places = (4 * self.bodies.len()).clamp(PLACES_MIN, PLACES_MAX);
            self.bodies = vec![None; places];
            self.displaced = 0;
        }
        let place = hash_of(&body) % self.bodies.len();
        let place = &mut self.bodies[place];
        match place {
            Some(known) if **known == body => return Arc::clone(known),
            Some(_) => self.displaced += 1,
            None => {}
        }
        Arc::clone(place.insert(Arc::new(body)))
    }

    /// Forgets everything. The next apply changes groups at another time or revision, so nothing
    /// would be equal, and bodies that no group has any more should be freed.
    pub(crate) fn forget(&mut self) {
        if self.changes > 0 {
            *self = Self::default();
        }
    }
}
