//! Signed votes, and the keys that verify them (docs/internals/protocol.md#9-signed-votes).
//!
//! A candidate that knows that all servers can sign asks for signed votes, and puts them into the
//! first entry of its term. Votes that others relay count only with a valid signature.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_consensus::{Body, Message, Output as Order, Role};
use quorate_coord::{Command, Envelope, Rule};
use quorate_keys::{PublicKey, Signature, Vote};
use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::output::Output;
use crate::peer::PeerMessage;
use crate::replica::Replica;

/// How long to wait before this replica tells a leader its key again.
const TELL_KEY_EVERY: Duration = Duration::from_secs(5);

/// What a replica remembers of votes and keys.
#[derive(Debug, Default)]
pub(crate) struct Ballots {
    /// The term in which this replica stands or stood last.
    term: Term,
    /// Whether it asked for signed votes there.
    are_signed: bool,
    /// The votes that it got there, with its own.
    votes: BTreeMap<ReplicaId, Signature>,
    /// The servers' keys when it stood, as far as its log has them.
    keys: BTreeMap<ReplicaId, PublicKey>,
    /// Who asks for a signed vote in this step.
    pub(crate) asked_by: Option<ReplicaId>,
    /// Relayed votes that nobody signed.
    forged: u64,
    /// When to tell the leader this replica's key.
    tell_at: Time,
}

/// The servers' keys, as a leader learns them.
#[derive(Debug, Default)]
pub(crate) struct KeysHeard {
    keys: BTreeMap<ReplicaId, PublicKey>,
    /// The last entry that records keys.
    recorded_by: LogIndex,
}

impl Replica {
    fn can_sign(&self) -> bool {
        self.state.has(Rule::MemberKeys)
    }

    /// How many relayed votes were refused, because nobody signed them.
    #[must_use]
    pub fn forged_votes(&self) -> u64 {
        self.ballots.forged
    }

    /// Begins to gather votes if this replica has just stood for election.
    pub(crate) fn open_ballots(&mut self) {
        let term = self.consensus.term();
        if self.consensus.role() != Role::Candidate || self.ballots.term == term {
            return;
        }
        self.ballots.term = term;
        self.ballots.are_signed = self.can_all_sign();
        self.ballots.keys = self.newest_keys();
        self.ballots.votes.clear();
        if self.ballots.are_signed {
            let own = self.id();
            let vote = Vote {
                term,
                voter: own,
                candidate: own,
            };
            let signature = vote.sign(&self.config.key);
            self.ballots.votes.insert(own, signature);
            self.prepare_opening();
        }
    }

    /// Whether every voter can sign, as far as this candidate knows. After a restart it has applied
    /// little, but its log shows the level.
    fn can_all_sign(&self) -> bool {
        let level = self.level_logged().max(self.state.feature_level());
        let voters = self.consensus.configuration().voters();
        Rule::MemberKeys.holds_at(level)
            && voters
                .into_iter()
                .all(|voter| self.levels.may_support(voter, Rule::MemberKeys.level()))
    }

    /// The newest keys in the log, committed or not, or else in the state.
    fn newest_keys(&self) -> BTreeMap<ReplicaId, PublicKey> {
        let (applied, last) = (self.applied.index, self.consensus.last().index);
        let entries = self.consensus.entries(applied.next(), last).iter().rev();
        let mut logged = entries.filter_map(|entry| match &entry.body {
            Body::Command(envelope) => match &envelope.command {
                Command::MemberKeys { keys } => Some(keys.iter().copied().collect()),
                _ => None,
            },
            Body::OwnTerm | Body::Configuration(_) => None,
        });
        logged
            .next()
            .unwrap_or_else(|| self.state.members().keys().clone())
    }

    fn prepare_opening(&mut self) {
        let votes = self.ballots.votes.iter();
        let command = Command::Elected {
            leader: self.id(),
            votes: votes.map(|(voter, vote)| (*voter, *vote)).collect(),
        };
        let envelope = Self::own_envelope(self.state.cluster_time(), command);
        self.consensus.prepare_opening(self.wall.date(envelope));
    }

    /// The form in which a message of the protocol is sent.
    pub(crate) fn signed(&mut self, to: ReplicaId, message: Message<Envelope>) -> PeerMessage {
        match message {
            Message::VoteRequest { term, last } => {
                self.open_ballots();
                if self.ballots.are_signed {
                    PeerMessage::AskForVote { term, last }
                } else {
                    PeerMessage::Consensus(message)
                }
            }
            Message::VoteResponse {
                term,
                granted: true,
            } if self.ballots.asked_by == Some(to) => {
                let vote = Vote {
                    term,
                    voter: self.id(),
                    candidate: to,
                };
                let signature = vote.sign(&self.config.key);
                PeerMessage::Vote { term, signature }
            }
            _ => PeerMessage::Consensus(message),
        }
    }

    /// A vote arrived. It counts even if its signature cannot be verified: its voter sent it over a
    /// connection of its own, or [`is_genuine`](Self::is_genuine) has looked at it.
    pub(crate) fn on_vote(
        &mut self,
        now: Time,
        from: ReplicaId,
        (term, signature): (Term, Signature),
        orders: &mut Vec<Order<Envelope>>,
    ) {
        if self.consensus.role() == Role::Candidate && term == self.ballots.term {
            self.ballots.votes.insert(from, signature);
            self.prepare_opening();
        }
        let granted = true;
        let message = Message::VoteResponse { term, granted };
        self.consensus.on_message(now, from, message, orders);
    }

    /// Whether a relayed message is from whom it says. Only votes must be signed: nothing else can
    /// make two leaders in one term.
    pub(crate) fn is_genuine(&mut self, origin: ReplicaId, message: &PeerMessage) -> bool {
        let (term, signature) = match message {
            PeerMessage::Vote { term, signature } => (*term, Some(signature)),
            PeerMessage::Consensus(Message::VoteResponse {
                term,
                granted: true,
            }) => (*term, None),
            _ => return true,
        };
        // A server whose key nobody knows yet has just joined.
        let key = self.ballots.keys.get(&origin);
        let Some(key) = key.filter(|_| self.ballots.are_signed) else {
            return true;
        };
        let vote = Vote {
            term,
            voter: origin,
            candidate: self.id(),
        };
        let is_signed = signature.is_some_and(|signature| vote.is_signed(key, signature));
        self.ballots.forged += u64::from(!is_signed);
        is_signed
    }

    /// Tells the leader this replica's key until the state has it. A witness, which has no state,
    /// repeats it.
    pub(crate) fn tell_key(&mut self, now: Time, out: &mut Vec<Output>) {
        let own = self.id();
        let Some(to) = self.leader().filter(|leader| *leader != own) else {
            return;
        };
        if now < self.ballots.tell_at || !self.can_sign() {
            return;
        }
        self.ballots.tell_at = now + TELL_KEY_EVERY;
        let key = self.config.key.public();
        if self.state.members().keys().get(&own) != Some(&key) {
            let message = PeerMessage::Key(key);
            out.push(Output::Send { to, message });
        }
    }

    pub(crate) fn on_key(&mut self, from: ReplicaId, key: PublicKey) {
        if let Some(lead) = &mut self.lead {
            lead.keys.keys.insert(from, key);
        }
    }

    /// The leader records the keys of all members, if the state has others.
    pub(crate) fn record_keys(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let heard = &self.lead.as_ref().expect("only a leader records").keys;
        if heard.recorded_by > self.applied.index || !self.can_sign() || !self.may_propose(now) {
            return;
        }
        let own = (self.id(), self.config.key.public());
        let recorded = self.state.members().keys();
        let key_of = |id: ReplicaId| {
            let told = heard.keys.get(&id).or_else(|| recorded.get(&id));
            let key = if id == own.0 { Some(&own.1) } else { told };
            key.map(|key| (id, *key))
        };
        let members = self.consensus.configuration().replicas();
        let keys: Vec<_> = members.into_iter().filter_map(key_of).collect();
        let is_new = !keys
            .iter()
            .copied()
            .eq(recorded.iter().map(|(id, key)| (*id, *key)));
        if is_new && let Ok(index) = self.propose_own(now, Command::MemberKeys { keys }, orders) {
            let lead = self.lead.as_mut().expect("it still leads");
            lead.keys.recorded_by = index;
        }
    }
}
