//! The rules of `replica.proto` for one copy. It has no clock and no network, and reaches its disk
//! only through [`ReplicaLog`], so the simulator runs this code.
//!
//! Deliberately absent: the lease. Check it before [`ReplicaCore::write`] and before a read.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use quorate_types::{
    Assignment, ContenderSpec, DataPosition, FencingToken, Member, NodeName, PollAnswer,
    ReplicaReport, ReplicaRole, ReplicaSet, Revision, SetChange, ShardKey, ShardLeader, Slots,
    Time,
};

use super::ReplicaLog;
use super::giving::{Giving, Stage};
use super::lag::LagWatch;

/// What a leader keeps in memory.
#[derive(Debug)]
struct Lead {
    token: FencingToken,
    /// The durable offsets of the copies that have joined this tenure.
    offsets: BTreeMap<Member, u64>,
    /// The assignment's change of members.
    transition: Option<Transition>,
    /// The last attempt to give slots away.
    giving: Option<Giving>,
    followers: LagWatch,
}

/// How far a leader is with one change of members.
#[derive(Debug)]
struct Transition {
    version: Revision,
    /// The followers that have shown since the proposal that they live.
    heard: BTreeSet<Member>,
    /// The offset that the new members must reach. Later writes are acknowledged by both sets.
    barrier: Option<u64>,
}

impl Lead {
    /// The highest offset that `count` members besides `leader` have.
    fn reached(&self, set: &ReplicaSet, leader: &Member, count: usize) -> Option<u64> {
        let Some(place) = count.checked_sub(1) else {
            return Some(u64::MAX);
        };
        let others = set.members.iter().filter(|it| *it != leader);
        let mut offsets: Vec<_> = others.filter_map(|it| self.offsets.get(it)).collect();
        offsets.sort_unstable();
        offsets.into_iter().rev().nth(place).copied()
    }
}

/// The reports that were made since the last assignment.
#[derive(Debug, Default)]
struct Reported {
    stand: bool,
    loaded: bool,
    confirm: bool,
}

/// One copy, with its log.
///
/// Pass in each assignment, poll and handover in the order of the session's directives, and each
/// follower's position. After any call, send what [`next_report`](Self::next_report) returns. While
/// [`receiver`](Self::receiver) names a shard, also call [`give`](Self::give) after each call to
/// either copy.
///
/// # Invariants
/// - `fence` never falls, and no write of a lower token enters the log.
/// - While it leads, its position has the token of `lead`, which is the fence.
#[derive(Debug)]
pub struct ReplicaCore<L> {
    member: Member,
    log: L,
    assignment: Option<Assignment>,
    fence: FencingToken,
    lead: Option<Lead>,
    /// The last token under which this copy stopped leading for good.
    stopped: FencingToken,
    /// The last token under which this copy took slots over.
    filled: FencingToken,
    /// The tenure that hands over, and its successor.
    handover: Option<(FencingToken, Option<NodeName>)>,
    has_progressed: bool,
    is_caught_up: bool,
    reported: Reported,
}

impl<L: ReplicaLog> ReplicaCore<L> {
    /// A copy that neither leads nor follows until it has an assignment.
    pub fn new(node: NodeName, log: L) -> Self {
        let data = log.data_id();
        Self {
            member: Member { node, data },
            log,
            assignment: None,
            fence: FencingToken::ZERO,
            lead: None,
            stopped: FencingToken::ZERO,
            filled: FencingToken::ZERO,
            handover: None,
            has_progressed: false,
            is_caught_up: false,
            reported: Reported::default(),
        }
    }

    /// This copy.
    pub fn member(&self) -> &Member {
        &self.member
    }

    /// Its log.
    pub fn log(&self) -> &L {
        &self.log
    }

    /// Its log, for work that leaves the position as it is.
    pub fn log_mut(&mut self) -> &mut L {
        &mut self.log
    }

    /// The newest assignment.
    pub fn assignment(&self) -> Option<&Assignment> {
        self.assignment.as_ref()
    }

    /// Takes a new assignment, and joins this node's tenure if it names one.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn assign(&mut self, assignment: Assignment) -> io::Result<()> {
        let leader = assignment.leader.as_ref();
        if leader != self.assignment.as_ref().and_then(|it| it.leader.as_ref()) {
            self.is_caught_up = false;
        }
        self.fence = self.fence.max(leader.map_or(self.fence, |it| it.token));
        let own = leader.filter(|it| {
            it.node == self.member.node
                && it.token == self.fence
                && it.token > self.stopped
                && assignment.set.members.contains(&self.member)
        });
        let own = own.map(|it| it.token);
        let version = assignment.version;
        self.assignment = Some(assignment);
        self.reported = Reported::default();
        if own != self.token() {
            self.lead = None;
            if let Some(token) = own {
                self.begin(token)?;
            }
        }
        if let Some(lead) = &mut self.lead {
            lead.transition.take_if(|it| it.version != version);
        }
        Ok(())
    }

    fn begin(&mut self, token: FencingToken) -> io::Result<()> {
        if self.log.position().token < token {
            self.log.begin(token)?;
        }
        self.lead = Some(Lead {
            token,
            offsets: BTreeMap::new(),
            transition: None,
            giving: None,
            followers: LagWatch::default(),
        });
        Ok(())
    }

    /// The session is over, or no longer hosts the shard. The data stays.
    pub fn unassign(&mut self) {
        self.assignment = None;
        self.lead = None;
        self.is_caught_up = false;
    }

    /// Fences out earlier leaders, and returns the answer to a poll.
    pub fn poll(&mut self, token: FencingToken) -> PollAnswer {
        self.fence = self.fence.max(token);
        self.lead.take_if(|lead| lead.token < token);
        PollAnswer::of_copy(self.member.data, self.log.position(), self.log.confirmed())
    }

    /// The leader to copy from, if any.
    pub fn source(&self) -> Option<&ShardLeader> {
        let assignment = self.assignment.as_ref()?;
        let leader = assignment.leader.as_ref()?;
        let may_follow = assignment.role != ReplicaRole::Waiting
            && leader.node != self.member.node
            && leader.token == self.fence;
        may_follow.then_some(leader)
    }

    /// Lets `store` change the log as the leader with this token says. `end` is that leader's
    /// offset. Returns false, without calling `store`, if this copy does not follow that leader.
    ///
    /// # Errors
    /// Those of `store`.
    pub fn follow(
        &mut self,
        token: FencingToken,
        end: u64,
        store: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<bool> {
        if self.source().map(|it| it.token) != Some(token) {
            return Ok(false);
        }
        store(&mut self.log)?;
        let position = self.log.position();
        self.has_progressed = true;
        self.is_caught_up |= position.token == token && position.offset >= end;
        Ok(true)
    }

    /// The token under which this copy leads.
    pub fn token(&self) -> Option<FencingToken> {
        self.lead.as_ref().map(|lead| lead.token)
    }

    /// Whether this copy may serve a slot, as long as its lease holds.
    pub fn serves(&self, slot: u32) -> bool {
        let (Some(assignment), Some(token)) = (&self.assignment, self.token()) else {
            return false;
        };
        let is_given = matches!(&assignment.change, Some(SetChange::Give { slots, .. }) if slots.contains(slot));
        assignment.slots.contains(slot)
            && (!is_given || self.giving_stage() == Some(Stage::Abandoned))
            && !assignment.is_forming
            && self.handover.as_ref().is_none_or(|(of, _)| *of != token)
    }

    /// Lets `append` write to a slot under the leader's token. Returns the position to be
    /// acknowledged, or `None` if this copy does not serve the slot.
    ///
    /// # Errors
    /// Those of `append`.
    pub fn write(
        &mut self,
        slot: u32,
        append: impl FnOnce(&mut L) -> io::Result<()>,
    ) -> io::Result<Option<DataPosition>> {
        if !self.serves(slot) {
            return Ok(None);
        }
        append(&mut self.log)?;
        Ok(Some(self.log.position()))
    }

    /// Notes a follower's durable position, and that it lives. It counts only once it has joined
    /// this tenure.
    pub fn note_follower(&mut self, follower: &Member, position: DataPosition) {
        if let Some(lead) = &mut self.lead {
            lead.followers.hear(follower, position);
        }
        if let Some(lead) = self.lead.as_mut().filter(|it| it.token == position.token) {
            // A node has one copy: this bounds the map.
            lead.offsets
                .retain(|it, _| it.node != follower.node || it == follower);
            let offset = lead.offsets.entry(follower.clone()).or_default();
            *offset = position.offset.max(*offset);
            if let Some(transition) = &mut lead.transition
                && let Some(Some(SetChange::Members(next))) =
                    self.assignment.as_ref().map(|it| &it.change)
                && next.members.contains(follower)
            {
                transition.heard.insert(follower.clone());
            }
        }
    }

    /// Up to where this leader may acknowledge writes. `None` until enough members have joined.
    pub fn acknowledged(&self) -> Option<DataPosition> {
        let (lead, assignment) = (self.lead.as_ref()?, self.assignment.as_ref()?);
        let is_joint = (lead.transition.as_ref()).is_some_and(|it| it.barrier.is_some());
        let next = match &assignment.change {
            Some(SetChange::Members(next)) if is_joint => next,
            _ => &assignment.set,
        };
        let reached = |set: &ReplicaSet| lead.reached(set, &self.member, set.acks as usize);
        let offset = reached(&assignment.set)?.min(reached(next)?);
        Some(DataPosition {
            token: lead.token,
            offset: offset.min(self.log.position().offset),
        })
    }

    /// Stops serving under a token, until [`resume`](Self::resume).
    pub fn drain(&mut self, token: FencingToken, successor: Option<NodeName>) {
        self.handover = Some((token, successor));
    }

    /// Serves again after a handover was declined or called off.
    pub fn resume(&mut self) {
        self.handover = None;
    }

    /// Whether the successor of a handover has all writes.
    pub fn is_drained(&self) -> bool {
        let (Some(lead), Some((token, successor))) = (&self.lead, &self.handover) else {
            return false;
        };
        let end = self.log.position().offset;
        let mut followers = lead.offsets.iter();
        lead.token == *token
            && (successor.is_none()
                || followers.any(|(it, at)| Some(&it.node) == successor.as_ref() && *at >= end))
    }

    /// Stops leading under a token for good. Call it before releasing the tenure.
    pub fn stop(&mut self, token: FencingToken) {
        self.stopped = self.stopped.max(token);
        self.lead.take_if(|lead| lead.token <= token);
    }

    /// The shard that this leader is to give slots to.
    pub fn receiver(&self) -> Option<&ShardKey> {
        match &self.assignment.as_ref()?.change {
            Some(SetChange::Give { to, .. }) if self.lead.is_some() => Some(to),
            _ => None,
        }
    }

    /// Writes the keys of the given slots to the receiver once, and notes when all its members have
    /// them. Also call it about once a second, so that it can give up on a member that hangs.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn give(&mut self, receiver: &mut Self, now: Time) -> io::Result<()> {
        let replicated = self.acknowledged().map(|it| it.offset);
        let (Some(lead), Some(assignment)) = (&mut self.lead, &self.assignment) else {
            return Ok(());
        };
        let Some(SetChange::Give { slots, token, .. }) = &assignment.change else {
            return Ok(());
        };
        if receiver.token() != Some(*token) {
            return Ok(());
        }
        let version = assignment.version;
        let giving = match &mut lead.giving {
            Some(giving) if giving.version == version => giving,
            other => {
                // A merge deletes this copy, so the receiver's must show a restored cluster that
                // the merge happened.
                receiver.store_version(version)?;
                receiver.filled = *token;
                receiver.log.take_slots(*slots, &self.log)?;
                other.insert(Giving::new(
                    version,
                    self.log.position().offset,
                    receiver.log.position().offset,
                    now,
                ))
            }
        };
        // A write that the receiver has, but this shard may still lose, would be merged once more.
        let acknowledged = receiver
            .acknowledged()
            .map(|it| it.offset)
            .filter(|_| replicated >= Some(giving.source));
        self.has_progressed |= giving.advance(now, acknowledged, &receiver.follower_offsets());
        Ok(())
    }

    /// Each follower's durable offset; `None` if it has not joined this leader's tenure.
    fn follower_offsets(&self) -> Vec<Option<u64>> {
        let members = self.assignment.iter().flat_map(|it| &it.set.members);
        let others = members.filter(|it| **it != self.member);
        others
            .map(|it| self.lead.as_ref()?.offsets.get(it).copied())
            .collect()
    }

    /// How far this leader is with the split or merge of its assignment.
    fn giving_stage(&self) -> Option<Stage> {
        let giving = self.lead.as_ref()?.giving.as_ref()?;
        (giving.version == self.assignment.as_ref()?.version).then(|| giving.stage())
    }

    fn store_version(&mut self, version: Revision) -> io::Result<()> {
        match self.log.confirmed() < version {
            true => self.log.store_confirmed(version),
            false => Ok(()),
        }
    }

    /// Lets `remove` delete all keys outside the given slots, if this copy leads and may do so.
    /// Returns whether it ran.
    ///
    /// # Errors
    /// Those of `remove`.
    pub fn remove_garbage(
        &mut self,
        remove: impl FnOnce(&mut L, Slots) -> io::Result<()>,
    ) -> io::Result<bool> {
        // Keys that a merge brought look like garbage until the next assignment lists their slots.
        let may_remove = self.token().is_some_and(|token| token != self.filled);
        match self.assignment.as_ref().filter(|_| may_remove) {
            Some(assignment) => remove(&mut self.log, assignment.slots).map(|()| true),
            None => Ok(false),
        }
    }

    /// Whether the leader may confirm the pending change.
    fn is_prepared(&mut self) -> bool {
        let (Some(lead), Some(assignment)) = (&mut self.lead, &self.assignment) else {
            return false;
        };
        let version = assignment.version;
        match &assignment.change {
            Some(SetChange::Members(next)) => {
                let transition = lead.transition.get_or_insert(Transition {
                    version,
                    heard: BTreeSet::new(),
                    barrier: None,
                });
                let others = (next.acks as usize).min(next.members.len().saturating_sub(1));
                // In an idle shard, a follower that has just died still has every write.
                if transition.heard.len() < others {
                    return false;
                }
                let barrier = *transition.barrier.get_or_insert(self.log.position().offset);
                lead.reached(next, &self.member, others) >= Some(barrier)
            }
            Some(SetChange::Give { .. }) => self.giving_stage() == Some(Stage::Copied),
            _ => false,
        }
    }

    /// The next report that is due. `spec` is how the node contends; `None` while it shuts down.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn next_report(
        &mut self,
        spec: Option<&ContenderSpec>,
    ) -> io::Result<Option<ReplicaReport>> {
        let may_confirm = !self.reported.confirm && self.is_prepared();
        let Some(assignment) = &self.assignment else {
            return Ok(None);
        };
        let (shard, data) = (assignment.shard.clone(), self.member.data);
        let stands = assignment.standing == Some(data);
        if let Some(spec) = spec.filter(|_| !stands && !self.reported.stand) {
            self.reported.stand = true;
            let spec = spec.clone();
            return Ok(Some(ReplicaReport::Stand { shard, data, spec }));
        }
        let is_loaded = stands && assignment.role == ReplicaRole::Loading && self.is_caught_up;
        if is_loaded && !self.reported.loaded {
            self.reported.loaded = true;
            return Ok(Some(ReplicaReport::Progress {
                shard,
                data,
                is_loaded,
            }));
        }
        if !may_confirm {
            return Ok(None);
        }
        let version = assignment.version;
        self.store_version(version)?;
        self.reported.confirm = true;
        Ok(Some(ReplicaReport::Confirm { shard, version }))
    }

    /// A report about the followers that lag, if one is due. Call it once a second.
    pub fn check_followers(&mut self) -> Option<ReplicaReport> {
        let assignment = self.assignment.as_ref().filter(|it| !it.is_forming)?;
        let lead = self.lead.as_mut()?;
        let others = (assignment.set.members.iter()).filter(|it| **it != self.member);
        Some(ReplicaReport::Lag {
            lag: lead.followers.check(others, self.log.position())?,
            shard: assignment.shard.clone(),
            token: lead.token,
        })
    }

    /// A report that a load, split or merge has got further. Call it every ten seconds.
    pub fn take_progress(&mut self) -> Option<ReplicaReport> {
        // If the servers refused this node, the cause may be gone.
        self.reported.stand = false;
        let has_progressed = std::mem::take(&mut self.has_progressed);
        let assignment = self.assignment.as_ref()?;
        let is_awaited = assignment.role == ReplicaRole::Loading || self.receiver().is_some();
        (has_progressed && is_awaited).then(|| ReplicaReport::Progress {
            shard: assignment.shard.clone(),
            data: self.member.data,
            is_loaded: self.is_caught_up,
        })
    }
}

#[cfg(test)]
mod tests;
