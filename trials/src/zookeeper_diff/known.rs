//! The intended differences from ZooKeeper. This is their only list.

use quorate_zookeeper::tree::{Acl, Write, Zxid};
use quorate_zookeeper::wire::{Code, Reply, Request};

use super::link::{MARSHALLING_ERROR, Op, Seen};

macro_rules! known {
    ($($name:ident: $text:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum Known {
            $($name,)*
        }

        pub(super) const KNOWN: &[(Known, &str)] = &[$((Known::$name, $text),)*];
    };
}

known! {
    Sorted: "children and ephemeral znodes come sorted, where ZooKeeper has a hash's order",
    Logins: "whoAmI, and `auth` in an ACL, list identities in the order of their logins",
    SessionEnd: "the events of one session's end come in the order of their paths",
    Zxids: "refused writes, new sessions and ends of sessions without znodes take no zxid",
    Timeout: "a resumed session keeps its timeout",
    Malformed: "a malformed frame closes the connection, where ZooKeeper may answer -5",
    Null: "a null string or list reads as empty, where ZooKeeper answers -5",
    BadMode: "a bad create mode in a multi fails its step with -8, not the request with -5",
    Refusal: "the reply before a close for an unknown opcode or scheme has the current zxid",
    Sasl: "a SASL login fails, and closes the connection",
}

/// Those that the trial keeps clear of, mostly because the two trees would differ afterwards.
pub(super) const AVOIDED: &[&str] = &[
    "pings may overtake replies, and logins do not",
    "a container goes 30 s after its last child; ZooKeeper looks once a minute",
    "a create's mode decides what it makes; ZooKeeper goes by the opcode if the two disagree",
    "`ip` ACLs take the standard forms of an address, and `x509` ACLs any name with a `=`",
    "text is always UTF-8; ZooKeeper writes characters beyond U+FFFF as two surrogates",
    "a wrong password does not close the session's present connection",
    "getAllChildrenNumber of the empty path does not count the root",
    "a new ACL binds the next pipelined write; ZooKeeper may still check the old one",
];

/// Sorts what has no fixed order. `session_end` says whether a transaction has ended a session.
pub(super) fn sort(all: &mut [Seen], session_end: impl Fn(Zxid) -> bool, met: &mut Vec<Known>) {
    let event = |seen: &Seen| match seen {
        Seen::Event(event) => Some((event.zxid, event.kind, event.path.clone())),
        _ => None,
    };
    let together = |a: &Seen, b: &Seen| match (a, b) {
        (Seen::Event(a), Seen::Event(b)) => a.zxid == b.zxid && session_end(a.zxid),
        _ => false,
    };
    for run in all.chunk_by_mut(together) {
        met.extend(sort_by(run, event).then_some(Known::SessionEnd));
    }
    for seen in all {
        if let Seen::Reply(_, _, Ok(reply)) = seen {
            sort_reply(reply, met);
        }
    }
}

fn sort_reply(reply: &mut Reply, met: &mut Vec<Known>) {
    let of_one_entry = |a: &Acl, b: &Acl| a.perms == b.perms && a.id.scheme == b.id.scheme;
    match reply {
        Reply::Children(names, _) => {
            met.extend(sort_by(names, Clone::clone).then_some(Known::Sorted));
        }
        Reply::Identities(ids) => met.extend(sort_by(ids, Clone::clone).then_some(Known::Logins)),
        Reply::Acl(acl, _) => (acl.chunk_by_mut(of_one_entry))
            .for_each(|run| met.extend(sort_by(run, Clone::clone).then_some(Known::Logins))),
        Reply::Multi(steps) => (steps.iter_mut().flatten()).for_each(|step| sort_reply(step, met)),
        _ => {}
    }
}

/// Says whether the order has changed.
fn sort_by<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) -> bool {
    let was_sorted = items.is_sorted_by_key(&key);
    items.sort_by_key(key);
    !was_sorted
}

/// Explains differing answers to a request that was sent alone.
pub(super) fn explain(op: &Op, zookeeper: &[Seen], quorate: &[Seen]) -> Option<Known> {
    use Seen::{Closed, Reply as Answer};
    let has_bad_mode =
        |write: &Write| matches!(write, Write::Create(create) if !(0..=4).contains(&create.mode));
    match (&op.request, zookeeper, quorate) {
        (Request::Sasl, _, [Answer(_, _, Err(Code::AUTH_FAILED)), Closed]) => Some(Known::Sasl),
        (_, [Answer(_, _, Err(theirs)), Closed], [Answer(_, _, Err(ours)), Closed]) => {
            (theirs == ours).then_some(Known::Refusal)
        }
        (request, [Answer(_, _, Err(MARSHALLING_ERROR))], ours) => match (op.name, request, ours) {
            ("malformed", _, [Closed]) => Some(Known::Malformed),
            ("null", _, [Answer(..)]) => Some(Known::Null),
            (_, Request::Multi(writes), [Answer(_, _, Ok(Reply::Multi(steps)))]) => {
                let has_failed = steps.iter().all(Result::is_err);
                (has_failed && writes.iter().any(has_bad_mode)).then_some(Known::BadMode)
            }
            _ => None,
        },
        _ => None,
    }
}
