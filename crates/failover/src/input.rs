//! All that a [`Manager`](crate::Manager) is told, and all that it asks for.

use quorate_types::{
    FencingToken, NodeName, Position, ReplicaDirective, ReplicaReport, SessionKey, SetOptions,
    TenureId, Time,
};

use crate::driver::{Observation, Order, Outage};
use crate::status::{Question, Status};
use crate::stored::Stored;

/// Something that has happened.
#[derive(Clone, Debug)]
pub enum Input {
    /// The driver has finished its order. Exactly one follows each [`Output::Order`].
    Result(Box<Result<Observation, Outage>>),
    /// The database's process uses a processor. Say so several times in a TTL while it is silent.
    Working,
    /// The agent is to stop. Go on until [`Output::Exit`].
    Leave,

    /// A peer or an operator asks for the status. The next step has the [`Output::Answer`].
    Question(Question),
    /// A peer has answered a question that was sent at this time.
    Answer(Time, Box<Status>),

    /// The result of reading the group. Read it every second, and after [`Output::ReadGroup`].
    Group(GroupAnswer),
    /// The agent's user may not host the set. Another role may still let it read the group.
    Denied,

    /// The servers have opened the session.
    Opened(SessionKey),
    /// The servers have ended the session. It needs no [`Output::CloseSession`].
    SessionLost,
    /// A directive about a replica of this node.
    Directive(ReplicaDirective),
    /// All directives that are in force. They replace the earlier ones.
    Directives(Vec<ReplicaDirective>),
    /// The servers ask for this copy's position.
    Poll(TenureId, FencingToken),
    /// The end of the session's lease on a tenure, or zero. Give it before each step.
    Lease(FencingToken, Time),
    /// The servers ask for a handover, and may name the successor.
    Handover(FencingToken, Option<NodeName>),
    /// The servers have called a handover off.
    Continue(FencingToken),
    /// The servers have revoked a tenure.
    Revoked(FencingToken),
    /// The session's part in a tenure is over, but the session goes on.
    Ended(FencingToken),
    /// A tenure has ended with its session. [`SessionLost`](Self::SessionLost) follows.
    Expired(FencingToken),
}

/// What the servers say about the group.
#[derive(Clone, Debug)]
pub enum GroupAnswer {
    /// It exists.
    Found(Box<Group>),
    /// The servers know no such replica set.
    Missing,
    /// The agent's user has no role for it.
    Denied,
    /// The agent cannot log in: its password was changed, or its user removed.
    LoginFailed {
        /// Until when the servers have confirmed the session, or zero.
        confirmed_until: Time,
    },
}

/// The replica set's group.
#[derive(Clone, Debug)]
pub struct Group {
    /// What its operator wants.
    pub options: SetOptions,
    /// Its newest tenure.
    pub tenure: Option<(TenureId, FencingToken)>,
    /// Each contender, with the endpoints with which it stands.
    pub contenders: Vec<(NodeName, Vec<String>)>,
}

/// What the caller of [`Manager::step`](crate::Manager::step) has to do, in this order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Make this durable before anything else is done or answered.
    Store(Box<Stored>),
    /// Give this to the driver, and wait for its [`Input::Result`], however long that takes.
    Order(Order),
    /// The agent may exit.
    Exit {
        /// Otherwise the primary goes on, and its session must be left to expire.
        closes_session: bool,
    },

    /// From now on ask this peer at this URL.
    Dial(NodeName, String),
    /// Stop asking this peer.
    HangUp(NodeName),
    /// Ask each peer. Each reply is an [`Input::Answer`].
    Ask(Question),
    /// The reply to an [`Input::Question`].
    Answer(Box<Status>),

    /// Read the group at once.
    ReadGroup,
    /// Open a session that hosts the set, and keep trying until it is open or to be closed.
    OpenSession {
        /// A dead agent's session, to be closed first. Its tenure takes no writes any more.
        abandoned: Option<SessionKey>,
    },
    /// Close the session, and pass on none of its events any more.
    CloseSession,
    /// Send this in the session. Without one, drop it, as all that follow.
    Report(ReplicaReport),
    /// Release this tenure, if the session has it. A handover names its last offset.
    Release(FencingToken, Option<Position>),
    /// Decline this tenure's handover.
    Decline(FencingToken),
    /// Report this tenure's holder as faulty. A majority of such reports revokes the tenure.
    Suspect(TenureId),
    /// Withdraw from the group, which makes the servers ask for a handover.
    Withdraw,
}
