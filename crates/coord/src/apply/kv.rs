//! Commands of the key space and its leases: permissions, alarms, and keys of ended sessions.
//!
//! Deliberately absent: the store itself (`kv`), and reads without a command, which are answered
//! from a version of the state.

use imbl::OrdMap;
use quorate_text::{Message, Quantity};
use quorate_types::{Cause, Principal, ReplicaId, SessionId};

use crate::command::{AlarmAction, AlarmKind, RequestKey, validate};
use crate::context::Context;
use crate::kv;
use crate::kv::{KvCaller, KvError, KvOp, KvStore};
use crate::level::Rule;
use crate::reply::{Outcome, Rejection, Reply, refuse};
use crate::sessions::spec::{LEASE_ID_MAX, LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN};
use crate::state::State;

/// Most alarms on at once. A cluster has few servers, but a caller may name any.
pub(crate) const ALARMS_MAX: usize = 64;

/// Most operations in one list of a transaction. The servers' configurable limit is lower.
const TXN_OPS_MAX: usize = 100_000;
/// How many keys a write's reads may return beyond one copy of the key space. They may overlap, and
/// every server builds the answer, again at each restart.
const EXTRA_ANSWER_KEYS_MAX: usize = 500_000;
/// The size to which puts with `ignore_value` may take the key space. They use no memory, so
/// without a quota nothing else keeps it within the largest snapshot.
const KEPT_VALUES_BYTES_MAX: u64 = 7 << 30;

pub(crate) type Alarms = OrdMap<(AlarmKind, ReplicaId), ()>;

impl State {
    /// The alarms that are on, by kind and server.
    pub fn alarms(&self) -> impl Iterator<Item = (AlarmKind, ReplicaId)> {
        self.alarms.keys().copied()
    }

    /// Whether an alarm of this kind is on about any server.
    #[must_use]
    pub fn is_alarmed(&self, kind: AlarmKind) -> bool {
        self.alarms.keys().any(|(on, _)| *on == kind)
    }

    /// The key space, as of this version.
    #[must_use]
    pub fn kv(&self) -> &KvStore {
        &self.kv
    }

    /// Refuses changes while some server's data are known to be corrupt.
    pub(super) fn check_open(&self) -> Result<(), KvError> {
        if self.is_alarmed(AlarmKind::Corrupt) {
            return Err(KvError::Corrupt);
        }
        Ok(())
    }

    /// Refuses additions while the key space is full.
    fn check_space(&self) -> Result<(), KvError> {
        if self.is_alarmed(AlarmKind::NoSpace) {
            let found = self.kv.size_bytes();
            return Err(KvError::NoSpace { found });
        }
        Ok(())
    }

    /// Renewing a lease takes the right to write all its keys. So attaching a key that its owner
    /// may not write would end it, without the right or the approvals for that.
    fn check_lease_owners(&self, caller: &KvCaller, op: &KvOp) -> Result<(), kv::AuthError> {
        match op {
            KvOp::Txn(txn) => (txn.success.iter().chain(&txn.failure))
                .try_for_each(|op| self.check_lease_owners(caller, op)),
            KvOp::Put(put) => {
                let lease = self.sessions.get(SessionId(put.lease.cast_unsigned()));
                let owner = lease
                    .filter(|lease| lease.node.is_none())
                    .map(|lease| lease.principal.as_str());
                let other =
                    owner.filter(|user| *user != caller.user && self.auth.user(user).is_some());
                other.map_or(Ok(()), |owner| self.auth.check_writer(owner, &put.key))
            }
            KvOp::Range(_) | KvOp::DeleteRange(_) => Ok(()),
        }
    }

    /// Bounds the time, memory and disk space that a small command can take.
    fn check_amplification(&self, op: &KvOp) -> Result<(), Rejection> {
        self.kv.check_effort(op)?;
        let keys_max = self.kv.key_count() as usize + EXTRA_ANSWER_KEYS_MAX;
        if let Some(keys) = self.kv.answer_keys_over(op, keys_max) {
            validate::at_most(Quantity::TxnAnswerKeys, keys, keys_max)?;
        }
        let found = self.kv.size_bytes();
        if has_put(op, |put| put.ignore_value)
            && found + self.kv.put_bytes(op, 0) as u64 > KEPT_VALUES_BYTES_MAX
        {
            return Err(KvError::NoSpace { found }.into());
        }
        Ok(())
    }

    pub(crate) fn execute_kv(
        &mut self,
        request: &RequestKey,
        caller: Option<&KvCaller>,
        op: &KvOp,
    ) -> Outcome {
        // Outcomes of keyed requests are remembered, but a reply here may have megabytes.
        let key = match *request {
            RequestKey::Unkeyed | RequestKey::Internal => None,
            RequestKey::Caller(id) => Some(Message::CallerRequestKey { id }),
            RequestKey::Session { session, seq } => {
                Some(Message::SessionRequestKey { session, seq })
            }
        };
        if let Some(key) = key {
            return refuse(Quantity::KvRequestKey, key, Message::NoRequestKey);
        }
        self.check_open()?;
        if has_put(op, |_| true) {
            self.check_space()?;
        }
        self.auth.check_op(caller, op, &self.kv.lease_lookup())?;
        kv::check(op, TXN_OPS_MAX)?;
        if let Some(caller) =
            caller.filter(|_| self.access.is_guarded() && self.has(Rule::LeaseOwners))
        {
            self.check_lease_owners(caller, op)?;
        }
        if self.has(Rule::SizeLimits) {
            self.check_amplification(op)?;
        }
        let (sessions, tree) = (&self.sessions, &self.tree);
        let lives = |id: u64| {
            let lease = tree.lease_or_node_session(sessions, SessionId(id));
            lease.is_some_and(|lease| !lease.revoked)
        };
        let reply = self.kv.execute(op, &lives)?;
        Ok(Reply::Kv {
            revision: self.kv.revision(),
            reply: Box::new(reply),
        })
    }

    pub(super) fn compact_kv(&mut self, caller: Option<&KvCaller>, revision: i64) -> Outcome {
        self.check_open()?;
        self.auth.check_known(caller)?;
        self.kv.compact(revision)?;
        Ok(Reply::Compacted {
            revision: self.kv.revision(),
        })
    }

    pub(super) fn grant_lease(
        &mut self,
        cx: &mut Context<'_>,
        principal: &Principal,
        id: u64,
        ttl_ms: u64,
    ) -> Outcome {
        self.check_open()?;
        self.check_space()?;
        if id == 0 || id > LEASE_ID_MAX {
            let max = LEASE_ID_MAX;
            return Err(KvError::LeaseIdOutOfBounds { found: id, max }.into());
        }
        if ttl_ms > LEASE_TTL_MS_MAX {
            return Err(KvError::TtlTooLarge.into());
        }
        if self.sessions.get(SessionId(id)).is_some() {
            return Err(KvError::LeaseExists { lease: id }.into());
        }
        let ttl_ms = ttl_ms.max(LEASE_TTL_MS_MIN);
        let session =
            self.sessions
                .file_session(self.now(), cx, SessionId(id), principal, None, ttl_ms);
        Ok(Reply::LeaseGranted { session, ttl_ms })
    }

    pub(super) fn revoke_lease(
        &mut self,
        cx: &mut Context<'_>,
        principal: &Principal,
        caller: Option<&KvCaller>,
        id: u64,
    ) -> Outcome {
        self.check_open()?;
        self.auth.check_lease(caller, id, &self.kv.lease_lookup())?;
        let Some(session) = self.lease_or_node_session(SessionId(id)) else {
            return Err(KvError::LeaseNotFound { lease: id }.into());
        };
        if let Some(node) = &session.node {
            let node = node.to_string();
            return Err(KvError::LeaseIsNode { lease: id, node }.into());
        }
        let key = session.key;
        self.nodes().allow_session(principal, key)?;
        self.end_sessions(cx, &[key], Cause::Closed);
        Ok(Reply::LeaseRevoked {
            revision: self.kv.revision(),
        })
    }

    pub(super) fn set_alarm(
        &mut self,
        action: AlarmAction,
        member: ReplicaId,
        kind: AlarmKind,
    ) -> Outcome {
        let alarm = (kind, member);
        let was_on = self.alarms.contains_key(&alarm);
        match action {
            AlarmAction::Raise if was_on => {}
            AlarmAction::Raise => {
                validate::within(Quantity::Alarms, self.alarms.len() + 1, 0, ALARMS_MAX)?;
                self.alarms.insert(alarm, ());
            }
            AlarmAction::Clear => {
                self.alarms.remove(&alarm);
            }
        }
        Ok(Reply::Alarmed { was_on })
    }
}

/// Whether an operation has a put that matches, in any branch of a transaction.
fn has_put(op: &KvOp, matches: fn(&kv::Put) -> bool) -> bool {
    match op {
        KvOp::Put(put) => matches(put),
        KvOp::Range(_) | KvOp::DeleteRange(_) => false,
        KvOp::Txn(txn) => (txn.success.iter().chain(&txn.failure)).any(|op| has_put(op, matches)),
    }
}
