//! `quorate export zookeeper`: writes the tree as a snapshot that ZooKeeper starts from. Its clients
//! cannot set versions or sequence counters, so a copy through them would lose those.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use anyhow::Context as _;
use quorate_client::api::{Znode, ZnodeAcl};
use serde_json::json;

use super::import::zookeeper::{in_use, list_all};
use crate::context::Context;
use crate::exit::{Code, Failure};

const STEPS: &str = "\
Steps (docs/guides/zookeeper.md#going-back):
  1. Stop the applications, and run: quorate export zookeeper --out exported
  2. Stop all ZooKeeper servers. On each, move `version-2` out of dataDir and dataLogDir, and copy
     `exported/version-2` into dataDir.
  3. Start ZooKeeper, then the applications with its addresses.";

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ExportArgs {
    #[command(subcommand)]
    to: Destination,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Destination {
    /// Write the ZooKeeper tree as a snapshot that ZooKeeper starts from.
    #[command(after_help = STEPS)]
    Zookeeper {
        /// Directory in which `version-2` is created.
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
    },
}

impl ExportArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let Destination::Zookeeper { out } = &self.to;
        let folder = out.join("version-2");
        if folder.exists() {
            let message = format!("`{}` exists", folder.display());
            let hint =
                "name another directory; ZooKeeper would replay an old log over the snapshot";
            return Err(Failure::new(Code::Conflict, message).with_hint(hint).into());
        }
        let tree = list_all(&context.client()?).await?;
        if !tree.clients.is_empty() {
            return Err(in_use(&tree).into());
        }
        if tree.is_incomplete {
            let failure = Failure::new(Code::Conflict, "an import of the tree has not ended");
            return Err(failure
                .with_hint("its ensemble still has all znodes")
                .into());
        }
        let (znodes, zxid) = (tree.znodes, tree.zxid);
        // The upper half is ZooKeeper's epoch.
        let path = folder.join(format!("snapshot.{:x}", ((zxid >> 32) + 1) << 32));
        let write = || -> std::io::Result<()> {
            // It holds the hashes of passwords.
            let mut private = std::fs::DirBuilder::new();
            private.recursive(true).mode(0o700).create(&folder)?;
            let mut file = tempfile::NamedTempFile::new_in(&folder)?;
            file.write_all(&Snapshot::of(&znodes))?;
            file.as_file().sync_all()?;
            file.persist(&path).map(drop).map_err(|error| error.error)
        };
        write().with_context(|| format!("write `{}`", path.display()))?;
        let said = format!(
            "wrote {} znodes to `{}`, all as persistent ones; see --help for the next steps",
            znodes.len(),
            path.display()
        );
        context.done(&json!({ "znodes": znodes.len(), "file": path }), &said)
    }
}

/// ZooKeeper's snapshot in format 2: big-endian numbers, and lengths before texts.
struct Snapshot(Vec<u8>);

impl Snapshot {
    fn of(znodes: &[Znode]) -> Vec<u8> {
        let (database_id, sessions) = (-1, 0);
        let mut file = Self(b"ZKSN".to_vec());
        file.int(2).long(database_id).int(sessions);
        let mut lists = BTreeMap::new();
        let numbers = Vec::from_iter(znodes.iter().map(|znode| {
            let next = lists.len() as i64 + 1;
            *lists.entry(Self::acl(&znode.acl)).or_insert(next)
        }));
        file.int(lists.len() as i32);
        for (list, number) in lists {
            file.long(number).0.extend(list);
        }
        for (znode, list) in znodes.iter().zip(numbers) {
            // The root's path is empty here, since "/" ends the tree.
            file.bytes(Some(znode.path.trim_end_matches('/').as_bytes()));
            file.bytes(znode.data.as_deref()).long(list);
            file.long(znode.czxid).long(znode.mzxid);
            file.long(znode.ctime_ms).long(znode.mtime_ms);
            file.int(znode.version).int(znode.children_created);
            let owner = 0;
            file.int(znode.aversion).long(owner).long(znode.pzxid);
        }
        let checksum = adler2::adler32_slice(&file.bytes(Some(b"/")).0);
        file.long(checksum.into()).bytes(Some(b"/"));
        file.0
    }

    fn acl(acl: &[ZnodeAcl]) -> Vec<u8> {
        let mut list = Self(Vec::new());
        list.int(acl.len() as i32);
        for entry in acl {
            list.int(entry.perms).bytes(Some(entry.scheme.as_bytes()));
            list.bytes(Some(entry.id.as_bytes()));
        }
        list.0
    }

    fn int(&mut self, value: i32) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    fn long(&mut self, value: i64) -> &mut Self {
        self.0.extend(value.to_be_bytes());
        self
    }

    fn bytes(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        self.int(bytes.map_or(-1, |bytes| bytes.len() as i32));
        self.0.extend(bytes.unwrap_or_default());
        self
    }
}
