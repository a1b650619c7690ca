//! The groups that a user's nodes and agents may serve.

use quorate_types::{AccessRole, Action, Principal};

use crate::access::{ANONYMOUS, Roles};
use crate::level::Rule;

impl<'a> Roles<'a> {
    /// A session from before access control keeps its groups until a user adopts it, or it expires.
    fn is_unrestricted(&self, user: &Principal) -> bool {
        !self.access.is_on || !self.now.has(Rule::NodeRoles) || user.as_str() == ANONYMOUS
    }

    /// Whether a user's nodes may lead and host the groups with this prefix.
    pub(crate) fn may_serve(&self, user: &Principal, on: &str) -> bool {
        self.is_unrestricted(user) || self.allow(user, Action::Contend, Some(on)).is_ok()
    }

    /// The prefixes for which [`may_serve`](Self::may_serve) holds.
    pub(crate) fn served_prefixes(&self, user: &Principal) -> Vec<&'a str> {
        if self.is_unrestricted(user) || self.is_admin(user) {
            return vec![""];
        }
        let grants = self.access.grants.get(user.as_str()).into_iter().flatten();
        grants
            .filter(|grant| grant.role == AccessRole::Node)
            .map(|grant| grant.prefix.as_str())
            .collect()
    }

    /// Whether an agent's user has the role for all groups that a node's user may serve. A common
    /// prefix is not enough: a step or a health check affects all of the node's groups.
    pub(crate) fn may_act_for(&self, agent: &Principal, node: &Principal) -> bool {
        if self.is_unrestricted(node) {
            return !self.served_prefixes(agent).is_empty();
        }
        let prefixes = self.served_prefixes(node);
        !prefixes.is_empty() && prefixes.iter().all(|on| self.may_serve(agent, on))
    }
}
