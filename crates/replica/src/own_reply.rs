//! Replies that are too large to send between servers.
//!
//! A transaction may read megabytes. The leader then answers only with the entry's index, and the
//! asking server takes the outcome from its own apply, which has the same result
//! (docs/internals/consensus.md#calls-at-a-follower).

use std::collections::BTreeMap;

use quorate_coord::{Outcome, Reply};
use quorate_types::{LogIndex, Time};

use crate::call::{CallId, Response};
use crate::output::Output;

/// Largest outcome, in bytes, that is sent between servers. It delays other messages no more than
/// an append does.
pub(crate) const CARRIED_BYTES_MAX: usize = 256 * 1024;
/// Most bytes of outcomes kept for answers that may be on their way. The oldest are dropped first,
/// and their calls end as unknown.
const KEPT_BYTES_MAX: usize = 256 * 1024 * 1024;

/// An outcome that the leader's answer to a forwarded call may refer to.
#[derive(Debug)]
struct Kept {
    outcome: Outcome,
    bytes: usize,
    /// The last call that had been forwarded when its entry was applied.
    last_forwarded: CallId,
}

/// Large outcomes, and the calls that wait for them.
///
/// # Invariants
/// - `bytes` is the total size of `kept`.
/// - No index is in both maps.
#[derive(Debug, Default)]
pub(crate) struct OwnReplies {
    /// Applied here, while the leader's answer may be on its way.
    kept: BTreeMap<LogIndex, Kept>,
    bytes: usize,
    /// Answered by the leader, but not yet applied here.
    awaited: BTreeMap<LogIndex, (CallId, Time)>,
}

fn size_bytes(outcome: &Outcome) -> usize {
    outcome.as_ref().map_or(0, Reply::size_bytes)
}

/// Whether an outcome is too large to send to another server.
pub(crate) fn is_large(outcome: &Outcome) -> bool {
    size_bytes(outcome) > CARRIED_BYTES_MAX
}

impl OwnReplies {
    pub(crate) fn len(&self) -> usize {
        self.awaited.len()
    }

    /// An entry was applied that this replica did not propose. `last_forwarded` is the last call
    /// that waits for the leader's answer.
    pub(crate) fn applied(
        &mut self,
        index: LogIndex,
        outcome: Outcome,
        last_forwarded: Option<CallId>,
        out: &mut Vec<Output>,
    ) {
        if let Some((call, _)) = self.awaited.remove(&index) {
            let response = Response::Applied { outcome, index };
            out.push(Output::Answer { call, response });
        } else if is_large(&outcome) {
            let Some(last_forwarded) = last_forwarded else {
                return out.push(Output::FreeOutcome(outcome));
            };
            let bytes = match &outcome {
                // Short keys take more memory than their encoding.
                Ok(Reply::Kv { reply, .. }) => reply.memory_bytes(),
                _ => size_bytes(&outcome),
            };
            self.kept.insert(
                index,
                Kept {
                    outcome,
                    bytes,
                    last_forwarded,
                },
            );
            self.bytes += bytes;
            while self.bytes > KEPT_BYTES_MAX && self.kept.len() > 1 {
                self.drop_oldest(out);
            }
        }
    }

    /// The leader answered that a call's entry is at `index`. `applied` is the last index applied
    /// here.
    pub(crate) fn answered(
        &mut self,
        call: CallId,
        index: LogIndex,
        (applied, deadline): (LogIndex, Time),
        out: &mut Vec<Output>,
    ) {
        if index > applied {
            self.awaited.insert(index, (call, deadline));
            return;
        }
        let response = match self.kept.remove(&index) {
            Some(Kept { outcome, bytes, .. }) => {
                self.bytes -= bytes;
                Response::Applied { outcome, index }
            }
            // Not kept: it came with a snapshot, for example, or was dropped to save memory.
            None => Response::Unknown,
        };
        out.push(Output::Answer { call, response });
    }

    /// Drops the outcomes that no waiting call can have caused. `first_forwarded` is the first call
    /// that waits for the leader's answer. A busy server always has one, and would otherwise
    /// collect the outcomes of all other servers' clients.
    pub(crate) fn drop_unclaimed(
        &mut self,
        first_forwarded: Option<CallId>,
        out: &mut Vec<Output>,
    ) {
        while let Some((_, oldest)) = self.kept.first_key_value()
            && first_forwarded.is_none_or(|call| call > oldest.last_forwarded)
        {
            self.drop_oldest(out);
        }
    }

    fn drop_oldest(&mut self, out: &mut Vec<Output>) {
        let (_, oldest) = self.kept.pop_first().expect("the caller saw one");
        self.bytes -= oldest.bytes;
        out.push(Output::FreeOutcome(oldest.outcome));
    }

    /// A snapshot replaced the state at `index`, so the outcomes of entries up to there are
    /// unknown.
    pub(crate) fn skipped_to(&mut self, index: LogIndex, out: &mut Vec<Output>) {
        self.give_up(|at, _| at <= index, out);
    }

    /// Ends calls that have waited too long.
    pub(crate) fn time_out(&mut self, now: Time, out: &mut Vec<Output>) {
        self.give_up(|_, deadline| deadline <= now, out);
    }

    fn give_up(&mut self, is_over: impl Fn(LogIndex, Time) -> bool, out: &mut Vec<Output>) {
        let over = self
            .awaited
            .extract_if(.., |index, (_, deadline)| is_over(*index, *deadline));
        out.extend(over.map(|(_, (call, _))| Output::Answer {
            call,
            response: Response::Unknown,
        }));
    }

    pub(crate) fn next_deadline(&self) -> Option<Time> {
        self.awaited.values().map(|(_, deadline)| *deadline).min()
    }

    pub(crate) fn check_invariants(&self, applied: LogIndex) {
        assert_eq!(
            self.bytes,
            self.kept.values().map(|it| it.bytes).sum::<usize>(),
            "the sizes of kept outcomes do not add up"
        );
        assert!(
            self.awaited.keys().all(|index| *index > applied),
            "a call waits for an entry that is already applied: {:?}",
            self.awaited
        );
    }
}

#[cfg(test)]
mod tests {
    use quorate_coord::kv::{KeyValue, KvOpReply};

    use super::*;

    fn outcome(bytes: usize) -> Outcome {
        let prev_kv = Some(KeyValue {
            value: vec![7; bytes].into(),
            ..KeyValue::default()
        });
        Ok(Reply::Kv {
            revision: 2,
            reply: Box::new(KvOpReply::Put { prev_kv }),
        })
    }

    fn answered(replies: &mut OwnReplies, index: u64, applied: u64) -> Vec<Output> {
        let mut out = Vec::new();
        let until = (LogIndex(applied), Time(100));
        replies.answered(CallId(1), LogIndex(index), until, &mut out);
        replies.check_invariants(LogIndex(applied));
        out
    }

    fn is_answered(out: &[Output], meant: &Response) -> bool {
        matches!(out, [Output::Answer { call: CallId(1), response }] if response == meant)
    }

    #[test]
    fn outcome_is_taken_from_an_apply_before_the_answer_or_after_it() {
        let large = outcome(CARRIED_BYTES_MAX);
        let meant = |index| Response::Applied {
            outcome: outcome(CARRIED_BYTES_MAX),
            index: LogIndex(index),
        };
        let mut replies = OwnReplies::default();
        let mut out = Vec::new();
        replies.applied(LogIndex(5), large.clone(), Some(CallId(1)), &mut out);
        assert!(out.is_empty(), "{out:?}");
        assert!(is_answered(&answered(&mut replies, 5, 6), &meant(5)));
        assert!(answered(&mut replies, 7, 6).is_empty());
        assert_eq!(replies.len(), 1);
        replies.applied(LogIndex(7), large, Some(CallId(1)), &mut out);
        assert!(is_answered(&out, &meant(7)));
        assert_eq!(replies.len(), 0);
    }

    #[test]
    fn outcome_that_is_not_to_be_had_here_ends_as_unknown() {
        let mut replies = OwnReplies::default();
        // Small outcomes are sent, and without a waiting call nothing is kept.
        let mut out = Vec::new();
        replies.applied(LogIndex(5), outcome(10), Some(CallId(1)), &mut out);
        replies.applied(LogIndex(6), outcome(CARRIED_BYTES_MAX), None, &mut out);
        assert!(matches!(out.drain(..).as_slice(), [Output::FreeOutcome(_)]));
        for index in [5, 6] {
            assert!(is_answered(
                &answered(&mut replies, index, 6),
                &Response::Unknown
            ));
        }
        assert!(answered(&mut replies, 9, 6).is_empty());
        replies.skipped_to(LogIndex(9), &mut out);
        assert!(is_answered(&out, &Response::Unknown));
        out.clear();
        assert!(answered(&mut replies, 9, 6).is_empty());
        assert_eq!(replies.next_deadline(), Some(Time(100)));
        replies.time_out(Time(99), &mut out);
        assert!(out.is_empty(), "{out:?}");
        replies.time_out(Time(100), &mut out);
        assert!(is_answered(&out, &Response::Unknown));
    }

    #[test]
    fn an_outcome_is_kept_only_until_the_calls_before_it_are_answered() {
        let (mut replies, mut out) = (OwnReplies::default(), Vec::new());
        for (index, last) in [(5, 10), (6, 20)] {
            let large = outcome(CARRIED_BYTES_MAX);
            replies.applied(LogIndex(index), large, Some(CallId(last)), &mut out);
        }
        let freed = [10, 11, 20, 21].map(|first| {
            replies.drop_unclaimed(Some(CallId(first)), &mut out);
            replies.check_invariants(LogIndex(6));
            out.len()
        });
        assert_eq!(freed, [0, 1, 1, 2]);
    }

    #[test]
    fn kept_outcomes_are_bounded_in_bytes() {
        let mut replies = OwnReplies::default();
        let mut out = Vec::new();
        for index in 1..=5 {
            let large = outcome(KEPT_BYTES_MAX / 4);
            replies.applied(LogIndex(index), large, Some(CallId(1)), &mut out);
            replies.check_invariants(LogIndex(index));
        }
        assert!(replies.bytes <= KEPT_BYTES_MAX);
        assert!(is_answered(
            &answered(&mut replies, 1, 5),
            &Response::Unknown
        ));
        assert!(!is_answered(
            &answered(&mut replies, 5, 5),
            &Response::Unknown
        ));
        replies.drop_unclaimed(None, &mut out);
        assert_eq!(out.len(), 4, "all but the answered one are freed elsewhere");
        replies.check_invariants(LogIndex(5));
    }
}
