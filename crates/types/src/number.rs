//! Numbered ids. Each is a distinct type around an integer, and none converts into another.

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Displays an optional value in messages for people.
#[derive(Clone, Copy, Debug)]
pub struct OrNone<'a, T>(pub &'a Option<T>);

impl<T: fmt::Display> fmt::Display for OrNone<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(value) => value.fmt(f),
            None => f.write_str("none"),
        }
    }
}

macro_rules! number {
    ($(#[$doc:meta])* $name:ident($int:ty), $prefix:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $int);

        impl $name {
            /// The value before the first one.
            pub const ZERO: Self = Self(0);

            /// The value after this one.
            ///
            /// # Panics
            /// When the integer is exhausted, which no run can reach.
            #[must_use]
            pub fn next(self) -> Self {
                Self(self.0.checked_add(1).expect("a 64-bit counter is never exhausted"))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}", self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($prefix, "{}"), self.0)
            }
        }
    };
}

macro_rules! wide_id {
    ($(#[$doc:meta])* $name:ident($int:ty), $width:literal) => {
        $(#[$doc])*
        ///
        /// For people and JSON it is hexadecimal text: a number of this width is not exact there.
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(pub $int);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!("{:0", $width, "x}"), self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
                if to.is_human_readable() { to.collect_str(self) } else { self.0.serialize(to) }
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                if !from.is_human_readable() {
                    return <$int>::deserialize(from).map(Self);
                }
                let text = String::deserialize(from)?;
                <$int>::from_str_radix(&text, 16).map(Self).map_err(serde::de::Error::custom)
            }
        }
    };
}

number! {
    /// Number of an election among the servers, with at most one leader (Raft thesis, section 3.3).
    Term(u64), "t"
}
number! {
    /// Position in the replicated log, counting every entry; the first is 1.
    LogIndex(u64), "i"
}
number! {
    /// Version of the client-visible state: rises by one with every command that changes it.
    Revision(u64), "r"
}
number! {
    /// Sent with guarded writes. Rises with every tenure of a group, even if it is recreated.
    FencingToken(u64), "f"
}
number! {
    /// One holder's unbroken leadership of one group, counted from 1 in each group incarnation.
    TenureNumber(u64), "n"
}
number! {
    /// Position in the stream of directives that one session receives, counted from 1.
    DirectiveSeq(u64), "d"
}
number! {
    /// Version of the cluster's membership; the initial one is 1.
    ConfigEpoch(u64), "c"
}
number! {
    /// Raised by disaster recovery, and sent in every peer message. The first is 0.
    ClusterEpoch(u64), "e"
}
number! {
    /// One server of the cluster, 1 or more.
    ReplicaId(u64), "s"
}
number! {
    /// One session. The state machine numbers them, but an etcd lease may choose its own id. A
    /// reused id is told apart by the revision that opened the session.
    SessionId(u64), "l"
}
number! {
    /// One change that waits for approvals, counted from 1.
    ChangeNumber(u64), "a"
}
number! {
    /// One operation, counted from 1.
    OperationNumber(u64), "o"
}
number! {
    /// Which rules every replica applies entries by. Only a replicated command raises it.
    FeatureLevel(u32), "v"
}
number! {
    /// Version of the contract between a service's node and the cluster.
    ContractVersion(u32), "k"
}

wide_id! {
    /// Identifies one copy of a shard. A node draws it at random when it creates the copy, and
    /// stores it with the data, so a wiped disk loses it.
    DataId(u64), "16"
}
wide_id! {
    /// Identifies a shard among those of all clusters, past and present. A restore keeps it.
    ShardId(u64), "16"
}
wide_id! {
    /// One cluster. Derived from the first configuration, so that two clusters bootstrapped from
    /// different configurations never talk to each other.
    ClusterId(u64), "16"
}
wide_id! {
    /// One founding of a cluster, drawn at random. Unlike the [`ClusterId`], it differs between two
    /// clusters of one configuration, and a restore keeps it.
    ClusterIdentity(u128), "32"
}
wide_id! {
    /// Names one request of one caller, so that retries take effect once.
    RequestId(u128), "32"
}
wide_id! {
    /// Follows one request through logs and traces (W3C trace id). Zero: not traced.
    TraceId(u128), "32"
}

/// A text is not a [`ClusterIdentity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a cluster's identity has 32 hexadecimal digits; `quorate status` shows it")]
#[non_exhaustive]
pub struct IdentityError;

impl std::str::FromStr for ClusterIdentity {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<Self, IdentityError> {
        let is_whole = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let number = u128::from_str_radix(text, 16).ok().filter(|_| is_whole);
        number.map(Self).ok_or(IdentityError)
    }
}
