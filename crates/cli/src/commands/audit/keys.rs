//! The keys with which an auditor verifies checkpoints (docs/reference/audit.md#signers).

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use quorate_client::{Client, ErrorKind, ProofKeys};
use quorate_record::{Checkpoint, KeyHistory, PublicKey, TrustedKey};

use crate::commands::proof::read_keys;
use crate::exit::{Code, Failure};

/// The history as key files and exports hold it; `None` if it is empty.
pub(crate) fn encode_history(history: &KeyHistory) -> Option<String> {
    history
        .keys()
        .next()
        .map(|_| BASE64.encode(history.encode()))
}

pub(super) fn decode_history(text: &str) -> Option<KeyHistory> {
    KeyHistory::decode(&BASE64.decode(text).ok()?)
}

/// Empty if the server is of a release without it.
pub(crate) async fn fetch_history(client: &Client) -> Result<KeyHistory, quorate_client::Error> {
    match client.key_history().await {
        Err(error) if *error.kind() == ErrorKind::Invalid => Ok(KeyHistory::default()),
        answer => answer,
    }
}

#[derive(Clone)]
pub(super) struct Trust(BTreeMap<PublicKey, TrustedKey>);

impl Trust {
    fn new(keys: &ProofKeys, history: &KeyHistory) -> Self {
        let active = |member| TrustedKey {
            member,
            is_retired: false,
        };
        let keys = keys.keys.iter().map(|(id, key)| (*key, active(*id)));
        let mut trust = Self(keys.collect());
        let current = trust.clone();
        trust.extend(history);
        // Any other key of this history is gone, even if it came last.
        for (key, it) in &mut trust.0 {
            it.is_retired |= !current.0.contains_key(key);
        }
        trust
    }

    /// From a file that `quorate proof keys` wrote.
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let (keys, text) = read_keys(path)?;
        let file: serde_json::Value = serde_json::from_str(&text)?;
        let history = file["key_history"]
            .as_str()
            .map_or(Some(KeyHistory::default()), decode_history);
        let damaged = || {
            Failure::usage(format!(
                "read keys `{}`: `key_history` is damaged",
                path.display()
            ))
        };
        Ok(Self::new(&keys, &history.ok_or_else(damaged)?))
    }

    /// Takes the servers' word for their keys.
    pub(super) async fn fetch(client: &Client) -> anyhow::Result<Self> {
        // In this order, a key that joins meanwhile does not look retired.
        let history = fetch_history(client).await?;
        Ok(Self::new(&client.proof_keys().await?, &history))
    }

    /// Adds the keys for which trusted ones vouch. True if those are all of the history.
    pub(super) fn extend(&mut self, history: &KeyHistory) -> bool {
        history.extend_trust(&mut self.0);
        history.is_within(&self.0)
    }

    /// Whether a checkpoint is intact as far as one can tell, and of a key that is not known.
    pub(super) fn lacks_key_of(&self, note: &str) -> bool {
        Checkpoint::parse(note).is_ok_and(|it| it.names_other_key(note, self.0.keys()))
    }

    /// Who signed a checkpoint.
    pub(super) fn signer(&self, note: &str) -> Result<TrustedKey, Failure> {
        let checkpoint = parse_checkpoint(note)?;
        let signer = self
            .0
            .iter()
            .find(|(key, _)| checkpoint.is_signed(note, key));
        signer.map(|(_, it)| *it).ok_or_else(|| {
            let message = "no trusted key has signed the checkpoint: it was changed, or no trusted server has vouched for its key";
            let hint = "after a restore, or if all servers have lost their keys, save them again with `quorate proof keys`";
            Failure::new(Code::Conflict, message).with_hint(hint)
        })
    }
}

pub(super) fn parse_checkpoint(note: &str) -> Result<Checkpoint, Failure> {
    Checkpoint::parse(note).map_err(|it| Failure::new(Code::Conflict, it.to_string()))
}
