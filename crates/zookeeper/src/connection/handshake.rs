//! Opens or resumes a connection's session.
//!
//! It begins with a linearizable read. So the client never sees an older tree than before, and is
//! told that its session has expired only if that is true.

use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use quorate_coord::tree::{PasswordHash, TreeCommand, TreeReply};
use quorate_coord::{Command, Reply, RequestKey, State};
use quorate_replica::Response;
use quorate_types::{SessionId, Time};

use crate::connection::call::Attempts;
use crate::connection::serving::{Attachment, Serving};
use crate::connection::{Call, Closed, Output, Peer, TIMEOUT_MS_MIN, check_role};
use crate::wire::{Hello, Welcome};

#[derive(Debug)]
pub(super) struct Handshake {
    hello: Hello,
    timeout_ms: u64,
    give_up_at: Time,
    call: Attempts,
}

fn hash(password: &[u8]) -> PasswordHash {
    let hashed = digest(&SHA256, password);
    PasswordHash(*hashed.as_ref().first_chunk().expect("it has 32 bytes"))
}

/// The answer to a client whose session has ended.
pub(super) fn expired(read_only: Option<bool>) -> Welcome {
    Welcome {
        timeout_ms: 0,
        session: 0,
        password: vec![0; 16],
        read_only,
    }
}

impl Handshake {
    pub(super) fn new(hello: Hello, peer: &Peer, now: Time) -> Self {
        let asked_ms = u64::try_from(hello.timeout_ms).unwrap_or(0);
        let timeout_ms = asked_ms.min(peer.timeout_ms_max).max(TIMEOUT_MS_MIN);
        // By then the client should try another server.
        let give_up_at = now + Duration::from_millis(timeout_ms) / 3;
        Self {
            hello,
            timeout_ms,
            give_up_at,
            call: Attempts::new(Call::Read, give_up_at),
        }
    }

    pub(super) fn on_response(&mut self, now: Time, response: Response) {
        self.call.on_response(now, response);
    }

    pub(super) fn wake_at(&self) -> Time {
        self.call.wake_at()
    }

    pub(super) fn advance(
        &mut self,
        now: Time,
        peer: &Peer,
        state: &State,
        out: &mut Output,
    ) -> Result<Option<Serving>, Closed> {
        let advanced = self.attach(now, peer, state, out);
        if matches!(advanced, Err(Closed::SessionEnded)) {
            expired(self.read_only()).encode(&mut out.bytes);
        }
        advanced
    }

    fn read_only(&self) -> Option<bool> {
        self.hello.read_only.map(|_| false)
    }

    fn attach(
        &mut self,
        now: Time,
        peer: &Peer,
        state: &State,
        out: &mut Output,
    ) -> Result<Option<Serving>, Closed> {
        while let Some(reply) = self.call.poll(now, state, out)? {
            let Some(Reply::Tree(TreeReply::Attached {
                session,
                generation,
                request_seq,
            })) = reply
            else {
                // Without a key, a repeated `Open` leaves a session behind, which expires.
                let command = Box::new(Command::Tree(self.command(peer, state)?));
                let call = Call::Propose(RequestKey::Unkeyed, command);
                self.call = Attempts::new(call, self.give_up_at);
                continue;
            };
            let live = state.session(session.id).filter(|live| live.key == session);
            let timeout_ms = live.ok_or(Closed::SessionEnded)?.ttl_ms;
            let welcome = Welcome {
                timeout_ms: i32::try_from(timeout_ms).unwrap_or(i32::MAX),
                session: session.id.0.cast_signed(),
                password: match self.hello.session {
                    0 => peer.password.to_vec(),
                    _ => self.hello.password.clone(),
                },
                read_only: self.read_only(),
            };
            let attachment = Attachment {
                session,
                generation,
                request_seq,
                timeout: Duration::from_millis(timeout_ms),
            };
            return Ok(Some(Serving::new(peer, attachment, welcome)));
        }
        Ok(None)
    }

    /// The command that the client asks for, by a state that has all that was committed before.
    fn command(&self, peer: &Peer, state: &State) -> Result<TreeCommand, Closed> {
        check_role(state, &peer.user)?;
        let address = peer.address.to_string();
        let command = match SessionId(self.hello.session.cast_unsigned()) {
            SessionId(0) => TreeCommand::Open {
                timeout_ms: self.timeout_ms,
                password: hash(&peer.password),
                address,
            },
            id => {
                let found = state.session(id).zip(state.tree().client(id));
                let found =
                    found.filter(|(_, client)| client.password == hash(&self.hello.password));
                let (session, client) = found.ok_or(Closed::SessionEnded)?;
                TreeCommand::Resume {
                    session: session.key,
                    generation: client.generation,
                    address,
                }
            }
        };
        let (seen, reached) = (self.hello.zxid_seen, state.tree().zxid());
        if seen > reached {
            return Err(Closed::AheadOfTree { seen, reached });
        }
        Ok(command)
    }
}
