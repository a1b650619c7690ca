//! Owners of names (docs/guides/access.md#names-have-owners). Votes, shards and steps go to a node
//! by its name, so while access control is on, only the first user of a name may use it again.

use imbl::{OrdMap, OrdSet};
use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{Action, ClusterTime, FeatureLevel, NodeName, Principal, SessionKey};
use serde::{Deserialize, Serialize};

use super::permissions::Needs;
use super::{ANONYMOUS, AccessStore, EVERYWHERE, denied};
use crate::command::{Envelope, Subcommand};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, Rejection};
use crate::state::State;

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

impl AccessStore {
    /// What level 3 adds to a snapshot.
    pub(crate) fn level3_part(&self) -> (&Owners, &super::basis::Bases) {
        (&self.owners, &self.bases)
    }

    pub(crate) fn load_level3_part(&mut self, (mut owners, bases): (Owners, super::basis::Bases)) {
        let ages = owners.by_name.iter();
        owners.by_age = ages.map(|(name, it)| (it.used_at, name.clone())).collect();
        self.owners = owners;
        self.bases = bases.into();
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

    fn effort(&self, state: &State) -> usize {
        match self {
            Self::Release { .. } => 1,
            Self::Adopt { session } => 1 + state.seat_size(session.id),
        }
    }

    fn apply(&self, state: &mut State, cx: &mut Context<'_>, envelope: &Envelope) -> Outcome {
        match self {
            Self::Release { node } => {
                let names = [Name::Node(node.clone()), Name::Agent(node.clone())];
                let owners = names.map(|name| state.access.owners.remove(&name));
                if owners.iter().all(Option::is_none) {
                    return Err(Rejection::UnknownNode { node: node.clone() });
                }
            }
            Self::Adopt { session } => state.adopt_session(cx, *session, &envelope.principal)?,
        }
        cx.changed = true;
        State::done()
    }
}

impl State {
    pub(super) fn owner_of(&self, name: &Name) -> Option<&Principal> {
        self.access.owners.by_name.get(name).map(|it| &it.user)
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

    /// Whether a session from before access control waits for [`NameCommand::Adopt`].
    #[must_use]
    pub fn is_ownerless(&self, session: SessionKey) -> bool {
        self.access.is_on
            && self.has(Rule::NameOwners)
            && self
                .live(session)
                .is_some_and(|it| it.principal.as_str() == ANONYMOUS)
    }

    /// Makes sessions ownerless if their certificate names no user. Such a client logs in with a
    /// password once access control is on, and then adopts its session.
    pub(super) fn disown_sessions_of_strangers(&mut self) {
        if !self.has(Rule::NameOwners) {
            return;
        }
        let nobody = Principal::new(ANONYMOUS).expect("the name is well formed");
        let strangers = self
            .sessions()
            .filter(|it| it.principal != nobody && self.auth.user(it.principal.as_str()).is_none());
        for id in strangers.map(|it| it.key.id).collect::<Vec<_>>() {
            self.set_session_user(id, &nobody);
        }
    }

    fn adopt_session(
        &mut self,
        cx: &mut Context<'_>,
        key: SessionKey,
        user: &Principal,
    ) -> Result<(), Rejection> {
        if !self.is_ownerless(key) {
            return match self.is_of_another(user, key) {
                true => Err(denied(user, Action::RevokeSession, EVERYWHERE)),
                false => Ok(()),
            };
        }
        for group in self.groups_contended(key.id) {
            self.allow(user, Action::Contend, Some(group.key.name.as_str()))?;
        }
        let node = self.live(key).and_then(|it| it.node.clone());
        let agent = self.agents().find(|(_, it)| it.session == key.id);
        let names = [
            node.map(Name::Node),
            agent.map(|it| Name::Agent(it.0.clone())),
        ];
        names
            .iter()
            .flatten()
            // A running node keeps its name, even if another team's agent was adopted first.
            .filter(|it| matches!(it, Name::Agent(_)) || self.owner_of(it).is_some())
            .try_for_each(|it| self.check_owner(it, user))?;
        self.set_session_user(key.id, user);
        self.follow_contender_role(cx, key.id, |_| false);
        for name in names.into_iter().flatten() {
            self.claim_name(name, user);
            self.touch_operations(cx);
        }
        Ok(())
    }

    /// A user begins to use a name, and owns it from here on.
    pub(crate) fn claim_name(&mut self, name: Name, user: &Principal) {
        if !self.access.is_on || !self.has(Rule::NameOwners) || user.as_str() == ANONYMOUS {
            return;
        }
        let now = self.cluster_time;
        self.access.owners.set(name, user.clone(), now);
        // Two for each new name, so that the table shrinks.
        for _ in 0..2 {
            let oldest = self.access.owners.by_age.get_min();
            let Some((_, name)) = oldest.filter(|(at, _)| at.plus_ms(UNUSED_MS) <= now) else {
                return;
            };
            let name = name.clone();
            match self.is_in_use(&name) {
                true => self.renew_name(name),
                false => drop(self.access.owners.remove(&name)),
            }
        }
    }

    /// Restarts the time after which an unused name is free.
    pub(crate) fn renew_name(&mut self, name: Name) {
        if let Some(user) = self.access.owners.remove(&name) {
            self.access.owners.set(name, user, self.cluster_time);
        }
    }

    /// Gives the names in use to their users, when access control or level 3 comes into force.
    pub(crate) fn claim_live_names(&mut self) {
        let nodes = self.nodes().filter_map(|node| {
            let name = Name::Node(node.spec.name.clone());
            Some((name, node.session?))
        });
        let agents = self.agents();
        let agents = agents.map(|(name, agent)| (Name::Agent(name.clone()), agent.session));
        let users = nodes
            .chain(agents)
            .filter_map(|(name, session)| Some((name, self.session(session)?.principal.clone())));
        for (name, user) in users.collect::<Vec<_>>() {
            self.claim_name(name, &user);
        }
    }

    fn is_in_use(&self, name: &Name) -> bool {
        match name {
            Name::Node(node) => self.node(node).is_some() || self.is_shard_host(node),
            Name::Agent(node) => self.agents().any(|(name, _)| name == node),
        }
    }
}
