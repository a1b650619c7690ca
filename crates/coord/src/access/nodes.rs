//! Where nodes may lead, host shards and run steps. A role counts for as long as it is used, not
//! only when a node asks (docs/guides/access.md#when-a-right-ends).

use quorate_types::{
    AccessRole, Action, GroupName, NodeName, OperationStep, Principal, SessionId, StepCondition,
    StepPlace,
};

use super::owners::Name;
use super::{ANONYMOUS, AccessChange};
use crate::command::Command;
use crate::context::Context;
use crate::kv::AuthChange;
use crate::level::Rule;
use crate::sessions::Session;
use crate::state::State;

impl Command {
    /// The user whose roles or password it changes.
    pub(super) fn changed_user(&self) -> Option<&str> {
        match self {
            Self::Access {
                change: AccessChange::Grant { user, .. } | AccessChange::Revoke { user, .. },
            } => Some(user.as_str()),
            Self::Auth {
                change:
                    AuthChange::DeleteUser { name: user }
                    | AuthChange::ChangePassword { name: user, .. }
                    | AuthChange::GrantRole { user, .. }
                    | AuthChange::RevokeRole { user, .. },
                ..
            } => Some(user),
            _ => None,
        }
    }
}

impl State {
    /// A session from before access control keeps its groups until a user adopts it, or it expires.
    fn is_unrestricted(&self, user: &Principal) -> bool {
        !self.access.is_on || !self.has(Rule::NodeRoles) || user.as_str() == ANONYMOUS
    }

    /// Whether a user's nodes may lead and host the groups with this prefix.
    pub(crate) fn may_serve(&self, user: &Principal, on: &str) -> bool {
        self.is_unrestricted(user) || self.allow(user, Action::Contend, Some(on)).is_ok()
    }

    /// Whether nobody knows yet if a session from before access control has the role for a group.
    fn awaits_owner(&self, session: &Session, group: Option<&str>) -> bool {
        self.is_ownerless(session.key)
            && self
                .allow(&session.principal, Action::Contend, group)
                .is_err()
    }

    /// Whether a session may be elected in a group. One from before access control may not until a
    /// user adopts it. Polls still ask it, since it may have the newest data.
    pub(crate) fn may_win(&self, session: &Session, group: &GroupName) -> bool {
        !self.access.is_on
            || self.may_serve(&session.principal, group.as_str())
                && !self.awaits_owner(session, Some(group.as_str()))
    }

    /// Whether a session lives, is not revoked, and has the role to take part in a group.
    pub(crate) fn may_take_part(&self, session: SessionId, group: &GroupName) -> bool {
        (self.session(session))
            .is_some_and(|it| !it.revoked && self.may_serve(&it.principal, group.as_str()))
    }

    /// The prefixes for which [`may_serve`](Self::may_serve) holds.
    fn served_prefixes(&self, user: &Principal) -> Vec<&str> {
        if self.is_unrestricted(user) || self.is_admin(user) {
            return vec![""];
        }
        let grants = self.access.grants.get(user.as_str()).into_iter().flatten();
        grants
            .filter(|it| it.role == AccessRole::Node)
            .map(|it| it.prefix.as_str())
            .collect()
    }

    /// Whether an agent's user has the role for all groups that a node's user may serve. A common
    /// prefix is not enough: a step or a health check affects all of the node's groups.
    pub(super) fn may_act_for(&self, agent: &Principal, node: &Principal) -> bool {
        if self.is_unrestricted(node) {
            return !self.served_prefixes(agent).is_empty();
        }
        let prefixes = self.served_prefixes(node);
        !prefixes.is_empty() && prefixes.iter().all(|on| self.may_serve(agent, on))
    }

    /// The user of a node's session, or else the owner of its name.
    fn user_of_node(&self, node: &NodeName) -> Option<&Principal> {
        let session = self.node(node).and_then(|it| self.session(it.session?));
        session
            .map(|it| &it.principal)
            .or_else(|| self.owner_of(&Name::Node(node.clone())))
    }

    /// The user of an agent's session, or else the owner of its name.
    fn user_of_agent(&self, node: &NodeName) -> Option<&Principal> {
        let session = self
            .trusted_agent(node)
            .and_then(|it| self.session(it.session));
        session
            .map(|it| &it.principal)
            .or_else(|| self.owner_of(&Name::Agent(node.clone())))
    }

    /// Whether a node's agent has the role for the groups with this prefix.
    #[must_use]
    pub fn may_agent_serve(&self, node: &NodeName, on: &str) -> bool {
        (self.user_of_agent(node)).is_none_or(|it| self.may_serve(it, on))
    }

    /// Whether a node's agent belongs to another team, and so has no say in the node's elections.
    pub(crate) fn has_foreign_agent(&self, node: &NodeName) -> bool {
        self.access.is_on
            && (self.user_of_agent(node))
                .zip(self.user_of_node(node))
                .is_some_and(|(agent, user)| agent != user && !self.may_act_for(agent, user))
    }

    /// Whether a node may hold replicas of a set.
    pub(crate) fn may_host_set(&self, node: &NodeName, set: &GroupName) -> bool {
        !self.access.is_on
            || self
                .user_of_node(node)
                .is_none_or(|it| self.may_serve(it, &format!("{set}/")))
    }

    /// Whether an agent is of its node's team, and has the role for the groups that a step names.
    pub(crate) fn may_run(&self, agent: SessionId, node: &NodeName, step: &OperationStep) -> bool {
        let Some(user) = self.session(agent).map(|it| &it.principal) else {
            return false;
        };
        let lacks = |group: &GroupName| !self.may_serve(user, group.as_str());
        self.may_act_for(user, self.user_of_node(node).unwrap_or(user))
            && !matches!(&step.on, StepPlace::Leader(group) if lacks(group))
            && !matches!(&step.after, StepCondition::Follows(group) if lacks(group))
    }

    /// Like [`may_run`](Self::may_run), for a step that has yet to begin. Nobody knows the team of a
    /// session from before access control, so the step waits until a user adopts that.
    pub(crate) fn may_take_step(
        &self,
        agent: SessionId,
        node: &NodeName,
        step: &OperationStep,
    ) -> bool {
        let group = match (&step.on, &step.after) {
            (StepPlace::Leader(group), _) | (_, StepCondition::Follows(group)) => {
                Some(group.as_str())
            }
            _ => None,
        };
        let sessions = self
            .node(node)
            .and_then(|it| it.session)
            .into_iter()
            .chain([agent]);
        let is_unknown =
            (sessions.filter_map(|it| self.session(it))).any(|it| self.awaits_owner(it, group));
        !is_unknown && self.may_run(agent, node, step)
    }

    /// Makes a change of roles, and then has leaders, hosts and agents follow it.
    pub(crate) fn enforcing_roles<T>(
        &mut self,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut Self, &mut Context<'_>) -> T,
    ) -> T {
        let before = self.clone();
        let outcome = change(self, cx);
        let differs = |state: &Self, user: &Principal| {
            before.served_prefixes(user) != state.served_prefixes(user)
        };
        for (node, host) in before.shard_hosts() {
            for set in &host.sets {
                if before.may_host_set(node, set) != self.may_host_set(node, set) {
                    self.follow_host_role(cx, node, set);
                }
            }
        }
        for (node, _) in before.known_agents() {
            if before.has_foreign_agent(node) != self.has_foreign_agent(node) {
                self.reconsider_node(cx, node);
            }
        }
        let nodes = before.nodes().filter_map(|it| it.session);
        let agents = before.agents().map(|(_, it)| it.session);
        for session in nodes.chain(agents).filter_map(|it| before.session(it)) {
            if before.is_ownerless(session.key) && !self.access.is_on {
                self.follow_contender_role(cx, session.key.id, |_| false);
            }
            if differs(self, &session.principal) {
                self.follow_contender_role(cx, session.key.id, |it| {
                    before.may_serve(&session.principal, it.as_str())
                });
                self.touch_operations(cx);
            }
        }
        outcome
    }

    /// How many groups and sessions a change of roles may visit.
    pub(crate) fn enforcing_effort(&self, command: &Command) -> usize {
        let user = command.changed_user();
        let keeps_roles = matches!(command, Command::Auth { change, .. }
            if user.is_none() || matches!(change, AuthChange::ChangePassword { .. }));
        if keeps_roles {
            return 1;
        }
        let sessions = self.nodes().filter_map(|it| self.session(it.session?));
        let concerned = sessions.filter(|it| user.is_none_or(|user| it.principal.as_str() == user));
        let disowned = match command {
            Command::Access {
                change: AccessChange::Enable { .. },
            } => self.session_count(),
            _ => 0,
        };
        1 + disowned + concerned.map(|it| self.seat_size(it.key.id)).sum::<usize>()
    }
}
