//! Histories and reports of lag.

use super::{Decoded, both_ways, group_name, node_name};
use crate::api::{ApiError, GetHistory, HistoryDocument, ReplicaLag, ReportLag};
use crate::proto;

both_ways!(
    GetHistory,
    GetHistoryRequest,
    |it| Self::new(it.since_ms),
    |it| Self {
        since_ms: it.since_ms
    }
);
both_ways!(
    HistoryDocument,
    GetHistoryReply,
    |it| Self::new(it.json),
    |it| Self { json: it.json }
);
both_ways!(
    ReplicaLag,
    ReplicaLag,
    |it| Self::new(node_name(&it.node)?, it.role, it.lag),
    |it| Self {
        node: it.node.to_string(),
        role: it.role,
        lag: it.lag
    }
);
both_ways!(
    ReportLag,
    ReportLagRequest,
    |it| Self::new(
        group_name(&it.shard)?,
        it.replicas
            .into_iter()
            .map(TryInto::try_into)
            .collect::<Decoded<_>>()?
    ),
    |it| Self {
        shard: it.shard.to_string(),
        replicas: it.replicas.into_iter().map(Into::into).collect()
    }
);
