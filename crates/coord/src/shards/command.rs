//! Commands about shards from feature level 3 on, with all that the rest of the crate asks of them.

use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{
    Action, FeatureLevel, GroupName, ReplicaReport, Revision, SessionKey, SetOptions, ShardKey,
    heap_bytes,
};
use serde::{Deserialize, Serialize};

use crate::command::permissions::Needs;
use crate::command::{Envelope, Subcommand};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::{Outcome, moving};
use crate::shards::actions::ShardAction;
use crate::shards::resize::Resize;
use crate::shards::{ShardStore, ShardWriter};

/// A command about shards. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardCommand {
    /// Actions of the leader's planner. Those that no longer fit are skipped.
    Planned(Vec<ShardAction>),
    /// Offers a session's node as a host that keeps the rules of replica sets.
    HostReplicas {
        /// The session.
        session: SessionKey,
        /// The set.
        set: GroupName,
        /// The copies on its disk.
        stored: Vec<ShardKey>,
    },
    /// A node's reports about its copies.
    Report {
        /// The session.
        session: SessionKey,
        /// The reports.
        reports: Vec<ReplicaReport>,
    },
    /// Elects a leader in blocked groups, although it may lack acknowledged writes.
    AcceptLoss {
        /// A group, or a set of shards.
        name: GroupName,
        /// The revision at which the operator saw what may be lost.
        seen: Revision,
    },
    /// Adds or removes a named node.
    Resize(Resize),
    /// Replaces a set's options.
    UpdateOptions {
        /// The set.
        set: GroupName,
        /// Its new options.
        options: SetOptions,
        /// If given, the spec of the set's first shard must have this revision.
        expected: Option<Revision>,
    },
}

impl Subcommand for ShardCommand {
    fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::Planned(_) => Rule::Planners.level(),
            Self::Report { reports, .. } if reports.iter().any(ReplicaReport::is_lag) => {
                Rule::LagReports.level()
            }
            Self::HostReplicas { .. }
            | Self::Report { .. }
            | Self::AcceptLoss { .. }
            | Self::Resize(_) => Rule::ReplicaSets.level(),
            Self::UpdateOptions { .. } => Rule::SetOptions.level(),
        }
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            Self::Planned(_) => Needs::Nothing,
            Self::Resize(it) => Needs::Right(Action::Operate, it.set.as_str()),
            Self::UpdateOptions { set, .. } => Needs::Right(Action::UpdateGroup, set.as_str()),
            Self::HostReplicas { session, .. } | Self::Report { session, .. } => {
                Needs::Session(*session)
            }
            Self::AcceptLoss { name, .. } => Needs::Right(Action::ForcedTransfer, name.as_str()),
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        match self {
            Self::Planned(_) | Self::HostReplicas { .. } | Self::Report { .. } => None,
            Self::Resize(resize) => {
                let Resize { set, node, .. } = resize.clone();
                let subjects = vec![Subject::Group(set.clone()), Subject::Node(node.clone())];
                let what = Message::ResizeSet {
                    set,
                    node,
                    is_added: resize.is_added,
                    replicas: resize.replicas,
                };
                Some((what, subjects))
            }
            Self::UpdateOptions { set, .. } => {
                // The history of a managed database is that of its only shard.
                let first = set.shard(0).ok();
                let names = [set.clone()].into_iter().chain(first);
                let subjects = names.map(Subject::Group).collect();
                Some((Message::UpdateSetOptions { set: set.clone() }, subjects))
            }
            Self::AcceptLoss { name, .. } => {
                let subjects = vec![Subject::Group(name.clone())];
                Some((Message::AcceptLoss { name: name.clone() }, subjects))
            }
        }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Planned(actions) => actions.iter().map(ShardAction::size_bytes).sum(),
            Self::HostReplicas { set, stored, .. } => {
                set.as_str().len() + stored.iter().map(key_bytes).sum::<usize>()
            }
            Self::Report { reports, .. } => reports.iter().map(report_bytes).sum(),
            Self::AcceptLoss { name, .. } => name.as_str().len(),
            Self::Resize(it) => it.set.as_str().len() + it.node.as_str().len(),
            Self::UpdateOptions { set, options, .. } => set.as_str().len() + heap_bytes(options),
        }
    }
}

impl ShardCommand {
    /// Roughly how many shards it reads or changes.
    pub(crate) fn effort(&self, shards: &ShardStore) -> usize {
        match self {
            Self::Planned(actions) => actions.len(),
            Self::Report { reports, .. } => reports.len(),
            Self::HostReplicas { .. }
            | Self::AcceptLoss { .. }
            | Self::Resize(_)
            | Self::UpdateOptions { .. } => shards.count(),
        }
    }

    pub(crate) fn apply(
        &self,
        writer: &mut ShardWriter<'_>,
        cx: &mut Context<'_>,
        envelope: &Envelope,
    ) -> Outcome {
        match self {
            Self::Planned(actions) => {
                let taken = actions
                    .iter()
                    .filter(|action| writer.apply_shard_action(cx, action));
                moving(taken.count())
            }
            Self::HostReplicas {
                session,
                set,
                stored,
            } => writer.host_replicas(cx, envelope, *session, set, stored),
            Self::Report { session, reports } => {
                writer.report_replicas(cx, &envelope.principal, *session, reports)
            }
            Self::AcceptLoss { name, seen } => writer.group_writer().accept_loss(cx, name, *seen),
            Self::Resize(resize) => writer.resize_set(cx, resize),
            Self::UpdateOptions {
                set,
                options,
                expected,
            } => writer.update_options(cx, set, options, *expected),
        }
    }
}

fn key_bytes(key: &ShardKey) -> usize {
    key.name.as_str().len() + 12
}

fn report_bytes(report: &ReplicaReport) -> usize {
    64 + match report {
        ReplicaReport::Stand { shard, spec, .. } => key_bytes(shard) + spec.size_bytes(),
        ReplicaReport::Progress { shard, .. }
        | ReplicaReport::Confirm { shard, .. }
        | ReplicaReport::Deleted { shard } => key_bytes(shard),
        ReplicaReport::Answer { tenure, .. } => tenure.group.as_str().len(),
        ReplicaReport::Lag { shard, lag, .. } => {
            let nodes = lag.nodes.iter().map(|node| node.as_str().len() + 2);
            key_bytes(shard) + nodes.sum::<usize>()
        }
        _ => 0,
    }
}
