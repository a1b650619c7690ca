//! Replies to commands.

use quorate_text::{Message, Quantity, Text};
use quorate_types::{
    AccessGrant, AccessRole, Action, ChangeNumber, FeatureLevel, GroupName, NodeName,
    OperationNumber, OrNone, Principal, Revision, SessionId, SessionKey, TenureId,
};
use serde::{Deserialize, Serialize};

use crate::kv::{AuthError, KvError, KvOpReply};
use crate::tree::{ErrorCode, TreeReply};

/// How much of a label a message repeats.
const EXCERPT_BYTES: usize = 100;

/// A command's outcome. Kept for retries, so it stays small.
pub type Outcome = Result<Reply, Rejection>;

/// What a command did.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// It took effect, or there was nothing to change.
    Done {
        /// The revision after it.
        revision: Revision,
    },
    /// A session was opened.
    SessionOpened {
        /// Its identity.
        session: SessionKey,
        /// Its TTL in milliseconds.
        ttl_ms: u64,
    },
    /// A batch took effect, except for these entries.
    Partly {
        /// The revision after it.
        revision: Revision,
        /// The refused entries: position in the batch, and reason.
        refused: Vec<(u32, Rejection)>,
    },
    /// Handovers were started.
    Moving {
        /// The revision after it.
        revision: Revision,
        /// The number of handovers.
        moves: u32,
    },
    /// The result of an operation on the key space.
    Kv {
        /// The key-value revision after it.
        revision: u64,
        /// The operation's answer.
        reply: Box<KvOpReply>,
    },
    /// History was compacted.
    Compacted {
        /// The key-value revision; compaction does not change it.
        revision: u64,
    },
    /// A lease was granted.
    LeaseGranted {
        /// The session behind it.
        session: SessionKey,
        /// Its TTL in milliseconds.
        ttl_ms: u64,
    },
    /// A lease was revoked and its keys deleted.
    LeaseRevoked {
        /// The key-value revision after it.
        revision: u64,
    },
    /// An alarm was raised or cleared.
    Alarmed {
        /// Whether it was on before.
        was_on: bool,
    },
    /// Users or roles were changed.
    AuthChanged {
        /// The revision of users and roles after it.
        auth_revision: u64,
    },
    /// A change that waited for approvals was approved, or made.
    Decided {
        /// The revision after it.
        revision: Revision,
        /// How many approvals are still missing; 0: it was made.
        missing: u32,
        /// A change of the members, which the server that gets this makes now.
        members: Option<String>,
    },
    /// An operation was started.
    OperationStarted {
        /// The revision after it.
        revision: Revision,
        /// Its number.
        number: OperationNumber,
    },
    /// The result of a command about the tree.
    Tree(TreeReply),
}

/// Why a command did nothing. Messages name the object, and what was expected and found.
///
/// Refusals are remembered for retries, so their fields are part of the replicated state and
/// hold no sentences. The `#[error]` texts are not stored, and can be reworded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// There is no such group. Create it first.
    #[error("group {group:?} does not exist")]
    UnknownGroup {
        /// Its name.
        group: GroupName,
    },
    /// There is already such a group.
    #[error("group {group:?} already exists since revision {created}")]
    GroupExists {
        /// Its name.
        group: GroupName,
        /// The revision at which it was created.
        created: Revision,
    },
    /// The group is being deleted.
    #[error("group {group:?} is being deleted")]
    GroupDeleting {
        /// Its name.
        group: GroupName,
    },
    /// The session does not exist, or no longer. Its tenures are over; open a new one.
    #[error("session {session} expired, was closed, or never was")]
    UnknownSession {
        /// Its id.
        session: SessionId,
    },
    /// The session is revoked and will end.
    #[error("session {session} was revoked")]
    SessionRevoked {
        /// Its id.
        session: SessionId,
    },
    /// The session has no node, so it cannot contend.
    #[error("session {session} names no node; open it with one to contend")]
    NotANode {
        /// Its id.
        session: SessionId,
    },
    /// There is no such node.
    #[error("node {node:?} is not known")]
    UnknownNode {
        /// Its name.
        node: NodeName,
    },
    /// A live session already has that node name.
    #[error("node {node:?} is live under session {session}; its session must end first")]
    NodeLive {
        /// Its name.
        node: NodeName,
        /// The live session.
        session: SessionId,
    },
    /// The report or order is about a tenure that is not the group's current one.
    #[error("tenure {} of group {:?} is not current (that is {})", .tenure.number, .tenure.group, OrNone(.current))]
    StaleTenure {
        /// The tenure named.
        tenure: TenureId,
        /// The current one's number.
        current: Option<quorate_types::TenureNumber>,
    },
    /// The group is in another phase than the command needs.
    #[error("group {group:?} is {phase:?}; {}", show(.needed))]
    WrongPhase {
        /// The group.
        group: GroupName,
        /// Its phase.
        phase: quorate_types::Phase,
        /// What the command needs.
        needed: Text,
    },
    /// The spec changed since the caller read it. Read it again.
    #[error("group {group:?} was last changed at revision {found}, not {expected}")]
    RevisionMismatch {
        /// The group.
        group: GroupName,
        /// The revision that the caller expected.
        expected: Revision,
        /// The actual revision.
        found: Revision,
    },
    /// The named node cannot take the leadership.
    #[error("node {node:?} cannot lead group {group:?}: {}", show(.why))]
    NotEligible {
        /// The group.
        group: GroupName,
        /// The node.
        node: NodeName,
        /// The reason.
        why: Text,
    },
    /// A value is out of its bounds.
    #[error("{} is {}; allowed: {}", show(.what), show(.found), show(.allowed))]
    OutOfBounds {
        /// The value's name.
        what: Text,
        /// The value given.
        found: Text,
        /// The allowed values.
        allowed: Text,
    },
    /// The node and the cluster have no contract version in common.
    #[error("the node speaks contract versions {}, this cluster {}; upgrade the older side", show(.found), show(.allowed))]
    ContractMismatch {
        /// The node's versions.
        found: Text,
        /// The cluster's versions.
        allowed: Text,
    },
    /// The request's number is neither the last nor the next, so its answer is not known.
    #[error("request {seq} of session {session} is not the next ({expected}) nor the last")]
    RequestOutOfOrder {
        /// The session.
        session: SessionId,
        /// The number given.
        seq: u64,
        /// The number expected.
        expected: u64,
    },
    /// Too many recent requests are remembered to accept a new one. Try again later.
    #[error("too many recent requests without a session ({count}); retry later or use a session")]
    DedupWindowFull {
        /// How many are remembered.
        count: u64,
    },
    /// A leader's own command from an earlier term; dropped.
    #[error("the entry's term differs from its stamp; dropped")]
    StaleTerm,
    /// The session may not report the group's holder.
    #[error("session {session} may not report the holder of group {group:?}: {}", show(.why))]
    MayNotReport {
        /// The group.
        group: GroupName,
        /// The session.
        session: SessionId,
        /// The reason.
        why: Text,
    },
    /// The key space, its leases or its users refused it.
    #[error(transparent)]
    Kv(#[from] KvError),
    /// Access control is on, and the caller lacks the role.
    #[error("{caller:?} lacks the role `{role}`{}, which `{action}` takes", reach(.on.as_deref()))]
    Denied {
        /// The caller.
        caller: Principal,
        /// What it asked for.
        action: Action,
        /// The role that it lacks.
        role: AccessRole,
        /// For all groups whose names start with this; `None` for any group.
        on: Option<String>,
    },
    /// The user does not have the role that is to be taken away.
    #[error("{user:?} does not have the role `{}` for {:?}", .grant.role, .grant.prefix)]
    NotGranted {
        /// The user.
        user: Principal,
        /// The role.
        grant: AccessGrant,
    },
    /// Nobody would be left who can certainly administer the cluster.
    #[error(
        "this would lock everybody out: `root` must stay an administrator, and one must have a password or be the caller"
    )]
    NoAdmin,
    /// Access control asks for approvals, so the change waits for them. The one refusal that has an
    /// effect.
    #[error(
        "change {change} is not made yet: {missing} more must approve it, with the role `{from}`"
    )]
    NeedsApproval {
        /// The number by which it waits.
        change: ChangeNumber,
        /// How many approvals are missing.
        missing: u32,
        /// The role that approves.
        from: AccessRole,
    },
    /// No such change waits for approvals, or no longer.
    #[error("no change {change} waits for approvals: it was made or rejected, or has lapsed")]
    UnknownChange {
        /// Its number.
        change: ChangeNumber,
    },
    /// The caller asked for the change itself.
    #[error("nobody approves his own change, and you asked for change {change}")]
    OwnChange {
        /// Its number.
        change: ChangeNumber,
    },
    /// There is no such operation, or it is over.
    #[error("no operation {operation} is under way: it is over, or never was")]
    UnknownOperation {
        /// Its number.
        operation: OperationNumber,
    },
    /// The operation is not in a state for this.
    #[error("operation {operation} cannot do this: {}", show(.why))]
    CannotSteer {
        /// Its number.
        operation: OperationNumber,
        /// The reason.
        why: Text,
    },
    /// The agent no longer has this order. Stop, and report nothing.
    #[error("step {step} of operation {operation} was taken from this agent")]
    StaleStep {
        /// The operation.
        operation: OperationNumber,
        /// The step.
        step: u32,
    },
    /// No such set of shards.
    #[error("there are no shards {set:?}")]
    UnknownShards {
        /// The set's name.
        set: GroupName,
    },
    /// The shard, or its set, is not in a state for this.
    #[error("shard {shard:?} cannot change: {}", show(.why))]
    CannotChangeShard {
        /// Its name.
        shard: GroupName,
        /// The reason.
        why: Text,
    },
    /// The name of a node or an agent belongs to another user.
    #[error(
        "the name {node:?} belongs to user {owner:?}; choose another, or have an administrator run \
         `quorate access release-name`"
    )]
    NameOwned {
        /// The name.
        node: NodeName,
        /// Its owner.
        owner: Principal,
    },
    /// The divergence is not in a state for this order.
    #[error("divergence {id} cannot take this order: {}", show(.why))]
    CannotSteerDivergence {
        /// Its number.
        id: u64,
        /// The reason.
        why: Text,
    },
    /// Another connection serves the session of this ZooKeeper client.
    #[error("the session has moved to another connection")]
    TreeSessionMoved,
    /// An import would change the tree under its clients.
    #[error(
        "{sessions} ZooKeeper sessions are open: stop their clients, and wait until they expire"
    )]
    TreeInUse {
        /// How many there are.
        sessions: u64,
    },
    /// A znode cannot be imported.
    #[error("cannot import znode {path:?}: {code}")]
    CannotImport {
        /// The beginning of its path.
        path: String,
        /// The reason.
        code: ErrorCode,
    },
    /// An application must not start on a part of its znodes.
    #[error(
        "an import of the tree is under way, or has failed: run `quorate import zookeeper` again"
    )]
    TreeIncomplete,
    /// Clients from before a restore may still believe in their locks.
    #[error("the cluster was restored, and opens no ZooKeeper session for {left_ms} ms more")]
    TreeRestored {
        /// How long that lasts.
        left_ms: u64,
    },
}

#[expect(
    clippy::disallowed_methods,
    reason = "only the edge displays a rejection"
)]
fn show(text: &Text) -> String {
    text.render()
}

/// The reply of a command that took effect or had nothing to change; `apply` sets the revision.
pub(crate) fn done() -> Outcome {
    Ok(Reply::Done {
        revision: Revision::ZERO,
    })
}

/// The reply of a batch, with the positions of its refused items.
pub(crate) fn batch_outcome(refused: Vec<(u32, Rejection)>) -> Outcome {
    if refused.is_empty() {
        return done();
    }
    Ok(Reply::Partly {
        revision: Revision::ZERO,
        refused,
    })
}

/// The reply of a command that has begun so many moves, or taken so many actions.
pub(crate) fn moving(moves: usize) -> Outcome {
    Ok(Reply::Moving {
        revision: Revision::ZERO,
        moves: moves as u32,
    })
}

/// Converts the texts of a new outcome to the form that this level stores and sends.
pub(crate) fn adapt_outcome(outcome: &mut Outcome, level: FeatureLevel) {
    match outcome {
        Err(rejection) => rejection.adapt_to(level),
        Ok(Reply::Partly { refused, .. }) => {
            refused.iter_mut().for_each(|(_, why)| why.adapt_to(level));
        }
        Ok(_) => {}
    }
}

/// Refuses a value that is out of its bounds.
pub(crate) fn refuse<T>(of: Quantity, found: Message, allowed: Message) -> Result<T, Rejection> {
    Err(Rejection::out_of_bounds(of, found, allowed))
}

/// A message that shows a value as it is.
pub(crate) fn verbatim(value: impl Into<String>) -> Message {
    let value = value.into();
    Message::Verbatim { value }
}

/// The start of a label, for a message that is repeated for thousands of groups or steps.
pub(crate) fn excerpt(label: &str) -> String {
    match label.len() <= EXCERPT_BYTES {
        true => label.to_owned(),
        false => format!("{}...", &label[..label.floor_char_boundary(EXCERPT_BYTES)]),
    }
}

impl Rejection {
    pub(crate) fn out_of_bounds(of: Quantity, found: Message, allowed: Message) -> Self {
        Self::OutOfBounds {
            what: Message::Quantity { of }.into(),
            found: found.into(),
            allowed: allowed.into(),
        }
    }

    fn adapt_to(&mut self, level: FeatureLevel) {
        let texts = match self {
            Self::WrongPhase { needed: why, .. }
            | Self::NotEligible { why, .. }
            | Self::MayNotReport { why, .. }
            | Self::CannotSteer { why, .. }
            | Self::CannotSteerDivergence { why, .. }
            | Self::CannotChangeShard { why, .. } => vec![why],
            Self::OutOfBounds {
                what,
                found,
                allowed,
            } => vec![what, found, allowed],
            Self::ContractMismatch { found, allowed } => vec![found, allowed],
            _ => Vec::new(),
        };
        texts.into_iter().for_each(|text| text.adapt_to(level));
    }
}

fn reach(on: Option<&str>) -> String {
    match on {
        None => String::new(),
        Some("") => " for the whole cluster".into(),
        Some(name) => format!(" for {name:?}"),
    }
}

impl From<AuthError> for Rejection {
    fn from(error: AuthError) -> Self {
        Self::Kv(error.into())
    }
}
