//! The rules about the servers: when to have a session, what its loss or a denied login means, and
//! which peers their answers name.

use quorate_types::{
    Assignment, FencingToken, NodeName, ReplicaDirective, ReplicaReport, ReplicaRole, TenureId,
    Time,
};

use super::Manager;
use super::eligibility::{Obstacle, Purpose};
use super::session::Session;
use crate::driver::{Observation, Role};
use crate::input::{Group, GroupAnswer, Output};

/// Where an agent's port is among its endpoints. The database's address comes first.
const PORT_ENDPOINT: usize = 1;

/// What this agent knows of the servers. Unlike [`Session`], it outlasts sessions.
#[derive(Debug, Default)]
pub(super) struct Servers {
    group: GroupState,
    /// Whether the last read of the group has failed at the login.
    refuses_login: bool,
    /// Whether a session is open, or being opened.
    has_session: bool,
    /// This node's condition at the last step.
    condition: Condition,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum GroupState {
    #[default]
    Unknown,
    Missing,
    /// With its newest tenure at the last read.
    Found(Option<(TenureId, FencingToken)>),
}

/// The parts of this node's status after whose change the group is read at once.
#[derive(Debug, Default, PartialEq, Eq)]
struct Condition {
    role: Option<Role>,
    /// The tenure that it serves, and whether only by promises.
    serving: Option<(FencingToken, bool)>,
    obstacle: Option<Obstacle>,
}

impl Servers {
    pub(super) fn lacks_group(&self) -> bool {
        self.group == GroupState::Missing
    }

    /// The id of a tenure, if it was the newest at the last read.
    pub(super) fn tenure(&self, token: FencingToken) -> Option<&TenureId> {
        match &self.group {
            GroupState::Found(Some((id, newest))) if *newest == token => Some(id),
            _ => None,
        }
    }

    pub(super) fn warning(&self) -> Option<String> {
        let text =
            "the servers refuse the agent's login; correct `login.password`, and reload the agent";
        self.refuses_login.then(|| text.into())
    }
}

impl Manager {
    pub(super) fn on_group_answer(&mut self, now: Time, answer: GroupAnswer) {
        self.servers.refuses_login = matches!(answer, GroupAnswer::LoginFailed { .. });
        match answer {
            GroupAnswer::Found(group) => self.on_group(now, *group),
            GroupAnswer::Missing => self.servers.group = GroupState::Missing,
            // A new password ends no session, so the tenure lasts as long as that does.
            GroupAnswer::LoginFailed { confirmed_until } if now < confirmed_until => {}
            GroupAnswer::Denied | GroupAnswer::LoginFailed { .. } => self.on_denied(now),
        }
    }

    /// Stops the primary. Otherwise its replicas' promises could keep it writable without a role.
    pub(super) fn on_denied(&mut self, now: Time) {
        if self.serving(now).is_some() {
            self.stop_leading(now, None);
        }
    }

    fn on_group(&mut self, now: Time, group: Group) {
        self.servers.group = GroupState::Found(group.tenure);
        self.session.note_contact(now);
        self.options = group.options;
        // A member's promises may count although it no longer contends.
        let is_gone = |node: &&NodeName| {
            group.contenders.iter().all(|(other, _)| other != *node)
                && (self.session.set()).is_some_and(|set| set.member_on(node).is_none())
        };
        for node in Vec::from_iter(self.peers.dialled().filter(is_gone).cloned()) {
            self.peers.remove(&node);
            self.stored.ports.remove(&node);
            self.stored.witnessed.remove(&node);
            self.outputs.push(Output::HangUp(node));
        }
        for (node, endpoints) in &group.contenders {
            self.add_peer(node, endpoints.get(PORT_ENDPOINT));
        }
    }

    pub(super) fn add_peer(&mut self, node: &NodeName, url: Option<&String>) {
        let Some(url) = url.filter(|_| *node != self.settings.node) else {
            return;
        };
        self.stored.ports.insert(node.clone(), url.clone());
        if self.peers.dial(node, url) {
            self.outputs.push(Output::Dial(node.clone(), url.clone()));
        }
    }

    pub(super) fn on_directives(&mut self, now: Time, directives: Vec<ReplicaDirective>) {
        let is_host = |directive: &_| matches!(directive, ReplicaDirective::Host(_));
        if !directives.iter().any(is_host) {
            self.unassign(now);
        }
        for directive in directives {
            self.on_directive(now, directive);
        }
    }

    pub(super) fn on_directive(&mut self, now: Time, directive: ReplicaDirective) {
        match directive {
            ReplicaDirective::Host(assignment) if assignment.shard.name == self.settings.shard => {
                self.on_assignment(now, *assignment);
            }
            // The data stays: only an operator deletes a database.
            ReplicaDirective::Delete(shard) => {
                if shard.name == self.settings.shard && self.stored.shard == Some(shard.id) {
                    self.unassign(now);
                }
                (self.outputs).push(Output::Report(ReplicaReport::Deleted { shard }));
            }
            _ => {}
        }
    }

    fn on_assignment(&mut self, now: Time, assignment: Assignment) {
        if let Some(leader) = &assignment.leader {
            self.add_peer(&leader.node, leader.endpoints.get(PORT_ENDPOINT));
        }
        if self.stored.shard != Some(assignment.shard.id) {
            self.stop_leading(now, None);
            self.stored.join_shard(assignment.shard.id);
            self.stopped = FencingToken::ZERO;
            self.peers.forget_answers();
            self.leader_seen = FencingToken::ZERO;
            // The name may be left from a deleted set with the same name.
            self.options.first_primary = None;
        }
        if let Some(leader) = &assignment.leader {
            self.raise_fence(leader.token);
            if leader.token > self.stored.led {
                self.rejoins_until = Time::ZERO;
            }
        }
        let is_newcomer = assignment.set.member_on(&self.settings.node).is_none();
        let follows = |seen: &Observation| matches!(seen.role, Role::Following { .. });
        if is_newcomer
            && assignment.role == ReplicaRole::Loading
            && !self.database.last().is_some_and(follows)
        {
            self.stored.begin_joining();
        }
        self.answers_needed = Some(assignment.set.answers_needed());
        self.session.assign(now, assignment);
        self.outputs.push(Output::ReadGroup);
    }

    fn unassign(&mut self, now: Time) {
        self.stop_leading(now, None);
        self.session = Session::default();
    }

    /// A primary goes on as if it were cut off from the servers, until a poll could succeed.
    pub(super) fn on_session_lost(&mut self, now: Time) {
        self.session.lose(now, FencingToken(self.stored.led.0 + 1));
        self.servers.has_session = false;
    }

    /// Opens or closes the session. Closing would end a tenure that may still take writes.
    pub(super) fn step_session(&mut self, now: Time) {
        let is_useful = self.has_tenure() || self.may(now, Purpose::HoldSession);
        let is_wanted = is_useful && !self.session.is_lost();
        let has_group = matches!(self.servers.group, GroupState::Found(_));
        if is_wanted && has_group && !self.servers.has_session {
            self.servers.has_session = true;
            let abandoned = self.abandoned_session();
            self.outputs.push(Output::OpenSession { abandoned });
        } else if !is_wanted && self.servers.has_session {
            self.servers.has_session = false;
            self.unassign(now);
            self.outputs.push(Output::CloseSession);
        }
    }

    /// Above all, a primary that has gone down waits to hear that the servers are there.
    pub(super) fn read_group_after_change(&mut self, now: Time) {
        let seen = self.database.last().filter(|_| !self.database.is_down(now));
        let condition = Condition {
            role: seen.map(|seen| seen.role.clone()),
            serving: (self.serving(now)).map(|serving| (serving.token, serving.is_on_promises)),
            obstacle: self.obstacle(now, Purpose::BeHealthy),
        };
        if condition != self.servers.condition {
            self.servers.condition = condition;
            self.outputs.push(Output::ReadGroup);
        }
    }
}
