//! The two streams: a node's session, and a watch of groups.

use quorate_types::{ClusterId, ContractVersion, DirectiveSeq, GroupName, RequestId, Revision};

use super::{
    ApiError, ContenderSpec, Directive, GroupState, NodeSpec, Report, SessionKey, StandingTenure,
    TenureId,
};

/// Messages from a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeUp {
    /// Opens a session. `Open` or `Resume` must be the first message of a stream.
    Open {
        /// Retries with the same id open only one session.
        request_id: RequestId,
        /// The session's TTL in milliseconds.
        ttl_ms: u64,
        /// The node; `None` for a session that does not contend.
        node: Option<NodeSpec>,
        /// The lowest contract version that the node speaks.
        contract_min: ContractVersion,
        /// The highest contract version that the node speaks.
        contract_max: ContractVersion,
    },
    /// Resumes a session.
    Resume {
        /// The session.
        session: SessionKey,
        /// The newest directive up to which the node has processed all of them.
        processed: DirectiveSeq,
        /// The lowest contract version that the node speaks.
        contract_min: ContractVersion,
        /// The highest contract version that the node speaks.
        contract_max: ContractVersion,
    },
    /// Keeps the session alive.
    KeepAlive {
        /// Rises by one across all streams of the session.
        seq: u64,
        /// The sender's boot-time clock when sending, in milliseconds.
        clock_ms: u64,
        /// Must be true; otherwise the keep-alive does not count.
        healthy: bool,
    },
    /// Joins groups as a contender, or changes how the session contends.
    Contend {
        /// The session's request counter.
        request_seq: u64,
        /// The groups, with priority and configuration.
        entries: Vec<(GroupName, ContenderSpec)>,
    },
    /// Leaves groups.
    Withdraw {
        /// The session's request counter.
        request_seq: u64,
        /// The groups.
        groups: Vec<GroupName>,
    },
    /// Reports about tenures.
    Report {
        /// The session's request counter.
        request_seq: u64,
        /// The tenures and the reports about them.
        reports: Vec<(TenureId, Report)>,
    },
    /// Reports that a holder is alive but faulty.
    ReportFaulty {
        /// The session's request counter.
        request_seq: u64,
        /// The holder's tenure.
        tenure: TenureId,
        /// What is wrong; for people.
        reason: String,
    },
    /// Withdraws the report of a faulty holder.
    WithdrawReport {
        /// The session's request counter.
        request_seq: u64,
        /// The holder's tenure.
        tenure: TenureId,
    },
    /// Ends the session.
    Close {
        /// The session's request counter.
        request_seq: u64,
    },
}

/// Messages to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeDown {
    /// Answers `Open` and `Resume`. Does not allow the node to lead yet.
    Opened {
        /// The session.
        session: SessionKey,
        /// Its TTL in milliseconds.
        ttl_ms: u64,
        /// The smallest TTL with which sessions are expected to survive a change of the cluster's
        /// leader.
        ttl_ms_min_safe: u64,
        /// The contract version in use.
        contract: ContractVersion,
        /// The cluster's id.
        cluster: ClusterId,
    },
    /// Answers a keep-alive.
    KeptAlive {
        /// The number of the keep-alive.
        seq: u64,
        /// The TTL in milliseconds, counted from when that keep-alive was sent.
        ttl_ms: u64,
        /// The answer extends tenures only after every directive up to this one was processed.
        directive_seq: DirectiveSeq,
    },
    /// The session has ended, or is about to; the stream ends.
    SessionGone,
    /// The next directive.
    Directive(Directive),
    /// The full state of the session.
    Standing {
        /// The newest directive that it includes.
        directive_seq: DirectiveSeq,
        /// All tenures in which the session takes part.
        tenures: Vec<StandingTenure>,
    },
    /// The state machine has decided a request.
    RequestDone {
        /// The request.
        request_seq: u64,
        /// The result.
        outcome: Result<RequestDone, ApiError>,
    },
    /// A request may have been applied: send it again with the same counter.
    RequestUnknown {
        /// The request.
        request_seq: u64,
    },
    /// A request was not applied, and will not be.
    Refused {
        /// The request, to be sent again with the same counter. `None` if `Open` or `Resume` was
        /// refused; the stream then ends.
        request_seq: Option<u64>,
        /// The reason.
        error: ApiError,
    },
}

/// The result of a session's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestDone {
    /// The revision after the request.
    pub revision: Revision,
    /// The refused items of a batch, by position. The others took effect.
    pub refused: Vec<(u32, ApiError)>,
}

/// Watches all groups whose name starts with a prefix.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchGroups {
    /// The prefix.
    pub prefix: String,
    /// Wait for a state at least this new.
    pub min_revision: Revision,
}

/// An item of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchItem {
    /// A part of the snapshot.
    SnapshotChunk(Vec<GroupState>),
    /// The snapshot is complete. All groups that its chunks did not contain are gone.
    SnapshotEnd {
        /// The revision of the snapshot.
        revision: Revision,
    },
    /// A group changed.
    Delta {
        /// The revision; several changes can share one.
        revision: Revision,
        /// The group after the change.
        group: GroupState,
        /// Whether the group was deleted.
        deleted: bool,
    },
    /// Everything up to this revision was delivered.
    Progress {
        /// The revision.
        revision: Revision,
    },
    /// The watcher fell behind; a new snapshot follows.
    Resync {
        /// The reason; for people.
        reason: String,
    },
}
