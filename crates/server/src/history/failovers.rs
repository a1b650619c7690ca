//! Follows each failover and handover from the entry that ends tenures until their groups are led
//! again. Every server does, and passes what it has measured to `outages`. Times are Unix
//! milliseconds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use foldhash::HashMap;
use opentelemetry::KeyValue;
use quorate_coord::{Event, Rule, State, TenureOf};
use quorate_replica::AppliedEntry;
use quorate_types::{
    Cause, FencingToken, GroupName, NodeName, Outage, OutageCause, OutageId, Phase, SessionId,
    TraceId, WallTime,
};
use tokio::time::{Instant, sleep_until};

use super::diagnosis::{Diagnosis, Evidence, Loss, Silence};
use super::outages::{self, Handover, Knowledge, Measured, leads, time_of};
use super::sessions::NodeSessions;
use super::{Failovers, lock, quorum_gaps, timelines};
use crate::api::ApiState;
use crate::clock;
use crate::traces::Span;

/// How many groups are followed at once.
const GAPS_MAX: usize = 200_000;
/// A node's health and the end of its stream may arrive after the end of its tenure.
const EVIDENCE_MS: u64 = 1_000;
/// A group without any contender is given up after this time.
const ABANDONED_MS: u64 = 600_000;
/// A planned change of leader is an outage if it takes longer than this, and than the TTL.
const HANDOVER_MS_MIN: u64 = 2_000;
/// An outage that lasts gets a first record after this time, so that all servers know its cause.
const FIRST_RECORD_MS: u64 = 2_000;
const DIAGNOSIS_INTERVAL: Duration = Duration::from_millis(100);
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// The tenures that one entry has taken from one session.
struct Failover {
    span: Span,
    node: Option<NodeName>,
    loss: Loss,
    /// When the oldest of the tenures became active.
    led_since_ms: u64,
    /// The first few. They also get a span for each phase.
    tenures: Vec<(GroupName, FencingToken)>,
    /// The number of its gaps.
    open: u64,
    /// The groups that were given up.
    abandoned: u64,
    /// The groups whose gaps are closed, with their times since the loss.
    closed: Failovers,
    diagnosis: Option<(Diagnosis, Knowledge)>,
    has_first_record: bool,
    /// Whether its database has gone on without its agent. Then `loss.at_ms` follows the clock.
    has_served_on: bool,
}

/// A group without a leader.
struct Gap {
    failover: OutageId,
    /// When its phase began, if it gets spans.
    phase_began_ms: Option<u64>,
}

#[derive(Default)]
pub(super) struct Tracker {
    sessions: NodeSessions,
    open: BTreeMap<OutageId, Failover>,
    gaps: HashMap<GroupName, Gap>,
    /// Whether a failover may be waiting for its diagnosis, or for a record.
    has_new: bool,
}

/// What the events of one entry share.
pub(super) struct Moment<'a> {
    pub(super) api: &'a Arc<ApiState>,
    /// The state after the entry, or a later one.
    pub(super) state: &'a State,
    pub(super) entry: &'a AppliedEntry,
    pub(super) now_ms: u64,
}

impl Failover {
    fn close(&mut self, groups: u64, now_ms: u64) {
        let ms = now_ms.saturating_sub(self.loss.at_ms);
        self.open -= groups;
        self.closed.add(Failovers::of(groups, ms));
    }

    /// The outage up to a moment, unless this is none.
    fn outage(&self, id: OutageId, diagnosis: &Diagnosis, now_ms: u64) -> Option<Outage> {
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

    fn diagnose(&mut self, api: &ApiState, id: OutageId) {
        let history = &api.history;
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
            None if leads(api) => Knowledge::Leader,
            None => Knowledge::Follower,
        };
        let diagnosis = self.loss.diagnose(&evidence);
        if let Some((session, outage)) = id.session.zip(self.outage(id, &diagnosis, 0)) {
            super::sessions::note_unhealthy_release(api, session, &self.loss, &outage);
            if self.loss.ending == Cause::Expired && leads(api) {
                let times = [outage.began_ms.0, self.loss.at_ms].map(time_of);
                let traces = &api.calls.traces;
                traces.send(traces.child(self.span).finish("expiry", times, Vec::new()));
            }
        }
        self.diagnosis = Some((diagnosis, knowledge));
    }

    /// Healthy replicas answer no poll while they follow a primary that serves without its agent.
    fn serves_on(&self, state: &State) -> bool {
        let group = (self.tenures.first()).and_then(|(name, _)| state.group(name));
        let poll = group.filter(|group| group.phase == Phase::Polling);
        let is_healthy = |id: &SessionId| {
            let node = state.session(*id).and_then(|session| session.node.as_ref());
            node.is_some_and(|node| state.nodes().outage_of(node).is_none())
        };
        (self.loss.is_database && self.loss.ending == Cause::Expired)
            && poll
                .and_then(|group| group.tenure.as_ref())
                .is_some_and(|poll| {
                    poll.asked.values().all(Option::is_none) && poll.asked.keys().any(is_healthy)
                })
    }

    /// Dates the outage of a database from the end of its service, not from that of its agent.
    fn follow_database(&mut self, state: &State, now_ms: u64) {
        let serves_on = self.open > 0 && self.serves_on(state);
        if serves_on {
            (self.has_served_on, self.loss.at_ms) = (true, now_ms);
        }
        let node = self.node.as_ref().and_then(|name| state.node(name));
        if let Some((
            Diagnosis::Outage {
                cause,
                began_ms,
                detail,
            },
            _,
        )) = &mut self.diagnosis
            && self.has_served_on
        {
            *began_ms = self.loss.at_ms;
            if serves_on || node.is_some_and(|node| node.session.is_some()) {
                *cause = OutageCause::AgentGaveUp;
                "the database had served on without it".clone_into(detail);
            } else {
                // The replicas have waited for a TTL after its last write.
                (*cause, *began_ms) = (
                    OutageCause::NodeSilent,
                    began_ms.saturating_sub(self.loss.ttl_ms),
                );
                detail.clear();
            }
        }
    }

    /// Passes on a first record of a diagnosed outage that goes on, once it is due.
    fn share(&mut self, api: &ApiState, id: OutageId, now_ms: u64) {
        let Some((diagnosis, knowledge)) = &self.diagnosis else {
            return;
        };
        let is_due = self.open > 0 && self.loss.at_ms + FIRST_RECORD_MS <= now_ms;
        if is_due && let Some(outage) = self.outage(id, diagnosis, now_ms) {
            self.has_first_record = true;
            if api.publisher.version().state.has(Rule::Outages) {
                api.history
                    .enqueue(id, Measured::Outage(outage.into()), *knowledge);
            }
        }
    }

    /// Takes over what the server that knew most has found.
    fn adopt(&mut self, first: &Outage) {
        if let Some((diagnosis, _)) = &mut self.diagnosis {
            *diagnosis = Diagnosis::Outage {
                cause: first.cause,
                began_ms: first.began_ms.0,
                detail: first.detail.clone(),
            };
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
    fn finish(mut self, api: &ApiState, id: OutageId) {
        let (diagnosis, knowledge) = self.diagnosis.take().expect("it was diagnosed");
        let (measured, knowledge) = match (self.outage(id, &diagnosis, 0), diagnosis) {
            (Some(outage), _) => (Measured::Outage(outage.into()), knowledge),
            (None, Diagnosis::Aftermath) => return,
            (None, _) if self.loss.was_draining => {
                return outages::on_handover(api, self.into_handover());
            }
            (None, _) => (
                Measured::Handover(self.into_handover().into()),
                Knowledge::Leader,
            ),
        };
        if !outages::is_recorded(&api.publisher.version().state, id) {
            api.history.enqueue(id, measured, knowledge);
        }
    }
}

impl Tracker {
    pub(super) fn trace_of(&self, group: &GroupName) -> Option<TraceId> {
        Some(self.open.get(&self.gaps.get(group)?.failover)?.span.trace)
    }

    /// The outages that go on, with their times so far.
    pub(super) fn unfinished(&self) -> Vec<Outage> {
        let now_ms = clock::wall().0;
        let so_far = |(id, failover): (&OutageId, &Failover)| {
            failover.outage(*id, &failover.diagnosis.as_ref()?.0, now_ms)
        };
        let stopped = (self.open.iter()).filter(|it| !it.1.has_served_on || it.1.has_first_record);
        stopped.filter_map(so_far).collect()
    }

    fn on_entry(&mut self, at: &Moment<'_>) {
        let events = &at.entry.events;
        if (events.iter()).any(|event| matches!(event, Event::Transition { .. })) {
            let history = &at.api.history;
            let is_step = (lock(&history.events).dates).note(at.entry.cluster_time, at.now_ms);
            history.has_news.fetch_or(is_step, Ordering::Relaxed);
        }
        let mut ended = Vec::new();
        for event in events {
            match event {
                Event::Transition {
                    from,
                    to,
                    cause,
                    tenure,
                    ..
                } => match (from.is_believed(), to.is_believed()) {
                    (true, true) => {}
                    (true, false) => self.open_gap(at, *from, *cause, tenure),
                    (false, _) => {
                        if (*from, *cause) == (Phase::Revoking, Cause::Expired) {
                            self.note_expiry(tenure);
                        }
                        self.advance_gap(at, [*from, *to], tenure);
                    }
                },
                Event::GroupDeleted { group } => self.close_gap(at.now_ms, &group.name),
                Event::SessionEnded { session, cause } => ended.push((session.id, *cause)),
                Event::NodeChanged { node } => self.sessions.on_node_changed(at, node),
                Event::OutageRecorded(outage) => {
                    if let Some(failover) = self.open.get_mut(&outage.id) {
                        failover.adopt(outage);
                    }
                    outages::on_recorded(at.api, outage);
                }
                Event::QuorumRegained { after_ms } => {
                    quorum_gaps::on_announcement(at.api, at.entry.index, *after_ms);
                }
                _ => {}
            }
        }
        for (session, cause) in ended {
            let failover = self.open.get(&OutageId {
                index: at.entry.index,
                session: Some(session),
            });
            let groups = failover.map_or(0, |it| it.open + it.closed.count);
            self.sessions.on_session_ended(at, session, cause, groups);
        }
    }

    fn loss_of(&self, at: &Moment<'_>, from: Phase, cause: Cause, tenure: &TenureOf) -> Loss {
        // Only the group's history tells the handover of a sick leader from a planned one.
        let group = at.state.group(&tenure.key.group);
        let mut past = group.iter().flat_map(|group| group.history.iter());
        let past = past.find(|past| past.number == tenure.key.number);
        let is_sick = cause == Cause::Released && past.is_some_and(|it| it.cause == Cause::Failed);
        Loss {
            at_ms: at.now_ms,
            ending: if is_sick { Cause::Failed } else { cause },
            was_draining: from == Phase::Draining,
            ttl_ms: tenure.holder.map_or(0, |id| self.sessions.ttl_ms(id)),
            is_database: group.is_some_and(|group| group.spec.is_database()),
        }
    }

    fn open_gap(&mut self, at: &Moment<'_>, from: Phase, cause: Cause, tenure: &TenureOf) {
        let name = &tenure.key.group;
        // A job that is done leaves its group on purpose.
        let is_left = || {
            let group = at.state.group(name);
            group.is_none_or(|group| group.deleting || group.contenders.is_empty())
        };
        if self.gaps.len() >= GAPS_MAX || cause != Cause::Expired && is_left() {
            return;
        }
        let id = OutageId {
            index: at.entry.index,
            session: tenure.holder,
        };
        if !self.open.contains_key(&id) {
            let trace = Some(at.entry.trace).filter(|trace| trace.0 > 0);
            let trace = trace.unwrap_or_else(|| outages::made_up_trace(at.api, id.index));
            let failover = Failover {
                span: outages::root_span(at.api, trace, id),
                node: tenure.node.clone(),
                loss: self.loss_of(at, from, cause, tenure),
                led_since_ms: at.now_ms,
                tenures: Vec::new(),
                open: 0,
                abandoned: 0,
                closed: Failovers::default(),
                diagnosis: None,
                has_first_record: false,
                has_served_on: false,
            };
            self.open.insert(id, failover);
            self.has_new = true;
        }
        let failover = self.open.get_mut(&id).expect("it was just added");
        let led_at = tenure.activated_at.unwrap_or(tenure.granted_at);
        // Unlike a difference of cluster times, this includes outages of the servers.
        let led_since_ms = lock(&at.api.history.events).dates.unix_ms(led_at);
        let led_since_ms = led_since_ms.unwrap_or(at.now_ms);
        failover.led_since_ms = failover.led_since_ms.min(led_since_ms);
        failover.open += 1;
        let is_named = failover.tenures.len() < Outage::TENURES_MAX;
        if is_named {
            failover.tenures.push((name.clone(), tenure.token));
        }
        let gap = Gap {
            failover: id,
            phase_began_ms: (is_named && at.api.calls.traces.is_on()).then_some(at.now_ms),
        };
        self.gaps.insert(name.clone(), gap);
    }

    /// Others may report a dead leader before its session expires. Its death is the cause then.
    fn note_expiry(&mut self, tenure: &TenureOf) {
        let gap = self.gaps.get(&tenure.key.group);
        if let Some(failover) = gap.and_then(|gap| self.open.get_mut(&gap.failover))
            && matches!(failover.loss.ending, Cause::Deposed | Cause::Failed)
            && !failover.has_first_record
        {
            (failover.loss.ending, failover.diagnosis) = (Cause::Expired, None);
        }
    }

    fn advance_gap(&mut self, at: &Moment<'_>, [from, to]: [Phase; 2], tenure: &TenureOf) {
        let (name, traces) = (&tenure.key.group, &at.api.calls.traces);
        if traces.is_on()
            && let Some(gap) = self.gaps.get_mut(name)
            && let Some(began_ms) = &mut gap.phase_began_ms
            && let Some(failover) = self.open.get(&gap.failover)
        {
            let times = [std::mem::replace(began_ms, at.now_ms), at.now_ms].map(time_of);
            let mut attributes = vec![
                KeyValue::new("quorate.group", name.to_string()),
                KeyValue::new("quorate.token", tenure.token.0.cast_signed()),
            ];
            let node = tenure.node.iter();
            attributes.extend(node.map(|node| KeyValue::new("quorate.node", node.to_string())));
            if leads(at.api) {
                traces.send(
                    traces
                        .child(failover.span)
                        .finish(from.name(), times, attributes),
                );
            }
        }
        if to.is_believed() {
            self.close_gap(at.now_ms, name);
        }
    }

    fn close_gap(&mut self, now_ms: u64, name: &GroupName) {
        if let Some(gap) = self.gaps.remove(name)
            && let Some(failover) = self.open.get_mut(&gap.failover)
        {
            failover.close(1, now_ms);
            self.has_new |= failover.open == 0;
        }
    }

    /// Diagnoses the failovers whose evidence has had its time, and passes on those that are over.
    fn advance(&mut self, api: &ApiState) {
        let (version, now_ms) = (api.publisher.version(), clock::wall().0);
        self.has_new = false;
        for (id, failover) in self.open.iter_mut().filter(|it| !it.1.has_first_record) {
            // Also after a step of the clock.
            let has_waited = failover.loss.at_ms.abs_diff(now_ms) >= EVIDENCE_MS;
            if failover.diagnosis.is_none() && has_waited {
                failover.diagnose(api, *id);
            }
            if failover.diagnosis.is_some() {
                failover.follow_database(&version.state, now_ms);
            }
            failover.share(api, *id, now_ms);
            self.has_new |= !failover.has_first_record;
        }
        let over = (self.open).extract_if(.., |_, it| it.open == 0 && it.diagnosis.is_some());
        over.for_each(|(id, failover)| failover.finish(api, id));
    }

    fn sweep(&mut self, api: &ApiState) {
        let (version, now_ms) = (api.publisher.version(), clock::wall().0);
        self.gaps.retain(|name, gap| {
            let failover = self.open.get_mut(&gap.failover).expect("it has this gap");
            let is_abandoned = failover.loss.at_ms + ABANDONED_MS < now_ms
                && (version.state.group(name)).is_none_or(|group| group.contenders.is_empty());
            if is_abandoned {
                failover.close(1, now_ms);
                failover.abandoned += 1;
            }
            !is_abandoned
        });
        self.gaps.shrink_to(2 * self.gaps.len());
        self.advance(api);
        let is_live = |id: &SessionId| version.state.session(*id).is_some();
        api.history
            .forget_streams(now_ms - SWEEP_INTERVAL.as_millis() as u64, is_live);
        timelines::forget_old_troubles(&api.history, now_ms);
    }
}

fn follow_batch(api: &Arc<ApiState>, entries: &[AppliedEntry]) {
    let (version, now_ms) = (api.publisher.version(), clock::wall().0);
    let (mut tracker, current) = (lock(&api.history.tracker), version.cluster_time_now());
    for entry in entries {
        // A server that catches up applies old entries in quick succession.
        let age_ms = if leads(api) {
            0
        } else {
            current.ms_since(entry.cluster_time)
        };
        tracker.on_entry(&Moment {
            api,
            state: &version.state,
            entry,
            now_ms: now_ms.saturating_sub(age_ms),
        });
    }
}

pub(super) async fn follow_forever(api: Arc<ApiState>) {
    // Entries that are replayed at a start would be counted again.
    while api.contact.caught_up().await.is_err() {}
    let mut sweeps = tokio::time::interval(SWEEP_INTERVAL);
    loop {
        let (version, mut place) = api.publisher.subscribe();
        *lock(&api.history.tracker) = Tracker {
            sessions: NodeSessions::of(&version.state),
            ..Tracker::default()
        };
        drop(version);
        let mut advance_at = Instant::now();
        loop {
            let has_new = lock(&api.history.tracker).has_new;
            tokio::select! {
                // A lagging server must see all that has happened before it diagnoses.
                biased;
                batch = api.publisher.next(&mut place) => match batch {
                    Some(batch) if batch.is_large() => {
                        tokio::task::block_in_place(|| follow_batch(&api, &batch.applied));
                    }
                    Some(batch) => follow_batch(&api, &batch.applied),
                    // After a snapshot, the open failovers are not known.
                    None => break,
                },
                () = sleep_until(advance_at), if has_new => {
                    lock(&api.history.tracker).advance(&api);
                    advance_at = Instant::now() + DIAGNOSIS_INTERVAL;
                }
                _ = sweeps.tick() => lock(&api.history.tracker).sweep(&api),
            }
            tokio::task::consume_budget().await;
        }
    }
}
