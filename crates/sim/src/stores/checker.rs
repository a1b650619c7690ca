//! Guarantee 13, judged by the nodes' disks and by what they acknowledged. It never looks at a
//! replica set or a position.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{FencingToken, NodeName, Slots};

use super::log::Write;
use crate::checkers::{Verdict, Violation};

#[derive(Debug, Default)]
pub(super) struct Checker {
    /// Each acknowledged write that must not be lost, with its leader's token.
    acknowledged: BTreeMap<Write, FencingToken>,
    /// Writes of which a wiped disk had a copy, or whose last copy an operator gave up.
    damaged: BTreeSet<Write>,
    /// What steps have wiped from each node's disk. That excuses no loss.
    wiped_by_steps: BTreeMap<NodeName, BTreeSet<Write>>,
    /// The highest token under which each slot was written.
    tokens: BTreeMap<u32, FencingToken>,
}

fn lost(what: String) -> Verdict {
    Err(Violation {
        checker: "writes_are_kept",
        guarantee: "13: no election, move, split or merge loses an acknowledged write",
        what,
    })
}

pub(super) fn two_owners(what: String) -> Verdict {
    Err(Violation {
        checker: "slots_have_one_owner",
        guarantee: "13: each slot has one owner at a time, and its tokens rise",
        what,
    })
}

impl Checker {
    pub(super) fn on_accepted(&mut self, write: Write, token: FencingToken) -> Verdict {
        match self.tokens.insert(write.slot, token) {
            Some(last) if last > token => {
                two_owners(format!("{write:?} has token {token}, after {last}"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn on_acknowledged(&mut self, write: Write, token: FencingToken) {
        self.acknowledged.insert(write, token);
    }

    /// A leader serves a slot with these writes. Returns how many of earlier leaders it has.
    pub(super) fn on_serving(
        &self,
        who: impl Fn() -> String,
        slot: u32,
        token: FencingToken,
        writes: &BTreeSet<Write>,
    ) -> Result<u64, Violation> {
        let of_slot =
            (self.acknowledged).range(Write { slot, id: 0 }..=Write { slot, id: u32::MAX });
        let mut found = 0;
        for (write, under) in of_slot.filter(|(_, under)| **under <= token) {
            if !writes.contains(write) {
                lost(format!(
                    "{} serves under token {token} without {write:?} of token {under}",
                    who()
                ))?;
            }
            found += u64::from(*under < token);
        }
        Ok(found)
    }

    /// A copy, or its garbage, was deleted. `left` is all that remains on the disks.
    pub(super) fn on_deleted(&self, deleted: &BTreeSet<Write>, left: &BTreeSet<Write>) -> Verdict {
        let mut gone = deleted.difference(left);
        // The order may have been on its way while the other copies were wiped.
        match gone.find(|it| self.acknowledged.contains_key(it) && !self.damaged.contains(it)) {
            Some(write) => lost(format!("the last copy of {write:?} was deleted")),
            None => Ok(()),
        }
    }

    /// Slots went to another shard, of which a node has `writes`. It will delete their old copy.
    pub(super) fn on_slots_moved(
        &self,
        node: &NodeName,
        slots: Slots,
        writes: &BTreeSet<Write>,
    ) -> Verdict {
        let wiped = self.wiped_by_steps.get(node);
        let mut moved = (self.acknowledged.keys())
            .filter(|it| slots.contains(it.slot) && wiped.is_none_or(|all| !all.contains(it)));
        match moved.find(|it| !writes.contains(it) && !self.damaged.contains(it)) {
            Some(write) => lost(format!("{node} lacks {write:?} in its new shard")),
            None => Ok(()),
        }
    }

    pub(super) fn on_wiped(&mut self, writes: BTreeSet<Write>) {
        self.damaged.extend(writes);
    }

    /// A step wiped a node's disk. `left` is all that remains on the others.
    pub(super) fn on_wiped_by_step(
        &mut self,
        node: &NodeName,
        wiped: BTreeSet<Write>,
        left: &BTreeSet<Write>,
    ) -> Verdict {
        self.on_deleted(&wiped, left)?;
        let all = self.wiped_by_steps.entry(node.clone()).or_default();
        all.extend(wiped);
        Ok(())
    }

    /// An operator accepted a loss in these slots, and the new leader has `kept`. Unless a restore
    /// has mixed things up, only writes that a wiped disk had may be missing.
    pub(super) fn on_loss_accepted(
        &mut self,
        slots: Slots,
        kept: &BTreeSet<Write>,
        is_restored: bool,
    ) -> Verdict {
        if is_restored {
            // Keys that came by a merge after the snapshot are garbage from here on.
            (self.damaged).extend(kept.iter().filter(|it| !slots.contains(it.slot)));
        }
        let is_lost = |it: &Write, _: &mut _| slots.contains(it.slot) && !kept.contains(it);
        let gone: Vec<_> = self.acknowledged.extract_if(.., is_lost).collect();
        match gone
            .iter()
            .find(|(it, _)| !is_restored && !self.damaged.contains(it))
        {
            Some((write, _)) => lost(format!(
                "accepting a loss drops {write:?}, which no wiped disk had"
            )),
            None => Ok(()),
        }
    }

    /// Whether a copy has every acknowledged write of these slots.
    pub(super) fn is_complete(&self, slots: Slots, writes: &BTreeSet<Write>) -> bool {
        let mut needed = self
            .acknowledged
            .keys()
            .filter(|it| slots.contains(it.slot));
        needed.all(|it| writes.contains(it))
    }
}
