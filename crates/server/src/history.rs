//! What this server has seen of failovers, pauses and growth, for `quorate advise`
//! (docs/guides/advice.md#the-history).
//!
//! It is not replicated, and no decision depends on it. Losing its file only delays advice.

mod failovers;
mod report;
mod sampler;

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use quorate_coord::Command;
use quorate_types::{ClusterId, SessionId, TraceId};

pub use self::report::{Events, Expiry, Failovers, Hour, KeepAlives, LostElection, Report, Sample};
use crate::api::ApiState;
use crate::clock;
use crate::config::ServerConfig;

const FILE: &str = "history.json";
const HOUR_MS: u64 = 3_600_000;
const HOURS_MAX: usize = 30 * 24;
/// The most entries in each list of events.
const EVENTS_MAX: usize = 4_096;
/// The most different TTLs in one hour.
const TTLS_MAX: usize = 16;

pub(crate) struct History {
    path: PathBuf,
    cluster: ClusterId,
    quota_bytes: Option<u64>,
    compacts: bool,
    events: Mutex<Events>,
    samples: Mutex<Vec<Sample>>,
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
        match self.expiries.iter_mut().rfind(|it| it.session == session) {
            Some(expiry) => expiry.was_connected = true,
            None => push_bounded(&mut self.connected, session, EVENTS_MAX),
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
            compacts: config.key_space.auto_compaction != crate::config::AutoCompaction::Off,
            events: Mutex::new(events.unwrap_or_default()),
            samples: Mutex::default(),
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
    }

    /// Two confirmed keep-alives of one stream were so far apart.
    pub(crate) fn note_keep_alive(&self, ttl_ms: u64, gap: Duration) {
        let mut events = lock(&self.events);
        let by_ttl = &mut events.this_hour().keep_alives;
        if by_ttl.len() < TTLS_MAX || by_ttl.contains_key(&ttl_ms) {
            let seen = by_ttl.entry(ttl_ms).or_default();
            seen.count += 1;
            seen.gap_ms_max = seen.gap_ms_max.max(gap.as_millis() as u64);
        }
    }

    /// A session's stream stayed open while it was silent, so its process had not crashed.
    pub(crate) fn note_connected_at_end(&self, session: SessionId) {
        lock(&self.events).note_connected(session);
    }

    /// The trace of the failover that a node's report continues.
    pub(crate) fn trace_of(&self, command: &Command) -> Option<TraceId> {
        let Command::Report { reports, .. } = command else {
            return None;
        };
        // A large failover holds the lock for long, and reports must not wait for it.
        self.tracker
            .try_lock()
            .ok()?
            .trace_of(&reports.first()?.0.group)
    }
}

pub(crate) fn spawn_observers(api: &Arc<ApiState>) {
    tokio::spawn(failovers::follow_forever(Arc::clone(api)));
    tokio::spawn(sampler::sample_forever(Arc::clone(api)));
    tokio::spawn(sampler::follow_leadership(Arc::clone(api)));
}
