//! The tree in snapshots, without its indexes.

use std::sync::Arc;

use imbl::OrdMap;
use quorate_types::SessionId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::kv::Blob;
use crate::snapshot::bounded;
use crate::snapshot::ensure;
use crate::tree::{
    BUILT_IN_PATHS, Client, TreeStore, Znode, Zxid, is_valid_path, key, parent_of, path,
};

impl Serialize for TreeStore {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        (self.zxid, self.is_incomplete, &self.clients, &self.znodes).serialize(to)
    }
}

#[derive(Deserialize)]
struct Stored(
    Zxid,
    bool,
    #[serde(deserialize_with = "bounded::map")] OrdMap<SessionId, Arc<Client>>,
    #[serde(deserialize_with = "read_znodes")] Loading,
);

struct Loading(TreeStore);

impl Default for Loading {
    fn default() -> Self {
        Self(TreeStore::without_znodes(Zxid(0)))
    }
}

fn read_znodes<'de, D: Deserializer<'de>>(from: D) -> Result<Loading, D::Error> {
    bounded::read(from, |Loading(tree), key: Blob, mut znode: Znode| {
        if let Some((last_key, last)) = tree.znodes.get_max() {
            // Keys rise. A damaged image loses the others, and then fails its check.
            if key <= *last_key {
                return;
            }
            znode.attributes = Arc::unwrap_or_clone(znode.attributes).shared_with(last);
        }
        tree.insert(key, znode);
    })
}

impl<'de> Deserialize<'de> for TreeStore {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let Stored(zxid, is_incomplete, clients, Loading(tree)) = Stored::deserialize(from)?;
        Ok(Self {
            zxid,
            is_incomplete,
            clients,
            ..tree
        })
    }
}

impl TreeStore {
    /// Checks what a snapshot stores.
    pub(crate) fn check(&self, has_session: impl Fn(SessionId) -> bool) -> Result<(), String> {
        if let Some(session) = self.sessions().find(|session| !has_session(*session)) {
            return Err(format!("the client of session {session} outlived it"));
        }
        let is_permanent = |znode: &Znode| znode.lifetime() == super::Lifetime::Persistent;
        ensure(
            (BUILT_IN_PATHS.iter()).all(|path| self.get(path).is_some_and(is_permanent)),
            || "a built-in znode is missing".into(),
        )?;
        let is_text = |key: &Blob| str::from_utf8(key).is_ok();
        ensure(self.znodes.keys().all(is_text), || {
            "a znode's path is not text".into()
        })?;
        self.znodes.iter().try_for_each(|(key, znode)| {
            let path = path::path_of(key);
            ensure(self.is_sound(&path, key, znode), || {
                format!("znode {path:?} contradicts the tree")
            })
        })
    }

    fn is_sound(&self, path: &str, own_key: &Blob, znode: &Znode) -> bool {
        let parent = parent_of(path).and_then(|parent| self.get(parent));
        is_valid_path(path)
            && key(path) == *own_key
            && parent.is_some_and(|parent| parent.owner().is_none())
            && znode.children as usize == self.children(path).count()
            && znode.czxid.max(znode.mzxid).max(znode.pzxid) <= self.zxid
            && (znode.owner()).is_none_or(|owner| self.clients.contains_key(&owner))
    }

    /// Asserts that the indexes match the znodes. O(n).
    pub(crate) fn assert_indexes(&self) {
        let mut twin = Self::without_znodes(self.zxid);
        (twin.is_incomplete, twin.clients) = (self.is_incomplete, self.clients.clone());
        for (key, znode) in &self.znodes {
            twin.insert(key.clone(), Znode::clone(znode));
        }
        assert_eq!(twin, *self, "the tree's indexes, rebuilt and kept");
    }
}
