//! A server's status.

use quorate_types::ReplicaId;

use super::{Convert, Decoded, decode, missing, required, same_fields, same_variants};
use crate::api::*;
use crate::proto;

same_variants!(Role, "role", [Follower, Candidate, Leader, Learner]);
same_variants!(LearnerStanding, "standing", [Stays, Promoted, Spare]);

same_fields! {
    Warning <=> Warning { code, message, subject, owner, remedy }
    ServerStatus <=> StatusReply {
        cluster = cluster_id, id, name, version, role, term, leader, commit, applied, last_index,
        revision, cluster_time_ms, feature_level, feature_level_allowed, feature_level_known,
        config_epoch, members, peers, sessions, nodes, groups, pending_transfers,
        pending_transfers_total, drains, pending_specs, disk_stalled_ms, certificate_left_s,
        overrides, uptime_ms, cluster_epoch, shape, joint, timing, preferred_regions, round_trips,
        sync_us, sync_worst_us,
    }
    PeerProgress <=> PeerProgress { id, matched, silent_ms, snapshot, kept_by_witnesses }
    PendingDrain <=> PendingDrain { node, cordoned, tenures_left }
    RoundTrip <=> RoundTrip { to, typical_us, worst_us, age_ms }
    BackboneTiming <=> BackboneTiming {
        version, heartbeat_interval_us, gap_us, succession, voters, detection_min_us,
        detection_max_us,
    }
    VoterTiming <=> VoterTiming {
        id, detection_timeout_us, round_trip_us, deviation_us, worst_us, loss_ppm,
    }
    ServerMember <=> ServerMember {
        id, name, peer_address, client_address, voter, witness, region, priority, standing, drained,
    }
    Membership <=> ChangeMembersReply { config_epoch, members, shape, joint, preferred_regions }
}

impl Convert<Option<proto::BackboneTiming>> for BackboneTiming {
    fn decode(timing: Option<proto::BackboneTiming>) -> Decoded<Self> {
        decode(timing.unwrap_or_default())
    }

    fn encode(self) -> Option<proto::BackboneTiming> {
        Some(self.encode())
    }
}

impl Convert<proto::PhaseCount> for (Phase, u64) {
    fn decode(count: proto::PhaseCount) -> Decoded<Self> {
        Ok((decode(count.phase)?, count.groups))
    }

    fn encode(self) -> proto::PhaseCount {
        let (phase, groups) = (self.0.encode(), self.1);
        proto::PhaseCount { phase, groups }
    }
}

impl Convert<proto::ListWarningsReply> for Vec<Warning> {
    fn decode(reply: proto::ListWarningsReply) -> Decoded<Self> {
        decode(reply.warnings)
    }

    fn encode(self) -> proto::ListWarningsReply {
        let warnings = self.encode();
        proto::ListWarningsReply { warnings }
    }
}

impl Convert<proto::TransferLeaderReply> for () {
    fn decode(_: proto::TransferLeaderReply) -> Decoded<Self> {
        Ok(())
    }

    fn encode(self) -> proto::TransferLeaderReply {
        proto::TransferLeaderReply {}
    }
}

impl Convert<Option<proto::QuorumShape>> for QuorumShape {
    fn decode(shape: Option<proto::QuorumShape>) -> Decoded<Self> {
        use proto::quorum_shape::Shape;
        Ok(match shape.and_then(|shape| shape.shape) {
            None | Some(Shape::Regions(false)) => Self::Majority,
            Some(Shape::Regions(true)) => Self::Regions,
            Some(Shape::Flexible(sizes)) => {
                let size =
                    |size: u32| u8::try_from(size).map_err(|_| missing("a quorum of at most 255"));
                Self::Flexible {
                    election: size(sizes.election)?,
                    commit: size(sizes.commit)?,
                }
            }
        })
    }

    fn encode(self) -> Option<proto::QuorumShape> {
        use proto::quorum_shape::{Flexible, Shape};
        let shape = match self {
            Self::Majority => return None,
            Self::Regions => Shape::Regions(true),
            Self::Flexible { election, commit } => Shape::Flexible(Flexible {
                election: election.into(),
                commit: commit.into(),
            }),
        };
        Some(proto::QuorumShape { shape: Some(shape) })
    }
}

impl Convert<proto::ChangeMembersRequest> for ChangeMembers {
    fn decode(request: proto::ChangeMembersRequest) -> Decoded<Self> {
        use proto::change_members_request::Change;
        let change = match required(request.change, "change")? {
            Change::Add(added) => {
                // A new member is never a voter, nor drained.
                let added = ServerMember::decode(added)?;
                if added.peer_address.is_empty() {
                    return Err(missing("peer_address"));
                }
                MemberChange::Add {
                    id: (added.id.0 != 0).then_some(added.id),
                    member: NewMember {
                        name: added.name,
                        peer_address: added.peer_address,
                        client_address: added.client_address,
                        region: added.region,
                        priority: added.priority,
                        witness: added.witness,
                        standing: added.standing,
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
                shape: decode(Some(wanted))?,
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

    fn encode(self) -> proto::ChangeMembersRequest {
        use proto::change_members_request::{Change, Drain, Prefer, Replace, Update};
        let change = match self.change {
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
            MemberChange::Reshape { shape } => Change::Reshape(shape.encode().unwrap_or_default()),
            MemberChange::Drain { id, forced } => Change::Drain(Drain { id: id.0, forced }),
            MemberChange::Undrain { id } => Change::Undrain(id.0),
            MemberChange::Prefer { regions } => Change::Prefer(Prefer { regions }),
        };
        proto::ChangeMembersRequest {
            change: Some(change),
            dry_run: self.dry_run,
        }
    }
}
