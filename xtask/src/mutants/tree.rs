//! The scratch copy of the work tree. Only changed files are written, to save cargo's work.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail};

use super::list::Mutant;
use crate::workspace;

/// A file before and after a mutant's changes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Edited {
    pub(crate) path: String,
    pub(crate) before: String,
    pub(crate) after: String,
}

/// Applies a mutant's changes in memory, and fails if one no longer applies.
pub(crate) fn edited(
    read: impl Fn(&str) -> anyhow::Result<String>,
    mutant: &Mutant,
) -> anyhow::Result<Vec<Edited>> {
    let mut edited: Vec<Edited> = Vec::new();
    for change in mutant.changes() {
        let at = match edited.iter().position(|edit| edit.path == change.file) {
            Some(at) => at,
            None => {
                let before = read(&change.file)?;
                edited.push(Edited {
                    path: change.file.clone(),
                    after: before.clone(),
                    before,
                });
                edited.len() - 1
            }
        };
        let text = &mut edited[at].after;
        match text.matches(&change.find).count() {
            1 => *text = text.replacen(&change.find, &change.replace, 1),
            count => bail!(
                "stale: the text to replace occurs {count} times in `{}`, expected once: {:?}",
                change.file,
                change.find
            ),
        }
    }
    if let Some(same) = edited.iter().find(|edit| edit.before == edit.after) {
        bail!("the replacement changes nothing in `{}`", same.path);
    }
    Ok(edited)
}

#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) root: PathBuf,
    /// The build directory, outside the copy so that it outlives it.
    pub(crate) target: PathBuf,
    /// A hash of the copied files, without those that cannot affect a detector.
    pub(crate) fingerprint: u64,
    /// The unmutated files, by path.
    files: BTreeMap<String, Vec<u8>>,
}

impl Tree {
    /// Reads the work tree, or its last commit. [`Self::write`] makes the copy.
    pub(crate) fn read(root: &Path, scratch: &Path, committed: bool) -> anyhow::Result<Self> {
        let arguments: &[&str] = if committed {
            &["ls-tree", "-r", "-z", "--name-only", "HEAD"]
        } else {
            &[
                "ls-files",
                "-z",
                "--cached",
                "--others",
                "--exclude-standard",
            ]
        };
        let listed = git(root, arguments)?;
        let mut files = BTreeMap::new();
        let mut hasher = DefaultHasher::new();
        for name in listed
            .split(|byte| *byte == 0)
            .filter(|name| !name.is_empty())
        {
            let name = std::str::from_utf8(name).context("a file's name is not UTF-8")?;
            let content = if committed {
                git(root, &["show", &format!("HEAD:{name}")])?
            } else {
                match std::fs::read(root.join(name)) {
                    Ok(content) => content,
                    // Deleted in the work tree.
                    Err(error) if error.kind() == std::io::ErrorKind::NotFound => continue,
                    Err(error) => return Err(error).with_context(|| format!("read `{name}`")),
                }
            };
            if !name.starts_with("xtask/mutants/") && !name.ends_with(".md") {
                (name, &content).hash(&mut hasher);
            }
            files.insert(name.to_owned(), content);
        }
        Ok(Self {
            root: scratch.join("tree"),
            target: scratch.join("target"),
            fingerprint: hasher.finish(),
            files,
        })
    }

    /// The unmutated text of a file.
    pub(crate) fn text_of(&self, path: &str) -> anyhow::Result<String> {
        let content = self.files.get(path);
        let content = content.with_context(|| format!("stale: there is no file `{path}`"))?;
        String::from_utf8(content.clone()).with_context(|| format!("read `{path}`"))
    }

    /// Makes the copy equal to the unmutated files, except for these texts.
    pub(crate) fn write(&self, mutated: &BTreeMap<String, String>) -> anyhow::Result<()> {
        for (name, original) in &self.files {
            let content = mutated.get(name).map_or(&original[..], String::as_bytes);
            let path = self.root.join(name);
            if std::fs::read(&path).ok().as_deref() != Some(content) {
                let folder = path.parent().expect("a file lies in a folder");
                std::fs::create_dir_all(folder)
                    .and_then(|()| std::fs::write(&path, content))
                    .with_context(|| format!("write `{}`", path.display()))?;
            }
        }
        for path in workspace::files(&self.root, "")? {
            if !self
                .files
                .contains_key(&workspace::shown(&path, &self.root))
            {
                std::fs::remove_file(&path)
                    .with_context(|| format!("remove `{}`", path.display()))?;
            }
        }
        Ok(())
    }
}

fn git(root: &Path, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
    let output = Command::new("git")
        .args(arguments)
        .current_dir(root)
        .output()
        .context("start `git`")?;
    if !output.status.success() {
        bail!(
            "`git {}` failed: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr)
        );
    }
    Ok(output.stdout)
}
