//! Changes of roles and of the owners of names, and what follows for sessions, groups and shards.

use std::sync::Arc;

use quorate_types::{Action, Principal, SessionKey};

use crate::access::owners::{Name, NameCommand};
use crate::access::{ANONYMOUS, AccessChange, EVERYWHERE, denied};
use crate::context::Context;
use crate::level::Rule;
use crate::operations::agents::Offer;
use crate::reply::{Outcome, Rejection, done};
use crate::state::State;

impl State {
    pub(super) fn change_access(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        change: &AccessChange,
    ) -> Outcome {
        let changed = match change {
            AccessChange::Grant { user, grant } => {
                self.access_writer().grant_access(user, grant)?
            }
            AccessChange::Revoke { user, grant } => {
                self.access_writer().revoke_access(caller, user, grant)?;
                true
            }
            AccessChange::Enable { .. } if self.access.is_guarded() => false,
            AccessChange::Enable { token_key } => {
                self.access_writer().enable(caller, token_key)?;
                self.disown_sessions_of_strangers();
                self.claim_live_names();
                true
            }
            AccessChange::Disable if !self.access.is_guarded() => false,
            AccessChange::Disable => {
                self.access_writer().disable();
                true
            }
            AccessChange::Require { action, rule } => {
                self.access.approvals_mut().require(*action, *rule)?
            }
            AccessChange::Record { is_on } => Arc::make_mut(&mut self.record).turn_record(*is_on),
            AccessChange::RecordKeys { prefix, is_on } => {
                Arc::make_mut(&mut self.record).mark_keys(prefix, *is_on)?
            }
            AccessChange::KeepRecord { kept_ms } => {
                let now = self.now();
                Arc::make_mut(&mut self.record).keep_record(now, *kept_ms)?
            }
        };
        if changed {
            if !change.is_about_record() {
                // Streams check their caller's rights again when this rises.
                self.auth.touch();
            }
            cx.changed = true;
        }
        done()
    }

    /// Makes a change of roles, and then has leaders, hosts and agents follow it.
    pub(super) fn enforcing_roles<T>(
        &mut self,
        cx: &mut Context<'_>,
        change: impl FnOnce(&mut Self, &mut Context<'_>) -> T,
    ) -> T {
        let before = self.clone();
        let outcome = change(self, cx);
        let differs = |state: &Self, user: &Principal| {
            before.roles().served_prefixes(user) != state.roles().served_prefixes(user)
        };
        for (node, host) in before.shards().hosts() {
            for set in &host.sets {
                if before.nodes().may_host_set(node, set) != self.nodes().may_host_set(node, set) {
                    self.shard_writer().follow_host_role(cx, node, set);
                }
            }
        }
        for (node, _) in before.agents().known() {
            if before.nodes().has_foreign_agent(node) != self.nodes().has_foreign_agent(node) {
                self.group_writer().reconsider_node(cx, node);
            }
        }
        let nodes = before.sessions().nodes().filter_map(|node| node.session);
        let agents = before.agents().present().map(|(_, agent)| agent.session);
        for session in nodes.chain(agents).filter_map(|id| before.session(id)) {
            if before.nodes().is_ownerless(session.key) && !self.access.is_guarded() {
                self.group_writer()
                    .follow_contender_role(cx, session.key.id, |_| false);
            }
            if differs(self, &session.principal) {
                self.group_writer()
                    .follow_contender_role(cx, session.key.id, |group| {
                        before.roles().may_serve(&session.principal, group.as_str())
                    });
                self.operation_writer().touch_operations(cx);
            }
        }
        outcome
    }

    /// Makes sessions ownerless if their certificate names no user. Such a client logs in with a
    /// password once access control is on, and then adopts its session.
    fn disown_sessions_of_strangers(&mut self) {
        if !self.has(Rule::NameOwners) {
            return;
        }
        let nobody = Principal::new(ANONYMOUS).expect("the name is well formed");
        let strangers = self.sessions.iter().filter(|session| {
            session.principal != nobody
                && self.lease_or_node_session(session.key.id).is_some()
                && self.auth.user(session.principal.as_str()).is_none()
        });
        for id in strangers.map(|session| session.key.id).collect::<Vec<_>>() {
            self.sessions.set_session_user(id, &nobody);
        }
    }

    fn adopt_session(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        user: &Principal,
    ) -> Result<(), Rejection> {
        if !self.nodes().is_ownerless(key) {
            return match self.nodes().is_of_another(user, key) {
                true => Err(denied(user, Action::RevokeSession, EVERYWHERE)),
                false => Ok(()),
            };
        }
        for group in self.groups.contended_by(key.id) {
            self.roles()
                .allow(user, Action::Contend, Some(group.key.name.as_str()))?;
        }
        let session = self.sessions.live(key);
        let node = session.and_then(|session| session.node.clone());
        let agent = self.operations.agents().node_of(key.id).cloned();
        let names = [node.map(Name::Node), agent.map(Name::Agent)];
        names
            .iter()
            .flatten()
            // A running node keeps its name, even if another team's agent was adopted first.
            .filter(|name| matches!(name, Name::Agent(_)) || self.roles().owner_of(name).is_some())
            .try_for_each(|name| self.roles().check_owner(name, user))?;
        self.sessions.set_session_user(key.id, user);
        self.group_writer()
            .follow_contender_role(cx, key.id, |_| false);
        for name in names.into_iter().flatten() {
            self.claim_name(name, user);
            self.operation_writer().touch_operations(cx);
        }
        Ok(())
    }

    /// Gives the names in use to their users, when access control or level 3 comes into force.
    pub(super) fn claim_live_names(&mut self) {
        let nodes = self.sessions.nodes().filter_map(|node| {
            let name = Name::Node(node.spec.name.clone());
            Some((name, node.session?))
        });
        let agents = self.operations.agents().present();
        let agents = agents.map(|(name, agent)| (Name::Agent(name.clone()), agent.session));
        let users = nodes.chain(agents).filter_map(|(name, session)| {
            Some((name, self.sessions.get(session)?.principal.clone()))
        });
        for (name, user) in users.collect::<Vec<_>>() {
            self.claim_name(name, &user);
        }
    }

    /// A user begins to use a name, and owns it from here on.
    pub(super) fn claim_name(&mut self, name: Name, user: &Principal) {
        let is_in_use = |name: &Name| match name {
            Name::Node(node) => self.sessions.node(node).is_some() || self.shards.is_host(node),
            Name::Agent(node) => self.operations.agents().present_on(node).is_some(),
        };
        self.access.claim(self.now(), name, user, is_in_use);
    }

    pub(super) fn change_names(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        command: &NameCommand,
    ) -> Outcome {
        match command {
            NameCommand::Release { node } => self.access.release_names(node)?,
            NameCommand::Adopt { session } => self.adopt_session(cx, *session, caller)?,
        }
        cx.changed = true;
        done()
    }

    pub(super) fn offer_steps(
        &mut self,
        cx: &mut Context<'_>,
        caller: &Principal,
        offer: &Offer<'_>,
    ) -> Outcome {
        let name = Name::Agent(offer.node.clone());
        self.roles().check_owner(&name, caller)?;
        let session = offer.session.id;
        (self.lease_or_node_session(session)).ok_or(Rejection::UnknownSession { session })?;
        let was_failing = self.nodes().is_failing(offer.node);
        if self.operation_writer().take_offer(cx, offer)? {
            self.claim_name(name, caller);
        }
        if self.nodes().is_failing(offer.node) != was_failing {
            self.group_writer().reconsider_holder(cx, offer.node);
        }
        done()
    }
}
