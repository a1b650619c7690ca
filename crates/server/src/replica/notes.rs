//! Adds to the audit log what no command records by itself: denied calls, transfers of the
//! leadership, and downloads of snapshots.

use std::collections::BTreeMap;
use std::sync::Mutex;

use quorate_coord::{AuditCommand, Command, Outcome, Rejection, Reply, State};
use quorate_types::Principal;

use super::ReplicaHandle;
use crate::context::CallContext;

/// A server records this many different denials in each interval, and counts the others.
const DENIALS_MAX: usize = 20;
const CALL_BYTES_MAX: usize = 512;

/// Counts by user and call.
type Counts = BTreeMap<(Option<Principal>, String), u64>;

/// The denied calls that wait to be recorded.
#[derive(Default)]
pub(crate) struct Denials {
    counts: Mutex<Counts>,
    recording: tokio::sync::Mutex<()>,
}

impl Denials {
    fn add(&self, user: Option<Principal>, call: &str, count: u64) {
        let mut counts = self.counts.lock().expect("nothing panics under it");
        let key = (
            user,
            call[..call.floor_char_boundary(CALL_BYTES_MAX)].to_owned(),
        );
        let key = Some(key).filter(|it| counts.len() < DENIALS_MAX || counts.contains_key(it));
        *counts.entry(key.unwrap_or_default()).or_default() += count;
    }

    fn take(&self) -> Counts {
        std::mem::take(&mut self.counts.lock().expect("nothing panics under it"))
    }
}

impl ReplicaHandle {
    pub(crate) fn note_denied(&self, user: &Principal, call: &str) {
        self.metrics.calls_denied.increment(1);
        self.note_refused(user, call);
    }

    /// Records a refused call. Membership changes need this, since they are logged before they are
    /// tried.
    pub(crate) fn note_refused(&self, user: &Principal, call: &str) {
        let state = &self.version().state;
        if state.record().is_recorded() {
            self.denials.add(Some(user.clone()), call, 1);
        }
    }

    /// Notes the first group of a batch for which the caller lacks the role.
    pub(crate) fn note_denied_items(&self, user: &Principal, outcome: &Outcome) {
        if let Ok(Reply::Partly { refused, .. }) = outcome
            && let Some((_, why)) = refused
                .iter()
                .find(|it| matches!(it.1, Rejection::Denied { .. }))
        {
            self.note_denied(user, &why.to_string());
        }
    }

    /// Proposes the denials that wait, and returns whether there were any.
    pub(crate) async fn record_denials(&self) -> bool {
        // A server that stops must wait for those that are under way.
        let _turn = self.denials.recording.lock().await;
        let counts = self.denials.take();
        let has_some = !counts.is_empty();
        for ((user, call), count) in counts {
            let denied = AuditCommand::Denied {
                user: user.clone(),
                call: call.clone(),
                count,
            };
            if !self
                .propose_own(&CallContext::NONE, Command::Audit(denied))
                .await
            {
                self.denials.add(user, &call, count);
            }
        }
        has_some
    }

    /// Adds a `transfer-leader` request to the audit log. A failure does not block the transfer,
    /// because operators use it to replace a leader that cannot commit.
    pub(crate) async fn record_transfer(
        &self,
        context: &CallContext,
        user: Principal,
        to: Option<quorate_types::ReplicaId>,
    ) {
        // A transfer to a server that cannot lead is refused, so do not record it.
        let may_lead = to.is_none_or(|it| self.membership.borrow().configuration.may_lead(it));
        if may_lead && self.version().state.record().is_recorded() {
            let recording = self.propose_as(
                context,
                user,
                Command::Audit(AuditCommand::TransferLeader(to)),
            );
            let _ = tokio::time::timeout(std::time::Duration::from_secs(1), recording).await;
        }
    }

    /// Records that a user downloads a snapshot. Without that, the download must not begin.
    pub(crate) async fn record_download(
        &self,
        context: &CallContext,
        state: &State,
        user: Principal,
    ) -> bool {
        let command = Command::Audit(AuditCommand::DownloadSnapshot);
        !state.record().is_recorded() || self.propose_as(context, user, command).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_denials_takes_few_items_and_is_counted_in_full() {
        let denials = Denials::default();
        (0..1_000).for_each(|it| denials.add(Principal::new("eve").ok(), &it.to_string(), 1));
        let counts = denials.take();
        assert_eq!((counts.len(), counts.values().sum()), (21, 1_000_u64));
    }
}
