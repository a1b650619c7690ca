//! What a manager shows to peers, clients and operators.

use quorate_types::{DataPosition, NodeName, ReplicaSet, Time};

use super::Manager;
use crate::driver::{Log, Observation, Role};
use crate::status::{Status, View};

impl Manager {
    pub(super) fn status(&self, now: Time) -> Status {
        let last = self.database.last();
        let is_down = self.database.is_down(now);
        Status {
            node: self.settings.node.clone(),
            shard: self.stored.shard,
            data: self.stored.data(),
            address: last.map(|seen| seen.address.clone()),
            server_id: self.server_id().cloned(),
            role: last.filter(|_| !is_down).map(|seen| seen.role.clone()),
            position: self.position(now),
            serving: self.serving(now),
            stopped: self.stopped,
            is_demoted: self.database.is_demoted(),
            polled: self.polled(now),
            asked: self.session.polled(now),
            is_leaving: self.leaving_since.is_some(),
            is_rejoining: now < self.rejoins_until,
            is_cut_off: self.session.is_cut_off(now),
            is_hung: is_down && !self.database.is_dead(),
            is_loading: self
                .database
                .current(now)
                .is_some_and(Observation::is_loading),
            is_hidden: last.is_some_and(|seen| seen.is_hidden),
            lineages: self.stored.lineages.clone(),
            restart: self.stored.last_restart(),
            witnessed: self.stored.witnessed.clone(),
            promise: None,
            link_promise: self.stored.link_promise,
            link_name: last.and_then(|seen| seen.link.name.clone()),
            version: last.map(|seen| seen.version.clone()).unwrap_or_default(),
            priority: last.map_or(0, |seen| seen.priority),
            attached: last.map_or(0, |seen| seen.attached),
            has_fence: last.is_some_and(|seen| seen.has_fence),
            problem: self.problem(now),
            warning: self.servers.warning(),
            weakness: last.and_then(|seen| seen.weakness.clone()),
        }
    }

    /// Identifies the database's process. Another driver's `run` need not be unique.
    pub(super) fn server_id(&self) -> Option<&String> {
        let seen = self.database.last()?;
        matches!(seen.log, Log::History { .. }).then_some(&seen.run)
    }

    /// Another agent that manages the same process.
    pub(super) fn twin(&self, now: Time) -> Option<&NodeName> {
        let id = self.server_id()?;
        let mut peers = self.peers.fresh(now);
        Some(&peers.find(|peer| peer.server_id.as_ref() == Some(id))?.node)
    }

    fn primary(&self, now: Time) -> Option<(String, Time)> {
        if let Some((peer, _)) = self.leader(now) {
            let address = peer.status.address.clone()?;
            return Some((address, peer.asked_at + self.settings.ttl));
        }
        if let (Some(lead), Some(_)) = (self.tenure.lead(), self.serving(now)) {
            let address = self.database.last()?.address.clone();
            return Some((address, self.safe_until(lead)));
        }
        if let Some(primary) = self.primary_by_links(now) {
            return Some(primary);
        }
        // Until Quorate manages the set, name the primary that Redis itself replicates from.
        let has_no_members = self.session.set().is_some_and(|set| set.members.is_empty());
        let is_taken_over =
            self.stored.is_managed || !(self.servers.lacks_group() || has_no_members);
        let seen = self.database.current(now).filter(|_| !is_taken_over)?;
        let address = match &seen.role {
            Role::Primary if seen.attached > 0 => &seen.address,
            Role::Following { address, is_linked } if *is_linked => address,
            _ => return None,
        };
        Some((address.clone(), self.database.silent_at()?))
    }

    /// Until W members have joined the primary, a poll can still elect a copy with another history.
    fn final_history(&self, all: &[&Status]) -> Option<(Vec<DataPosition>, u32)> {
        let set = self.session.set()?;
        let primaries = all.iter().filter(|node| node.serving.is_some());
        let end = primaries.filter_map(|node| node.position).max()?;
        let joined = member_positions(set, all).filter(|at| at.token == end.token);
        (joined.count() > set.acks as usize).then(|| (self.stored.history(end), set.acks))
    }

    /// The replica set as this agent sees it.
    #[must_use]
    pub fn view(&self, now: Time) -> View {
        let (own, peers) = (self.status(now), self.peers.statuses(now));
        let all: Vec<_> = peers.iter().chain([&own]).collect();
        let set = self.session.set();
        let can_answer = |node: &Status| {
            set.is_some_and(|set| node.has_vote(set)) && node.serving.is_none() && !node.is_cut_off
        };
        View {
            replicated: set.and_then(|set| replicated(set, &all)),
            final_history: self.final_history(&all),
            has_unsaved_tail: self.has_unsaved_tail(),
            checked_at: self.database.checked_at(),
            answers_available: all.iter().filter(|node| can_answer(node)).count(),
            answers_needed: set.map(ReplicaSet::answers_needed),
            is_paused: self.options.is_paused,
            primary: self.primary(now),
            own,
            peers,
        }
    }
}

fn member_positions(set: &ReplicaSet, all: &[&Status]) -> impl Iterator<Item = DataPosition> {
    let members = all.iter().filter(|node| node.has_vote(set));
    members.filter_map(|node| node.position)
}

/// The position that W + 1 members have reached in the newest tenure.
fn replicated(set: &ReplicaSet, all: &[&Status]) -> Option<DataPosition> {
    let mut positions: Vec<_> = member_positions(set, all).collect();
    positions.sort_unstable_by(|a, b| b.cmp(a));
    let reached = *positions.get(set.acks as usize)?;
    (reached.token == positions[0].token).then_some(reached)
}
