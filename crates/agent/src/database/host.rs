//! Finds out where this agent runs, so that it can tell its predecessor from a copy's original.

use std::net::{IpAddr, UdpSocket};

use quorate_failover::Host;

use super::state_file::StateFile;

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

pub(super) fn this_host(state: &StateFile, announced: &str) -> Host {
    let boot = std::fs::read_to_string(BOOT_ID)
        .ok()
        .zip(state.lock_inode());
    Host {
        lock_id: boot.map(|(boot, (device, inode))| format!("{} {device} {inode}", boot.trim())),
        address: own_ip(announced).filter(|ip| !ip.is_loopback()),
    }
}

/// The IP address of `HOST:PORT`, if it is this host's: a route to it then starts there too. Binding
/// would prove nothing with `ip_nonlocal_bind`. No packet is sent.
fn own_ip(address: &str) -> Option<IpAddr> {
    ["0.0.0.0:0", "[::]:0"].into_iter().find_map(|any| {
        let socket = UdpSocket::bind(any).ok()?;
        socket.connect(address).ok()?;
        let ip = socket.peer_addr().ok()?.ip();
        (socket.local_addr().ok()?.ip() == ip).then_some(ip)
    })
}
