//! Deposing: a quorum of contenders reports a holder as faulty, which revokes its tenure.
//!
//! A report is a vote about one tenure. The report that completes the quorum deposes the holder,
//! and the tenure then ends like any other that is revoked (protocol, section 3). The reasons for
//! the quorum's size are in docs/internals/groups.md#contenders-may-depose-a-faulty-holder.

use std::sync::Arc;

use quorate_text::Message;
use quorate_types::{
    Cause, ClusterTime, DeposeQuorum, FaultReport, Phase, SessionId, SessionKey, TenureId,
    TenureNumber,
};

use crate::command::validate;
use crate::context::Context;
use crate::event::Event;
use crate::groups::commands::wrong_phase;
use crate::groups::group::{Group, GroupBody};
use crate::groups::rare::RareMap;
use crate::groups::{GroupId, GroupReader, GroupStore, GroupWriter};
use crate::reply::{Outcome, Rejection, done};

/// Most reports kept with a deposed tenure.
pub const REPORTS_KEPT_MAX: usize = 16;

impl GroupBody {
    /// Removes a contender and its report of the holder. Once the holder is deposed, reports stay.
    pub(super) fn remove_contender(&mut self, session: SessionId) {
        self.contenders.remove(&session);
        let is_believed = self.phase.is_believed();
        if let Some(tenure) = self.tenure_mut().filter(|_| is_believed) {
            tenure.reports.remove(&session);
        }
    }
}

impl GroupStore {
    /// The group of a tenure, provided that the tenure is its current one.
    pub(crate) fn reported(&self, tenure: &TenureId) -> Result<GroupId, Rejection> {
        let id = self.find_any(&tenure.group)?;
        let group = self.by_id(id);
        if group.tenure_key().as_ref() == Some(tenure) {
            return Ok(id);
        }
        let current: Option<TenureNumber> = group.tenure.as_ref().map(|t| t.number);
        Err(Rejection::StaleTenure {
            tenure: tenure.clone(),
            current,
        })
    }
}

impl<'a> GroupReader<'a> {
    /// The reports about the holder that count now: fresh ones, by contenders whose session is not
    /// revoked. Once the holder is deposed, the reports that deposed it.
    pub fn fault_reports(self, group: &'a Group) -> impl Iterator<Item = &'a FaultReport> {
        let window_ms = group.spec.depose_window_ms;
        let reports = group.tenure.iter().flat_map(|t| t.reports.values());
        reports.filter(move |report| {
            group.phase == Phase::Revoking
                || self.now.time < ClusterTime(report.at_ms).plus_ms(window_ms)
                    && self.is_live_contender(group, report.session)
        })
    }

    /// How many reports would depose the group's holder now. `None`: no number would.
    #[must_use]
    pub fn fault_reports_needed(&self, group: &Group) -> Option<u32> {
        let live = group.contenders.keys();
        let live = live.filter(|session| self.is_live_contender(group, **session));
        group.spec.depose_quorum.reports_needed(live.count())
    }

    fn is_live_contender(&self, group: &Group, session: SessionId) -> bool {
        group.contenders.contains_key(&session)
            && self.nodes.may_take_part(session, &group.key.name)
    }
}

impl GroupWriter<'_> {
    pub(crate) fn report_faulty(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        tenure: &TenureId,
        reason: &str,
    ) -> Outcome {
        let node = self.sessions.unrevoked(key)?.node.clone();
        validate::reason(reason)?;
        let id = self.groups.reported(tenure)?;
        let group = self.groups.by_id(id);
        let refused = |why: Message| Rejection::MayNotReport {
            group: group.key.name.clone(),
            session: key.id,
            why: why.into(),
        };
        let Some(node) = node.filter(|_| group.contenders.contains_key(&key.id)) else {
            return Err(refused(Message::NotContending));
        };
        if !self.nodes().may_take_part(key.id, &group.key.name) {
            return Err(refused(Message::LacksRole));
        }
        if group.holder() == Some(key.id) {
            return Err(refused(Message::ReportsItself));
        }
        if group.spec.depose_quorum == DeposeQuorum::Off {
            return Err(refused(Message::DeposingOff));
        }
        match group.phase {
            Phase::Active | Phase::Draining => {}
            // The tenure is being revoked already.
            Phase::Revoking => return done(),
            Phase::Vacant | Phase::Polling | Phase::Preparing => {
                return Err(wrong_phase(group, Message::HolderNotActive));
            }
        }
        let report = FaultReport {
            session: key.id,
            node,
            reason: reason.into(),
            at_ms: self.now.time.0,
        };
        // Drop expired reports now, so that only those of the last window are kept.
        let mut kept: RareMap<_, _> = self
            .reader()
            .fault_reports(group)
            .map(|report| (report.session, report.clone()))
            .collect();
        kept.insert(key.id, report.clone());
        let count = kept.len() as u64;
        self.edit_tenure(id, |tenure| tenure.reports = kept);
        cx.emit(Event::HolderReported {
            tenure: tenure.clone(),
            report: Box::new(report),
        });
        let needed = self.reader().fault_reports_needed(self.groups.by_id(id));
        if needed.is_some_and(|needed| count >= u64::from(needed)) {
            self.depose(cx, id);
        }
        done()
    }

    /// Revokes the tenure and records the reports. Minimum tenure prevents only unnecessary moves.
    fn depose(&mut self, cx: &mut Context<'_>, id: GroupId) {
        self.revoke_tenure(cx, id, Cause::Deposed);
        let (tenure, key) = self.groups.tenure_of(id);
        let reports = tenure.reports.values().cloned().collect();
        cx.emit(Event::HolderDeposed {
            tenure: key,
            reports,
        });
    }

    pub(crate) fn withdraw_report(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        tenure: &TenureId,
    ) -> Outcome {
        self.sessions.find(key)?;
        let id = self.groups.reported(tenure)?;
        let group = self.groups.by_id(id);
        if group.phase == Phase::Revoking {
            return Err(wrong_phase(group, Message::RevocationFinal));
        }
        let found = group.tenure.as_ref();
        if found.is_some_and(|t| t.reports.contains_key(&key.id)) {
            self.edit_tenure(id, |tenure| tenure.reports.remove(&key.id));
            cx.emit(Event::ReportWithdrawn {
                tenure: tenure.clone(),
                session: key,
            });
        }
        done()
    }
}

/// The reports that deposed the holder of a tenure that is over; if too many, the first by session.
pub(super) fn reports_to_keep(tenure: &crate::groups::group::Tenure) -> Arc<[FaultReport]> {
    if tenure.revoked_for != Some(Cause::Deposed) {
        return Arc::default();
    }
    let reports = tenure.reports.values().take(REPORTS_KEPT_MAX);
    reports.cloned().collect()
}
