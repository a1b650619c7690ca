//! Names a log entry for operators. Leaves out its contents, which may be secret.

use std::fmt::{self, Write as _};

use quorate_consensus::{Body, Entry};
use quorate_coord::Envelope;
use serde::Serialize;

/// The position and kind of a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct EntryLabel {
    /// Its log index.
    pub index: u64,
    /// The term of the leader that proposed it.
    pub term: u64,
    /// The name of its command, such as `Report`; otherwise `OwnTerm` or `Configuration`.
    pub kind: String,
}

impl EntryLabel {
    pub(crate) fn of(entry: &Entry<Envelope>) -> Self {
        Self {
            index: entry.index.0,
            term: entry.term.0,
            kind: match &entry.body {
                Body::Command(envelope) => variant_name(&envelope.command),
                other => variant_name(other),
            },
        }
    }
}

impl fmt::Display for EntryLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { index, term, kind } = self;
        write!(f, "entry {index} of term {term} ({kind})")
    }
}

/// The first word of an enum's `Debug` output, so that new commands need no table of names.
fn variant_name(value: &impl fmt::Debug) -> String {
    struct FirstWord(String);

    impl fmt::Write for FirstWord {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            let end = text.find(|letter: char| !letter.is_alphanumeric());
            self.0.push_str(&text[..end.unwrap_or(text.len())]);
            end.map_or(Ok(()), |_| Err(fmt::Error))
        }
    }

    let mut word = FirstWord(String::new());
    let _ = write!(word, "{value:?}"); // the error stops formatting before the fields
    word.0
}
