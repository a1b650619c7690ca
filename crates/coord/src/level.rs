//! Feature levels: what servers may write and send, so that all servers of the cluster can read it
//! (protocol, section 8).
//!
//! A release adds at most one level to those of the release before. All its new formats and
//! behaviour belong to that level. CONTRIBUTING.md, "Commands, fields and formats", says how to add
//! to it.

use quorate_text::{Message, Text};
use quorate_types::{ClusterTime, FeatureLevel, Revision};

use crate::command::{Command, Subcommand};
use crate::reply::excerpt;

/// The level of the empty state, at which every log begins.
pub const FEATURE_LEVEL_FIRST: FeatureLevel = FeatureLevel(1);

/// The lowest level at which a cluster serves. Levels below it are only replayed.
pub const FEATURE_LEVEL_MIN: FeatureLevel = FeatureLevel(4);

/// The highest level that this release can follow.
pub const FEATURE_LEVEL_MAX: FeatureLevel = FeatureLevel(5);

/// Declares [`Rule`] from rows of a name and a level.
macro_rules! rules {
    ($($(#[$doc:meta])* $rule:ident = $level:literal,)*) => {
        /// A behaviour that a feature level introduces. Below that level the older one applies,
        /// because servers of two releases must apply each entry alike.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Rule {
            $($(#[$doc])* $rule,)*
        }

        impl Rule {
            /// The level that introduces it.
            #[must_use]
            pub const fn level(self) -> FeatureLevel {
                FeatureLevel(match self { $(Self::$rule => $level,)* })
            }
        }
    };
}

rules! {
    /// Roles, approvals and the audit log.
    AccessControl = 2,
    /// Servers have keys, and sign their votes.
    MemberKeys = 2,
    /// Operations and their agents.
    Operations = 2,
    /// Sets of shards.
    Shards = 2,

    /// Shards and operations are planned outside apply. Before, the `level2` modules drive them.
    Planners = 3,
    /// Commands, stored labels and audit items have bounds on the memory and time that they take.
    SizeLimits = 3,
    /// The cluster's mode, and users' rate limits.
    OverloadModes = 3,
    /// The list of diverged writes.
    Divergences = 3,
    /// A restore also raises the revision of users and the numbers of waiting changes.
    RestoreRaisesAllNumbers = 3,
    /// A forwarded call says how many requests its server had applied, so a late one is refused.
    GuardedForwards = 3,
    /// An update of a member is refused if another has changed that member meanwhile.
    GuardedMemberUpdates = 3,
    /// A server is removed only when others have copied its audit log.
    AuditCopies = 3,
    /// A node with the ephemeral label is forgotten with its session, even if it is cordoned.
    EphemeralNodes = 3,

    /// A poll counts the answers of known voters. Before, any contender's answer counts.
    CountedPolls = 3,
    /// In a poll, the node that is to hand over loses ties.
    LeavingNodeLosesTies = 3,
    /// A node that wins a poll despite a pending handover leads for a while before the next try.
    PollWinnerKeepsLead = 3,
    /// A node that only a step excludes may be elected if no other is well.
    LastResort = 3,
    /// A cordoned or draining node that had to be elected hands over again.
    ClosedNodeHandsBack = 3,
    /// With agents, a node that failed to prepare, or exited meanwhile, gets no handover for a while.
    UnreadyNodesWait = 3,
    /// A transfer ends a preparing tenure only if a successor is there, and never with agents.
    TransferAwaitsSuccessor = 3,
    /// A transfer lapses when the node that it names fails to prepare.
    FailedTransferLapses = 3,
    /// A failed transfer from a draining node is tried again.
    DrainKeepsTransfer = 3,
    /// A drain's pending handover ends once its node is open again.
    ReopeningEndsDrain = 3,
    /// A group whose better contender is full is looked at again when another has cooled down.
    PreemptionRetries = 3,
    /// A shard's successor that has named a position must reach the released one.
    ShardSuccessorCatchesUp = 3,

    /// Shards may have replica sets.
    ReplicaSets = 3,
    /// A node deletes a copy only by an order that names it.
    ExplicitDeletions = 3,
    /// Hosts that keep losing their sessions are replaced.
    FlappingHosts = 3,
    /// A host's return causes a placement of all its sets.
    ReturnPlacesAllSets = 3,
    /// A change of a set leaves its shards' other settings alone.
    ShardsKeepOwnSettings = 3,
    /// Moves, splits and merges are refused where they could not finish.
    ReshardingChecks = 3,
    /// The new half of a split gets no leader until the nodes of its parent know of the split.
    SplitAwaitsNodes = 3,

    /// Agents are remembered with their nodes' health, also while they are away.
    NodeHealth = 3,
    /// Operations keep their steps' times, output and skips. The audit log omits the output.
    StepRecords = 3,
    /// A reported step, or its undo, is over only when its node is back.
    StepAwaitsNode = 3,
    /// A step's drain passes to another step that needs it.
    StepsShareDrains = 3,
    /// A node that had to follow for a step may lead again once the step is reported.
    BarEndsWithReport = 3,
    /// An operation on a shard excludes its split or merge, and the other way round.
    OperationsExcludeResharding = 3,

    /// A role counts for as long as a node leads, hosts or runs steps by it.
    NodeRoles = 3,
    /// The names of nodes and agents belong to their first user.
    NameOwners = 3,
    /// A key may be attached to another user's lease only if that user may write it.
    LeaseOwners = 3,
    /// Orders about shards need a role for their set only. Refusals name no other team's groups.
    TeamScopes = 3,
    /// A change of the members that adds a voter needs the approvals for reshaping.
    MemberChangesByEffect = 3,
    /// No new user may be called like anonymous callers, or like the servers.
    ReservedUserNames = 3,
    /// A user who was added without a password can be given one.
    PasswordForAnyUser = 3,
    /// `root` keeps its role while authentication is on, and only usable names count as admins.
    AdminLockoutChecks = 3,
    /// A command needs the approvals of all its effects, not only of the action that it names.
    ApprovalsByEffect = 3,
    /// Waiting changes and approvals lapse with their users, or with what they were asked about.
    ApprovalsLapse = 3,
    /// An operation waits for approvals only if all its commands can be shown.
    ApprovalsShowCommands = 3,

    /// An audit item holds only what its user did. The rest is recorded under the servers' name.
    AuditAttribution = 3,
    /// Audit items name the nodes and users that a command refers to by a number.
    AuditSubjects = 3,
    /// A revoked tenure that is released is recorded with the cause of its revocation.
    AuditRevocationCause = 3,
    /// The audit log's clock follows jumps of the wall clock at once.
    AuditClockFollowsJumps = 3,
    /// Servers record denied calls, snapshot downloads and transfers of their leader.
    ServerAuditItems = 3,
    /// All keys that the servers have had are kept, with their endorsements.
    KeyHistory = 3,
    /// A longer retention does not make deleted audit items count as missing.
    RetentionIsRemembered = 3,

    /// A step that may stop its node waits until the other nodes have shown that they are up.
    RollCalls = 4,
    /// An operation may demand that restarted nodes stay well before it takes others.
    Probation = 4,
    /// Orders about nodes and operations need a role only for the groups that those nodes serve.
    TeamOperations = 4,

    /// The cluster has a random identity, which snapshots carry.
    ClusterIdentity = 4,

    /// Leaders of replica sets report the members that lag.
    LagReports = 4,
    /// A handover prefers other successors to one that has just failed.
    FailedSuccessorsWait = 4,
    /// A holder whose health command keeps failing is replaced.
    SickHoldersAreReplaced = 4,
    /// In a group without writes, an answer at position 0 counts if its copy followed the leader.
    EmptyAnswersCountByCopy = 4,
    /// A split or merge makes way for the repair of a shard that cannot acknowledge writes.
    RepairsPrecedeGiving = 4,
    /// A replica set's first poll ignores an answer that a node gives while a step restarts it.
    RestartingFoundersAnswerLater = 4,

    /// A replica set with the option for it elects the newest data once all members have answered.
    SetsRecover = 4,
    /// All loaded copies join together a replica set that is too small to acknowledge a write.
    NewcomersJoinTogether = 4,
    /// A node that stands again with the same copy changes its endpoints and its priority.
    StandUpdatesContender = 4,
    /// A set with the option for it is neither split nor merged.
    FixedSlots = 4,

    /// The tree of ZooKeeper's protocol.
    Tree = 4,

    /// The servers record outages.
    Outages = 4,
    /// A managed database that gives up its tenure without a handover is recorded as failed.
    AuditDatabaseFailures = 4,

    /// A snapshot is a list of tagged, versioned sections.
    SnapshotSections = 5,
    /// A set's options are typed. Before, they are labels in the specs of the set and its shards.
    SetOptions = 5,
    /// A new cluster keeps an audit log, whose oldest items expire when it has grown too large.
    BoundedAuditLog = 5,
}

impl Rule {
    /// Whether it is in force at a level.
    #[must_use]
    pub fn holds_at(self, level: FeatureLevel) -> bool {
        level >= self.level()
    }
}

/// The format byte for the contents of a feature level: of log entries, peer messages, snapshots,
/// and the stored state that is digested.
#[must_use]
pub const fn format_of(level: FeatureLevel) -> u8 {
    // The first level has format 4. Only levels that this release refuses reach the maximum.
    let format = level.0.saturating_add(3);
    if format > u8::MAX as u32 {
        u8::MAX
    } else {
        format as u8
    }
}

impl Command {
    /// The level that must be in force before this may be in the log. Every variant is listed, so
    /// that a new one cannot be forgotten.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        match self {
            // A server that cannot follow the new level must not read past this entry.
            Self::RaiseFeatureLevel { level } => *level,
            Self::Access { .. } | Self::AskForMembers { .. } | Self::Decide { .. } => {
                Rule::AccessControl.level()
            }
            Self::MemberKeys { .. } | Self::Elected { .. } => Rule::MemberKeys.level(),
            Self::StartOperation { .. }
            | Self::SteerOperation { .. }
            | Self::OfferSteps { .. }
            | Self::ReportStep { .. } => Rule::Operations.level(),
            Self::CreateShards { .. }
            | Self::SteerShards { .. }
            | Self::HostShards { .. }
            | Self::ShardMerged { .. } => Rule::Shards.level(),
            Self::Shards(command) => command.feature_level(),
            Self::Operations(command) => command.feature_level(),
            Self::Names(command) => command.feature_level(),
            Self::Overload(command) => command.feature_level(),
            Self::Divergences(command) => command.feature_level(),
            Self::Audit(command) => command.feature_level(),
            Self::Tree(command) => command.feature_level(),
            Self::Identify { .. } => Rule::ClusterIdentity.level(),
            Self::OpenSession { .. }
            | Self::CloseSession { .. }
            | Self::RevokeSession { .. }
            | Self::ExpireSessions { .. }
            | Self::VacateTenures { .. }
            | Self::Advance
            | Self::CreateGroups { .. }
            | Self::UpdateGroup { .. }
            | Self::DeleteGroup { .. }
            | Self::Contend { .. }
            | Self::Withdraw { .. }
            | Self::Report { .. }
            | Self::Transfer { .. }
            | Self::AbortTransfer { .. }
            | Self::AdmitNode { .. }
            | Self::Rebalance { .. }
            | Self::ReportFaulty { .. }
            | Self::WithdrawReport { .. }
            | Self::Kv { .. }
            | Self::CompactKv { .. }
            | Self::GrantLease { .. }
            | Self::RevokeLease { .. }
            | Self::Alarm { .. }
            | Self::Auth { .. }
            | Self::MarkSilent { .. }
            | Self::UnmarkSilent { .. } => FEATURE_LEVEL_FIRST,
        }
    }
}

/// The time, revision, level and mode of a version of the state. Every subsystem may read them.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    pub(crate) time: ClusterTime,
    pub(crate) revision: Revision,
    pub(crate) level: FeatureLevel,
    /// Whether rebalancing, spreading and operations wait because of overload.
    pub(crate) is_degraded: bool,
    pub(crate) mode_changed_at: ClusterTime,
}

impl Now {
    pub(crate) fn has(self, rule: Rule) -> bool {
        rule.holds_at(self.level)
    }

    /// The revision that this apply's changes will get.
    pub(crate) fn revision_next(self) -> Revision {
        self.revision.next()
    }

    /// A message in the form that the level in force stores.
    pub(crate) fn text(self, message: Message) -> Text {
        let mut text = Text::from(message);
        text.adapt_to(self.level);
        text
    }

    /// The [`excerpt`] of a label for a refusal. Level 2 stores the whole label.
    pub(crate) fn excerpt(self, label: &str) -> String {
        if self.has(Rule::SizeLimits) {
            excerpt(label)
        } else {
            label.to_owned()
        }
    }
}
