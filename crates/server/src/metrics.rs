//! The server's metrics: names, help texts and handles. Each server has its own registry, so that
//! several in one process do not mix.

mod process;

pub(crate) use process::resident_bytes;

use std::sync::Arc;

use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Label, Level, Metadata, Recorder, SharedString, Unit,
};
use metrics_exporter_prometheus::{
    Matcher, PrometheusBuilder, PrometheusHandle, PrometheusRecorder,
};

static METADATA: Metadata<'static> = Metadata::new("quorate", Level::INFO, None);
const SECONDS: &[f64] = &[
    0.000_1, 0.000_3, 0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1.0, 3.0, 10.0,
];

pub(crate) struct Metrics {
    recorder: PrometheusRecorder,
    handle: PrometheusHandle,
    pub(crate) has_leader: Gauge,
    pub(crate) is_leader: Gauge,
    pub(crate) term: Gauge,
    pub(crate) leader_changes: Counter,
    pub(crate) elections: Counter,
    pub(crate) leaderless_seconds: Histogram,
    pub(crate) applied_index: Gauge,
    pub(crate) applied_entries: Counter,
    pub(crate) revision: Gauge,
    pub(crate) state_agreed_index: Gauge,
    pub(crate) state_differs: Gauge,
    pub(crate) step_seconds: Histogram,
    pub(crate) step_busy_seconds: Gauge,
    pub(crate) large_apply_seconds: Histogram,
    pub(crate) shards_leaderless: Gauge,
    pub(crate) shards_under_replicated: Gauge,
    pub(crate) shards_stuck: Gauge,
    pub(crate) audit_damaged: Gauge,
    pub(crate) trace_export_failing: Gauge,
    pub(crate) failover_seconds: Histogram,
    pub(crate) console_seconds: Histogram,
    pub(crate) calls_denied: Counter,
    pub(crate) divergences_open: Gauge,
    pub(crate) divergences_unsaved: Gauge,
    pub(crate) operations_running: Gauge,
    pub(crate) operations_paused: Gauge,
    pub(crate) agents_missing: Gauge,
    pub(crate) nodes_unhealthy: Gauge,
    pub(crate) planner_seconds: Histogram,
    pub(crate) planner_busy: Gauge,
    pub(crate) planner_actions: Counter,
    pub(crate) planner_failures: Counter,
    pub(crate) step_stalls: Counter,
    pub(crate) step_stalled_seconds: Gauge,
    pub(crate) queue_vital: Gauge,
    pub(crate) queue_log: Gauge,
    pub(crate) queue_calls: Gauge,
    pub(crate) waiting_calls: Gauge,
    pub(crate) proposals: Counter,
    pub(crate) keep_alives: Counter,
    pub(crate) reads: Counter,
    pub(crate) overloaded: Gauge,
    pub(crate) degraded: Gauge,
    pub(crate) mode_pinned: Gauge,
    pub(crate) memory_limit_bytes: Gauge,
    pub(crate) own_delay_seconds: Gauge,
    pub(crate) run_queue_ratio: Gauge,
    pub(crate) refused_rate_limit: Counter,
    pub(crate) refused_overloaded: Counter,
    pub(crate) refused_no_leader: Counter,
    pub(crate) unknown_outcomes: Counter,
    pub(crate) sync_seconds: Histogram,
    pub(crate) sync_busy_seconds: Gauge,
    pub(crate) disk_stalled: Gauge,
    pub(crate) log_entries: Counter,
    pub(crate) log_syncs: Counter,
    pub(crate) scrubbed_bytes: Counter,
    pub(crate) scrub_damaged: Counter,
    /// When that counter last rose. Counters cannot be read, and `quorate status` names damage too.
    pub(crate) scrub_damaged_at: arc_swap::ArcSwapOption<std::time::Instant>,
    pub(crate) scrub_repaired: Counter,
    pub(crate) snapshots_saved: Counter,
    pub(crate) snapshots_installed: Counter,
    pub(crate) snapshot_seconds: Histogram,
    pub(crate) peer_connections: Gauge,
    pub(crate) http_connections: Gauge,
    pub(crate) http_buffer_bytes: Gauge,
    pub(crate) http_garbage: Counter,
    pub(crate) http_limit_closures: Counter,
    /// When a connection last found the client port full, for `quorate status`.
    pub(crate) http_full_at: Arc<arc_swap::ArcSwapOption<std::time::Instant>>,
    pub(crate) http_slow_streams: Counter,
    pub(crate) kv_size_bytes: Gauge,
    pub(crate) kv_quota_bytes: Gauge,
    pub(crate) watch_streams: Gauge,
    pub(crate) node_streams: Gauge,
    pub(crate) watch_resyncs: Counter,
    pub(crate) kv_watch_streams: Gauge,
    pub(crate) kv_watches: Gauge,
    pub(crate) kv_watches_behind: Gauge,
    pub(crate) kv_watch_queued_events: Gauge,
    pub(crate) kv_watch_queued_bytes: Gauge,
    pub(crate) kv_watch_events: Counter,
    pub(crate) expiry_lag_seconds: Gauge,
    pub(crate) witness_kept: Gauge,
    pub(crate) fault_reports: Counter,
    pub(crate) deposed: Counter,
}

impl Metrics {
    pub(crate) fn new(version: &'static str) -> Self {
        let recorder = PrometheusBuilder::new()
            .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), SECONDS)
            .expect("the buckets are not empty")
            .build_recorder();
        let handle = recorder.handle();
        let counter = |name: &'static str, help: &'static str| {
            recorder.describe_counter(
                KeyName::from_const_str(name),
                None,
                SharedString::const_str(help),
            );
            recorder.register_counter(&Key::from_static_name(name), &METADATA)
        };
        let gauge = |name: &'static str, help: &'static str| {
            recorder.describe_gauge(
                KeyName::from_const_str(name),
                None,
                SharedString::const_str(help),
            );
            recorder.register_gauge(&Key::from_static_name(name), &METADATA)
        };
        let seconds = |name: &'static str, help: &'static str| {
            recorder.describe_histogram(
                KeyName::from_const_str(name),
                Some(Unit::Seconds),
                SharedString::const_str(help),
            );
            recorder.register_histogram(&Key::from_static_name(name), &METADATA)
        };
        let refused = |reason: &'static str| {
            let key = Key::from_static_parts("quorate_calls_refused_total", reason_label(reason));
            recorder.register_counter(&key, &METADATA)
        };
        recorder.describe_counter(
            "quorate_calls_refused_total".into(),
            None,
            "Calls refused before they had any effect, by reason.".into(),
        );
        for (name, help) in [
            (
                "quorate_peer_refused_total",
                "Peer connections refused, by reason.",
            ),
            (
                "quorate_peer_sent_bytes_total",
                "Bytes sent to peers, by lane.",
            ),
            (
                "quorate_peer_dropped_messages_total",
                "Messages dropped because a lane's queue was full, by lane.",
            ),
        ] {
            recorder.describe_counter(name.into(), None, help.into());
        }
        recorder.describe_gauge("quorate_groups".into(), None, "Groups by phase.".into());
        recorder.describe_gauge(
            "quorate_alarm".into(),
            None,
            "1 while an alarm is on.".into(),
        );
        recorder.describe_gauge("quorate_sessions".into(), None, "Live sessions.".into());
        recorder.describe_gauge(
            "quorate_build_info".into(),
            None,
            "1, labelled with the version.".into(),
        );
        recorder
            .register_gauge(
                &Key::from_parts("quorate_build_info", vec![Label::new("version", version)]),
                &METADATA,
            )
            .set(1.0);
        Self {
            has_leader: gauge(
                "quorate_backbone_has_leader",
                "1 while this server knows the backbone's leader.",
            ),
            is_leader: gauge(
                "quorate_backbone_is_leader",
                "1 while this server leads the backbone.",
            ),
            term: gauge("quorate_backbone_term", "The backbone's term."),
            leader_changes: counter(
                "quorate_backbone_leader_changes_total",
                "How often this server learned of a new leader.",
            ),
            elections: counter(
                "quorate_backbone_elections_total",
                "Elections for which this server stood.",
            ),
            leaderless_seconds: seconds(
                "quorate_backbone_leaderless_seconds",
                "Time without a known leader, from losing one (or starting) until the next.",
            ),
            applied_index: gauge(
                "quorate_backbone_applied_index",
                "The last log index applied on this server.",
            ),
            applied_entries: counter(
                "quorate_backbone_applied_entries_total",
                "Log entries applied on this server since its start.",
            ),
            revision: gauge(
                "quorate_state_revision",
                "The revision of the published state.",
            ),
            state_agreed_index: gauge(
                "quorate_state_agreed_index",
                "The newest log index at which most servers had the same state as this one.",
            ),
            state_differs: gauge(
                "quorate_state_differs",
                "1 if the last comparison found another server with a different state: one of the two is wrong.",
            ),
            step_seconds: seconds(
                "quorate_step_batch_seconds",
                "Duration of one round of the step thread, including its outputs.",
            ),
            large_apply_seconds: seconds(
                "quorate_large_apply_seconds",
                "Time to apply one large entry on a thread of its own.",
            ),
            shards_leaderless: gauge("quorate_shards_leaderless", "Shards without a leader."),
            shards_under_replicated: gauge(
                "quorate_shards_under_replicated",
                "Shards with fewer usable replicas than their set asks for.",
            ),
            shards_stuck: gauge(
                "quorate_shards_stuck",
                "Shards whose move makes no progress.",
            ),
            operations_running: gauge(
                "quorate_operations_running",
                "Operations that are neither paused nor over.",
            ),
            operations_paused: gauge(
                "quorate_operations_paused",
                "Operations that wait for an operator.",
            ),
            audit_damaged: gauge(
                "quorate_audit_damaged",
                "1 while this server's audit log is damaged or incomplete.",
            ),
            trace_export_failing: gauge(
                "quorate_trace_export_failing",
                "1 while spans do not reach the collector.",
            ),
            failover_seconds: seconds(
                "quorate_failover_seconds",
                "Time until the last group of a failover is led again, with the TTL of an expiry.",
            ),
            console_seconds: seconds(
                "quorate_console_query_seconds",
                "Time to compute one answer of /api/v1.",
            ),
            calls_denied: counter(
                "quorate_calls_denied_total",
                "Calls and logins that access control has denied.",
            ),
            divergences_open: gauge(
                "quorate_divergences_open",
                "Divergences that wait for a decision.",
            ),
            divergences_unsaved: gauge(
                "quorate_divergences_unsaved",
                "Divergences whose node cannot save them, and so does not resync.",
            ),
            agents_missing: gauge("quorate_agents_missing", "Known agents without a session."),
            nodes_unhealthy: gauge(
                "quorate_nodes_unhealthy",
                "Nodes with an agent whose health command fails, or whose service lost its session.",
            ),
            planner_seconds: seconds(
                "quorate_planner_seconds",
                "Time to plan shard moves and operations once.",
            ),
            planner_busy: gauge("quorate_planner_busy", "1 while a plan is being made."),
            planner_actions: counter(
                "quorate_planner_actions_total",
                "Actions that the planners proposed.",
            ),
            planner_failures: counter(
                "quorate_planner_failures_total",
                "Plans that ended in a panic.",
            ),
            step_busy_seconds: gauge(
                "quorate_step_busy_seconds",
                "How long the current round of the step thread has taken so far; 0 while it waits.",
            ),
            step_stalls: counter(
                "quorate_step_stalls_total",
                "Steps that ran late because the process or its machine was stalled.",
            ),
            step_stalled_seconds: gauge(
                "quorate_step_stalled_total_seconds",
                "Total delay of late steps since the start.",
            ),
            sync_busy_seconds: gauge(
                "quorate_log_sync_busy_seconds",
                "How long the current write and sync have taken so far; 0 while nothing is written.",
            ),
            disk_stalled: gauge(
                "quorate_disk_stalled",
                "1 while the disk has finished no write for `disk_stall_ms`: this server does not lead if others can.",
            ),
            queue_vital: gauge(
                "quorate_queue_vital_items",
                "Vital inputs waiting at the last round.",
            ),
            queue_log: gauge(
                "quorate_queue_log_items",
                "Appends and snapshot pieces waiting at the last round.",
            ),
            queue_calls: gauge(
                "quorate_queue_calls_items",
                "Calls waiting at the last round.",
            ),
            waiting_calls: gauge(
                "quorate_calls_waiting_items",
                "Calls waiting in the replica for the log, a read round or a leader.",
            ),
            proposals: counter(
                "quorate_calls_proposals_total",
                "Commands proposed by clients of this server.",
            ),
            keep_alives: counter(
                "quorate_calls_keep_alives_total",
                "Keep-alives received by this server.",
            ),
            reads: counter(
                "quorate_calls_reads_total",
                "Linearizable reads received by this server.",
            ),
            overloaded: gauge(
                "quorate_overloaded",
                "1 while requests wait long for admission at this server, or are refused.",
            ),
            degraded: gauge(
                "quorate_degraded",
                "1 while rebalancing, spreading and operations wait.",
            ),
            mode_pinned: gauge(
                "quorate_mode_pinned",
                "1 while an operator has fixed the mode.",
            ),
            memory_limit_bytes: gauge(
                "quorate_memory_limit_bytes",
                "The memory limit of this server's cgroup; 0 without one.",
            ),
            own_delay_seconds: gauge(
                "quorate_own_delay_seconds",
                "How long this server typically waits to be woken, and for a sync.",
            ),
            run_queue_ratio: gauge(
                "quorate_step_run_queue_ratio",
                "The share of time in which the step thread waited for a processor.",
            ),
            refused_rate_limit: refused("rate_limit"),
            refused_overloaded: refused("overloaded"),
            refused_no_leader: refused("no_leader"),
            unknown_outcomes: counter(
                "quorate_calls_unknown_total",
                "Calls answered with an unknown outcome.",
            ),
            sync_seconds: seconds(
                "quorate_log_sync_seconds",
                "Duration of one sync of the log.",
            ),
            log_entries: counter("quorate_log_entries_total", "Entries written to the log."),
            log_syncs: counter(
                "quorate_log_syncs_total",
                "Syncs of the log: each makes everything before it durable.",
            ),
            scrubbed_bytes: counter(
                "quorate_scrub_read_bytes_total",
                "Bytes of log and snapshots read to look for damage.",
            ),
            scrub_damaged_at: arc_swap::ArcSwapOption::empty(),
            http_full_at: Arc::default(),
            scrub_damaged: counter(
                "quorate_scrub_damaged_total",
                "How often the log or a snapshot was found damaged on disk while the server ran.",
            ),
            scrub_repaired: counter(
                "quorate_scrub_repaired_total",
                "How often damage to the log or a snapshot was found repaired.",
            ),
            snapshots_saved: counter("quorate_snapshots_saved_total", "Snapshots saved."),
            snapshots_installed: counter(
                "quorate_snapshots_installed_total",
                "Snapshots received from a leader and installed.",
            ),
            snapshot_seconds: seconds(
                "quorate_snapshot_save_seconds",
                "Time to encode and save one snapshot.",
            ),
            peer_connections: gauge(
                "quorate_peer_connections",
                "Open connections to peers, three to each.",
            ),
            http_connections: gauge(
                "quorate_client_connections",
                "Open connections on the client port.",
            ),
            http_garbage: counter(
                "quorate_client_broken_connections_total",
                "Client connections closed because of an error or an unknown protocol.",
            ),
            http_buffer_bytes: gauge(
                "quorate_client_buffer_bytes",
                "Memory in the buffers of all client connections.",
            ),
            http_limit_closures: counter(
                "quorate_client_connections_over_limit_total",
                "Client connections closed because they exceeded a limit of the port.",
            ),
            http_slow_streams: counter(
                "quorate_client_slow_streams_total",
                "Streams that were read too slowly, and reset to free their memory.",
            ),
            kv_size_bytes: gauge(
                "quorate_kv_size_bytes",
                "Size of the key space with its history.",
            ),
            kv_quota_bytes: gauge(
                "quorate_kv_quota_bytes",
                "The size at which this server refuses writes to the key space.",
            ),
            watch_streams: gauge("quorate_watch_streams", "Open watches."),
            node_streams: gauge("quorate_node_streams", "Open node streams."),
            watch_resyncs: counter(
                "quorate_watch_resyncs_total",
                "Streams that fell behind and had to start over.",
            ),
            kv_watch_streams: gauge(
                "quorate_kv_watch_streams",
                "Open watch streams of the key space.",
            ),
            kv_watches: gauge("quorate_kv_watches", "Watches of the key space."),
            kv_watches_behind: gauge(
                "quorate_kv_watches_behind",
                "Watches of the key space that are catching up: they start in the past, or their client reads too slowly.",
            ),
            kv_watch_queued_events: gauge(
                "quorate_kv_watch_queued_events",
                "Events waiting to be sent to watches of the key space.",
            ),
            kv_watch_queued_bytes: gauge(
                "quorate_kv_watch_queued_bytes",
                "Bytes of events waiting to be sent to watches of the key space.",
            ),
            kv_watch_events: counter(
                "quorate_kv_watch_events_total",
                "Events sent to watches of the key space.",
            ),
            expiry_lag_seconds: gauge(
                "quorate_sessions_expiry_lag_seconds",
                "How late the expiry of the most overdue session is; only on the leader.",
            ),
            witness_kept: gauge(
                "quorate_witness_kept_entries",
                "Committed entries that this witness keeps for a member that lacks them; 0 on other servers.",
            ),
            fault_reports: counter(
                "quorate_tenures_fault_reports_total",
                "Contenders' reports of faulty holders, applied on this server since its start.",
            ),
            deposed: counter(
                "quorate_tenures_deposed_total",
                "Tenures revoked by a quorum of fault reports, applied on this server since its start.",
            ),
            recorder,
            handle,
        }
    }

    fn labelled(&self, name: &'static str, label: &'static str, value: &'static str) -> Counter {
        self.recorder.register_counter(
            &Key::from_parts(name, vec![Label::new(label, value)]),
            &METADATA,
        )
    }

    pub(crate) fn peer_refused(&self, reason: &'static str) -> Counter {
        self.labelled("quorate_peer_refused_total", "reason", reason)
    }

    /// Seconds until the certificate of a port expires.
    pub(crate) fn certificate_left(&self, port: &'static str) -> Gauge {
        let labels = vec![Label::new("port", port)];
        let key = Key::from_parts("quorate_certificate_left_seconds", labels);
        self.recorder.register_gauge(&key, &METADATA)
    }

    pub(crate) fn peer_sent_bytes(&self, lane: &'static str) -> Counter {
        self.labelled("quorate_peer_sent_bytes_total", "lane", lane)
    }

    pub(crate) fn peer_dropped(&self, lane: &'static str) -> Counter {
        self.labelled("quorate_peer_dropped_messages_total", "lane", lane)
    }

    /// How many requests of a class wait for admission, and how long those waited that had to.
    pub(crate) fn admission(&self, class: &'static str) -> (Gauge, Histogram) {
        let (waiting, waited) = (
            "quorate_admission_waiting_items",
            "quorate_admission_wait_seconds",
        );
        let help = "Requests that wait for admission, by class.";
        self.recorder
            .describe_gauge(waiting.into(), None, help.into());
        let help = "How long requests waited that were not admitted at once, by class.";
        (self.recorder).describe_histogram(waited.into(), Some(Unit::Seconds), help.into());
        let key = |name| Key::from_parts(name, vec![Label::new("class", class)]);
        (
            self.recorder.register_gauge(&key(waiting), &METADATA),
            self.recorder.register_histogram(&key(waited), &METADATA),
        )
    }

    /// The waiting requests of a user who is among an overload's heaviest callers.
    pub(crate) fn heaviest_caller(&self, user: &str) -> Gauge {
        let name = "quorate_overload_caller_items";
        let help = "Waiting requests of the heaviest callers during an overload, by user.";
        self.recorder.describe_gauge(name.into(), None, help.into());
        let key = Key::from_parts(name, vec![Label::new("user", user.to_owned())]);
        self.recorder.register_gauge(&key, &METADATA)
    }

    pub(crate) fn set_groups(&self, phase: &'static str, count: usize) {
        let key = Key::from_parts("quorate_groups", vec![Label::new("phase", phase)]);
        self.recorder
            .register_gauge(&key, &METADATA)
            .set(count as f64);
    }

    pub(crate) fn set_alarm(&self, name: &'static str, is_on: bool) {
        let key = Key::from_parts("quorate_alarm", vec![Label::new("alarm", name)]);
        (self.recorder.register_gauge(&key, &METADATA)).set(u8::from(is_on));
    }

    pub(crate) fn set_sessions(&self, count: usize) {
        self.recorder
            .register_gauge(&Key::from_static_name("quorate_sessions"), &METADATA)
            .set(count as f64);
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

fn reason_label(reason: &'static str) -> &'static [Label] {
    static OVERLOADED: [Label; 1] = [Label::from_static_parts("reason", "overloaded")];
    static NO_LEADER: [Label; 1] = [Label::from_static_parts("reason", "no_leader")];
    static RATE_LIMIT: [Label; 1] = [Label::from_static_parts("reason", "rate_limit")];
    match reason {
        "overloaded" => &OVERLOADED,
        "rate_limit" => &RATE_LIMIT,
        _ => &NO_LEADER,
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
