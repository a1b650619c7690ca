//! The cluster's mode and users' rate limits (docs/guides/overload.md).
//!
//! Servers detect overload on their own. They report it here, so that planners and operators see
//! one mode.

use std::collections::BTreeMap;

use quorate_record::Subject;
use quorate_text::{Message, Quantity};
use quorate_types::{Action, ClusterMode, ClusterTime, FeatureLevel, Principal, ReplicaId};
use serde::{Deserialize, Serialize};

use crate::command::permissions::Needs;
use crate::command::{Subcommand, validate};
use crate::context::Context;
use crate::kv::KvStore;
use crate::level::Rule;
use crate::reply::{Outcome, done};

/// An overloaded server repeats its report this often.
const RENEW_MS: u64 = 2_000;
/// The leader ends a report that was not repeated for this long: its server may be dead.
const STALE_MS: u64 = 8_000;
const RATE_LIMITS_MAX: usize = 1_000;

/// A server's report that it is overloaded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverloadReport {
    /// What waits there, and whose requests, for people.
    pub why: String,
    renewed_at: ClusterTime,
}

/// A leader's report that it is slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SlowLeader {
    /// The leader.
    pub server: ReplicaId,
    /// How long it typically waits for a processor and for its disk.
    pub delay_us: u64,
    /// When it said so.
    pub at: ClusterTime,
}

/// All that the cluster knows and was told about its load.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overload {
    /// The overloaded servers.
    pub reports: BTreeMap<ReplicaId, OverloadReport>,
    /// The mode that an operator has fixed, and who did.
    pub pin: Option<(ClusterMode, Principal)>,
    /// Requests a second that each server accepts from a user.
    pub rate_limits: BTreeMap<String, u32>,
    /// The last leader that found itself slow.
    pub slow_leader: Option<SlowLeader>,
    /// When the mode last changed.
    pub(crate) changed_at: ClusterTime,
}

impl Overload {
    /// The mode in force.
    #[must_use]
    pub fn mode(&self) -> ClusterMode {
        match (&self.pin, self.reports.is_empty()) {
            (Some((mode, _)), _) => *mode,
            (None, true) => ClusterMode::Normal,
            (None, false) => ClusterMode::Degraded,
        }
    }

    /// What a server has to propose, if anything. `why` is set while it is overloaded.
    #[must_use]
    pub fn due_report(
        &self,
        (server, leads): (ReplicaId, bool),
        why: Option<String>,
        now: ClusterTime,
    ) -> Option<OverloadCommand> {
        let age_ms = |report: &OverloadReport| now.ms_since(report.renewed_at);
        match (self.reports.get(&server), why) {
            (None, Some(why)) => Some(OverloadCommand::Begin { server, why }),
            (Some(_), None) => Some(OverloadCommand::End { server }),
            (Some(own), Some(why)) if age_ms(own) >= RENEW_MS => {
                Some(OverloadCommand::Renew { server, why })
            }
            _ => (self.reports.iter())
                .find(|(_, report)| leads && age_ms(report) >= STALE_MS)
                .map(|(&server, _)| OverloadCommand::End { server }),
        }
    }

    /// Reports are about the old cluster's servers. Operators' settings stay.
    pub(crate) fn restored(&self) -> Self {
        Self {
            reports: BTreeMap::new(),
            slow_leader: None,
            ..self.clone()
        }
    }
}

/// A command about load. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum OverloadCommand {
    /// A server is overloaded.
    Begin {
        /// The server.
        server: ReplicaId,
        /// What waits there.
        why: String,
    },
    /// It still is. This is not recorded.
    Renew {
        /// The server.
        server: ReplicaId,
        /// What waits there.
        why: String,
    },
    /// It is no longer, or has fallen silent.
    End {
        /// The server.
        server: ReplicaId,
    },
    /// The leader is slow, so that a much faster follower may take over.
    SlowLeader {
        /// The leader.
        server: ReplicaId,
        /// How long it typically waits for a processor and for its disk.
        delay_us: u64,
    },
    /// Fixes the mode, or with `None` lets it follow the reports.
    Pin(Option<ClusterMode>),
    /// Sets a user's rate limit; 0 removes it.
    LimitRate {
        /// The user.
        user: Principal,
        /// Requests a second, at each server.
        per_second: u32,
    },
    /// Drops the changes of Quorate's own keys before a revision.
    TrimOwnKeys {
        /// The revision.
        before: u64,
    },
}

impl Subcommand for OverloadCommand {
    fn feature_level(&self) -> FeatureLevel {
        Rule::OverloadModes.level()
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            // No call of a client leads to these.
            Self::Begin { .. }
            | Self::Renew { .. }
            | Self::End { .. }
            | Self::SlowLeader { .. }
            | Self::TrimOwnKeys { .. } => Needs::Nothing,
            Self::Pin(_) => Needs::Right(Action::Operate, ""),
            Self::LimitRate { .. } => Needs::Right(Action::ChangeAccess, ""),
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        let what = match self.clone() {
            Self::Begin { server, why } => Message::ServerOverloaded { server, why },
            Self::End { server } => Message::OverloadOver { server },
            Self::Pin(mode) => Message::PinMode { mode },
            Self::LimitRate { user, per_second } => {
                let subjects = vec![Subject::User(user.to_string())];
                return Some((Message::LimitRate { user, per_second }, subjects));
            }
            Self::Renew { .. } | Self::SlowLeader { .. } | Self::TrimOwnKeys { .. } => return None,
        };
        Some((what, Vec::new()))
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Begin { why, .. } | Self::Renew { why, .. } => why.len(),
            Self::LimitRate { user, .. } => user.as_str().len(),
            Self::End { .. }
            | Self::SlowLeader { .. }
            | Self::Pin(_)
            | Self::TrimOwnKeys { .. } => 0,
        }
    }
}

impl OverloadCommand {
    pub(crate) fn apply(
        &self,
        overload: &mut Overload,
        kv: &mut KvStore,
        cx: &mut Context<'_>,
        (now, caller): (ClusterTime, &Principal),
    ) -> Outcome {
        let before = overload.mode();
        match self.clone() {
            Self::Renew { server, .. } if !overload.reports.contains_key(&server) => {}
            Self::Begin { server, why } | Self::Renew { server, why } => {
                let renewed_at = now;
                (overload.reports).insert(server, OverloadReport { why, renewed_at });
            }
            Self::End { server } => drop(overload.reports.remove(&server)),
            Self::SlowLeader { server, delay_us } => {
                overload.slow_leader = Some(SlowLeader {
                    server,
                    delay_us,
                    at: now,
                });
            }
            Self::TrimOwnKeys { before } => kv.trim(before),
            Self::Pin(mode) => overload.pin = mode.map(|mode| (mode, caller.clone())),
            Self::LimitRate {
                user,
                per_second: 0,
            } => drop(overload.rate_limits.remove(user.as_str())),
            Self::LimitRate { user, per_second } => {
                let is_new = !overload.rate_limits.contains_key(user.as_str());
                let count = overload.rate_limits.len() + usize::from(is_new);
                validate::at_most(Quantity::RateLimits, count, RATE_LIMITS_MAX)?;
                (overload.rate_limits).insert(user.as_str().to_owned(), per_second);
            }
        }
        if overload.mode() != before {
            overload.changed_at = now;
        }
        cx.changed = true;
        done()
    }
}
