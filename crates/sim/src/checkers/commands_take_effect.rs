//! A command that succeeds has the promised effect, and a refusal gives a true reason
//! (`proto/quorate/v1`). Guarantee 5 only says that effects last.
//!
//! This states what each command promises, in terms of the state before and after its entry. Other
//! checkers cover who is elected (`elected_may_lead`, `best_contender_leads`) and the key space
//! (`key_space_follows_rules`).

use quorate_coord::{
    Command, Envelope, Event, Group, Outcome, Rejection, Reply, RequestKey, State,
};
use quorate_replica::AppliedEntry;
use quorate_types::{
    Cause, ChangeNumber, DeposeQuorum, GroupName, GroupSpec, NodeName, Phase, Report, SessionKey,
    TenureId, TransferMode,
};

use super::best_contender_leads::surely_electable;
use super::{Verdict, Violation};
use crate::lapses::Lapses;
use crate::step_history::StepHistory;

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct Effects {
    /// Commands that took effect.
    pub checked: u64,
    /// Refusals with a true reason.
    pub refused: u64,
    lapses: Lapses,
}

/// An entry, with the states before and after it.
struct Step<'a> {
    entry: &'a AppliedEntry,
    history: &'a StepHistory,
    before: &'a State,
    after: &'a State,
}

impl Effects {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If its command did not do what the answer says.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: &Envelope,
        outcome: &Outcome,
        history: &StepHistory,
        before: &State,
        after: &State,
    ) -> Verdict {
        let request = &envelope.request;
        let step = Step {
            entry,
            history,
            before,
            after,
        };
        let wrong = match outcome {
            Ok(reply) => {
                self.checked += 1;
                step.lacks(&envelope.command, reply)
            }
            Err(rejection) => {
                self.refused += 1;
                let has_lapsed =
                    self.lapses
                        .on_refusal(&envelope.command, rejection, [before, after]);
                let is_so = has_lapsed || step.has_reason(&envelope.command, request, rejection);
                (!is_so).then_some("the reason is false")
            }
        };
        wrong.map_or(Ok(()), |wrong| {
            Err(violation(format!(
                "entry {}: {:?} was answered with {outcome:?}, but {wrong}",
                entry.index, envelope.command
            )))
        })
    }
}

impl Step<'_> {
    /// The missing part of a command's effect.
    fn lacks(&self, command: &Command, reply: &Reply) -> Option<&'static str> {
        let after = self.after;
        let refused: &[(u32, Rejection)] = match reply {
            Reply::Partly { refused, .. } => refused,
            _ => &[],
        };
        let has_no_reason =
            |(at, rejection): &(u32, Rejection)| !self.refuses_one(command, *at, rejection);
        if refused.iter().any(has_no_reason) {
            return Some("a part was refused for a false reason");
        }
        let taken = |at: usize| refused.iter().all(|(refused, _)| *refused as usize != at);
        match command {
            Command::OpenSession { ttl_ms, node } => {
                let Reply::SessionOpened { session, .. } = reply else {
                    return Some("the answer names no session");
                };
                let Some(opened) = live(after, *session) else {
                    return Some("there is no such session");
                };
                let name = node.as_ref().map(|spec| &spec.name);
                let filed = name.and_then(|name| after.node(name));
                let is_filed = filed.map(|node| &*node.spec) == node.as_ref();
                (opened.ttl_ms != *ttl_ms || opened.node.as_ref() != name || !is_filed)
                    .then_some("the session differs from what was asked")
            }
            Command::CloseSession { session } => {
                live(after, *session).map(|_| "the session still lives")
            }
            Command::RevokeSession { session } => {
                let left = after.session(*session).filter(|session| !session.revoked);
                let leads = after
                    .groups()
                    .held_by(*session)
                    .any(|group| group.phase != Phase::Revoking);
                (left.is_some() || leads).then_some("the session was not revoked")
            }
            Command::ExpireSessions { sessions, .. } => {
                let lives = |session: &&SessionKey| live(after, **session).is_some();
                sessions.iter().find(lives).map(|_| "a session still lives")
            }
            Command::VacateTenures { tenures, .. } => {
                let lasts = |tenure: &TenureId| {
                    self.phase_of(tenure)
                        .is_some_and(|phase| phase == Phase::Revoking)
                };
                tenures.iter().any(lasts).then_some("a tenure still lasts")
            }
            Command::CreateGroups { groups } => {
                let is_there = |(name, spec): &(GroupName, GroupSpec)| self.has_spec(name, spec);
                (!groups.iter().all(is_there)).then_some("a group is missing or has another spec")
            }
            Command::UpdateGroup { group, spec, .. } => {
                (!self.has_spec(group, spec)).then_some("the group has another spec")
            }
            Command::DeleteGroup { group, .. } => {
                let left = after.group(group);
                let is_leaving = |left: &Group| left.deleting && left.phase == Phase::Revoking;
                left.filter(|left| !is_leaving(left))
                    .map(|_| "the group was not deleted")
            }
            Command::Contend { session, groups } => {
                let stands = |(_, (name, spec)): (usize, &(GroupName, _))| {
                    let spec: &quorate_types::ContenderSpec = spec;
                    let standing = after.group(name)?.contenders.get(&session.id)?;
                    let is_as_asked = standing.priority == spec.priority
                        && *standing.configuration == spec.configuration
                        && !standing.withdrawing;
                    is_as_asked.then_some(())
                };
                let mut asked = groups.iter().enumerate().filter(|(at, _)| taken(*at));
                asked
                    .any(|group| stands(group).is_none())
                    .then_some("the session does not stand as asked")
            }
            Command::Withdraw { session, groups } => {
                let mut standing = groups.iter().filter_map(|name| {
                    let group = after.group(name)?;
                    group.contenders.get(&session.id)
                });
                standing
                    .any(|contender| !contender.withdrawing)
                    .then_some("the session still stands")
            }
            Command::Report { session, reports } => {
                // Of several reports about one tenure, the last one counts.
                let is_last = |at: usize, tenure: &TenureId| {
                    let mut later = reports.iter().enumerate().skip(at + 1);
                    later.all(|(at, (other, _))| other != tenure || !taken(at))
                };
                let mut told = reports.iter().enumerate();
                told.find_map(|(at, (tenure, report))| {
                    let counts = taken(at) && is_last(at, tenure);
                    counts.then(|| self.ignores(*session, tenure, report))?
                })
            }
            Command::Transfer { group, to, mode } => self.stays(group, to.as_ref(), *mode),
            Command::AbortTransfer { group } => {
                let phase = after.group(group)?.phase;
                // The group may at once start to move again, to a better contender.
                let is_wanted = self.is_started_anew(group);
                (phase != Phase::Active && !is_wanted).then_some("the group is not active again")
            }
            Command::AdmitNode { node, admission } => {
                let found = after.node(node).map(|node| node.admission);
                (found.unwrap_or_default() != *admission)
                    .then_some("the node has another admission")
            }
            Command::Rebalance { moves_max, .. } => match reply {
                Reply::Moving { moves, .. } => (moves > moves_max).then_some("too many move"),
                _ => Some("the answer does not say how many groups move"),
            },
            Command::ReportFaulty {
                session, tenure, ..
            } => {
                let group = after.group(&tenure.group)?;
                let held = group.tenure.as_ref()?;
                let counts = held.reports.contains_key(&session.id);
                (held.number == tenure.number && group.phase != Phase::Revoking && !counts)
                    .then_some("the report is lost")
            }
            Command::WithdrawReport { session, tenure } => {
                let held = after.group(&tenure.group)?.tenure.as_ref()?;
                let counts = held.reports.contains_key(&session.id);
                (held.number == tenure.number && counts).then_some("the report still counts")
            }
            Command::GrantLease { .. } => match reply {
                Reply::LeaseGranted { session, .. } => live(after, *session)
                    .is_none()
                    .then_some("there is no lease"),
                _ => Some("the answer names no lease"),
            },
            Command::RevokeLease { id, .. } => after
                .session(quorate_types::SessionId(*id))
                .map(|_| "the lease is still there"),
            Command::MarkSilent { marks, .. } => {
                let mut marked = marks.iter().filter_map(|(key, left)| {
                    let session = live(after, *key).filter(|session| !session.revoked)?;
                    Some((session.silent_ms, *left.min(&session.ttl_ms)))
                });
                marked
                    .any(|(found, left)| found != Some(left))
                    .then_some("a mark is missing")
            }
            Command::UnmarkSilent { sessions, .. } => {
                let mut left = sessions.iter().filter_map(|key| live(after, *key));
                left.any(|session| session.silent_ms.is_some())
                    .then_some("a mark is left")
            }
            Command::RaiseFeatureLevel { level } => {
                (after.feature_level() < *level).then_some("the level is lower")
            }
            Command::Identify { .. } => {
                after.identity().is_none().then_some("there is no identity")
            }
            Command::MemberKeys { keys } => {
                let recorded = after.members().keys().iter().map(|(id, key)| (*id, *key));
                (!recorded.eq(keys.iter().copied())).then_some("a key is missing")
            }
            Command::Elected { leader, .. } => {
                let recorded = after.members().election().map(|election| election.leader);
                (recorded != Some(*leader)).then_some("the election is not recorded")
            }
            Command::StartOperation { plan } => {
                let mut operations = after.operations().iter();
                let is_there = operations.any(|(_, operation)| *operation.plan == *plan);
                (!is_there).then_some("there is no such operation")
            }
            Command::OfferSteps { session, node, .. } => {
                let mut agents = after.agents().present();
                let is_there = agents.any(|(at, agent)| at == node && agent.session == session.id);
                (!is_there).then_some("nobody works on the node")
            }
            // `steps_run_once` follows them.
            Command::SteerOperation { .. }
            | Command::ReportStep { .. }
            | Command::Operations(_)
            | Command::Overload(_)
            | Command::Divergences(_)
            | Command::Audit(_)
            | Command::Names(_) => None,
            // Only the world `zookeeper` sends these, and its clients judge them.
            Command::Tree(_) => None,
            Command::CreateShards { set, count, .. } => {
                let shards = after
                    .shard_reader()
                    .iter()
                    .filter(|(_, shard)| shard.set == *set);
                (shards.count() != *count as usize).then_some("a shard is missing")
            }
            Command::HostShards { session, .. } => {
                let node = after.session(session.id).and_then(|it| it.node.as_ref());
                let mut hosts = after.shards().hosts();
                let is_host =
                    hosts.any(|(name, host)| Some(name) == node && host.away_since.is_none());
                (!is_host).then_some("the node hosts no shards")
            }
            // `replicas_are_kept` follows them.
            Command::SteerShards { .. } | Command::ShardMerged { .. } | Command::Shards(_) => None,
            // `roles_are_obeyed` follows them.
            Command::Access { .. }
            | Command::AskForMembers { .. }
            | Command::Decide { .. }
            | Command::Advance
            | Command::Kv { .. }
            | Command::CompactKv { .. }
            | Command::Alarm { .. }
            | Command::Auth { .. } => None,
        }
    }

    /// The phase of a tenure, if it is its group's current one.
    fn phase_of(&self, tenure: &TenureId) -> Option<Phase> {
        let group = self.after.group(&tenure.group)?;
        (group.tenure_key().as_ref() == Some(tenure)).then_some(group.phase)
    }

    fn has_spec(&self, name: &GroupName, spec: &GroupSpec) -> bool {
        let found = self.after.group(name);
        found.is_some_and(|group| *group.spec == *spec)
    }

    /// How a report about a tenure failed to take effect.
    fn ignores(
        &self,
        session: SessionKey,
        tenure: &TenureId,
        report: &Report,
    ) -> Option<&'static str> {
        // A report about an ended tenure has no effect.
        let phase = self.phase_of(tenure)?;
        let held = self.after.group(&tenure.group)?.tenure.as_ref()?;
        let is_holder = held.holder == Some(session.id);
        let is_heard = match report {
            Report::Polled { position } => held
                .asked
                .get(&session.id)
                .is_none_or(|answer| *answer == Some(*position)),
            Report::Ready { .. } if is_holder => phase != Phase::Preparing,
            Report::Ready { position } => held
                .successor
                .as_ref()
                .is_none_or(|next| next.session != session.id || next.ready == Some(*position)),
            Report::Failed => {
                let succeeds = held.successor.as_ref().map(|next| next.session);
                // With a cool-down of 0, the same entry may choose a dismissed successor anew.
                let is_dismissed = self.entry.events.iter().any(|it| {
                    matches!(it, Event::Directive { session: to, directive }
                        if *to == session && directive.tenure == *tenure && *directive.kind == quorate_types::DirectiveKind::StandBy)
                });
                !is_holder
                    && (succeeds != Some(session.id) || is_dismissed)
                    && !held.asked.contains_key(&session.id)
            }
            Report::Released { .. } => false,
            Report::Declined => phase == Phase::Active,
        };
        (!is_heard).then_some("a report had no effect")
    }

    /// How a transfer failed to take effect.
    fn stays(
        &self,
        group: &GroupName,
        to: Option<&NodeName>,
        mode: TransferMode,
    ) -> Option<&'static str> {
        let (before, after) = (self.before.group(group)?, self.after.group(group)?);
        let held = after.tenure.as_ref();
        if let Some(to) = to {
            if self.is_full(before, to) {
                return Some("the node already holds as many tenures as it may");
            }
            let has_it = held.is_some_and(|tenure| tenure.node.as_ref() == Some(to));
            let is_next = after
                .pending
                .as_ref()
                .is_some_and(|p| p.to.as_ref() == Some(to));
            if !has_it && !is_next {
                return Some("the node is not the next holder");
            }
            let led_before = before.phase != Phase::Revoking
                && before.tenure.as_ref().and_then(|held| held.node.as_ref()) == Some(to);
            if led_before && self.is_ordered_away(before) {
                return Some("the node already held the group, and lost it");
            }
            if has_it && after.phase == Phase::Revoking && !is_next {
                return Some("the node loses the group, and is not the next holder");
            }
            if has_it {
                return None;
            }
        }
        let is_same = before.tenure_key() == after.tenure_key();
        let led = matches!(before.phase, Phase::Active | Phase::Draining);
        (mode == TransferMode::Force && is_same && led && after.phase != Phase::Revoking)
            .then_some("the holder's tenure was not revoked")
    }

    /// Whether a node had no room for another tenure, and no part in the group yet.
    fn is_full(&self, group: &Group, name: &NodeName) -> bool {
        let Some(node) = self.before.node(name) else {
            return false;
        };
        let holds = group.holder().is_some() && group.holder() == node.session;
        let succeeds = group.successor().map(|next| next.session);
        let has_part = holds || succeeds.is_some() && succeeds == node.session;
        let most = node.spec.max_tenures;
        !has_part && most > 0 && node.load.tenures >= most
    }

    /// Whether this entry moved the group's tenure by order. If the tenure ran out first, in the
    /// same entry, the order rightly ends that of another node.
    fn is_ordered_away(&self, before: &Group) -> bool {
        let held = before.tenure_key();
        self.entry.events.iter().any(|event| {
            matches!(event, Event::Transition { tenure, cause: Cause::Ordered, .. }
                if Some(&tenure.key) == held.as_ref())
        })
    }

    /// Whether this entry began a handover of the group.
    fn is_started_anew(&self, name: &GroupName) -> bool {
        self.entry.events.iter().any(|event| {
            matches!(event, Event::Transition { group, to, .. }
                if group.name == *name && *to != Phase::Active)
        })
    }

    /// Whether a refusal is true. Refused commands change nothing, so `after` is what they met.
    fn has_reason(&self, command: &Command, request: &RequestKey, rejection: &Rejection) -> bool {
        match rejection {
            Rejection::RequestOutOfOrder { session, seq, .. } => {
                let expected = self.after.session(*session).map(|s| s.request_seq + 1);
                expected != Some(*seq)
            }
            // Here it means a name without an owner, which `names_have_one_owner` judges.
            Rejection::UnknownNode { .. } if matches!(command, Command::Names(_)) => true,
            Rejection::StaleTerm => match command {
                Command::ExpireSessions { term, .. }
                | Command::VacateTenures { term, .. }
                | Command::MarkSilent { term, .. }
                | Command::UnmarkSilent { term, .. } => *term != self.entry.term,
                _ => false,
            },
            // Any command of an ended session is refused this way.
            Rejection::UnknownSession { session } => {
                let named = session_of(command, request);
                let found = self.after.session(*session);
                found.is_none_or(|found| named.is_some_and(|named| named != found.key))
            }
            Rejection::MayNotReport { group, session, .. } => {
                let found = self.after.group(group);
                found.is_some_and(|found| {
                    found.holder() == Some(*session)
                        || !found.contenders.contains_key(session)
                        || found.spec.depose_quorum == DeposeQuorum::Off
                })
            }
            Rejection::NotEligible { group, node, .. } => {
                let found = self.after.group(group);
                let session = self.after.node(node).and_then(|node| node.session);
                let is_eligible = found.zip(session).is_some_and(|(group, session)| {
                    surely_electable(self.after, self.history, group, session).is_some()
                });
                !is_eligible
            }
            _ => is_so(self.after, rejection),
        }
    }

    /// Whether the refusal of one part of a batch is true. The other parts took effect, so the
    /// reason may only have held in between.
    fn refuses_one(&self, command: &Command, at: u32, rejection: &Rejection) -> bool {
        if let (Command::Report { reports, .. }, Rejection::StaleTenure { .. }) =
            (command, rejection)
        {
            let (tenure, _) = &reports[at as usize];
            let current = |state: &State| {
                let group = state.group(&tenure.group);
                group.and_then(Group::tenure_key)
            };
            return [self.before, self.after]
                .into_iter()
                .any(|state| current(state).as_ref() != Some(tenure));
        }
        if let (Command::Report { session, reports }, Rejection::WrongPhase { .. }) =
            (command, rejection)
        {
            let (tenure, report) = &reports[at as usize];
            let states = [self.before, self.after];
            return states
                .into_iter()
                .any(|state| !may_report(state, *session, tenure, report));
        }
        is_so(self.before, rejection) || is_so(self.after, rejection)
    }
}

/// Whether a session may send this report about a tenure.
fn may_report(state: &State, session: SessionKey, tenure: &TenureId, report: &Report) -> bool {
    let group = state.group(&tenure.group);
    let Some(group) = group.filter(|group| group.tenure_key().as_ref() == Some(tenure)) else {
        return false;
    };
    let is_holder = group.holder() == Some(session.id);
    let succeeds = group
        .successor()
        .is_some_and(|next| next.session == session.id);
    let is_asked = group
        .tenure
        .as_ref()
        .is_some_and(|held| held.asked.contains_key(&session.id));
    match report {
        Report::Polled { .. } => is_asked,
        Report::Ready { .. } => {
            succeeds || is_holder && matches!(group.phase, Phase::Preparing | Phase::Active)
        }
        Report::Failed => succeeds || is_asked || is_holder && group.phase == Phase::Preparing,
        Report::Released { .. } => is_holder,
        Report::Declined => is_holder && group.phase == Phase::Draining,
    }
}

/// Whether the state matches a refusal. Reasons that take long to check are trusted.
fn is_so(state: &State, rejection: &Rejection) -> bool {
    match rejection {
        Rejection::UnknownGroup { group } => state.group(group).is_none(),
        Rejection::UnknownShards { set } => state.shards().sets().all(|(name, _)| name != set),
        Rejection::GroupExists { group, created } => state
            .group(group)
            .is_some_and(|found| found.key.created == *created),
        Rejection::GroupDeleting { group } => {
            state.group(group).is_some_and(|found| found.deleting)
        }
        Rejection::UnknownSession { session } => state.session(*session).is_none(),
        Rejection::SessionRevoked { session } => {
            state.session(*session).is_some_and(|found| found.revoked)
        }
        Rejection::NotANode { session } => state
            .session(*session)
            .is_some_and(|found| found.node.is_none()),
        Rejection::UnknownNode { node } => {
            let mut hosts = state.shards().hosts();
            state.node(node).is_none() || hosts.all(|(name, _)| name != node)
        }
        Rejection::NodeLive { node, session } => {
            let found = state.node(node).and_then(|node| node.session);
            let mut agents = state.agents().present();
            let works = agents.any(|(at, agent)| at == node && agent.session == *session);
            (found == Some(*session) || works) && state.session(*session).is_some()
        }
        Rejection::StaleTenure { tenure, current } => {
            let found = state.group(&tenure.group);
            found.is_some_and(|group| {
                group.tenure_key().as_ref() != Some(tenure)
                    && group.tenure.as_ref().map(|held| held.number) == *current
            })
        }
        Rejection::WrongPhase { group, phase, .. } => state
            .group(group)
            .is_some_and(|found| found.phase == *phase),
        Rejection::RevisionMismatch {
            group,
            expected,
            found,
        } => {
            let group = state.group(group);
            expected != found && group.is_some_and(|group| group.spec_revision == *found)
        }
        Rejection::NotEligible { .. }
        | Rejection::MayNotReport { .. }
        | Rejection::Kv(_)
        | Rejection::TreeSessionMoved
        | Rejection::TreeIncomplete
        | Rejection::TreeRestored { .. }
        | Rejection::TreeInUse { .. }
        | Rejection::CannotImport { .. }
        | Rejection::Denied { .. }
        | Rejection::NotGranted { .. }
        | Rejection::NoAdmin
        | Rejection::OwnChange { .. }
        | Rejection::NameOwned { .. }
        | Rejection::CannotSteer { .. }
        | Rejection::CannotSteerDivergence { .. }
        | Rejection::StaleStep { .. }
        | Rejection::CannotChangeShard { .. } => true,
        Rejection::UnknownOperation { operation } => {
            let mut operations = state.operations().iter();
            operations.all(|(number, found)| number != *operation || found.is_over)
        }
        Rejection::NeedsApproval { change, .. } => waits(state, *change),
        Rejection::UnknownChange { change } => !waits(state, *change),
        // The simulator's clients never cause these.
        Rejection::OutOfBounds { .. }
        | Rejection::ContractMismatch { .. }
        | Rejection::DedupWindowFull { .. }
        | Rejection::RequestOutOfOrder { .. }
        | Rejection::StaleTerm => false,
    }
}

fn waits(state: &State, change: ChangeNumber) -> bool {
    let mut waiting = state.access().waiting_changes(state.cluster_time());
    waiting.any(|(number, _)| number == change)
}

/// The session that a command concerns, or that sent it.
fn session_of(command: &Command, request: &RequestKey) -> Option<SessionKey> {
    match (command, request) {
        (_, RequestKey::Session { session, .. })
        | (
            Command::CloseSession { session }
            | Command::Contend { session, .. }
            | Command::Withdraw { session, .. }
            | Command::Report { session, .. }
            | Command::ReportFaulty { session, .. }
            | Command::WithdrawReport { session, .. }
            | Command::OfferSteps { session, .. }
            | Command::ReportStep { session, .. }
            | Command::HostShards { session, .. }
            | Command::ShardMerged { session, .. },
            _,
        ) => Some(*session),
        _ => None,
    }
}

fn live(state: &State, key: SessionKey) -> Option<&quorate_coord::Session> {
    state.session(key.id).filter(|session| session.key == key)
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "commands_take_effect",
        guarantee: "the contract: a command that succeeds takes effect, and a refusal gives a true reason",
        what,
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{
        ClusterTime, ContenderSpec, ContractVersion, Principal, Term, TraceId, WallTime,
    };

    use super::*;

    /// Applies a command, and has the checker judge it.
    fn apply(state: &mut State, at_ms: u64, command: Command) -> (Reply, Vec<Event>) {
        let envelope = Envelope {
            principal: Principal::new("t").unwrap(),
            request: RequestKey::Unkeyed,
            trace: TraceId(1),
            wall: WallTime(0),
            cluster_time: ClusterTime(at_ms),
            contract: ContractVersion(1),
            command,
        };
        let (before, index, mut events) = (state.clone(), state.applied().0.next(), Vec::new());
        let outcome = state.apply(index, Term(1), &envelope, &mut events);
        let entry = AppliedEntry {
            index,
            term: Term(1),
            revision: state.revision(),
            cluster_time: state.cluster_time(),
            trace: envelope.trace,
            events,
        };
        let verdict = Effects::default().on_committed(
            &entry,
            &envelope,
            &outcome,
            &StepHistory::default(),
            &before,
            state,
        );
        assert_eq!(verdict, Ok(()));
        (outcome.unwrap(), entry.events)
    }

    #[test]
    fn transfer_returns_a_group_to_the_node_whose_deadline_passes_in_the_same_entry() {
        let mut state = State::new();
        let group = GroupName::new("g").unwrap();
        let spec = GroupSpec {
            readiness: true,
            prepare_deadline_ms: 500,
            ..GroupSpec::default()
        };
        let groups = vec![(group.clone(), spec)];
        apply(&mut state, 0, Command::CreateGroups { groups });
        for name in ["a", "b"] {
            let node = Some(quorate_coord::NodeSpec {
                name: NodeName::new(name).unwrap(),
                labels: [].into(),
                weight: 1,
                max_tenures: 0,
                max_preparing: 0,
                contract_min: ContractVersion(1),
                contract_max: ContractVersion(1),
            });
            let (opened, _) = apply(&mut state, 0, Command::OpenSession { ttl_ms: 900, node });
            let Reply::SessionOpened { session, .. } = opened else {
                panic!("{opened:?}")
            };
            let groups = vec![(group.clone(), ContenderSpec::default())];
            apply(&mut state, 0, Command::Contend { session, groups });
        }
        let (to, mode) = (NodeName::new("a").ok(), TransferMode::Force);
        let (_, events) = apply(&mut state, 600, Command::Transfer { group, to, mode });
        let causes = events.iter().filter_map(|event| match event {
            Event::Transition { cause, tenure, .. } => {
                Some((tenure.node.as_ref()?.as_str(), *cause))
            }
            _ => None,
        });
        let expected = [
            ("a", Cause::Overdue),
            ("b", Cause::Elected),
            ("b", Cause::Ordered),
            ("a", Cause::Elected),
        ];
        assert_eq!(causes.collect::<Vec<_>>(), expected);
    }
}
