//! `quorate agent`: carries out steps of operations on a node, by commands that its own file lists.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_agent::Config;

use crate::args::duration;
use crate::context::{Context, node_name};
use crate::exit::Failure;
use crate::input;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AgentArgs {
    /// Which node it works on, and which commands it may run there.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// How long the servers wait for a silent agent before its steps are ordered again.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
    ttl: Duration,
}

impl AgentArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let config = read_config(&self.config)?;
        let node = node_name(&config.node)?;
        let Err(error) = quorate_agent::serve(&context.client()?, node, config, self.ttl).await;
        Err(error.into())
    }
}

fn read_config(path: &Path) -> Result<Config, Failure> {
    let wrong = |why: String| Failure::usage(format!("`{}`: {why}", path.display()));
    let text = input::read_text(path).map_err(|error| wrong(error.to_string()))?;
    Config::parse(&text).map_err(|error| wrong(format!("{:#}", anyhow::Error::new(error))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_an_unknown_field_or_without_words_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("agent.toml");
        let refused = |text: &str, why: &str| {
            std::fs::write(&path, text).unwrap();
            let error = read_config(&path).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        };
        refused(
            "node = 'n1'\ncommands = {}\nshell = 'yes'\n",
            "unknown field",
        );
        refused(
            "node = 'n1'\n[commands.restart]\nrun = []\n",
            "has no words",
        );
        refused(
            "node = 'n1'\n[commands.a]\nrun = ['a']\ntimeout = 'x'\n",
            "not a time",
        );
        std::fs::write(
            &path,
            "\u{feff}node = 'n1'\r\n[commands.a]\r\nrun = ['a']\r\n",
        )
        .unwrap();
        assert_eq!(read_config(&path).unwrap().node, "n1");
    }
}
