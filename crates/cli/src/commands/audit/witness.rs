//! Watches from outside that the servers only ever add to the audit log.

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use quorate_client::Client;
use quorate_client::api::ProvenRecord;
use quorate_record::{Checkpoint, continues};
use quorate_text::AUTHENTICATION_FAILED;
use serde_json::json;

use super::keys::{Trust, fetch_history, parse_checkpoint};
use super::query::summary;
use crate::aside::{Aside, Kind};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::input;
use crate::output;

/// How long the other servers may take to vouch for a new key.
const ENDORSEMENT_TIME: Duration = Duration::from_secs(3);

/// A server's newest checkpoint, and whether its log begins with an earlier one's.
pub(super) async fn continuation(
    client: &Client,
    earlier: Option<&Checkpoint>,
) -> anyhow::Result<(String, bool)> {
    let log = summary(client).await?;
    if !log.is_on {
        output::note("note: the audit log is off, so nothing is being recorded");
    }
    let Some(earlier) = earlier else {
        return Ok((log.checkpoint, true));
    };
    let (note, proof) = match (1..=log.size).contains(&earlier.size) {
        true => client
            .prove_record(ProvenRecord::Continues(earlier.size))
            .await
            .map(|it| (it.checkpoint, it.hashes))?,
        false => (log.checkpoint, Vec::new()),
    };
    let later = parse_checkpoint(&note)?;
    let is_continued = earlier.size == 0
        || continues(
            &proof,
            (earlier.size, earlier.root),
            (later.size, later.root),
        );
    Ok((note, is_continued && earlier.origin == later.origin))
}

struct Witness<'a> {
    file: &'a Path,
    /// From `--keys`.
    trust: Option<Trust>,
    /// The newest checkpoint. Its key may be gone, so only the proofs of later ones confirm it.
    seen: Option<Checkpoint>,
}

/// Compares each server's log with the newest that was seen, once or again and again.
pub(super) async fn follow(
    context: &Context,
    file: &Path,
    every: Option<Duration>,
    keys: Option<&Path>,
) -> anyhow::Result<u8> {
    let mut witness = Witness {
        file,
        trust: keys.map(Trust::read).transpose()?,
        seen: load(file)?,
    };
    loop {
        let (mut checked, mut unreachable) = (0, None);
        for endpoint in context.endpoints() {
            match witness
                .check(
                    &context.client_of(std::slice::from_ref(endpoint))?,
                    endpoint,
                )
                .await
            {
                Ok(()) => checked += 1,
                // A server that cannot be asked proves nothing, and must not hide the others.
                Err(error)
                    if error
                        .downcast_ref::<quorate_client::Error>()
                        .is_some_and(|it| !is_denial(it)) =>
                {
                    output::note(format!("note: {endpoint} was not checked: {error:#}"));
                    unreachable = Some(error);
                }
                Err(error) => return Err(error),
            }
        }
        if let Some(seen) = witness.seen.as_ref().filter(|_| checked > 0) {
            let (items, all) = (seen.size, context.endpoints().len());
            let said = format!(
                "{items} items, and nothing before them was changed; checked {checked} of {all} servers"
            );
            let counts = json!({ "items": items, "checked": checked, "servers": all });
            context.event(&counts, &said)?;
        }
        match every {
            Some(every) => tokio::time::sleep(every).await,
            None => return unreachable.filter(|_| checked == 0).map_or(Ok(0), Err),
        }
    }
}

fn is_denial(error: &quorate_client::Error) -> bool {
    *error.kind() == quorate_client::ErrorKind::Denied
        || anyhow::Chain::new(error).any(|cause| cause.to_string().contains(AUTHENTICATION_FAILED))
}

fn load(file: &Path) -> Result<Option<Checkpoint>, Failure> {
    match input::read_text(file) {
        Ok(note) => Checkpoint::parse(&note)
            .map(Some)
            .map_err(|error| Failure::unreadable(file, error)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::unreadable(file, error)),
    }
}

impl Witness<'_> {
    async fn check(&mut self, client: &Client, endpoint: &str) -> anyhow::Result<()> {
        let (note, is_continued) = continuation(client, self.seen.as_ref()).await?;
        if !is_continued {
            let message = format!(
                "the audit log of {endpoint} does not continue the one in `{}`: it was rewritten, or the cluster was restored. Its checkpoint is:\n{note}",
                self.file.display()
            );
            let hint = "a restore is the first item in `quorate audit elections`; then keep this file, and begin a new one";
            return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
        }
        if self.check_signer(client, &note).await.is_err() {
            tokio::time::sleep(ENDORSEMENT_TIME).await;
            self.check_signer(client, &note).await?;
        }
        let checkpoint = parse_checkpoint(&note)?;
        if self
            .seen
            .as_ref()
            .is_none_or(|seen| checkpoint.size > seen.size)
        {
            Aside::write(self.file, Kind::Checkpoint, note.as_bytes())?;
            self.seen = Some(checkpoint);
        }
        Ok(())
    }

    async fn check_signer(&mut self, client: &Client, note: &str) -> anyhow::Result<()> {
        let signer = match &mut self.trust {
            Some(trust) => {
                trust.extend(&fetch_history(client).await?);
                trust.signer(note)?
            }
            None => Trust::fetch(client).await?.signer(note)?,
        };
        let message = format!(
            "a server signs with a retired key of server {}",
            signer.member
        );
        anyhow::ensure!(!signer.is_retired, Failure::new(Code::Conflict, message));
        Ok(())
    }
}
