//! Hashes and compares passwords with bcrypt. Each costs as much as a thousand puts, so they are
//! admitted like range reads. etcd's clients log in for each stream of keep-alives, so one user's
//! logins must not hold up another's.
//!
//! A password in clear text never leaves this process, and is never logged.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_coord::kv::Secret;
use quorate_types::Principal;
use tonic::Status;

use super::errors;
use crate::admission::Admission;

/// bcrypt ignores the rest of a longer password.
const PASSWORD_BYTES_MAX: usize = 72;

#[derive(Clone)]
pub(super) struct Passwords {
    cost: u32,
    token_ttl: Duration,
    admission: Arc<Admission>,
    /// Compared with the password of an unknown user, so that the time taken does not reveal which
    /// users exist.
    nobody: Arc<OnceLock<Secret>>,
}

impl Passwords {
    pub(super) fn new(cost: u32, token_ttl: Duration, admission: Arc<Admission>) -> Self {
        Self {
            cost,
            token_ttl,
            admission,
            nobody: Arc::default(),
        }
    }

    pub(super) fn token_ttl(&self) -> Duration {
        self.token_ttl
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// The password is too long, or too many requests wait.
    pub(super) async fn hash(&self, user: &str, password: String) -> Result<Secret, Status> {
        if password.len() > PASSWORD_BYTES_MAX {
            return Err(Status::invalid_argument(format!(
                "bcrypt: password length exceeds {PASSWORD_BYTES_MAX} bytes"
            )));
        }
        let cost = self.cost;
        self.aside(user, move || hash(&password, cost)).await
    }

    /// Whether the password has the stored hash; false for `None`.
    pub(super) async fn matches(
        &self,
        user: &str,
        password: String,
        stored: Option<Secret>,
    ) -> Result<bool, Status> {
        let (cost, nobody) = (self.cost, Arc::clone(&self.nobody));
        self.aside(user, move || {
            let is_somebody = stored.is_some();
            let stored = stored.unwrap_or_else(|| nobody.get_or_init(|| hash("", cost)).clone());
            let matches = std::str::from_utf8(stored.as_bytes())
                .is_ok_and(|stored| bcrypt::verify(password, stored).unwrap_or(false));
            matches && is_somebody
        })
        .await
    }

    async fn aside<T: Send + 'static>(
        &self,
        user: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Status> {
        let user = Principal::new(user).unwrap_or_else(|_| crate::tls::anonymous());
        let seat = self
            .admission
            .admit_read(&user)
            .await
            .map_err(errors::of_refusal)?;
        let done = tokio::task::spawn_blocking(move || {
            let _seat = seat;
            work()
        });
        done.await
            .map_err(|_| Status::internal("quorate: hashing failed; see the server's log"))
    }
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
        let admission = Admission::new(Arc::new(Metrics::new("1")), Memory::with_limit(None));
        Passwords::new(4, Duration::ZERO, Arc::new(admission))
    }

    #[tokio::test]
    async fn a_login_passes_the_flood_of_another_user() {
        let passwords = start();
        let login = |user| passwords.matches(user, String::new(), None);
        let flood = futures_util::future::join_all((0..1_000).map(|_| login("batch")));
        let mut flood = std::pin::pin!(tokio::task::unconstrained(flood));
        assert!((&mut flood).now_or_never().is_none());
        tokio::select! {
            biased;
            _ = flood => panic!("the flood went first"),
            quiet = login("app") => assert!(quiet.is_ok()),
        }
    }

    #[tokio::test]
    async fn a_password_of_which_only_a_part_would_count_is_refused() {
        let passwords = start();
        let longest = "x".repeat(PASSWORD_BYTES_MAX);
        assert!(passwords.hash("u", longest.clone()).await.is_ok());
        let refused = passwords.hash("u", longest + "y").await.unwrap_err();
        assert_eq!(refused.code(), tonic::Code::InvalidArgument);
    }

    #[tokio::test]
    async fn a_password_matches_its_own_hash_only() {
        let passwords = start();
        let hash = passwords.hash("u", "secret".to_owned()).await.unwrap();
        let matches = async |password: &str, stored: Option<&Secret>| {
            passwords
                .matches("u", password.to_owned(), stored.cloned())
                .await
                .unwrap()
        };
        assert!(matches("secret", Some(&hash)).await);
        assert!(!matches("Secret", Some(&hash)).await);
        assert!(!matches("", None).await, "nobody has no password");
        // Hashes written by Go's bcrypt: those moved over from etcd still work.
        let of_etcd = b"$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW".as_slice();
        assert!(matches("U*U", Some(&Secret::from(of_etcd))).await);
        assert!(!matches("U*V", Some(&Secret::from(of_etcd))).await);
        assert!(!matches("x", Some(&Secret::from(b"no hash".as_slice()))).await);
    }
}
