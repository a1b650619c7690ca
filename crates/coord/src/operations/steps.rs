//! The steps of an operation, indexed so that changing one does not visit the other 10,000.

use std::ops::{Deref, DerefMut};

use imbl::{OrdSet, Vector};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Step, StepPhase};

/// Steps in the order of their plan. Stored as a plain list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Steps {
    list: Vector<Step>,
    /// Positions of the steps that are not over.
    open: OrdSet<usize>,
    under_way: OrdSet<usize>,
    failed: OrdSet<usize>,
    /// Positions of the steps that drained their node, and are to open it again.
    drained: OrdSet<usize>,
    unsettled: OrdSet<usize>,
}

impl Steps {
    pub(super) fn open(&self) -> &OrdSet<usize> {
        &self.open
    }

    pub(super) fn failed(&self) -> &OrdSet<usize> {
        &self.failed
    }

    pub(super) fn under_way(&self) -> impl Iterator<Item = (usize, &Step)> {
        self.under_way.iter().map(|at| (*at, &self.list[*at]))
    }

    pub(super) fn drained(&self) -> impl Iterator<Item = (usize, &Step)> {
        self.drained.iter().map(|at| (*at, &self.list[*at]))
    }

    pub(super) fn unsettled(&self) -> impl Iterator<Item = (usize, &Step)> {
        self.unsettled.iter().map(|at| (*at, &self.list[*at]))
    }

    pub(super) fn edit(&mut self, at: usize) -> StepMut<'_> {
        StepMut { steps: self, at }
    }

    pub(super) fn edit_all(&mut self, mut change: impl FnMut(&mut Step)) {
        for at in 0..self.list.len() {
            change(&mut self.edit(at));
        }
    }

    fn reindex(&mut self, at: usize) {
        let step = &self.list[at];
        for (set, belongs) in [
            (&mut self.open, !step.is_over()),
            (&mut self.under_way, step.is_under_way()),
            (&mut self.failed, step.phase == StepPhase::Failed),
            (&mut self.drained, step.drained),
            (&mut self.unsettled, step.record.is_unsettled),
        ] {
            if belongs {
                set.insert(at);
            } else {
                set.remove(&at);
            }
        }
    }
}

/// A step being changed. The indexes follow when this is dropped.
pub(super) struct StepMut<'a> {
    steps: &'a mut Steps,
    at: usize,
}

impl Deref for StepMut<'_> {
    type Target = Step;

    fn deref(&self) -> &Step {
        &self.steps.list[self.at]
    }
}

impl DerefMut for StepMut<'_> {
    fn deref_mut(&mut self) -> &mut Step {
        &mut self.steps.list[self.at]
    }
}

impl Drop for StepMut<'_> {
    fn drop(&mut self) {
        if self.phase != StepPhase::Clearing {
            self.roll_call = None;
        }
        self.steps.reindex(self.at);
    }
}

impl Deref for Steps {
    type Target = Vector<Step>;

    fn deref(&self) -> &Vector<Step> {
        &self.list
    }
}

impl<'a> IntoIterator for &'a Steps {
    type Item = &'a Step;
    type IntoIter = <&'a Vector<Step> as IntoIterator>::IntoIter;

    fn into_iter(self) -> Self::IntoIter {
        self.list.iter()
    }
}

impl FromIterator<Step> for Steps {
    fn from_iter<I: IntoIterator<Item = Step>>(all: I) -> Self {
        let mut steps = Self {
            list: all.into_iter().collect(),
            ..Self::default()
        };
        (0..steps.len()).for_each(|at| steps.reindex(at));
        steps
    }
}

impl Serialize for Steps {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(&self.list)
    }
}

impl<'de> Deserialize<'de> for Steps {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Vec::deserialize(from)?.into_iter().collect())
    }
}
