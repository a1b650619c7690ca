//! Compares a document with the shape that it should have.

use std::ops::Range;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::shape::Shape;
use crate::{Mistake, Reader, join};

/// The Jaro similarity above which one word is suggested for another.
const SIMILARITY_MIN: f64 = 0.8;

/// A text setting whose name ends with one of these words is a duration.
const DURATION_WORDS: [&str; 6] = ["timeout", "interval", "ttl", "delay", "settle", "wait_max"];

/// The findings, each kind in the order of the lines.
pub(crate) struct Review<'a> {
    reader: &'a Reader,
    text: &'a str,
    /// Unknown keys, and values of the wrong type.
    pub(crate) mistakes: Vec<Mistake>,
    /// Settings that stand in a table of free names, where they are valid but have no effect.
    pub(crate) slips: Vec<Mistake>,
    /// The texts that stand for numbers.
    pub(crate) numbers: Vec<(Range<usize>, i128)>,
}

/// A table with fixed keys: its dotted name, its shape, and what the file has in it.
#[derive(Clone, Copy)]
struct Parent<'a> {
    name: &'a str,
    shape: &'a Shape,
    table: &'a DeTable<'a>,
}

impl<'a> Review<'a> {
    pub(crate) fn of(reader: &'a Reader, text: &'a str, table: &DeTable<'_>) -> Self {
        let mut review = Self {
            reader,
            text,
            mistakes: Vec::new(),
            slips: Vec::new(),
            numbers: Vec::new(),
        };
        let (name, shape) = ("", &reader.shape);
        review.check_table(Parent { name, shape, table });
        review.mistakes.sort_by_key(|mistake| mistake.line);
        review.slips.sort_by_key(|slip| slip.line);
        review
    }

    fn note(&mut self, offset: usize, cause: String) {
        self.mistakes.push(Mistake::at(self.text, offset, cause));
    }

    fn check_table(&mut self, parent: Parent<'_>) {
        for (key, value) in parent.table {
            let name = join(parent.name, key.get_ref());
            if let Some(shape) = parent.shape.field(key.get_ref()) {
                self.check_value(parent, &name, shape, value);
                continue;
            }
            let advice = self.advise_on_key(parent, key.get_ref(), value.get_ref());
            self.note(key.span().start, format!("unknown key `{name}`; {advice}"));
        }
    }

    fn check_value(
        &mut self,
        parent: Parent<'_>,
        name: &str,
        shape: &Shape,
        value: &Spanned<DeValue<'_>>,
    ) {
        let key = name.rsplit('.').next().unwrap_or(name);
        let wrong = match (shape, value.get_ref()) {
            (Shape::Table(_), DeValue::Table(table)) => {
                return self.check_table(Parent { name, shape, table });
            }
            (Shape::Names(inner), DeValue::Table(table)) => {
                return self.check_names(parent, name, inner, table);
            }
            (Shape::List(inner), DeValue::Array(items)) => {
                return (items.iter()).for_each(|item| self.check_value(parent, name, inner, item));
            }
            (Shape::Integer, DeValue::String(text)) => {
                match (self.reader.parse_number)(key, text) {
                    Ok(number) => return self.numbers.push((value.span(), number)),
                    Err(why) => why,
                }
            }
            (Shape::Choice(words), DeValue::String(word)) if !words.contains(&word.as_ref()) => {
                format!("`{word}` is unknown; {}", advise_among(word, words))
            }
            (_, found) if fits(shape, found) => return,
            (_, found) => advise_on_type(key, shape, found),
        };
        self.note(value.span().start, format!("`{name}`: {wrong}"));
    }

    /// A table's header holds until the next one, so a setting that is added below it lands in it.
    fn check_names(&mut self, parent: Parent<'_>, name: &str, inner: &Shape, table: &DeTable<'_>) {
        for (key, value) in table {
            let word: &str = key.get_ref();
            let setting = (parent.shape.field(word)).filter(|shape| !is_table(shape));
            let is_set = parent.table.contains_key(word);
            if setting.is_none() || is_set || value.get_ref().is_table() {
                self.check_value(parent, &join(name, word), inner, value);
                continue;
            }
            let place = place_of(parent.name);
            let cause = format!("`{word}` has no effect below [{name}]; it belongs {place}");
            let slip = Mistake::at(self.text, key.span().start, cause);
            match fits(inner, value.get_ref()) {
                true => self.slips.push(slip),
                false => self.mistakes.push(slip),
            }
        }
    }

    fn advise_on_key(&self, parent: Parent<'_>, key: &str, value: &DeValue<'_>) -> String {
        let own: Vec<&str> = (parent.shape.fields().iter().map(|(name, _)| *name)).collect();
        let plain = key.to_lowercase().replace('-', "_");
        let all = self.reader.shape.all_keys("");
        // A flag's name joins the table and the key, as in `--peer-tls-ca`.
        let is_flag = |table: &str, name: &str| format!("{table}_{name}") == plain;
        if let Some((table, name, _)) = all.iter().find(|(table, name, _)| is_flag(table, name)) {
            return format!("write `{name}` {}", place_of(table));
        }
        let homes = all
            .iter()
            .filter(|(_, name, shape)| *name == plain && is_table(shape) == value.is_table());
        let homes: Vec<String> = homes.map(|(table, ..)| place_of(table)).collect();
        if homes.is_empty() || own.contains(&plain.as_str()) {
            return advise_among(&plain, &own);
        }
        format!("it belongs {}", homes.join(", or "))
    }
}

fn place_of(table: &str) -> String {
    match table {
        "" => "at the top of the file, above the first [table]".to_owned(),
        _ => format!("in [{table}]"),
    }
}

fn is_table(shape: &Shape) -> bool {
    matches!(shape, Shape::Table(_) | Shape::Names(_))
}

fn fits(shape: &Shape, value: &DeValue<'_>) -> bool {
    match shape {
        Shape::Table(_) | Shape::Names(_) => value.is_table(),
        Shape::List(_) => value.is_array(),
        Shape::Choice(_) => value.is_str() || value.is_table(),
        Shape::Integer => value.is_integer(),
        Shape::Float => value.is_float() || value.is_integer(),
        Shape::Bool => value.is_bool(),
        Shape::Text => value.is_str(),
        Shape::Any => true,
    }
}

/// Suggests the most similar of `words`, or those that share a part with `wrong`, or else all.
fn advise_among(wrong: &str, words: &[&str]) -> String {
    let wrong = wrong.to_lowercase();
    let scored = words.iter().map(|word| (strsim::jaro(&wrong, word), word));
    let best = scored.max_by(|a, b| a.0.total_cmp(&b.0));
    let shares_part =
        |word: &&str| (word.split('_')).any(|it| wrong.split('_').any(|own| own == it));
    let close: Vec<&str> = match best.filter(|(score, _)| *score > SIMILARITY_MIN) {
        Some((_, word)) => vec![word],
        None => words.iter().copied().filter(shares_part).collect(),
    };
    match close.is_empty() {
        true => format!("write one of `{}`", words.join("`, `")),
        false => format!("did you mean `{}`?", close.join("` or `")),
    }
}

fn advise_on_type(key: &str, shape: &Shape, found: &DeValue<'_>) -> String {
    let is_duration = DURATION_WORDS.iter().any(|word| key.ends_with(word));
    let number = (found.as_integer().map(|number| number.as_str()))
        .or_else(|| found.as_float().map(|number| number.as_str()));
    if let (Shape::Text, true, Some(number)) = (shape, is_duration, number) {
        return format!("a duration needs a unit and quotes: write \"{number}s\" for seconds");
    }
    let expected = match shape {
        Shape::Choice(words) => return format!("write one of \"{}\"", words.join("\", \"")),
        Shape::Table(_) | Shape::Names(_) => "a table, with its header in single brackets",
        Shape::List(inner) if is_table(inner) => {
            "tables, each with a header in [[double brackets]]"
        }
        Shape::List(_) => "a list, with each word in quotes of its own: [\"a\", \"b\"]",
        Shape::Integer => "a whole number",
        Shape::Float => "a number, without quotes",
        Shape::Bool => "true or false, without quotes",
        Shape::Text if found.is_array() => "one text in quotes, not a list",
        Shape::Text | Shape::Any => "a text, in quotes",
    };
    format!("write {expected}")
}
