//! The leader's state, its timer for heartbeats and check-quorum, and proposals.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_types::{LogIndex, ReplicaId, Time};

use crate::pace::{self, Circumstances, fade};
use crate::placement::Placement;
use crate::progress::Progress;
use crate::replication::DEAD_TIMEOUTS;
use crate::round::Rounds;
use crate::transfer::Transfer;
use crate::{
    Body, Configuration, Consensus, Entry, Message, NotLeader, Output, Pace, Payload, ProposeError,
    Role, RoundId, Timing,
};

/// A leader's state, dropped when it steps down.
///
/// # Invariants
/// - `progress` holds every other replica of the configuration, and those in `leaving`.
/// - `uncommitted_bytes` is the size of the entries after the commit index.
#[derive(Clone, Debug)]
pub(crate) struct Leading {
    pub(crate) own_term_index: LogIndex,
    pub(crate) progress: BTreeMap<ReplicaId, Progress>,
    pub(crate) rounds: Rounds,
    pub(crate) transfer: Option<Transfer>,
    /// Members removed in this term, and until when they still receive messages; without a limit
    /// while the removal is uncommitted.
    pub(crate) leaving: BTreeMap<ReplicaId, Time>,
    pub(crate) uncommitted_bytes: usize,
    pub(crate) heartbeat_due: Time,
    /// When peers learn of commits that were not announced at once.
    pub(crate) commit_due: Time,
    /// When check-quorum is next evaluated.
    pub(crate) quorum_until: Time,
    /// Whether that was postponed because this replica itself was late.
    pub(crate) is_second_chance: bool,
    /// The longest time that a commit quorum recently took to answer.
    pub(crate) peak: Duration,
    /// The shortest election timeout that the voters know of.
    pub(crate) patience: Duration,
    /// The heartbeat interval in use. It grows only when the voters know of it.
    pub(crate) interval: Duration,
    /// When timeouts last fell, when estimates were last sent, and when peaks last faded.
    pub(crate) lowered_at: Time,
    pub(crate) told_at: Time,
    pub(crate) ticked_at: Time,
    pub(crate) placement: Placement,
}

/// How often followers get new estimates when nothing else changed.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// A voter that lags by more entries stands after those that do not.
const LAG_MAX: u64 = 10_000;

impl Leading {
    pub(crate) fn new(
        own_term_index: LogIndex,
        round_last: RoundId,
        (id, peers): (ReplicaId, &[ReplicaId]),
        (pace, timing): (&Pace, Timing),
        now: Time,
    ) -> Self {
        // Start with the last leader's estimate for each voter. For the last leader itself, use its
        // estimate for the same link in the other direction.
        let estimate = |peer: ReplicaId| {
            let of = |id| pace.voters.get(&id).map(|voter| voter.estimate);
            let own = of(id).unwrap_or_default();
            let known = of(peer).filter(|estimate| estimate.samples > 0);
            known.unwrap_or(own)
        };
        Self {
            own_term_index,
            progress: peers
                .iter()
                .map(|peer| (*peer, Progress::new(own_term_index, estimate(*peer), now)))
                .collect(),
            rounds: Rounds::new(round_last),
            transfer: None,
            leaving: BTreeMap::new(),
            uncommitted_bytes: 0,
            heartbeat_due: now + pace.heartbeat_interval,
            commit_due: Time::MAX,
            quorum_until: now + pace.election_timeout_max(timing),
            is_second_chance: false,
            peak: pace.quorum_peak(),
            patience: pace.election_timeout_min(timing),
            interval: pace.heartbeat_interval,
            lowered_at: now,
            told_at: now,
            ticked_at: now,
            placement: Placement::new(now),
        }
    }

    pub(crate) fn deadline(&self) -> Time {
        let transfer = self
            .transfer
            .as_ref()
            .map_or(Time::MAX, |transfer| transfer.deadline);
        let own = self.heartbeat_due.min(self.commit_due);
        own.min(self.quorum_until).min(transfer)
    }
}

impl<C: Payload> Consensus<C> {
    /// Proposes commands as the leader, in order, and returns the index of the first.
    /// [`Output::Committed`] reports the commit. If leadership is lost first, the outcome is open.
    /// Without commands this does nothing.
    ///
    /// # Errors
    /// [`ProposeError`]: nothing was appended; each variant says what to do.
    pub fn propose(
        &mut self,
        now: Time,
        commands: Vec<C>,
        out: &mut Vec<Output<C>>,
    ) -> Result<LogIndex, ProposeError> {
        let (term, first) = (self.hard_state.term, self.log.last().index.next());
        let leader = self.leader;
        let leading = match &mut self.leading {
            Some(leading) if !self.stopped => leading,
            _ => return Err(ProposeError::NotLeader { leader }),
        };
        if let Some(transfer) = &leading.transfer {
            return Err(ProposeError::Transferring { to: transfer.to });
        }
        let mut index = first;
        let mut entries = Vec::with_capacity(commands.len());
        for command in commands {
            entries.push(Entry {
                index,
                term,
                body: Body::Command(Arc::new(command)),
            });
            index = index.next();
        }
        let bytes: usize = entries.iter().map(Entry::size_bytes).sum();
        let limit_bytes = self.config.uncommitted_bytes_max;
        let uncommitted_bytes = leading.uncommitted_bytes;
        // Always accept the first proposal, or one above the limit would never be accepted.
        if uncommitted_bytes > 0 && uncommitted_bytes.saturating_add(bytes) > limit_bytes {
            return Err(ProposeError::Overloaded {
                uncommitted_bytes,
                limit_bytes,
            });
        }
        if !entries.is_empty() {
            self.append_as_leader(now, entries, out);
        }
        Ok(first)
    }

    /// Returns the round that will confirm that this replica still leads: one not yet sent, so that
    /// it covers everything that has arrived. [`Output::Confirmed`] reports it, unless leadership
    /// is lost.
    ///
    /// # Errors
    /// [`NotLeader`]: ask the leader.
    pub fn confirm(&mut self, now: Time, out: &mut Vec<Output<C>>) -> Result<RoundId, NotLeader> {
        let leading = match &mut self.leading {
            Some(leading) if !self.stopped => leading,
            _ => {
                return Err(NotLeader {
                    leader: self.leader,
                });
            }
        };
        let (round, is_new) = leading.rounds.want();
        if is_new {
            self.send_round(now, out);
        }
        Ok(round)
    }

    /// Does what is due at a leader.
    pub(crate) fn on_leader_tick(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        self.expire_transfer(now);
        let leading = self.leading.as_ref().expect("a leader leads");
        if now >= leading.quorum_until && !self.passes_check_quorum(now) {
            self.step_down_without_quorum(now, out);
            return;
        }
        self.forget_leaving(now);
        let leading = self.leading.as_mut().expect("it did not step down");
        if now >= leading.heartbeat_due {
            self.note_stall(now);
            self.adapt(now);
            let leading = self.leading.as_mut().expect("adapting changes no role");
            leading.heartbeat_due = now + leading.interval;
            self.broadcast_heartbeat(now, out);
            self.place(now, out);
        }
        self.tell_late_commits(now, out);
    }

    /// Notes how late this leader's heartbeat is.
    pub(crate) fn note_stall(&mut self, now: Time) {
        let Some(leading) = &self.leading else { return };
        let late = now.since(leading.heartbeat_due);
        // The others took a stall this long for a crash, so it must not lengthen timeouts.
        if late < self.patience() * DEAD_TIMEOUTS {
            self.timing.stall = self.timing.stall.max(late);
        }
    }

    /// Whether a commit quorum still answers (thesis, section 6.2).
    fn passes_check_quorum(&mut self, now: Time) -> bool {
        let until = self.quorum_believed_until(now);
        let patience = self.window();
        let leading = self.leading.as_mut().expect("a leader leads");
        if until > now {
            leading.quorum_until = until;
            leading.is_second_chance = false;
            return true;
        }
        // A tick this late means that this replica was paused and may not have read all answers.
        // Look again, once.
        let is_late = now.since(leading.quorum_until) > leading.interval;
        if is_late && !leading.is_second_chance {
            leading.quorum_until = now + patience;
            leading.is_second_chance = true;
            return true;
        }
        false
    }

    /// Until when this leader may count on a commit quorum if no more answers come. Counted from
    /// the last answer, so that a leader that hears nobody notices as soon as those that do not
    /// hear it.
    fn quorum_believed_until(&self, now: Time) -> Time {
        let (id, initial) = (self.config.id, self.config.timing);
        let leading = self.leading.as_ref().expect("a leader leads");
        let heard_at = |peer| match leading.progress.get(&peer) {
            _ if peer == id => now,
            Some(progress) => progress.heard_at,
            None => Time::ZERO,
        };
        let timeout = |peer| self.timing.pace.election_timeout(peer, initial);
        let answered_at = self.configuration().commit_quorum_reached(heard_at);
        // Only voters that were present then can have been in the fastest quorum.
        let Reverse(patience) = self.configuration().commit_quorum_reached(|peer| {
            let was_there = heard_at(peer) + timeout(peer) >= answered_at;
            Reverse(if peer == id {
                Duration::ZERO
            } else if was_there {
                timeout(peer)
            } else {
                self.window()
            })
        });
        answered_at + patience.max(timeout(id))
    }

    fn step_down_without_quorum(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let term = self.hard_state.term;
        self.become_follower(now, term, out);
        // Peers that still hear this replica need not wait out its silence (protocol, section 1).
        for peer in self.peers() {
            self.send(peer, Message::SteppedDown { term }, out);
        }
    }

    /// Begins a term with an entry of its own. Committing it commits what earlier terms left
    /// (thesis, section 3.6.2).
    pub(crate) fn begin_term(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let entry = Entry {
            index: self.log.last().index.next(),
            term: self.hard_state.term,
            body: match self.opening.take() {
                Some(command) => Body::Command(Arc::new(command)),
                None => Body::OwnTerm,
            },
        };
        self.append_as_leader(now, vec![entry], out);
    }

    pub(crate) fn append_as_leader(
        &mut self,
        now: Time,
        entries: Vec<Entry<C>>,
        out: &mut Vec<Output<C>>,
    ) {
        assert_eq!(self.role, Role::Leader, "only a leader proposes");
        self.log.append(&entries);
        self.history.note_appended(&entries);
        let leading = self.leading.as_mut().expect("a leader leads");
        leading.uncommitted_bytes += entries.iter().map(Entry::size_bytes).sum::<usize>();
        // This leader's disk works in parallel with those of its peers, and counts like them.
        self.persist(None, None, entries, out);
        for peer in self.peers() {
            self.send_appends(now, peer, out);
        }
    }

    /// Sets `uncommitted_bytes` for the entries of earlier terms.
    pub(crate) fn count_inherited_bytes(&mut self) {
        let uncommitted = self.log.slice(self.commit.next(), self.log.last().index);
        let bytes = uncommitted.iter().map(Entry::size_bytes).sum();
        self.leading
            .as_mut()
            .expect("called by a new leader")
            .uncommitted_bytes = bytes;
    }

    /// Derives new timing from the measurements, and applies it if it differs by enough.
    fn adapt(&mut self, now: Time) {
        let (id, initial) = (self.config.id, self.config.timing);
        let floor = self.floor(now);
        let window = self.timing.pace.election_timeout_max(initial);
        let configuration = self.history.newest();
        let leading = self.leading.as_mut().expect("a leader leads");
        let elapsed = now.since(leading.ticked_at);
        leading.ticked_at = now;
        self.timing.stall = fade(self.timing.stall, elapsed);
        leading.peak = fade(leading.peak, elapsed);
        for progress in leading.progress.values_mut() {
            let is_alive = now.since(progress.heard_at) < window;
            progress
                .meter
                .on_tick(now, elapsed, is_alive, window * DEAD_TIMEOUTS);
        }
        let may_lower = pace::may_lower(leading.lowered_at, now);
        let around = Circumstances {
            bounds: &self.config.timing_bounds,
            initial,
            configuration,
            leader: id,
            stall: self.timing.stall,
            peak: leading.peak,
            floor,
            succession: succession(
                configuration,
                id,
                leading,
                self.log.last().index,
                now,
                window,
            ),
            may_lower,
        };
        let meter = |id: ReplicaId| leading.progress.get(&id).map(|progress| &progress.meter);
        let mut planned = pace::plan(&self.timing.pace, around, meter);
        let is_due = now.since(leading.told_at) >= TELL_EVERY && planned != *self.timing.pace;
        if is_due || pace::is_news(&self.timing.pace, &planned) {
            planned.version = self.timing.pace.version + 1;
            self.timing.pace = Arc::new(planned);
            leading.told_at = now;
            if may_lower {
                leading.lowered_at = now;
            }
        }
        // Lengthen timeouts before intervals, and shorten intervals before timeouts.
        let all_know = leading.progress.iter().all(|(peer, progress)| {
            !configuration.is_voter(*peer)
                || now.since(progress.heard_at) >= window
                || progress.meter.acked == self.timing.pace.version
        });
        if all_know || self.timing.pace.heartbeat_interval < leading.interval {
            leading.interval = self.timing.pace.heartbeat_interval;
        }
        if all_know {
            leading.patience = self.timing.pace.election_timeout_min(initial);
        }
    }

    /// The least election timeout that this replica asks for, if it was recently deposed while
    /// healthy.
    pub(crate) fn floor(&self, now: Time) -> Duration {
        match self.timing.floor {
            Some((floor, until)) if now < until => floor,
            _ => Duration::ZERO,
        }
    }

    /// The longest election timeout of the voters. A peer that is silent for this long counts as
    /// lost.
    pub(crate) fn window(&self) -> Duration {
        self.timing.pace.election_timeout_max(self.config.timing)
    }

    /// When this leader sent the newest heartbeat that a commit quorum has answered.
    pub(crate) fn answered_by_quorum(&self, now: Time) -> Time {
        let id = self.config.id;
        let progress = |peer| self.leading.as_ref()?.progress.get(&peer);
        let answered = |peer| progress(peer).map_or(Time::ZERO, |peer| peer.meter.answered);
        self.configuration()
            .commit_quorum_reached(|peer| if peer == id { now } else { answered(peer) })
    }

    /// Whether a commit quorum has answered a heartbeat sent within the shortest election timeout.
    /// If not, this leader stood still or was cut off, and was rightly replaced.
    pub(crate) fn reaches_quorum(&self, now: Time) -> bool {
        let Some(leading) = &self.leading else {
            return false;
        };
        let is_handing_over = leading
            .transfer
            .as_ref()
            .is_some_and(|transfer| transfer.is_told);
        !is_handing_over && now.since(self.answered_by_quorum(now)) < leading.patience
    }

    pub(crate) fn broadcast_heartbeat(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        for peer in self.peers() {
            self.send_heartbeat(now, peer, out);
        }
    }

    pub(crate) fn send_heartbeat(&mut self, now: Time, to: ReplicaId, out: &mut Vec<Output<C>>) {
        let (term, commit) = (self.hard_state.term, self.commit);
        let held = if self.may_have_witnesses() {
            self.needless_to(to)
        } else {
            LogIndex::ZERO
        };
        let Some(leading) = &mut self.leading else {
            return;
        };
        let round = leading.rounds.newest();
        let Some(progress) = leading.progress.get_mut(&to) else {
            return;
        };
        // Heartbeats prove nothing about the receiver's log, so send no more than it is known to
        // match.
        let commit = commit.min(progress.matched);
        progress.commit_told = progress.commit_told.max(commit);
        progress.commit_told_at = now;
        progress.meter.on_sent(now);
        let is_told = progress.meter.acked == self.timing.pace.version;
        let pace = (!is_told).then(|| Arc::clone(&self.timing.pace));
        self.send(
            to,
            Message::Heartbeat {
                term,
                commit,
                round,
                sent_at: now,
                pace,
                held,
            },
            out,
        );
    }
}

/// The order in which voters stand when this leader is lost: first those that are not drained, then
/// those that answer, then by the operators' preference, lag and speed. Lag and speed are coarse,
/// so that the order does not change with every sample.
fn succession(
    configuration: &Configuration,
    leader: ReplicaId,
    leading: &Leading,
    last: LogIndex,
    now: Time,
    window: Duration,
) -> Vec<ReplicaId> {
    let order = |id: ReplicaId| {
        let is_drained = configuration.is_drained(id);
        let preference = Reverse(configuration.preference(id));
        let Some(progress) = leading.progress.get(&id) else {
            return (is_drained, true, preference, true, u32::MAX, id);
        };
        let is_silent = now.since(progress.heard_at) >= window;
        let is_behind = progress.matched.0 + LAG_MAX < last.0;
        let mean_ms = progress.meter.estimate.mean.as_millis();
        // Only a factor of about two counts.
        let slowness = u128::BITS - (mean_ms / 2).leading_zeros();
        (is_drained, is_silent, preference, is_behind, slowness, id)
    };
    let mut voters: Vec<ReplicaId> = configuration
        .voters()
        .into_iter()
        .filter(|id| *id != leader && configuration.may_lead(*id))
        .collect();
    voters.sort_by_key(|id| order(*id));
    voters
}
