//! A TCP connection between a client and a server. Each direction keeps its order, and may be cut.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use quorate_zookeeper::wire::frame_length;

/// What arrives.
pub(super) enum Packet {
    Frame(Vec<u8>),
    Closed,
}

#[derive(Default)]
pub(super) struct Direction {
    packets: VecDeque<(u64, Packet)>,
    pub(super) delay_ms: u64,
    /// Nothing arrives that is sent from here on.
    pub(super) is_cut: bool,
}

impl Direction {
    fn push(&mut self, now_ms: u64, packet: Packet) {
        if !self.is_cut {
            self.packets.push_back((now_ms + self.delay_ms, packet));
        }
    }

    pub(super) fn send(&mut self, now_ms: u64, mut bytes: &[u8]) {
        while let Some((first, rest)) = bytes.split_first_chunk() {
            let length = frame_length(*first, usize::MAX).expect("it was encoded here");
            self.push(now_ms, Packet::Frame(rest[..length].to_vec()));
            bytes = &rest[length..];
        }
    }

    pub(super) fn close(&mut self, now_ms: u64) {
        self.push(now_ms, Packet::Closed);
    }

    pub(super) fn receive(&mut self, now_ms: u64) -> Option<Packet> {
        let arrived = self.packets.pop_front_if(|(at_ms, _)| *at_ms <= now_ms);
        arrived.map(|(_, packet)| packet)
    }
}

#[derive(Default)]
pub(super) struct Link {
    pub(super) to_server: Direction,
    pub(super) to_client: Direction,
}

pub(super) type SharedLink = Rc<RefCell<Link>>;
