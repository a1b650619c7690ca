//! Takes over the znodes of a ZooKeeper ensemble, with their versions and sequence counters.

use serde::{Deserialize, Serialize};

use crate::kv::Blob;
use crate::reply::{Outcome, Rejection, done, excerpt};
use crate::tree::data::Data;
use crate::tree::znode::{Attributes, Lifetime, data_bytes};
use crate::tree::{
    Acl, BUILT_IN_PATHS, ErrorCode, Path, Stat, TreeStore, Znode, Zxid, acl, is_valid_path, key,
    parent_of,
};

/// Leaves room for transactions and restores. ZooKeeper reaches it after a billion elections.
const ZXID_MAX: Zxid = Zxid(1 << 62);

/// A persistent znode as a client of the source has read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedZnode {
    /// Its path. A built-in znode is overwritten.
    pub path: Path,
    /// Its data.
    pub data: Option<Blob>,
    /// Its ACL.
    pub acl: Vec<Acl>,
    /// Its metadata. Children that are not imported count as deleted.
    pub stat: Stat,
}

impl ImportedZnode {
    pub(super) fn size_bytes(&self) -> usize {
        let data = data_bytes(self.data.as_ref());
        size_of::<Stat>() + self.path.len() + data + acl::size_bytes(&self.acl)
    }
}

impl TreeStore {
    pub(super) fn import(&mut self, clears: bool, zxid: Zxid, znodes: &[ImportedZnode]) -> Outcome {
        if !self.clients.is_empty() {
            let sessions = self.clients.len() as u64;
            return Err(Rejection::TreeInUse { sessions });
        }
        let mut tree = if clears {
            Self::default()
        } else {
            self.clone()
        };
        tree.zxid = self.zxid.max(zxid.min(ZXID_MAX));
        for znode in znodes {
            (tree.import_znode(znode)).map_err(|code| Rejection::CannotImport {
                path: excerpt(&znode.path),
                code,
            })?;
        }
        *self = tree;
        done()
    }

    fn import_znode(&mut self, imported: &ImportedZnode) -> Result<(), ErrorCode> {
        let ImportedZnode { path, stat, .. } = imported;
        let zxids = [stat.czxid, stat.mzxid, stat.pzxid];
        if !is_valid_path(path) || zxids.iter().any(|zxid| *zxid > self.zxid) {
            return Err(ErrorCode::BadArguments);
        }
        let parent_path = parent_of(path).expect("a valid path has a slash");
        let parent = self.get(parent_path).ok_or(ErrorCode::NoNode)?;
        // Only validates. The list stays as it is, even with an entry twice.
        acl::resolve(&imported.acl, &[])?;
        let attributes = Attributes {
            acl: imported.acl.as_slice().into(),
            lifetime: Lifetime::Persistent,
        };
        let mut znode = Znode {
            data: Data::of(imported.data.as_ref()),
            mzxid: stat.mzxid,
            pzxid: stat.pzxid,
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            aversion: stat.aversion,
            children_created: stat.children_created(),
            ..Znode::new(attributes.shared_with(parent), stat.czxid, stat.ctime_ms)
        };
        if BUILT_IN_PATHS.contains(&&**path) {
            znode.children = self.remove(&key(path)).children;
        } else if self.get(path).is_some() {
            return Err(ErrorCode::NodeExists);
        } else {
            self.edit(&key(parent_path), |parent| parent.children += 1);
        }
        self.insert(key(path), znode);
        Ok(())
    }
}
