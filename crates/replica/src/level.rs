//! The feature level: when the leader raises it, that no client is served below the minimum, and
//! that no peer is sent what it cannot read (protocol, section 8).
//!
//! Deliberately absent: which command or format belongs to which level (`coord` and `codec`).

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_consensus::{Body, Entry, Output as Order};
use quorate_coord::{Command, Envelope, FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MIN};
use quorate_types::{ClusterTime, FeatureLevel, ReplicaId, Revision, Time};

use crate::call::{Refusal, Request};
use crate::output::Output;
use crate::peer::PeerMessage;
use crate::replica::Replica;

/// How long the first leader waits for absent founders. One that starts just after the others may
/// support less than they do.
const FOUNDER_WAIT: Duration = Duration::from_secs(1);

/// The highest level that each connected peer supports. Others may return with an older release.
#[derive(Debug, Default)]
pub(crate) struct Levels(BTreeMap<ReplicaId, FeatureLevel>);

impl Levels {
    pub(crate) fn note(&mut self, peer: ReplicaId, level: Option<FeatureLevel>) {
        match level {
            Some(level) => self.0.insert(peer, level),
            None => self.0.remove(&peer),
        };
    }

    /// Whether nothing is known that speaks against it.
    pub(crate) fn may_support(&self, peer: ReplicaId, level: FeatureLevel) -> bool {
        self.0.get(&peer).is_none_or(|known| *known >= level)
    }
}

/// The feature level that a server needs to read an entry.
#[must_use]
pub fn level_of(entry: &Entry<Envelope>) -> FeatureLevel {
    match &entry.body {
        Body::Command(envelope) => envelope.command.feature_level(),
        Body::OwnTerm | Body::Configuration(_) => FEATURE_LEVEL_FIRST,
    }
}

impl Replica {
    /// Whether clients may be served from this state. Until then, their calls wait.
    pub(crate) fn may_serve(&self) -> bool {
        self.state.feature_level() >= FEATURE_LEVEL_MIN && self.state.identity().is_some()
    }

    /// Raises the level as far as the members support it: voters of both halves, learners and
    /// witnesses, which all read the log.
    pub(crate) fn raise_level(&mut self, now: Time, orders: &mut Vec<Order<Envelope>>) {
        let logged = self.level_needed();
        if logged >= self.config.feature_level_max || !self.may_propose(now) {
            return;
        }
        let level = self.level_possible(now);
        if level <= logged {
            return;
        }
        let command = Command::RaiseFeatureLevel { level };
        if self.propose_own(now, command, orders).is_ok() {
            let lead = self.lead.as_mut().expect("it still leads");
            lead.level_logged = level;
        }
    }

    fn level_possible(&self, now: Time) -> FeatureLevel {
        let id = self.id();
        let if_absent = self.level_of_absent(now);
        let members = self.consensus.configuration().replicas().into_iter();
        let others = members.filter(|member| *member != id);
        let levels = others.map(|member| self.levels.0.get(&member).copied().unwrap_or(if_absent));
        levels.fold(self.config.feature_level_max, FeatureLevel::min)
    }

    /// The highest level that a disconnected member allows.
    fn level_of_absent(&self, now: Time) -> FeatureLevel {
        if !self.is_new_cluster() {
            // It may return as the previous release, but as no older one.
            return FEATURE_LEVEL_MIN;
        }
        // A founder that turns out to be older is refused, and has no data to lose.
        let lead = self.lead.as_ref().expect("only a leader raises the level");
        match now.since(lead.elected_at) < FOUNDER_WAIT {
            true => FEATURE_LEVEL_FIRST,
            false => FEATURE_LEVEL_MAX,
        }
    }

    /// Whether no command has had an effect yet.
    fn is_new_cluster(&self) -> bool {
        self.state.feature_level() == FEATURE_LEVEL_FIRST
            && self.state.cluster_time() == ClusterTime::default()
            && self.state.revision() == Revision::ZERO
    }

    /// Entries that are logged but not yet applied at the election may raise the level, too.
    pub(crate) fn level_logged(&self) -> FeatureLevel {
        let (applied, last) = (self.applied.index, self.consensus.last().index);
        let entries = self.consensus.entries(applied.next(), last).iter();
        let levels = entries.map(level_of);
        levels.max().unwrap_or(FEATURE_LEVEL_FIRST)
    }

    /// The level that a peer must support to be sent anything: the one in force, or at a leader the
    /// one in its log.
    fn level_needed(&self) -> FeatureLevel {
        let logged = self.lead.as_ref().map(|lead| lead.level_logged);
        self.state.feature_level().max(logged.unwrap_or_default())
    }

    /// Drops messages that peers cannot read, and all messages to peers that do not support the
    /// level. They must not hear a leader whose log they can never accept: if they are a majority,
    /// they elect another one, and the raise is undone.
    pub(crate) fn pass_over_older(&self, out: &mut Vec<Output>, since: usize) {
        if self.levels.0.values().all(|of| *of >= FEATURE_LEVEL_MAX) {
            return;
        }
        let needed = self.level_needed();
        let follows = |peer: &ReplicaId, level: FeatureLevel| {
            let known = self.levels.0.get(peer);
            known.is_none_or(|known| *known >= level.max(needed))
        };
        let ordered = out.split_off(since);
        out.extend(ordered.into_iter().filter(|output| {
            match output {
                Output::Send { to, message } | Output::SendAfterPersist { to, message, .. } => {
                    let target = match message {
                        PeerMessage::Relayed { target, .. } => target,
                        _ => to,
                    };
                    follows(to, message.feature_level()) && follows(target, FEATURE_LEVEL_FIRST)
                }
                Output::SendSnapshotChunk { to, through, .. }
                | Output::SendUnloaded { to, through, .. } => [Some(to), through.as_ref()]
                    .into_iter()
                    .flatten()
                    .all(|peer| follows(peer, FEATURE_LEVEL_FIRST)),
                _ => true,
            }
        }));
    }

    /// Refuses a client's command that other servers may not be able to read yet. A command of
    /// the minimum level is never refused: it waits until this replica serves.
    pub(crate) fn refuse_newer(&self, request: &Request) -> Option<Refusal> {
        let (needed, in_force) = (request.feature_level(), self.state.feature_level());
        (needed > in_force.max(FEATURE_LEVEL_MIN))
            .then_some(Refusal::FeatureLevel { needed, in_force })
    }
}
