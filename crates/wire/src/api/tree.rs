//! The tree of ZooKeeper's protocol. These types can grow: build them with `new`.

use quorate_types::{Principal, SessionId};

use super::Mutation;
use super::extensible::extensible;

extensible! {
    /// One entry of a znode's access control list.
    ZnodeAcl {
        /// ZooKeeper's bits.
        perms: i32,
        /// Such as `world` or `digest`.
        scheme: String,
        /// In the form of its scheme.
        id: String,
    }
}

extensible! {
    /// A persistent znode. The numbers are those of ZooKeeper's `Stat`.
    Znode {
        /// Its path.
        path: String,
        /// Clients tell null from empty.
        data: Option<Vec<u8>>,
        /// Its access control list.
        acl: Vec<ZnodeAcl>,
        /// The transaction that created it.
        czxid: i64,
        /// The one that last set its data.
        mzxid: i64,
        /// The one that last created or deleted a child.
        pzxid: i64,
        /// The wall time of `czxid`.
        ctime_ms: i64,
        /// The wall time of `mzxid`.
        mtime_ms: i64,
        /// How often its data were set.
        version: i32,
        /// How often its ACL was set.
        aversion: i32,
        /// The next sequence number.
        children_created: i32,
    }
}

impl Znode {
    /// A bound of its encoded size, and of what it counts against the quota.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let acl = self.acl.iter();
        let acl = acl.map(|entry| 16 + entry.scheme.len() + entry.id.len());
        128 + self.path.len() + self.data.as_ref().map_or(0, Vec::len) + acl.sum::<usize>()
    }
}

extensible! {
    /// One server's ZooKeeper port, and the tree as it knows it.
    #[derive(serde::Serialize)]
    TreeStatus {
        /// The port's address, if it has one.
        listen: Option<String>,
        /// Connections to it.
        connections: u64,
        /// Paths that they watch.
        watches: u64,
        /// Sessions of ZooKeeper's clients in the whole cluster.
        sessions: u64,
        /// The number of znodes.
        znodes: u64,
        /// What they count against the quota.
        size_bytes: u64,
    }
}

extensible! {
    /// The session of a ZooKeeper client.
    TreeSession {
        /// Clients log it in hexadecimal.
        id: SessionId,
        /// Where its last connection came from.
        address: String,
        /// The user that opened it.
        user: Principal,
        /// Its TTL.
        timeout_ms: u64,
        /// How many ephemeral znodes it owns.
        ephemeral_znodes: u64,
        /// Whether it was revoked, and will end.
        revoked: bool,
    }
}

extensible! {
    /// Asks for a page of sessions.
    ListTreeSessions {
        /// The `next` of the page before.
        after: Option<SessionId>,
    }
}

extensible! {
    /// Sessions of ZooKeeper's clients.
    TreeSessionPage {
        /// By id.
        sessions: Vec<TreeSession>,
        /// `None` after the last page.
        next: Option<SessionId>,
    }
}

extensible! {
    /// Asks for a page of znodes.
    ListZnodes {
        /// The `next` of the page before.
        after: Option<String>,
    }
}

extensible! {
    /// Znodes that are not ephemeral. Parents come before their children.
    ZnodePage {
        /// Pages with the same zxid are of one version.
        zxid: i64,
        /// The znodes.
        znodes: Vec<Znode>,
        /// `None` after the last page.
        next: Option<String>,
        /// Up to ten sessions of ZooKeeper's clients, each with its address, for people.
        clients: Vec<String>,
        /// Whether an import has begun, and not ended.
        is_incomplete: bool,
        /// What the server's quota leaves for the tree.
        room_bytes: u64,
    }
}

extensible! {
    /// Adds znodes with their versions, all or none.
    ImportZnodes {
        /// The part that all changes have.
        mutation: Mutation,
        /// Whether to delete all znodes first.
        clears: bool,
        /// The tree's zxid rises to this one.
        zxid: i64,
        /// Parents come before their children.
        znodes: Vec<Znode>,
        /// Until a request with this, ZooKeeper's clients get no session.
        completes: bool,
    }
}
