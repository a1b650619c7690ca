//! Replica sets: the directives to nodes, their reports, and routes.

use proto::assignment::Change;
use proto::{replica_order, replica_report};
use quorate_types::{
    Assignment, ContenderSpec, DataId, DataPosition, DirectiveSeq, DriftBound, FencingToken,
    Member, PollAnswer, ReplicaDirective, ReplicaReport, ReplicaRole, ReplicaSet, Revision, Route,
    SetChange, ShardId, ShardKey, ShardLeader,
};

use super::shard::{slots, slots_to};
use super::tenure::{configuration, configuration_to, standing, standing_to, tenure, tenure_to};
use super::{Decoded, all, group_name, node_name, not_known, required};
use crate::api::{ApiError, NodeDown, SessionDown};
use crate::proto;
use crate::proto::node_down::Message;

pub(super) fn key(key: Option<proto::ShardKey>) -> Decoded<ShardKey> {
    let key = required(key, "shard")?;
    Ok(ShardKey {
        name: group_name(&key.name)?,
        id: ShardId(key.id),
    })
}

pub(super) fn key_to(key: ShardKey) -> proto::ShardKey {
    proto::ShardKey {
        name: key.name.into(),
        id: key.id.0,
    }
}

pub(super) fn position(position: Option<proto::DataPosition>) -> DataPosition {
    let proto::DataPosition { token, offset } = position.unwrap_or_default();
    let token = FencingToken(token);
    DataPosition { token, offset }
}

pub(super) fn position_to(DataPosition { token, offset }: DataPosition) -> proto::DataPosition {
    let token = token.0;
    proto::DataPosition { token, offset }
}

fn data_id(id: u64) -> Decoded<DataId> {
    match id {
        0 => Err(ApiError::invalid(
            "`data` is 0; draw a random id for each copy",
        )),
        id => Ok(DataId(id)),
    }
}

fn set(set: proto::ReplicaSet) -> Decoded<ReplicaSet> {
    let member = |member: proto::SetMember| {
        Ok(Member {
            node: node_name(&member.node)?,
            data: DataId(member.data),
        })
    };
    Ok(ReplicaSet::new(all(set.members, member)?, set.acks))
}

fn set_to(set: ReplicaSet) -> proto::ReplicaSet {
    let member = |member: Member| proto::SetMember {
        node: member.node.into(),
        data: member.data.0,
    };
    proto::ReplicaSet {
        members: set.members.into_iter().map(member).collect(),
        acks: set.acks,
    }
}

fn leader(leader: proto::ShardLeader) -> Decoded<ShardLeader> {
    let (node, token) = (node_name(&leader.node)?, FencingToken(leader.token));
    Ok(ShardLeader::new(node, token, leader.endpoints))
}

fn leader_to(leader: ShardLeader) -> proto::ShardLeader {
    proto::ShardLeader {
        node: leader.node.into(),
        token: leader.token.0,
        endpoints: leader.endpoints,
    }
}

fn assignment(message: proto::Assignment) -> Decoded<Assignment> {
    let mut assignment = Assignment::new(key(message.shard)?, slots(message.slots)?);
    assignment.epoch = message.epoch;
    assignment.version = Revision(message.version);
    assignment.set = set(required(message.set, "set")?)?;
    assignment.change = match message.change {
        None => None,
        Some(Change::Members(next)) => Some(SetChange::Members(set(next)?)),
        Some(Change::Give(give)) => Some(SetChange::Give {
            slots: slots(give.slots)?,
            to: key(give.to)?,
            token: FencingToken(give.token),
        }),
    };
    assignment.leader = message.leader.map(leader).transpose()?;
    assignment.is_forming = message.is_forming;
    assignment.role = match proto::ReplicaRole::try_from(message.role) {
        Ok(proto::ReplicaRole::Waiting) => ReplicaRole::Waiting,
        Ok(proto::ReplicaRole::Loading) => ReplicaRole::Loading,
        Ok(proto::ReplicaRole::Following) => ReplicaRole::Following,
        _ => return Err(not_known("role", message.role)),
    };
    assignment.standing = message.standing.map(DataId);
    Ok(assignment)
}

fn assignment_to(assignment: Assignment) -> proto::Assignment {
    let role = match assignment.role {
        ReplicaRole::Waiting => proto::ReplicaRole::Waiting,
        ReplicaRole::Loading => proto::ReplicaRole::Loading,
        ReplicaRole::Following => proto::ReplicaRole::Following,
        other => unreachable!("{other:?} has no encoding"),
    };
    let change = assignment.change.map(|change| match change {
        SetChange::Members(next) => Change::Members(set_to(next)),
        SetChange::Give { slots, to, token } => Change::Give(proto::GiveSlots {
            slots: slots_to(slots),
            to: Some(key_to(to)),
            token: token.0,
        }),
        other => unreachable!("{other:?} has no encoding"),
    });
    proto::Assignment {
        shard: Some(key_to(assignment.shard)),
        slots: slots_to(assignment.slots),
        epoch: assignment.epoch,
        version: assignment.version.0,
        set: Some(set_to(assignment.set)),
        change,
        leader: assignment.leader.map(leader_to),
        is_forming: assignment.is_forming,
        role: role.into(),
        standing: assignment.standing.map(|data| data.0),
    }
}

fn order(order: proto::ReplicaOrder) -> Decoded<ReplicaDirective> {
    Ok(match required(order.kind, "order")? {
        replica_order::Kind::Host(host) => ReplicaDirective::Host(Box::new(assignment(host)?)),
        replica_order::Kind::Delete(shard) => ReplicaDirective::Delete(key(Some(shard))?),
    })
}

fn order_to(directive: ReplicaDirective) -> proto::ReplicaOrder {
    let kind = match directive {
        ReplicaDirective::Host(host) => replica_order::Kind::Host(assignment_to(*host)),
        ReplicaDirective::Delete(shard) => replica_order::Kind::Delete(key_to(shard)),
        other => unreachable!("{other:?} has no encoding"),
    };
    proto::ReplicaOrder { kind: Some(kind) }
}

pub(super) fn report(report: proto::ReplicaReport) -> Decoded<ReplicaReport> {
    use replica_report::Kind;
    Ok(match required(report.kind, "kind")? {
        Kind::Stand(stand) => ReplicaReport::Stand {
            shard: key(stand.shard)?,
            data: data_id(stand.data)?,
            spec: ContenderSpec {
                priority: stand.priority,
                configuration: configuration(stand.configuration)?,
            },
        },
        Kind::Progress(progress) => ReplicaReport::Progress {
            shard: key(progress.shard)?,
            data: data_id(progress.data)?,
            is_loaded: progress.is_loaded,
        },
        Kind::Answer(it) => {
            let (data, confirmed) = (DataId(it.data), Revision(it.confirmed));
            let mut answer = PollAnswer::of_copy(data, position(it.position), confirmed);
            answer.detects_loss = it.detects_loss;
            let tenure = tenure(it.tenure)?;
            ReplicaReport::Answer { tenure, answer }
        }
        Kind::Confirm(confirm) => ReplicaReport::Confirm {
            shard: key(confirm.shard)?,
            version: Revision(confirm.version),
        },
        Kind::Deleted(shard) => ReplicaReport::Deleted {
            shard: key(Some(shard))?,
        },
    })
}

pub(super) fn report_to(report: ReplicaReport) -> proto::ReplicaReport {
    use replica_report::Kind;
    let kind = match report {
        ReplicaReport::Stand { shard, data, spec } => Kind::Stand(proto::StandReport {
            shard: Some(key_to(shard)),
            data: data.0,
            priority: spec.priority,
            configuration: configuration_to(spec.configuration),
        }),
        ReplicaReport::Progress {
            shard,
            data,
            is_loaded,
        } => Kind::Progress(proto::ProgressReport {
            shard: Some(key_to(shard)),
            data: data.0,
            is_loaded,
        }),
        ReplicaReport::Answer { tenure, answer } => Kind::Answer(proto::AnswerReport {
            tenure: tenure_to(tenure),
            position: Some(position_to(answer.position)),
            data: answer.data.0,
            confirmed: answer.confirmed.0,
            detects_loss: answer.detects_loss,
        }),
        ReplicaReport::Confirm { shard, version } => Kind::Confirm(proto::ConfirmReport {
            shard: Some(key_to(shard)),
            version: version.0,
        }),
        ReplicaReport::Deleted { shard } => Kind::Deleted(key_to(shard)),
        other => unreachable!("{other:?} has no encoding"),
    };
    proto::ReplicaReport { kind: Some(kind) }
}

pub(super) fn route(message: proto::Route) -> Decoded<Route> {
    let mut route = Route::new(
        group_name(&message.shard)?,
        slots(message.slots)?,
        message.epoch,
    );
    route.leader = message.leader.map(leader).transpose()?;
    route.replicas = all(message.replicas, |it| {
        Ok((node_name(&it.node)?, it.endpoints))
    })?;
    Ok(route)
}

pub(super) fn route_to(route: Route) -> proto::Route {
    let replicas = route.replicas.into_iter();
    let replicas = replicas.map(|(node, endpoints)| proto::RouteReplica {
        node: node.into(),
        endpoints,
    });
    proto::Route {
        shard: route.shard.into(),
        slots: slots_to(route.slots),
        epoch: route.epoch,
        leader: route.leader.map(leader_to),
        replicas: replicas.collect(),
    }
}

impl TryFrom<proto::NodeDown> for SessionDown {
    type Error = ApiError;
    fn try_from(down: proto::NodeDown) -> Decoded<Self> {
        let (drift, node) = match &down.message {
            Some(Message::Opened(opened)) => (
                opened.drift_ppm.map(|ppm| DriftBound { ppm }),
                opened.node.clone().and_then(|it| it.try_into().ok()),
            ),
            _ => (None, None),
        };
        Ok(match down.message {
            Some(Message::ReplicaDirective(it)) => {
                Self::Replica(DirectiveSeq(it.seq), order(required(it.order, "order")?)?)
            }
            Some(Message::Standing(it)) => Self::Standing {
                directive_seq: DirectiveSeq(it.directive_seq),
                tenures: all(it.tenures, standing)?,
                replicas: all(it.replicas, order)?,
            },
            message => match (NodeDown::try_from(proto::NodeDown { message })?, drift) {
                (opened, Some(drift)) => Self::Opened(opened, drift, node),
                (plain, None) => Self::Plain(plain),
            },
        })
    }
}

impl From<SessionDown> for proto::NodeDown {
    fn from(down: SessionDown) -> Self {
        let message = match down {
            SessionDown::Plain(plain) => return plain.into(),
            SessionDown::Opened(opened, drift, node) => {
                let mut down = Self::from(opened);
                if let Some(Message::Opened(opened)) = &mut down.message {
                    opened.drift_ppm = Some(drift.ppm);
                    opened.node = node.map(String::from);
                }
                return down;
            }
            SessionDown::Standing {
                directive_seq,
                tenures,
                replicas,
            } => Message::Standing(proto::Standing {
                directive_seq: directive_seq.0,
                tenures: tenures.into_iter().map(standing_to).collect(),
                replicas: replicas.into_iter().map(order_to).collect(),
            }),
            SessionDown::Replica(seq, directive) => {
                Message::ReplicaDirective(Box::new(proto::ReplicaDirective {
                    seq: seq.0,
                    order: Some(order_to(directive)),
                }))
            }
        };
        Self {
            message: Some(message),
        }
    }
}
