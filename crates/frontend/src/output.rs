//! Output of commands: a table that fits the terminal, or JSON for scripts.

use std::collections::BTreeMap;
use std::io::{self, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use clap::ValueEnum;
use quorate_text::{is_unprintable, printable};
use serde::Serialize;
use unicode_width::UnicodeWidthStr as _;

/// Output format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// For people.
    #[default]
    Table,
    /// For scripts: one JSON value, or one a line as results arrive.
    Json,
}

/// Columns are not made narrower than this.
const COLUMN_MIN: usize = 6;
const GAP: usize = 2;

/// A table with headings.
#[derive(Clone, Debug)]
pub struct Table {
    headings: Vec<&'static str>,
    rows: Vec<Vec<String>>,
}

impl Table {
    pub fn new(headings: &[&'static str]) -> Self {
        Self {
            headings: headings.to_vec(),
            rows: Vec::new(),
        }
    }

    /// Begins a table with a row for each item.
    pub fn of<T: Copy>(items: impl IntoIterator<Item = T>) -> Columns<T> {
        Columns {
            headings: Vec::new(),
            rows: items.into_iter().map(|item| (item, Vec::new())).collect(),
        }
    }

    pub fn row<const N: usize>(&mut self, cells: [String; N]) {
        assert_eq!(N, self.headings.len(), "a cell for each heading");
        self.rows
            .push(cells.map(|it| printable(&it).into_owned()).into());
    }

    /// Renders the table for a terminal of `width` columns, or without a limit.
    pub fn render(&self, width: Option<usize>) -> String {
        let mut widths: Vec<usize> = self.headings.iter().map(|h| h.chars().count()).collect();
        for row in &self.rows {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = (*width).max(cell.width());
            }
        }
        if let Some(limit) = width {
            squeeze(
                &mut widths,
                limit.saturating_sub(GAP * self.headings.len().saturating_sub(1)),
            );
        }
        let mut text = String::new();
        let headings: Vec<String> = self.headings.iter().map(|h| (*h).to_owned()).collect();
        for row in std::iter::once(&headings).chain(&self.rows) {
            let mut line = String::new();
            for (cell, width) in row.iter().zip(&widths) {
                let cell = fit(cell, *width);
                line.push_str(&cell);
                line.extend(std::iter::repeat_n(
                    ' ',
                    width.saturating_sub(cell.width()) + GAP,
                ));
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }
}

/// A table that is filled column by column.
pub struct Columns<T> {
    headings: Vec<&'static str>,
    rows: Vec<(T, Vec<String>)>,
}

impl<T: Copy> Columns<T> {
    pub fn column<C: ToString>(mut self, heading: &'static str, cell: impl Fn(T) -> C) -> Self {
        self.headings.push(heading);
        for (item, row) in &mut self.rows {
            row.push(printable(&cell(*item).to_string()).into_owned());
        }
        self
    }

    pub fn print(self) -> anyhow::Result<()> {
        let Self { headings, rows } = self;
        let rows = rows.into_iter().map(|(_, row)| row).collect();
        table(&Table { headings, rows })
    }
}

/// Narrows the widest column until the sum fits.
fn squeeze(widths: &mut [usize], limit: usize) {
    while widths.iter().sum::<usize>() > limit {
        let Some(widest) = widths
            .iter_mut()
            .max_by_key(|w| **w)
            .filter(|w| **w > COLUMN_MIN)
        else {
            return;
        };
        *widest -= 1;
    }
}

/// A cell of at most `width` characters.
fn fit(cell: &str, width: usize) -> String {
    if cell.width() <= width {
        return cell.to_owned();
    }
    let mut short: String = cell.chars().take(width.saturating_sub(1)).collect();
    while short.width() >= width && short.pop().is_some() {}
    short.push('…');
    short
}

/// The terminal's width; `None` if standard output is not a terminal.
fn terminal_width() -> Option<usize> {
    let stdout = io::stdout();
    if !stdout.is_terminal() {
        return None;
    }
    rustix::termios::tcgetwinsize(&stdout)
        .ok()
        .map(|size| usize::from(size.ws_col))
        .filter(|width| *width > 0)
}

static EXITS_WHEN_UNREAD: AtomicBool = AtomicBool::new(false);

/// Makes this process exit with code 0 once its reader has gone (`| head`). Only for commands that
/// do nothing but print: others must finish their work, and report its outcome.
pub fn exit_when_unread() {
    EXITS_WHEN_UNREAD.store(true, Ordering::Relaxed);
}

/// Prints text, or drops it if the reader has gone.
pub fn print(text: &str) -> anyhow::Result<()> {
    bytes(text.as_bytes())
}

/// Prints bytes, with the same handling of a closed pipe.
pub fn bytes(bytes: &[u8]) -> anyhow::Result<()> {
    let written = match crate::logging::queues() {
        Some(mut queues) => queues.output.write_all(bytes),
        None => (io::stdout().write_all(bytes)).and_then(|()| io::stdout().flush()),
    };
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        Err(_) if EXITS_WHEN_UNREAD.load(Ordering::Relaxed) => std::process::exit(0),
        _ => Ok(()),
    }
}

/// Prints one line, on which a user's text stays text.
pub fn line(text: impl AsRef<str>) -> anyhow::Result<()> {
    lines([text])
}

pub fn lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> anyhow::Result<()> {
    print(&String::from_iter(
        lines
            .into_iter()
            .map(|it| printable(it.as_ref()).into_owned() + "\n"),
    ))
}

/// Prints a line about progress. The work goes on although that fails.
pub fn progress(text: impl AsRef<str>) {
    let _ = lines(text.as_ref().split('\n'));
}

/// Prints a line after an empty one.
pub fn paragraph(text: impl AsRef<str>) -> anyhow::Result<()> {
    lines(["", text.as_ref()])
}

/// Prints to standard error. Further lines, as of a parser's error, are marked as a continuation.
pub fn note(text: impl AsRef<str>) {
    let lines: Vec<_> = text.as_ref().lines().map(printable).collect();
    let text = lines.join("\n  | ") + "\n";
    // Nobody is left to tell if this fails.
    let _ = match crate::logging::queues() {
        Some(mut queues) => queues.notes.write_all(text.as_bytes()),
        None => io::stderr().write_all(text.as_bytes()),
    };
}

/// Escapes the unprintable characters that JSON allows in its strings.
pub fn escape_json(json: &str) -> String {
    let mut escaped = String::with_capacity(json.len());
    for character in json.chars() {
        match character != '\n' && is_unprintable(character) {
            true => escaped += &format!("\\u{:04x}", u32::from(character)),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Prints a result in the chosen format.
pub fn show<T: Serialize>(
    format: Format,
    value: &T,
    table: impl FnOnce() -> Table,
) -> anyhow::Result<()> {
    match format {
        Format::Json => json(value),
        Format::Table => self::table(&table()),
    }
}

pub fn table(table: &Table) -> anyhow::Result<()> {
    print(&table.render(terminal_width()))
}

/// Prints one indented JSON value.
pub fn json<T: Serialize>(value: &T) -> anyhow::Result<()> {
    print(&(escape_json(&serde_json::to_string_pretty(value)?) + "\n"))
}

/// Prints one JSON value on a line of its own.
pub fn json_line<T: Serialize>(value: &T) -> anyhow::Result<()> {
    line(escape_json(&serde_json::to_string(value)?))
}

/// The value, or `-` for `None`.
pub fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// The text, or `-` if it is empty.
pub fn text_or_dash(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}

/// The items with a separator between them.
pub fn join(items: impl IntoIterator<Item = impl ToString>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

/// "1 key" or "3 keys".
pub fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// How many names [`some_of`] shows.
pub const NAMES_SHOWN: usize = 5;

/// The first few of `total` names: "a, b and 7 more".
pub fn some_of(names: impl IntoIterator<Item = impl ToString>, total: usize) -> String {
    let shown = join(names.into_iter().take(NAMES_SHOWN), ", ");
    match total.saturating_sub(NAMES_SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

/// Labels as `name=value`.
pub fn labels(labels: &BTreeMap<String, String>, separator: &str) -> String {
    let pairs = labels.iter().map(|(name, value)| format!("{name}={value}"));
    join(pairs, separator)
}

/// The word that stands for an enum's value in JSON.
pub fn word<T: Serialize>(value: &T) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(word)) => word.to_lowercase(),
        Ok(other) => other.to_string(),
        Err(_) => "?".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_characters_take_two_columns() {
        let mut table = Table::new(&["A", "B"]);
        table.row(["注文注文".into(), "x".into()]);
        assert_eq!(table.render(None), "A         B\n注文注文  x\n");
        assert_eq!(table.render(Some(9)), "A       B\n注文…   x\n");
    }

    fn sample() -> Table {
        let mut table = Table::new(&["GROUP", "NODE", "ENDPOINTS"]);
        table.row([
            "orders/0042".into(),
            "n1".into(),
            "http://somewhere.far.example:1234".into(),
        ]);
        table.row(["a\u{1b}b".into(), "-".into(), String::new()]);
        table
    }

    #[test]
    fn columns_line_up_and_lines_do_not_end_in_spaces() {
        let text = sample().render(None);
        let expected = "\
GROUP        NODE  ENDPOINTS
orders/0042  n1    http://somewhere.far.example:1234
a\\u{1b}b     -
";
        assert_eq!(text, expected);
    }

    #[test]
    fn a_narrow_terminal_shortens_the_widest_column() {
        let text = sample().render(Some(40));
        assert!(
            text.lines().all(|line| line.chars().count() <= 40),
            "{text}"
        );
        assert!(
            text.contains("orders/0042") && text.contains("http://somewhere.far…"),
            "{text}"
        );
    }

    #[test]
    fn a_hopelessly_narrow_terminal_keeps_every_column_readable() {
        let text = sample().render(Some(5));
        assert!(text.contains("order…") && text.contains("n1"), "{text}");
    }
}
