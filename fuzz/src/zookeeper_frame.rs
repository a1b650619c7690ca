//! Frames of ZooKeeper's protocol, from clients and from the ensemble that an import reads.

use quorate_zookeeper::Incoming;
use quorate_zookeeper::wire::{Hello, Request, Welcome};

/// Decodes a frame as each kind of message, and checks that a request round-trips.
pub fn run(data: &[u8]) {
    let _ = (Hello::decode(data), Welcome::decode(data));
    let Ok((xid, request)) = Request::decode(data) else {
        return;
    };
    let _ = Incoming::decode(data, Some((xid, &request)));
    // Several opcodes create a znode, so only the second encoding is canonical.
    let round_trip = |request: &Request| {
        let mut frame = Vec::new();
        request.encode(xid, &mut frame);
        Request::decode(&frame[4..]).expect("what we encode decodes")
    };
    let (_, canonical) = round_trip(&request);
    assert_eq!(round_trip(&canonical), (xid, canonical));
}
