//! A waiting change is rightly unknown once its subject is another
//! (docs/reference/access.md#approvals). `commands_take_effect` asks this.

use std::collections::BTreeMap;

use quorate_coord::{AccessChange, Command, Rejection, State};
use quorate_types::{ChangeNumber, GroupName, ShardOrder};

/// Each change's command, and its subject before and after the entry that asked for it.
#[derive(Debug, Default)]
pub(crate) struct Lapses(BTreeMap<ChangeNumber, (Command, [String; 2])>);

fn subject(command: &Command, state: &State) -> String {
    let identity = |name: &GroupName| format!("{:?}", state.group(name).map(|it| it.key.created));
    match command {
        Command::DeleteGroup { group, .. }
        | Command::UpdateGroup { group, .. }
        | Command::SteerShards {
            order: ShardOrder::Move { shard: group, .. },
        } => identity(group),
        Command::RevokeSession { session } => {
            format!("{:?}", state.session(*session).map(|it| it.key))
        }
        Command::Transfer { group, .. } => {
            let tenure = state
                .group(group)
                .and_then(|it| Some(it.tenure.as_ref()?.number));
            format!("{} {tenure:?}", identity(group))
        }
        Command::SteerShards {
            order: ShardOrder::Change { set, .. } | ShardOrder::Delete { set },
        } => {
            let spec = state
                .shards()
                .sets()
                .find(|it| it.0 == set)
                .map(|it| &it.1.spec);
            let first = set.shard(0).ok();
            format!("{spec:?} {:?}", first.as_ref().map(identity))
        }
        Command::Access {
            change: AccessChange::Require { action, .. },
        } => format!("{:?}", state.access().approval_rule(*action)),
        Command::Access {
            change: AccessChange::Disable,
        } => format!("{:?}", Vec::from_iter(state.access().approval_rules())),
        _ => String::new(),
    }
}

impl Lapses {
    /// Returns whether the refusal is of a change that has lapsed.
    pub(crate) fn on_refusal(
        &mut self,
        command: &Command,
        rejection: &Rejection,
        states: [&State; 2],
    ) -> bool {
        let subjects = |of: &Command| states.map(|it| subject(of, it));
        match rejection {
            Rejection::NeedsApproval { change, .. } => {
                self.0.insert(*change, (command.clone(), subjects(command)));
                false
            }
            Rejection::UnknownChange { change } => self
                .0
                .get(change)
                .is_some_and(|(asked, then)| *then != subjects(asked)),
            _ => false,
        }
    }
}
