//! The agent's file: its node, and the only commands that it may run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use quorate_client::{NameError, NodeName};
use quorate_times::{TimeError, parse_duration};
use serde::Deserialize;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);
const DEFAULT_HEALTH_INTERVAL: Duration = Duration::from_secs(2);
const DEFAULT_HEALTH_TIMEOUT: Duration = Duration::from_secs(5);
/// The servers' limit.
const COMMANDS_MAX: usize = 100;
const OFFER_BYTES_MAX: usize = 64 * 1024;
/// Longer times count as this, so that deadlines cannot overflow.
const TIME_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The agent's file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node that the steps are about, as it is called in `quorate node list`.
    pub node: String,
    /// Where the journal and the output of steps are kept.
    pub(crate) state_dir: Option<PathBuf>,
    pub(crate) health: Option<HealthCommand>,
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) commands: BTreeMap<String, Recipe>,
}

/// A command, each as separate words. The words of a step's order follow.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Recipe {
    pub(crate) run: Vec<String>,
    /// Succeeds once the node is well again.
    #[serde(default)]
    pub(crate) check: Vec<String>,
    /// After an interruption: exits with 0 if the step took effect, with 1 if it may run again.
    #[serde(default)]
    pub(crate) done: Vec<String>,
    #[serde(default)]
    pub(crate) undo: Vec<String>,
    /// For `run` and `undo`, and for `check` to succeed.
    timeout: Option<String>,
}

/// Tells whether the node is available, also while no step runs.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HealthCommand {
    pub(crate) run: Vec<String>,
    interval: Option<String>,
    timeout: Option<String>,
}

/// A mistake in the agent's file.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file is not TOML, or has wrong fields.
    #[error(transparent)]
    Syntax(#[from] toml::de::Error),
    /// The named command has nothing to run.
    #[error("command `{0}` has no words in `run`")]
    EmptyCommand(String),
    /// The named command has an invalid timeout.
    #[error("command `{0}`")]
    Timeout(String, #[source] TimeError),
    /// The node's name is invalid.
    #[error("`node`")]
    Node(#[from] NameError),
    /// There are more commands than the servers accept.
    #[error("{0} commands are too many: an agent offers at most {COMMANDS_MAX}")]
    TooManyCommands(usize),
    /// Labels and names are too large to be offered.
    #[error("labels and names of commands have {0} bytes: at most {OFFER_BYTES_MAX} fit")]
    TooLarge(usize),
    /// A file that was read again names another node or directory.
    #[error("`node` and `state_dir` change only when the agent restarts")]
    NeedsRestart,
}

impl Config {
    /// Parses and validates the file's text.
    ///
    /// # Errors
    /// [`ConfigError`]: the first mistake.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let config: Self = toml::from_str(text)?;
        NodeName::new(&config.node)?;
        if config.commands.len() > COMMANDS_MAX {
            return Err(ConfigError::TooManyCommands(config.commands.len()));
        }
        let labels = config.labels.iter().flat_map(|(name, value)| [name, value]);
        let bytes = labels.chain(config.commands.keys()).map(String::len).sum();
        if bytes > OFFER_BYTES_MAX {
            return Err(ConfigError::TooLarge(bytes));
        }
        for (name, recipe) in &config.commands {
            check_command(name, &recipe.run, [&recipe.timeout])?;
        }
        if let Some(health) = &config.health {
            check_command("health", &health.run, [&health.interval, &health.timeout])?;
        }
        Ok(config)
    }

    /// Checks that a running agent can switch to `next`.
    ///
    /// # Errors
    /// [`ConfigError::NeedsRestart`]: it cannot.
    pub fn check_reload(&self, next: &Self) -> Result<(), ConfigError> {
        let is_same = (&self.node, &self.state_dir) == (&next.node, &next.state_dir);
        is_same.then_some(()).ok_or(ConfigError::NeedsRestart)
    }

    /// The programs that the file runs.
    pub fn programs(&self) -> impl Iterator<Item = &str> {
        let commands =
            (self.commands.values()).flat_map(|it| [&it.run, &it.check, &it.done, &it.undo]);
        let commands = commands.chain(self.health.iter().map(|it| &it.run));
        commands.filter_map(|words| Some(words.first()?.as_str()))
    }
}

fn check_command<const N: usize>(
    name: &str,
    run: &[String],
    times: [&Option<String>; N],
) -> Result<(), ConfigError> {
    if run.is_empty() {
        return Err(ConfigError::EmptyCommand(name.to_owned()));
    }
    for text in times.into_iter().flatten() {
        let time = parse_duration(text).and_then(|time| match time.is_zero() {
            true => Err(TimeError::Zero(text.clone())),
            false => Ok(time),
        });
        time.map_err(|error| ConfigError::Timeout(name.to_owned(), error))?;
    }
    Ok(())
}

fn time_or(text: Option<&String>, default: Duration) -> Duration {
    let time = text.map(|it| parse_duration(it).expect("`Config::parse` has checked it"));
    time.unwrap_or(default).min(TIME_MAX)
}

impl Recipe {
    pub(crate) fn timeout(&self) -> Duration {
        time_or(self.timeout.as_ref(), DEFAULT_TIMEOUT)
    }
}

impl HealthCommand {
    pub(crate) fn interval(&self) -> Duration {
        time_or(self.interval.as_ref(), DEFAULT_HEALTH_INTERVAL)
    }

    pub(crate) fn timeout(&self) -> Duration {
        time_or(self.timeout.as_ref(), DEFAULT_HEALTH_TIMEOUT)
    }
}
