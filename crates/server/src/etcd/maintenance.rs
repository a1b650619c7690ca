//! The Maintenance service.

use std::pin::Pin;
use std::time::Duration;

use quorate_consensus::Role;
use quorate_coord::kv::{AuthStore, KvError};
use quorate_coord::{AlarmAction, AlarmKind, Command, Reply};
use quorate_replica::{Request as Call, Response as Answer};
use quorate_types::ReplicaId;
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::maintenance_server::Maintenance;
use tokio_stream::Stream;
use tonic::{Request, Response, Status};

use super::convert::signed;
use super::{COMPATIBLE_CLUSTER_VERSION, COMPATIBLE_VERSION, Caller, Etcd, errors};

/// How long to wait for a transfer of leadership.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

fn alarm_type(kind: AlarmKind) -> pb::AlarmType {
    match kind {
        AlarmKind::NoSpace => pb::AlarmType::Nospace,
        AlarmKind::Corrupt => pb::AlarmType::Corrupt,
    }
}

pub(crate) fn alarm_name(kind: AlarmKind) -> &'static str {
    alarm_type(kind).as_str_name()
}

fn alarm_member((kind, member): (AlarmKind, ReplicaId)) -> pb::AlarmMember {
    pb::AlarmMember {
        member_id: member.0,
        alarm: alarm_type(kind).into(),
    }
}

/// An alarm in etcd's format for the `errors` of `Status`.
fn alarm_text((kind, member): (AlarmKind, ReplicaId)) -> String {
    let kind = alarm_name(kind);
    if member == ReplicaId::ZERO {
        return format!("alarm:{kind} ");
    }
    format!("memberID:{member} alarm:{kind} ")
}

impl Etcd {
    /// The hash of the key space's history, and its newest revision.
    async fn hash_all(&self, caller: &Caller) -> Result<Response<(u32, u64)>, Status> {
        let version = self.replica.version();
        self.aside(caller, move || {
            let store = version.state.kv();
            Ok(((store.hash(0), store.revision()), 0))
        })
        .await
    }

    /// The hash of the keys at a revision; 0 means the newest.
    async fn hash_at(
        &self,
        caller: &Caller,
        revision: i64,
    ) -> Result<Response<pb::HashKvResponse>, Status> {
        self.check_rate(caller)?;
        let version = self.replica.version();
        let header = self.header(version.state.kv().revision());
        self.aside(caller, move || {
            let store = version.state.kv();
            let (now, compacted) = (store.revision(), store.own_compacted());
            let asked = u64::try_from(revision).unwrap_or(0);
            if asked > now {
                return Err(errors::of_kv(&KvError::FutureRevision { asked, now }));
            }
            if asked > 0 && asked < compacted {
                return Err(errors::of_kv(&KvError::Compacted { asked, compacted }));
            }
            let at = if asked == 0 { now } else { asked };
            let answer = pb::HashKvResponse {
                header: Some(header),
                hash: store.hash_at(at),
                compact_revision: signed(compacted),
                // A negative revision means the newest, but is returned unchanged.
                hash_revision: if revision < 0 { revision } else { signed(at) },
            };
            Ok((answer, 0))
        })
        .await
    }
}

#[tonic::async_trait]
impl Maintenance for Etcd {
    async fn alarm(
        &self,
        request: Request<pb::AlarmRequest>,
    ) -> Result<Response<pb::AlarmResponse>, Status> {
        use pb::alarm_request::AlarmAction as Asked;
        let caller = self.caller(&request)?;
        let request = request.into_inner();
        let member = ReplicaId(request.member_id);
        let kind = match pb::AlarmType::try_from(request.alarm) {
            Ok(pb::AlarmType::None) => None,
            Ok(pb::AlarmType::Nospace) => Some(AlarmKind::NoSpace),
            Ok(pb::AlarmType::Corrupt) => Some(AlarmKind::Corrupt),
            Err(_) => return Err(Status::invalid_argument("quorate: unknown type of alarm")),
        };
        let action = match Asked::try_from(request.action) {
            Ok(Asked::Get) => None,
            Ok(Asked::Activate) => Some(AlarmAction::Raise),
            Ok(Asked::Deactivate) => Some(AlarmAction::Clear),
            Err(_) => return Err(Status::invalid_argument("quorate: unknown action")),
        };
        if action.is_some() {
            self.confirm_admin(&caller).await?;
        }
        let alarms = match (action, kind) {
            (None, kind) => {
                let version = self.read(&caller, false).await?;
                caller.check(version.state.auth(), AuthStore::check_known)?;
                let alarms = version.state.alarms();
                alarms
                    .filter(|(on, _)| kind.is_none_or(|kind| kind == *on))
                    .map(alarm_member)
                    .collect()
            }
            (Some(AlarmAction::Raise), None) => {
                return Err(Status::invalid_argument(
                    "quorate: name the alarm to be raised",
                ));
            }
            (Some(AlarmAction::Clear), None) => Vec::new(),
            (Some(action), Some(kind)) => {
                let command = Command::Alarm {
                    action,
                    member,
                    kind,
                };
                let was_on = match self.apply(&caller, command).await? {
                    Reply::Alarmed { was_on } => was_on,
                    other => return Err(errors::unexpected(&other)),
                };
                let told = was_on || action == AlarmAction::Raise;
                Vec::from_iter(told.then(|| alarm_member((kind, member))))
            }
        };
        Ok(Response::new(pb::AlarmResponse {
            header: Some(self.header(self.revision_now())),
            alarms,
        }))
    }

    async fn status(
        &self,
        request: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::StatusResponse>, Status> {
        self.check_known(&self.caller(&request)?)?;
        let status = tokio::time::timeout(STATUS_TIMEOUT, self.replica.calls.status())
            .await
            .ok()
            .flatten()
            .ok_or_else(errors::timed_out)?;
        let version = self.replica.version();
        let store = version.state.kv();
        let no_leader = status
            .leader
            .is_none()
            .then(|| "etcdserver: no leader".to_owned());
        let alarms = version.state.alarms().map(alarm_text);
        // etcd's file is never empty, and etcdctl divides by its size.
        let size = signed(store.size_bytes().max(1));
        Ok(Response::new(pb::StatusResponse {
            header: Some(pb::ResponseHeader {
                raft_term: status.term.0,
                ..self.header(store.revision())
            }),
            version: COMPATIBLE_VERSION.to_owned(),
            db_size: size,
            leader: status.leader.map_or(0, |leader| leader.0),
            raft_index: status.commit.0,
            raft_term: status.term.0,
            raft_applied_index: version.applied.0,
            errors: no_leader.into_iter().chain(alarms).collect(),
            db_size_in_use: size,
            is_learner: false,
            storage_version: COMPATIBLE_CLUSTER_VERSION.to_owned(),
            // Without a quota etcd returns the negative number that was configured.
            db_size_quota: self.quota.bytes_max.map_or(-1, signed),
            downgrade_info: Some(pb::DowngradeInfo::default()),
        }))
    }

    /// Does nothing: compactions free their memory by themselves.
    async fn defragment(
        &self,
        request: Request<pb::DefragmentRequest>,
    ) -> Result<Response<pb::DefragmentResponse>, Status> {
        self.check_admin(&self.caller(&request)?)?;
        Ok(Response::new(pb::DefragmentResponse { header: None }))
    }

    async fn hash(
        &self,
        request: Request<pb::HashRequest>,
    ) -> Result<Response<pb::HashResponse>, Status> {
        let caller = self.caller(&request)?;
        self.check_admin(&caller)?;
        let (hash, revision) = self.hash_all(&caller).await?.into_inner();
        Ok(Response::new(pb::HashResponse {
            header: Some(self.header(revision)),
            hash,
        }))
    }

    async fn hash_kv(
        &self,
        request: Request<pb::HashKvRequest>,
    ) -> Result<Response<pb::HashKvResponse>, Status> {
        let caller = self.caller(&request)?;
        self.check_admin(&caller)?;
        self.hash_at(&caller, request.get_ref().revision).await
    }

    type SnapshotStream = Pin<Box<dyn Stream<Item = Result<pb::SnapshotResponse, Status>> + Send>>;

    async fn snapshot(
        &self,
        request: Request<pb::SnapshotRequest>,
    ) -> Result<Response<Self::SnapshotStream>, Status> {
        let caller = self.caller(&request)?;
        self.check_admin(&caller)?;
        Ok(Response::new(Box::pin(self.backup(&caller).await?)))
    }

    async fn move_leader(
        &self,
        request: Request<pb::MoveLeaderRequest>,
    ) -> Result<Response<pb::MoveLeaderResponse>, Status> {
        let caller = self.caller(&request)?;
        self.check_admin(&caller)?;
        let to = ReplicaId(request.get_ref().target_id);
        if self.replica.role.borrow().role != Role::Leader {
            return Err(Status::failed_precondition("etcdserver: not leader"));
        }
        self.replica
            .record_transfer(&caller.context, caller.sharer(), Some(to))
            .await;
        match self
            .replica
            .calls
            .ask(Call::TransferLeader { to: Some(to) })
            .await
        {
            Answer::Transferring => {}
            other => return Err(errors::of_failure("a transfer", other)),
        }
        let mut role = self.replica.role.clone();
        let moved = role.wait_for(|now| now.leader == Some(to));
        match tokio::time::timeout(TRANSFER_TIMEOUT, moved).await {
            Ok(_) => Ok(Response::new(pb::MoveLeaderResponse { header: None })),
            Err(_) => Err(Status::unavailable(
                "etcdserver: request timed out, leader transfer took too long",
            )),
        }
    }

    async fn downgrade(
        &self,
        request: Request<pb::DowngradeRequest>,
    ) -> Result<Response<pb::DowngradeResponse>, Status> {
        self.check_admin(&self.caller(&request)?)?;
        Err(Status::unimplemented(
            "quorate: there is no older format to downgrade to",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarms_are_told_in_the_notation_of_etcd() {
        assert_eq!(
            alarm_text((AlarmKind::NoSpace, ReplicaId(7))),
            "memberID:7 alarm:NOSPACE "
        );
        assert_eq!(
            alarm_text((AlarmKind::Corrupt, ReplicaId::ZERO)),
            "alarm:CORRUPT "
        );
    }
}
