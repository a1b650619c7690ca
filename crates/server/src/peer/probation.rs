//! Keeps a server with an empty disk silent until it has asked each peer whether it had another
//! disk before. Otherwise a majority that lost its disks would bootstrap a second, empty cluster
//! beside the members that still have the data. A peer that is down may be such a member, so
//! [`FoundWith::All`] waits for it.

use std::collections::BTreeSet;

use quorate_types::ReplicaId;
use tokio::sync::watch;

use crate::config::FoundWith;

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
    /// `None` if this server would join the cluster, not bootstrap it.
    bootstrap: Option<FoundWith>,
}

impl Probation {
    /// Lasts until these peers were asked.
    pub(crate) fn new(awaited: BTreeSet<ReplicaId>, bootstrap: Option<FoundWith>) -> Self {
        let had_other_disk = false;
        let answers = watch::Sender::new(Answers {
            awaited,
            had_other_disk,
        });
        Self { answers, bootstrap }
    }

    pub(super) fn is_over(&self) -> bool {
        self.answers.borrow().allow_sending()
    }

    /// A peer has neither accepted this server's disk nor refused it. `shows_survivor`: its answer
    /// shows that the cluster exists.
    pub(super) fn note_undecided(&self, peer: ReplicaId, shows_survivor: bool) {
        let must_wait = (self.bootstrap).is_some_and(|it| it == FoundWith::All || shows_survivor);
        if !must_wait {
            self.note(peer, false);
        }
    }

    /// What keeps this server from bootstrapping the cluster with all members, if anything.
    pub(crate) fn describe(&self) -> Option<String> {
        let answers = self.answers.borrow();
        if self.bootstrap != Some(FoundWith::All) || answers.allow_sending() {
            return None;
        }
        if answers.had_other_disk {
            return Some(
                "its disk is empty, but the cluster exists: see docs/reference/errors.md"
                    .to_owned(),
            );
        }
        let awaited: Vec<_> = answers.awaited.iter().map(ReplicaId::to_string).collect();
        Some(format!(
            "its disk is empty, and it founds no cluster before all members answer (missing: {}); start them, or see docs/reference/server.md#bootstrap",
            awaited.join(", ")
        ))
    }

    /// A peer has answered, cannot be reached, or is no member any more.
    pub(crate) fn note(&self, peer: ReplicaId, had_other_disk: bool) {
        self.answers.send_if_modified(|answers| {
            let was_awaited = answers.awaited.remove(&peer);
            if was_awaited && had_other_disk {
                answers.had_other_disk = true;
                tracing::error!(
                    peer = peer.0,
                    "a peer knows this member with another disk, so it takes no part: see docs/reference/errors.md"
                );
            }
            was_awaited
        });
    }

    /// Waits until this server may send. If it had another disk, that is never.
    pub(super) async fn over(&self) {
        let mut answers = self.answers.subscribe();
        let over = answers.wait_for(Answers::allow_sending);
        over.await.expect("self holds the sender");
    }
}
