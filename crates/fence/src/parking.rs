//! Parks a replica that loads a full sync, so that a failover need not wait for the load
//! (docs/internals/failover.md#a-replica-that-loads).
//!
//! The server refuses `REPLICAOF` while it loads, and acknowledges the stream as soon as it has
//! finished. So the module closes the sending side of the link at once, and parks the server later.

use std::mem::ManuallyDrop;
use std::net::{Shutdown, TcpStream};
use std::os::fd::{FromRawFd as _, RawFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::api::Server;
use crate::seal;

static IS_PENDING: AtomicBool = AtomicBool::new(false);

/// Whether the replica is cut off from its primary, and has yet to be parked.
pub(crate) fn is_pending() -> bool {
    IS_PENDING.load(Relaxed)
}

/// From now on, no acknowledgement reaches the primary. `None` if that cannot be ensured.
pub(crate) fn begin(server: &Server) -> Option<()> {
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
    if is_pending() && !server.is_loading() && seal::park(server).is_some() {
        IS_PENDING.store(false, Relaxed);
    }
}
