//! The tables `databases` and `sentinel` of the agent's file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use quorate_client::GroupName;
use quorate_times::parse_duration;
use serde::Deserialize;

use super::{Durability, Protection};
use crate::config::{Config, ConfigError, Recipe};
use crate::resp::{Login, TlsFiles, split_address};

const DEFAULT_TTL: Duration = Duration::from_secs(2);
const DEFAULT_BUSY_TIMEOUT: Duration = Duration::from_secs(30);
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(60);
const DEFAULT_TAIL_LIMIT_MIN: u64 = 4 << 30;
const TIME_MIN: Duration = Duration::from_millis(500);
const TIME_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DatabaseConfig {
    ttl: Option<String>,
    busy_timeout: Option<String>,
    pub(crate) redis: Option<RedisConfig>,
    pub(crate) exec: Option<ExecConfig>,
    pub(crate) merge_rules: Option<PathBuf>,
    tail_limit_mib: Option<u32>,
    /// Runs after each change of the primary, with the arguments that Sentinel gives its script.
    #[serde(default)]
    pub(crate) on_switch: Vec<String>,
    /// For operations on this database.
    #[serde(default)]
    pub(crate) commands: BTreeMap<String, Recipe>,
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RedisConfig {
    pub(crate) address: String,
    user: Option<String>,
    password: Option<String>,
    tls: Option<TlsFiles>,
    pub(crate) merge_check: Option<PathBuf>,
    /// The name that `CONFIG` has there. Empty if it has none.
    config_command: Option<String>,
    fence: Option<bool>,
    #[serde(default)]
    durability: Durability,
    /// False for a Redis with a network of its own, as in another container.
    same_host: Option<bool>,
    #[serde(skip)]
    reloaded: Reloaded,
}

/// The login of the last reload, which all clones share.
#[derive(Clone, Debug, Default)]
struct Reloaded(Arc<Mutex<Option<Login>>>);

impl PartialEq for Reloaded {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExecConfig {
    pub(crate) address: String,
    pub(crate) health: Vec<String>,
    pub(crate) position: Vec<String>,
    pub(crate) stop_following: Vec<String>,
    pub(crate) promote: Vec<String>,
    pub(crate) follow: Vec<String>,
    pub(crate) demote: Vec<String>,
    pub(crate) fence: Option<Vec<String>>,
    pub(crate) read_tail: Option<Vec<String>>,
    pub(crate) merge: Option<Vec<String>>,
    timeout: Option<String>,
}

/// The port for clients and other agents.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SentinelConfig {
    pub(crate) listen: SocketAddr,
    announce: Option<String>,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) tls: Option<TlsFiles>,
    #[serde(default)]
    pub(crate) require_client_cert: bool,
    /// With `tls`, clients may also connect without it. Agents may not.
    #[serde(default)]
    pub(crate) allow_plaintext: bool,
    pub(crate) metrics_listen: Option<SocketAddr>,
    /// The other agents' ports, for clients that ask before the servers have named any.
    #[serde(default)]
    pub(crate) others: Vec<String>,
}

fn time_or(text: Option<&String>, default: Duration) -> Result<Duration, String> {
    let time = text.map_or(Ok(default), |it| {
        parse_duration(it).map_err(|it| it.to_string())
    })?;
    match (TIME_MIN..=TIME_MAX).contains(&time) {
        true => Ok(time),
        false => Err(format!(
            "a time of {time:?} is not between {TIME_MIN:?} and {TIME_MAX:?}"
        )),
    }
}

fn check_address(address: &str) -> Result<(), String> {
    match split_address(address) {
        Some(("0.0.0.0" | "::", _) | (_, 0)) => Err(format!("nobody can connect to `{address}`")),
        Some(_) => Ok(()),
        None => Err(format!("`{address}` is not HOST:PORT")),
    }
}

fn check_login(login: &Login) -> Result<(), String> {
    if login.user.is_some() && login.password.is_none() {
        return Err("`user` needs a `password`".into());
    }
    let connector = login.tls.as_ref().map(TlsFiles::connector).transpose();
    connector
        .map(drop)
        .map_err(|error| format!("`tls`: {error}"))
}

impl DatabaseConfig {
    pub(crate) fn ttl(&self) -> Duration {
        time_or(self.ttl.as_ref(), DEFAULT_TTL).expect("`check` has checked it")
    }

    pub(crate) fn busy_timeout(&self) -> Duration {
        time_or(self.busy_timeout.as_ref(), DEFAULT_BUSY_TIMEOUT).expect("`check` has checked it")
    }

    /// All that changes only when the agent restarts.
    pub(crate) fn without_login(&self) -> Self {
        let mut fixed = self.clone();
        if let Some(redis) = &mut fixed.redis {
            (redis.user, redis.password, redis.tls) = (None, None, None);
        }
        fixed
    }

    /// Uses the login of a file that was read again, for all later connections.
    pub(crate) fn reload_login(&self, next: &Self) {
        if let Some((own, next)) = self.redis.as_ref().zip(next.redis.as_ref()) {
            let login = next.login();
            *own.reloaded.0.lock().expect("no holder panics") = Some(login);
        }
    }

    /// The default grows with the disk, since a snapshot that does not fit keeps its copy parked.
    pub(crate) fn tail_limit_bytes(&self, directory: &Path) -> u64 {
        let disk = (directory.ancestors()).find_map(|path| rustix::fs::statvfs(path).ok());
        let half = disk.map_or(0, |disk| disk.f_blocks * disk.f_frsize / 2);
        (self.tail_limit_mib).map_or(half.max(DEFAULT_TAIL_LIMIT_MIN), |mib| u64::from(mib) << 20)
    }

    pub(crate) fn saves_tails(&self) -> bool {
        self.tail_limit_mib != Some(0) && self.exec.as_ref().is_none_or(|it| it.read_tail.is_some())
    }

    /// Where clients and other copies reach the database.
    pub(crate) fn address(&self) -> &str {
        let redis = self.redis.as_ref().map(|it| &it.address);
        (redis.or(self.exec.as_ref().map(|it| &it.address))).expect("`check` has checked it")
    }

    /// Returns the database's address.
    fn check(&self, name: &str) -> Result<&str, String> {
        let set = GroupName::new(name).map_err(|error| error.to_string())?;
        if name.contains(char::is_whitespace) || super::shard_of(&set).is_none() {
            return Err("the name has a space, or is too long".into());
        }
        time_or(self.ttl.as_ref(), DEFAULT_TTL).map_err(|why| format!("`ttl`: {why}"))?;
        time_or(self.busy_timeout.as_ref(), DEFAULT_BUSY_TIMEOUT)
            .map_err(|why| format!("`busy_timeout`: {why}"))?;
        let rules = self
            .merge_rules
            .as_deref()
            .map(quorate_client::divergence::read_rules)
            .transpose();
        let check = self.redis.as_ref().map(RedisConfig::read_check).transpose();
        rules.and(check).map_err(|error| error.to_string())?;
        let address = match (&self.redis, &self.exec) {
            (Some(redis), None) => check_login(&redis.login()).map(|()| &redis.address)?,
            (None, Some(exec)) if exec.all().any(Vec::is_empty) => {
                return Err("a command of `exec` has no words".into());
            }
            (None, Some(exec)) => {
                time_or(exec.timeout.as_ref(), DEFAULT_TIMEOUT)
                    .map_err(|why| format!("`exec.timeout`: {why}"))?;
                &exec.address
            }
            _ => return Err("give either `redis` or `exec`".into()),
        };
        check_address(address).map(|()| address.as_str())
    }
}

impl RedisConfig {
    /// The service's own check of merged writes, in Lua.
    pub(crate) fn read_check(&self) -> io::Result<Option<String>> {
        let read = |path: &PathBuf| match std::fs::read_to_string(path) {
            Ok(text) => Ok(quorate_wire::strip_bom(&*text).into()),
            Err(error) => Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("read `{}`: {error}", path.display()),
            )),
        };
        self.merge_check.as_ref().map(read).transpose()
    }

    pub(crate) fn login(&self) -> Login {
        let reloaded = self.reloaded.0.lock().expect("no holder panics").clone();
        reloaded.unwrap_or_else(|| Login {
            user: self.user.clone(),
            password: self.password.clone(),
            tls: self.tls.clone(),
        })
    }

    pub(crate) fn wanted(&self) -> Protection {
        Protection {
            has_fence: self.fence.unwrap_or(true),
            durability: self.durability,
        }
    }

    pub(crate) fn is_same_host(&self) -> bool {
        self.same_host.unwrap_or(true)
    }

    /// `None` if the server has no such command.
    pub(crate) fn config_command(&self) -> Option<&str> {
        Some(self.config_command.as_deref().unwrap_or("CONFIG")).filter(|name| !name.is_empty())
    }
}

impl ExecConfig {
    pub(crate) fn all(&self) -> impl Iterator<Item = &Vec<String>> {
        let needed = [
            &self.health,
            &self.position,
            &self.stop_following,
            &self.promote,
            &self.follow,
            &self.demote,
        ];
        needed
            .into_iter()
            .chain(&self.fence)
            .chain(&self.read_tail)
            .chain(&self.merge)
    }

    pub(crate) fn timeout(&self) -> Duration {
        time_or(self.timeout.as_ref(), DEFAULT_TIMEOUT).expect("`check` has checked it")
    }
}

impl SentinelConfig {
    /// Agents log in to each other as clients do.
    pub(crate) fn login(&self) -> Login {
        Login {
            user: self.user.clone(),
            password: self.password.clone(),
            tls: self.tls.clone(),
        }
    }

    pub(crate) fn address(&self) -> String {
        self.announce
            .clone()
            .unwrap_or_else(|| self.listen.to_string())
    }

    pub(crate) fn url(&self) -> String {
        let scheme = if self.tls.is_some() {
            "rediss"
        } else {
            "redis"
        };
        format!("{scheme}://{}", self.address())
    }

    fn check(&self) -> Result<(), String> {
        check_address(&self.address())
            .map_err(|why| format!("{why}; set `announce` to an address that others reach"))?;
        (self.others.iter().map(String::as_str)).try_for_each(check_address)?;
        check_login(&self.login())?;
        match &self.tls {
            Some(tls) => tls
                .acceptor(self.require_client_cert)
                .map(drop)
                .map_err(|error| format!("`tls`: {error}")),
            None if self.require_client_cert => Err("`require_client_cert` needs `tls`".into()),
            None => Ok(()),
        }
    }
}

pub(crate) fn check(config: &Config) -> Result<(), ConfigError> {
    let mut addresses = BTreeSet::new();
    for (name, database) in &config.databases {
        let checked = database
            .check(name)
            .and_then(|address| match addresses.insert(address) {
                true => Ok(()),
                false => Err(format!("another database has the address `{address}`")),
            });
        checked.map_err(|why| ConfigError::Table(format!("databases.{name}"), why))?;
    }
    // Those would be of another node, whose steps would neither drain nor count the databases.
    let own = [
        ("commands", !config.commands.is_empty()),
        ("health", config.health.is_some()),
    ];
    if let Some((table, _)) = own.iter().find(|it| it.1 && !config.databases.is_empty()) {
        let why = "it cannot stand beside `databases`; give commands in \
                   `databases.NAME.commands`, and the agent checks a database's health itself";
        return Err(ConfigError::Table((*table).into(), why.into()));
    }
    let checked = match (&config.sentinel, config.databases.is_empty()) {
        (Some(sentinel), false) => sentinel.check(),
        (Some(_), true) => Err("it needs `databases`".into()),
        (None, false) => Err("it is missing; agents of databases talk to each other there".into()),
        (None, true) => Ok(()),
    };
    checked.map_err(|why| ConfigError::Table("sentinel".into(), why))
}
