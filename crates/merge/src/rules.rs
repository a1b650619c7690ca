//! The rules file (docs/guides/divergence.md#rules).

use serde::{Deserialize, Serialize};
use toml::Spanned;
use wildcard::Wildcard;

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
    keys: Spanned<String>,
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
    rule: Vec<Rule>,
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
    rules: Vec<(Wildcard<'static>, Rule)>,
}

impl Rule {
    pub(crate) fn bounds(&self) -> [Option<f64>; 2] {
        [&self.min, &self.max].map(|it| it.as_ref().map(|it| *it.get_ref()))
    }

    /// Returns the compiled pattern, or the byte offset and cause of a mistake.
    fn check(
        &self,
        earlier: &[(Wildcard<'static>, Self)],
    ) -> Result<Wildcard<'static>, (usize, String)> {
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
        let (at, keys) = (self.keys.span().start, self.keys.get_ref());
        // Refuse a rule that an earlier one shadows: its bounds would never be checked.
        let hides = |(pattern, rule): &&(Wildcard<'_>, Self)| {
            let is_plain = !rule.keys.get_ref().contains(['?', '\\']);
            (rule.db.is_none() || rule.db == self.db)
                && (rule.keys.get_ref() == keys || is_plain && pattern.is_match(keys.as_bytes()))
        };
        if let Some((_, rule)) = earlier.iter().find(hides) {
            return Err((
                at,
                format!(
                    "the earlier rule for {:?} takes all its keys; move this one up",
                    rule.keys.get_ref()
                ),
            ));
        }
        if earlier.len() == RULES_MAX {
            return Err((at, format!("a file may have {RULES_MAX} rules")));
        }
        Wildcard::from_owned(keys.clone().into_bytes()).map_err(|error| (at, error.to_string()))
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
        let file: File = toml::from_str(text)
            .map_err(|it| error((it.span().map_or(0, |span| span.start), it.message().into())))?;
        let mut rules = Vec::new();
        for rule in file.rule {
            rules.push((rule.check(&rules).map_err(error)?, rule));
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
            ("mni = 0", "line 4: unknown field `mni`"),
            ("min = 2\nmax = 1", "line 4: `min` is above `max`"),
            ("\nmax = nan", "line 5: a bound must be"),
            (
                "[[rule]]\nkeys = 'b'\nmerge = 'sum'",
                "line 6: unknown variant `sum`",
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
        ] {
            let error = Rules::parse(format!("{first}{more}").as_bytes())
                .err()
                .unwrap();
            assert!(error.to_string().starts_with(expected), "{error}");
        }
    }
}
