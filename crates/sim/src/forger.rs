//! A server that answers candidates in the name of others, as if it relayed their votes: with votes
//! that it overheard in other terms, with none of their signatures, or with its own.

use std::collections::BTreeMap;

use quorate_consensus::Message;
use quorate_keys::{Signature, Vote};
use quorate_replica::PeerMessage;
use quorate_types::{ReplicaId, Term};

use crate::machine::{member_key, replica_id};
use crate::world::{Event, World};

/// The forger of a world, if it has one.
#[derive(Debug, Default)]
pub(crate) struct Forger {
    /// The server that forges votes now.
    pub(crate) server: Option<usize>,
    /// The last vote that each server was heard to cast.
    overheard: BTreeMap<ReplicaId, Signature>,
}

impl World {
    /// A server sends a message to another, which may be the forger.
    pub(crate) fn forge_votes(&mut self, from: usize, to: usize, message: &PeerMessage) {
        match message {
            PeerMessage::Vote { signature, .. } => {
                self.forger.overheard.insert(replica_id(from), *signature);
            }
            PeerMessage::AskForVote { term, .. } if self.forger.server == Some(to) => {
                self.answer_for_others(from, to, *term);
            }
            _ => {}
        }
    }

    fn answer_for_others(&mut self, candidate: usize, forger: usize, term: Term) {
        let Some(running) = &self.servers[candidate].running else {
            return;
        };
        // Votes of servers whose keys are not known yet cannot be told from forged ones.
        let known = running.replica.state().members().keys().keys().copied();
        let others: Vec<_> = known
            .filter(|id| ![candidate, forger].map(replica_id).contains(id))
            .collect();
        let target = replica_id(candidate);
        for voter in others {
            let vote = Vote {
                term,
                voter,
                candidate: target,
            };
            let own = vote.sign(&member_key(replica_id(forger)));
            let message = match (term.0 + voter.0) % 3 {
                0 => PeerMessage::Consensus(Message::VoteResponse {
                    term,
                    granted: true,
                }),
                1 => PeerMessage::Vote {
                    term,
                    signature: self.forger.overheard.get(&voter).copied().unwrap_or(own),
                },
                _ => PeerMessage::Vote {
                    term,
                    signature: own,
                },
            };
            self.stats.fault("vote forged");
            let at = self.now + self.network.base.delay_min;
            let generation = self.network.generation(forger, candidate);
            let message = Box::new(message.relayed(voter, target));
            let (from, to) = (forger, candidate);
            self.at(
                at,
                Event::Peer {
                    from,
                    to,
                    generation,
                    message,
                },
            );
        }
    }
}
