//! `quorate group`: groups, each of which needs exactly one leader.

mod apply;
mod follow;
mod spec;

use std::collections::BTreeSet;

use quorate_client::ApiErrorKind;
use quorate_client::api::{Freshness, GroupDetail, GroupView, ListGroups, PAGE_MAX};
use quorate_types::Revision;

use crate::context::{Context, group_name, word};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output::{self, Table, or_dash, text_or_dash};

pub(crate) use follow::TransferArgs;
use follow::{WaitArgs, WatchArgs};
use spec::SpecArgs;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct GroupArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Create groups: all of them, or none if one fails.
    Create(CreateArgs),
    /// Create the groups of a file that are missing, and update those that differ.
    Apply(apply::ApplyArgs),
    /// List groups.
    List {
        /// Only groups whose name starts with this.
        #[arg(default_value = "")]
        prefix: String,
        /// Answer from the state of any server, which may be outdated.
        #[arg(long)]
        stale_ok: bool,
    },
    /// Show a group, its spec and its contenders.
    Show {
        /// Name of the group.
        group: String,
    },
    /// Change a group's spec. Options that are not given keep their value.
    Update(UpdateArgs),
    /// Print who leads each group, then every change.
    Watch(WatchArgs),
    /// Wait until a group has a leader.
    Wait(WaitArgs),
    /// Move a group's leadership.
    Transfer(TransferArgs),
    /// Hand over groups from nodes that lead more than their share.
    Rebalance {
        /// Only groups whose name starts with this.
        #[arg(default_value = "")]
        prefix: String,
        /// Maximum number of handovers.
        #[arg(long, default_value_t = 1_000)]
        moves_max: u32,
        #[command(flatten)]
        careful: Careful,
    },
    /// Delete a group, once its leader has stopped.
    Delete {
        /// Name of the group.
        group: String,
        /// Only if the spec was last changed at this revision.
        #[arg(long, value_name = "REVISION")]
        if_revision: Option<u64>,
        #[command(flatten)]
        careful: Careful,
    },
}

#[derive(Clone, Debug, clap::Args)]
struct CreateArgs {
    /// Names of the groups.
    #[arg(required = true)]
    groups: Vec<String>,
    #[command(flatten)]
    spec: SpecArgs,
    /// Show what would happen, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Clone, Debug, clap::Args)]
struct UpdateArgs {
    /// Name of the group.
    group: String,
    #[command(flatten)]
    spec: SpecArgs,
    /// Only if the spec was last changed at this revision, as in `quorate group show`.
    #[arg(long, value_name = "REVISION")]
    if_revision: Option<u64>,
    /// Show what would happen, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

impl GroupArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.verb {
            Verb::Create(args) => create(context, args).await,
            Verb::Apply(args) => args.run(context).await,
            Verb::List { prefix, stale_ok } => list(context, prefix, *stale_ok).await,
            Verb::Show { group } => show(context, group).await,
            Verb::Update(args) => update(context, args).await,
            Verb::Watch(args) => args.run(context).await,
            Verb::Wait(args) => args.run(context).await,
            Verb::Transfer(args) => args.run(context).await,
            Verb::Rebalance {
                prefix,
                moves_max,
                careful,
            } => rebalance(context, prefix, *moves_max, *careful).await,
            Verb::Delete {
                group,
                if_revision,
                careful,
            } => delete(context, group, *if_revision, *careful).await,
        }
    }
}

async fn create(context: &Context, args: &CreateArgs) -> anyhow::Result<u8> {
    let spec = args.spec.over(quorate_client::api::GroupSpec::default())?;
    let groups = args
        .groups
        .iter()
        .map(|name| Ok((group_name(name)?, spec.clone())))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let mut seen = BTreeSet::new();
    if let Some((name, _)) = groups.iter().find(|(name, _)| !seen.insert(name)) {
        return Err(Failure::usage(format!("group `{name}` is named twice")).into());
    }
    let names = if groups.len() == 1 {
        format!("group `{}`", groups[0].0)
    } else {
        format!("{} groups", groups.len())
    };
    let client = context.client()?;
    if args.dry_run {
        for (name, _) in &groups {
            match client.get_group(name).await {
                Err(error) if error.api_kind() == Some(ApiErrorKind::UnknownGroup) => {}
                Err(error) => return Err(error.into()),
                Ok(_) => {
                    let message = format!("group `{name}` already exists");
                    return Err(Failure::new(Code::Conflict, message).into());
                }
            }
        }
        return context.say(&format!("would create {names}"));
    }
    let done = client.create_groups(groups).await?;
    context.done(
        &done,
        &format!("created {names} at revision {}", done.revision),
    )
}

async fn list(context: &Context, prefix: &str, stale_ok: bool) -> anyhow::Result<u8> {
    let client = context.client()?;
    let groups = all_groups(&client, prefix, stale_ok).await?;
    context.print(&groups, |groups| {
        Table::of(groups)
            .column("GROUP", |group| &group.state.name)
            .column("PHASE", |group| word(&group.state.phase))
            .column("NODE", |group| or_dash(group.state.node.as_ref()))
            .column("TENURE", |group| group.state.tenure)
            .column("TOKEN", |group| group.state.token)
            .column("CONTENDERS", |group| group.contenders)
            .column("ENDPOINTS", |group| {
                group.state.configuration.endpoints.join(",")
            })
            .print()
    })
}

/// All groups below a prefix, read page by page.
pub(crate) async fn all_groups(
    client: &quorate_client::Client,
    prefix: &str,
    stale_ok: bool,
) -> anyhow::Result<Vec<GroupView>> {
    let mut groups: Vec<GroupView> = Vec::new();
    let mut revision = Revision::ZERO;
    loop {
        let after = groups.last().map(|group| group.state.name.clone());
        // Another server may answer for later pages: its state must not be older than the first
        // page.
        let freshness = Freshness {
            min_revision: revision,
            stale_ok,
        };
        let page = client
            .list_groups(ListGroups {
                freshness,
                prefix: prefix.to_owned(),
                after,
                limit: PAGE_MAX,
            })
            .await?;
        revision = page.revision;
        groups.extend(page.groups);
        if !page.more {
            return Ok(groups);
        }
    }
}

async fn show(context: &Context, group: &str) -> anyhow::Result<u8> {
    let name = group_name(group)?;
    context.print(&context.client()?.get_group(&name).await?, print_group)
}

fn print_group(detail: &GroupDetail) -> anyhow::Result<()> {
    let (view, state) = (&detail.group, &detail.group.state);
    let (name, endpoints) = (&state.name, state.configuration.endpoints.join(","));
    let mut lines = vec![
        format!("name           {name}"),
        format!("phase          {}", word(&state.phase)),
        format!("node           {}", or_dash(state.node.as_ref())),
        format!("tenure         {}", state.tenure),
        format!("token          {}", state.token),
        format!("endpoints      {}", text_or_dash(&endpoints)),
        format!("incarnation    {}", state.incarnation),
        format!("spec revision  {}", view.spec_revision),
        format!("spec           {}", serde_json::to_string(&view.spec)?),
    ];
    if !view.options.is_default() {
        lines.push(format!(
            "options        {}",
            serde_json::to_string(&view.options)?
        ));
    }
    if let Some(cause) = &state.vacancy {
        lines.push(format!("last tenure    {}", word(cause)));
    }
    if view.transfer_pending {
        lines.push(format!(
            "transfer       pending, successor {}",
            or_dash(view.successor.as_ref())
        ));
    }
    if view.fault_reports > 0 {
        let count = view.fault_reports;
        lines.push(format!(
            "reported       as faulty by {count} contender(s): quorate why {name}"
        ));
    }
    if view.deleting {
        lines.push("deleting       once its tenure has ended".to_owned());
    }
    output::lines(lines)?;
    if detail.contenders.is_empty() {
        return Ok(());
    }
    output::line("")?;
    Table::of(&detail.contenders)
        .column("CONTENDER", |row| &row.node)
        .column("SESSION", |row| row.session)
        .column("PRIORITY", |row| row.spec.priority)
        .column("ENDPOINTS", |row| {
            row.spec.configuration.endpoints.join(",")
        })
        .print()
}

async fn update(context: &Context, args: &UpdateArgs) -> anyhow::Result<u8> {
    let name = group_name(&args.group)?;
    let client = context.client()?;
    let before = client.get_group(&name).await?.group;
    let spec = args.spec.over(before.spec.clone())?;
    let expected = args.if_revision.map_or(before.spec_revision, Revision);
    if expected != before.spec_revision {
        let found = before.spec_revision;
        let message = format!(
            "update group `{name}`: its spec was last changed at revision {found}, not {expected}"
        );
        return Err(Failure::new(Code::Conflict, message)
            .with_hint("look at it again (`quorate group show`) before you retry")
            .into());
    }
    if spec == before.spec {
        return context.done(&before, &format!("group `{name}` already has this spec"));
    }
    if args.dry_run {
        return context.say(&format!(
            "would change the spec of group `{name}` to {}",
            serde_json::to_string(&spec)?
        ));
    }
    // Without --if-revision, too: another's change since the read must not be lost.
    let done = client.update_group(&name, spec, Some(expected)).await?;
    context.done(
        &done,
        &format!("updated group `{name}` at revision {}", done.revision),
    )
}

async fn rebalance(
    context: &Context,
    prefix: &str,
    moves_max: u32,
    careful: Careful,
) -> anyhow::Result<u8> {
    if careful.dry_run {
        return context.say(&format!(
            "would hand over at most {moves_max} groups named `{prefix}...`"
        ));
    }
    context
        .confirm(careful, &format!("Hand over up to {moves_max} groups?"))
        .await?;
    let moving = context.client()?.rebalance(prefix, moves_max).await?;
    context.done(
        &moving,
        &format!(
            "{} handovers started at revision {}",
            moving.moves, moving.revision
        ),
    )
}

async fn delete(
    context: &Context,
    group: &str,
    if_revision: Option<u64>,
    careful: Careful,
) -> anyhow::Result<u8> {
    let name = group_name(group)?;
    let client = context.client()?;
    let action = async {
        let view = client.get_group(&name).await?.group;
        let found = view.spec_revision;
        if let Some(expected) = if_revision.filter(|expected| *expected != found.0) {
            let message = format!(
                "delete group `{name}`: its spec was last changed at revision {found}, not {expected}"
            );
            return Err(Failure::new(Code::Conflict, message).into());
        }
        Ok(match view.state.node {
            Some(node) => format!("delete group `{name}`, and make `{node}` stop leading it"),
            None => format!("delete group `{name}`, which has no leader"),
        })
    };
    if !context.proceeds(careful, action).await? {
        return Ok(0);
    }
    let done = client
        .delete_group(&name, if_revision.map(Revision))
        .await?;
    let may_remain = match client.get_group(&name).await {
        Ok(left) => left.group.state.incarnation <= done.revision,
        Err(error) => error.api_kind() != Some(ApiErrorKind::UnknownGroup),
    };
    let said = match may_remain {
        true => {
            format!("group `{name}` is being deleted: its holder may lead until it has stopped")
        }
        false => format!("deleted group `{name}` at revision {}", done.revision),
    };
    context.done(&done, &said)
}
