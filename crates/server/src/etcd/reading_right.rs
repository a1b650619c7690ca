//! The right of a stream to go on reading keys. etcd checks it only when a watch begins, so a user
//! who is removed keeps reading there.

use quorate_coord::kv::{AuthStore, Blob, KeyRange, KvCaller};
use tonic::Status;

pub(super) struct ReadingRight {
    /// By its token or its certificate. The end of a token's life ends no stream.
    user: Option<String>,
    /// The revision of users and roles when the stream began.
    revision: u64,
    was_enabled: bool,
}

impl ReadingRight {
    /// Take `auth` before the stream's first check.
    pub(super) fn new(user: Option<String>, auth: &AuthStore) -> Self {
        Self {
            user,
            revision: auth.revision(),
            was_enabled: auth.is_enabled(),
        }
    }

    /// Checks keys that the stream is about to send. Clients take the error for a lost connection,
    /// so they ask again, and get etcd's refusal for those watches that they may no longer have.
    pub(super) fn check<'a>(
        &self,
        auth: &AuthStore,
        mut keys: impl Iterator<Item = &'a Blob>,
    ) -> Result<(), Status> {
        if !auth.is_enabled() || self.was_enabled && auth.revision() == self.revision {
            return Ok(());
        }
        let user = (self.user.clone()).filter(|user| auth.accepts_token_of(user, self.revision));
        let caller = user.map(|user| KvCaller {
            user,
            auth_revision: auth.revision(),
        });
        let may_read = |key: &Blob| {
            let range = KeyRange {
                key: key.clone(),
                ..KeyRange::default()
            };
            auth.check_range(caller.as_ref(), &range).is_ok()
        };
        match keys.all(may_read) {
            true => Ok(()),
            false => Err(Status::unavailable(
                "quorate: the caller's rights have changed",
            )),
        }
    }
}
