//! Access control.

use quorate_types::{
    AccessGrant, AccessRole, Action, ApprovalRule, ChangeNumber, Principal, Revision,
};

use super::{
    Decoded, all, freshness, freshness_to, missing, mutation, mutation_to, not_known, prefix,
};
use crate::api::{
    AccessChange, AccessList, ApiError, ChangeAccess, ChangeList, DecideChange, Decided, Decision,
    ListAccess, ListChanges, Override, RequiredApproval, UserRole, WaitingChange,
};
use crate::proto::{self, change_access_request::Change};

fn role(value: i32) -> Decoded<AccessRole> {
    match proto::AccessRole::try_from(value) {
        Ok(proto::AccessRole::Viewer) => Ok(AccessRole::Viewer),
        Ok(proto::AccessRole::Node) => Ok(AccessRole::Node),
        Ok(proto::AccessRole::Operator) => Ok(AccessRole::Operator),
        Ok(proto::AccessRole::Approver) => Ok(AccessRole::Approver),
        Ok(proto::AccessRole::Admin) => Ok(AccessRole::Admin),
        Ok(proto::AccessRole::Unspecified) | Err(_) => Err(not_known("role", value)),
    }
}

fn role_to(role: AccessRole) -> i32 {
    let role = match role {
        AccessRole::Viewer => proto::AccessRole::Viewer,
        AccessRole::Node => proto::AccessRole::Node,
        AccessRole::Operator => proto::AccessRole::Operator,
        AccessRole::Approver => proto::AccessRole::Approver,
        AccessRole::Admin => proto::AccessRole::Admin,
    };
    role.into()
}

pub(super) fn user(name: &str) -> Decoded<Principal> {
    Principal::new(name).map_err(|why| ApiError::invalid(format!("user name: {why}")))
}

fn action(name: &str) -> Decoded<Action> {
    name.parse()
        .map_err(|why| ApiError::invalid(format!("action {why}")))
}

fn required(found: &proto::ApprovalRule) -> Decoded<RequiredApproval> {
    Ok(RequiredApproval {
        action: action(&found.action)?,
        rule: ApprovalRule {
            approvals: found.approvals,
            from: role(found.from)?,
            within_ms: found.within_ms,
        },
    })
}

fn required_to(required: RequiredApproval) -> proto::ApprovalRule {
    proto::ApprovalRule {
        action: required.action.name().to_owned(),
        approvals: required.rule.approvals,
        from: role_to(required.rule.from),
        within_ms: required.rule.within_ms,
    }
}

fn user_role(found: proto::UserRole) -> Decoded<UserRole> {
    Ok(UserRole {
        user: user(&found.user)?,
        grant: AccessGrant {
            role: role(found.role)?,
            prefix: prefix(found.prefix)?,
        },
    })
}

fn user_role_to(role: UserRole) -> proto::UserRole {
    proto::UserRole {
        user: role.user.into(),
        role: role_to(role.grant.role),
        prefix: role.grant.prefix,
    }
}

impl TryFrom<proto::ChangeAccessRequest> for ChangeAccess {
    type Error = ApiError;
    fn try_from(request: proto::ChangeAccessRequest) -> Decoded<Self> {
        let change = match request.change.ok_or_else(|| missing("change"))? {
            Change::Grant(role) => AccessChange::Grant(user_role(role)?),
            Change::Revoke(role) => AccessChange::Revoke(user_role(role)?),
            Change::Enabled(true) => AccessChange::Enable,
            Change::Enabled(false) => AccessChange::Disable,
            Change::Recorded(is_on) => AccessChange::Record(is_on),
            Change::RecordedKeys(proto::RecordedKeys { prefix, recorded }) => {
                let is_on = recorded;
                AccessChange::RecordKeys { prefix, is_on }
            }
            Change::RecordKeptMs(kept_ms) => AccessChange::KeepRecord {
                kept_ms: Some(kept_ms).filter(|kept| *kept > 0),
            },
            Change::Require(rule) if rule.approvals == 0 => AccessChange::Require {
                action: action(&rule.action)?,
                rule: None,
            },
            Change::Require(rule) => {
                let RequiredApproval { action, rule } = required(&rule)?;
                let rule = Some(rule);
                AccessChange::Require { action, rule }
            }
        };
        Ok(Self {
            mutation: mutation(request.mutation)?,
            change,
        })
    }
}

impl From<ChangeAccess> for proto::ChangeAccessRequest {
    fn from(request: ChangeAccess) -> Self {
        let change = match request.change {
            AccessChange::Grant(role) => Change::Grant(user_role_to(role)),
            AccessChange::Revoke(role) => Change::Revoke(user_role_to(role)),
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
            } => Change::Require(required_to(RequiredApproval { action, rule })),
        };
        Self {
            mutation: mutation_to(request.mutation),
            change: Some(change),
        }
    }
}

impl TryFrom<proto::ListAccessRequest> for ListAccess {
    type Error = ApiError;
    fn try_from(request: proto::ListAccessRequest) -> Decoded<Self> {
        Ok(Self(freshness(request.freshness)))
    }
}

impl From<ListAccess> for proto::ListAccessRequest {
    fn from(request: ListAccess) -> Self {
        Self {
            freshness: freshness_to(request.0),
        }
    }
}

impl TryFrom<proto::ListAccessReply> for AccessList {
    type Error = ApiError;
    fn try_from(reply: proto::ListAccessReply) -> Decoded<Self> {
        Ok(Self {
            revision: Revision(reply.revision),
            enabled: reply.enabled,
            roles: all(reply.roles, user_role)?,
            rules: all(reply.rules, |rule| required(&rule))?,
        })
    }
}

impl From<AccessList> for proto::ListAccessReply {
    fn from(list: AccessList) -> Self {
        Self {
            revision: list.revision.0,
            enabled: list.enabled,
            roles: list.roles.into_iter().map(user_role_to).collect(),
            rules: list.rules.into_iter().map(required_to).collect(),
        }
    }
}

fn waiting(change: proto::WaitingChange) -> Decoded<WaitingChange> {
    Ok(WaitingChange {
        number: ChangeNumber(change.number),
        what: change.what,
        by: user(&change.by)?,
        asked_at_ms: change.asked_at_ms,
        left_ms: change.left_ms,
        needs: required(&change.rule.ok_or_else(|| missing("rule"))?)?,
        approved_by: all(change.approved_by, |name| user(&name))?,
    })
}

fn waiting_to(change: WaitingChange) -> proto::WaitingChange {
    proto::WaitingChange {
        number: change.number.0,
        what: change.what,
        by: change.by.into(),
        asked_at_ms: change.asked_at_ms,
        left_ms: change.left_ms,
        rule: Some(required_to(change.needs)),
        approved_by: change.approved_by.into_iter().map(Into::into).collect(),
    }
}

pub(super) fn overridden(change: proto::Override) -> Decoded<Override> {
    Ok(Override {
        number: ChangeNumber(change.number),
        what: change.what,
        asked_by: user(&change.asked_by)?,
        by: user(&change.by)?,
        reason: change.reason,
        at_ms: change.at_ms,
    })
}

pub(super) fn overridden_to(change: Override) -> proto::Override {
    proto::Override {
        number: change.number.0,
        what: change.what,
        asked_by: change.asked_by.into(),
        by: change.by.into(),
        reason: change.reason,
        at_ms: change.at_ms,
    }
}

impl TryFrom<proto::ListChangesRequest> for ListChanges {
    type Error = ApiError;
    fn try_from(request: proto::ListChangesRequest) -> Decoded<Self> {
        Ok(Self(freshness(request.freshness)))
    }
}

impl From<ListChanges> for proto::ListChangesRequest {
    fn from(request: ListChanges) -> Self {
        Self {
            freshness: freshness_to(request.0),
        }
    }
}

impl TryFrom<proto::ListChangesReply> for ChangeList {
    type Error = ApiError;
    fn try_from(reply: proto::ListChangesReply) -> Decoded<Self> {
        Ok(Self {
            revision: Revision(reply.revision),
            waiting: all(reply.waiting, waiting)?,
            overrides: all(reply.overrides, overridden)?,
        })
    }
}

impl From<ChangeList> for proto::ListChangesReply {
    fn from(list: ChangeList) -> Self {
        Self {
            revision: list.revision.0,
            waiting: list.waiting.into_iter().map(waiting_to).collect(),
            overrides: list.overrides.into_iter().map(overridden_to).collect(),
        }
    }
}

impl TryFrom<proto::DecideChangeRequest> for DecideChange {
    type Error = ApiError;
    fn try_from(request: proto::DecideChangeRequest) -> Decoded<Self> {
        use proto::decide_change_request::Decision as Told;
        Ok(Self {
            mutation: mutation(request.mutation)?,
            number: ChangeNumber(request.number),
            decision: match request.decision.ok_or_else(|| missing("decision"))? {
                Told::Approve(true) => Decision::Approve,
                Told::Approve(false) => Decision::Reject,
                Told::Override(reason) => Decision::Override { reason },
            },
        })
    }
}

impl From<DecideChange> for proto::DecideChangeRequest {
    fn from(request: DecideChange) -> Self {
        use proto::decide_change_request::Decision as Told;
        let decision = match request.decision {
            Decision::Approve => Told::Approve(true),
            Decision::Reject => Told::Approve(false),
            Decision::Override { reason } => Told::Override(reason),
        };
        Self {
            mutation: mutation_to(request.mutation),
            number: request.number.0,
            decision: Some(decision),
        }
    }
}

impl TryFrom<proto::DecideChangeReply> for Decided {
    type Error = ApiError;
    fn try_from(reply: proto::DecideChangeReply) -> Decoded<Self> {
        Ok(Self {
            revision: Revision(reply.revision),
            missing: reply.missing,
        })
    }
}

impl From<Decided> for proto::DecideChangeReply {
    fn from(decided: Decided) -> Self {
        Self {
            revision: decided.revision.0,
            missing: decided.missing,
        }
    }
}
