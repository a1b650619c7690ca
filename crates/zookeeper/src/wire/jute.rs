//! Jute, ZooKeeper's encoding: big-endian numbers, and lengths of which -1 means null.

use std::sync::Arc;

use quorate_coord::kv::Blob;
use quorate_coord::tree::{Acl, Id, Perms, Stat, Zxid};

use super::opcode;

/// Bytes that are no message. Close their connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// A field, or a length, goes beyond the frame.
    #[error("a frame ends in the middle of a field")]
    Truncated,
    /// A field has a value without a meaning.
    #[error("a frame has {found} as its {field}")]
    Value {
        /// The field.
        field: &'static str,
        /// Its value.
        found: i32,
    },
    /// A frame exceeds the limit.
    #[error("a frame has {found} bytes, and at most {max} are allowed")]
    TooLarge {
        /// Its length.
        found: usize,
        /// The limit.
        max: usize,
    },
}

pub(super) type Decoded<T> = Result<T, Malformed>;

pub(super) fn bad_value<T>(field: &'static str, found: i32) -> Decoded<T> {
    Err(Malformed::Value { field, found })
}

/// How many bytes follow the first four of a frame.
///
/// # Errors
/// The length is negative, or above `max`.
pub fn frame_length(first: [u8; 4], max: usize) -> Result<usize, Malformed> {
    let length = i32::from_be_bytes(first);
    match usize::try_from(length) {
        Ok(found) if found > max => Err(Malformed::TooLarge { found, max }),
        Ok(found) => Ok(found),
        Err(_) => bad_value("length", length),
    }
}

pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    fn array<const N: usize>(&mut self) -> Decoded<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk().ok_or(Malformed::Truncated)?;
        self.0 = rest;
        Ok(*first)
    }

    pub(super) fn int(&mut self) -> Decoded<i32> {
        self.array().map(i32::from_be_bytes)
    }

    pub(super) fn long(&mut self) -> Decoded<i64> {
        self.array().map(i64::from_be_bytes)
    }

    pub(super) fn zxid(&mut self) -> Decoded<Zxid> {
        self.long().map(Zxid)
    }

    pub(super) fn flag(&mut self) -> Decoded<bool> {
        self.array().map(|[byte]| byte != 0)
    }

    fn length(&mut self) -> Decoded<Option<usize>> {
        match self.int()? {
            -1 => Ok(None),
            length @ 0.. => Ok(Some(length as usize)),
            length => bad_value("length", length),
        }
    }

    pub(super) fn buffer(&mut self) -> Decoded<Option<&'a [u8]>> {
        let Some(length) = self.length()? else {
            return Ok(None);
        };
        let (bytes, rest) = (self.0.split_at_checked(length)).ok_or(Malformed::Truncated)?;
        self.0 = rest;
        Ok(Some(bytes))
    }

    pub(super) fn data(&mut self) -> Decoded<Option<Blob>> {
        Ok(self.buffer()?.map(Blob::from))
    }

    /// Null reads as empty. Bytes that are not UTF-8 become U+FFFD, which no valid path has.
    pub(super) fn text(&mut self) -> Decoded<Arc<str>> {
        Ok(String::from_utf8_lossy(self.buffer()?.unwrap_or_default()).into())
    }

    /// Null reads as empty. It reserves nothing, because the claimed length may be wrong.
    pub(super) fn list<T>(&mut self, item: fn(&mut Self) -> Decoded<T>) -> Decoded<Vec<T>> {
        let length = self.length()?.unwrap_or(0);
        (0..length).map(|_| item(self)).collect()
    }

    pub(super) fn id(&mut self) -> Decoded<Id> {
        let (scheme, name) = (self.text()?, self.text()?);
        Ok(Id { scheme, name })
    }

    pub(super) fn acl(&mut self) -> Decoded<Vec<Acl>> {
        self.list(|from| {
            let (perms, id) = (Perms(from.int()?), from.id()?);
            Ok(Acl { perms, id })
        })
    }

    pub(super) fn stat(&mut self) -> Decoded<Stat> {
        Ok(Stat {
            czxid: self.zxid()?,
            mzxid: self.zxid()?,
            ctime_ms: self.long()?,
            mtime_ms: self.long()?,
            version: self.int()?,
            cversion: self.int()?,
            aversion: self.int()?,
            ephemeral_owner: self.long()?,
            data_length: self.int()?,
            children: self.int()?,
            pzxid: self.zxid()?,
        })
    }

    /// The steps of a multi, each read by its opcode.
    pub(super) fn steps<T>(&mut self, step: fn(&mut Self, i32) -> Decoded<T>) -> Decoded<Vec<T>> {
        let mut steps = Vec::new();
        loop {
            let (opcode, is_done, _error) = (self.int()?, self.flag()?, self.int()?);
            if is_done {
                return Ok(steps);
            }
            steps.push(step(self, opcode)?);
        }
    }
}

pub(super) struct Writer<'a>(&'a mut Vec<u8>);

/// Appends a frame.
pub(super) fn frame(to: &mut Vec<u8>, content: impl FnOnce(&mut Writer<'_>)) {
    let start = to.len();
    to.extend([0; 4]);
    content(&mut Writer(to));
    let length = i32::try_from(to.len() - start - 4).unwrap_or(i32::MAX);
    to[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

impl Writer<'_> {
    pub(super) fn int(&mut self, value: i32) -> &mut Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    pub(super) fn long(&mut self, value: i64) -> &mut Self {
        self.0.extend_from_slice(&value.to_be_bytes());
        self
    }

    pub(super) fn flag(&mut self, value: bool) -> &mut Self {
        self.0.push(value.into());
        self
    }

    pub(super) fn buffer(&mut self, bytes: Option<&[u8]>) -> &mut Self {
        self.int(bytes.map_or(-1, |bytes| bytes.len() as i32));
        self.0.extend_from_slice(bytes.unwrap_or_default());
        self
    }

    pub(super) fn text(&mut self, text: &str) -> &mut Self {
        self.buffer(Some(text.as_bytes()))
    }

    pub(super) fn texts(&mut self, texts: &[impl AsRef<str>]) -> &mut Self {
        (texts.iter()).fold(self.int(texts.len() as i32), |to, text| {
            to.text(text.as_ref())
        })
    }

    pub(super) fn id(&mut self, id: &Id) -> &mut Self {
        self.text(&id.scheme).text(&id.name)
    }

    pub(super) fn acl(&mut self, acl: &[Acl]) -> &mut Self {
        (acl.iter()).fold(self.int(acl.len() as i32), |to, entry| {
            to.int(entry.perms.0).id(&entry.id)
        })
    }

    pub(super) fn stat(&mut self, stat: &Stat) -> &mut Self {
        self.long(stat.czxid.0).long(stat.mzxid.0);
        self.long(stat.ctime_ms).long(stat.mtime_ms);
        self.int(stat.version).int(stat.cversion).int(stat.aversion);
        self.long(stat.ephemeral_owner).int(stat.data_length);
        self.int(stat.children).long(stat.pzxid.0)
    }

    /// The header of a multi's step.
    pub(super) fn step(&mut self, opcode: i32, error: i32) -> &mut Self {
        self.int(opcode).flag(false).int(error)
    }

    pub(super) fn end_of_steps(&mut self) -> &mut Self {
        self.int(opcode::ERROR).flag(true).int(-1)
    }
}
