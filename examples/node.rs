//! A complete node: one process of a service that has one writer for each of its groups.
//!
//! Nodes append lines to shared files; only a group's leader writes to its file. Run several beside
//! `quorate dev`, then kill or stop some:
//!
//! ```sh
//! cargo run --example node -- n1 /tmp/shared orders/1 orders/2
//! ```
//!
//! On SIGTERM or Ctrl-C the node hands over its groups and exits. If it loses its session, for
//! example after a long pause, it opens another.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_client::{
    Client, ClientOptions, Fence, FencingToken, GroupName, NodeName, NodeOptions, Run,
    default_endpoints,
};

type Error = Box<dyn std::error::Error + Send + Sync>;

/// A group's file, with a fence that keeps former leaders out.
///
/// A store that many machines write to checks the token itself on every write. Plain files cannot,
/// so the fence is stored beside them, and a file lock makes checking and writing one step.
struct Ledger {
    lines: File,
    fence: PathBuf,
}

impl Ledger {
    fn open(directory: &Path, group: &GroupName) -> io::Result<Self> {
        let name = group.as_str().replace('/', "-");
        let path = directory.join(&name);
        Ok(Self {
            lines: File::options().create(true).append(true).open(path)?,
            fence: directory.join(name + ".fence"),
        })
    }

    /// Appends a line, unless a newer leader has written already.
    fn append(&mut self, token: FencingToken, line: &str) -> Result<(), Error> {
        self.lines.lock()?;
        let written = self.append_locked(token, line);
        self.lines.unlock()?;
        written
    }

    fn append_locked(&mut self, token: FencingToken, line: &str) -> Result<(), Error> {
        let highest = match std::fs::read_to_string(&self.fence) {
            Ok(text) => FencingToken(text.trim().parse()?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => FencingToken::ZERO,
            Err(error) => return Err(error.into()),
        };
        let mut fence = Fence::restored(highest);
        fence.admit(token)?;
        if fence.highest() > highest {
            // On disk before the first write under it: after a restart, older leaders stay out.
            let aside = self.fence.with_extension("new");
            let mut file = File::create(&aside)?;
            writeln!(file, "{}", fence.highest())?;
            file.sync_all()?;
            std::fs::rename(&aside, &self.fence)?;
        }
        writeln!(self.lines, "{line}")?;
        Ok(self.lines.sync_data()?)
    }
}

/// Writes to a group's file until this node is asked to finish.
async fn write(run: Run, node: &NodeName, directory: &Path) -> Result<(), Error> {
    let (group, token) = (run.leadership().group(), run.token());
    println!("{node} leads {group}");
    let mut ledger = Ledger::open(directory, group)?;
    while run.should_continue() {
        // If this process pauses here and another leads, the fence refuses this write.
        ledger.append(token, &format!("{token} {node}"))?;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    println!("{node} stops leading {group}");
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let [name, directory, groups @ ..] = &arguments[..] else {
        return Err("usage: node NAME DIRECTORY GROUP...".into());
    };
    std::fs::create_dir_all(directory)?;
    let mut options = NodeOptions::default();
    options.name = Some(NodeName::new(name)?);
    let node = Client::lazy(default_endpoints(), ClientOptions::default())?.node(options);
    node.close_on_signal()?;
    let work = async |run| write(run, node.name(), Path::new(directory)).await;
    try_join_all(groups.iter().map(|group| node.lead(group, work))).await?;
    Ok(())
}
