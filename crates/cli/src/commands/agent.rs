//! `quorate agent`: carries out steps of operations on a node, by commands that its own file lists.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use quorate_agent::{AgentError, Config};
use rustix::fs::Access;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;

use crate::context::Context;
use crate::exit::Failure;
use crate::flags::duration;
use crate::input;
use crate::logging::{self, Filter, Log};
use crate::output::{self, Format};
use crate::signals::StopSignals;

/// The agent reports trouble with its sessions itself, but not with tails or certificates.
const LOG_FILTER: &str = "quorate_client::divergence=warn,quorate_client::client=warn";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LogArgs {
    /// Log filter, such as `warn` or `quorate_client=debug`.
    #[arg(long, value_name = "FILTER")]
    log_filter: Option<String>,
    /// Write the log as JSON, one object on each line.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    log_json: Option<bool>,
}

impl LogArgs {
    /// Without a filter, it logs the agent's own lines, and what `others` selects.
    fn filter(&self, others: &str) -> Result<Filter, Failure> {
        match &self.log_filter {
            Some(text) => Filter::parse(text).map_err(Failure::usage),
            None => Ok(Filter {
                directives: format!("{others},quorate_agent=info,quorate::commands=info"),
                slips: Vec::new(),
            }),
        }
    }

    pub(crate) fn start(&self, others: &str) -> anyhow::Result<Log> {
        let filter = self.filter(others)?;
        let format = match self.log_json {
            Some(true) => Format::Json,
            _ => Format::Table,
        };
        let log = logging::start(&filter.directives, format)?;
        for slip in filter.slips {
            tracing::warn!("{slip}");
        }
        Ok(log)
    }
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AgentArgs {
    /// Which node it works on, and which commands it may run there. SIGHUP reloads it.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// How long the agent may be silent. Its running command is stopped before then.
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration)]
    ttl: Duration,
    /// Check the file and that its programs exist, and exit.
    #[arg(long)]
    check_config: bool,
    #[command(flatten)]
    log: LogArgs,
}

impl AgentArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let config = read_config(&self.config)?;
        if self.check_config {
            let path = self.config.display();
            let slips = config.slips().map(|slip| format!("`{path}`: {slip}"));
            input::refuse_slips(slips.chain(self.log.filter(LOG_FILTER)?.slips))?;
            for warning in config.warnings(context.endpoints()) {
                output::note(format!("warning: `{path}`: {warning}"));
            }
            check_programs(&self.config, &config)?;
            return context.say(&format!("`{path}` is valid, for node {}", config.node));
        }
        let _log = self.log.start(LOG_FILTER)?;
        let read = || read_config(&self.config);
        serve(context, config, self.ttl, &self.config, read).await
    }
}

/// Runs an agent until a signal stops it. At SIGHUP, `read` reads the file at `path` again.
pub(crate) async fn serve(
    context: &Context,
    config: Config,
    ttl: Duration,
    path: &Path,
    read: impl Fn() -> Result<Config, Failure>,
) -> anyhow::Result<u8> {
    warn_about(context, path, &config);
    let mut stops = StopSignals::listen()?;
    let mut hangups = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
    let (current, config) = watch::channel(Arc::new(config));
    let reload = || -> anyhow::Result<()> {
        let next = read()?;
        current.borrow().check_reload(&next)?;
        check_programs(path, &next)?;
        warn_about(context, path, &next);
        current.send_replace(Arc::new(next));
        Ok(())
    };
    let mut code = 0;
    let stop = async {
        loop {
            tokio::select! {
                stopped = stops.next() => return code = stopped,
                _ = hangups.recv() => match reload() {
                    Ok(()) => tracing::info!("reloaded `{}`", path.display()),
                    Err(error) => tracing::warn!("the old configuration stays: {error:#}"),
                },
            }
        }
    };
    match quorate_agent::serve(&context.client()?, config, ttl, stop).await {
        Ok(()) => Ok(code),
        Err(AgentError::Refused(error)) => Err(error.into()),
        Err(error) => Err(error.into()),
    }
}

fn warn_about(context: &Context, path: &Path, config: &Config) {
    for warning in config.slips().chain(config.warnings(context.endpoints())) {
        tracing::warn!("`{}`: {warning}", path.display());
    }
}

fn check_programs(path: &Path, config: &Config) -> anyhow::Result<()> {
    let missing: BTreeSet<_> = config.programs().filter(|it| !is_program(it)).collect();
    if missing.is_empty() {
        return Ok(());
    }
    let failure = Failure::usage(format!("`{}`: cannot run {missing:?}", path.display()));
    let hint = "write each command as separate words, the first of them a program";
    Err(failure.with_hint(hint).into())
}

fn is_program(word: &str) -> bool {
    let runs = |path: &Path| path.is_file() && rustix::fs::access(path, Access::EXEC_OK).is_ok();
    if word.contains('/') {
        return runs(Path::new(word));
    }
    let path = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin:/bin".into());
    std::env::split_paths(&path).any(|directory| runs(&directory.join(word)))
}

fn read_config(path: &Path) -> Result<Config, Failure> {
    let wrong = |why: String| Failure::usage(format!("`{}`: {why}", path.display()));
    let text = input::read_text(path).map_err(|error| wrong(error.to_string()))?;
    Config::parse(&text).map_err(|error| {
        let line = error.line_in(&text).map(|line| format!("line {line}: "));
        let error = anyhow::Error::new(error);
        wrong(format!("{}{error:#}", line.unwrap_or_default()))
    })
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
            "line 3: unknown key `shell`",
        );
        refused(
            "node = 'n1'\n[commands.restart]\nrun = []\n",
            "has no words",
        );
        refused(
            "node = 'n1'\n[commands.a]\nrun = ['a']\ntimeout = 'x'\n",
            "not a time",
        );
        let large = format!(
            "node = 'n1'\ncommands = {{}}\nlabels.a = '{}'",
            "x".repeat(70_000)
        );
        refused(&large, "at most 65536 fit");
        std::fs::write(
            &path,
            "\u{feff}node = 'n1'\r\n[commands.a]\r\nrun = ['a']\r\n",
        )
        .unwrap();
        assert_eq!(read_config(&path).unwrap().node, "n1");
    }
}
