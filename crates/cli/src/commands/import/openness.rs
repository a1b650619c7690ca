//! No import leaves keys more open than they were. etcd's API gives no password away, so users
//! cannot be carried over: the destination must be closed before the first key is copied.

use std::time::Duration;

use quorate_client::ErrorKind;
use quorate_client::kv::{KeyRange, Kv, Read};

use crate::exit::{Code, Failure};

/// Both sides have just answered, so silence means a refused handshake.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// What a side asks of a reader.
#[derive(Clone, Copy, Debug)]
pub(super) struct Demand {
    certificate: bool,
    user: bool,
}

/// Whether a side serves a reader, or `None` if it gives no answer.
async fn serves(kv: &Kv) -> Option<bool> {
    let read = kv.range(Read::of(KeyRange::all()).limit(1).keys_only());
    let Err(error) = tokio::time::timeout(PROBE_TIMEOUT, read).await.ok()? else {
        return Some(true);
    };
    let is_refusal = *error.kind() == ErrorKind::Denied
        || anyhow::Chain::new(&error).any(|cause| cause.to_string().contains("etcdserver: "));
    is_refusal.then_some(false)
}

impl Demand {
    /// Neither client has a login. Only the second shows a certificate, if the operator has given
    /// one.
    pub(super) async fn of(anonymous: &Kv, certified: &Kv) -> Result<Self, Failure> {
        // The certificate may name a user. A wrong login passes only while authentication is off.
        let stranger = certified.clone().with_user("quorate-import-probe", "none");
        let (to_anonymous, to_stranger) = tokio::join!(serves(anonymous), serves(&stranger));
        let Some(is_open) = to_stranger else {
            let message = "cannot find out whom both sides let in, because one does not answer";
            return Err(Failure::new(Code::Unavailable, message).with_hint("try again"));
        };
        Ok(Self {
            certificate: to_anonymous.is_none(),
            user: !is_open,
        })
    }

    /// `self` is the source's.
    pub(super) fn check_destination(self, destination: Self) -> Result<(), Failure> {
        let (asked, remedy) = if self.user && !destination.user {
            (
                "a user",
                "create its users and roles there with `etcdctl`, run `etcdctl auth enable`, and give --to-user",
            )
        } else if self.certificate && !destination.certificate {
            ("a certificate", "make the destination ask for one too")
        } else {
            return Ok(());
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
