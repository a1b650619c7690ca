//! The first entry of a leader's term proves its election: it carries genuine votes of a quorum
//! (docs/internals/protocol.md, section 9).

use std::collections::BTreeMap;

use quorate_consensus::{Body, Configuration, Entry};
use quorate_coord::{Command, Envelope};
use quorate_keys::{PublicKey, Vote};
use quorate_types::ReplicaId;

use super::{Verdict, Violation};
use crate::reference::Quorum;

/// Elections whose votes were checked.
#[derive(Debug, Default)]
pub struct Votes {
    /// How many.
    pub checked: u64,
}

impl Votes {
    /// A server became leader, with this first entry of its term. `can_sign`: it knows that all
    /// servers can sign votes.
    ///
    /// # Errors
    /// If the votes in the entry do not elect it.
    pub fn on_leader(
        &mut self,
        leader: ReplicaId,
        first: &Entry<Envelope>,
        can_sign: bool,
        by: &Configuration,
        keys: &BTreeMap<ReplicaId, PublicKey>,
    ) -> Verdict {
        let broken = |what: String| Violation {
            checker: "votes_prove_elections",
            guarantee: "1: at most one leader per term, which the votes prove",
            what: format!("server {leader} leads term {}: {what}", first.term),
        };
        let command = match &first.body {
            Body::Command(envelope) => Some(&envelope.command),
            Body::OwnTerm | Body::Configuration(_) => None,
        };
        let Some(Command::Elected {
            leader: named,
            votes,
        }) = command
        else {
            return match can_sign {
                true => Err(broken("its first entry has no votes".to_owned())),
                false => Ok(()),
            };
        };
        self.checked += 1;
        let signed = votes.iter().filter(|(voter, signature)| {
            let vote = Vote {
                term: first.term,
                voter: *voter,
                candidate: leader,
            };
            keys.get(voter)
                .is_some_and(|key| vote.is_signed(key, signature))
        });
        let genuine: Vec<_> = signed.map(|(voter, _)| *voter).collect();
        if *named == leader && Quorum::Election.is_met(by, |id| genuine.contains(&id)) {
            return Ok(());
        }
        Err(broken(format!(
            "genuine votes are of {genuine:?}, all of {:?}",
            votes.iter().map(|(voter, _)| voter).collect::<Vec<_>>()
        )))
    }
}

#[cfg(test)]
mod tests {
    use quorate_consensus::VoterSet;
    use quorate_coord::RequestKey;
    use quorate_keys::{MemberKey, Vote};
    use quorate_types::{ClusterTime, ContractVersion, LogIndex, Principal, TraceId, WallTime};

    use super::*;
    use quorate_types::Term;

    #[test]
    fn an_election_without_a_quorum_of_genuine_votes_is_reported() {
        let ids = [1, 2, 3].map(ReplicaId);
        let key = |id: ReplicaId| MemberKey::from_seed(&[u8::try_from(id.0).unwrap(); 32]);
        let keys = ids.map(|id| (id, key(id).public())).into();
        let by = Configuration {
            incoming: VoterSet::majority(ids.into()),
            ..Configuration::default()
        };
        let vote = |voter, term| {
            let vote = Vote {
                term,
                voter,
                candidate: ids[0],
            };
            (voter, vote.sign(&key(voter)))
        };
        let first = |votes| Entry {
            index: LogIndex(9),
            term: Term(7),
            body: Body::Command(
                Envelope {
                    principal: Principal::new("quorate").unwrap(),
                    request: RequestKey::Internal,
                    trace: TraceId::default(),
                    wall: WallTime::default(),
                    cluster_time: ClusterTime::default(),
                    contract: ContractVersion(1),
                    command: Command::Elected {
                        leader: ids[0],
                        votes,
                    },
                }
                .into(),
            ),
        };
        let mut votes = Votes::default();
        let mut judge = |cast| votes.on_leader(ids[0], &first(cast), true, &by, &keys);
        assert!(judge(vec![vote(ids[0], Term(7)), vote(ids[2], Term(7))]).is_ok());
        assert!(judge(vec![vote(ids[0], Term(7)), vote(ids[2], Term(6))]).is_err());
        assert!(judge(vec![vote(ids[0], Term(7))]).is_err());
    }
}
