//! Whether this copy stands for election, and with which priority.

use quorate_types::{ContenderSpec, FencingToken, ReplicaReport, ReplicaRole, Time};

use super::eligibility::Purpose;
use super::{Manager, Output};
use crate::driver::{Log, Observation, Role};
use crate::status::Status;

/// More than any difference of priorities in use.
const NEWER_PENALTY: i32 = 1 << 30;

impl Manager {
    /// Whether an operator has chosen another node's data.
    pub(super) fn is_passed_over(&self) -> bool {
        let winner = self.options.winner.as_ref();
        winner.is_some_and(|node| *node != self.settings.node)
    }

    /// Whether it is passed over, and keeps no primary writable any more.
    pub(super) fn stands_aside(&self, now: Time) -> bool {
        let seen = self.database.current(now);
        self.is_passed_over()
            && seen.is_some_and(|seen| seen.role == Role::Parked || !self.stored.is_managed)
            && !self.is_promised(now)
    }

    /// A database that is newer than another ranks below all that are not, since the other may be
    /// unable to copy it.
    pub(super) fn priority(&self, seen: &Observation) -> i32 {
        let is_older = |peer: &Status| !peer.version.is_empty() && peer.version < seen.version;
        match self.peers.all().any(is_older) {
            true if seen.priority > i32::MIN => seen
                .priority
                .saturating_sub(NEWER_PENALTY)
                .max(i32::MIN + 1),
            _ => seen.priority,
        }
    }

    /// Whether somebody else relies on the database, which has a history that the set lacks. A
    /// fence lets a primary take writes only for an agent.
    pub(super) fn is_in_use_elsewhere(&self) -> bool {
        self.database.last().is_some_and(|seen| {
            let Log::History { is_empty, .. } = seen.log else {
                return false;
            };
            let is_in_use = match seen.role {
                Role::Primary => seen.has_fence || !is_empty,
                _ => seen.role.is_linked(),
            };
            // An agent that has lost its file learns from its peers that the data is the set's.
            is_in_use && !self.stored.knows_history(&seen.log)
        })
    }

    /// Whether the vote of this restarted copy would elect older data than a recovery, for which all
    /// members are there. Only voters can win a poll.
    fn blocks_recovery(&self, now: Time) -> bool {
        let own = self
            .position(now)
            .filter(|own| self.stored.has_restarted_at(*own));
        let Some(set) = self.session.set().filter(|_| own.is_some()) else {
            return false;
        };
        let is_member =
            |peer: &&Status| set.member_on(&peer.node).is_some() && peer.position.is_some();
        let members = Vec::from_iter(self.peers.fresh(now).filter(is_member));
        let is_newer =
            |peer: &&Status| peer.position > own && peer.restart.is_none() && !peer.has_vote(set);
        self.session.leader().is_none()
            && self.leader(now).is_none()
            && members.len() + 1 == set.members.len()
            && members.iter().any(is_newer)
    }

    /// Takes the vote from a restarted copy that is out of date, as after a restore of its host. Any
    /// other gets it back, once enough members to make up a poll have been heard.
    pub(super) fn review_vote(&mut self, now: Time) {
        let (node, before) = (&self.settings.node, self.stored.data());
        let objects = |peer: &Status| self.stored.is_rolled_back(node, peer);
        if let Some(seen) = self.database.last()
            && (self.peers.all().any(objects) || self.blocks_recovery(now))
        {
            self.stored.replace_copy(seen, self.new_data_id(now));
        }
        if let Some((claim, set)) = self.stored.claim().zip(self.session.set()) {
            let is_member = |peer: &&Status| set.member_on(&peer.node).is_some();
            let is_witnessed =
                self.peers.all().filter(is_member).count() + 1 >= set.answers_needed();
            let is_valid = set.member_on(node).is_some_and(|own| own.data == claim);
            if is_witnessed || !is_valid {
                self.stored.settle_claim(is_valid);
            }
        }
        if self.stored.data() != before {
            self.session.report_soon(now);
            self.session
                .reopen_poll(self.stored.fence.max(FencingToken(self.stored.led.0 + 1)));
        }
    }

    /// Stands with this copy, and asks for it to become a member.
    pub(super) fn report_copy(&mut self, now: Time) {
        if !self.session.is_report_due(now) || !self.may(now, Purpose::Stand) {
            return;
        }
        let seen = self.database.last().expect("it is not failing");
        let assignment = self.session.assignment().expect("it has a replica");
        let shard = assignment.shard.clone();
        let data = self.stored.data().expect("the database was observed");
        let report = if assignment.standing != Some(data) {
            let mut spec = ContenderSpec {
                priority: self.priority(seen),
                ..ContenderSpec::default()
            };
            spec.configuration.endpoints = vec![seen.address.clone(), self.settings.port.clone()];
            // The first primary goes on serving until it is polled.
            self.stored.is_managed |= !assignment.set.members.is_empty();
            self.session.note_report(now, Some(spec.priority));
            ReplicaReport::Stand { shard, data, spec }
        } else if assignment.role == ReplicaRole::Loading && self.leader(now).is_some() {
            self.session.note_report(now, None);
            // It has to be a member before it may replicate, since `WAIT` counts every replica.
            // The leader confirms that only when other members have the earlier writes.
            ReplicaReport::Progress {
                shard,
                data,
                is_loaded: true,
            }
        } else {
            return;
        };
        self.outputs.push(Output::Report(report));
    }
}
