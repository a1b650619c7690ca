//! Checks relative links in Markdown files, and citations of pages in comments.

use std::path::Path;

use crate::workspace;

/// Broken links and citations.
pub(crate) fn problems(root: &Path) -> anyhow::Result<Vec<String>> {
    let mut problems = Vec::new();
    for path in workspace::files(root, ".md")? {
        let text = workspace::read(&path)?;
        let folder = path.parent().expect("a file lies in a folder");
        for (line, target) in links(&text) {
            let (file, anchor) = target.split_once('#').unwrap_or((&target, ""));
            let found = if file.is_empty() {
                path.clone()
            } else {
                folder.join(file)
            };
            let shown = workspace::shown(&path, root);
            if !found.exists() {
                problems.push(format!("{shown}:{line}: broken link `{target}`"));
            } else if !anchor.is_empty()
                && !anchors(&workspace::read(&found)?)
                    .iter()
                    .any(|known| known == anchor)
            {
                problems.push(format!(
                    "{shown}:{line}: no heading for the anchor of `{target}`"
                ));
            }
        }
    }
    let protocol = anchors(&workspace::read(&root.join("docs/internals/protocol.md"))?);
    for path in [
        workspace::files(root, ".rs")?,
        workspace::files(root, ".toml")?,
    ]
    .concat()
    {
        let text = workspace::read(&path)?;
        let is_code = path.extension().is_some_and(|extension| extension == "rs");
        let is_comment = |line: &&str| !is_code || line.trim_start().starts_with("//");
        let comments: Vec<&str> = text.lines().filter(is_comment).collect();
        for cited in citations(&comments.join("\n")) {
            let is_there = match cited.strip_prefix("protocol, section ") {
                Some(section) => protocol
                    .iter()
                    .any(|anchor| anchor.starts_with(&format!("{section}-"))),
                None => {
                    let (file, anchor) = cited.split_once('#').unwrap_or((&cited, ""));
                    let page = std::fs::read_to_string(root.join(file));
                    page.is_ok_and(|page| {
                        anchor.is_empty() || anchors(&page).iter().any(|known| known == anchor)
                    })
                }
            };
            if !is_there {
                let shown = workspace::shown(&path, root);
                problems.push(format!("{shown}: broken citation `{cited}`"));
            }
        }
    }
    Ok(problems)
}

/// Citations such as `docs/internals/storage.md#the-log`, and sections of the protocol.
fn citations(text: &str) -> Vec<String> {
    // A citation may continue on the next line.
    let words = text.split_whitespace();
    let words: Vec<&str> = words
        .filter(|word| !matches!(*word, "//" | "///" | "//!"))
        .collect();
    let pages = words.iter().filter_map(|word| {
        let word = &word[word.find("docs/")?..];
        let end = word.find(".md")? + ".md".len();
        let anchor = word[end..].strip_prefix('#').unwrap_or_default();
        let is_part = |c: char| c.is_alphanumeric() || c == '-';
        let anchor = anchor.split(|c| !is_part(c)).next().unwrap_or_default();
        let file = &word[..end];
        Some(if anchor.is_empty() {
            file.to_owned()
        } else {
            format!("{file}#{anchor}")
        })
    });
    let sections = words.windows(3).filter_map(|three| {
        let is_cited = three[0].ends_with("protocol,") && three[1] == "section";
        let digits = three[2].chars().take_while(char::is_ascii_digit);
        let number: String = digits.collect();
        (is_cited && !number.is_empty()).then(|| format!("protocol, section {number}"))
    });
    pages.chain(sections).collect()
}

fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut fenced = false;
    text.lines().enumerate().filter_map(move |(at, line)| {
        if line.trim_start().starts_with("```") {
            fenced = !fenced;
            return None;
        }
        (!fenced).then_some((at + 1, line))
    })
}

/// Relative targets of inline links, with their line numbers.
fn links(text: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (at, line) in prose(text) {
        for (start, _) in line.match_indices("](") {
            let rest = &line[start + 2..];
            let Some(end) = rest.find(')') else { continue };
            let target = &rest[..end];
            if !target.contains("://") && !target.starts_with("mailto:") {
                found.push((at, target.to_owned()));
            }
        }
    }
    found
}

/// The anchors of a page's headings: lower case, no punctuation, dashes for spaces.
fn anchors(text: &str) -> Vec<String> {
    prose(text)
        .filter_map(|(_, line)| line.strip_prefix('#'))
        .map(|heading| {
            let heading = heading.trim_start_matches('#').trim().to_lowercase();
            let kept = heading
                .chars()
                .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
            kept.map(|c| if c == ' ' { '-' } else { c }).collect()
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_of_our_pages_lead_somewhere() {
        assert_eq!(problems(&workspace::root()).unwrap(), Vec::<String>::new());
    }

    #[test]
    fn citations_are_found_also_over_two_lines() {
        let text =
            "/// So (protocol,\n/// section 3), because (`docs/a.md#b-c`).\n// See docs/d.md.";
        assert_eq!(
            citations(text),
            ["docs/a.md#b-c", "docs/d.md", "protocol, section 3"]
        );
    }

    #[test]
    fn relative_links_are_found_outside_code() {
        let text =
            "[a](docs/a.md) and [b](https://example.org/b)\n```\n[c](c.md)\n```\n[d](#d-e)\n";
        assert_eq!(
            links(text),
            vec![(1, "docs/a.md".to_owned()), (5, "#d-e".to_owned())]
        );
    }

    #[test]
    fn anchors_follow_headings() {
        assert_eq!(
            anchors("# A `b`, c\n```\n# no\n```\n## 2. D-e\n"),
            vec!["a-b-c", "2-d-e"]
        );
    }
}
