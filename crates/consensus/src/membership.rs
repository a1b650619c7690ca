//! Changes of the membership: joint consensus, one change at a time (thesis, sections 4.1 to 4.3),
//! and the checks before a change begins.

mod availability;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_types::{ConfigEpoch, LogIndex, OrNone, ReplicaId, Time};
use serde::{Deserialize, Serialize};

use crate::progress::Progress;
use crate::{
    Body, Configuration, Consensus, Entry, Estimate, FatalError, Member, Message, Output, Payload,
    Role, Shape, ShapeError, Standing, VoterSet,
};

/// More voters slow down commits and add little protection.
pub const VOTERS_MAX: usize = 7;
/// The leader sends the whole log to every member.
pub const MEMBERS_MAX: usize = 32;
/// A learner that lacks more entries is not promoted. This many can be sent within a round trip or
/// two.
pub const PROMOTE_LAG_MAX: u64 = 1_000;
/// For how many election timeouts a removed member still receives messages, to learn of its
/// removal.
const FAREWELL_TIMEOUTS: u32 = 8;

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MemberChange {
    /// Add a member that receives the log without voting.
    AddLearner {
        /// Its id; by default the next free one.
        id: Option<ReplicaId>,
        /// Its addresses and preferences.
        member: Member,
        /// Whether it is a witness, which keeps only the log.
        is_witness: bool,
    },
    /// Promote a caught-up learner to voter.
    Promote {
        /// The learner.
        id: ReplicaId,
    },
    /// Remove a member permanently.
    Remove {
        /// The member.
        id: ReplicaId,
    },
    /// Replace a voter by a learner that has caught up, in one step.
    Replace {
        /// The voter.
        old: ReplicaId,
        /// The learner.
        new: ReplicaId,
    },
    /// Change a member's addresses, region or priority. Does not change whether it is drained.
    Update {
        /// The member.
        id: ReplicaId,
        /// All its new values.
        member: Member,
    },
    /// Change the shape of the quorums.
    Reshape {
        /// The new shape.
        shape: NewShape,
    },
    /// Keep the leadership away from a member that will be stopped for a while.
    Drain {
        /// The member.
        id: ReplicaId,
        /// Whether to do so even if stopping it loses the quorum.
        is_forced: bool,
    },
    /// Let a drained member lead again.
    Undrain {
        /// The member.
        id: ReplicaId,
    },
    /// Change where the leader should be.
    Prefer {
        /// The regions, most preferred first.
        regions: Vec<String>,
    },
    /// An update that is refused unless the member still has the values that it was made from.
    /// Otherwise it could undo a concurrent one, and so bypass that change's approvals.
    UpdateIfUnchanged {
        /// The member.
        id: ReplicaId,
        /// Its expected values. Its standing and whether it is drained may differ, and are kept.
        old: Box<Member>,
        /// All its new values.
        member: Member,
    },
}

/// The wanted shape. The members' regions come from the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum NewShape {
    /// More than half.
    Majority,
    /// Fixed sizes.
    Flexible {
        /// The size of an election quorum.
        election: u8,
        /// The size of a commit quorum.
        commit: u8,
    },
    /// By the regions of the voters.
    Regions,
}

/// Why a change of the membership was refused. Nothing was appended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemberError {
    /// Ask the leader.
    #[error("this replica does not lead; the leader is {}", OrNone(.leader))]
    NotLeader {
        /// The leader of the current term, where known.
        leader: Option<ReplicaId>,
    },
    /// Wait for the outcome, then ask the new leader.
    #[error("leadership is being transferred to {to}")]
    Transferring {
        /// The target.
        to: ReplicaId,
    },
    /// Try again in a moment: no entry of the leader's term is committed yet.
    #[error("the leader has only just been elected")]
    TooEarly,
    /// Try again once that change is done.
    #[error("another change of the membership is under way (version {epoch})")]
    InProgress {
        /// The version that is uncommitted or joint.
        epoch: ConfigEpoch,
    },
    /// Nothing to do.
    #[error("the membership is already as requested")]
    NoChange,
    /// Look at the list of members.
    #[error("there is no member {id}")]
    Unknown {
        /// The unknown id.
        id: ReplicaId,
    },
    /// Add it under a new id.
    #[error("id {id} was given out before and is never used again; the next one is {next}")]
    IdReused {
        /// The used id.
        id: ReplicaId,
        /// The next free id.
        next: ReplicaId,
    },
    /// Choose another name.
    #[error("member {by} has the name `{name}`")]
    NameInUse {
        /// The name.
        name: String,
        /// The member that has it.
        by: ReplicaId,
    },
    /// Choose another address, or remove that member first.
    #[error("member {by} has the address `{address}`")]
    AddressInUse {
        /// The address.
        address: String,
        /// The member that has it.
        by: ReplicaId,
    },
    /// Name a learner.
    #[error("member {id} is not a learner")]
    NotALearner {
        /// The member.
        id: ReplicaId,
    },
    /// Name a voter.
    #[error("member {id} does not vote")]
    NotAVoter {
        /// The member.
        id: ReplicaId,
    },
    /// Add another voter first.
    #[error("member {id} is the last voter that holds the state")]
    LastDataVoter {
        /// The member.
        id: ReplicaId,
    },
    /// Remove one first.
    #[error("{count} {what} are too many: at most {max}")]
    TooMany {
        /// What there would be too many of.
        what: &'static str,
        /// How many there would be.
        count: usize,
        /// The limit.
        max: usize,
    },
    /// Choose another shape.
    #[error("these quorums might not meet")]
    Shape(#[from] ShapeError),
    /// Wait until it has caught up.
    #[error("learner {id} is {lag} entries behind; at most {max} are allowed")]
    Behind {
        /// The learner.
        id: ReplicaId,
        /// How many entries it lacks.
        lag: u64,
        /// The limit.
        max: u64,
    },
    /// Start it, or wait until the leader reaches it.
    #[error("learner {id} does not answer the leader, or stores no entries")]
    Unheard {
        /// The learner.
        id: ReplicaId,
    },
    /// Wait until it has caught up, or replace it first.
    #[error(
        "member {id} lacks {lag} entries that witnesses may have dropped: after this change perhaps nobody could lead"
    )]
    BehindWitness {
        /// The current or future voter.
        id: ReplicaId,
        /// How many entries it lacks.
        lag: u64,
    },
    /// Bring the silent voters back, or remove one of them instead.
    #[error(
        "the change would lose the quorum: of voters {voters:?} only {heard:?} answer and store entries"
    )]
    WouldLoseQuorum {
        /// The voters after the change.
        voters: BTreeSet<ReplicaId>,
        /// Those that are available.
        heard: BTreeSet<ReplicaId>,
    },
    /// End the drain first.
    #[error(
        "the quorum would then need member {id}, which is drained and may be stopped: undrain it first"
    )]
    NeedsDrained {
        /// The drained voter.
        id: ReplicaId,
    },
    /// Bring the silent voters back first, or accept that writes stop.
    #[error("stopping member {id} now would lose the quorum: {}", silence(silent))]
    StopLosesQuorum {
        /// The member to be stopped.
        id: ReplicaId,
        /// Other voters, with names, that are drained or unavailable.
        silent: BTreeMap<ReplicaId, String>,
    },
    /// Bring the silent voters back first: without a quorum a wrong address cannot be corrected.
    #[error(
        "if member {id} is not reached at its new address, the quorum is lost: {}",
        silence(silent)
    )]
    MoveRisksQuorum {
        /// The member whose address would change.
        id: ReplicaId,
        /// Other voters, with names, that are drained or unavailable.
        silent: BTreeMap<ReplicaId, String>,
    },
    /// Name each region once, and leave none empty.
    #[error("region `{region}` cannot be preferred: it has no name, or is named twice")]
    BadRegion {
        /// The region.
        region: String,
    },
    /// Look at the list of members, and ask again.
    #[error("member {id} has changed since the update was asked for")]
    Changed {
        /// The member.
        id: ReplicaId,
    },
}

fn silence(silent: &BTreeMap<ReplicaId, String>) -> String {
    let names: Vec<String> = silent
        .iter()
        .map(|(id, name)| match name.as_str() {
            "" => id.to_string(),
            name => format!("{id} (`{name}`)"),
        })
        .collect();
    match names.as_slice() {
        [] => {
            "the other voters are too few, though all of them answer, or only witnesses".to_owned()
        }
        [one] => format!("voter {one} does not answer, does not store entries, or is drained"),
        _ => format!(
            "voters {} do not answer, do not store entries, or are drained",
            names.join(", ")
        ),
    }
}

impl Configuration {
    /// The next configuration for `change`: a joint one if quorums change. Depends on nothing else.
    ///
    /// # Errors
    /// [`MemberError`]: the change is not possible; each variant says what to do instead.
    pub fn plan(&self, change: &MemberChange) -> Result<Self, MemberError> {
        if self.is_joint() {
            return Err(MemberError::InProgress { epoch: self.epoch });
        }
        let mut next = self.clone();
        next.epoch = ConfigEpoch(self.epoch.0 + 1);
        next.next_id = self.next_id();
        let mut voters = self.incoming.voters.clone();
        let mut shape = None;
        match change {
            MemberChange::AddLearner {
                id,
                member,
                is_witness,
            } => next.add_learner(*id, member, *is_witness)?,
            MemberChange::Promote { id } => {
                next.take_learner(*id)?;
                voters.insert(*id);
            }
            MemberChange::Remove { id } => {
                self.known(*id)?;
                next.learners.remove(id);
                voters.remove(id);
            }
            MemberChange::Replace { old, new } => {
                self.known(*old)?;
                if !voters.remove(old) {
                    return Err(MemberError::NotAVoter { id: *old });
                }
                next.take_learner(*new)?;
                voters.insert(*new);
            }
            MemberChange::Update { id, member } => {
                self.known(*id)?;
                self.is_free(member, Some(*id))?;
                let drained = self.is_drained(*id);
                let member = Member {
                    drained,
                    ..member.clone()
                };
                if self.members.get(id) == Some(&member) {
                    return Err(MemberError::NoChange);
                }
                next.members.insert(*id, member);
            }
            MemberChange::UpdateIfUnchanged { id, old, member } => {
                return self.plan(&self.update_from(*id, old, member)?);
            }
            MemberChange::Reshape { shape: wanted } => shape = Some(*wanted),
            MemberChange::Drain { id, .. } => next.drain(*id, true)?,
            MemberChange::Undrain { id } => next.drain(*id, false)?,
            MemberChange::Prefer { regions } => next.prefer(regions)?,
        }
        next.vote_by(voters, shape)?;
        next.forget_removed();
        if change.changes_nothing_but_shape() && !next.is_joint() {
            return Err(MemberError::NoChange);
        }
        next.check()?;
        Ok(next)
    }

    /// The final configuration after a joint one.
    #[must_use]
    pub fn settled(&self) -> Self {
        let mut next = self.clone();
        next.epoch = ConfigEpoch(self.epoch.0 + 1);
        next.next_id = self.next_id();
        next.outgoing = None;
        next.forget_removed();
        next
    }

    /// Checks the rules for every configuration.
    ///
    /// # Errors
    /// [`MemberError`]: the violated rule.
    pub fn check(&self) -> Result<(), MemberError> {
        for half in self.halves() {
            half.check()?;
            if half.voters.len() > VOTERS_MAX {
                return Err(MemberError::TooMany {
                    what: "voters",
                    count: half.voters.len(),
                    max: VOTERS_MAX,
                });
            }
            if half.voters.iter().all(|id| self.is_witness(*id)) {
                let id = *half.voters.first().expect("checked above to have one");
                return Err(MemberError::LastDataVoter { id });
            }
        }
        let count = self.replicas().len();
        if count > MEMBERS_MAX {
            return Err(MemberError::TooMany {
                what: "members",
                count,
                max: MEMBERS_MAX,
            });
        }
        Ok(())
    }

    /// The plain update, if the member has the old values, or the new ones by an earlier attempt.
    fn update_from(
        &self,
        id: ReplicaId,
        old: &Member,
        new: &Member,
    ) -> Result<MemberChange, MemberError> {
        let current = self.members.get(&id).ok_or(MemberError::Unknown { id })?;
        let [old, member] = [old, new].map(|it| Member {
            standing: current.standing,
            drained: current.drained,
            ..it.clone()
        });
        if *current != old && *current != member {
            return Err(MemberError::Changed { id });
        }
        Ok(MemberChange::Update { id, member })
    }

    fn known(&self, id: ReplicaId) -> Result<(), MemberError> {
        if self.is_member(id) {
            Ok(())
        } else {
            Err(MemberError::Unknown { id })
        }
    }

    /// Whether only `except` may have the name or an address of `member`.
    fn is_free(&self, member: &Member, except: Option<ReplicaId>) -> Result<(), MemberError> {
        let others = || self.members.iter().filter(|(id, _)| Some(**id) != except);
        if let Some((by, _)) =
            others().find(|(_, of)| !of.name.is_empty() && of.name == member.name)
        {
            return Err(MemberError::NameInUse {
                name: member.name.clone(),
                by: *by,
            });
        }
        for address in [&member.peer_address, &member.client_address] {
            let has = |of: &Member| of.peer_address == *address || of.client_address == *address;
            if let Some((by, _)) = others().find(|(_, of)| !address.is_empty() && has(of)) {
                return Err(MemberError::AddressInUse {
                    address: address.clone(),
                    by: *by,
                });
            }
        }
        Ok(())
    }

    fn add_learner(
        &mut self,
        id: Option<ReplicaId>,
        member: &Member,
        is_witness: bool,
    ) -> Result<(), MemberError> {
        self.is_free(member, None)?;
        let next = self.next_id();
        let id = id.unwrap_or(next);
        if id < next {
            return Err(MemberError::IdReused { id, next });
        }
        self.learners.insert(id);
        self.members.insert(id, member.clone());
        if is_witness {
            self.witnesses.insert(id);
        }
        self.next_id = ReplicaId(id.0.saturating_add(1));
        Ok(())
    }

    fn drain(&mut self, id: ReplicaId, drained: bool) -> Result<(), MemberError> {
        self.known(id)?;
        if self.is_drained(id) == drained {
            return Err(MemberError::NoChange);
        }
        self.members.entry(id).or_default().drained = drained;
        Ok(())
    }

    fn prefer(&mut self, regions: &[String]) -> Result<(), MemberError> {
        if self.preferred_regions == regions {
            return Err(MemberError::NoChange);
        }
        if regions.len() > MEMBERS_MAX {
            return Err(MemberError::TooMany {
                what: "preferred regions",
                count: regions.len(),
                max: MEMBERS_MAX,
            });
        }
        let bad =
            |(at, region): &(usize, &String)| region.is_empty() || regions[..*at].contains(region);
        if let Some((_, region)) = regions.iter().enumerate().find(bad) {
            let region = region.clone();
            return Err(MemberError::BadRegion { region });
        }
        self.preferred_regions = regions.to_vec();
        Ok(())
    }

    /// Removes a learner from the list, so that it can vote.
    fn take_learner(&mut self, id: ReplicaId) -> Result<(), MemberError> {
        self.known(id)?;
        if !self.learners.remove(&id) {
            return Err(MemberError::NotALearner { id });
        }
        if let Some(member) = self.members.get_mut(&id) {
            member.standing = Standing::Stays;
        }
        Ok(())
    }

    /// Sets the voters and their shape, through a joint configuration if any quorum changes.
    fn vote_by(
        &mut self,
        voters: BTreeSet<ReplicaId>,
        wanted: Option<NewShape>,
    ) -> Result<(), MemberError> {
        let before = self.incoming.clone();
        if voters.is_empty() {
            let id = before.voters.first().copied().unwrap_or_default();
            return Err(MemberError::LastDataVoter { id });
        }
        let wanted = wanted.unwrap_or(match before.shape {
            Shape::Majority => NewShape::Majority,
            Shape::Regions { .. } => NewShape::Regions,
            Shape::Flexible { election, .. } if voters == before.voters => NewShape::Flexible {
                election,
                commit: before.commit_size(),
            },
            // Keep the commit quorum's size, and adapt the election quorum.
            Shape::Flexible { .. } => {
                let n = voters.len();
                let commit = usize::from(before.commit_size()).min(n);
                let election = (n - commit + 1).max(n / 2 + 1);
                NewShape::Flexible {
                    election: u8::try_from(election).unwrap_or(u8::MAX),
                    commit: u8::try_from(commit).unwrap_or(u8::MAX),
                }
            }
        });
        let shape = match wanted {
            NewShape::Majority => Shape::Majority,
            NewShape::Flexible { election, commit } => Shape::Flexible { election, commit },
            NewShape::Regions => Shape::Regions {
                labels: voters
                    .iter()
                    .map(|id| {
                        let region = self.members.get(id).map(|member| member.region.clone());
                        (*id, region.unwrap_or_default())
                    })
                    .collect(),
            },
        };
        let after = VoterSet { voters, shape };
        after.check()?;
        if after != before {
            self.incoming = after;
            self.outgoing = Some(before);
        }
        Ok(())
    }

    fn forget_removed(&mut self) {
        let replicas = self.replicas();
        self.members.retain(|id, _| replicas.contains(id));
        self.witnesses.retain(|id| replicas.contains(id));
    }
}

impl VoterSet {
    fn commit_size(&self) -> u8 {
        match self.shape {
            Shape::Flexible { commit, .. } => commit,
            Shape::Majority | Shape::Regions { .. } => {
                u8::try_from(self.voters.len() / 2 + 1).unwrap_or(u8::MAX)
            }
        }
    }
}

impl MemberChange {
    fn changes_nothing_but_shape(&self) -> bool {
        matches!(self, Self::Reshape { .. })
    }
}

impl<C: Payload> Consensus<C> {
    /// The configuration that `change` would lead to, after all checks.
    ///
    /// # Errors
    /// [`MemberError`]: the change would be refused; each variant says what to do.
    pub fn plan_members(
        &self,
        now: Time,
        change: &MemberChange,
    ) -> Result<Configuration, MemberError> {
        self.plan_members_holding(now, change, LogIndex::ZERO)
    }

    /// Like [`plan_members`](Self::plan_members), but only voters whose disks hold the log through
    /// `stored` count as available. A voter with a hung disk still answers heartbeats.
    ///
    /// # Errors
    /// [`MemberError`]: the change would be refused; each variant says what to do.
    pub fn plan_members_holding(
        &self,
        now: Time,
        change: &MemberChange,
        stored: LogIndex,
    ) -> Result<Configuration, MemberError> {
        let leading = match &self.leading {
            Some(leading) if !self.stopped => leading,
            _ => {
                return Err(MemberError::NotLeader {
                    leader: self.leader,
                });
            }
        };
        if let Some(transfer) = &leading.transfer {
            return Err(MemberError::Transferring { to: transfer.to });
        }
        // Otherwise two leaders' changes of the same configuration could both take effect: the bug
        // found in single-server changes in 2015. Once this leader's first entry is committed, the
        // changes of earlier leaders are either committed or gone.
        if self.commit < leading.own_term_index {
            return Err(MemberError::TooEarly);
        }
        let (since, current) = self.history.newest_since();
        if current.is_joint() || since > self.commit {
            return Err(MemberError::InProgress {
                epoch: current.epoch,
            });
        }
        let heard = self.heard(now);
        let is_available = |id| {
            let matched = leading.progress.get(&id).map(|peer| peer.matched);
            heard(id) && matched.unwrap_or(self.log.last_durable()) >= stored
        };
        match change {
            MemberChange::Drain {
                id,
                is_forced: false,
            } => {
                if let Some(silent) = current.missing_without(*id, is_available) {
                    return Err(MemberError::StopLosesQuorum { id: *id, silent });
                }
            }
            MemberChange::Update { id, member }
            | MemberChange::UpdateIfUnchanged { id, member, .. } => {
                let is_moved = current
                    .members
                    .get(id)
                    .is_some_and(|of| of.peer_address != member.peer_address);
                // If all others answer, the quorum is as safe as it can be.
                if let Some(silent) = current.missing_without(*id, is_available)
                    && is_moved
                    && !silent.is_empty()
                {
                    return Err(MemberError::MoveRisksQuorum { id: *id, silent });
                }
            }
            _ => {}
        }
        let next = current.plan(change)?;
        let learner = match change {
            MemberChange::Promote { id } | MemberChange::Replace { new: id, .. } => Some(*id),
            _ => None,
        };
        learner.map_or(Ok(()), |id| self.check_caught_up(id))?;
        if next.is_joint() {
            next.check_quorum(is_available)?;
            next.settled().check_drains(is_available)?;
            self.check_witnesses(&next)?;
        }
        // In an idle cluster, a dead learner still looks caught up.
        match learner.filter(|id| !is_available(*id)) {
            Some(id) => Err(MemberError::Unheard { id }),
            None => Ok(next),
        }
    }

    /// Begins a change of the membership as the leader. This leader or later ones complete it. It
    /// is done when the returned configuration is committed and, if that is joint, the one after
    /// it.
    ///
    /// # Errors
    /// [`MemberError`]: nothing was appended; each variant says what to do.
    pub fn change_members(
        &mut self,
        now: Time,
        change: &MemberChange,
        out: &mut Vec<Output<C>>,
    ) -> Result<(LogIndex, Configuration), MemberError> {
        let next = self.plan_members(now, change)?;
        let index = self.append_configuration(now, next.clone(), out);
        self.flush(out);
        Ok((index, next))
    }

    /// Whether this replica may stand for election: as a voter of the newest configuration, or of
    /// one that may still be in force because its successor is not known to be committed. Its log
    /// may be the only one that can win (thesis, section 4.2.2). Its vote counts only in
    /// configurations where it votes.
    pub(crate) fn may_stand(&self) -> bool {
        !self.disk.is_stalled
            && self
                .history
                .from(self.commit)
                .any(|configuration| configuration.may_lead(self.config.id))
    }

    /// Whether a voter has answered within an election timeout. True for this replica.
    pub(crate) fn heard(&self, now: Time) -> impl Fn(ReplicaId) -> bool {
        let timeout = self.window();
        move |id| {
            id == self.config.id
                || self
                    .leading
                    .as_ref()
                    .and_then(|leading| leading.progress.get(&id))
                    .is_some_and(|peer| now.since(peer.heard_at) < timeout)
        }
    }

    fn check_caught_up(&self, id: ReplicaId) -> Result<(), MemberError> {
        let lag = self.lag_of(id).ok_or(MemberError::Unheard { id })?;
        if lag > PROMOTE_LAG_MAX {
            return Err(MemberError::Behind {
                id,
                lag,
                max: PROMOTE_LAG_MAX,
            });
        }
        Ok(())
    }

    /// How many entries a peer lacks; none if it has never answered.
    fn lag_of(&self, id: ReplicaId) -> Option<u64> {
        let matched = self
            .leading
            .as_ref()
            .and_then(|leading| leading.progress.get(&id))
            .map(|peer| peer.matched)
            .filter(|matched| *matched > LogIndex::ZERO);
        matched.map(|matched| self.log.last().index.0.saturating_sub(matched.0))
    }

    fn append_configuration(
        &mut self,
        now: Time,
        configuration: Configuration,
        out: &mut Vec<Output<C>>,
    ) -> LogIndex {
        let index = self.log.last().index.next();
        self.adopt_peers(now, index, &configuration);
        let entry = Entry {
            index,
            term: self.hard_state.term,
            body: Body::Configuration(Arc::new(configuration)),
        };
        self.append_as_leader(now, vec![entry], out);
        // The outstanding round may have waited only for a member that has left, and peers do not
        // answer a round twice.
        self.check_round(now, out);
        index
    }

    /// Prepares for a configuration that is about to be appended: starts to send to new members,
    /// and notes the removed ones until they have learned of it.
    fn adopt_peers(&mut self, now: Time, next: LogIndex, configuration: &Configuration) {
        let own = self.config.id;
        let leading = self.leading.as_mut().expect("only a leader appends");
        let replicas = configuration.replicas();
        for id in replicas.iter().filter(|id| **id != own) {
            leading.leaving.remove(id);
            leading
                .progress
                .entry(*id)
                .or_insert_with(|| Progress::new(next, Estimate::default(), now));
        }
        for id in leading.progress.keys().filter(|id| !replicas.contains(id)) {
            leading.leaving.entry(*id).or_insert(Time::MAX);
        }
    }

    /// Completes a committed joint configuration. Called whenever a leader's commit index rises or
    /// a transfer ends, so it also completes changes of earlier leaders.
    pub(crate) fn finish_membership(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let (since, newest) = self.history.newest_since();
        let Some(leading) = &self.leading else {
            return;
        };
        let is_due =
            newest.is_joint() && since <= self.commit && leading.own_term_index <= self.commit;
        if is_due && leading.transfer.is_none() {
            let settled = newest.settled();
            self.append_configuration(now, settled, out);
        }
    }

    /// Handles newly committed configurations: members that are no longer in them have left.
    pub(crate) fn follow_settled(&mut self, now: Time, out: &mut Vec<Output<C>>) {
        let committed = self.history.at(self.commit);
        if self.stopped || self.settled == Some(committed.epoch) {
            return;
        }
        self.settled = Some(committed.epoch);
        let (id, epoch) = (self.config.id, committed.epoch);
        let is_removed = committed.was_removed(id);
        let gone: Vec<ReplicaId> = self
            .seen
            .keys()
            .copied()
            .filter(|peer| committed.was_removed(*peer))
            .collect();
        for peer in gone {
            // Ids are never reused.
            self.seen.remove(&peer);
            self.past.told.remove(&peer);
        }
        let window = self.window();
        let farewell: Duration = window * FAREWELL_TIMEOUTS;
        if let Some(leading) = &mut self.leading {
            for (peer, until) in &mut leading.leaving {
                if *until == Time::MAX && !committed.is_member(*peer) {
                    *until = now + farewell;
                }
            }
        }
        if is_removed {
            self.leave(now, epoch, out);
        }
    }

    /// Drops removed members that have had time to learn of it.
    pub(crate) fn forget_leaving(&mut self, now: Time) {
        let Some(leading) = &mut self.leading else {
            return;
        };
        for (id, _) in leading.leaving.extract_if(.., |_, until| *until <= now) {
            leading.progress.remove(&id);
        }
    }

    /// Stops this replica, which was removed. A leader first hands over; it has committed its own
    /// removal without counting itself (thesis, section 4.2.2).
    fn leave(&mut self, now: Time, epoch: ConfigEpoch, out: &mut Vec<Output<C>>) {
        if self.role == Role::Leader {
            let term = self.hard_state.term;
            let best = self.successors(now).first().copied();
            self.become_follower(now, term, out);
            for peer in self.peers() {
                let message = if Some(peer) == best {
                    Message::TimeoutNow { term }
                } else {
                    Message::SteppedDown { term }
                };
                self.send(peer, message, out);
            }
        }
        self.flush(out);
        self.stop(FatalError::Removed { epoch }, out);
    }

    /// Answers a removed member that asks for votes by telling it of its removal.
    pub(crate) fn tells_removed(&mut self, from: ReplicaId, out: &mut Vec<Output<C>>) -> bool {
        let committed = self.history.at(self.commit);
        if !committed.was_removed(from) {
            return false;
        }
        let epoch = committed.epoch;
        let term = self.hard_state.term;
        self.send(from, Message::Removed { term, epoch }, out);
        true
    }

    /// Handles the news that a committed configuration has removed this replica. That is final, so
    /// neither its own configurations nor the sender's membership matter.
    pub(crate) fn on_removed(&mut self, epoch: ConfigEpoch, out: &mut Vec<Output<C>>) {
        // A leader learns of its removal by committing it, so this message is wrong.
        if self.role != Role::Leader {
            self.flush(out);
            self.stop(FatalError::Removed { epoch }, out);
        }
    }
}

#[cfg(test)]
mod tests;
