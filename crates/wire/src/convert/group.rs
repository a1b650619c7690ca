//! Groups and nodes.

use quorate_types::{Revision, SessionId};

use super::{
    Convert, Decoded, decode, missing, required, required_field, same_fields, same_variants,
    spec_size,
};
use crate::api::*;
use crate::proto::{self, depose_quorum, election_policy};

same_variants!(OverduePolicy, "handover_overdue", [Abort, Revoke]);
same_variants!(NodeAdmission, "admission", [Open, Cordoned, Draining]);

same_fields! {
    NodeSpec <=> NodeSpec if check_node_spec { name, labels, weight, max_tenures, max_preparing }
    GroupState <=> GroupState {
        name, incarnation, phase, tenure, token, node, session, configuration, vacancy,
    }
}

required_field!(NodeSpec, proto::NodeSpec, "spec");
required_field!(GroupState, proto::GroupState, "state");
required_field!(GroupView, proto::GroupView, "group");

fn check_node_spec(spec: proto::NodeSpec) -> Decoded<proto::NodeSpec> {
    spec_size("the node's spec", &spec)?;
    Ok(spec)
}

impl Convert<Option<proto::GroupSpec>> for GroupSpec {
    fn decode(spec: Option<proto::GroupSpec>) -> Decoded<Self> {
        use election_policy::Kind;
        let spec = required(spec, "spec")?;
        spec_size("the group's spec", &spec)?;
        let policy = match required(spec.policy.and_then(|policy| policy.kind), "spec.policy")? {
            Kind::Priority(proto::PriorityPolicy {}) => ElectionPolicy::Priority,
            Kind::Freshest(proto::FreshestPolicy { answers_min }) => {
                ElectionPolicy::Freshest { answers_min }
            }
        };
        // These fields are optional. Any other missing field above is an error.
        let defaults = Self::default();
        let depose_quorum = match spec.depose_quorum {
            None => defaults.depose_quorum,
            Some(quorum) => match required(quorum.kind, "spec.depose_quorum")? {
                depose_quorum::Kind::Off(proto::DeposeOff {}) => DeposeQuorum::Off,
                depose_quorum::Kind::Majority(proto::DeposeMajority {}) => DeposeQuorum::Majority,
                depose_quorum::Kind::Reports(min) => DeposeQuorum::Reports { min },
            },
        };
        let pair = |label: proto::Label| (label.key, label.value);
        Ok(Self {
            require: spec.require.into_iter().collect(),
            prefer: spec.prefer.into_iter().map(pair).collect(),
            policy,
            readiness: spec.readiness,
            prepare_deadline_ms: spec.prepare_deadline_ms,
            handover_deadline_ms: spec.handover_deadline_ms,
            handover_overdue: decode(spec.handover_overdue)?,
            minimum_tenure_ms: spec.minimum_tenure_ms,
            cooldown_ms: spec.cooldown_ms,
            cooldown_max_ms: spec.cooldown_max_ms,
            spread: spec.spread,
            weight: spec.weight,
            depose_quorum,
            depose_window_ms: spec.depose_window_ms.unwrap_or(defaults.depose_window_ms),
        })
    }

    fn encode(self) -> Option<proto::GroupSpec> {
        use election_policy::Kind;
        let kind = match self.policy {
            ElectionPolicy::Priority => Kind::Priority(proto::PriorityPolicy {}),
            ElectionPolicy::Freshest { answers_min } => {
                Kind::Freshest(proto::FreshestPolicy { answers_min })
            }
        };
        let depose = match self.depose_quorum {
            DeposeQuorum::Off => depose_quorum::Kind::Off(proto::DeposeOff {}),
            DeposeQuorum::Majority => depose_quorum::Kind::Majority(proto::DeposeMajority {}),
            DeposeQuorum::Reports { min } => depose_quorum::Kind::Reports(min),
        };
        let label = |(key, value)| proto::Label { key, value };
        Some(proto::GroupSpec {
            require: self.require.into_iter().collect(),
            prefer: self.prefer.into_iter().map(label).collect(),
            policy: Some(proto::ElectionPolicy { kind: Some(kind) }),
            readiness: self.readiness,
            prepare_deadline_ms: self.prepare_deadline_ms,
            handover_deadline_ms: self.handover_deadline_ms,
            handover_overdue: self.handover_overdue.encode(),
            minimum_tenure_ms: self.minimum_tenure_ms,
            cooldown_ms: self.cooldown_ms,
            cooldown_max_ms: self.cooldown_max_ms,
            spread: self.spread,
            weight: self.weight,
            depose_quorum: Some(proto::DeposeQuorum { kind: Some(depose) }),
            depose_window_ms: Some(self.depose_window_ms),
        })
    }
}

impl Convert<proto::ContenderView> for ContenderView {
    fn decode(view: proto::ContenderView) -> Decoded<Self> {
        let spec = ContenderSpec {
            priority: view.priority,
            configuration: decode(view.configuration)?,
        };
        Ok(Self {
            session: SessionId(view.session),
            node: decode(view.node)?,
            spec,
        })
    }

    fn encode(self) -> proto::ContenderView {
        proto::ContenderView {
            session: self.session.0,
            node: self.node.into(),
            priority: self.spec.priority,
            configuration: self.spec.configuration.encode(),
        }
    }
}

impl Convert<proto::NodeView> for NodeView {
    fn decode(view: proto::NodeView) -> Decoded<Self> {
        let created = Revision(view.session_created);
        if view.session == Some(0) {
            return Err(missing("session"));
        }
        Ok(Self {
            spec: decode(view.spec)?,
            session: view.session.map(|id| SessionKey {
                id: SessionId(id),
                created,
            }),
            ttl_ms: view.ttl_ms,
            admission: decode(view.admission)?,
            tenures: view.tenures,
            preparing: view.preparing,
            load: view.load,
            revoked: view.revoked,
        })
    }

    fn encode(self) -> proto::NodeView {
        proto::NodeView {
            spec: self.spec.encode(),
            session: self.session.map(|key| key.id.0),
            session_created: self.session.map_or(0, |key| key.created.0),
            ttl_ms: self.ttl_ms,
            admission: self.admission.encode(),
            tenures: self.tenures,
            preparing: self.preparing,
            load: self.load,
            revoked: self.revoked,
        }
    }
}
