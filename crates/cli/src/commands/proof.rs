//! `quorate proof`: proofs of who leads a group.

use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_client::{ProofError, ProofKeys, TenureProof};

use super::audit::{encode_history, fetch_history};
use crate::context::{Context, group_name};
use crate::exit::{Code, Failure};
use crate::flags::shown;
use crate::input;
use crate::output;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ProofArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// Print a signed proof of who leads a group: a JSON Web Token.
    Show {
        /// The group.
        group: String,
    },
    /// Verify a proof, and say what it proves.
    Verify {
        /// The proof, or `-` to read it from standard input.
        proof: String,
        /// Verify without a server, with keys saved by `quorate proof keys`.
        #[arg(long, value_name = "FILE")]
        keys: Option<PathBuf>,
    },
    /// Print the public keys that verify proofs: a JSON Web Key Set.
    Keys,
}

impl ProofArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        match &self.verb {
            Verb::Show { group } => {
                let group = group_name(group)?;
                let proof = context.client()?.prove_leader(&group).await?;
                context.done(&serde_json::json!({ "proof": proof }), &proof)
            }
            Verb::Verify { proof, keys } => {
                let keys = match keys {
                    Some(path) => read_keys(path)?.0,
                    None => context.client()?.proof_keys().await?,
                };
                let proof = match proof.as_str() {
                    "-" => input::read_text(Path::new("-"))?,
                    _ => proof.clone(),
                };
                let proven = keys
                    .verify(&proof, SystemTime::now())
                    .map_err(|error| refused(&error))?;
                context.done(&proven, &sentence(&proven))
            }
            Verb::Keys => {
                let client = context.client()?;
                // First, so that a key that joins meanwhile does not look retired.
                let history = fetch_history(&client).await?;
                let mut keys: serde_json::Value =
                    serde_json::from_str(&client.proof_keys().await?.to_jwks())?;
                if let Some(history) = encode_history(&history) {
                    keys["key_history"] = history.into();
                }
                output::json(&keys)?;
                Ok(0)
            }
        }
    }
}

/// The keys in a file, and its text.
pub(super) fn read_keys(path: &Path) -> anyhow::Result<(ProofKeys, String)> {
    let unusable = |why: String| Failure::usage(format!("read keys `{}`: {why}", path.display()));
    let text = input::read_text(path).map_err(|error| unusable(error.to_string()))?;
    let keys = ProofKeys::from_jwks(&text).map_err(|error| unusable(error.to_string()))?;
    Ok((keys, text))
}

fn refused(error: &ProofError) -> Failure {
    let code = match error {
        ProofError::Malformed(_) => Code::Usage,
        _ => Code::Conflict,
    };
    Failure::new(code, error.to_string())
}

fn sentence(proven: &TenureProof) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let left = proven
        .expires_at
        .saturating_sub(now.unwrap_or_default().as_secs());
    format!(
        "{} leads {} under tenure {} with token {}, for {} more unless the lease is renewed",
        proven.node,
        proven.group,
        proven.tenure,
        proven.token,
        shown(Duration::from_secs(left))
    )
}
