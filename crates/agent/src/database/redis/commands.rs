//! What the commands in a replication stream do to which keys.

use std::borrow::Cow;

use quorate_client::divergence::{Blob, Change, Effect};
use quorate_client::{DataPosition, FencingToken, ShardId};

pub(super) const LEDGER_PREFIX: &str = "quorate:merged:";
/// How the code of a receipt begins: see `merge/receipts.rs`.
pub(super) const RECEIPT_HEADER: &str = "#!lua name=quorate_merged_";
/// Lua passes at most 8,000 arguments.
const WORDS_MAX: usize = 5_000;
/// Commands that touch only the key in their first argument, and set no expiry time.
const SINGLE_KEY: [&str; 30] = [
    "APPEND",
    "BITFIELD",
    "GEOADD",
    "HDEL",
    "LINSERT",
    "LPOP",
    "LPUSH",
    "LPUSHX",
    "LREM",
    "LSET",
    "LTRIM",
    "PFADD",
    "RPOP",
    "RPUSH",
    "RPUSHX",
    "SETBIT",
    "SETRANGE",
    "SREM",
    "XACK",
    "XADD",
    "XDEL",
    "XSETID",
    "XTRIM",
    "ZADD",
    "ZPOPMAX",
    "ZPOPMIN",
    "ZREM",
    "ZREMRANGEBYLEX",
    "ZREMRANGEBYRANK",
    "ZREMRANGEBYSCORE",
];

/// The hash in database 0 that has the outcomes of a set's diverged writes.
pub(super) fn ledger_key(shard: ShardId) -> String {
    format!("{LEDGER_PREFIX}{shard}")
}

/// The field of the ledger that has a write's outcome.
pub(super) fn ledger_field(position: DataPosition) -> String {
    format!("{}.{}", position.token, position.offset)
}

/// If the change sets a ledger field, returns the position of the write that the field is for.
pub(super) fn ledger_entry(change: &Change) -> Option<DataPosition> {
    let is_ledger = change.key.0.starts_with(LEDGER_PREFIX.as_bytes());
    let field = change.field.as_ref().filter(|_| is_ledger)?.text();
    let (token, offset) = field.split_once('.')?;
    Some(DataPosition {
        token: FencingToken(token.parse().ok()?),
        offset: offset.parse().ok()?,
    })
}

fn is_any(word: &Blob, names: &[&str]) -> bool {
    names
        .iter()
        .any(|it| word.0.eq_ignore_ascii_case(it.as_bytes()))
}

/// The command that merges a change. It sets no expiry time before the one with which the tail
/// ends, because the write that extends or removes it may be held or superseded.
pub(super) fn merging(change: &Change) -> Cow<'_, [Blob]> {
    let command = change.command.as_slice();
    let without_time = match command {
        [name, key, _] if name.0 == b"PEXPIREAT" => vec!["PERSIST".into(), key.clone()],
        [name, _, _, _, _] if name.0 == b"SET" => command[..3].to_vec(),
        _ => return command.into(),
    };
    let with_time = |at_ms: u64| {
        [
            &command[..command.len() - 1],
            &[Blob(at_ms.to_string().into())],
        ]
        .concat()
    };
    change.expires_at_ms.map_or(without_time, with_time).into()
}

fn number(word: &Blob) -> Option<f64> {
    str::from_utf8(&word.0)
        .ok()?
        .parse()
        .ok()
        .filter(|it: &f64| it.is_finite())
}

/// Splits a command into one change for each key and number. Its name must be in upper case. Redis
/// sends only commands that took effect, so `SETNX` equals `SET` here.
pub(super) fn changes_of(words: &[Blob]) -> Vec<Change> {
    let name = words[0].text();
    let part = |name: &str, arguments: &[&Blob], field: Option<&Blob>, effect| {
        let command = [name.into()]
            .into_iter()
            .chain(arguments.iter().copied().cloned());
        let key = arguments.first().copied().cloned().unwrap_or_default();
        let mut change = Change::new(key, effect, command.collect());
        change.field = field.cloned();
        change
    };
    let whole = |field, effect| vec![part(&name, &Vec::from_iter(&words[1..]), field, effect)];
    let add = |word, sign: f64| number(word).map_or(Effect::Other, |it| Effect::Add(sign * it));
    let assign = |word: &Blob| number(word).map_or(Effect::Other, Effect::Assign);
    match (&*name, &words[1..]) {
        ("FLUSHALL" | "FLUSHDB" | "SWAPDB", _) => whole(None, Effect::Everything),
        ("FUNCTION", [.., code]) if code.0.starts_with(RECEIPT_HEADER.as_bytes()) => Vec::new(),
        _ if words.len() > WORDS_MAX => whole(None, Effect::Unknown),
        ("INCR", [_]) => whole(None, Effect::Add(1.0)),
        ("DECR", [_]) => whole(None, Effect::Add(-1.0)),
        ("INCRBY", [_, amount]) => whole(None, add(amount, 1.0)),
        ("DECRBY", [_, amount]) => whole(None, add(amount, -1.0)),
        ("HINCRBY", [_, field, amount]) | ("ZINCRBY", [_, amount, field]) => {
            whole(Some(field), add(amount, 1.0))
        }
        ("PERSIST", _) => whole(None, Effect::Expire),
        ("SADD", _) => whole(None, Effect::Insert),
        ("PEXPIREAT", [key, time, ..]) => {
            vec![expiring(part(&name, &[key, time], None, Effect::Expire))]
        }
        ("SET" | "SETNX", [key, value, options @ ..]) => {
            let find = |name: &str| {
                options
                    .iter()
                    .position(|it| it.text().eq_ignore_ascii_case(name))
            };
            let set = |options: &[Blob]| {
                part(
                    "SET",
                    &Vec::from_iter([key, value].into_iter().chain(options)),
                    None,
                    assign(value),
                )
            };
            vec![match (
                find("PXAT").and_then(|at| options.get(at..at + 2)),
                find("KEEPTTL"),
            ) {
                (Some(time), _) => expiring(set(time)),
                (_, Some(at)) => set(&options[at..=at]),
                _ => set(&[]),
            }]
        }
        // Redis replicates this option in a form that it refuses from clients.
        ("XADD" | "XTRIM", rest)
            if rest
                .iter()
                .skip(1)
                .take(2)
                .any(|it| is_any(it, &["MAXLEN", "MINID", "LIMIT"]))
                && rest.iter().skip(1).take(5).any(|it| is_any(it, &["LIMIT"])) =>
        {
            whole(None, Effect::Unknown)
        }
        ("MSET" | "MSETNX", pairs) => (pairs.as_chunks().0.iter())
            .map(|[key, value]| part("SET", &[key, value], None, assign(value)))
            .collect(),
        ("HSET" | "HMSET" | "HSETNX", [key, pairs @ ..]) => (pairs.as_chunks().0.iter())
            .map(|[field, value]| part("HSET", &[key, field, value], Some(field), assign(value)))
            .collect(),
        ("ZADD", [key, rest @ ..]) if let Some((options, pairs)) = split_scores(rest) => {
            let one = |pair: &[Blob; 2]| {
                let arguments: Vec<_> = [key].into_iter().chain(options).chain(pair).collect();
                part("ZADD", &arguments, Some(&pair[1]), assign(&pair[0]))
            };
            pairs.as_chunks().0.iter().map(one).collect()
        }
        ("DEL" | "UNLINK", keys) => keys
            .iter()
            .map(|it| part("DEL", &[it], None, Effect::Other))
            .collect(),
        ("XGROUP" | "BITOP", [_, key, ..]) => {
            vec![Change::new(key.clone(), Effect::Unknown, words.to_vec())]
        }
        (name, _) if SINGLE_KEY.contains(&name) => whole(None, Effect::Other),
        // An unknown command without a key may be a renamed `FLUSHDB`.
        (_, rest) if rest.iter().all(|it| is_any(it, &["SYNC", "ASYNC"])) => {
            whole(None, Effect::Everything)
        }
        _ => whole(None, Effect::Unknown),
    }
}

/// Whether a change's key certainly exists after it.
pub(super) fn leaves_key(change: &Change) -> bool {
    let stores = ["SET", "HSET", "APPEND", "LPUSH", "RPUSH", "XADD", "ZADD"];
    match change.effect {
        Effect::Add(_) | Effect::Assign(_) | Effect::Insert | Effect::Expire => true,
        _ => is_any(&change.command[0], &stores),
    }
}

/// Whether a change can take time in proportion to its key's size.
pub(super) fn is_linear(change: &Change) -> bool {
    let is_quick = |name: &Blob| {
        [
            "SET", "HSET", "HDEL", "SREM", "ZREM", "DEL", "LPUSH", "RPUSH",
        ]
        .contains(&&*name.text())
    };
    change.effect == Effect::Other && !change.command.first().is_some_and(is_quick)
}

/// How much memory a change can take beyond the size of its command.
pub(super) fn growth_bytes(change: &Change) -> usize {
    let offset = |text: &str| text.parse().unwrap_or(0_usize).min(u32::MAX as usize);
    let of_field = |words: &[Blob]| match words[2].text().strip_prefix('#') {
        _ if !is_any(&words[0], &["SET", "INCRBY"]) => 0,
        Some(index) => offset(index) * 8,
        None => offset(&words[2].text()) / 8,
    };
    match change.command.as_slice() {
        [name, _, at, ..] if name.0 == b"SETBIT" => offset(&at.text()) / 8,
        [name, _, at, ..] if name.0 == b"SETRANGE" => offset(&at.text()),
        [name, _, rest @ ..] if name.0 == b"BITFIELD" => {
            rest.windows(3).map(of_field).max().unwrap_or(0)
        }
        // These can change a small value's encoding.
        _ if is_linear(change) || change.field.is_some() || change.effect == Effect::Insert => {
            32 << 10
        }
        _ => 0,
    }
}

/// Notes the expiry time in a command's last word.
fn expiring(mut change: Change) -> Change {
    change.expires_at_ms = change
        .command
        .last()
        .map(|it| it.text().parse().unwrap_or(0));
    change
}

/// The options and the pairs of a `ZADD`, unless an option could keep a higher score out.
fn split_scores(arguments: &[Blob]) -> Option<(&[Blob], &[Blob])> {
    let is_harmless = |it: &&Blob| is_any(it, &["GT", "CH"]);
    let (options, pairs) = arguments.split_at(arguments.iter().take_while(is_harmless).count());
    number(pairs.first()?).map(|_| (options, pairs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_command_counts_with_the_string_that_it_makes() {
        for command in [
            "SETBIT k 8000 1",
            "SETRANGE k 1000 x",
            "BITFIELD k GET u8 99999 set i64 #125 7",
        ] {
            let words = Vec::from_iter(command.split(' ').map(Blob::from));
            assert_eq!(growth_bytes(&changes_of(&words)[0]), 1_000, "{command}");
        }
    }
}
