//! Names that users choose, validated on construction.

use std::fmt;
use std::sync::Arc;

use serde::de::{self, Visitor};
use serde::{Deserialize, Deserializer, Serialize};

/// Longest name of a group, node or principal, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 512;

/// Why a name was refused. The caller should ask its user for another name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// The name has no characters.
    #[error("the name is empty; give it 1 to {NAME_BYTES_MAX} bytes")]
    Empty,
    /// The name is longer than [`NAME_BYTES_MAX`].
    #[error("the name has {bytes} bytes; at most {NAME_BYTES_MAX} are allowed")]
    TooLong {
        /// The length in bytes.
        bytes: usize,
    },
    /// The name holds a control character.
    #[error("the name holds the control character {character:?} at byte {at}; remove it")]
    Control {
        /// The character.
        character: char,
        /// The character's offset in bytes.
        at: usize,
    },
}

fn check(name: &str) -> Result<(), NameError> {
    if name.is_empty() {
        return Err(NameError::Empty);
    }
    if name.len() > NAME_BYTES_MAX {
        return Err(NameError::TooLong { bytes: name.len() });
    }
    // Printable ASCII needs no decoding.
    if name.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
        return Ok(());
    }
    match name.char_indices().find(|(_, c)| c.is_control()) {
        Some((at, character)) => Err(NameError::Control { character, at }),
        None => Ok(()),
    }
}

/// Decodes a name without a `String` in between: one command may have 10,000 names.
struct NameVisitor;

impl Visitor<'_> for NameVisitor {
    type Value = Arc<str>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Arc<str>, E> {
        check(name).map_err(E::custom)?;
        Ok(Arc::from(name))
    }
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        ///
        /// # Invariants
        /// - 1 to [`NAME_BYTES_MAX`] bytes, no control characters; decoding checks it too.
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
        #[serde(transparent)]
        pub struct $name(Arc<str>);

        impl $name {
            /// Checks the name.
            ///
            /// # Errors
            /// [`NameError`]: ask the user for another name.
            pub fn new(name: &str) -> Result<Self, NameError> {
                check(name)?;
                Ok(Self(Arc::from(name)))
            }

            /// The name itself.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from.deserialize_string(NameVisitor).map(Self)
            }
        }

        impl TryFrom<String> for $name {
            type Error = NameError;
            fn try_from(name: String) -> Result<Self, NameError> {
                Self::new(&name)
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> Self {
                name.as_str().to_owned()
            }
        }

        impl AsRef<str> for $name {
            fn as_ref(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{:?}", &*self.0)
            }
        }
    };
}

name! {
    /// A group's name: a path such as `orders/0042`.
    GroupName
}

impl GroupName {
    /// The group of this set's shard with that number. A managed database has only shard 0.
    ///
    /// # Errors
    /// If the set's name leaves no room for the number.
    pub fn shard(&self, number: u32) -> Result<Self, NameError> {
        Self::new(&format!("{self}/{number:04}"))
    }
}

name! {
    /// The name of a node of the service, unique among live sessions.
    NodeName
}
name! {
    /// The caller: a user's name, the common name of its certificate, or `anonymous`.
    Principal
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_out_of_bounds_are_refused_and_say_why() {
        assert_eq!(GroupName::new(""), Err(NameError::Empty));
        assert_eq!(
            GroupName::new(&"x".repeat(513)),
            Err(NameError::TooLong { bytes: 513 })
        );
        assert!(GroupName::new(&"x".repeat(512)).is_ok());
        assert_eq!(
            GroupName::new("a\nb"),
            Err(NameError::Control {
                character: '\n',
                at: 1
            })
        );
    }
}
