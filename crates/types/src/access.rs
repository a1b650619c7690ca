//! Access control: roles, actions, and the one rule that connects them.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// What a user may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessRole {
    /// Reads.
    Viewer,
    /// Opens sessions and contends.
    Node,
    /// Changes groups, moves their leaderships, and drains nodes.
    Operator,
    /// Approves changes that others ask for.
    Approver,
    /// Does everything, also with members, users and keys. Always for the whole cluster.
    Admin,
}

/// A role for the groups whose names start with a prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AccessGrant {
    /// The role.
    pub role: AccessRole,
    /// The prefix; empty for the whole cluster.
    pub prefix: String,
}

/// What a caller asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Reading.
    View,
    /// Opening a session, and standing in a group.
    Contend,
    /// Creating a group.
    CreateGroup,
    /// Changing a group's spec.
    UpdateGroup,
    /// Deleting a group.
    DeleteGroup,
    /// Moving a leadership by a handover.
    Transfer,
    /// Moving a leadership by force.
    ForcedTransfer,
    /// Calling off a handover.
    AbortTransfer,
    /// Evening out how many groups each node leads.
    Rebalance,
    /// Opening or cordoning a node.
    AdmitNode,
    /// Draining a node.
    Drain,
    /// Ending somebody else's session, or acting for it.
    RevokeSession,
    /// Approving changes that others ask for.
    Approve,
    /// Making another server the leader of the cluster.
    TransferLeader,
    /// Adding and changing servers.
    ChangeMembers,
    /// Removing or replacing a server.
    RemoveMember,
    /// Changing the shape of the servers' quorums.
    Reshape,
    /// Changing users and their roles, and turning access control on and off.
    ChangeAccess,
    /// Starting an operation, and steering it.
    Operate,
}

/// Each action's name and role, and whether it concerns the whole cluster.
const ACTIONS: [(Action, &str, AccessRole, bool); 19] = {
    use AccessRole as Role;
    use Action as Do;
    [
        (Do::View, "view", Role::Viewer, false),
        (Do::Contend, "contend", Role::Node, false),
        (Do::CreateGroup, "create-group", Role::Operator, false),
        (Do::UpdateGroup, "update-group", Role::Operator, false),
        (Do::DeleteGroup, "delete-group", Role::Operator, false),
        (Do::Transfer, "transfer", Role::Operator, false),
        (Do::ForcedTransfer, "forced-transfer", Role::Operator, false),
        (Do::AbortTransfer, "abort-transfer", Role::Operator, false),
        (Do::Rebalance, "rebalance", Role::Operator, false),
        (Do::AdmitNode, "admit-node", Role::Operator, true),
        (Do::Drain, "drain", Role::Operator, true),
        (Do::RevokeSession, "revoke-session", Role::Operator, true),
        (Do::Approve, "approve", Role::Approver, false),
        (Do::TransferLeader, "transfer-leader", Role::Operator, true),
        (Do::ChangeMembers, "change-members", Role::Admin, true),
        (Do::RemoveMember, "remove-member", Role::Admin, true),
        (Do::Reshape, "reshape", Role::Admin, true),
        (Do::ChangeAccess, "change-access", Role::Admin, true),
        (Do::Operate, "operate", Role::Operator, true),
    ]
};

impl Action {
    /// All actions.
    pub fn all() -> impl Iterator<Item = Self> {
        ACTIONS.iter().map(|(action, ..)| *action)
    }

    fn row(self) -> &'static (Self, &'static str, AccessRole, bool) {
        let mut rows = ACTIONS.iter();
        let row = rows.find(|(action, ..)| *action == self);
        row.expect("every action has a row")
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.row().1
    }

    /// The role that it takes.
    #[must_use]
    pub fn role(self) -> AccessRole {
        self.row().2
    }

    /// Whether it concerns the whole cluster, so that a role below a prefix is not enough.
    #[must_use]
    pub fn is_cluster_wide(self) -> bool {
        self.row().3
    }

    /// The actions that can be made to need approvals.
    pub fn approvable() -> impl Iterator<Item = Self> {
        [
            Self::DeleteGroup,
            Self::ForcedTransfer,
            Self::Drain,
            Self::RevokeSession,
            Self::RemoveMember,
            Self::Reshape,
            Self::ChangeAccess,
            Self::Operate,
        ]
        .into_iter()
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Action {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::all()
            .find(|action| action.name() == name)
            .ok_or_else(|| {
                let known: Vec<_> = Self::all().map(Self::name).collect();
                format!("`{name}` is none of {}", known.join(", "))
            })
    }
}

impl AccessRole {
    /// All roles.
    pub const ALL: [Self; 5] = [
        Self::Viewer,
        Self::Node,
        Self::Operator,
        Self::Approver,
        Self::Admin,
    ];

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Node => "node",
            Self::Operator => "operator",
            Self::Approver => "approver",
            Self::Admin => "admin",
        }
    }
}

impl fmt::Display for AccessRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for AccessRole {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|role| role.name() == name);
        found.ok_or_else(|| {
            let known = Self::ALL.map(Self::name).join(", ");
            format!("`{name}` is none of {known}")
        })
    }
}

/// What an action needs before it takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRule {
    /// How many others must approve.
    pub approvals: u32,
    /// The role that they need.
    pub from: AccessRole,
    /// What is not approved within this time is dropped.
    pub within_ms: u64,
}

impl AccessGrant {
    /// Whether it allows the action on all groups whose names start with `on`; a group's whole name
    /// means this group. `None`: on some group at least.
    #[must_use]
    pub fn allows(&self, action: Action, on: Option<&str>) -> bool {
        let on = if action.is_cluster_wide() {
            Some("")
        } else {
            on
        };
        // Who may change something may look at it.
        let is_enough = action.role() == AccessRole::Viewer || self.includes(action.role());
        is_enough && self.reaches(on)
    }

    /// Whether it counts as the role `needed`.
    #[must_use]
    pub fn includes(&self, needed: AccessRole) -> bool {
        self.role == needed || self.role == AccessRole::Admin
    }

    /// Whether it applies to all groups whose names start with `on`, or if `None`, to some.
    #[must_use]
    pub fn reaches(&self, on: Option<&str>) -> bool {
        on.is_none_or(|on| on.starts_with(&self.prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grant(role: AccessRole, prefix: &str) -> AccessGrant {
        let prefix = prefix.to_owned();
        AccessGrant { role, prefix }
    }

    #[test]
    fn names_are_read_as_they_are_written() {
        for action in Action::all() {
            assert_eq!(action.to_string().parse(), Ok(action));
        }
        for role in AccessRole::ALL {
            assert_eq!(role.to_string().parse(), Ok(role));
        }
        assert!(
            "write"
                .parse::<Action>()
                .unwrap_err()
                .contains("view, contend")
        );
        assert!("root".parse::<AccessRole>().unwrap_err().contains("viewer"));
    }

    #[test]
    fn a_role_reaches_as_far_as_its_prefix() {
        let orders = grant(AccessRole::Operator, "orders/");
        assert!(orders.allows(Action::Transfer, Some("orders/1")));
        assert!(orders.allows(Action::View, Some("orders/")));
        assert!(orders.allows(Action::Transfer, None));
        // A shorter prefix holds other groups, too.
        for wider in ["", "orders", "orderly/1", "jobs/1"] {
            assert!(!orders.allows(Action::Transfer, Some(wider)), "{wider}");
        }
    }

    #[test]
    fn what_concerns_the_cluster_takes_a_role_for_all_of_it() {
        let orders = grant(AccessRole::Operator, "orders/");
        assert!(!orders.allows(Action::AdmitNode, None));
        assert!(!orders.allows(Action::AdmitNode, Some("orders/1")));
        assert!(grant(AccessRole::Operator, "").allows(Action::AdmitNode, None));
    }

    #[test]
    fn a_role_allows_its_own_actions_and_reading() {
        for action in Action::all() {
            let allowed = |role| grant(role, "").allows(action, Some(""));
            assert!(allowed(AccessRole::Admin), "{action}");
            let others = AccessRole::ALL.into_iter();
            for role in others.filter(|role| *role != AccessRole::Admin) {
                let expected = action == Action::View || action.role() == role;
                assert_eq!(allowed(role), expected, "{role}: {action}");
            }
        }
    }
}
