//! Lets groups with equal bodies share one.
//!
//! One apply may change a million groups, mostly in the same few ways. Sharing what is equal then
//! saves most of the memory, and most of the time, half of which went to fresh memory.

use std::sync::Arc;

use quorate_types::{Cause, SessionId};

use crate::footprint::count_alike;
use crate::group::{Criterion, GroupBody};

/// So many changes of an apply are made without looking for equal ones. Most applies change one
/// group.
const FEW: usize = 4;
/// How many bodies are remembered at first. Where more than that take turns, it becomes more.
const PLACES_MIN: usize = 64;
const PLACES_MAX: usize = 16_384;
/// How many changes are remembered.
const CHANGES: usize = 128;

/// How a group changes. Within one apply, the same manner turns equal bodies into equal ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Manner {
    /// In a way of its own.
    Own,
    /// The session stands, with the spec at this position of its command.
    Stood(SessionId, u32),
    /// The session stops standing, because it ended.
    Left(SessionId),
    /// The session ended, and with it the tenure that it held.
    HolderLeft(SessionId, Cause),
    /// The session wins an election.
    Won(SessionId, Criterion),
}

#[derive(Clone, Debug)]
struct Made {
    before: Arc<GroupBody>,
    manner: Manner,
    after: After,
}

/// A body after a change.
#[derive(Clone, Debug)]
pub(crate) struct After {
    pub(crate) body: Arc<GroupBody>,
    /// Whether indexes and counters must follow.
    pub(crate) needs_recount: bool,
}

impl After {
    fn new(before: &GroupBody, body: Arc<GroupBody>) -> Self {
        Self {
            needs_recount: !count_alike(before, &body),
            body,
        }
    }
}

/// What one apply has made of groups' bodies. It says nothing about the state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Alike {
    changes: usize,
    /// Empty, or places by [`hash_of`].
    bodies: Vec<Option<Arc<GroupBody>>>,
    /// How often a body has lost its place to another one.
    displaced: usize,
    /// Empty, or places by a hash of the body before and the manner.
    made: Vec<Option<Made>>,
}

/// A hash of what mostly differs between bodies that one apply makes: who leads and why, who stands,
/// and since when.
fn hash_of(body: &GroupBody) -> usize {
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
    /// What a change makes of a body.
    pub(crate) fn change(
        &mut self,
        before: &Arc<GroupBody>,
        manner: Manner,
        change: impl FnOnce(&mut GroupBody),
    ) -> After {
        let make = || {
            let mut body = GroupBody::clone(before);
            change(&mut body);
            body
        };
        if manner == Manner::Own || self.changes < FEW {
            return After::new(before, self.share(make()));
        }
        if self.made.is_empty() {
            self.made.resize(CHANGES, None);
        }
        let how = match manner {
            Manner::Own | Manner::Stood(..) | Manner::Left(_) | Manner::HolderLeft(..) => 0,
            Manner::Won(session, criterion) => mix(mix(0, session.0), criterion as u64),
        };
        let place = mix(mix(0, Arc::as_ptr(before).addr() as u64), how) as usize % CHANGES;
        if let Some(made) = &self.made[place]
            && made.manner == manner
            && Arc::ptr_eq(&made.before, before)
        {
            debug_assert_eq!(*made.after.body, make(), "{manner:?} depends on the group");
            return made.after.clone();
        }
        let after = After::new(before, self.share(make()));
        self.made[place] = Some(Made {
            before: Arc::clone(before),
            manner,
            after: after.clone(),
        });
        after
    }

    /// An equal body of before, or this one, which is then remembered.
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
