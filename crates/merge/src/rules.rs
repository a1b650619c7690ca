//! The rules file (docs/reference/merge-rules.md#rules).

use quorate_settings::{Mistake, Reader};
use serde::{Deserialize, Serialize};
use toml::Spanned;
use wildcard::Wildcard;

use crate::glob::matches_glob;
use crate::write::Change;

const RULES_MAX: usize = 1_000;

/// What a rule does with the writes to its keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Strategy {
    /// Adds increments to the leader's counter.
    Add,
    /// Adds members to the leader's set.
    Union,
    /// Keeps the higher number.
    Max,
    /// Repeats the write, if no leader has changed the key since the fork.
    Unchanged,
    /// Gives the write up.
    Discard,
    /// Leaves the write to a person.
    Hold,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Rule {
    keys: Option<Spanned<String>>,
    glob: Option<Spanned<String>>,
    db: Option<u32>,
    pub(crate) merge: Strategy,
    min: Option<Spanned<f64>>,
    max: Option<Spanned<f64>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    automatic: bool,
    #[serde(default)]
    rule: Vec<Spanned<Rule>>,
}

/// A mistake in a rules file.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {cause}")]
pub struct RulesError {
    line: usize,
    cause: String,
}

/// A service's rules. The first one that matches a key counts.
#[derive(Default)]
pub struct Rules {
    is_automatic: bool,
    rules: Vec<(Pattern, Rule)>,
}

/// The keys of a rule.
enum Pattern {
    /// Given by `keys`, where `[` is not special.
    Wildcard(String, Wildcard<'static>),
    Glob(String),
}

impl Pattern {
    fn text(&self) -> &str {
        match self {
            Self::Wildcard(text, _) | Self::Glob(text) => text,
        }
    }

    fn is_match(&self, key: &[u8]) -> bool {
        match self {
            Self::Wildcard(_, wildcard) => wildcard.is_match(key),
            Self::Glob(text) => matches_glob(text.as_bytes(), key),
        }
    }

    fn has_class(&self) -> bool {
        matches!(self, Self::Glob(text) if text.contains('['))
    }

    /// Whether it certainly matches all keys that `later` does.
    fn hides(&self, later: &Self) -> bool {
        let is_plain = !self.text().contains(['?', '\\']) && !self.has_class();
        // What precedes a class is all that is known of its keys.
        let known = match later.text().split_once('[').filter(|_| later.has_class()) {
            Some((start, _)) => format!("{start}*"),
            None => later.text().to_owned(),
        };
        self.text() == later.text() && self.has_class() == later.has_class()
            || is_plain && self.is_match(known.as_bytes())
    }
}

impl Rule {
    pub(crate) fn bounds(&self) -> [Option<f64>; 2] {
        [&self.min, &self.max].map(|it| it.as_ref().map(|it| *it.get_ref()))
    }

    /// Returns the compiled pattern, or the byte offset and cause of a mistake. The rule begins at
    /// `start`.
    fn check(&self, start: usize, earlier: &[(Pattern, Self)]) -> Result<Pattern, (usize, String)> {
        let [min, max] = self.bounds();
        for bound in self.min.iter().chain(&self.max) {
            let cause = match self.merge {
                _ if !bound.get_ref().is_finite() => "a bound must be a finite number",
                _ if max.is_some() && min > max => "`min` is above `max`",
                Strategy::Add | Strategy::Max | Strategy::Unchanged => continue,
                _ => "only the rules `add`, `max` and `unchanged` can have bounds",
            };
            return Err((bound.span().start, cause.into()));
        }
        let (at, pattern) = match (&self.keys, &self.glob) {
            (None, Some(glob)) => (glob.span().start, Pattern::Glob(glob.get_ref().clone())),
            (Some(keys), None) => {
                let (at, text) = (keys.span().start, keys.get_ref().clone());
                let wildcard = Wildcard::from_owned(text.clone().into_bytes());
                let wildcard = wildcard.map_err(|error| (at, error.to_string()))?;
                (at, Pattern::Wildcard(text, wildcard))
            }
            _ => return Err((start, "a rule needs either `glob` or `keys`".into())),
        };
        // Refuse a rule that an earlier one shadows: its bounds would never be checked.
        let hides = |(earlier, rule): &&(Pattern, Self)| {
            (rule.db.is_none() || rule.db == self.db) && earlier.hides(&pattern)
        };
        if let Some((earlier, _)) = earlier.iter().find(hides) {
            let keys = earlier.text();
            let cause =
                format!("the earlier rule for {keys:?} takes all its keys; move this one up");
            return Err((at, cause));
        }
        if earlier.len() == RULES_MAX {
            return Err((at, format!("a file may have {RULES_MAX} rules")));
        }
        Ok(pattern)
    }

    /// Such a rule would miss its keys, and leave their writes to a later one.
    fn check_brackets(&self) -> Result<(), (usize, String)> {
        let has_brackets = |text: &str| text.split_once('[').is_some_and(|it| it.1.contains(']'));
        let Some(keys) = (self.keys.as_ref()).filter(|keys| has_brackets(keys.get_ref())) else {
            return Ok(());
        };
        let cause = format!(
            "`keys` takes the brackets of {:?} as plain text; write `glob` for a class of \
             characters, or `glob` with `\\[` for a bracket",
            keys.get_ref()
        );
        Err((keys.span().start, cause))
    }
}

impl Rules {
    /// Parses a file.
    ///
    /// # Errors
    /// The first mistake, with its line.
    pub fn parse(bytes: &[u8]) -> Result<Self, RulesError> {
        let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
        let error = |(at, cause): (usize, String)| RulesError {
            line: 1 + bytes.iter().take(at).filter(|it| **it == b'\n').count(),
            cause,
        };
        let text = str::from_utf8(bytes)
            .map_err(|it| error((it.valid_up_to(), "it is not UTF-8; save it as that".into())))?;
        let file: File = (Reader::of::<File>().read(text))
            .map_err(|Mistake { line, cause }| RulesError { line, cause })?
            .value;
        let mut rules = Vec::new();
        for rule in file.rule {
            let (start, rule) = (rule.span().start, rule.into_inner());
            rule.check_brackets().map_err(error)?;
            rules.push((rule.check(start, &rules).map_err(error)?, rule));
        }
        Ok(Self {
            is_automatic: file.automatic,
            rules,
        })
    }

    /// Whether each new tail is merged without an operator's order.
    #[must_use]
    pub fn is_automatic(&self) -> bool {
        self.is_automatic
    }

    pub(crate) fn find(&self, change: &Change) -> Option<&Rule> {
        let mut rules = self
            .rules
            .iter()
            .filter(|(_, it)| it.db.is_none_or(|db| db == change.db));
        rules
            .find(|(keys, _)| keys.is_match(&change.key.0))
            .map(|(_, rule)| rule)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_are_named_with_their_line() {
        let first = "\u{feff}[[rule]]\r\nkeys = 'a:*'\r\nmerge = 'add'\r\n";
        assert!(Rules::parse(first.as_bytes()).is_ok());
        for (more, expected) in [
            ("mni = 0", "line 4: unknown key `rule.mni`"),
            (
                "automatic = true",
                "line 4: unknown key `rule.automatic`; it belongs at the top",
            ),
            ("min = 2\nmax = 1", "line 4: `min` is above `max`"),
            ("\nmax = nan", "line 5: a bound must be"),
            (
                "[[rule]]\nkeys = 'b'\nmerge = 'sum'",
                "line 6: `rule.merge`: `sum` is unknown",
            ),
            (
                "[[rule]]\nkeys = 'b'\nmerge = 'union'\nmin = 0",
                "line 7: only the rules",
            ),
            (
                "[[rule]]\nkeys = 'a:b*'\nmerge = 'hold'",
                "line 5: the earlier rule",
            ),
            ("[[rule]]\nkeys = 'b'", "line 4: missing field `merge`"),
            ("[[rule]]\nmerge = 'add'", "line 4: a rule needs either"),
            (
                "[[rule]]\nglob = 'a:[0-9]'\nmerge = 'hold'",
                "line 5: the earlier rule",
            ),
        ] {
            let error = Rules::parse(format!("{first}{more}").as_bytes())
                .err()
                .unwrap();
            assert!(error.to_string().starts_with(expected), "{error}");
        }
    }

    #[test]
    fn brackets_are_a_class_in_glob_and_refused_in_keys() {
        let parse = |field| {
            Rules::parse(format!("[[rule]]\n{field} = 's:[0-9]*'\nmerge = 'add'").as_bytes())
        };
        let rules = parse("glob").unwrap();
        let merge_of = |key: &str| {
            let change = Change::new(key.into(), crate::Effect::Other, Vec::new());
            rules.find(&change).map(|rule| rule.merge)
        };
        assert_eq!(["s:1", "s:x"].map(merge_of), [Some(Strategy::Add), None]);
        let refusal = parse("keys").err().unwrap().to_string();
        assert!(refusal.starts_with("line 2: `keys` takes"), "{refusal}");
    }
}
