//! What a leader is asked to do with one write, and how it decides by its data.

use quorate_types::{DataPosition, WriteCounts};
use serde::{Deserialize, Serialize};

use crate::rules::Strategy;
use crate::write::{Change, Effect};

/// From here on, not every integer is an `f64`.
const NUMBER_LIMIT: f64 = 9_007_199_254_740_992.0;

/// What has become of a write. Only `Held` can change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// Applied to the leader's data.
    Merged,
    /// Not needed.
    Superseded,
    /// Given up.
    Discarded,
    /// Waiting for a decision.
    #[default]
    Held,
}

impl Outcome {
    /// Adds one write with this outcome.
    pub fn count(self, counts: &mut WriteCounts) {
        *match self {
            Self::Merged => &mut counts.merged,
            Self::Superseded => &mut counts.superseded,
            Self::Discarded => &mut counts.discarded,
            Self::Held => &mut counts.held,
        } += 1;
    }
}

/// The decision about a write.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Verdict {
    /// The outcome.
    pub outcome: Outcome,
    /// Why, for people.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// For each edit of a merged write, the resulting number, if its rule looks at that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<Option<f64>>,
}

impl Verdict {
    /// A verdict without values.
    pub fn new(outcome: Outcome, reason: impl Into<String>) -> Self {
        Self {
            outcome,
            reason: reason.into(),
            values: Vec::new(),
        }
    }
}

/// A change with its rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Edit {
    /// The change.
    pub change: Change,
    /// `Add`, `Union`, `Max` or `Unchanged`.
    pub merge: Strategy,
    /// The lowest number that the write may leave.
    pub min: Option<f64>,
    /// The highest.
    pub max: Option<f64>,
    /// In a dry run, the number that earlier writes would have left. It replaces the stored one.
    pub assumed: Option<f64>,
}

/// What the rules want done with a write.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Plan {
    /// Apply all of these, if the data allows that.
    Apply(Vec<Edit>),
    /// Record it as discarded.
    Discard,
    /// Hold it for this reason. The ledger may still have an outcome from another node's merge.
    Hold(String),
}

/// One write on its way to the leader.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Step {
    /// Identifies the write in the ledger.
    pub position: DataPosition,
    /// Its first key, by which a sharded service finds the leader.
    pub key: crate::Blob,
    /// What to do, unless the ledger has an outcome.
    pub plan: Plan,
}

/// What the leader's data has for a change.
#[derive(Clone, Copy, Debug)]
pub struct Found {
    /// The stored number. `None` if there is no value, and NaN if it is no number.
    pub number: Option<f64>,
    /// Whether only this tail's merge has written the key since the fork, if that is known.
    pub is_unchanged: Option<bool>,
}

/// A change that is about to be applied, for the service's own check.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Proposal<'a> {
    /// The change.
    pub change: &'a Change,
    /// The number before it, if there is one and the rule looks at it.
    pub before: Option<f64>,
    /// The number after it, if the rule looks at it.
    pub after: Option<f64>,
}

impl Edit {
    /// The change's number, if the decision depends on the stored one.
    #[must_use]
    pub fn operand(&self) -> Option<f64> {
        let (Effect::Add(number) | Effect::Assign(number)) = self.change.effect else {
            return None;
        };
        (self.merge != Strategy::Unchanged || self.min.or(self.max).is_some()).then_some(number)
    }

    /// Applies the rule `unchanged`.
    ///
    /// # Errors
    /// Why the write is to be held.
    pub fn check_unchanged(&self, is_unchanged: Option<bool>) -> Result<(), &'static str> {
        match (self.merge, is_unchanged) {
            (Strategy::Unchanged, Some(false)) => Err("the key has changed since the fork"),
            (Strategy::Unchanged, None) => {
                Err("the leader does not have all writes since the fork; another replica may")
            }
            _ => Ok(()),
        }
    }

    fn propose(
        &self,
        found: Found,
        earlier: &[Proposal<'_>],
    ) -> Result<Proposal<'_>, &'static str> {
        self.check_unchanged(found.is_unchanged)?;
        let change = &self.change;
        let Some(operand) = self.operand() else {
            return Ok(Proposal {
                change,
                before: None,
                after: None,
            });
        };
        let before = last_number(earlier, change)
            .or(self.assumed)
            .or(found.number);
        let after = match (change.effect, before) {
            (Effect::Add(_), Some(before)) => before + operand,
            (_, Some(before)) if self.merge == Strategy::Max => before.max(operand),
            _ => operand,
        };
        match before
            .iter()
            .chain(&[operand, after])
            .all(|it| it.abs() < NUMBER_LIMIT)
        {
            true => Ok(Proposal {
                change,
                before,
                after: Some(after),
            }),
            false => Err("the value is not a number below 2^53"),
        }
    }
}

fn last_number(proposals: &[Proposal<'_>], of: &Change) -> Option<f64> {
    let is_same = |it: &&Proposal<'_>| {
        (it.change.db, &it.change.key, &it.change.field) == (of.db, &of.key, &of.field)
    };
    proposals
        .iter()
        .rev()
        .filter(is_same)
        .find_map(|it| it.after)
}

impl Step {
    /// The edits of a write that is to be applied.
    #[must_use]
    pub fn edits(&self) -> &[Edit] {
        match &self.plan {
            Plan::Apply(edits) => edits,
            _ => &[],
        }
    }

    /// Decides by the leader's data and the service's own `check`. Call it if the ledger lacks the
    /// write, and store the result before any other write: see
    /// docs/guides/divergence.md#in-your-service.
    pub fn decide(
        &self,
        read: impl Fn(&Change) -> Found,
        check: impl FnOnce(&[Proposal<'_>]) -> Result<(), String>,
    ) -> Verdict {
        let decided = match &self.plan {
            Plan::Apply(edits) => decide_edits(edits, read, check),
            Plan::Discard => Ok(Verdict::new(Outcome::Discarded, "")),
            Plan::Hold(reason) => Err(reason.clone()),
        };
        decided.unwrap_or_else(|reason| Verdict::new(Outcome::Held, reason))
    }
}

fn decide_edits(
    edits: &[Edit],
    read: impl Fn(&Change) -> Found,
    check: impl FnOnce(&[Proposal<'_>]) -> Result<(), String>,
) -> Result<Verdict, String> {
    let mut proposals = Vec::new();
    for edit in edits {
        proposals.push(edit.propose(read(&edit.change), &proposals)?);
    }
    let loses = |(edit, it): (&Edit, &Proposal<'_>)| {
        edit.merge == Strategy::Max && it.before > edit.operand()
    };
    if edits.iter().zip(&proposals).all(loses) {
        return Ok(Verdict::new(
            Outcome::Superseded,
            "the leader's value is higher",
        ));
    }
    let has_other_rule = edits
        .iter()
        .any(|it| it.merge != Strategy::Max && it.change.effect != Effect::Expire);
    if has_other_rule && edits.iter().zip(&proposals).any(loses) {
        return Err("the leader's value supersedes only a part of this transaction".into());
    }
    for edit in edits {
        match (last_number(&proposals, &edit.change), edit.min, edit.max) {
            (Some(it), Some(min), _) if it < min => {
                return Err(format!("{it} would be below the minimum {min}"));
            }
            (Some(it), _, Some(max)) if it > max => {
                return Err(format!("{it} would be above the maximum {max}"));
            }
            _ => {}
        }
    }
    check(&proposals)?;
    Ok(Verdict {
        values: proposals.iter().map(|it| it.after).collect(),
        ..Verdict::new(Outcome::Merged, "")
    })
}
