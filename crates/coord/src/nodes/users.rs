//! The users of sessions, nodes and agents, and what their roles let those do. A role counts for as
//! long as it is used, not only when a node asks (docs/reference/access.md#when-a-right-ends).

use quorate_types::{
    Action, GroupName, NodeName, OperationStep, Principal, SessionId, SessionKey, StepCondition,
    StepPlace,
};

use crate::access::owners::Name;
use crate::access::{ANONYMOUS, EVERYWHERE};
use crate::level::Rule;
use crate::nodes::Nodes;
use crate::reply::Rejection;
use crate::sessions::Session;

impl<'a> Nodes<'a> {
    /// A session belongs to who opened it. Operators may end it.
    ///
    /// # Errors
    /// `Denied`: it is somebody else's.
    pub fn allow_session(&self, caller: &Principal, session: SessionKey) -> Result<(), Rejection> {
        if self.is_of_another(caller, session) {
            self.roles.allow(caller, Action::RevokeSession, EVERYWHERE)
        } else {
            Ok(())
        }
    }

    /// Whether a session was opened by somebody else than the caller.
    pub(crate) fn is_of_another(&self, caller: &Principal, session: SessionKey) -> bool {
        // It may have been opened before access control was turned on.
        self.sessions.live(session).is_some_and(|found| {
            found.principal != *caller && found.principal.as_str() != ANONYMOUS
        })
    }

    /// Whether a session from before access control waits for [`crate::NameCommand::Adopt`].
    #[must_use]
    pub fn is_ownerless(&self, session: SessionKey) -> bool {
        self.roles.access.is_guarded()
            && self.roles.now.has(Rule::NameOwners)
            && self
                .sessions
                .live(session)
                .is_some_and(|session| session.principal.as_str() == ANONYMOUS)
    }

    /// Whether nobody knows yet if a session from before access control has the role for a group.
    fn awaits_owner(&self, session: &Session, group: Option<&str>) -> bool {
        self.is_ownerless(session.key)
            && self
                .roles
                .allow(&session.principal, Action::Contend, group)
                .is_err()
    }

    /// Whether a session may be elected in a group. One from before access control may not until a
    /// user adopts it. Polls still ask it, since it may have the newest data.
    pub(crate) fn may_win(&self, session: &Session, group: &GroupName) -> bool {
        !self.roles.access.is_guarded()
            || self.roles.may_serve(&session.principal, group.as_str())
                && !self.awaits_owner(session, Some(group.as_str()))
    }

    /// Whether a session lives, is not revoked, and has the role to take part in a group.
    pub(crate) fn may_take_part(&self, session: SessionId, group: &GroupName) -> bool {
        (self.sessions.get(session)).is_some_and(|session| {
            !session.revoked && self.roles.may_serve(&session.principal, group.as_str())
        })
    }

    /// The user of a node's session, or else the owner of its name.
    fn user_of_node(&self, node: &NodeName) -> Option<&'a Principal> {
        let session = self.sessions.of_node(node);
        session
            .map(|session| &session.principal)
            .or_else(|| self.roles.owner_of(&Name::Node(node.clone())))
    }

    /// The user of an agent's session, or else the owner of its name.
    fn user_of_agent(&self, node: &NodeName) -> Option<&'a Principal> {
        let session = self
            .trusted_agent(node)
            .and_then(|agent| self.sessions.get(agent.session));
        session
            .map(|session| &session.principal)
            .or_else(|| self.roles.owner_of(&Name::Agent(node.clone())))
    }

    /// The prefixes that a user's nodes serve. A node of no known team concerns the whole cluster.
    fn prefixes_of(&self, user: Option<&Principal>) -> Vec<&'a str> {
        let prefixes = user.map(|user| self.roles.served_prefixes(user));
        (prefixes.filter(|all| !all.is_empty())).unwrap_or_else(|| vec![""])
    }

    /// The prefixes of the groups that a node's drain may affect.
    #[must_use]
    pub fn drain_scope(&self, node: &NodeName) -> Vec<&'a str> {
        self.prefixes_of(self.user_of_node(node).or_else(|| self.user_of_agent(node)))
    }

    /// The prefixes of the groups that a command on a node may affect. Those of its agent count
    /// too, or a team could reach any agent of a wider user by opening a session in its name.
    pub(crate) fn command_scope(&self, node: &NodeName) -> Vec<&'a str> {
        let mut prefixes = self.drain_scope(node);
        if let Some(agent) = self.user_of_agent(node) {
            prefixes.extend(self.prefixes_of(Some(agent)));
        }
        prefixes
    }

    /// Whether a node serves any prefix that a caller may view. Then the caller may see the node's
    /// agent, and its items in the audit log.
    #[must_use]
    pub fn is_visible_to(&self, caller: &Principal, node: &NodeName) -> bool {
        let mut prefixes = self.drain_scope(node).into_iter();
        prefixes.any(|on| self.roles.allow(caller, Action::View, Some(on)).is_ok())
    }

    /// Whether a node's agent has the role for the groups with this prefix.
    #[must_use]
    pub fn may_agent_serve(&self, node: &NodeName, on: &str) -> bool {
        (self.user_of_agent(node)).is_none_or(|user| self.roles.may_serve(user, on))
    }

    /// Whether a node's agent belongs to another team, and so has no say in the node's elections.
    pub(crate) fn has_foreign_agent(&self, node: &NodeName) -> bool {
        self.roles.access.is_guarded()
            && (self.user_of_agent(node))
                .zip(self.user_of_node(node))
                .is_some_and(|(agent, user)| agent != user && !self.roles.may_act_for(agent, user))
    }

    /// Whether a node may hold replicas of a set.
    pub(crate) fn may_host_set(&self, node: &NodeName, set: &GroupName) -> bool {
        !self.roles.access.is_guarded()
            || self
                .user_of_node(node)
                .is_none_or(|user| self.roles.may_serve(user, &format!("{set}/")))
    }

    /// Whether an agent is of its node's team, and has the role for the groups that a step names.
    pub(crate) fn may_run(&self, agent: SessionId, node: &NodeName, step: &OperationStep) -> bool {
        let Some(user) = self.sessions.get(agent).map(|session| &session.principal) else {
            return false;
        };
        let lacks = |group: &GroupName| !self.roles.may_serve(user, group.as_str());
        self.roles
            .may_act_for(user, self.user_of_node(node).unwrap_or(user))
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
        let sessions = self.sessions.session_of(node).into_iter().chain([agent]);
        let is_unknown = (sessions.filter_map(|id| self.sessions.get(id)))
            .any(|session| self.awaits_owner(session, group));
        !is_unknown && self.may_run(agent, node, step)
    }
}
