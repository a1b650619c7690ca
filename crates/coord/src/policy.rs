//! Whether a command may run: the role that it takes, and the approvals that it needs. Checked on
//! apply, because roles may change after the proposal.

mod basis;
mod effects;
mod nodes;

use std::collections::BTreeSet;

use quorate_types::{Action, ChangeNumber, GroupName, Principal, ShardOrder, WallTime};

use crate::access::approvals::WaitingChange;
use crate::access::{EVERYWHERE, Roles, denied};
use crate::command::permissions::Needs;
use crate::command::{Command, Envelope, RequestKey};
use crate::groups::GroupStore;
use crate::level::{Now, Rule};
use crate::nodes::Nodes;
use crate::operations::OperationReader;
use crate::reply::Rejection;
use crate::shards::ShardStore;
use crate::shards::command::ShardCommand;

/// Judges commands by what they would do to one version of the state.
#[derive(Clone, Copy)]
pub struct Policy<'a> {
    pub(crate) roles: Roles<'a>,
    pub(crate) nodes: Nodes<'a>,
    pub(crate) groups: &'a GroupStore,
    pub(crate) shards: &'a ShardStore,
    pub(crate) operations: OperationReader<'a>,
    pub(crate) now: Now,
}

impl Policy<'_> {
    /// Whether a caller may preview an order about shards.
    ///
    /// # Errors
    /// `Denied`: it may not view all shards that the order may change.
    pub fn allow_preview(&self, caller: &Principal, order: &ShardOrder) -> Result<(), Rejection> {
        let on = self.order_scope(order);
        self.roles
            .allow(caller, Action::View, Some(&on))
            .map_err(|_| denied_order(caller, Action::View, order, &on))
    }

    /// Checks the right to a command. Groups to stand in are checked one by one, in `contend`.
    pub(crate) fn authorize(&self, envelope: &Envelope) -> Result<(), Rejection> {
        let caller = &envelope.principal;
        if envelope.request == RequestKey::Internal {
            return Ok(());
        }
        if let Command::Access { change } = &envelope.command
            && !change.is_about_record()
        {
            // Administrators of the key space are administrators of everything, so nobody else may
            // appoint one.
            return if self.roles.auth.is_enabled() && !self.roles.is_admin(caller) {
                Err(denied(caller, Action::ChangeAccess, EVERYWHERE))
            } else {
                Ok(())
            };
        }
        if !self.roles.access.is_guarded() {
            return Ok(());
        }
        match envelope.command.needs() {
            Needs::Right(action, on) => match self.shard_scope(&envelope.command) {
                // `Operate` alone would ask for the whole cluster.
                Some(on) => {
                    let allowed = self.roles.allow(caller, Action::UpdateGroup, Some(&on));
                    allowed.map_err(|_| match &envelope.command {
                        Command::SteerShards { order } => denied_order(caller, action, order, &on),
                        _ => denied(caller, action, Some(&on)),
                    })
                }
                None => match self.node_scope(&envelope.command) {
                    Some(scope) if scope.allows(self.roles, caller, Action::UpdateGroup) => Ok(()),
                    // The refusal names no prefix that the caller cannot see.
                    Some(scope) if scope.allows(self.roles, caller, Action::View) => {
                        let lacks = |on: &&str| {
                            (self.roles.allow(caller, Action::UpdateGroup, Some(on))).is_err()
                        };
                        Err(denied(caller, action, scope.prefixes().find(lacks)))
                    }
                    _ => self.roles.allow(caller, action, Some(on)),
                },
            },
            Needs::Session(session) => self.nodes.allow_session(caller, session),
            Needs::Contend => self.roles.allow(caller, Action::Contend, None),
            Needs::Create(groups) => groups.iter().try_for_each(|(name, _)| {
                self.roles
                    .allow(caller, Action::CreateGroup, Some(name.as_str()))
            }),
            Needs::Nothing => Ok(()),
        }
    }

    /// The prefix of the groups that a name stands for: a group, or else the shards of a set.
    #[must_use]
    pub fn scope_of(&self, name: &GroupName) -> String {
        self.groups
            .get(name)
            .map_or_else(|| format!("{name}/"), |_| name.to_string())
    }

    /// The prefix of the shards that an order may change.
    fn order_scope(&self, order: &ShardOrder) -> String {
        match order {
            ShardOrder::Rebalance { set }
            | ShardOrder::Delete { set }
            | ShardOrder::Change { set, .. } => format!("{set}/"),
            ShardOrder::Move { shard, .. }
            | ShardOrder::Split { shard }
            | ShardOrder::Merge { shard } => shard
                .as_str()
                .trim_end_matches(|letter: char| letter != '/')
                .to_owned(),
            ShardOrder::Drain { node } | ShardOrder::Fill { node } => {
                let host = self.shards.hosts().filter(|(name, _)| *name == node);
                let sets: Vec<_> = host
                    .flat_map(|(_, host)| &host.sets)
                    .map(|set| format!("{set}/"))
                    .collect();
                common_prefix(sets.iter().map(String::as_str)).to_owned()
            }
        }
    }

    /// From level 3 on, a command about shards takes the role `operator` for just this prefix.
    pub(crate) fn shard_scope(&self, command: &Command) -> Option<String> {
        match command {
            _ if !self.now.has(Rule::TeamScopes) => None,
            Command::CreateShards { set, .. } => Some(format!("{set}/")),
            Command::SteerShards { order } => Some(self.order_scope(order)),
            Command::Shards(ShardCommand::AcceptLoss { name, .. }) => Some(self.scope_of(name)),
            Command::Shards(ShardCommand::Resize(it)) => Some(format!("{}/", it.set)),
            Command::Shards(ShardCommand::UpdateOptions { set, .. }) => Some(format!("{set}/")),
            _ => None,
        }
    }

    /// Whether a change can no longer be approved. Cluster time skips outages, so the wall clock
    /// counts too. A change from before level 3 has only its deadline in cluster time.
    #[must_use]
    pub fn has_lapsed(&self, number: ChangeNumber, waiting: &WaitingChange, now: WallTime) -> bool {
        let waited_ms = now.0.saturating_sub(waiting.asked_at.0);
        let is_overdue = waiting.asked_at.0 > 0 && waited_ms > waiting.rule.within_ms;
        let basis = self.roles.access.basis(number);
        basis.is_some_and(|asked| is_overdue || *asked != self.basis_of(&waiting.change))
    }

    /// Who has approved a change, and still has the role for that.
    #[must_use]
    pub fn valid_approvers(&self, waiting: &WaitingChange) -> BTreeSet<Principal> {
        let mut valid = waiting.approved_by.clone();
        valid.retain(|user| self.may_approve(user, waiting).is_ok());
        valid
    }

    /// Whether a user may approve a change that another one asked for.
    pub(crate) fn may_approve(
        &self,
        user: &Principal,
        waiting: &WaitingChange,
    ) -> Result<(), Rejection> {
        let on = Some(waiting.on.as_str());
        if self.roles.has_role(user, waiting.rule.from, on) {
            return Ok(());
        }
        // The name may be another team's.
        let may_name = |prefix: &&str| {
            prefix.is_empty()
                || !self.now.has(Rule::TeamScopes)
                || self.roles.allow(user, Action::View, on).is_ok()
        };
        Err(Rejection::Denied {
            caller: user.clone(),
            action: Action::Approve,
            role: waiting.rule.from,
            on: on.filter(may_name).map(str::to_owned),
        })
    }
}

/// Does not name a node's sets, because they may be another team's.
fn denied_order(caller: &Principal, action: Action, order: &ShardOrder, on: &str) -> Rejection {
    match order {
        ShardOrder::Drain { .. } | ShardOrder::Fill { .. } => denied(caller, action, EVERYWHERE),
        _ => denied(caller, action, Some(on)),
    }
}

/// The longest text with which all names begin; empty if there are none.
fn common_prefix<'a>(names: impl Iterator<Item = &'a str>) -> &'a str {
    let common = names.reduce(|one, other| {
        let same = one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b);
        &one[..one.floor_char_boundary(same.count())]
    });
    common.unwrap_or_default()
}
