//! The list of divergences, and operators' orders about them (docs/guides/divergence.md).
//!
//! Deliberately absent: the writes and the rules. Both stay on the node.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_record::Subject;
use quorate_text::{Message, Quantity};
use quorate_types::{
    Action, Divergence, DivergenceOrder, FeatureLevel, GroupName, Revision, TAIL_TEXT_BYTES_MAX,
    TailReport, TailState, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::access::Roles;
use crate::access::owners::Name;
use crate::command::permissions::Needs;
use crate::command::{Envelope, Subcommand, validate};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, done};

/// So many fit into one answer. The oldest closed one makes room for a new one.
const DIVERGENCES_MAX: usize = 2_000;

/// The open divergences, and the latest closed ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DivergenceStore {
    by_id: BTreeMap<u64, Arc<Divergence>>,
}

impl DivergenceStore {
    /// For a restore. Nodes report their open tails again, and old orders must not be repeated.
    /// Closed divergences stay, so that a late copy is not merged without its ledger.
    pub(crate) fn forget_open(&mut self) {
        self.by_id
            .retain(|_, divergence| !divergence.tail.state.is_open());
    }

    fn report(&mut self, tail: &TailReport, at: WallTime) -> Result<(), Rejection> {
        for text in tail.problem.iter().chain([&tail.path]) {
            validate::at_most(Quantity::TailTextSize, text.len(), TAIL_TEXT_BYTES_MAX)?;
        }
        let mut all = self.by_id.values_mut();
        if let Some(known) = all.find(|known| known.tail.is_same_tail(tail)) {
            let known = Arc::make_mut(known);
            // A node that has not heard of `Abandon` does not open it again.
            if known.tail.state.is_open() || !tail.state.is_open() {
                known
                    .order
                    .take_if(|order| order.1 == tail.answered || !tail.state.is_open());
                known.tail = tail.clone();
            } else {
                // A merge may have started just before `Abandon`, so keep its ledger id.
                known.tail.ledger_id = tail.ledger_id.or(known.tail.ledger_id);
            }
            return Ok(());
        }
        let last = self.by_id.keys().next_back();
        let id = last.map_or(1, |last| last.saturating_add(1));
        if self.by_id.len() >= DIVERGENCES_MAX {
            let (mut all, count) = (self.by_id.iter(), self.by_id.len() + 1);
            match all.find(|(_, divergence)| !divergence.tail.state.is_open()) {
                Some((&closed, _)) => drop(self.by_id.remove(&closed)),
                None => validate::at_most(Quantity::OpenDivergences, count, DIVERGENCES_MAX)?,
            }
        }
        self.by_id
            .insert(id, Arc::new(Divergence::new(id, at, tail.clone())));
        Ok(())
    }

    fn steer(
        &mut self,
        id: u64,
        shard: &GroupName,
        order: DivergenceOrder,
        revision: Revision,
    ) -> Result<(), Message> {
        let found = self.by_id.get_mut(&id);
        let found = found.filter(|divergence| divergence.tail.shard.name == *shard);
        let found = Arc::make_mut(found.ok_or(Message::NoSuchDivergence)?);
        let state = found.tail.state;
        let needs_writes = matches!(order, DivergenceOrder::DryRun | DivergenceOrder::Merge);
        if !state.is_open() || needs_writes && state != TailState::Saved {
            return Err(Message::DivergenceIs { state });
        }
        match (order, found.order) {
            (DivergenceOrder::Abandon, _) => {
                (found.tail.state, found.order) = (TailState::Dropped, None);
            }
            (DivergenceOrder::DryRun, Some((pending, _))) if pending != order => {
                return Err(Message::DivergenceIsBusy);
            }
            _ => found.order = Some((order, revision)),
        }
        Ok(())
    }
}

/// A command about divergences. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DivergenceCommand {
    /// Records a tail, or what has become of it.
    Report(Box<TailReport>),
    /// Gives the tail's node an order, in place of an unfinished one.
    Steer {
        /// The divergence.
        id: u64,
        /// Its shard, by which the caller's rights are checked.
        shard: GroupName,
        /// The order.
        order: DivergenceOrder,
    },
}

impl Subcommand for DivergenceCommand {
    fn feature_level(&self) -> FeatureLevel {
        Rule::Divergences.level()
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            Self::Report(tail) => Needs::Right(Action::Contend, tail.shard.name.as_str()),
            Self::Steer {
                shard,
                order: DivergenceOrder::DryRun | DivergenceOrder::Merge,
                ..
            } => Needs::Right(Action::Transfer, shard.as_str()),
            // It gives up writes, as accepting a loss does.
            Self::Steer { shard, .. } => Needs::Right(Action::ForcedTransfer, shard.as_str()),
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        Some(match self.clone() {
            Self::Report(tail) => {
                let (shard, node) = (tail.shard.name, tail.node);
                let subjects = vec![Subject::Group(shard.clone()), Subject::Node(node.clone())];
                let what = Message::ReportTail {
                    shard,
                    node,
                    range: Box::new(tail.range),
                    state: tail.state,
                    counts: Box::new(tail.counts),
                };
                (what, subjects)
            }
            Self::Steer { id, shard, order } => {
                let subjects = vec![Subject::Group(shard.clone())];
                (Message::SteerDivergence { id, shard, order }, subjects)
            }
        })
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Report(tail) => {
                let names = tail.shard.name.as_str().len() + tail.node.as_str().len();
                let problem = tail.problem.as_ref().map_or(0, String::len);
                size_of::<TailReport>() + names + tail.path.len() + problem
            }
            Self::Steer { shard, .. } => 16 + shard.as_str().len(),
        }
    }
}

impl DivergenceCommand {
    pub(crate) fn apply(
        &self,
        store: &mut Arc<DivergenceStore>,
        roles: Roles<'_>,
        cx: &mut Context<'_>,
        envelope: &Envelope,
    ) -> Outcome {
        match self {
            Self::Report(tail) => {
                roles.check_owner(&Name::Node(tail.node.clone()), &envelope.principal)?;
                Arc::make_mut(store).report(tail, envelope.wall)?;
            }
            Self::Steer { id, shard, order } => {
                let revision = roles.now.revision_next();
                let steered = Arc::make_mut(store).steer(*id, shard, *order, revision);
                steered.map_err(|why| Rejection::CannotSteerDivergence {
                    id: *id,
                    why: roles.now.text(why),
                })?;
            }
        }
        cx.changed = true;
        done()
    }
}

impl DivergenceStore {
    /// The open divergences and the latest closed ones, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Divergence> {
        self.by_id.values().map(Arc::as_ref)
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{NodeName, ShardId, ShardKey, TailRange};

    use super::*;

    fn tail(end: usize) -> TailReport {
        let shard = ShardKey {
            name: GroupName::new("db/0000").unwrap(),
            id: ShardId(1),
        };
        let mut tail = TailReport::new(shard, NodeName::new("n1").unwrap(), TailRange::default());
        (tail.range.end.offset, tail.state) = (end as u64, TailState::Saved);
        tail
    }

    #[test]
    fn order_lasts_until_its_own_answer_and_an_abandoned_tail_stays_closed() {
        let (mut store, mut tail) = (DivergenceStore::default(), tail(1));
        let shard = tail.shard.name.clone();
        store.report(&tail, WallTime(0)).unwrap();
        store
            .steer(1, &shard, DivergenceOrder::Merge, Revision(7))
            .unwrap();
        assert_eq!(
            store.steer(1, &shard, DivergenceOrder::DryRun, Revision(8)),
            Err(Message::DivergenceIsBusy)
        );
        let other = GroupName::new("other").unwrap();
        assert_eq!(
            store.steer(1, &other, DivergenceOrder::Abandon, Revision(8)),
            Err(Message::NoSuchDivergence)
        );
        for (answered, is_pending) in [(6, true), (7, false)] {
            tail.answered = Revision(answered);
            store.report(&tail, WallTime(0)).unwrap();
            assert_eq!(store.by_id[&1].order.is_some(), is_pending);
        }
        store
            .steer(1, &shard, DivergenceOrder::Abandon, Revision(9))
            .unwrap();
        tail.ledger_id = Some(4);
        store.report(&tail, WallTime(0)).unwrap();
        store.report(&self::tail(2), WallTime(0)).unwrap();
        store.forget_open();
        let closed = &store.by_id[&1].tail;
        assert_eq!(
            (store.by_id.len(), closed.state, closed.ledger_id),
            (1, TailState::Dropped, Some(4))
        );
    }

    #[test]
    fn only_closed_divergences_make_room() {
        let mut store = DivergenceStore::default();
        for end in 1..=DIVERGENCES_MAX {
            store.report(&tail(end), WallTime(0)).unwrap();
        }
        assert!(store.report(&tail(0), WallTime(0)).is_err());
        store
            .steer(
                5,
                &tail(0).shard.name,
                DivergenceOrder::Abandon,
                Revision(1),
            )
            .unwrap();
        store.report(&tail(0), WallTime(0)).unwrap();
        assert_eq!(
            (store.by_id.len(), store.by_id.get(&5)),
            (DIVERGENCES_MAX, None)
        );
    }
}
