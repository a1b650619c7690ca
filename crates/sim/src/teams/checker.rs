//! Judges effects: who leads, hosts and runs what, and what was cut short. Roles and rules are
//! followed from what the users were told, never taken from the state.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{AccessChange, Command, Outcome, Rejection, Reply, State};
use quorate_types::{
    Action, ChangeNumber, GroupName, GroupSpec, NodeAdmission, OperationNumber, OverduePolicy,
    Phase, SessionId,
};

use crate::stores::Counts;

/// The checker's name, and what it found.
type Finding = Result<(), (&'static str, String)>;
/// Before and after an entry.
type States<'a> = (&'a State, &'a State);

/// A user's command that took effect.
#[derive(Clone, Copy)]
struct Made {
    by: &'static str,
    is_approved: bool,
}

#[derive(Default)]
pub(super) struct Checker {
    pub(super) users: BTreeMap<SessionId, &'static str>,
    pub(super) waiting: BTreeMap<ChangeNumber, (&'static str, Command)>,
    pub(super) counts: Counts,
    /// Users and prefixes. Each user has only one kind of role.
    roles: BTreeSet<(String, String)>,
    /// A rule stays here until its removal is approved.
    rules: BTreeSet<Action>,
    /// Groups that were rightly set to revoke an overdue handover.
    revoking: BTreeSet<GroupName>,
    /// Whether an operation since the last idle moment was rightly allowed to drain.
    may_drain: bool,
    /// Who has started each operation.
    operations: BTreeMap<OperationNumber, &'static str>,
}

impl Checker {
    pub(super) fn on_applied(
        &mut self,
        user: Option<&'static str>,
        command: Command,
        outcome: &Outcome,
        states: States<'_>,
    ) -> Finding {
        let made = user.and_then(|by| self.follow(by, command, outcome));
        self.check_roles(states)?;
        self.check_operations(made, states)?;
        self.check_tenures(made, states)?;
        self.check_nodes(made, states)?;
        self.may_drain &= states.1.operations().iter().any(|it| !it.1.is_over);
        Ok(())
    }

    pub(super) fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    fn has_role(&self, user: &str, group: &str) -> bool {
        self.roles
            .iter()
            .any(|(of, prefix)| of == user && group.starts_with(prefix.as_str()))
    }

    /// The groups that a session's user may serve: both teams' if it has no role, or two.
    fn team_of(&self, session: SessionId) -> &'static str {
        let user = self.users[&session];
        match (self.has_role(user, "a/"), self.has_role(user, "b/")) {
            (true, false) => "a/",
            (false, true) => "b/",
            _ => "",
        }
    }

    /// An operator reaches only the nodes and agents of its own team, and steers no other's work.
    fn check_operations(&mut self, made: Option<Made>, (before, after): States<'_>) -> Finding {
        let crosses = |what| Err(("teams_keep_to_their_nodes", what));
        for (number, operation) in after.operations().iter() {
            let Some(made) = made else { break };
            let by = *self.operations.entry(number).or_insert(made.by);
            let mut old = before.operations().iter();
            let was_running = old.any(|(old, it)| old == number && !it.progress.is_cancelled);
            let is_cancelled = was_running && operation.progress.is_cancelled;
            if is_cancelled && by != made.by && !self.has_role(made.by, "") {
                return crosses(format!("{} cancels operation {number} of {by}", made.by));
            }
        }
        for (node, agent) in after.agents().present() {
            let old = before.operations().orders_for(agent.session);
            let orders = after.operations().orders_for(agent.session);
            for order in orders.iter().filter(|order| !old.contains(order)) {
                let by = self.operations[&order.operation];
                let service = after.node(node).and_then(|node| node.session);
                let mut sessions = service.into_iter().chain([agent.session]);
                if !sessions.all(|session| self.has_role(by, self.team_of(session))) {
                    return crosses(format!("{by} runs a step on {node}"));
                }
                if !self.has_role(by, "") {
                    self.count("steps of a team");
                }
            }
        }
        Ok(())
    }

    fn is_allowed(&self, action: Action, made: Made) -> bool {
        made.is_approved || !self.rules.contains(&action)
    }

    fn follow(&mut self, by: &'static str, command: Command, outcome: &Outcome) -> Option<Made> {
        match (outcome, command) {
            (Err(Rejection::NeedsApproval { change, .. }), command) => {
                self.waiting.extend([(*change, (by, command))]);
            }
            (Err(Rejection::NameOwned { .. }), _) => self.count("names refused"),
            (Ok(Reply::SessionOpened { session, .. }), _) => self.users.extend([(session.id, by)]),
            (Ok(reply), Command::Decide { change, .. }) => {
                let (asker, command) = self
                    .waiting
                    .remove(&change)
                    .filter(|_| matches!(reply, Reply::Decided { .. }))?;
                return Some(self.learn(
                    command,
                    Made {
                        by: asker,
                        is_approved: by == "ann",
                    },
                ));
            }
            (Ok(_), command) => {
                return Some(self.learn(
                    command,
                    Made {
                        by,
                        is_approved: false,
                    },
                ));
            }
            (Err(_), _) => {}
        }
        None
    }

    fn learn(&mut self, command: Command, made: Made) -> Made {
        match command {
            Command::Access { change } => match change {
                AccessChange::Grant { user, grant } => {
                    self.roles.extend([(user.into(), grant.prefix)]);
                }
                AccessChange::Revoke { user, grant } => self
                    .roles
                    .retain(|it| *it != (user.to_string(), grant.prefix.clone())),
                AccessChange::Require {
                    action,
                    rule: Some(_),
                } => self.rules.extend([action]),
                AccessChange::Require { action, .. } if made.is_approved => {
                    self.rules.remove(&action);
                    self.count("rules removed with approval");
                }
                _ => {}
            },
            Command::CreateGroups { groups } => {
                for (group, spec) in groups {
                    self.revoking.remove(&group);
                    self.learn_spec(group, &spec, made);
                }
            }
            Command::UpdateGroup { group, spec, .. } => self.learn_spec(group, &spec, made),
            Command::StartOperation { .. } => {
                self.may_drain |= self.is_allowed(Action::Drain, made);
            }
            _ => {}
        }
        made
    }

    fn learn_spec(&mut self, group: GroupName, spec: &GroupSpec, made: Made) {
        if spec.handover_overdue == OverduePolicy::Abort {
            self.revoking.remove(&group);
        } else if self.is_allowed(Action::ForcedTransfer, made) {
            self.revoking.insert(group);
        }
    }

    fn check_role(&self, session: SessionId, does: &str, group: &str) -> Finding {
        let user = self.users[&session];
        match self.has_role(user, group) {
            true => Ok(()),
            false => Err((
                "teams_keep_to_their_groups",
                format!("{user} {does} {group} without a role"),
            )),
        }
    }

    fn check_roles(&mut self, (before, after): States<'_>) -> Finding {
        for group in after
            .groups()
            .iter()
            .filter(|it| it.phase != Phase::Revoking)
        {
            group.holder().map_or(Ok(()), |it| {
                self.check_role(it, "leads", group.key.name.as_str())
            })?;
        }
        for (name, shard) in after.shard_reader().iter() {
            let had = |node| {
                before
                    .shard_reader()
                    .shard(name)
                    .is_some_and(|it| it.replicas.iter().any(|it| it.node == node))
            };
            let new = shard.replicas.iter().filter(|it| !had(it.node.clone()));
            for session in new.filter_map(|it| after.node(&it.node)?.session) {
                self.check_role(session, "gets a replica of", name.as_str())?;
                self.count("replicas placed");
            }
        }
        for (_, agent) in after.agents().present() {
            for group in after
                .operations()
                .orders_for(agent.session)
                .into_iter()
                .flat_map(|it| it.arguments)
            {
                self.check_role(agent.session, "runs a step on", &group)?;
                self.count("steps on leaders");
            }
        }
        Ok(())
    }

    /// Checks an effect that a rule may guard.
    fn check_effect(
        &mut self,
        made: Option<Made>,
        (action, on): (Action, &str),
        counted: &'static str,
        what: &str,
    ) -> Finding {
        let made = made.filter(|it| self.is_allowed(action, *it) && self.has_role(it.by, on));
        let made = made.ok_or_else(|| {
            (
                "effects_are_approved",
                format!("{what} without the role or the approval for {action}"),
            )
        })?;
        if made.is_approved {
            self.count(counted);
        }
        Ok(())
    }

    fn check_tenures(&mut self, made: Option<Made>, (before, after): States<'_>) -> Finding {
        for group in after
            .groups()
            .iter()
            .filter(|it| it.phase == Phase::Revoking)
        {
            let name = &group.key.name;
            let is_overdue = made.is_none() && self.revoking.contains(name);
            if is_overdue
                || before
                    .group(name)
                    .is_some_and(|it| it.phase == Phase::Revoking)
            {
                continue;
            }
            match group
                .holder()
                .is_some_and(|it| self.has_lost_role(it, name, after))
            {
                true => self.count("tenures cut for a lost role"),
                false => self.check_effect(
                    made,
                    (Action::ForcedTransfer, name.as_str()),
                    "tenures cut with approval",
                    &format!("{name} was revoked"),
                )?,
            }
        }
        Ok(())
    }

    /// A host of shards loses its whole session with the role for one of its sets.
    fn has_lost_role(&self, session: SessionId, group: &GroupName, state: &State) -> bool {
        !self.has_role(self.users[&session], group.as_str()) || self.is_barred_host(session, state)
    }

    fn is_barred_host(&self, id: SessionId, state: &State) -> bool {
        let node = state
            .session(id)
            .filter(|it| it.revoked)
            .and_then(|it| it.node.as_ref());
        let mut sets = state
            .shards()
            .hosts()
            .filter(|it| Some(it.0) == node)
            .flat_map(|it| &it.1.sets);
        sets.any(|set| !self.has_role(self.users[&id], set.as_str()))
    }

    fn check_nodes(&mut self, made: Option<Made>, (before, after): States<'_>) -> Finding {
        for node in after
            .sessions()
            .nodes()
            .filter(|it| it.admission == NodeAdmission::Draining)
        {
            let (name, is_by_step) = (&node.spec.name, made.is_none() && self.may_drain);
            if !is_by_step
                && before
                    .node(name)
                    .is_some_and(|it| it.admission != node.admission)
            {
                // Without a session it leads nothing, and who owns its name is not followed here.
                let team = node.session.map_or("a/", |session| self.team_of(session));
                if made.is_some_and(|made| !self.has_role(made.by, "")) {
                    self.count("drains by a team");
                }
                self.check_effect(
                    made,
                    (Action::Drain, team),
                    "drains with approval",
                    &format!("{name} was drained"),
                )?;
            }
        }
        for id in before
            .sessions()
            .iter()
            .filter(|it| !it.revoked && made.is_some())
            .map(|it| it.key.id)
        {
            if after.session(id).is_none_or(|it| it.revoked) && !self.is_barred_host(id, after) {
                self.check_effect(
                    made,
                    (Action::RevokeSession, ""),
                    "sessions ended with approval",
                    &format!("session {id} was ended"),
                )?;
            }
        }
        Ok(())
    }
}
