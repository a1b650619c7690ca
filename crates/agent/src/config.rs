//! The agent's file: its node, and the only commands that it may run.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);

/// The agent's file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The node that the steps are about, as it is called in `quorate node list`.
    pub node: String,
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) commands: BTreeMap<String, Recipe>,
}

/// A command, each as separate words. The words of a step's order follow.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Recipe {
    pub(crate) run: Vec<String>,
    /// Succeeds once the node is well again. It also tells whether a repeated step is needed.
    #[serde(default)]
    pub(crate) check: Vec<String>,
    #[serde(default)]
    pub(crate) undo: Vec<String>,
    /// For `run` and `undo`, and for `check` to succeed.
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
    Timeout(String, #[source] DurationError),
}

impl Config {
    /// Parses and validates the file's text.
    ///
    /// # Errors
    /// [`ConfigError`]: the first mistake.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let config: Self = toml::from_str(text)?;
        for (name, recipe) in &config.commands {
            if recipe.run.is_empty() {
                return Err(ConfigError::EmptyCommand(name.clone()));
            }
            recipe
                .timeout()
                .map_err(|error| ConfigError::Timeout(name.clone(), error))?;
        }
        Ok(config)
    }
}

impl Recipe {
    pub(crate) fn timeout(&self) -> Result<Duration, DurationError> {
        self.timeout
            .as_deref()
            .map_or(Ok(DEFAULT_TIMEOUT), parse_duration)
    }
}

/// Why a text in a file or a flag is not a duration.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// It does not start with a number.
    #[error("`{0}` is not a time: write 500ms, 10s, 2m or 1h")]
    Number(String),
    /// Its unit is unknown.
    #[error("`{0}` is not a unit: write ms, s, m, h or d")]
    Unit(String),
    /// Its milliseconds overflow.
    #[error("`{0}` is too long")]
    TooLong(String),
}

/// Parses `250ms`, `10s`, `2m`, `1h`; a bare number is seconds.
///
/// # Errors
/// [`DurationError`]: the text is not such a time.
pub fn parse_duration(text: &str) -> Result<Duration, DurationError> {
    let digits = text
        .find(|c: char| !c.is_ascii_digit())
        .unwrap_or(text.len());
    let number: u64 = text[..digits]
        .parse()
        .map_err(|_| DurationError::Number(text.to_owned()))?;
    let milliseconds = match &text[digits..] {
        "ms" => Some(number),
        "" | "s" => number.checked_mul(1_000),
        "m" => number.checked_mul(60_000),
        "h" => number.checked_mul(3_600_000),
        "d" => number.checked_mul(24 * 3_600_000),
        other => return Err(DurationError::Unit(other.to_owned())),
    };
    milliseconds
        .map(Duration::from_millis)
        .ok_or_else(|| DurationError::TooLong(text.to_owned()))
}
