//! Standing in line for a name: the queue behind elections and locks.
//!
//! Each caller has a key `<name>/<lease>`, created by a transaction. It is first when no older
//! key is below the name. Clients that run this recipe themselves share the queue. All state is in
//! the key space, so it survives any server.
//!
//! Unlike in etcd, a call succeeds only if its key is still there in a linearizable read
//! (docs/internals/key-space.md#locks-and-elections).
//!
//! Several calls may share a lease, and so a key: one that was given up, for example, and its retry
//! at another server. A call that gives up must not delete the key of one that was told that it
//! leads. So each call puts the key when it enters, and deletes it only if nobody has put it since.

use std::sync::Arc;
use std::time::Duration;

use quorate_coord::Command;
use quorate_coord::kv::{
    Blob, Compare, CompareResult, CompareTarget, DeleteRange, KeyRange, KvOp, KvOpReply, KvStore,
    Put, Range, SortOrder, SortTarget, Txn, TxnReply,
};
use quorate_replica::{Request as Call, Response as Answer};
use quorate_types::{SessionId, SessionKey};
use tonic::{Code, Status};

use super::{Caller, Etcd, TXN_OPS_MAX, checked, convert, errors};
use crate::context::CallContext;
use crate::publish::Version;
use crate::replica::ReplicaHandle;

/// A waiting call fails after this time without a leader: another server may know one.
const LEADERLESS_MAX: Duration = Duration::from_secs(5);
/// Delay before a failed read or write is tried again.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// TTL of the lease for a caller that brings none, as in etcd.
const OWN_LEASE_SECONDS: i64 = 60;
/// How often that lease is kept alive while the caller waits.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(20);
/// How long the server tries to delete the key of a caller that disconnected. After that, the key
/// stays until its lease ends.
const WITHDRAWAL_TIMEOUT: Duration = Duration::from_secs(600);
/// How many keys of a lease a keep-alive may look at.
const PLACES_CHECKED_MAX: usize = 64;
/// Longest name of a lock or election. Each command of a waiter repeats it several times.
const NAME_BYTES_MAX: usize = 64 << 10;

/// One place in a line.
#[derive(Clone, Debug)]
pub(super) struct Place {
    prefix: Blob,
    pub(super) key: Blob,
    pub(super) lease: u64,
    /// The revision that created the key. Older keys are served first.
    pub(super) created: u64,
    /// The revision at which this call put the key.
    entered: u64,
}

/// Where a place stands in its line.
#[derive(Debug, PartialEq, Eq)]
enum Standing {
    First {
        /// Another call with the same lease has put the key since.
        is_shared: bool,
    },
    /// This key is right before it.
    Behind(Blob),
    /// The key was deleted, and may have been created anew since.
    Gone,
}

pub(super) fn prefix(name: &[u8]) -> Blob {
    Blob::from([name, b"/"].concat())
}

/// All keys below a prefix, in order of creation.
pub(super) fn below(prefix: &Blob) -> Range {
    let mut end = prefix.to_vec();
    *end.last_mut().expect("it ends with a slash") += 1;
    Range {
        range: KeyRange {
            key: prefix.clone(),
            range_end: Blob::from(end),
        },
        sort_order: SortOrder::Ascend,
        sort_target: SortTarget::Create,
        ..Range::default()
    }
}

pub(super) fn first_below(prefix: &Blob) -> Range {
    Range {
        limit: 1,
        ..below(prefix)
    }
}

pub(super) fn single(key: &Blob) -> KeyRange {
    KeyRange {
        key: key.clone(),
        range_end: Blob::default(),
    }
}

/// Compares a key's create revision; 0 means that the key does not exist.
pub(super) fn created_at(key: &Blob, revision: i64) -> Compare {
    compare(key, CompareTarget::Create(revision))
}

fn compare(key: &Blob, target: CompareTarget) -> Compare {
    Compare {
        result: CompareResult::Equal,
        target,
        range: single(key),
    }
}

/// Whether a lease waits for a lock or election that this server is too far behind to grant. Keeping
/// it alive here would hold up all waiters behind it.
pub(crate) fn waits_in_vain(replica: &ReplicaHandle, lease: SessionId) -> bool {
    replica.contact.is_stuck() && is_waiting(replica.version().state.kv(), lease.0)
}

fn is_waiting(store: &KvStore, lease: u64) -> bool {
    let suffix = format!("/{lease:x}");
    store.lease_keys(lease).take(PLACES_CHECKED_MAX).any(|key| {
        let (Some(name), Some(own)) = (key.strip_suffix(suffix.as_bytes()), store.get(key)) else {
            return false;
        };
        !store.holds(&Compare {
            result: CompareResult::Greater,
            target: CompareTarget::Create(convert::signed(own.create_revision) - 1),
            range: below(&prefix(name)).range,
        })
    })
}

/// An error of the recipes: etcd gives them no code of their own.
pub(super) fn plain(text: &str) -> Status {
    Status::unknown(text)
}

/// Removes the code from errors of the key space, as etcd's recipes do. Clients match the text.
pub(super) fn without_code(status: Status) -> Status {
    match status.code() {
        Code::NotFound | Code::InvalidArgument => plain(status.message()),
        _ => status,
    }
}

impl Place {
    fn standing(&self, store: &KvStore) -> Standing {
        let own = store.get(&self.key);
        let Some(own) = own.filter(|own| own.create_revision == self.created) else {
            return Standing::Gone;
        };
        let before = Range {
            sort_order: SortOrder::Descend,
            limit: 1,
            keys_only: true,
            max_create_revision: convert::signed(self.created) - 1,
            ..below(&self.prefix)
        };
        let before = store.range(&before).expect("the newest revision is there");
        match before.kvs.into_iter().next() {
            None => Standing::First {
                is_shared: own.mod_revision != self.entered,
            },
            Some(before) => Standing::Behind(before.key),
        }
    }

    /// Refuses a user who has lost the right to its key while it waited. Its token may have expired
    /// meanwhile, which does not count.
    fn check_right(&self, version: &Version, caller: &Caller) -> Result<(), Status> {
        let (auth, leases) = (version.state.auth(), version.state.kv().lease_lookup());
        let Some(mut user) = caller.user.clone() else {
            return Ok(());
        };
        user.auth_revision = auth.revision();
        let put = KvOp::Put(Put {
            key: self.key.clone(),
            ..Put::default()
        });
        (auth.check_op(Some(&user), &put, &leases)).map_err(|error| errors::of_auth(&error))
    }

    /// The error for a place whose key is gone.
    fn lost(&self, version: &Version, taken: &str) -> Status {
        match version.state.session(SessionId(self.lease)) {
            Some(_) => plain(taken),
            None => plain("etcdserver: requested lease not found"),
        }
    }
}

/// A request to stand in line.
pub(super) struct Stand<'a> {
    pub(super) name: &'a [u8],
    /// 0: the server grants one.
    pub(super) lease: i64,
    /// The key's value; `None` keeps the value that is there (locks have none).
    pub(super) value: Option<Blob>,
    /// The error text if the key was deleted although the lease lives.
    pub(super) taken: &'static str,
}

impl Etcd {
    /// Stands in line. Returns when first, with a revision at which that was so.
    pub(super) async fn stand(
        &self,
        caller: &Caller,
        stand: Stand<'_>,
    ) -> Result<(Place, u64), Status> {
        errors::check_name("the name", stand.name, NAME_BYTES_MAX)?;
        let mut withdraw = Withdraw {
            etcd: self.clone(),
            caller: caller.with_context(CallContext::detached(caller.context.origin)),
            place: None,
            own_lease: None,
        };
        let lease = match u64::try_from(stand.lease) {
            Ok(0) => {
                let lease = self.grant_any(caller, OWN_LEASE_SECONDS).await?.0;
                withdraw.own_lease = Some(lease);
                lease.id.0
            }
            Ok(lease) => lease,
            Err(_) => return Err(plain("etcdserver: requested lease not found")),
        };
        let (place, op) = entry(&stand, lease);
        checked(quorate_coord::kv::check(&op, TXN_OPS_MAX)).map_err(without_code)?;
        // Runs to its end even if the caller disconnects; the key is then deleted by dropping the
        // result.
        let entering = tokio::spawn(withdraw.enter(place, op));
        let Ok((withdraw, entered)) = entering.await else {
            return Err(Status::unavailable("etcdserver: server stopped"));
        };
        let (place, is_first) = match entered {
            Ok(entered) => entered,
            Err(status) => return Err(withdraw.unless_unknown(status)),
        };
        let at = if is_first && self.restore_wait_ms() == 0 {
            Ok(place.entered)
        } else {
            self.wait_in_line(caller, &place, &withdraw, stand.taken)
                .await
        };
        match at {
            Ok(at) => {
                withdraw.disarm();
                Ok((place, at))
            }
            Err(status) => Err(withdraw.unless_unknown(status)),
        }
    }

    /// Waits until a place is first.
    async fn wait_in_line(
        &self,
        caller: &Caller,
        place: &Place,
        withdraw: &Withdraw,
        taken: &str,
    ) -> Result<u64, Status> {
        let keep = async {
            match withdraw.own_lease {
                Some(lease) => self.keep_own_alive(lease).await,
                None => std::future::pending().await,
            }
        };
        let line = async {
            self.reached(place.entered).await;
            self.await_old_holders().await;
            let mut version = self.replica.version();
            loop {
                match place.standing(version.state.kv()) {
                    // Published versions are committed, so the key is really gone.
                    Standing::Gone => return Err(place.lost(&version, taken)),
                    // This server may lag: only a linearizable read tells.
                    Standing::First { .. } => {
                        version = self.look(caller).await?;
                        place.check_right(&version, caller)?;
                        match place.standing(version.state.kv()) {
                            Standing::First { is_shared: false } => {
                                return Ok(version.state.kv().revision());
                            }
                            // The other call may give up and delete the key at any time.
                            Standing::First { is_shared: true } => {
                                if let Some(at) = self.claim(caller, place).await? {
                                    return Ok(at);
                                }
                                version = self.look(caller).await?;
                            }
                            Standing::Behind(_) | Standing::Gone => {}
                        }
                    }
                    Standing::Behind(before) => {
                        let keys = vec![before.clone(), place.key.clone()];
                        let wait = self.waiting.for_deletion(keys);
                        version = self.replica.version();
                        if place.standing(version.state.kv()) == Standing::Behind(before) {
                            // It would keep all that is compacted during the wait.
                            drop(version);
                            wait.woken().await;
                            version = self.replica.version();
                        }
                    }
                }
            }
        };
        tokio::select! {
            answered = line => answered,
            () = self.leaderless() => Err(Status::unavailable("etcdserver: no leader")),
            () = self.replica.contact.stuck() => Err(errors::behind()),
            () = keep => unreachable!("it is kept alive until the call ends"),
        }
    }

    /// Puts the key again, so that no other call with its lease deletes it. `None` if the key is
    /// gone.
    async fn claim(&self, caller: &Caller, place: &Place) -> Result<Option<u64>, Status> {
        let op = KvOp::Txn(Txn {
            compare: vec![created_at(&place.key, convert::signed(place.created))],
            success: vec![KvOp::Put(Put {
                key: place.key.clone(),
                ignore_value: true,
                ignore_lease: true,
                ..Put::default()
            })],
            failure: Vec::new(),
        });
        // Putting it twice does no harm.
        match retry(|| self.recipe(caller, op.clone())).await? {
            (revision, KvOpReply::Txn(reply)) => Ok(reply.succeeded.then_some(revision)),
            (_, reply) => Err(errors::unexpected(&reply)),
        }
    }

    /// Repeats a command until it is applied or refused for good. Returns whether it was applied.
    async fn insist(&self, caller: &Caller, command: Command) -> bool {
        retry(|| self.apply(caller, command.clone())).await.is_ok()
    }

    /// A linearizable read, repeated until it succeeds: waiting goes on through changes of leader.
    async fn look(&self, caller: &Caller) -> Result<Arc<Version>, Status> {
        retry(|| self.read(caller, false)).await
    }

    /// Returns when this server has known no leader for [`LEADERLESS_MAX`].
    async fn leaderless(&self) {
        let mut role = self.replica.role.clone();
        loop {
            let lost = role.wait_for(|now| now.leader.is_none()).await.is_ok();
            if !lost {
                return; // the server stops
            }
            let found = role.wait_for(|now| now.leader.is_some());
            let found = tokio::time::timeout(LEADERLESS_MAX, found).await;
            if !matches!(found, Ok(Ok(_))) {
                return;
            }
        }
    }

    /// Keeps a lease alive while polled. If that fails, the key disappears from the line.
    async fn keep_own_alive(&self, session: SessionKey) {
        for seq in 1..u64::MAX {
            tokio::time::sleep(KEEP_ALIVE_INTERVAL).await;
            let answered = self
                .replica
                .calls
                .ask(Call::KeepAlive { session, seq })
                .await;
            if !matches!(answered, Answer::KeptAlive { .. }) {
                tracing::debug!(
                    ?session,
                    ?answered,
                    "could not keep the lease of a waiting call alive"
                );
            }
        }
    }
}

/// Repeats a call until it succeeds, or fails for good.
async fn retry<T, F: Future<Output = Result<T, Status>>>(
    call: impl Fn() -> F,
) -> Result<T, Status> {
    loop {
        let answered = call().await;
        match answered.as_ref().map_err(Status::code) {
            Err(Code::Unavailable | Code::ResourceExhausted | Code::DeadlineExceeded) => {}
            _ => return answered,
        }
        tokio::time::sleep(LOOK_AGAIN).await;
    }
}

/// A place, and the transaction that creates its key, or puts it again if another call with the
/// same lease created it.
fn entry(stand: &Stand<'_>, lease: u64) -> (Place, KvOp) {
    let prefix = prefix(stand.name);
    let key = Blob::from([&*prefix, format!("{lease:x}").as_bytes()].concat());
    let put = |ignore_value| {
        KvOp::Put(Put {
            key: key.clone(),
            value: if ignore_value {
                Blob::default()
            } else {
                stand.value.clone().unwrap_or_default()
            },
            lease: convert::signed(lease),
            prev_kv: true,
            ignore_value,
            ..Put::default()
        })
    };
    let first = || KvOp::Range(first_below(&prefix));
    let op = KvOp::Txn(Txn {
        compare: vec![created_at(&key, 0)],
        success: vec![put(false), first()],
        failure: vec![put(stand.value.is_none()), first()],
    });
    let place = Place {
        prefix: prefix.clone(),
        key,
        lease,
        created: 0,
        entered: 0,
    };
    (place, op)
}

/// The create revisions of the own key, if it existed before, and of the first key below the
/// prefix.
fn read_entry(reply: &KvOpReply) -> Option<(Option<u64>, u64)> {
    let KvOpReply::Txn(TxnReply { responses, .. }) = reply else {
        return None;
    };
    let [KvOpReply::Put { prev_kv }, KvOpReply::Range(first)] = responses.as_slice() else {
        return None;
    };
    let before = prev_kv.as_ref().map(|own| own.create_revision);
    Some((before, first.kvs.first()?.create_revision))
}

/// Deletes the key if the call ends without an answer: its caller must not lead without knowing it.
struct Withdraw {
    etcd: Etcd,
    caller: Caller,
    place: Option<Place>,
    own_lease: Option<SessionKey>,
}

impl Withdraw {
    /// Enters the line. Also returns whether the place is first.
    async fn enter(mut self, mut place: Place, op: KvOp) -> (Self, Result<(Place, bool), Status>) {
        let executed = self.etcd.execute(&self.caller, op).await;
        let (revision, reply) = match executed.map_err(without_code) {
            Ok(executed) => executed,
            Err(status) => return (self, Err(status)),
        };
        let Some((before, first)) = read_entry(&reply) else {
            return (self, Err(errors::unexpected(&reply)));
        };
        place.entered = revision;
        place.created = before.unwrap_or(revision);
        let is_first = place.created == first;
        // Otherwise another call may already have been told that it leads with this key.
        if !(is_first && before.is_some()) {
            self.place = Some(place.clone());
        }
        (self, Ok((place, is_first)))
    }

    fn disarm(mut self) {
        self.place = None;
        self.own_lease = None;
    }

    /// On `UNAVAILABLE` the caller may try again, so the key keeps its place.
    fn unless_unknown(self, status: Status) -> Status {
        if status.code() == Code::Unavailable && self.own_lease.is_none() {
            self.disarm();
        }
        status
    }
}

impl Drop for Withdraw {
    fn drop(&mut self) {
        // No rate limit may keep the key in the line.
        let (etcd, caller) = (
            self.etcd.clone(),
            self.caller.with_context(CallContext::NONE),
        );
        let deletion = self.place.take().map(|place| {
            let entered = CompareTarget::Mod(convert::signed(place.entered));
            withdrawal(&place.key, entered)
        });
        let command = match (self.own_lease, deletion.clone()) {
            (Some(lease), _) => Command::RevokeLease {
                caller: caller.user.clone(),
                id: lease.id.0,
            },
            (None, Some(op)) => Command::Kv {
                caller: caller.user.clone(),
                op,
            },
            (None, None) => return,
        };
        tokio::spawn(tokio::time::timeout(WITHDRAWAL_TIMEOUT, async move {
            // The caller's token or right may have ended, and its key would block the queue.
            if !etcd.insist(&caller, command).await
                && let Some(op) = deletion
            {
                let own = Caller::own(CallContext::NONE);
                let caller = own.user.clone();
                etcd.insist(&own, Command::Kv { caller, op }).await;
            }
        }));
    }
}

/// Deletes a key if `only_if` holds for it.
pub(super) fn withdrawal(key: &Blob, only_if: CompareTarget) -> KvOp {
    KvOp::Txn(Txn {
        compare: vec![compare(key, only_if)],
        success: vec![KvOp::DeleteRange(DeleteRange {
            range: single(key),
            prev_kv: false,
        })],
        failure: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::publish::space::Space;

    #[test]
    fn a_lease_waits_only_behind_an_older_key_of_its_line() {
        let mut space = Space::default();
        for (id, key) in [(12, "lock/c"), (11, "lock/b"), (10, "lock/other")] {
            space.apply(Command::GrantLease {
                caller: None,
                id,
                ttl_ms: 60_000,
            });
            let op = KvOp::Put(Put {
                key: key.into(),
                lease: convert::signed(id),
                ..Put::default()
            });
            space.apply(Command::Kv { caller: None, op });
        }
        space.publish(false);
        let waits = |lease| is_waiting(space.version().state.kv(), lease);
        assert_eq!([12, 11, 10].map(waits), [false, true, false]);
    }
}
