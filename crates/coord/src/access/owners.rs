//! Owners of names (docs/reference/access.md#names-have-owners). Votes, shards and steps go to a
//! node by its name, so while access control is on, only the first user of a name may use it again.

use imbl::{OrdMap, OrdSet};
use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{Action, ClusterTime, FeatureLevel, NodeName, Principal, SessionKey};
use serde::{Deserialize, Serialize};

use crate::access::{ANONYMOUS, AccessStore, Roles};
use crate::command::Subcommand;
use crate::command::permissions::Needs;
use crate::level::{Now, Rule};
use crate::reply::Rejection;

/// A name that nobody used for this long is free again, so that random names do not pile up.
const UNUSED_MS: u64 = 30 * 24 * 3_600_000;

/// A node and its agent may be different users, so each has a name of its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Name {
    Node(NodeName),
    Agent(NodeName),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Owner {
    user: Principal,
    used_at: ClusterTime,
}

/// # Invariants
/// - `by_age` has each name once, with its `used_at`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owners {
    #[serde(deserialize_with = "crate::snapshot::bounded::map")]
    by_name: OrdMap<Name, Owner>,
    #[serde(skip)]
    by_age: OrdSet<(ClusterTime, Name)>,
}

impl Owners {
    /// Builds the index, which is not stored.
    pub(super) fn indexed(mut self) -> Self {
        let ages = self.by_name.iter();
        self.by_age = ages
            .map(|(name, owner)| (owner.used_at, name.clone()))
            .collect();
        self
    }

    fn set(&mut self, name: Name, user: Principal, used_at: ClusterTime) {
        self.remove(&name);
        self.by_age.insert((used_at, name.clone()));
        self.by_name.insert(name, Owner { user, used_at });
    }

    fn remove(&mut self, name: &Name) -> Option<Principal> {
        let owner = self.by_name.remove(name)?;
        self.by_age.remove(&(owner.used_at, name.clone()));
        Some(owner.user)
    }
}

/// A command about names. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NameCommand {
    /// Frees the name of a node and of its agent for their next user.
    Release {
        /// The name.
        node: NodeName,
    },
    /// Makes the caller the owner of a session from before access control, and of its names.
    Adopt {
        /// The session.
        session: SessionKey,
    },
}

impl Subcommand for NameCommand {
    fn feature_level(&self) -> FeatureLevel {
        Rule::NameOwners.level()
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            Self::Release { .. } => Needs::Right(Action::ChangeAccess, ""),
            Self::Adopt { .. } => Needs::Nothing,
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        let Self::Release { node } = self else {
            return None;
        };
        let subjects = vec![Subject::Node(node.clone())];
        Some((Message::ReleaseName { node: node.clone() }, subjects))
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Release { node } => node.as_str().len(),
            Self::Adopt { session } => size_of_val(session),
        }
    }
}

impl AccessStore {
    /// A user begins to use a name, and owns it from here on.
    pub(crate) fn claim(
        &mut self,
        now: Now,
        name: Name,
        user: &Principal,
        is_in_use: impl Fn(&Name) -> bool,
    ) {
        if !self.is_on || !now.has(Rule::NameOwners) || user.as_str() == ANONYMOUS {
            return;
        }
        let time = now.time;
        self.owners.set(name, user.clone(), time);
        // Two for each new name, so that the table shrinks.
        for _ in 0..2 {
            let oldest = self.owners.by_age.get_min();
            let Some((_, name)) = oldest.filter(|(at, _)| at.plus_ms(UNUSED_MS) <= time) else {
                return;
            };
            let name = name.clone();
            if is_in_use(&name) {
                self.renew_name(now, name);
            } else {
                self.owners.remove(&name);
            }
        }
    }

    /// Frees the name of a node and of its agent.
    pub(crate) fn release_names(&mut self, node: &NodeName) -> Result<(), Rejection> {
        let names = [Name::Node(node.clone()), Name::Agent(node.clone())];
        let owners = names.map(|name| self.owners.remove(&name));
        if owners.iter().all(Option::is_none) {
            return Err(Rejection::UnknownNode { node: node.clone() });
        }
        Ok(())
    }

    /// Restarts the time after which an unused name is free.
    pub(crate) fn renew_name(&mut self, now: Now, name: Name) {
        if let Some(user) = self.owners.remove(&name) {
            self.owners.set(name, user, now.time);
        }
    }
}

impl<'a> Roles<'a> {
    pub(crate) fn owner_of(&self, name: &Name) -> Option<&'a Principal> {
        Some(&self.access.owners.by_name.get(name)?.user)
    }

    /// Refuses a name that belongs to another user. A node and its agent must be of one team.
    pub(crate) fn check_owner(&self, name: &Name, user: &Principal) -> Result<(), Rejection> {
        let (node, sibling) = match name {
            Name::Node(node) => (node, Name::Agent(node.clone())),
            Name::Agent(node) => (node, Name::Node(node.clone())),
        };
        let of_sibling = || {
            self.owner_of(&sibling).filter(|other| match name {
                Name::Node(_) => !self.may_act_for(other, user),
                Name::Agent(_) => !self.may_act_for(user, other),
            })
        };
        match self.owner_of(name).or_else(of_sibling) {
            Some(owner) if self.access.is_on && owner != user => Err(Rejection::NameOwned {
                node: node.clone(),
                owner: owner.clone(),
            }),
            _ => Ok(()),
        }
    }
}
