//! Looks names up apart from connecting, and remembers their addresses for the whole process. A
//! silent name server takes longer than a session lasts.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::sync::watch;

/// Least time between two look-ups of one name.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(250);
/// How long a look-up may take before the last known addresses are used.
const FRESH_WAIT: Duration = Duration::from_millis(200);
/// A server's former address may go to another cluster, so clients must not remember it for long.
const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
const HOSTS_MAX: usize = 4_096;

static HOSTS: Mutex<BTreeMap<String, watch::Sender<Host>>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Host {
    /// The last addresses that were found, with port 0.
    addresses: Vec<SocketAddr>,
    /// Why the last look-up failed, or empty.
    error: String,
    asked_at: Option<Instant>,
    is_pending: bool,
    /// Whether a thread repeats the look-up.
    is_refreshed: bool,
}

impl Host {
    /// Marks a look-up as pending, if one is due.
    fn begin(&mut self) -> bool {
        let is_recent = (self.asked_at).is_some_and(|it| it.elapsed() < LOOKUP_INTERVAL);
        let is_due = !self.is_pending && !is_recent;
        if is_due {
            (self.is_pending, self.asked_at) = (true, Some(Instant::now()));
        }
        is_due
    }

    /// Whether a name server has said that the name does not exist. The standard library has only
    /// the words of glibc or musl for that.
    fn is_unknown(&self) -> bool {
        let words = [
            "not known",
            "No address",
            "does not resolve",
            "no usable address",
        ];
        words.iter().any(|it| self.error.contains(it))
    }

    fn finish(&mut self, found: io::Result<Vec<SocketAddr>>) {
        self.is_pending = false;
        match found {
            Ok(addresses) => (self.addresses, self.error) = (addresses, String::new()),
            Err(error) => self.error = error.to_string(),
        }
    }
}

/// Finishes the look-up that has begun. One thread repeats it for as long as a [`Lookup`] exists.
fn look_up(name: &str, host: &watch::Sender<Host>) {
    let ask = || {
        let found = (name, 0).to_socket_addrs().map(Vec::from_iter);
        host.send_modify(|it| it.finish(found));
    };
    ask();
    if !host.send_if_modified(|it| !std::mem::replace(&mut it.is_refreshed, true)) {
        return;
    }
    loop {
        std::thread::sleep(REFRESH_INTERVAL);
        let is_wanted = host.send_if_modified(|it| {
            it.is_refreshed = host.receiver_count() > 0;
            it.is_refreshed
        });
        if !is_wanted {
            return;
        }
        if host.send_if_modified(Host::begin) {
            ask();
        }
    }
}

/// Keeps the addresses of a name up to date.
#[derive(Clone)]
pub(crate) struct Lookup(watch::Receiver<Host>);

impl Lookup {
    pub(crate) fn start(name: &str) -> Self {
        if let Ok(ip) = name.trim_matches(['[', ']']).parse::<IpAddr>() {
            let mut host = Host::default();
            host.finish(Ok(vec![(ip, 0).into()]));
            return Self(watch::channel(host).1);
        }
        let mut hosts = HOSTS.lock().expect("no holder of this lock panics");
        if hosts.len() > HOSTS_MAX {
            hosts.clear();
        }
        let name = name.to_owned();
        let host = hosts.entry(name.clone()).or_default();
        let lookup = Self(host.subscribe());
        if host.send_if_modified(Host::begin) {
            let shared = host.clone();
            // A blocking task would hold up the end of its runtime.
            let spawned = std::thread::Builder::new().spawn(move || look_up(&name, &shared));
            if let Err(error) = spawned {
                host.send_modify(|it| it.finish(Err(error)));
            }
        }
        lookup
    }

    /// Ready once a look-up has replaced the addresses that are known at this call.
    pub(crate) fn moved(mut self) -> impl Future<Output = ()> {
        let known = self.0.borrow().addresses.clone();
        async move {
            let is_gone = |host: &Host| known.iter().any(|it| !host.addresses.contains(it));
            if self.0.wait_for(is_gone).await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Like [`addresses`](Self::addresses), but none for a name that has ceased to exist: unlike a
    /// peer, a client does not check whom it has reached.
    pub(crate) async fn live_addresses(self, after: Option<IpAddr>) -> io::Result<Vec<SocketAddr>> {
        let addresses = in_turn(self.clone().addresses().await?, after);
        let host = self.0.borrow();
        match host.is_unknown() {
            true => Err(io::Error::other(host.error.clone())),
            false => Ok(addresses),
        }
    }

    /// The addresses, with port 0. Only the first look-up of a name is awaited to its end.
    async fn addresses(mut self) -> io::Result<Vec<SocketAddr>> {
        let deadline = {
            let host = self.0.borrow();
            let asked_at = host.asked_at.filter(|_| !host.addresses.is_empty());
            asked_at.map(|it| it + FRESH_WAIT)
        };
        let finished = async { drop(self.0.wait_for(|it| !it.is_pending).await) };
        match deadline {
            Some(at) => (tokio::time::timeout_at(at.into(), finished).await).unwrap_or(()),
            None => finished.await,
        }
        let host = self.0.borrow();
        match host.addresses.is_empty() {
            true => Err(io::Error::other(host.error.clone())),
            false => Ok(host.addresses.clone()),
        }
    }
}

/// One name may stand for all servers, and a new connection is to find another one. So IPv4 and
/// IPv6 each begin after the address in use, or at random. The system's preference for one stays.
fn in_turn(mut addresses: Vec<SocketAddr>, after: Option<IpAddr>) -> Vec<SocketAddr> {
    let prefers_v6 = addresses.first().is_some_and(SocketAddr::is_ipv6);
    addresses.sort_unstable_by_key(|it| (it.is_ipv6() != prefers_v6, *it));
    for family in addresses.chunk_by_mut(|a, b| a.is_ipv6() == b.is_ipv6()) {
        let first = match after {
            Some(used) => family.partition_point(|it| it.ip() <= used),
            None => RandomState::new().hash_one(()) as usize,
        };
        family.rotate_left(first % family.len());
    }
    addresses
}

/// The addresses of `host:port`. While name servers fail or are slow, these are the last known.
///
/// # Errors
/// The port is missing, or the name has never been found.
pub async fn resolve(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(literal) = address.parse() {
        return Ok(vec![literal]);
    }
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    let invalid = |_| io::Error::other(format!("`{address}` is not HOST:PORT"));
    let port = port.parse().map_err(invalid)?;
    let mut addresses = Lookup::start(host).addresses().await?;
    addresses.iter_mut().for_each(|it| it.set_port(port));
    Ok(addresses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_in_use_is_the_last_of_its_family() {
        let v4 = |it| SocketAddr::from(([127, 0, 0, it], 0));
        let v6 = |it| SocketAddr::from(([it; 16], 0));
        let found = vec![v6(2_u8), v4(3), v6(1), v4(1), v4(1), v4(2), v6(3)];
        for (used, next) in [(1, 2), (2, 3), (3, 1)] {
            let after = |used: SocketAddr| in_turn(found.clone(), Some(used.ip()));
            assert_eq!(
                (after(v6(used))[0], after(v4(used))[3]),
                (v6(next), v4(next))
            );
        }
    }

    #[tokio::test]
    async fn known_addresses_outlast_a_silent_and_a_failed_lookup() {
        let known = resolve("localhost:7").await.unwrap();
        assert!(known[0].ip().is_loopback() && known[0].port() == 7);
        let host = watch::Sender::new(Host::default());
        let addresses = || Lookup(host.subscribe()).addresses();
        let fail =
            || host.send_modify(|it| it.finish(Err(io::Error::other("Name or service not known"))));
        fail();
        assert_eq!(
            addresses().await.unwrap_err().to_string(),
            "Name or service not known"
        );
        host.send_modify(|it| it.finish(Ok(known.clone())));
        assert!(host.send_if_modified(Host::begin));
        assert_eq!(addresses().await.unwrap(), known);
        fail();
        assert_eq!(addresses().await.unwrap(), known);
        assert!(Lookup(host.subscribe()).live_addresses(None).await.is_err());
        let mut moved = std::pin::pin!(Lookup(host.subscribe()).moved());
        assert!(
            tokio::time::timeout(Duration::ZERO, &mut moved)
                .await
                .is_err()
        );
        host.send_modify(|it| it.finish(Ok(vec![([127, 0, 0, 2], 0).into()])));
        moved.await;
    }
}
