//! Roles that change while callers use them. `eve` has some at times, `amy` and `abe` approve at
//! times, and `sim` administers.

use quorate_coord::kv::Secret;
use quorate_coord::{AccessChange, Command, Decision};
use quorate_types::{AccessGrant, AccessRole, Action, ApprovalRule, Principal};

use crate::world::World;

fn user(name: &str) -> Principal {
    Principal::new(name).expect("a short name")
}

impl World {
    /// Who sends a command.
    pub(super) fn draw_caller(&mut self, command: &Command) -> Principal {
        let other = match command {
            Command::Decide { .. } => self.approver(),
            // She would own the agent's name, and no operation could end.
            Command::OfferSteps { .. } => "sim",
            _ => "eve",
        };
        // With too many refusals, moves and operations would hardly get under way.
        let is_busy = self.setup.operates || self.setup.shards > 0;
        let odds = if is_busy && other == "eve" { 5 } else { 2 };
        let is_other = self.setup.is_guarded && !self.is_calm() && self.random.u8(..odds) == 0;
        user(if is_other { other } else { "sim" })
    }

    fn approver(&mut self) -> &'static str {
        if self.random.bool() { "amy" } else { "abe" }
    }

    /// Draws a decision about a change that waits for approvals, or if there is none, a rule.
    fn decision(&mut self) -> Command {
        let choice = self.random.usize(..64);
        let Some(change) = self.checkers.approvals.any(choice) else {
            let actions = [Action::ForcedTransfer, Action::Drain, Action::ChangeAccess];
            let rule = ApprovalRule {
                approvals: self.random.u32(1..=2),
                from: AccessRole::Approver,
                within_ms: self.random.u64(1_000..5_000),
            };
            let change = AccessChange::Require {
                action: actions[self.random.usize(..actions.len())],
                rule: (self.random.u8(..4) > 0).then_some(rule),
            };
            return Command::Access { change };
        };
        let decision = match self.random.u8(..12) {
            0 => Decision::Reject,
            1 => Decision::Override {
                reason: "it burns".into(),
            },
            _ => Decision::Approve,
        };
        Command::Decide { change, decision }
    }

    /// In some worlds changes are recorded. Draws nothing, so that the other worlds stay the same.
    pub(super) fn turn_record_on(&self) -> Option<Command> {
        let state = self.checkers.full.state();
        let is_due = self.setup.is_recorded
            && !state.record().is_recorded()
            && self.call_next.is_multiple_of(4);
        let change = AccessChange::Record { is_on: true };
        is_due.then_some(Command::Access { change })
    }

    /// In some worlds access control is turned on.
    pub(super) fn turn_access_on(&self) -> Option<Command> {
        let state = self.checkers.full.state();
        if !self.setup.is_guarded || state.access().is_guarded() {
            return None;
        }
        let change = match state.roles().grants().next() {
            None => AccessChange::Grant {
                user: user("sim"),
                grant: AccessGrant {
                    role: AccessRole::Admin,
                    prefix: String::new(),
                },
            },
            Some(_) => AccessChange::Enable {
                token_key: Secret::from(b"key".as_slice()),
            },
        };
        Some(Command::Access { change })
    }

    /// Draws a change of roles, or something about approvals.
    pub(super) fn access_change(&mut self) -> Command {
        if self.random.bool() {
            return self.decision();
        }
        let roles = [
            AccessRole::Viewer,
            AccessRole::Node,
            AccessRole::Operator,
            AccessRole::Approver,
        ];
        let approver = AccessGrant {
            role: AccessRole::Approver,
            prefix: String::new(),
        };
        let other = user(self.approver());
        let group = self.groups[self.random.usize(..self.groups.len())].to_string();
        let drawn = AccessGrant {
            role: roles[self.random.usize(..roles.len())],
            prefix: if self.random.u8(..3) == 0 {
                String::new()
            } else {
                group
            },
        };
        let change = match self.random.u8(..8) {
            0 | 1 => AccessChange::Grant {
                user: other,
                grant: approver,
            },
            2 => AccessChange::Revoke {
                user: other,
                grant: approver,
            },
            3 | 4 => AccessChange::Revoke {
                user: user("eve"),
                grant: drawn,
            },
            _ => AccessChange::Grant {
                user: user("eve"),
                grant: drawn,
            },
        };
        Command::Access { change }
    }
}
