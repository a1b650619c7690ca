//! The connections to one endpoint, and when they are made anew.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

use quorate_wire::api::ApiError;
use quorate_wire::{ApiClient, ClientTls, ConnectOptions};

/// Least time between two renewals, so that calls which fail together share one.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);
/// The same for connections that have never answered.
const SILENCE_MIN: Duration = Duration::from_millis(200);
/// From a TCP connection to the first answer, with TLS.
const HANDSHAKE_ROUND_TRIPS: u32 = 4;

/// The files from which a client's [`ClientTls`] was read.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The CA certificate that verifies the servers; an empty path if the system's roots do.
    pub ca: PathBuf,
    /// The client's certificate and its key, if it has one.
    pub identity: Option<(PathBuf, PathBuf)>,
}

impl TlsFiles {
    /// Reads the files again, and says whether any has changed.
    fn refresh(&self, tls: &mut ClientTls) -> bool {
        let mut has_changed = false;
        let mut read = |path: &Path, pem: &mut Vec<u8>| {
            // A pipe can be read only once.
            let found = path.is_file().then(|| std::fs::read(path).ok()).flatten();
            // An empty file is being written. As a CA, it would stand for the system's roots.
            if let Some(found) = found.filter(|it| it != pem && !it.is_empty()) {
                (*pem, has_changed) = (found, true);
            }
        };
        read(&self.ca, &mut tls.ca_pem);
        if let Some(((cert, key), identity)) = self.identity.as_ref().zip(tls.identity.as_mut()) {
            read(cert, &mut identity.cert_pem);
            read(key, &mut identity.key_pem);
        }
        has_changed
    }
}

/// Which connection to use. Sessions have their own, so that no keep-alive waits behind a large
/// request.
#[derive(Clone, Copy)]
pub(crate) enum Traffic {
    Calls,
    Sessions,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no holder of this lock panics")
}

/// Both connect on first use.
struct Connections {
    calls: ApiClient,
    sessions: ApiClient,
    options: ConnectOptions,
    /// The address that each has last reached, by [`Traffic`].
    reached: Arc<Mutex<[Option<IpAddr>; 2]>>,
    renewed_at: Instant,
    /// The deadline for the server's first answer; set once TCP has connected.
    answer_due: Arc<OnceLock<Instant>>,
    has_answered: bool,
}

impl Connections {
    fn new(
        address: &str,
        options: ConnectOptions,
        after: Option<IpAddr>,
    ) -> Result<Self, ApiError> {
        let answer_due = Arc::new(OnceLock::new());
        let reached = Arc::new(Mutex::new([after, None]));
        let connect = |traffic: Traffic| {
            let (due, reached) = (Arc::clone(&answer_due), Arc::clone(&reached));
            ApiClient::lazy_observed(address, &options, after, move |took, ip| {
                due.get_or_init(|| Instant::now() + took * HANDSHAKE_ROUND_TRIPS);
                lock(&reached)[traffic as usize] = ip;
            })
        };
        Ok(Self {
            calls: connect(Traffic::Calls)?,
            sessions: connect(Traffic::Sessions)?,
            answer_due,
            options,
            reached,
            renewed_at: Instant::now(),
            has_answered: false,
        })
    }
}

pub(super) struct Endpoint {
    pub(super) address: String,
    /// Whether it has answered, and nothing failed since.
    pub(super) answers: AtomicBool,
    connections: Mutex<Connections>,
}

impl Endpoint {
    pub(super) fn new(address: String, options: ConnectOptions) -> Result<Self, ApiError> {
        Ok(Self {
            connections: Mutex::new(Connections::new(&address, options, None)?),
            answers: AtomicBool::new(false),
            address,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Connections> {
        lock(&self.connections)
    }

    pub(super) fn api(&self, traffic: Traffic) -> ApiClient {
        match traffic {
            Traffic::Calls => self.lock().calls.clone(),
            Traffic::Sessions => self.lock().sessions.clone(),
        }
    }

    /// A connection that ends with its last call.
    pub(super) fn connect_once(&self) -> Result<ApiClient, ApiError> {
        let options = self.lock().options.clone();
        ApiClient::lazy(&self.address, &options)
    }

    pub(super) fn note_answer(&self) {
        self.lock().has_answered = true;
    }

    /// Gives later calls new connections: a load balancer may pass those to a better server, and
    /// certificates may have been renewed. Calls under way keep theirs. An attempt to connect is
    /// left alone while it may wait for a slow name server or network.
    pub(super) fn renew(&self, files: Option<&TlsFiles>) {
        let mut current = self.lock();
        let now = Instant::now();
        let is_due = current.answer_due.get().is_some_and(|due| *due <= now);
        let is_silent = is_due && !current.has_answered;
        let interval = if is_silent {
            SILENCE_MIN
        } else {
            RENEWAL_INTERVAL
        };
        if now < current.renewed_at + interval {
            return;
        }
        current.renewed_at = now;
        let mut options = current.options.clone();
        let tls = files.zip(options.tls.as_mut());
        let has_changed = tls.is_some_and(|(files, tls)| files.refresh(tls));
        if has_changed || current.has_answered || is_silent {
            let [calls, sessions] = *lock(&current.reached);
            match Connections::new(&self.address, options, sessions.or(calls)) {
                Ok(new) => *current = new,
                // The files may be half written: the next failure reads them again.
                Err(error) => tracing::warn!(%error, ?files, "cannot use the changed certificates"),
            }
        }
    }
}
