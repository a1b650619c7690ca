//! Puts many mutants into one build. A function that a mutant changes gets one body for each of its
//! mutants, and an environment variable selects the body at run time.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::ops::Range;

use syn::spanned::Spanned;
use syn::visit::{self, Visit};

use super::tree::Edited;

/// Holds the number of the mutant to run. Without it, the original code runs.
pub(crate) const VARIABLE: &str = "QUORATE_MUTANT";

/// The mutated function bodies of one file.
struct File {
    original: String,
    /// By the start and end of the original body: the numbers of mutants, with their bodies.
    variants: BTreeMap<(usize, usize), Vec<(usize, String)>>,
}

#[derive(Default)]
pub(crate) struct Switches {
    files: BTreeMap<String, File>,
}

impl Switches {
    /// Adds a mutant. Returns false if it needs a build of its own, because it changes something
    /// that cannot be selected at run time, such as a constant or a type.
    pub(crate) fn add(&mut self, number: usize, edits: &[Edited]) -> bool {
        let changes = edits
            .iter()
            .map(|edit| changed_bodies(&edit.before, &edit.after));
        let Some(changes) = changes.collect::<Option<Vec<_>>>() else {
            return false;
        };
        for (edit, bodies) in edits.iter().zip(changes) {
            let file = self.files.entry(edit.path.clone()).or_insert(File {
                original: edit.before.clone(),
                variants: BTreeMap::new(),
            });
            for (place, body) in bodies {
                let variants = file.variants.entry((place.start, place.end)).or_default();
                variants.push((number, body.to_owned()));
            }
        }
        true
    }

    /// The changed files' texts, by path.
    pub(crate) fn into_texts(self) -> BTreeMap<String, String> {
        let files = self.files.into_iter();
        files.map(|(path, file)| (path, file.text())).collect()
    }
}

impl File {
    fn text(&self) -> String {
        let mut text = self.original.clone();
        // From the end, so that earlier offsets stay valid.
        for (&(start, end), variants) in self.variants.iter().rev() {
            let mut switch = format!(
                "{{ static MUTANT: std::sync::LazyLock<Option<usize>> = std::sync::LazyLock::new(\
                 || std::env::var({VARIABLE:?}).ok()?.parse().ok()); match *MUTANT {{"
            );
            for (number, body) in variants {
                let _ = write!(switch, "\nSome({number}) => {body},");
            }
            let _ = write!(switch, "\n_ => {}, }} }}", &self.original[start..end]);
            text.replace_range(start..end, &switch);
        }
        text
    }
}

/// The places of the bodies that differ, with their new texts. `None` if anything else differs.
fn changed_bodies<'a>(before: &str, after: &'a str) -> Option<Vec<(Range<usize>, &'a str)>> {
    let (old, new) = (bodies(before)?, bodies(after)?);
    if outside(before, &old) != outside(after, &new) {
        return None;
    }
    let pairs = old.into_iter().zip(new.into_iter().map(|new| &after[new]));
    let changed = pairs.filter(|(old, new)| before[old.clone()] != **new);
    Some(changed.collect())
}

/// The pieces of text before, between and after the bodies.
fn outside<'a>(text: &'a str, bodies: &[Range<usize>]) -> Vec<&'a str> {
    let starts = std::iter::once(0).chain(bodies.iter().map(|body| body.end));
    let ends = bodies.iter().map(|body| body.start).chain([text.len()]);
    starts.zip(ends).map(|(from, to)| &text[from..to]).collect()
}

/// The places of the outermost bodies that can hold a switch, in order.
fn bodies(text: &str) -> Option<Vec<Range<usize>>> {
    let mut found = Bodies::default();
    found.visit_file(&syn::parse_file(text).ok()?);
    Some(found.0)
}

#[derive(Default)]
struct Bodies(Vec<Range<usize>>);

impl Bodies {
    fn function(&mut self, signature: &syn::Signature, body: &syn::Block) {
        let result = signature.output.span().source_text().unwrap_or_default();
        // Two bodies would give `impl Trait` two types. The closures inside can still be switched.
        if signature.constness.is_some() || result.contains("impl ") {
            visit::visit_block(self, body);
        } else {
            self.0.push(body.span().byte_range());
        }
    }
}

impl Visit<'_> for Bodies {
    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.function(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, method: &syn::ImplItemFn) {
        self.function(&method.sig, &method.block);
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        self.0.push(closure.body.span().byte_range());
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const PROGRAM: &str = r#"
const LIMIT: u32 = 5;
struct Numbers;
impl Numbers {
    fn small(&self) -> impl Iterator<Item = u32> { (0..9).filter(|number| *number < LIMIT) }
}
fn total() -> u32 { return Numbers.small().sum::<u32>() + 100; }
fn main() { print!("{} é", total()); }
"#;

    fn edit(find: &str, replace: &str) -> [Edited; 1] {
        [Edited {
            path: "main.rs".to_owned(),
            before: PROGRAM.to_owned(),
            after: PROGRAM.replace(find, replace),
        }]
    }

    #[test]
    fn one_build_runs_the_original_and_each_mutant() {
        let mut switches = Switches::default();
        assert!(switches.add(0, &edit("+ 100", "+ 200")));
        assert!(switches.add(1, &edit("+ 100", "* 3")));
        assert!(switches.add(2, &edit("< LIMIT", "<= LIMIT")));
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(
            folder.path().join("main.rs"),
            &switches.into_texts()["main.rs"],
        )
        .unwrap();
        let mut rustc = Command::new("rustc");
        rustc.arg("main.rs").current_dir(&folder);
        assert!(rustc.status().unwrap().success());
        for (number, printed) in [("", "110"), ("0", "210"), ("1", "30"), ("2", "115")] {
            let mut program = Command::new(folder.path().join("main"));
            let output = program.env(VARIABLE, number).output().unwrap();
            assert_eq!(output.stdout, format!("{printed} é").into_bytes());
        }
    }

    #[test]
    fn other_changes_need_a_build_of_their_own() {
        for (find, replace) in [("= 5", "= 6"), (".filter(", ".skip_while("), ("}", "")] {
            let mut switches = Switches::default();
            assert!(!switches.add(0, &edit(find, replace)), "{find}");
            assert!(switches.into_texts().is_empty());
        }
    }
}
