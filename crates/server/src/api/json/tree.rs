//! One znode of ZooKeeper's tree, with a page of its children.

use quorate_coord::tree::{Lifetime, Perms, TREE_SCOPE, Znode, allows};
use quorate_types::Action;
use quorate_wire::api::ApiError;
use serde_json::{Value, json};

use super::{Answer, Ask};

/// How much of a znode's data is shown.
const DATA_BYTES_SHOWN: usize = 16 << 10;

fn permissions(perms: Perms) -> String {
    let letters = [(4, 'c'), (8, 'd'), (1, 'r'), (2, 'w'), (16, 'a')].into_iter();
    (letters.filter_map(|(bit, letter)| (perms.0 & bit != 0).then_some(letter))).collect()
}

impl Ask {
    fn describe_znode(&self, name: &str, znode: &Znode) -> Value {
        let (state, stat) = (&self.version.state, znode.stat());
        let owner = znode.owner().and_then(|id| {
            let (session, client) = state.session(id).zip(state.tree().client(id))?;
            Some(json!({
                "session": id.0,
                "address": client.address,
                "user": session.principal,
                "timeout_ms": session.ttl_ms,
            }))
        });
        json!({
            "name": name,
            "kind": match znode.lifetime() {
                Lifetime::Persistent => "persistent",
                Lifetime::Ephemeral(_) => "ephemeral",
                Lifetime::Container { .. } => "container",
                Lifetime::Ttl { .. } => "ttl",
            },
            "owner": owner,
            "children": stat.children,
            "size_bytes": stat.data_length,
            "version": stat.version,
            "modified_ms": stat.mtime_ms,
        })
    }

    /// A caller without an identity of ZooKeeper's sees what its ACLs give to everybody. Only an
    /// administrator sees more.
    pub(super) fn tree(&self) -> Answer {
        self.allow(TREE_SCOPE)?;
        let state = &self.version.state;
        let path = Some(self.query.name.as_str()).filter(|name| !name.is_empty());
        let (tree, path) = (state.tree(), path.unwrap_or("/"));
        let znode = (tree.get(path))
            .ok_or_else(|| ApiError::invalid(format!("znode {path:?} does not exist")))?;
        let (roles, caller) = (state.roles(), &self.caller.principal);
        let is_admin = roles.allow(caller, Action::ChangeAccess, Some("")).is_ok();
        let is_readable = |znode: &Znode| is_admin || allows(znode.acl(), Perms::READ, &[]);
        let children = tree.children_after(path, &self.query.after);
        let children = children.take_while(|_| is_readable(znode));
        let mut page = self.page(children.map(|(name, child)| match is_readable(child) {
            true => (name, self.describe_znode(name, child)),
            false => (name, json!({ "name": name, "kind": "protected" })),
        }));
        page["path"] = json!(path);
        page["totals"] = json!({
            "znodes": tree.count(),
            "sessions": tree.sessions().len(),
            "size_bytes": tree.size_bytes(),
        });
        if is_readable(znode) {
            let data = znode.data().unwrap_or_default();
            let acl = znode.acl().iter().map(|entry| {
                // Not a digest's hash, from which a password could be guessed.
                let name = match &*entry.id.scheme {
                    "digest" => entry.id.name.split(':').next().unwrap_or_default(),
                    _ => &entry.id.name,
                };
                format!("{}:{name}:{}", entry.id.scheme, permissions(entry.perms))
            });
            page["znode"] = self.describe_znode(path, znode);
            page["znode"]["acl"] = acl.collect();
            let shown = &data[..data.len().min(DATA_BYTES_SHOWN)];
            page["znode"]["data"] = json!(String::from_utf8_lossy(shown));
        }
        Ok(page)
    }
}
