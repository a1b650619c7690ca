//! A holder's work: it begins and settles pieces at its group's resource, under its token.
//!
//! A holder releases a tenure only when nothing is in flight. If its predecessor did not release,
//! it first looks for work left open. Services must do the same, or a handover may lose work
//! (docs/reference/guarantees.md). The checker `drained_work_is_settled` verifies that the state
//! machine reports predecessors correctly.

use std::collections::BTreeSet;

use quorate_wire::api::{Cause, Predecessor};

use super::*;
use crate::resource::{Action, Effect, PieceId};

/// The work of a tenure, as its holder knows it.
///
/// # Invariants
/// - A piece is in `beginning` until the resource answers, then in `open`, and in `settling` once
///   the holder tries to settle it.
#[derive(Debug, Default)]
pub(super) struct Work {
    beginning: BTreeSet<PieceId>,
    open: BTreeSet<PieceId>,
    settling: BTreeSet<PieceId>,
    /// Whether no earlier holder's work is open: it released, or its pieces were found and settled.
    inherited_settled: bool,
    /// When it last looked for inherited work.
    looked_at: Option<Time>,
    /// It hands over, so it begins nothing new.
    draining: bool,
}

/// How long to wait before looking for inherited work again.
const LOOK_AGAIN: Duration = Duration::from_millis(700);

impl World {
    /// A tenure begins. Its holder must look for inherited work unless the predecessor released.
    pub(super) fn work_begins(
        &mut self,
        node: usize,
        tenure: &TenureId,
        predecessor: Option<Predecessor>,
    ) {
        let settled = predecessor.is_none_or(|before| before.outcome == Cause::Released);
        let work = self.nodes[node].work.entry(tenure.clone()).or_default();
        work.inherited_settled |= settled;
    }

    /// Stops or resumes beginning new work.
    pub(super) fn work_drains(&mut self, node: usize, tenure: &TenureId, draining: bool) {
        if let Some(work) = self.nodes[node].work.get_mut(tenure) {
            work.draining = draining;
        }
    }

    /// Does one step of work. The caller has just made the check.
    pub(super) fn work(&mut self, node: usize, tenure: &TenureId, reading: Time) {
        let Some(work) = self.nodes[node].work.get_mut(tenure) else {
            return;
        };
        if !work.inherited_settled {
            self.look_for_inherited(node, tenure, reading);
            return;
        }
        let settles = work.draining || work.open.len() >= 3 || self.random.u8(..3) == 0;
        if settles && let Some(piece) = work.open.pop_first() {
            work.settling.insert(piece);
            self.write_to_resource(node, tenure, Action::Settle(piece));
        } else if !work.draining {
            self.piece_next += 1;
            let piece = PieceId(self.piece_next);
            work.beginning.insert(piece);
            self.write_to_resource(node, tenure, Action::Begin(piece));
        }
    }

    fn look_for_inherited(&mut self, node: usize, tenure: &TenureId, reading: Time) {
        let work = self.nodes[node].work.entry(tenure.clone()).or_default();
        if work
            .looked_at
            .is_none_or(|at| reading.since(at) > LOOK_AGAIN)
        {
            work.looked_at = Some(reading);
            self.write_to_resource(node, tenure, Action::SettleInherited);
        }
    }

    /// Whether a tenure has nothing in flight and can be released. Otherwise settles what is open.
    pub(super) fn work_is_settled(&mut self, node: usize, tenure: &TenureId) -> bool {
        if self.plant == Some(Plant::ReleaseWithOpenWork) {
            return true;
        }
        let reading = self.nodes[node].clock.reading(self.now);
        let work = self.nodes[node].work.entry(tenure.clone()).or_default();
        work.draining = true;
        if !work.inherited_settled {
            // A release would claim that nothing is in flight, which it does not know yet.
            self.look_for_inherited(node, tenure, reading);
            return false;
        }
        let settled = work.beginning.is_empty() && work.open.is_empty() && work.settling.is_empty();
        for piece in std::mem::take(&mut work.open) {
            let work = self.nodes[node].work.entry(tenure.clone()).or_default();
            work.settling.insert(piece);
            self.write_to_resource(node, tenure, Action::Settle(piece));
        }
        settled
    }

    /// Writes to the resource. The caller has just made the check, but some writes arrive long
    /// after it, as when a process pauses in between.
    fn write_to_resource(&mut self, node: usize, tenure: &TenureId, action: Action) {
        let this = &self.nodes[node];
        let Some(token) = this.lease.token(tenure) else {
            return;
        };
        let process = this.process();
        let late = match self.random.u8(..) {
            0..4 => self.random.u64(0..6_000),
            4..12 => self.random.u64(0..600),
            _ => 0,
        };
        let at = self.now + self.network.delay() + Duration::from_millis(late);
        let group = self.group_index[&tenure.group];
        let write = ResourceWrite {
            tenure: tenure.clone(),
            token,
            process,
            action,
        };
        self.at(at, Event::Write { group, write });
    }

    /// The resource accepted or refused a write.
    pub(crate) fn on_written(&mut self, write: &ResourceWrite, effect: Effect) {
        let this = &mut self.nodes[write.process.node];
        if !this.up || this.life != write.process.life {
            return;
        }
        let Some(work) = this.work.get_mut(&write.tenure) else {
            return;
        };
        match write.action {
            Action::Begin(piece) => {
                if work.beginning.remove(&piece) && effect == Effect::Taken {
                    work.open.insert(piece);
                }
            }
            // If this was refused, a newer holder has found the piece.
            Action::Settle(piece) => {
                work.settling.remove(&piece);
            }
            Action::SettleInherited => work.inherited_settled |= effect == Effect::Taken,
        }
    }
}
