//! Builds and starts the trial nodes, and reads what they print.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use quorate_client::NodeName;
use quorate_kit::relay::{Cut, Link};
use quorate_kit::{Process, remove_variables};
use rustix::process::Signal;

use super::{Cluster, until};
use crate::programs;

pub(super) const PREFIX: &str = "trial/";
/// The exit code of a JVM after SIGTERM, even if its shutdown hooks succeed.
const TERMINATED: i32 = 143;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Language {
    Rust,
    Go,
    Java,
    Python,
}

impl Language {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Rust => "rust",
            Self::Go => "go",
            Self::Java => "java",
            Self::Python => "python",
        }
    }

    fn script(self) -> PathBuf {
        programs::root().join("sdk").join(self.name()).join("run")
    }
}

/// The trial nodes, built.
pub(super) struct Programs {
    pub(super) languages: Vec<Language>,
    rust: Option<PathBuf>,
}

impl Programs {
    pub(super) fn prepare(languages: &[Language], rust: Option<&Path>) -> anyhow::Result<Self> {
        let mut rust = rust.map(Path::to_owned);
        for language in languages {
            match language {
                Language::Rust if rust.is_some() => {}
                Language::Rust => rust = Some(programs::example("quorate-client", "trial-node")?),
                _ => programs::run(Command::new(language.script()).arg("prepare"))?,
            }
        }
        Ok(Self {
            languages: languages.to_vec(),
            rust,
        })
    }

    fn command(&self, language: Language) -> Command {
        if let Some(path) = self.rust.as_ref().filter(|_| language == Language::Rust) {
            return Command::new(path);
        }
        let mut command = Command::new(language.script());
        command.arg("node");
        command
    }
}

/// What a trial node is started for.
#[derive(Clone, Copy)]
pub(super) struct Task {
    /// `work` or `hold`.
    pub(super) mode: &'static str,
    pub(super) groups: usize,
    pub(super) ttl: Duration,
}

/// One process of a trial node, named after its language. Dropping it kills it.
pub(super) struct Node {
    pub(super) name: NodeName,
    pub(super) process: Process,
    /// Its way to the servers.
    pub(super) link: Link,
    output: BufReader<File>,
    /// The beginning of a line whose end is not written yet.
    partial: String,
}

impl Node {
    pub(super) async fn start(
        cluster: &Cluster,
        programs: &Programs,
        language: Language,
        task: Task,
    ) -> anyhow::Result<Self> {
        let name = language.name();
        let link = Link::to(&cluster.servers.layout.endpoints(), Cut::Silent).await?;
        let mut output = tempfile::Builder::new();
        let output = output.prefix(name).suffix(".record");
        let (output, path) = output.tempfile_in(&cluster.directory)?.keep()?;
        let log = cluster.directory.join(format!("{name}.log"));
        let mut command = programs.command(language);
        remove_variables(&mut command, "QUORATE_");
        command
            .args([task.mode, name, PREFIX])
            .args([task.groups.to_string(), task.ttl.as_millis().to_string()])
            .env("QUORATE_ENDPOINTS", link.endpoints.join(","))
            .stdin(Stdio::piped())
            .stdout(output)
            .stderr(File::options().create(true).append(true).open(log)?);
        Ok(Self {
            name: NodeName::new(name)?,
            process: Process::spawn(&mut command).with_context(|| format!("start {command:?}"))?,
            link,
            output: BufReader::new(File::open(path)?),
            partial: String::new(),
        })
    }

    /// The next whole line that it has printed, if there is one.
    pub(super) fn next_line(&mut self) -> anyhow::Result<Option<String>> {
        self.output.read_line(&mut self.partial)?;
        let is_whole = self.partial.ends_with('\n');
        Ok(is_whole.then(|| std::mem::take(&mut self.partial).trim_end().to_owned()))
    }

    pub(super) fn check_running(&mut self) -> anyhow::Result<()> {
        match self.process.try_wait()? {
            Some(status) => bail!("{} ended on its own ({status})", self.name),
            None => Ok(()),
        }
    }

    /// Sends SIGTERM, and waits for an orderly end.
    pub(super) async fn terminate(&mut self) -> anyhow::Result<()> {
        self.process.signal(Signal::TERM)?;
        let what = format!("{} ends after SIGTERM", self.name);
        until(&what, async || Ok(self.process.try_wait()?.is_some())).await?;
        let status = self.process.wait()?;
        ensure!(
            matches!(status.code(), Some(0 | TERMINATED)),
            "{what}: {status}"
        );
        Ok(())
    }
}
