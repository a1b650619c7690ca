//! `quorate member drain`: moves the leadership away from a server, and waits until it is safe to
//! stop.

use std::time::{Duration, Instant};

use quorate_client::api::{MemberChange, ServerStatus};
use quorate_client::{ApiErrorKind, Client, Error, ReplicaId};
use serde::Serialize;

use super::margin::shortfall;
use super::{called, find};
use crate::commands::status::{ASK_MAX, all_warnings};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;

/// How often to check whether the server still leads.
const LOOK_EVERY: Duration = Duration::from_millis(50);

#[derive(Clone, Debug, clap::Args)]
pub(super) struct DrainArgs {
    /// Member to drain, by id or name.
    member: String,
    /// Drain it even if stopping it loses the quorum, which blocks all writes.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Serialize)]
struct Drained {
    id: ReplicaId,
    leader: Option<ReplicaId>,
    safe_to_stop: bool,
}

impl DrainArgs {
    pub(super) async fn run(&self, context: &Context, client: &Client) -> anyhow::Result<u8> {
        let status = client.current_status().await?;
        let member = find(&status, &self.member)?;
        let (id, name, was_drained) = (member.id, called(member), member.drained);
        let drain =
            |forced, dry_run| client.change_members(MemberChange::Drain { id, forced }, dry_run);
        let planned = drain(self.force, true).await.map_err(refused)?;
        let weakness = shortfall(
            &status.members,
            status.shape,
            id,
            &all_warnings(context).await?,
        );
        if let Some(why) = weakness.as_ref().filter(|_| !self.force) {
            let message = format!("without {name}, the others may have no quorum: {why}");
            let hint = "see `quorate status`, and wait or repair that first; or use --force";
            return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
        }
        if self.careful.dry_run {
            let sentence = format!("would drain {name}; it could be stopped then");
            return context.done(&planned, &sentence);
        }
        context
            .confirm(self.careful, &format!("Drain {name}?"))
            .await?;
        drain(self.force, false).await.map_err(refused)?;
        let leader = self.wait_followed(context, client, id).await?;
        // Another server may have failed meanwhile.
        let why = match drain(false, true).await {
            Ok(_) => weakness,
            Err(error) if is_refused(&error) && self.force => Some(said(error)),
            Err(error) => {
                // A refusal leaves the server as it was.
                if is_refused(&error) && !was_drained {
                    let undrain = MemberChange::Undrain { id };
                    client.change_members(undrain, false).await?;
                }
                return Err(refused(error));
            }
        };
        let drained = Drained {
            id,
            leader,
            safe_to_stop: why.is_none(),
        };
        let sentence = match why {
            None => format!("{name} is drained: safe to stop"),
            Some(why) => format!("{name} is drained, but not safe to stop: {why}"),
        };
        context.done_lines(
            &drained,
            [
                sentence,
                format!("once it is back: quorate member undrain {id}"),
            ],
        )
    }

    /// Waits until another server leads; returns its id.
    async fn wait_followed(
        &self,
        context: &Context,
        client: &Client,
        id: ReplicaId,
    ) -> anyhow::Result<Option<ReplicaId>> {
        let began = Instant::now();
        loop {
            let answers = client.status_of_all(context.timeout().min(ASK_MAX)).await;
            let newest = answers
                .into_iter()
                .filter_map(|(_, answer)| answer.ok())
                .max_by_key(|status: &ServerStatus| (status.term, status.leader));
            if let Some(leader) = newest.and_then(|status| status.leader)
                && leader != id
            {
                return Ok(Some(leader));
            }
            if began.elapsed() >= context.timeout() {
                let message = format!(
                    "server {id} is drained, but still leads: nobody has taken over in time"
                );
                let hint = "it keeps trying, and needs a voter that is not drained and has caught up: `quorate member list` shows their progress. Run this command again before you stop it";
                return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

fn is_refused(error: &Error) -> bool {
    error.api_kind() == Some(ApiErrorKind::MembershipRefused)
}

fn said(error: Error) -> String {
    format!("{:#}", anyhow::Error::new(error))
}

/// An existing member is refused a drain only if the quorum would be lost.
fn refused(error: Error) -> anyhow::Error {
    if !is_refused(&error) {
        return error.into();
    }
    let hint = "bring the silent voters back first; or use --force, and writes stop when you stop this server";
    Failure::new(Code::Conflict, said(error))
        .with_hint(hint)
        .into()
}
