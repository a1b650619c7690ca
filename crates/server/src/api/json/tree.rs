//! One znode of ZooKeeper's tree, with a page of its children.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use quorate_coord::tree::{Lifetime, Perms, TREE_SCOPE, Znode, allows};
use quorate_types::Principal;
use quorate_wire::api::{ApiError, ApiErrorKind};
use serde::Serialize;

use super::{Answer, Ask, Page};

#[derive(Serialize)]
struct Owner {
    session: u64,
    address: String,
    user: Principal,
    timeout_ms: u64,
}

#[derive(Serialize)]
struct Details {
    owner: Option<Owner>,
    children: i32,
    size_bytes: i32,
    version: i32,
    modified_ms: i64,
}

#[derive(Serialize)]
struct ZnodeRow {
    name: String,
    kind: &'static str,
    /// `None` if its ACL hides it from the caller.
    #[serde(flatten)]
    details: Option<Details>,
}

#[derive(Serialize)]
struct Content {
    #[serde(flatten)]
    row: ZnodeRow,
    acl: Vec<String>,
    data: String,
    /// `utf8`, or else `base64`.
    encoding: &'static str,
}

#[derive(Serialize)]
struct Totals {
    znodes: u64,
    sessions: usize,
    size_bytes: u64,
}

#[derive(Serialize)]
pub(super) struct TreePage {
    #[serde(flatten)]
    children: Page<ZnodeRow>,
    path: String,
    totals: Totals,
    #[serde(skip_serializing_if = "Option::is_none")]
    znode: Option<Content>,
}

fn permissions(perms: Perms) -> String {
    let letters = [(4, 'c'), (8, 'd'), (1, 'r'), (2, 'w'), (16, 'a')].into_iter();
    (letters.filter_map(|(bit, letter)| (perms.0 & bit != 0).then_some(letter))).collect()
}

impl ZnodeRow {
    fn texts(&self) -> impl Iterator<Item = String> {
        let owner = self.details.as_ref().and_then(|it| it.owner.as_ref());
        let owner = owner.map(|it| format!("0x{:x} {} {}", it.session, it.address, it.user));
        [self.name.clone(), self.kind.into()]
            .into_iter()
            .chain(owner)
    }
}

impl Ask {
    /// A caller without an identity of ZooKeeper's sees what its ACLs give to everybody. Only an
    /// administrator sees more.
    fn may_read(&self, znode: &Znode) -> bool {
        let (roles, caller) = (self.version.state.roles(), &self.caller.principal);
        allows(znode.acl(), Perms::READ, &[]) || roles.is_admin(caller)
    }

    fn znode_row(&self, name: &str, znode: &Znode) -> ZnodeRow {
        let (state, stat, name) = (&self.version.state, znode.stat(), name.to_owned());
        if !self.may_read(znode) {
            let (kind, details) = ("protected", None);
            return ZnodeRow {
                name,
                kind,
                details,
            };
        }
        let owner = znode.owner().and_then(|id| {
            let (session, client) = state.session(id).zip(state.tree().client(id))?;
            Some(Owner {
                session: id.0,
                address: client.address.clone(),
                user: session.principal.clone(),
                timeout_ms: session.ttl_ms,
            })
        });
        ZnodeRow {
            name,
            kind: match znode.lifetime() {
                Lifetime::Persistent => "persistent",
                Lifetime::Ephemeral(_) => "ephemeral",
                Lifetime::Container { .. } => "container",
                Lifetime::Ttl { .. } => "ttl",
            },
            details: Some(Details {
                owner,
                children: stat.children,
                size_bytes: stat.data_length,
                version: stat.version,
                modified_ms: stat.mtime_ms,
            }),
        }
    }

    fn content_of(&self, path: &str, znode: &Znode) -> Content {
        let acl = znode.acl().iter().map(|entry| {
            // Not a digest's hash, from which a password could be guessed.
            let name = match &*entry.id.scheme {
                "digest" => entry.id.name.split(':').next().unwrap_or_default(),
                _ => &entry.id.name,
            };
            format!("{}:{name}:{}", entry.id.scheme, permissions(entry.perms))
        });
        let bytes = znode.data().unwrap_or_default();
        let (data, encoding) = match str::from_utf8(bytes) {
            Ok(text) => (text.to_owned(), "utf8"),
            Err(_) => (BASE64_STANDARD.encode(bytes), "base64"),
        };
        Content {
            row: self.znode_row(path, znode),
            acl: acl.collect(),
            data,
            encoding,
        }
    }

    pub(super) fn tree(&self) -> Answer<TreePage> {
        self.allow(TREE_SCOPE)?;
        let path = Some(self.query.name.as_str()).filter(|name| !name.is_empty());
        let (tree, path) = (self.version.state.tree(), path.unwrap_or("/"));
        let znode = tree.get(path).ok_or_else(|| {
            let message = format!("znode {path:?} does not exist");
            ApiError::new(ApiErrorKind::UnknownNode, message)
        })?;
        let is_readable = self.may_read(znode);
        let children = (tree.children_after(path, &self.query.after)).take_while(|_| is_readable);
        let rows = children.map(|(name, child)| (name, self.znode_row(name, child)));
        Ok(TreePage {
            children: self.page(rows.filter(|(_, row)| self.finds(row.texts()))),
            path: path.to_owned(),
            totals: Totals {
                znodes: tree.count() as u64,
                sessions: tree.sessions().len(),
                size_bytes: tree.size_bytes(),
            },
            znode: is_readable.then(|| self.content_of(path, znode)),
        })
    }
}
