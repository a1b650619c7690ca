//! Saves and merges tails by commands (docs/reference/merge-rules.md#other-databases).

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::os::unix::fs::PermissionsExt as _;

use quorate_client::divergence::{Scope, Service, Step, TailRange, TailWriter, Target, Verdict};
use quorate_client::{DataPosition, NodeName, ShardKey};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::database::Published;
use crate::database::config::ExecConfig;
use crate::database::divergence::Primary;
use crate::health::run_command;

/// Runs a command on a file of input, and returns the JSON values in its file of output.
async fn run<T: DeserializeOwned + 'static>(
    name: &'static str,
    words: Option<&Vec<String>>,
    config: &ExecConfig,
    node: &NodeName,
    input: Value,
) -> io::Result<impl Iterator<Item = io::Result<T>>> {
    let refusal = move |why: String| {
        io::Error::new(io::ErrorKind::InvalidInput, format!("`exec.{name}` {why}"))
    };
    let words = words.ok_or_else(|| refusal("is not in the agent's file".into()))?;
    let directory = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o700))
        .tempdir()?;
    let [from, to] = ["input", "output"].map(|it| directory.path().join(it));
    fs::write(&from, input.to_string())?;
    let variables = [
        ("QUORATE_NODE", node.to_string()),
        ("QUORATE_INPUT_FILE", from.display().to_string()),
        ("QUORATE_OUTPUT_FILE", to.display().to_string()),
    ];
    if let Err(why) = run_command(words, &variables, config.timeout()).await {
        // Its output may have data, which the servers must not get.
        tracing::warn!("{node}: `{name}` fails: {why}");
        return Err(io::Error::other(format!(
            "`exec.{name}` fails; the agent's log says why"
        )));
    }
    let output =
        File::open(&to).map_err(|_| refusal("has not written QUORATE_OUTPUT_FILE".into()))?;
    let values = serde_json::Deserializer::from_reader(BufReader::new(output)).into_iter();
    Ok(values.map(move |it| {
        it.map_err(|why| refusal(format!("has written an invalid line {}", why.line())))
    }))
}

pub(in crate::database) async fn copy(
    config: &ExecConfig,
    node: &NodeName,
    range: TailRange,
    writer: &mut TailWriter<'_>,
) -> io::Result<()> {
    let mut writes = run(
        "read_tail",
        config.read_tail.as_ref(),
        config,
        node,
        json!(range),
    )
    .await?;
    writes.try_for_each(|it| writer.push(&it?))
}

#[derive(Clone)]
pub(in crate::database) struct ExecService {
    pub(in crate::database) config: ExecConfig,
    pub(in crate::database) node: NodeName,
    pub(in crate::database) published: watch::Receiver<Published>,
}

pub(in crate::database) struct ExecTarget(ExecService, Scope);

impl Service for ExecService {
    type Target = ExecTarget;

    async fn history(&self, shard: &ShardKey) -> io::Result<Vec<DataPosition>> {
        Ok(Primary::of(&self.published, shard)?.history)
    }

    async fn connect(&self, scope: Scope) -> io::Result<ExecTarget> {
        Ok(ExecTarget(self.clone(), scope))
    }
}

impl Target for ExecTarget {
    const BATCH_CHANGES: usize = 1_000;

    async fn apply(&mut self, steps: &[Step]) -> io::Result<Vec<Verdict>> {
        let (ExecService { config, node, .. }, scope) = (&self.0, &self.1);
        let Primary { address, acks, .. } = Primary::of(&self.0.published, &scope.shard)?;
        let input = json!({ "primary": address, "replicas": acks, "scope": scope, "steps": steps });
        run("merge", config.merge.as_ref(), config, node, input)
            .await?
            .collect()
    }

    /// The command ends only when its verdicts are replicated.
    async fn replicated(&mut self) -> io::Result<()> {
        Ok(())
    }
}
