//! A node's wish to lead one group: what it knows, and what follows from that.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_wire::api::{ContenderSpec, GroupSpec, Position, TenureId};
use tokio::sync::mpsc::UnboundedSender;

use super::Reply;
use super::run::{Run, Signal};
use crate::error::Error;
use crate::leadership::Leadership;

/// What the driver tells a call of `lead`.
#[derive(Debug)]
pub(super) enum Order {
    Prepare(Leadership),
    Run(Run),
    End(Result<(), Error>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Elected,
    Active,
    Draining,
    Revoked,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Readiness {
    Due,
    Ready,
    Failed,
    /// The servers were told how preparing has ended.
    Reported {
        is_ready: bool,
    },
}

#[derive(Debug)]
struct Tenure {
    leadership: Leadership,
    phase: Phase,
    readiness: Readiness,
}

/// User code that has not returned yet: a run, or else the readiness callback.
#[derive(Debug)]
struct Busy {
    tenure: TenureId,
    run: Option<Run>,
}

/// What a campaign needs from its session next.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// `true`: contend. `false`: withdraw.
    pub(super) contends: Option<bool>,
    /// It withdraws because its code has outlived a tenure.
    pub(super) is_late: bool,
    /// To be sent after the withdrawal.
    pub(super) release: Option<Leadership>,
}

/// What a campaign knows of its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GroupState {
    /// It has never contended there, so it may create the group.
    New,
    Joined,
    /// It waits for the group's return. Creating it would drop the rules that the group had.
    Deleted,
}

/// Tell it what happens, then call [`settle`](Self::settle).
///
/// # Invariants
/// - While it is `busy`, it does not release that code's tenure, and orders no other code to run.
#[derive(Debug)]
pub(super) struct Campaign {
    /// Distinguishes it from an earlier campaign for the same group.
    pub(super) id: u64,
    pub(super) contender: ContenderSpec,
    /// For the group, if it has to be created.
    pub(super) spec: GroupSpec,
    pub(super) orders: UnboundedSender<Order>,
    /// Set once it is to end.
    pub(super) end: Option<Result<(), Error>>,
    /// It stays out of elections for a moment.
    pub(super) is_resting: bool,
    pub(super) group: GroupState,
    /// What the session was last asked for; `None` if that has to be repeated.
    is_contending: Option<bool>,
    tenure: Option<Tenure>,
    busy: Option<Busy>,
}

impl Campaign {
    pub(super) fn new(
        contender: ContenderSpec,
        spec: GroupSpec,
        orders: UnboundedSender<Order>,
    ) -> Self {
        static IDS: AtomicU64 = AtomicU64::new(0);
        Self {
            id: IDS.fetch_add(1, Ordering::Relaxed),
            contender,
            spec,
            orders,
            end: None,
            is_resting: false,
            group: GroupState::New,
            is_contending: None,
            tenure: None,
            busy: None,
        }
    }

    pub(super) fn has_tenure(&self) -> bool {
        self.tenure.is_some()
    }

    /// Whether it has ended, and holds nothing.
    pub(super) fn is_over(&self) -> bool {
        self.end.is_some() && self.busy.is_none() && self.tenure.is_none()
    }

    /// Ends the campaign. The first result counts.
    pub(super) fn finish(&mut self, result: Result<(), Error>) {
        self.end.get_or_insert(result);
    }

    /// Makes the next `settle` repeat the request to contend or withdraw.
    pub(super) fn contend_again(&mut self) {
        self.is_contending = None;
    }

    pub(super) fn on_phase(&mut self, leadership: Leadership, phase: Phase) {
        self.group = GroupState::Joined;
        match &mut self.tenure {
            Some(held) if held.leadership.tenure() == leadership.tenure() => held.phase = phase,
            tenure => {
                let readiness = match self.spec.readiness {
                    true => Readiness::Due,
                    false => Readiness::Ready,
                };
                *tenure = Some(Tenure {
                    leadership,
                    phase,
                    readiness,
                });
            }
        }
    }

    /// A handover is called off. A tenure that was released meanwhile stays so.
    pub(super) fn on_continue(&mut self, tenure: &TenureId) {
        if let Some(held) = self.held(tenure).filter(|it| it.phase == Phase::Draining) {
            held.phase = Phase::Active;
            tracing::warn!(group = %tenure.group, "a handover has ended before the work returned: see the group's --handover-deadline");
        }
    }

    pub(super) fn on_lost(&mut self, tenure: &TenureId) {
        self.tenure.take_if(|it| it.leadership.tenure() == tenure);
    }

    pub(super) fn on_session_lost(&mut self) {
        (self.tenure, self.is_contending) = (None, None);
    }

    /// Returns whether the campaign must pause: otherwise it would be elected and fail again.
    pub(super) fn on_reply(&mut self, reply: Reply) -> bool {
        let tenure = self.busy.take().map(|busy| busy.tenure);
        match (reply, tenure.as_ref().and_then(|tenure| self.held(tenure))) {
            (Reply::Prepared(_), None) => {
                let group = tenure.map(|tenure| tenure.group.to_string());
                tracing::warn!(
                    group,
                    "the readiness callback has outlived its tenure: see the group's --prepare-deadline"
                );
            }
            (Reply::Prepared(true), Some(held)) => held.readiness = Readiness::Ready,
            (Reply::Prepared(false), Some(held)) => {
                held.readiness = Readiness::Failed;
                return held.phase != Phase::Elected;
            }
            (Reply::Done, _) => self.finish(Ok(())),
            _ => {}
        }
        false
    }

    fn held(&mut self, tenure: &TenureId) -> Option<&mut Tenure> {
        (self.tenure.as_mut()).filter(|it| it.leadership.tenure() == tenure)
    }

    /// Does what is due. `has_time`: enough is left of the lease to run.
    pub(super) fn settle(&mut self, has_time: bool, ttl: Duration) -> Requests {
        let tenure = self.tenure.as_ref().map(|it| it.leadership.tenure());
        let is_late = (self.busy.as_ref()).is_some_and(|busy| Some(&busy.tenure) != tenure);
        let is_willing = self.end.is_none() && !self.is_resting && !is_late;
        let mut requests = Requests::default();
        if self.is_contending.replace(is_willing) != Some(is_willing) {
            (requests.contends, requests.is_late) = (Some(is_willing), is_late);
        }
        let phase = self.tenure.as_ref().map(|it| it.phase);
        let is_leaving = !is_willing || matches!(phase, Some(Phase::Draining | Phase::Revoked));
        if let Some(run) = self.busy.as_ref().and_then(|busy| busy.run.as_ref()) {
            if is_late || !has_time || phase == Some(Phase::Revoked) {
                run.tell(Signal::Stop);
            } else if is_leaving {
                run.tell(Signal::Finish);
            }
        }
        // If user code still runs for an earlier tenure, none has run for this one: release it.
        if is_late || is_leaving && self.busy.is_none() {
            requests.release = self.tenure.take().map(|it| it.leadership);
        } else if self.busy.is_none() {
            self.start(has_time, ttl);
        }
        requests
    }

    /// Takes the next step towards running under its tenure.
    fn start(&mut self, has_time: bool, ttl: Duration) {
        let Some(held) = &mut self.tenure else { return };
        let leadership = held.leadership.clone();
        let tenure = leadership.tenure().clone();
        let (order, run) = match (held.readiness, held.phase) {
            (Readiness::Due, _) => (Order::Prepare(leadership), None),
            (Readiness::Ready, Phase::Elected) => {
                held.readiness = Readiness::Reported { is_ready: true };
                return drop(leadership.ready(Position(0)));
            }
            (Readiness::Failed, Phase::Elected) => {
                held.readiness = Readiness::Reported { is_ready: false };
                return drop(leadership.failed());
            }
            // The session's lease may have more time than a tenure that the user has released.
            (Readiness::Ready | Readiness::Reported { is_ready: true }, Phase::Active)
                if has_time && leadership.check() =>
            {
                let run = Run::new(leadership, ttl);
                (Order::Run(run.clone()), Some(run))
            }
            _ => return,
        };
        self.busy = Some(Busy { tenure, run });
        // If the caller is gone, its last reply is on its way.
        drop(self.orders.send(order));
    }
}
