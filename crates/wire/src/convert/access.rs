//! Access control.

use super::{
    Convert, Decoded, decode, prefix, required, required_field, same_fields, same_variants,
};
use crate::api::*;
use crate::proto::{self, change_access_request::Change, decide_change_request::Decision as Told};

same_variants!(
    AccessRole,
    "role",
    [Viewer, Node, Operator, Approver, Admin]
);

same_fields! {
    AccessList <=> ListAccessReply { revision, enabled, roles, rules }
    WaitingChange <=> WaitingChange {
        number, what, by, asked_at_ms, left_ms, needs = rule, approved_by,
    }
    Override <=> Override { number, what, asked_by, by, reason, at_ms }
    ChangeList <=> ListChangesReply { revision, waiting, overrides }
    DecideChange <=> DecideChangeRequest { mutation, number, decision }
    Decided <=> DecideChangeReply { revision, missing }
}

required_field!(RequiredApproval, proto::ApprovalRule, "rule");

fn action(name: &str) -> Decoded<Action> {
    name.parse()
        .map_err(|why| ApiError::invalid(format!("action {why}")))
}

impl Convert<proto::ApprovalRule> for RequiredApproval {
    fn decode(found: proto::ApprovalRule) -> Decoded<Self> {
        Ok(Self {
            action: action(&found.action)?,
            rule: ApprovalRule {
                approvals: found.approvals,
                from: decode(found.from)?,
                within_ms: found.within_ms,
            },
        })
    }

    fn encode(self) -> proto::ApprovalRule {
        proto::ApprovalRule {
            action: self.action.name().to_owned(),
            approvals: self.rule.approvals,
            from: self.rule.from.encode(),
            within_ms: self.rule.within_ms,
        }
    }
}

impl Convert<proto::UserRole> for UserRole {
    fn decode(found: proto::UserRole) -> Decoded<Self> {
        Ok(Self {
            user: decode(found.user)?,
            grant: AccessGrant {
                role: decode(found.role)?,
                prefix: prefix(found.prefix)?,
            },
        })
    }

    fn encode(self) -> proto::UserRole {
        proto::UserRole {
            user: self.user.into(),
            role: self.grant.role.encode(),
            prefix: self.grant.prefix,
        }
    }
}

impl Convert<proto::ChangeAccessRequest> for ChangeAccess {
    fn decode(request: proto::ChangeAccessRequest) -> Decoded<Self> {
        let change = match required(request.change, "change")? {
            Change::Grant(role) => AccessChange::Grant(decode(role)?),
            Change::Revoke(role) => AccessChange::Revoke(decode(role)?),
            Change::Enabled(true) => AccessChange::Enable,
            Change::Enabled(false) => AccessChange::Disable,
            Change::Recorded(is_on) => AccessChange::Record(is_on),
            Change::RecordedKeys(proto::RecordedKeys { prefix, recorded }) => {
                let is_on = recorded;
                AccessChange::RecordKeys { prefix, is_on }
            }
            Change::RecordKeptMs(kept_ms) => AccessChange::KeepRecord {
                kept_ms: decode(kept_ms)?,
            },
            Change::Require(rule) if rule.approvals == 0 => AccessChange::Require {
                action: action(&rule.action)?,
                rule: None,
            },
            Change::Require(rule) => {
                let RequiredApproval { action, rule } = decode(rule)?;
                let rule = Some(rule);
                AccessChange::Require { action, rule }
            }
        };
        Ok(Self {
            mutation: decode(request.mutation)?,
            change,
        })
    }

    fn encode(self) -> proto::ChangeAccessRequest {
        let change = match self.change {
            AccessChange::Grant(role) => Change::Grant(role.encode()),
            AccessChange::Revoke(role) => Change::Revoke(role.encode()),
            AccessChange::Enable => Change::Enabled(true),
            AccessChange::Disable => Change::Enabled(false),
            AccessChange::Record(is_on) => Change::Recorded(is_on),
            AccessChange::RecordKeys { prefix, is_on } => {
                let recorded = is_on;
                Change::RecordedKeys(proto::RecordedKeys { prefix, recorded })
            }
            AccessChange::KeepRecord { kept_ms } => Change::RecordKeptMs(kept_ms.unwrap_or(0)),
            AccessChange::Require { action, rule: None } => Change::Require(proto::ApprovalRule {
                action: action.name().to_owned(),
                ..proto::ApprovalRule::default()
            }),
            AccessChange::Require {
                action,
                rule: Some(rule),
            } => Change::Require(RequiredApproval { action, rule }.encode()),
        };
        proto::ChangeAccessRequest {
            mutation: self.mutation.encode(),
            change: Some(change),
        }
    }
}

impl Convert<proto::ListAccessRequest> for ListAccess {
    fn decode(request: proto::ListAccessRequest) -> Decoded<Self> {
        decode(request.freshness).map(Self)
    }

    fn encode(self) -> proto::ListAccessRequest {
        let freshness = self.0.encode();
        proto::ListAccessRequest { freshness }
    }
}

impl Convert<proto::ListChangesRequest> for ListChanges {
    fn decode(request: proto::ListChangesRequest) -> Decoded<Self> {
        decode(request.freshness).map(Self)
    }

    fn encode(self) -> proto::ListChangesRequest {
        let freshness = self.0.encode();
        proto::ListChangesRequest { freshness }
    }
}

impl Convert<Option<Told>> for Decision {
    fn decode(decision: Option<Told>) -> Decoded<Self> {
        Ok(match required(decision, "decision")? {
            Told::Approve(true) => Self::Approve,
            Told::Approve(false) => Self::Reject,
            Told::Override(reason) => Self::Override { reason },
        })
    }

    fn encode(self) -> Option<Told> {
        Some(match self {
            Self::Approve => Told::Approve(true),
            Self::Reject => Told::Approve(false),
            Self::Override { reason } => Told::Override(reason),
        })
    }
}
