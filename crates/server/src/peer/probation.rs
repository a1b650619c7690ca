//! Keeps a server with an empty disk silent until it has asked each peer whether it had another
//! disk before. Otherwise a majority that lost its disks would found a second, empty cluster beside
//! the members that still have the data.

use std::collections::BTreeSet;

use quorate_types::ReplicaId;
use tokio::sync::watch;

#[derive(Debug)]
struct Answers {
    /// Peers that have neither answered nor failed to.
    awaited: BTreeSet<ReplicaId>,
    had_other_disk: bool,
}

impl Answers {
    fn allow_sending(&self) -> bool {
        self.awaited.is_empty() && !self.had_other_disk
    }
}

/// Shared by the diallers to all peers.
#[derive(Debug)]
pub(crate) struct Probation {
    answers: watch::Sender<Answers>,
    /// Whether this server would found the cluster, not join it.
    pub(super) is_founder: bool,
}

impl Probation {
    /// Lasts until these peers were asked.
    pub(crate) fn new(awaited: BTreeSet<ReplicaId>, is_founder: bool) -> Self {
        let had_other_disk = false;
        let answers = watch::Sender::new(Answers {
            awaited,
            had_other_disk,
        });
        Self {
            answers,
            is_founder,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.answers.borrow().allow_sending()
    }

    /// A peer has answered, cannot be reached, or is no member any more.
    pub(crate) fn note(&self, peer: ReplicaId, had_other_disk: bool) {
        self.answers.send_modify(|answers| {
            if answers.awaited.remove(&peer) && had_other_disk {
                answers.had_other_disk = true;
                tracing::error!(
                    peer = peer.0,
                    "a peer knows this member with another disk, so it takes no part: see docs/reference/errors.md"
                );
            }
        });
    }

    /// Waits until this server may send. If it had another disk, that is never.
    pub(super) async fn over(&self) {
        let mut answers = self.answers.subscribe();
        let over = answers.wait_for(Answers::allow_sending);
        over.await.expect("self holds the sender");
    }
}
