//! The certificates and authorities of a port, reloaded when their files change.

use std::sync::{Arc, Mutex};

use arc_swap::ArcSwap;
use quorate_types::WallTime;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::{Names, TlsError, names, peer_client_config, server_config};
use crate::config::{ServerConfig, TlsFiles};

/// One port with TLS. A reload affects new connections only.
pub(crate) struct Port {
    /// `client` or `peer`.
    pub(crate) name: &'static str,
    files: TlsFiles,
    current: ArcSwap<Current>,
    /// Hash of the files when last read, usable or not. `None` if they have to be read again.
    read: Mutex<Option<blake3::Hash>>,
}

struct Current {
    acceptor: TlsAcceptor,
    /// For the peer port only.
    connector: Option<TlsConnector>,
    valid_from: Option<WallTime>,
    expiry: Option<WallTime>,
    names: Names,
}

impl Current {
    fn read(name: &str, files: &TlsFiles) -> Result<Self, TlsError> {
        let is_peer = name == PEER;
        let protocols: &[&[u8]] = if is_peer { &[] } else { &[b"h2", b"http/1.1"] };
        let connector = is_peer.then(|| peer_client_config(files)).transpose()?;
        let acceptor = server_config(files, protocols)?.into();
        let chain = super::chain(&files.cert, "certificate")?;
        Ok(Self {
            acceptor,
            connector: connector.map(TlsConnector::from),
            valid_from: names::valid_from(&chain),
            expiry: names::expiry(&chain),
            names: Names::of(Some(&chain)),
        })
    }

    fn check_expiry(&self, files: &TlsFiles, now: WallTime) -> Result<(), TlsError> {
        let Some(days) = self.expiry.and_then(|at| days_between(at, now)) else {
            return Ok(());
        };
        let path = files.cert.clone();
        Err(TlsError::Expired { path, days })
    }
}

const CLIENT: &str = "client";
const PEER: &str = "peer";

impl Port {
    fn open(name: &'static str, files: &TlsFiles) -> Result<Arc<Self>, TlsError> {
        Ok(Arc::new(Self {
            name,
            read: Mutex::new(Some(hash(files))),
            current: ArcSwap::from_pointee(Current::read(name, files)?),
            files: files.clone(),
        }))
    }

    /// For incoming connections.
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        self.current.load().acceptor.clone()
    }

    /// For connections to other servers.
    pub(crate) fn connector(&self) -> TlsConnector {
        let connector = self.current.load().connector.clone();
        connector.expect("only the peer port is asked")
    }

    /// When the current certificate expires.
    pub(crate) fn expiry(&self) -> Option<WallTime> {
        self.current.load().expiry
    }

    /// The names in the current certificate.
    pub(crate) fn names(&self) -> Names {
        self.current.load().names.clone()
    }

    /// Reloads the files if they have changed, and returns whether they have.
    ///
    /// # Errors
    /// [`TlsError`]: the new files cannot be used; the previous ones stay in use.
    pub(crate) fn refresh(&self, now: WallTime) -> Result<bool, TlsError> {
        let mut read = self.read.lock().expect("no holder panics");
        let before = read.replace(hash(&self.files));
        if *read == before {
            return Ok(false);
        }
        let current = Current::read(self.name, &self.files)?;
        current.check_expiry(&self.files, now)?;
        if current.valid_from.is_some_and(|at| at > now) {
            // A later round loads it.
            *read = None;
            return Err(TlsError::Config {
                path: self.files.cert.clone(),
                source: rustls::CertificateError::NotValidYet.into(),
            });
        }
        self.current.store(Arc::new(current));
        Ok(true)
    }
}

/// Hashes the content of the files; an unreadable file counts as empty.
fn hash(files: &TlsFiles) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for path in [Some(&files.cert), Some(&files.key), files.ca.as_ref()] {
        let bytes = path.and_then(|path| std::fs::read(path).ok());
        let bytes = bytes.unwrap_or_default();
        hasher.update(&(bytes.len() as u64).to_le_bytes());
        hasher.update(&bytes);
    }
    hasher.finalize()
}

/// The ports with TLS.
#[derive(Clone, Default)]
pub(crate) struct Ports {
    pub(crate) client: Option<Arc<Port>>,
    pub(crate) peer: Option<Arc<Port>>,
}

impl Ports {
    /// # Errors
    /// The port, and what is wrong with its files.
    pub(crate) fn open(config: &ServerConfig) -> Result<Self, (&'static str, TlsError)> {
        let open = |name, files: &Option<TlsFiles>| {
            let port = files.as_ref().map(|files| Port::open(name, files));
            port.transpose().map_err(|error| (name, error))
        };
        Ok(Self {
            client: open(CLIENT, &config.client_tls)?,
            peer: open(PEER, &config.peer_tls)?,
        })
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<Port>> {
        self.client.iter().chain(&self.peer)
    }

    /// Refuses certificates that the other side would refuse: expired ones, and those of clients.
    ///
    /// # Errors
    /// The port, and what is wrong with its certificate.
    pub(crate) fn check(&self, now: WallTime) -> Result<(), (&'static str, TlsError)> {
        for port in self.all() {
            if port.names().is_only_client {
                let path = port.files.cert.clone();
                return Err((port.name, TlsError::OfClient { path }));
            }
            let checked = port.current.load().check_expiry(&port.files, now);
            checked.map_err(|error| (port.name, error))?;
        }
        Ok(())
    }
}

/// Full days between two times; `None` unless `to` is after `from`.
fn days_between(from: WallTime, to: WallTime) -> Option<u64> {
    const DAY_MS: u64 = 24 * 3_600 * 1_000;
    (to > from).then(|| (to.0 - from.0) / DAY_MS)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn a_renewed_certificate_is_loaded_only_while_it_is_valid() {
        let dir = tempfile::tempdir().unwrap();
        let files = TlsFiles {
            cert: dir.path().join("cert"),
            key: dir.path().join("key"),
            ca: None,
        };
        let start = |year| WallTime(date_time_ymd(year, 1, 1).unix_timestamp() as u64 * 1_000);
        let issue = |from, until| {
            let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
            params.not_before = date_time_ymd(from, 1, 1);
            params.not_after = date_time_ymd(until, 1, 1);
            std::fs::write(&files.cert, params.self_signed(&key).unwrap().pem()).unwrap();
            std::fs::write(&files.key, key.serialize_pem()).unwrap();
        };
        issue(2020, 2030);
        let port = Port::open(CLIENT, &files).unwrap();
        for (from, until) in [(2020, 2021), (2026, 2040)] {
            issue(from, until);
            assert!(port.refresh(start(2025)).is_err());
            assert_eq!(port.expiry(), Some(start(2030)));
        }
        assert!(port.refresh(start(2027)).unwrap());
        assert_eq!(port.expiry(), Some(start(2040)));
    }
}
