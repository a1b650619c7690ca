//! `quorate import zookeeper`: copies a quiet ensemble's tree into Quorate, and verifies the copy.
//!
//! Sessions cannot be copied, so their applications must be stopped. The whole tree is read before
//! anything is written.

mod source;

use std::path::PathBuf;

use anyhow::Context as _;
use quorate_client::Client;
use quorate_client::api::{MESSAGE_BYTES_MAX, Znode};
use serde::Serialize;

use self::source::{Source, Tree};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::input::{List, words};
use crate::output::{self, Format};

/// One log entry holds about this much, unless a znode is larger.
const CHUNK_BYTES: usize = 256 << 10;
/// What a message needs beside one znode and the page before it.
const ZNODE_BYTES_MAX: usize = MESSAGE_BYTES_MAX - 2 * CHUNK_BYTES;

pub(super) const STEPS: &str = "\
Steps (docs/guides/zookeeper.md):
  1. Try it while the applications run: quorate import zookeeper --from zk1:2181 --dry-run
  2. Stop the applications, and run it without --dry-run.
  3. Start them with the addresses of Quorate's ZooKeeper ports.

To go back, see `quorate export zookeeper --help`.";

#[derive(Clone, Debug, clap::Args)]
pub(super) struct ZooKeeperArgs {
    /// Servers of the ensemble, as in a connection string without a chroot.
    #[arg(long, value_name = "HOST:PORT,...", value_parser = words, required = true)]
    from: Vec<List<String>>,
    /// File with one digest login, `user:password`, on each line. Together they must be allowed to
    /// read and administer every znode, as ZooKeeper's super user is.
    #[arg(long, value_name = "FILE")]
    from_logins: Option<PathBuf>,
    /// CA certificate of the ensemble, if it speaks TLS.
    #[arg(long, value_name = "FILE")]
    from_cacert: Option<PathBuf>,
    /// Client certificate for the ensemble.
    #[arg(long, value_name = "FILE", requires_all = ["from_key", "from_cacert"])]
    from_cert: Option<PathBuf>,
    /// Private key of that certificate.
    #[arg(long, value_name = "FILE", requires = "from_cert")]
    from_key: Option<PathBuf>,
    /// Delete the znodes that Quorate has, such as those of an interrupted import.
    #[arg(long)]
    replace: bool,
    /// Only check that every znode can be read and copied.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Imported {
    znodes: usize,
    bytes: usize,
    ephemeral: usize,
    is_verified: bool,
}

/// Whether each ensemble has its own, which is neither copied nor compared.
pub(crate) fn is_own_path(path: &str) -> bool {
    path == "/zookeeper" || path.starts_with("/zookeeper/")
}

/// Quorate's znodes in one version, parents first, and that version's zxid.
pub(crate) async fn list_all(client: &Client) -> anyhow::Result<(Vec<Znode>, i64)> {
    let mut page = client.list_znodes(None).await?;
    let (mut znodes, zxid) = (Vec::new(), page.zxid);
    loop {
        if page.sessions > 0 || page.zxid != zxid {
            let hint = "stop the applications, and wait for their session timeout; the console's view ZooKeeper shows who holds ephemeral znodes";
            let message = "ZooKeeper clients have sessions with Quorate, and may change its tree";
            return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
        }
        znodes.append(&mut page.znodes);
        match page.next {
            Some(after) => page = client.list_znodes(Some(after)).await?,
            None => return Ok((znodes, zxid)),
        }
    }
}

impl ZooKeeperArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let (client, source) = (context.client()?, Source::new(self)?);
        let (present, _) = list_all(&client).await?;
        let is_foreign = |znode: &&Znode| znode.path != "/" && !is_own_path(&znode.path);
        if let Some(znode) = present.iter().find(is_foreign).filter(|_| !self.replace) {
            let message = format!("Quorate already has znodes, such as {:?}", znode.path);
            let failure = Failure::new(Code::Conflict, message);
            return Err(failure.with_hint("--replace deletes them all").into());
        }
        let tree = source.read().await?;
        check_sizes(&tree.znodes)?;
        if !self.dry_run {
            refuse_sessions(&tree)?;
            write(&client, &tree).await?;
            verify(&client, &source, &tree).await?;
        }
        let imported = Imported {
            znodes: tree.znodes.len(),
            bytes: tree.znodes.iter().map(Znode::size_bytes).sum(),
            ephemeral: tree.ephemeral.len(),
            is_verified: !self.dry_run,
        };
        let Imported { znodes, .. } = imported;
        match (context.format(), self.dry_run) {
            (Format::Json, _) => output::json(&imported)?,
            (Format::Table, true) => output::line(format!(
                "{znodes} znodes can be copied; {} ephemeral ones must end first; nothing was written",
                imported.ephemeral
            ))?,
            (Format::Table, false) => output::line(format!(
                "copied and verified {znodes} znodes; start the applications with Quorate's addresses"
            ))?,
        }
        Ok(0)
    }
}

fn check_sizes(znodes: &[Znode]) -> Result<(), Failure> {
    let Some(large) = (znodes.iter()).find(|znode| znode.size_bytes() > ZNODE_BYTES_MAX) else {
        return Ok(());
    };
    let (path, bytes) = (&large.path, large.size_bytes());
    let message =
        format!("znode {path:?} has {bytes} bytes, and an import takes at most {ZNODE_BYTES_MAX}");
    let hint = "save its data and empty it; after the import, write them through Quorate's port";
    Err(Failure::usage(message).with_hint(hint))
}

fn refuse_sessions(tree: &Tree) -> Result<(), Failure> {
    let Some(path) = tree.ephemeral.first() else {
        return Ok(());
    };
    let count = tree.ephemeral.len();
    let message = format!("the ensemble has {count} ephemeral znodes, such as {path:?}");
    let hint = "stop the applications that own them, and wait for their session timeout";
    Err(Failure::new(Code::Conflict, message).with_hint(hint))
}

async fn write(client: &Client, tree: &Tree) -> anyhow::Result<()> {
    let mut bytes = 0;
    let chunks = tree.znodes.chunk_by(|znode, _| {
        bytes += znode.size_bytes();
        let has_room = bytes < CHUNK_BYTES;
        bytes *= usize::from(has_room);
        has_room
    });
    for (at, chunk) in chunks.enumerate() {
        let written = client.import_znodes(at == 0, tree.zxid, chunk).await;
        written.context("the copy is incomplete: run the import again with --replace")?;
    }
    Ok(())
}

/// Reads both sides again. The source must not have changed since it was copied.
async fn verify(client: &Client, source: &Source, copied: &Tree) -> anyhow::Result<()> {
    let (mut copy, _) = list_all(client).await?;
    copy.retain(|znode| !is_own_path(&znode.path));
    let Tree {
        znodes: mut original,
        ephemeral,
        ..
    } = source.read().await?;
    for znodes in [&mut copy, &mut original] {
        znodes.sort_by(|a, b| a.path.cmp(&b.path));
    }
    let positions = 0..copy.len().max(original.len());
    let mut differing = positions.filter(|at| copy.get(*at) != original.get(*at));
    let differing = differing.next().and_then(|at| {
        let both = copy.get(at).into_iter().chain(original.get(at));
        both.map(|znode| &znode.path).min()
    });
    let Some(path) = differing.or(ephemeral.first()) else {
        return Ok(());
    };
    let count = copied.znodes.len();
    let message = format!("copied {count} znodes, but {path:?} differs in the ensemble");
    let hint = "something still writes to it: stop that, and run the import again with --replace";
    Err(Failure::new(Code::Conflict, message).with_hint(hint).into())
}
