//! Events about a session, for its owner.

use quorate_types::{GroupName, HostedShard, NodeName, ReplicaDirective};
use quorate_wire::api::{Predecessor, TenureId};

use crate::leadership::Leadership;
use crate::lease::LostCause;

/// What happened to a session. Before each act as a leader, still call [`Leadership::check`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum SessionEvent {
    /// Fence out older tokens, then answer with [`Leadership::polled`].
    Poll {
        /// The new tenure; nobody leads it yet.
        leadership: Leadership,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
    },
    /// Elected, but not leading yet: prepare, then answer with [`Leadership::ready`] or
    /// [`Leadership::failed`].
    Elected {
        /// The tenure.
        leadership: Leadership,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
        /// How the previous tenure ended: complete its work, or roll it back.
        predecessor: Option<Predecessor>,
    },
    /// This session leads.
    Active {
        /// The tenure.
        leadership: Leadership,
        /// How the previous tenure ended.
        predecessor: Option<Predecessor>,
    },
    /// Chosen as the holder's successor: catch up while it still serves, then answer with
    /// [`Leadership::ready`].
    CatchUp {
        /// The holder's tenure.
        leadership: Leadership,
    },
    /// No longer the chosen successor.
    StandBy {
        /// The holder's tenure.
        tenure: TenureId,
    },
    /// Hand over: accept no new work, finish what is in flight, then call [`Leadership::release`].
    /// Or refuse with [`Leadership::decline`].
    HandoverRequested {
        /// The tenure.
        leadership: Leadership,
        /// Milliseconds left when the server sent it.
        deadline_ms: u64,
        /// The successor, if one is chosen.
        successor: Option<NodeName>,
    },
    /// The handover was called off: keep leading.
    Continue {
        /// The tenure.
        leadership: Leadership,
    },
    /// The session's confirmation ran out: stop acting. The tenure may still be confirmed again.
    Unconfirmed {
        /// The tenure.
        leadership: Leadership,
    },
    /// Confirmed again, under the same tenure and token.
    Confirmed {
        /// The tenure.
        leadership: Leadership,
    },
    /// The tenure was revoked: stop now, then call [`Leadership::release`]. Until then the group
    /// waits for this holder's lease to run out.
    Revoked {
        /// The tenure.
        leadership: Leadership,
    },
    /// The tenure, or this session's part in it, is over.
    Lost {
        /// The tenure.
        tenure: TenureId,
        /// The cause.
        cause: LostCause,
    },
    /// This node hosts the shard: load its data, and contend for it once it has caught up. Sent again
    /// when the shard's slots or other nodes change.
    Host {
        /// The shard.
        shard: HostedShard,
    },
    /// This node no longer hosts the shard, and others have its data: forget it.
    Unhost {
        /// The shard.
        shard: GroupName,
    },
    /// The session is over, with all its tenures. This is the last event.
    SessionLost {
        /// The cause.
        cause: LostCause,
    },
    /// An order about a shard, after [`Session::host_replicas`](crate::Session::host_replicas).
    Replica {
        /// The order.
        directive: ReplicaDirective,
    },
    /// A group in which this session contended was deleted. A broken connection can lose this.
    GroupDeleted {
        /// The group.
        group: GroupName,
    },
    /// After a reconnect: all assignments, and the deletions that were not reported. A shard that
    /// is missing here is no longer hosted, but its data stays.
    ReplicaStanding {
        /// The orders.
        directives: Vec<ReplicaDirective>,
    },
}
