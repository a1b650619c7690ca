//! Keeps users' text from acting on a terminal, or from starting a line of its own.

use std::borrow::Cow;

/// Whether a character moves the cursor, breaks the line, or reorders the text around it.
#[must_use]
pub fn is_unprintable(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// The text on one line, with unprintable characters as escapes such as `\n` and `\u{1b}`.
#[must_use]
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_unprintable) {
        return text.into();
    }
    let mut escaped = String::new();
    for character in text.chars() {
        match is_unprintable(character) {
            true => escaped.extend(character.escape_default()),
            false => escaped.push(character),
        }
    }
    escaped.into()
}

/// Quotes a name with spaces, punctuation or invisible characters, so that it cannot imitate
/// another, or the text around it.
#[must_use]
pub fn word(name: &str) -> String {
    let is_invisible = |it| {
        matches!(
            it,
            '\u{ad}' | '\u{200b}' | '\u{2060}'..='\u{2064}' | '\u{feff}'
        )
    };
    match name.contains(|it: char| it.is_whitespace() || is_invisible(it) || "\"(),".contains(it)) {
        true => format!("{name:?}"),
        false => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_characters_that_act_are_escaped() {
        assert_eq!(
            printable("a\n\x1b[2K\u{9b}\u{202e}"),
            r"a\n\u{1b}[2K\u{9b}\u{202e}"
        );
        assert_eq!(printable("\"größe\" 注文 \\"), "\"größe\" 注文 \\");
    }
}
