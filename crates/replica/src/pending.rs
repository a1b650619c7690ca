//! Unanswered calls: waiting for a leader, forwarded, in the log, or waiting for a confirmation
//! round.

use std::collections::{BTreeMap, VecDeque};

use quorate_consensus::RoundId;
use quorate_coord::State;
use quorate_types::{LogIndex, ReplicaId, SessionKey, Time};

use crate::call::{CallId, Request, Response};
use crate::output::Output;
use crate::own_reply::OwnReplies;
use crate::peer::{PeerMessage, VITAL_BYTES_MAX};

/// Where a call came from, and its answer goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A client of this server.
    Local(CallId),
    /// A client of another server, which forwarded the call.
    Peer {
        /// That server.
        replica: ReplicaId,
        /// Its process.
        incarnation: u64,
        /// Its number for the call.
        call: CallId,
    },
}

/// A call that waits until a leader is known, or until this leader serves.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) origin: Origin,
    pub(crate) request: Request,
    pub(crate) deadline: Time,
}

/// A local call that was forwarded to the leader.
#[derive(Debug)]
pub(crate) struct Forwarded {
    pub(crate) leader: ReplicaId,
    pub(crate) request: Request,
    pub(crate) deadline: Time,
    /// That leader hands over, so it lives and will answer.
    pub(crate) outlasts_leader: bool,
}

/// A call that waits for a confirmation round.
#[derive(Debug)]
pub(crate) enum Confirming {
    KeepAlive {
        origin: Origin,
        session: SessionKey,
        seq: u64,
        /// Answer only after this entry is committed, which removes the session's silence mark.
        after: LogIndex,
    },
    /// A keep-alive that arrived while a command to end its session was in the log, not yet applied.
    /// It did not extend the session, so it must not succeed, even if that command is refused.
    Unheard {
        origin: Origin,
        session: SessionKey,
        seq: u64,
    },
    Read {
        origin: Origin,
        index: LogIndex,
    },
    SessionAge {
        origin: Origin,
        session: SessionKey,
    },
}

impl Confirming {
    pub(crate) fn origin(&self) -> Origin {
        match self {
            Self::KeepAlive { origin, .. }
            | Self::Unheard { origin, .. }
            | Self::Read { origin, .. }
            | Self::SessionAge { origin, .. } => *origin,
        }
    }
}

/// All unanswered calls of one replica.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    pub(crate) queued: VecDeque<Queued>,
    pub(crate) forwarded: BTreeMap<CallId, Forwarded>,
    /// At the leader: proposed in this term but not yet applied.
    pub(crate) proposed: BTreeMap<LogIndex, Origin>,
    /// At the leader: waiting for confirmation, in the order of rounds.
    pub(crate) confirming: VecDeque<(RoundId, Confirming)>,
    /// At the leader: confirmed keep-alives that wait for an entry to be committed.
    pub(crate) unmarking: BTreeMap<LogIndex, Vec<Confirming>>,
    /// Local reads whose read index is not yet applied here.
    pub(crate) reading: BTreeMap<LogIndex, Vec<(CallId, Time)>>,
    /// Answers to peers, sent together at the end of the step.
    answers: BTreeMap<(ReplicaId, u64), Vec<(CallId, Response)>>,
    /// Calls for the leader, sent together at the end of the step.
    pub(crate) forwards: Vec<(CallId, Request)>,
    /// Replies that this replica takes from its own apply.
    pub(crate) own_replies: OwnReplies,
}

/// Most bytes of calls or answers in one message, unless a single one is larger: frames are
/// limited, and lanes are shared.
pub(crate) const MESSAGE_BYTES_MAX: usize = 1024 * 1024;

/// Like [`split`], but vital items never go into a message that is too large for the vital lane.
fn split_by_lane<T>(
    all: Vec<T>,
    is_vital: impl Fn(&T) -> bool,
    size_bytes: impl Fn(&T) -> usize,
    mut send: impl FnMut(Vec<T>),
) {
    if all.iter().map(&size_bytes).sum::<usize>() <= VITAL_BYTES_MAX {
        return send(all);
    }
    let (vital, others) = all.into_iter().partition(is_vital);
    split(vital, VITAL_BYTES_MAX, &size_bytes, &mut send);
    split(others, MESSAGE_BYTES_MAX, size_bytes, send);
}

/// Splits a list into messages of limited size, in order.
pub(crate) fn split<T>(
    all: Vec<T>,
    bytes_max: usize,
    size_bytes: impl Fn(&T) -> usize,
    mut send: impl FnMut(Vec<T>),
) {
    let mut together = Vec::new();
    let mut bytes = 0;
    for one in all {
        let more = size_bytes(&one);
        if !together.is_empty() && bytes + more > bytes_max {
            send(std::mem::take(&mut together));
            bytes = 0;
        }
        bytes += more;
        together.push(one);
    }
    if !together.is_empty() {
        send(together);
    }
}

impl Pending {
    pub(crate) fn len(&self) -> usize {
        self.queued.len()
            + self.forwarded.len()
            + self.proposed.len()
            + self.confirming.len()
            + self.unmarking.values().map(Vec::len).sum::<usize>()
            + self.reading.values().map(Vec::len).sum::<usize>()
            + self.own_replies.len()
    }

    /// Answers a local call, or sends the answer to the server that forwarded the call.
    pub(crate) fn answer(&mut self, origin: Origin, response: Response, out: &mut Vec<Output>) {
        match origin {
            Origin::Local(call) => out.push(Output::Answer { call, response }),
            Origin::Peer {
                replica,
                incarnation,
                call,
            } => {
                self.answers
                    .entry((replica, incarnation))
                    .or_default()
                    .push((call, response));
            }
        }
    }

    /// The leader hands over. It knows which of the commands it has not appended, so they wait for
    /// its answer and do not end as unknown.
    pub(crate) fn note_handover(&mut self) {
        for forwarded in self.forwarded.values_mut() {
            forwarded.outlasts_leader = matches!(forwarded.request, Request::Propose(_));
        }
    }

    /// Queues the harmless calls to a leader again: a replaced connection may have lost them, or
    /// their answers. Commands are never repeated, since a restarted leader would not know them.
    pub(crate) fn repeat_forwarded(&mut self, leader: ReplicaId) {
        let repeated = self.forwarded.extract_if(.., |_, it| {
            it.leader == leader
                && matches!(
                    it.request,
                    Request::KeepAlive { .. } | Request::Read | Request::SessionAge { .. }
                )
        });
        self.queued.extend(repeated.map(|(call, it)| Queued {
            origin: Origin::Local(call),
            request: it.request,
            deadline: it.deadline,
        }));
    }

    /// Sends the gathered calls and answers.
    pub(crate) fn flush(
        &mut self,
        leader: Option<ReplicaId>,
        incarnation: u64,
        state: &State,
        out: &mut Vec<Output>,
    ) {
        for ((to, incarnation), answers) in std::mem::take(&mut self.answers) {
            split_by_lane(
                answers,
                |(_, response)| matches!(response, Response::KeptAlive { .. }),
                |(_, response)| response.size_bytes(),
                |answers| {
                    out.push(Output::Send {
                        to,
                        message: PeerMessage::Answers {
                            incarnation,
                            answers,
                        },
                    });
                },
            );
        }
        if !self.forwards.is_empty() {
            let calls = std::mem::take(&mut self.forwards);
            // Calls are gathered only while a leader is known. If it changes during the step, they
            // are taken back.
            let to = leader.expect("calls are forwarded to a known leader");
            split_by_lane(
                calls,
                |(_, request)| matches!(request, Request::KeepAlive { .. }),
                |(_, request)| request.size_bytes(),
                |calls| {
                    let message = if calls.iter().any(|(_, request)| request.has_request_id()) {
                        PeerMessage::ForwardAfter {
                            requests_applied: state.sessions().requests_applied(),
                            incarnation,
                            calls,
                        }
                    } else {
                        PeerMessage::Forward { incarnation, calls }
                    };
                    out.push(Output::Send { to, message });
                },
            );
        }
    }

    pub(crate) fn next_deadline(&self) -> Option<Time> {
        // All calls of a kind wait equally long, so the first is the oldest.
        let queued = self.queued.front().map(|queued| queued.deadline);
        let forwarded = self
            .forwarded
            .first_key_value()
            .map(|(_, forwarded)| forwarded.deadline);
        let reading = self
            .reading
            .values()
            .filter_map(|calls| calls.first())
            .map(|(_, deadline)| *deadline)
            .min();
        let own = self.own_replies.next_deadline();
        [queued, forwarded, reading, own]
            .into_iter()
            .flatten()
            .min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vital_items_travel_apart_from_large_ones() {
        let mut sent = Vec::new();
        let sizes = vec![200_000, 30_000, 30_000, 200_000, 30_000];
        split_by_lane(sizes, |it| *it == 30_000, |it| *it, |it| sent.push(it));
        assert_eq!(sent, [vec![30_000; 2], vec![30_000], vec![200_000; 2]]);
    }

    #[test]
    fn what_is_sent_together_is_split_by_size_and_keeps_its_order() {
        let sizes = vec![600_000, 400_000, 500_000, 3_000_000, 1, 2];
        let mut sent = Vec::new();
        split(
            sizes,
            MESSAGE_BYTES_MAX,
            |bytes| *bytes,
            |together| sent.push(together),
        );
        let meant = [
            vec![600_000, 400_000],
            vec![500_000],
            vec![3_000_000],
            vec![1, 2],
        ];
        assert_eq!(sent, meant);
    }
}
