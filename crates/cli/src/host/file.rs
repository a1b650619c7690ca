//! The file that all hosts share, and the configurations of one host's server and agent.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs as _, UdpSocket};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use quorate_agent::Config;
use quorate_agent::resp::{Login, join_address};
use quorate_server::config::TlsFile;
use quorate_server::{ConfigFile, ServerConfig};
use quorate_settings::{Mistake, Parsed, Reach, Reader};
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::{Profile, StateDir};
use crate::authority::{Authority, Pair};
use crate::exit::Failure;
use crate::input;

pub(crate) const DEFAULT_FILE: &str = "/etc/quorate/redis.toml";
/// Fewer servers survive no loss, and a cluster has no more.
pub(crate) const HOSTS: std::ops::RangeInclusive<usize> = 3..=7;

/// `sentinel` and `databases` are the agent's tables, with `port` in place of each address.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HostsFile {
    pub(crate) hosts: Vec<String>,
    /// Those of the hosts that only run a server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) without_redis: Vec<String>,
    pub(crate) client_port: u16,
    pub(crate) peer_port: u16,
    /// Where Prometheus scrapes the server, which the client port does not allow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metrics_port: Option<u16>,
    pub(crate) authority_key: String,
    pub(crate) sentinel: Table,
    pub(crate) databases: Table,
    /// Mistakes in the agent's tables, with their lines in this file.
    #[serde(skip)]
    pub(crate) slips: Vec<Mistake>,
}

/// Whether a name or address is one of this machine's.
pub(crate) fn is_local(host: &str) -> bool {
    UdpSocket::bind((host, 0)).is_ok()
}

/// A name may resolve to loopback on its own host, and an address may belong to a NAT. Then the
/// host listens on all addresses.
fn listen_address(host: &str, port: u16) -> String {
    if host.parse::<IpAddr>().is_ok() && is_local(host) {
        return join_address(host, port);
    }
    let resolved = Vec::from_iter((host, 0).to_socket_addrs().into_iter().flatten());
    let any: IpAddr = match !resolved.is_empty() && resolved.iter().all(|at| at.is_ipv6()) {
        true => Ipv6Addr::UNSPECIFIED.into(),
        false => Ipv4Addr::UNSPECIFIED.into(),
    };
    join_address(&any.to_string(), port)
}

fn check_host(host: &str) -> Result<(), String> {
    let is_label = |label: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
        !label.is_empty() && label.chars().all(is_allowed)
    };
    let is_valid = match host.parse::<IpAddr>() {
        Ok(address) => !address.is_unspecified(),
        Err(_) => host.split('.').all(is_label),
    };
    (is_valid && host.len() <= 64).then_some(()).ok_or_else(|| {
        format!(
            "`{host}` is no host: write a name of up to 64 bytes or an IP address, without a port"
        )
    })
}

fn port_in(table: Option<&Table>) -> Option<u16> {
    let port = table?.get("port")?.as_integer()?;
    u16::try_from(port).ok()
}

fn path_value(path: &Path) -> Value {
    path.to_string_lossy().into_owned().into()
}

impl HostsFile {
    pub(crate) fn read(path: &Path) -> Result<Self, Failure> {
        let text = input::read_text(path).map_err(|error| {
            Failure::unreadable(path, error)
                .with_hint("`quorate redis init` writes it on one host; copy it to the others")
        })?;
        let agent = Config::reader();
        let reader = Reader::of::<Self>()
            .with_units(quorate_times::parse_setting)
            .with_key_of("sentinel", &agent)
            .with_key_of("databases", &agent)
            .with_key::<u16>(&["sentinel", "port"])
            .with_key::<u16>(&["databases", "redis", "port"]);
        let Parsed { value, slips } =
            (reader.read(&text)).map_err(|mistake| Failure::unreadable(path, mistake))?;
        let file = Self { slips, ..value };
        file.check().map_err(|why| {
            let slips = file.slips.iter().map(|slip| format!("; {slip}"));
            let slips = String::from_iter(slips);
            Failure::usage(format!("`{}`: {why}{slips}", path.display()))
        })?;
        Ok(file)
    }

    /// Fails if the other hosts would reach themselves at the address of one.
    pub(crate) fn check_reach(&self) -> Result<(), String> {
        let find = |reach| self.hosts.iter().find(|host| Reach::of(host) == reach);
        match find(Reach::Loopback).zip(find(Reach::Network)) {
            Some((local, remote)) => Err(format!(
                "`hosts` has the loopback address `{local}`, where `{remote}` would reach itself; \
                 write that host's address on the network"
            )),
            None => Ok(()),
        }
    }

    /// Checks all that is the same on every host.
    pub(crate) fn check(&self) -> Result<(), String> {
        let (count, (min, max)) = (self.hosts.len(), HOSTS.into_inner());
        if !HOSTS.contains(&count) {
            return Err(format!("it takes {min} to {max} hosts, not {count}"));
        }
        self.hosts.iter().try_for_each(|host| check_host(host))?;
        if BTreeSet::from_iter(&self.hosts).len() < count {
            return Err("a host is listed twice".into());
        }
        if let Some(host) = (self.without_redis.iter()).find(|host| !self.hosts.contains(host)) {
            return Err(format!(
                "`{host}` is to run without Redis, but is none of the hosts"
            ));
        }
        if self.redis_hosts().count() < 2 {
            return Err("at least two hosts need a Redis".into());
        }
        if self.databases.is_empty() {
            return Err("`databases` names no set".into());
        }
        let own = [
            ("client_port".to_owned(), Some(self.client_port)),
            ("peer_port".into(), Some(self.peer_port)),
            ("sentinel.port".into(), port_in(Some(&self.sentinel))),
        ];
        let of_set = |set: &String| {
            let name = format!("databases.{set}.redis.port");
            (name, port_in(self.redis_table(set)))
        };
        let mut taken = BTreeSet::from([0]);
        let metrics = (self.metrics_port).map(|port| ("metrics_port".to_owned(), Some(port)));
        for (name, port) in own
            .into_iter()
            .chain(metrics)
            .chain(self.databases.keys().map(of_set))
        {
            if !port.is_some_and(|port| taken.insert(port)) {
                return Err(format!("`{name}` needs a port of its own, 1 to 65535"));
            }
        }
        for set in self.databases.keys() {
            if set.is_empty() || set.contains(char::is_whitespace) {
                return Err(format!("`{set}` is no name for a set: write one word"));
            }
            let shard = quorate_types::GroupName::new(set).and_then(|set| set.shard(0));
            shard.map_err(|error| format!("`{set}`: {error}"))?;
        }
        (self.authority().map(drop)).map_err(|error| format!("{error:#}"))
    }

    pub(super) fn authority(&self) -> anyhow::Result<Pair> {
        Authority::of_hosts(&self.authority_key).context("`authority_key` is no private key")
    }

    fn redis_table(&self, set: &str) -> Option<&Table> {
        self.databases.get(set)?.get("redis")?.as_table()
    }

    pub(crate) fn redis_address(&self, set: &str, host: &str) -> String {
        let port = port_in(self.redis_table(set)).expect("`check` has checked it");
        join_address(host, port)
    }

    pub(crate) fn redis_login(&self, set: &str) -> anyhow::Result<Login> {
        Ok(self
            .redis_table(set)
            .cloned()
            .unwrap_or_default()
            .try_into()?)
    }

    pub(crate) fn peer_address(&self, host: &str) -> String {
        join_address(host, self.peer_port)
    }

    pub(crate) fn client_address(&self, host: &str) -> String {
        join_address(host, self.client_port)
    }

    pub(crate) fn endpoint(&self, host: &str) -> String {
        format!("https://{}", self.client_address(host))
    }

    pub(crate) fn redis_hosts(&self) -> impl Iterator<Item = &String> {
        (self.hosts.iter()).filter(|host| !self.without_redis.contains(host))
    }

    pub(crate) fn others<'a>(&'a self, own: &'a str) -> impl Iterator<Item = &'a String> {
        self.hosts.iter().filter(move |host| *host != own)
    }

    /// The hosts as `initial_cluster`.
    pub(super) fn founders(&self) -> String {
        let member = |host: &String| {
            let (peer, client) = (self.peer_address(host), self.client_address(host));
            format!("{host}={peer}/{client}")
        };
        crate::output::join(self.hosts.iter().map(member), ",")
    }

    pub(crate) fn server_config(
        &self,
        profile: &Profile,
        directory: &StateDir,
        feature_level_max: Option<u32>,
    ) -> anyhow::Result<ServerConfig> {
        let tls = TlsFile {
            cert: Some(directory.identity()),
            key: Some(directory.identity()),
            ca: Some(directory.ca()),
        };
        let file = ConfigFile {
            name: Some(profile.host.clone()),
            data_dir: Some(directory.server()),
            client_listen: Some(listen_address(&profile.host, self.client_port)),
            peer_listen: Some(listen_address(&profile.host, self.peer_port)),
            metrics_listen: (self.metrics_port).map(|port| listen_address(&profile.host, port)),
            initial_cluster: Some(profile.founders.clone()),
            client_tls: tls.clone(),
            peer_tls: tls,
            feature_level_max,
            ..ConfigFile::default()
        };
        Ok(file.resolve()?)
    }

    pub(super) fn sentinel_table(&self, host: &str, directory: &StateDir) -> Table {
        let port = port_in(Some(&self.sentinel)).expect("`check` has checked it");
        let others = self.redis_hosts().filter(|other| *other != host);
        let others = others.map(|other| join_address(other, port));
        let mut table = Table::from_iter([
            ("listen".into(), listen_address(host, port).into()),
            ("announce".into(), join_address(host, port).into()),
            ("others".into(), Vec::from_iter(others).into()),
        ]);
        if !self.sentinel.contains_key("tls") {
            let files: [(&str, PathBuf); 3] = [
                ("ca", directory.ca()),
                ("cert", directory.identity()),
                ("key", directory.identity()),
            ];
            let files = files.map(|(name, path)| (name.to_owned(), path_value(&path)));
            table.insert("tls".into(), Table::from_iter(files).into());
            table.insert("require_client_cert".into(), true.into());
            table.insert("allow_plaintext".into(), true.into());
        }
        table.extend(self.sentinel.clone());
        table.remove("port");
        table
    }

    pub(crate) fn agent_config(&self, host: &str, directory: &StateDir) -> anyhow::Result<Config> {
        let mut databases = self.databases.clone();
        for (set, database) in &mut databases {
            let redis = database.get_mut("redis").and_then(Value::as_table_mut);
            let redis = redis.expect("`check` has checked it");
            redis.remove("port");
            redis.insert("address".into(), self.redis_address(set, host).into());
        }
        let sentinel = self.sentinel_table(host, directory);
        let agent = Table::from_iter([
            ("node".into(), host.into()),
            ("state_dir".into(), path_value(&directory.agent())),
            ("sentinel".into(), sentinel.into()),
            ("databases".into(), databases.into()),
        ]);
        Config::parse(&agent.to_string()).map_err(|error| match error {
            // Its lines are not those of the user's file.
            quorate_agent::ConfigError::Syntax(mistake) => {
                anyhow::Error::msg(self.slips.first().map_or(mistake.cause, Mistake::to_string))
            }
            error => error.into(),
        })
    }
}
