//! What this server has seen of failovers, pauses and growth, for `quorate advise`
//! (docs/guides/advice.md#the-history).
//!
//! It is not replicated, and no decision depends on it. Losing its file only delays advice.

mod dates;
mod expiries;
mod failovers;
mod report;
mod sampler;
mod unhealthy;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use quorate_coord::{Command, ShardCommand};
use quorate_types::{
    ClusterId, ClusterTime, LogIndex, NodeName, ReplicaReport, SessionId, TraceId,
};

pub use self::report::{
    Events, Expiry, Failovers, Hour, KeepAlives, LateKeepAlive, LostElection, Report, Sample,
};
use crate::api::ApiState;
use crate::clock;
use crate::config::{AutoCompaction, ServerConfig};
use crate::publish::Version;

const FILE: &str = "history.json";
const HOUR_MS: u64 = 3_600_000;
const HOURS_MAX: usize = 30 * 24;
/// The most entries in each list of events.
const EVENTS_MAX: usize = 4_096;
/// The most different TTLs in one hour.
const TTLS_MAX: usize = 16;
const LOG_ENDS: usize = 4;

pub(crate) struct History {
    path: PathBuf,
    cluster: ClusterId,
    pub(crate) quota_bytes: Option<u64>,
    compaction: AutoCompaction,
    events: Mutex<Events>,
    /// By the second since the start.
    samples: Mutex<Vec<(u64, Sample)>>,
    /// The histogram of syncs in each of the last minutes.
    syncs: Mutex<VecDeque<(u64, report::Buckets)>>,
    /// The end of the log in each of the last seconds.
    log_ends: Mutex<VecDeque<LogIndex>>,
    tracker: Mutex<failovers::Tracker>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no holder of this lock panics")
}

fn push_bounded<T>(list: &mut VecDeque<T>, item: T, max: usize) {
    if list.len() >= max {
        list.pop_front();
    }
    list.push_back(item);
}

impl Events {
    /// The stream and the observer of the log learn of an expiry in either order.
    fn note_connected(&mut self, session: SessionId) {
        match self.expiry_of_session(session) {
            Some(expiry) => expiry.was_connected |= !expiry.was_unhealthy,
            None => drop(self.connected.insert(session, clock::wall().0)),
        }
    }

    fn this_hour(&mut self) -> &mut Hour {
        let at_ms = clock::wall().0 / HOUR_MS * HOUR_MS;
        if self.hours.back().is_none_or(|it| it.at_ms != at_ms) {
            push_bounded(
                &mut self.hours,
                Hour {
                    at_ms,
                    ..Hour::default()
                },
                HOURS_MAX,
            );
        }
        self.hours.back_mut().expect("it was just added")
    }

    /// The hour of a past event. A server that lags must book it where the others have.
    fn hour_of(&mut self, at_ms: u64) -> &mut Hour {
        let begin_ms = at_ms / HOUR_MS * HOUR_MS;
        match self.hours.iter().rposition(|it| it.at_ms == begin_ms) {
            Some(place) => &mut self.hours[place],
            None => self.this_hour(),
        }
    }
}

impl History {
    pub(crate) fn load(config: &ServerConfig) -> Self {
        let (path, cluster) = (config.data_dir.join(FILE), config.cluster_id());
        let saved = serde_json::from_slice::<(ClusterId, Events)>(
            &std::fs::read(&path).unwrap_or_default(),
        );
        let events = saved.ok().filter(|it| it.0 == cluster).map(|it| it.1);
        Self {
            path,
            cluster,
            quota_bytes: config.key_space.quota_bytes,
            compaction: config.key_space.auto_compaction,
            events: Mutex::new(events.unwrap_or_default().indexed()),
            samples: Mutex::default(),
            syncs: Mutex::new([(0, Vec::new())].into()),
            log_ends: Mutex::new([LogIndex::ZERO; LOG_ENDS].into()),
            tracker: Mutex::default(),
        }
    }

    /// It blocks. There is no sync, which would delay the log's.
    pub(crate) fn save(&self) {
        let events = lock(&self.events).clone();
        let text = serde_json::to_vec(&(self.cluster, events)).expect("it has a JSON form");
        let aside = self.path.with_extension("new");
        if let Err(error) =
            std::fs::write(&aside, text).and_then(|()| std::fs::rename(&aside, &self.path))
        {
            tracing::warn!(%error, "cannot save the history for `quorate advise`");
        }
        quorate_storage::inherit_owner(&self.path);
    }

    /// How long a node had been silent when it lost a tenure at this time.
    pub(crate) fn silence_ms(&self, node: Option<&NodeName>, at_ms: u64) -> u64 {
        let events = lock(&self.events);
        let found = events
            .expiries
            .iter()
            .rfind(|it| Some(&it.node) == node && it.at_ms.abs_diff(at_ms) <= dates::STEP_MS_MIN);
        found.filter(|it| it.has_waited()).map_or(0, |it| it.ttl_ms)
    }

    /// The last entry that has been in this server's log for three seconds.
    pub(crate) fn old_log_end(&self) -> LogIndex {
        lock(&self.log_ends)
            .iter()
            .copied()
            .min()
            .unwrap_or_default()
    }

    /// The wall time of a moment in cluster time, no later than `now_ms`.
    pub(crate) fn unix_ms(&self, version: &Version, at: ClusterTime, now_ms: u64) -> u64 {
        let estimate = || now_ms.saturating_sub(version.cluster_time_now().ms_since(at));
        let noted = lock(&self.events).dates.unix_ms(at);
        noted.unwrap_or_else(estimate).min(now_ms)
    }

    /// Two confirmed keep-alives of one stream were so far apart.
    pub(crate) fn note_keep_alive(
        &self,
        session: SessionId,
        ttl_ms: u64,
        gap: Duration,
        node: impl FnOnce() -> Option<NodeName>,
    ) {
        let mut events = lock(&self.events);
        let gap_ms = gap.as_millis() as u64;
        if (ttl_ms / 4 * 3..ttl_ms).contains(&gap_ms) {
            let (at_ms, late) = (clock::wall().0, &mut events.late_keep_alives);
            if late.back().is_none_or(|it| it.at_ms + gap_ms / 2 < at_ms) {
                push_bounded(
                    late,
                    LateKeepAlive {
                        at_ms,
                        session,
                        node: node(),
                        ttl_ms,
                        gap_ms,
                    },
                    EVENTS_MAX,
                );
            }
        }
        let by_ttl = &mut events.this_hour().keep_alives;
        if by_ttl.len() < TTLS_MAX || by_ttl.contains_key(&ttl_ms) {
            let seen = by_ttl.entry(ttl_ms).or_default();
            seen.count += 1;
            seen.gap_ms_max = seen.gap_ms_max.max(gap_ms);
        }
    }

    /// A session's stream stayed open while it was silent, so its process had not crashed.
    pub(crate) fn note_connected_at_end(&self, session: SessionId) {
        lock(&self.events).note_connected(session);
    }

    /// A session's stream ended while the session lived, as when its process crashes.
    pub(crate) fn note_closed(&self, session: SessionId) {
        lock(&self.events).closed.insert(session, clock::wall().0);
    }

    /// The trace of the failover that a node's report continues.
    pub(crate) fn trace_of(&self, command: &Command) -> Option<TraceId> {
        let tenure = match command {
            Command::Report { reports, .. } => &reports.first()?.0,
            Command::Shards(ShardCommand::Report { reports, .. }) => {
                reports.iter().find_map(|it| match it {
                    ReplicaReport::Answer { tenure, .. } => Some(tenure),
                    _ => None,
                })?
            }
            _ => return None,
        };
        // A large failover holds the lock for long, and reports must not wait for it.
        self.tracker.try_lock().ok()?.trace_of(&tenure.group)
    }
}

pub(crate) fn spawn_observers(api: &Arc<ApiState>) {
    tokio::spawn(failovers::follow_forever(Arc::clone(api)));
    tokio::spawn(sampler::sample_forever(Arc::clone(api)));
    tokio::spawn(sampler::follow_leadership(Arc::clone(api)));
}
