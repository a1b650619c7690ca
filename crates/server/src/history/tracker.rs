//! Follows each failover and handover from the entry that ends tenures until their groups are led
//! again. Every server does, and passes what it has measured to `outages`. Times are Unix
//! milliseconds.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;
use opentelemetry::KeyValue;
use quorate_coord::{Event, Group, State, TenureOf};
use quorate_replica::{AppliedEntry, Next};
use quorate_types::{Cause, GroupName, NodeName, Outage, OutageId, Phase, SessionId, TraceId};
use tokio::time::{Instant, sleep_until};

use super::diagnosis::{Loss, expired_within_ms};
use super::failover::Failover;
use super::interruptions::{interrupted, led_again_at};
use super::outages::{self, Knowledge, leads, time_of};
use super::sessions::NodeSessions;
use super::{Failovers, History, lock, quorum_gaps, timelines};
use crate::clock;

/// How many groups are followed at once.
const GAPS_MAX: usize = 200_000;
/// A node's health and the end of its stream may arrive after the end of its tenure.
const EVIDENCE_MS: u64 = 1_000;
/// A group without any contender is given up after this time.
const ABANDONED_MS: u64 = 600_000;
const DIAGNOSIS_INTERVAL: Duration = Duration::from_millis(100);
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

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
    pub(super) history: &'a Arc<History>,
    /// The state after the entry, or a later one.
    pub(super) state: &'a State,
    pub(super) entry: &'a AppliedEntry,
    pub(super) now_ms: u64,
}

impl Tracker {
    pub(super) fn trace_of(&self, group: &GroupName) -> Option<TraceId> {
        Some(self.open.get(&self.gaps.get(group)?.failover)?.span.trace)
    }

    pub(super) fn note_places(&mut self, state: &State) {
        self.sessions.note_places(state);
    }

    /// Dates a database's outage from now, since its last leader has served until now.
    pub(super) fn note_served_on(&mut self, shard: &GroupName, node: &NodeName, now_ms: u64) {
        let gap = self.gaps.get(shard);
        if let Some(failover) = gap.and_then(|gap| self.open.get_mut(&gap.failover))
            && failover.node.as_ref() == Some(node)
        {
            (failover.has_served_on, failover.loss.at_ms) = (true, now_ms);
            if let Some((diagnosis, _)) = &mut failover.diagnosis {
                *diagnosis = failover.loss.after_serving_on(true);
            }
        }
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
            at.history.note_date(at.entry.cluster_time, at.now_ms);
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
                    match self.open.get_mut(&outage.id) {
                        Some(failover) => failover.adopt(outage),
                        None if at.history.has_measured(outage.id) => {}
                        None => self.resume(at.history, outage),
                    }
                    outages::on_recorded(at.history, outage);
                }
                Event::QuorumRegained { after_ms } => {
                    quorum_gaps::on_announcement(at.history, at.entry.index, *after_ms);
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
            is_database: group.is_some_and(|group| at.state.shards().is_database(group)),
        }
    }

    fn open_gap(&mut self, at: &Moment<'_>, from: Phase, cause: Cause, tenure: &TenureOf) {
        let name = &tenure.key.group;
        let crash = lock(&at.history.crashes).remove(&tenure.key);
        // After a power cut, new agents close all old sessions before they contend.
        let is_power_cut = |group: &Group| {
            let within_ms =
                expired_within_ms(tenure.holder.map_or(0, |it| self.sessions.ttl_ms(it)));
            at.state.shards().is_database(group)
                && lock(&at.history.gaps).is_recent(within_ms, at.now_ms)
        };
        // A job that is done leaves its group on purpose.
        let is_over = |group: &Group| {
            group.deleting || group.contenders.is_empty() && crash.is_none() && !is_power_cut(group)
        };
        let is_left = || at.state.group(name).is_none_or(is_over);
        if self.gaps.len() >= GAPS_MAX || cause != Cause::Expired && is_left() {
            return;
        }
        let id = OutageId {
            index: at.entry.index,
            session: tenure.holder,
        };
        if !self.open.contains_key(&id) {
            let trace = Some(at.entry.trace).filter(|trace| trace.0 > 0);
            let trace = trace.unwrap_or_else(|| outages::made_up_trace(at.history, id.index));
            let failover = Failover {
                span: outages::root_span(at.history, trace, id),
                node: tenure.node.clone(),
                loss: self.loss_of(at, from, cause, tenure),
                led_since_ms: at.now_ms,
                tenures: Vec::new(),
                open: 0,
                abandoned: 0,
                closed: Failovers::default(),
                diagnosis: crash.map(|crash| (crash.into(), Knowledge::FirstHand)),
                has_first_record: false,
                has_served_on: false,
            };
            self.open.insert(id, failover);
            self.has_new = true;
        }
        let failover = self.open.get_mut(&id).expect("it was just added");
        let led_at = tenure.activated_at.unwrap_or(tenure.granted_at);
        // Unlike a difference of cluster times, this includes outages of the servers.
        let led_since_ms = lock(&at.history.events).dates.unix_ms(led_at);
        let led_since_ms = led_since_ms.unwrap_or(at.now_ms);
        failover.led_since_ms = failover.led_since_ms.min(led_since_ms);
        failover.open += 1;
        let is_named = failover.tenures.len() < Outage::TENURES_MAX;
        if is_named {
            failover.tenures.push((name.clone(), tenure.token));
        }
        let gap = Gap {
            failover: id,
            phase_began_ms: (is_named && at.history.replica.calls.traces.is_on())
                .then_some(at.now_ms),
        };
        self.gaps.insert(name.clone(), gap);
    }

    /// Follows an outage whose beginning this server has missed, if its record is not the last.
    fn resume(&mut self, history: &History, first: &Outage) {
        if first.is_over {
            return;
        }
        let (version, now_ms) = (history.replica.version(), clock::wall().0);
        let date = |at| history.unix_ms(&version, at, now_ms);
        let groups: Box<dyn Iterator<Item = &Group>> = match first.tenures.len() as u64 {
            named if named < first.groups => Box::new(version.state.groups().iter()),
            _ => Box::new((first.tenures.iter()).filter_map(|it| version.state.group(&it.0))),
        };
        let mut failover = Failover::resumed(history, first);
        for group in groups {
            let Some(token) = interrupted(first, group, date) else {
                continue;
            };
            if let Some(at) = led_again_at(group, token) {
                failover
                    .closed
                    .add(Failovers::of(1, date(at).saturating_sub(first.began_ms.0)));
            } else if !self.gaps.contains_key(&group.key.name) {
                failover.open += 1;
                let gap = Gap {
                    failover: first.id,
                    phase_began_ms: None,
                };
                self.gaps.insert(group.key.name.clone(), gap);
            }
        }
        // Deleted groups have had no leader for as long as the record knows.
        let deleted = first
            .groups
            .saturating_sub(failover.open + failover.closed.count);
        failover
            .closed
            .add(Failovers::of(deleted, first.leaderless_ms_max));
        self.open.insert(first.id, failover);
        self.has_new = true;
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
        let (name, traces) = (&tenure.key.group, &at.history.replica.calls.traces);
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
            if leads(at.history) {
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
    fn advance(&mut self, history: &History) {
        let (version, now_ms) = (history.replica.version(), clock::wall().0);
        self.has_new = false;
        let is_settled = lock(&history.gaps).is_settled();
        for (id, failover) in self.open.iter_mut().filter(|it| !it.1.has_first_record) {
            // Also after a step of the clock.
            let has_waited = failover.loss.at_ms.abs_diff(now_ms) >= EVIDENCE_MS;
            if failover.diagnosis.is_none() && has_waited && is_settled {
                failover.diagnose(history, *id);
            }
            if failover.diagnosis.is_some() {
                failover.follow_database(&version.state, now_ms);
            }
            failover.share(history, *id, now_ms);
            self.has_new |= !failover.has_first_record;
        }
        let over = (self.open).extract_if(.., |_, it| it.open == 0 && it.diagnosis.is_some());
        over.for_each(|(id, failover)| failover.finish(history, id));
    }

    fn sweep(&mut self, history: &History) {
        let (version, now_ms) = (history.replica.version(), clock::wall().0);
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
        self.advance(history);
        let is_live = |id: &SessionId| version.state.session(*id).is_some();
        history.forget_streams(now_ms - SWEEP_INTERVAL.as_millis() as u64, is_live);
        timelines::forget_old_troubles(history, now_ms);
    }
}

fn follow_batch(history: &Arc<History>, entries: &[AppliedEntry]) {
    let (version, now_ms) = (history.replica.version(), clock::wall().0);
    let (mut tracker, current) = (lock(&history.tracker), version.cluster_time_now());
    for entry in entries {
        // A server that catches up applies old entries in quick succession.
        let age_ms = if leads(history) {
            0
        } else {
            current.ms_since(entry.cluster_time)
        };
        tracker.on_entry(&Moment {
            history,
            state: &version.state,
            entry,
            now_ms: now_ms.saturating_sub(age_ms),
        });
    }
}

/// Waits until this server has caught up, and dates the first change that it has missed in the
/// current term. That may follow an outage.
async fn catch_up(history: &History) {
    let (_, mut place) = history.replica.publisher.subscribe();
    while history.replica.contact.caught_up().await.is_err() {}
    let version = history.replica.version();
    let (_, term) = version.state.applied();
    while let Next::Batch(batch) = history.replica.publisher.at(place) {
        if let Some(first) = batch.applied.iter().find(|entry| entry.term == term) {
            let age_ms = version.cluster_time_now().ms_since(first.cluster_time);
            let unix_ms = clock::wall().0.saturating_sub(age_ms);
            return history.note_date(first.cluster_time, unix_ms);
        }
        place = place.next();
    }
}

pub(super) async fn follow_forever(history: Arc<History>) {
    // Entries that are replayed at a start would be counted again.
    catch_up(&history).await;
    let mut sweeps = tokio::time::interval(SWEEP_INTERVAL);
    loop {
        let (version, mut place) = history.replica.publisher.subscribe();
        let mut tracker = Tracker {
            sessions: NodeSessions::of(&version.state),
            ..Tracker::default()
        };
        for outage in version.state.record().outages().iter() {
            tracker.resume(&history, outage);
        }
        *lock(&history.tracker) = tracker;
        drop(version);
        let mut advance_at = Instant::now();
        loop {
            let has_new = lock(&history.tracker).has_new;
            tokio::select! {
                // A lagging server must see all that has happened before it diagnoses.
                biased;
                batch = history.replica.publisher.next(&mut place) => match batch {
                    Some(batch) if batch.is_large() => {
                        tokio::task::block_in_place(|| follow_batch(&history, &batch.applied));
                    }
                    Some(batch) => follow_batch(&history, &batch.applied),
                    // After a snapshot, only the records tell of open failovers.
                    None => break,
                },
                () = sleep_until(advance_at), if has_new => {
                    lock(&history.tracker).advance(&history);
                    advance_at = Instant::now() + DIAGNOSIS_INTERVAL;
                }
                _ = sweeps.tick() => lock(&history.tracker).sweep(&history),
            }
            tokio::task::consume_budget().await;
        }
    }
}
