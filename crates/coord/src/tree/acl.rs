//! Access control lists: which of a connection's identities may do what with one znode.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::tree::ErrorCode;

/// The largest list, after `auth` has been replaced by the caller's identities.
const ACL_BYTES_MAX: usize = 64 << 10;

/// A set of permissions, in ZooKeeper's bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Perms(pub i32);

impl Perms {
    /// Read the data, list the children, and get events.
    pub const READ: Self = Self(1);
    /// Set the data.
    pub const WRITE: Self = Self(2);
    /// Create children.
    pub const CREATE: Self = Self(4);
    /// Delete children.
    pub const DELETE: Self = Self(8);
    /// Set the list.
    pub const ADMIN: Self = Self(16);
    /// All five.
    pub const ALL: Self = Self(31);
}

/// An identity of a connection, or the identities that an entry of a list stands for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Id {
    /// `world`, `auth`, `digest`, `ip` or `x509`.
    pub scheme: Arc<str>,
    /// In the form of its scheme.
    pub name: Arc<str>,
}

impl Id {
    /// The scheme of the identity that no list binds.
    pub const SUPER: &str = "super";

    /// An identity, or a pattern.
    #[must_use]
    pub fn new(scheme: &str, name: &str) -> Self {
        Self {
            scheme: scheme.into(),
            name: name.into(),
        }
    }

    /// Whether the connection has proved it, so that `auth` stands for it.
    fn is_authenticated(&self) -> bool {
        matches!(&*self.scheme, "digest" | "x509")
    }

    /// Whether a list may hold it.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        match &*self.scheme {
            "world" => &*self.name == "anyone",
            "digest" => self.name.trim_end_matches(':').split(':').count() == 2,
            "ip" => network_of(&self.name).is_some(),
            "x509" => self.name.contains('='),
            _ => false,
        }
    }

    fn covers(&self, identities: &[Self]) -> bool {
        match &*self.scheme {
            "world" => true,
            "ip" => (identities.iter())
                .any(|id| id.scheme == self.scheme && is_in_network(&id.name, &self.name)),
            _ => identities.contains(self),
        }
    }

    pub(super) fn size_bytes(&self) -> usize {
        self.scheme.len() + self.name.len() + 2
    }
}

/// An address with an optional `/bits`, as its bits from the left, their number, and how many count.
fn network_of(text: &str) -> Option<(u128, u32, u32)> {
    let (address, prefix) = (text.split_once('/')).map_or((text, None), |(a, b)| (a, Some(b)));
    let (bits, width) = match address.parse().ok()? {
        IpAddr::V4(address) => (u128::from(address.to_bits()) << 96, 32),
        IpAddr::V6(address) => (address.to_bits(), 128),
    };
    let prefix = prefix.map_or(Some(width), |prefix| prefix.parse().ok())?;
    (prefix <= width).then_some((bits, width, prefix))
}

fn is_in_network(address: &str, network: &str) -> bool {
    let both = network_of(address).zip(network_of(network));
    both.is_some_and(|((address, address_width, _), (network, width, prefix))| {
        address_width == width && (address ^ network).leading_zeros() >= prefix
    })
}

/// One entry of a list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acl {
    /// What it allows.
    pub perms: Perms,
    /// To whom.
    pub id: Id,
}

impl Acl {
    /// Gives permissions to everybody.
    #[must_use]
    pub fn anyone(perms: Perms) -> Self {
        let id = Id::new("world", "anyone");
        Self { perms, id }
    }
}

/// Whether a list gives at least one of the `wanted` permissions to one of the identities.
#[must_use]
pub fn allows(acl: &[Acl], wanted: Perms, identities: &[Id]) -> bool {
    (acl.iter()).any(|entry| entry.perms.0 & wanted.0 != 0 && entry.id.covers(identities))
        || identities.iter().any(|id| &*id.scheme == Id::SUPER)
}

pub(super) fn size_bytes(acl: &[Acl]) -> usize {
    acl.iter().map(|entry| 1 + entry.id.size_bytes()).sum()
}

/// The list to store: without repetitions, and with the caller's logins in place of `auth`.
pub(super) fn resolve(sent: &[Acl], identities: &[Id]) -> Result<Vec<Acl>, ErrorCode> {
    let (mut seen, mut acl) = (BTreeSet::new(), Vec::new());
    let mut bytes = 0;
    for entry in sent.iter().filter(|entry| seen.insert(*entry)) {
        let before = acl.len();
        if &*entry.id.scheme == "auth" {
            let logins = identities.iter().filter(|id| id.is_authenticated());
            acl.extend(logins.map(|id| Acl {
                perms: entry.perms,
                id: id.clone(),
            }));
        } else if entry.id.is_valid() {
            acl.push(entry.clone());
        }
        bytes += size_bytes(&acl[before..]);
        if acl.len() == before || bytes > ACL_BYTES_MAX {
            return Err(ErrorCode::InvalidAcl);
        }
    }
    match acl.is_empty() {
        true => Err(ErrorCode::InvalidAcl),
        false => Ok(acl),
    }
}
