//! Has one server record each outage through the log, and counts, logs and traces what was recorded
//! (docs/internals/outages.md#one-record).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use opentelemetry::KeyValue;
use quorate_coord::{AuditCommand, Command, Rule, State};
use quorate_types::{LogIndex, NodeName, Outage, OutageCause, OutageId, TraceId, WallTime};
use tokio::time::{Instant, sleep};

use super::diagnosis::Trouble;
use super::{Failovers, History, lock, push_bounded};
use crate::api::ApiState;
use crate::clock;
use crate::context::CallContext;
use crate::traces::Span;

const BATCH_MAX: usize = 64;
const QUEUED_MAX: usize = 20_000;
const UNRECORDED_MAX: usize = 500;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How much a server knows about an outage. The one that knows most records it first.
#[derive(Clone, Copy, Debug)]
pub(super) enum Knowledge {
    /// The node's stream to it was open to the end.
    OpenStream,
    /// The node's stream to it had closed. The node may have gone on through another server.
    ClosedStream,
    /// It knows the log, and leads.
    Leader,
    /// It knows the log.
    Follower,
}

impl Knowledge {
    fn delay(self) -> Duration {
        Duration::from_millis(match self {
            Self::OpenStream => 0,
            Self::ClosedStream => 400,
            Self::Leader => 1_000,
            Self::Follower => 4_000,
        })
    }
}

/// What this server has measured.
pub(super) enum Measured {
    Outage(Box<Outage>),
    /// It counts as one unless a server that knows more records an outage.
    Handover(Box<Handover>),
}

pub(super) struct Handover {
    pub(super) span: Span,
    pub(super) node: Option<NodeName>,
    pub(super) began_ms: u64,
    pub(super) groups: Failovers,
}

/// The measurements that wait for their turn.
#[derive(Default)]
pub(super) struct Queue {
    waiting: BTreeMap<OutageId, (Instant, Measured)>,
    /// Outages from before the feature level at which they are recorded. Only this server has them.
    unrecorded: VecDeque<Arc<Outage>>,
}

impl Queue {
    pub(super) fn push(&mut self, id: OutageId, measured: Measured, knowledge: Knowledge) {
        if self.waiting.len() < QUEUED_MAX {
            let due = Instant::now() + knowledge.delay();
            self.waiting.insert(id, (due, measured));
        }
    }

    pub(super) fn push_now(&mut self, outage: Outage) {
        let id = outage.id;
        self.push(id, Measured::Outage(outage.into()), Knowledge::OpenStream);
    }

    /// Removes the handovers that are due, and copies some of the outages.
    fn due(&mut self) -> (Vec<Handover>, Vec<Outage>) {
        let (now, mut outages) = (Instant::now(), Vec::new());
        let taken = self
            .waiting
            .extract_if(.., |_, (due, measured)| match measured {
                _ if *due > now => false,
                Measured::Handover(_) => true,
                Measured::Outage(outage) => {
                    outages.extend((outages.len() < BATCH_MAX).then(|| Outage::clone(outage)));
                    false
                }
            });
        let handovers = taken.filter_map(|(_, (_, measured))| match measured {
            Measured::Handover(handover) => Some(*handover),
            Measured::Outage(_) => None,
        });
        (handovers.collect(), outages)
    }
}

pub(super) fn leads(api: &ApiState) -> bool {
    api.role.borrow().leader == Some(api.own)
}

/// For an entry without a trace. All servers must make up the same id.
pub(super) fn made_up_trace(api: &ApiState, index: LogIndex) -> TraceId {
    TraceId(fastrand::Rng::with_seed(api.cluster.0 ^ index.0).u128(1..))
}

/// The span of a failover or handover, with an id that all servers agree on.
pub(super) fn root_span(api: &ApiState, trace: TraceId, id: OutageId) -> Span {
    let seed = id.index.0.rotate_left(32) ^ id.session.map_or(0, |session| session.0);
    api.calls.traces.root(trace).seeded(seed)
}

pub(super) fn time_of(unix_ms: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms)
}

/// Counts an outage that some server has recorded.
pub(super) fn on_recorded(api: &ApiState, outage: &Outage) {
    lock(&api.history.queue).waiting.remove(&outage.id);
    let length = Duration::from_millis(outage.length_ms());
    let ended_ms = (outage.began_ms.0).saturating_add(outage.length_ms());
    lock(&api.history.events)
        .hour_of(ended_ms)
        .add_outage(outage);
    api.metrics.count_outage(outage.cause, length);
    if outage.groups > 0 {
        api.metrics.failover_seconds.record(length);
    }
    if leads(api) {
        let (cause, ms) = (outage.cause.name(), outage.length_ms());
        let what = quorate_text::describe_outage(outage);
        tracing::info!(trace_id = %outage.trace, cause, groups = outage.groups, ms, "outage: {what}");
        send_span(api, outage);
    }
}

fn send_span(api: &ApiState, outage: &Outage) {
    let mut attributes = vec![
        KeyValue::new("quorate.outage.cause", outage.cause.name()),
        KeyValue::new("quorate.groups", outage.groups.cast_signed()),
    ];
    attributes.extend((outage.ending).map(|it| KeyValue::new("quorate.cause", format!("{it:?}"))));
    attributes.extend((outage.node.iter()).map(|it| KeyValue::new("quorate.node", it.to_string())));
    if let Some((group, token)) = outage.tenures.first() {
        attributes.push(KeyValue::new("quorate.group", group.to_string()));
        attributes.push(KeyValue::new("quorate.token", token.0.cast_signed()));
    }
    // The servers are down for a while before the first lease lapses.
    let end_ms = outage.began_ms.0 + outage.length_ms().max(outage.servers_down_ms);
    let times = [end_ms - outage.length_ms(), end_ms].map(time_of);
    let mut span = root_span(api, outage.trace, outage.id).finish("failover", times, attributes);
    if outage.groups_unled > 0 {
        let why = format!("{} groups have no leader", outage.groups_unled);
        span.status = opentelemetry::trace::Status::error(why);
    }
    api.calls.traces.send(span);
}

pub(super) fn on_handover(api: &ApiState, handover: Handover) {
    let Handover {
        span,
        node,
        began_ms,
        groups,
    } = handover;
    let end_ms = began_ms + groups.leaderless_ms_max;
    lock(&api.history.events)
        .hour_of(end_ms)
        .handovers
        .add(groups);
    if leads(api) {
        let node = String::from_iter(node.iter().map(NodeName::as_str));
        // Handovers are routine, and a rebalance makes thousands.
        tracing::debug!(trace_id = %span.trace, node, groups = groups.count, "a handover has ended");
        let attributes = vec![
            KeyValue::new("quorate.node", node),
            KeyValue::new("quorate.groups", groups.count.cast_signed()),
        ];
        let times = [began_ms, end_ms].map(time_of);
        (api.calls.traces).send(span.finish("handover", times, attributes));
    }
}

/// A node's trouble is over. If its database has kept its tenure throughout, as during a slow
/// command, no failover shows the outage.
pub(super) fn on_recovery(api: &ApiState, state: &State, node: &NodeName, trouble: Trouble) {
    let session = (state.node(node)).and_then(|node| state.session(node.session?));
    let Some(session) = session.filter(|_| leads(api)) else {
        return;
    };
    let (began_ms, now_ms) = (trouble.began_ms(session.ttl_ms), clock::wall().0);
    let length_ms = now_ms.saturating_sub(began_ms);
    let led = state.groups().held_by(session.key.id).find_map(|group| {
        let tenure = group.tenure.as_ref()?;
        let age_ms = state.cluster_time().ms_since(tenure.activated_at?);
        (age_ms > length_ms).then(|| (group.key.name.clone(), tenure.token))
    });
    // A single failed question to the database stops no client.
    let has_stopped = trouble.cause != OutageCause::NodeUnhealthy && length_ms >= session.ttl_ms;
    if let Some(tenure) = led.filter(|_| has_stopped) {
        let index = state.applied().0;
        lock(&api.history.queue).push_now(Outage {
            id: OutageId {
                index,
                session: Some(session.key.id),
            },
            cause: trouble.cause,
            detail: trouble.detail,
            node: Some(node.clone()),
            ending: None,
            began_ms: WallTime(began_ms),
            servers_down_ms: 0,
            groups: 1,
            groups_unled: 0,
            leaderless_ms: length_ms,
            leaderless_ms_max: length_ms,
            tenures: vec![tenure],
            trace: made_up_trace(api, index),
        });
        api.history.queued.notify_one();
    }
}

impl History {
    /// The recorded outages, the oldest first.
    pub(crate) fn recorded_outages(&self, state: &State) -> Vec<Arc<Outage>> {
        let mut all = Vec::from(lock(&self.queue).unrecorded.clone());
        all.extend(state.record().outages().iter().cloned());
        all
    }

    /// The outages that go on, or wait to be recorded, as this server has measured them so far.
    pub(crate) fn unfinished_outages(&self, state: &State) -> Vec<Outage> {
        let mut all = lock(&self.tracker).unfinished();
        let queue = lock(&self.queue);
        all.extend(
            queue
                .waiting
                .values()
                .filter_map(|(_, measured)| match measured {
                    Measured::Outage(outage) => Some(Outage::clone(outage)),
                    Measured::Handover(_) => None,
                }),
        );
        all.retain(|outage| !is_recorded(state, outage.id));
        all
    }
}

pub(super) fn is_recorded(state: &State, id: OutageId) -> bool {
    (state.record().outages().iter()).any(|outage| outage.id == id)
}

async fn record(api: &ApiState, outages: Vec<Outage>) {
    let ids = Vec::from_iter(outages.iter().map(|outage| outage.id));
    if !api.publisher.version().state.has(Rule::Outages) {
        for outage in outages {
            on_recorded(api, &outage);
            let unrecorded = &mut lock(&api.history.queue).unrecorded;
            push_bounded(unrecorded, Arc::new(outage), UNRECORDED_MAX);
        }
    } else if (api.propose_own(
        &CallContext::NONE,
        Command::Audit(AuditCommand::Outages(outages)),
    ))
    .await
    {
        let waiting = &mut lock(&api.history.queue).waiting;
        ids.iter().for_each(|id| drop(waiting.remove(id)));
    } else {
        sleep(RETRY_PAUSE).await;
    }
}

pub(super) async fn record_forever(api: Arc<ApiState>) {
    loop {
        let (handovers, outages) = lock(&api.history.queue).due();
        for handover in handovers {
            on_handover(&api, handover);
        }
        let is_idle = lock(&api.history.queue).waiting.is_empty();
        match (outages.is_empty(), is_idle) {
            (false, _) => record(&api, outages).await,
            (true, false) => sleep(CHECK_INTERVAL).await,
            (true, true) => api.history.queued.notified().await,
        }
    }
}
