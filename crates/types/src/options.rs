//! The options of a set, and their form as labels.
//!
//! Feature level 4, and the programs that were built for it, know the options only as labels in a
//! group's `prefer`. No other file knows those labels' meaning.

use serde::{Deserialize, Serialize};

use crate::{GroupSpec, NodeName};

/// The label for [`SetOptions::first_primary`].
pub const FIRST_PRIMARY_LABEL: &str = "quorate/first-primary";
/// The label for [`SetOptions::recovers`].
pub const RECOVERY_LABEL: &str = "quorate/recovers";
/// The label for [`SetOptions::has_fixed_slots`].
pub const FIXED_SLOTS_LABEL: &str = "quorate/fixed-slots";
const PAUSED_LABEL: &str = "quorate/paused";
const WINNER_LABEL: &str = "quorate/winner";

const LABELS: [&str; 5] = [
    FIRST_PRIMARY_LABEL,
    RECOVERY_LABEL,
    FIXED_SLOTS_LABEL,
    PAUSED_LABEL,
    WINNER_LABEL,
];

/// The settings of a set that are not about the placement or the election of its shards.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SetOptions {
    /// For a managed database: the node whose data it begins with.
    pub first_primary: Option<NodeName>,
    /// Once all members of a replica set have answered, the newest remaining data are elected
    /// (docs/internals/failover.md#recovery).
    pub recovers: bool,
    /// Its shards are never split or merged.
    pub has_fixed_slots: bool,
    /// For a managed database: its agents change nothing.
    pub is_paused: bool,
    /// For a managed database: the node whose data is to replace that of all others.
    pub winner: Option<NodeName>,
}

impl SetOptions {
    /// Whether no option is set.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The options that a spec has as labels.
    #[must_use]
    pub fn from_labels(spec: &GroupSpec) -> Self {
        let value = |label| spec.prefer.iter().find(|(key, _)| key == label);
        let node = |label| NodeName::new(&value(label)?.1).ok();
        Self {
            first_primary: node(FIRST_PRIMARY_LABEL),
            recovers: value(RECOVERY_LABEL).is_some(),
            has_fixed_slots: value(FIXED_SLOTS_LABEL).is_some(),
            is_paused: value(PAUSED_LABEL).is_some(),
            winner: node(WINNER_LABEL),
        }
    }

    /// Removes the options' labels from a spec. `None` if it has none.
    pub fn take_labels(spec: &mut GroupSpec) -> Option<Self> {
        let (options, count) = (Self::from_labels(spec), spec.prefer.len());
        spec.prefer
            .retain(|(key, _)| !LABELS.contains(&key.as_str()));
        (spec.prefer.len() < count).then_some(options)
    }

    /// Gives a spec these options as labels, in place of any others.
    pub fn write_labels(&self, spec: &mut GroupSpec) {
        // Another order of the labels would count as a change.
        if Self::from_labels(spec) == *self {
            return;
        }
        Self::take_labels(spec);
        let flag = |is_on: bool| is_on.then_some("true");
        let values = [
            self.first_primary.as_ref().map(NodeName::as_str),
            flag(self.recovers),
            flag(self.has_fixed_slots),
            flag(self.is_paused),
            self.winner.as_ref().map(NodeName::as_str),
        ];
        let labels = LABELS.into_iter().zip(values);
        (spec.prefer).extend(labels.filter_map(|(key, value)| Some((key.into(), value?.into()))));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_have_the_released_labels_and_leave_others_alone() {
        let options = SetOptions {
            first_primary: NodeName::new("a").ok(),
            recovers: true,
            has_fixed_slots: true,
            is_paused: true,
            winner: NodeName::new("b").ok(),
        };
        let plain = GroupSpec {
            prefer: vec![("zone".into(), "x".into())],
            ..GroupSpec::default()
        };
        let mut spec = plain.clone();
        options.write_labels(&mut spec);
        let labels = spec
            .prefer
            .iter()
            .map(|(key, value)| format!("{key}={value}"));
        assert_eq!(
            labels.collect::<Vec<_>>().join(" "),
            "zone=x quorate/first-primary=a quorate/recovers=true quorate/fixed-slots=true \
             quorate/paused=true quorate/winner=b"
        );
        assert_eq!(SetOptions::take_labels(&mut spec), Some(options));
        assert_eq!((SetOptions::take_labels(&mut spec), spec), (None, plain));
    }
}
