//! Transfers of leadership (thesis, section 3.10).

use std::cmp::Reverse;
use std::time::Duration;

use quorate_types::{LogIndex, ReplicaId, Term, Time};

use crate::{Consensus, LogPosition, Message, Output, Payload, ProposeError, Role, TransferError};

/// The longest time that a transfer waits for the leader to apply its log.
const OWN_WAIT_MAX: Duration = Duration::from_secs(30);
/// The longest extra time that the target gets to apply the same entries.
const TARGET_WAIT_MAX: Duration = Duration::from_secs(2);

/// A transfer under way. Proposals are refused while the target catches up.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    pub(crate) to: ReplicaId,
    /// When it is abandoned.
    pub(crate) deadline: Time,
    /// Whether the target was told to stand, with the log as it is.
    pub(crate) is_told: bool,
    /// Until then not even vital commands are appended, so that the target can catch up and win.
    quiet_until: Time,
    began_at: Time,
}

/// What a replica has left to apply of its log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Backlog {
    /// Nothing.
    #[default]
    None,
    /// Entries whose turn has not come. Any of them may take long.
    Waiting,
    /// It is applying an entry that may take long.
    Busy,
}

/// Holds a transfer back while entries take long to apply, since a new leader serves nobody until
/// it has applied them (protocol, section 1, large entries).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Applying {
    backlog: Backlog,
    /// Who asked this replica to stand meanwhile, in which term, and where the log ended then.
    asked: Option<(ReplicaId, Term, LogPosition)>,
}

impl<C: Payload> Consensus<C> {
    /// Hands leadership to `to`, or to the best voter that is nearly caught up. Proposals are
    /// refused until the target takes over, reported by [`Output::RoleChanged`], or until this
    /// replica gives up after an election timeout and leads on. That time begins once this replica
    /// is [not busy](Self::note_apply), and grows with [slow commits](Self::note_commit_time).
    ///
    /// # Errors
    /// [`TransferError`]: nothing was begun; each variant says what to do.
    pub fn transfer(
        &mut self,
        now: Time,
        to: Option<ReplicaId>,
        out: &mut Vec<Output<C>>,
    ) -> Result<(), TransferError> {
        match to {
            // A drained target would hand over again at once.
            Some(to) if self.leading.is_some() && self.configuration().is_drained(to) => {
                Err(TransferError::Drained { to })
            }
            _ => self.begin_transfer(now, to, out),
        }
    }

    fn begin_transfer(
        &mut self,
        now: Time,
        to: Option<ReplicaId>,
        out: &mut Vec<Output<C>>,
    ) -> Result<(), TransferError> {
        let (id, leader) = (self.config.id, self.leader);
        let window = self.window();
        let best = self.successors(now).first().copied();
        let is_heard = to.is_none_or(self.heard(now));
        let configuration = self.history.newest();
        let leading = match &mut self.leading {
            Some(leading) if !self.stopped => leading,
            _ => return Err(TransferError::NotLeader { leader }),
        };
        if let Some(transfer) = &leading.transfer {
            return Err(TransferError::InProgress { to: transfer.to });
        }
        let to = match to {
            Some(to) if to == id || !configuration.may_lead(to) => {
                return Err(TransferError::NotAnotherVoter { to });
            }
            Some(to) if !is_heard => return Err(TransferError::Silent { to }),
            Some(to) => to,
            None => best.ok_or(TransferError::NoTarget)?,
        };
        let caught_up_at = now + self.disk.slow_syncs.transfer_step_time();
        leading.transfer = Some(Transfer {
            to,
            deadline: caught_up_at + window,
            is_told: false,
            quiet_until: caught_up_at.max(now + window / 2),
            began_at: now,
        });
        self.on_target_matched(now, to, out);
        self.send_appends(now, to, out);
        Ok(())
    }

    /// Hands leadership away because this replica's disk is stalled. The target durably holds what
    /// this disk does not.
    ///
    /// # Errors
    /// [`TransferError::NoTarget`]: too few disks work to elect another leader, as this replica's
    /// vote would wait for its own. Leading on is better: confirming rounds needs no disk.
    pub fn transfer_from_stalled_disk(
        &mut self,
        now: Time,
        out: &mut Vec<Output<C>>,
    ) -> Result<(), TransferError> {
        let Some(leading) = &self.leading else {
            return Err(TransferError::NotLeader {
                leader: self.leader,
            });
        };
        let window = self.window();
        let wanted = self.log.last().index.min(self.log.last_durable().next());
        let works = |peer: ReplicaId| {
            leading.progress.get(&peer).is_some_and(|progress| {
                progress.matched >= wanted && now.since(progress.heard_at) < window
            })
        };
        let configuration = self.history.newest();
        if !configuration.has_election_quorum(works) {
            return Err(TransferError::NoTarget);
        }
        let to = self.successors(now).into_iter().find(|it| works(*it));
        self.begin_transfer(now, Some(to.ok_or(TransferError::NoTarget)?), out)
    }

    /// The voters that answer and may lead, best first
    /// (docs/internals/timing.md#where-the-leadership-belongs).
    pub(crate) fn successors(&self, now: Time) -> Vec<ReplicaId> {
        let Some(leading) = &self.leading else {
            return Vec::new();
        };
        let (configuration, window) = (self.configuration(), self.window());
        let mut successors: Vec<_> = (leading.progress.iter())
            .filter(|(id, peer)| configuration.may_lead(**id) && now.since(peer.heard_at) < window)
            .collect();
        successors.sort_by_key(|(id, peer)| {
            (
                !peer.is_near(self.log.last().index),
                configuration.is_drained(**id),
                peer.transfer_failed_at,
                Reverse(configuration.preference(**id)),
                Reverse(peer.matched),
                // If the logs are equal, an earlier acknowledgement suggests a faster disk.
                peer.matched_at,
            )
        });
        successors.into_iter().map(|(id, _)| *id).collect()
    }

    /// Reports what this replica has yet to apply; call it after each step. A leader sends
    /// `TimeoutNow` only at [`Backlog::None`]. Its target delays its election while it is busy.
    pub fn note_apply(&mut self, now: Time, backlog: Backlog, out: &mut Vec<Output<C>>) {
        let before = std::mem::replace(&mut self.applying.backlog, backlog);
        let is_awaited = self.is_transferring() || self.applying.asked.is_some();
        if !is_awaited || backlog == before || backlog == Backlog::Busy || self.stopped {
            return;
        }
        // A longer log shows that the leader has given up.
        if let Some((from, term, last)) = self.applying.asked.take()
            && last == self.log.last()
        {
            self.on_timeout_now(now, from, term, out);
        }
        let window = self.window();
        if let Some(transfer) = self.leading.as_mut().and_then(|it| it.transfer.as_mut()) {
            if before == Backlog::Busy {
                let waited = now.since(transfer.began_at);
                let deadline = now + window + waited.min(TARGET_WAIT_MAX);
                transfer.deadline = transfer.deadline.max(deadline);
                transfer.quiet_until = transfer.quiet_until.max(now + window / 2);
            }
            let to = transfer.to;
            self.on_target_matched(now, to, out);
        }
        self.end_call(now, out);
    }

    /// Whether a transfer's target is about to take over. A further entry could prevent that.
    #[must_use]
    pub fn awaits_successor(&self, now: Time) -> bool {
        let transfer = self.leading.as_ref().and_then(|it| it.transfer);
        transfer.is_some_and(|it| now < it.quiet_until)
    }

    /// Like [`propose`](Self::propose), for a command that cannot wait as long as a transfer may.
    ///
    /// # Errors
    /// [`ProposeError`]; `Transferring` only while it [awaits its successor](Self::awaits_successor).
    pub fn propose_vital(
        &mut self,
        now: Time,
        command: C,
        out: &mut Vec<Output<C>>,
    ) -> Result<LogIndex, ProposeError> {
        let may_pass = !self.awaits_successor(now);
        let paused = (self.leading.as_mut()).and_then(|it| it.transfer.take_if(|_| may_pass));
        let proposed = self.propose(now, vec![command], out);
        if let Some((mut transfer, leading)) = paused.zip(self.leading.as_mut()) {
            // The target is told again once it has this entry too.
            transfer.is_told &= proposed.is_err();
            leading.transfer = Some(transfer);
        }
        proposed
    }

    /// Abandons a transfer whose target did not take over in time (thesis, section 3.10).
    pub(crate) fn expire_transfer(&mut self, now: Time) {
        let (window, is_busy) = (self.window(), self.applying.backlog == Backlog::Busy);
        let leading = self.leading.as_mut().expect("a leader leads");
        let Some(transfer) = leading.transfer.as_mut().filter(|it| now >= it.deadline) else {
            return;
        };
        if is_busy && now.since(transfer.began_at) < OWN_WAIT_MAX {
            transfer.deadline = now + window;
            return;
        }
        if let Some(progress) = leading.progress.get_mut(&transfer.to) {
            progress.transfer_failed_at = Some(now);
        }
        leading.transfer = None;
    }

    /// Tells the target to stand once it has the whole log.
    pub(crate) fn on_target_matched(
        &mut self,
        now: Time,
        peer: ReplicaId,
        out: &mut Vec<Output<C>>,
    ) {
        let (last, window) = (self.log.last().index, self.window());
        let Some(leading) = &mut self.leading else {
            return;
        };
        let Some(transfer) = &mut leading.transfer else {
            return;
        };
        let has_all = leading
            .progress
            .get(&peer)
            .is_some_and(|progress| progress.matched == last);
        if transfer.to == peer
            && !transfer.is_told
            && has_all
            && self.applying.backlog == Backlog::None
        {
            // An entry appended while the target syncs its vote would cost it the election.
            let voted_at = now + self.disk.slow_syncs.transfer_step_time();
            (transfer.is_told, transfer.quiet_until) = (true, voted_at.max(now + window / 2));
            transfer.deadline = transfer.deadline.max(voted_at);
            let term = self.hard_state.term;
            self.send(peer, Message::TimeoutNow { term }, out);
        }
    }

    /// Stands at once, as the leader asked. A pre-vote would fail: the other voters still hear the
    /// leader.
    pub(crate) fn on_timeout_now(
        &mut self,
        now: Time,
        from: ReplicaId,
        term: Term,
        out: &mut Vec<Output<C>>,
    ) {
        let is_asked = term == self.hard_state.term
            && self.role == Role::Follower
            && self.leader == Some(from);
        if is_asked && self.applying.backlog == Backlog::Busy {
            self.applying.asked = Some((from, term, self.log.last()));
        } else if is_asked && self.may_stand() {
            self.campaign(now, out);
        }
    }
}
