//! What servers send after the handshake.

use std::fmt;

use quorate_coord::kv::Blob;
use quorate_coord::tree::{Acl, ErrorCode, Id, Path, Stat, Written, Zxid};

use super::jute::{Decoded, Malformed, Reader, Writer, bad_value, frame};
use super::{XID_EVENT, opcode};

/// The state that every event reports: connected.
const SYNC_CONNECTED: i32 = 3;

/// An error as it is on the wire.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Code(pub i32);

macro_rules! codes {
    ($($name:ident = $value:literal: $doc:literal,)*) => {
        impl Code {
            $(#[doc = $doc] pub const $name: Self = Self($value);)*
        }

        impl fmt::Debug for Code {
            fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.0 {
                    $($value => to.write_str(stringify!($name)),)*
                    other => write!(to, "error {other}"),
                }
            }
        }
    };
}

codes! {
    ROLLED_BACK = 0: "A step of a multi before the one that failed.",
    NOT_TRIED = -2: "A step of a multi after the one that failed.",
    UNIMPLEMENTED = -6: "The opcode is unknown.",
    BAD_ARGUMENTS = -8: "See [`ErrorCode`].",
    NO_NODE = -101: "See [`ErrorCode`].",
    NO_AUTH = -102: "See [`ErrorCode`].",
    BAD_VERSION = -103: "See [`ErrorCode`].",
    NO_CHILDREN_FOR_EPHEMERALS = -108: "See [`ErrorCode`].",
    NODE_EXISTS = -110: "See [`ErrorCode`].",
    NOT_EMPTY = -111: "See [`ErrorCode`].",
    INVALID_ACL = -114: "See [`ErrorCode`].",
    AUTH_FAILED = -115: "The login's scheme is not supported.",
    NO_WATCHER = -121: "The connection has no such watch.",
    RECONFIG_DISABLED = -123: "Clients cannot change the ensemble.",
    QUOTA_EXCEEDED = -125: "See [`ErrorCode`].",
}

impl From<ErrorCode> for Code {
    fn from(code: ErrorCode) -> Self {
        match code {
            ErrorCode::BadArguments => Self::BAD_ARGUMENTS,
            ErrorCode::NoNode => Self::NO_NODE,
            ErrorCode::NoAuth => Self::NO_AUTH,
            ErrorCode::BadVersion => Self::BAD_VERSION,
            ErrorCode::NoChildrenForEphemerals => Self::NO_CHILDREN_FOR_EPHEMERALS,
            ErrorCode::NodeExists => Self::NODE_EXISTS,
            ErrorCode::NotEmpty => Self::NOT_EMPTY,
            ErrorCode::InvalidAcl => Self::INVALID_ACL,
            ErrorCode::QuotaExceeded => Self::QUOTA_EXCEEDED,
        }
    }
}

/// The beginning of a reply or an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyHeader {
    /// That of the request.
    pub xid: i32,
    /// The client has had all events up to this one.
    pub zxid: Zxid,
}

/// The body of a reply without an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// Nothing.
    Empty,
    /// The result of a write.
    Written(Written),
    /// Of `exists`.
    Stat(Stat),
    /// Of `getData`.
    Data(Option<Blob>, Stat),
    /// Names, or for `getEphemerals` paths. Only `getChildren2` has the `Stat`.
    Children(Vec<Path>, Option<Stat>),
    /// Of `getACL`.
    Acl(Vec<Acl>, Stat),
    /// Of `getAllChildrenNumber`. `addWatch` answers with 0.
    Number(i32),
    /// Of `sync`.
    Synced(Path),
    /// Of `whoAmI`.
    Identities(Vec<Id>),
    /// The result of each step.
    Multi(Vec<Result<Reply, Code>>),
}

impl ReplyHeader {
    /// Appends the frame of a reply.
    pub fn encode(self, result: &Result<Reply, Code>, to: &mut Vec<u8>) {
        frame(to, |to| {
            to.int(self.xid).long(self.zxid.0);
            match result {
                Ok(reply) => reply.encode(to.int(0)),
                Err(code) => to.int(code.0),
            };
        });
    }

    /// The header, and the body or the error.
    pub(crate) fn decode(frame: &[u8]) -> Decoded<(Self, Result<&[u8], Code>)> {
        let mut from = Reader(frame);
        let (xid, zxid) = (from.int()?, from.zxid()?);
        let body = match from.int()? {
            0 => Ok(from.0),
            code => Err(Code(code)),
        };
        Ok((Self { xid, zxid }, body))
    }
}

impl Reply {
    fn encode<'a, 'b>(&self, to: &'a mut Writer<'b>) -> &'a mut Writer<'b> {
        match self {
            Self::Empty | Self::Written(Written::Deleted | Written::Checked) => to,
            Self::Written(Written::Created(path, stat)) => {
                stat.iter().fold(to.text(path), Writer::stat)
            }
            Self::Written(Written::DataSet(stat) | Written::AclSet(stat)) | Self::Stat(stat) => {
                to.stat(stat)
            }
            Self::Data(data, stat) => to.buffer(data.as_deref()).stat(stat),
            Self::Children(names, stat) => stat.iter().fold(to.texts(names), Writer::stat),
            Self::Acl(acl, stat) => to.acl(acl).stat(stat),
            Self::Number(number) => to.int(*number),
            Self::Synced(path) => to.text(path),
            Self::Identities(ids) => ids.iter().fold(to.int(ids.len() as i32), Writer::id),
            Self::Multi(steps) => (steps.iter())
                .fold(to, |to, step| match step {
                    Ok(reply) => reply.encode(to.step(reply.opcode_as_step(), 0)),
                    Err(code) => to.step(opcode::ERROR, code.0).int(code.0),
                })
                .end_of_steps(),
        }
    }

    fn opcode_as_step(&self) -> i32 {
        match self {
            Self::Written(Written::Created(_, None)) => opcode::CREATE,
            Self::Written(Written::Created(_, Some(_))) => opcode::CREATE2,
            Self::Written(Written::Deleted) => opcode::DELETE,
            Self::Written(Written::DataSet(_)) => opcode::SET_DATA,
            Self::Written(Written::Checked) => opcode::CHECK,
            Self::Data(..) => opcode::GET_DATA,
            Self::Children(..) => opcode::GET_CHILDREN,
            other => unreachable!("no multi has a step that results in {other:?}"),
        }
    }

    /// Reads the body of the reply to a request with this opcode.
    pub(crate) fn decode(body: &[u8], opcode: i32) -> Decoded<Self> {
        let from = &mut Reader(body);
        match opcode {
            opcode::MULTI | opcode::MULTI_READ => {
                let steps = from.steps(|from, opcode| match opcode {
                    opcode::ERROR => Ok(Err(Code(from.int()?))),
                    _ => Self::decode_single(from, opcode).map(Ok),
                });
                steps.map(Self::Multi)
            }
            _ => Self::decode_single(from, opcode),
        }
    }

    fn decode_single(from: &mut Reader<'_>, opcode: i32) -> Decoded<Self> {
        Ok(match opcode {
            opcode::CREATE => Self::Written(Written::Created(from.text()?, None)),
            opcode::CREATE2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
                Self::Written(Written::Created(from.text()?, Some(from.stat()?)))
            }
            opcode::DELETE => Self::Written(Written::Deleted),
            opcode::SET_DATA => Self::Written(Written::DataSet(from.stat()?)),
            opcode::SET_ACL => Self::Written(Written::AclSet(from.stat()?)),
            opcode::CHECK => Self::Written(Written::Checked),
            opcode::EXISTS => Self::Stat(from.stat()?),
            opcode::GET_DATA => Self::Data(from.data()?, from.stat()?),
            opcode::GET_CHILDREN | opcode::GET_EPHEMERALS => {
                Self::Children(from.list(Reader::text)?, None)
            }
            opcode::GET_CHILDREN2 => Self::Children(from.list(Reader::text)?, Some(from.stat()?)),
            opcode::GET_ACL => Self::Acl(from.acl()?, from.stat()?),
            opcode::GET_ALL_CHILDREN_NUMBER | opcode::ADD_WATCH => Self::Number(from.int()?),
            opcode::SYNC => Self::Synced(from.text()?),
            opcode::WHO_AM_I => Self::Identities(from.list(Reader::id)?),
            _ => Self::Empty,
        })
    }
}

/// What a watch has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    /// The znode was created.
    Created = 1,
    /// It was deleted.
    Deleted = 2,
    /// Its data were set.
    DataChanged = 3,
    /// A child was created or deleted.
    ChildrenChanged = 4,
}

/// A watch has fired.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WatchEvent {
    /// The transaction; -1 if the event was missed between two connections.
    pub zxid: Zxid,
    /// What happened.
    pub kind: EventKind,
    /// The znode.
    pub path: Path,
}

impl WatchEvent {
    /// Appends its frame.
    pub fn encode(&self, to: &mut Vec<u8>) {
        frame(to, |to| {
            to.int(XID_EVENT).long(self.zxid.0).int(0);
            to.int(self.kind as i32).int(SYNC_CONNECTED);
            to.text(&self.path);
        });
    }

    pub(crate) fn decode(zxid: Zxid, body: &[u8]) -> Result<Self, Malformed> {
        let mut from = Reader(body);
        let kind = match from.int()? {
            1 => EventKind::Created,
            2 => EventKind::Deleted,
            3 => EventKind::DataChanged,
            4 => EventKind::ChildrenChanged,
            other => return bad_value("type of an event", other),
        };
        let (_state, path) = (from.int()?, from.text()?);
        Ok(Self { zxid, kind, path })
    }
}
