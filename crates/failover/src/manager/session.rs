//! What the servers have told this node, and what it has reported. All of it ends with the session.

use std::time::Duration;

use quorate_types::{Assignment, FencingToken, ReplicaSet, ShardLeader, TenureId, Time};

/// A node that has not heard from the servers for this long is not expected to answer a poll.
const CONTACT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The pause before a report is repeated that the servers have not acted on.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Session {
    assignment: Option<Assignment>,
    poll: Option<Poll>,
    /// The last poll that this node has answered.
    answered: Option<Poll>,
    /// The token of the last poll, answered or not.
    polled: FencingToken,
    /// When the servers were last heard.
    contact_at: Time,
    /// The session's last tenure, and the end of its lease.
    lease: (FencingToken, Time),
    /// The priority with which this session stands.
    priority: Option<i32>,
    /// The earliest time for the next report about the copy.
    report_at: Time,
    /// When this node reports the leader, if that stays out of its reach.
    suspects_at: Option<Time>,
    /// The servers have ended the session, but its primary goes on by promises.
    is_lost: bool,
}

/// A poll that this node has yet to answer.
#[derive(Debug)]
pub(super) struct Poll {
    pub(super) tenure: TenureId,
    pub(super) token: FencingToken,
    pub(super) phase: PollPhase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PollPhase {
    /// A promise may still bind this node.
    Waiting,
    /// No promise has bound this node since then, so its database is being parked.
    Parking { since: Time },
}

impl Session {
    pub(super) fn assign(&mut self, now: Time, assignment: Assignment) {
        if self.leader() != assignment.leader.as_ref() {
            self.suspects_at = None;
        }
        self.assignment = Some(assignment);
        self.report_soon(now);
    }

    pub(super) fn assignment(&self) -> Option<&Assignment> {
        self.assignment.as_ref()
    }

    pub(super) fn set(&self) -> Option<&ReplicaSet> {
        Some(&self.assignment()?.set)
    }

    /// The leader that the servers name.
    pub(super) fn leader(&self) -> Option<&ShardLeader> {
        self.assignment()?.leader.as_ref()
    }

    /// The servers have ended the session, so they poll with at least `next_token`.
    pub(super) fn lose(&mut self, now: Time, next_token: FencingToken) {
        (self.contact_at, self.polled) = (now, next_token);
        (self.lease, self.is_lost) = (Default::default(), true);
    }

    pub(super) fn is_lost(&self) -> bool {
        self.is_lost
    }

    pub(super) fn note_contact(&mut self, now: Time) {
        self.contact_at = now;
    }

    pub(super) fn has_contact_since(&self, since: Time) -> bool {
        self.contact_at >= since
    }

    pub(super) fn is_cut_off(&self, now: Time) -> bool {
        now >= self.contact_at + 2 * CONTACT_TIMEOUT
    }

    pub(super) fn note_lease(&mut self, token: FencingToken, until: Time) {
        self.lease = (token, until);
    }

    /// The end of the last lease, of whichever tenure.
    pub(super) fn last_lease(&self) -> Time {
        self.lease.1
    }

    /// The end of a tenure's lease, or zero.
    pub(super) fn lease(&self, token: FencingToken) -> Time {
        if token == self.lease.0 {
            self.lease.1
        } else {
            Time::ZERO
        }
    }

    pub(super) fn begin_poll(&mut self, now: Time, tenure: TenureId, token: FencingToken) {
        let phase = PollPhase::Waiting;
        self.poll = Some(Poll {
            tenure,
            token,
            phase,
        });
        (self.contact_at, self.polled) = (now, token);
    }

    pub(super) fn poll(&self) -> Option<&Poll> {
        self.poll.as_ref()
    }

    pub(super) fn set_poll_phase(&mut self, phase: PollPhase) {
        self.poll.as_mut().expect("a poll is open").phase = phase;
    }

    /// Ends the open poll, and returns its tenure.
    pub(super) fn answer_poll(&mut self) -> TenureId {
        let poll = self.poll.take().expect("a poll is open");
        self.answered.insert(poll).tenure.clone()
    }

    /// Has a poll answered again, since the copy's id has changed. One below `token` is over.
    pub(super) fn reopen_poll(&mut self, token: FencingToken) {
        if let Some(poll) = self.answered.take().filter(|poll| poll.token >= token) {
            let phase = PollPhase::Waiting;
            self.poll.get_or_insert(Poll { phase, ..poll });
        }
    }

    /// Forgets the polls up to a tenure that has begun.
    pub(super) fn end_poll(&mut self, token: FencingToken) {
        self.poll.take_if(|poll| poll.token <= token);
        self.answered.take_if(|poll| poll.token <= token);
    }

    /// The token of the last poll, or zero if an answer might not reach the servers.
    pub(super) fn polled(&self, now: Time) -> FencingToken {
        if now < self.contact_at + CONTACT_TIMEOUT {
            self.polled
        } else {
            FencingToken::ZERO
        }
    }

    pub(super) fn trust_leader(&mut self) {
        self.suspects_at = None;
    }

    /// Call it while the leader is out of reach. Returns whether a report is due: after `delay`, and
    /// then at intervals, since the servers forget it.
    pub(super) fn suspect_leader(&mut self, now: Time, delay: Duration) -> bool {
        let due_at = self.suspects_at.get_or_insert(now + delay);
        let is_due = now >= *due_at;
        if is_due {
            *due_at = now + REPORT_INTERVAL;
        }
        is_due
    }

    /// The servers take a priority only once in a session.
    pub(super) fn accepts_priority(&self, priority: i32) -> bool {
        self.priority.is_none_or(|reported| reported == priority)
    }

    pub(super) fn report_soon(&mut self, now: Time) {
        self.report_at = now;
    }

    pub(super) fn is_report_due(&self, now: Time) -> bool {
        now >= self.report_at
    }

    /// Notes a report about the copy. Only the report that it stands has a priority.
    pub(super) fn note_report(&mut self, now: Time, priority: Option<i32>) {
        self.report_at = now + REPORT_INTERVAL;
        self.priority = priority.or(self.priority);
    }
}
