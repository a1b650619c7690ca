//! Under the freshest policy, a poll only elects after all contenders that were asked have
//! answered, or as many as the policy names (protocol, section 4): a contender without an answer
//! may have data that nobody else has. After a release at a known position, no answers are needed.
//! A group without `answers_min` passes over silent contenders only at the deadline; the answer of
//! the session that released is then enough, too.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coord::{Event, State};
use quorate_replica::AppliedEntry;
use quorate_types::{
    Cause, ClusterTime, DirectiveKind, ElectionPolicy, Phase, Predecessor, SessionKey, TenureId,
};

use super::{Verdict, Violation};
use crate::released_by::ReleasedBy;

/// Which contenders were asked, and which answered.
#[derive(Debug, Default)]
pub struct Polls {
    /// Contenders asked in a current poll, without those excused since.
    asked: BTreeMap<TenureId, BTreeSet<SessionKey>>,
    /// Contenders that sent an answer.
    answered: BTreeMap<TenureId, BTreeSet<SessionKey>>,
    deadlines: BTreeMap<TenureId, ClusterTime>,
    released_by: ReleasedBy,
    /// How many elections were checked.
    pub checked: u64,
}

impl Polls {
    /// A contender sends its answer.
    pub fn on_answering(&mut self, tenure: &TenureId, session: SessionKey) {
        // A late answer belongs to a poll that has ended.
        if self.asked.contains_key(tenure) {
            let answered = self.answered.entry(tenure.clone()).or_default();
            answered.insert(session);
        }
    }

    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a poll elected without enough answers.
    pub fn on_committed(&mut self, entry: &AppliedEntry, state: &State) -> Verdict {
        for event in &entry.events {
            match event {
                Event::Directive { session, directive } => match *directive.kind {
                    DirectiveKind::Poll { deadline_ms, .. } => {
                        let deadline = entry.cluster_time.plus_ms(deadline_ms);
                        self.deadlines.insert(directive.tenure.clone(), deadline);
                        let asked = self.asked.entry(directive.tenure.clone()).or_default();
                        asked.insert(*session);
                    }
                    DirectiveKind::Ended { .. } => {
                        if let Some(asked) = self.asked.get_mut(&directive.tenure) {
                            asked.remove(session);
                        }
                    }
                    _ => {}
                },
                Event::SessionEnded { session, .. } => {
                    for asked in self.asked.values_mut() {
                        asked.remove(session);
                    }
                }
                Event::Transition {
                    from: Phase::Polling,
                    cause,
                    tenure,
                    ..
                } => {
                    let asked = self.asked.remove(&tenure.key).unwrap_or_default();
                    let answered = self.answered.remove(&tenure.key).unwrap_or_default();
                    let group = state.group(&tenure.key.group);
                    let deadline = self.deadlines.remove(&tenure.key);
                    let awaits_all = group.is_some_and(|it| {
                        !matches!(
                            it.spec.policy,
                            ElectionPolicy::Freshest {
                                answers_min: Some(_)
                            }
                        )
                    });
                    let is_overdue = deadline.is_some_and(|it| it <= entry.cluster_time);
                    let has_leader = (self.released_by.session(&tenure.key.group_key()))
                        .is_some_and(|id| answered.iter().any(|it| it.id == id));
                    let is_complete = has_complete_release(entry, &tenure.key);
                    let is_excused = match awaits_all {
                        true => is_overdue && (has_leader || is_complete),
                        false => is_complete,
                    };
                    if *cause == Cause::Polled
                        && !is_excused
                        && let Some(needed) = needed(entry, &tenure.key, state, asked.len())
                    {
                        self.on_elected(&tenure.key, &asked, &answered, needed)?;
                    }
                }
                _ => {}
            }
            self.released_by.on_event(event);
        }
        Ok(())
    }

    fn on_elected(
        &mut self,
        tenure: &TenureId,
        asked: &BTreeSet<SessionKey>,
        answered: &BTreeSet<SessionKey>,
        needed: usize,
    ) -> Verdict {
        self.checked += 1;
        let heard = asked.intersection(answered).count();
        if heard >= needed {
            return Ok(());
        }
        Err(Violation {
            checker: "polls_are_answered",
            guarantee: "3: the new holder completes what the one before acknowledged (protocol, section 4, freshest policy)",
            what: format!(
                "{tenure:?} was granted after {heard} of {needed} answers; asked: {asked:?}, answered: {answered:?}"
            ),
        })
    }
}

/// How many answers an election needs. `None` if a change of the spec hides it.
fn needed(entry: &AppliedEntry, tenure: &TenureId, state: &State, asked: usize) -> Option<usize> {
    let key = tenure.group_key();
    let changes_spec =
        |event: &Event| matches!(event, Event::GroupUpdated { group } if *group == key);
    if entry.events.iter().any(changes_spec) {
        return None;
    }
    let group = state.group(&tenure.group)?;
    if group.key != key || group.spec_revision > entry.revision {
        return None;
    }
    Some(match group.spec.policy {
        ElectionPolicy::Freshest {
            answers_min: Some(answers_min),
        } => answers_min as usize,
        ElectionPolicy::Freshest { answers_min: None } | ElectionPolicy::Priority => asked,
    })
}

/// Whether the elected contender is told that its predecessor released at a known position.
pub(super) fn has_complete_release(entry: &AppliedEntry, tenure: &TenureId) -> bool {
    entry.events.iter().any(|event| {
        matches!(event, Event::Directive { directive, .. } if directive.tenure == *tenure
        && matches!(
            *directive.kind,
            DirectiveKind::Activate { predecessor: Some(predecessor), .. }
                | DirectiveKind::Prepare { predecessor: Some(predecessor), .. }
                if is_complete(predecessor)
        ))
    })
}

fn is_complete(predecessor: Predecessor) -> bool {
    predecessor.outcome == Cause::Released && predecessor.position.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    use quorate_types::{GroupName, Revision, SessionId, TenureNumber};

    #[test]
    fn an_election_that_did_not_wait_for_an_answer_is_reported() {
        let tenure = TenureId {
            group: GroupName::new("g").unwrap(),
            incarnation: Revision(1),
            number: TenureNumber(2),
        };
        let [a, b] = [1, 2].map(|id| SessionKey {
            id: SessionId(id),
            created: Revision(id),
        });
        let mut polls = Polls::default();
        polls.asked.insert(tenure.clone(), [a, b].into());
        polls.on_answering(&tenure, a);
        let answered = polls.answered[&tenure].clone();
        let asked = [a, b].into();
        assert!(polls.on_elected(&tenure, &asked, &answered, 2).is_err());
        assert!(polls.on_elected(&tenure, &asked, &answered, 1).is_ok());
        polls.on_answering(&tenure, b);
        let answered = polls.answered[&tenure].clone();
        assert!(polls.on_elected(&tenure, &asked, &answered, 2).is_ok());
    }
}
