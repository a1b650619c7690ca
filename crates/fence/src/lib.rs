//! The fence: a module for Redis and Valkey that refuses writes after a deadline, even if the agent
//! is dead or everything was frozen (docs/internals/failover.md#the-fence). It also keeps the
//! replication offset in append-only files.
//!
//! `QUORATE.FENCE NANOSECONDS [LEASE_NS NEEDED NAME...]` sets the deadline on this server's
//! `CLOCK_BOOTTIME`, and the links that may extend it. It returns that clock's reading. A negative
//! argument only reads. The server starts parked, as a replica of nobody. `QUORATE.FENCE PARK` parks
//! a replica even while it loads. `INFO quorate` has the append-only file's last position, at its
//! load and since, the record of the last orderly shutdown, how far links extend the deadline, and
//! whether parking is pending.

mod api;
mod links;
mod marker;
mod parking;
mod seal;
mod shutdown;

use std::ffi::{CString, c_int, c_void};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, OnceLock};

use api::{Event, Hooks, Opaque, Server};
use links::Links;
use marker::Markers;
use rustix::time::{ClockId, clock_gettime};

/// The module's file.
pub const FILE_NAME: &str = "libquorate_fence.so";

static SERVER: OnceLock<Server> = OnceLock::new();
/// Always taken by `try_lock`, since a call under it may enter another hook.
static MARKERS: Mutex<Markers> = Mutex::new(Markers::new());
static LAST_SHUTDOWN: OnceLock<Option<CString>> = OnceLock::new();
/// Whether the server began with an append-only file, and so probably will again.
static APPENDS_AT_START: OnceLock<Option<CString>> = OnceLock::new();
static LINKS: Mutex<Option<Links>> = Mutex::new(None);
/// A replica's reply to `GETACK` has the offset before that command. So a second one is sent, whose
/// reply shows that the first has arrived.
static REPEATS_REQUEST: AtomicBool = AtomicBool::new(false);
/// Whether a command has run since the last marker.
static HAS_COMMANDS: AtomicBool = AtomicBool::new(false);
static LOADS_APPEND_ONLY: AtomicBool = AtomicBool::new(false);

fn now() -> i64 {
    let time = clock_gettime(ClockId::Boottime);
    time.tv_sec * 1_000_000_000 + time.tv_nsec
}

extern "C" fn on_filter(_: Opaque) {
    HAS_COMMANDS.store(true, Relaxed);
    if let Some(server) = SERVER.get() {
        seal::before_command(server);
    }
}

extern "C" fn on_event_loop(context: Opaque, _: Event, phase: u64, _: Opaque) {
    let Some(server) = SERVER.get() else {
        return;
    };
    if phase != api::BEFORE_SLEEP {
        // Writes that were blocked go on without passing the filter again.
        seal::check_deadline(server);
        return;
    }
    parking::finish(server);
    seal::before_replies(server);
    if REPEATS_REQUEST.load(Relaxed) {
        REPEATS_REQUEST.store(false, Relaxed);
        // SAFETY: this is an event's context.
        unsafe { request_acks(server, context) };
    }
    let mut has_commands = HAS_COMMANDS.load(Relaxed);
    let markers = MARKERS.try_lock().ok();
    let marker = markers.and_then(|mut markers| markers.next(server, &mut has_commands));
    HAS_COMMANDS.store(has_commands, Relaxed);
    if let Some(marker) = marker {
        // SAFETY: this is an event's context.
        unsafe { server.append_ping(context, &marker) };
    }
}

extern "C" fn on_cron(context: Opaque, _: Event, _: u64, _: Opaque) {
    // Keys expire without a command.
    HAS_COMMANDS.store(true, Relaxed);
    let Some(server) = SERVER.get() else {
        return;
    };
    seal::park_if_sealed(server);
    if extend_by_links(server) {
        REPEATS_REQUEST.store(true, Relaxed);
        // SAFETY: this is an event's context.
        unsafe { request_acks(server, context) };
    }
}

/// Returns whether the links need new acknowledgements.
fn extend_by_links(server: &Server) -> bool {
    let Ok(mut links) = LINKS.try_lock() else {
        return false;
    };
    links.take_if(|_| !server.is_primary());
    let is_needed = |links: &&mut Links| links.are_needed(now(), seal::deadline());
    let Some(links) = links.as_mut().filter(is_needed) else {
        return false;
    };
    links.sample(server, now());
    seal::set_deadline(server, seal::deadline().max(links.until()));
    true
}

/// # Safety
/// `context` is that of an event's hook.
unsafe fn request_acks(server: &Server, context: Opaque) {
    if server.is_primary() && !server.is_paused() {
        // SAFETY: the caller vouches for the context.
        unsafe { server.request_acks(context) };
    }
}

/// Any load replaces the data, and so voids its marker.
extern "C" fn on_loading(_: Opaque, _: Event, phase: u64, _: Opaque) {
    let was_append_only = LOADS_APPEND_ONLY.swap(phase == api::LOADING_APPEND_ONLY, Relaxed);
    if let (Some(server), Ok(mut markers)) = (SERVER.get(), MARKERS.try_lock()) {
        *markers = match was_append_only && phase == api::LOADING_ENDED {
            true => Markers::of_files(server),
            false => Markers::new(),
        };
        parking::check_server(server);
        LAST_SHUTDOWN.get_or_init(|| shutdown::last_record(server));
    }
}

extern "C" fn on_shutdown(_: Opaque, _: Event, _: u64, _: Opaque) {
    if let (Some(server), Ok(markers)) = (SERVER.get(), MARKERS.try_lock()) {
        shutdown::record(server, &markers);
    }
}

extern "C" fn on_flush(_: Opaque, _: Event, _: u64, _: Opaque) {
    if let Ok(mut markers) = MARKERS.try_lock() {
        markers.on_flush();
    }
}

extern "C" fn on_child(_: Opaque, _: Event, _: u64, _: Opaque) {
    if let Ok(mut markers) = MARKERS.try_lock() {
        markers.on_child();
    }
}

extern "C" fn on_info(context: Opaque, _: c_int) {
    let (Some(server), Ok(links)) = (SERVER.get(), LINKS.try_lock()) else {
        return;
    };
    let until = links.as_ref().map_or(-1, Links::until);
    let fields = [
        (
            c"loaded",
            MARKERS.try_lock().ok().and_then(|it| it.loaded()),
        ),
        (
            c"marked",
            MARKERS.try_lock().ok().and_then(|it| it.last(server)),
        ),
        (c"shutdown", LAST_SHUTDOWN.get().cloned().flatten()),
        (c"linked_until", CString::new(until.to_string()).ok()),
        (c"parking", parking::state()),
        (c"appendonly", APPENDS_AT_START.get().cloned().flatten()),
    ];
    // SAFETY: this is the hook's argument.
    unsafe { server.add_info(context, &fields) };
}

/// Carries out `QUORATE.FENCE`. `None` if its arguments are wrong.
fn set_fence(server: &Server, arguments: &[String]) -> Option<()> {
    let (deadline, rest) = arguments.split_first()?;
    let deadline: i64 = deadline.parse().ok()?;
    let next = match rest {
        [] => None,
        rest => Some(Links::parse(rest)?),
    };
    if deadline < 0 {
        return Some(());
    }
    let mut links = LINKS.try_lock().ok()?;
    *links = next.map(|next| match links.take() {
        Some(earlier) => next.after(earlier),
        None => next,
    });
    let extended = links.as_ref().map_or(0, Links::until);
    seal::set_deadline(server, deadline.max(extended));
    Some(())
}

extern "C" fn on_command(context: Opaque, words: *const Opaque, count: c_int) -> c_int {
    let Some(server) = SERVER.get() else {
        return api::ERR;
    };
    let usage = c"ERR the arguments are PARK, or NANOSECONDS [LEASE_NS NEEDED NAME...]";
    let run = |arguments: &[String]| {
        let done = match arguments {
            [word] if word == "PARK" => parking::begin(server).ok_or(c"ERR the link cannot be cut"),
            _ => set_fence(server, arguments).ok_or(usage),
        };
        done.map(|()| now())
    };
    // SAFETY: these are the hook's arguments.
    unsafe { server.answer(context, words, count, run) }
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
        info: on_info,
        events: [
            (api::CRON, on_cron),
            (api::EVENT_LOOP, on_event_loop),
            (api::LOADING, on_loading),
            (api::FLUSH, on_flush),
            (api::CHILD, on_child),
            (api::SHUTDOWN, on_shutdown),
        ],
    };
    // SAFETY: the caller vouches for the context.
    let Some(server) = (unsafe { Server::attach(context, c"quorate") }) else {
        return api::ERR;
    };
    if seal::start(&server).is_none() {
        server.warn(c"the fence needs REPLICAOF, CONFIG or CLIENT, and no cluster mode");
        return api::ERR;
    }
    // SAFETY: as above.
    if !unsafe { server.register(context, &hooks) } {
        return api::ERR;
    }
    APPENDS_AT_START.get_or_init(|| CString::new(server.setting(c"appendonly")?).ok());
    SERVER.get_or_init(|| server);
    api::OK
}

/// Refuses `MODULE UNLOAD`, which would leave a primary without its fence.
#[unsafe(no_mangle)]
pub extern "C" fn RedisModule_OnUnload(_: *mut c_void) -> c_int {
    api::ERR
}
