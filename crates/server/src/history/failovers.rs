//! Follows each failover from the entry that ends tenures until their groups are led again. Every
//! server counts it; the leader also logs and traces it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use foldhash::HashMap;
use opentelemetry::KeyValue;
use quorate_coord::{Event, State, TenureOf};
use quorate_replica::AppliedEntry;
use quorate_types::{Cause, GroupName, LogIndex, NodeName, Phase, SessionId, TraceId};

use super::{Expiry, Failovers, lock};
use crate::api::ApiState;
use crate::traces::Span;

/// How many groups are followed at once, and how many of one failover get spans.
const GAPS_MAX: usize = 200_000;
const TRACED_GROUPS_MAX: u64 = 10;
/// A failover that takes longer is counted with this time, and ends as an error.
const OPEN_MAX: Duration = Duration::from_mins(10);
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// An entry, and the session whose tenures it has ended.
type Key = (LogIndex, Option<SessionId>);

#[derive(Clone)]
struct Failover {
    span: Span,
    cause: Cause,
    node: String,
    /// For an expiry, the node's last keep-alive, or its first election after that.
    began: SystemTime,
    groups: u64,
    unled: u64,
    led: Failovers,
}

/// A group without a leader.
struct Gap {
    failover: Key,
    began: SystemTime,
    /// When its phase began, if it gets spans.
    phase_began: Option<SystemTime>,
}

/// # Invariants
/// - Each failover's `unled` is the number of its gaps.
#[derive(Default)]
pub(super) struct Tracker {
    /// The name and TTL of each node's session, which the state forgets at its end.
    sessions: HashMap<SessionId, (NodeName, u64)>,
    open: BTreeMap<Key, Failover>,
    gaps: HashMap<GroupName, Gap>,
}

/// What the events of one entry share.
struct Moment<'a> {
    api: &'a Arc<ApiState>,
    /// The state after the entry, or a later one.
    state: &'a State,
    entry: &'a AppliedEntry,
    now: SystemTime,
}

impl Moment<'_> {
    fn unix_ms(&self) -> u64 {
        ms_between(SystemTime::UNIX_EPOCH, self.now)
    }

    /// When a node's session began, or this moment if that was earlier.
    fn opened_ms(&self, node: &NodeName) -> Option<u64> {
        let session = self.state.session(self.state.node(node)?.session?)?;
        Some(self.unix_ms() + session.opened_at.ms_since(self.entry.cluster_time))
    }
}

fn ms_between(earlier: SystemTime, later: SystemTime) -> u64 {
    later
        .duration_since(earlier)
        .unwrap_or_default()
        .as_millis() as u64
}

fn leads(api: &ApiState) -> bool {
    api.role.borrow().leader == Some(api.own)
}

impl Failover {
    fn count(&mut self, groups: u64, ms: u64) {
        self.led.add(Failovers {
            count: groups,
            leaderless_ms: groups * ms,
            leaderless_ms_max: ms,
        });
    }

    fn finish(mut self, api: &ApiState, now: SystemTime) {
        self.count(self.unled, ms_between(self.began, now));
        let Self {
            span,
            cause,
            node,
            groups,
            unled,
            led,
            ..
        } = self;
        lock(&api.history.events)
            .hour_of(ms_between(SystemTime::UNIX_EPOCH, now))
            .add_failovers(cause, led);
        api.metrics
            .failover_seconds
            .record(Duration::from_millis(led.leaderless_ms_max));
        if !leads(api) {
            return;
        }
        // Handovers are routine, and a rebalance makes thousands.
        if cause != Cause::Released {
            tracing::info!(trace_id = %span.trace, ?cause, node, groups, unled, ms = led.leaderless_ms_max, "a failover has ended");
        } else {
            tracing::debug!(trace_id = %span.trace, node, groups, "a handover has ended");
        }
        let attributes = vec![
            KeyValue::new("quorate.cause", format!("{cause:?}")),
            KeyValue::new("quorate.node", node),
            KeyValue::new("quorate.groups", groups.cast_signed()),
        ];
        let mut span = span.finish("failover", [self.began, now], attributes);
        if unled > 0 {
            span.status =
                opentelemetry::trace::Status::error(format!("{unled} groups have no leader"));
        }
        api.calls.traces.send(span);
    }
}

impl Tracker {
    pub(super) fn trace_of(&self, group: &GroupName) -> Option<TraceId> {
        Some(self.open.get(&self.gaps.get(group)?.failover)?.span.trace)
    }

    /// The failovers that are not over, with their times so far.
    pub(super) fn unfinished(&self) -> Vec<(Cause, Failovers)> {
        let so_far = |mut it: Failover| {
            it.count(it.unled, ms_between(it.began, SystemTime::now()));
            (it.cause, it.led)
        };
        self.open.values().cloned().map(so_far).collect()
    }

    /// Returns whether the node has a session that was not known.
    fn note_node(&mut self, state: &State, name: &NodeName) -> bool {
        let session = state.node(name).and_then(|it| state.session(it.session?));
        session.is_some_and(|it| {
            self.sessions
                .insert(it.key.id, (name.clone(), it.ttl_ms))
                .is_none()
        })
    }

    fn on_entry(&mut self, at: &Moment<'_>) {
        if at
            .entry
            .events
            .iter()
            .any(|it| matches!(it, Event::Transition { .. }))
        {
            lock(&at.api.history.events)
                .dates
                .note(at.entry.cluster_time, at.unix_ms());
        }
        let mut ended = Vec::new();
        for event in &at.entry.events {
            match event {
                Event::Transition {
                    from,
                    to,
                    cause,
                    tenure,
                    ..
                } => match (from.is_believed(), to.is_believed()) {
                    (true, true) => {}
                    (true, false) => {
                        let before = self.open.len();
                        self.open_gap(at, *cause, tenure);
                        if *from == Phase::Active && self.open.len() > before {
                            self.check_health(at, *cause, tenure);
                        }
                    }
                    (false, _) => self.advance_gap(at, [*from, *to], tenure),
                },
                Event::GroupDeleted { group } => self.close_gap(at, &group.name),
                Event::SessionEnded { session, cause } => ended.push((session.id, *cause)),
                Event::NodeChanged { node } if self.note_node(at.state, node) => {
                    let mut events = lock(&at.api.history.events);
                    if let Some(last) = events.expiry_of_node(node) {
                        last.back_after_ms = last
                            .back_after_ms
                            .or(at.opened_ms(node).map(|it| it.saturating_sub(last.at_ms)));
                    }
                }
                _ => {}
            }
        }
        for (session, cause) in ended {
            self.on_session_ended(at, session, cause);
        }
        let begun = self
            .open
            .extract_if((at.entry.index, None).., |_, it| it.unled == 0);
        begun.for_each(|(_, it)| it.finish(at.api, at.now));
    }

    fn on_session_ended(&mut self, at: &Moment<'_>, session: SessionId, cause: Cause) {
        let Some((node, ttl_ms)) = self
            .sessions
            .remove(&session)
            .filter(|_| cause == Cause::Expired)
        else {
            return;
        };
        let failover = self.open.get(&(at.entry.index, Some(session)));
        let groups = failover.map_or(0, |it| it.groups);
        if leads(at.api) {
            tracing::info!(trace_id = %at.entry.trace, %node, ttl_ms, groups, "a node's session has expired");
            if let Some(failover) = failover {
                let traces = &at.api.calls.traces;
                traces.send(traces.child(failover.span).finish(
                    "expiry",
                    [failover.began, at.now],
                    Vec::new(),
                ));
            }
        }
        let mut events = lock(&at.api.history.events);
        let expiry = Expiry {
            at_ms: at.unix_ms(),
            // After an older silence, the session went on through another server.
            was_connected: (events.connected.get(&session))
                .is_some_and(|at_ms| at_ms + ttl_ms >= at.unix_ms()),
            was_closed: (events.closed.get(&session))
                .is_some_and(|at_ms| at_ms + 2 * ttl_ms >= at.unix_ms()),
            back_after_ms: at.opened_ms(&node).map(|it| it - at.unix_ms()),
            was_unhealthy: false,
            was_failing: false,
            has_agent: at.state.agents().knows(&node),
            session,
            node,
            ttl_ms,
            groups,
        };
        events.push_expiry(expiry);
    }

    fn check_health(&self, at: &Moment<'_>, cause: Cause, tenure: &TenureOf) {
        if matches!(cause, Cause::Released | Cause::Closed)
            && let Some((session, (node, ttl_ms))) = tenure
                .holder
                .and_then(|it| self.sessions.get_key_value(&it))
            && at.state.agents().knows(node)
        {
            let release = Expiry {
                at_ms: at.unix_ms(),
                session: *session,
                node: node.clone(),
                ttl_ms: *ttl_ms,
                groups: 1,
                was_connected: false,
                was_closed: false,
                back_after_ms: None,
                was_unhealthy: true,
                was_failing: false,
                has_agent: true,
            };
            tokio::spawn(super::unhealthy::note_release(
                Arc::clone(at.api),
                cause,
                release,
            ));
        }
    }

    fn open_gap(&mut self, at: &Moment<'_>, cause: Cause, tenure: &TenureOf) {
        let name = &tenure.key.group;
        // A job that is done leaves its group on purpose.
        let is_left = || {
            at.state
                .group(name)
                .is_none_or(|it| it.deleting || it.contenders.is_empty())
        };
        if self.gaps.len() >= GAPS_MAX || cause != Cause::Expired && is_left() {
            return;
        }
        let (key, traces) = ((at.entry.index, tenure.holder), &at.api.calls.traces);
        let expired = tenure.holder.filter(|_| cause == Cause::Expired);
        let ttl_ms = expired
            .and_then(|it| self.sessions.get(&it))
            .map_or(0, |it| it.1);
        // If a dead node was elected, the time before that belongs to the last failover.
        let tenure_ms = at.entry.cluster_time.ms_since(tenure.granted_at);
        let began = at.now - Duration::from_millis(ttl_ms.min(tenure_ms));
        let failover = self.open.entry(key).or_insert_with(|| {
            // All servers must make up the same id.
            let made_up =
                || TraceId(fastrand::Rng::with_seed(at.api.cluster.0 ^ at.entry.index.0).u128(1..));
            Failover {
                span: traces
                    .root(
                        Some(at.entry.trace)
                            .filter(|it| it.0 > 0)
                            .unwrap_or_else(made_up),
                    )
                    .seeded(key.0.0.rotate_left(32) ^ key.1.map_or(0, |it| it.0)),
                cause,
                node: tenure.node.iter().map(NodeName::as_str).collect(),
                began,
                groups: 0,
                unled: 0,
                led: Failovers::default(),
            }
        });
        failover.began = failover.began.min(began);
        (failover.groups, failover.unled) = (failover.groups + 1, failover.unled + 1);
        let phase_began =
            (traces.is_on() && failover.groups <= TRACED_GROUPS_MAX).then_some(at.now);
        self.gaps.insert(
            name.clone(),
            Gap {
                failover: key,
                began,
                phase_began,
            },
        );
    }

    fn advance_gap(&mut self, at: &Moment<'_>, [from, to]: [Phase; 2], tenure: &TenureOf) {
        let (name, traces) = (&tenure.key.group, &at.api.calls.traces);
        if traces.is_on()
            && let Some(Gap {
                failover,
                phase_began: Some(began),
                ..
            }) = self.gaps.get_mut(name)
            && let Some(failover) = self.open.get(failover)
        {
            let times = [std::mem::replace(began, at.now), at.now];
            let mut attributes = vec![KeyValue::new("quorate.group", name.to_string())];
            attributes.extend(
                tenure
                    .node
                    .as_ref()
                    .map(|it| KeyValue::new("quorate.node", it.to_string())),
            );
            if leads(at.api) {
                traces.send(
                    traces
                        .child(failover.span)
                        .finish(from.name(), times, attributes),
                );
            }
        }
        if to.is_believed() {
            self.close_gap(at, name);
        }
    }

    fn close_gap(&mut self, at: &Moment<'_>, name: &GroupName) {
        if let Some(Gap {
            failover: key,
            began,
            ..
        }) = self.gaps.remove(name)
            && let Some(failover) = self.open.get_mut(&key)
        {
            failover.unled -= 1;
            failover.count(1, ms_between(began, at.now));
            // The entry that begins a failover may still add groups to it.
            if failover.unled == 0
                && key.0 < at.entry.index
                && let Some(done) = self.open.remove(&key)
            {
                done.finish(at.api, at.now);
            }
        }
    }

    fn sweep(&mut self, api: &ApiState) {
        let (now, before) = (SystemTime::now(), self.open.len());
        let overdue = self.open.extract_if(.., |_, it| it.began + OPEN_MAX < now);
        overdue.for_each(|(_, it)| it.finish(api, now));
        if self.open.len() < before {
            self.gaps
                .retain(|_, it| self.open.contains_key(&it.failover));
        }
        self.gaps.shrink_to(2 * self.gaps.len());
        // The end of a stream is only needed until its session's end has been seen here.
        let recent_ms = ms_between(SystemTime::UNIX_EPOCH + SWEEP_INTERVAL, now);
        let events = &mut *lock(&api.history.events);
        for ends in [&mut events.connected, &mut events.closed] {
            ends.retain(|id, at_ms| *at_ms >= recent_ms || self.sessions.contains_key(id));
            ends.shrink_to(2 * ends.len());
        }
    }
}

pub(super) async fn follow_forever(api: Arc<ApiState>) {
    // Entries that are replayed at a start would be counted again.
    while api.contact.caught_up().await.is_err() {}
    let mut sweeps = tokio::time::interval(SWEEP_INTERVAL);
    loop {
        let ((version, mut place), mut tracker) = (api.publisher.subscribe(), Tracker::default());
        for node in version.state.sessions().nodes() {
            tracker.note_node(&version.state, &node.spec.name);
        }
        *lock(&api.history.tracker) = tracker;
        drop(version);
        loop {
            let batch = tokio::select! {
                batch = api.publisher.next(&mut place) => batch,
                _ = sweeps.tick() => {
                    lock(&api.history.tracker).sweep(&api);
                    continue;
                }
            };
            // After a snapshot, the open failovers are not known.
            let Some(batch) = batch else { break };
            let follow = || {
                let (version, now) = (api.publisher.version(), SystemTime::now());
                let mut tracker = lock(&api.history.tracker);
                let current = version.cluster_time_now();
                for entry in &batch.applied {
                    // A server that catches up applies old entries in quick succession.
                    let age = Duration::from_millis(current.ms_since(entry.cluster_time));
                    let now = if leads(&api) { now } else { now - age };
                    tracker.on_entry(&Moment {
                        api: &api,
                        state: &version.state,
                        entry,
                        now,
                    });
                }
            };
            if batch.is_large() {
                tokio::task::block_in_place(follow);
            } else {
                follow();
            }
            tokio::task::consume_budget().await;
        }
    }
}
