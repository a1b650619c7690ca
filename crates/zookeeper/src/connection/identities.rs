//! The identities of a connection, which ACLs are checked against. They are not Quorate's users.

use std::sync::Arc;

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_coord::tree::Id;

use crate::connection::{Closed, Peer};

/// Each write carries all identities, and `auth` copies them into ACLs.
const IDENTITIES_MAX: usize = 16;
const NAME_BYTES_MAX: usize = 256;

/// The identity that a `digest` login with `user:password` gives.
#[must_use]
pub fn digest_of(secret: &[u8]) -> Id {
    let secret = String::from_utf8_lossy(secret);
    let hash = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes()));
    Id::new("digest", &format!("{}:{hash}", user_of(&secret)))
}

fn user_of(name: &str) -> &str {
    name.split_once(':').map_or(name, |(user, _)| user)
}

/// An identity without a digest's hash, followed by `suffix` instead.
pub(super) fn without_hash(id: &Id, suffix: &str) -> Id {
    match &*id.scheme {
        "digest" => Id::new("digest", &format!("{}{suffix}", user_of(&id.name))),
        _ => id.clone(),
    }
}

pub(super) fn of_peer(peer: &Peer) -> Arc<[Id]> {
    let address = Id::new("ip", &peer.address.ip().to_canonical().to_string());
    let subject = peer.subject.iter().map(|subject| Id::new("x509", subject));
    std::iter::once(address).chain(subject).collect()
}

/// Adds a login. A wrong password is no error: it gives an identity that no ACL names.
pub(super) fn log_in(
    ids: &mut Arc<[Id]>,
    super_user: Option<&Id>,
    scheme: &str,
    secret: &[u8],
) -> Result<(), Closed> {
    if scheme != "digest" {
        // The connection has had these from its start.
        let is_known = ids.iter().any(|id| &*id.scheme == scheme);
        let unsupported = Closed::Unsupported("a login by another scheme than digest");
        return if is_known { Ok(()) } else { Err(unsupported) };
    }
    let login = digest_of(secret);
    if ids.contains(&login) {
        return Ok(());
    }
    if ids.len() >= IDENTITIES_MAX || login.name.len() > NAME_BYTES_MAX {
        let what = "more than 16 identities, or one of more than 256 bytes";
        return Err(Closed::Unsupported(what));
    }
    let unbound = (super_user == Some(&login)).then(|| Id::new(Id::SUPER, ""));
    *ids = ids.iter().cloned().chain(unbound).chain([login]).collect();
    Ok(())
}
