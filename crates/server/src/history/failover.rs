//! One failover or handover: its groups, its diagnosis, and the records that come of it. Times are
//! Unix milliseconds.

use quorate_coord::State;
use quorate_types::{
    Cause, FencingToken, GroupName, NodeName, Outage, OutageCause, OutageId, WallTime,
};

use super::diagnosis::{Diagnosis, Evidence, Loss, Silence};
use super::outages::{self, Handover, Knowledge, Measured, leads, time_of};
use super::{Failovers, History, lock};
use crate::publish::serves_without_agent;
use crate::traces::Span;

/// A planned change of leader is an outage if it takes longer than this, and than the TTL.
const HANDOVER_MS_MIN: u64 = 2_000;
/// An outage that lasts gets a first record after this time, so that all servers know its cause.
const FIRST_RECORD_MS: u64 = 2_000;

/// The tenures that one entry has taken from one session.
pub(super) struct Failover {
    pub(super) span: Span,
    pub(super) node: Option<NodeName>,
    pub(super) loss: Loss,
    /// When the oldest of the tenures became active.
    pub(super) led_since_ms: u64,
    /// The groups that the audit log names.
    pub(super) tenures: Vec<(GroupName, FencingToken)>,
    /// The number of its gaps.
    pub(super) open: u64,
    /// The groups that were given up.
    pub(super) abandoned: u64,
    /// The groups whose gaps are closed, with their times since the loss.
    pub(super) closed: Failovers,
    pub(super) diagnosis: Option<(Diagnosis, Knowledge)>,
    pub(super) has_first_record: bool,
    /// Whether its database has gone on without its agent. Then `loss.at_ms` follows the clock.
    pub(super) has_served_on: bool,
}

impl Failover {
    /// Takes up an outage from its first record. It has no groups yet.
    pub(super) fn resumed(history: &History, first: &Outage) -> Self {
        Self {
            span: outages::root_span(history, first.trace, first.id),
            node: first.node.clone(),
            loss: Loss {
                at_ms: first.began_ms.0,
                ending: first.ending.unwrap_or(Cause::Expired),
                was_draining: false,
                ttl_ms: 0,
                is_database: false,
            },
            led_since_ms: 0,
            tenures: first.tenures.clone(),
            open: 0,
            abandoned: 0,
            closed: Failovers::default(),
            diagnosis: Some((first.into(), Knowledge::of_log(history))),
            has_first_record: true,
            has_served_on: false,
        }
    }

    pub(super) fn close(&mut self, groups: u64, now_ms: u64) {
        let ms = now_ms.saturating_sub(self.loss.at_ms);
        self.open -= groups;
        self.closed.add(Failovers::of(groups, ms));
    }

    /// The outage up to a moment, unless this is none.
    pub(super) fn outage(
        &self,
        id: OutageId,
        diagnosis: &Diagnosis,
        now_ms: u64,
    ) -> Option<Outage> {
        let mut all = self.closed;
        all.add(Failovers::of(
            self.open,
            now_ms.saturating_sub(self.loss.at_ms),
        ));
        let is_slow = all.leaderless_ms_max > self.loss.ttl_ms.max(HANDOVER_MS_MIN);
        let (cause, began_ms, detail) = match diagnosis {
            Diagnosis::Outage {
                cause,
                began_ms,
                detail,
            } => (*cause, *began_ms, detail.as_str()),
            _ if is_slow => (OutageCause::NoSuccessor, self.loss.at_ms, ""),
            Diagnosis::Handover | Diagnosis::Aftermath => return None,
        };
        // If a dead node was elected, the time before that belongs to the last failover.
        let began_ms = began_ms.max(self.led_since_ms).min(self.loss.at_ms);
        let before_ms = self.loss.at_ms - began_ms;
        Some(Outage {
            id,
            is_over: self.open == 0,
            cause,
            detail: detail.to_owned(),
            node: self.node.clone(),
            ending: Some(self.loss.ending),
            began_ms: WallTime(began_ms),
            servers_down_ms: 0,
            groups: all.count,
            groups_unled: self.open + self.abandoned,
            leaderless_ms: all.leaderless_ms + all.count * before_ms,
            leaderless_ms_max: all.leaderless_ms_max + before_ms,
            tenures: self.tenures.clone(),
            trace: self.span.trace,
        })
    }

    pub(super) fn diagnose(&mut self, history: &History, id: OutageId) {
        let silence = id
            .session
            .and_then(|id| lock(&history.silences).get(&id).copied());
        let trouble = (self.node.as_ref()).and_then(|it| lock(&history.troubles).get(it).cloned());
        let evidence = {
            let gaps = lock(&history.gaps);
            Evidence {
                silence,
                trouble,
                follows_servers_outage: gaps.ended_near(self.loss.at_ms).is_some(),
                servers_outage: gaps.last_outage,
                leader_lost_ms: gaps.leader_lost_ms,
            }
        };
        let knowledge = match self.loss.relevant(&evidence) {
            Some(Silence::Open { .. }) => Knowledge::FirstHand,
            Some(Silence::Closed { .. }) => Knowledge::ClosedStream,
            None => Knowledge::of_log(history),
        };
        let diagnosis = self.loss.diagnose(&evidence);
        if let Some((session, outage)) = id.session.zip(self.outage(id, &diagnosis, 0)) {
            super::sessions::note_unhealthy_release(history, session, &self.loss, &outage);
            if self.loss.ending == Cause::Expired && leads(history) {
                let times = [outage.began_ms.0, self.loss.at_ms].map(time_of);
                let traces = &history.replica.calls.traces;
                traces.send(traces.child(self.span).finish("expiry", times, Vec::new()));
            }
        }
        self.diagnosis = Some((diagnosis, knowledge));
    }

    /// Dates the outage of a database from the end of its service, not from that of its agent.
    pub(super) fn follow_database(&mut self, state: &State, now_ms: u64) {
        let group = (self.tenures.first()).and_then(|(name, _)| state.group(name));
        let serves_on = self.open > 0 && group.is_some_and(|it| serves_without_agent(state, it));
        if serves_on {
            (self.has_served_on, self.loss.at_ms) = (true, now_ms);
        }
        if let Some((diagnosis, _)) = self.diagnosis.as_mut().filter(|_| self.has_served_on) {
            let node = self.node.as_ref().and_then(|name| state.node(name));
            let is_back = node.is_some_and(|node| node.session.is_some());
            *diagnosis = self.loss.after_serving_on(serves_on || is_back);
        }
    }

    /// Passes on a first record of a diagnosed outage that goes on, once it is due.
    pub(super) fn share(&mut self, history: &History, id: OutageId, now_ms: u64) {
        let Some((diagnosis, knowledge)) = &self.diagnosis else {
            return;
        };
        let is_due = self.open > 0 && self.loss.at_ms + FIRST_RECORD_MS <= now_ms;
        if is_due && let Some(outage) = self.outage(id, diagnosis, now_ms) {
            self.has_first_record = true;
            history.enqueue(id, Measured::Outage(outage.into()), *knowledge);
        }
    }

    /// Takes over what the server that knew most has found.
    pub(super) fn adopt(&mut self, first: &Outage) {
        if let Some((diagnosis, _)) = &mut self.diagnosis {
            *diagnosis = first.into();
            self.has_first_record = true;
        }
    }

    fn into_handover(self) -> Handover {
        Handover {
            span: self.span,
            node: self.node,
            began_ms: self.loss.at_ms,
            groups: self.closed,
        }
    }

    /// Passes on a failover that has its diagnosis, and no gap left.
    pub(super) fn finish(mut self, history: &History, id: OutageId) {
        let (diagnosis, knowledge) = self.diagnosis.take().expect("it was diagnosed");
        let (measured, knowledge) = match (self.outage(id, &diagnosis, 0), diagnosis) {
            (Some(outage), _) => (Measured::Outage(outage.into()), knowledge),
            (None, Diagnosis::Aftermath) => return,
            (None, _) => (
                Measured::Handover(self.into_handover().into()),
                Knowledge::Leader,
            ),
        };
        if !outages::is_recorded(&history.replica.version().state, id) {
            history.enqueue(id, measured, knowledge);
        }
    }
}
