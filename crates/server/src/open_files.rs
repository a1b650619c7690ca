//! Divides the process's file descriptors between its ports, so that connections on all of them
//! together leave enough for the log, snapshots and peers.

use rustix::process::{Resource, getrlimit};

/// With fewer, a server would have hardly any for clients.
pub(crate) const OPEN_FILES_MIN: u64 = 128;
const CLIENTS_MAX: u64 = 16_384;
/// Descriptors reserved for the log, snapshots and up to six peers.
const OWN_MIN: u64 = 96;

/// The most connections on each port.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PortLimits {
    pub(crate) clients: usize,
    pub(crate) probes: usize,
    /// Connections to the peer port that are not yet known to be a member's.
    pub(crate) handshakes: usize,
}

pub(crate) fn open_files_max() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

impl PortLimits {
    pub(crate) fn of(open_files: u64) -> Self {
        let (probes, handshakes) = ((open_files / 32).min(32), (open_files / 16).min(64));
        let reserved = (open_files / 2).clamp(OWN_MIN + probes + handshakes, 512);
        Self {
            clients: open_files.saturating_sub(reserved).min(CLIENTS_MAX) as usize,
            probes: probes as usize,
            handshakes: handshakes as usize,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_ports_leave_the_server_its_own_files() {
        for files in (OPEN_FILES_MIN..20_000).chain([u64::MAX]) {
            let limits = PortLimits::of(files);
            let ports = [limits.clients, limits.probes, limits.handshakes];
            assert!(ports.iter().all(|it| *it >= 4), "{limits:?}");
            assert!(ports.iter().sum::<usize>() as u64 + OWN_MIN <= files);
        }
    }
}
