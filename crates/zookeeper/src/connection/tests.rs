//! What neither the simulator nor a real client can see: how a connection shares its server.

use quorate_coord::tree::{Create, Write};
use quorate_coord::{Envelope, FEATURE_LEVEL_MAX};
use quorate_types::{ClusterTime, ContractVersion, DirectiveSeq, Term, TraceId, WallTime};

use super::*;
use crate::wire::{ReadKind, frame_length};

const NOW: Time = Time(1_000_000_000);

/// A connection, and a server that answers its calls at once.
struct World {
    connection: Connection,
    state: State,
    watches: Watches,
}

impl World {
    fn new() -> Self {
        let peer = Peer {
            id: ConnectionId(1),
            address: ([127, 0, 0, 1], 1).into(),
            user: Principal::new("app").unwrap(),
            subject: None,
            super_user: None,
            password: [7; 16],
            timeout_ms_max: TIMEOUT_MS_MAX,
        };
        let mut world = Self {
            connection: Connection::new(peer, NOW),
            state: State::new(),
            watches: Watches::default(),
        };
        let level = FEATURE_LEVEL_MAX;
        world.apply(RequestKey::Unkeyed, Command::RaiseFeatureLevel { level });
        let mut hello = Vec::new();
        Hello::new(40_000).encode(&mut hello);
        world.connection.receive(NOW, &hello[4..]).unwrap();
        while world.turn().0 == 0 {}
        world
    }

    fn apply(&mut self, request: RequestKey, command: Command) -> Response {
        let envelope = Envelope {
            principal: self.connection.peer.user.clone(),
            request,
            trace: TraceId::default(),
            wall: WallTime(1),
            cluster_time: ClusterTime(1),
            contract: ContractVersion(1),
            command,
        };
        let index = self.state.applied().0.next();
        let outcome = self.state.apply(index, Term(1), &envelope, &mut Vec::new());
        Response::Applied { outcome, index }
    }

    fn send(&mut self, request: &Request) {
        let mut frame = Vec::new();
        request.encode(1, &mut frame);
        self.connection.receive(NOW, &frame[4..]).unwrap();
        self.connection.admit(|| true);
    }

    /// Advances once. Returns the number of frames sent, and whether it asks for another turn.
    fn turn(&mut self) -> (usize, bool) {
        let mut view = View {
            state: &self.state,
            watches: &mut self.watches,
            is_full: false,
        };
        let mut out = Output::default();
        let wake_at = self.connection.advance(NOW, &mut view, &mut out).unwrap();
        out.calls.into_iter().for_each(|call| self.answer(call));
        let (mut rest, mut frames) = (out.bytes.as_slice(), 0);
        while let Some((first, after)) = rest.split_first_chunk() {
            rest = &after[frame_length(*first, usize::MAX).unwrap()..];
            frames += 1;
        }
        (frames, wake_at <= NOW)
    }

    fn answer(&mut self, call: Call) {
        let response = match call {
            Call::Read => Response::ReadAt {
                index: self.state.applied().0,
            },
            Call::Propose(key, command) => self.apply(key, *command),
            Call::KeepAlive { session, seq } => {
                let confirmation = Response::KeptAlive {
                    session,
                    seq,
                    ttl_ms: TIMEOUT_MS_MAX,
                    directive_seq: DirectiveSeq(0),
                };
                return self.connection.on_keep_alive(NOW, &confirmation);
            }
        };
        self.connection.on_response(NOW, response);
    }
}

#[test]
fn long_reads_are_answered_in_turns_that_pings_can_come_between() {
    let mut world = World::new();
    let child = Write::Create(Create::open("/n", b"", Create::SEQUENTIAL));
    world.send(&Request::Multi(vec![child; 6_000]));
    while world.turn().0 == 0 {}
    (0..5).for_each(|_| world.send(&Request::read(ReadKind::DescendantCount, "/")));
    assert_eq!(world.turn(), (2, true));
    world.send(&Request::Ping);
    assert_eq!(world.turn(), (3, true));
    assert_eq!(world.turn(), (1, false));
}
