//! Patterns as Redis reads them in `KEYS` and `PSUBSCRIBE`. No crate has its rules for `[...]`.

/// Whether `text` matches: `*` is any text, `?` one byte, `[a-c]` and `[^a]` one byte of a class,
/// and `\` escapes. The time is at most the product of both lengths.
#[must_use]
pub fn matches_glob(mut pattern: &[u8], mut text: &[u8]) -> bool {
    // What follows the last `*`, and the text that it was last tried on.
    let mut retry = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            (pattern, retry) = (rest, Some((rest, text)));
            continue;
        }
        let Some((byte, later)) = text.split_first() else {
            return pattern.is_empty();
        };
        (pattern, text) = match (after_byte(pattern, *byte), &mut retry) {
            (Some(rest), _) => (rest, later),
            (None, Some((rest, tried))) => {
                *tried = &tried[1..];
                (*rest, *tried)
            }
            (None, None) => return false,
        };
    }
}

/// The rest of a pattern, if its first element matches.
fn after_byte(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (is_match, rest) = match pattern {
        [] => return None,
        [b'?', rest @ ..] => (true, rest),
        [b'[', b'^', class @ ..] => {
            let (is_in, rest) = is_in_class(class, byte);
            (!is_in, rest)
        }
        [b'[', class @ ..] => is_in_class(class, byte),
        [b'\\', plain, rest @ ..] | [plain, rest @ ..] => (*plain == byte, rest),
    };
    is_match.then_some(rest)
}

/// Also returns what follows the class. One that is not closed ends with the pattern.
fn is_in_class(mut class: &[u8], byte: u8) -> (bool, &[u8]) {
    let mut is_in = false;
    loop {
        let (from, to, rest) = match class {
            [] => return (is_in, class),
            [b'\\', plain, rest @ ..] => (plain, plain, rest),
            [b']', rest @ ..] => return (is_in, rest),
            [from, b'-', to, rest @ ..] => (from.min(to), from.max(to), rest),
            [plain, rest @ ..] => (plain, plain, rest),
        };
        is_in |= (*from..=*to).contains(&byte);
        class = rest;
    }
}

#[cfg(test)]
mod tests {
    use super::matches_glob;

    #[test]
    fn patterns_match_as_in_redis() {
        for (pattern, matching, others) in [
            ("stock:[0-9]*", "stock:1 stock:12x", "stock: stock:a"),
            ("[-+]sdown", "+sdown -sdown", "sdown ,sdown"),
            ("h[^e]llo", "hallo", "hello hllo"),
            ("h[z-a]?", "hbx", "hb h1x"),
            ("*a*ab", "aab xaxaab", "ab aaba"),
            (r"a\*[\]]", "a*]", "ab] a*"),
            ("a[bc", "ab ac", "a[ abc"),
        ] {
            let is_match = |text: &str| matches_glob(pattern.as_bytes(), text.as_bytes());
            assert!(matching.split(' ').all(is_match), "{pattern}");
            assert!(!others.split(' ').any(is_match), "{pattern}");
        }
    }
}
