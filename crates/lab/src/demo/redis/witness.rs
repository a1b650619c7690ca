//! Writes to Redis as applications do, and judges by what Redis alone says.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::bail;
use quorate_agent::resp::{Connection, Frame, Login, info_field, text_of};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::lab::{Node, SET};

/// A client's timeout for each command.
const TIMEOUT: Duration = Duration::from_millis(300);
const PAUSE: Duration = Duration::from_millis(10);
const KEY: &str = "writes";

#[derive(Debug, Default, Serialize)]
pub(super) struct Findings {
    /// The longest time in which the outside writer had no write accepted.
    pub(super) gap_s: f64,
    /// Accepted writes.
    pub(super) writes: usize,
    /// Writes that got an error, or lost their connection.
    pub(super) refused: usize,
    pub(super) lost: usize,
    /// Lost, although `WAIT 1` had confirmed them.
    pub(super) lost_confirmed: usize,
    pub(super) two_primaries_s: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) switches: Option<Switches>,
}

#[derive(Debug, Serialize)]
pub(super) struct Switches {
    pub(super) gap_median_s: f64,
    pub(super) gap_p99_s: f64,
    pub(super) full_syncs: u64,
}

#[derive(Default)]
struct Record {
    next_id: u64,
    /// Each accepted write, and whether `WAIT 1` confirmed it.
    accepted: BTreeMap<u64, bool>,
    refused: usize,
    /// When the outside writer's were accepted.
    times: Vec<Instant>,
    /// The first and the last write of each server under each replication id, by the host's clock.
    stints: BTreeMap<(usize, String), (f64, f64)>,
}

#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Record>>);

pub(super) struct Witness {
    record: Shared,
    tasks: JoinSet<()>,
}

async fn in_time<T>(work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout(TIMEOUT, work)
        .await
        .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

pub(super) async fn open(port: u16) -> io::Result<Connection> {
    Connection::open(&format!("127.0.0.1:{port}"), &Login::default()).await
}

/// Runs one command on a connection of its own.
pub(super) async fn call(port: u16, words: &[&str]) -> io::Result<Frame> {
    let called = timeout(10 * TIMEOUT, async { open(port).await?.call(words).await });
    called
        .await
        .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

pub(super) fn items(frame: Frame) -> Vec<Frame> {
    match frame {
        Frame::Array(items) => items,
        _ => Vec::new(),
    }
}

/// Asks a Sentinel port for the primary, and checks its role.
async fn discover(port: u16) -> io::Result<Connection> {
    let address = items(
        open(port)
            .await?
            .call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", SET])
            .await?,
    );
    let port = address.get(1).and_then(|it| text_of(it).parse().ok());
    let mut connection = open(port.ok_or(io::ErrorKind::NotFound)?).await?;
    match items(connection.call(&["ROLE"]).await?)
        .first()
        .map(text_of)
        .as_deref()
    {
        Some("master") => Ok(connection),
        _ => Err(io::ErrorKind::NotFound.into()),
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Record> {
        self.0.lock().expect("nothing panics under it")
    }

    /// Writes until an error or a timeout, as redis-py does.
    async fn write(&self, mut connection: Connection, is_outside: bool) -> io::Result<()> {
        loop {
            let id = {
                let mut record = self.lock();
                record.next_id += 1;
                record.next_id
            };
            let written = in_time(connection.call(&["SADD", KEY, &id.to_string()])).await;
            self.lock().refused += usize::from(
                written
                    .as_ref()
                    .is_err_and(|it| it.kind() != io::ErrorKind::TimedOut),
            );
            written?;
            self.lock().accepted.insert(id, false);
            self.lock().times.extend(is_outside.then(Instant::now));
            let replicas = in_time(connection.call(&["WAIT", "1", "10"])).await?;
            self.lock()
                .accepted
                .insert(id, matches!(replicas, Frame::Integer(1..)));
            sleep(PAUSE).await;
        }
    }

    /// Notes when a server takes writes. It has no timeout, so a write waits in a frozen server.
    async fn probe(&self, at: usize, port: u16) -> io::Result<()> {
        let mut connection = open(port).await?;
        loop {
            let commands: [&[&str]; 5] = [
                &["MULTI"],
                &["TIME"],
                &["INCR", "probe"],
                &["INFO", "replication"],
                &["EXEC"],
            ];
            connection.send(&commands).await?;
            for _ in 1..commands.len() {
                connection.read().await?;
            }
            if let [Frame::Array(time), Frame::Integer(_), info] =
                &items(connection.read().await?)[..]
            {
                let parts = time.iter().zip([1.0, 1e-6]);
                let now = parts
                    .map(|(it, unit)| text_of(it).parse().unwrap_or(0.0) * unit)
                    .sum();
                let history = info_field(&text_of(info), "master_replid")
                    .unwrap_or_default()
                    .to_owned();
                self.lock()
                    .stints
                    .entry((at, history))
                    .or_insert((now, now))
                    .1 = now;
            }
            sleep(2 * PAUSE).await;
        }
    }
}

impl Witness {
    /// Starts the outside writer, and a probe on each host.
    pub(super) fn start(nodes: &[Node]) -> Self {
        let (record, mut tasks) = (Shared::default(), JoinSet::new());
        let (writer, ports) = (record.clone(), nodes.iter().map(|it| it.sentinel.public));
        let ports: Vec<_> = ports.collect();
        tasks.spawn(async move {
            let mut at = 0;
            loop {
                match in_time(discover(ports[at])).await {
                    Ok(connection) => drop(writer.write(connection, true).await),
                    Err(_) => at = (at + 1) % ports.len(),
                }
                sleep(PAUSE).await;
            }
        });
        for (at, port) in nodes.iter().map(|it| it.redis.direct).enumerate() {
            let record = record.clone();
            tasks.spawn(async move {
                loop {
                    drop(record.probe(at, port).await);
                    sleep(PAUSE).await;
                }
            });
        }
        Self { record, tasks }
    }

    /// Starts a writer on a server's own host, which no cut separates from it.
    pub(super) fn write_beside(&mut self, node: Node) {
        let (record, port) = (self.record.clone(), node.redis.direct);
        self.tasks.spawn(async move {
            loop {
                if let Ok(connection) = open(port).await {
                    drop(record.write(connection, false).await);
                }
                sleep(10 * PAUSE).await;
            }
        });
    }

    /// How many writes the outside writer has had accepted since then.
    pub(super) fn writes_since(&self, since: Instant) -> usize {
        self.record
            .lock()
            .times
            .iter()
            .rev()
            .take_while(|it| **it >= since)
            .count()
    }

    /// The longest pause between two of them that ended since then.
    pub(super) fn gap_since(&self, since: Instant) -> Duration {
        let record = self.record.lock();
        let pairs = record
            .times
            .windows(2)
            .rev()
            .take_while(|it| it[1] >= since);
        pairs.map(|it| it[1] - it[0]).max().unwrap_or_default()
    }

    /// Stops writing, and looks for each accepted write on the primary.
    pub(super) async fn finish(
        mut self,
        since: Instant,
        primary: Node,
    ) -> anyhow::Result<Findings> {
        self.tasks.shutdown().await;
        let (mut connection, mut cursor, mut kept) = (
            open(primary.redis.direct).await?,
            "0".to_owned(),
            BTreeSet::new(),
        );
        loop {
            let page = items(
                connection
                    .call(&["SSCAN", KEY, &cursor, "COUNT", "500"])
                    .await?,
            );
            let [next, Frame::Array(ids)] = &page[..] else {
                bail!("SSCAN has returned {page:?}");
            };
            kept.extend(ids.iter().filter_map(|it| text_of(it).parse::<u64>().ok()));
            cursor = text_of(next);
            if cursor == "0" {
                break;
            }
        }
        let (gap_s, record) = (self.gap_since(since).as_secs_f64(), self.record.lock());
        let lost: Vec<_> = record
            .accepted
            .iter()
            .filter(|(id, _)| !kept.contains(id))
            .collect();
        let pairs = record
            .stints
            .iter()
            .flat_map(|a| record.stints.iter().map(move |b| (a, b)));
        let overlaps = pairs
            .filter(|(a, b)| a.0.0 < b.0.0)
            .map(|((_, a), (_, b))| {
                // A single write within another's stint has no length, but counts.
                if a.0 <= b.1 && b.0 <= a.1 {
                    (a.1.min(b.1) - a.0.max(b.0)).max(1e-3)
                } else {
                    0.0
                }
            });
        Ok(Findings {
            gap_s,
            writes: record.accepted.len(),
            refused: record.refused,
            lost: lost.len(),
            lost_confirmed: lost
                .iter()
                .filter(|(_, is_confirmed)| **is_confirmed)
                .count(),
            two_primaries_s: overlaps.fold(0.0, |sum, it| sum + it),
            switches: None,
        })
    }
}
