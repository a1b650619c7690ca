//! `quorate contend --position-command`: asks a command how new this node's data is.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use futures_util::{StreamExt as _, stream};
use quorate_client::ApiErrorKind::{PermissionDenied, UnknownGroup};
use quorate_client::api::Freshness;
use quorate_client::{
    Client, DataPosition, ElectionPolicy, FencingToken, GroupName, Leadership, PollAnswer,
    Position, ReplicaReport, Session, SessionEvent,
};

use crate::exit::{Code, Failure};

/// How long the command may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How often a leader asks for its position, while that is 0.
const FIRST_WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// How many groups are looked up at a time.
const LOOKUPS_MAX: usize = 64;

/// Refuses a group that never asks for a position, and so would elect stale data.
pub(super) async fn check_groups(client: &Client, groups: &[GroupName]) -> anyhow::Result<()> {
    let lookups = stream::iter(groups).map(async |name| (name, client.get_group(name).await));
    let mut lookups = lookups.buffered(LOOKUPS_MAX);
    while let Some((name, found)) = lookups.next().await {
        let spec = match found {
            Ok(found) => found.group.spec,
            // The later call to contend reports these errors, with a hint.
            Err(error) if matches!(error.api_kind(), Some(UnknownGroup | PermissionDenied)) => {
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        if spec.policy == ElectionPolicy::Priority && !spec.readiness {
            let message =
                format!("group `{name}` elects by priority, and would ignore --position-command");
            let hint = format!(
                "run `quorate group update {name} --policy freshest`, or leave out --position-command"
            );
            return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
        }
    }
    Ok(())
}

/// Answers polls and preparations. Without a command the position is 0.
#[derive(Clone)]
pub(super) struct Positions {
    pub(super) command: Option<String>,
    pub(super) client: Client,
    pub(super) session: Session,
}

impl Positions {
    /// Answers in a task of its own, so that a slow command delays no deadline.
    pub(super) fn answer(&self, event: &SessionEvent) {
        let (leadership, is_poll) = match event {
            SessionEvent::Poll { leadership, .. } => (leadership.clone(), true),
            SessionEvent::Elected { leadership, .. } | SessionEvent::CatchUp { leadership } => {
                (leadership.clone(), false)
            }
            SessionEvent::Active { leadership, .. } => {
                tokio::spawn(self.clone().report_until_first_write(leadership.clone()));
                return;
            }
            _ => return,
        };
        let this = self.clone();
        tokio::spawn(async move {
            // Without an answer this node does not count, and the next round asks again.
            if let Err(error) = this.report(&leadership, is_poll).await {
                crate::output::note(format!(
                    "note: no position for group `{}`: {error:#}",
                    leadership.group()
                ));
            }
        });
    }

    async fn position(&self, leadership: &Leadership) -> anyhow::Result<DataPosition> {
        match &self.command {
            Some(command) => run(command, leadership).await,
            None => Ok(DataPosition::default()),
        }
    }

    /// Tells the servers when a contender has joined a group without writes, and of the first write
    /// (docs/internals/groups.md#groups-without-writes).
    async fn report_until_first_write(self, leadership: Leadership) {
        let mut told = Vec::new();
        let freshness = Freshness {
            stale_ok: true,
            ..Freshness::default()
        };
        while leadership.valid_until().is_some() {
            tokio::time::sleep(FIRST_WRITE_INTERVAL).await;
            let Ok(found) = (self.client.get_group_at(leadership.group(), freshness)).await else {
                continue;
            };
            if found.group.spec.policy == ElectionPolicy::Priority {
                return;
            }
            let Ok(DataPosition { offset, .. }) = self.position(&leadership).await else {
                continue;
            };
            let sessions: Vec<_> = found.contenders.iter().map(|it| it.session).collect();
            let is_due = offset > 0 || sessions != told;
            if is_due && leadership.ready(Position(offset)).await.is_ok() {
                if offset > 0 {
                    return;
                }
                told = sessions;
            }
        }
    }

    async fn report(&self, leadership: &Leadership, is_poll: bool) -> anyhow::Result<()> {
        let position = self.position(leadership).await?;
        if !is_poll {
            drop(leadership.ready(Position(position.offset)));
            return Ok(());
        }
        // A full answer tells the servers that this node keeps positions, even while it is at 0.
        if self.command.is_some() {
            let (tenure, answer) = (leadership.tenure().clone(), PollAnswer::at(position));
            let report = ReplicaReport::Answer { tenure, answer };
            self.session.report_replicas(&[report]).await?;
            return Ok(());
        }
        drop(leadership.polled(Position(position.offset)));
        Ok(())
    }
}

async fn run(command: &str, leadership: &Leadership) -> anyhow::Result<DataPosition> {
    let output = tokio::process::Command::new("/bin/sh")
        .args(["-c", command])
        .env("QUORATE_GROUP", leadership.group().as_str())
        .env(
            "QUORATE_FENCING_TOKEN",
            leadership.fencing_token().to_string(),
        )
        .env_remove(quorate_agent::process::PASSWORD_VARIABLE)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("start --position-command")?
        .wait_with_output();
    let output = tokio::time::timeout(TIMEOUT, output).await;
    let output = output.with_context(|| format!("--position-command took over {TIMEOUT:?}"))??;
    ensure!(
        output.status.success(),
        "--position-command failed ({})",
        output.status
    );
    parse(&String::from_utf8_lossy(&output.stdout))
}

fn parse(text: &str) -> anyhow::Result<DataPosition> {
    let words = quorate_wire::strip_bom(text).split_whitespace();
    let (token, offset) = match words
        .map(str::parse)
        .collect::<Result<Vec<u64>, _>>()
        .as_deref()
    {
        Ok([offset]) => (0, *offset),
        Ok([token, offset]) => (*token, *offset),
        _ => bail!(
            "--position-command printed {text:.80?}; expected OFFSET or TOKEN OFFSET, in digits"
        ),
    };
    let token = FencingToken(token);
    Ok(DataPosition { token, offset })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_one_or_two_numbers() {
        let parsed = |text| parse(text).ok().map(|it| (it.token.0, it.offset));
        assert_eq!(parsed("\u{feff}42\r\n"), Some((0, 42)));
        assert_eq!(parsed(" 7\t42\n"), Some((7, 42)));
        for wrong in ["", "-1", "1 2 3", "0x10", "1.5"] {
            assert_eq!(parsed(wrong), None, "{wrong:?}");
        }
    }
}
