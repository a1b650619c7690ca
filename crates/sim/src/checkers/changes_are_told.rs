//! Operators get true answers about membership changes: a change is only reported as done when it
//! is, and only refused for a real reason. After a lost answer they may ask again, and a change
//! that was already made counts as done (docs/guides/members.md).
//!
//! This states what each change must achieve, in terms of the configuration after it. It does not
//! check refusals for a lost quorum: in the calm there are none.

use std::sync::Arc;

use quorate_consensus::{Configuration, MemberChange, NewShape, Shape};
use quorate_replica::{RefusedBecause, Response};
use quorate_types::ReplicaId;

use super::{Verdict, Violation};

/// Counts of what was checked.
#[derive(Debug, Default)]
pub struct ChangesTold {
    /// Changes that were reported as done.
    pub done: u64,
    /// Changes that were refused.
    pub refused: u64,
}

impl ChangesTold {
    /// A change was answered. `known` is the membership that the answering server knows to be
    /// committed, if it leads.
    ///
    /// # Errors
    /// If the answer is wrong.
    pub fn on_answer(
        &mut self,
        change: &MemberChange,
        response: &Response,
        known: Option<&Configuration>,
    ) -> Verdict {
        match response {
            Response::Members(now) => {
                self.done += 1;
                if is_so(change, now) {
                    return Ok(());
                }
                violated(format!(
                    "{change:?} was reported as done, but the membership is {now:?}"
                ))
            }
            Response::MembersRefused(refused) => {
                self.refused += 1;
                let Some(known) = known.filter(|known| !known.is_joint()) else {
                    return Ok(());
                };
                if has_reason(change, refused.because, known) {
                    return Ok(());
                }
                violated(format!(
                    "{change:?} was refused for a false reason by {known:?}: {:?}, {}",
                    refused.because, refused.why
                ))
            }
            _ => Ok(()),
        }
    }

    /// Compares the membership by which a server connects with `newest`, the one in its log.
    ///
    /// # Errors
    /// If they differ.
    pub fn on_told(
        &mut self,
        server: usize,
        told: Option<&(Arc<Configuration>, bool)>,
        newest: (&Arc<Configuration>, bool),
    ) -> Verdict {
        if told.is_some_and(|(told, committed)| (told, *committed) == newest) {
            return Ok(());
        }
        violated(format!(
            "server {} connects by {told:?}, but its log holds {newest:?}",
            server + 1
        ))
    }
}

fn was_removed(id: ReplicaId, now: &Configuration) -> bool {
    id < now.next_id() && !now.replicas().contains(&id)
}

/// Whether the membership is what the change asked for.
fn is_so(change: &MemberChange, now: &Configuration) -> bool {
    let votes = |id: &ReplicaId| now.incoming.voters.contains(id);
    let is = |id: &ReplicaId, drained| {
        let found = now.members.get(id);
        found.is_some_and(|member| member.drained == drained)
    };
    match change {
        MemberChange::AddLearner {
            id,
            member,
            is_witness,
        } => {
            let id = id.expect("the operator names it");
            let is_there = now.learners.contains(&id) && now.members.get(&id) == Some(member);
            is_there && now.witnesses.contains(&id) == *is_witness
        }
        MemberChange::Promote { id } => votes(id),
        MemberChange::Remove { id } => was_removed(*id, now),
        MemberChange::Replace { old, new } => was_removed(*old, now) && votes(new),
        MemberChange::Update { id, member } => now.members.get(id).is_some_and(|found| {
            let mut wanted = member.clone();
            wanted.drained = found.drained;
            *found == wanted
        }),
        MemberChange::UpdateIfUnchanged { id, member, .. } => {
            now.members.get(id).is_some_and(|found| {
                let mut wanted = member.clone();
                (wanted.drained, wanted.standing) = (found.drained, found.standing);
                *found == wanted
            })
        }
        MemberChange::Reshape { shape } => match (shape, &now.incoming.shape) {
            (NewShape::Majority, Shape::Majority) | (NewShape::Regions, Shape::Regions { .. }) => {
                true
            }
            (
                NewShape::Flexible { election, commit },
                Shape::Flexible {
                    election: to_elect,
                    commit: to_commit,
                },
            ) => (election, commit) == (to_elect, to_commit),
            _ => false,
        },
        MemberChange::Drain { id, .. } => is(id, true),
        MemberChange::Undrain { id } => is(id, false),
        MemberChange::Prefer { regions } => now.preferred_regions == *regions,
    }
}

/// Whether a refusal's reason is true.
fn has_reason(change: &MemberChange, because: RefusedBecause, known: &Configuration) -> bool {
    let named: Vec<ReplicaId> = match change {
        MemberChange::AddLearner { id, .. } => id.iter().copied().collect(),
        MemberChange::Replace { old, new } => vec![*old, *new],
        MemberChange::Promote { id }
        | MemberChange::Remove { id }
        | MemberChange::Update { id, .. }
        | MemberChange::UpdateIfUnchanged { id, .. }
        | MemberChange::Drain { id, .. }
        | MemberChange::Undrain { id } => vec![*id],
        MemberChange::Reshape { .. } | MemberChange::Prefer { .. } => Vec::new(),
    };
    let any = |is_it: &dyn Fn(&ReplicaId) -> bool| named.iter().any(is_it);
    let is_reason = match because {
        RefusedBecause::Unknown => any(&|id| !known.replicas().contains(id)),
        RefusedBecause::NotALearner => any(&|id| !known.learners.contains(id)),
        RefusedBecause::IdReused => any(&|id| *id < known.next_id()),
        RefusedBecause::Exists | RefusedBecause::Invalid => true,
        // These are temporary. `calm_is_served` finds who waits too long.
        RefusedBecause::Busy | RefusedBecause::Behind | RefusedBecause::QuorumLost => return true,
        RefusedBecause::NoChange => false,
    };
    is_reason && !is_so(change, known)
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "changes_are_told",
        guarantee: "operators learn the true outcome of a membership change, however often they ask",
        what,
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_consensus::VoterSet;
    use quorate_replica::MembersRefused;

    use super::*;

    fn of(voters: &[u64]) -> Configuration {
        let voters: BTreeSet<_> = voters.iter().copied().map(ReplicaId).collect();
        Configuration {
            incoming: VoterSet::majority(voters),
            next_id: ReplicaId(4),
            ..Configuration::default()
        }
    }

    fn told(change: &MemberChange, response: &Response, known: &[u64]) -> Verdict {
        ChangesTold::default().on_answer(change, response, Some(&of(known)))
    }

    #[test]
    fn what_is_said_to_be_done_and_is_not_is_reported() {
        let removal = MemberChange::Remove { id: ReplicaId(3) };
        let members = |voters| Response::Members(Arc::new(of(voters)));
        assert!(told(&removal, &members(&[1, 2]), &[1, 2]).is_ok());
        assert!(told(&removal, &members(&[1, 2, 3]), &[1, 2, 3]).is_err());
    }

    #[test]
    fn a_refusal_without_a_reason_is_reported() {
        let refused = |because| {
            Response::MembersRefused(MembersRefused {
                because,
                why: String::new(),
            })
        };
        let removal = |id| MemberChange::Remove { id: ReplicaId(id) };
        let unknown = refused(RefusedBecause::Unknown);
        assert!(told(&removal(9), &unknown, &[1, 2, 3]).is_ok());
        assert!(
            told(&removal(3), &unknown, &[1, 2, 3]).is_err(),
            "it is known"
        );
        assert!(told(&removal(3), &unknown, &[1, 2]).is_err(), "it is done");
        let undrain = MemberChange::Undrain { id: ReplicaId(3) };
        assert!(told(&undrain, &unknown, &[1, 2]).is_ok(), "it was removed");
        let lost = refused(RefusedBecause::QuorumLost);
        assert!(told(&removal(3), &lost, &[1, 2, 3]).is_ok());
    }
}
