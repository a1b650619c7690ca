//! One znode as it is stored, and as clients see it.

use std::sync::Arc;

use quorate_types::{ClusterTime, SessionId};
use serde::{Deserialize, Serialize};

use crate::kv::Blob;
use crate::tree::acl::{self, Acl, Perms};
use crate::tree::data::Data;

/// How long a container stays after it has lost its last child: the mean of ZooKeeper, which looks
/// once a minute. Recipes that create a parent and then a child rely on some delay.
pub const CONTAINER_IDLE_MS: u64 = 30_000;
/// What a znode counts in the quota beside its path, data and list.
const OVERHEAD_BYTES: usize = 64;

/// Numbers the tree's transactions. Signed, as on the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Zxid(pub i64);

impl Zxid {
    pub(super) fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

/// What deletes a znode, other than a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Lifetime {
    /// Nothing.
    Persistent,
    /// The end of this session.
    Ephemeral(SessionId),
    /// Having no children for [`CONTAINER_IDLE_MS`].
    Container {
        /// When it last lost a child. A new container waits for its first one.
        child_deleted_at: Option<ClusterTime>,
    },
    /// Having no children, and no change of its data for its TTL.
    Ttl {
        /// The TTL.
        ttl_ms: u64,
        /// When its data were last set.
        written_at: ClusterTime,
    },
}

/// What most znodes have in common with their neighbours, and so store only once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attributes {
    /// Never empty.
    pub(super) acl: Arc<[Acl]>,
    pub(super) lifetime: Lifetime,
}

impl Attributes {
    /// Reuses all of a neighbour's, or at least its ACL, where they are equal.
    pub(super) fn shared_with(mut self, neighbour: &Znode) -> Arc<Self> {
        if self.acl == *neighbour.acl() {
            if self.lifetime == neighbour.lifetime() {
                return Arc::clone(&neighbour.attributes);
            }
            self.acl = Arc::clone(neighbour.acl());
        }
        Arc::new(self)
    }
}

/// A node of the tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Znode {
    pub(super) data: Data,
    pub(super) attributes: Arc<Attributes>,
    pub(super) czxid: Zxid,
    pub(super) mzxid: Zxid,
    pub(super) pzxid: Zxid,
    pub(super) ctime_ms: i64,
    pub(super) mtime_ms: i64,
    pub(super) version: i32,
    pub(super) aversion: i32,
    /// How many children were ever created. It is the next sequence number.
    pub(super) children_created: i32,
    pub(super) children: u32,
}

/// ZooKeeper's `Stat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stat {
    /// The transaction that created the znode.
    pub czxid: Zxid,
    /// The one that last set its data.
    pub mzxid: Zxid,
    /// The wall time of `czxid`.
    pub ctime_ms: i64,
    /// The wall time of `mzxid`.
    pub mtime_ms: i64,
    /// How often its data were set.
    pub version: i32,
    /// How often a child was created or deleted.
    pub cversion: i32,
    /// How often its ACL was set.
    pub aversion: i32,
    /// The session that it ends with, or 0.
    pub ephemeral_owner: i64,
    /// The length of its data.
    pub data_length: i32,
    /// The number of its children.
    pub children: i32,
    /// The transaction that last created or deleted a child.
    pub pzxid: Zxid,
}

impl Stat {
    /// How many children were ever created: the next sequence number.
    #[must_use]
    pub fn children_created(&self) -> i32 {
        // The sum is twice the counter, and may have wrapped once.
        (self.cversion.wrapping_add(self.children).cast_unsigned() / 2).cast_signed()
    }
}

impl Znode {
    pub(super) fn new(attributes: Arc<Attributes>, zxid: Zxid, wall_ms: i64) -> Self {
        Self {
            data: Data::of(None),
            attributes,
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime_ms: wall_ms,
            mtime_ms: wall_ms,
            version: 0,
            aversion: 0,
            children_created: 0,
            children: 0,
        }
    }

    pub(super) fn built_in(children: u32, is_config: bool) -> Self {
        let perms = if is_config { Perms::READ } else { Perms::ALL };
        let attributes = Attributes {
            acl: [Acl::anyone(perms)].into(),
            lifetime: Lifetime::Persistent,
        };
        Self {
            data: Data::of(Some(&Blob::default())),
            aversion: -i32::from(is_config),
            children,
            ..Self::new(attributes.into(), Zxid(0), 0)
        }
    }

    /// Its data. Clients tell null from empty.
    #[must_use]
    pub fn data(&self) -> Option<&[u8]> {
        self.data.as_bytes()
    }

    /// Like [`data`](Self::data), for a reply. Long data are shared.
    #[must_use]
    pub fn to_blob(&self) -> Option<Blob> {
        self.data.to_blob()
    }

    /// Its ACL, which is never empty.
    #[must_use]
    pub fn acl(&self) -> &Arc<[Acl]> {
        &self.attributes.acl
    }

    /// What deletes it.
    #[must_use]
    pub fn lifetime(&self) -> Lifetime {
        self.attributes.lifetime
    }

    pub(super) fn set_lifetime(&mut self, lifetime: Lifetime) {
        Arc::make_mut(&mut self.attributes).lifetime = lifetime;
    }

    /// Its metadata.
    #[must_use]
    pub fn stat(&self) -> Stat {
        let children = self.children.cast_signed();
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime_ms: self.ctime_ms,
            mtime_ms: self.mtime_ms,
            version: self.version,
            // Each child that is gone has counted twice. Counters wrap, as Java's do.
            cversion: (self.children_created.wrapping_mul(2)).wrapping_sub(children),
            aversion: self.aversion,
            ephemeral_owner: self.owner().map_or(0, |owner| owner.0.cast_signed()),
            data_length: self.data.len() as i32,
            children,
            pzxid: self.pzxid,
        }
    }

    /// The session that it ends with.
    #[must_use]
    pub fn owner(&self) -> Option<SessionId> {
        match self.lifetime() {
            Lifetime::Ephemeral(owner) => Some(owner),
            _ => None,
        }
    }

    /// When it is deleted, unless it changes before.
    pub(super) fn expiry(&self) -> Option<ClusterTime> {
        match self.lifetime() {
            _ if self.children > 0 => None,
            Lifetime::Persistent | Lifetime::Ephemeral(_) => None,
            Lifetime::Container { child_deleted_at } => {
                child_deleted_at.map(|at| at.plus_ms(CONTAINER_IDLE_MS))
            }
            Lifetime::Ttl { ttl_ms, written_at } => Some(written_at.plus_ms(ttl_ms)),
        }
    }

    pub(super) fn size_bytes(&self, key: &[u8]) -> u64 {
        let data = self.data.len();
        let is_built_in = self.czxid == Zxid(0);
        let rest = OVERHEAD_BYTES + key.len() + acl::size_bytes(self.acl());
        (data + if is_built_in { 0 } else { rest }) as u64
    }
}

pub(super) fn data_bytes(data: Option<&Blob>) -> usize {
    data.map_or(0, |data| data.len())
}
