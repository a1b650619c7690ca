//! A new server copies the audit log in the background. Until one that stays has done so, no member
//! may be removed, because it may have the only copy.

use std::time::Duration;

use quorate_consensus::MemberChange;
use quorate_replica::{PeerMessage, RecordPart};
use tokio::time::{Instant, sleep, timeout};

use super::AuditView;
use crate::peer::Peers;
use crate::publish::Publisher;
use crate::replica::ReplicaHandle;

const COPY_TIMEOUT: Duration = Duration::from_secs(2);
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl AuditView {
    /// Waits until a new check has found this server's log whole, with at least `size` items.
    pub(super) async fn copied(&self, publisher: &Publisher, size: u64) {
        while publisher.version().state.record().tree().size() < size {
            sleep(CHECK_INTERVAL).await;
        }
        let asked_at = Some(Instant::now());
        self.check_due.notify_one();
        drop(
            self.whole_at
                .subscribe()
                .wait_for(|it| *it >= asked_at)
                .await,
        );
    }

    /// Says why a change of the members must wait.
    pub(crate) async fn check_copy(
        &self,
        replica: &ReplicaHandle,
        peers: &Peers,
        change: &MemberChange,
    ) -> Result<(), &'static str> {
        let (MemberChange::Remove { id: leaving } | MemberChange::Replace { old: leaving, .. }) =
            *change
        else {
            return Ok(());
        };
        let state = &replica.version().state;
        let size = state.record().tree().size();
        let mut staying = Vec::from_iter(replica.membership.borrow().members().keys().copied());
        staying.retain(|it| *it != leaving);
        if size == 0 || staying.is_empty() {
            return Ok(());
        }
        self.copied_by
            .send_modify(std::collections::BTreeMap::clear);
        let mut answers = self.copied_by.subscribe();
        for peer in &staying {
            peers.send(
                *peer,
                PeerMessage::AskForRecord {
                    part: RecordPart::Copied,
                    from: size,
                },
            );
        }
        let copied = async {
            tokio::select! {
                () = self.copied(&replica.publisher, size), if replica.own != leaving => {}
                _ = answers.wait_for(|all| staying.iter().any(|it| all.get(it) >= Some(&size))) => {}
            }
        };
        if timeout(COPY_TIMEOUT, copied).await.is_ok() {
            return Ok(());
        }
        // Nothing more can be copied from a dead member, and it must be possible to remove that.
        match peers.path(leaving) {
            Some(path) if !path.answers().await => Ok(()),
            _ => Err(
                "no remaining server has confirmed a whole copy of the audit log; try again when one has it, or see docs/guides/audit.md#damage",
            ),
        }
    }
}
