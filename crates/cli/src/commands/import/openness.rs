//! No import leaves keys more open than they were. etcd's API gives no password away, so users
//! cannot be carried over: the destination must be closed before the first key is copied.

use std::time::Duration;

use quorate_client::kv::{KeyRange, Kv, Read};

use crate::exit::{Code, Failure};

/// Both sides have just answered, so silence means a refused handshake.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// What a side asks of a reader, the least first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Demand {
    Nothing,
    Certificate,
    User,
}

async fn serves(kv: &Kv) -> bool {
    let read = kv.range(Read::of(KeyRange::all()).limit(1).keys_only());
    matches!(tokio::time::timeout(PROBE_TIMEOUT, read).await, Ok(Ok(_)))
}

impl Demand {
    /// Neither client logs in. Only the second shows a certificate, if the operator has given one.
    pub(super) async fn of(anonymous: &Kv, certified: &Kv) -> Self {
        match tokio::join!(serves(anonymous), serves(certified)) {
            (true, _) => Self::Nothing,
            (false, true) => Self::Certificate,
            (false, false) => Self::User,
        }
    }

    /// `self` is the source's.
    pub(super) fn check_destination(self, destination: Self) -> Result<(), Failure> {
        let (asked, remedy) = match self {
            _ if destination >= self => return Ok(()),
            Self::User => (
                "a user",
                "create its users and roles there with `etcdctl`, run `etcdctl auth enable`, and give --to-user",
            ),
            _ => ("a certificate", "make the destination ask for one too"),
        };
        let message = format!(
            "the source asks readers for {asked} and the destination does not, so the copy would be more open than its source"
        );
        let hint = format!(
            "nothing was copied; {remedy}. If you have closed the source only to stop its writers, give --source-was-open"
        );
        Err(Failure::new(Code::Conflict, message).with_hint(hint))
    }
}
