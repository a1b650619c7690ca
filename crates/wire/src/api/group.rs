//! Groups and nodes: their specs and their state.

use std::collections::BTreeMap;

use quorate_types::{
    FencingToken, GroupName, NodeName, Revision, SessionId, SetOptions, TenureNumber,
};
use serde::{Deserialize, Serialize};

use super::{
    Cause, ContenderSpec, GroupSpec, NodeAdmission, Phase, ProposedConfiguration, SessionKey,
    TenureId,
};

/// A process of the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpec {
    /// Unique among live sessions.
    pub name: NodeName,
    /// Labels such as `region` or `zone`.
    pub labels: BTreeMap<String, String>,
    /// Its capacity relative to others; at least 1.
    pub weight: u32,
    /// Maximum number of tenures it may hold; 0: no limit.
    pub max_tenures: u32,
    /// Maximum number of tenures it may prepare at once; 0: no limit.
    pub max_preparing: u32,
}

impl NodeSpec {
    /// A node of weight 1, without labels or limits.
    #[must_use]
    pub fn new(name: NodeName) -> Self {
        Self {
            name,
            labels: BTreeMap::new(),
            weight: 1,
            max_tenures: 0,
            max_preparing: 0,
        }
    }
}

/// Who leads a group, for clients of the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupState {
    /// Its name.
    pub name: GroupName,
    /// The revision at which it was created.
    pub incarnation: Revision,
    /// Its phase.
    pub phase: Phase,
    /// Number of the newest tenure, which has ended if the group is vacant; 0 if there was none.
    pub tenure: TenureNumber,
    /// The token of that tenure.
    pub token: FencingToken,
    /// The elected node; `None` if nobody is elected.
    pub node: Option<NodeName>,
    /// Its session.
    pub session: Option<SessionId>,
    /// What the holder publishes; empty if nobody is elected.
    pub configuration: ProposedConfiguration,
    /// While vacant: why the last tenure ended.
    pub vacancy: Option<Cause>,
}

impl GroupState {
    /// The id of the newest tenure.
    #[must_use]
    pub fn tenure_id(&self) -> TenureId {
        TenureId {
            group: self.name.clone(),
            incarnation: self.incarnation,
            number: self.tenure,
        }
    }

    /// The node that may lead now according to this state. Only the node itself knows whether it
    /// still does.
    #[must_use]
    pub fn leader(&self) -> Option<&NodeName> {
        match self.phase {
            Phase::Active | Phase::Draining => self.node.as_ref(),
            Phase::Vacant | Phase::Polling | Phase::Preparing | Phase::Revoking => None,
        }
    }
}

/// A group's state and spec.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupView {
    /// Its state.
    pub state: GroupState,
    /// Its spec.
    pub spec: GroupSpec,
    /// The revision of the spec's last change, for conditional updates.
    pub spec_revision: Revision,
    /// Number of contenders.
    pub contenders: u32,
    /// During a handover: the next holder.
    pub successor: Option<NodeName>,
    /// A transfer was requested and has not finished.
    pub transfer_pending: bool,
    /// The group will be deleted once its tenure has ended.
    pub deleting: bool,
    /// How many contenders currently report the holder as faulty.
    pub fault_reports: u32,
    /// For a shard: the options of its set.
    #[serde(default, skip_serializing_if = "SetOptions::is_default")]
    pub options: SetOptions,
}

/// A contender of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContenderView {
    /// Its session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// Its priority and configuration.
    pub spec: ContenderSpec,
}

/// A node as the cluster sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeView {
    /// The spec that it sent.
    pub spec: NodeSpec,
    /// Its live session. `None` if only its admission is still known.
    pub session: Option<SessionKey>,
    /// The session's TTL in milliseconds; 0 without one.
    pub ttl_ms: u64,
    /// What an operator allows it to do.
    pub admission: NodeAdmission,
    /// Number of tenures it holds.
    pub tenures: u32,
    /// Number of tenures it prepares.
    pub preparing: u32,
    /// Total weight of the groups it holds.
    pub load: u64,
    /// Its session is revoked, but has not ended yet.
    pub revoked: bool,
}
