//! The logins of the console. A signed token cannot be taken back, so a browser trades it for one
//! that this process remembers: that one ends at "Log out", and reads only `/api/`.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use axum::http::{HeaderMap, Request};
use quorate_coord::kv::AuthStore;

use crate::http::headers::TOKEN;
use crate::lock;

const IDLE_MAX: Duration = Duration::from_hours(12);
/// For each user, so that nobody can end another's login.
const LOGINS_MAX: usize = 32;

struct Login {
    user: String,
    /// The revision of users and roles at the login.
    revision: u64,
    used_at: Instant,
}

/// By the hash of the token, so that the time of a look-up says nothing about it.
static LOGINS: Mutex<BTreeMap<[u8; 32], Login>> = Mutex::new(BTreeMap::new());

fn key_of(token: &[u8]) -> [u8; 32] {
    blake3::hash(token).into()
}

/// Returns the new token.
pub(crate) fn open(user: &str, auth: &AuthStore) -> std::io::Result<String> {
    let random = blake3::Hash::from(crate::clock::random_bytes::<32>()?);
    let (token, mut logins) = (format!("c1.{random}"), lock(&LOGINS));
    logins.retain(|_, login| login.used_at.elapsed() < IDLE_MAX);
    let own = logins.iter().filter(|(_, login)| login.user == user);
    let oldest = own.clone().min_by_key(|(_, login)| login.used_at);
    if let Some(key) = oldest
        .filter(|_| own.count() >= LOGINS_MAX)
        .map(|(key, _)| *key)
    {
        logins.remove(&key);
    }
    let login = Login {
        user: user.to_owned(),
        revision: auth.revision(),
        used_at: Instant::now(),
    };
    logins.insert(key_of(token.as_bytes()), login);
    Ok(token)
}

pub(crate) fn close(headers: &HeaderMap) {
    if let Some(token) = headers.get(&TOKEN) {
        lock(&LOGINS).remove(&key_of(token.as_bytes()));
    }
}

/// The user whose login a request for the console's data shows.
pub(super) fn user_of<B>(request: &Request<B>, auth: &AuthStore) -> Option<String> {
    let path = request.uri().path();
    // A login must not beget another, which would outlive it.
    let is_for_console = path.starts_with("/api/") && path != "/api/v1/login";
    let token = request.headers().get(&TOKEN).filter(|_| is_for_console)?;
    let mut logins = lock(&LOGINS);
    let login = logins.get_mut(&key_of(token.as_bytes()))?;
    let is_valid =
        login.used_at.elapsed() < IDLE_MAX && auth.accepts_token_of(&login.user, login.revision);
    is_valid.then(|| {
        login.used_at = Instant::now();
        login.user.clone()
    })
}
