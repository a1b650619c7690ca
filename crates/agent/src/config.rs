//! The agent's file: its node, and the only commands that it may run.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use quorate_client::{NameError, NodeName, ROLE_LABEL};
use quorate_settings::{Mistake, Parsed, Reach, Reader};
use quorate_times::{TimeError, parse_duration, parse_setting};
use serde::Deserialize;

use crate::database::Handle;
use crate::database::config::{DatabaseConfig, SentinelConfig};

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
    /// Its login at the servers, in place of that of the command line.
    pub login: Option<ServerLogin>,
    /// Where the journal and the output of steps are kept.
    pub(crate) state_dir: Option<PathBuf>,
    pub(crate) health: Option<HealthCommand>,
    pub(crate) role: Option<RoleCommands>,
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) commands: BTreeMap<String, Recipe>,
    /// The databases that it manages, by the names of their replica sets.
    #[serde(default)]
    pub(crate) databases: BTreeMap<String, DatabaseConfig>,
    pub(crate) sentinel: Option<SentinelConfig>,
    /// The database that this node stands for, in a file made by [`Self::for_database`].
    #[serde(skip)]
    pub(crate) database: Option<Handle>,
    #[serde(skip)]
    slips: Vec<Mistake>,
}

/// A user of Quorate's servers.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerLogin {
    /// Its name.
    pub user: String,
    /// A reload may change this.
    pub password: String,
}

/// A command, each as separate words. The words of a step's order follow.
#[derive(Clone, Debug, PartialEq, Deserialize)]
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

/// For a database that elects its own primary.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleCommands {
    /// Prints the role. It runs with the health command, under the same timeout.
    pub(crate) run: Vec<String>,
    /// Makes a primary hand over, before a step that drains.
    #[serde(default)]
    pub(crate) step_down: Vec<String>,
}

/// A mistake in the agent's file.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file is not TOML, or has wrong fields.
    #[error(transparent)]
    Syntax(#[from] Mistake),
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
    #[error("`node` and `state_dir` change only when the agent restarts, and so does `login.user`")]
    NeedsRestart,
    /// A file that was read again has other databases.
    #[error(
        "`databases` and `sentinel` change only when the agent restarts, except the login at Redis"
    )]
    DatabasesNeedRestart,
    /// The named table has the described mistake.
    #[error("`{0}`: {1}")]
    Table(String, String),
    /// The file asks for nothing.
    #[error("missing field `commands`, `health` or `databases`")]
    Idle,
}

impl ConfigError {
    /// The line of `text` that has the mistake, unless the message names it.
    #[must_use]
    pub fn line_in(&self, text: &str) -> Option<usize> {
        let line_of = |name: &str| quorate_settings::line_of(text, name);
        match self {
            Self::Node(_) => line_of("node"),
            Self::Table(name, _) => line_of(name),
            Self::EmptyCommand(name) | Self::Timeout(name, _) => {
                line_of(&format!("commands.{name}")).or_else(|| line_of(name))
            }
            _ => None,
        }
    }
}

impl Config {
    /// Knows the keys of the agent's file.
    #[must_use]
    pub fn reader() -> Reader {
        Reader::of::<Self>().with_units(parse_setting)
    }

    /// Parses and validates the file's text.
    ///
    /// # Errors
    /// [`ConfigError`]: the first mistake.
    pub fn parse(text: &str) -> Result<Self, ConfigError> {
        let Parsed { value, slips } = Self::reader().read(text)?;
        let mut config = Self { slips, ..value };
        let has_work =
            config.health.is_some() || quorate_settings::line_of(text, "commands").is_some();
        if !has_work && config.databases.is_empty() {
            return Err(ConfigError::Idle);
        }
        config.check()?;
        crate::database::config::check(&config)?;
        for name in config.databases.keys() {
            config.for_database(name, None).check()?;
        }
        // Without any probe, an operation would stop this node's neighbour while it is down.
        let restart = config.commands.get("restart");
        if let Some(restart) = restart.filter(|restart| !restart.check.is_empty()) {
            config.health.get_or_insert_with(|| HealthCommand {
                run: restart.check.clone(),
                interval: None,
                timeout: None,
            });
        }
        Ok(config)
    }

    fn check(&self) -> Result<(), ConfigError> {
        NodeName::new(&self.node)?;
        if self.commands.len() > COMMANDS_MAX {
            return Err(ConfigError::TooManyCommands(self.commands.len()));
        }
        let labels = self.labels.iter().flat_map(|(name, value)| [name, value]);
        let bytes = labels.chain(self.commands.keys()).map(String::len).sum();
        if bytes > OFFER_BYTES_MAX {
            return Err(ConfigError::TooLarge(bytes));
        }
        for (name, recipe) in &self.commands {
            check_command(name, &recipe.run, [&recipe.timeout])?;
        }
        if let Some(health) = &self.health {
            check_command("health", &health.run, [&health.interval, &health.timeout])?;
        }
        self.check_role()
    }

    fn check_role(&self) -> Result<(), ConfigError> {
        let Some(role) = &self.role else {
            return Ok(());
        };
        let wrong = |why: &str| Err(ConfigError::Table("role".into(), why.into()));
        if self.health.is_none() {
            return wrong("it runs with the health command, so add `[health]`");
        }
        if self.labels.contains_key(ROLE_LABEL) {
            return wrong("it sets the label `role`, so remove that from `[labels]`");
        }
        check_command("role", &role.run, [])
    }

    /// Each database is a node of its own, with its own steps and health.
    pub(crate) fn for_database(&self, name: &str, database: Option<Handle>) -> Self {
        let mut labels = self.labels.clone();
        labels.insert("service".into(), name.into());
        Self {
            node: crate::database::node_of(&self.node, name),
            login: None,
            state_dir: self.state_dir.clone(),
            health: None,
            role: None,
            labels,
            commands: self.databases[name].commands.clone(),
            databases: BTreeMap::new(),
            sentinel: None,
            database,
            slips: Vec::new(),
        }
    }

    /// Checks that a running agent can switch to `next`.
    ///
    /// # Errors
    /// [`ConfigError::NeedsRestart`]: it cannot.
    pub fn check_reload(&self, next: &Self) -> Result<(), ConfigError> {
        let user = |config: &Self| config.login.as_ref().map(|login| login.user.clone());
        let is_same =
            (&self.node, &self.state_dir, user(self)) == (&next.node, &next.state_dir, user(next));
        is_same.then_some(()).ok_or(ConfigError::NeedsRestart)?;
        let databases = |config: &Self| -> Vec<_> {
            let all = config.databases.iter();
            all.map(|(name, database)| (name.clone(), database.without_login()))
                .collect()
        };
        let is_same = (databases(self), &self.sentinel) == (databases(next), &next.sentinel);
        is_same
            .then_some(())
            .ok_or(ConfigError::DatabasesNeedRestart)
    }

    /// Mistakes with which an agent still starts, so that an upgrade stops none.
    pub fn slips(&self) -> impl Iterator<Item = String> {
        let port = self.sentinel.as_ref().map(SentinelConfig::address);
        let peers = self
            .sentinel
            .iter()
            .flat_map(|it| it.others.iter().cloned());
        let remote = port.into_iter().chain(peers).find(|it| is_remote(it));
        let addresses = remote.map(|remote| self.loopback_warnings(&remote));
        (self.slips.iter().map(Mistake::to_string))
            .chain(addresses.into_iter().flatten())
            .chain(self.port_clash())
    }

    fn port_clash(&self) -> Option<String> {
        let sentinel = self.sentinel.as_ref()?;
        let databases = (self.databases.iter()).filter_map(|(name, it)| {
            Some((format!("databases.{name}"), it.address().parse().ok()?))
        });
        let metrics =
            (sentinel.metrics_listen).map(|at| ("sentinel.metrics_listen".to_owned(), at));
        let mut others = metrics.into_iter().chain(databases);
        let (key, _) = others.find(|(_, at)| quorate_settings::share_port(*at, sentinel.listen))?;
        Some(format!(
            "`{key}` has the port of `sentinel.listen`; give it one of its own"
        ))
    }

    /// What is valid, but probably a mistake. `endpoints` are those of the servers.
    pub fn warnings(&self, endpoints: &[String]) -> impl Iterator<Item = String> {
        let databases = self.databases.values().map(DatabaseConfig::address);
        let mut addresses = databases.chain(endpoints.iter().map(String::as_str));
        let remote = (addresses.find(|it| is_remote(it))).filter(|_| self.slips().count() == 0);
        let addresses = remote.map(|remote| self.loopback_warnings(remote));
        addresses.into_iter().flatten()
    }

    /// Names each announced address that only this host can reach, although `remote` is in use.
    fn loopback_warnings(&self, remote: &str) -> Vec<String> {
        let port = (self.sentinel.iter()).map(|it| ("sentinel".to_owned(), it.address()));
        let databases = (self.databases.iter())
            .map(|(name, it)| (format!("databases.{name}"), it.address().to_owned()));
        let local = port.chain(databases).filter(|(_, it)| !is_remote(it));
        let describe = |(table, address)| {
            format!(
                "`{table}` announces the loopback address `{address}` to other hosts, which would \
                 reach themselves there; write an address on the network of `{remote}`"
            )
        };
        local.map(describe).collect()
    }

    /// The programs that the file runs.
    pub fn programs(&self) -> impl Iterator<Item = &str> {
        let databases = self.databases.values();
        let recipes = databases.clone().flat_map(|it| it.commands.values());
        let recipes = recipes.chain(self.commands.values());
        let commands = recipes.flat_map(|it| [&it.run, &it.check, &it.done, &it.undo]);
        let commands = commands.chain(databases.clone().map(|it| &it.on_switch));
        let commands = commands.chain(databases.flat_map(|it| &it.exec).flat_map(|it| it.all()));
        let commands = commands.chain(self.health.iter().map(|it| &it.run));
        let commands = commands.chain(self.role.iter().flat_map(|it| [&it.run, &it.step_down]));
        commands.filter_map(|words| Some(words.first()?.as_str()))
    }
}

fn is_remote(address: &str) -> bool {
    Reach::of(address) == Reach::Network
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
