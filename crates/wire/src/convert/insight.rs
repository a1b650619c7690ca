//! Histories and reports of lag.

use super::{Convert, Decoded, same_fields};
use crate::api::{GetHistory, HistoryDocument, ReplicaLag, ReportLag};
use crate::proto;

same_fields! {
    GetHistory <=> GetHistoryRequest { since_ms }
    HistoryDocument <=> GetHistoryReply { json }
    ReplicaLag <=> ReplicaLag { node, role, lag, address, warnings }
    ReportLag <=> ReportLagRequest { shard, replicas, has_served_on }
}
