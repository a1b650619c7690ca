//! Parks a replica that loads a full sync, so that a failover need not wait for the load
//! (docs/internals/failover.md#a-replica-that-loads).
//!
//! The server refuses `REPLICAOF` while it loads, and acknowledges the stream as soon as it has
//! finished. So the module closes the sending side of the link at once, and parks the server later.

use std::ffi::{CStr, CString};
use std::mem::ManuallyDrop;
use std::net::{Shutdown, TcpStream};
use std::os::fd::{FromRawFd as _, RawFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::api::Server;
use crate::seal;

const DUAL_CHANNEL: &CStr = c"dual-channel-replication-enabled";

static IS_POSSIBLE: AtomicBool = AtomicBool::new(true);
static IS_PENDING: AtomicBool = AtomicBool::new(false);

/// Call it when a load begins. Valkey exits if it loses the link of a sync with two channels.
pub(crate) fn check_server(server: &Server) {
    let is_valkey = server.field(c"server", c"valkey_version").is_some();
    let has_one_channel = || {
        server
            .setting(DUAL_CHANNEL)
            .is_some_and(|value| value != "yes")
    };
    IS_POSSIBLE.store(!is_valkey || has_one_channel(), Relaxed);
}

/// For `INFO`: 1 if the link is cut and parking is pending, otherwise 0 if that is possible.
pub(crate) fn state() -> Option<CString> {
    match IS_PENDING.load(Relaxed) {
        true => Some(c"1".into()),
        false => IS_POSSIBLE.load(Relaxed).then(|| c"0".into()),
    }
}

/// From now on, no acknowledgement reaches the primary. `None` if that cannot be ensured.
pub(crate) fn begin(server: &Server) -> Option<()> {
    IS_POSSIBLE.load(Relaxed).then_some(())?;
    let port: u16 = server.field(c"replication", c"master_port")?.parse().ok()?;
    // The module API does not expose the link. A client that has the same port must reconnect.
    for entry in std::fs::read_dir("/proc/self/fd").ok()? {
        let descriptor: RawFd = entry.ok()?.file_name().to_str()?.parse().ok()?;
        // SAFETY: it is never closed here, and calls on anything but a TCP socket only fail.
        let socket = ManuallyDrop::new(unsafe { TcpStream::from_raw_fd(descriptor) });
        if socket.peer_addr().is_ok_and(|peer| peer.port() == port) {
            socket.shutdown(Shutdown::Write).ok()?;
        }
    }
    IS_PENDING.store(true, Relaxed);
    Some(())
}

/// Call it at the end of each turn of the event loop. A new link would take several turns.
pub(crate) fn finish(server: &Server) {
    if IS_PENDING.load(Relaxed) && !server.is_loading() && seal::park(server).is_some() {
        IS_PENDING.store(false, Relaxed);
    }
}
