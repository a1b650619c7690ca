//! What the state knows of servers: their public keys, and the votes that elected the last leader.

use std::collections::BTreeMap;

use quorate_keys::{PublicKey, Signature, Vote};
use quorate_types::{ReplicaId, Term};
use serde::{Deserialize, Serialize};

use crate::reply::{Outcome, done};

/// An election among the servers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Election {
    /// The term that it began.
    pub term: Term,
    /// The elected server.
    pub leader: ReplicaId,
    /// Who voted for it, each with the signature of a [`Vote`].
    pub votes: Vec<(ReplicaId, Signature)>,
}

impl Election {
    /// The servers whose votes `keys` verify.
    pub fn verified<'a>(
        &'a self,
        keys: &'a BTreeMap<ReplicaId, PublicKey>,
    ) -> impl Iterator<Item = ReplicaId> + 'a {
        let is_genuine = |(voter, signature): &&(ReplicaId, Signature)| {
            let vote = Vote {
                term: self.term,
                voter: *voter,
                candidate: self.leader,
            };
            keys.get(voter)
                .is_some_and(|key| vote.is_signed(key, signature))
        };
        self.votes
            .iter()
            .filter(is_genuine)
            .map(|(voter, _)| *voter)
    }
}

/// The servers' keys, and their last election.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStore {
    keys: BTreeMap<ReplicaId, PublicKey>,
    election: Option<Election>,
}

impl MemberStore {
    /// The servers' public keys.
    #[must_use]
    pub fn keys(&self) -> &BTreeMap<ReplicaId, PublicKey> {
        &self.keys
    }

    /// The last election. `None` until one was held at the feature level that has signed votes.
    #[must_use]
    pub fn election(&self) -> Option<&Election> {
        self.election.as_ref()
    }

    pub(crate) fn record_keys(&mut self, keys: &[(ReplicaId, PublicKey)]) {
        self.keys = keys.iter().copied().collect();
    }

    pub(crate) fn record_election(
        &mut self,
        term: Term,
        leader: ReplicaId,
        votes: &[(ReplicaId, Signature)],
    ) -> Outcome {
        self.election = Some(Election {
            term,
            leader,
            votes: votes.to_vec(),
        });
        done()
    }
}
