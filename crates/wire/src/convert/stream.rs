//! The two streams.

use std::ops::RangeInclusive;

use quorate_types::{ClusterId, ContractVersion, DirectiveSeq, GroupName, Revision};

use super::{
    Convert, Decoded, Malformed, contract, decode, prefix, request_id, required, same_fields,
};
use crate::api::*;
use crate::proto::{self, node_down, node_up, watch_item};

fn contracts(min: u32, max: u32) -> Decoded<RangeInclusive<ContractVersion>> {
    if min > max {
        return Err(ApiError::invalid(format!(
            "the contract range {min} to {max} is empty"
        )));
    }
    Ok(contract(min)?..=contract(max)?)
}

fn request_seq(seq: u64) -> Decoded<u64> {
    if seq == 0 {
        Err(ApiError::invalid("`request_seq` is 0; the first is 1"))
    } else {
        Ok(seq)
    }
}

/// Checked here, so that no longer text gets into the log.
fn reason(reason: String) -> Decoded<String> {
    if (1..=REASON_BYTES_MAX).contains(&reason.len()) {
        return Ok(reason);
    }
    Err(ApiError::invalid(format!(
        "the reason has {} bytes; allowed: 1 to {REASON_BYTES_MAX}",
        reason.len()
    )))
}

impl Convert<proto::ContendEntry> for (GroupName, ContenderSpec) {
    fn decode(entry: proto::ContendEntry) -> Decoded<Self> {
        let spec = ContenderSpec {
            priority: entry.priority,
            configuration: decode(entry.configuration)?,
        };
        Ok((decode(entry.group)?, spec))
    }

    fn encode(self) -> proto::ContendEntry {
        let (group, spec) = self;
        proto::ContendEntry {
            group: group.encode(),
            priority: spec.priority,
            configuration: spec.configuration.encode(),
        }
    }
}

/// Decodes a message, and leaves the malformed items of its batch in `malformed`.
pub(super) fn sift_up(up: proto::NodeUp, malformed: &mut Malformed) -> Decoded<NodeUp> {
    use node_up::Message;
    Ok(match required(up.message, "message")? {
        Message::Open(open) => {
            let contracts = contracts(open.contract_min, open.contract_max)?;
            NodeUp::Open {
                request_id: request_id(&open.request_id)?,
                ttl_ms: open.ttl_ms,
                node: decode(open.node)?,
                contract_min: *contracts.start(),
                contract_max: *contracts.end(),
            }
        }
        Message::Resume(resume) => {
            let contracts = contracts(resume.contract_min, resume.contract_max)?;
            NodeUp::Resume {
                session: decode(resume.session)?,
                processed: DirectiveSeq(resume.processed),
                contract_min: *contracts.start(),
                contract_max: *contracts.end(),
            }
        }
        Message::KeepAlive(proto::KeepAlive {
            seq,
            clock_ms,
            healthy,
        }) => NodeUp::KeepAlive {
            seq,
            clock_ms,
            healthy,
        },
        Message::Contend(contend) => {
            let entries = malformed.sift("groups", contend.entries)?;
            NodeUp::Contend {
                request_seq: request_seq(contend.request_seq)?,
                entries,
            }
        }
        Message::Withdraw(withdraw) => {
            let groups = malformed.sift("groups", withdraw.groups)?;
            NodeUp::Withdraw {
                request_seq: request_seq(withdraw.request_seq)?,
                groups,
            }
        }
        Message::Report(reports) => {
            let request_seq = request_seq(reports.request_seq)?;
            NodeUp::Report {
                request_seq,
                reports: malformed.sift("reports", reports.reports)?,
            }
        }
        Message::ReportFaulty(report) => NodeUp::ReportFaulty {
            request_seq: request_seq(report.request_seq)?,
            tenure: decode(report.tenure)?,
            reason: reason(report.reason)?,
        },
        Message::WithdrawReport(withdraw) => NodeUp::WithdrawReport {
            request_seq: request_seq(withdraw.request_seq)?,
            tenure: decode(withdraw.tenure)?,
        },
        Message::Close(close) => NodeUp::Close {
            request_seq: request_seq(close.request_seq)?,
        },
    })
}

impl Convert<proto::NodeUp> for NodeUp {
    fn decode(up: proto::NodeUp) -> Decoded<Self> {
        let mut malformed = Malformed::default();
        let up = sift_up(up, &mut malformed)?;
        malformed.check().map(|()| up)
    }

    fn encode(self) -> proto::NodeUp {
        use node_up::Message;
        let message = match self {
            Self::Open {
                request_id,
                ttl_ms,
                node,
                contract_min,
                contract_max,
            } => Message::Open(proto::Open {
                request_id: request_id.0.to_be_bytes().to_vec(),
                ttl_ms,
                node: node.encode(),
                contract_min: contract_min.0,
                contract_max: contract_max.0,
            }),
            Self::Resume {
                session,
                processed,
                contract_min,
                contract_max,
            } => Message::Resume(proto::Resume {
                session: session.encode(),
                processed: processed.0,
                contract_min: contract_min.0,
                contract_max: contract_max.0,
            }),
            Self::KeepAlive {
                seq,
                clock_ms,
                healthy,
            } => Message::KeepAlive(proto::KeepAlive {
                seq,
                clock_ms,
                healthy,
            }),
            Self::Contend {
                request_seq,
                entries,
            } => Message::Contend(proto::Contend {
                request_seq,
                entries: entries.encode(),
            }),
            Self::Withdraw {
                request_seq,
                groups,
            } => Message::Withdraw(proto::Withdraw {
                request_seq,
                groups: groups.encode(),
            }),
            Self::Report {
                request_seq,
                reports,
            } => Message::Report(proto::Reports {
                request_seq,
                reports: reports.encode(),
            }),
            Self::ReportFaulty {
                request_seq,
                tenure,
                reason,
            } => Message::ReportFaulty(proto::ReportFaulty {
                request_seq,
                tenure: tenure.encode(),
                reason,
            }),
            Self::WithdrawReport {
                request_seq,
                tenure,
            } => Message::WithdrawReport(proto::WithdrawReport {
                request_seq,
                tenure: tenure.encode(),
            }),
            Self::Close { request_seq } => Message::Close(proto::Close { request_seq }),
        };
        proto::NodeUp {
            message: Some(message),
        }
    }
}

impl Convert<proto::NodeDown> for NodeDown {
    fn decode(down: proto::NodeDown) -> Decoded<Self> {
        use node_down::Message;
        Ok(match required(down.message, "message")? {
            Message::Opened(opened) => Self::Opened {
                session: decode(opened.session)?,
                ttl_ms: opened.ttl_ms,
                ttl_ms_min_safe: opened.ttl_ms_min_safe,
                contract: contract(opened.contract)?,
                cluster: ClusterId(opened.cluster_id),
            },
            Message::KeptAlive(proto::KeptAlive {
                seq,
                ttl_ms,
                directive_seq,
                ..
            }) => Self::KeptAlive {
                seq,
                ttl_ms,
                directive_seq: DirectiveSeq(directive_seq),
            },
            Message::SessionGone(proto::SessionGone {}) => Self::SessionGone,
            Message::ReplicaDirective(_) => {
                return Err(ApiError::invalid(
                    "a directive about a shard needs `SessionDown`",
                ));
            }
            Message::Directive(message) => Self::Directive(decode(message)?),
            Message::Standing(message) => Self::Standing {
                directive_seq: DirectiveSeq(message.directive_seq),
                tenures: decode(message.tenures)?,
            },
            Message::RequestDone(done) => {
                let outcome = match done.error {
                    Some(error) => Err(decode(error)?),
                    None => Ok(RequestDone {
                        revision: Revision(done.revision),
                        refused: decode(done.refused)?,
                    }),
                };
                Self::RequestDone {
                    request_seq: done.request_seq,
                    outcome,
                }
            }
            Message::RequestUnknown(unknown) => Self::RequestUnknown {
                request_seq: unknown.request_seq,
            },
            Message::Refused(proto::Refused { request_seq, error }) => Self::Refused {
                request_seq,
                error: decode(error)?,
            },
        })
    }

    fn encode(self) -> proto::NodeDown {
        use node_down::Message;
        let message = match self {
            Self::Opened {
                session,
                ttl_ms,
                ttl_ms_min_safe,
                contract,
                cluster,
            } => Message::Opened(proto::Opened {
                session: session.encode(),
                ttl_ms,
                ttl_ms_min_safe,
                contract: contract.0,
                cluster_id: cluster.0,
                drift_ppm: None,
                node: None,
            }),
            Self::KeptAlive {
                seq,
                ttl_ms,
                directive_seq,
            } => Message::KeptAlive(proto::KeptAlive {
                seq,
                ttl_ms,
                directive_seq: directive_seq.0,
                deleted_groups: Vec::new(),
            }),
            Self::SessionGone => Message::SessionGone(proto::SessionGone {}),
            Self::Directive(message) => Message::Directive(message.encode()),
            Self::Standing {
                directive_seq,
                tenures,
            } => Message::Standing(proto::Standing {
                directive_seq: directive_seq.0,
                tenures: tenures.encode(),
                replicas: Vec::new(),
            }),
            Self::RequestDone {
                request_seq,
                outcome,
            } => Message::RequestDone(match outcome {
                Ok(RequestDone { revision, refused }) => proto::RequestDone {
                    request_seq,
                    revision: revision.0,
                    refused: refused.encode(),
                    error: None,
                },
                Err(error) => proto::RequestDone {
                    request_seq,
                    revision: 0,
                    refused: Vec::new(),
                    error: error.encode(),
                },
            }),
            Self::RequestUnknown { request_seq } => {
                Message::RequestUnknown(proto::RequestUnknown { request_seq })
            }
            Self::Refused { request_seq, error } => Message::Refused(proto::Refused {
                request_seq,
                error: error.encode(),
            }),
        };
        proto::NodeDown {
            message: Some(message),
        }
    }
}

same_fields! {
    WatchGroups <=> WatchGroupsRequest if check_watch { prefix, min_revision }
}

fn check_watch(mut request: proto::WatchGroupsRequest) -> Decoded<proto::WatchGroupsRequest> {
    request.prefix = prefix(request.prefix)?;
    Ok(request)
}

impl Convert<proto::WatchItem> for WatchItem {
    fn decode(item: proto::WatchItem) -> Decoded<Self> {
        use watch_item::Item;
        Ok(match required(item.item, "item")? {
            Item::SnapshotChunk(chunk) => Self::SnapshotChunk(decode(chunk.groups)?),
            Item::SnapshotEnd(proto::SnapshotEnd { revision }) => Self::SnapshotEnd {
                revision: Revision(revision),
            },
            Item::Delta(proto::Delta {
                revision,
                group,
                deleted,
            }) => Self::Delta {
                revision: Revision(revision),
                group: decode(group)?,
                deleted,
            },
            Item::Progress(proto::Progress { revision }) => Self::Progress {
                revision: Revision(revision),
            },
            Item::Resync(proto::Resync { reason }) => Self::Resync { reason },
        })
    }

    fn encode(self) -> proto::WatchItem {
        use watch_item::Item;
        let item = match self {
            Self::SnapshotChunk(groups) => Item::SnapshotChunk(proto::SnapshotChunk {
                groups: groups.encode(),
            }),
            Self::SnapshotEnd { revision } => Item::SnapshotEnd(proto::SnapshotEnd {
                revision: revision.0,
            }),
            Self::Delta {
                revision,
                group,
                deleted,
            } => Item::Delta(proto::Delta {
                revision: revision.0,
                group: group.encode(),
                deleted,
            }),
            Self::Progress { revision } => Item::Progress(proto::Progress {
                revision: revision.0,
            }),
            Self::Resync { reason } => Item::Resync(proto::Resync { reason }),
        };
        proto::WatchItem { item: Some(item) }
    }
}
