//! `quorate session`: ends a node's session.

use std::num::ParseIntError;

use quorate_types::SessionId;

use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SessionArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Revoke a session's tenures, and end it once its lease has expired.
    Revoke {
        /// Number of the session, as in `quorate node list`, or with `0x` as ZooKeeper's clients log it.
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

impl SessionArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let Verb::Revoke { session, careful } = &self.verb;
        let id = SessionId(*session);
        let client = context.client()?;
        if careful.dry_run {
            let nodes = client.list_nodes().await?.nodes;
            let node = nodes
                .iter()
                .find(|node| node.session.is_some_and(|key| key.id == id));
            let Some(node) = node else {
                if client
                    .tree_status()
                    .await
                    .is_ok_and(|tree| tree.sessions > 0)
                {
                    return context.say(&format!(
                        "would revoke session {id} if it is a ZooKeeper client's; no node has it"
                    ));
                }
                let message = format!("session {id} does not exist, or has no node");
                return Err(Failure::new(Code::NotFound, message).into());
            };
            return context.say(&format!(
                "would revoke session {id} of node `{}`",
                node.spec.name
            ));
        }
        context
            .confirm(
                *careful,
                &format!("Revoke session {id}? Its node must stop leading at once."),
            )
            .await?;
        let done = client.revoke_session(id).await?;
        context.done(&done, &format!("session {id} is revoked"))
    }
}
