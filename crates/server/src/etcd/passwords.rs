//! Hashes and compares passwords with bcrypt. Each costs as much as a thousand puts, so they have
//! a class of their own. etcd's clients log in for each stream of keep-alives, so one user's
//! logins must not hold up another's.
//!
//! A password in clear text never leaves this process, and is never logged.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use base64::prelude::{BASE64_STANDARD, Engine};
use quorate_coord::kv::Secret;
use quorate_types::Principal;
use tonic::Status;

use crate::admission::{Admission, Origin};
use crate::lock;
use crate::tasks;

/// bcrypt ignores the rest of a longer password.
const PASSWORD_BYTES_MAX: usize = 72;
/// A login with a client's hash of a higher cost would hold up all others for seconds.
const HASHED_COST_MAX: u32 = 15;
const VERIFIED_MAX: usize = 65_536;
/// After a wrong password, a user's logins all queue for this long. Otherwise a guesser could take
/// each wait for a failure, and try passwords without paying for bcrypt.
const DISTRUST_TIME: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct Passwords {
    cost: u32,
    token_ttl: Duration,
    admission: Arc<Admission>,
    /// Compared with the password of an unknown user, so that the time taken does not reveal which
    /// users exist.
    nobody: Arc<OnceLock<Secret>>,
    verified: Arc<Verified>,
}

impl Passwords {
    pub(super) fn new(cost: u32, token_ttl: Duration, admission: Arc<Admission>) -> Self {
        Self {
            cost,
            token_ttl,
            admission,
            nobody: Arc::default(),
            verified: Arc::default(),
        }
    }

    pub(super) fn token_ttl(&self) -> Duration {
        self.token_ttl
    }

    /// What to store for a new password: the client's hash in base64 if it sent one, else ours.
    ///
    /// # Errors
    /// The hash is not bcrypt's, or its cost is too high. Without one, as [`hash`](Self::hash).
    pub(super) async fn choose(
        &self,
        origin: &Origin,
        password: String,
        hashed: &str,
    ) -> Result<Secret, Status> {
        if hashed.is_empty() {
            return self.hash(origin, password).await;
        }
        let decoded = BASE64_STANDARD.decode(hashed).unwrap_or_default();
        let cost_max = HASHED_COST_MAX.max(self.cost);
        let text = std::str::from_utf8(&decoded)
            .ok()
            .filter(|it| it.is_ascii());
        match text.map(str::parse::<bcrypt::HashParts>) {
            Some(Ok(parts)) if (4..=cost_max).contains(&parts.get_cost()) => {
                Ok(Secret::from(decoded.as_slice()))
            }
            _ => Err(Status::invalid_argument(format!(
                "quorate: `hashedPassword` must be a bcrypt hash with a cost from 4 to {cost_max}, \
                 in base64; or send `password` instead"
            ))),
        }
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// The password is too long, or too many requests wait.
    async fn hash(&self, origin: &Origin, password: String) -> Result<Secret, Status> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(Status::invalid_argument(format!(
                "bcrypt: password length exceeds {PASSWORD_BYTES_MAX} bytes"
            )));
        }
        let cost = self.cost;
        self.aside(origin, None, move || hash(&password, cost))
            .await
    }

    /// Whether the password has the stored hash; false for `None`.
    pub(super) async fn matches(
        &self,
        origin: &Origin,
        user: &str,
        password: String,
        stored: Option<Secret>,
    ) -> Result<bool, Status> {
        let Some(stored) = stored else {
            let (cost, nobody) = (self.cost, Arc::clone(&self.nobody));
            let compare = move || verify(&password, nobody.get_or_init(|| hash("", cost)));
            return self.aside(origin, None, compare).await.map(|_| false);
        };
        if self.verified.may_skip_queue(&password, &stored) {
            return Ok(true);
        }
        let verified = Arc::clone(&self.verified);
        self.aside(origin, Some(user), move || {
            verified.verify(&password, &stored)
        })
        .await
    }

    /// All work for no existing user has one share, or each new name would get its own.
    async fn aside<T: Send + 'static>(
        &self,
        origin: &Origin,
        user: Option<&str>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Status> {
        let user = user
            .and_then(|it| Principal::new(it).ok())
            .unwrap_or_else(crate::tls::anonymous);
        let permit = self.admission.admit_login(origin, &user).await?;
        let done = tasks::spawn_blocking(move || {
            let _permit = permit;
            work()
        });
        done.await
            .map_err(|_| Status::internal("quorate: hashing failed; see the server's log"))
    }
}

/// Digests of the passwords that have matched, each with its stored hash. When a server restarts,
/// all its clients log in elsewhere, and their leases would not outlast a bcrypt for each.
#[derive(Default)]
struct Verified(Mutex<BTreeMap<[u8; 32], Known>>);

struct Known {
    digest: blake3::Hash,
    failed_at: Option<Instant>,
}

impl Verified {
    fn key_and_digest(password: &str, stored: &Secret) -> ([u8; 32], blake3::Hash) {
        let key = blake3::hash(stored.as_bytes()).into();
        (key, blake3::keyed_hash(&key, password.as_bytes()))
    }

    fn may_skip_queue(&self, password: &str, stored: &Secret) -> bool {
        let (key, digest) = Self::key_and_digest(password, stored);
        lock(&self.0).get_mut(&key).is_some_and(|known| {
            if known.digest != digest {
                known.failed_at = Some(Instant::now());
                return false;
            }
            known
                .failed_at
                .is_none_or(|at| at.elapsed() > DISTRUST_TIME)
        })
    }

    fn verify(&self, password: &str, stored: &Secret) -> bool {
        let (key, digest) = Self::key_and_digest(password, stored);
        if lock(&self.0)
            .get(&key)
            .is_some_and(|it| it.digest == digest)
        {
            return true;
        }
        let matches = verify(password, stored);
        if matches {
            let (mut all, failed_at) = (lock(&self.0), None);
            if all.len() == VERIFIED_MAX {
                all.clear();
            }
            all.insert(key, Known { digest, failed_at });
        }
        matches
    }
}

fn verify(password: &str, stored: &Secret) -> bool {
    let stored = std::str::from_utf8(stored.as_bytes());
    stored.is_ok_and(|stored| bcrypt::verify(password, stored).unwrap_or(false))
}

fn hash(password: &str, cost: u32) -> Secret {
    let hash = bcrypt::hash(password, cost).expect("the configuration's cost is within bounds");
    Secret::from(hash.as_bytes())
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;
    use crate::admission::memory::Memory;
    use crate::metrics::Metrics;

    fn start() -> Passwords {
        let admission = Admission::new(
            Arc::new(Metrics::new("1")),
            Arc::new(Memory::with_limit(None)),
        );
        Passwords::new(4, Duration::ZERO, Arc::new(admission))
    }

    #[tokio::test]
    async fn a_login_passes_a_flood_under_many_names() {
        let passwords = start();
        let login = async |user: String, stored| {
            passwords
                .matches(&Origin::SERVER, &user, String::new(), stored)
                .await
        };
        let flood =
            futures_util::future::join_all((0..1_000).map(|n| login(format!("u{n}"), None)));
        let mut flood = std::pin::pin!(tokio::task::unconstrained(flood));
        assert!((&mut flood).now_or_never().is_none());
        tokio::select! {
            biased;
            _ = flood => panic!("the flood went first"),
            quiet = login("app".into(), Some(hash("", 4))) => assert!(quiet.is_ok()),
        }
    }

    #[tokio::test]
    async fn a_password_of_which_only_a_part_would_count_is_refused() {
        let passwords = start();
        let longest = "x".repeat(PASSWORD_BYTES_MAX);
        assert!(
            passwords
                .hash(&Origin::SERVER, longest.clone())
                .await
                .is_ok()
        );
        let refused = passwords
            .hash(&Origin::SERVER, longest + "y")
            .await
            .unwrap_err();
        assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    }

    #[tokio::test]
    async fn a_clients_hash_is_stored_if_it_is_a_usable_one() {
        let passwords = start();
        let choose = async |text: &[u8]| {
            let hashed = BASE64_STANDARD.encode(text);
            passwords
                .choose(&Origin::SERVER, String::new(), &hashed)
                .await
        };
        let theirs = hash("secret", 4);
        assert_eq!(choose(theirs.as_bytes()).await.unwrap(), theirs);
        let costly = [b"$2b$31", &theirs.as_bytes()[6..]].concat();
        assert!(choose(&costly).await.is_err() && choose(b"secret").await.is_err());
    }

    #[tokio::test]
    async fn a_password_matches_its_own_hash_only() {
        let passwords = start();
        let hash = passwords
            .hash(&Origin::SERVER, "secret".to_owned())
            .await
            .unwrap();
        let matches = async |password: &str, stored: Option<&Secret>| {
            passwords
                .matches(&Origin::SERVER, "u", password.to_owned(), stored.cloned())
                .await
                .unwrap()
        };
        assert!(matches("secret", Some(&hash)).await);
        assert!(passwords.verified.may_skip_queue("secret", &hash));
        assert!(!matches("Secret", Some(&hash)).await);
        assert!(matches("secret", Some(&hash)).await);
        assert!(!matches("secret", Some(&super::hash("changed", 4))).await);
        assert!(
            lock(&passwords.verified.0)
                .values()
                .all(|it| it.failed_at.is_some())
        );
        assert!(!matches("", None).await, "nobody has no password");
        // Hashes written by Go's bcrypt: those moved over from etcd still work.
        let of_etcd = b"$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW".as_slice();
        assert!(matches("U*U", Some(&Secret::from(of_etcd))).await);
        assert!(!matches("U*V", Some(&Secret::from(of_etcd))).await);
        assert!(!matches("x", Some(&Secret::from(b"no hash".as_slice()))).await);
    }
}
