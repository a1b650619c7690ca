//! The status of this server and what it knows of the others, without asking them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_consensus::{Pace, PeerState, Role, TimingBounds};
use quorate_coord::{PendingKind, State};
use quorate_replica::Status;
use quorate_types::{ClusterEpoch, GroupName, NodeAdmission, Phase, Principal};
use quorate_wire::api::{self, ApiError, ApiErrorKind};
use tokio::sync::Semaphore;

use super::NativeApi;
use super::approvals::recent_overrides;
use super::members::{members_of, shape_of};
use crate::access::may_view;
use crate::admission::blocking::run_admitted;
use crate::peer::{Levels, Peers};
use crate::threads::laggard::too_far_behind;
use crate::threads::watchdog::Watched;
use crate::tls::Ports;
use crate::upkeep;

/// Maximum number of names in each list of pending changes.
const NAMES_MAX: usize = 100;
/// Above this many groups, the scan runs on a blocking thread.
const FEW_GROUPS: usize = 2_000;

/// Allows one scan at a time. Scans bypass admission, so that `status` works during a read flood.
static SCANNING: Semaphore = Semaphore::const_new(1);

/// What only the status shows.
pub(crate) struct StatusSources {
    pub(crate) epoch: ClusterEpoch,
    pub(crate) timing: TimingBounds,
    pub(crate) certificates: Ports,
    pub(crate) levels: Arc<Levels>,
    /// For the round trips.
    pub(crate) peers: Arc<Peers>,
    /// For the duration of syncs.
    pub(crate) watched: Arc<Watched>,
}

fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn us(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Changes of groups that have not taken effect.
#[derive(Default)]
struct Pending {
    transfers: Vec<GroupName>,
    transfers_total: u64,
    /// Groups whose new spec affects only the next election.
    specs: Vec<GroupName>,
}

impl Pending {
    fn of(state: &State, caller: &Principal) -> Self {
        let mut found = Self::default();
        for group in state.groups().iter() {
            let is_visible = || may_view(state, caller, group.key.name.as_str());
            let pending = group.pending.as_ref();
            if pending.is_some_and(|pending| pending.kind == PendingKind::Transfer) && is_visible()
            {
                found.transfers_total += 1;
                if found.transfers.len() < NAMES_MAX {
                    found.transfers.push(group.key.name.clone());
                }
            }
            let tenure = group.tenure.as_ref();
            let is_newer = tenure.is_some_and(|tenure| group.spec_revision.0 > tenure.token.0);
            if is_newer && found.specs.len() < NAMES_MAX && is_visible() {
                found.specs.push(group.key.name.clone());
            }
        }
        found
    }
}

impl NativeApi {
    pub(super) async fn replica_status(&self) -> Result<Status, ApiError> {
        let status =
            tokio::time::timeout(Duration::from_secs(2), self.replica.calls.status()).await;
        status.ok().flatten().ok_or_else(|| {
            ApiError::new(
                ApiErrorKind::Overloaded,
                "the server's step thread did not answer in time",
            )
            .retry_after_ms(500)
        })
    }

    async fn pending(&self, caller: &Principal) -> Pending {
        let (publisher, caller) = (Arc::clone(&self.replica.publisher), caller.clone());
        let scan = move || Pending::of(&publisher.version().state, &caller);
        if self.replica.version().state.groups().count() <= FEW_GROUPS {
            return scan();
        }
        run_admitted(SCANNING.acquire(), scan)
            .await
            .expect("it is never closed")
    }

    pub(super) async fn list_warnings(
        &self,
        caller: &super::Caller,
    ) -> Result<Vec<api::Warning>, ApiError> {
        let mut warnings = self.warnings.of_server(&self.replica_status().await?);
        if crate::witness::refusal(&self.replica).is_none() {
            let (problems, caller) = (Arc::clone(&self.problems), caller.principal.clone());
            let list = move || problems.list(&problems.replica.version(), Some(&caller));
            let list = run_admitted(SCANNING.acquire(), list).await;
            warnings.extend(list.expect("it is never closed").warnings);
        }
        Ok(warnings)
    }

    pub(super) async fn status(
        &self,
        caller: &super::Caller,
    ) -> Result<api::ServerStatus, ApiError> {
        let pending = self.pending(&caller.principal).await;
        let status = self.replica_status().await?;
        let version = self.replica.version();
        let state = &version.state;
        let now = crate::clock::now();
        let phases = Phase::ALL.map(|phase| (phase, state.groups().count_in(phase) as u64));
        let closed = state
            .sessions()
            .nodes()
            .filter(|node| node.admission != NodeAdmission::Open);
        let drains = closed.map(|node| api::PendingDrain {
            node: node.spec.name.clone(),
            cordoned: node.admission == NodeAdmission::Cordoned,
            tenures_left: node.load.tenures,
        });
        let laggard = too_far_behind(status.laggard);
        let peers = status.progress.iter().map(|peer| api::PeerProgress {
            id: peer.id,
            matched: peer.matched,
            silent_ms: Some(ms(now.since(peer.heard_at))),
            snapshot: matches!(peer.state, PeerState::Snapshot { .. }),
            kept_by_witnesses: laggard
                .filter(|laggard| laggard.id == peer.id)
                .map(|laggard| laggard.entries),
        });
        let read_at = Instant::now();
        let round_trips = self.sources.peers.round_trips(read_at).into_iter();
        let round_trips = round_trips.map(|(to, of)| api::RoundTrip {
            to,
            typical_us: us(of.typical),
            worst_us: us(of.worst),
            age_ms: ms(of.age),
        });
        let syncs = self.sources.watched.syncs.summary(read_at);
        let known = Arc::clone(&self.replica.membership.borrow());
        let configuration = &known.configuration;
        Ok(api::ServerStatus {
            cluster: self.replica.cluster,
            id: self.replica.own,
            name: self.replica.name.clone(),
            version: crate::VERSION.to_owned(),
            role: match status.role {
                Role::Follower if configuration.is_learner(self.replica.own) => api::Role::Learner,
                Role::Follower => api::Role::Follower,
                Role::PreCandidate | Role::Candidate => api::Role::Candidate,
                Role::Leader => api::Role::Leader,
            },
            term: status.term,
            leader: status.leader,
            commit: status.commit,
            applied: version.applied,
            last_index: status.last,
            revision: state.revision(),
            cluster_time_ms: version.cluster_time_now().0,
            feature_level: state.feature_level(),
            feature_level_allowed: self.sources.levels.range().1,
            feature_level_known: quorate_coord::FEATURE_LEVEL_MAX,
            config_epoch: configuration.epoch,
            members: members_of(configuration),
            cluster_epoch: self.sources.epoch,
            shape: shape_of(configuration),
            joint: configuration.is_joint(),
            timing: timing_of(&status.pace, &self.sources.timing),
            preferred_regions: configuration.preferred_regions.clone(),
            round_trips: round_trips.collect(),
            sync_us: syncs.map_or(0, |of| us(of.typical)),
            sync_worst_us: syncs.map_or(0, |of| us(of.worst)),
            peers: peers.collect(),
            sessions: state.sessions().count() as u64,
            nodes: state.sessions().nodes().count() as u64,
            groups: phases.into_iter().filter(|(_, count)| *count > 0).collect(),
            pending_transfers: pending.transfers,
            pending_transfers_total: pending.transfers_total,
            drains: drains.collect(),
            pending_specs: pending.specs,
            disk_stalled_ms: status.disk_stalled.map(ms),
            certificate_left_s: self
                .sources
                .certificates
                .all()
                .filter_map(|port| upkeep::left(port))
                .map(|left| left.as_secs())
                .min(),
            overrides: recent_overrides(state, &caller.principal, crate::clock::wall()),
            uptime_ms: ms(self.replica.started.elapsed()),
        })
    }
}

fn timing_of(pace: &Pace, bounds: &TimingBounds) -> api::BackboneTiming {
    let voters = pace.voters.iter().map(|(id, voter)| api::VoterTiming {
        id: *id,
        detection_timeout_us: us(voter.election_timeout),
        round_trip_us: us(voter.estimate.mean),
        deviation_us: us(voter.estimate.deviation),
        worst_us: us(voter.estimate.peak),
        loss_ppm: voter.estimate.loss_ppm,
    });
    api::BackboneTiming {
        version: pace.version,
        heartbeat_interval_us: us(pace.heartbeat_interval),
        gap_us: us(pace.gap),
        succession: pace.succession.clone(),
        voters: voters.collect(),
        detection_min_us: us(bounds.detection_min),
        detection_max_us: us(bounds.detection_max),
    }
}
