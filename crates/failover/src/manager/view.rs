//! What a manager shows to peers, clients and operators.

use quorate_types::{DataPosition, NodeHealth, NodeName, Time};

use super::{Manager, Peer};
use crate::driver::{Log, Outage, Role};
use crate::status::{NOT_IN_SYNC, Status, View};

impl Manager {
    pub(super) fn status(&self, now: Time) -> Status {
        let last = self.database.seen.as_ref().map(|it| &it.it);
        Status {
            node: self.settings.node.clone(),
            shard: self.stored.shard,
            data: self.stored.data(),
            address: last.map(|it| it.address.clone()),
            server_id: self.server_id().cloned(),
            role: last
                .filter(|_| !self.is_down(now))
                .map(|it| it.role.clone()),
            position: self.position(now),
            serving: self.serving(now),
            stopped: self.stopped,
            polled: self.polled(now),
            is_rejoining: now < self.rejoins_until,
            is_cut_off: self.is_cut_off(now),
            is_hung: self.is_down(now) && !self.database.is_dead(),
            is_hidden: last.is_some_and(|it| it.is_hidden),
            lineages: self.stored.lineages.clone(),
            promise: None,
            priority: last.map_or(0, |it| it.priority),
            attached: last.map_or(0, |it| it.attached),
            has_fence: last.is_some_and(|it| it.has_fence),
            problem: self.problem(now),
        }
    }

    /// Identifies the database's process. Another driver's `run` need not be unique.
    fn server_id(&self) -> Option<&String> {
        let seen = &self.database.seen.as_ref()?.it;
        matches!(seen.log, Log::History { .. }).then_some(&seen.run)
    }

    /// Another agent that manages the same process.
    fn twin(&self, now: Time) -> Option<&NodeName> {
        let id = self.server_id()?;
        let mut fresh = self.peers.values().filter(|it| self.is_fresh(now, it));
        let twin = fresh.find(|it| it.status.server_id.as_ref() == Some(id))?;
        Some(&twin.status.node)
    }

    /// Why this node cannot stand in for another.
    pub(super) fn problem(&self, now: Time) -> Option<String> {
        let seen = match (&self.database.seen, &self.database.outage) {
            (Some(seen), None) if !self.is_down(now) => &seen.it,
            (_, Some(Outage::Stopped(why))) => return Some(why.clone()),
            (_, Some(Outage::Unknown(why) | Outage::Refusing { why, .. }))
                if why != NodeHealth::DATABASE_SILENT =>
            {
                return Some(format!("{}{why}", NodeHealth::DATABASE_FAILS));
            }
            _ => return Some(NodeHealth::DATABASE_SILENT.into()),
        };
        if let Some(twin) = self.twin(now) {
            return Some(format!(
                "{twin} manages the same database; correct the address in one agent's file"
            ));
        }
        let problem = match self.reason_to_abstain(seen) {
            Some(reason) if !self.stored.is_managed => reason,
            _ if self.hosting.assignment.is_none() => "the servers have given it no replica",
            _ if self.unsaved_tail(now).is_some() => "its diverged writes are not saved yet",
            _ if !self.is_member() => "it is not a member of the replica set",
            _ if self.is_behind(now) => NOT_IN_SYNC,
            _ => return None,
        };
        Some(problem.into())
    }

    fn primary(&self, now: Time) -> Option<(String, Time)> {
        if let Some((peer, _)) = self.leader(now) {
            return Some((
                peer.status.address.clone()?,
                peer.asked_at + self.settings.ttl,
            ));
        }
        let seen = self.database.seen.as_ref()?;
        if self.serving(now).is_some() {
            return Some((seen.it.address.clone(), self.safe_until()));
        }
        // Until Quorate manages the set, name the primary that Redis itself replicates from.
        let has_no_members =
            (self.hosting.assignment.as_ref()).is_some_and(|it| it.set.members.is_empty());
        let is_taken_over = self.stored.is_managed || !(self.wishes.is_unfounded || has_no_members);
        let address = match &self.current(now).filter(|_| !is_taken_over)?.it.role {
            Role::Primary if seen.it.attached > 0 => &seen.it.address,
            Role::Following { address, is_linked } if *is_linked => address,
            _ => return None,
        };
        Some((address.clone(), seen.at + self.settings.ttl))
    }

    fn replicated(&self, peers: &[Status], own: &Status) -> Option<DataPosition> {
        let set = &self.hosting.assignment.as_ref()?.set;
        let members = peers.iter().chain([own]).filter(|it| it.has_vote(set));
        let mut positions: Vec<_> = members.filter_map(|it| it.position).collect();
        positions.sort_unstable();
        let newest = positions.last()?.token;
        positions
            .into_iter()
            .rev()
            .nth(set.acks as usize)
            .filter(|it| it.token == newest)
    }

    /// Until W members have joined the primary, a poll can still elect a copy with another history.
    fn final_history(&self, peers: &[Status], own: &Status) -> Option<(Vec<DataPosition>, u32)> {
        let (set, all) = (&self.hosting.assignment.as_ref()?.set, || {
            peers.iter().chain([own])
        });
        let end = all()
            .filter(|it| it.serving.is_some())
            .filter_map(|it| it.position)
            .max()?;
        let has_joined =
            |it: &&Status| it.has_vote(set) && it.position.is_some_and(|at| at.token == end.token);
        let is_final = all().filter(has_joined).count() > set.acks as usize;
        is_final.then(|| (self.stored.history(end), set.acks))
    }

    /// The replica set as this agent sees it.
    #[must_use]
    pub fn view(&self, now: Time) -> View {
        let shown = |peer: &Peer| {
            let mut status = peer.status.clone();
            if !self.is_fresh(now, peer) {
                (status.role, status.position, status.serving) = (None, None, None);
                status.is_hung = false;
            }
            status
        };
        let (own, peers) = (self.status(now), self.peers.values().map(shown));
        let peers: Vec<_> = peers.collect();
        let set = self.hosting.assignment.as_ref().map(|it| &it.set);
        let can_answer = |status: &&Status| {
            set.is_some_and(|it| status.has_vote(it))
                && status.serving.is_none()
                && !status.is_cut_off
        };
        View {
            replicated: self.replicated(&peers, &own),
            final_history: self.final_history(&peers, &own),
            has_unsaved_tail: self.has_unsaved_tail(),
            checked_at: self.database.checked_at,
            answers_available: peers.iter().chain([&own]).filter(can_answer).count(),
            answers_needed: set.map(|it| it.answers_needed()),
            primary: self.primary(now),
            own,
            peers,
        }
    }
}
