//! Which servers form a quorum, counted without the shipping code.

use std::collections::BTreeMap;

use quorate_consensus::{Configuration, Shape, VoterSet};
use quorate_types::ReplicaId;

/// What a quorum decides.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Quorum {
    Election,
    Commit,
}

impl Quorum {
    /// Whether these servers suffice, in both halves of a joint configuration.
    pub(crate) fn is_met(self, by: &Configuration, holds: impl Fn(ReplicaId) -> bool) -> bool {
        let mut halves = by.outgoing.iter().chain([&by.incoming]);
        halves.all(|half| self.is_met_in(half, |id| holds(*id)))
    }

    /// Whether these servers suffice among one set of voters.
    pub(crate) fn is_met_in(self, voters: &VoterSet, holds: impl Fn(&ReplicaId) -> bool) -> bool {
        let count = |all: &[&ReplicaId]| all.iter().filter(|voter| holds(voter)).count();
        let all: Vec<&ReplicaId> = voters.voters.iter().collect();
        match &voters.shape {
            Shape::Majority => 2 * count(&all) > all.len(),
            Shape::Flexible { commit, election } => {
                count(&all)
                    >= usize::from(match self {
                        Self::Commit => *commit,
                        Self::Election => *election,
                    })
            }
            Shape::Regions { labels } => {
                let mut regions = BTreeMap::<&String, Vec<&ReplicaId>>::new();
                for (voter, region) in labels {
                    regions.entry(region).or_default().push(voter);
                }
                let won = regions.values().filter(|all| 2 * count(all) > all.len());
                2 * won.count() > regions.len()
            }
        }
    }
}
