//! Replica sets: the directives to nodes, their reports, and routes.

use proto::assignment::Change;
use proto::{replica_order, replica_report};
use std::collections::BTreeMap;

use quorate_types::{
    Assignment, ContenderSpec, DataId, DataPosition, DirectiveSeq, DriftBound, FencingToken, Lag,
    Member, NodeName, Part, PollAnswer, ReplicaDirective, ReplicaReport, ReplicaRole, ReplicaSet,
    Revision, Route, SetChange, ShardKey, ShardLeader, StandingTenure,
};

use super::{Convert, Decoded, decode, required, required_field, same_fields, same_variants};
use crate::api::{ApiError, NodeDown, SessionDown};
use crate::proto;
use crate::proto::node_down::Message;

same_variants!(ReplicaRole, "role", [Waiting, Loading, Following], other);

same_fields! {
    ShardKey <=> ShardKey { name, id }
    DataPosition <=> DataPosition { token, offset }
    Member <=> SetMember { node, data }
}

required_field!(ShardKey, proto::ShardKey, "shard");
required_field!(ReplicaSet, proto::ReplicaSet, "set");
required_field!(ReplicaDirective, proto::ReplicaOrder, "order");

impl Convert<Option<proto::DataPosition>> for DataPosition {
    fn decode(position: Option<proto::DataPosition>) -> Decoded<Self> {
        decode(position.unwrap_or_default())
    }

    fn encode(self) -> Option<proto::DataPosition> {
        Some(self.encode())
    }
}

fn data_id(id: u64) -> Decoded<DataId> {
    match id {
        0 => Err(ApiError::invalid(
            "`data` is 0; draw a random id for each copy",
        )),
        id => Ok(DataId(id)),
    }
}

impl Convert<proto::ReplicaSet> for ReplicaSet {
    fn decode(set: proto::ReplicaSet) -> Decoded<Self> {
        Ok(Self::new(Vec::<Member>::decode(set.members)?, set.acks))
    }

    fn encode(self) -> proto::ReplicaSet {
        let (members, acks) = (self.members.encode(), self.acks);
        proto::ReplicaSet { members, acks }
    }
}

impl Convert<proto::ShardLeader> for ShardLeader {
    fn decode(leader: proto::ShardLeader) -> Decoded<Self> {
        let (node, token) = (decode(leader.node)?, FencingToken(leader.token));
        Ok(Self::new(node, token, leader.endpoints))
    }

    fn encode(self) -> proto::ShardLeader {
        proto::ShardLeader {
            node: self.node.into(),
            token: self.token.0,
            endpoints: self.endpoints,
        }
    }
}

impl Convert<proto::Assignment> for Assignment {
    fn decode(message: proto::Assignment) -> Decoded<Self> {
        let mut assignment = Self::new(decode(message.shard)?, decode(message.slots)?);
        assignment.epoch = message.epoch;
        assignment.version = Revision(message.version);
        assignment.set = decode(message.set)?;
        assignment.change = match message.change {
            None => None,
            Some(Change::Members(next)) => Some(SetChange::Members(decode(next)?)),
            Some(Change::Give(give)) => Some(SetChange::Give {
                slots: decode(give.slots)?,
                to: decode(give.to)?,
                token: FencingToken(give.token),
            }),
        };
        assignment.leader = decode(message.leader)?;
        assignment.is_forming = message.is_forming;
        assignment.role = decode(message.role)?;
        assignment.standing = message.standing.map(DataId);
        Ok(assignment)
    }

    fn encode(self) -> proto::Assignment {
        let change = self.change.map(|change| match change {
            SetChange::Members(next) => Change::Members(next.encode()),
            SetChange::Give { slots, to, token } => Change::Give(proto::GiveSlots {
                slots: slots.encode(),
                to: to.encode(),
                token: token.0,
            }),
            other => unreachable!("{other:?} has no encoding"),
        });
        proto::Assignment {
            shard: self.shard.encode(),
            slots: self.slots.encode(),
            epoch: self.epoch,
            version: self.version.0,
            set: self.set.encode(),
            change,
            leader: self.leader.encode(),
            is_forming: self.is_forming,
            role: self.role.encode(),
            standing: self.standing.map(|data| data.0),
        }
    }
}

impl Convert<proto::ReplicaOrder> for ReplicaDirective {
    fn decode(order: proto::ReplicaOrder) -> Decoded<Self> {
        Ok(match required(order.kind, "order")? {
            replica_order::Kind::Host(host) => Self::Host(Box::new(decode(host)?)),
            replica_order::Kind::Delete(shard) => Self::Delete(decode(shard)?),
        })
    }

    fn encode(self) -> proto::ReplicaOrder {
        let kind = match self {
            Self::Host(host) => replica_order::Kind::Host((*host).encode()),
            Self::Delete(shard) => replica_order::Kind::Delete(shard.encode()),
            other => unreachable!("{other:?} has no encoding"),
        };
        proto::ReplicaOrder { kind: Some(kind) }
    }
}

impl Convert<proto::ReplicaReport> for ReplicaReport {
    fn decode(report: proto::ReplicaReport) -> Decoded<Self> {
        use replica_report::Kind;
        Ok(match required(report.kind, "kind")? {
            Kind::Stand(stand) => Self::Stand {
                shard: decode(stand.shard)?,
                data: data_id(stand.data)?,
                spec: ContenderSpec {
                    priority: stand.priority,
                    configuration: decode(stand.configuration)?,
                },
            },
            Kind::Progress(progress) => Self::Progress {
                shard: decode(progress.shard)?,
                data: data_id(progress.data)?,
                is_loaded: progress.is_loaded,
            },
            Kind::Answer(it) => {
                let (data, confirmed) = (DataId(it.data), Revision(it.confirmed));
                let mut answer = PollAnswer::of_copy(data, decode(it.position)?, confirmed);
                answer.detects_loss = it.detects_loss;
                let tenure = decode(it.tenure)?;
                Self::Answer { tenure, answer }
            }
            Kind::Confirm(confirm) => Self::Confirm {
                shard: decode(confirm.shard)?,
                version: Revision(confirm.version),
            },
            Kind::Deleted(shard) => Self::Deleted {
                shard: decode(shard)?,
            },
            Kind::Lag(lag) => Self::Lag {
                shard: decode(lag.shard)?,
                token: FencingToken(lag.token),
                lag: Lag::new(lag.seq, decode(lag.nodes)?, lag.is_cut_off),
            },
        })
    }

    fn encode(self) -> proto::ReplicaReport {
        use replica_report::Kind;
        let kind = match self {
            Self::Stand { shard, data, spec } => Kind::Stand(proto::StandReport {
                shard: shard.encode(),
                data: data.0,
                priority: spec.priority,
                configuration: spec.configuration.encode(),
            }),
            Self::Progress {
                shard,
                data,
                is_loaded,
            } => Kind::Progress(proto::ProgressReport {
                shard: shard.encode(),
                data: data.0,
                is_loaded,
            }),
            Self::Answer { tenure, answer } => Kind::Answer(proto::AnswerReport {
                tenure: tenure.encode(),
                position: answer.position.encode(),
                data: answer.data.0,
                confirmed: answer.confirmed.0,
                detects_loss: answer.detects_loss,
            }),
            Self::Confirm { shard, version } => Kind::Confirm(proto::ConfirmReport {
                shard: shard.encode(),
                version: version.0,
            }),
            Self::Deleted { shard } => Kind::Deleted(shard.encode()),
            Self::Lag { shard, token, lag } => Kind::Lag(proto::LagReport {
                shard: shard.encode(),
                token: token.0,
                seq: lag.seq,
                nodes: lag.nodes.encode(),
                is_cut_off: lag.is_cut_off,
            }),
            other => unreachable!("{other:?} has no encoding"),
        };
        proto::ReplicaReport { kind: Some(kind) }
    }
}

impl Convert<proto::RouteReplica> for (NodeName, Vec<String>) {
    fn decode(replica: proto::RouteReplica) -> Decoded<Self> {
        Ok((decode(replica.node)?, replica.endpoints))
    }

    fn encode(self) -> proto::RouteReplica {
        let (node, endpoints) = (self.0.encode(), self.1);
        proto::RouteReplica { node, endpoints }
    }
}

impl Convert<proto::Route> for Route {
    fn decode(message: proto::Route) -> Decoded<Self> {
        let mut route = Self::new(
            decode(message.shard)?,
            decode(message.slots)?,
            message.epoch,
        );
        route.leader = decode(message.leader)?;
        route.replicas = decode(message.replicas)?;
        Ok(route)
    }

    fn encode(self) -> proto::Route {
        proto::Route {
            shard: self.shard.into(),
            slots: self.slots.encode(),
            epoch: self.epoch,
            leader: self.leader.encode(),
            replicas: self.replicas.encode(),
        }
    }
}

/// Encodes a session's tenures. Each poll gets the id of its shard, as assigned in the same state.
fn with_shard_ids(
    tenures: Vec<StandingTenure>,
    replicas: &[ReplicaDirective],
) -> Vec<proto::StandingTenure> {
    let assigned = replicas.iter().filter_map(|directive| match directive {
        ReplicaDirective::Host(host) => Some((&host.shard.name, host.shard.id.0)),
        _ => None,
    });
    let ids: BTreeMap<_, _> = assigned.collect();
    let encode = |standing: StandingTenure| proto::StandingTenure {
        shard_id: (ids.get(&standing.tenure.group).copied())
            .filter(|_| standing.part == Part::Polled),
        ..standing.encode()
    };
    tenures.into_iter().map(encode).collect()
}

impl Convert<proto::NodeDown> for SessionDown {
    fn decode(down: proto::NodeDown) -> Decoded<Self> {
        let (drift, node) = match &down.message {
            Some(Message::Opened(opened)) => (
                opened.drift_ppm.map(|ppm| DriftBound { ppm }),
                opened.node.clone().and_then(|it| it.try_into().ok()),
            ),
            _ => (None, None),
        };
        Ok(match down.message {
            Some(Message::ReplicaDirective(it)) => {
                Self::Replica(DirectiveSeq(it.seq), decode(it.order)?)
            }
            Some(Message::KeptAlive(mut it)) if !it.deleted_groups.is_empty() => {
                let groups = decode(std::mem::take(&mut it.deleted_groups))?;
                let message = Some(Message::KeptAlive(it));
                Self::Deleted(NodeDown::decode(proto::NodeDown { message })?, groups)
            }
            Some(Message::Standing(it)) => Self::Standing {
                directive_seq: DirectiveSeq(it.directive_seq),
                tenures: decode(it.tenures)?,
                replicas: decode(it.replicas)?,
            },
            message => match (NodeDown::decode(proto::NodeDown { message })?, drift) {
                (opened, Some(drift)) => Self::Opened(opened, drift, node),
                (plain, None) => Self::Plain(plain),
            },
        })
    }

    fn encode(self) -> proto::NodeDown {
        let message = match self {
            Self::Plain(plain) => return plain.encode(),
            Self::Opened(opened, drift, node) => {
                let mut down: proto::NodeDown = opened.encode();
                if let Some(Message::Opened(opened)) = &mut down.message {
                    opened.drift_ppm = Some(drift.ppm);
                    opened.node = node.map(String::from);
                }
                return down;
            }
            Self::Deleted(kept_alive, groups) => {
                let mut down: proto::NodeDown = kept_alive.encode();
                if let Some(Message::KeptAlive(kept_alive)) = &mut down.message {
                    kept_alive.deleted_groups = groups.into_iter().map(String::from).collect();
                }
                return down;
            }
            Self::ShardPoll(poll, shard) => {
                let mut down: proto::NodeDown = poll.encode();
                if let Some(Message::Directive(directive)) = &mut down.message
                    && let Some(proto::directive::Kind::Poll(poll)) = &mut directive.kind
                {
                    poll.shard_id = Some(shard.0);
                }
                return down;
            }
            Self::Standing {
                directive_seq,
                tenures,
                replicas,
            } => Message::Standing(proto::Standing {
                directive_seq: directive_seq.0,
                tenures: with_shard_ids(tenures, &replicas),
                replicas: replicas.encode(),
            }),
            Self::Replica(seq, directive) => {
                Message::ReplicaDirective(Box::new(proto::ReplicaDirective {
                    seq: seq.0,
                    order: directive.encode(),
                }))
            }
        };
        proto::NodeDown {
            message: Some(message),
        }
    }
}
