//! `quorate group watch | wait | transfer`: commands that follow leadership changes.

use anyhow::Context as _;
use quorate_client::api::{GroupState, Phase, TransferMode};
use quorate_client::{Client, GroupName, NodeName};
use serde::Serialize;

use crate::context::{Context, group_name, node_name};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::moves::{describe, human};
use crate::output::{self, Format};
use crate::watching::{Change, Watching};

#[derive(Clone, Debug, clap::Args)]
pub(super) struct WatchArgs {
    /// Only groups whose name starts with this.
    #[arg(default_value = "")]
    prefix: String,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Line<'a> {
    Group(&'a GroupState),
    Deleted(&'a GroupState),
    Synced { revision: u64, groups: usize },
    Resync { reason: &'a str },
}

impl WatchArgs {
    /// Runs until stopped.
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        output::exit_when_unread();
        let mut watching = Watching::start(&client, &self.prefix);
        loop {
            match watching.next().await.context("watch groups")? {
                Change::Synced { revision, .. } => {
                    let states = || watching.follower().states();
                    match context.format() {
                        Format::Json => {
                            states()
                                .try_for_each(|state| output::json_line(&Line::Group(state)))?;
                        }
                        Format::Table => output::lines(states().map(describe))?,
                    }
                    let (revision, groups) = (revision.0, states().count());
                    let said =
                        format!("-- {groups} groups as of revision {revision}; changes follow");
                    context.event(&Line::Synced { revision, groups }, &said)?;
                }
                Change::Group { state, moved } => {
                    let mut said = describe(&state);
                    if let Some(moved) = moved.filter(|moved| moved.from.is_some()) {
                        said += &format!(" (gap {})", human(moved.gap));
                    }
                    context.event(&Line::Group(&state), &said)?;
                }
                Change::Deleted(state) => {
                    context.event(&Line::Deleted(&state), &format!("{} deleted", state.name))?;
                }
                Change::Resync(reason) => {
                    let said = "-- fell behind, or lost its server; the current state follows";
                    context.event(&Line::Resync { reason: &reason }, said)?;
                }
            }
        }
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(super) struct WaitArgs {
    /// Name of the group.
    group: String,
    /// Wait until this node leads.
    #[arg(long, value_name = "NODE")]
    node: Option<String>,
    /// Wait until nobody leads the group.
    #[arg(long, conflicts_with = "node")]
    vacant: bool,
}

impl WaitArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let name = group_name(&self.group)?;
        let node = self.node.as_deref().map(node_name).transpose()?;
        let client = context.client()?;
        // Fail now if the group does not exist.
        client.get_group(&name).await?;
        let wanted = |state: &GroupState| match (self.vacant, &node) {
            (true, _) => state.leader().is_none(),
            (false, Some(node)) => state.leader() == Some(node),
            (false, None) => state.leader().is_some(),
        };
        let waited = tokio::time::timeout(context.timeout(), async {
            let mut watching = Watching::start(&client, name.as_str());
            loop {
                watching.next().await?;
                if let Some(state) = watching.follower().get(&name).filter(|state| wanted(state)) {
                    return anyhow::Ok(state.clone());
                }
            }
        });
        let state = waited.await.map_err(|_| {
            let message = format!(
                "wait for group `{name}`: timed out after {}",
                human(context.timeout())
            );
            let hint = format!("`quorate why {name}` shows the reason; --timeout waits longer");
            Failure::new(Code::Failed, message).with_hint(hint)
        })??;
        context.done(&state, &describe(&state))
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TransferArgs {
    /// Name of the group.
    group: String,
    /// The next leader; by default the election chooses it.
    #[arg(long, value_name = "NODE", conflicts_with = "abort")]
    to: Option<String>,
    /// End the leadership at once, without letting the leader finish its work. If the leader does
    /// not stop, wait until its lease has expired.
    #[arg(long, conflicts_with = "abort")]
    force: bool,
    /// Cancel a pending handover instead.
    #[arg(long)]
    abort: bool,
    /// Do not wait for the next leader.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    careful: Careful,
}

impl TransferArgs {
    /// A handover that is waited for.
    pub(crate) fn handover(group: String, to: Option<String>, careful: Careful) -> Self {
        Self {
            group,
            to,
            force: false,
            abort: false,
            no_wait: false,
            careful,
        }
    }

    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        self.run_and_verify(context, async |_| Ok(())).await
    }

    /// What the transfer would do to the group as it is.
    async fn action(
        &self,
        client: &Client,
        name: &GroupName,
        to: Option<&NodeName>,
    ) -> anyhow::Result<String> {
        let found = client.get_group(name).await?;
        let state = &found.group.state;
        let refused = |why: &str| {
            let failure = Failure::new(Code::Conflict, format!("transfer group `{name}`: {why}"));
            Err(failure
                .with_hint(format!("see `quorate why {name}`"))
                .into())
        };
        let contends = |node: &NodeName| found.contenders.iter().any(|other| other.node == *node);
        match to {
            _ if self.abort && !found.group.transfer_pending => refused("no handover is pending"),
            _ if self.abort => Ok(format!("cancel the handover of {}", describe(state))),
            Some(node) if !contends(node) => {
                crate::commands::node::find(client, node).await?;
                refused(&format!("`{node}` does not contend in it"))
            }
            None if state.phase == Phase::Vacant => refused("it has no leader"),
            _ => {
                let to = to.map_or("the next leader".to_owned(), |node| format!("`{node}`"));
                let how = match self.force {
                    true => " by force, without letting its leader finish its work",
                    false => "",
                };
                Ok(format!("move {} to {to}{how}", describe(state)))
            }
        }
    }

    /// Reports success only after `verify` has accepted the new leader.
    pub(crate) async fn run_and_verify(
        &self,
        context: &Context,
        verify: impl AsyncFnOnce(&NodeName) -> anyhow::Result<()>,
    ) -> anyhow::Result<u8> {
        let name = group_name(&self.group)?;
        let to = self.to.as_ref().map(|node| node_name(node)).transpose()?;
        let client = context.client()?;
        let what = || format!("transfer group `{name}`");
        // A handover loses nothing, so only a forced transfer asks.
        let careful = if self.force {
            self.careful
        } else {
            self.careful.unasked()
        };
        let action = self.action(&client, &name, to.as_ref());
        if !context.proceeds(careful, action).await? {
            return Ok(0);
        }
        if self.abort {
            let done = client.abort_transfer(&name).await?;
            return context.done(&done, &format!("cancelled the handover of group `{name}`"));
        }
        let mut watching = Watching::start(&client, name.as_str());
        watching.until_synced().await.with_context(what)?;
        let mode = if self.force {
            TransferMode::Force
        } else {
            TransferMode::Handover
        };
        let done = client.transfer_group(&name, to.as_ref(), mode).await?;
        // Handing over to the current leader changes nothing, so there is no change to wait for.
        let is_there = !self.force
            && to.is_some()
            && watching.follower().get(&name).and_then(GroupState::leader) == to.as_ref();
        if is_there {
            let said = format!(
                "group `{name}` is already led by `{}`",
                self.to.as_deref().unwrap_or_default()
            );
            return context.done(&done, &said);
        }
        if self.no_wait {
            return context.done(
                &done,
                &format!(
                    "requested the transfer of group `{name}` at revision {}",
                    done.revision
                ),
            );
        }
        let moved = tokio::time::timeout(context.timeout(), async {
            loop {
                if let Change::Group {
                    moved: Some(moved), ..
                } = watching.next().await?
                    && moved.group == name
                    // A poll gives the group back to its leader while the others lack its data.
                    && (self.force || moved.from.as_ref() != Some(&moved.to))
                {
                    return anyhow::Ok(moved);
                }
            }
        });
        let Ok(moved) = moved.await else {
            let message = format!(
                "{}: requested, but nobody else leads it after {}",
                what(),
                human(context.timeout())
            );
            let view = client.get_group(&name).await;
            let hint = if view.is_ok_and(|it| !it.group.transfer_pending) {
                format!("it is no longer pending; `quorate why {name}` shows what happened")
            } else {
                format!(
                    "it continues: `quorate why {name}` shows its progress; `quorate group transfer {name} --abort` cancels it"
                )
            };
            return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
        };
        let moved = moved.with_context(what)?;
        if let Some(to) = to.filter(|it| *it != moved.to) {
            let message = format!("{}: `{}` was elected instead of `{to}`", what(), moved.to);
            let hint = format!("`quorate why {name}` shows the reason");
            return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
        }
        verify(&moved.to).await?;
        if moved.from.as_ref() == Some(&moved.to) {
            output::note(format!(
                "note: the same node leads again; `quorate why {name}` shows the reason"
            ));
        }
        let from = moved.from.as_ref().map_or("nobody", NodeName::as_str);
        let sentence = format!(
            "group `{name}`: {from} -> {}, tenure {}, without a holder for {}",
            moved.to,
            moved.tenure,
            human(moved.gap)
        );
        context.done(&moved, &sentence)
    }
}
