//! What one server knows beside the replicated state, for the console and for advice.

use quorate_types::{GroupName, NodeName};

use super::extensible::extensible;

extensible! {
    /// Asks a server what it has seen.
    GetHistory {
        /// Leave out what happened before this Unix time.
        since_ms: u64,
    }
}

extensible! {
    /// A server's history.
    HistoryDocument {
        /// As at `/api/v1/history`.
        json: String,
    }
}

extensible! {
    /// One replica of a managed database.
    #[derive(serde::Serialize)]
    ReplicaLag {
        /// Its node.
        node: NodeName,
        /// Its role, as `quorate redis status` names it.
        role: String,
        /// How far its offset is behind the primary's.
        lag: Option<u64>,
    }
}

extensible! {
    /// A database's replicas, as its primary's agent sees them.
    ReportLag {
        /// The database's shard.
        shard: GroupName,
        /// Its replicas.
        replicas: Vec<ReplicaLag>,
    }
}
