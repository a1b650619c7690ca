//! Locks in the key space. Each waiting session has a key, and the oldest key holds the lock.
//!
//! The keys are those of etcd's own clients and its lock service (`NAME/LEASE`, the lease in
//! hexadecimal), so all of them exclude each other. Here a Quorate session is the lease: the holder
//! knows until when it is confirmed ([`Lock::check`]), and the servers end it only after that.

mod place;

use std::sync::Arc;

use bytes::Bytes;
use quorate_types::{FencingToken, Time};
use quorate_wire::etcd::etcdserverpb::range_request::{SortOrder, SortTarget};

use super::{KeyRange, Kv, KvWatchEvent, Read, WatchOptions, signed};
use crate::error::{Error, ErrorKind};
use crate::session::Session;

pub(crate) use place::Places;
use place::{Entry, Seat, alive, is_passing, settle};

/// How many times per TTL a waiting session is checked.
const LOOKS_PER_TTL: u32 = 8;

/// A lock that is held. [`unlock`](Self::unlock) releases it, for all clones. If it is only
/// dropped, it is released when its session ends.
#[derive(Clone, Debug)]
pub struct Lock {
    session: Session,
    seat: Arc<Seat>,
}

impl std::fmt::Debug for Kv {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Omits the password.
        let endpoints: Vec<&str> = self.client.endpoints().collect();
        f.debug_struct("Kv")
            .field("endpoints", &endpoints)
            .finish_non_exhaustive()
    }
}

impl Kv {
    /// Waits for a lock. If the same session holds it already, this returns the same lock, and one
    /// [`unlock`](Lock::unlock) releases it.
    ///
    /// Dropping the future leaves the queue, unless another call of the session waits there too. If
    /// somebody deletes its key, it moves to the end of the queue.
    ///
    /// ```no_run
    /// use quorate_client::{Client, ClientOptions, SessionOptions};
    ///
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// let client = Client::connect(["127.0.0.1:2379"], ClientOptions::default()).await?;
    /// let (session, _events) = client.open_session(SessionOptions::default()).await?;
    /// let lock = client.kv().lock(&session, "jobs/nightly").await?;
    /// while lock.check() {
    ///     // One write to what is protected, with lock.fencing_token().
    ///     # break;
    /// }
    /// lock.unlock().await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// `SessionLost`: open a new one. `Denied`: this user may not write the key.
    pub async fn lock(&self, session: &Session, name: &str) -> Result<Lock, Error> {
        let entry = entry(session, name);
        loop {
            let (seat, first) = Seat::take(self, session.shared(), &entry).await?;
            let is_first = first == seat.token() || self.wait(session, &entry, &seat).await?;
            if is_first && let Some(lock) = taken(session, name, seat).await? {
                return Ok(lock);
            }
        }
    }

    /// Takes the lock if it is free.
    ///
    /// # Errors
    /// `Conflict`: another session holds it. Otherwise as [`lock`](Self::lock).
    pub async fn try_lock(&self, session: &Session, name: &str) -> Result<Lock, Error> {
        let entry = entry(session, name);
        loop {
            let (seat, first) = Seat::take(self, session.shared(), &entry).await?;
            if first != seat.token() {
                // Not in the background: a caller that was refused must no longer be in the queue.
                seat.leave().await?;
                let what = format!("lock `{name}`: another holds it, with token {first}");
                return Err(Error::new(ErrorKind::Conflict, what));
            }
            if let Some(lock) = taken(session, name, seat).await? {
                return Ok(lock);
            }
        }
    }

    /// Waits until the place is first in the queue. False if its key is gone.
    async fn wait(&self, session: &Session, entry: &Entry, seat: &Seat) -> Result<bool, Error> {
        let shared = session.shared();
        let what = format!("lock `{}`", entry.name);
        loop {
            // Reads the own key and the one before it. Only the latter is watched, so that a
            // thousand waiting sessions do not wake each other.
            let read = Read::of(KeyRange::prefix(entry.prefix()))
                .created_through(seat.token().0)
                .sorted(SortTarget::Create, SortOrder::Descend)
                .limit(2);
            let answer = settle(shared, &what, || self.range(read.clone())).await?;
            let mut found = answer.kvs.into_iter();
            let created = found.next().map(|own| own.create_revision.unsigned_abs());
            if created != Some(seat.token().0) {
                return Ok(false);
            }
            let Some(before) = found.next() else {
                return Ok(true);
            };
            let mut options = WatchOptions::of(KeyRange::key(before.key));
            options.no_puts = true;
            options.start_revision = super::revision_of(answer.header.as_ref()) + 1;
            let mut watch = match self.watch(options).await {
                Ok(watch) => watch,
                // History was compacted meanwhile, or no server could watch: look again.
                Err(error) if is_passing(&error) => {
                    alive(shared, &what)?;
                    continue;
                }
                Err(error) => return Err(error),
            };
            let mut look = tokio::time::interval(session.ttl() / LOOKS_PER_TTL);
            loop {
                tokio::select! {
                    event = watch.next() => match event {
                        Some(Ok(KvWatchEvent::Changes { .. })) | None => break,
                        Some(Ok(_)) => {}
                        Some(Err(error)) if is_passing(&error) => break,
                        Some(Err(error)) => return Err(error),
                    },
                    _ = look.tick() => alive(shared, &what)?,
                }
            }
        }
    }
}

fn entry(session: &Session, name: &str) -> Entry {
    Entry {
        name: name.to_owned(),
        lease: signed(session.key().id.0),
    }
}

/// Waits until a new session's first keep-alive is answered, or the session is over.
async fn first_confirmation(session: &Session) {
    loop {
        let changed = session.shared().confirmation_changed.notified();
        if session.valid_until().is_some() || session.is_over() {
            return;
        }
        changed.await;
    }
}

/// The lock, once first in the queue. `None` if another call has given up the place meanwhile.
async fn taken(session: &Session, name: &str, mut seat: Seat) -> Result<Option<Lock>, Error> {
    // The key may be written before the first keep-alive is answered. A timeout is reported below.
    let _ = tokio::time::timeout(session.ttl(), first_confirmation(session)).await;
    if seat.is_over() {
        return Ok(None);
    }
    let until = session.valid_until().filter(|_| !session.is_over());
    if until.is_none_or(|until| crate::clock::now() >= until) {
        let session = session.key().id;
        let what = format!("lock `{name}`: session {session} is over, or not confirmed");
        return Err(Error::new(ErrorKind::SessionLost, what));
    }
    seat.keep();
    Ok(Some(Lock {
        session: session.clone(),
        seat: Arc::new(seat),
    }))
}

impl Lock {
    /// Whether the lock is held now. Call it before each act. Nobody else gets the lock before the
    /// session's confirmation runs out, unless somebody deletes its [`key`](Self::key) by hand.
    #[must_use]
    pub fn check(&self) -> bool {
        self.valid_until()
            .is_some_and(|until| crate::clock::now() < until)
    }

    /// Until when it is held, on [`boot_time`](crate::boot_time). Keep-alives extend it.
    #[must_use]
    pub fn valid_until(&self) -> Option<Time> {
        if self.seat.is_over() || self.session.is_over() {
            return None;
        }
        self.session.valid_until()
    }

    /// The revision that created the key, which rises with each holder. Send it with every write.
    #[must_use]
    pub fn fencing_token(&self) -> FencingToken {
        self.seat.token()
    }

    /// The key of this lock, which shows others who holds it.
    #[must_use]
    pub fn key(&self) -> &Bytes {
        self.seat.key()
    }

    /// Releases the lock. [`check`](Self::check) is false from here on, for all clones.
    ///
    /// # Errors
    /// `Unknown`: no server confirmed it in time. The SDK keeps trying in the background, and the
    /// lock ends with its session at the latest. `Denied`: this user may not delete the key.
    pub async fn unlock(self) -> Result<(), Error> {
        let timeout = self.seat.kv().client.options().timeout;
        let gone = tokio::time::timeout(timeout, self.seat.let_go()).await;
        gone.unwrap_or_else(|_| {
            let key = super::range::shown(self.key());
            let what = format!("unlock {key}: no server confirmed it within {timeout:?}");
            Err(Error::new(ErrorKind::Unknown, what))
        })
    }
}
