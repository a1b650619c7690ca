//! The server's metrics: names, help texts and handles. Each server has its own registry, so that
//! several in one process do not mix.

mod process;

pub(crate) use process::resident_bytes;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use arc_swap::ArcSwapOption;
use metrics::{
    Counter, Gauge, Histogram, Key, Label, Level, Metadata, Recorder, SharedString, Unit,
};
use metrics_exporter_prometheus::{
    Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder,
};
use quorate_types::OutageCause;

static METADATA: Metadata<'static> = Metadata::new("quorate", Level::INFO, None);
const REFUSED: &str = "quorate_calls_refused_total";
const PEER_REFUSED: &str = "quorate_peer_refused_total";
const PEER_SENT: &str = "quorate_peer_sent_bytes_total";
const PEER_DROPPED: &str = "quorate_peer_dropped_messages_total";
const OUTAGES: &str = "quorate_outages_total";
const OUTAGE_SECONDS: &str = "quorate_outage_seconds_total";
const SECONDS: &[f64] = &[
    0.000_1, 0.000_3, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0,
];

/// Declares [`Metrics`] with a field for each row: `field: Type = "name", "help";`.
macro_rules! metrics {
    ($($field:ident: $kind:ident = $name:literal, $help:literal;)*) => {
        pub(crate) struct Metrics {
            recorder: PrometheusRecorder,
            handle: PrometheusHandle,
            pub(crate) refused_rate_limit: Counter,
            pub(crate) refused_overloaded: Counter,
            pub(crate) refused_no_leader: Counter,
            /// When `scrub_damaged` last rose, for `quorate status`. Counters cannot be read.
            pub(crate) scrub_damaged_at: ArcSwapOption<Instant>,
            /// When a connection last found the client port full, for `quorate status`.
            pub(crate) http_full_at: Arc<ArcSwapOption<Instant>>,
            problem_codes: Mutex<BTreeSet<&'static str>>,
            $(pub(crate) $field: $kind,)*
        }

        impl Metrics {
            fn register(recorder: PrometheusRecorder) -> Self {
                let refused = |reason| labelled(&recorder, REFUSED, "reason", reason);
                Self {
                    refused_rate_limit: refused("rate_limit"),
                    refused_overloaded: refused("overloaded"),
                    refused_no_leader: refused("no_leader"),
                    scrub_damaged_at: ArcSwapOption::empty(),
                    http_full_at: Arc::default(),
                    problem_codes: Mutex::default(),
                    $($field: {
                        $kind::describe(&recorder, $name, $help);
                        $kind::register(&recorder, &Key::from_static_name($name))
                    },)*
                    handle: recorder.handle(),
                    recorder,
                }
            }
        }
    };
}

metrics! {
    has_leader: Gauge = "quorate_backbone_has_leader",
        "1 while this server knows the cluster's leader.";
    is_leader: Gauge = "quorate_backbone_is_leader", "1 while this server leads the cluster.";
    members: Gauge = "quorate_backbone_members", "Members of the cluster, of every kind.";
    term: Gauge = "quorate_backbone_term", "The cluster's term.";
    leader_changes: Counter = "quorate_backbone_leader_changes_total",
        "How often this server learned of a new leader.";
    elections: Counter = "quorate_backbone_elections_total",
        "Elections for which this server stood.";
    leaderless_seconds: Histogram = "quorate_backbone_leaderless_seconds",
        "Time without a known leader, from losing one (or starting) until the next.";
    applied_index: Gauge = "quorate_backbone_applied_index",
        "The last log index applied on this server.";
    applied_entries: Counter = "quorate_backbone_applied_entries_total",
        "Log entries applied on this server since its start.";
    revision: Gauge = "quorate_state_revision", "The revision of the published state.";
    state_agreed_index: Gauge = "quorate_state_agreed_index",
        "The newest log index at which most servers had the same state as this one.";
    state_differs: Gauge = "quorate_state_differs",
        "1 if the last comparison found another server with a different state: one of the two is \
         wrong.";
    majority_lost: Gauge = "quorate_majority_lost",
        "1 while so many members run with empty or other disks that the rest is no quorum.";
    step_seconds: Histogram = "quorate_step_batch_seconds",
        "Duration of one round of the step thread, including its outputs.";
    step_busy_seconds: Gauge = "quorate_step_busy_seconds",
        "How long the current round of the step thread has taken so far; 0 while it waits.";
    large_apply_seconds: Histogram = "quorate_large_apply_seconds",
        "Time to apply one large entry on a thread of its own.";
    shards_leaderless: Gauge = "quorate_shards_leaderless", "Shards without a leader.";
    shards_under_replicated: Gauge = "quorate_shards_under_replicated",
        "Shards with fewer usable replicas than their set asks for.";
    sets_recovered: Gauge = "quorate_sets_recovered", "Sets whose leader was elected by a recovery in the last hour.";
    shards_stuck: Gauge = "quorate_shards_stuck", "Shards whose move makes no progress.";
    audit_damaged: Gauge = "quorate_audit_damaged",
        "1 while this server's audit log is damaged or incomplete.";
    trace_export_failing: Gauge = "quorate_trace_export_failing",
        "1 while spans do not reach the collector.";
    failover_seconds: Histogram = "quorate_failover_seconds",
        "Time without a leader of the last group of each unplanned failover.";
    groups_leaderless: Gauge = "quorate_groups_leaderless",
        "Groups without a leader that have a contender, or whose last leader died; no shards.";
    call_seconds: Histogram = "quorate_call_seconds",
        "Time to answer clients' writes and linearizable reads.";
    console_seconds: Histogram = "quorate_console_query_seconds",
        "Time to compute one answer of /api/v1.";
    calls_denied: Counter = "quorate_calls_denied_total",
        "Calls and logins that access control has denied.";
    zookeeper_connections: Gauge = "quorate_zookeeper_connections",
        "Open connections to the ZooKeeper port.";
    zookeeper_requests: Counter = "quorate_zookeeper_requests_total",
        "Requests to the ZooKeeper port, without pings.";
    zookeeper_dropped: Counter = "quorate_zookeeper_dropped_total",
        "ZooKeeper connections closed for lack of a leader or of memory, or for missed events.";
    zookeeper_refused: Counter = "quorate_zookeeper_refused_total",
        "ZooKeeper connections closed for a reason that reconnecting does not cure.";
    zookeeper_watches: Gauge = "quorate_zookeeper_watches",
        "Paths that this server's ZooKeeper connections watch.";
    zookeeper_sessions: Gauge = "quorate_zookeeper_sessions",
        "Sessions of ZooKeeper's clients in the whole cluster.";
    zookeeper_znodes: Gauge = "quorate_zookeeper_znodes", "Nodes of the ZooKeeper tree.";
    zookeeper_size_bytes: Gauge = "quorate_zookeeper_size_bytes",
        "Size of the ZooKeeper tree. It shares the quota with the key space.";
    divergences_open: Gauge = "quorate_divergences_open", "Divergences that wait for a decision.";
    divergences_unsaved: Gauge = "quorate_divergences_unsaved",
        "Divergences whose node cannot save them, and so does not resync.";
    operations_running: Gauge = "quorate_operations_running",
        "Operations that are neither paused nor over.";
    operations_paused: Gauge = "quorate_operations_paused", "Operations that wait for an operator.";
    agents_missing: Gauge = "quorate_agents_missing", "Known agents without a session.";
    nodes_unhealthy: Gauge = "quorate_nodes_unhealthy",
        "Nodes with an agent whose health command fails, or whose service lost its session.";
    planner_seconds: Histogram = "quorate_planner_seconds",
        "Time to plan shard moves and operations once.";
    planner_busy: Gauge = "quorate_planner_busy", "1 while a plan is being made.";
    planner_actions: Counter = "quorate_planner_actions_total",
        "Actions that the planners proposed.";
    planner_failures: Counter = "quorate_planner_failures_total", "Plans that ended in a panic.";
    step_stalls: Counter = "quorate_step_stalls_total",
        "Steps that ran late because the process or its machine was stalled.";
    step_stalled_seconds: Gauge = "quorate_step_stalled_total_seconds",
        "Total delay of late steps since the start.";
    queue_vital: Gauge = "quorate_queue_vital_items", "Vital inputs waiting at the last round.";
    queue_log: Gauge = "quorate_queue_log_items",
        "Appends and snapshot pieces waiting at the last round.";
    queue_calls: Gauge = "quorate_queue_calls_items", "Calls waiting at the last round.";
    waiting_calls: Gauge = "quorate_calls_waiting_items",
        "Calls waiting in the replica for the log, a read round or a leader.";
    proposals: Counter = "quorate_calls_proposals_total",
        "Commands proposed by clients of this server.";
    keep_alives: Counter = "quorate_calls_keep_alives_total",
        "Keep-alives received by this server.";
    reads: Counter = "quorate_calls_reads_total", "Linearizable reads received by this server.";
    overloaded: Gauge = "quorate_overloaded",
        "1 while requests wait long for admission at this server, or are refused.";
    degraded: Gauge = "quorate_degraded", "1 while rebalancing, spreading and operations wait.";
    mode_pinned: Gauge = "quorate_mode_pinned", "1 while an operator has fixed the mode.";
    memory_limit_bytes: Gauge = "quorate_memory_limit_bytes",
        "The memory limit of this server's cgroup; 0 without one.";
    own_delay_seconds: Gauge = "quorate_own_delay_seconds",
        "How long this server typically waits to be woken, and for a sync.";
    run_queue_ratio: Gauge = "quorate_step_run_queue_ratio",
        "The share of time in which the step thread waited for a processor.";
    run_queue_wait_seconds: Gauge = "quorate_step_run_queue_wait_seconds",
        "How long the step thread waited for a processor each time, on average.";
    unknown_outcomes: Counter = "quorate_calls_unknown_total",
        "Calls answered with an unknown outcome.";
    sync_seconds: Histogram = "quorate_log_sync_seconds", "Duration of one sync of the log.";
    sync_busy_seconds: Gauge = "quorate_log_sync_busy_seconds",
        "How long the current write and sync have taken so far; 0 while nothing is written.";
    disk_stalled: Gauge = "quorate_disk_stalled",
        "1 while the disk has finished no write for `disk_stall_ms`: this server does not lead if \
         others can.";
    log_entries: Counter = "quorate_log_entries_total", "Entries written to the log.";
    log_syncs: Counter = "quorate_log_syncs_total",
        "Syncs of the log: each makes everything before it durable.";
    scrubbed_bytes: Counter = "quorate_scrub_read_bytes_total",
        "Bytes of log and snapshots read to look for damage.";
    scrub_damaged: Counter = "quorate_scrub_damaged_total",
        "How often the log or a snapshot was found damaged on disk while the server ran.";
    scrub_repaired: Counter = "quorate_scrub_repaired_total",
        "How often damage to the log or a snapshot was found repaired.";
    snapshots_saved: Counter = "quorate_snapshots_saved_total", "Snapshots saved.";
    snapshots_installed: Counter = "quorate_snapshots_installed_total",
        "Snapshots received from a leader and installed.";
    snapshot_seconds: Histogram = "quorate_snapshot_save_seconds",
        "Time to encode and save one snapshot.";
    peer_connections: Gauge = "quorate_peer_connections",
        "Open connections to peers, three to each.";
    peer_tls_pending: Gauge = "quorate_peer_tls_pending",
        "1 while the peer port has certificates, but still accepts plaintext.";
    http_connections: Gauge = "quorate_client_connections", "Open connections on the client port.";
    http_buffer_bytes: Gauge = "quorate_client_buffer_bytes",
        "Memory in the buffers of all client connections.";
    http_garbage: Counter = "quorate_client_broken_connections_total",
        "Client connections closed because of an error or an unknown protocol.";
    http_limit_closures: Counter = "quorate_client_connections_over_limit_total",
        "Client connections closed because they exceeded a limit of the port.";
    http_slow_streams: Counter = "quorate_client_slow_streams_total",
        "Streams that were read too slowly, and reset to free their memory.";
    kv_size_bytes: Gauge = "quorate_kv_size_bytes", "Size of the key space with its history.";
    kv_quota_bytes: Gauge = "quorate_kv_quota_bytes",
        "The size at which this server refuses writes to the key space.";
    watch_streams: Gauge = "quorate_watch_streams", "Open watches.";
    node_streams: Gauge = "quorate_node_streams", "Open node streams.";
    watch_resyncs: Counter = "quorate_watch_resyncs_total",
        "Streams that fell behind and had to start over.";
    kv_watch_streams: Gauge = "quorate_kv_watch_streams", "Open watch streams of the key space.";
    kv_watches: Gauge = "quorate_kv_watches", "Watches of the key space.";
    kv_watches_behind: Gauge = "quorate_kv_watches_behind",
        "Watches of the key space that are catching up: they start in the past, or their client \
         reads too slowly.";
    kv_watch_queued_events: Gauge = "quorate_kv_watch_queued_events",
        "Events waiting to be sent to watches of the key space.";
    kv_watch_queued_bytes: Gauge = "quorate_kv_watch_queued_bytes",
        "Bytes of events waiting to be sent to watches of the key space.";
    kv_watch_events: Counter = "quorate_kv_watch_events_total",
        "Events sent to watches of the key space.";
    expiry_lag_seconds: Gauge = "quorate_sessions_expiry_lag_seconds",
        "How late the expiry of the most overdue session is; only on the leader.";
    witness_kept: Gauge = "quorate_witness_kept_entries",
        "Committed entries that this witness keeps for a member that lacks them; 0 on other \
         servers.";
    fault_reports: Counter = "quorate_tenures_fault_reports_total",
        "Contenders' reports of faulty holders, applied on this server since its start.";
    deposed: Counter = "quorate_tenures_deposed_total",
        "Tenures revoked by a quorum of fault reports, applied on this server since its start.";
}

/// A type of metric.
trait Kind {
    fn describe(recorder: &PrometheusRecorder, name: &'static str, help: &'static str);
    fn register(recorder: &PrometheusRecorder, key: &Key) -> Self;
}

impl Kind for Counter {
    fn describe(recorder: &PrometheusRecorder, name: &'static str, help: &'static str) {
        recorder.describe_counter(name.into(), None, help.into());
    }

    fn register(recorder: &PrometheusRecorder, key: &Key) -> Self {
        recorder.register_counter(key, &METADATA)
    }
}

impl Kind for Gauge {
    fn describe(recorder: &PrometheusRecorder, name: &'static str, help: &'static str) {
        recorder.describe_gauge(name.into(), None, help.into());
    }

    fn register(recorder: &PrometheusRecorder, key: &Key) -> Self {
        recorder.register_gauge(key, &METADATA)
    }
}

/// All histograms measure seconds.
impl Kind for Histogram {
    fn describe(recorder: &PrometheusRecorder, name: &'static str, help: &'static str) {
        recorder.describe_histogram(name.into(), Some(Unit::Seconds), help.into());
    }

    fn register(recorder: &PrometheusRecorder, key: &Key) -> Self {
        recorder.register_histogram(key, &METADATA)
    }
}

fn labelled<K: Kind>(
    recorder: &PrometheusRecorder,
    name: &'static str,
    label: &'static str,
    value: impl Into<SharedString>,
) -> K {
    K::register(
        recorder,
        &Key::from_parts(name, vec![Label::new(label, value)]),
    )
}

/// Adds the help of the metrics that are not in the table, since they have labels or appear later.
fn describe_others(recorder: &PrometheusRecorder) {
    for (name, help) in [
        (
            REFUSED,
            "Calls refused before they had any effect, by reason.",
        ),
        (PEER_REFUSED, "Peer connections refused, by reason."),
        (OUTAGES, "Recorded outages, by cause."),
        (PEER_SENT, "Bytes sent to peers, by lane."),
        (
            PEER_DROPPED,
            "Messages dropped because a lane's queue was full, by lane.",
        ),
    ] {
        Counter::describe(recorder, name, help);
    }
    for (name, help) in [
        ("quorate_groups", "Groups by phase."),
        // The library's counters are whole numbers.
        (OUTAGE_SECONDS, "Time without service in outages, by cause."),
        ("quorate_alarm", "1 while an alarm is on."),
        (
            "quorate_problems",
            "Problems that `quorate status` lists, by code.",
        ),
        ("quorate_sessions", "Live sessions."),
        ("quorate_build_info", "1, labelled with the version."),
    ] {
        Gauge::describe(recorder, name, help);
    }
}

impl Metrics {
    pub(crate) fn new(version: &'static str) -> Self {
        let recorder = PrometheusBuilder::new()
            .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), SECONDS)
            .expect("the buckets are not empty")
            .build_recorder();
        describe_others(&recorder);
        labelled::<Gauge>(&recorder, "quorate_build_info", "version", version).set(1.0);
        // A series that first appears with 1 shows no increase.
        for cause in OutageCause::ALL {
            labelled::<Counter>(&recorder, OUTAGES, "cause", cause.name()).increment(0);
            labelled::<Gauge>(&recorder, OUTAGE_SECONDS, "cause", cause.name()).set(0.0);
        }
        Self::register(recorder)
    }

    pub(crate) fn count_outage(&self, cause: OutageCause, length: Duration) {
        labelled::<Counter>(&self.recorder, OUTAGES, "cause", cause.name()).increment(1);
        labelled::<Gauge>(&self.recorder, OUTAGE_SECONDS, "cause", cause.name()).increment(length);
    }

    pub(crate) fn peer_refused(&self, reason: &'static str) -> Counter {
        labelled(&self.recorder, PEER_REFUSED, "reason", reason)
    }

    /// Seconds until the certificate of a port expires.
    pub(crate) fn certificate_left(&self, port: &'static str) -> Gauge {
        labelled(
            &self.recorder,
            "quorate_certificate_left_seconds",
            "port",
            port,
        )
    }

    pub(crate) fn peer_sent_bytes(&self, lane: &'static str) -> Counter {
        labelled(&self.recorder, PEER_SENT, "lane", lane)
    }

    pub(crate) fn peer_dropped(&self, lane: &'static str) -> Counter {
        labelled(&self.recorder, PEER_DROPPED, "lane", lane)
    }

    /// How many requests of a class wait for admission, and how long those waited that had to.
    pub(crate) fn admission(&self, class: &'static str) -> (Gauge, Histogram) {
        let (waiting, waited) = (
            "quorate_admission_waiting_items",
            "quorate_admission_wait_seconds",
        );
        let help = "Requests that wait for admission, by class.";
        Gauge::describe(&self.recorder, waiting, help);
        let help = "How long requests waited that were not admitted at once, by class.";
        Histogram::describe(&self.recorder, waited, help);
        (
            labelled(&self.recorder, waiting, "class", class),
            labelled(&self.recorder, waited, "class", class),
        )
    }

    /// The waiting requests of a user who is among an overload's heaviest callers.
    pub(crate) fn heaviest_caller(&self, user: &str) -> Gauge {
        let name = "quorate_overload_caller_items";
        let help = "Waiting requests of the heaviest callers during an overload, by user.";
        Gauge::describe(&self.recorder, name, help);
        labelled(&self.recorder, name, "user", user.to_owned())
    }

    pub(crate) fn set_groups(&self, phase: &'static str, count: usize) {
        labelled::<Gauge>(&self.recorder, "quorate_groups", "phase", phase).set(count as f64);
    }

    pub(crate) fn set_alarm(&self, name: &'static str, is_on: bool) {
        labelled::<Gauge>(&self.recorder, "quorate_alarm", "alarm", name).set(u8::from(is_on));
    }

    /// A code that has had problems stays, with 0.
    pub(crate) fn set_problems(&self, counts: &BTreeMap<&'static str, u64>) {
        let mut codes = crate::lock(&self.problem_codes);
        codes.extend(counts.keys());
        for &code in &*codes {
            let count = counts.get(code).copied().unwrap_or(0);
            labelled::<Gauge>(&self.recorder, "quorate_problems", "code", code).set(count as f64);
        }
    }

    pub(crate) fn set_sessions(&self, count: usize) {
        let key = Key::from_static_name("quorate_sessions");
        Gauge::register(&self.recorder, &key).set(count as f64);
    }

    /// Moves measurements into their buckets. Until then each takes memory, even if nobody scrapes.
    pub(crate) fn sum_up(&self) {
        self.handle.run_upkeep();
    }

    pub(crate) fn render(&self) -> String {
        self.sum_up();
        let mut text = self.handle.render();
        process::add_to(&mut text);
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_registries_do_not_mix_and_histograms_have_buckets() {
        let (a, b) = (Metrics::new("1"), Metrics::new("1"));
        a.proposals.increment(3);
        a.sync_seconds.record(0.002);
        a.peer_refused("foreign_cluster").increment(1);
        let text = a.render();
        assert!(text.contains("quorate_calls_proposals_total 3"), "{text}");
        assert!(
            text.contains("quorate_log_sync_seconds_bucket{le=\"0.003\"} 1"),
            "{text}"
        );
        assert!(
            text.contains("quorate_peer_refused_total{reason=\"foreign_cluster\"} 1"),
            "{text}"
        );
        assert!(b.render().contains("quorate_calls_proposals_total 0"));
    }
}
