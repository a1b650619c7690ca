//! What this server has seen of failovers, pauses and growth, for `quorate advise` and the console
//! (docs/internals/outages.md).
//!
//! `tracker` and `quorum_gaps` measure outages, `diagnosis` finds their causes, and `outages`
//! records them through the log. All else stays on this server, and no decision depends on any of
//! it. Losing its file only delays advice.

mod activity;
mod dates;
mod diagnosis;
mod expiries;
mod failover;
pub(crate) mod interruptions;
mod outages;
mod quorum_gaps;
mod report;
mod sampler;
mod sessions;
mod timelines;
mod tracker;

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use quorate_consensus::TimingBounds;
use quorate_coord::{Command, ShardCommand};
use quorate_types::{
    ClusterId, ClusterTime, GroupName, NodeName, ReplicaReport, SessionId, TenureId, TraceId,
};

pub(crate) use self::activity::Minute;
use self::diagnosis::{Crash, Silence, Trouble};
pub(crate) use self::quorum_gaps::{on_leader_lost, on_quorum_confirmed};
pub use self::report::{
    Events, Expiry, Failovers, Hour, KeepAlives, LateKeepAlive, LostElection, OutageSum, Report,
    Sample,
};
pub(crate) use self::sessions::DeadNode;
pub use self::timelines::Happening;
use crate::config::{AutoCompaction, ServerConfig};
use crate::lock;
use crate::publish::Version;
use crate::replica::ReplicaHandle;
use crate::warnings::ServerWarnings;
use crate::{clock, tasks};

const FILE: &str = "history.json";
const HOUR_MS: u64 = 3_600_000;
const DEAD_KNOWN_MS: u64 = 24 * HOUR_MS;
const HOURS_MAX: usize = 30 * 24;
/// The most entries in each list of events.
const EVENTS_MAX: usize = 4_096;
/// The most different TTLs in one hour.
const TTLS_MAX: usize = 16;
pub(crate) struct History {
    replica: Arc<ReplicaHandle>,
    path: PathBuf,
    timing: TimingBounds,
    ttl_ms_min_safe: u64,
    pub(crate) quota_bytes: Option<u64>,
    compaction: AutoCompaction,
    events: Mutex<Events>,
    /// By the second since the start.
    samples: Mutex<Vec<(u64, Sample)>>,
    /// The histogram of syncs in each of the last minutes.
    syncs: Mutex<VecDeque<(u64, report::Buckets)>>,
    /// The histogram of calls at the start of each of the last minutes.
    calls: Mutex<VecDeque<activity::Reading>>,
    tracker: Mutex<tracker::Tracker>,
    /// The last silence of each session that has had a stream to this server.
    silences: Mutex<foldhash::HashMap<SessionId, Silence>>,
    /// The last trouble of each node with an agent.
    troubles: Mutex<BTreeMap<NodeName, Trouble>>,
    crashes: Mutex<foldhash::HashMap<TenureId, Crash>>,
    gaps: Mutex<quorum_gaps::Gaps>,
    queue: Mutex<outages::Queue>,
    queued: tokio::sync::Notify,
    /// Whether a thread is setting the file's time.
    is_stamping: AtomicBool,
    /// Whether an outage, a handover or a step of the dates was noted since the last save.
    has_news: AtomicBool,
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
    pub(crate) fn load(config: &ServerConfig, replica: Arc<ReplicaHandle>) -> Self {
        let (path, cluster) = (config.data_dir.join(FILE), config.cluster_id());
        let saved = serde_json::from_slice::<(ClusterId, Events)>(
            &std::fs::read(&path).unwrap_or_default(),
        );
        let events = saved.ok().filter(|it| it.0 == cluster).map(|it| it.1);
        let modified = std::fs::metadata(&path).and_then(|file| file.modified());
        let stamp = modified.ok().filter(|_| events.is_some());
        let stamp = stamp.and_then(|at| at.duration_since(SystemTime::UNIX_EPOCH).ok());
        let mut events = events.unwrap_or_default().indexed();
        let started = format!("it started with release {}", crate::VERSION);
        timelines::add(&mut events.servers, &config.name, started, false);
        Self {
            replica,
            path,
            timing: config.timing,
            ttl_ms_min_safe: config.ttl_ms_min_safe(),
            quota_bytes: config.key_space.quota_bytes,
            compaction: config.key_space.auto_compaction,
            events: Mutex::new(events),
            samples: Mutex::default(),
            syncs: Mutex::new([(0, Vec::new())].into()),
            calls: Mutex::default(),
            tracker: Mutex::default(),
            silences: Mutex::default(),
            troubles: Mutex::default(),
            crashes: Mutex::default(),
            gaps: Mutex::new(quorum_gaps::Gaps::since(
                stamp.map(|it| it.as_millis() as u64),
            )),
            queue: Mutex::default(),
            queued: tokio::sync::Notify::new(),
            is_stamping: AtomicBool::new(false),
            has_news: AtomicBool::new(false),
        }
    }

    /// It blocks. There is no sync, which would delay the log's.
    pub(crate) fn save(&self) {
        // Without a time to keep, the file's own would pass for that of a quorum.
        if lock(&self.gaps).confirmed_ms.is_none() {
            return;
        }
        self.has_news.store(false, Ordering::Relaxed);
        let events = lock(&self.events).clone();
        let text = serde_json::to_vec(&(self.replica.cluster, events)).expect("it has a JSON form");
        let aside = self.path.with_extension("new");
        let written = std::fs::write(&aside, text).and_then(|()| self.stamp(&aside));
        if let Err(error) = written.and_then(|()| std::fs::rename(&aside, &self.path)) {
            tracing::warn!(%error, "cannot save the history for `quorate advise`");
        }
        quorate_storage::inherit_owner(&self.path);
    }

    /// Gives a file the time at which a quorum last confirmed this server.
    fn stamp(&self, path: &std::path::Path) -> std::io::Result<()> {
        let confirmed_ms = lock(&self.gaps).confirmed_ms.unwrap_or_default();
        File::open(path)?.set_modified(outages::time_of(confirmed_ms))
    }

    /// Lets the time of the last quorum outlast a crash. Setting it costs no write of data.
    fn stamp_file(self: &Arc<Self>) {
        // A stalled disk must hold up only one thread.
        if !self.is_stamping.swap(true, Ordering::Relaxed) {
            let history = Arc::clone(self);
            tasks::spawn_blocking(move || {
                drop(history.stamp(&history.path));
                history.is_stamping.store(false, Ordering::Relaxed);
            });
        }
    }

    /// The nodes whose last session has expired within a day.
    pub(crate) fn dead_nodes(&self) -> BTreeMap<NodeName, DeadNode> {
        let since_ms = clock::wall().0.saturating_sub(DEAD_KNOWN_MS);
        let events = lock(&self.events);
        let recent =
            (events.expiries.iter()).filter(|it| it.at_ms >= since_ms && !it.was_unhealthy);
        let mut last = BTreeMap::from_iter(recent.map(|it| (&it.node, it)));
        last.retain(|_, expiry| expiry.back_after_ms.is_none());
        (last.into_iter())
            .map(|(node, expiry)| (node.clone(), DeadNode::of(expiry)))
            .collect()
    }

    /// A new agent has found its database taking writes under the last one's tenure.
    pub(crate) fn note_served_on(&self, shard: &GroupName, node: &NodeName) {
        lock(&self.tracker).note_served_on(shard, node, clock::wall().0);
    }

    /// The wall time of a moment in cluster time, no later than `now_ms`.
    pub(crate) fn unix_ms(&self, version: &Version, at: ClusterTime, now_ms: u64) -> u64 {
        let estimate = || now_ms.saturating_sub(version.cluster_time_now().ms_since(at));
        let noted = lock(&self.events).dates.unix_ms(at);
        noted.unwrap_or_else(estimate).min(now_ms)
    }

    fn note_date(&self, at: ClusterTime, unix_ms: u64) {
        let is_step = lock(&self.events).dates.note(at, unix_ms);
        self.has_news.fetch_or(is_step, Ordering::Relaxed);
    }

    /// Two confirmed keep-alives of one stream were so far apart.
    pub(crate) fn note_keep_alive(
        &self,
        session: SessionId,
        ttl_ms: u64,
        gap: Duration,
        node: impl FnOnce() -> Option<NodeName>,
    ) {
        let gap_ms = gap.as_millis() as u64;
        if gap_ms >= ttl_ms / 4 * 3 {
            self.note_silence(session, gap);
        }
        let mut events = lock(&self.events);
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
    pub(crate) fn note_connected_at_end(&self, session: SessionId, silent: Option<Duration>) {
        lock(&self.events).note_connected(session);
        if let Some(silent) = silent {
            self.note_silence(session, silent);
        }
    }

    fn note_silence(&self, session: SessionId, length: Duration) {
        let until_ms = clock::wall().0;
        let silence = Silence::Open {
            kept_at_ms: until_ms.saturating_sub(length.as_millis() as u64),
            until_ms,
        };
        lock(&self.silences).insert(session, silence);
    }

    /// A session's stream ended while the session lived, as when its process crashes.
    pub(crate) fn note_closed(&self, session: SessionId) {
        let at_ms = clock::wall().0;
        lock(&self.events).closed.insert(session, at_ms);
        lock(&self.silences).insert(session, Silence::Closed { at_ms });
    }

    /// What a stream has shown is only needed until the end of its session has been explained.
    fn forget_streams(&self, before_ms: u64, is_live: impl Fn(&SessionId) -> bool) {
        let events = &mut *lock(&self.events);
        let mut ended_lately = foldhash::HashSet::default();
        let expiries = events.expiries.iter().rev();
        ended_lately.extend(
            expiries
                .take_while(|it| it.at_ms >= before_ms)
                .map(|it| it.session),
        );
        let is_needed = |id: &SessionId| is_live(id) || ended_lately.contains(id);
        for ends in [&mut events.connected, &mut events.closed] {
            ends.retain(|id, at_ms| *at_ms >= before_ms || is_needed(id));
            ends.shrink_to(2 * ends.len());
        }
        let mut silences = lock(&self.silences);
        silences.retain(|id, _| is_needed(id));
        let room = 2 * silences.len();
        silences.shrink_to(room);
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

pub(crate) fn spawn_observers(history: &Arc<History>, warnings: Arc<ServerWarnings>) {
    let (history, peers) = (|| Arc::clone(history), Arc::clone(&warnings.peers));
    tasks::spawn(tracker::follow_forever(history()));
    tasks::spawn(outages::record_forever(history()));
    tasks::spawn(timelines::follow_health(history()));
    tasks::spawn(sampler::sample_forever(history(), warnings));
    tasks::spawn(sampler::follow_leadership(history(), peers));
}
