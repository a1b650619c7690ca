//! Specs of groups, contenders and nodes, with defaults.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{FIRST_PRIMARY_LABEL, ProposedConfiguration};

/// Largest encoded spec of a group, contender or node, in bytes.
pub const SPEC_BYTES_MAX: usize = 64 * 1024;
/// Most groups, contenders or reports in one batch.
pub const BATCH_MAX: usize = 10_000;
/// The label of a node whose name is never used again. Its cordon or drain ends with its session.
pub const EPHEMERAL_LABEL: &str = "quorate.ephemeral";
/// Longest reason in a fault report, in bytes.
pub const REASON_BYTES_MAX: usize = 256;

/// Upper bound of the encoded size of a record's numbers and tags.
const FIXED_BYTES: usize = 64;

fn pairs_bytes<'a>(pairs: impl Iterator<Item = (&'a String, &'a String)>) -> usize {
    pairs.map(|(key, value)| key.len() + value.len() + 4).sum()
}

/// How a leader is chosen among the eligible contenders.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum ElectionPolicy {
    /// By priority, locality, load, then rendezvous hash.
    #[default]
    Priority,
    /// Polls the contenders for their positions under the new tenure. Only the freshest are
    /// considered; among them, as with `Priority`.
    Freshest {
        /// How many contenders must answer the poll; none: all live ones.
        answers_min: Option<u32>,
    },
}

/// What happens to a handover that is not finished by its deadline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OverduePolicy {
    /// The holder goes on leading under the same tenure.
    #[default]
    Abort,
    /// The tenure is revoked; the old holder's lease is waited out.
    Revoke,
}

/// How many contenders must report a live but faulty holder to depose it
/// (docs/internals/groups.md#contenders-may-depose-a-faulty-holder).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum DeposeQuorum {
    /// Contenders may not depose.
    Off,
    /// More than half of the live contenders, including the holder, and at least 2.
    #[default]
    Majority,
    /// This many; at least 1.
    Reports {
        /// How many.
        min: u32,
    },
}

impl DeposeQuorum {
    /// How many reports depose the holder, out of this many live contenders, itself included.
    /// `None`: no number does.
    #[must_use]
    pub fn reports_needed(self, contenders: usize) -> Option<u32> {
        match self {
            Self::Off => None,
            // At least 2, so that neither of two contenders can unseat the other.
            Self::Majority => Some((contenders / 2 + 1).max(2) as u32),
            Self::Reports { min } => Some(min.max(1)),
        }
    }
}

/// How a group is led.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GroupSpec {
    /// Labels that a contender's node must have; empty: any may contend.
    pub require: BTreeMap<String, String>,
    /// Labels that break ties between equal priorities, most important first.
    pub prefer: Vec<(String, String)>,
    /// How the leader is chosen.
    pub policy: ElectionPolicy,
    /// Whether the elected contender must report `Ready` before it leads.
    pub readiness: bool,
    /// Milliseconds that a poll or a preparation may take before the next contender is chosen.
    pub prepare_deadline_ms: u64,
    /// Milliseconds that a handover may take.
    pub handover_deadline_ms: u64,
    /// What happens when it takes longer.
    pub handover_overdue: OverduePolicy,
    /// Milliseconds before a new tenure may be moved voluntarily: rebalanced, spread or preempted
    /// by priority.
    pub minimum_tenure_ms: u64,
    /// Milliseconds for which a contender is not elected here after its tenure failed (expired,
    /// revoked, or not prepared in time). Doubled with each failure in a row. Ignored for the old
    /// holder if nobody else is eligible after it.
    pub cooldown_ms: u64,
    /// Upper bound of the doubled `cooldown_ms`.
    pub cooldown_max_ms: u64,
    /// Whether groups move on their own to a node that joins and leads less.
    pub spread: bool,
    /// How much this group adds to its holder's load; at least 1.
    pub weight: u32,
    /// How many contenders must report a live but faulty holder to depose it.
    pub depose_quorum: DeposeQuorum,
    /// Milliseconds for which a report counts unless it is repeated.
    pub depose_window_ms: u64,
}

impl Default for GroupSpec {
    fn default() -> Self {
        Self {
            require: BTreeMap::new(),
            prefer: Vec::new(),
            policy: ElectionPolicy::Priority,
            readiness: false,
            prepare_deadline_ms: 10_000,
            handover_deadline_ms: 30_000,
            handover_overdue: OverduePolicy::Abort,
            minimum_tenure_ms: 5_000,
            cooldown_ms: 1_000,
            cooldown_max_ms: 60_000,
            spread: true,
            weight: 1,
            depose_quorum: DeposeQuorum::Majority,
            depose_window_ms: 10_000,
        }
    }
}

impl GroupSpec {
    /// The entries of `prefer` that begin with `quorate/`. They match no node, and may stand for
    /// [`SetOptions`](crate::SetOptions).
    pub fn reserved_labels(&self) -> impl Iterator<Item = &(String, String)> {
        self.prefer.iter().filter(|it| it.0.starts_with("quorate/"))
    }

    /// Whether it has the label of a managed database.
    #[must_use]
    pub fn is_database(&self) -> bool {
        self.prefer
            .iter()
            .any(|(key, _)| key == FIRST_PRIMARY_LABEL)
    }

    /// Adds the [reserved labels](Self::reserved_labels) of `old` for which it has no value.
    pub fn keep_reserved_labels(&mut self, old: &Self) {
        for label in old.reserved_labels() {
            if self.prefer.iter().all(|it| it.0 != label.0) {
                self.prefer.push(label.clone());
            }
        }
    }

    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        FIXED_BYTES
            + pairs_bytes(self.require.iter())
            + pairs_bytes(self.prefer.iter().map(|(key, value)| (key, value)))
    }
}

/// How a session stands in a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContenderSpec {
    /// Higher is preferred.
    pub priority: i32,
    /// Becomes the tenure's configuration if this contender is elected.
    pub configuration: ProposedConfiguration,
}

impl ContenderSpec {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        FIXED_BYTES + self.configuration.size_bytes()
    }
}

impl ProposedConfiguration {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let endpoints = self.endpoints.iter().map(|endpoint| endpoint.len() + 2);
        endpoints.sum::<usize>() + pairs_bytes(self.metadata.iter())
    }
}

/// Whether a node may be elected, as set by an operator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeAdmission {
    /// It may be elected.
    #[default]
    Open,
    /// It is not elected again, but keeps its groups.
    Cordoned,
    /// It is not elected again, and hands over its groups.
    Draining,
}

/// How to move a group's leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TransferMode {
    /// The holder drains first. If it misses the handover deadline, `handover_overdue` applies.
    Handover,
    /// The tenure is revoked: it ends when the holder releases it, or when it was waited out.
    Force,
}
