//! While access control is on, only the first user of a node's name may use it again until it is
//! released (docs/reference/access.md#names-have-owners).

use std::collections::BTreeMap;

use quorate_coord::{AccessChange, Command, Envelope, NameCommand, Outcome, Rejection};
use quorate_types::{NodeName, Principal};

use super::{Verdict, Violation};

/// The owners that the log shows. Names in use when the rule came into force are unknown here.
#[derive(Debug, Default)]
pub struct Names {
    owners: BTreeMap<NodeName, Principal>,
    is_guarded: bool,
    /// Attempts to use another user's name.
    pub refused: u64,
}

impl Names {
    /// Checks a command's first outcome.
    ///
    /// # Errors
    /// If a name went to a second user, or was refused to its owner.
    pub fn on_committed(&mut self, envelope: &Envelope, outcome: &Outcome) -> Verdict {
        match (&envelope.command, outcome) {
            (Command::OpenSession { node: Some(it), .. }, _) => {
                return self.on_opening(&it.name, &envelope.principal, outcome);
            }
            (Command::Names(NameCommand::Release { node }), Ok(_)) => {
                self.owners.remove(node);
            }
            (Command::Names(NameCommand::Release { node }), Err(Rejection::UnknownNode { .. }))
                if self.owners.contains_key(node) =>
            {
                return violated(format!("{node:?} has an owner, but cannot be released"));
            }
            (Command::Access { change }, Ok(_)) => match change {
                AccessChange::Enable { .. } => self.is_guarded = true,
                AccessChange::Disable => {
                    self.is_guarded = false;
                    self.owners.clear();
                }
                _ => {}
            },
            _ => {}
        }
        Ok(())
    }

    fn on_opening(&mut self, name: &NodeName, user: &Principal, outcome: &Outcome) -> Verdict {
        match (self.owners.get(name), outcome) {
            (Some(owner), Ok(_)) if owner != user => {
                return violated(format!("{user:?} got {name:?}, which {owner:?} owns"));
            }
            (Some(owner), Err(Rejection::NameOwned { .. })) if owner == user => {
                return violated(format!("{user:?} was refused its own name {name:?}"));
            }
            (Some(_), Err(Rejection::NameOwned { .. })) => self.refused += 1,
            (None, Ok(_)) if self.is_guarded => {
                self.owners.insert(name.clone(), user.clone());
            }
            _ => {}
        }
        Ok(())
    }
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "names_have_one_owner",
        guarantee: "10: while access control is on, a node's name belongs to its first user",
        what,
    })
}
