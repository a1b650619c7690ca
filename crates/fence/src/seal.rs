//! Refuses writes past the deadline (docs/internals/failover.md#the-fence).
//!
//! The module raises `min-replicas-to-write`, so that the server itself refuses. Rewriting commands
//! instead would cut scripts in half, and let a late `EXEC` pass. Without `CONFIG` it pauses writes,
//! which does not stop a script that has begun.

use std::ffi::{CStr, CString};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};

use crate::api::Server;
use crate::now;

const REPLICAS: &CStr = c"min-replicas-to-write";
const LAG: &CStr = c"min-replicas-max-lag";
/// Added to the user's number of replicas. `CONFIG REWRITE` may store the sum, so the user's number
/// has to be recoverable from it.
const SEAL: u32 = 1_000_000_000;
const YEAR_MS: &CStr = c"31536000000";

static DEADLINE: AtomicI64 = AtomicI64::new(0);
static HAS_CONFIG: AtomicBool = AtomicBool::new(true);
/// Whether writes were paused when the last turn of the event loop ended, or at a command since.
static WAS_PAUSED: AtomicBool = AtomicBool::new(false);
static SEALED: Mutex<Option<Seal>> = Mutex::new(None);

#[derive(Clone, Copy)]
struct Seal {
    /// The user's values of the two settings. `None`: writes are paused instead.
    saved: Option<[u32; 2]>,
    /// Whether the replies of the turn that sealed have been sent.
    has_replied: bool,
}

/// The lock is never held during a call, since that can pass the filter.
fn sealed() -> Option<Seal> {
    *SEALED.lock().ok()?
}

fn set_sealed(seal: Option<Seal>) {
    if let Ok(mut sealed) = SEALED.lock() {
        *sealed = seal;
    }
}

fn set_limits(server: &Server, limits: [u32; 2]) -> Option<Vec<u8>> {
    let [replicas, lag] = limits.map(|it| CString::new(it.to_string()).ok());
    server.call(&[c"CONFIG", c"SET", REPLICAS, &replicas?, LAG, &lag?])
}

fn limits(server: &Server) -> Option<[u32; 2]> {
    let get = |name| server.setting(name)?.parse::<u32>().ok();
    Some([get(REPLICAS)? % SEAL, get(LAG)?])
}

/// Makes the server refuse writes. This is safe in the middle of a command, unlike parking.
fn seal(server: &Server) -> Option<()> {
    let mut seal = Seal {
        saved: None,
        has_replied: false,
    };
    set_sealed(Some(seal));
    if !HAS_CONFIG.load(Relaxed) {
        return (server.call(&[c"CLIENT", c"PAUSE", YEAR_MS, c"WRITE"])).map(drop);
    }
    let [replicas, lag] = *seal.saved.insert(limits(server)?);
    set_sealed(Some(seal));
    // A lag of 0 switches the check off.
    let sealed = match lag {
        0 => [SEAL, 1],
        _ => [SEAL + replicas, lag],
    };
    set_limits(server, sealed).map(drop)
}

fn unseal(server: &Server) {
    match sealed().map(|seal| seal.saved) {
        Some(Some(saved)) => set_limits(server, saved),
        Some(None) => server.call(&[c"CLIENT", c"UNPAUSE"]),
        None => None,
    };
    set_sealed(None);
}

pub(crate) fn park(server: &Server) -> Option<Vec<u8>> {
    server.call(&[c"REPLICAOF", c"127.0.0.1", c"0"])
}

fn close_clients(server: &Server, kind: &CStr) -> Option<Vec<u8>> {
    server.call(&[c"CLIENT", c"KILL", c"TYPE", kind])
}

/// Parks the server when it loads this module. Returns `None`, with the server unchanged, if
/// the server cannot be fenced.
pub(crate) fn start(server: &Server) -> Option<()> {
    let saved = limits(server);
    HAS_CONFIG.store(saved.is_some(), Relaxed);
    if server.is_in_cluster() || saved.is_none() && server.call(&[c"CLIENT", c"ID"]).is_none() {
        return None;
    }
    // Parking comes before the data is loaded, so that its replication id is kept.
    park(server)?;
    // This removes a seal that the configuration file has.
    saved.map_or(Some(()), |saved| set_limits(server, saved).map(drop))
}

pub(crate) fn deadline() -> i64 {
    DEADLINE.load(Relaxed)
}

pub(crate) fn is_open() -> bool {
    now() < deadline()
}

/// A primary whose deadline is extended before it is parked goes on, with its clients.
pub(crate) fn set_deadline(server: &Server, deadline: i64) {
    DEADLINE.store(deadline, Relaxed);
    if is_open() {
        unseal(server);
    }
}

/// Seals a primary past its deadline. Returns whether it did.
pub(crate) fn check_deadline(server: &Server) -> bool {
    // Anybody may have ended a pause.
    let holds = |seal: Seal| seal.saved.is_some() || server.is_paused();
    if is_open() || !server.is_primary() || sealed().is_some_and(holds) {
        return false;
    }
    // The filter also sees a script's calls. Refusing those of a script inside `EXEC` would leave
    // the transaction half done, and a pause must not begin before a script's writes are passed on.
    if server.is_in_transaction() || server.is_in_script() && !HAS_CONFIG.load(Relaxed) {
        return false;
    }
    if seal(server).is_none() {
        server.warn(c"the lease has run out, and writes cannot be refused: stopping");
        std::process::abort();
    }
    true
}

pub(crate) fn before_command(server: &Server) {
    if server.is_paused() {
        WAS_PAUSED.store(true, Relaxed);
    }
    check_deadline(server);
}

/// From 7.2 on, writes that a pause has held back run without passing the filter again. If the
/// deadline has passed meanwhile, no client may hear that they succeeded.
pub(crate) fn before_replies(server: &Server) {
    let is_paused = server.is_paused();
    let has_resumed = WAS_PAUSED.load(Relaxed) && !is_paused;
    if check_deadline(server) && has_resumed {
        close_clients(server, c"normal");
    }
    WAS_PAUSED.store(server.is_paused(), Relaxed);
    set_sealed(sealed().map(|seal| Seal {
        has_replied: true,
        ..seal
    }));
}

/// Parks a sealed server, and closes its clients: they would not leave on `NOREPLICAS`. A slow
/// script's client gets its reply first.
pub(crate) fn park_if_sealed(server: &Server) {
    if !sealed().is_some_and(|seal| seal.has_replied) {
        return;
    }
    if server.is_primary() {
        if park(server).is_none() {
            return;
        }
        server.warn(c"the lease has run out: this server is no longer the primary");
        for kind in [c"normal", c"pubsub"] {
            close_clients(server, kind);
        }
    }
    unseal(server);
}
