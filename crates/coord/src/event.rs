//! Events of an apply: notices for watchers, directives for sessions, transitions for the record.

use std::ops::Deref;
use std::sync::Arc;

use quorate_types::{
    Cause, Directive, DirectiveKind, DirectiveSeq, FaultReport, GroupKey, NodeName, Outage, Phase,
    ReplicaDirective, SessionKey, TenureId,
};
use serde::{Deserialize, Serialize};

use crate::groups::group::Tenure;

/// A tenure with its identity, which names the group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenureOf {
    /// Its identity.
    pub key: TenureId,
    /// All else, which groups share if it is the same.
    pub tenure: Arc<Tenure>,
}

impl Deref for TenureOf {
    type Target = Tenure;
    fn deref(&self) -> &Tenure {
        &self.tenure
    }
}

/// A directive whose kind is shared by those that say the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedDirective {
    /// Its number among those of the session.
    pub seq: DirectiveSeq,
    /// The tenure that it is about.
    pub tenure: TenureId,
    /// What to do.
    pub kind: Arc<DirectiveKind>,
}

impl From<&SharedDirective> for Directive {
    fn from(shared: &SharedDirective) -> Self {
        Self {
            seq: shared.seq,
            tenure: shared.tenure.clone(),
            kind: DirectiveKind::clone(&shared.kind),
        }
    }
}

/// Something that an apply changed. One apply may have 300,000 of them, which are kept for a while,
/// so they are small.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// A session was opened.
    SessionOpened {
        /// The session.
        session: SessionKey,
        /// Its TTL.
        ttl_ms: u64,
    },
    /// A session was revoked: its keep-alives are refused, and it will end.
    SessionRevoked {
        /// The session.
        session: SessionKey,
    },
    /// A session ended.
    SessionEnded {
        /// The session.
        session: SessionKey,
        /// `Expired`, `Closed` or `SessionRevoked`.
        cause: Cause,
    },
    /// A group was created.
    GroupCreated {
        /// The group.
        group: GroupKey,
    },
    /// A group's spec was replaced.
    GroupUpdated {
        /// The group.
        group: GroupKey,
    },
    /// A group was removed.
    GroupDeleted {
        /// The group.
        group: GroupKey,
    },
    /// A group changed its phase, or went on to the next contender within one.
    Transition {
        /// The group.
        group: GroupKey,
        /// The phase before.
        from: Phase,
        /// The phase after.
        to: Phase,
        /// The cause.
        cause: Cause,
        /// The tenure after the transition; for `to == Vacant`, the one that ended.
        tenure: TenureOf,
    },
    /// An order or notice for a session.
    Directive {
        /// The session.
        session: SessionKey,
        /// The directive.
        directive: SharedDirective,
    },
    /// A node joined, left, or was opened, cordoned or drained.
    NodeChanged {
        /// The node.
        node: NodeName,
    },
    /// A contender reported a holder as faulty, or repeated its report.
    HolderReported {
        /// The tenure.
        tenure: TenureId,
        /// The report.
        report: Box<FaultReport>,
    },
    /// A contender withdrew its report of a holder.
    ReportWithdrawn {
        /// The tenure.
        tenure: TenureId,
        /// The session that had reported.
        session: SessionKey,
    },
    /// A quorum of reports revoked a tenure.
    HolderDeposed {
        /// The tenure.
        tenure: TenureId,
        /// The reports.
        reports: Vec<FaultReport>,
    },
    /// What changed is an item of the record (docs/guides/audit.md).
    Recorded {
        /// Its place in the record, from 0.
        number: u64,
        /// The item.
        item: Arc<crate::RecordedItem>,
    },
    /// An order about a shard, numbered with the session's other directives.
    ReplicaDirective {
        /// The session.
        session: SessionKey,
        /// Its number.
        seq: DirectiveSeq,
        /// The order.
        directive: Arc<ReplicaDirective>,
    },
    /// A znode changed. Like the next event, this does not raise the revision.
    TreeChanged(crate::tree::TreeChange),
    /// The session of a ZooKeeper client has ended, or moved to a new connection.
    TreeSessionLeft {
        /// The session.
        session: quorate_types::SessionId,
    },
    /// An outage was recorded. Like the next event, this does not raise the revision.
    OutageRecorded(Arc<Outage>),
    /// A server has lacked a quorum until a moment ago.
    QuorumRegained {
        /// For how long.
        after_ms: u64,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_small() {
        assert!(size_of::<Event>() <= 72, "{} bytes", size_of::<Event>());
    }
}
