//! `quorate access`: who may do what.

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use quorate_client::api::{AccessChange, AccessList, ApprovalRule, RequiredApproval, UserRole};
use quorate_client::{AccessGrant, AccessRole, Action, Client};
use quorate_types::Principal;
use serde::Serialize;
use serde_json::json;

use super::kv::count_of;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::{Careful, duration, shown};
use crate::input;
use crate::output::{self, Format, Table};

/// The end of `quorate access --help`.
pub(crate) const ROLES: &str = "\
Roles, for groups whose names start with PREFIX, or for the whole cluster:
  viewer    reads
  node      opens sessions and contends
  operator  changes groups, moves leaderships, drains nodes, runs operations
  approver  approves changes that others ask for
  admin     does everything, also with servers, users and keys; takes no PREFIX

A user is the common name of a client certificate (--cert), or has a password (--user).";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AccessArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Args)]
struct RoleArgs {
    /// Name of the user.
    user: String,
    /// `viewer`, `node`, `operator`, `approver` or `admin`.
    role: AccessRole,
    /// Only for groups whose names start with this. End it with `/` to name a folder.
    #[arg(default_value = "", hide_default_value = true)]
    prefix: String,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Give a user a role.
    Grant(RoleArgs),
    /// Take a role away from a user.
    Revoke {
        #[command(flatten)]
        role: RoleArgs,
        #[command(flatten)]
        careful: Careful,
    },
    /// Show all users' roles, and whether access control is on.
    List,
    /// Say whether a user may do something; the exit code is 0 or 1.
    Check {
        /// Name of the user.
        user: String,
        /// What the user wants to do, such as `transfer`; a wrong name lists them all.
        action: Action,
        /// The group, or the start of groups' names; by default the whole cluster.
        #[arg(default_value = "", hide_default_value = true)]
        group: String,
    },
    /// Require approvals for an action. `--approvals 0` removes the rule.
    Require {
        /// The action, such as `forced-transfer`; a wrong name lists them all.
        action: Action,
        /// How many others must approve.
        #[arg(long, value_name = "N")]
        approvals: u32,
        /// The role that they need.
        #[arg(long, value_name = "ROLE", default_value = "approver")]
        from: AccessRole,
        /// Drop a change that is not approved within this time.
        #[arg(long, value_name = "TIME", default_value = "1d", value_parser = duration)]
        within: Duration,
    },
    /// Turn access control on: from then on every call needs a role.
    Enable {
        #[command(flatten)]
        careful: Careful,
    },
    /// Turn access control off.
    Disable {
        #[command(flatten)]
        careful: Careful,
    },
    /// Add a user with a password, which is read from standard input.
    AddUser {
        /// Name of the user.
        user: String,
    },
    /// Change a user's password, which is read from standard input.
    SetPassword {
        /// Name of the user.
        user: String,
    },
    /// Free the name of a node and of its agent, so that another user can take it.
    ReleaseName {
        /// Name of the node.
        node: String,
        #[command(flatten)]
        careful: Careful,
    },
    /// Remove a user with all roles.
    RemoveUser {
        /// Name of the user.
        user: String,
        #[command(flatten)]
        careful: Careful,
    },
}

impl RoleArgs {
    fn role(&self) -> anyhow::Result<UserRole> {
        Ok(UserRole {
            user: user(&self.user)?,
            grant: AccessGrant {
                role: self.role,
                prefix: self.prefix.clone(),
            },
        })
    }
}

pub(super) fn user(name: &str) -> anyhow::Result<Principal> {
    Principal::new(name).map_err(|error| Failure::usage(format!("user `{name}`: {error}")).into())
}

/// What a role reaches, for sentences.
fn reach(prefix: &str) -> String {
    match prefix {
        "" => "the whole cluster".to_owned(),
        prefix => format!("`{prefix}`"),
    }
}

impl AccessArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        match &self.verb {
            Verb::Grant(args) => {
                let change = AccessChange::Grant(args.role()?);
                let done = client.change_access(change).await?;
                let (user, role, on) = (&args.user, args.role, reach(&args.prefix));
                context.done(&done, &format!("`{user}` is {role} of {on}"))
            }
            Verb::Revoke { role, careful } => {
                revoke(context, &client, role.role()?, *careful).await
            }
            Verb::List => context.print(&client.list_access().await?, print_list),
            Verb::Check {
                user: name,
                action,
                group,
            } => {
                let list = client.list_access().await?;
                check(context, &list, &user(name)?, *action, group)
            }
            Verb::Require {
                action,
                approvals,
                from,
                within,
            } => {
                let within_ms = u64::try_from(within.as_millis()).unwrap_or(u64::MAX);
                let rule = (*approvals > 0).then_some(ApprovalRule {
                    approvals: *approvals,
                    from: *from,
                    within_ms,
                });
                let action = *action;
                let change = AccessChange::Require { action, rule };
                let done = client.change_access(change).await?;
                let said = match rule {
                    Some(rule) => format!("{action} needs {}", needed(&rule)),
                    None => format!("{action} needs no approval, unless another rule covers it"),
                };
                if rule.is_some() && client.list_access().await.is_ok_and(|it| !it.enabled) {
                    output::note("note: the rule counts only after `quorate access enable`");
                }
                context.done(&done, &said)
            }
            Verb::Enable { careful } => switch(context, &client, true, *careful).await,
            Verb::Disable { careful } => switch(context, &client, false, *careful).await,
            Verb::AddUser { user: name } => {
                user(name)?;
                client.kv().add_user(name, &password(name).await?).await?;
                context.done(&json!({ "user": name }), &format!("added user `{name}`"))
            }
            Verb::SetPassword { user: name } => {
                let password = password(name).await?;
                client.kv().change_password(name, &password).await?;
                let said = format!("the password of `{name}` is changed");
                context.done(&json!({ "user": name }), &said)
            }
            Verb::ReleaseName { node, careful } => {
                release_name(context, &client, node, *careful).await
            }
            Verb::RemoveUser { user, careful } => {
                remove_user(context, &client, user, *careful).await
            }
        }
    }
}

/// Turns access control on or off.
async fn switch(
    context: &Context,
    client: &Client,
    is_on: bool,
    careful: Careful,
) -> anyhow::Result<u8> {
    let action = async {
        let list = client.list_access().await?;
        let users = BTreeSet::from_iter(list.roles.iter().map(|role| &role.user));
        let names = output::some_of(&users, users.len());
        Ok(match (list.enabled, is_on) {
            (true, true) => "leave access control on".to_owned(),
            (false, false) => "leave access control off".to_owned(),
            (true, false) => {
                "turn access control off, so that anybody may do everything".to_owned()
            }
            (false, true) if users.is_empty() => {
                "turn access control on, although no user has a role".to_owned()
            }
            (false, true) => format!(
                "turn access control on, and refuse callers without a role; these have one: {names}"
            ),
        })
    };
    if !context.proceeds(careful, action).await? {
        return Ok(0);
    }
    let (change, said) = match is_on {
        true => (
            AccessChange::Enable,
            "access control is on, also for the key space",
        ),
        false => (AccessChange::Disable, "access control is off"),
    };
    context.done(&client.change_access(change).await?, said)
}

async fn release_name(
    context: &Context,
    client: &Client,
    node: &str,
    careful: Careful,
) -> anyhow::Result<u8> {
    let name = crate::context::node_name(node)?;
    let action = async {
        let nodes = client.list_nodes().await?.nodes;
        let agents = client.describe_operations(None).await?.agents;
        let is_used = (nodes.iter()).any(|node| node.spec.name == name && node.session.is_some())
            || (agents.iter()).any(|agent| agent.view.node == name && agent.is_present);
        // The servers list no owners of names.
        let user = if is_used { "a running" } else { "no running" };
        Ok(format!(
            "free the name `{node}`, if a user owns it; {user} node or agent has that name"
        ))
    };
    if !context.proceeds(careful.unasked(), action).await? {
        return Ok(0);
    }
    let done = client.release_name(&name).await?;
    context.done(&done, &format!("the name `{node}` is free"))
}

async fn remove_user(
    context: &Context,
    client: &Client,
    name: &str,
    careful: Careful,
) -> anyhow::Result<u8> {
    let action = async {
        let roles = client.list_access().await?.roles;
        let own = roles.iter().filter(|role| role.user.as_str() == name);
        let own = Vec::from_iter(
            own.map(|role| format!("{} of {}", role.grant.role, reach(&role.grant.prefix))),
        );
        Ok(match own.len() {
            // The servers list only users who have a role.
            0 => format!("remove user `{name}`, if there is one; it has no role"),
            count => format!(
                "remove user `{name}`, who is {}",
                output::some_of(own, count)
            ),
        })
    };
    if !context.proceeds(careful, action).await? {
        return Ok(0);
    }
    client.kv().delete_user(name).await?;
    context.done(&json!({ "user": name }), &format!("removed user `{name}`"))
}

/// Takes a grant away, and says if the user keeps its rights for another reason.
async fn revoke(
    context: &Context,
    client: &Client,
    role: UserRole,
    careful: Careful,
) -> anyhow::Result<u8> {
    let action = async {
        let UserRole { user, grant } = &role;
        let (name, on) = (grant.role, reach(&grant.prefix));
        if !client.list_access().await?.roles.contains(&role) {
            let failure = Failure::usage(format!("`{user}` is not {name} of {on}"));
            return Err(failure
                .with_hint("`quorate access list` lists the roles")
                .into());
        }
        Ok(format!("take the role {name} of {on} away from `{user}`"))
    };
    if !context.proceeds(careful.unasked(), action).await? {
        return Ok(0);
    }
    let done = client
        .change_access(AccessChange::Revoke(role.clone()))
        .await?;
    let UserRole { user, grant } = role;
    let mut said = format!(
        "`{user}` is no longer {} of {}",
        grant.role,
        reach(&grant.prefix)
    );
    // No other role includes `admin`, and the caller may have revoked its own.
    if grant.role == AccessRole::Admin {
        return context.done(&done, &said);
    }
    let doing = "the grant is revoked; look for others that give the same rights";
    let list = client.list_access().await.context(doing)?;
    let covers = |it: &&UserRole| {
        let is_enough = grant.role == AccessRole::Viewer || it.grant.includes(grant.role);
        it.user == user && is_enough && it.grant.reaches(Some(&grant.prefix))
    };
    if let Some(other) = list.roles.iter().find(covers) {
        let (role, on) = (other.grant.role, reach(&other.grant.prefix));
        said = format!("the grant is revoked, but `{user}` KEEPS its rights as {role} of {on}");
        if context.format() == Format::Json {
            output::note(format!("note: {said}"));
        }
    }
    if !list.enabled {
        output::note("note: roles count only after `quorate access enable`");
    }
    context.done(&done, &said)
}

fn print_list(list: &AccessList) -> anyhow::Result<()> {
    let state = if list.enabled { "on" } else { "off" };
    output::line(format!("access control is {state}"))?;
    if !list.roles.is_empty() {
        Table::of(&list.roles)
            .column("USER", |role| &role.user)
            .column("ROLE", |role| role.grant.role)
            .column("GROUPS", |role| match role.grant.prefix.as_str() {
                "" => "all".to_owned(),
                prefix => format!("{prefix}*"),
            })
            .print()?;
    }
    for RequiredApproval { action, rule } in &list.rules {
        output::line(format!("{action} needs {}", needed(rule)))?;
    }
    Ok(())
}

/// What a rule asks for, for sentences.
pub(super) fn needed(rule: &ApprovalRule) -> String {
    let approvals = count_of(rule.approvals.into(), "approval");
    let within = shown(Duration::from_millis(rule.within_ms));
    format!("{approvals} with the role {} within {within}", rule.from)
}

#[derive(Serialize)]
struct Answer<'a> {
    allowed: bool,
    /// The role that allows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    by: Option<&'a AccessGrant>,
}

fn check(
    context: &Context,
    list: &AccessList,
    user: &Principal,
    action: Action,
    group: &str,
) -> anyhow::Result<u8> {
    let mut roles = list.roles.iter().filter(|role| role.user == *user);
    // Orders about shards and nodes take the role only for their groups.
    let needed = match action {
        Action::Operate | Action::Drain | Action::AdmitNode if !group.is_empty() => {
            Action::UpdateGroup
        }
        other => other,
    };
    let by = roles.find(|role| role.grant.allows(needed, Some(group)));
    let by = by.map(|role| &role.grant);
    let on = reach(if needed.is_cluster_wide() { "" } else { group });
    let said = match by {
        Some(grant) => format!(
            "yes: `{user}` is {} of {}",
            grant.role,
            reach(&grant.prefix)
        ),
        None => format!("no: that takes the role {} for {on}", action.role()),
    };
    let is_off = (!list.enabled).then_some("access control is off: for now anybody may");
    let is_partial = needed != action && by.is_some_and(|it| !it.prefix.is_empty());
    let scope =
        is_partial.then_some("only for its shards, and for nodes that serve no other groups");
    let allowed = by.is_some();
    context.done_lines(
        &Answer { allowed, by },
        [said.as_str()].into_iter().chain(scope).chain(is_off),
    )?;
    Ok(if allowed { 0 } else { Code::Failed as u8 })
}

/// Reads a password: without showing it, if standard input is a terminal.
async fn password(user: &str) -> anyhow::Result<String> {
    let prompt = format!("Password of `{user}`: ");
    let read = tokio::task::spawn_blocking(move || read_password(&prompt));
    let text = read.await.context("read the password")??;
    if text.is_empty() {
        return Err(Failure::usage("the password is empty")
            .with_hint("type it, or pipe it in: `quorate access add-user ada < password.txt`")
            .into());
    }
    Ok(text)
}

fn read_password(prompt: &str) -> anyhow::Result<String> {
    use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
    let stdin = std::io::stdin();
    if !stdin.is_terminal() {
        let text = input::read_text(Path::new("-")).context("read the password")?;
        return Ok(text.trim_end_matches(['\r', '\n']).to_owned());
    }
    std::io::Write::write_all(&mut std::io::stderr(), prompt.as_bytes())?;
    let before = tcgetattr(&stdin)?;
    let mut hidden = before.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&stdin, OptionalActions::Flush, &hidden)?;
    let mut line = String::new();
    let read = stdin.read_line(&mut line);
    tcsetattr(&stdin, OptionalActions::Flush, &before)?;
    output::note("");
    read?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}
