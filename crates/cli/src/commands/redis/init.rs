//! `quorate redis init`: writes the one file that `quorate redis run` needs on every host.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use quorate_agent::resp::split_address;
use quorate_server::config::{CLIENT_PORT, PEER_PORT};
use toml::{Table, Value};

use super::import::{ImportArgs, Imported};
use super::waivers::Waivers;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::files::{self, PRIVATE};
use crate::host::{DEFAULT_FILE, HostsFile, is_local};
use crate::input::{self, List};
use crate::output;

const REDIS_PORT: u16 = 6379;
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

const HEADER: &str = "\
# For `quorate redis run`, the same on every host. Keep it private: whoever has it controls the set.

";

#[derive(Clone, Debug, clap::Args)]
pub(super) struct InitArgs {
    /// The set's name, which clients ask for.
    #[arg(required_unless_present = "from_sentinel", requires = "hosts")]
    set: Option<String>,
    /// The names or IP addresses of three to seven hosts.
    #[arg(long, value_name = "HOST,...", value_parser = input::words)]
    hosts: Vec<List<String>>,
    /// Hosts that have no Redis, and only take part in elections.
    #[arg(long, value_name = "HOST,...", value_parser = input::words)]
    without_redis: Vec<List<String>>,
    /// Take the sets, ports and passwords from this host's `sentinel.conf`, and without --hosts the
    /// hosts of its Sentinels.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["set", "redis_port", "redis_password", "sentinel_port", "sentinel_password"])]
    from_sentinel: Option<PathBuf>,
    /// The port of Redis on each host.
    #[arg(long, value_name = "PORT", default_value_t = REDIS_PORT)]
    redis_port: u16,
    /// Redis's password. Prefer QUORATE_REDIS_PASSWORD: others can see command lines.
    #[arg(long, value_name = "TEXT")]
    redis_password: Option<String>,
    /// The port for Sentinel clients.
    #[arg(long, value_name = "PORT", default_value_t = 26379)]
    sentinel_port: u16,
    /// Password of the Sentinel port. Prefer QUORATE_SENTINEL_PASSWORD.
    #[arg(long, value_name = "TEXT")]
    sentinel_password: Option<String>,
    /// The port of Quorate's API.
    #[arg(long, value_name = "PORT", default_value_t = CLIENT_PORT)]
    client_port: u16,
    /// The port between Quorate's servers.
    #[arg(long, value_name = "PORT", default_value_t = PEER_PORT)]
    peer_port: u16,
    /// The file to write.
    #[arg(long, value_name = "FILE", default_value = DEFAULT_FILE)]
    config: PathBuf,
    #[command(flatten)]
    waivers: Waivers,
}

/// The parts of the file that come from flags, or from Sentinel.
#[derive(serde::Deserialize)]
struct Settings {
    #[serde(skip)]
    hosts: Vec<String>,
    #[serde(skip)]
    imported: Option<Imported>,
    sentinel: Table,
    databases: Table,
}

fn port_table(port: u16, password: Option<&String>) -> Table {
    let mut table = Table::from_iter([("port".into(), u32::from(port).into())]);
    table.extend(password.map(|text| ("password".into(), text.as_str().into())));
    table
}

fn host_and_port(address: Option<&Value>) -> anyhow::Result<(String, u16)> {
    let parts = address.and_then(Value::as_str).and_then(split_address);
    let (host, port) = parts.context("an address is not HOST:PORT")?;
    Ok((host.into(), port))
}

/// Turns one host's agent file into settings for all hosts.
fn for_all_hosts(imported: Imported) -> anyhow::Result<Settings> {
    let mut settings: Settings = toml::from_str(&imported.agent_file)?;
    settings.imported = Some(imported);
    let sentinel = &mut settings.sentinel;
    let (own, port) = host_and_port(sentinel.remove("announce").as_ref())?;
    let listen = sentinel.get("listen").and_then(Value::as_str);
    let listen = listen.and_then(|text| text.parse::<SocketAddr>().ok());
    if !listen.is_some_and(|address| address.ip().is_unspecified()) {
        sentinel.remove("listen");
    }
    sentinel.insert("port".into(), u32::from(port).into());
    settings.hosts.push(own);
    let others = sentinel.remove("others");
    for other in others.iter().filter_map(Value::as_array).flatten() {
        let (host, other_port) = host_and_port(Some(other))?;
        anyhow::ensure!(
            other_port == port,
            "Sentinels have the ports {port} and {other_port}, but all hosts need the same"
        );
        settings.hosts.push(host);
    }
    settings.hosts.sort();
    for (_, database) in &mut settings.databases {
        let redis = database.get_mut("redis").and_then(Value::as_table_mut);
        let redis = redis.context("a set has no Redis")?;
        let (_, port) = host_and_port(redis.remove("address").as_ref())?;
        redis.insert("port".into(), u32::from(port).into());
        (database.as_table_mut().expect("it has a key")).extend(restart_command(port));
    }
    Ok(settings)
}

/// Empty for another port, where that unit is likely to be another instance's.
fn restart_command(port: u16) -> Table {
    match port {
        REDIS_PORT => toml::toml! {
            commands.restart.run = ["systemctl", "restart", "redis-server"]
        },
        _ => Table::new(),
    }
}

impl InitArgs {
    fn import(&self, path: &Path) -> anyhow::Result<Settings> {
        let import = ImportArgs {
            file: path.to_owned(),
            node: "host".into(),
            redis: Vec::new(),
            waivers: self.waivers,
        };
        let imported = import.import().map_err(anyhow::Error::from);
        let settings = imported.and_then(for_all_hosts);
        settings.map_err(|why| {
            let hint = "run it on a host with a Redis; or give a set's name and --hosts instead, and add other settings to the file";
            let failure = Failure::usage(format!("import Sentinel's settings: {why:#}"));
            failure.with_hint(hint).into()
        })
    }

    fn settings(&self) -> anyhow::Result<Settings> {
        if let Some(path) = &self.from_sentinel {
            return self.import(path);
        }
        let set = self.set.clone().expect("clap requires one of them");
        let mut redis = port_table(self.redis_port, self.redis_password.as_ref());
        self.waivers.write_to(&mut redis);
        let mut database = restart_command(self.redis_port);
        database.insert("redis".into(), redis.into());
        Ok(Settings {
            hosts: Vec::new(),
            imported: None,
            sentinel: port_table(self.sentinel_port, self.sentinel_password.as_ref()),
            databases: Table::from_iter([(set, database.into())]),
        })
    }

    /// If Sentinel knows fewer than two instances on the hosts, it has other addresses for them.
    fn without_redis(&self, hosts: &[String], imported: Option<&Imported>) -> Vec<String> {
        let Some(imported) = imported.filter(|_| self.without_redis.is_empty()) else {
            return List::all(&self.without_redis);
        };
        let mut without = hosts.to_vec();
        without.retain(|host| !imported.has_redis(host));
        if hosts.len() - without.len() < 2 {
            return Vec::new();
        }
        for host in &without {
            output::note(format!(
                "Sentinel knows no Redis on {host}, so it is in `without_redis`, and will have no Sentinel port"
            ));
        }
        without
    }

    /// Checks this host's Redis, if it answers. `quorate redis run` checks those of all hosts.
    async fn check_strength(&self, file: &HostsFile) -> anyhow::Result<()> {
        for host in file.redis_hosts().filter(|host| is_local(host)) {
            for set in file.databases.keys() {
                let (address, login) = (file.redis_address(set, host), file.redis_login(set)?);
                let asked = self.waivers.lack_of(&address, &login);
                if let Ok(Ok(Some(lack))) = tokio::time::timeout(ASK_TIMEOUT, asked).await {
                    let mut parts = lack.split("; ");
                    let [risk, remedy] = [(); 2].map(|()| parts.next().unwrap_or_default());
                    let message = format!("Redis at {address} cannot keep the guarantee: {risk}");
                    let hint =
                        format!("{remedy}; or ask for less by --durability or --without-fence");
                    return Err(Failure::new(Code::Failed, message).with_hint(hint).into());
                }
            }
        }
        Ok(())
    }

    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let path = self.config.display();
        if self.config.exists() {
            let hint = "all hosts need the same file: copy this one, or delete it to begin anew";
            let failure = Failure::new(Code::Conflict, format!("`{path}` exists"));
            return Err(failure.with_hint(hint).into());
        }
        let settings = self.settings()?;
        let hosts = match self.hosts.is_empty() {
            true => settings.hosts,
            false => List::all(&self.hosts),
        };
        let file = HostsFile {
            without_redis: self.without_redis(&hosts, settings.imported.as_ref()),
            hosts,
            client_port: self.client_port,
            peer_port: self.peer_port,
            metrics_port: None,
            authority_key: crate::authority::new_key()?,
            sentinel: settings.sentinel,
            databases: settings.databases,
            slips: Vec::new(),
        };
        let mut reach = file.check_reach();
        // An import's addresses can only be corrected in the file that it writes.
        if let (Err(why), true) = (&reach, self.hosts.is_empty()) {
            output::note(format!("warning: in `{path}`, {why}"));
            reach = Ok(());
        }
        file.check().and(reach).map_err(|why| {
            Failure::usage(why).with_hint("--hosts names the hosts; --help lists the ports")
        })?;
        self.check_strength(&file).await?;
        let text = HEADER.to_owned() + &toml::to_string(&file)?;
        files::write(&self.config, text.as_bytes(), PRIVATE).map_err(|failure| {
            failure.with_hint("run it as root, or name another file by --config")
        })?;
        let said = format!(
            "wrote `{path}`; copy it to each of {}, keep it private, and start `quorate redis run` there",
            file.hosts.join(", ")
        );
        let answer = serde_json::json!({ "file": self.config, "hosts": file.hosts });
        context.done(&answer, &said)
    }
}
