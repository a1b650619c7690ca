//! `quorate session`: lists and ends the sessions of nodes and of ZooKeeper's clients.

use std::num::ParseIntError;

use quorate_client::Client;
use quorate_client::api::{NodeView, TreeSession};
use quorate_types::{NodeName, Principal, SessionId};
use serde::Serialize;

use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output::Table;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SessionArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List the sessions, and who has each. For leases, see `quorate lease list`.
    List,
    /// Make a session stop leading at once, and end it when its lease has expired.
    Revoke {
        /// Number of the session, as in `quorate session list`, in decimal or with `0x`.
        #[arg(value_parser = parse_session)]
        session: u64,
        #[command(flatten)]
        careful: Careful,
    },
}

fn parse_session(text: &str) -> Result<u64, ParseIntError> {
    match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16),
        None => text.parse(),
    }
}

#[derive(Serialize)]
struct Listed {
    id: SessionId,
    ttl_ms: u64,
    revoked: bool,
    #[serde(flatten)]
    owner: Owner,
}

#[derive(Serialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
enum Owner {
    Node {
        node: NodeName,
    },
    ZooKeeper {
        address: String,
        user: Principal,
        ephemeral_znodes: u64,
    },
}

impl Listed {
    fn of_node(node: NodeView) -> Option<Self> {
        Some(Self {
            id: node.session?.id,
            ttl_ms: node.ttl_ms,
            revoked: node.revoked,
            owner: Owner::Node {
                node: node.spec.name,
            },
        })
    }

    fn of_client(session: TreeSession) -> Self {
        Self {
            id: session.id,
            ttl_ms: session.timeout_ms,
            revoked: session.revoked,
            owner: Owner::ZooKeeper {
                address: session.address,
                user: session.user,
                ephemeral_znodes: session.ephemeral_znodes,
            },
        }
    }

    /// ZooKeeper's clients log their ids in hexadecimal.
    fn id_text(&self) -> String {
        match self.owner {
            Owner::Node { .. } => self.id.to_string(),
            Owner::ZooKeeper { .. } => format!("{:#x}", self.id.0),
        }
    }

    fn owner_text(&self) -> String {
        match &self.owner {
            Owner::Node { node } => format!("node `{node}`"),
            Owner::ZooKeeper {
                address,
                user,
                ephemeral_znodes,
            } => format!(
                "ZooKeeper client {address} (user {user}, ephemeral znodes: {ephemeral_znodes})"
            ),
        }
    }
}

async fn all_sessions(client: &Client) -> anyhow::Result<Vec<Listed>> {
    let nodes = client.list_nodes().await?.nodes;
    let clients = client.list_tree_sessions().await?;
    let mut sessions = Vec::from_iter(nodes.into_iter().filter_map(Listed::of_node));
    sessions.extend(clients.into_iter().map(Listed::of_client));
    sessions.sort_by_key(|session| session.id);
    Ok(sessions)
}

impl SessionArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match self.verb {
            Verb::List => list(context).await,
            Verb::Revoke { session, careful } => revoke(context, SessionId(session), careful).await,
        }
    }
}

async fn list(context: &Context) -> anyhow::Result<u8> {
    let sessions = all_sessions(&context.client()?).await?;
    context.print(&sessions, |sessions| {
        Table::of(sessions)
            .column("SESSION", Listed::id_text)
            .column("STATE", |session| match session.revoked {
                true => "revoked",
                false => "live",
            })
            .column("TTL", |session| format!("{} ms", session.ttl_ms))
            .column("OWNER", Listed::owner_text)
            .print()
    })
}

async fn revoke(context: &Context, id: SessionId, careful: Careful) -> anyhow::Result<u8> {
    let client = context.client()?;
    if careful.dry_run {
        let sessions = all_sessions(&client).await?;
        let Some(session) = sessions.iter().find(|session| session.id == id) else {
            let message = format!("no node or ZooKeeper client has session {id}");
            let failure = Failure::new(Code::NotFound, message);
            return Err(failure
                .with_hint("`quorate session list` lists the sessions")
                .into());
        };
        let (id, owner) = (session.id_text(), session.owner_text());
        return context.say(&format!("would revoke session {id} of {owner}"));
    }
    let question = format!("Revoke session {id}? Its owner must stop leading at once.");
    context.confirm(careful, &question).await?;
    let done = client.revoke_session(id).await?;
    context.done(&done, &format!("session {id} is revoked"))
}
