//! Is anything wrong? The counts cover only what the caller may see.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_replica::Status;
use quorate_types::{Phase, ReplicaId};
use quorate_wire::api::{ServerMember, Warning};
use serde_json::{Value, json};

use super::groups::is_led;
use super::{Answer, Ask};
use crate::api::{members, overload, shards, warnings};
use crate::operation_watch::OperationHealth;

const SILENCE_MAX: Duration = Duration::from_secs(2);

impl Ask {
    /// A leader hears all members anyway. Any other server asks them.
    async fn is_up(&self, status: &Status, id: ReplicaId) -> bool {
        if id == status.id || Some(id) == status.leader {
            return true;
        }
        match (
            status.progress.iter().find(|it| it.id == id),
            self.api.peers.path(id),
        ) {
            (Some(peer), _) => crate::clock::now().since(peer.heard_at) < SILENCE_MAX,
            (None, Some(path)) => path.answers().await,
            (None, None) => false,
        }
    }

    /// The servers, and their quorum.
    async fn backbone(&self, status: &Status) -> (Value, Value) {
        let configuration = self.api.membership.borrow().configuration.clone();
        let members = members::members_of(&configuration);
        let asked = members
            .iter()
            .map(async |it| self.is_up(status, it.id).await.then_some(it.id));
        let up: BTreeSet<_> = join_all(asked).await.into_iter().flatten().collect();
        let round_trips = self.api.peers.round_trips(Instant::now());
        let servers = members.iter().map(|it| {
            let role = match it {
                _ if Some(it.id) == status.leader => "leader",
                ServerMember { voter: false, .. } => "learner",
                ServerMember { witness: true, .. } => "witness",
                _ => "follower",
            };
            let round_trip = round_trips.iter().find(|(to, _)| to.0 == it.id.0);
            json!({
                "id": it.id, "name": it.name, "address": it.client_address, "region": it.region,
                "role": role, "is_up": up.contains(&it.id), "is_drained": it.drained,
                "round_trip_us": round_trip.map(|(_, it)| it.typical.as_micros() as u64),
            })
        });
        let survives = |lost| {
            let is_left = |id| id != lost && up.contains(&id);
            configuration.has_election_quorum(is_left) && configuration.has_commit_quorum(is_left)
        };
        let quorum = json!({
            "has_leader": status.leader.is_some(),
            "survives_one_loss": up.iter().copied().all(survives),
            "term": status.term,
        });
        (servers.collect(), quorum)
    }

    /// How many groups there are, and how many of them have no leader.
    fn group_counts(&self) -> (usize, usize) {
        let state = &self.version.state;
        if self.allow("").is_ok() {
            let unled = Phase::ALL.into_iter().filter(|it| !is_led(*it));
            return (
                state.group_count(),
                unled.map(|it| state.group_count_in(it)).sum(),
            );
        }
        let prefixes = self.visible_prefixes("");
        let groups = prefixes.iter().flat_map(|it| state.groups_with_prefix(it));
        groups.fold((0, 0), |(all, unled), it| {
            (all + 1, unled + usize::from(!is_led(it.phase)))
        })
    }

    fn warnings(&self, status: &Status, operations: Option<OperationHealth>) -> Vec<Warning> {
        let mut all = warnings::of_server(&self.api, status);
        all.extend(
            status
                .disk_stalled
                .map(|_| Warning::new("disk_stalled", "its disk is stalled".to_owned())),
        );
        for warning in &mut all {
            warning.message = format!("server {}: {}", self.api.name, warning.message);
        }
        all.extend(warnings::of_alarms(&self.version));
        all.extend(
            operations
                .into_iter()
                .flat_map(|it| warnings::of_operations(OperationHealth { paused: 0, ..it })),
        );
        all
    }

    pub(super) async fn overview(&self) -> Answer {
        let (state, now) = (&self.version.state, self.version.cluster_time_now());
        let status = self.api.replica_status().await?;
        let ((servers, quorum), (groups, leaderless)) =
            (self.backbone(&status).await, self.group_counts());
        let sets = state
            .shard_health(now)
            .filter(|it| shards::may_view_set(state, &self.caller, it.0));
        let (short, stuck) = sets.fold((0, 0), |sum, (_, it)| {
            (sum.0 + it.under_replicated, sum.1 + it.stuck)
        });
        let operations = self.allow("").ok().map(|()| OperationHealth::of(state));
        let waiting = state
            .waiting_changes(now)
            .filter(|it| !state.has_lapsed(it.0, it.1, crate::clock::wall()))
            .filter(|(_, it)| it.by == self.caller.principal || self.allow(&it.on).is_ok());
        let open = state.divergences().filter(|it| {
            it.tail.state.is_open() && self.allow(it.tail.shard.name.as_str()).is_ok()
        });
        Ok(json!({
            "servers": servers,
            "quorum": quorum,
            "version": crate::VERSION,
            "feature_level": state.feature_level(),
            "mode": state.overload().mode(),
            "mode_reasons": overload::reasons(state.overload()),
            "warnings": self.warnings(&status, operations),
            "groups": groups,
            "groups_leaderless": leaderless,
            "shards_under_replicated": short,
            "shards_stuck": stuck,
            "operations_running": operations.map(|it| it.running),
            "operations_paused": operations.map(|it| it.paused),
            "approvals_waiting": waiting.count(),
            "divergences_open": open.count(),
        }))
    }
}
