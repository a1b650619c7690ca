//! The driver for Redis 7 and later, and Valkey.

pub(super) mod checkup;
mod commands;
mod info;
pub(super) mod merge;
pub(super) mod needs;
pub(super) mod process;
mod selection;
mod stream;
pub(super) mod tail;

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use quorate_client::{NodeHealth, Time, boot_time};
use quorate_failover::{LinkState, Links, Observation, Order, Outage, Role, Site};

use self::info::Info;
use self::needs::{Durability, Protection};
use self::process::{exited, is_running};
use super::config::RedisConfig;
use crate::resp::{Cause, Connection, Frame, join_address, split_address, text_of};

/// After this the connection is replaced. A hung server runs what is left on the old one before it
/// answers on the new one, so no order overtakes another.
const ORDER_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than a handover. It ends by itself if the agent dies.
const PAUSE: Duration = Duration::from_secs(4);
const SETTINGS_INTERVAL: Duration = Duration::from_secs(1);
const SETTINGS: [&str; 8] = [
    "appendfsync",
    "dir",
    "save",
    "replica-announce-ip",
    "replica-announce-port",
    "replica-announced",
    "replica-priority",
    "replica-read-only",
];
const FENCE: &str = "QUORATE.FENCE";

pub(super) struct Redis {
    config: RedisConfig,
    server: Option<Server>,
    clients: Clients,
    /// The server's process id at the last observation. `None` if it is in another pid namespace.
    pid: Option<u32>,
    /// The `run_id` of the last observation. Orders are not applied to a restarted server.
    run: String,
}

async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let tried = tokio::time::timeout(ORDER_TIMEOUT, work).await;
    tried.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

/// What was done to the server's clients.
#[derive(Default)]
struct Clients {
    paused_until: Option<Time>,
    /// Clients closed at a demotion may have reconnected before the new primary was announced.
    may_be_stale: bool,
}

/// What an order tells the fence.
#[derive(Clone, Copy)]
struct Opening<'a> {
    until: Time,
    links: Option<&'a Links>,
}

/// One connection, and so one run of the server.
struct Server {
    connection: Connection,
    run: String,
    pid: Option<u32>,
    is_elsewhere: bool,
    /// What its owner asks for.
    wanted: Protection,
    version: Vec<u32>,
    /// A time that the module's clock had reached by a reading of ours. `None` without the module.
    clocks: Option<(i64, Time)>,
    /// Why it refuses writes, as it does when it cannot save.
    refusal: Option<io::Error>,
    config_command: Option<String>,
    settings: BTreeMap<String, String>,
    settings_at: Time,
    vouched: Option<[String; 2]>,
}

/// Finds a missing right before a failover does. Wrong arguments keep these commands from acting.
async fn check_rights(connection: &mut Connection) -> io::Result<()> {
    let probes: [&[&str]; 3] = [
        &["REPLICAOF", "127.0.0.1", "probe"],
        &["CLIENT", "KILL", "TYPE", "probe"],
        &["CLIENT", "PAUSE", "probe"],
    ];
    let replies = connection.call_all(&probes).await?;
    let is_denial = |error: &io::Error| {
        matches!(
            Cause::of(error),
            Cause::NoPermission | Cause::UnknownCommand
        )
    };
    let mut errors = replies.into_iter().filter_map(Result::err);
    errors.find(is_denial).map_or(Ok(()), Err)
}

/// Whether a server runs on this host. Behind a NAT, it also answers at the host's own address.
async fn is_on_this_host(ends: [Option<IpAddr>; 2], info: &Info, config: &RedisConfig) -> bool {
    let [Some(dialled), Some(source)] = ends else {
        return false;
    };
    if dialled == source || dialled.is_loopback() {
        return true;
    }
    let mut login = config.login();
    // The certificate names the address in the file, and `run_id` shows who has answered.
    login
        .tls
        .iter_mut()
        .for_each(|tls| tls.skip_name_check = true);
    let (_, port) = split_address(&config.address).expect("the file was checked");
    for port in [info.text("tcp_port").to_owned(), port.to_string()] {
        let own_address = join_address(&source.to_string(), port);
        if let Ok(mut own) = Connection::open(&own_address, &login).await
            && let Ok(reply) = own.call(&["INFO", "server"]).await
            && Info(text_of(&reply)).text("run_id") == info.text("run_id")
        {
            return true;
        }
    }
    false
}

fn explain_config(error: io::Error) -> io::Error {
    match Cause::of(&error) {
        Cause::UnknownCommand => io::Error::other(
            "it has no command `CONFIG`; set `redis.config_command` to its new name, or to \"\"",
        ),
        _ => error,
    }
}

impl Server {
    async fn open(config: &RedisConfig) -> io::Result<Self> {
        let mut connection = Connection::open(&config.address, &config.login()).await?;
        let info = Info(text_of(&connection.call(&["INFO", "server"]).await?));
        let version = info.text("redis_version");
        let major = version
            .split('.')
            .next()
            .and_then(|it| it.parse::<u32>().ok());
        let mode = [info.text("redis_mode"), info.text("server_mode")];
        if major < Some(7) || !mode.contains(&"standalone") {
            let found = format!("{version} in mode {}", mode.concat());
            return Err(io::Error::other(format!(
                "it must be a standalone server of version 7 or later, not {found}"
            )));
        }
        check_rights(&mut connection).await?;
        let mut server = Self {
            is_elsewhere: config.is_same_host()
                && !is_on_this_host([connection.dialled, connection.source], &info, config).await,
            wanted: config.wanted(),
            connection,
            run: info.text("run_id").into(),
            pid: info
                .text("process_id")
                .parse()
                .ok()
                .filter(|it| is_running(*it) == Some(true)),
            version: info.version(),
            clocks: None,
            refusal: None,
            config_command: config.config_command().map(String::from),
            // Redis' defaults, for a server whose settings cannot be read.
            settings: [("replica-priority", "100"), ("appendfsync", "everysec")]
                .map(|(name, value)| (name.into(), value.into()))
                .into(),
            settings_at: Time::ZERO,
            vouched: None,
        };
        let reply = server.connection.call(&[FENCE, "-1"]).await;
        match reply.and_then(|it| server.note_clock(&it)) {
            Err(error) if Cause::of(&error) != Cause::UnknownCommand => Err(error),
            _ => Ok(server),
        }
    }

    /// A busy server answers late, so an older reading may be the better one.
    fn note_clock(&mut self, reply: &Frame) -> io::Result<i64> {
        let Frame::Integer(theirs) = *reply else {
            return Err(io::Error::other(format!("{FENCE} has not returned a time")));
        };
        let now = boot_time();
        self.clocks = Some((theirs.max(self.module_time(now).unwrap_or(0)), now));
        Ok(theirs)
    }

    /// Converts a time to the module's clock, which may differ, as in containers. The result can
    /// only be early, even if that clock is 1 % slower.
    fn module_time(&self, time: Time) -> Option<i64> {
        let (theirs, ours) = self.clocks?;
        let later = i64::try_from(time.since(ours).as_nanos()).unwrap_or(0);
        Some(if later > 0 {
            theirs + later / 100 * 99
        } else {
            0
        })
    }

    async fn set_deadline(&mut self, until: Time) -> io::Result<()> {
        if let Some(deadline) = self.module_time(until) {
            let words = [FENCE, &deadline.to_string()];
            self.connection.call(&words).await?;
        }
        Ok(())
    }

    /// Reads the server's state and extends its fence in one round trip, because each trip waits
    /// for other clients' slow commands. Also returns the reading of the module's clock.
    async fn exchange(&mut self, opening: Option<Opening<'_>>) -> io::Result<(Info, i64)> {
        let deadline = opening.and_then(|it| self.module_time(it.until));
        let mut fence = vec![FENCE.to_owned(), deadline.unwrap_or(-1).to_string()];
        if let Some(links) = opening.and_then(|it| it.links) {
            fence.extend([links.lease.as_nanos().to_string(), links.needed.to_string()]);
            fence.extend(links.names.iter().cloned());
        }
        let fence = Vec::from_iter(fence.iter().map(String::as_str));
        let is_due = boot_time() >= self.settings_at + SETTINGS_INTERVAL;
        let settings = (self.config_command.as_deref().filter(|_| is_due))
            .map(|command| [&[command, "GET"][..], &SETTINGS].concat());
        let reads_settings = settings.is_some();
        let mut commands: Vec<&[&str]> = Vec::new();
        commands.extend(self.clocks.map(|_| fence.as_slice()));
        commands.extend(settings.as_deref());
        commands.push(&["PING"]);
        commands.push(&["INFO", "replication", "persistence", "keyspace", "quorate"]);
        let mut replies = self.connection.call_all(&commands).await?;
        let mut last = || replies.pop().expect("each command has a reply");
        let info = Info(text_of(&last()?));
        if info.is_loading() && !info.loads_sync() {
            self.vouched = None;
            return Err(io::Error::other("it loads its data"));
        }
        // A replica with `replica-serve-stale-data no` answers MASTERDOWN, and is not faulty.
        let is_fault = |error: &io::Error| Cause::of(error) != Cause::MasterDown;
        self.refusal = (last().err()).filter(|error| is_fault(error) && !info.loads_sync());
        if reads_settings && let Frame::Array(items) = last().map_err(explain_config)? {
            let pairs = items.as_chunks().0.iter();
            self.settings = pairs
                .map(|[name, value]| (text_of(name), text_of(value)))
                .collect();
            self.settings_at = boot_time();
        }
        let reading = match self.clocks {
            Some(_) => self.note_clock(&last()?)?,
            None => 0,
        };
        Ok((info, reading))
    }

    /// A setting, unless it is empty or 0.
    fn setting(&self, name: &str) -> Option<&str> {
        let value = self.settings.get(name).map(String::as_str);
        value.filter(|it| !matches!(*it, "" | "0"))
    }

    fn weakness(&self, info: &Info) -> Option<String> {
        let appendfsync = self.setting("appendfsync").unwrap_or_default();
        let found = Protection {
            has_fence: self.clocks.is_some(),
            // A replica switches its file off during a full sync.
            durability: match info.text("master_sync_in_progress") {
                "1" => self.wanted.durability,
                _ => Durability::of(info.text("aof_enabled"), appendfsync),
            },
        };
        let elsewhere = "it is not on its agent's host, so it gets no orders once it restarts; \
                         set `redis.same_host = false`";
        let is_transient =
            self.wanted.durability > Durability::Cache && info.text("quorate_appendonly") == "no";
        let transient = "it has turned on its append-only file since its start, so a restart may \
                         not load it; put `appendonly yes` into `redis.conf`, and restart Redis";
        (self.is_elsewhere.then(|| elsewhere.into()))
            .or_else(|| found.lack(self.wanted))
            .or_else(|| is_transient.then(|| transient.into()))
    }

    async fn observe(
        &mut self,
        address: &str,
        opening: Option<Opening<'_>>,
    ) -> io::Result<Observation> {
        let asked_at = boot_time();
        let (info, reading) = self.exchange(opening).await?;
        let log = info.log(&mut self.vouched)?;
        let (host, port) = split_address(address).expect("the file was checked");
        let host = self.setting("replica-announce-ip").unwrap_or(host);
        let port = self
            .setting("replica-announce-port")
            .map_or(port.to_string(), String::from);
        // Lower numbers are preferred, and 0 never.
        let priority = self
            .setting("replica-priority")
            .and_then(|it| it.parse::<i32>().ok());
        let role = match info.role()? {
            Role::Primary => Role::Primary,
            _ if self.setting("replica-read-only") == Some("no") => {
                return Err(io::Error::other("`replica-read-only` must be `yes`"));
            }
            role => role,
        };
        let dialled = self.connection.dialled.map(|ip| ip.to_string());
        let ip = self.setting("replica-announce-ip").or(dialled.as_deref());
        let linked_until = info.text("quorate_linked_until").parse::<i64>().ok();
        // The clock was read after `asked_at`, and may be 1 % faster: the result can only be early.
        let own_time = |until: i64| match u64::try_from(until - reading) {
            Ok(left) => asked_at + Duration::from_nanos(left / 100 * 99),
            Err(_) => Time::ZERO,
        };
        let link = LinkState {
            name: ip.map(|ip| format!("{ip}:{port}")),
            replicas: info.replicas(),
            is_supported: linked_until.is_some(),
            extended_until: linked_until
                .filter(|until| *until >= 0 && role == Role::Primary)
                .map(own_time),
        };
        Ok(Observation {
            run: self.run.clone(),
            site: Site {
                is_elsewhere: self.is_elsewhere,
                directory: self.setting("dir").map(String::from),
            },
            weakness: self.weakness(&info),
            address: join_address(host, port),
            role,
            resync: info.resync(&log),
            log,
            attached: info
                .number("connected_slaves")?
                .try_into()
                .unwrap_or(u32::MAX),
            priority: priority.map_or(i32::MIN, |it| -it),
            is_hidden: self.setting("replica-announced") == Some("no"),
            has_fence: self.clocks.is_some(),
            link,
            version: self.version.clone(),
            marked: info.marked(),
            shutdown: info.shutdown(),
            has_files: info.has_files(self.setting("save").is_some()),
            refusal: (self.refusal.take()).map(|error| format!("Redis at {address}: {error}")),
            is_tail_saved: false,
        })
    }

    async fn close_clients(&mut self) -> io::Result<()> {
        for kind in ["normal", "pubsub"] {
            self.connection
                .call(&["CLIENT", "KILL", "TYPE", kind])
                .await?;
        }
        Ok(())
    }

    async fn unpause(&mut self, clients: &mut Clients) -> io::Result<()> {
        if clients.paused_until.is_some_and(|it| boot_time() < it) {
            self.connection.call(&["CLIENT", "UNPAUSE"]).await?;
            clients.paused_until = None;
        }
        Ok(())
    }

    /// Unlike `REPLICAOF NO ONE`, this keeps the history, and takes no writes.
    async fn park(&mut self, role: &Role, clients: &mut Clients) -> io::Result<()> {
        self.connection
            .call(&["REPLICAOF", "127.0.0.1", "0"])
            .await?;
        if *role == Role::Primary {
            self.set_deadline(Time::ZERO).await?;
            self.close_clients().await?;
        }
        self.unpause(clients).await
    }

    /// Call it after the order's deadline was set. Returns whether the role may have changed.
    async fn carry_out(
        &mut self,
        order: &Order,
        seen: &Observation,
        clients: &mut Clients,
    ) -> io::Result<bool> {
        let role = &seen.role;
        clients.may_be_stale |= *role == Role::Primary;
        match (order, role) {
            (Order::Observe | Order::Save(_), _) | (Order::Park, Role::Parked) => return Ok(false),
            (Order::Park, _) if seen.is_loading() => {
                return self.connection.call(&[FENCE, "PARK"]).await.map(|_| true);
            }
            _ if seen.is_loading() => return Ok(false),
            (Order::Park, _) | (Order::Follow { .. }, Role::Primary) => {
                self.park(role, clients).await?;
            }
            (Order::Follow { address, .. }, Role::Following { address: is, .. })
                if address == is =>
            {
                return Ok(false);
            }
            (Order::Follow { address, .. }, _) => {
                let (host, port) = split_address(address).ok_or_else(|| {
                    io::Error::other(format!(
                        "the primary's address `{address}` is not HOST:PORT"
                    ))
                })?;
                self.connection
                    .call(&["REPLICAOF", host, &port.to_string()])
                    .await?;
                if std::mem::take(&mut clients.may_be_stale) {
                    self.close_clients().await?;
                }
            }
            (Order::Lead { .. }, Role::Primary) => {
                self.unpause(clients).await?;
                return Ok(false);
            }
            (Order::Lead { until, .. }, Role::Parked) if boot_time() < *until => {
                self.connection.call(&["REPLICAOF", "NO", "ONE"]).await?;
                // Clients that connected to read from a replica must reconnect to another.
                self.close_clients().await?;
            }
            (Order::Quiesce { .. }, Role::Primary) => {
                clients.paused_until = Some(boot_time() + PAUSE);
                let ms = PAUSE.as_millis().to_string();
                self.connection
                    .call(&["CLIENT", "PAUSE", &ms, "WRITE"])
                    .await?;
            }
            (Order::Lead { .. } | Order::Quiesce { .. }, _) => return Ok(false),
        }
        if self.clocks.is_none() && !matches!(order, Order::Quiesce { .. }) {
            // The saving of a tail may have been interrupted.
            self.connection.call(&["CLIENT", "UNPAUSE"]).await?;
        }
        Ok(true)
    }
}

impl Redis {
    pub(super) fn new(config: RedisConfig) -> Self {
        Self {
            config,
            server: None,
            clients: Clients::default(),
            pid: None,
            run: String::new(),
        }
    }

    pub(super) fn pid(&self) -> Option<u32> {
        self.pid
    }

    pub(super) async fn carry_out(&mut self, order: &Order) -> Result<Observation, Outage> {
        in_time(self.try_order(order)).await.map_err(|error| {
            // The servers' history tells a hang from a crash by these words.
            let why = match error.kind() {
                io::ErrorKind::TimedOut => NodeHealth::DATABASE_SILENT.into(),
                _ => format!("Redis at {}: {error}", self.config.address),
            };
            // A refusal proves nothing: a proxy or a firewall can refuse for a server that lives.
            match self.pid.and_then(is_running) {
                Some(false) => Outage::Stopped(why),
                _ => Outage::Unknown(why),
            }
        })
    }

    async fn try_order(&mut self, order: &Order) -> io::Result<Observation> {
        if let Some(server) = self.server.take() {
            let pid = server.pid;
            tokio::select! {
                result = self.use_server(server, order) => match result {
                    Err(error) if error.kind() != io::ErrorKind::Other => {}
                    result => return result,
                },
                () = exited(pid) => {}
            }
        }
        let server = Server::open(&self.config).await?;
        self.use_server(server, &Order::Observe).await
    }

    /// Keeps the connection unless it has failed.
    async fn use_server(&mut self, mut server: Server, order: &Order) -> io::Result<Observation> {
        let (address, clients) = (&self.config.address, &mut self.clients);
        let result: io::Result<Observation> = async {
            let order = if server.run == self.run {
                order
            } else {
                &Order::Observe
            };
            let opening = match *order {
                Order::Lead {
                    until, ref links, ..
                } => Some((until, links.as_ref())),
                Order::Quiesce { until } => Some((until, None)),
                _ => None,
            };
            let opening = opening.map(|(until, links)| Opening { until, links });
            let mut seen = server.observe(address, opening).await?;
            if server.carry_out(order, &seen, clients).await? {
                seen = server.observe(address, None).await?;
            }
            let is_paused = clients.paused_until.is_some_and(|it| boot_time() < it);
            if is_paused && seen.role == Role::Primary && matches!(order, Order::Quiesce { .. }) {
                seen.role = Role::Quiesced;
            }
            Ok(seen)
        }
        .await;
        if let Ok(seen) = &result {
            self.run.clone_from(&seen.run);
            self.pid = server.pid;
        }
        if !result
            .as_ref()
            .is_err_and(|it| it.kind() != io::ErrorKind::Other)
        {
            self.server = Some(server);
        }
        result
    }
}
