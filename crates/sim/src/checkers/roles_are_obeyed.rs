//! While access control is on, a command is refused exactly if its caller lacks the role
//! (docs/guides/access.md).
//!
//! Roles are followed from the log, and compared as plain text: not by the code under test.

use std::collections::BTreeSet;

use quorate_coord::{AccessChange, Command, Envelope, Outcome, Rejection, RequestKey, State};
use quorate_replica::AppliedEntry;
use quorate_types::{AccessRole, SessionKey, ShardOrder};

use super::{Verdict, Violation};

/// The roles that the log has given, and counts of what was checked.
#[derive(Debug, Default)]
pub struct Roles {
    is_on: bool,
    given: BTreeSet<(String, AccessRole, String)>,
    /// Commands of callers that had the role.
    pub allowed: u64,
    /// Commands of callers that lacked it.
    pub refused: u64,
}

impl Roles {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If a caller did what it may not, or was refused what it may.
    pub fn on_committed(
        &mut self,
        entry: &AppliedEntry,
        envelope: &Envelope,
        outcome: &Outcome,
        before: &State,
    ) -> Verdict {
        // Who may decide about others' changes is checked in `approvals_are_needed`.
        let is_decision = matches!(envelope.command, Command::Decide { .. });
        if is_decision || envelope.request == RequestKey::Internal {
            return Ok(());
        }
        let is_refused = matches!(outcome, Err(Rejection::Denied { .. }));
        let may = !self.is_on || self.may(envelope, before);
        if may == is_refused {
            let (caller, command) = (&envelope.principal, &envelope.command);
            return Err(Violation {
                checker: "roles_are_obeyed",
                guarantee: "access control: a caller does what its roles allow, and nothing else",
                what: format!(
                    "entry {}: {command:?} of {caller:?} was answered with {outcome:?}; its roles are among {:?}",
                    entry.index, self.given
                ),
            });
        }
        if self.is_on {
            self.allowed += u64::from(may);
            self.refused += u64::from(!may);
        }
        if let (Command::Access { change }, Ok(_)) = (&envelope.command, outcome) {
            self.learn(change);
        }
        Ok(())
    }

    /// Whether access control is on.
    pub(super) fn is_on(&self) -> bool {
        self.is_on
    }

    fn learn(&mut self, change: &AccessChange) {
        match change {
            AccessChange::Grant { user, grant } => {
                let role = (user.to_string(), grant.role, grant.prefix.clone());
                self.given.insert(role);
            }
            AccessChange::Revoke { user, grant } => {
                let role = (user.to_string(), grant.role, grant.prefix.clone());
                self.given.remove(&role);
            }
            AccessChange::Enable { .. } => self.is_on = true,
            AccessChange::Disable => self.is_on = false,
            AccessChange::Require { .. }
            | AccessChange::Record { .. }
            | AccessChange::RecordKeys { .. }
            | AccessChange::KeepRecord { .. } => {}
        }
    }

    /// Whether the caller has a role for all of `groups`, or if there are none, for any.
    pub(super) fn has(&self, caller: &str, role: AccessRole, groups: &[&str]) -> bool {
        let reaches = |group: Option<&str>| {
            self.given.iter().any(|(user, given, prefix)| {
                let is_enough = *given == role || *given == AccessRole::Admin;
                let holds = group.is_none_or(|group| group.strip_prefix(prefix.as_str()).is_some());
                user == caller && is_enough && holds
            })
        };
        if groups.is_empty() {
            return reaches(None);
        }
        groups.iter().all(|group| reaches(Some(group)))
    }

    fn may(&self, envelope: &Envelope, before: &State) -> bool {
        let caller = envelope.principal.as_str();
        let operates = |groups: &[&str]| self.has(caller, AccessRole::Operator, groups);
        let owns = |key: SessionKey| {
            let found = before.session(key.id).filter(|found| found.key == key);
            found.is_none_or(|found| found.principal.as_str() == caller) || operates(&[""])
        };
        match &envelope.command {
            Command::OpenSession { .. } => self.has(caller, AccessRole::Node, &[]),
            Command::CloseSession { session }
            | Command::Contend { session, .. }
            | Command::Withdraw { session, .. }
            | Command::Report { session, .. }
            | Command::ReportFaulty { session, .. }
            | Command::WithdrawReport { session, .. }
            | Command::OfferSteps { session, .. }
            | Command::ReportStep { session, .. }
            | Command::ShardMerged { session, .. } => owns(*session),
            Command::HostShards { session, set, .. } => {
                owns(*session) && self.has(caller, AccessRole::Node, &[&format!("{set}/")])
            }
            Command::CreateShards { set, .. }
            | Command::SteerShards {
                order: ShardOrder::Delete { set },
            } => operates(&[set.as_str()]),
            Command::CreateGroups { groups } => {
                let groups: Vec<_> = groups.iter().map(|(name, _)| name.as_str()).collect();
                operates(&groups)
            }
            Command::UpdateGroup { group, .. }
            | Command::DeleteGroup { group, .. }
            | Command::Transfer { group, .. }
            | Command::AbortTransfer { group } => operates(&[group.as_str()]),
            Command::Rebalance { prefix, .. } => operates(&[prefix]),
            Command::RevokeSession { .. }
            | Command::AdmitNode { .. }
            | Command::SteerShards { .. }
            | Command::StartOperation { .. }
            | Command::SteerOperation { .. } => operates(&[""]),
            Command::Access { .. } | Command::Names(_) => self.has(caller, AccessRole::Admin, &[]),
            _ => true,
        }
    }
}
