//! The load through the SDK, as a service sends it.

use std::sync::Arc;

use bytes::Bytes;
use quorate_client::{Client, ClientOptions, KeyRange, Kv, Read};

use super::light::{Refused, as_user};

/// One client for each server, so that the load chooses the server of each operation.
#[derive(Clone)]
pub(super) struct Sdk(Arc<[Kv]>);

impl From<quorate_client::Error> for Refused {
    fn from(error: quorate_client::Error) -> Self {
        Self(format!("{:#}", anyhow::Error::from(error)))
    }
}

impl Sdk {
    pub(super) fn connect(endpoints: &[String]) -> Result<Self, quorate_client::Error> {
        let client = |endpoint: &String| Client::lazy([endpoint], ClientOptions::default());
        let servers = endpoints
            .iter()
            .map(|endpoint| Ok(as_user(client(endpoint)?).kv()));
        servers.collect::<Result<_, _>>().map(Self)
    }

    /// The client of a server, by its position among the endpoints.
    pub(super) fn server(&self, at: usize) -> &Kv {
        &self.0[at]
    }
}

pub(super) fn read(key: Bytes, serializable: bool) -> Read {
    let read = Read::of(KeyRange::key(key));
    if serializable {
        read.serializable()
    } else {
        read
    }
}
