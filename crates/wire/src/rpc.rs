//! The RPCs of both APIs, as the protos declare them.
//!
//! Every table of RPCs is a `match` on [`Native`] or [`Etcd`], so an RPC without a row does not
//! compile.

pub use generated::{ETCD, Etcd, NATIVE, Native};
pub(crate) use generated::{reply, request};

mod generated {
    #![expect(missing_docs, reason = "generated from proto/")]
    use super::Rpc;
    include!("generated/rpcs.rs");
}

/// One RPC of a proto.
#[derive(Clone, Copy, Debug)]
pub struct Rpc<Id> {
    /// Its variant of [`Native`] or [`Etcd`].
    pub id: Id,
    /// `/package.Service/Method`.
    pub path: &'static str,
    /// Whether a client may send any number of requests in one call.
    pub streams_requests: bool,
    /// Whether a server may send any number of responses in one call.
    pub streams_responses: bool,
}

impl<Id> Rpc<Id> {
    const fn new(
        id: Id,
        path: &'static str,
        streams_requests: bool,
        streams_responses: bool,
    ) -> Self {
        Self {
            id,
            path,
            streams_requests,
            streams_responses,
        }
    }

    /// The full name of its service, and the name of the method.
    #[must_use]
    pub fn names(&self) -> (&'static str, &'static str) {
        (self.path[1..].split_once('/')).expect("a path has two parts")
    }
}

impl Native {
    pub(crate) fn path(self) -> &'static str {
        NATIVE[self as usize].path
    }
}
