//! The first frame in each direction, which has no header.

use quorate_coord::tree::Zxid;

use super::jute::{Malformed, Reader, frame};

const PROTOCOL_VERSION: i32 = 0;

/// A client asks for a new session, or resumes one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// The newest zxid in a reply to it.
    pub zxid_seen: Zxid,
    /// The timeout that it would like.
    pub timeout_ms: i32,
    /// 0 for a new session.
    pub session: i64,
    /// From the session's first [`Welcome`].
    pub password: Vec<u8>,
    /// Whether it would use a read-only server. Older clients leave this out.
    pub read_only: Option<bool>,
}

impl Hello {
    /// Asks for a new session.
    #[must_use]
    pub fn new(timeout_ms: i32) -> Self {
        Self {
            zxid_seen: Zxid(0),
            timeout_ms,
            session: 0,
            password: vec![0; 16],
            read_only: Some(false),
        }
    }

    /// Appends its frame.
    pub fn encode(&self, to: &mut Vec<u8>) {
        frame(to, |to| {
            to.int(PROTOCOL_VERSION).long(self.zxid_seen.0);
            to.int(self.timeout_ms).long(self.session);
            to.buffer(Some(&self.password));
            self.read_only.iter().fold(to, |to, flag| to.flag(*flag));
        });
    }

    /// # Errors
    /// The frame is no handshake.
    pub fn decode(frame: &[u8]) -> Result<Self, Malformed> {
        let mut from = Reader(frame);
        let _version = from.int()?;
        Ok(Self {
            zxid_seen: from.zxid()?,
            timeout_ms: from.int()?,
            session: from.long()?,
            password: from.buffer()?.unwrap_or_default().to_vec(),
            read_only: from.flag().ok(),
        })
    }
}

/// The server's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Welcome {
    /// The session's timeout. 0: the session has expired.
    pub timeout_ms: i32,
    /// The session.
    pub session: i64,
    /// Resumes the session.
    pub password: Vec<u8>,
    /// Whether the server is read-only. Only there if the client sent its flag.
    pub read_only: Option<bool>,
}

impl Welcome {
    /// Appends its frame.
    pub fn encode(&self, to: &mut Vec<u8>) {
        frame(to, |to| {
            to.int(PROTOCOL_VERSION).int(self.timeout_ms);
            to.long(self.session).buffer(Some(&self.password));
            self.read_only.iter().fold(to, |to, flag| to.flag(*flag));
        });
    }

    /// # Errors
    /// The frame is no answer to a handshake.
    pub fn decode(frame: &[u8]) -> Result<Self, Malformed> {
        let mut from = Reader(frame);
        let _version = from.int()?;
        Ok(Self {
            timeout_ms: from.int()?,
            session: from.long()?,
            password: from.buffer()?.unwrap_or_default().to_vec(),
            read_only: from.flag().ok(),
        })
    }
}
