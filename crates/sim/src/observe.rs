//! What checkers see of a server besides its outputs: inputs before a step, and counts after it.
//! Frequent checks are cheap, and expensive ones are rare.

use std::time::Duration;

use quorate_consensus::{Body, Entry, Message, Payload, PeerState, Role};
use quorate_coord::{Command, Envelope, HISTORY_MAX, Rule};
use quorate_replica::{AppliedEntry, Input, PeerMessage, Request};

use quorate_types::Term;

use crate::checkers::Verdict;
use crate::checkers::bounded_queues::Look;
use crate::checkers::commits_are_told_sparingly::Heartbeat;
use crate::checkers::relayed_messages_end::OnWay;
use crate::elections::Outcome;
use crate::machine::{member_key, replica_id};
use crate::setup::Clocks;
use crate::world::World;

/// The most calls that may wait at a server.
pub(crate) const CALLS_MAX: usize = 1_000;
/// The most appends in flight to a peer.
pub(crate) const APPENDS_IN_FLIGHT_MAX: usize = 16;
/// The most uncommitted bytes that a leader allows.
pub(crate) const UNCOMMITTED_BYTES_MAX: usize = 1 << 20;
pub(crate) const CATCH_UP_BYTES_MAX: u64 = 1 << 20;

/// How many steps pass between looks at a server's queues.
const LOOK_EVERY: u64 = 61;
/// How many of these looks pass between looks at all its groups.
const LOOK_AT_GROUPS_EVERY: u64 = 16;
/// The most messages that may wait for a sync: appends, heartbeats and answers of six peers.
const HELD_MAX: u64 = 4_096;
/// The period over which messages are counted.
const COUNTED_FOR: Duration = Duration::from_secs(1);
/// The most messages that a server may send to peers in that period.
const SENT_MAX: u64 = 10_000;
/// The most cool-downs kept per group.
const COOLDOWNS_MAX: u64 = 16;

impl World {
    /// A server is sending a message to a peer.
    pub(crate) fn observe_sent(&mut self, from: usize, to: usize, message: &PeerMessage) {
        let now = self.now;
        if let Some(running) = self.running(from) {
            let (since, count) = running.sent;
            running.sent = match now.since(since) < COUNTED_FOR {
                true => (since, count + 1),
                false => (now, 1),
            };
        }
        if let Some(on_way) = on_way(message) {
            let verdict = self.checkers.relayed.on_sent(from, on_way);
            self.judge(verdict);
        }
        if let PeerMessage::Consensus(Message::HeartbeatResponse { echo, .. }) = message
            && !echo.floor.is_zero()
        {
            self.checkers.timing.asked += 1;
        }
        if let PeerMessage::Consensus(Message::Heartbeat {
            term,
            commit,
            round,
            sent_at,
            ..
        }) = message
        {
            let heartbeat = Heartbeat {
                term: *term,
                round: *round,
                commit: *commit,
                sent_at: *sent_at,
            };
            let verdict = self.checkers.told.on_heartbeat((from, to), heartbeat);
            // After applying a large entry, a leader reports the commits behind it one by one.
            if self.setup.apply_effort_max == usize::MAX {
                self.judge(verdict);
            }
        }
    }

    /// A server is about to take an input.
    pub(crate) fn observe_input(&mut self, server: usize, input: &Input) {
        let now = self.now;
        let Some(running) = &self.servers[server].running else {
            return;
        };
        let replica = &running.replica;
        let leads = (replica.role() == Role::Leader).then(|| replica.term());
        let to_hand_on = match input {
            Input::Peer { message, .. } => on_way(message),
            _ => None,
        };
        self.checkers.relayed.on_input(server, to_hand_on);
        let ends = &mut self.checkers.ends;
        if leads.is_some() {
            ends.on_leader_step(now, server, self.setup.timing.heartbeat_interval);
        } else {
            ends.on_follower_step(now, server);
        }
        let calls = match input {
            Input::Calls(calls) => calls,
            Input::Peer { message, .. } => {
                let said = match message {
                    PeerMessage::Relayed {
                        target, message, ..
                    } if *target == replica.id() => message,
                    other => other,
                };
                let (PeerMessage::Forward { calls, .. } | PeerMessage::ForwardAfter { calls, .. }) =
                    said
                else {
                    return;
                };
                calls
            }
            _ => return,
        };
        for (_, request) in calls {
            if let Request::KeepAlive { session, .. } = request {
                ends.on_heard(now, *session, leads);
            }
        }
    }

    /// A server has stepped, but has not carried out any output yet.
    pub(crate) fn observe_commit(&mut self, server: usize) {
        let running = self.servers[server].running.as_deref();
        let replica = &running.expect("it just stepped").replica;
        let (commit, consensus) = (replica.commit(), replica.consensus());
        let logged = (consensus.first_index() <= commit)
            .then(|| consensus.entries(commit, commit).first())
            .flatten();
        let verdict = self.checkers.commits.on_step(
            replica.id(),
            commit,
            logged.map(|entry| entry.term),
            replica.configuration(),
        );
        self.judge(verdict);
    }

    /// A server became leader. Looks at the first entry of its term.
    pub(crate) fn observe_elected(&mut self, server: usize) -> Verdict {
        let running = self.servers[server].running.as_deref();
        let replica = &running.expect("it just stepped").replica;
        let consensus = replica.consensus();
        let Some(first) = consensus.own_term_index() else {
            return Ok(());
        };
        let keys = (0..self.servers.len()).map(replica_id);
        let keys = keys.map(|id| (id, member_key(id).public())).collect();
        self.checkers.votes.on_leader(
            replica_id(server),
            &consensus.entries(first, first)[0],
            replica.state().has(Rule::MemberKeys),
            consensus.configuration(),
            &keys,
        )
    }

    /// A leader has appended an entry of its term.
    pub(crate) fn observe_appended(&mut self, entry: &Entry<Envelope>) {
        let (now, ends) = (self.now, &mut self.checkers.ends);
        ends.on_appended(now, entry.index, entry.term);
        // On a lossy network, the leader may not have heard of a keep-alive.
        if self.setup.quality.loss_ppm == 0
            && let Body::Command(envelope) = &entry.body
            && let Command::MarkSilent { marks, .. } = &envelope.command
        {
            let mut sessions = marks.iter().map(|(session, _)| *session);
            let verdict = sessions.try_for_each(|session| ends.on_marked(now, session));
            self.judge(verdict);
        }
    }

    /// Whether any server knows that this one's removal is committed. It may not be applied
    /// anywhere yet, if a large entry precedes it.
    pub(crate) fn is_removed(&self, server: usize) -> bool {
        let running = self.servers.iter().filter_map(|it| it.running.as_deref());
        let mut known = running.map(|running| running.replica.consensus());
        known.any(|of| {
            let committed = of.configuration_at(of.commit());
            committed.was_removed(replica_id(server))
        })
    }

    /// A server has stepped.
    pub(crate) fn observe_step(&mut self, server: usize) {
        let Some(running) = &self.servers[server].running else {
            return;
        };
        let replica = &running.replica;
        let leads = (replica.role() == Role::Leader).then(|| replica.term());
        let since = running.writer.syncing_since();
        let verdict = self.checkers.stalls.on_step(self.now, server, since, leads);
        if verdict.is_err() && self.calm.is_none() {
            self.judge(verdict);
            return;
        }
        let id = leads.map(|_| replica.id());
        let pace = replica.consensus().pace();
        let heartbeat_max = self.setup.timing_bounds.heartbeat_max;
        let timing = &mut self.checkers.timing;
        let verdict = timing.on_step(self.now, server, id, pace, heartbeat_max);
        if verdict.is_err() && self.setup.clocks == Clocks::WithinBound {
            self.judge(verdict);
            return;
        }
        if !running.steps.is_multiple_of(LOOK_EVERY) {
            return;
        }
        let consensus = replica.consensus();
        let newest = (consensus.configuration(), consensus.is_settled());
        let told = running.members_told.as_ref();
        let verdict = self.checkers.changes_told.on_told(server, told, newest);
        if verdict.is_err() {
            self.judge(verdict);
            return;
        }
        let setup = &self.setup;
        let status = replica.status();
        let mut look = Look::default();
        let mut count = |what, found: u64, bound: u64| look.counts.push((what, found, bound));
        count("calls", status.calls as u64, 2 * CALLS_MAX as u64);
        let in_flight = status.progress.iter().map(|peer| match peer.state {
            PeerState::Replicate { in_flight } => in_flight as u64,
            PeerState::Probe | PeerState::Snapshot { .. } => 1,
        });
        count(
            "appends in flight",
            in_flight.max().unwrap_or(0),
            APPENDS_IN_FLIGHT_MAX as u64,
        );
        count(
            "messages to peers within a second",
            running.sent.1,
            SENT_MAX,
        );
        count(
            "messages that wait for a sync",
            running.held.len() as u64,
            HELD_MAX,
        );
        let snapshot = consensus.snapshot().last.index;
        let applied = replica.applied();
        if !running.saving && !replica.is_witness() {
            let since = consensus.entries(snapshot.next(), applied);
            let entries_max = setup.snapshot_entries_of(server).max(1) - 1;
            if running.has_sent_snapshot
                && replica.role() == Role::Leader
                && since.len() as u64 > entries_max
            {
                let sizes = since.iter().map(|entry| match &entry.body {
                    Body::Command(envelope) => envelope.size_bytes() as u64,
                    Body::OwnTerm | Body::Configuration(_) => 0,
                });
                count(
                    "bytes of log kept for a follower that catches up",
                    sizes.sum(),
                    CATCH_UP_BYTES_MAX,
                );
            } else {
                count(
                    "entries applied since a snapshot, none being saved",
                    since.len() as u64,
                    entries_max,
                );
            }
        }
        let uncommitted = consensus.entries(replica.commit().next(), replica.last_index());
        if replica.role() == Role::Leader {
            let sizes = uncommitted.iter().map(|entry| match &entry.body {
                Body::Command(envelope) => envelope.size_bytes() as u64,
                Body::OwnTerm | Body::Configuration(_) => 0,
            });
            let largest = sizes.clone().max().unwrap_or(0);
            // A new leader may not know yet what of its log is committed, and only adds to it later.
            let terms = uncommitted.iter().map(|entry| entry.term);
            let inherited = terms.zip(sizes.clone());
            let inherited = inherited.filter(|(term, _)| *term < replica.term());
            let inherited: u64 = inherited.map(|(_, size)| size).sum();
            count(
                "uncommitted bytes",
                sizes.sum(),
                inherited.max(UNCOMMITTED_BYTES_MAX as u64) + largest,
            );
        }
        running.feed.check_invariants();
        if running
            .steps
            .is_multiple_of(LOOK_EVERY * LOOK_AT_GROUPS_EVERY)
        {
            let groups = replica.state().groups().iter();
            let (mut past, mut cooling) = (0, 0);
            for group in groups {
                past = past.max(group.history.len() as u64);
                cooling = cooling.max(group.cooldowns.len() as u64);
            }
            count("past tenures of a group", past, HISTORY_MAX as u64);
            count("cool-downs of a group", cooling, COOLDOWNS_MAX);
        }
        let verdict = self.checkers.queues.on_look(server, &look);
        self.judge(verdict);
    }

    /// Servers or links may have failed or recovered.
    pub(crate) fn observe_links(&mut self) {
        let (now, servers) = (self.now, self.servers.len());
        // With bad clocks or a bad network, elections say nothing about timeouts.
        let is_sound = self.setup.clocks == Clocks::WithinBound && !self.network.is_stormy();
        let is_up = |at: usize| {
            let server = &self.servers[at];
            let has_disk = server.disk.latency().is_zero()
                && !server.disk.is_fault_pending()
                && server.disk_stalled_until <= now;
            is_sound && server.running.is_some() && server.paused.is_none() && has_disk
        };
        let up: Vec<bool> = (0..servers).map(is_up).collect();
        let link = |a: usize, b: usize| {
            let reaches = self.network.is_connected(a, b) && self.network.is_reachable(a, b);
            up[a] && up[b] && (a == b || reaches)
        };
        let links = (0..servers * servers)
            .map(|at| link(at / servers, at % servers))
            .collect();
        let configuration = self.checkers.memberships.current();
        let elects = |chosen: &[usize]| {
            chosen.len() > 1
                && configuration
                    .has_election_quorum(|id| chosen.iter().any(|at| replica_id(*at) == id))
        };
        self.elections.on_links(links, elects);
    }

    /// A server's role or term has changed.
    pub(crate) fn observe_role(&mut self, role: Role, term: Term) {
        match role {
            Role::Candidate => {
                // No event reports the end of a disk's stall.
                self.observe_links();
                self.elections.on_stands(term);
            }
            Role::Leader => match self.elections.on_elected(term) {
                Some(Outcome::Rounds(rounds)) => {
                    *self.stats.elections.entry(rounds).or_default() += 1;
                }
                Some(Outcome::Hindered) => self.stats.elections_hindered += 1,
                Some(Outcome::Handover) | None => {}
            },
            Role::Follower | Role::PreCandidate => {}
        }
    }

    /// A server has saved a snapshot. Only the configured number of earlier entries may stay.
    pub(crate) fn observe_saved(&mut self, server: usize) {
        let Some(running) = &self.servers[server].running else {
            return;
        };
        let consensus = running.replica.consensus();
        let last = consensus.snapshot().last.index.0;
        let kept = (last + 1).saturating_sub(consensus.first_index().0);
        // With witnesses, it may have to keep entries that others lack, and a base for them.
        let lacked = last.saturating_sub(consensus.droppable().0);
        let needed = lacked + u64::from(lacked > 0);
        let look = Look {
            counts: vec![(
                "entries kept before a snapshot",
                kept,
                self.setup.snapshot_retain.max(needed),
            )],
        };
        let verdict = self.checkers.queues.on_look(server, &look);
        self.judge(verdict);
    }

    /// A server has applied an entry: runs the checkers.
    pub(crate) fn observe_applied(&mut self, server: usize, entry: &AppliedEntry) -> Verdict {
        let now = self.now;
        let running = self.servers[server].running.as_deref();
        let running = running.expect("who applies runs");
        let replica = &running.replica;
        if replica.role() == Role::Leader && replica.term() == entry.term {
            self.checkers.ends.on_serving(now, entry.term);
        }
        let term = replica.term();
        let serving = self.servers.iter().find_map(|server| {
            let leader = &server.running.as_ref()?.replica;
            let leads = leader.role() == Role::Leader && leader.term() == term;
            // `status` is expensive, so it comes last.
            let is_behind = leader.applied() < leader.commit();
            (leads && is_behind && leader.status().sessions.is_some())
                .then(|| (term, leader.applied(), leader.commit()))
        });
        if let Some(leader) = serving {
            self.checkers
                .order
                .on_applied(server, entry.index, leader)?;
        }
        let consensus = replica.consensus();
        let body = (consensus.first_index() <= entry.index)
            .then(|| consensus.entries(entry.index, entry.index).first())
            .flatten();
        let logged = running.mirror.get(entry.index);
        match &mut self.tap {
            Some(tap) => tap.on_applied(&mut self.checkers, server, entry, logged, body),
            None => self.checkers.on_applied(now, server, entry, logged, body),
        }
    }
}

/// The header of a message that is relayed.
fn on_way(message: &PeerMessage) -> Option<OnWay> {
    match message {
        PeerMessage::Relayed {
            origin,
            target,
            hops,
            ..
        } => Some(OnWay {
            origin: *origin,
            target: *target,
            hops: *hops,
        }),
        _ => None,
    }
}
