//! What clients send after the handshake.

use std::sync::Arc;

use quorate_coord::tree::{Create, Path, Txn, Write, Zxid};

use super::jute::{Decoded, Malformed, Reader, Writer, bad_value, frame};
use super::opcode;

/// A request without its xid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// One write. A `Check` is only valid in a multi.
    Write(Write),
    /// Writes that take effect together. They include no `SetAcl`.
    Multi(Txn),
    /// One read.
    Read(Read),
    /// Reads of data and children from one version, each of which may fail alone.
    MultiRead(Vec<Read>),
    /// Waits until the server has all writes that were acknowledged before.
    Sync(Path),
    /// Sets a watch that stays after it has fired.
    AddWatch(Path, WatchMode),
    /// Asks whether this connection has a watch.
    CheckWatches(Path, WatchKind),
    /// Removes watches of this connection.
    RemoveWatches(Path, WatchKind),
    /// Restores the watches of an earlier connection.
    SetWatches(Box<SetWatches>),
    /// Keeps the session alive.
    Ping,
    /// Adds an identity to the connection.
    Auth {
        /// How the secret is checked.
        scheme: Arc<str>,
        /// For `digest`, `user:password`.
        secret: Vec<u8>,
    },
    /// Asks for the connection's identities.
    WhoAmI,
    /// Ends the session.
    Close,
    /// A step of a SASL login, without its body.
    Sasl,
    /// A change of the ensemble, without its body.
    Reconfig,
    /// Any other opcode.
    Unknown(i32),
}

/// A question about one path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Read {
    /// The question.
    pub kind: ReadKind,
    /// A znode; for `Ephemerals`, a prefix.
    pub path: Path,
    /// Whether to set a watch that fires once. Only the first four kinds can.
    pub watch: bool,
}

/// What a read returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadKind {
    /// `exists`.
    Stat,
    /// `getData`.
    Data,
    /// `getChildren`.
    Children,
    /// `getChildren2`.
    ChildrenAndStat,
    /// `getACL`.
    Acl,
    /// `getEphemerals`.
    Ephemerals,
    /// `getAllChildrenNumber`.
    DescendantCount,
}

/// Each kind's opcode, and whether its request has a flag for a watch.
const READS: [(ReadKind, i32, bool); 7] = [
    (ReadKind::Stat, opcode::EXISTS, true),
    (ReadKind::Data, opcode::GET_DATA, true),
    (ReadKind::Children, opcode::GET_CHILDREN, true),
    (ReadKind::ChildrenAndStat, opcode::GET_CHILDREN2, true),
    (ReadKind::Acl, opcode::GET_ACL, false),
    (ReadKind::Ephemerals, opcode::GET_EPHEMERALS, false),
    (
        ReadKind::DescendantCount,
        opcode::GET_ALL_CHILDREN_NUMBER,
        false,
    ),
];

/// What a watch that stays reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchMode {
    /// Changes of one znode, and of its list of children.
    Persistent = 0,
    /// Changes of all znodes in a subtree.
    Recursive = 1,
}

/// Which of a path's watches a request means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchKind {
    /// One that `getChildren` has set.
    Children = 1,
    /// One that `getData` or `exists` has set.
    Data = 2,
    /// Any.
    Any = 3,
    /// One in [`WatchMode::Persistent`].
    Persistent = 4,
    /// One in [`WatchMode::Recursive`].
    Recursive = 5,
}

/// The watches of a client that has reconnected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetWatches {
    /// The client has had the events up to here.
    pub zxid_seen: Zxid,
    /// On the data of znodes that existed.
    pub data: Vec<Path>,
    /// On znodes that did not exist.
    pub missing: Vec<Path>,
    /// On children.
    pub children: Vec<Path>,
    /// In [`WatchMode::Persistent`].
    pub persistent: Vec<Path>,
    /// In [`WatchMode::Recursive`].
    pub recursive: Vec<Path>,
}

impl Request {
    /// A read without a watch.
    #[must_use]
    pub fn read(kind: ReadKind, path: &str) -> Self {
        let (path, watch) = (path.into(), false);
        Self::Read(Read { kind, path, watch })
    }

    pub(crate) fn opcode(&self) -> i32 {
        match self {
            Self::Write(write) => opcode_of_write(write),
            Self::Multi(_) => opcode::MULTI,
            Self::Read(read) => row_of(read.kind).0,
            Self::MultiRead(_) => opcode::MULTI_READ,
            Self::Sync(_) => opcode::SYNC,
            Self::AddWatch(..) => opcode::ADD_WATCH,
            Self::CheckWatches(..) => opcode::CHECK_WATCHES,
            Self::RemoveWatches(..) => opcode::REMOVE_WATCHES,
            Self::SetWatches(set) if set.has_lasting_watches() => opcode::SET_WATCHES2,
            Self::SetWatches(_) => opcode::SET_WATCHES,
            Self::Ping => opcode::PING,
            Self::Auth { .. } => opcode::AUTH,
            Self::WhoAmI => opcode::WHO_AM_I,
            Self::Close => opcode::CLOSE,
            Self::Sasl => opcode::SASL,
            Self::Reconfig => opcode::RECONFIG,
            Self::Unknown(opcode) => *opcode,
        }
    }

    /// Appends its frame.
    pub fn encode(&self, xid: i32, to: &mut Vec<u8>) {
        frame(to, |to| {
            self.encode_body(to.int(xid).int(self.opcode()));
        });
    }

    fn encode_body<'a, 'b>(&self, to: &'a mut Writer<'b>) -> &'a mut Writer<'b> {
        match self {
            Self::Write(write) => encode_write(to, write),
            Self::Multi(writes) => (writes.iter())
                .fold(to, |to, write| {
                    encode_write(to.step(opcode_of_write(write), -1), write)
                })
                .end_of_steps(),
            Self::Read(read) => encode_read(to, read),
            Self::MultiRead(reads) => (reads.iter())
                .fold(to, |to, read| {
                    encode_read(to.step(row_of(read.kind).0, -1), read)
                })
                .end_of_steps(),
            Self::Sync(path) => to.text(path),
            Self::AddWatch(path, mode) => to.text(path).int(*mode as i32),
            Self::CheckWatches(path, kind) | Self::RemoveWatches(path, kind) => {
                to.text(path).int(*kind as i32)
            }
            Self::SetWatches(set) => {
                to.long(set.zxid_seen.0).texts(&set.data);
                to.texts(&set.missing).texts(&set.children);
                if set.has_lasting_watches() {
                    to.texts(&set.persistent).texts(&set.recursive);
                }
                to
            }
            Self::Auth { scheme, secret } => to.int(0).text(scheme).buffer(Some(secret)),
            Self::Sasl => to.buffer(Some(&[])),
            Self::Reconfig => to.buffer(None).buffer(None).buffer(None).long(-1),
            Self::Ping | Self::WhoAmI | Self::Close | Self::Unknown(_) => to,
        }
    }

    /// The xid and the request.
    ///
    /// # Errors
    /// The frame is no request.
    pub fn decode(frame: &[u8]) -> Result<(i32, Self), Malformed> {
        let from = &mut Reader(frame);
        let (xid, opcode) = (from.int()?, from.int()?);
        let request = match opcode {
            opcode::SET_ACL => Self::Write(Write::SetAcl {
                path: from.text()?,
                acl: from.acl()?,
                version: from.int()?,
            }),
            opcode::CREATE
            | opcode::CREATE2
            | opcode::CREATE_CONTAINER
            | opcode::CREATE_TTL
            | opcode::DELETE
            | opcode::SET_DATA => Self::Write(decode_write(from, opcode)?),
            opcode::MULTI => Self::Multi(from.steps(decode_write_step)?),
            opcode::MULTI_READ => Self::MultiRead(from.steps(decode_read_step)?),
            opcode::SYNC => Self::Sync(from.text()?),
            opcode::ADD_WATCH => Self::AddWatch(from.text()?, decode_mode(from)?),
            opcode::CHECK_WATCHES => Self::CheckWatches(from.text()?, decode_kind(from)?),
            opcode::REMOVE_WATCHES => Self::RemoveWatches(from.text()?, decode_kind(from)?),
            opcode::SET_WATCHES | opcode::SET_WATCHES2 => {
                Self::SetWatches(Box::new(SetWatches::decode(from, opcode)?))
            }
            opcode::PING => Self::Ping,
            opcode::AUTH => {
                let (_unused, scheme) = (from.int()?, from.text()?);
                let secret = from.buffer()?.unwrap_or_default().to_vec();
                Self::Auth { scheme, secret }
            }
            opcode::WHO_AM_I => Self::WhoAmI,
            opcode::CLOSE => Self::Close,
            opcode::SASL => Self::Sasl,
            opcode::RECONFIG => Self::Reconfig,
            _ => decode_read(from, opcode)?.map_or(Self::Unknown(opcode), Self::Read),
        };
        Ok((xid, request))
    }
}

impl SetWatches {
    fn has_lasting_watches(&self) -> bool {
        !self.persistent.is_empty() || !self.recursive.is_empty()
    }

    fn decode(from: &mut Reader<'_>, opcode: i32) -> Decoded<Self> {
        let mut set = Self {
            zxid_seen: from.zxid()?,
            data: from.list(Reader::text)?,
            missing: from.list(Reader::text)?,
            children: from.list(Reader::text)?,
            ..Self::default()
        };
        if opcode == opcode::SET_WATCHES2 {
            set.persistent = from.list(Reader::text)?;
            set.recursive = from.list(Reader::text)?;
        }
        Ok(set)
    }
}

fn row_of(kind: ReadKind) -> (i32, bool) {
    let row = READS.iter().find(|row| row.0 == kind);
    let (_, opcode, may_watch) = row.expect("each kind has a row");
    (*opcode, *may_watch)
}

fn encode_read<'a, 'b>(to: &'a mut Writer<'b>, read: &Read) -> &'a mut Writer<'b> {
    match row_of(read.kind) {
        (_, true) => to.text(&read.path).flag(read.watch),
        (_, false) => to.text(&read.path),
    }
}

/// `None` if the opcode is no read's.
fn decode_read(from: &mut Reader<'_>, opcode: i32) -> Decoded<Option<Read>> {
    let Some(&(kind, _, may_watch)) = READS.iter().find(|row| row.1 == opcode) else {
        return Ok(None);
    };
    let (path, watch) = (from.text()?, may_watch && from.flag()?);
    Ok(Some(Read { kind, path, watch }))
}

/// ZooKeeper sets no watches in a multi.
fn decode_read_step(from: &mut Reader<'_>, opcode: i32) -> Decoded<Read> {
    match decode_read(from, opcode)? {
        Some(read) if matches!(read.kind, ReadKind::Data | ReadKind::Children) => Ok(Read {
            watch: false,
            ..read
        }),
        _ => bad_value("opcode in a multi", opcode),
    }
}

fn opcode_of_write(write: &Write) -> i32 {
    match write {
        Write::Create(create) if create.ttl_ms != -1 => opcode::CREATE_TTL,
        Write::Create(create) if create.mode == Create::CONTAINER => opcode::CREATE_CONTAINER,
        Write::Create(create) if create.wants_stat => opcode::CREATE2,
        Write::Create(_) => opcode::CREATE,
        Write::Delete { .. } => opcode::DELETE,
        Write::SetData { .. } => opcode::SET_DATA,
        Write::SetAcl { .. } => opcode::SET_ACL,
        Write::Check { .. } => opcode::CHECK,
    }
}

fn encode_write<'a, 'b>(to: &'a mut Writer<'b>, write: &Write) -> &'a mut Writer<'b> {
    match write {
        Write::Create(create) => {
            to.text(&create.path).buffer(create.data.as_deref());
            to.acl(&create.acl).int(create.mode);
            match create.ttl_ms {
                -1 => to,
                ttl_ms => to.long(ttl_ms),
            }
        }
        Write::Delete { path, version } | Write::Check { path, version } => {
            to.text(path).int(*version)
        }
        Write::SetData {
            path,
            data,
            version,
        } => to.text(path).buffer(data.as_deref()).int(*version),
        Write::SetAcl { path, acl, version } => to.text(path).acl(acl).int(*version),
    }
}

fn decode_write(from: &mut Reader<'_>, opcode: i32) -> Decoded<Write> {
    let path = from.text()?;
    Ok(match opcode {
        opcode::CREATE | opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
            Write::Create(Create {
                path,
                data: from.data()?,
                acl: from.acl()?,
                mode: from.int()?,
                ttl_ms: match opcode {
                    opcode::CREATE_TTL => from.long()?,
                    _ => -1,
                },
                wants_stat: opcode != opcode::CREATE,
            })
        }
        opcode::SET_DATA => Write::SetData {
            path,
            data: from.data()?,
            version: from.int()?,
        },
        opcode::DELETE => Write::Delete {
            path,
            version: from.int()?,
        },
        opcode::CHECK => Write::Check {
            path,
            version: from.int()?,
        },
        _ => return bad_value("opcode in a multi", opcode),
    })
}

/// In a multi, a container's result has its `Stat` whatever the opcode.
fn decode_write_step(from: &mut Reader<'_>, opcode: i32) -> Decoded<Write> {
    let mut write = decode_write(from, opcode)?;
    if let Write::Create(create) = &mut write {
        create.wants_stat |= create.mode == Create::CONTAINER;
    }
    Ok(write)
}

fn decode_mode(from: &mut Reader<'_>) -> Decoded<WatchMode> {
    match from.int()? {
        0 => Ok(WatchMode::Persistent),
        1 => Ok(WatchMode::Recursive),
        other => bad_value("mode of a watch", other),
    }
}

fn decode_kind(from: &mut Reader<'_>) -> Decoded<WatchKind> {
    match from.int()? {
        1 => Ok(WatchKind::Children),
        2 => Ok(WatchKind::Data),
        3 => Ok(WatchKind::Any),
        4 => Ok(WatchKind::Persistent),
        5 => Ok(WatchKind::Recursive),
        other => bad_value("type of a watch", other),
    }
}
