//! A group's contribution to indexes and counters, and the one function that edits groups.
//!
//! All derived data are the sum of these footprints. An edit subtracts the old one and adds the new
//! one; a check adds all of them up again.

use std::collections::BTreeMap;
use std::ops::{AddAssign, SubAssign};
use std::sync::Arc;

use quorate_types::{ClusterTime, GroupKey, NodeName, Phase, Position, SessionId};

use crate::groups::group::{Group, GroupBody, PendingKind, Tenure};
use crate::groups::rare::RareMap;
use crate::groups::set::GroupSet;
use crate::groups::{Derived, GroupId, GroupReader, GroupStore, GroupWriter, Seat};
use crate::sessions::Node;

/// A group after a change, and its body before.
pub(crate) struct Changed {
    pub(crate) group: Arc<Group>,
    pub(crate) old: Arc<GroupBody>,
}

#[derive(PartialEq)]
struct Footprint<'a> {
    phase: Phase,
    held: Option<(SessionId, &'a NodeName)>,
    weight: u64,
    preparing: bool,
    draining: bool,
    spreading: bool,
    successor: Option<(SessionId, &'a NodeName)>,
    successor_prepares: bool,
    asked: Option<&'a RareMap<SessionId, Option<Position>>>,
    wanting: bool,
    timer: Option<ClusterTime>,
    preempting: bool,
}

impl<'a> Footprint<'a> {
    fn of(group: &'a GroupBody) -> Self {
        let tenure = group.tenure.as_ref();
        let timer = match group.phase {
            Phase::Vacant | Phase::Active => group.wake,
            Phase::Polling | Phase::Preparing | Phase::Draining => tenure.and_then(|t| t.deadline),
            Phase::Revoking => None,
        };
        let draining = group.phase == Phase::Draining;
        Self {
            phase: group.phase,
            held: tenure.and_then(|t| t.holder.zip(t.node.as_ref())),
            weight: u64::from(group.spec.weight),
            preparing: group.phase == Phase::Preparing,
            draining,
            spreading: draining && group.is_pending(PendingKind::Spread),
            successor: group.successor().map(|next| (next.session, &next.node)),
            successor_prepares: group.is_prepared_for(),
            asked: tenure.map(|t| &t.asked).filter(|asked| !asked.is_empty()),
            wanting: match group.phase {
                Phase::Vacant => !group.contenders.is_empty() && !group.unsettled,
                Phase::Active => group.pending.is_some() || group.is_outranked(),
                _ => false,
            },
            timer,
            preempting: group.preempting,
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Sign {
    Plus,
    Minus,
}

fn bump<T: Ord + AddAssign + SubAssign>(sign: Sign, counter: &mut T, by: T) {
    match sign {
        Sign::Plus => *counter += by,
        Sign::Minus => {
            assert!(*counter >= by, "a counter holds what was added to it");
            *counter -= by;
        }
    }
}

/// Whether the node can take one more tenure, and whether it can prepare one more. A group without
/// a precondition needs only the first.
fn room(node: &Node) -> (bool, bool) {
    (node.has_tenure_room(), node.has_preparing_room())
}

impl GroupStore {
    fn seat(&mut self, session: SessionId, change: impl FnOnce(&mut Seat)) {
        let seats = &mut self.derived.seats;
        let is_used = |seat: &Seat| {
            !(seat.held.is_empty() && seat.aside.is_empty() && seat.contending.is_empty())
        };
        if let Some(seat) = seats.get_mut(&session) {
            change(seat);
            if !is_used(seat) {
                seats.remove(&session);
            }
            return;
        }
        let mut seat = Seat::default();
        change(&mut seat);
        if is_used(&seat) {
            seats.insert(session, seat);
        }
    }

    /// Records that a session contends for a group, or no longer does.
    pub(super) fn note_contending(&mut self, session: SessionId, id: GroupId, stands: bool) {
        self.seat(session, |seat| seat.contending.set(id, stands));
    }
}

impl<'a> GroupReader<'a> {
    /// The holder's and the successor's node, if they are at a limit, with their [`room`].
    fn full_nodes<'f>(&self, of: &Footprint<'f>) -> [Option<(&'f NodeName, (bool, bool))>; 2] {
        [of.held, of.successor].map(|part| {
            let (_, name) = part?;
            let before = self.sessions.node(name).map(room)?;
            (before != (true, true)).then_some((name, before))
        })
    }
}

impl GroupWriter<'_> {
    /// Edits a group and updates indexes and counters.
    pub(super) fn edit<R>(&mut self, id: GroupId, change: impl FnOnce(&mut GroupBody) -> R) -> R {
        let mut result = None;
        self.change(id, |group| result = Some(change(group)));
        result.expect("the change was made")
    }

    /// Edits the tenure of a group that has one.
    pub(super) fn edit_tenure<R>(
        &mut self,
        id: GroupId,
        change: impl FnOnce(&mut Tenure) -> R,
    ) -> R {
        self.edit(id, |group| {
            change(group.tenure_mut().expect("the caller found a tenure"))
        })
    }

    /// Changes a group, and updates indexes and counters. No other code changes a stored group.
    /// Returns it, and what it was.
    pub(crate) fn change(&mut self, id: GroupId, change: impl FnOnce(&mut GroupBody)) -> Changed {
        let GroupStore { by_id, alike, .. } = &mut *self.groups;
        let group = by_id.get_mut(id).expect("an edited group exists");
        let mut body = GroupBody::clone(&group.body);
        change(&mut body);
        let old = std::mem::replace(&mut Arc::make_mut(group).body, alike.share(body));
        let group = Arc::clone(group);
        let (before, after) = (Footprint::of(&old), Footprint::of(&group));
        if before != after {
            let full = self.reader().full_nodes(&before);
            self.count(id, &before, Sign::Minus);
            self.count(id, &after, Sign::Plus);
            // A full node has room again: look again at the groups that wait for it.
            if full.into_iter().flatten().any(|(name, before)| {
                self.sessions.node(name).is_some_and(|node| {
                    let after = room(node);
                    after.0 && !before.0 || after.1 && !before.1
                })
            }) {
                self.groups.sweep.start();
            }
        }
        Changed { group, old }
    }

    pub(super) fn file_group(&mut self, id: GroupId, key: GroupKey, body: Arc<GroupBody>) {
        self.groups.derived.names.insert(key.name.clone(), id);
        self.count(id, &Footprint::of(&body), Sign::Plus);
        self.groups
            .by_id
            .insert(id, Arc::new(Group { id, key, body }));
    }

    pub(super) fn unfile_group(&mut self, id: GroupId) {
        let group = self.groups.by_id.remove(id);
        let group = group.expect("a removed group exists");
        assert!(
            group.contenders.is_empty(),
            "group {:?} is removed under its contenders",
            group.key
        );
        self.count(id, &Footprint::of(&group), Sign::Minus);
        self.groups.derived.names.remove(&group.key.name);
    }

    fn count(&mut self, id: GroupId, footprint: &Footprint<'_>, sign: Sign) {
        let plus = sign == Sign::Plus;
        if let Some((session, node)) = &footprint.held {
            self.sessions.edit_load(node, |load| {
                bump(sign, &mut load.tenures, 1);
                bump(sign, &mut load.weight, footprint.weight);
                if footprint.preparing {
                    bump(sign, &mut load.preparing, 1);
                }
                if footprint.draining {
                    bump(sign, &mut load.outgoing_weight, footprint.weight);
                }
            });
            self.groups.seat(*session, |seat| seat.held.set(id, plus));
        }
        if let Some((_, node)) = &footprint.successor {
            self.sessions.edit_load(node, |load| {
                bump(sign, &mut load.incoming, 1);
                bump(sign, &mut load.incoming_weight, footprint.weight);
                if footprint.successor_prepares {
                    bump(sign, &mut load.incoming_preparing, 1);
                }
            });
        }
        let successor = footprint.successor.iter().map(|(session, _)| session);
        for session in successor.chain(footprint.asked.into_iter().flat_map(|asked| asked.keys())) {
            self.groups.seat(*session, |seat| seat.aside.set(id, plus));
        }
        let derived = &mut self.groups.derived;
        bump(sign, &mut derived.phases[footprint.phase as usize], 1);
        if footprint.wanting {
            derived.wanting.set(id, plus);
        }
        if footprint.preempting {
            derived.preempting.set(id, plus);
        }
        if let Some(at) = footprint.timer {
            if plus {
                derived.timers.insert((at, id));
            } else {
                derived.timers.remove(&(at, id));
            }
        }
        if footprint.spreading {
            bump(sign, &mut derived.spreading, 1);
        }
    }

    /// Rebuilds all derived data from the groups, whose references must have been checked.
    pub(crate) fn rebuild(&mut self) {
        self.groups.derived = Derived::default();
        self.sessions.reset_derived();
        let mut contending: BTreeMap<SessionId, GroupSet> = BTreeMap::new();
        for group in self.groups.by_id.clone().iter() {
            let id = group.id;
            self.groups.derived.names.insert(group.key.name.clone(), id);
            for session in group.contenders.keys() {
                contending.entry(*session).or_default().insert(id);
            }
            self.count(id, &Footprint::of(group), Sign::Plus);
        }
        for (session, groups) in contending {
            self.groups.seat(session, |seat| seat.contending = groups);
        }
    }
}
