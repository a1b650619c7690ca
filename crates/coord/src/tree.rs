//! The tree of ZooKeeper's protocol: znodes, their ACLs, and the sessions of its clients
//! (docs/internals/zookeeper.md).
//!
//! Deliberately absent: watches and connections, which are not replicated, and the wire format.

mod acl;
mod clients;
mod command;
mod data;
mod import;
mod path;
mod stored;
mod write;
mod znode;

#[cfg(test)]
mod tests;

use std::ops::Bound;
use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use quorate_types::{ClusterTime, SessionId};

pub use self::acl::{Acl, Id, Perms, allows};
pub use self::clients::{Client, PasswordHash};
pub(crate) use self::command::TreeWriter;
pub use self::command::{TREE_SCOPE, TreeCommand, TreeReply};
pub use self::import::ImportedZnode;
pub use self::path::{Path, is_valid_path, parent_of};
pub use self::write::{
    Author, ChangeKind, Create, ErrorCode, Failure, TreeChange, Txn, TxnResult, Write, Written,
};
pub use self::znode::{CONTAINER_IDLE_MS, Lifetime, Stat, Znode, Zxid};
use crate::kv::Blob;

/// The znodes that every tree has, and that cannot be deleted. Parents come first.
pub const BUILT_IN_PATHS: [&str; 4] = ["/", "/zookeeper", CONFIG_PATH, "/zookeeper/quota"];
const CONFIG_PATH: &str = "/zookeeper/config";
/// What a key's prefix in the audit log begins with if it stands for paths of the tree.
pub const AUDIT_PREFIX: &str = "zookeeper:";

/// The znodes, and the sessions that may own some. Clones share structure and are cheap.
///
/// # Invariants
/// - Each znode but the root has a parent, which is not ephemeral and counts it.
/// - An ephemeral znode's owner is in `clients`, and each of those is a live session.
/// - No znode has a zxid above `zxid`, which never decreases.
/// - `ephemerals`, `expiries` and `size_bytes` follow from `znodes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TreeStore {
    zxid: Zxid,
    /// Whether an import has begun, and not ended.
    is_incomplete: bool,
    /// By [`path::key_of`].
    znodes: OrdMap<Blob, Arc<Znode>>,
    clients: OrdMap<SessionId, Arc<Client>>,
    /// The keys of each session's ephemeral znodes.
    ephemerals: OrdSet<(SessionId, Blob)>,
    /// When containers and TTL nodes are to be deleted.
    expiries: OrdSet<(ClusterTime, Blob)>,
    size_bytes: u64,
}

impl Default for TreeStore {
    fn default() -> Self {
        let mut tree = Self::without_znodes(Zxid(0));
        for path in BUILT_IN_PATHS {
            let children = BUILT_IN_PATHS[1..].iter();
            let children = children.filter(|child| parent_of(child) == Some(path));
            let znode = Znode::built_in(children.count() as u32, path == CONFIG_PATH);
            tree.insert(key(path), znode);
        }
        tree
    }
}

/// The key of a path that is known to have one.
fn key(path: &str) -> Blob {
    path::key_of(path).expect("the path has a slash").into()
}

impl TreeStore {
    fn without_znodes(zxid: Zxid) -> Self {
        Self {
            zxid,
            is_incomplete: false,
            znodes: OrdMap::new(),
            clients: OrdMap::new(),
            ephemerals: OrdSet::new(),
            expiries: OrdSet::new(),
            size_bytes: 0,
        }
    }

    /// The zxid of the last transaction.
    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Whether an import has begun, and not ended.
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        self.is_incomplete
    }

    /// A znode. As in ZooKeeper, the empty path also names the root.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<&Znode> {
        let found = self.znodes.get(path::key_of(path)?.as_slice());
        found.map(Arc::as_ref)
    }

    /// A znode's children with their names, in the order of the names.
    pub fn children(&self, path: &str) -> impl Iterator<Item = (&str, &Znode)> {
        self.children_after(path, "")
    }

    /// Like [`children`](Self::children), from the one after a name.
    pub fn children_after(&self, path: &str, name: &str) -> impl Iterator<Item = (&str, &Znode)> {
        let prefix = path::children_prefix(path);
        let names_from = prefix.len();
        self.with_prefix(prefix, name)
            .map(move |(key, znode)| (path::text(&key[names_from..]), znode.as_ref()))
    }

    /// The znodes with their paths, each after its parent: all, or those after one of them.
    pub fn znodes_after(&self, path: Option<&str>) -> impl Iterator<Item = (String, &Znode)> {
        let last = path.and_then(path::key_of).map(Blob::from);
        let from = last.map_or(Bound::Unbounded, Bound::Excluded);
        let found = self.znodes.range((from, Bound::Unbounded));
        found.map(|(key, znode)| (path::path_of(key), znode.as_ref()))
    }

    /// How many znodes lie below one, at any depth.
    #[must_use]
    pub fn descendant_count(&self, path: &str) -> usize {
        if path::is_root(path) {
            return self.count() - 1;
        }
        let deeper = self.with_prefix(format!("{path}/").into_bytes(), "");
        self.children(path).count() + deeper.count()
    }

    fn with_prefix(
        &self,
        prefix: Vec<u8>,
        after: &str,
    ) -> impl Iterator<Item = (&Blob, &Arc<Znode>)> {
        let last = [&prefix, after.as_bytes()].concat();
        let from = (Bound::Excluded(last.as_slice()), Bound::Unbounded);
        let found = self.znodes.range::<_, [u8]>(from);
        found.take_while(move |(key, _)| key.starts_with(&prefix))
    }

    /// The paths of a session's ephemeral znodes.
    pub fn ephemerals_of(&self, session: SessionId) -> impl Iterator<Item = String> {
        self.ephemeral_keys(session).map(|key| path::path_of(key))
    }

    fn ephemeral_keys(&self, session: SessionId) -> impl Iterator<Item = &Blob> {
        let from = self.ephemerals.range((session, Blob::default())..);
        from.map_while(move |(owner, key)| (*owner == session).then_some(key))
    }

    /// The number of znodes.
    #[must_use]
    pub fn count(&self) -> usize {
        self.znodes.len()
    }

    /// The number of ephemeral znodes.
    #[must_use]
    pub fn ephemeral_count(&self) -> usize {
        self.ephemerals.len()
    }

    /// The bytes that count against the quota. Built-in znodes are free.
    #[must_use]
    pub fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    /// When the next container or TTL node is to be deleted.
    pub(crate) fn first_expiry(&self) -> Option<ClusterTime> {
        self.expiries.get_min().map(|(at, _)| *at)
    }

    /// Skips the zxids that a lost history may have used.
    pub(crate) fn raise(&mut self, by: u64) {
        self.zxid = Zxid(self.zxid.0.saturating_add_unsigned(by));
    }

    /// Adds a znode. The caller updates its parent.
    fn insert(&mut self, key: Blob, znode: Znode) {
        self.size_bytes += znode.size_bytes(&key);
        if let Lifetime::Ephemeral(owner) = znode.lifetime() {
            self.ephemerals.insert((owner, key.clone()));
        }
        if let Some(at) = znode.expiry() {
            self.expiries.insert((at, key.clone()));
        }
        self.znodes.insert(key, Arc::new(znode));
    }

    /// Removes a znode that exists. The caller updates its parent.
    fn remove(&mut self, key: &[u8]) -> Arc<Znode> {
        let (key, znode) = (self.znodes.remove_with_key(key)).expect("the caller has found it");
        self.size_bytes -= znode.size_bytes(&key);
        if let Lifetime::Ephemeral(owner) = znode.lifetime() {
            self.ephemerals.remove(&(owner, key));
        } else if let Some(at) = znode.expiry() {
            self.expiries.remove(&(at, key));
        }
        znode
    }

    /// Changes a znode that exists, but not its owner.
    fn edit(&mut self, key: &[u8], change: impl FnOnce(&mut Znode)) -> &Znode {
        let znode = Arc::make_mut(self.znodes.get_mut(key).expect("the caller has found it"));
        let (bytes, expiry) = (znode.size_bytes(key), znode.expiry());
        change(znode);
        self.size_bytes = self.size_bytes + znode.size_bytes(key) - bytes;
        if znode.expiry() != expiry {
            if let Some(at) = expiry {
                self.expiries.remove(&(at, key.into()));
            }
            self.expiries
                .extend(znode.expiry().map(|at| (at, Blob::from(key))));
        }
        znode
    }
}
