//! Tenures and directives.

use quorate_types::{DirectiveSeq, FencingToken};

use super::{
    Convert, Decoded, decode, missing, required, required_field, same_fields, same_variants,
    spec_size,
};
use crate::api::*;
use crate::proto::{self, directive, report};

same_variants!(
    Phase,
    "phase",
    [Vacant, Polling, Preparing, Active, Draining, Revoking]
);
same_variants!(
    Cause,
    "cause",
    [
        Elected,
        Polled,
        Ready,
        Released,
        Expired,
        Closed,
        Ordered,
        WaitedOut,
        Overdue,
        Failed,
        Aborted,
        Rebalanced,
        Withdrawn,
        Deleted,
        SessionRevoked,
        Deposed,
    ]
);
same_variants!(
    Part,
    "part",
    [
        Polled, Answered, Preparing, Active, Draining, Revoking, Successor
    ]
);

same_fields! {
    SessionKey <=> SessionKey if check_session { id, created }
    TenureId <=> TenureId if check_tenure { group, incarnation, number }
    Predecessor <=> Predecessor { number, outcome, position }
    FaultReport <=> FaultReport { session, node, reason, at_ms }
}

required_field!(SessionKey, proto::SessionKey, "session");
required_field!(TenureId, proto::TenureId, "tenure");

fn check_session(key: proto::SessionKey) -> Decoded<proto::SessionKey> {
    match key.id {
        0 => Err(missing("session.id")),
        _ => Ok(key),
    }
}

fn check_tenure(id: proto::TenureId) -> Decoded<proto::TenureId> {
    match id.number {
        0 => Err(missing("tenure.number")),
        _ => Ok(id),
    }
}

/// Its `shard_id` is added with the rest of a [`SessionDown`].
impl Convert<proto::StandingTenure> for StandingTenure {
    fn decode(standing: proto::StandingTenure) -> Decoded<Self> {
        Ok(Self {
            tenure: decode(standing.tenure)?,
            part: decode(standing.part)?,
            token: decode(standing.token)?,
            predecessor: decode(standing.predecessor)?,
            deadline_ms: standing.deadline_ms,
            successor: decode(standing.successor)?,
        })
    }

    fn encode(self) -> proto::StandingTenure {
        proto::StandingTenure {
            tenure: self.tenure.encode(),
            part: self.part.encode(),
            token: self.token.encode(),
            predecessor: self.predecessor.encode(),
            deadline_ms: self.deadline_ms,
            successor: self.successor.encode(),
            shard_id: None,
        }
    }
}

impl Convert<proto::Directive> for Directive {
    fn decode(directive: proto::Directive) -> Decoded<Self> {
        use directive::Kind;
        let kind = match required(directive.kind, "directive.kind")? {
            Kind::Poll(poll) => DirectiveKind::Poll {
                token: FencingToken(poll.token),
                deadline_ms: poll.deadline_ms,
            },
            Kind::Prepare(prepare) => DirectiveKind::Prepare {
                token: FencingToken(prepare.token),
                deadline_ms: prepare.deadline_ms,
                predecessor: decode(prepare.predecessor)?,
            },
            Kind::Activate(activate) => DirectiveKind::Activate {
                token: FencingToken(activate.token),
                predecessor: decode(activate.predecessor)?,
            },
            Kind::CatchUp(proto::CatchUp {}) => DirectiveKind::CatchUp,
            Kind::StandBy(proto::StandBy {}) => DirectiveKind::StandBy,
            Kind::Drain(proto::Drain {
                deadline_ms,
                successor,
            }) => DirectiveKind::Drain {
                deadline_ms,
                successor: decode(successor)?,
            },
            Kind::Continue(proto::Continue {}) => DirectiveKind::Continue,
            Kind::Revoke(proto::Revoke {}) => DirectiveKind::Revoke,
            Kind::Ended(proto::Ended { cause }) => DirectiveKind::Ended {
                cause: decode(cause)?,
            },
        };
        Ok(Self {
            seq: DirectiveSeq(directive.seq),
            tenure: decode(directive.tenure)?,
            kind,
        })
    }

    fn encode(self) -> proto::Directive {
        use directive::Kind;
        let kind = match self.kind {
            DirectiveKind::Poll { token, deadline_ms } => Kind::Poll(proto::Poll {
                token: token.0,
                deadline_ms,
                shard_id: None,
            }),
            DirectiveKind::Prepare {
                token,
                deadline_ms,
                predecessor,
            } => Kind::Prepare(proto::Prepare {
                token: token.0,
                deadline_ms,
                predecessor: predecessor.encode(),
            }),
            DirectiveKind::Activate { token, predecessor } => Kind::Activate(proto::Activate {
                token: token.0,
                predecessor: predecessor.encode(),
            }),
            DirectiveKind::CatchUp => Kind::CatchUp(proto::CatchUp {}),
            DirectiveKind::StandBy => Kind::StandBy(proto::StandBy {}),
            DirectiveKind::Drain {
                deadline_ms,
                successor,
            } => Kind::Drain(proto::Drain {
                deadline_ms,
                successor: successor.encode(),
            }),
            DirectiveKind::Continue => Kind::Continue(proto::Continue {}),
            DirectiveKind::Revoke => Kind::Revoke(proto::Revoke {}),
            DirectiveKind::Ended { cause } => Kind::Ended(proto::Ended {
                cause: cause.encode(),
            }),
        };
        proto::Directive {
            seq: self.seq.0,
            tenure: self.tenure.encode(),
            kind: Some(kind),
        }
    }
}

impl Convert<proto::Report> for (TenureId, Report) {
    fn decode(report: proto::Report) -> Decoded<Self> {
        use report::Kind;
        let kind = match required(report.kind, "report.kind")? {
            Kind::Polled(position) => Report::Polled {
                position: Position(position),
            },
            Kind::Ready(position) => Report::Ready {
                position: Position(position),
            },
            Kind::Failed(proto::Failed {}) => Report::Failed,
            Kind::Released(proto::Released { position }) => Report::Released {
                position: position.map(Position),
            },
            Kind::Declined(proto::Declined {}) => Report::Declined,
        };
        Ok((decode(report.tenure)?, kind))
    }

    fn encode(self) -> proto::Report {
        use report::Kind;
        let (tenure, report) = self;
        let kind = match report {
            Report::Polled { position } => Kind::Polled(position.0),
            Report::Ready { position } => Kind::Ready(position.0),
            Report::Failed => Kind::Failed(proto::Failed {}),
            Report::Released { position } => Kind::Released(proto::Released {
                position: position.map(|p| p.0),
            }),
            Report::Declined => Kind::Declined(proto::Declined {}),
        };
        proto::Report {
            tenure: tenure.encode(),
            kind: Some(kind),
        }
    }
}

/// A missing field means that nothing is published.
impl Convert<Option<proto::ProposedConfiguration>> for ProposedConfiguration {
    fn decode(configuration: Option<proto::ProposedConfiguration>) -> Decoded<Self> {
        let configuration = configuration.unwrap_or_default();
        spec_size("the proposed configuration", &configuration)?;
        Ok(Self {
            endpoints: configuration.endpoints,
            metadata: decode(configuration.metadata)?,
        })
    }

    fn encode(self) -> Option<proto::ProposedConfiguration> {
        Some(proto::ProposedConfiguration {
            endpoints: self.endpoints,
            metadata: self.metadata.encode(),
        })
    }
}
