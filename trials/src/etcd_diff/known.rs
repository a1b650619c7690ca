//! The intended differences and their reasons, as in `docs/reference/etcd-compatibility.md`.

mod ties;

use tonic::Code;

use super::ops::{Answer, Op, Step, Who};

/// An intended difference.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Known {
    pub(crate) name: &'static str,
    pub(crate) reason: &'static str,
    /// Whether this difference explains the step, etcd's answer and ours.
    explains: fn(&Step, &Answer, &Answer) -> bool,
}

pub(crate) const KNOWN: &[Known] = &[
    Known {
        name: "order-of-ties",
        reason: "what is equal by the sort target comes in the order of keys, a role's permissions of one key in that of being granted; etcd's sort leaves the order of more than twelve open",
        explains: |step, etcd, ours| {
            let (mut etcd, mut ours) = (etcd.clone(), ours.clone());
            ties::settle(&step.op, &mut etcd, &mut ours);
            etcd == ours
        },
    },
    Known {
        name: "lease-of-keys-only",
        reason: "etcd 3.7 leaves the leases out where only keys are asked for; ours tells them, as etcd before it",
        explains: |step, etcd, ours| {
            let (mut etcd, mut ours) = (etcd.clone(), ours.clone());
            ties::each_range(&step.op, &mut etcd, &mut ours, &mut |asked, etcd, ours| {
                if asked.keys_only && etcd.kvs.iter().all(|kv| kv.lease == 0) {
                    ours.kvs.iter_mut().for_each(|kv| kv.lease = 0);
                }
            });
            ties::settle(&step.op, &mut etcd, &mut ours);
            etcd == ours
        },
    },
    Known {
        name: "hash-at-compacted",
        reason: "the hash at the compacted revision itself is told, as in etcd 3.5; 3.4 refuses it",
        explains: |step, etcd, ours| match (&step.op, etcd, ours) {
            (Op::HashKv(asked), Answer::Refused(Code::OutOfRange, _), Answer::HashKv(ours)) => {
                asked.revision == ours.compact_revision
            }
            _ => false,
        },
    },
    Known {
        name: "revision-of-hash",
        reason: "the revision that a hash is of is told, as in etcd 3.5; 3.4 has no field for it",
        explains: |_, etcd, ours| match (etcd, ours) {
            (Answer::HashKv(etcd), Answer::HashKv(ours)) => {
                let mut ours = *ours;
                ours.hash_revision = 0;
                *etcd == ours
            }
            _ => false,
        },
    },
    Known {
        name: "hash-of-earlier-compactions",
        reason: "etcd 3.5 remembers the hashes that it made at its last compactions, and tells those, with what was compacted then, for the revisions up to them and for 0",
        explains: |step, etcd, ours| match (&step.op, etcd, ours) {
            (Op::HashKv(asked), Answer::HashKv(etcd), Answer::Refused(Code::OutOfRange, text)) => {
                asked.revision > etcd.compact_revision && text.ends_with("has been compacted")
            }
            (Op::HashKv(asked), Answer::HashKv(etcd), Answer::HashKv(ours)) => {
                etcd.header == ours.header
                    && (asked.revision == ours.compact_revision || asked.revision == 0)
                    && etcd.compact_revision < ours.compact_revision
                    && ours.compact_revision > 0
            }
            _ => false,
        },
    },
    Known {
        name: "wrong-twice-in-a-transaction",
        reason: "a transaction is checked in the order of its operations; etcd 3.7 checks its reads first. Either refusal is right",
        explains: |step, etcd, ours| {
            const FAULTS: [&str; 4] = [
                "required revision has been compacted",
                "required revision is a future revision",
                "requested lease not found",
                "key not found",
            ];
            let is_fault = |answer: &Answer| match answer {
                Answer::Refused(_, text) => FAULTS.iter().any(|fault| text.ends_with(fault)),
                _ => false,
            };
            matches!(step.op, Op::Txn(_)) && is_fault(etcd) && is_fault(ours)
        },
    },
    Known {
        name: "wrong-twice",
        reason: "who asks is checked before what is asked; etcd checks a request's form first. Either refusal is right",
        explains: |_, etcd, ours| match (etcd, ours) {
            (Answer::Refused(Code::InvalidArgument, _), Answer::Refused(code, text)) => {
                matches!(code, Code::Unauthenticated | Code::PermissionDenied)
                    || text == "etcdserver: user name is empty"
            }
            _ => false,
        },
    },
    Known {
        name: "header-of-alarms",
        reason: "as in etcd 3.5; 3.4 answers without",
        explains: |_, etcd, ours| match (etcd, ours) {
            (Answer::Alarm(etcd), Answer::Alarm(ours)) => {
                etcd.header.is_none() && etcd.alarms == ours.alarms
            }
            _ => false,
        },
    },
    Known {
        name: "permission-of-root",
        reason: "the role root is told with the permission that it has without being granted any, as in etcd 3.7; 3.4 tells none",
        explains: |step, etcd, ours| match (&step.op, etcd, ours) {
            (Op::RoleGet(asked), Answer::RoleGet(etcd), Answer::RoleGet(ours)) => {
                asked.role == "root" && etcd.header == ours.header && ours.perm.len() == 1
            }
            _ => false,
        },
    },
    Known {
        name: "token-while-off",
        reason: "etcd 3.4 refuses an unknown token while authentication is off; ours takes no notice of it, as etcd 3.5",
        explains: |step, etcd, ours| {
            step.who == Who::Forger
                && matches!(etcd, Answer::Refused(Code::Unauthenticated, _))
                && !matches!(ours, Answer::Refused(Code::Unauthenticated, _))
                && matches!(step.op, Op::Range(_))
        },
    },
    Known {
        name: "compaction-at-zero",
        reason: "etcd takes a compaction at revision 0, before any other, and says -1 before it and 0 after it; ours refuses it, and says 0",
        explains: |step, etcd, ours| match (&step.op, etcd, ours) {
            (Op::Compact(compact), Answer::Compact(_), Answer::Refused(..)) => {
                compact.revision == 0
            }
            (Op::HashKv(_), Answer::HashKv(etcd), Answer::HashKv(ours)) => {
                etcd.header == ours.header
                    && etcd.compact_revision <= 0
                    && ours.compact_revision <= 0
            }
            _ => false,
        },
    },
];

/// The intended difference that explains these answers.
pub(crate) fn explanation(step: &Step, etcd: &Answer, ours: &Answer) -> Option<&'static Known> {
    KNOWN
        .iter()
        .find(|known| (known.explains)(step, etcd, ours))
}
