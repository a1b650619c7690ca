//! The whole of a change: what it runs, and the values that it sets and replaces.

use std::collections::BTreeMap;

use quorate_text::{Field, Message, Quantity};
use quorate_types::{
    GroupName, GroupSpec, OperationPacing, OperationPlan, SessionId, ShardOrder, ShardSpec,
    StepCondition,
};

use crate::access::AccessChange;
use crate::access::approvals::AskedChange;
use crate::audit::orders::AuditReader;
use crate::command::Command;
use crate::command::subjects::reporting_session;
use crate::command::validate::at_most;
use crate::kv::{AuthChange, KeyRange};
use crate::operations::command::OperationCommand;
use crate::reply::Rejection;
use crate::shards::command::ShardCommand;

/// Keeps an item of the audit log within one message, beside its subjects.
const DETAIL_BYTES_MAX: usize = 256 * 1024;

fn size_bytes(field: &Field) -> usize {
    32 + field.name.len() + field.old.as_ref().map_or(0, String::len) + field.new.len()
}

/// The fields that fit, and how many values are left out. A long field keeps its name, or the
/// following ones would seem to belong to an earlier heading.
fn within_limit(all: Vec<Field>) -> (Vec<Field>, usize) {
    let (mut shown, mut omitted, mut left) = (Vec::new(), all.len(), DETAIL_BYTES_MAX);
    for mut field in all {
        match size_bytes(&field) <= left {
            true => omitted -= 1,
            false => (field.old, field.new) = (None, "(not shown)".to_owned()),
        }
        let Some(rest) = left.checked_sub(size_bytes(&field)) else {
            break;
        };
        left = rest;
        shown.push(field);
    }
    (shown, omitted)
}

/// Refuses a plan whose approvers would not see each of its commands.
pub(crate) fn check_commands_are_shown(command: &Command) -> Result<(), Rejection> {
    let [commands, _] = of_operation(command).unwrap_or_default();
    let bytes = commands.iter().map(size_bytes).sum();
    at_most(Quantity::ApprovedCommandsSize, bytes, DETAIL_BYTES_MAX)
}

/// The fields of the operation that a command starts.
fn of_operation(command: &Command) -> Option<[Vec<Field>; 2]> {
    match command {
        Command::StartOperation { plan } => Some(of_plan(plan, &OperationPacing::default())),
        Command::Operations(OperationCommand::Start(start)) => Some(of_plan(&start.0, &start.1)),
        Command::Operations(OperationCommand::StartSettling(start, settle_ms)) => {
            let [mut commands, places] = of_plan(&start.0, &start.1);
            commands.insert(0, Field::new("settle_ms", settle_ms));
            Some([commands, places])
        }
        _ => None,
    }
}

/// A plan's commands, then the lists of their places, which are dropped first if it is too large.
fn of_plan(plan: &OperationPlan, pacing: &OperationPacing) -> [Vec<Field>; 2] {
    let (mut fields, mut places) = (Vec::new(), Vec::new());
    let mut first = 0;
    for (number, stage) in (1..).zip(&plan.stages) {
        let mut alike: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (place, step) in (first..).zip(&stage.steps) {
            let words: Vec<_> = std::iter::once(&step.run).chain(&step.arguments).collect();
            let after = (step.after != StepCondition::Nothing)
                .then(|| Field::new("after", &step.after).new);
            alike
                .entry((words, after))
                .or_default()
                .push((place, &step.on));
        }
        first += stage.steps.len();
        if stage.is_final {
            fields.push(Field::new(format!("stage {number} is final"), &true));
        }
        let has_order = alike.len() > 1;
        for (at, ((words, after), steps)) in (1..).zip(alike) {
            let (order, on): (Vec<_>, Vec<_>) = steps.into_iter().unzip();
            let name = format!("command {number}.{at}");
            fields.push(Field::new(&name, &words));
            fields.extend(after.map(|new| Field {
                name: format!("{name} after"),
                old: None,
                new,
            }));
            places.push(Field::new(format!("{name} on"), &on));
            places.extend(has_order.then(|| Field::new(format!("{name} as steps"), &order)));
        }
    }
    let commands = [Field::chosen(&plan.limits), Field::chosen(pacing), fields];
    [commands.concat(), places]
}

/// The settings that differ from the defaults. In a mixed batch, the other groups are named last.
fn of_new_groups(groups: &[(GroupName, GroupSpec)]) -> Vec<Field> {
    let (mut fields, mut plain) = (Vec::new(), Vec::new());
    for alike in groups.chunk_by(|one, other| one.1 == other.1) {
        let names = alike.iter().map(|(name, _)| name);
        let chosen = Field::chosen(&alike[0].1);
        if chosen.is_empty() {
            plain.extend(names);
        } else if groups.len() > 1 {
            fields.push(Field::new("groups", &Vec::from_iter(names)));
        }
        fields.extend(chosen);
    }
    if !fields.is_empty() && !plain.is_empty() {
        fields.push(Field::new("groups with the defaults", &plain));
    }
    fields
}

fn of_range(range: &KeyRange) -> Vec<Field> {
    let ends = [("key", &range.key), ("range_end", &range.range_end)];
    ends.map(|(name, key)| Field::new(name, &key.escape_ascii().to_string()))
        .into()
}

/// Readiness, and what happens to an overdue handover, say little without their deadlines.
fn of_spec_change(old: &GroupSpec, new: &GroupSpec) -> Vec<Field> {
    let mut fields = Field::changed(old, new);
    let deadline_ms = &new.handover_deadline_ms;
    if old.handover_overdue != new.handover_overdue && old.handover_deadline_ms == *deadline_ms {
        fields.push(Field::new("handover_deadline_ms", deadline_ms));
    }
    let deadline_ms = &new.prepare_deadline_ms;
    if new.readiness && !old.readiness && old.prepare_deadline_ms == *deadline_ms {
        fields.push(Field::new("prepare_deadline_ms", deadline_ms));
    }
    fields
}

/// A set's own fields, so that its group's are listed one by one.
fn without_group(spec: &ShardSpec) -> ShardSpec {
    ShardSpec {
        group: GroupSpec::default(),
        ..spec.clone()
    }
}

impl AuditReader<'_> {
    /// What a waiting change would do to this state.
    #[must_use]
    pub fn describe_change(&self, change: &AskedChange) -> Message {
        match change {
            AskedChange::Command(command) => self.describe(command),
            AskedChange::Members { .. } => change.describe(),
        }
    }

    /// What a command would do to this state. Below feature level 3, only the summary is stored.
    pub(crate) fn describe(&self, command: &Command) -> Message {
        match within_limit(self.fields_of(command)) {
            (fields, 0) if fields.is_empty() => command.describe(),
            (fields, omitted) => Message::Detailed {
                summary: Box::new(command.describe()),
                omitted,
                fields,
            },
        }
    }

    fn fields_of(&self, command: &Command) -> Vec<Field> {
        if let Some(fields) = of_operation(command) {
            return fields.concat();
        }
        match command {
            Command::CreateGroups { groups } => of_new_groups(groups),
            Command::UpdateGroup { group, spec, .. } => self.policy.groups.get(group).map_or_else(
                || Field::chosen(spec),
                |group| of_spec_change(&self.policy.shards.spec_before(group, spec), spec),
            ),
            Command::CreateShards { spec, .. } => [
                Field::chosen(&without_group(spec)),
                Field::chosen(&spec.group),
            ]
            .concat(),
            Command::SteerShards {
                order: ShardOrder::Change { set, spec },
            } => {
                let old = self.policy.shards.labelled_spec(set).unwrap_or_default();
                [
                    Field::changed(&without_group(&old), &without_group(spec)),
                    of_spec_change(&old.group, &spec.group),
                    of_acks_change(&old, spec),
                ]
                .concat()
            }
            Command::Shards(ShardCommand::UpdateOptions { set, options, .. }) => {
                Field::changed(&self.policy.shards.set_options(set), options)
            }
            Command::Operations(OperationCommand::Cancel(number)) => {
                let mut all = self.operations.iter();
                let is_second =
                    all.any(|entry| entry.0 == *number && entry.1.progress.is_cancelled);
                Vec::from_iter(is_second.then(|| Field::new("stops_running_commands", &true)))
            }
            Command::Rebalance { moves_max, .. } => vec![Field::new("moves_max", moves_max)],
            Command::RevokeSession { session } => self.fields_of_session(*session),
            Command::RevokeLease { id, .. } => {
                // As clients of etcd show it.
                let lease = Field::new("lease", &format!("{id:x}"));
                [self.fields_of_session(SessionId(*id)), vec![lease]].concat()
            }
            Command::Access {
                change: AccessChange::Require { action, rule },
            } => {
                let old = self.access.approval_rules().find(|(of, _)| of == action);
                old.map_or_else(
                    || Vec::from_iter(rule.map(|rule| Field::new("within_ms", &rule.within_ms))),
                    |(_, old)| Field::changed(&Some(old), rule),
                )
            }
            Command::Access {
                change: AccessChange::KeepRecord { kept_ms },
            } => {
                vec![Field::replacing("kept_ms", &self.record.kept_ms(), kept_ms)]
            }
            Command::Auth {
                change: AuthChange::AddUser { password, .. },
                ..
            } => vec![Field::new("has_password", &password.is_some())],
            Command::Auth {
                change: AuthChange::GrantPermission { permission, .. },
                ..
            } => [
                vec![Field::new("access", &permission.access)],
                of_range(&permission.range),
            ]
            .concat(),
            Command::Auth {
                change: AuthChange::RevokePermission { range, .. },
                ..
            } => of_range(range),
            _ => reporting_session(command).map_or_else(Vec::new, |session| {
                let report = vec![Field::new("report", command)];
                [self.fields_of_session(session.id), report].concat()
            }),
        }
    }

    fn fields_of_session(&self, id: SessionId) -> Vec<Field> {
        let nodes = self.policy.nodes;
        let fields = nodes.sessions.get(id).map(|session| {
            [
                Field::new("user", &session.principal),
                Field::new("node", &session.node),
            ]
        });
        let present = nodes.agents.present();
        let agents = present.filter(|(_, agent)| agent.session == id);
        let agents = agents.map(|(name, _)| Field::new("agent", name));
        // Leave out the keys' names: readers of the audit log may lack the right to see them.
        let has_keys = self.kv.lease_keys(id.0).next().is_some();
        let keys = has_keys.then(|| Field::new("has_keys", &true));
        let all = fields.into_iter().flatten();
        all.chain(agents).chain(keys).collect()
    }
}

/// Shows a change of W, the number of replicas that confirm a write. It is derived from `replicas`
/// and the policy, so an approver could miss it.
fn of_acks_change(old: &ShardSpec, new: &ShardSpec) -> Vec<Field> {
    let (old, new) = (old.acks(), new.acks());
    Vec::from_iter((old != new).then(|| Field::replacing("W", &old, &new)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mixed_batch_names_all_its_groups() {
        let new = |(name, weight): (&str, u32)| {
            let mut spec = GroupSpec::default();
            spec.weight += weight;
            (GroupName::new(name).unwrap(), spec)
        };
        let fields = of_new_groups(&[("a", 0), ("b", 1), ("c", 0)].map(new));
        let last = Field::new("groups with the defaults", &["a", "c"]);
        assert_eq!(
            (&fields[0], &fields[2]),
            (&Field::new("groups", &["b"]), &last)
        );
        assert!(of_new_groups(&[("a", 0), ("c", 0)].map(new)).is_empty());
    }

    #[test]
    fn a_heading_that_is_too_long_still_separates_its_values_from_the_earlier_ones() {
        let long = "x".repeat(DETAIL_BYTES_MAX);
        let all = [("groups", "a"), ("groups", &long), ("weight", "2")];
        let (shown, omitted) =
            within_limit(all.map(|(name, value)| Field::new(name, &value)).into());
        let names = Vec::from_iter(shown.iter().map(|field| field.name.as_str()));
        assert_eq!((names, omitted), (vec!["groups", "groups", "weight"], 1));
        assert_eq!(shown[1].new, "(not shown)");
    }
}
