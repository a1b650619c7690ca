//! Chooses a few short traces that show many different situations.

use std::collections::BTreeSet;

use serde_json::Value;

/// Lines that are kept after the last new situation, because a mistake may show only later.
const TAIL: usize = 12;

/// Lines with results, each with a description of its situation.
#[derive(Default)]
pub(super) struct Trace(Vec<(String, String)>);

impl Trace {
    pub(super) fn push(&mut self, line: &Value, situation: String) {
        self.0.push((format!("{line}\n"), situation));
    }

    /// The beginning with the most new situations for its size: that ratio, and its length.
    fn best_prefix(&self, seen: &BTreeSet<String>) -> (f64, usize) {
        let (mut new, mut bytes, mut best) = (BTreeSet::new(), 2_000, (0.0, 0));
        for (length, (line, situation)) in (1..).zip(&self.0) {
            bytes += line.len();
            if !seen.contains(situation) && new.insert(situation) {
                let ratio = new.len() as f64 / bytes as f64;
                // Longer is better unless it is much worse, since each trace is taken once.
                if ratio >= best.0 / 2.0 {
                    best = (ratio.max(best.0), length);
                }
            }
        }
        best
    }
}

/// The text of a file of about this size at most.
pub(super) fn text(mut traces: Vec<Trace>, bytes_max: usize) -> String {
    let (mut text, mut seen) = (String::new(), BTreeSet::new());
    while text.len() < bytes_max {
        let prefixes = traces.iter().map(|trace| trace.best_prefix(&seen));
        let best = prefixes.enumerate().max_by(|a, b| a.1.0.total_cmp(&b.1.0));
        let Some((index, (_, length @ 1..))) = best else {
            break;
        };
        for (line, situation) in traces.swap_remove(index).0.into_iter().take(length + TAIL) {
            text += &line;
            seen.insert(situation);
        }
    }
    text
}
