//! `quorate dev`: three servers in one process, for development.

use std::path::PathBuf;

use anyhow::Context as _;
use futures_util::future::select_all;
use quorate_consensus::FatalError;
use quorate_server::config::ZooKeeperFile;
use quorate_server::{ConfigFile, RunningServer, Server, StopReason};
use serde::Serialize;

use crate::context::Context;
use crate::exit::Failure;
use crate::logging::Filter;
use crate::output::{self, Format};
use crate::signals::StopSignals;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct DevArgs {
    /// Directory for the servers' data; by default a temporary one.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Client port of the first server; the others are 10 and 20 higher. 0: any free ports.
    #[arg(long, default_value_t = quorate_server::config::CLIENT_PORT)]
    port: u16,
    /// Also serve ZooKeeper's clients: the first server on this port, the others 10 and 20 higher.
    /// 0: any free ports.
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "2181")]
    zookeeper: Option<u16>,
    /// Log filter, as of `quorate server`.
    #[arg(long, value_name = "FILTER", default_value = LOG_FILTER)]
    log_filter: String,
}

#[derive(Serialize)]
struct Started<'a> {
    endpoints: &'a [String],
    data_dir: &'a std::path::Path,
    /// The connection string.
    #[serde(skip_serializing_if = "Option::is_none")]
    zookeeper: Option<String>,
}

const SERVERS: u16 = 3;

/// A server's ports for clients and for peers.
type PortPair = (u16, u16);
/// The servers start one after the other, so the first would warn that it cannot reach the rest.
const LOG_FILTER: &str = "warn,quorate_server::peer::dial=error";

impl DevArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let filter = Filter::parse(&self.log_filter).map_err(Failure::usage)?;
        let log = crate::logging::start(&filter.directives, Default::default())?;
        for slip in &filter.slips {
            tracing::warn!("{slip}");
        }
        // Deleted when this function returns.
        let temporary;
        let directory = if let Some(directory) = &self.data_dir {
            std::fs::create_dir_all(directory)
                .with_context(|| format!("create `{}`", directory.display()))?;
            directory.as_path()
        } else {
            let made = tempfile::Builder::new().prefix("quorate-dev-").tempdir();
            temporary = made.context("make a temporary directory")?;
            temporary.path()
        };
        let (ports, _reserved) = self.ports()?;
        let cluster: Vec<String> = ports
            .iter()
            .zip(1..)
            .map(|((client, peer), n)| format!("dev{n}=127.0.0.1:{peer}/127.0.0.1:{client}"))
            .collect();
        let cluster = cluster.join(",");
        let mut signals = StopSignals::listen()?;
        let (mut servers, mut endpoints) = (Vec::new(), Vec::new());
        for ((client, peer), n) in ports.iter().zip(1..) {
            let file = ConfigFile {
                name: Some(format!("dev{n}")),
                data_dir: Some(directory.join(format!("dev{n}"))),
                client_listen: Some(format!("127.0.0.1:{client}")),
                peer_listen: Some(format!("127.0.0.1:{peer}")),
                initial_cluster: Some(cluster.clone()),
                cluster_token: Some("dev".to_owned()),
                zookeeper: ZooKeeperFile {
                    listen: self.zookeeper_listen(n - 1),
                    ..ZooKeeperFile::default()
                },
                // All three stop together, so a leader has no successor to wait for.
                shutdown_timeout_ms: Some(100),
                ..ConfigFile::default()
            };
            let config = file.resolve().context("check the configuration")?;
            match Server::start(&config) {
                Err(error) if error.is_removed() => {
                    output::note(format!(
                        "note: server dev{n} was removed, and does not start"
                    ));
                    continue;
                }
                started => servers.push(
                    started.with_context(|| format!("start server dev{n} on port {client}"))?,
                ),
            }
            endpoints.push(format!("http://127.0.0.1:{client}"));
        }
        anyhow::ensure!(!servers.is_empty(), "all three servers were removed");
        let addresses = servers.iter().map(|server| server.zookeeper_address());
        let addresses: Option<Vec<_>> = addresses.map(|at| Some(at?.to_string())).collect();
        let zookeeper = addresses.map(|addresses| addresses.join(","));
        match context.format() {
            Format::Json => output::json_line(&Started {
                endpoints: &endpoints,
                data_dir: directory,
                zookeeper,
            })?,
            Format::Table => {
                output::line(format!(
                    "{} running; their data: {}",
                    ["one server is", "two servers are", "three servers are"][servers.len() - 1],
                    directory.display()
                ))?;
                output::line(format!("export QUORATE_ENDPOINTS={}", endpoints.join(",")))?;
                if let Some(addresses) = zookeeper {
                    output::line(format!("ZooKeeper's clients connect to {addresses}"))?;
                }
                output::line(format!("console: {}/ui", endpoints[0]))?;
                output::line("quorate status   # in another terminal; Ctrl-C here stops them")?;
            }
        }
        let code = serve(&mut servers, &mut signals).await;
        // Each server would warn that the others are gone.
        drop(log);
        for server in servers {
            server.shutdown().await;
        }
        code
    }

    fn zookeeper_listen(&self, server: u32) -> Option<String> {
        let first = u32::from(self.zookeeper?);
        let port = if first == 0 { 0 } else { first + 10 * server };
        Some(format!("127.0.0.1:{port}"))
    }

    /// The client and peer port of each server. A data directory identifies its cluster by the peer
    /// addresses, so given ports must lead to the same ones in every run.
    fn ports(&self) -> anyhow::Result<(Vec<PortPair>, Vec<quorate_kit::Port>)> {
        if self.port == 0 {
            let free = quorate_kit::free_ports(usize::from(SERVERS) * 2)?;
            let pairs = free.chunks(2).map(|pair| (pair[0].number, pair[1].number));
            return Ok((pairs.collect(), free));
        }
        let port = |offset: u16| {
            self.port
                .checked_add(offset)
                .with_context(|| format!("--port {}: no room for {offset} more ports", self.port))
        };
        // Consecutive pairs, like the usual 2379 and 2380.
        let pairs = (0..SERVERS).map(|n| Ok((port(n * 10)?, port(n * 10 + 1)?)));
        Ok((pairs.collect::<anyhow::Result<_>>()?, Vec::new()))
    }
}

/// Waits for a signal, or until a server fails. A server that is removed from the cluster stops
/// alone. The caller shuts the others down.
async fn serve(servers: &mut Vec<RunningServer>, signals: &mut StopSignals) -> anyhow::Result<u8> {
    while !servers.is_empty() {
        let stops = servers.iter().map(|server| Box::pin(server.wait()));
        let (reason, at) = tokio::select! {
            _ = signals.next() => break,
            (reason, at, _) = select_all(stops) => (reason, at),
        };
        if !matches!(reason, StopReason::Replica(FatalError::Removed { .. })) {
            return Err(anyhow::Error::new(reason).context("the server stopped"));
        }
        servers.remove(at).shutdown().await;
        output::note("note: a server was removed from the cluster; the others keep running");
    }
    Ok(0)
}
