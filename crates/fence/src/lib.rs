//! The fence: a module for Redis and Valkey that refuses writes after a deadline, even if the agent
//! is dead or everything was frozen (docs/internals/failover.md#the-fence).
//!
//! `QUORATE.FENCE NANOSECONDS` sets the deadline on this server's `CLOCK_BOOTTIME`, and returns
//! that clock's reading. A negative argument only reads. The server starts parked, as a replica of
//! nobody.
//!
//! Past the deadline the module raises `min-replicas-to-write`, so that the server itself refuses.
//! Rewriting commands instead would cut scripts in half, and let a late `EXEC` pass.

mod api;

use std::ffi::{CStr, CString, c_int, c_void};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::sync::{Mutex, OnceLock};

use api::{Event, Hooks, Opaque, Server};
use rustix::time::{ClockId, clock_gettime};

/// The module's file.
pub const FILE_NAME: &str = "libquorate_fence.so";

const REPLICAS: &CStr = c"min-replicas-to-write";
const LAG: &CStr = c"min-replicas-max-lag";
/// Added to the user's number of replicas. `CONFIG REWRITE` may store the sum, so the user's number
/// has to be recoverable from it.
const SEAL: u32 = 1_000_000_000;

static SERVER: OnceLock<Server> = OnceLock::new();
static DEADLINE: AtomicI64 = AtomicI64::new(0);
static IS_SEALED: AtomicBool = AtomicBool::new(false);
/// The user's values of the two settings, while the server is sealed.
static SAVED: Mutex<Option<[u32; 2]>> = Mutex::new(None);

fn now() -> i64 {
    let time = clock_gettime(ClockId::Boottime);
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}

fn set_limits(server: &Server, limits: [u32; 2]) -> Option<Vec<u8>> {
    let [replicas, lag] = limits.map(|it| CString::new(it.to_string()).ok());
    server.call(&[c"CONFIG", c"SET", REPLICAS, &replicas?, LAG, &lag?])
}

/// Makes the server refuse writes. This is safe in the middle of a command, unlike parking.
fn seal(server: &Server) -> Option<()> {
    let get = |name| {
        let text = String::from_utf8(server.call(&[c"CONFIG", c"GET", name])?).ok()?;
        text.parse::<u32>().ok()
    };
    let (replicas, lag) = (get(REPLICAS)? % SEAL, get(LAG)?);
    // A lag of 0 switches the check off.
    let sealed = match lag {
        0 => [SEAL, 1],
        _ => [SEAL + replicas, lag],
    };
    set_limits(server, sealed)?;
    *SAVED.lock().ok()? = Some([replicas, lag]);
    Some(())
}

fn unseal(server: &Server) -> Option<()> {
    let saved = SAVED.lock().ok()?.take()?;
    set_limits(server, saved).map(drop)
}

fn park(server: &Server) -> Option<Vec<u8>> {
    server.call(&[c"REPLICAOF", c"127.0.0.1", c"0"])
}

fn check_deadline() {
    if now() < DEADLINE.load(Relaxed) || IS_SEALED.load(Relaxed) {
        return;
    }
    // The filter also sees a script's calls. Refusing those of a script inside `EXEC` would leave
    // the transaction half done.
    let may_seal = |it: &&Server| it.is_primary() && !it.is_in_transaction();
    if let Some(server) = SERVER.get().filter(may_seal) {
        IS_SEALED.store(true, Relaxed);
        if seal(server).is_none() {
            server.warn(c"the lease has run out, and writes cannot be refused: stopping");
            std::process::abort();
        }
    }
}

extern "C" fn on_filter(_: Opaque) {
    check_deadline();
}

/// Writes that were paused or blocked go on without passing the filter again.
extern "C" fn on_event_loop(_: Opaque, _: Event, _: u64, _: Opaque) {
    check_deadline();
}

/// Parks a sealed server, and closes its clients: they would not leave on `NOREPLICAS`.
extern "C" fn on_cron(_: Opaque, _: Event, _: u64, _: Opaque) {
    let Some(server) = SERVER.get().filter(|_| IS_SEALED.load(Relaxed)) else {
        return;
    };
    if server.is_primary() {
        if park(server).is_none() {
            return;
        }
        server.warn(c"the lease has run out: this server is no longer the primary");
        for kind in [c"normal", c"pubsub"] {
            server.call(&[c"CLIENT", c"KILL", c"TYPE", kind]);
        }
    }
    unseal(server);
    IS_SEALED.store(false, Relaxed);
}

extern "C" fn on_command(context: Opaque, words: *const Opaque, count: c_int) -> c_int {
    let set = |deadline: i64| {
        if deadline >= 0 {
            DEADLINE.store(deadline, Relaxed);
        }
        now()
    };
    // SAFETY: these are the hook's arguments.
    SERVER.get().map_or(api::ERR, |it| unsafe {
        it.answer(context, words, count, set)
    })
}

/// The server calls this when it loads the module.
///
/// # Safety
/// `context` is a module's context.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn RedisModule_OnLoad(
    context: *mut c_void,
    _: *mut c_void,
    _: c_int,
) -> c_int {
    let hooks = Hooks {
        command: (c"quorate.fence", on_command),
        filter: on_filter,
        events: [(api::CRON, on_cron), (api::EVENT_LOOP, on_event_loop)],
    };
    // SAFETY: the caller vouches for the context.
    let Some(server) = (unsafe { Server::register(context, c"quorate", &hooks) }) else {
        return api::ERR;
    };
    let server = SERVER.get_or_init(|| server);
    // Unsealing also removes a seal that the configuration file has.
    // Parking comes before the data is loaded, so that its replication id is kept.
    if seal(server)
        .and_then(|()| unseal(server))
        .and(park(server))
        .is_none()
    {
        server.warn(c"the fence needs the commands CONFIG and REPLICAOF, and no cluster mode");
        return api::ERR;
    }
    api::OK
}

/// Refuses `MODULE UNLOAD`, which would leave a primary without its fence.
#[unsafe(no_mangle)]
pub extern "C" fn RedisModule_OnUnload(_: *mut c_void) -> c_int {
    api::ERR
}
