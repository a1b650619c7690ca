//! The messages, as data. Names of variants and fields are stored: add new ones, rename none.

#![expect(missing_docs, reason = "`english` says what each variant means")]

use quorate_types::{
    AccessGrant, Action, ApprovalRule, ChangeNumber, ClusterMode, DivergenceOrder, GroupName,
    NodeAdmission, NodeName, OperationNumber, OperationOrder, Outage, Principal, ReplicaId,
    RequestId, SessionId, SessionKey, TailRange, TailState, TransferMode, WriteCounts,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::Field;

type Members = serde_json::Map<String, serde_json::Value>;

/// Declares [`Message`], and how it is read.
///
/// Serde's reader of tagged enums copies its whole buffered deserializer for each variant, which
/// makes megabytes of code. This one has a function for each type of field.
macro_rules! messages {
    ($(
        $(#[$doc:meta])*
        $variant:ident $({ $($(#[$field_doc:meta])* $field:ident: $type:ty,)* })?,
    )*) => {
        /// A reason for a refusal or a pause, or a change for the audit log.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "snake_case", try_from = "Members")]
        pub enum Message {
            $($(#[$doc])* $variant $({ $($(#[$field_doc])* $field: $type,)* })?,)*
        }

        #[derive(Deserialize)]
        #[serde(variant_identifier, rename_all = "snake_case")]
        enum Kind {
            $($variant,)*
        }

        impl TryFrom<Members> for Message {
            type Error = serde_json::Error;

            fn try_from(mut members: Members) -> serde_json::Result<Self> {
                Ok(match take(&mut members, "kind")? {
                    $(Kind::$variant => Self::$variant $({
                        $($field: take(&mut members, stringify!($field))?,)*
                    })?,)*
                })
            }
        }
    };
}

/// A missing member reads as `null`, so only an `Option` may be missing.
fn take<T: DeserializeOwned>(members: &mut Members, name: &str) -> serde_json::Result<T> {
    serde_json::from_value(members.remove(name).unwrap_or_default())
}

messages! {
    // Values and limits.
    Quantity {
        of: Quantity,
    },
    Number {
        value: u64,
    },
    Milliseconds {
        value: u64,
    },
    Verbatim {
        value: String,
    },
    Quoted {
        value: String,
    },
    Character {
        value: char,
    },
    Between {
        min: u64,
        max: u64,
    },
    AtMost {
        max: u64,
    },
    AtLeast {
        min: u64,
    },
    /// Without the list, which a later release may extend.
    ApprovableActions,
    ApproverRoles,
    WaitingChangesLimit {
        max: u64,
    },
    ApprovalTimeLimit,
    RetentionLimit,
    NoControlCharacters,
    NoAnonymousUser,
    NoAdminPrefix,
    NoRequestKey,
    CallerRequestKey {
        id: RequestId,
    },
    SessionRequestKey {
        session: SessionKey,
        seq: u64,
    },

    // Refusals about groups.
    NotContending,
    SessionRevoked,
    Withdrawn,
    NodeNotOpen {
        admission: NodeAdmission,
    },
    LacksLabel {
        key: String,
        value: String,
    },
    TenureLimit {
        limit: u32,
    },
    PreparingLimit {
        limit: u32,
    },
    BehindPredecessor {
        position: u64,
        required: u64,
    },
    NoHolder,
    NoHandover,
    CannotBeReady,
    CannotRelease,
    CannotDecline,
    NotPolled,
    CannotFail,
    ReportsItself,
    DeposingOff,
    HolderNotActive,
    RevocationFinal,

    // Refusals about shards.
    NotAHost,
    ShardNotDeletable,
    NotAShard,
    HandoverNeeded,
    ShardUnsettled,
    ShardUnplaced,
    HasReplica {
        node: NodeName,
    },
    HasNoReplica {
        node: NodeName,
    },
    HostNotInSet {
        node: NodeName,
    },
    HostDrained {
        node: NodeName,
    },
    HostAway {
        node: NodeName,
    },
    SpreadConflict {
        label: String,
        value: String,
    },
    SingleSlot,
    LastShard,
    NotMerging,
    NotLeadingBoth,

    // Refusals, pauses and progress of operations.
    StepNotSkippable {
        step: u32,
    },
    StageFinal {
        stage: String,
    },
    PausedBy {
        user: Principal,
    },
    ClusterRestored,
    StepsFailed {
        step: usize,
        node: Option<NodeName>,
        others: usize,
    },
    StepEnded {
        operation: OperationNumber,
        title: String,
        step: u32,
        node: Option<NodeName>,
        end: StepEnd,
        /// Whether it is about the step's undo.
        undoes: bool,
    },
    OperationPaused {
        operation: OperationNumber,
        title: String,
        reason: Box<Message>,
    },
    OperationDone {
        operation: OperationNumber,
        title: String,
    },
    OperationUndone {
        operation: OperationNumber,
        title: String,
    },

    // Commands, as the audit log and approvals show them.
    CreateGroup {
        group: GroupName,
    },
    CreateGroups {
        count: usize,
        first: GroupName,
        last: GroupName,
    },
    CreateNoGroups,
    UpdateGroup {
        group: GroupName,
    },
    DeleteGroup {
        group: GroupName,
    },
    Transfer {
        group: GroupName,
        to: Option<NodeName>,
        mode: TransferMode,
    },
    AbortTransfer {
        group: GroupName,
    },
    Rebalance {
        prefix: String,
    },
    AdmitNode {
        node: NodeName,
        admission: NodeAdmission,
    },
    EndSession {
        session: SessionId,
    },
    ActForSession {
        session: SessionId,
    },
    RaiseAlarm {
        alarm: String,
        member: ReplicaId,
    },
    ClearAlarm {
        alarm: String,
        member: ReplicaId,
    },
    StartOperation {
        title: String,
        steps: usize,
    },
    SteerOperation {
        operation: OperationNumber,
        order: OperationOrder,
    },
    CreateShards {
        set: GroupName,
        count: u32,
    },
    MoveShard {
        shard: GroupName,
        from: NodeName,
        to: NodeName,
    },
    RebalanceShards {
        set: GroupName,
    },
    DrainHost {
        node: NodeName,
    },
    FillHost {
        node: NodeName,
    },
    SplitShard {
        shard: GroupName,
    },
    MergeShard {
        shard: GroupName,
    },
    DeleteShards {
        set: GroupName,
    },
    ChangeShards {
        set: GroupName,
        replicas: u32,
    },
    OtherChange,
    Members {
        voters: Vec<String>,
        outgoing: Option<Vec<String>>,
        learners: Vec<String>,
        witnesses: Vec<String>,
    },

    // Changes of access control.
    AskForApprovals {
        change: ChangeNumber,
        command: Box<Message>,
    },
    Approve {
        change: ChangeNumber,
    },
    Reject {
        change: ChangeNumber,
    },
    Override {
        change: ChangeNumber,
        reason: String,
    },
    Grant {
        user: Principal,
        grant: AccessGrant,
    },
    Revoke {
        user: Principal,
        grant: AccessGrant,
    },
    AccessControl {
        is_on: bool,
    },
    Require {
        action: Action,
        rule: Option<ApprovalRule>,
    },
    Record {
        is_on: bool,
    },
    RecordKeys {
        prefix: String,
        is_on: bool,
    },
    KeepRecord {
        kept_ms: Option<u64>,
    },
    Authentication {
        is_on: bool,
    },
    AddUser {
        name: String,
    },
    DeleteUser {
        name: String,
    },
    ChangePassword {
        name: String,
    },
    GrantRole {
        user: String,
        role: String,
    },
    RevokeRole {
        user: String,
        role: String,
    },
    AddRole {
        name: String,
    },
    DeleteRole {
        name: String,
    },
    GrantPermission {
        role: String,
    },
    RevokePermission {
        role: String,
    },

    // From feature level 3 on.
    NotAMember,
    HostedWithoutSets {
        node: NodeName,
    },
    HostedWithSets,
    ReshardingUnfinished,
    ReplicasStillLoad,
    SetRestored,
    NoLossToAccept,
    AcceptLoss {
        name: GroupName,
    },
    Recovered {
        name: GroupName,
        node: NodeName,
    },
    ReleaseName {
        node: NodeName,
    },
    PolicyOfSet,
    InStep,
    NotWell,
    Lagging,
    InOperation {
        operation: OperationNumber,
    },
    GroupReshards {
        group: GroupName,
    },
    PlanOutdated {
        group: GroupName,
    },
    StepRunsOrIsOver {
        step: u32,
    },
    CannotResume {
        why: Box<Message>,
    },
    IsCancelled,
    OutdatedByRestore,
    StepContradicts {
        step: usize,
    },
    CanaryDone {
        steps: u32,
    },
    NoProgress {
        ms: u64,
    },
    CancelOperation {
        operation: OperationNumber,
    },
    ExcludeNode {
        operation: OperationNumber,
        node: NodeName,
    },
    ForgetAgent {
        node: NodeName,
    },
    OperationCancelled {
        operation: OperationNumber,
        title: String,
    },
    OperationEndedWithSkips {
        operation: OperationNumber,
        title: String,
        undoes: bool,
        skipped: usize,
    },
    ServerOverloaded {
        server: ReplicaId,
        why: String,
    },
    OverloadOver {
        server: ReplicaId,
    },
    PinMode {
        mode: Option<ClusterMode>,
    },
    LimitRate {
        user: Principal,
        per_second: u32,
    },
    ReportTail {
        shard: GroupName,
        node: NodeName,
        range: Box<TailRange>,
        state: TailState,
        counts: Box<WriteCounts>,
    },
    SteerDivergence {
        id: u64,
        shard: GroupName,
        order: DivergenceOrder,
    },
    NoSuchDivergence,
    DivergenceIs {
        state: TailState,
    },
    DivergenceIsBusy,
    NoRoomToLead,
    Detailed {
        summary: Box<Message>,
        fields: Vec<Field>,
        omitted: usize,
    },
    Denied {
        user: Option<Principal>,
        call: String,
        count: u64,
    },
    DownloadSnapshot,
    Restored {
        items: u64,
        root: String,
    },
    LacksRole,
    NoReservedUser,
    ManagedDatabase,
    TransferLeader {
        to: Option<u64>,
    },
    ResizeSet {
        set: GroupName,
        node: NodeName,
        is_added: bool,
        replicas: u32,
    },
    ListZnodes,
    ImportZnodes {
        count: u64,
        clears: bool,
    },
    WriteZnode {
        path: String,
        request: ZnodeWrite,
        session: SessionId,
        address: String,
    },
    EphemeralZnodeEnded {
        path: String,
        session: SessionId,
    },
    ZnodeExpired {
        path: String,
    },
    FixedSlots,
    Outage {
        outage: Box<Outage>,
    },
    UpdateSetOptions {
        set: GroupName,
    },
}

/// A request of ZooKeeper's protocol that changes a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ZnodeWrite {
    Create,
    Delete,
    SetData,
    SetAcl,
}

/// How an attempt at a step of an operation ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StepEnd {
    Done,
    Undone,
    Failed(String),
    /// Its agent reported success. The step ends once its node is back.
    Reported,
    /// An operator left it out after it was ordered.
    Skipped,
    /// Its order was taken back.
    Interrupted,
}

/// An input that has limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Quantity {
    SessionTtl,
    Alarms,
    Groups,
    Reports,
    NodeWeight,
    NodeSpecSize,
    PrepareDeadline,
    HandoverDeadline,
    MinimumTenure,
    Cooldown,
    CooldownMax,
    GroupWeight,
    DeposeQuorum,
    DeposeWindow,
    PreferredLabels,
    PollAnswers,
    GroupSpecSize,
    ReasonSize,
    ReasonCharacter,
    ConfigurationSize,
    FeatureLevel,
    KvRequestKey,
    ShardHosts,
    Replicas,
    ShardAnswers,
    LoadsMax,
    AwayMax,
    Shards,
    SetNameSize,
    Steps,
    NodesAtOnce,
    Tries,
    NodesPerLabel,
    StepArguments,
    Operations,
    Step,
    AgentCommands,
    Retention,
    RecordedPrefixSize,
    RecordedPrefixes,
    ApprovedAction,
    Approvals,
    ApprovalTime,
    ApproverRole,
    WaitingChanges,
    User,
    AdminPrefix,
    GrantPrefixSize,
    Canaries,
    StepDelay,
    WaitMax,
    WindowDays,
    WindowOpening,
    WindowLength,
    RateLimits,
    Stages,
    TitleSize,
    StageNameSize,
    TailTextSize,
    OpenDivergences,
    ApprovedCommandsSize,
    ReplicaEndpoints,
    ReplicaEndpointsSize,
    SetSpecsSize,
    HostLabelsSize,
    TxnAnswerKeys,
    TxnVisits,
    SettleTime,
}
