//! Whoever is elected, or chosen as successor, may lead: its session lives and stands in the group,
//! its node is not cordoned or drained, has the required labels, and stays within its limits
//! (guarantee 9; `proto/quorate/v1/group.proto`).
//! A poll's highest answer is a floor, and may put a closed node first.
//! A closed or full node may also get back what it has released, if its successor fails.
//!
//! This keeps its own record of nodes, admissions and groups, from the commands in the log. It uses
//! none of the state's rules.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{Command, Envelope, Event, NodeSpec, Outcome, Reply, RequestKey};
use quorate_replica::AppliedEntry;
use quorate_types::{
    ClusterTime, DirectiveKind, GroupKey, GroupName, GroupSpec, NodeAdmission, NodeName, Phase,
    Report, SessionId, TenureId,
};

use super::polls_are_answered::has_complete_release;
use super::{Verdict, Violation};
use crate::poll_answers::Answers;
use crate::released_by::ReleasedBy;

/// A live session of a node.
#[derive(Debug)]
struct Process {
    spec: NodeSpec,
    revoked: bool,
    /// Its last request. Repeated ones have no effect.
    request: u64,
}

/// What groups, nodes and operators have said.
#[derive(Debug, Default)]
pub struct Eligible {
    processes: BTreeMap<SessionId, Process>,
    /// Operators' admissions of nodes, which outlive sessions.
    admissions: BTreeMap<NodeName, NodeAdmission>,
    /// Nodes that an operation may have drained, which `admissions` does not show.
    operated: BTreeSet<NodeName>,
    /// Whether any agent has registered. Only then can a leader return after its release.
    has_agents: bool,
    released_by: ReleasedBy,
    specs: BTreeMap<GroupName, GroupSpec>,
    /// The contenders of each group, without those that withdrew.
    standing: BTreeMap<GroupName, BTreeSet<SessionId>>,
    /// The elected session of each group, and whether it still prepares.
    held: BTreeMap<GroupKey, (SessionId, bool)>,
    answers: Answers,
    /// Until when a node may be cooling down in a group, because it was chosen or failed there.
    cooling: BTreeMap<(GroupName, NodeName), ClusterTime>,
    /// Choices that were checked.
    pub checked: u64,
    /// Those of nodes with a limit.
    pub limited: u64,
}

impl Eligible {
    /// Checks an entry when a server first applies it, with its command's outcome.
    ///
    /// # Errors
    /// If a session was chosen that may not lead.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: Option<&Envelope>,
        outcome: Option<&Outcome>,
    ) -> Verdict {
        let command = envelope.map(|envelope| &envelope.command);
        let has_effect = envelope.is_some_and(|envelope| self.is_new(&envelope.request))
            && outcome.is_some_and(Result::is_ok);
        if has_effect && let Some(Command::Contend { session, groups }) = command {
            let refused: &[_] = match outcome {
                Some(Ok(Reply::Partly { refused, .. })) => refused,
                _ => &[],
            };
            for (at, (group, _)) in groups.iter().enumerate() {
                if !refused.iter().any(|(refused, _)| *refused as usize == at) {
                    let standing = self.standing.entry(group.clone()).or_default();
                    standing.insert(session.id);
                }
            }
        }
        if has_effect && let Some(command) = command {
            self.note_failures(entry, command);
        }
        for event in &entry.events {
            self.on_event(entry, event, command)?;
            self.answers.on_event(event);
            self.released_by.on_event(event);
        }
        if has_effect && let Some(command) = command {
            self.answers.on_command(command);
        }
        match command {
            Some(Command::OfferSteps { .. }) => self.has_agents = true,
            // Deadlines fired earlier, and could still elect a session that withdraws here.
            Some(Command::Withdraw { session, groups }) if has_effect => {
                for group in groups {
                    self.standing
                        .entry(group.clone())
                        .or_default()
                        .remove(&session.id);
                }
            }
            // A holder that withdrew stays.
            Some(Command::AbortTransfer { group }) if has_effect => {
                let held = self.held.iter().find(|(key, _)| key.name == *group);
                if let Some((_, (session, _))) = held {
                    let standing = self.standing.entry(group.clone()).or_default();
                    standing.insert(*session);
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether a request is new. Only requests of sessions matter here.
    fn is_new(&mut self, request: &RequestKey) -> bool {
        let RequestKey::Session { session, seq } = request else {
            return true;
        };
        let Some(process) = self.processes.get_mut(&session.id) else {
            return true;
        };
        let is_new = *seq > process.request;
        process.request = process.request.max(*seq);
        is_new
    }

    fn on_event(
        &mut self,
        entry: &AppliedEntry,
        event: &Event,
        command: Option<&Command>,
    ) -> Verdict {
        match (event, command) {
            (
                Event::SessionOpened { session, .. },
                Some(Command::OpenSession {
                    node: Some(spec), ..
                }),
            ) => {
                let process = Process {
                    spec: spec.clone(),
                    revoked: false,
                    request: 0,
                };
                self.processes.insert(session.id, process);
            }
            (Event::SessionRevoked { session }, _) => {
                if let Some(process) = self.processes.get_mut(&session.id) {
                    process.revoked = true;
                }
            }
            (Event::SessionEnded { session, .. }, _) => {
                self.processes.remove(&session.id);
                for standing in self.standing.values_mut() {
                    standing.remove(&session.id);
                }
            }
            (
                Event::NodeChanged { node },
                Some(Command::AdmitNode {
                    node: of,
                    admission,
                }),
            ) if node == of => {
                self.admissions.insert(node.clone(), *admission);
                self.operated.remove(node);
            }
            (Event::NodeChanged { node }, Some(Command::Operations(_))) => {
                self.operated.insert(node.clone());
            }
            (Event::GroupCreated { group }, Some(Command::CreateGroups { groups })) => {
                let created = groups.iter().find(|(name, _)| *name == group.name);
                if let Some((name, spec)) = created {
                    self.specs.insert(name.clone(), spec.clone());
                }
            }
            (Event::GroupUpdated { group }, Some(Command::UpdateGroup { spec, .. })) => {
                self.specs.insert(group.name.clone(), spec.clone());
            }
            (Event::GroupDeleted { group }, _) => {
                self.specs.remove(&group.name);
                self.standing.remove(&group.name);
                self.held.remove(group);
            }
            (
                Event::Transition {
                    group,
                    from,
                    to,
                    tenure,
                    ..
                },
                _,
            ) => match (to, tenure.holder) {
                (Phase::Preparing | Phase::Active, Some(holder))
                    if matches!(from, Phase::Vacant | Phase::Polling) =>
                {
                    let prepares = *to == Phase::Preparing;
                    let is_needed = *from == Phase::Polling
                        && self.is_needed(entry, &tenure.key, holder, command)?;
                    let returns =
                        self.has_agents && self.released_by.session(group) == Some(holder);
                    let verdict = self.on_chosen(group, holder, is_needed || returns);
                    // Fresher data come before limits, unless everything was handed over.
                    if !returns
                        && (*from == Phase::Vacant
                            || has_complete_release(entry, &tenure.key) && !is_needed)
                    {
                        self.within_limits(group, holder, prepares)?;
                    }
                    self.held.insert(group.clone(), (holder, prepares));
                    return verdict;
                }
                (Phase::Vacant, _) => {
                    let successor = tenure.successor.as_ref().map(|it| &it.node);
                    for node in tenure.node.iter().chain(successor) {
                        self.note_cooling(entry, &group.name, node);
                    }
                    self.held.remove(group);
                }
                (Phase::Active, _) => {
                    if let Some((_, prepares)) = self.held.get_mut(group) {
                        *prepares = false;
                    }
                }
                _ => {}
            },
            (Event::Directive { session, directive }, _)
                if *directive.kind == DirectiveKind::CatchUp =>
            {
                return self.on_chosen(&directive.tenure.group_key(), session.id, false);
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether no contender that surely may lead has answered as high as a poll's winner.
    ///
    /// # Errors
    /// If the winner is below the highest answer.
    fn is_needed(
        &self,
        entry: &AppliedEntry,
        poll: &TenureId,
        winner: SessionId,
        command: Option<&Command>,
    ) -> Result<bool, Violation> {
        let mut latest = self.answers.clone();
        command.into_iter().for_each(|it| latest.on_command(it));
        let won_at = latest.of(poll).chain(self.answers.of(poll));
        let won_at = won_at
            .filter(|(by, _)| *by == winner)
            .map(|(_, at)| at)
            .max();
        let others = || self.answers.of(poll).filter(|(by, _)| *by != winner);
        // After a complete release, nobody has acknowledged data beyond the released position.
        if !has_complete_release(entry, poll)
            && let Some((by, at)) = others().find(|(_, at)| Some(*at) > won_at)
        {
            let why = format!("at {won_at:?}, although session {by} answered {at:?}");
            violated(&poll.group_key(), winner, &why)?;
        }
        let mut rivals = others().filter(|(_, at)| Some(*at) >= won_at);
        Ok(!rivals.any(|(by, _)| self.surely_may_lead(&poll.group, by, entry.cluster_time)))
    }

    fn surely_may_lead(&self, group: &GroupName, session: SessionId, now: ClusterTime) -> bool {
        let Some(Process { spec: node, .. }) = self.processes.get(&session) else {
            return false;
        };
        let has = |(key, value): (&String, &String)| node.labels.get(key) == Some(value);
        let cooling = self.cooling.get(&(group.clone(), node.name.clone()));
        (self.admissions.get(&node.name)).is_none_or(|it| *it == NodeAdmission::Open)
            && (self.specs.get(group)).is_some_and(|it| it.require.iter().all(has))
            && !self.operated.contains(&node.name)
            && (node.max_tenures, node.max_preparing) == (0, 0)
            && cooling.is_none_or(|until| *until < now)
    }

    fn note_failures(&mut self, entry: &AppliedEntry, command: &Command) {
        if let Command::Report { session, reports } = command
            && let Some(node) = self
                .processes
                .get(&session.id)
                .map(|it| it.spec.name.clone())
        {
            for (tenure, _) in reports.iter().filter(|(_, it)| *it == Report::Failed) {
                self.note_cooling(entry, &tenure.group, &node);
            }
        }
    }

    fn note_cooling(&mut self, entry: &AppliedEntry, group: &GroupName, node: &NodeName) {
        let longest_ms = self.specs.get(group).map_or(0, |it| it.cooldown_max_ms);
        let until = self
            .cooling
            .entry((group.clone(), node.clone()))
            .or_default();
        *until = entry.cluster_time.plus_ms(longest_ms).max(*until);
    }

    /// A session was chosen to lead a group, now or next. `is_needed`: its node may be closed.
    fn on_chosen(&mut self, group: &GroupKey, session: SessionId, is_needed: bool) -> Verdict {
        self.checked += 1;
        let Some(process) = self.processes.get(&session) else {
            return violated(group, session, "which has ended, or has no node");
        };
        if process.revoked {
            return violated(group, session, "which is revoked");
        }
        let stands = |all: &BTreeSet<SessionId>| all.contains(&session);
        if !self.standing.get(&group.name).is_some_and(stands) {
            return violated(group, session, "which does not stand there");
        }
        let admission = self
            .admissions
            .get(&process.spec.name)
            .filter(|_| !is_needed);
        if let Some(not_open) = admission.filter(|admission| **admission != NodeAdmission::Open) {
            let why = format!("whose node {:?} is {not_open:?}", process.spec.name);
            return violated(group, session, &why);
        }
        let require = self.specs.get(&group.name).map(|spec| &spec.require);
        let lacks =
            |(key, value): &(&String, &String)| process.spec.labels.get(*key) != Some(value);
        if let Some(label) = require.into_iter().flatten().find(lacks) {
            return violated(group, session, &format!("whose node lacks {label:?}"));
        }
        Ok(())
    }

    /// Checks the limits of an elected session's node, not counting this tenure.
    fn within_limits(&mut self, group: &GroupKey, session: SessionId, prepares: bool) -> Verdict {
        let Some(process) = self.processes.get(&session) else {
            return Ok(());
        };
        let held = self.held.values().filter(|(holder, _)| *holder == session);
        let (tenures, preparing) = (held.clone().count(), held.filter(|(_, p)| *p).count());
        let (most, most_preparing) = (process.spec.max_tenures, process.spec.max_preparing);
        self.limited += u64::from(most > 0);
        let is_full = |count: usize, most: u32| most > 0 && count >= most as usize;
        if is_full(tenures, most) || prepares && is_full(preparing, most_preparing) {
            let why = format!(
                "whose node holds {tenures} (at most {most}) and prepares {preparing} (at most {most_preparing})"
            );
            return violated(group, session, &why);
        }
        Ok(())
    }
}

fn violated(group: &GroupKey, session: SessionId, why: &str) -> Verdict {
    Err(Violation {
        checker: "elected_may_lead",
        guarantee: "9: only eligible contenders are elected, within the limits of their nodes",
        what: format!("{group:?} is given to session {session}, {why}"),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use quorate_coord::{Tenure, TenureOf};
    use quorate_types::{
        Cause, ClusterTime, ContractVersion, FencingToken, LogIndex, Principal, Revision,
        TenureNumber, Term, TraceId, WallTime,
    };
    use quorate_types::{ContenderSpec, SessionKey};

    use super::*;

    fn key(id: u64) -> SessionKey {
        SessionKey {
            id: SessionId(id),
            created: Revision(id),
        }
    }

    fn group(name: &str) -> GroupKey {
        GroupKey {
            name: GroupName::new(name).unwrap(),
            created: Revision(1),
        }
    }

    fn commit(eligible: &mut Eligible, command: Command, events: Vec<Event>) -> Verdict {
        let entry = AppliedEntry {
            index: LogIndex(1),
            term: Term(1),
            revision: Revision(1),
            cluster_time: ClusterTime(0),
            trace: TraceId(1),
            events,
        };
        let envelope = Envelope {
            principal: Principal::new("t").unwrap(),
            request: RequestKey::Unkeyed,
            trace: TraceId(1),
            wall: WallTime(0),
            cluster_time: ClusterTime(0),
            contract: ContractVersion(1),
            command,
        };
        let revision = Revision(1);
        let outcome = Ok(Reply::Done { revision });
        eligible.on_committed(&entry, Some(&envelope), Some(&outcome))
    }

    fn elected(name: &str, session: u64) -> Event {
        let tenure = Tenure {
            holder: Some(SessionId(session)),
            ..Tenure::new(TenureNumber(1), FencingToken(1), ClusterTime(0))
        };
        Event::Transition {
            group: group(name),
            from: Phase::Vacant,
            to: Phase::Active,
            cause: Cause::Elected,
            tenure: TenureOf {
                key: group(name).tenure(TenureNumber(1)),
                tenure: Arc::new(tenure),
            },
        }
    }

    /// Session 1 of node `a`, which may hold one tenure, stands in two groups.
    fn standing() -> Eligible {
        let mut eligible = Eligible::default();
        let node = NodeSpec {
            name: NodeName::new("a").unwrap(),
            labels: BTreeMap::new(),
            weight: 1,
            max_tenures: 1,
            max_preparing: 0,
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        };
        let ttl_ms = 1_000;
        let session = key(1);
        let open = Command::OpenSession {
            ttl_ms,
            node: Some(node),
        };
        let opened = Event::SessionOpened { session, ttl_ms };
        commit(&mut eligible, open, vec![opened]).unwrap();
        let groups = ["g", "h"]
            .map(|name| (group(name).name, ContenderSpec::default()))
            .into();
        let contend = Command::Contend { session, groups };
        commit(&mut eligible, contend, Vec::new()).unwrap();
        eligible
    }

    #[test]
    fn only_who_stands_and_is_open_is_elected() {
        let elect =
            |eligible: &mut Eligible| commit(eligible, Command::Advance, vec![elected("g", 1)]);
        assert!(elect(&mut Eligible::default()).is_err(), "no session");
        assert!(elect(&mut standing()).is_ok());
        let mut drained = standing();
        let node = NodeName::new("a").unwrap();
        let drain = Command::AdmitNode {
            node: node.clone(),
            admission: NodeAdmission::Draining,
        };
        commit(&mut drained, drain, vec![Event::NodeChanged { node }]).unwrap();
        assert!(elect(&mut drained).is_err(), "drained");
        let mut withdrawn = standing();
        let withdraw = Command::Withdraw {
            session: key(1),
            groups: vec![group("g").name],
        };
        commit(&mut withdrawn, withdraw, Vec::new()).unwrap();
        assert!(elect(&mut withdrawn).is_err(), "withdrawn");
        let mut revoked = standing();
        let session = key(1);
        let revoke = Command::RevokeSession {
            session: session.id,
        };
        commit(
            &mut revoked,
            revoke,
            vec![Event::SessionRevoked { session }],
        )
        .unwrap();
        assert!(elect(&mut revoked).is_err(), "revoked");
    }

    #[test]
    fn a_node_that_holds_as_many_as_it_may_is_not_elected() {
        let mut eligible = standing();
        let both = vec![elected("g", 1), elected("h", 1)];
        assert!(commit(&mut eligible, Command::Advance, both).is_err());
    }
}
