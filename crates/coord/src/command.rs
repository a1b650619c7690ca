//! Commands, which the log carries to the state machine, and the envelope around each.

mod describe;
pub(crate) mod permissions;
mod size;
pub(crate) mod subjects;
pub(crate) mod validate;

use std::collections::{BTreeMap, BTreeSet};

use quorate_keys::{PublicKey, Signature};
use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{
    Action, ChangeNumber, ClusterTime, ContenderSpec, ContractVersion, FeatureLevel, GroupName,
    GroupSpec, NodeAdmission, NodeName, OperationNumber, OperationOrder, OperationPlan, Principal,
    ReplicaId, Report, RequestId, Revision, SessionId, SessionKey, ShardOrder, ShardSpec,
    StepResult, TenureId, Term, TraceId, TransferMode, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::access::AccessChange;
use crate::access::approvals::Decision;
use crate::access::owners::NameCommand;
use crate::audit::command::AuditCommand;
use crate::command::permissions::Needs;
use crate::divergences::DivergenceCommand;
use crate::kv::{AuthChange, KvCaller, KvOp};
use crate::operations::command::OperationCommand;
use crate::overload::OverloadCommand;
use crate::sessions::spec::NodeSpec;
use crate::shards::command::ShardCommand;
use crate::tree::TreeCommand;

/// Identifies a request, so that retries take effect once (protocol, section 7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum RequestKey {
    /// Proposed by the leader itself; never retried.
    Internal,
    /// A session's request. `seq` rises by one with each; a session has at most one outstanding.
    Session {
        /// The session.
        session: SessionKey,
        /// Its request counter, from 1.
        seq: u64,
    },
    /// A request without a session, remembered for `DEDUP_WINDOW_MS` (`DEDUP_ENTRIES_MAX` at most).
    Caller(RequestId),
    /// Never retried, and not remembered: commands of the key space. If their client misses the
    /// answer, it never learns the outcome.
    Unkeyed,
}

/// A command and its metadata (ARCHITECTURE.md).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    /// The caller.
    pub principal: Principal,
    /// Recognises retries.
    pub request: RequestKey,
    /// Follows the request through logs.
    pub trace: TraceId,
    /// The proposer's wall clock, for people.
    pub wall: WallTime,
    /// The leader's stamp: `max(last stamp, last stamp at takeover + leader's elapsed time)`.
    pub cluster_time: ClusterTime,
    /// The contract version that the caller speaks.
    pub contract: ContractVersion,
    /// The command.
    pub command: Command,
}

/// All commands of the state machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session, for a node of the service or for a caller that only waits or locks.
    OpenSession {
        /// Its time to live in milliseconds, within `TTL_MS_MIN..=TTL_MS_MAX`.
        ttl_ms: u64,
        /// The node that it belongs to.
        node: Option<NodeSpec>,
    },
    /// Ends a session at its owner's request. The owner has ended all belief before.
    CloseSession {
        /// The session.
        session: SessionKey,
    },
    /// Ends somebody else's session: its keep-alives are refused, its tenures are revoked, and it
    /// stays until the leader has waited a stretched TTL (protocol, section 3).
    RevokeSession {
        /// The session.
        session: SessionId,
    },
    /// Ends sessions whose deadline passed at the leader of `term`, and re-elects their groups.
    /// Dropped if the entry's term differs.
    ExpireSessions {
        /// The term of the leader that decided it.
        term: Term,
        /// The sessions.
        sessions: Vec<SessionKey>,
    },
    /// Ends revoked tenures that the leader of `term` waited out. Dropped if the entry's term
    /// differs.
    VacateTenures {
        /// The term of the leader that waited.
        term: Term,
        /// The tenures.
        tenures: Vec<TenureId>,
    },
    /// Advances cluster time, so that deadlines fire. The leader proposes it when one has passed.
    Advance,
    /// Creates groups; all or none.
    CreateGroups {
        /// Names and specs.
        groups: Vec<(GroupName, GroupSpec)>,
    },
    /// Replaces a group's spec.
    UpdateGroup {
        /// The group.
        group: GroupName,
        /// The new spec.
        spec: GroupSpec,
        /// Refused unless the spec was last changed at this revision.
        expected: Option<Revision>,
    },
    /// Deletes a group. If it is led, the tenure is revoked and has to end first.
    DeleteGroup {
        /// The group.
        group: GroupName,
        /// Refused unless the spec was last changed at this revision.
        expected: Option<Revision>,
    },
    /// Contends for groups, or changes how the session contends. Unknown groups are listed in the
    /// reply; the session contends for the others.
    Contend {
        /// The session.
        session: SessionKey,
        /// The groups, and how to contend for each.
        groups: Vec<(GroupName, ContenderSpec)>,
    },
    /// Stops contending. Tenures that the session holds there are handed over first.
    Withdraw {
        /// The session.
        session: SessionKey,
        /// The groups.
        groups: Vec<GroupName>,
    },
    /// Reports of a contender about tenures.
    Report {
        /// The session.
        session: SessionKey,
        /// The tenures, and a report about each.
        reports: Vec<(TenureId, Report)>,
    },
    /// Moves a group's leadership.
    Transfer {
        /// The group.
        group: GroupName,
        /// The next leader's node; if none is named, the election chooses.
        to: Option<NodeName>,
        /// Whether the holder drains first.
        mode: TransferMode,
    },
    /// Calls off a pending handover: the holder keeps leading under the same tenure.
    AbortTransfer {
        /// The group.
        group: GroupName,
    },
    /// Opens, cordons or drains a node. Remembered by the node's name, beyond its session.
    AdmitNode {
        /// The node.
        node: NodeName,
        /// The node's new state.
        admission: NodeAdmission,
    },
    /// Hands over groups of nodes that hold more than their share, respecting minimum tenures.
    Rebalance {
        /// Only groups whose name starts with this; empty for all.
        prefix: String,
        /// At most this many handovers.
        moves_max: u32,
    },
    /// Reports a holder that is alive but faulty. A quorum of such reports revokes the tenure.
    ReportFaulty {
        /// The session.
        session: SessionKey,
        /// The holder's tenure.
        tenure: TenureId,
        /// What is wrong, for people.
        reason: String,
    },
    /// Withdraws a contender's report of a faulty holder.
    WithdrawReport {
        /// The session.
        session: SessionKey,
        /// The holder's tenure.
        tenure: TenureId,
    },
    /// A put, a deletion, a transaction, or (without effect) a read of the key space, on behalf of
    /// one of its users.
    Kv {
        /// The user, if authentication is on.
        caller: Option<KvCaller>,
        /// The operation.
        op: KvOp,
    },
    /// Discards the key space's history through a revision.
    CompactKv {
        /// The user, if authentication is on.
        caller: Option<KvCaller>,
        /// The revision; negative ones are refused.
        revision: i64,
    },
    /// Opens a session without a node under an id that the caller chose.
    GrantLease {
        /// The user, if authentication is on.
        caller: Option<KvCaller>,
        /// The id, positive as a signed number.
        id: u64,
        /// Its time to live in milliseconds, raised to `LEASE_TTL_MS_MIN` if it is shorter.
        ttl_ms: u64,
    },
    /// Ends a session without a node at once, together with its keys. No tenure depends on a lease,
    /// so there is nothing to wait out.
    RevokeLease {
        /// The user, if authentication is on.
        caller: Option<KvCaller>,
        /// Its id.
        id: u64,
    },
    /// Raises or clears an alarm about a server.
    Alarm {
        /// Whether to raise or clear it.
        action: AlarmAction,
        /// The server.
        member: ReplicaId,
        /// What is wrong.
        kind: AlarmKind,
    },
    /// Changes the key space's users and roles, or turns authentication on or off.
    Auth {
        /// The user, if authentication is on.
        caller: Option<KvCaller>,
        /// The change.
        change: AuthChange,
    },
    /// Marks sessions as silent at the leader of `term`, with the time that they have left
    /// (protocol, section 2, silence marks). Dropped if the entry's term differs.
    MarkSilent {
        /// The term of the leader that heard nothing.
        term: Term,
        /// The sessions, each with the milliseconds left of its TTL when this was appended.
        marks: Vec<(SessionKey, u64)>,
    },
    /// Removes silence marks: the leader of `term` heard the sessions again. Dropped if the entry's
    /// term differs.
    UnmarkSilent {
        /// The term of the leader that heard them.
        term: Term,
        /// The sessions.
        sessions: Vec<SessionKey>,
    },
    /// Raises the feature level, once every member can follow the new one (protocol, section 8).
    RaiseFeatureLevel {
        /// The new level.
        level: FeatureLevel,
    },
    /// Changes who may do what, or turns access control on or off.
    Access {
        /// The change.
        change: AccessChange,
    },
    /// Asks for approvals of a change of the members.
    AskForMembers {
        /// What kind of change.
        action: Action,
        /// The change, for people.
        what: String,
        /// The change, for the server that makes it.
        change: String,
    },
    /// Decides about a change that waits for approvals.
    Decide {
        /// The change.
        change: ChangeNumber,
        /// The decision.
        decision: Decision,
    },
    /// Replaces the servers' public keys, which the leader gathered.
    MemberKeys {
        /// All of them.
        keys: Vec<(ReplicaId, PublicKey)>,
    },
    /// Begins a leader's term, with the votes that elected it.
    Elected {
        /// The leader.
        leader: ReplicaId,
        /// The voters, each with the signature of its vote.
        votes: Vec<(ReplicaId, Signature)>,
    },
    /// Starts an operation.
    StartOperation {
        /// What it does.
        plan: OperationPlan,
    },
    /// Pauses, resumes or aborts an operation, or changes what becomes of its steps.
    SteerOperation {
        /// The operation.
        operation: OperationNumber,
        /// What to do.
        order: OperationOrder,
    },
    /// Offers to carry out steps on a node.
    OfferSteps {
        /// The agent's session.
        session: SessionKey,
        /// The node.
        node: NodeName,
        /// Its labels.
        labels: BTreeMap<String, String>,
        /// The names of the commands that the agent knows.
        commands: BTreeSet<String>,
    },
    /// Reports what became of a step.
    ReportStep {
        /// The agent's session.
        session: SessionKey,
        /// The operation.
        operation: OperationNumber,
        /// The step.
        step: u32,
        /// The order that it is about.
        attempt: u32,
        /// What became of it.
        result: StepResult,
    },
    /// Creates a set of shards, each with a group.
    CreateShards {
        /// Its name, with which those of its groups begin.
        set: GroupName,
        /// How many.
        count: u32,
        /// How they are placed and led.
        spec: ShardSpec,
    },
    /// Moves, splits, merges or deletes shards.
    SteerShards {
        /// What to do.
        order: ShardOrder,
    },
    /// Offers a session's node as a host of a set's shards.
    HostShards {
        /// The session.
        session: SessionKey,
        /// The set.
        set: GroupName,
        /// How much each shard that the session leads adds to its node's load.
        loads: Vec<(GroupName, u32)>,
    },
    /// Ends a shard whose data the session moved to the one that it merges into.
    ShardMerged {
        /// The session, which leads both.
        session: SessionKey,
        /// The shard that ends.
        shard: GroupName,
    },
    /// A command about shards, from feature level 3 on.
    Shards(ShardCommand),
    /// A command about operations, from feature level 3 on.
    Operations(OperationCommand),
    /// A command about the owners of names, from feature level 3 on.
    Names(NameCommand),
    /// A command about load, from feature level 3 on.
    Overload(OverloadCommand),
    /// A command about divergences, from feature level 3 on.
    Divergences(DivergenceCommand),
    /// A command about the audit log, from feature level 3 on.
    Audit(AuditCommand),
    /// Gives the cluster its identity, unless it has one.
    Identify {
        /// Drawn by the leader.
        identity: quorate_types::ClusterIdentity,
    },
    /// A command about ZooKeeper's tree, from feature level 4 on.
    Tree(TreeCommand),
}

/// The commands of one subsystem, which are defined in its folder. Each also has an `apply` and
/// perhaps an `effort`, whose arguments are what that subsystem may reach.
pub(crate) trait Subcommand {
    /// The level that must be in force.
    fn feature_level(&self) -> FeatureLevel;
    /// The permission that its caller needs.
    fn needs(&self) -> Needs<'_>;
    /// How the audit log and approvals show it, and what it concerns. `None`: it is not recorded.
    fn audit(&self) -> Option<(Message, Vec<Subject>)>;
    /// Its approximate encoded size.
    fn size_bytes(&self) -> usize;
}

impl Command {
    /// The command of a subsystem that this one wraps.
    pub(crate) fn subcommand(&self) -> Option<&dyn Subcommand> {
        match self {
            Self::Shards(command) => Some(command),
            Self::Operations(command) => Some(command),
            Self::Names(command) => Some(command),
            Self::Overload(command) => Some(command),
            Self::Divergences(command) => Some(command),
            Self::Audit(command) => Some(command),
            Self::Tree(command) => Some(command),
            _ => None,
        }
    }
}

/// Whether an alarm is raised or cleared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AlarmAction {
    /// It is raised.
    Raise,
    /// It is cleared.
    Clear,
}

/// The reason of an alarm. Each restricts the key space while it is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlarmKind {
    /// The key space is full: puts, transactions with puts, and new leases are refused. Deletions
    /// and compactions are allowed.
    NoSpace,
    /// A server's data differ from the others': the key space is neither read nor written.
    Corrupt,
}
