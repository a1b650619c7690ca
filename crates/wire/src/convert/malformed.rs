//! The malformed items of a node's batches. Each is refused alone: a node repeats a batch until it
//! is answered, so one bad item would otherwise hold up all its groups for good.

use std::sync::{Arc, Mutex, MutexGuard};

use super::stream::sift_up;
use super::{Convert, Decoded, batch_size};
use crate::api::{ApiError, NodeDown, NodeUp, RequestDone, SessionDown};
use crate::proto;

/// The items that were taken out of one batch, by their positions in it.
#[derive(Debug, Default)]
pub(crate) struct Malformed(Vec<(u32, ApiError)>);

impl Malformed {
    /// Returns the well-formed items of a batch, and keeps the errors of the others.
    pub(super) fn sift<T: Convert<M>, M>(&mut self, what: &str, items: Vec<M>) -> Decoded<Vec<T>> {
        batch_size(what, items.len())?;
        let mut decoded = Vec::with_capacity(items.len());
        for (position, item) in (0..).zip(items) {
            match T::decode(item) {
                Ok(item) => decoded.push(item),
                Err(error) => self.0.push((position, error)),
            }
        }
        Ok(decoded)
    }

    /// Fails with the first item's error.
    pub(super) fn check(self) -> Decoded<()> {
        (self.0.into_iter().next()).map_or(Ok(()), |(_, error)| Err(error))
    }

    /// Turns the answer to the sifted batch into the answer to the batch that was sent.
    pub(crate) fn restore(&self, mut done: RequestDone) -> RequestDone {
        // How many well-formed items precede each malformed one.
        let preceding: Vec<u32> = (0..).zip(&self.0).map(|(n, (at, _))| at - n).collect();
        for (position, _) in &mut done.refused {
            let skipped = preceding.partition_point(|count| count <= position);
            *position += u32::try_from(skipped).expect("a batch has a limit");
        }
        done.refused.extend(self.0.iter().cloned());
        done.refused.sort_by_key(|(position, _)| *position);
        done
    }
}

/// The last request of a stream that had malformed items. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct MalformedRequests(Arc<Mutex<Option<Sifted>>>);

struct Sifted {
    request_seq: u64,
    malformed: Malformed,
    is_answered: bool,
}

impl MalformedRequests {
    fn lock(&self) -> MutexGuard<'_, Option<Sifted>> {
        self.0.lock().expect("no holder of this lock panics")
    }

    /// Decodes a message from the node, without the malformed items of its batch.
    pub(crate) fn sift(&self, up: proto::NodeUp) -> Decoded<NodeUp> {
        let mut malformed = Malformed::default();
        let up = sift_up(up, &mut malformed)?;
        let (NodeUp::Contend { request_seq, .. }
        | NodeUp::Withdraw { request_seq, .. }
        | NodeUp::Report { request_seq, .. }) = up
        else {
            return Ok(up);
        };
        let mut last = self.lock();
        let is_other_open = |last: &Sifted| last.request_seq != request_seq && !last.is_answered;
        if last.as_ref().is_some_and(is_other_open) {
            // A correct node has one request at a time.
            malformed.check()?;
        } else {
            *last = (!malformed.0.is_empty()).then_some(Sifted {
                request_seq,
                malformed,
                is_answered: false,
            });
        }
        Ok(up)
    }

    /// Adds the malformed items to the answer of their request.
    pub(crate) fn restore(&self, down: SessionDown) -> SessionDown {
        let SessionDown::Plain(NodeDown::RequestDone {
            request_seq,
            mut outcome,
        }) = down
        else {
            return down;
        };
        let mut last = self.lock();
        if let Some(last) = last.as_mut().filter(|last| last.request_seq == request_seq) {
            last.is_answered = true;
            outcome = outcome.map(|done| last.malformed.restore(done));
        }
        SessionDown::Plain(NodeDown::RequestDone {
            request_seq,
            outcome,
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Revision;

    use super::*;
    use crate::api::ApiErrorKind::{self, Invalid, UnknownGroup};

    fn withdraw(request_seq: u64, groups: &[&str]) -> proto::NodeUp {
        let groups = groups.iter().map(|name| (*name).to_owned()).collect();
        let withdraw = proto::Withdraw {
            request_seq,
            groups,
        };
        proto::NodeUp {
            message: Some(proto::node_up::Message::Withdraw(withdraw)),
        }
    }

    fn answer(
        requests: &MalformedRequests,
        request_seq: u64,
        unknown: &[u32],
    ) -> Vec<(u32, ApiErrorKind)> {
        let error = ApiError::new(UnknownGroup, "no such group");
        let outcome = Ok(RequestDone {
            revision: Revision(1),
            refused: unknown.iter().map(|at| (*at, error.clone())).collect(),
        });
        let done = NodeDown::RequestDone {
            request_seq,
            outcome,
        };
        match requests.restore(SessionDown::Plain(done)).into_plain() {
            Some(NodeDown::RequestDone { outcome, .. }) => {
                let refused = outcome.unwrap().refused.into_iter();
                refused.map(|(at, error)| (at, error.kind)).collect()
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn refusals_have_the_positions_of_the_batch_that_was_sent() {
        let requests = MalformedRequests::default();
        let sifted = requests.sift(withdraw(1, &["", "a", "b", "\n", "", "c"]));
        assert!(matches!(sifted, Ok(NodeUp::Withdraw { groups, .. }) if groups.len() == 3));
        let expected = [
            (0, Invalid),
            (2, UnknownGroup),
            (3, Invalid),
            (4, Invalid),
            (5, UnknownGroup),
        ];
        assert_eq!(answer(&requests, 1, &[1, 2]), expected);
        assert_eq!(answer(&requests, 1, &[1, 2]), expected, "it was sent twice");
        requests.sift(withdraw(2, &["a"])).unwrap();
        assert_eq!(answer(&requests, 2, &[0]), [(0, UnknownGroup)]);
    }

    #[test]
    fn second_malformed_request_before_the_answer_to_the_first_is_an_error() {
        let requests = MalformedRequests::default();
        requests.sift(withdraw(1, &["", "a"])).unwrap();
        requests.sift(withdraw(2, &["a"])).unwrap();
        assert!(requests.sift(withdraw(3, &["a", ""])).is_err());
        assert_eq!(answer(&requests, 1, &[]), [(0, Invalid)]);
    }
}
