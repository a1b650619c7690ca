//! `quorate import zookeeper`: copies a quiet ensemble's tree into Quorate, and verifies the copy.
//!
//! Sessions cannot be copied, so their applications must be stopped. The whole tree is read before
//! anything is written.

mod source;

use std::path::PathBuf;

use quorate_client::Client;
use quorate_client::api::{MESSAGE_BYTES_MAX, TreeSession, Znode, ZnodeAcl, ZnodePage};
use serde::Serialize;

use self::source::{Source, Tree};
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::input::{List, words};
use crate::output;

/// One log entry holds about this much, unless a znode is larger.
const CHUNK_BYTES: usize = 256 << 10;
/// What a message needs beside one znode and the page before it.
const ZNODE_BYTES_MAX: usize = MESSAGE_BYTES_MAX - 2 * CHUNK_BYTES;
/// Above this, a znode can be written only with a larger `zookeeper.request_bytes_max`.
const USUAL_BYTES_MAX: usize = 1 << 20;
/// Containers and TTL nodes still expire after the applications have stopped.
const LISTING_TRIES: usize = 3;

pub(super) const STEPS: &str = "\
Steps (docs/guides/zookeeper.md):
  1. Try it while the applications run: quorate import zookeeper --from zk1:2181 --dry-run
  2. Stop the applications, and run it without --dry-run.
  3. Start them with the addresses of Quorate's ZooKeeper ports.

To go back, see `quorate export zookeeper --help`.";

#[derive(Clone, Debug, clap::Args)]
pub(super) struct ZooKeeperArgs {
    /// Servers of the ensemble, as in a connection string without a chroot.
    #[arg(long, value_name = "HOST:PORT,...", value_parser = words, required_unless_present = "abandon")]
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
    /// Delete the znodes that Quorate has.
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    careful: Careful,
    /// Delete what a failed import has left, so that clients can use the empty tree.
    #[arg(long, conflicts_with_all = ["from", "replace"])]
    abandon: bool,
}

#[derive(Serialize)]
struct Imported {
    znodes: usize,
    bytes: usize,
    ephemeral: usize,
    replaced: usize,
    is_verified: bool,
}

/// Whether each ensemble has its own, which is neither copied nor compared.
pub(crate) fn is_own_path(path: &str) -> bool {
    path == "/zookeeper" || path.starts_with("/zookeeper/")
}

/// All of Quorate's znodes in one version, as one page.
pub(crate) async fn list_all(client: &Client) -> anyhow::Result<ZnodePage> {
    for _ in 0..LISTING_TRIES {
        let mut all = client.list_znodes(None).await?;
        while let Some(after) = all.next.clone() {
            let mut page = client.list_znodes(Some(after)).await?;
            if page.zxid != all.zxid {
                break;
            }
            all.znodes.append(&mut page.znodes);
            all.next = page.next;
        }
        if all.next.is_none() {
            return Ok(all);
        }
    }
    let failure = Failure::new(Code::Conflict, "Quorate's tree keeps changing");
    Err(failure
        .with_hint("stop the applications that use it")
        .into())
}

/// Names the clients that are in the way.
pub(crate) fn in_use(tree: &ZnodePage) -> Failure {
    let message = format!("ZooKeeper clients use Quorate: {}", tree.clients.join(", "));
    let hint = "stop them, and wait for their session timeout; `quorate session revoke` ends one";
    Failure::new(Code::Conflict, message).with_hint(hint)
}

/// A cluster that lets a caller without credentials import also gives its snapshots to anybody.
fn refuse_exposure(znodes: &[Znode], is_caller_known: bool) -> Result<(), Failure> {
    let is_public = |entry: &ZnodeAcl| entry.scheme == "world" && entry.perms & 1 != 0;
    let protected = znodes.iter().find(|znode| !znode.acl.iter().any(is_public));
    let Some(znode) = protected.filter(|_| !is_caller_known) else {
        return Ok(());
    };
    let message = format!(
        "an ACL protects {:?}, but anybody may use Quorate's client port, so the copy would be more open than its source",
        znode.path
    );
    let hint = "require client certificates, or turn access control on and give --user; see docs/guides/access.md";
    Err(Failure::new(Code::Conflict, message).with_hint(hint))
}

impl ZooKeeperArgs {
    pub(super) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        if self.abandon {
            return abandon(context, self.careful).await;
        }
        let (client, source) = (context.client()?, Source::new(self)?);
        let present = list_all(&client).await?;
        refuse_own_port(&client, &source).await?;
        let replaced = self.check_destination(&present)?;
        let tree = source.read().await?;
        let bytes = check_sizes(&tree.znodes, present.room_bytes)?;
        if replaced > 0 && !present.is_incomplete && tree.znodes.len() == 1 {
            let message = format!("the ensemble is empty, and would replace {replaced} znodes");
            return Err(Failure::usage(message).with_hint("check --from").into());
        }
        let is_known = context.has_certificates() || context.user().is_some();
        let exposure = refuse_exposure(&tree.znodes, is_known);
        if let (Err(failure), true) = (&exposure, self.careful.dry_run) {
            output::note(format!("warning: {failure}"));
        }
        if !self.careful.dry_run {
            refuse_sessions(&tree)?;
            exposure?;
            if replaced > 0 {
                let question =
                    format!("Delete Quorate's {replaced} znodes, and copy the ensemble's?");
                context.confirm(self.careful, &question).await?;
            }
            if let Err(error) = copy(&client, &source, &tree).await {
                return Err(with_state(&client, error).await);
            }
            if client
                .tree_status()
                .await
                .is_ok_and(|it| it.listen.is_none())
            {
                output::note(
                    "note: the server that answered has no ZooKeeper port: set `zookeeper.listen`",
                );
            }
        }
        let (znodes, ephemeral) = (tree.znodes.len(), tree.ephemeral.len());
        let replacing = match replaced {
            0 => String::new(),
            _ => format!(" in place of Quorate's {replaced}"),
        };
        let said = match self.careful.dry_run {
            true => format!(
                "{znodes} znodes can be copied{replacing}; {ephemeral} ephemeral ones must end first; nothing was written"
            ),
            false => format!(
                "copied and verified {znodes} znodes{replacing}; start the applications with Quorate's addresses"
            ),
        };
        let imported = Imported {
            znodes,
            bytes,
            ephemeral,
            replaced,
            is_verified: !self.careful.dry_run,
        };
        context.done(&imported, &said)
    }

    /// Returns how many znodes the import deletes.
    fn check_destination(&self, present: &ZnodePage) -> Result<usize, Failure> {
        if !present.clients.is_empty() {
            if !self.careful.dry_run {
                return Err(in_use(present));
            }
            let clients = present.clients.join(", ");
            output::note(format!(
                "note: these clients of Quorate must stop before the import: {clients}"
            ));
        }
        let paths = present.znodes.iter().map(|znode| &znode.path);
        let paths = Vec::from_iter(paths.filter(|path| *path != "/" && !is_own_path(path)));
        match paths.first() {
            Some(path) if !self.replace && !present.is_incomplete => {
                let count = paths.len();
                let message = format!("Quorate already has znodes: {count}, such as {path:?}");
                Err(Failure::new(Code::Conflict, message).with_hint("--replace deletes them all"))
            }
            _ => Ok(paths.len()),
        }
    }
}

/// Refuses a source that is the destination: the import would delete it, and close its port.
async fn refuse_own_port(client: &Client, source: &Source) -> anyhow::Result<()> {
    let before = client.list_tree_sessions().await?;
    let (id, after) = source.while_connected(client.list_tree_sessions()).await?;
    let has_it = |sessions: &[TreeSession]| sessions.iter().any(|session| session.id == id);
    if has_it(&after?) && !has_it(&before) {
        let failure = Failure::usage("--from names a ZooKeeper port of this Quorate cluster");
        return Err(failure
            .with_hint("name the ensemble to copy; nothing was written")
            .into());
    }
    Ok(())
}

async fn abandon(context: &Context, careful: Careful) -> anyhow::Result<u8> {
    let client = context.client()?;
    if !client.list_znodes(None).await?.is_incomplete {
        return Err(Failure::new(Code::Conflict, "no import is under way, or has failed").into());
    }
    let action = async {
        let znodes = list_all(&client).await?.znodes.len();
        Ok(format!(
            "abandon the import, and delete the {znodes} znodes that it has left"
        ))
    };
    if !context.proceeds(careful, action).await? {
        return Ok(0);
    }
    client.import_znodes(true, 0, &[]).await?;
    let done = client.complete_import().await?;
    context.done(&done, "the import is abandoned, and the tree is empty")
}

/// Returns the size of all.
fn check_sizes(znodes: &[Znode], room_bytes: u64) -> Result<usize, Failure> {
    let largest = znodes
        .iter()
        .map(|znode| (znode.size_bytes(), &znode.path))
        .max();
    match largest {
        Some((bytes, path)) if bytes > ZNODE_BYTES_MAX => {
            let message = format!(
                "znode {path:?} has {bytes} bytes, and an import takes at most {ZNODE_BYTES_MAX}"
            );
            let hint =
                "save its data and empty it; after the import, write them through Quorate's port";
            return Err(Failure::usage(message).with_hint(hint));
        }
        Some((bytes, path)) if bytes > USUAL_BYTES_MAX => output::note(format!(
            "note: znode {path:?} has {bytes} bytes: set `zookeeper.request_bytes_max` as high as the ensemble's `jute.maxbuffer`"
        )),
        _ => {}
    }
    let bytes = znodes.iter().map(Znode::size_bytes).sum();
    if bytes as u64 > room_bytes {
        let message = format!("the znodes have {bytes} bytes, and the quota leaves {room_bytes}");
        return Err(Failure::usage(message).with_hint("raise `quota_backend_bytes` on the servers"));
    }
    Ok(bytes)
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

async fn copy(client: &Client, source: &Source, tree: &Tree) -> anyhow::Result<()> {
    write(client, tree).await?;
    verify(client, source, tree).await?;
    client.complete_import().await?;
    Ok(())
}

/// Adds the state of the tree to the error of a failed copy. It also replaces the exit code, since
/// codes 2 to 5 promise that nothing has changed.
async fn with_state(client: &Client, error: anyhow::Error) -> anyhow::Error {
    let (code, state) = match client.list_znodes(None).await {
        Ok(page) if !page.is_incomplete => return error,
        Ok(_) => (
            Code::Failed,
            "Quorate's former znodes are deleted, and it opens no session",
        ),
        Err(_) => (Code::Unknown, "the copy may be incomplete"),
    };
    Failure::new(code, format!("{error:#}; {state}"))
        .with_hint("remove the cause and run the import again, or give up by `quorate import zookeeper --abandon`")
        .into()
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
        client.import_znodes(at == 0, tree.zxid, chunk).await?;
    }
    Ok(())
}

/// The first path at which two trees differ.
fn first_difference<'a>(one: &'a [Znode], other: &'a [Znode]) -> Option<&'a String> {
    let [one, other] = [one, other].map(|znodes| {
        let mut sorted = Vec::from_iter(znodes.iter().filter(|znode| !is_own_path(&znode.path)));
        sorted.sort_by(|a, b| a.path.cmp(&b.path));
        sorted
    });
    let at = (0..one.len().max(other.len())).find(|at| one.get(*at) != other.get(*at))?;
    let both = one.get(at).into_iter().chain(other.get(at));
    both.map(|znode| &znode.path).min()
}

/// Reads both sides again. The source must not have changed since it was copied.
async fn verify(client: &Client, source: &Source, copied: &Tree) -> anyhow::Result<()> {
    let (copy, original) = (list_all(client).await?, source.read().await?);
    let differing = first_difference(&copy.znodes, &original.znodes);
    let Some(path) = differing.or(original.ephemeral.first()) else {
        return Ok(());
    };
    let count = copied.znodes.len();
    let message =
        format!("copied {count} znodes, but something has changed {path:?} in the ensemble since");
    Err(Failure::new(Code::Conflict, message).into())
}
