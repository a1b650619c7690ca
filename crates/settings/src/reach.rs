//! From where an address can be used.

use std::net::{IpAddr, SocketAddr};

/// Who can connect to an address that a file announces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reach {
    /// `0.0.0.0` or `::`: one can listen there, but it names no host.
    Unspecified,
    /// Each host reaches itself there.
    Loopback,
    /// Other hosts may reach it.
    Network,
}

impl Reach {
    /// Judges `HOST`, `HOST:PORT` or a URL by its text, without a look-up.
    #[must_use]
    pub fn of(address: &str) -> Self {
        let address = address.split_once("://").map_or(address, |(_, rest)| rest);
        let host = match address.rsplit_once(':') {
            Some((host, _)) if address.parse::<IpAddr>().is_err() => host,
            _ => address,
        };
        let host = host.trim_matches(['[', ']']);
        match host.parse::<IpAddr>().map(|ip| ip.to_canonical()) {
            Ok(ip) if ip.is_unspecified() => Self::Unspecified,
            Ok(ip) if ip.is_loopback() => Self::Loopback,
            Err(_) if host.eq_ignore_ascii_case("localhost") => Self::Loopback,
            _ => Self::Network,
        }
    }

    /// Whether announcing the address sends others to the wrong host. `is_spread` says whether the
    /// cluster has several hosts.
    #[must_use]
    pub fn misleads(self, is_spread: bool) -> bool {
        self == Self::Unspecified || self == Self::Loopback && is_spread
    }
}

/// Whether two listeners cannot both be opened.
#[must_use]
pub fn share_port(one: SocketAddr, other: SocketAddr) -> bool {
    let is_any = one.ip().is_unspecified() || other.ip().is_unspecified();
    one.port() != 0 && one.port() == other.port() && (is_any || one.ip() == other.ip())
}
