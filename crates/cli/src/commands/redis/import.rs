//! `quorate redis import`: turns a host's `sentinel.conf` into its agent's file.

mod conf;
mod port;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io;
use std::net::{IpAddr, TcpListener, ToSocketAddrs as _};
use std::path::PathBuf;
use std::time::Duration;

use quorate_agent::Config;
use quorate_agent::resp::{
    Connection, Login, info_field, join_address, replicas_in, split_address, text_of,
};
use toml::{Table, Value};

use super::waivers::Waivers;
use crate::exit::Failure;
use crate::{input, output};
use conf::{Monitored, SentinelFile};

const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// Sentinel's default, and the agent's limits.
const TTL_DEFAULT_MS: u64 = 30_000;
const TTL_MIN_MS: u64 = 500;
const TTL_MAX_MS: u64 = 600_000;

#[derive(Clone, Debug, clap::Args)]
pub(super) struct ImportArgs {
    /// This host's `sentinel.conf`.
    pub(super) file: PathBuf,
    /// The agent's name.
    #[arg(long, value_name = "NAME")]
    pub(super) node: String,
    /// This host's Redis, as `SET=HOST:PORT`, where the file does not show which it is.
    #[arg(long, value_name = "SET=ADDRESS", value_parser = input::pairs)]
    pub(super) redis: Vec<input::List<(String, String)>>,
    #[command(flatten)]
    pub(super) waivers: Waivers,
}

pub(super) struct Imported {
    pub(super) agent_file: String,
    /// The address of each Redis that the file or its primaries know.
    instances: Vec<String>,
}

impl Imported {
    pub(super) fn has_redis(&self, host: &str) -> bool {
        self.instances.iter().any(|address| {
            split_address(address)
                .is_some_and(|(_, port)| is_same(address, &join_address(host, port)))
        })
    }
}

fn warn(text: impl std::fmt::Display) {
    output::note(format!("warning: {text}"));
}

fn table<const N: usize>(pairs: [(&str, Option<&str>); N]) -> Table {
    let pairs = pairs.into_iter();
    pairs
        .filter_map(|(name, value)| Some((name.into(), Value::from(value?))))
        .collect()
}

fn resolve(host: &str) -> Vec<IpAddr> {
    let found = (host, 0).to_socket_addrs().into_iter().flatten();
    found.map(|address| address.ip()).collect()
}

fn is_local(address: &str) -> bool {
    split_address(address).is_some_and(|(host, _)| TcpListener::bind((host, 0)).is_ok())
}

/// Whether two addresses are those of one instance, such as a name and its number.
fn is_same(one: &str, other: &str) -> bool {
    let both = split_address(one).zip(split_address(other));
    both.is_some_and(|((host, port), (other, other_port))| {
        let shares_ip = || resolve(host).iter().any(|ip| resolve(other).contains(ip));
        port == other_port && (host == other || shares_ip())
    })
}

/// A word as a shell needs it.
fn quoted(word: &str) -> String {
    match word.contains(|c: char| !c.is_ascii_alphanumeric() && !"-_./:".contains(c)) {
        true => format!("'{}'", word.replace('\'', r"'\''")),
        false => word.into(),
    }
}

fn tls(file: &SentinelFile) -> Table {
    let path = |name| file.option(name).map(|path| file.absolute(path));
    let ca = path("tls-ca-cert-file").or_else(|| path("tls-ca-cert-dir"));
    let mut tls = table([
        ("ca", ca.as_deref()),
        ("cert", path("tls-cert-file").as_deref()),
        ("key", path("tls-key-file").as_deref()),
        ("client_cert", path("tls-client-cert-file").as_deref()),
        ("client_key", path("tls-client-key-file").as_deref()),
    ]);
    // Sentinel checks only who has signed a certificate.
    tls.insert("skip_name_check".into(), true.into());
    tls
}

/// The table `redis`, without the address.
fn redis_table(file: &SentinelFile, set: &Monitored) -> Table {
    let mut redis = table([
        ("user", set.option("sentinel auth-user")),
        ("password", set.option("sentinel auth-pass")),
        ("config_command", set.config_command.as_deref()),
    ]);
    if file.option("tls-replication") == Some("yes") {
        redis.insert("tls".into(), tls(file).into());
    }
    redis
}

fn database_table(file: &SentinelFile, set: &Monitored, address: &str, waivers: Waivers) -> Table {
    let wanted = set.option("sentinel down-after-milliseconds");
    let wanted_ms = wanted.map_or(TTL_DEFAULT_MS, |ms| ms.parse().expect("it was checked"));
    let ttl_ms = wanted_ms.clamp(TTL_MIN_MS, TTL_MAX_MS);
    if ttl_ms != wanted_ms {
        warn(format!(
            "`down-after-milliseconds` is {wanted_ms}, but the nearest TTL is {ttl_ms} ms"
        ));
    }
    let mut redis = redis_table(file, set);
    redis.insert("address".into(), address.into());
    waivers.write_to(&mut redis);
    let mut database = table([("ttl", Some(&format!("{ttl_ms}ms")))]);
    database.insert("redis".into(), redis.into());
    if let Some(script) = set.option("sentinel client-reconfig-script") {
        let script = file.absolute(script);
        warn(format!(
            "`{script}` will run as the agent's user; nobody else should be able to change it"
        ));
        database.insert("on_switch".into(), vec![script].into());
    }
    database
}

/// Asks for `INFO` with the login that the agent will use.
fn ask(address: &str, redis: Table) -> io::Result<String> {
    let login: Login = redis.try_into().map_err(io::Error::other)?;
    let asked = async {
        let mut connection = Connection::open(address, &login).await?;
        connection.call(&["INFO", "replication"]).await
    };
    // The caller's thread may be that of a runtime.
    let on_own_runtime = || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().build()?;
        runtime.block_on(async { tokio::time::timeout(ASK_TIMEOUT, asked).await? })
    };
    let reply = std::thread::scope(|scope| scope.spawn(on_own_runtime).join());
    Ok(text_of(&reply.expect("asking does not panic")?))
}

/// The primary's replicas, or `None` if it is a replica itself. A file that a person wrote lists
/// none, and Sentinel's lists those that are long gone.
fn replicas(file: &SentinelFile, name: &str, set: &Monitored) -> Option<Vec<String>> {
    let primary = &set.primary;
    match ask(primary, redis_table(file, set)) {
        Ok(info) if info_field(&info, "role") == Some("master") => Some(replicas_in(&info)),
        Ok(_) => {
            warn(format!("{primary} is not the primary of `{name}` any more"));
            None
        }
        Err(error) => {
            warn(format!(
                "the agent could not ask the primary of `{name}` at {primary}: {error}"
            ));
            Some(set.replicas.iter().cloned().collect())
        }
    }
}

impl ImportArgs {
    fn own_address(&self, name: &str, set: &Monitored, more: &[String]) -> Result<String, Failure> {
        let mut named = input::List::all(&self.redis).into_iter();
        if let Some((_, address)) = named.find(|(set, _)| set == name) {
            return Ok(address);
        }
        let mut local: Vec<&String> = Vec::new();
        for address in [&set.primary].into_iter().chain(&set.replicas).chain(more) {
            if is_local(address) && !local.iter().any(|known| is_same(known, address)) {
                local.push(address);
            }
        }
        match local[..] {
            [address] => Ok(address.clone()),
            _ => Err(Failure::usage(format!(
                "{} instances of `{name}` have an address of this host",
                local.len()
            ))
            .with_hint(format!("name this agent's by `--redis {name}=HOST:PORT`"))),
        }
    }

    fn check_names(&self, file: &SentinelFile) -> Result<(), Failure> {
        crate::context::node_name(&self.node).map_err(|why| Failure::usage(format!("{why:#}")))?;
        for (name, address) in input::List::all(&self.redis) {
            let why = match split_address(&address) {
                _ if !file.sets.contains_key(&name) => "the file monitors no such set",
                None => "the address is not HOST:PORT, or [HOST]:PORT for IPv6",
                Some(_) => continue,
            };
            return Err(Failure::usage(format!("--redis {name}={address}: {why}")));
        }
        Ok(())
    }

    /// What to run next for a set. Only the primary's host knows that agent's name.
    fn next_steps(&self, name: &str, primary: &str, own: &str, replica_count: usize) -> String {
        if !is_same(own, primary) {
            return format!("The file of the primary, {primary}, says how to create `{name}`.");
        }
        let (set, node) = (quoted(name), quoted(&self.node));
        match replica_count {
            0 => format!("No replica of `{name}` is known. A set needs at least one."),
            _ => format!(
                "Once all agents run: quorate redis create {set} --primary {node} --replicas {}",
                replica_count + 1
            ),
        }
    }

    /// Warnings go to standard error.
    pub(super) fn import(&self) -> Result<Imported, Failure> {
        let file = SentinelFile::read(&self.file).map_err(Failure::usage)?;
        self.check_names(&file)?;
        let (mut databases, mut notes, mut hosts) = (Table::new(), Vec::new(), BTreeSet::new());
        let mut instances = Vec::new();
        for (name, set) in &file.sets {
            let replicas = replicas(&file, name, set);
            let known = [&set.primary].into_iter().chain(&set.replicas);
            instances.extend(known.chain(replicas.iter().flatten()).cloned());
            let address = self.own_address(name, set, replicas.as_deref().unwrap_or_default())?;
            let database = database_table(&file, set, &address, self.waivers);
            databases.insert(name.clone(), database.into());
            notes.extend(
                replicas.map(|all| self.next_steps(name, &set.primary, &address, all.len())),
            );
            hosts.extend(split_address(&address).map(|(host, _)| host.to_owned()));
        }
        let own_host = hosts.first().expect("the file monitors a set");
        let port = port::table_of(&file, own_host).map_err(Failure::usage)?;
        notes.extend(file.sets.keys().map(|name| port::status_note(name, &port)));
        for name in &file.dropped {
            warn(format!("`{name}` is not carried over"));
        }
        let mut agent = table([("node", Some(self.node.as_str()))]);
        agent.insert("sentinel".into(), port.into());
        agent.insert("databases".into(), databases.into());
        if let Err(error) = Config::parse(&agent.to_string()) {
            let error = anyhow::Error::new(error);
            warn(format!(
                "the agent will not start with this file: {error:#}"
            ));
        }
        let mut text = String::new();
        for note in notes {
            writeln!(text, "# {}", note.replace(char::is_control, " ")).expect("it is a string");
        }
        Ok(Imported {
            agent_file: format!("{text}\n{agent}"),
            instances,
        })
    }

    pub(super) fn run(&self) -> anyhow::Result<u8> {
        output::print(&self.import()?.agent_file).map(|()| 0)
    }
}
