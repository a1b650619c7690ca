//! Free ports that stay free while their server is down.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;

/// Below the kernel's range for outgoing connections, so that none of those takes a port.
const RANGE: Range<u16> = 20_000..32_000;

/// A TCP port of 127.0.0.1. Until it is dropped, [`free_ports`] returns it to no other caller, in
/// any process.
#[derive(Debug)]
pub struct Port {
    /// The port's number.
    pub number: u16,
    /// The UDP port of the same number serves as a lock, which the kernel frees with its process.
    _lock: UdpSocket,
}

impl Port {
    fn reserve(number: u16) -> Option<Self> {
        let _lock = UdpSocket::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        Some(Self { number, _lock })
    }

    /// `127.0.0.1:PORT`.
    pub fn address(&self) -> String {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.number)).to_string()
    }
}

/// Reserves ports on which nothing listens.
pub fn free_ports(count: usize) -> io::Result<Vec<Port>> {
    let (random, Range { start, end }) = (RandomState::new(), RANGE);
    let numbers =
        (0..10_000).map(|attempt| start + random.hash_one(attempt) as u16 % (end - start));
    let mut found = Vec::from_iter(numbers.filter_map(Port::reserve).take(count));
    if found.len() < count {
        return Err(io::Error::other(format!(
            "find {count} free ports between {start} and {end}: found {}",
            found.len()
        )));
    }
    found.sort_by_key(|port| port.number);
    Ok(found)
}

#[test]
fn a_reserved_port_can_be_listened_on_but_not_reserved_again() {
    let port = free_ports(1).expect("one is free").remove(0);
    assert!(Port::reserve(port.number).is_none());
    assert!(TcpListener::bind(port.address()).is_ok());
}
