//! Reads the TOML files that people write, and explains their mistakes.
//!
//! Make a [`Reader`] of the type that the file fills, and call [`Reader::read`]. The reader learns
//! the keys from the type's `Deserialize`, so a new setting needs no code here. A [`Mistake`] names
//! the line, the key and the way out. It never quotes the line, which may hold a password.

mod reach;
mod review;
mod shape;

use std::ops::Range;

use serde::de::DeserializeOwned;
use toml::de::{DeTable, DeValue};

pub use reach::{Reach, share_port};
use review::Review;
use shape::Shape;

/// Turns the text of a setting into a whole number, given the setting's name.
pub type ParseNumber = fn(&str, &str) -> Result<i128, String>;

/// What is wrong in a file, and where.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {cause}")]
pub struct Mistake {
    /// The first line is 1.
    pub line: usize,
    /// The key, what is expected there, and the way out.
    pub cause: String,
}

impl Mistake {
    fn at(text: &str, offset: usize, cause: String) -> Self {
        let line = line_at(text, offset);
        Self { line, cause }
    }
}

/// A file that has been read.
#[derive(Debug)]
pub struct Parsed<T> {
    /// Its content.
    pub value: T,
    /// Mistakes that `T` tolerates, such as a setting that has slipped into a table of labels.
    pub slips: Vec<Mistake>,
}

/// Knows the keys of one kind of file.
#[derive(Clone, Debug)]
pub struct Reader {
    shape: Shape,
    parse_number: ParseNumber,
}

impl Reader {
    /// The reader of files that fill a `T`, which must not be a recursive type.
    #[must_use]
    pub fn of<T: DeserializeOwned>() -> Self {
        Self {
            shape: Shape::of::<T>(&[]),
            parse_number: |_, text| {
                (text.parse()).map_err(|_| format!("`{text}` is not a whole number"))
            },
        }
    }

    /// Lets `parse_number` read the numbers that are written in quotes, as with a unit.
    #[must_use]
    pub fn with_units(mut self, parse_number: ParseNumber) -> Self {
        self.parse_number = parse_number;
        self
    }

    /// Adds the key at `path`, with a value of type `T`. The path leaves out free names and the
    /// positions in lists.
    ///
    /// # Panics
    /// If the path leads to no table.
    #[must_use]
    pub fn with_key<T: DeserializeOwned>(mut self, path: &[&'static str]) -> Self {
        self.shape.insert(path, Shape::of::<T>(&[]));
        self
    }

    /// Takes what `other` knows of a top-level key, which this reader's type leaves open.
    ///
    /// # Panics
    /// If `other` has no such key.
    #[must_use]
    pub fn with_key_of(mut self, key: &'static str, other: &Self) -> Self {
        let shape = other.shape.field(key).expect("the other file has the key");
        self.shape.insert(&[key], shape.clone());
        self
    }

    /// Parses a file's text.
    ///
    /// # Errors
    /// The first mistake, if the text is no `T`.
    pub fn read<T: DeserializeOwned>(&self, text: &str) -> Result<Parsed<T>, Mistake> {
        let table = DeTable::parse(text).map_err(|error| syntax_mistake(text, &error))?;
        let review = Review::of(self, text, table.get_ref());
        let text = replace(text, review.numbers);
        let error = match toml::from_str(&text) {
            Ok(value) => {
                let slips = [review.mistakes, review.slips].concat();
                return Ok(Parsed { value, slips });
            }
            Err(error) => error,
        };
        // A missing key may have slipped into another table.
        let is_missing = error.message().starts_with("missing field");
        let slips = review.slips.into_iter().filter(|_| is_missing);
        let first = review.mistakes.into_iter().chain(slips).next();
        Err(first.unwrap_or_else(|| value_mistake(&text, &error)))
    }
}

/// The line of the key or table with this dotted name, if the file has it.
#[must_use]
pub fn line_of(text: &str, name: &str) -> Option<usize> {
    let (_, key) = entries(text).into_iter().find(|(found, _)| found == name)?;
    Some(line_at(text, key.start))
}

fn line_at(text: &str, offset: usize) -> usize {
    let before = text.bytes().take(offset);
    1 + before.filter(|byte| *byte == b'\n').count()
}

fn join(table: &str, key: &str) -> String {
    match table {
        "" => key.to_owned(),
        _ => format!("{table}.{key}"),
    }
}

/// The dotted name and the span of each key with its value, outer ones first.
fn entries(text: &str) -> Vec<(String, Range<usize>)> {
    fn collect(name: &str, value: &DeValue<'_>, all: &mut Vec<(String, Range<usize>)>) {
        for item in value.as_array().into_iter().flatten() {
            collect(name, item.get_ref(), all);
        }
        for (key, value) in value.as_table().into_iter().flatten() {
            let name = join(name, key.get_ref());
            all.push((name.clone(), key.span().start..value.span().end));
            collect(&name, value.get_ref(), all);
        }
    }
    let mut all = Vec::new();
    if let Ok(table) = DeTable::parse(text) {
        collect("", &DeValue::Table(table.into_inner()), &mut all);
    }
    all
}

/// Writes the numbers in place of their texts. Padding keeps later offsets where it can.
fn replace(text: &str, mut numbers: Vec<(Range<usize>, i128)>) -> String {
    let mut text = text.to_owned();
    numbers.sort_by_key(|(span, _)| span.start);
    for (span, number) in numbers.into_iter().rev() {
        let width = span.len();
        text.replace_range(span, &format!("{number:<width$}"));
    }
    text
}

fn syntax_mistake(text: &str, error: &toml::de::Error) -> Mistake {
    let offset = error.span().map_or(0, |span| span.start);
    let line = text.lines().nth(line_at(text, offset) - 1).unwrap_or("");
    let message = error.message();
    let cause = if line.contains(['“', '”', '„', '‘', '’']) {
        format!("{message}; the line has typographic quotes: write \" in their place")
    } else if line.contains(['\u{a0}', '\u{200b}', '\u{feff}']) {
        format!("{message}; the line has a non-breaking or invisible space: type it again")
    } else {
        message.to_owned()
    };
    let is_key_char = |c: char| c.is_ascii_alphanumeric() || "_-.".contains(c);
    let cause = match line.split_once('=').map(|(key, _)| key.trim()) {
        Some(key) if !key.is_empty() && key.chars().all(is_key_char) => format!("`{key}`: {cause}"),
        _ => cause,
    };
    Mistake::at(text, offset, cause)
}

/// A value that its own type has refused, or a table that lacks a key.
fn value_mistake(text: &str, error: &toml::de::Error) -> Mistake {
    let offset = error.span().map_or(0, |span| span.start);
    let message = match error.message() {
        "invalid socket address syntax" => "write an IP address and a port, as in 10.0.0.1:26379",
        message => message,
    };
    let holds = |(_, span): &(String, Range<usize>)| span.contains(&offset);
    let cause = match entries(text).into_iter().rfind(holds) {
        Some((name, _)) if !message.starts_with("missing field") => format!("`{name}`: {message}"),
        _ => message.to_owned(),
    };
    Mistake::at(text, offset, cause)
}

#[cfg(test)]
mod tests;
