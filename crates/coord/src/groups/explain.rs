//! Explains a group for `quorate why`: who holds it, why, and why no other contender does.

use quorate_types::{
    ClusterTime, FaultReport, FencingToken, GroupKey, NodeAdmission, NodeName, Phase, Predecessor,
    SessionId, TenureNumber,
};
use serde::{Deserialize, Serialize};

use crate::groups::GroupReader;
use crate::groups::elect::Bid;
use crate::groups::eligibility::{ContenderFacts, Obstacle, Purpose, missing_label};
use crate::groups::group::{Cooldown, Criterion, Group, PastTenure, Pending, Successor};
use crate::level::Now;

/// Why a contender is not elected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exclusion {
    /// Its session is revoked.
    SessionRevoked,
    /// It has withdrawn.
    Withdrawing,
    /// Its node is cordoned or draining.
    NotOpen {
        /// Cordoned or draining.
        admission: NodeAdmission,
    },
    /// Its node lacks a required label.
    Label {
        /// The label.
        key: String,
        /// The value required.
        value: String,
    },
    /// It failed here and is cooling down.
    CoolingDown {
        /// Until when.
        until: ClusterTime,
        /// Failures in a row.
        failures: u32,
    },
    /// Its node holds as many tenures as it may.
    TenuresMax {
        /// The limit.
        limit: u32,
    },
    /// Its node prepares as many tenures as it may.
    PreparingMax {
        /// The limit.
        limit: u32,
    },
    /// It held the last tenure, so it is elected only if nobody else is eligible.
    HeldLast,
    /// It is eligible, but the holder is better.
    Outranked {
        /// The criterion that decides.
        by: Criterion,
    },
    /// It would win an election now, but leadership does not move for so little, or so soon.
    HolderStays {
        /// The criterion by which it would win.
        by: Criterion,
    },
    /// Its copy is not in the shard's replica set.
    NotAMember,
    /// A step of an operation needs its node to follow in this group.
    InStep,
    /// Its user lacks the role for this group, or it has no user yet.
    LacksRole,
    /// The shard's leader has reported that its copy lags.
    Lagging,
}

/// The current tenure, explained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainedTenure {
    /// Its number.
    pub number: TenureNumber,
    /// Its token.
    pub token: FencingToken,
    /// The session that holds it; none while polling.
    pub holder: Option<SessionId>,
    /// The holder's node.
    pub node: Option<NodeName>,
    /// The criterion that decided when the holder was elected.
    pub won_by: Option<Criterion>,
    /// When it began.
    pub granted_at: ClusterTime,
    /// When it became active.
    pub activated_at: Option<ClusterTime>,
    /// The deadline of its poll, preparation or handover.
    pub deadline: Option<ClusterTime>,
    /// The chosen successor.
    pub successor: Option<Successor>,
    /// Reports that the holder is faulty; while it is being revoked, those that deposed it.
    pub reports: Vec<FaultReport>,
    /// How many reports would depose the holder. `None`: no number would.
    pub reports_needed: Option<u32>,
}

/// A contender that does not hold the group, and why. `None`: it is about to be elected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainedContender {
    /// Its session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// Its priority.
    pub priority: i32,
    /// Why it does not hold the group.
    pub excluded: Option<Exclusion>,
}

/// Why a group is led as it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The group.
    pub group: GroupKey,
    /// Its phase.
    pub phase: Phase,
    /// The current tenure.
    pub tenure: Option<ExplainedTenure>,
    /// The other contenders.
    pub others: Vec<ExplainedContender>,
    /// The pending change of leader.
    pub pending: Option<Pending>,
    /// Until then there is no voluntary handover.
    pub calm_until: ClusterTime,
    /// Nodes that failed here and are cooling down.
    pub cooldowns: Vec<Cooldown>,
    /// How the last active tenure ended.
    pub predecessor: Option<Predecessor>,
    /// Past tenures, oldest first.
    pub history: Vec<PastTenure>,
    /// The current cluster time, to compare the others with.
    pub now: ClusterTime,
}

impl GroupReader<'_> {
    /// Explains why a group is led as it is, by the same rules that elect.
    #[must_use]
    pub fn explain(&self, name: &quorate_types::GroupName) -> Option<Explanation> {
        let group = self.groups.get(name)?;
        let contest = self.contest(group);
        let holder = contest.holder_bid();
        let purpose = Purpose::Lead {
            prepares: group.is_prepared_for(),
        };
        let others = contest
            .contenders
            .iter()
            .filter(|facts| Some(facts.session) != group.holder())
            .map(|facts| ExplainedContender {
                session: facts.session,
                node: facts.name().clone(),
                priority: facts.contender.priority,
                excluded: match contest.bid(facts.session, purpose) {
                    Some(_) if !facts.may(Purpose::CatchUp) => Some(Exclusion::Lagging),
                    Some(bid) => judged(group, &bid, holder.as_ref()),
                    None => facts
                        .obstacle(purpose)
                        .and_then(|obstacle| exclusion(facts, obstacle, self.now)),
                },
            })
            .collect();
        Some(Explanation {
            group: group.key.clone(),
            phase: group.phase,
            tenure: group.tenure.as_ref().map(|tenure| ExplainedTenure {
                number: tenure.number,
                token: tenure.token,
                holder: tenure.holder,
                node: tenure.node.clone(),
                won_by: tenure.won_by,
                granted_at: tenure.granted_at,
                activated_at: tenure.activated_at,
                deadline: tenure.deadline,
                successor: tenure.successor.as_deref().cloned(),
                reports: self.fault_reports(group).cloned().collect(),
                reports_needed: self.fault_reports_needed(group),
            }),
            others,
            pending: group.pending.as_deref().cloned(),
            calm_until: group.calm_until,
            cooldowns: group
                .cooldowns
                .iter()
                .filter(|c| c.until > self.now.time)
                .cloned()
                .collect(),
            predecessor: group.predecessor,
            history: group.history.to_vec(),
            now: self.now.time,
        })
    }
}

/// An obstacle to leading, with the values that show it.
fn exclusion(facts: &ContenderFacts<'_>, obstacle: Obstacle, now: Now) -> Option<Exclusion> {
    let node = facts.node;
    Some(match obstacle {
        Obstacle::SessionRevoked => Exclusion::SessionRevoked,
        Obstacle::LacksRole => Exclusion::LacksRole,
        Obstacle::Withdrawing => Exclusion::Withdrawing,
        Obstacle::NotOpen => Exclusion::NotOpen {
            admission: node.admission,
        },
        Obstacle::LacksLabel => {
            let (key, value) = missing_label(facts.group, node)?;
            let (key, value) = (now.excerpt(key), now.excerpt(value));
            Exclusion::Label { key, value }
        }
        Obstacle::InStep => Exclusion::InStep,
        Obstacle::OutsiderUnderHolder => Exclusion::NotAMember,
        Obstacle::CoolingDown => {
            let &Cooldown {
                until, failures, ..
            } = facts.cooldown()?;
            Exclusion::CoolingDown { until, failures }
        }
        Obstacle::TenuresMax => Exclusion::TenuresMax {
            limit: node.spec.max_tenures,
        },
        Obstacle::PreparingMax => Exclusion::PreparingMax {
            limit: node.spec.max_preparing,
        },
        // The row of `Lead` has no others.
        _ => return None,
    })
}

fn judged(group: &Group, bid: &Bid, holder: Option<&Bid>) -> Option<Exclusion> {
    if bid.rank.is_last_choice {
        return Some(Exclusion::HeldLast);
    }
    if group.successor().is_some_and(|s| s.session == bid.session) {
        return None;
    }
    let holder = holder?;
    let won_by = group.tenure.as_ref().and_then(|t| t.won_by);
    if let Some(
        by @ (Criterion::Ordered
        | Criterion::Succession
        | Criterion::Position
        | Criterion::Recovery),
    ) = won_by
    {
        return Some(Exclusion::Outranked { by });
    }
    let (ordering, by) = holder.compare(bid, &group.key.name);
    Some(if ordering.is_ge() {
        Exclusion::Outranked { by }
    } else {
        Exclusion::HolderStays { by }
    })
}
