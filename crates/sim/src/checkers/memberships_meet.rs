//! The membership changes one step at a time, the quorums of successive configurations intersect,
//! and no server leads that must not (guarantee 1; Raft thesis, sections 4.1 to 4.3).

use quorate_consensus::Configuration;
use quorate_types::ReplicaId;

use super::{Verdict, Violation};
use crate::reference::Quorum;

/// The committed configurations.
#[derive(Debug, Default)]
pub struct Memberships {
    current: Configuration,
    /// How many changes were checked.
    pub checked: u64,
    /// Those that removed a member.
    pub removals: u64,
}

impl Memberships {
    /// Sets the founding configuration.
    pub fn begin(&mut self, founding: Configuration) {
        self.current = founding;
    }

    /// The newest committed configuration.
    #[must_use]
    pub fn current(&self) -> &Configuration {
        &self.current
    }

    /// A configuration was committed. Called once for each, in order.
    ///
    /// # Errors
    /// If it may not follow the one before.
    pub fn on_committed(&mut self, next: &Configuration) -> Verdict {
        let before = std::mem::replace(&mut self.current, next.clone());
        self.checked += 1;
        if next.replicas().len() < before.replicas().len() {
            self.removals += 1;
        }
        if let Err(error) = next.check() {
            return violated(format!("{next:?} is not allowed: {error}"));
        }
        if next.epoch.0 != before.epoch.0 + 1 {
            return violated(format!(
                "version {} follows {}: two changes were under way at once",
                next.epoch, before.epoch
            ));
        }
        let is_final = before.outgoing.is_some();
        if is_final && (next.outgoing.is_some() || next.incoming != before.incoming) {
            return violated(format!("{next:?} does not complete {before:?}"));
        }
        if next.next_id() < before.next_id() {
            return violated(format!("ids from {} on are assigned again", next.next_id()));
        }
        if let Some(set) = apart(&before, next) {
            return violated(format!(
                "quorums do not meet: {set:?} can decide by one of {before:?} and {next:?}, the others by the other one"
            ));
        }
        Ok(())
    }

    /// A server became leader. `by` is the newest configuration in its log.
    ///
    /// # Errors
    /// If it must not lead.
    pub fn on_leader(&self, id: ReplicaId, by: &Configuration) -> Verdict {
        if by.is_witness(id) {
            return violated(format!("{id} leads, but is a witness: {by:?}"));
        }
        // A server with its own removal in its log may be elected by the others while none of them
        // knows that the removal was committed (thesis, section 4.2.2; script
        // removed_member_leads_once_more). Otherwise it lacks a committed entry.
        if self.current.was_removed(id) && by.epoch < self.current.epoch {
            return violated(format!(
                "{id} leads by {by:?}, though removed by {:?}",
                self.current
            ));
        }
        Ok(())
    }
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "memberships_meet",
        guarantee: "1: at most one leader per term; committed entries are never lost",
        what,
    })
}

/// Voters that can elect by one configuration while the others can decide by the other.
fn apart(one: &Configuration, other: &Configuration) -> Option<Vec<ReplicaId>> {
    let ids: Vec<ReplicaId> = one.voters().union(&other.voters()).copied().collect();
    let place = |id: ReplicaId| ids.binary_search(&id).ok();
    let sets = 0..1_u64 << ids.len();
    // Quorums only grow with members, so compare each set with all other servers.
    let is_apart = |set: &u64| {
        let has = |id| place(id).is_some_and(|at| set >> at & 1 == 1);
        let has_not = |id| place(id).is_some_and(|at| set >> at & 1 == 0);
        let by = |a: &Configuration, b: &Configuration| {
            Quorum::Election.is_met(a, has)
                && (Quorum::Election.is_met(b, has_not) || Quorum::Commit.is_met(b, has_not))
        };
        by(one, other) || by(other, one)
    };
    let set = sets.into_iter().find(is_apart)?;
    let member = |at: &usize| set >> at & 1 == 1;
    Some((0..ids.len()).filter(member).map(|at| ids[at]).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use quorate_consensus::VoterSet;
    use quorate_types::ConfigEpoch;

    use super::*;

    fn of(epoch: u64, incoming: &[u64], outgoing: Option<&[u64]>) -> Configuration {
        let set = |ids: &[u64]| {
            let ids: BTreeSet<ReplicaId> = ids.iter().copied().map(ReplicaId).collect();
            VoterSet::majority(ids)
        };
        Configuration {
            epoch: ConfigEpoch(epoch),
            incoming: set(incoming),
            outgoing: outgoing.map(set),
            next_id: ReplicaId(10),
            ..Configuration::default()
        }
    }

    fn follow(configurations: &[Configuration]) -> Verdict {
        let mut memberships = Memberships::default();
        memberships.begin(of(1, &[1, 2, 3], None));
        configurations
            .iter()
            .try_for_each(|next| memberships.on_committed(next))
    }

    #[test]
    fn joint_steps_pass() {
        let joint = of(2, &[4, 5], Some(&[1, 2, 3]));
        assert!(follow(&[joint, of(3, &[4, 5], None)]).is_ok());
    }

    #[test]
    fn a_jump_between_disjoint_sets_is_reported() {
        assert!(follow(&[of(2, &[4, 5, 6], None)]).is_err());
        assert!(follow(&[of(2, &[3, 4, 5], None)]).is_err());
    }

    #[test]
    fn a_removed_server_leads_only_by_what_removed_it() {
        let mut memberships = Memberships::default();
        let (before, joint, after) = (
            of(1, &[1, 2], None),
            of(2, &[1], Some(&[1, 2])),
            of(3, &[1], None),
        );
        memberships.begin(before);
        memberships.on_committed(&joint).unwrap();
        memberships.on_committed(&after).unwrap();
        assert!(memberships.on_leader(ReplicaId(2), &after).is_ok());
        assert!(memberships.on_leader(ReplicaId(2), &joint).is_err());
        assert!(memberships.on_leader(ReplicaId(1), &joint).is_ok());
    }

    #[test]
    fn two_changes_at_once_and_reused_ids_are_reported() {
        assert!(follow(&[of(3, &[1, 2, 3, 4], Some(&[1, 2, 3]))]).is_err());
        let mut reused = of(3, &[1, 2, 3], None);
        reused.next_id = ReplicaId(5);
        assert!(follow(&[of(2, &[1, 2, 3], None), reused]).is_err());
    }
}
