//! A server's status.

use quorate_types::{
    ClusterEpoch, ClusterId, ConfigEpoch, FeatureLevel, GroupName, LogIndex, ReplicaId, Revision,
    Term,
};

use super::access::{overridden, overridden_to};
use super::{Coded, Decoded, all, group_name, missing, node_name, same_variants};
use crate::api::{
    ApiError, BackboneTiming, ChangeMembers, LearnerStanding, MemberChange, MemberUpdate,
    Membership, NewMember, PeerProgress, PendingDrain, Phase, QuorumShape, Role, RoundTrip,
    ServerMember, ServerStatus, VoterTiming, Warning,
};
use crate::proto;

same_variants!(Role, "role", [Follower, Candidate, Leader, Learner]);

fn names(names: Vec<String>) -> Decoded<Vec<GroupName>> {
    all(names, |name| group_name(&name))
}

fn names_to(names: Vec<GroupName>) -> Vec<String> {
    names.into_iter().map(String::from).collect()
}

impl TryFrom<proto::ListWarningsReply> for Vec<Warning> {
    type Error = ApiError;
    fn try_from(reply: proto::ListWarningsReply) -> Decoded<Self> {
        let plain = |warning: proto::Warning| Warning::new(warning.code, warning.message);
        Ok(reply.warnings.into_iter().map(plain).collect())
    }
}

impl From<Vec<Warning>> for proto::ListWarningsReply {
    fn from(warnings: Vec<Warning>) -> Self {
        let encoded = |Warning { code, message }| proto::Warning { code, message };
        Self {
            warnings: warnings.into_iter().map(encoded).collect(),
        }
    }
}

impl TryFrom<proto::TransferLeaderReply> for () {
    type Error = ApiError;
    fn try_from(_: proto::TransferLeaderReply) -> Decoded<Self> {
        Ok(())
    }
}

impl From<()> for proto::TransferLeaderReply {
    fn from((): ()) -> Self {
        Self {}
    }
}

impl TryFrom<proto::StatusReply> for ServerStatus {
    type Error = ApiError;
    fn try_from(status: proto::StatusReply) -> Decoded<Self> {
        let peer = |peer: proto::PeerProgress| PeerProgress {
            id: ReplicaId(peer.id),
            matched: LogIndex(peer.matched),
            silent_ms: peer.silent_ms,
            snapshot: peer.snapshot,
            kept_by_witnesses: peer.kept_by_witnesses,
        };
        Ok(Self {
            cluster: ClusterId(status.cluster_id),
            id: ReplicaId(status.id),
            name: status.name,
            version: status.version,
            role: Role::decode(status.role)?,
            term: Term(status.term),
            leader: status.leader.map(ReplicaId),
            commit: LogIndex(status.commit),
            applied: LogIndex(status.applied),
            last_index: LogIndex(status.last_index),
            revision: Revision(status.revision),
            cluster_time_ms: status.cluster_time_ms,
            feature_level: FeatureLevel(status.feature_level),
            // A release that knows only one level omits these fields.
            feature_level_allowed: FeatureLevel(
                status.feature_level_allowed.max(status.feature_level),
            ),
            feature_level_known: FeatureLevel(status.feature_level_known.max(status.feature_level)),
            config_epoch: ConfigEpoch(status.config_epoch),
            members: all(status.members, member)?,
            peers: status.peers.into_iter().map(peer).collect(),
            sessions: status.sessions,
            nodes: status.nodes,
            groups: all(status.groups, |count| {
                Ok((Phase::decode(count.phase)?, count.groups))
            })?,
            pending_transfers: names(status.pending_transfers)?,
            pending_transfers_total: status.pending_transfers_total,
            drains: all(status.drains, |drain| {
                let (cordoned, tenures_left) = (drain.cordoned, drain.tenures_left);
                Ok(PendingDrain {
                    node: node_name(&drain.node)?,
                    cordoned,
                    tenures_left,
                })
            })?,
            pending_specs: names(status.pending_specs)?,
            disk_stalled_ms: status.disk_stalled_ms,
            certificate_left_s: status.certificate_left_s,
            overrides: all(status.overrides, overridden)?,
            uptime_ms: status.uptime_ms,
            cluster_epoch: ClusterEpoch(status.cluster_epoch),
            shape: shape(status.shape)?,
            joint: status.joint,
            timing: timing(status.timing.unwrap_or_default()),
            preferred_regions: status.preferred_regions,
            round_trips: status.round_trips.into_iter().map(round_trip).collect(),
            sync_us: status.sync_us,
            sync_worst_us: status.sync_worst_us,
        })
    }
}

impl From<ServerStatus> for proto::StatusReply {
    fn from(status: ServerStatus) -> Self {
        let peer = |peer: PeerProgress| proto::PeerProgress {
            id: peer.id.0,
            matched: peer.matched.0,
            silent_ms: peer.silent_ms,
            snapshot: peer.snapshot,
            kept_by_witnesses: peer.kept_by_witnesses,
        };
        let count = |(phase, groups): (Phase, u64)| proto::PhaseCount {
            phase: phase.encode(),
            groups,
        };
        let drain = |drain: PendingDrain| proto::PendingDrain {
            node: drain.node.into(),
            cordoned: drain.cordoned,
            tenures_left: drain.tenures_left,
        };
        Self {
            cluster_id: status.cluster.0,
            id: status.id.0,
            name: status.name,
            version: status.version,
            role: status.role.encode(),
            term: status.term.0,
            leader: status.leader.map(|leader| leader.0),
            commit: status.commit.0,
            applied: status.applied.0,
            last_index: status.last_index.0,
            revision: status.revision.0,
            cluster_time_ms: status.cluster_time_ms,
            feature_level: status.feature_level.0,
            feature_level_allowed: status.feature_level_allowed.0,
            feature_level_known: status.feature_level_known.0,
            config_epoch: status.config_epoch.0,
            members: status.members.into_iter().map(member_to).collect(),
            peers: status.peers.into_iter().map(peer).collect(),
            sessions: status.sessions,
            nodes: status.nodes,
            groups: status.groups.into_iter().map(count).collect(),
            pending_transfers: names_to(status.pending_transfers),
            pending_transfers_total: status.pending_transfers_total,
            drains: status.drains.into_iter().map(drain).collect(),
            pending_specs: names_to(status.pending_specs),
            disk_stalled_ms: status.disk_stalled_ms,
            certificate_left_s: status.certificate_left_s,
            overrides: status.overrides.into_iter().map(overridden_to).collect(),
            uptime_ms: status.uptime_ms,
            cluster_epoch: status.cluster_epoch.0,
            shape: shape_to(status.shape),
            joint: status.joint,
            timing: Some(timing_to(status.timing)),
            preferred_regions: status.preferred_regions,
            round_trips: status.round_trips.into_iter().map(round_trip_to).collect(),
            sync_us: status.sync_us,
            sync_worst_us: status.sync_worst_us,
        }
    }
}

fn round_trip(round_trip: proto::RoundTrip) -> RoundTrip {
    let proto::RoundTrip {
        to,
        typical_us,
        worst_us,
        age_ms,
    } = round_trip;
    RoundTrip {
        to: ReplicaId(to),
        typical_us,
        worst_us,
        age_ms,
    }
}

fn round_trip_to(round_trip: RoundTrip) -> proto::RoundTrip {
    let RoundTrip {
        to,
        typical_us,
        worst_us,
        age_ms,
    } = round_trip;
    proto::RoundTrip {
        to: to.0,
        typical_us,
        worst_us,
        age_ms,
    }
}

fn timing(timing: proto::BackboneTiming) -> BackboneTiming {
    let voter = |voter: proto::VoterTiming| VoterTiming {
        id: ReplicaId(voter.id),
        detection_timeout_us: voter.detection_timeout_us,
        round_trip_us: voter.round_trip_us,
        deviation_us: voter.deviation_us,
        worst_us: voter.worst_us,
        loss_ppm: voter.loss_ppm,
    };
    BackboneTiming {
        version: timing.version,
        heartbeat_interval_us: timing.heartbeat_interval_us,
        gap_us: timing.gap_us,
        succession: timing.succession.into_iter().map(ReplicaId).collect(),
        voters: timing.voters.into_iter().map(voter).collect(),
        detection_min_us: timing.detection_min_us,
        detection_max_us: timing.detection_max_us,
    }
}

fn timing_to(timing: BackboneTiming) -> proto::BackboneTiming {
    let voter = |voter: VoterTiming| proto::VoterTiming {
        id: voter.id.0,
        detection_timeout_us: voter.detection_timeout_us,
        round_trip_us: voter.round_trip_us,
        deviation_us: voter.deviation_us,
        worst_us: voter.worst_us,
        loss_ppm: voter.loss_ppm,
    };
    proto::BackboneTiming {
        version: timing.version,
        heartbeat_interval_us: timing.heartbeat_interval_us,
        gap_us: timing.gap_us,
        succession: timing.succession.into_iter().map(|id| id.0).collect(),
        voters: timing.voters.into_iter().map(voter).collect(),
        detection_min_us: timing.detection_min_us,
        detection_max_us: timing.detection_max_us,
    }
}

same_variants!(LearnerStanding, "standing", [Stays, Promoted, Spare]);

fn member(member: proto::ServerMember) -> Decoded<ServerMember> {
    Ok(ServerMember {
        id: ReplicaId(member.id),
        name: member.name,
        peer_address: member.peer_address,
        client_address: member.client_address,
        voter: member.voter,
        witness: member.witness,
        region: member.region,
        priority: member.priority,
        // Older servers do not send this field.
        standing: if member.standing == 0 {
            LearnerStanding::Stays
        } else {
            LearnerStanding::decode(member.standing)?
        },
        drained: member.drained,
    })
}

fn member_to(member: ServerMember) -> proto::ServerMember {
    proto::ServerMember {
        id: member.id.0,
        name: member.name,
        peer_address: member.peer_address,
        client_address: member.client_address,
        voter: member.voter,
        witness: member.witness,
        region: member.region,
        priority: member.priority,
        standing: member.standing.encode(),
        drained: member.drained,
    }
}

fn shape(shape: Option<proto::QuorumShape>) -> Decoded<QuorumShape> {
    use proto::quorum_shape::Shape;
    Ok(match shape.and_then(|shape| shape.shape) {
        None | Some(Shape::Regions(false)) => QuorumShape::Majority,
        Some(Shape::Regions(true)) => QuorumShape::Regions,
        Some(Shape::Flexible(sizes)) => {
            let size =
                |size: u32| u8::try_from(size).map_err(|_| missing("a quorum of at most 255"));
            QuorumShape::Flexible {
                election: size(sizes.election)?,
                commit: size(sizes.commit)?,
            }
        }
    })
}

fn shape_to(shape: QuorumShape) -> Option<proto::QuorumShape> {
    use proto::quorum_shape::{Flexible, Shape};
    let shape = match shape {
        QuorumShape::Majority => return None,
        QuorumShape::Regions => Shape::Regions(true),
        QuorumShape::Flexible { election, commit } => Shape::Flexible(Flexible {
            election: election.into(),
            commit: commit.into(),
        }),
    };
    Some(proto::QuorumShape { shape: Some(shape) })
}

impl TryFrom<proto::ChangeMembersRequest> for ChangeMembers {
    type Error = ApiError;
    fn try_from(request: proto::ChangeMembersRequest) -> Decoded<Self> {
        use proto::change_members_request::Change;
        let change = match request.change.ok_or_else(|| missing("change"))? {
            Change::Add(added) => {
                let ServerMember {
                    id,
                    name,
                    peer_address,
                    client_address,
                    voter: _,
                    witness,
                    region,
                    priority,
                    standing,
                    drained: _, // A new member never is.
                } = member(added)?;
                if peer_address.is_empty() {
                    return Err(missing("peer_address"));
                }
                MemberChange::Add {
                    id: (id.0 != 0).then_some(id),
                    member: NewMember {
                        name,
                        peer_address,
                        client_address,
                        region,
                        priority,
                        witness,
                        standing,
                    },
                }
            }
            Change::Promote(id) => MemberChange::Promote { id: ReplicaId(id) },
            Change::Remove(id) => MemberChange::Remove { id: ReplicaId(id) },
            Change::Replace(both) => MemberChange::Replace {
                old: ReplicaId(both.old),
                new: ReplicaId(both.new),
            },
            Change::Update(update) => MemberChange::Update {
                id: ReplicaId(update.id),
                update: MemberUpdate {
                    name: update.name,
                    peer_address: update.peer_address,
                    client_address: update.client_address,
                    region: update.region,
                    priority: update.priority,
                },
            },
            Change::Reshape(wanted) => MemberChange::Reshape {
                shape: shape(Some(wanted))?,
            },
            Change::Drain(drain) => MemberChange::Drain {
                id: ReplicaId(drain.id),
                forced: drain.forced,
            },
            Change::Undrain(id) => MemberChange::Undrain { id: ReplicaId(id) },
            Change::Prefer(wanted) => MemberChange::Prefer {
                regions: wanted.regions,
            },
        };
        Ok(Self {
            change,
            dry_run: request.dry_run,
        })
    }
}

impl From<ChangeMembers> for proto::ChangeMembersRequest {
    fn from(request: ChangeMembers) -> Self {
        use proto::change_members_request::{Change, Drain, Prefer, Replace, Update};
        let change = match request.change {
            MemberChange::Add { id, member } => Change::Add(proto::ServerMember {
                id: id.map_or(0, |id| id.0),
                name: member.name,
                peer_address: member.peer_address,
                client_address: member.client_address,
                voter: false,
                witness: member.witness,
                region: member.region,
                priority: member.priority,
                standing: member.standing.encode(),
                drained: false,
            }),
            MemberChange::Promote { id } => Change::Promote(id.0),
            MemberChange::Remove { id } => Change::Remove(id.0),
            MemberChange::Replace { old, new } => Change::Replace(Replace {
                old: old.0,
                new: new.0,
            }),
            MemberChange::Update { id, update } => Change::Update(Update {
                id: id.0,
                name: update.name,
                peer_address: update.peer_address,
                client_address: update.client_address,
                region: update.region,
                priority: update.priority,
            }),
            MemberChange::Reshape { shape } => Change::Reshape(shape_to(shape).unwrap_or_default()),
            MemberChange::Drain { id, forced } => Change::Drain(Drain { id: id.0, forced }),
            MemberChange::Undrain { id } => Change::Undrain(id.0),
            MemberChange::Prefer { regions } => Change::Prefer(Prefer { regions }),
        };
        Self {
            change: Some(change),
            dry_run: request.dry_run,
        }
    }
}

impl TryFrom<proto::ChangeMembersReply> for Membership {
    type Error = ApiError;
    fn try_from(reply: proto::ChangeMembersReply) -> Decoded<Self> {
        Ok(Self {
            config_epoch: ConfigEpoch(reply.config_epoch),
            members: all(reply.members, member)?,
            shape: shape(reply.shape)?,
            joint: reply.joint,
            preferred_regions: reply.preferred_regions,
        })
    }
}

impl From<Membership> for proto::ChangeMembersReply {
    fn from(membership: Membership) -> Self {
        Self {
            config_epoch: membership.config_epoch.0,
            members: membership.members.into_iter().map(member_to).collect(),
            shape: shape_to(membership.shape),
            joint: membership.joint,
            preferred_regions: membership.preferred_regions,
        }
    }
}
