//! Makes sure that a forwarded call is accepted only once, however often the message arrives
//! (docs/internals/consensus.md#calls-at-a-follower).

use std::collections::BTreeMap;

use quorate_types::ReplicaId;

use crate::call::{CallId, Request};

/// How many of a peer's latest call numbers are remembered. Older calls are refused. 8 KiB per
/// peer.
const WINDOW: u64 = 1 << 16;
const WORDS: usize = (WINDOW / 64) as usize;

/// The calls of one process of a peer.
#[derive(Debug)]
struct Window {
    incarnation: u64,
    newest: u64,
    /// One bit for each of the last [`WINDOW`] numbers, at the number modulo `WINDOW`.
    seen: Box<[u64; WORDS]>,
}

impl Window {
    fn new(incarnation: u64, newest: u64) -> Self {
        Self {
            incarnation,
            newest,
            seen: Box::new([0; WORDS]),
        }
    }

    fn take(&mut self, call: u64) -> bool {
        if self.newest >= WINDOW && call <= self.newest - WINDOW {
            return false;
        }
        if call > self.newest {
            if call - self.newest >= WINDOW {
                self.seen.fill(0);
            } else {
                for passed in self.newest + 1..=call {
                    let (word, bit) = place(passed);
                    self.seen[word] &= !bit;
                }
            }
            self.newest = call;
        }
        let (word, bit) = place(call);
        let is_new = self.seen[word] & bit == 0;
        self.seen[word] |= bit;
        is_new
    }
}

fn place(call: u64) -> (usize, u64) {
    let at = call % WINDOW;
    let word = usize::try_from(at / 64).expect("within the window");
    (word, 1 << (at % 64))
}

/// The calls accepted from each peer, in any role of this replica.
#[derive(Debug, Default)]
pub(crate) struct Taken {
    peers: BTreeMap<ReplicaId, Window>,
}

impl Taken {
    /// Whether to accept a call: it is new, or safe to repeat.
    pub(crate) fn take(
        &mut self,
        from: ReplicaId,
        incarnation: u64,
        call: CallId,
        request: &Request,
    ) -> bool {
        match request {
            // The sender repeats these under the same number if it lost the leader for a while.
            Request::KeepAlive { .. }
            | Request::Read
            | Request::SessionAge { .. }
            | Request::ChangeMembers { dry_run: true, .. }
            | Request::TransferLeader { to: Some(_) } => true,
            Request::Propose(_)
            | Request::ChangeMembers { dry_run: false, .. }
            | Request::TransferLeader { to: None } => {
                let window = self
                    .peers
                    .entry(from)
                    .or_insert_with(|| Window::new(incarnation, call.0));
                if window.incarnation != incarnation {
                    *window = Window::new(incarnation, call.0);
                }
                window.take(call.0)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn taken(taken: &mut Taken, incarnation: u64, call: u64) -> bool {
        let request = Request::TransferLeader { to: None };
        taken.take(ReplicaId(2), incarnation, CallId(call), &request)
    }

    #[test]
    fn every_call_is_taken_once_in_any_order() {
        let mut calls = Taken::default();
        for call in [5, 7, 6, 3, 5 + WINDOW / 2] {
            assert!(taken(&mut calls, 1, call), "{call} is new");
            assert!(!taken(&mut calls, 1, call), "{call} came again");
        }
        assert!(!taken(&mut calls, 1, 6));
        assert!(taken(&mut calls, 1, 4));
    }

    #[test]
    fn what_may_have_been_forgotten_is_not_taken() {
        let mut calls = Taken::default();
        let newest = 10 + 3 * WINDOW;
        assert!(taken(&mut calls, 1, 10));
        assert!(taken(&mut calls, 1, newest));
        assert!(!taken(&mut calls, 1, 10));
        assert!(!taken(&mut calls, 1, newest - WINDOW));
        assert!(taken(&mut calls, 1, newest - WINDOW + 1));
        assert!(taken(&mut calls, 1, newest + WINDOW - 1));
        assert!(!taken(&mut calls, 1, newest));
        assert!(taken(&mut calls, 1, newest + 1));
    }

    #[test]
    fn a_new_process_counts_anew() {
        let mut calls = Taken::default();
        assert!(taken(&mut calls, 1, 10));
        assert!(taken(&mut calls, 2, 10));
        assert!(!taken(&mut calls, 2, 10));
    }

    #[test]
    fn what_may_be_repeated_is_always_taken() {
        let mut calls = Taken::default();
        for _ in 0..2 {
            assert!(calls.take(ReplicaId(2), 1, CallId(1), &Request::Read));
        }
    }
}
