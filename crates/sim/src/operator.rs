//! An operator who changes the membership: one change at a time, asked for again until its outcome
//! is known, as after a lost connection.

use std::time::Duration;

use quorate_consensus::{Configuration, MemberChange, Role, Standing};
use quorate_replica::{RefusedBecause, Request, Response};
use quorate_types::ReplicaId;

use crate::clock::Moment;
use crate::machine::replica_id;
use crate::stream::Origin;
use crate::world::{Event, World};

/// How long to wait for an answer.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long to wait before asking again after a refusal, or before the next change.
const PAUSE: Duration = Duration::from_millis(300);

/// The operator's current change.
#[derive(Debug, Default)]
pub(crate) struct Operator {
    /// Counts attempts; answers to earlier ones are ignored.
    asked: u64,
    /// The wanted change, and since when it is wanted.
    wish: Option<(MemberChange, Moment)>,
}

impl Operator {
    /// Since when the operator waits for its change.
    pub(crate) fn waits_since(&self) -> Option<Moment> {
        self.wish.as_ref().map(|(_, since)| *since)
    }
}

impl World {
    /// Asks for a change. If another one is pending, sends this one once, and ignores the answer.
    pub(crate) fn wish(&mut self, change: MemberChange) {
        if self.operator.wish.is_none() {
            self.operator.wish = Some((change, self.now));
            self.ask_for_wish();
        } else if let Some(leader) = self.leader() {
            self.call(leader, Origin::Nobody, asking_for(change));
        }
    }

    fn ask_for_wish(&mut self) {
        self.operator.asked += 1;
        let asked = self.operator.asked;
        let Some((change, _)) = &self.operator.wish else {
            return;
        };
        let request = asking_for(change.clone());
        let wait = match self.leader() {
            Some(leader) => {
                self.call(leader, Origin::Operator { asked }, request);
                PATIENCE
            }
            None => PAUSE,
        };
        self.at(self.now + wait, Event::Operator { asked });
    }

    /// Asks again, or draws the next change.
    pub(crate) fn on_operator(&mut self, asked: u64) {
        if self.operator.asked != asked {
            return;
        }
        if self.operator.wish.is_none() && self.is_calm() && !self.is_quiet() {
            let change = self.draw_harmless();
            self.operator.wish = change.map(|change| (change, self.now));
        }
        if self.operator.wish.is_some() {
            self.ask_for_wish();
        } else if !self.is_quiet() {
            self.at(self.now + PAUSE, Event::Operator { asked });
        }
    }

    /// Faults have ceased. From now on the operator only asks for changes that must be granted.
    pub(crate) fn calm_operator(&mut self) {
        if self.setup.spares > 0 {
            let asked = self.operator.asked;
            self.at(self.now + PAUSE, Event::Operator { asked });
        }
    }

    /// Handles a server's answer.
    pub(crate) fn operator_answered(&mut self, server: usize, asked: u64, response: &Response) {
        if self.operator.asked != asked {
            return;
        }
        let Some((change, since)) = self.operator.wish.clone() else {
            return;
        };
        let running = self.servers[server].running.as_ref();
        let replica = &running.expect("it answers").replica;
        let known = replica.configuration();
        // Other servers only forward what a leader said.
        let leads = replica.role() == Role::Leader && replica.consensus().is_settled();
        let must_undrain = needs_drained(known, &change, |id| self.is_member_up(id));
        let verdict =
            self.checkers
                .changes_told
                .on_answer(&change, response, leads.then_some(known));
        self.judge(verdict);
        if leads {
            self.check_drain(&change, since, response);
        }
        let is_over = match response {
            Response::Members(_) => true,
            Response::MembersRefused(refused) => match refused.because {
                RefusedBecause::Busy => false,
                RefusedBecause::QuorumLost if must_undrain => true,
                RefusedBecause::Behind | RefusedBecause::QuorumLost => !self.is_calm(),
                _ => true,
            },
            _ => false,
        };
        if is_over {
            self.operator.wish = None;
        }
        if !is_over || self.is_calm() {
            self.at(self.now + PAUSE, Event::Operator { asked });
        }
    }

    fn check_drain(&mut self, change: &MemberChange, asked_at: Moment, response: &Response) {
        let (
            MemberChange::Drain {
                id,
                is_forced: false,
            },
            Response::Members(members),
        ) = (change, response)
        else {
            return;
        };
        let hung = (self.servers.iter())
            .filter(|it| it.disk_stalled_since < asked_at && self.now < it.disk_stalled_until);
        let hung = Vec::from_iter(hung.map(|it| replica_id(it.index)));
        let verdict = self.checkers.drains.on_granted(*id, members, &hung);
        self.judge(verdict);
    }

    fn is_member_up(&self, id: ReplicaId) -> bool {
        let server = self.servers.iter().find(|at| replica_id(at.index) == id);
        server.is_some_and(|server| server.running.is_some() && !server.gone)
    }

    /// Draws a change that must be granted while all servers are well.
    fn draw_harmless(&mut self) -> Option<MemberChange> {
        let leader = self.leader()?;
        let known = self.running(leader)?.replica.configuration().clone();
        let is_up = |id: ReplicaId| self.is_member_up(id);
        let stops = |id: ReplicaId| {
            let stays = |voter| voter != id && is_up(voter) && !known.is_drained(voter);
            known.can_serve(stays)
        };
        let voters = known.voters();
        let others = voters.iter().copied().filter(|id| {
            *id != replica_id(leader) && !known.is_drained(*id) && !known.is_witness(*id)
        });
        let drained = voters.iter().copied().filter(|id| known.is_drained(*id));
        // Learners that are marked for promotion need no further order.
        let waits = |id: &ReplicaId| known.members[id].standing != Standing::Promoted;
        let learners = known.learners.iter().copied();
        let learners = learners.filter(|id| is_up(*id) && waits(id));
        let drains = others
            .filter(|id| stops(*id))
            .map(|id| MemberChange::Drain {
                id,
                is_forced: false,
            });
        let regions = [vec![], vec!["a".to_owned()]];
        let prefers = regions.map(|regions| MemberChange::Prefer { regions });
        let changes: Vec<MemberChange> = drains
            .chain(drained.map(|id| MemberChange::Undrain { id }))
            .chain(learners.map(|id| MemberChange::Promote { id }))
            .chain(prefers)
            .filter(|change| may_follow(&known, change))
            .collect();
        let at = self.random.usize(..changes.len().max(1));
        changes.into_iter().nth(at)
    }
}

/// Whether the configuration allows a change, regardless of which servers are up.
fn may_follow(known: &Configuration, change: &MemberChange) -> bool {
    known.plan(change).is_ok()
}

/// Whether the change's new quorum would need a drained voter, so that waiting cannot help.
fn needs_drained(
    known: &Configuration,
    change: &MemberChange,
    is_up: impl Fn(ReplicaId) -> bool,
) -> bool {
    let Some(next) = known.plan(change).ok().filter(Configuration::is_joint) else {
        return false;
    };
    let next = next.settled();
    let stays = |id| is_up(id) && !next.is_drained(id);
    next.voters().into_iter().any(|id| next.is_drained(id)) && !next.can_serve(stays)
}

fn asking_for(change: MemberChange) -> Request {
    Request::ChangeMembers {
        change: Box::new(change),
        dry_run: false,
    }
}
