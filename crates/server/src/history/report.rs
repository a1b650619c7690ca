//! The history as servers store and send it (docs/reference/http-api.md#history).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::Shape;
use quorate_types::{
    Action, Cause, NodeName, Outage, OutageCause, Principal, ReplicaId, SessionId,
};
use quorate_wire::api::ApiError;
use serde::{Deserialize, Serialize};

use super::{HOUR_MS, Happening, History, lock};
use crate::config::AutoCompaction;
use crate::membership::Known;

/// The most outages in a report.
const OUTAGES_MAX: usize = 100;

/// What one server has seen. Times are Unix milliseconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The server's name.
    pub server: String,
    /// The server's id.
    pub id: ReplicaId,
    /// What outlasts a restart.
    pub events: Events,
    /// The last outages, the oldest first.
    pub outages: Vec<Outage>,
    /// Sizes since the server's start, the older the fewer, and the current ones.
    pub samples: Vec<Sample>,
    /// The key space's quota.
    pub quota_bytes: Option<u64>,
    /// Whether it compacts the key space by itself.
    pub compacts: bool,
    /// How long its history grows before automatic compaction levels it off, if that is known.
    pub retention_ms: Option<u64>,
    /// Whether the quota's alarm refuses puts.
    pub is_full: bool,
    /// The limit of its cgroup.
    pub memory_limit_bytes: Option<u64>,
    /// The least election timeout of its configuration.
    pub detection_min_ms: u64,
    /// The lowest and highest `detection_min_ms` that the server's other settings allow.
    pub detection_allowed_ms: [u64; 2],
    /// The least TTL that outlasts an election of the servers.
    pub ttl_ms_min_safe: u64,
    /// The syncs of its log in at most the last hour: how many took at most so many microseconds.
    pub syncs: Vec<(u64, u64)>,
    /// The regions without which the servers have no quorum.
    pub vital_regions: BTreeSet<String>,
    /// Whether the sizes of the quorums were chosen by an operator.
    pub has_flexible_quorums: bool,
    /// The most voters in one region, and the number of all voters.
    pub region_voters: [usize; 2],
    /// Whether there are witnesses, and all other voters are in one region.
    #[serde(default)]
    pub has_one_zone_with_state: bool,
}

/// The part of a history that is saved.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Events {
    /// Sums for each hour in which the server ran.
    pub hours: VecDeque<Hour>,
    /// The last sessions of nodes that expired.
    pub expiries: VecDeque<Expiry>,
    /// The last times that this server was replaced as the leader, although its process lived.
    pub lost_elections: VecDeque<LostElection>,
    /// The last keep-alives of nodes that came after three quarters of the TTL; one for each
    /// incident.
    pub late_keep_alives: VecDeque<LateKeepAlive>,
    /// What has happened to nodes.
    pub nodes: VecDeque<Happening>,
    /// What has happened to servers.
    pub servers: VecDeque<Happening>,
    pub(super) dates: super::dates::Dates,
    /// Sessions that were silent on an open stream before their expiry was noted, and when.
    #[serde(skip)]
    pub(super) connected: foldhash::HashMap<SessionId, u64>,
    /// Sessions whose streams ended while they lived, and when.
    #[serde(skip)]
    pub(super) closed: foldhash::HashMap<SessionId, u64>,
    #[serde(skip)]
    pub(super) index: super::expiries::ExpiryIndex,
}

/// One hour.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Hour {
    /// Its start.
    pub at_ms: u64,
    /// How long the server ran in it.
    pub observed_s: u64,
    /// The groups that lost their leader unplanned, by how its tenure ended.
    pub failovers: BTreeMap<Cause, Failovers>,
    /// The outages, by their real cause.
    pub outages: Vec<OutageSum>,
    /// The groups whose leader left on purpose.
    pub handovers: Failovers,
    /// The keep-alives of this server's streams, by TTL.
    pub keep_alives: BTreeMap<u64, KeepAlives>,
    /// The server's longest pause while it led, or the longest delay of a quorum's answer.
    pub pause_ms_max: u64,
}

impl Hour {
    pub(super) fn add_outage(&mut self, outage: &Outage) {
        let groups = Failovers {
            count: outage.groups,
            leaderless_ms: outage.leaderless_ms,
            leaderless_ms_max: outage.leaderless_ms_max,
        };
        if let Some(ending) = outage.ending {
            self.failovers.entry(ending).or_default().add(groups);
        }
        let sum = OutageSum {
            cause: outage.cause,
            ending: outage.ending,
            outages: 1,
            longest_ms: outage.length_ms(),
            groups,
        };
        sum.add_to(&mut self.outages);
    }
}

/// Outages with the same cause and ending.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct OutageSum {
    /// What happened.
    pub cause: OutageCause,
    /// How the tenures ended, if they did.
    pub ending: Option<Cause>,
    /// How many.
    pub outages: u64,
    /// The longest time without service.
    pub longest_ms: u64,
    /// The groups that had no leader.
    pub groups: Failovers,
}

impl OutageSum {
    /// Adds these to the sum of their kind.
    pub fn add_to(self, sums: &mut Vec<Self>) {
        let is_alike = |sum: &&mut Self| (sum.cause, sum.ending) == (self.cause, self.ending);
        let Some(sum) = sums.iter_mut().find(is_alike) else {
            return sums.push(self);
        };
        sum.outages += self.outages;
        sum.longest_ms = sum.longest_ms.max(self.longest_ms);
        sum.groups.add(self.groups);
    }
}

/// Failovers of groups.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Failovers {
    /// How many.
    pub count: u64,
    /// The sum of their times without a leader.
    pub leaderless_ms: u64,
    /// The longest.
    pub leaderless_ms_max: u64,
}

impl Failovers {
    pub(super) fn of(count: u64, ms: u64) -> Self {
        Self {
            count,
            leaderless_ms: count * ms,
            leaderless_ms_max: if count == 0 { 0 } else { ms },
        }
    }

    /// Adds others.
    pub fn add(&mut self, other: Self) {
        self.count += other.count;
        self.leaderless_ms += other.leaderless_ms;
        self.leaderless_ms_max = self.leaderless_ms_max.max(other.leaderless_ms_max);
    }
}

/// Confirmed keep-alives.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct KeepAlives {
    /// How many.
    pub count: u64,
    /// The longest time between two of one stream.
    pub gap_ms_max: u64,
}

/// A node's session that expired, or a leader that gave up because it was unhealthy.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Expiry {
    /// When.
    pub at_ms: u64,
    /// The session.
    pub session: SessionId,
    /// Its node.
    pub node: NodeName,
    /// Its TTL.
    pub ttl_ms: u64,
    /// How many groups it led.
    pub groups: u64,
    /// Whether its stream to this server was still open: it was paused or cut off, not killed.
    pub was_connected: bool,
    /// Whether its stream to this server had just ended, as after a crash.
    #[serde(default)]
    pub was_closed: bool,
    /// How much later the node had a new session.
    pub back_after_ms: Option<u64>,
    /// Whether it gave up by itself. Then `was_connected` says that its database hung.
    #[serde(default)]
    pub was_unhealthy: bool,
    /// Whether its database gave errors for a TTL before that.
    #[serde(default)]
    pub was_failing: bool,
    /// Whether an agent is known for the node.
    #[serde(default)]
    pub has_agent: bool,
    /// One of its groups, and how many contenders that had with it.
    #[serde(default)]
    pub place: Option<(quorate_types::GroupName, usize)>,
}

/// A keep-alive that came just in time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LateKeepAlive {
    /// When.
    pub at_ms: u64,
    /// Its session.
    pub session: SessionId,
    /// Its session's node.
    #[serde(default)]
    pub node: Option<NodeName>,
    /// Its session's TTL.
    pub ttl_ms: u64,
    /// The time since the one before.
    pub gap_ms: u64,
}

/// An election that replaced a living leader.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct LostElection {
    /// When the former leader learned of it.
    pub at_ms: u64,
    /// How long it was paused or cut off.
    pub silent_ms: u64,
}

/// Sizes at one moment.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Sample {
    /// When.
    pub at_ms: u64,
    /// The key space with its history.
    pub key_space_bytes: u64,
    /// The process's resident memory, and what admission reserves for the end of leases.
    pub memory_bytes: u64,
}

pub(super) type Buckets = Vec<(u64, u64)>;

pub(super) fn sync_buckets(metrics: &str) -> Buckets {
    buckets_of(metrics, "quorate_log_sync_seconds")
}

/// The buckets of a histogram. The metrics library gives them only as text.
pub(super) fn buckets_of(metrics: &str, histogram: &str) -> Buckets {
    let bucket = |line: &str| {
        let (seconds, count) = line
            .strip_prefix(histogram)?
            .strip_prefix("_bucket{le=\"")?
            .split_once("\"} ")?;
        let us = (seconds.parse::<f64>().ok()? * 1e6).round().min(1e15);
        Some((us as u64, count.parse().ok()?))
    };
    metrics.lines().filter_map(bucket).collect()
}

impl History {
    pub(crate) fn report(&self, caller: &Principal, since_ms: u64) -> Result<Report, ApiError> {
        let version = self.replica.version();
        crate::access::allow(&version.state, caller, Action::View, Some(""))?;
        let unfinished = self.unfinished_outages(&version.state);
        let mut events = lock(&self.events).clone();
        (unfinished.iter()).for_each(|outage| events.this_hour().add_outage(outage));
        let recorded = self
            .recorded_outages(&version.state, &unfinished)
            .into_iter();
        let mut outages = Vec::from_iter(recorded.map(Arc::unwrap_or_clone).chain(unfinished));
        outages.retain(|it| it.began_ms.0.saturating_add(it.length_ms()) >= since_ms);
        outages.sort_by_key(|outage| outage.began_ms);
        outages.drain(..outages.len().saturating_sub(OUTAGES_MAX));
        // The pages of nodes and servers have these.
        (events.nodes, events.servers) = Default::default();
        events
            .hours
            .retain(|it| it.at_ms.saturating_add(HOUR_MS) > since_ms);
        events.expiries.retain(|it| it.at_ms >= since_ms);
        events.late_keep_alives.retain(|it| it.at_ms >= since_ms);
        events.lost_elections.retain(|it| it.at_ms >= since_ms);
        let mut samples = Vec::from_iter(lock(&self.samples).iter().map(|it| it.1));
        samples.retain(|it| it.at_ms >= since_ms);
        samples.push(super::sampler::sample(self));
        let known = self.replica.membership.borrow().clone();
        Ok(Report {
            server: self.replica.name.clone(),
            id: self.replica.own,
            events,
            outages,
            samples,
            quota_bytes: self.quota_bytes,
            compacts: self.compaction != AutoCompaction::Off,
            retention_ms: self.retention().map(|it| it.as_millis() as u64),
            is_full: version.state.is_alarmed(quorate_coord::AlarmKind::NoSpace),
            memory_limit_bytes: crate::admission::cgroup::cgroup_limit(),
            detection_min_ms: self.timing.detection_min.as_millis() as u64,
            detection_allowed_ms: [3 * self.timing.heartbeat_min, self.timing.detection_max]
                .map(|it| it.as_millis() as u64),
            ttl_ms_min_safe: self.ttl_ms_min_safe,
            syncs: self.syncs_since(since_ms),
            vital_regions: vital_regions(&known),
            has_flexible_quorums: matches!(
                known.configuration.incoming.shape,
                Shape::Flexible { .. }
            ),
            region_voters: region_voters(&known),
            has_one_zone_with_state: has_one_zone_with_state(&known),
        })
    }

    fn retention(&self) -> Option<Duration> {
        match self.compaction {
            AutoCompaction::Off => None,
            AutoCompaction::Period(period) => Some(period),
            AutoCompaction::Revisions(kept) => {
                let version = self.replica.version();
                let (kv, quota) = (version.state.kv(), self.quota_bytes);
                if kv.revision() > kept {
                    return Some(crate::etcd::COUNT_INTERVAL);
                }
                // If so many revisions do not fit, the first compaction never comes.
                let bytes = (kv.size_bytes() / kv.revision().max(1)).saturating_mul(kept);
                (bytes >= quota?).then_some(Duration::from_hours(super::HOURS_MAX as u64))
            }
        }
    }

    fn syncs_since(&self, since_ms: u64) -> Buckets {
        let mut buckets = sync_buckets(&self.replica.metrics.render());
        let minutes = lock(&self.syncs);
        let before = minutes
            .iter()
            .rfind(|it| it.0 <= since_ms)
            .or(minutes.front());
        for (now, then) in buckets.iter_mut().zip(before.iter().flat_map(|it| &it.1)) {
            now.1 = now.1.saturating_sub(then.1);
        }
        buckets
    }
}

fn region_voters(known: &Known) -> [usize; 2] {
    let (voters, mut counts) = (known.configuration.voters(), BTreeMap::new());
    for (_, member) in known.members().iter().filter(|it| voters.contains(it.0)) {
        *counts.entry(&member.region).or_insert(0) += 1;
    }
    counts.retain(|region, _| !region.is_empty());
    [counts.into_values().max().unwrap_or(0), voters.len()]
}

fn has_one_zone_with_state(known: &Known) -> bool {
    let voters = known.configuration.voters();
    let (witnesses, full): (Vec<_>, Vec<_>) = (known.members().iter())
        .filter(|it| voters.contains(it.0))
        .partition(|it| known.configuration.is_witness(*it.0));
    !witnesses.is_empty() && full.iter().all(|it| it.1.region == full[0].1.region)
}

fn vital_regions(known: &Known) -> BTreeSet<String> {
    let (configuration, members) = (&known.configuration, known.members());
    let is_vital = |region: &String| {
        let survives = |id| members.get(&id).is_none_or(|it| it.region != *region);
        !configuration.can_serve(survives)
    };
    let regions = members.values().map(|it| it.region.clone());
    regions
        .filter(|it| !it.is_empty() && is_vital(it))
        .collect()
}
