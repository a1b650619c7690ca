//! A proxy in front of each server's peer port, as in a service mesh. Proxies can restart, and
//! close idle connections.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::Context;
use quorate_kit::relay;
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::lab::{address, hub_address};
use super::program::PEER_PORT;

/// Idle connections are closed after this. Heartbeats are more frequent, appends need not be.
const IDLE: Duration = Duration::from_secs(2);

pub(crate) struct Proxies {
    size: usize,
    listeners: Vec<Option<JoinHandle<()>>>,
    idle_closed: Arc<AtomicU64>,
}

impl Proxies {
    pub(crate) async fn start(size: usize) -> anyhow::Result<Self> {
        let mut proxies = Self {
            size,
            listeners: (0..size).map(|_| None).collect(),

            idle_closed: Arc::default(),
        };
        for at in 0..size {
            proxies.listen(at)?;
        }
        Ok(proxies)
    }

    fn listen(&mut self, at: usize) -> anyhow::Result<()> {
        let socket = TcpSocket::new_v4().context("make a socket")?;
        socket.set_reuseaddr(true).context("make a socket")?;
        let own = format!("{}:{PEER_PORT}", hub_address(at));
        socket
            .bind(own.parse().expect("an address"))
            .with_context(|| format!("listen on {own}"))?;
        let listener = socket.listen(64).context("listen")?;
        let idle = Arc::clone(&self.idle_closed);
        let serve = move |peer| forward(peer, at, Arc::clone(&idle));
        self.listeners[at] = Some(tokio::spawn(relay::accept(listener, serve)));
        Ok(())
    }

    /// Restarts one proxy, or all: their connections end, and new ones are refused for a moment.
    pub(crate) async fn restart(&mut self, which: Option<usize>) -> anyhow::Result<()> {
        let restarted = which.map_or(0..self.size, |one| one..one + 1);
        for at in restarted.clone() {
            if let Some(listener) = self.listeners[at].take() {
                listener.abort();
                let _ = listener.await; // it was aborted
            }
        }
        // About as long as a restarted process needs until it listens.
        sleep(Duration::from_millis(20)).await;
        for at in restarted {
            self.listen(at)?;
        }
        Ok(())
    }

    /// How many connections were closed because they were idle.
    pub(crate) fn idle_closed(&self) -> u64 {
        self.idle_closed.load(Ordering::Relaxed)
    }
}

impl Drop for Proxies {
    fn drop(&mut self) {
        for listener in self.listeners.iter().flatten() {
            listener.abort();
        }
    }
}

async fn forward(mut peer: TcpStream, at: usize, idle: Arc<AtomicU64>) -> std::io::Result<()> {
    let mut server = relay::connect(&peer, (address(at), PEER_PORT)).await?;
    let ((from_peer, to_peer), (from_server, to_server)) = (peer.split(), server.split());
    let last = Mutex::new(Instant::now());
    let note_traffic =
        || async { *last.lock().expect("no holder of this lock panics") = Instant::now() };
    let both_ways = futures_util::future::join(
        relay::copy(from_peer, to_server, note_traffic),
        relay::copy(from_server, to_peer, note_traffic),
    );
    tokio::select! {
        _ = both_ways => {}
        () = idleness(&last) => { idle.fetch_add(1, Ordering::Relaxed); }
    }
    Ok(())
}

/// Returns once the connection has been idle for [`IDLE`].
async fn idleness(last: &Mutex<Instant>) {
    loop {
        let since = last
            .lock()
            .expect("no holder of this lock panics")
            .elapsed();
        match IDLE.checked_sub(since) {
            Some(left) => sleep(left).await,
            None => return,
        }
    }
}
