//! The audit log as a caller sees it whose roles reach only some groups
//! (docs/reference/audit.md#for-one-team).
//!
//! One item can tell of several teams, so items lose single changes. Each item keeps its number and
//! time, even if nothing is left: readers search by both, and take a missing number for damage.

use std::sync::Arc;

use quorate_coord::State;
use quorate_record::{Change, Item, ItemError, Moves, Subject};
use quorate_text::{Message, Text};
use quorate_types::{OperationNumber, Principal, TraceId};

use crate::access::may_view;
use crate::publish::Version;

pub(super) struct TeamView {
    version: Arc<Version>,
    caller: Principal,
}

/// The operation that an order steers.
fn steered(what: &Text) -> Option<OperationNumber> {
    match what.message()? {
        Message::SteerOperation { operation, .. }
        | Message::CancelOperation { operation }
        | Message::ExcludeNode { operation, .. } => Some(operation),
        _ => None,
    }
}

impl TeamView {
    /// `None` if the caller may see everything.
    pub(super) fn of(version: &Arc<Version>, caller: &Principal) -> Option<Self> {
        (!may_view(&version.state, caller, "")).then(|| Self {
            version: Arc::clone(version),
            caller: caller.clone(),
        })
    }

    fn state(&self) -> &State {
        &self.version.state
    }

    /// Whether the caller may ask about a subject. Of a user it gets only what concerns its team.
    pub(super) fn may_ask(&self, about: &Subject) -> bool {
        matches!(about, Subject::User(_)) || self.sees(about)
    }

    fn sees(&self, subject: &Subject) -> bool {
        let (state, caller) = (self.state(), &self.caller);
        match subject {
            Subject::Group(name) => may_view(state, caller, &state.policy().scope_of(name)),
            Subject::Node(node) => state.nodes().is_visible_to(caller, node),
            Subject::User(user) => user == caller.as_str(),
            Subject::Key(_) => false,
            // Every role shows the servers, and readers need to know when the log was off.
            Subject::Servers => true,
        }
    }

    fn sees_operation(&self, number: OperationNumber) -> bool {
        (self.state().operation_reader()).is_visible_to(&self.caller, number)
    }

    fn sees_order(&self, what: &Text, on: &[Subject]) -> bool {
        // An order about a group or a node also names users, such as who asked for it.
        let is_user = |subject: &&Subject| matches!(subject, Subject::User(_));
        let mut named = on.iter().filter(|subject| !is_user(subject)).peekable();
        let sees_subjects = match named.peek() {
            Some(_) => named.all(|subject| self.sees(subject)),
            None => on.iter().any(|user| self.sees(user)),
        };
        sees_subjects || steered(what).is_some_and(|number| self.sees_operation(number))
    }

    /// What the caller may see of a change.
    fn part_of(&self, item: &Item, change: Change) -> Result<Option<Change>, ItemError> {
        let is_seen = match &change {
            Change::Ordered { what, on, .. } => item.by == self.caller || self.sees_order(what, on),
            Change::Elected { .. } | Change::Keys(_) | Change::Members(_) => true,
            Change::SessionEnded { node, .. } => self.sees(&Subject::Node(node.clone())),
            Change::Step {
                operation, node, ..
            } => {
                let node = node.clone().map(Subject::Node);
                self.sees_operation(*operation) || node.is_some_and(|node| self.sees(&node))
            }
            Change::Key { .. } => false,
            Change::Tenures(moves) => {
                let mut moves = moves.unpack(item.revision).ok_or(ItemError::Damaged)?;
                moves.retain(|moved| may_view(self.state(), &self.caller, moved.group.as_str()));
                let has_any = !moves.is_empty();
                return Ok(has_any.then(|| Change::Tenures(Moves::pack(moves, item.revision))));
            }
        };
        Ok(is_seen.then_some(change))
    }

    /// An encoded item without the changes that the caller may not see.
    pub(super) fn redact(&self, item: &[u8]) -> Result<Vec<u8>, ItemError> {
        let mut item = Item::decode(item)?;
        for change in std::mem::take(&mut item.changes) {
            let part = self.part_of(&item, change)?;
            item.changes.extend(part);
        }
        if item.changes.is_empty() {
            item.by = Principal::new(quorate_coord::SERVERS).expect("a constant, valid name");
            item.trace = TraceId::default();
        }
        Ok(item.encode())
    }
}
