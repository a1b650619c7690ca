//! Describes an order for the audit log, while the state still has the old values.

use quorate_record::{Approvals, Change, Subject};
use quorate_types::{ChangeNumber, SessionId};

use crate::access::AccessStore;
use crate::access::approvals::{AskedChange, Decision, WaitingChange};
use crate::audit::RecordStore;
use crate::command::subjects::reporting_session;
use crate::command::{Command, Envelope, RequestKey};
use crate::context::Context;
use crate::kv::KvStore;
use crate::level::{Now, Rule};
use crate::operations::OperationStore;
use crate::policy::Policy;

/// Describes commands by what they would do to one version of the state.
#[derive(Clone, Copy)]
pub struct AuditReader<'a> {
    pub(crate) record: &'a RecordStore,
    pub(crate) policy: Policy<'a>,
    pub(crate) access: &'a AccessStore,
    pub(crate) operations: &'a OperationStore,
    pub(crate) kv: &'a KvStore,
    pub(crate) now: Now,
}

impl AuditReader<'_> {
    /// Call it before the command is executed, while the state has the old values.
    pub(crate) fn note_order(&self, cx: &mut Context<'_>, envelope: &Envelope) {
        let command = &envelope.command;
        // A change of access, or its approval, may turn the audit log on.
        let is_recorded =
            self.record.is_on || matches!(command, Command::Access { .. } | Command::Decide { .. });
        if is_recorded && envelope.request != RequestKey::Internal {
            let is_foreign = || {
                self.now.has(Rule::AuditSubjects)
                    && (self.policy.ends_foreign_lease(envelope)
                        || self.policy.reports_for_another(envelope))
            };
            let on = self
                .subjects_of(command)
                .or_else(|| is_foreign().then(|| self.session_subjects(command)));
            cx.notes.order = on.map(|on| (self.describe(command), on));
        }
    }

    /// The groups, nodes and users that a command concerns, if the audit log records it. From level
    /// 3 on, that includes those which the command names only by a number.
    fn subjects_of(&self, command: &Command) -> Option<Vec<Subject>> {
        let mut on = command.audit_subjects()?;
        match command {
            _ if !self.now.has(Rule::AuditSubjects) => {}
            Command::RevokeSession { .. } => on.extend(self.session_subjects(command)),
            Command::AskForMembers { .. } => on.push(Subject::Servers),
            Command::Decide { change, .. } => {
                let mut waiting = self.access.waiting_changes(self.now.time);
                if let Some((_, waiting)) = waiting.find(|waiting| waiting.0 == *change) {
                    on = self.subjects_of_change(waiting);
                }
            }
            _ => {}
        }
        Some(on)
    }

    /// The node and the user of the session that a command ends, or reports for.
    fn session_subjects(&self, command: &Command) -> Vec<Subject> {
        let id = match command {
            Command::RevokeSession { session } => Some(*session),
            Command::RevokeLease { id, .. } => Some(SessionId(*id)),
            other => reporting_session(other).map(|key| key.id),
        };
        let Some(session) = id.and_then(|id| self.policy.nodes.sessions.get(id)) else {
            return Vec::new();
        };
        let node = session.node.clone().map(Subject::Node);
        let user = Subject::User(session.principal.to_string());
        node.into_iter().chain([user]).collect()
    }

    fn subjects_of_change(&self, waiting: &WaitingChange) -> Vec<Subject> {
        let on = match &waiting.change {
            AskedChange::Command(command) => self.subjects_of(command),
            AskedChange::Members { .. } => None,
        };
        if !self.now.has(Rule::AuditSubjects) {
            return on.unwrap_or_default();
        }
        let mut on = on.unwrap_or_else(|| match &waiting.change {
            AskedChange::Command(command) => self.session_subjects(command),
            AskedChange::Members { .. } => vec![Subject::Servers],
        });
        on.push(Subject::User(waiting.by.to_string()));
        on
    }

    /// A change that has its approvals, before it is made.
    pub(crate) fn approved(
        &self,
        change: ChangeNumber,
        waiting: &WaitingChange,
        decision: &Decision,
    ) -> Change {
        Change::Ordered {
            what: self.describe_change(&waiting.change).into(),
            on: self.subjects_of_change(waiting),
            approvals: Some(Approvals {
                change,
                asked_by: waiting.by.clone(),
                approved_by: waiting.approved_by.iter().cloned().collect(),
                overridden: match decision {
                    Decision::Override { reason } => Some(reason.trim().to_owned()),
                    Decision::Approve | Decision::Reject => None,
                },
            }),
        }
    }
}
