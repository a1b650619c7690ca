//! The keys of a file and the types of their values, as a type's `Deserialize` asks for them.

use std::iter::once;

use serde::de::value::{BorrowedStrDeserializer, MapDeserializer, SeqDeserializer};
use serde::de::{self, DeserializeOwned, IntoDeserializer, Visitor};

/// What a value must look like.
#[derive(Clone, Debug)]
pub(crate) enum Shape {
    /// A table with fixed keys.
    Table(Vec<(&'static str, Self)>),
    /// A table whose keys the user chooses.
    Names(Box<Self>),
    List(Box<Self>),
    Choice(&'static [&'static str]),
    Integer,
    Float,
    Bool,
    Text,
    /// The type decides for itself.
    Any,
}

impl Shape {
    /// The shape of the value at `path` in a `T`.
    pub(crate) fn of<T: DeserializeOwned>(path: &[&'static str]) -> Self {
        let below = |key| Self::of::<T>(&[path, &[key]].concat());
        match T::deserialize(Probe(path)).err() {
            Some(Asked::Table(keys)) => {
                Self::Table(keys.iter().map(|key| (*key, below(key))).collect())
            }
            Some(Asked::Names) => Self::Names(Box::new(below("name"))),
            Some(Asked::List) => Self::List(Box::new(below("item"))),
            Some(Asked::Plain(shape)) => shape,
            None => Self::Any,
        }
    }

    /// The fixed keys of a table; none for another shape.
    pub(crate) fn fields(&self) -> &[(&'static str, Self)] {
        match self {
            Self::Table(fields) => fields,
            _ => &[],
        }
    }

    pub(crate) fn field(&self, key: &str) -> Option<&Self> {
        let (_, shape) = self.fields().iter().find(|(name, _)| *name == key)?;
        Some(shape)
    }

    pub(crate) fn insert(&mut self, path: &[&'static str], shape: Self) {
        match (self, path) {
            (Self::Names(inner) | Self::List(inner), _) => inner.insert(path, shape),
            (Self::Table(fields), [key]) => {
                fields.retain(|(name, _)| name != key);
                fields.push((key, shape));
            }
            (Self::Table(fields), [key, rest @ ..]) => {
                let found = fields.iter_mut().find(|(name, _)| name == key);
                found
                    .expect("the path has known keys")
                    .1
                    .insert(rest, shape);
            }
            _ => panic!("the path leads to no table"),
        }
    }

    /// Each fixed key at or below this shape, between its table's dotted name and its own shape.
    pub(crate) fn all_keys(&self, table: &str) -> Vec<(String, &'static str, &Self)> {
        match self {
            Self::Names(inner) => inner.all_keys(&crate::join(table, "NAME")),
            Self::List(inner) => inner.all_keys(table),
            _ => {
                let mut all = Vec::new();
                for (key, shape) in self.fields() {
                    all.push((table.to_owned(), *key, shape));
                    all.extend(shape.all_keys(&crate::join(table, key)));
                }
                all
            }
        }
    }
}

/// What a type asked for at the end of a probe's path. It travels as the error, so that the probe
/// need not invent values that the type accepts.
#[derive(Debug, thiserror::Error)]
#[error("the probe has ended")]
enum Asked {
    Table(&'static [&'static str]),
    Names,
    List,
    Plain(Shape),
}

impl de::Error for Asked {
    fn custom<T: std::fmt::Display>(_: T) -> Self {
        Self::Plain(Shape::Any)
    }
}

/// A document that has only the keys of one path.
struct Probe<'a>(&'a [&'static str]);

impl Probe<'_> {
    fn visit_entry<'de, V: Visitor<'de>>(
        self,
        key: &'static str,
        visitor: V,
    ) -> Result<V::Value, Asked> {
        // `Spanned` takes only borrowed keys.
        let key = BorrowedStrDeserializer::new(key);
        visitor.visit_map(MapDeserializer::new(once((key, self))))
    }
}

impl IntoDeserializer<'_, Asked> for Probe<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! plain {
    ($shape:ident: $($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Asked> {
            Err(Asked::Plain(Shape::$shape))
        }
    )*};
}

impl<'de> de::Deserializer<'de> for Probe<'_> {
    type Error = Asked;

    plain!(Any: deserialize_any);
    plain!(Bool: deserialize_bool);
    plain!(Text: deserialize_str deserialize_string);
    plain!(Float: deserialize_f32 deserialize_f64);
    plain!(Integer: deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64);
    plain!(Integer: deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64);
    serde::forward_to_deserialize_any! {
        char bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Asked> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        let (_, rest) = self.0.split_first().ok_or(Asked::List)?;
        visitor.visit_seq(SeqDeserializer::new(once(Probe(rest))))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Asked> {
        let (key, rest) = self.0.split_first().ok_or(Asked::Names)?;
        Probe(rest).visit_entry(key, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Asked> {
        // `toml::Spanned` poses as a struct whose last field is the value.
        if let Some(value) = fields
            .last()
            .filter(|_| name.starts_with("$__serde_spanned"))
        {
            return self.visit_entry(value, visitor);
        }
        let (key, rest) = self.0.split_first().ok_or(Asked::Table(fields))?;
        Probe(rest).visit_entry(key, visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        _: V,
    ) -> Result<V::Value, Asked> {
        Err(Asked::Plain(Shape::Choice(variants)))
    }
}
