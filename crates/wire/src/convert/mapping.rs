//! [`Convert`], its rules for numbers, names and collections, and the macros that implement it for
//! types that have the shape of their message.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use quorate_types::{
    ChangeNumber, ClusterEpoch, ClusterId, ConfigEpoch, ContractVersion, DataId, FeatureLevel,
    FencingToken, GroupName, LogIndex, NodeName, OperationNumber, Position, Principal, ReplicaId,
    Revision, SessionId, ShardId, TenureNumber, Term,
};

use super::Decoded;
use crate::api::ApiError;

/// A plain type that protobuf represents as `M`: a message, or the value of a field.
pub(crate) trait Convert<M>: Sized {
    /// Validates and converts what was received.
    fn decode(message: M) -> Decoded<Self>;
    /// Converts what is to be sent.
    fn encode(self) -> M;
}

/// [`Convert::decode`], for a plain type that follows from the context.
pub(super) fn decode<T: Convert<M>, M>(message: M) -> Decoded<T> {
    T::decode(message)
}

/// Converts structs field by field. A row is:
///
/// ```text
/// Plain <=> Message if check { field, field_of_plain = field_of_message }
/// ```
///
/// A row lists all fields of both structs, in the order in which they are validated. The optional
/// function `check` sees the received message first. It may refuse it, or fill in defaults.
macro_rules! same_fields {
    ($(
        $plain:ident <=> $message:ident $(if $check:ident)?
        { $($field:ident $(= $renamed:ident)?),+ $(,)? }
    )+) => {$(
        impl Convert<proto::$message> for $plain {
            fn decode(message: proto::$message) -> Decoded<Self> {
                $(let message = $check(message)?;)?
                let proto::$message { $($($renamed:)? $field),+ } = message;
                Ok(Self { $($field: Convert::decode($field)?),+ })
            }

            fn encode(self) -> proto::$message {
                $(let $field = Convert::encode(self.$field);)+
                proto::$message { $($($renamed:)? $field),+ }
            }
        }
    )+};
}
pub(super) use same_fields;

/// Converts an enum whose generated counterpart has the same variants. Errors name the field
/// `$what`. A `non_exhaustive` enum needs a last argument: a binding for its future variants.
macro_rules! same_variants {
    ($name:ident, $what:literal, [$($variant:ident),+ $(,)?] $(, $other:ident)?) => {
        impl Convert<i32> for $name {
            fn decode(value: i32) -> Decoded<Self> {
                match proto::$name::try_from(value) {
                    $(Ok(proto::$name::$variant) => Ok(Self::$variant),)+
                    Ok(proto::$name::Unspecified) | Err(_) => Err(super::not_known($what, value)),
                }
            }

            fn encode(self) -> i32 {
                match self {
                    $(Self::$variant => proto::$name::$variant.into(),)+
                    $($other => unreachable!("{:?} has no encoding", $other),)?
                }
            }
        }
    };
}
pub(super) use same_variants;

/// Converts a field that holds a message and must be set. Errors name the field `$what`.
macro_rules! required_field {
    ($plain:ty, $message:ty, $what:literal) => {
        impl Convert<Option<$message>> for $plain {
            fn decode(field: Option<$message>) -> Decoded<Self> {
                Self::decode(super::required(field, $what)?)
            }

            fn encode(self) -> Option<$message> {
                Some(self.encode())
            }
        }
    };
}
pub(super) use required_field;

macro_rules! unchanged {
    ($($scalar:ty),+) => {$(
        impl Convert<$scalar> for $scalar {
            fn decode(value: Self) -> Decoded<Self> {
                Ok(value)
            }

            fn encode(self) -> Self {
                self
            }
        }
    )+};
}
unchanged!(bool, i32, i64, u8, u32, u64, String);

macro_rules! newtypes {
    ($integer:ty: $($name:ident),+) => {$(
        impl Convert<$integer> for $name {
            fn decode(value: $integer) -> Decoded<Self> {
                Ok(Self(value))
            }

            fn encode(self) -> $integer {
                self.0
            }
        }
    )+};
}
newtypes!(u32: ContractVersion, FeatureLevel);
newtypes!(
    u64: ChangeNumber, ClusterEpoch, ClusterId, ConfigEpoch, DataId, FencingToken, LogIndex,
    OperationNumber, Position, ReplicaId, Revision, SessionId, ShardId, TenureNumber, Term
);

macro_rules! names {
    ($($name:ident: $what:literal),+) => {$(
        impl Convert<String> for $name {
            fn decode(name: String) -> Decoded<Self> {
                Self::new(&name).map_err(|why| ApiError::invalid(format!("{}: {why}", $what)))
            }

            fn encode(self) -> String {
                self.into()
            }
        }
    )+};
}
names!(GroupName: "group name", NodeName: "node name", Principal: "user name");

impl<T: Convert<M>, M> Convert<Option<M>> for Option<T> {
    fn decode(field: Option<M>) -> Decoded<Self> {
        field.map(T::decode).transpose()
    }

    fn encode(self) -> Option<M> {
        self.map(T::encode)
    }
}

/// In a field that is not `optional`, the empty string stands for `None`.
impl<T: Convert<String>> Convert<String> for Option<T> {
    fn decode(text: String) -> Decoded<Self> {
        (!text.is_empty()).then(|| T::decode(text)).transpose()
    }

    fn encode(self) -> String {
        self.map(T::encode).unwrap_or_default()
    }
}

/// In a field that is not `optional`, 0 stands for `None`.
impl<T: Convert<u64>> Convert<u64> for Option<T> {
    fn decode(number: u64) -> Decoded<Self> {
        (number != 0).then(|| T::decode(number)).transpose()
    }

    fn encode(self) -> u64 {
        self.map_or(0, T::encode)
    }
}

impl<T: Convert<M>, M> Convert<Vec<M>> for Vec<T> {
    fn decode(items: Vec<M>) -> Decoded<Self> {
        items.into_iter().map(T::decode).collect()
    }

    fn encode(self) -> Vec<M> {
        self.into_iter().map(T::encode).collect()
    }
}

impl Convert<Vec<String>> for BTreeSet<String> {
    fn decode(items: Vec<String>) -> Decoded<Self> {
        Ok(items.into_iter().collect())
    }

    fn encode(self) -> Vec<String> {
        self.into_iter().collect()
    }
}

impl<K: Convert<String> + Ord, V> Convert<HashMap<String, V>> for BTreeMap<K, V> {
    fn decode(map: HashMap<String, V>) -> Decoded<Self> {
        let entry = |(key, value)| Ok((K::decode(key)?, value));
        map.into_iter().map(entry).collect()
    }

    fn encode(self) -> HashMap<String, V> {
        let entry = |(key, value)| (K::encode(key), value);
        self.into_iter().map(entry).collect()
    }
}
