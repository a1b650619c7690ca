//! The client: writes continuously through every server in turn, and records when each write was
//! acknowledged. Also asks servers for their status.
//!
//! Uses etcd's API, so that the same client measures both programs. Tries are short and overlap, so
//! a silent server does not delay writes through the others.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use quorate_wire::etcd::etcdserverpb as pb;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};

const CONNECT_TIMEOUT: Duration = Duration::from_millis(500);
/// Concurrent tries per server.
const TRIES_MAX: usize = 128;
/// Keys per page when reading back.
const PAGE: i64 = 10_000;
const PREFIX: &str = "nettest/";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// Time between writes.
    pub(crate) every: Duration,
    /// Timeout of a write.
    pub(crate) patience: Duration,
}

impl Pace {
    /// The pace for servers with this round trip.
    pub(crate) fn of(rtt_ms: u16) -> Self {
        let rtt = Duration::from_millis(rtt_ms.into());
        Self {
            every: if rtt_ms == 0 {
                // With more writes, three servers use all of a small machine, and its pauses are
                // measured.
                Duration::from_millis(4)
            } else {
                Duration::from_millis(10)
            },
            patience: Duration::from_millis(200) + 4 * rtt,
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct Ack {
    at: Instant,
    number: u64,
}

struct Shared {
    channels: Vec<Channel>,
    tries: Vec<AtomicUsize>,
    acks: Mutex<Vec<Ack>>,
    failures: Mutex<BTreeMap<String, u64>>,
    next: AtomicU64,
    stopped: AtomicBool,
    pace: Pace,
}

/// A time without an acknowledged write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Silence {
    pub(crate) length: Duration,
    /// Still going on when measured.
    pub(crate) is_open: bool,
    pub(crate) since: Instant,
}

/// Writes until stopped.
pub(crate) struct Load {
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

/// A connection to the server at `address`, opened on first use.
pub(crate) fn channel(address: &str) -> Channel {
    Endpoint::from_shared(format!("http://{address}"))
        .expect("an address and a port make a URI")
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .connect_lazy()
}

/// The token of the user as whom this process makes all calls, once it has logged in.
static TOKEN: OnceLock<AsciiMetadataValue> = OnceLock::new();

/// Logs in for all later calls, and returns the token.
pub(crate) async fn log_in(address: &str, name: &str, password: &str) -> anyhow::Result<String> {
    let request = pb::AuthenticateRequest {
        name: name.to_owned(),
        password: password.to_owned(),
    };
    let mut client = pb::auth_client::AuthClient::new(channel(address));
    let token = client
        .authenticate(request)
        .await
        .context("log in")?
        .into_inner()
        .token;
    TOKEN.set(token.parse()?).expect("a trial logs in once");
    Ok(token)
}

/// A request with the token, if this process has logged in.
pub(crate) fn as_user<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    if let Some(token) = TOKEN.get() {
        request.metadata_mut().insert("token", token.clone());
    }
    request
}

impl Load {
    pub(crate) fn start(servers: &[String], pace: Pace) -> Self {
        let shared = Arc::new(Shared {
            channels: servers.iter().map(|at| channel(at)).collect(),
            tries: servers.iter().map(|_| AtomicUsize::new(0)).collect(),
            acks: Mutex::default(),
            failures: Mutex::default(),
            next: AtomicU64::new(0),
            stopped: AtomicBool::new(false),
            pace,
        });
        let task = tokio::spawn(Arc::clone(&shared).write_forever());
        Self { shared, task }
    }

    /// Adds writers that never rest. They only load the servers; their writes are not recorded.
    pub(crate) fn with_writers(self, count: usize) -> Self {
        for first in 0..count {
            tokio::spawn(Arc::clone(&self.shared).write_without_rest(first));
        }
        self
    }

    pub(crate) fn last_ack(&self) -> Option<Instant> {
        self.shared.acks().last().map(|ack| ack.at)
    }

    /// The longest time without an acknowledged write that began at most `window` after `from`. The
    /// gap around `from` counts from the last acknowledgement before it.
    pub(crate) fn longest_silence(&self, from: Instant, window: Duration) -> Silence {
        let times: Vec<Instant> = self.shared.acks().iter().map(|ack| ack.at).collect();
        longest_silence(&times, from, window, Instant::now())
    }

    /// The longest time between two acknowledged writes in the `window` before `until`.
    pub(crate) fn longest_silence_before(&self, until: Instant, window: Duration) -> Duration {
        let acks = self.shared.acks();
        let since = until.checked_sub(window).unwrap_or(until);
        let within = |ack: &&Ack| ack.at >= since && ack.at <= until;
        let times: Vec<Instant> = acks.iter().filter(within).map(|ack| ack.at).collect();
        let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
        gaps.max().unwrap_or(window)
    }

    /// Errors of failed tries, and how often each occurred.
    pub(crate) fn failures(&self) -> BTreeMap<String, u64> {
        self.shared
            .failures
            .lock()
            .expect("no holder of this lock panics")
            .clone()
    }

    /// Stops and reads everything back. Returns the number of missing writes and of all writes.
    pub(crate) async fn finish(&mut self) -> anyhow::Result<(usize, usize)> {
        self.shared.stopped.store(true, Ordering::Relaxed);
        let _ = (&mut self.task).await; // a panic was printed
        // Writes under way may still be acknowledged.
        sleep(self.shared.pace.patience).await;
        let acks = self.shared.acks().clone();
        let mut found = std::collections::HashSet::new();
        let mut from = PREFIX.as_bytes().to_vec();
        loop {
            let page = self.page(from.clone()).await?;
            for pair in &page.kvs {
                found.insert(pair.key.to_vec());
            }
            match page.kvs.last() {
                Some(last) if page.more => {
                    from = last.key.to_vec();
                    from.push(0);
                }
                _ => break,
            }
        }
        let lost = acks
            .iter()
            .filter(|ack| !found.contains(&key(ack.number)))
            .count();
        Ok((lost, acks.len()))
    }

    async fn page(&self, from: Vec<u8>) -> anyhow::Result<pb::RangeResponse> {
        let mut refused = String::new();
        for at in (0..self.shared.channels.len()).cycle().take(20) {
            let request = pb::RangeRequest {
                key: from.clone().into(),
                // The character after the slash.
                range_end: b"nettest0".to_vec().into(),
                limit: PAGE,
                keys_only: true,
                ..Default::default()
            };
            let mut client = pb::kv_client::KvClient::new(self.shared.channels[at].clone())
                .max_decoding_message_size(64 << 20);
            match timeout(Duration::from_secs(5), client.range(as_user(request))).await {
                Ok(Ok(page)) => return Ok(page.into_inner()),
                Ok(Err(error)) => refused = error.to_string(),
                Err(_) => refused = "no answer".to_owned(),
            }
            sleep(Duration::from_millis(200)).await;
        }
        bail!("read the writes back: {refused}")
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.shared.stopped.store(true, Ordering::Relaxed);
    }
}

fn key(number: u64) -> Vec<u8> {
    format!("{PREFIX}{number:010}").into_bytes()
}

impl Shared {
    fn acks(&self) -> MutexGuard<'_, Vec<Ack>> {
        self.acks.lock().expect("no holder of this lock panics")
    }

    async fn write_forever(self: Arc<Self>) {
        let mut ticks = interval(self.pace.every);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let size = self.channels.len();
        let mut turn = 0;
        while !self.stopped.load(Ordering::Relaxed) {
            ticks.tick().await;
            turn = (turn + 1) % size;
            let last = self.acks().last().map(|ack| ack.at);
            if last.is_some_and(|last| last.elapsed() > 2 * self.pace.every) {
                // No acknowledgement for a while: try every server.
                for at in 0..size {
                    self.try_through(at);
                }
            } else {
                self.try_through(turn);
            }
        }
    }

    async fn write_without_rest(self: Arc<Self>, mut at: usize) {
        while !self.stopped.load(Ordering::Relaxed) {
            let channel = &self.channels[at % self.channels.len()];
            if put(channel, b"load".to_vec(), self.pace.patience)
                .await
                .is_err()
            {
                at += 1;
                sleep(self.pace.every).await;
            }
        }
    }

    /// Writes through `first`, and after a refusal through the next server, as clients do.
    fn try_through(self: &Arc<Self>, first: usize) {
        let shared = Arc::clone(self);
        tokio::spawn(async move {
            let number = shared.next.fetch_add(1, Ordering::Relaxed);
            let begun = Instant::now();
            let size = shared.channels.len();
            for at in (first..first + size).map(|at| at % size) {
                let patience = shared.pace.patience.saturating_sub(begun.elapsed());
                if patience.is_zero() || shared.write(at, number, patience).await {
                    return;
                }
            }
        });
    }

    /// Returns whether the write was acknowledged.
    async fn write(&self, at: usize, number: u64, patience: Duration) -> bool {
        if self.tries[at].load(Ordering::Relaxed) >= TRIES_MAX {
            return false;
        }
        self.tries[at].fetch_add(1, Ordering::Relaxed);
        let answer = put(&self.channels[at], key(number), patience).await;
        self.tries[at].fetch_sub(1, Ordering::Relaxed);
        let Err(why) = answer else {
            // Read the time under the lock, so that times are in order.
            let mut acks = self.acks();
            acks.push(Ack {
                at: Instant::now(),
                number,
            });
            return true;
        };
        let mut failures = self.failures.lock().expect("no holder of this lock panics");
        *failures.entry(why).or_default() += 1;
        false
    }
}

async fn put(channel: &Channel, key: Vec<u8>, patience: Duration) -> Result<(), String> {
    let request = pb::PutRequest {
        key: key.into(),
        value: vec![b'x'; 32].into(),
        ..Default::default()
    };
    let mut client = pb::kv_client::KvClient::new(channel.clone());
    match timeout(patience, client.put(as_user(request))).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(status)) => Err(format!("{:?}: {}", status.code(), status.message())),
        Err(_) => Err("no answer in time".to_owned()),
    }
}

fn longest_silence(times: &[Instant], from: Instant, window: Duration, now: Instant) -> Silence {
    // The first silence began with the last acknowledgement before `from`.
    let first = times.partition_point(|at| *at < from);
    let mut begun = match first.checked_sub(1) {
        Some(before) => times[before],
        None => from,
    };
    let mut longest = Silence {
        length: Duration::ZERO,
        is_open: false,
        since: begun,
    };
    for (end, is_open) in times[first..]
        .iter()
        .map(|at| (*at, false))
        .chain([(now, true)])
    {
        if begun > from + window {
            break;
        }
        let length = end.saturating_duration_since(begun);
        if length > longest.length {
            longest = Silence {
                length,
                is_open,
                since: begun,
            };
        }
        begun = end;
    }
    longest
}

/// Asks servers for their status, on separate connections.
pub(crate) struct Asker {
    channels: Vec<Channel>,
    patience: Duration,
}

/// What one server reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Said {
    pub(crate) id: u64,
    pub(crate) leader: u64,
    pub(crate) term: u64,
    pub(crate) applied: u64,
}

/// The leader that all servers agree on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct View {
    pub(crate) leader: usize,
    pub(crate) term: u64,
}

impl Asker {
    pub(crate) fn new(servers: &[String], pace: Pace) -> Self {
        Self {
            channels: servers.iter().map(|at| channel(at)).collect(),
            patience: pace.patience,
        }
    }

    async fn said(&self, at: usize) -> Result<Said, String> {
        let mut client = pb::maintenance_client::MaintenanceClient::new(self.channels[at].clone());
        let asked = client.status(as_user(pb::StatusRequest {}));
        match timeout(self.patience.max(Duration::from_secs(1)), asked).await {
            Ok(Ok(answer)) => {
                let answer = answer.into_inner();
                Ok(Said {
                    id: answer.header.map_or(0, |header| header.member_id),
                    leader: answer.leader,
                    term: answer.raft_term,
                    applied: answer.raft_applied_index,
                })
            }
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_) => Err("no answer in time".to_owned()),
        }
    }

    /// The reports of all servers.
    pub(crate) async fn everybody(&self) -> Vec<Result<Said, String>> {
        futures_util::future::join_all((0..self.channels.len()).map(|at| self.said(at))).await
    }

    /// The highest term that any server reports.
    pub(crate) async fn term(&self) -> u64 {
        let said = self.everybody().await;
        let terms = said.iter().flatten().map(|said| said.term);
        terms.max().unwrap_or(0)
    }

    /// The leader, if all servers answer, agree on it, and accept a write.
    pub(crate) async fn agreed(&self) -> Result<View, String> {
        let mut all = Vec::new();
        for (at, said) in self.everybody().await.into_iter().enumerate() {
            all.push(said.map_err(|why| format!("server {at}: {why}"))?);
        }
        let first = all[0];
        let leader = all.iter().position(|said| said.id == first.leader);
        let agrees = |said: &Said| said.leader == first.leader && said.term == first.term;
        let Some(leader) = leader.filter(|_| all.iter().all(agrees)) else {
            return Err(format!("no leader that all agree on: {all:?}"));
        };
        for at in 0..self.channels.len() {
            self.serves(at)
                .await
                .map_err(|why| format!("server {at}: {why}"))?;
        }
        Ok(View {
            leader,
            term: first.term,
        })
    }

    /// Checks that a server accepts a write.
    pub(crate) async fn serves(&self, at: usize) -> Result<(), String> {
        put(&self.channels[at], b"probe".to_vec(), self.patience).await
    }

    /// The time until a server accepts a write sent after this call, or `None` after `patience`.
    pub(crate) async fn serves_after(&self, at: usize, patience: Duration) -> Option<Duration> {
        let began = Instant::now();
        let (sender, mut served) = tokio::sync::mpsc::channel(1);
        let mut ticks = interval(Duration::from_millis(5));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                Some(after) = served.recv() => return Some(after),
                _ = ticks.tick() => {
                    if began.elapsed() > patience {
                        return None;
                    }
                    let (channel, sender) = (self.channels[at].clone(), sender.clone());
                    let patience = self.patience;
                    tokio::spawn(async move {
                        if put(&channel, b"probe".to_vec(), patience).await.is_ok() {
                            let _ = sender.try_send(began.elapsed()); // only the first one counts
                        }
                    });
                }
            }
        }
    }

    /// The leader according to the server with the newest term.
    pub(crate) async fn leader(&self) -> anyhow::Result<usize> {
        let said = self.everybody().await;
        let newest = said.iter().flatten().max_by_key(|said| said.term);
        let leader = newest.context("no server answers")?.leader;
        let is_it = |said: &Result<Said, String>| said.as_ref().is_ok_and(|said| said.id == leader);
        said.iter()
            .position(is_it)
            .context("the leader does not answer")
    }

    pub(crate) async fn transfer(&self, from: usize, to: usize) -> anyhow::Result<()> {
        let target_id = match self.said(to).await {
            Ok(said) => said.id,
            Err(why) => bail!("ask server {to} for its id: {why}"),
        };
        let mut client =
            pb::maintenance_client::MaintenanceClient::new(self.channels[from].clone());
        let moved = client.move_leader(as_user(pb::MoveLeaderRequest { target_id }));
        timeout(Duration::from_secs(10), moved)
            .await
            .context("wait for the transfer")?
            .context("transfer the leadership")?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(acks_ms: &[u64], from_ms: u64, window_ms: u64, now_ms: u64) -> (u64, bool) {
        let zero = Instant::now();
        let at = |ms: &u64| zero + Duration::from_millis(*ms);
        let acks: Vec<Instant> = acks_ms.iter().map(at).collect();
        let window = Duration::from_millis(window_ms);
        let found = longest_silence(&acks, at(&from_ms), window, at(&now_ms));
        let ms = u64::try_from(found.length.as_millis()).unwrap();
        (ms, found.is_open)
    }

    #[test]
    fn silence_counts_from_the_last_acknowledgement_before_the_fault() {
        assert_eq!(check(&[0, 2, 4, 50, 52], 5, 100, 53), (46, false));
    }

    #[test]
    fn silence_that_has_not_ended_is_told_as_such() {
        assert_eq!(check(&[0, 2, 4], 5, 100, 500), (496, true));
    }

    #[test]
    fn silence_that_begins_later_is_not_the_faults() {
        assert_eq!(check(&[0, 4, 10, 200, 400], 5, 100, 401), (190, false));
        assert_eq!(check(&[0, 4, 10, 12, 150, 400], 5, 100, 401), (138, false));
    }
}
