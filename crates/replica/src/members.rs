//! Membership changes, requested by clients or started by the leader's policies. Also tells the
//! server around the replica which members to connect to.

use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::{Configuration, MemberChange, MemberError, Output as Order, Standing};
use quorate_coord::{Command, Envelope};
use quorate_types::{ConfigEpoch, LogIndex, Time};

use crate::call::{MembersRefused, Refusal, RefusedBecause, Request, Response};
use crate::output::Output;
use crate::pending::Origin;
use crate::replica::Replica;

/// How often the leader checks whether a policy requires a change.
const POLICY_INTERVAL: Duration = Duration::from_millis(100);
/// Each step checks every waiting probe, so they must be few.
const PROBES_MAX: usize = 16;

/// A request for a change.
#[derive(Debug)]
pub(crate) struct ChangeCall {
    /// `None` for one of the leader's policies.
    pub(crate) origin: Option<Origin>,
    pub(crate) change: Box<MemberChange>,
    pub(crate) dry_run: bool,
}

/// A call that waits until the voters that it needs have stored a new entry. Nothing else shows a
/// hung disk in an idle cluster, and a change that lacks its quorum cannot be undone.
#[derive(Debug)]
struct Probe {
    call: ChangeCall,
    index: LogIndex,
    deadline: Time,
}

/// A replica's memory of membership changes.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// The configuration last reported to the server, and whether it was committed.
    told: Option<(Arc<Configuration>, bool)>,
    /// At the leader: calls whose change has not begun.
    probes: Vec<Probe>,
    /// At the leader: calls that wait for a version of the membership.
    waiting: Vec<(ConfigEpoch, Origin)>,
    /// At the leader: when to check policies next.
    policy_at: Time,
    /// At the leader: the last probe that timed out. Policies skip members that have not stored it.
    failed_probe: LogIndex,
    /// After a pause of this server: the earliest time at which a spare may replace a silent voter.
    replacing_at: Time,
}

impl Membership {
    /// The voters may have been paused with this server, so they get as long again to answer.
    pub(crate) fn note_stall(&mut self, now: Time, stall: Duration, silent_max: Option<Duration>) {
        let grace = stall.min(silent_max.unwrap_or_default());
        self.replacing_at = self.replacing_at.max(now + grace);
    }
}

impl Replica {
    /// Takes a request for a change. If that depends on voters' disks, probes them first.
    pub(crate) fn change_members(
        &mut self,
        now: Time,
        call: ChangeCall,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let next = self.last_index().next();
        if self.lacks_disks(now, &call.change, next).is_none() {
            return self.begin_change(now, &call, orders, out);
        }
        let probed = if self.membership.probes.len() < PROBES_MAX {
            self.propose_own(now, Command::Advance, orders)
        } else {
            Err(Refusal::NO_ROOM)
        };
        match probed {
            Ok(index) => self.membership.probes.push(Probe {
                call,
                index,
                // A follower that has forwarded the call waits a little longer.
                deadline: now + self.config.call_timeout / 2,
            }),
            Err(refusal) => self.answer_change(&call, Response::Refused(refusal), out),
        }
    }

    /// Begins the changes whose probes are stored, and refuses those that have waited too long.
    pub(crate) fn finish_probes(
        &mut self,
        now: Time,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        for probe in std::mem::take(&mut self.membership.probes) {
            let ChangeCall { origin, change, .. } = &probe.call;
            match self.lacks_disks(now, change, probe.index) {
                None => {
                    // A policy's reason may have gone: a silent voter can return during the probe.
                    if origin.is_some() || self.change_by_policy(now).as_ref() == Some(change) {
                        self.begin_change(now, &probe.call, orders, out);
                    }
                }
                Some(_) if now < probe.deadline => self.membership.probes.push(probe),
                Some(error) => {
                    self.membership.failed_probe = probe.index;
                    self.answer_change(&probe.call, refused(&error), out);
                }
            }
        }
    }

    /// Returns the error if the change fails only because too few voters have stored entry `index`.
    fn lacks_disks(
        &self,
        now: Time,
        change: &MemberChange,
        index: LogIndex,
    ) -> Option<MemberError> {
        // A repeated drain changes nothing, but its success says that the member is safe to stop.
        let refusal = |index| {
            let planned = self.consensus.plan_members_holding(now, change, index);
            planned.err().filter(|it| *it != MemberError::NoChange)
        };
        refusal(index).filter(|_| refusal(LogIndex::ZERO).is_none())
    }

    fn answer_change(&mut self, call: &ChangeCall, response: Response, out: &mut Vec<Output>) {
        if let Some(origin) = call.origin {
            self.pending.answer(origin, response, out);
        }
    }

    /// Starts a change. For a dry run, only answers with the membership that would result.
    fn begin_change(
        &mut self,
        now: Time,
        call: &ChangeCall,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        let change = &*call.change;
        if let Some(response) = self.already_so(change) {
            return self.answer_change(call, response, out);
        }
        if call.dry_run {
            let response = match self.consensus.plan_members(now, change) {
                Ok(next) if next.is_joint() => Response::Members(Arc::new(next.settled())),
                Ok(next) => Response::Members(Arc::new(next)),
                Err(error) => self.refused(&error),
            };
            return self.answer_change(call, response, out);
        }
        let is_own_removal = matches!(change,
            MemberChange::Remove { id } | MemberChange::Replace { old: id, .. } if *id == self.id());
        if is_own_removal
            && self.is_applying_large()
            && self.consensus.plan_members(now, change).is_ok()
        {
            // A removed leader leaves at once, while a transfer waits for the entry. The change is
            // then refused, and its caller asks the successor.
            let _ = self.consensus.transfer(now, None, orders);
        }
        match self.consensus.change_members(now, change, orders) {
            Ok((_, next)) => {
                // A joint configuration is followed by the final one.
                let epoch = ConfigEpoch(next.epoch.0 + u64::from(next.is_joint()));
                (self.membership.waiting).extend(call.origin.map(|origin| (epoch, origin)));
            }
            Err(error) => self.answer_change(call, self.refused(&error), out),
        }
    }

    /// If the membership is already as requested, the change counts as done: the answer to an
    /// earlier attempt may be lost.
    fn refused(&self, error: &MemberError) -> Response {
        if *error == MemberError::NoChange {
            return Response::Members(Arc::clone(self.consensus.configuration()));
        }
        refused(error)
    }

    /// The answer if an earlier attempt, whose answer was lost, has already succeeded.
    fn already_so(&self, change: &MemberChange) -> Option<Response> {
        let now = self.consensus.configuration();
        let is_so = match change {
            MemberChange::AddLearner {
                member, is_witness, ..
            } => {
                !member.name.is_empty()
                    && now.members.iter().any(|(id, known)| {
                        known == member && now.is_learner(*id) && now.is_witness(*id) == *is_witness
                    })
            }
            MemberChange::Promote { id } => now.incoming.voters.contains(id),
            MemberChange::Remove { id } => now.was_removed(*id),
            MemberChange::Replace { old, new } => {
                now.was_removed(*old) && now.incoming.voters.contains(new)
            }
            MemberChange::Update { .. }
            | MemberChange::UpdateIfUnchanged { .. }
            | MemberChange::Reshape { .. }
            | MemberChange::Drain { .. }
            | MemberChange::Undrain { .. }
            | MemberChange::Prefer { .. } => false,
        };
        let is_settled = !now.is_joint() && self.consensus.is_settled();
        (is_so && is_settled).then(|| Response::Members(Arc::clone(now)))
    }

    /// Answers changes requested from another leader once the committed membership shows them. That
    /// leader's answer may be lost, because the change may end its leadership or its connections.
    pub(crate) fn answer_shown_changes(&mut self, out: &mut Vec<Output>) {
        let forwarded = self.pending.forwarded.iter();
        let shown: Vec<_> = forwarded
            .filter_map(|(call, forwarded)| match &forwarded.request {
                Request::ChangeMembers {
                    change,
                    dry_run: false,
                } => Some((*call, self.shown(change)?)),
                _ => None,
            })
            .collect();
        for (call, response) in shown {
            self.pending.forwarded.remove(&call);
            out.push(Output::Answer { call, response });
        }
    }

    /// The membership, if it is committed and matches `change`.
    fn shown(&self, change: &MemberChange) -> Option<Response> {
        let now = self.consensus.configuration();
        let is_so = self.consensus.is_settled() && now.plan(change) == Err(MemberError::NoChange);
        let done = || Response::Members(Arc::clone(now));
        self.already_so(change).or_else(|| is_so.then(done))
    }

    /// A configuration was applied. Answers the calls that waited for it.
    pub(crate) fn on_configuration_applied(
        &mut self,
        configuration: &Configuration,
        out: &mut Vec<Output>,
    ) {
        let done = |(epoch, _): &mut (ConfigEpoch, Origin)| *epoch <= configuration.epoch;
        for (_, origin) in self.membership.waiting.extract_if(.., done) {
            let response = Response::Members(Arc::new(configuration.clone()));
            self.pending.answer(origin, response, out);
        }
        self.answer_shown_changes(out);
    }

    /// Leadership is lost. The next leader may still complete the changes that were started.
    pub(crate) fn forget_waiting(&mut self, out: &mut Vec<Output>) {
        for (_, origin) in std::mem::take(&mut self.membership.waiting) {
            self.pending.answer(origin, Response::Unknown, out);
        }
        for Probe { call, .. } in std::mem::take(&mut self.membership.probes) {
            let refusal = Response::Refused(Refusal::NotLeader { leader: None });
            self.answer_change(&call, refusal, out);
        }
    }

    /// Reports the newest configuration if it changed.
    pub(crate) fn tell_configuration(&mut self, out: &mut Vec<Output>) {
        let newest = self.consensus.configuration();
        let committed = self.consensus.is_settled();
        let is_known = self
            .membership
            .told
            .as_ref()
            .is_some_and(|(told, was)| *was == committed && told == newest);
        if is_known {
            return;
        }
        let newest = Arc::clone(newest);
        self.membership.told = Some((Arc::clone(&newest), committed));
        out.push(Output::Membership {
            configuration: newest,
            committed,
        });
    }

    /// Promotes learners that were added for promotion, and replaces voters that are silent for too
    /// long, if configured.
    pub(crate) fn follow_policies(
        &mut self,
        now: Time,
        orders: &mut Vec<Order<Envelope>>,
        out: &mut Vec<Output>,
    ) {
        if now < self.membership.policy_at {
            return;
        }
        self.membership.policy_at = now + POLICY_INTERVAL;
        self.record_keys(now, orders);
        let is_probing = (self.membership.probes.iter()).any(|it| it.call.origin.is_none());
        let Some(change) = self.change_by_policy(now).filter(|_| !is_probing) else {
            return;
        };
        let call = ChangeCall {
            origin: None,
            change: Box::new(change),
            dry_run: false,
        };
        // If the voters' disks do not answer the probe, the next check tries again.
        self.change_members(now, call, orders, out);
    }

    /// The first change that a policy wants and that is possible, so that none blocks another.
    fn change_by_policy(&self, now: Time) -> Option<MemberChange> {
        let configuration = self.consensus.configuration();
        let learners = |standing| {
            configuration.learners.iter().copied().filter(move |id| {
                configuration
                    .members
                    .get(id)
                    .is_some_and(|member| member.standing == standing)
            })
        };
        let stored = self.membership.failed_probe.min(self.commit());
        let is_possible = |change: &MemberChange| {
            (self.consensus.plan_members_holding(now, change, stored)).is_ok()
        };
        let mut promotions = learners(Standing::Promoted).map(|id| MemberChange::Promote { id });
        if let Some(promotion) = promotions.find(is_possible) {
            return Some(promotion);
        }
        let is_awake = now >= self.membership.replacing_at;
        let silent_max = self.config.replace_silent_after.filter(|_| is_awake)?;
        let replacements = |old| {
            learners(Standing::Spare)
                .filter(move |id| configuration.is_witness(*id) == configuration.is_witness(old))
                .map(move |new| MemberChange::Replace { old, new })
        };
        (self.consensus.progress().into_iter())
            // A drained voter is down for maintenance and will return.
            .filter(|peer| configuration.is_voter(peer.id) && !configuration.is_drained(peer.id))
            .filter(|peer| now.since(peer.heard_at) > silent_max)
            .flat_map(|peer| replacements(peer.id))
            .find(is_possible)
    }
}

/// Whether the membership shows that this change was made. It does not for a member without a name,
/// which somebody else may have added.
pub(crate) fn may_show(request: &Request) -> bool {
    match request {
        Request::ChangeMembers {
            change,
            dry_run: false,
        } => {
            !matches!(&**change, MemberChange::AddLearner { member, .. } if member.name.is_empty())
        }
        _ => false,
    }
}

fn refused(error: &MemberError) -> Response {
    let because = match error {
        MemberError::NotLeader { leader } => {
            return Response::Refused(Refusal::NotLeader { leader: *leader });
        }
        MemberError::Transferring { .. } => {
            return Response::Refused(Refusal::NotLeader { leader: None });
        }
        MemberError::TooEarly | MemberError::InProgress { .. } => RefusedBecause::Busy,
        MemberError::NoChange => RefusedBecause::NoChange,
        MemberError::Unknown { .. } => RefusedBecause::Unknown,
        MemberError::IdReused { .. } => RefusedBecause::IdReused,
        MemberError::NameInUse { .. } | MemberError::AddressInUse { .. } => RefusedBecause::Exists,
        MemberError::NotALearner { .. } => RefusedBecause::NotALearner,
        MemberError::Behind { .. }
        | MemberError::Unheard { .. }
        | MemberError::BehindWitness { .. } => RefusedBecause::Behind,
        MemberError::WouldLoseQuorum { .. }
        | MemberError::NeedsDrained { .. }
        | MemberError::StopLosesQuorum { .. }
        | MemberError::MoveRisksQuorum { .. } => RefusedBecause::QuorumLost,
        MemberError::NotAVoter { .. }
        | MemberError::LastDataVoter { .. }
        | MemberError::TooMany { .. }
        | MemberError::BadRegion { .. }
        | MemberError::Changed { .. }
        | MemberError::Shape(_) => RefusedBecause::Invalid,
    };
    let mut why = error.to_string();
    if let MemberError::Shape(shape) = error {
        why = format!("{why}: {shape}");
    }
    Response::MembersRefused(MembersRefused { because, why })
}
