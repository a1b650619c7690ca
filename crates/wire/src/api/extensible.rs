//! How new types of the API are declared, so that they can grow.

/// Declares a struct that later releases can extend, with a constructor that takes its first
/// fields.
macro_rules! extensible {
    ($(#[$meta:meta])* $name:ident { $($(#[$doc:meta])* $field:ident: $kind:ty,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct $name {
            $($(#[$doc])* pub $field: $kind,)+
        }

        impl $name {
            /// Builds it from its fields.
            #[must_use]
            #[allow(
                clippy::allow_attributes,
                clippy::too_many_arguments,
                reason = "one for each field, and only some structs have many"
            )]
            pub fn new($($field: $kind),+) -> Self {
                Self { $($field),+ }
            }
        }
    };
}

pub(super) use extensible;
