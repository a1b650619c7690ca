//! Estimates the memory of a decoded value. Small labels take twenty times their encoded size.
//!
//! It follows the value's `Serialize`, so no field can be forgotten. Shared parts count each time.

use std::fmt::Error;

use serde::ser::{self, Serialize, Serializer};

/// A number or a tag.
const WORD_BYTES: usize = 8;
/// A string, list or map, without its content.
const HANDLE_BYTES: usize = 24;
/// The allocator rounds up to this.
const BLOCK_BYTES: usize = 16;
/// The first node of a `BTreeMap` of strings, which has room for eleven pairs.
const MAP_NODE_BYTES: usize = 544;

/// The approximate size of a deep copy of the value, in bytes.
#[must_use]
pub fn heap_bytes(value: &(impl Serialize + ?Sized)) -> usize {
    let mut sum = Sum(0);
    // If `Serialize` fails, the sum so far is the estimate.
    let _ = value.serialize(&mut sum);
    sum.0
}

struct Sum(usize);

impl Sum {
    fn add(&mut self, bytes: usize) -> &mut Self {
        self.0 += bytes;
        self
    }
}

/// Methods for values without content.
macro_rules! words {
    ($($method:ident($($argument:ty),*)),*) => {$(
        fn $method(self, $(_: $argument),*) -> Result<(), Error> {
            self.add(WORD_BYTES);
            Ok(())
        }
    )*};
}

/// Methods that begin a value whose parts lie side by side.
macro_rules! records {
    ($($method:ident($($argument:ty),*)),*) => {$(
        fn $method(self, $(_: $argument),*) -> Result<Self, Error> {
            Ok(self)
        }
    )*};
}

/// Methods that go on with the value inside.
macro_rules! inner {
    ($($method:ident($self:ident: $receiver:ty $(, $argument:ty)*)),*) => {$(
        fn $method<T: Serialize + ?Sized>(
            $self: $receiver,
            $(_: $argument,)*
            value: &T,
        ) -> Result<(), Error> {
            value.serialize($self.add(0))
        }
    )*};
}

impl Serializer for &mut Sum {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    words! {
        serialize_bool(bool), serialize_char(char), serialize_f32(f32), serialize_f64(f64),
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64),
        serialize_i128(i128), serialize_u128(u128), serialize_none(), serialize_unit(),
        serialize_unit_struct(&'static str),
        serialize_unit_variant(&'static str, u32, &'static str)
    }

    records! {
        serialize_tuple(usize),
        serialize_tuple_struct(&'static str, usize),
        serialize_tuple_variant(&'static str, u32, &'static str, usize),
        serialize_struct(&'static str, usize),
        serialize_struct_variant(&'static str, u32, &'static str, usize)
    }

    inner! {
        serialize_some(self: Self),
        serialize_newtype_struct(self: Self, &'static str),
        serialize_newtype_variant(self: Self, &'static str, u32, &'static str)
    }

    fn serialize_str(self, text: &str) -> Result<(), Error> {
        self.serialize_bytes(text.as_bytes())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<(), Error> {
        self.add(HANDLE_BYTES + bytes.len().next_multiple_of(BLOCK_BYTES));
        Ok(())
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self.add(HANDLE_BYTES))
    }

    fn serialize_map(self, pairs: Option<usize>) -> Result<Self, Error> {
        Ok(self.add(HANDLE_BYTES + usize::from(pairs != Some(0)) * MAP_NODE_BYTES))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

macro_rules! parts {
    ($($compound:ident { $($method:ident($($argument:ty)?)),* })*) => {$(
        impl ser::$compound for &mut Sum {
            type Ok = ();
            type Error = Error;

            inner! { $($method(self: &mut Self $(, $argument)?)),* }

            fn end(self) -> Result<(), Error> {
                Ok(())
            }
        }
    )*};
}

parts! {
    SerializeSeq { serialize_element() }
    SerializeTuple { serialize_element() }
    SerializeTupleStruct { serialize_field() }
    SerializeTupleVariant { serialize_field() }
    SerializeMap { serialize_key(), serialize_value() }
    SerializeStruct { serialize_field(&'static str) }
    SerializeStructVariant { serialize_field(&'static str) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ProposedConfiguration, ShardSpec};

    #[test]
    fn small_texts_count_with_their_handles_and_nodes() {
        let mut configuration = ProposedConfiguration::default();
        assert_eq!(heap_bytes(&configuration), size_of_val(&configuration));
        configuration.endpoints = vec![String::new(); 1_000];
        assert_eq!(heap_bytes(&configuration), 48 + 24_000);
        configuration.metadata.insert("a".into(), "b".into());
        assert_eq!(heap_bytes(&configuration), 48 + 24_000 + 544 + 2 * 40);
    }

    #[test]
    fn optional_and_nested_texts_count() {
        let mut spec = ShardSpec {
            spread: Some("x".repeat(10_000)),
            ..ShardSpec::default()
        };
        spec.group.prefer.push(("a".into(), "x".repeat(20_000)));
        assert!((30_000..31_000).contains(&heap_bytes(&spec)));
    }
}
