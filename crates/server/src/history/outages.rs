//! Proposes measured outages to the log, and turns recorded ones into metrics, log lines and spans
//! (docs/internals/outages.md#one-record).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use opentelemetry::KeyValue;
use quorate_coord::{AuditCommand, Command, State};
use quorate_types::{LogIndex, NodeName, Outage, OutageCause, OutageId, TraceId, WallTime};
use tokio::time::{Instant, sleep};

use super::diagnosis::Trouble;
use super::{Failovers, History, lock};
use crate::clock;
use crate::context::CallContext;
use crate::traces::Span;

const BATCH_MAX: usize = 64;
const QUEUED_MAX: usize = 20_000;
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How much a server knows about an outage. The one that knows most records it first.
#[derive(Clone, Copy, Debug)]
pub(super) enum Knowledge {
    /// The node's stream to it was open to the end, or it has announced an outage of the servers.
    FirstHand,
    /// The node's stream to it had closed. The node may have gone on through another server.
    ClosedStream,
    /// It knows the log, and leads.
    Leader,
    /// It knows the log.
    Follower,
}

impl Knowledge {
    pub(super) fn of_log(history: &History) -> Self {
        match leads(history) {
            true => Self::Leader,
            false => Self::Follower,
        }
    }

    fn delay(self) -> Duration {
        Duration::from_millis(match self {
            Self::FirstHand => 0,
            Self::ClosedStream => 400,
            Self::Leader => 1_000,
            Self::Follower => 4_000,
        })
    }
}

/// What this server has measured.
pub(super) enum Measured {
    Outage(Box<Outage>),
    /// Counted as a handover, unless a server that knows more records an outage.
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
}

impl Queue {
    /// Drops the queued measurement of an outage that was recorded. A preliminary record does not
    /// drop a final measurement.
    fn remove(&mut self, id: OutageId, is_over: bool) {
        let is_first =
            |measured: &Measured| matches!(measured, Measured::Outage(it) if !it.is_over);
        if is_over
            || self
                .waiting
                .get(&id)
                .is_some_and(|(_, measured)| is_first(measured))
        {
            self.waiting.remove(&id);
        }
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

pub(super) fn leads(history: &History) -> bool {
    history.replica.role.borrow().leader == Some(history.replica.own)
}

/// For an entry without a trace. All servers must make up the same id.
pub(super) fn made_up_trace(history: &History, index: LogIndex) -> TraceId {
    TraceId(fastrand::Rng::with_seed(history.replica.cluster.0 ^ index.0).u128(1..))
}

/// The span of a failover or handover, with an id that all servers agree on.
pub(super) fn root_span(history: &History, trace: TraceId, id: OutageId) -> Span {
    let seed = id.index.0.rotate_left(32) ^ id.session.map_or(0, |session| session.0);
    history.replica.calls.traces.root(trace).seeded(seed)
}

pub(super) fn time_of(unix_ms: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(unix_ms)
}

/// Counts an outage that some server has recorded.
pub(super) fn on_recorded(history: &History, outage: &Outage) {
    lock(&history.queue).remove(outage.id, outage.is_over);
    if !outage.is_over {
        return;
    }
    history.has_news.store(true, Ordering::Relaxed);
    let length = Duration::from_millis(outage.length_ms());
    let ended_ms = (outage.began_ms.0).saturating_add(outage.length_ms());
    lock(&history.events).hour_of(ended_ms).add_outage(outage);
    history.replica.metrics.count_outage(outage.cause, length);
    if outage.groups > 0 {
        history.replica.metrics.failover_seconds.record(length);
    }
    if leads(history) {
        let (cause, ms) = (outage.cause.name(), outage.length_ms());
        let what = quorate_text::describe_outage(outage);
        tracing::info!(trace_id = %outage.trace, cause, groups = outage.groups, ms, "outage: {what}");
        send_span(history, outage);
    }
}

fn send_span(history: &History, outage: &Outage) {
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
    let mut span =
        root_span(history, outage.trace, outage.id).finish("failover", times, attributes);
    if outage.groups_unled > 0 {
        let why = format!("{} groups have no leader", outage.groups_unled);
        span.status = opentelemetry::trace::Status::error(why);
    }
    history.replica.calls.traces.send(span);
}

fn on_handover(history: &History, handover: Handover) {
    let Handover {
        span,
        node,
        began_ms,
        groups,
    } = handover;
    let end_ms = began_ms + groups.leaderless_ms_max;
    history.has_news.store(true, Ordering::Relaxed);
    lock(&history.events).hour_of(end_ms).handovers.add(groups);
    if leads(history) {
        let node = String::from_iter(node.iter().map(NodeName::as_str));
        // Handovers are routine, and a rebalance makes thousands.
        tracing::debug!(trace_id = %span.trace, node, groups = groups.count, "a handover has ended");
        let attributes = vec![
            KeyValue::new("quorate.node", node),
            KeyValue::new("quorate.groups", groups.count.cast_signed()),
        ];
        let times = [began_ms, end_ms].map(time_of);
        (history.replica.calls.traces).send(span.finish("handover", times, attributes));
    }
}

/// The outage of a database that has kept its tenure throughout its trouble, as during a slow
/// command or a pause. No failover shows it.
fn without_failover(state: &State, node: &NodeName, trouble: &Trouble) -> Option<Outage> {
    let session = state.session(state.node(node)?.session?)?;
    let began_ms = trouble.began_ms(session.ttl_ms);
    let length_ms = (trouble.until_ms.unwrap_or(clock::wall().0)).saturating_sub(began_ms);
    let mut held = state.groups().held_by(session.key.id);
    let group = held.find(|group| group.phase.is_believed())?;
    let tenure = group
        .tenure
        .as_ref()
        .filter(|tenure| trouble.token == Some(tenure.token))?;
    // A single failed question to the database stops no client.
    let has_stopped = trouble.cause != OutageCause::NodeUnhealthy && length_ms >= session.ttl_ms;
    has_stopped.then(|| Outage {
        // The token gives all servers the same id while the outage lasts.
        id: OutageId {
            index: LogIndex(tenure.token.0),
            session: Some(session.key.id),
        },
        is_over: trouble.until_ms.is_some(),
        cause: trouble.cause,
        detail: trouble.detail.clone(),
        node: Some(node.clone()),
        ending: None,
        began_ms: WallTime(began_ms),
        servers_down_ms: 0,
        groups: 1,
        groups_unled: u64::from(trouble.until_ms.is_none()),
        leaderless_ms: length_ms,
        leaderless_ms_max: length_ms,
        tenures: vec![(group.key.name.clone(), tenure.token)],
        trace: TraceId::default(),
    })
}

/// A node's trouble is over.
pub(super) fn on_recovery(history: &History, state: &State, node: &NodeName, trouble: &Trouble) {
    if let Some(mut outage) = without_failover(state, node, trouble).filter(|_| leads(history)) {
        // One tenure can have several outages, so its token is no unique id.
        outage.id.index = state.applied().0;
        outage.trace = made_up_trace(history, outage.id.index);
        history.enqueue(
            outage.id,
            Measured::Outage(outage.into()),
            Knowledge::FirstHand,
        );
    }
}

impl History {
    pub(super) fn enqueue(&self, id: OutageId, measured: Measured, knowledge: Knowledge) {
        let waiting = &mut lock(&self.queue).waiting;
        if waiting.len() < QUEUED_MAX {
            waiting.insert(id, (Instant::now() + knowledge.delay(), measured));
            self.queued.notify_one();
        }
    }

    /// Whether this server's own measurement of an outage waits to be recorded.
    pub(super) fn has_measured(&self, id: OutageId) -> bool {
        lock(&self.queue).waiting.contains_key(&id)
    }

    /// The recorded outages, without those of which this server has newer measurements.
    pub(crate) fn recorded_outages(&self, state: &State, newer: &[Outage]) -> Vec<Arc<Outage>> {
        let mut all = Vec::from_iter(state.record().outages().iter().cloned());
        let newer = BTreeSet::from_iter(newer.iter().map(|outage| outage.id));
        all.retain(|outage| !newer.contains(&outage.id));
        all
    }

    /// The outages that go on in databases which keep their tenure.
    pub(crate) fn stalled_databases(&self, state: &State) -> Vec<Outage> {
        let troubles = lock(&self.troubles);
        let current = troubles
            .iter()
            .filter(|(_, trouble)| trouble.until_ms.is_none());
        (current.filter_map(|(node, trouble)| without_failover(state, node, trouble))).collect()
    }

    /// The outages that go on, or wait to be recorded, as this server has measured them so far.
    pub(crate) fn unfinished_outages(&self, state: &State) -> Vec<Outage> {
        let mut all = lock(&self.tracker).unfinished();
        all.extend(self.stalled_databases(state));
        let queue = lock(&self.queue);
        all.extend(
            queue
                .waiting
                .values()
                .filter_map(|(_, measured)| match measured {
                    Measured::Outage(outage) => outage.is_over.then(|| Outage::clone(outage)),
                    Measured::Handover(_) => None,
                }),
        );
        let over = (state.record().outages().iter()).filter(|outage| outage.is_over);
        let over = BTreeSet::from_iter(over.map(|outage| outage.id));
        all.retain(|outage| !over.contains(&outage.id));
        all
    }
}

pub(super) fn is_recorded(state: &State, id: OutageId) -> bool {
    (state.record().outages().iter()).any(|outage| outage.id == id && outage.is_over)
}

async fn record(history: &History, outages: Vec<Outage>) {
    let ids = Vec::from_iter(outages.iter().map(|outage| (outage.id, outage.is_over)));
    let command = Command::Audit(AuditCommand::Outages(outages));
    if history
        .replica
        .propose_own(&CallContext::NONE, command)
        .await
    {
        let mut queue = lock(&history.queue);
        ids.into_iter()
            .for_each(|(id, is_over)| queue.remove(id, is_over));
    } else {
        sleep(RETRY_PAUSE).await;
    }
}

pub(super) async fn record_forever(history: Arc<History>) {
    loop {
        let (handovers, outages) = lock(&history.queue).due();
        for handover in handovers {
            on_handover(&history, handover);
        }
        let is_idle = lock(&history.queue).waiting.is_empty();
        match (outages.is_empty(), is_idle) {
            (false, _) => record(&history, outages).await,
            (true, false) => sleep(CHECK_INTERVAL).await,
            (true, true) => history.queued.notified().await,
        }
    }
}
