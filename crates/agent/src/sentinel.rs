//! The Sentinel port: tells clients where the primaries are, and other agents how this one is
//! (docs/reference/redis.md#the-sentinel-port).

mod client;
mod discovery;
mod events;
mod instances;
mod metrics;
mod on_switch;
mod queries;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_client::Client;
use rustix::process::{Resource, getrlimit};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, Semaphore, broadcast};
use tokio::time::{sleep, timeout};

use crate::config::Config;
use crate::database::config::{DatabaseConfig, SentinelConfig};
use crate::database::{Handle, node_of};
use crate::resp::{Connection, Reply, Stream};
use crate::serve::AgentError;
use crate::session::{file_name, state_directories};
use events::Event;

const CLIENTS_MAX: u64 = 10_000;
/// File descriptors reserved for the agent itself.
const FILES_RESERVED: u64 = 256;
/// For a handshake, a login, and a client that does not read.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Only agents may ask for a status, since that makes promises which hold a failover back.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    MayBeAgent,
    /// It has no TLS, although the agents have.
    Application,
}

/// What all connections share.
struct Port {
    config: SentinelConfig,
    client: Client,
    databases: Vec<Handle>,
    /// The settings of the databases, by set.
    settings: BTreeMap<String, DatabaseConfig>,
    events: broadcast::Sender<Event>,
    /// The queue of TLS handshakes.
    handshakes: Mutex<()>,
}

impl Port {
    fn database(&self, name: &str) -> Result<&Handle, Reply> {
        let found = self.databases.iter().find(|it| it.set.as_str() == name);
        found.ok_or_else(|| Reply::error("ERR No such master with that name"))
    }
}

async fn bind(address: SocketAddr) -> Result<TcpListener, AgentError> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|error| AgentError::Listen(address.to_string(), error))
}

/// Beside the files of the database's runner.
fn primary_file(file: &Config, database: &Handle) -> PathBuf {
    let directory = state_directories(file).into_iter().next();
    let name = file_name(&node_of(&file.node, database.set.as_str()));
    (directory.unwrap_or_default()).join(format!("databases/{name}.primary"))
}

/// Serves the port, and metrics if they are asked for, until the process ends.
pub(crate) async fn start(
    file: &Config,
    config: &SentinelConfig,
    client: &Client,
    mut databases: Vec<Handle>,
) -> Result<(), AgentError> {
    let listener = bind(config.listen).await?;
    if let Some(address) = config.metrics_listen {
        metrics::start(bind(address).await?, databases.clone());
    }
    let events = broadcast::Sender::new(256);
    for database in &mut databases {
        let settings = &file.databases[database.set.as_str()];
        if !settings.on_switch.is_empty() {
            let (command, path) = (settings.on_switch.clone(), primary_file(file, database));
            tokio::spawn(on_switch::run_forever(database.clone(), command, path));
        }
        if let Some(redis) = &settings.redis {
            *database = discovery::with_replicas(database, redis.clone());
        }
        tokio::spawn(events::publish(database.clone(), events.clone()));
    }
    let (config, client) = (config.clone(), client.clone());
    tokio::spawn(accept(
        listener,
        Arc::new(Port {
            config,
            client,
            databases,
            settings: file.databases.clone(),
            events,
            handshakes: Mutex::default(),
        }),
    ));
    Ok(())
}

async fn accept(listener: TcpListener, port: Arc<Port>) {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    let limit = files.saturating_sub(FILES_RESERVED).clamp(16, CLIENTS_MAX);
    let places = Arc::new(Semaphore::new(limit as usize));
    for id in 1..i64::MAX {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let Ok(place) = Arc::clone(&places).try_acquire_owned() else {
            drop(stream.try_write(b"-ERR max number of clients reached\r\n"));
            continue;
        };
        let port = Arc::clone(&port);
        tokio::spawn(async move {
            if let Ok(Ok((stream, caller))) = timeout(CLIENT_TIMEOUT, secure(&port, stream)).await {
                client::serve(&port, id, Connection::new(stream), caller).await;
            }
            drop(place);
        });
    }
}

async fn secure(port: &Port, stream: TcpStream) -> io::Result<(Box<dyn Stream>, Caller)> {
    stream.set_nodelay(true)?;
    // Subscribers send nothing, so only TCP keep-alive detects a dead one.
    rustix::net::sockopt::set_socket_keepalive(&stream, true)?;
    rustix::net::sockopt::set_tcp_keepidle(&stream, Duration::from_secs(60))?;
    let Some(files) = &port.config.tls else {
        return Ok((Box::new(stream), Caller::MayBeAgent));
    };
    if port.config.allow_plaintext && !begins_handshake(&stream).await? {
        return Ok((Box::new(stream), Caller::Application));
    }
    // A signature takes milliseconds of the thread that extends the fences. Begin only one
    // between two turns of the other tasks.
    stream.readable().await?;
    let turn = port.handshakes.lock().await;
    tokio::task::yield_now().await;
    drop(turn);
    let acceptor = files.acceptor(port.config.require_client_cert)?;
    Ok((Box::new(acceptor.accept(stream).await?), Caller::MayBeAgent))
}

/// A client's first TLS record is a handshake, whose type begins no request of Redis' protocol.
async fn begins_handshake(stream: &TcpStream) -> io::Result<bool> {
    const HANDSHAKE: u8 = 22;
    let mut first = [0];
    stream.peek(&mut first).await?;
    Ok(first == [HANDSHAKE])
}
