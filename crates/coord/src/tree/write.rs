//! Transactions on the tree.
//!
//! A request with several mistakes gets the error that ZooKeeper finds first, so the order of the
//! checks is part of the protocol. `quorate-trials zookeeper-diff` compares it.

use std::sync::Arc;

use quorate_types::{ClusterTime, SessionId};
use serde::{Deserialize, Serialize};

use crate::event::Event;
use crate::kv::Blob;
use crate::tree::acl::{self, Acl, Id, Perms};
use crate::tree::data::Data;
use crate::tree::path::{self, Path, is_valid_path, parent_of};
use crate::tree::znode::{Attributes, Lifetime, Stat, Znode, Zxid, data_bytes};
use crate::tree::{BUILT_IN_PATHS, TreeStore, key};

/// ZooKeeper keeps a TTL in 40 bits.
const TTL_MS_MAX: i64 = (1 << 40) - 1;
/// A bound of the encoded size of a write's numbers, or of a `Stat`.
const FIXED_BYTES: usize = 24;
/// Most containers and TTL nodes that one entry deletes. The rest wait for the next `Advance`.
const EXPIRED_MAX: usize = 256;

/// Writes that take effect together or not at all: one request.
pub type Txn = Vec<Write>;

/// One step of a transaction. A `version` of -1 matches any. Positions are encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Write {
    /// Creates a znode.
    Create(Create),
    /// Deletes a znode without children.
    Delete {
        /// The znode.
        path: Path,
        /// The version of its data.
        version: i32,
    },
    /// Replaces a znode's data.
    SetData {
        /// The znode.
        path: Path,
        /// The new data.
        data: Option<Blob>,
        /// The version of its data.
        version: i32,
    },
    /// Replaces a znode's ACL.
    SetAcl {
        /// The znode.
        path: Path,
        /// The new list.
        acl: Vec<Acl>,
        /// The version of its list.
        version: i32,
    },
    /// Fails the transaction unless a znode has a version.
    Check {
        /// The znode.
        path: Path,
        /// The version of its data.
        version: i32,
    },
}

/// The creation of a znode.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Create {
    /// Its path, without the sequence number.
    pub path: Path,
    /// Its data.
    pub data: Option<Blob>,
    /// Its ACL.
    pub acl: Vec<Acl>,
    /// One of the constants below.
    pub mode: i32,
    /// Positive in the two modes with a TTL, and otherwise negative.
    pub ttl_ms: i64,
    /// Whether the result includes the `Stat`.
    pub wants_stat: bool,
}

impl Create {
    /// It stays until it is deleted.
    pub const PERSISTENT: i32 = 0;
    /// It ends with its session.
    pub const EPHEMERAL: i32 = 1;
    /// Persistent, and the path gets a sequence number.
    pub const SEQUENTIAL: i32 = 2;
    /// Ephemeral, and the path gets a sequence number.
    pub const EPHEMERAL_SEQUENTIAL: i32 = 3;
    /// It ends after its last child.
    pub const CONTAINER: i32 = 4;
    /// It ends when it has no children, and was not written for its TTL.
    pub const TTL: i32 = 5;
    /// With a TTL, and the path gets a sequence number.
    pub const TTL_SEQUENTIAL: i32 = 6;

    /// A znode that everybody may use, in a mode without a TTL.
    #[must_use]
    pub fn open(path: &str, data: &[u8], mode: i32) -> Self {
        Self {
            path: path.into(),
            data: Some(data.into()),
            acl: vec![Acl::anyone(Perms::ALL)],
            mode,
            ttl_ms: -1,
            wants_stat: false,
        }
    }

    fn is_sequential(&self) -> bool {
        matches!(
            self.mode,
            Self::SEQUENTIAL | Self::EPHEMERAL_SEQUENTIAL | Self::TTL_SEQUENTIAL
        )
    }

    fn lifetime(&self, session: SessionId, now: ClusterTime) -> Result<Lifetime, ErrorCode> {
        Ok(match (self.mode, self.ttl_ms) {
            (Self::PERSISTENT | Self::SEQUENTIAL, ..0) => Lifetime::Persistent,
            (Self::EPHEMERAL | Self::EPHEMERAL_SEQUENTIAL, ..0) => Lifetime::Ephemeral(session),
            (Self::CONTAINER, ..0) => Lifetime::Container {
                child_deleted_at: None,
            },
            (Self::TTL | Self::TTL_SEQUENTIAL, 1..=TTL_MS_MAX) => Lifetime::Ttl {
                ttl_ms: self.ttl_ms.cast_unsigned(),
                written_at: now,
            },
            _ => return Err(ErrorCode::BadArguments),
        })
    }
}

impl Write {
    /// Its approximate encoded size in bytes.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        FIXED_BYTES
            + match self {
                Self::Create(Create {
                    path, data, acl, ..
                }) => path.len() + data_bytes(data.as_ref()) + acl::size_bytes(acl),
                Self::SetData { path, data, .. } => path.len() + data_bytes(data.as_ref()),
                Self::SetAcl { path, acl, .. } => path.len() + acl::size_bytes(acl),
                Self::Delete { path, .. } | Self::Check { path, .. } => path.len(),
            }
    }
}

/// The result of one step. Positions are encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Written {
    /// A znode was created under this path.
    Created(Path, Option<Stat>),
    /// It was deleted.
    Deleted,
    /// Its data were set.
    DataSet(Stat),
    /// Its ACL was set.
    AclSet(Stat),
    /// It has the version.
    Checked,
}

impl Written {
    pub(super) fn size_bytes(&self) -> usize {
        match self {
            Self::Created(path, _) => path.len() + 4 * FIXED_BYTES,
            Self::DataSet(_) | Self::AclSet(_) => 4 * FIXED_BYTES,
            Self::Deleted | Self::Checked => 1,
        }
    }
}

/// Why a request about a znode failed, by ZooKeeper's names. Positions are encoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ErrorCode {
    /// The path, the mode or the TTL is invalid.
    #[error("the path, the mode or the TTL is invalid")]
    BadArguments,
    /// The znode, or its parent, does not exist.
    #[error("the znode, or its parent, does not exist")]
    NoNode,
    /// The ACL forbids it.
    #[error("the ACL forbids it")]
    NoAuth,
    /// The znode has another version.
    #[error("the znode has another version")]
    BadVersion,
    /// The parent is ephemeral.
    #[error("the parent is ephemeral")]
    NoChildrenForEphemerals,
    /// The znode exists.
    #[error("the znode exists")]
    NodeExists,
    /// The znode has children.
    #[error("the znode has children")]
    NotEmpty,
    /// The new ACL is invalid.
    #[error("the new ACL is invalid")]
    InvalidAcl,
    /// The write would add data, and the quota is used up.
    #[error("the write would add data, and the quota is used up")]
    QuotaExceeded,
}

/// Why a transaction changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The position of the step that failed.
    pub step: u32,
    /// Its error.
    pub code: ErrorCode,
}

/// The result of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TxnResult {
    /// The tree's zxid after it.
    pub zxid: Zxid,
    /// The result of each step.
    pub outcome: Result<Vec<Written>, Failure>,
}

/// What happened to a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChangeKind {
    /// It was created.
    Created,
    /// It was deleted.
    Deleted,
    /// Its data were set.
    DataSet,
    /// Its ACL was set, which fires no watch.
    AclSet,
}

/// Who or what changed a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Author {
    /// A request of this session.
    Request(SessionId),
    /// The end of this session, which owned the znode.
    SessionEnd(SessionId),
    /// The expiry of a container or a TTL node.
    Expiry,
}

/// A change of one znode, for watches and the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TreeChange {
    /// Its transaction.
    pub zxid: Zxid,
    /// What happened.
    pub kind: ChangeKind,
    /// Who or what caused it.
    pub by: Author,
    /// The znode.
    pub path: Path,
    /// Kept for the ACLs. A pointer to an ACL itself is twice as wide, and would enlarge `Event`.
    attributes: Arc<Attributes>,
    parent: Option<Arc<Attributes>>,
}

impl TreeChange {
    /// The znode's ACL, which says who may hear of the change.
    #[must_use]
    pub fn acl(&self) -> &Arc<[Acl]> {
        &self.attributes.acl
    }

    /// The parent's ACL, if its children have changed.
    #[must_use]
    pub fn parent_acl(&self) -> Option<&Arc<[Acl]>> {
        self.parent.as_ref().map(|parent| &parent.acl)
    }
}

/// Who writes, and when.
#[derive(Clone, Copy)]
pub(super) struct Caller<'a> {
    pub(super) session: SessionId,
    pub(super) identities: &'a [Id],
    pub(super) is_full: bool,
    pub(super) now: ClusterTime,
    pub(super) wall_ms: i64,
}

impl Caller<'_> {
    fn author(&self) -> Author {
        Author::Request(self.session)
    }

    fn check_right(&self, znode: &Znode, wanted: Perms) -> Result<(), ErrorCode> {
        let is_allowed = acl::allows(znode.acl(), wanted, self.identities);
        require(is_allowed, ErrorCode::NoAuth)
    }

    fn check_room(&self, grows: bool) -> Result<(), ErrorCode> {
        require(!(self.is_full && grows), ErrorCode::QuotaExceeded)
    }
}

fn require(holds: bool, otherwise: ErrorCode) -> Result<(), ErrorCode> {
    if holds { Ok(()) } else { Err(otherwise) }
}

fn check_version(found: i32, expected: i32) -> Result<(), ErrorCode> {
    require(expected == -1 || expected == found, ErrorCode::BadVersion)
}

/// The parent of a znode to create or delete. The rest of the path is validated later, or never.
fn parent_to_change(path: &str) -> Result<&str, ErrorCode> {
    let parent = parent_of(path).filter(|_| !path.contains('\0'));
    parent.ok_or(ErrorCode::BadArguments)
}

impl TreeStore {
    pub(super) fn transact(
        &mut self,
        caller: Caller<'_>,
        txn: &[Write],
        events: &mut Vec<Event>,
    ) -> TxnResult {
        // A single step checks everything before it changes anything, and so needs no copy.
        let before = (txn.len() > 1).then(|| self.clone());
        let events_before = events.len();
        let steps = txn.iter().zip(0..).map(|(write, step)| {
            let written = self.execute(caller, write, events);
            written.map_err(|code| Failure { step, code })
        });
        let outcome: Result<Vec<_>, _> = steps.collect();
        if outcome.is_ok() {
            self.zxid = self.zxid.next();
        } else if let Some(before) = before {
            *self = before;
            events.truncate(events_before);
        }
        let zxid = self.zxid;
        TxnResult { zxid, outcome }
    }

    fn execute(
        &mut self,
        caller: Caller<'_>,
        write: &Write,
        events: &mut Vec<Event>,
    ) -> Result<Written, ErrorCode> {
        match write {
            Write::Create(create) => self.create(caller, create, events),
            Write::Delete { path, version } => {
                require(!BUILT_IN_PATHS.contains(&&**path), ErrorCode::BadArguments)?;
                caller.check_right(self.find(parent_to_change(path)?)?, Perms::DELETE)?;
                let znode = self.find(path)?;
                check_version(znode.version, *version)?;
                require(znode.children == 0, ErrorCode::NotEmpty)?;
                self.delete(Arc::clone(path), caller.author(), caller.now, events);
                Ok(Written::Deleted)
            }
            Write::SetData {
                path,
                data,
                version,
            } => self.set_data(caller, path, (data.as_ref(), *version), events),
            Write::SetAcl { path, acl, version } => {
                self.set_acl(caller, path, (acl, *version), events)
            }
            Write::Check { path, version } => {
                require(is_valid_path(path), ErrorCode::BadArguments)?;
                let znode = self.find(path)?;
                caller.check_right(znode, Perms::READ)?;
                check_version(znode.version, *version).map(|()| Written::Checked)
            }
        }
    }

    fn find(&self, path: &str) -> Result<&Znode, ErrorCode> {
        self.get(path).ok_or(ErrorCode::NoNode)
    }

    fn create(
        &mut self,
        caller: Caller<'_>,
        create: &Create,
        events: &mut Vec<Event>,
    ) -> Result<Written, ErrorCode> {
        let lifetime = create.lifetime(caller.session, caller.now)?;
        let parent_path = parent_to_change(&create.path)?;
        let acl = acl::resolve(&create.acl, caller.identities)?;
        let parent = self.find(parent_path)?;
        caller.check_right(parent, Perms::CREATE)?;
        let path = match create.is_sequential() {
            true => format!("{}{:010}", create.path, parent.children_created).into(),
            false => Arc::clone(&create.path),
        };
        require(is_valid_path(&path), ErrorCode::BadArguments)?;
        let own_key = key(&path);
        let previous = self.znodes.get_prev(&own_key);
        let (previous_key, previous) = previous.expect("the root has the lowest key");
        require(*previous_key != own_key, ErrorCode::NodeExists)?;
        require(parent.owner().is_none(), ErrorCode::NoChildrenForEphemerals)?;
        caller.check_room(true)?;

        let zxid = self.zxid.next();
        let acl = acl.into();
        let attributes = Attributes { acl, lifetime }.shared_with(previous);
        let znode = Znode {
            data: Data::of(create.data.as_ref()),
            ..Znode::new(Arc::clone(&attributes), zxid, caller.wall_ms)
        };
        let stat = create.wants_stat.then(|| znode.stat());
        self.insert(own_key, znode);
        let parent = self.edit(&key(parent_path), |parent| {
            parent.children += 1;
            parent.children_created = parent.children_created.wrapping_add(1);
            parent.pzxid = zxid;
        });
        events.push(Event::TreeChanged(TreeChange {
            zxid,
            kind: ChangeKind::Created,
            by: caller.author(),
            path: Arc::clone(&path),
            attributes,
            parent: Some(Arc::clone(&parent.attributes)),
        }));
        Ok(Written::Created(path, stat))
    }

    /// Deletes a znode that exists and has no children, as part of the next transaction.
    fn delete(&mut self, path: Path, by: Author, now: ClusterTime, events: &mut Vec<Event>) {
        let zxid = self.zxid.next();
        let znode = self.remove(&key(&path));
        let parent_path = parent_of(&path).expect("the path has a slash");
        let parent = self.edit(&key(parent_path), |parent| {
            parent.children -= 1;
            parent.pzxid = zxid;
            if let Lifetime::Container { .. } = parent.lifetime() {
                let child_deleted_at = Some(now);
                parent.set_lifetime(Lifetime::Container { child_deleted_at });
            }
        });
        events.push(Event::TreeChanged(TreeChange {
            zxid,
            kind: ChangeKind::Deleted,
            by,
            path,
            attributes: Arc::clone(&znode.attributes),
            parent: Some(Arc::clone(&parent.attributes)),
        }));
    }

    fn set_data(
        &mut self,
        caller: Caller<'_>,
        path: &Path,
        (data, version): (Option<&Blob>, i32),
        events: &mut Vec<Event>,
    ) -> Result<Written, ErrorCode> {
        require(is_valid_path(path), ErrorCode::BadArguments)?;
        let znode = self.find(path)?;
        caller.check_right(znode, Perms::WRITE)?;
        caller.check_room(data_bytes(data) > znode.data.len())?;
        check_version(znode.version, version)?;
        let zxid = self.zxid.next();
        let znode = self.edit(&key(path), |znode| {
            znode.data = Data::of(data);
            znode.version = znode.version.wrapping_add(1);
            (znode.mzxid, znode.mtime_ms) = (zxid, caller.wall_ms);
            if let Lifetime::Ttl { ttl_ms, .. } = znode.lifetime() {
                let written_at = caller.now;
                znode.set_lifetime(Lifetime::Ttl { ttl_ms, written_at });
            }
        });
        events.push(changed(caller, zxid, ChangeKind::DataSet, path, znode));
        Ok(Written::DataSet(znode.stat()))
    }

    fn set_acl(
        &mut self,
        caller: Caller<'_>,
        path: &Path,
        (acl, version): (&[Acl], i32),
        events: &mut Vec<Event>,
    ) -> Result<Written, ErrorCode> {
        require(is_valid_path(path), ErrorCode::BadArguments)?;
        let acl = acl::resolve(acl, caller.identities)?;
        let znode = self.find(path)?;
        caller.check_right(znode, Perms::ADMIN)?;
        caller.check_room(acl::size_bytes(&acl) > acl::size_bytes(znode.acl()))?;
        check_version(znode.aversion, version)?;
        let zxid = self.zxid.next();
        let znode = self.edit(&key(path), |znode| {
            let (acl, lifetime) = (acl.into(), znode.lifetime());
            znode.attributes = Attributes { acl, lifetime }.shared_with(znode);
            znode.aversion = znode.aversion.wrapping_add(1);
        });
        events.push(changed(caller, zxid, ChangeKind::AclSet, path, znode));
        Ok(Written::AclSet(znode.stat()))
    }

    /// Deletes a session's ephemeral znodes in one transaction.
    pub(super) fn delete_ephemerals(
        &mut self,
        session: SessionId,
        now: ClusterTime,
        events: &mut Vec<Event>,
    ) {
        let paths = Vec::from_iter(self.ephemerals_of(session));
        if !paths.is_empty() {
            for path in paths {
                self.delete(path.into(), Author::SessionEnd(session), now, events);
            }
            self.zxid = self.zxid.next();
        }
    }

    /// Deletes containers and TTL nodes that are due, each in a transaction of its own.
    pub(crate) fn expire(&mut self, now: ClusterTime, events: &mut Vec<Event>) {
        for _ in 0..EXPIRED_MAX {
            let Some((_, key)) = self.expiries.get_min().filter(|(at, _)| *at <= now) else {
                return;
            };
            self.delete(path::path_of(key).into(), Author::Expiry, now, events);
            self.zxid = self.zxid.next();
        }
    }
}

fn changed(caller: Caller<'_>, zxid: Zxid, kind: ChangeKind, path: &Path, znode: &Znode) -> Event {
    Event::TreeChanged(TreeChange {
        zxid,
        kind,
        by: caller.author(),
        path: Arc::clone(path),
        attributes: Arc::clone(&znode.attributes),
        parent: None,
    })
}
