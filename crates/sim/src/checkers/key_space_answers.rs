//! The key space answers, and enforces users' rights, like a simple reference implementation
//! (guarantee 2; docs/reference/etcd-compatibility.md).
//!
//! The reference ([`crate::reference`]) follows the changes that `key_space_follows_rules` records.
//! This compares the answers and effects of committed commands, and the answers to reads.

use quorate_coord::kv::{KeyRange, KvCaller, KvError, KvOp, KvOpReply, KvStore, Range};
use quorate_coord::{AlarmKind, Command, Envelope, Outcome, Rejection, Reply, State};
use quorate_types::SessionId;

use super::key_space_follows_rules::KeySpace;
use super::{Verdict, Violation};
use crate::reference::{Reference, Users};

/// The reference, and counts of comparisons.
#[derive(Debug, Default)]
pub struct Answers {
    keys: Reference,
    users: Users,
    /// The revision of the last compaction.
    compacted: Option<u64>,
    /// Operations that were compared.
    pub operations: u64,
    /// Those that were refused.
    pub refused: u64,
    /// Reads that were compared.
    pub reads: u64,
    /// Changes of users that were compared.
    pub rights: u64,
}

impl Answers {
    /// Checks an entry when a server first applies it.
    ///
    /// # Errors
    /// If its command's answer or effect differs from the reference.
    pub fn on_committed(
        &mut self,
        envelope: Option<&Envelope>,
        outcome: Option<&Outcome>,
        (before, after): (&State, &State),
        record: &KeySpace,
    ) -> Verdict {
        for revision in self.keys.revision() + 1..=after.kv().revision() {
            self.keys.push(record.changes(revision, revision));
        }
        let (Some(envelope), Some(outcome)) = (envelope, outcome) else {
            return Ok(());
        };
        match &envelope.command {
            Command::Kv { caller, op } => {
                self.operations += 1;
                self.refused += u64::from(outcome.is_err());
                self.compare(caller.as_ref(), op, outcome, before, after)
            }
            Command::CompactKv { caller, revision } => {
                let expected = self.compact(caller.as_ref(), *revision, before);
                same(&expected.err(), &refusal(outcome), &envelope.command)?;
                let (found, expected) = (after.kv().compacted(), self.compacted.unwrap_or(0));
                if found != expected {
                    return Err(violation(format!(
                        "history is compacted through {found}, not {expected}"
                    )));
                }
                Ok(())
            }
            Command::GrantLease { caller, .. } => {
                let expected = opened(before, true).and_then(|()| {
                    let known = self.users.check_known(caller.as_ref());
                    known.map_err(KvError::from)
                });
                let found = refusal(outcome).filter(is_about_rights);
                same(&expected.err(), &found, &envelope.command)
            }
            Command::RevokeLease { caller, id } => {
                let keys = keys_of(before.kv(), *id);
                let expected = opened(before, false).and_then(|()| {
                    let may = self.users.check_lease(caller.as_ref(), &keys);
                    may.map_err(KvError::from)
                });
                let found = refusal(outcome).filter(is_about_rights);
                same(&expected.err(), &found, &envelope.command)
            }
            Command::Auth { caller, change } => {
                self.rights += 1;
                let expected = self.users.change(caller.as_ref(), change);
                let expected = expected.err().map(KvError::from);
                same(&expected, &refusal(outcome), &envelope.command)?;
                self.compare_rights(after)
            }
            _ => Ok(()),
        }
    }

    /// Compares an operation's outcome and effect. Due deadlines may also have moved the revision.
    fn compare(
        &self,
        caller: Option<&KvCaller>,
        op: &KvOp,
        outcome: &Outcome,
        before: &State,
        after: &State,
    ) -> Verdict {
        let (from, until) = (before.kv().revision(), after.kv().revision());
        let lives = |lease: u64| {
            let session = before.session(SessionId(lease));
            session.is_some_and(|session| !session.revoked)
        };
        let expected_at = |revision: u64| -> Result<(KvOpReply, u64), KvError> {
            opened(before, may_put(op))?;
            let keys_of = |lease: u64| keys_of(before.kv(), lease);
            self.users.check_op(caller, op, &keys_of)?;
            let (reply, left) = self.keys.execute(op, revision, self.compacted, &lives)?;
            let next = revision + u64::from(writes(&reply));
            if next <= until && left == *self.keys.at(next) {
                return Ok((reply, next));
            }
            // Another effect, although the revision is the same.
            Ok((reply, 0))
        };
        let is_so = |expected: &Result<(KvOpReply, u64), KvError>| match (expected, outcome) {
            (
                Ok((reply, next)),
                Ok(Reply::Kv {
                    revision,
                    reply: found,
                }),
            ) => (next, reply) == (revision, &**found),
            // Only the store knows its size.
            (Err(KvError::NoSpace { .. }), Err(Rejection::Kv(KvError::NoSpace { .. }))) => true,
            (Err(expected), Err(Rejection::Kv(found))) => expected == found,
            _ => false,
        };
        if (from..=until).any(|revision| is_so(&expected_at(revision))) {
            return Ok(());
        }
        Err(violation(format!(
            "{op:?} of {caller:?} at revision {from} is answered by {outcome:?}, and the key space is at {until}; expected is {:?}",
            expected_at(from)
        )))
    }

    fn compact(
        &mut self,
        caller: Option<&KvCaller>,
        revision: i64,
        before: &State,
    ) -> Result<(), KvError> {
        opened(before, false)?;
        self.users.check_known(caller)?;
        let now = before.kv().revision();
        match u64::try_from(revision) {
            Ok(asked) if asked > now => Err(KvError::FutureRevision { asked, now }),
            Ok(asked) if self.compacted.is_none_or(|through| through < asked) => {
                self.compacted = Some(asked);
                Ok(())
            }
            asked => Err(KvError::Compacted {
                asked: asked.unwrap_or(0),
                compacted: self.compacted.unwrap_or(0),
            }),
        }
    }

    /// Compares users, roles and permissions.
    fn compare_rights(&self, state: &State) -> Verdict {
        let auth = state.auth();
        if let Some(difference) = self.users.difference(auth) {
            return Err(violation(difference));
        }
        let revision = self.users.revision();
        for name in self.users.names().chain(["nobody"]) {
            for made_at in 0..=revision + 1 {
                let expected = self.users.accepts_token_of(name, made_at);
                if auth.accepts_token_of(name, made_at) != expected {
                    return Err(violation(format!(
                        "a token of {name:?} made at revision {made_at} is valid: {}; the newest revision is {revision}",
                        !expected
                    )));
                }
            }
        }
        Ok(())
    }

    /// A server answers a client's read.
    ///
    /// # Errors
    /// If the reference gives another answer.
    pub fn on_read(&mut self, server: usize, asked: &Range, kv: &KvStore) -> Verdict {
        let now = kv.revision();
        if now > self.keys.revision() {
            // It has applied entries that checkers have not seen yet.
            return Ok(());
        }
        self.reads += 1;
        let expected = self.keys.read(asked, now, kv.compacted());
        let found = kv.range(asked);
        if found == expected {
            return Ok(());
        }
        Err(violation(format!(
            "server {} at revision {now} answers {asked:?} by {found:?}, not by {expected:?}",
            server + 1
        )))
    }
}

/// What active alarms forbid.
fn opened(state: &State, adds: bool) -> Result<(), KvError> {
    let is_on = |kind| state.alarms().any(|(on, _)| on == kind);
    if is_on(AlarmKind::Corrupt) {
        return Err(KvError::Corrupt);
    }
    if adds && is_on(AlarmKind::NoSpace) {
        return Err(KvError::NoSpace { found: 0 });
    }
    Ok(())
}

fn may_put(op: &KvOp) -> bool {
    match op {
        KvOp::Put(_) => true,
        KvOp::Txn(txn) => txn.success.iter().chain(&txn.failure).any(may_put),
        KvOp::Range(_) | KvOp::DeleteRange(_) => false,
    }
}

/// Whether an operation used a revision, even if it left nothing.
fn writes(reply: &KvOpReply) -> bool {
    match reply {
        KvOpReply::Range(_) => false,
        KvOpReply::Put { .. } => true,
        KvOpReply::DeleteRange { deleted, .. } => *deleted > 0,
        KvOpReply::Txn(txn) => txn.responses.iter().any(writes),
    }
}

fn keys_of(kv: &KvStore, lease: u64) -> Vec<KeyRange> {
    let keys = kv.lease_keys(lease).cloned();
    keys.map(|key| KeyRange {
        key,
        ..KeyRange::default()
    })
    .collect()
}

fn refusal(outcome: &Outcome) -> Option<KvError> {
    match outcome {
        Err(Rejection::Kv(refused)) => Some(refused.clone()),
        _ => None,
    }
}

/// Whether a refusal does not depend on leases.
fn is_about_rights(refused: &KvError) -> bool {
    let is_closed = matches!(refused, KvError::Corrupt | KvError::NoSpace { .. });
    is_closed || matches!(refused, KvError::Auth(_))
}

fn same(expected: &Option<KvError>, found: &Option<KvError>, command: &Command) -> Verdict {
    let is_same = match (expected, found) {
        // Only the store knows its size.
        (Some(KvError::NoSpace { .. }), Some(KvError::NoSpace { .. })) => true,
        _ => expected == found,
    };
    if is_same {
        return Ok(());
    }
    Err(violation(format!(
        "{command:?} is refused for {found:?}; expected is {expected:?}"
    )))
}

fn violation(what: String) -> Violation {
    Violation {
        checker: "key_space_answers",
        guarantee: "2: the key space answers as etcd's does, and lets its users do what their roles say",
        what,
    }
}
