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
        /// Where clients reach it.
        address: String,
        /// What only its agent sees, each with the way out.
        warnings: Vec<String>,
    }
}

extensible! {
    /// A database's replicas, as one of its agents sees them.
    ReportLag {
        /// The database's shard.
        shard: GroupName,
        /// Its replicas, the reporter's own first.
        replicas: Vec<ReplicaLag>,
        /// Whether the reporter's database still takes writes under an earlier agent's tenure.
        has_served_on: bool,
    }
}
