//! The fingerprint of a state: its stored image, with numbers made canonical, so that numbers that
//! only grow do not make the state space infinite.
//!
//! It walks the stored fields, and hashes each one **as it is** unless a rule below names it. So a
//! new field can make the state space larger, but never the check unsound. These are the rules, and
//! why states that they identify have the same future:
//!
//! - *Ids of sessions and groups* become their rank among the living ones. Apply compares ids and
//!   walks them in order, and ranks keep both. A new id is the greatest, and so is its rank. A
//!   cursor at a deleted id lies between two ranks.
//! - *Times* become the time left, or nothing once they have passed, since rules only ask whether
//!   and when they pass. `activated_at` becomes the age, up to the minimum tenure, because apply
//!   asks whether that has passed since.
//! - *Revisions, tokens, tenure numbers and directive numbers* are dropped. Apply only increments
//!   them, and compares them for equality with those in commands. The model's commands name current
//!   ones. Two invariants, checked in every state, cover the rest: commands with other numbers are
//!   refused without effect, and tokens never exceed the revision.
//! - *Failures in a row* stop counting where the doubled cool-down reaches its maximum.
//! - *The record* (`history`, `granted_at`, `opened_at`, `won_by`, the applied index) is dropped,
//!   since no rule reads it. So are the key space, the audit log, and the revision that outdates
//!   previews of a loss, which no command of the model reads.
//!
//! Two rules can merge states with different futures, and leave those to the simulator:
//!
//! - Of the times when a voter was seen and a successor failed, only "in this tick" or "earlier" is
//!   kept. Both count for ten minutes, which would multiply the states by 600 each.
//! - When contenders joined (`since`) and left is dropped. Only polls of a group without writes ask
//!   that.

use std::fmt::Display;
use std::hash::Hasher as _;

use quorate_coord::State;
use serde::ser::{self, Serialize};

use crate::model::explorer::Hash128;

/// What the fingerprint depends on besides the state.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// The longest minimum tenure of the model's specs.
    pub minimum_tenure_ms: u64,
    /// The longest window in which reports of faulty holders count.
    pub depose_window_ms: u64,
    /// The number of failures in a row at which the cool-down stops growing.
    pub failures_max: u64,
}

/// How to hash a number.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Rule {
    AsIs,
    Drop,
    Session,
    Group,
    /// A pair of a session and a group.
    Cursor,
    /// A list of sessions, each with a time.
    Failure,
    /// The time left.
    Left,
    /// The age, up to a maximum.
    Ago(u64),
    AtMost(u64),
}

/// `of` is the name of a struct, or the tag of the section whose stored type it is.
fn rule(of: &str, field: &str, scale: &Scale) -> Rule {
    match (of, field) {
        ("Header", "applied_index" | "applied_term" | "revision" | "cluster_time")
        | ("sessions" | "groups", "last")
        | ("kv" | "audit", _)
        | ("groups", "turnovers")
        | ("PollMemory", "changed")
        | ("SessionKey" | "GroupKey", "created")
        | ("TenureId", "incarnation")
        | ("TenureId" | "Predecessor", "number")
        | ("Session", "directive_seq" | "opened_at")
        | ("GroupBody", "spec_revision" | "number_last" | "token_last" | "history")
        | ("Contender" | "Pending", "since")
        | ("Tenure", "number" | "token" | "won_by" | "granted_at") => Rule::Drop,
        ("sessions", "by_id")
        | ("PollMemory", "answers" | "released_by" | "silent")
        | ("GroupBody", "contenders")
        | ("Tenure", "holder" | "asked" | "reports")
        | ("Node" | "Successor" | "FaultReport", "session")
        | ("SessionKey", "id") => Rule::Session,
        ("groups", "by_id" | "polls" | "troubles") | ("Group", "id") | ("Sweep", "cursor") => {
            Rule::Group
        }
        ("Trouble", "failed") => Rule::Failure,
        ("Voter", "seen_at") | ("PollMemory", "displaced_at") => Rule::Ago(1),
        ("Balance", "cursor") => Rule::Cursor,
        ("GroupBody", "calm_until" | "wake")
        | ("Tenure", "deadline")
        | ("Pending", "not_before")
        | ("Cooldown", "until")
        | ("Balance", "young" | "due") => Rule::Left,
        ("Tenure", "activated_at") => Rule::Ago(scale.minimum_tenure_ms),
        ("FaultReport", "at_ms") => Rule::Ago(scale.depose_window_ms),
        ("Cooldown", "failures") => Rule::AtMost(scale.failures_max),
        _ => Rule::AsIs,
    }
}

/// Hashes a state's canonical form.
pub fn hash_state(state: &State, scale: &Scale, hash: &mut Hash128) {
    let mut canon = Canon {
        hash,
        scale,
        sessions: state
            .sessions()
            .iter()
            .map(|session| session.key.id.0)
            .collect(),
        groups: Vec::new(),
        now: state.cluster_time().0,
        rule: Rule::AsIs,
        section: "",
        is_in_groups: false,
    };
    state
        .serialize(&mut canon)
        .expect("hashing fails on nothing that the image holds");
}

/// The rank of a session, as in the fingerprint.
#[must_use]
pub fn session_rank(state: &State, id: u64) -> u64 {
    let below = state
        .sessions()
        .iter()
        .take_while(|s| s.key.id.0 < id)
        .count() as u64;
    let is_there = state.sessions().iter().any(|s| s.key.id.0 == id);
    2 * below + u64::from(is_there)
}

fn rank(ids: &[u64], id: u64) -> u64 {
    match ids.binary_search(&id) {
        Ok(at) => 2 * at as u64 + 1,
        Err(at) => 2 * at as u64,
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct HashError(String);

impl ser::Error for HashError {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string())
    }
}

type Hashed = Result<(), HashError>;

struct Canon<'a> {
    hash: &'a mut Hash128,
    scale: &'a Scale,
    sessions: Vec<u64>,
    /// Ids of groups, filled during the walk before anything refers to them.
    groups: Vec<u64>,
    now: u64,
    /// The rule for numbers at this place.
    rule: Rule,
    /// The tag of the section that begins, if a rule names it.
    section: &'static str,
    /// Whether the walk is inside the image's groups.
    is_in_groups: bool,
}

impl Canon<'_> {
    fn number(&mut self, number: u64) -> Hashed {
        let canonical = match self.rule {
            Rule::AsIs => number,
            Rule::Drop => return Ok(()),
            Rule::Session => rank(&self.sessions, number),
            Rule::Group => {
                // Keys come in order, so each new one is the greatest so far.
                if self.groups.last().is_none_or(|last| *last < number) && self.is_in_groups {
                    self.groups.push(number);
                }
                rank(&self.groups, number)
            }
            Rule::Left => number.saturating_sub(self.now),
            Rule::Ago(bound) => self.now.saturating_sub(number).min(bound),
            Rule::AtMost(bound) => number.min(bound),
            Rule::Cursor | Rule::Failure => unreachable!("these are pairs"),
        };
        self.hash.write_u64(canonical);
        Ok(())
    }

    fn under<T: Serialize + ?Sized>(&mut self, rule: Rule, value: &T) -> Hashed {
        let before = std::mem::replace(&mut self.rule, rule);
        let hashed = value.serialize(&mut *self);
        self.rule = before;
        hashed
    }

    fn tag(&mut self, tag: u64) {
        self.hash.write_u64(tag);
    }
}

macro_rules! numbers {
    ($($name:ident: $int:ty),*) => {
        $(fn $name(self, v: $int) -> Hashed { self.number(v as u64) })*
    };
}

/// The parts of a compound value.
struct Parts<'b, 'a> {
    canon: &'b mut Canon<'a>,
    /// The struct's name, `tuple`, or empty for other types.
    of: &'static str,
    at: u64,
}

impl<'b, 'a> ser::Serializer for &'b mut Canon<'a> {
    type Ok = ();
    type Error = HashError;
    type SerializeSeq = Parts<'b, 'a>;
    type SerializeTuple = Parts<'b, 'a>;
    type SerializeTupleStruct = Parts<'b, 'a>;
    type SerializeTupleVariant = Parts<'b, 'a>;
    type SerializeMap = Parts<'b, 'a>;
    type SerializeStruct = Parts<'b, 'a>;
    type SerializeStructVariant = Parts<'b, 'a>;

    numbers!(serialize_i8: i8, serialize_i16: i16, serialize_i32: i32, serialize_i64: i64,
        serialize_u8: u8, serialize_u16: u16, serialize_u32: u32, serialize_u64: u64);

    fn serialize_f32(self, _: f32) -> Hashed {
        unreachable!("the state holds no floating point");
    }
    fn serialize_f64(self, _: f64) -> Hashed {
        unreachable!("the state holds no floating point");
    }
    fn serialize_bool(self, v: bool) -> Hashed {
        self.tag(u64::from(v));
        Ok(())
    }
    fn serialize_char(self, v: char) -> Hashed {
        self.tag(u64::from(v));
        Ok(())
    }
    fn serialize_str(self, v: &str) -> Hashed {
        let mut tags = ["kv", "sessions", "groups", "audit"].into_iter();
        self.section = tags.find(|tag| *tag == v).unwrap_or_default();
        self.serialize_bytes(v.as_bytes())
    }
    fn serialize_bytes(self, v: &[u8]) -> Hashed {
        self.tag(v.len() as u64);
        self.hash.write(v);
        Ok(())
    }
    fn serialize_none(self) -> Hashed {
        if self.rule != Rule::Drop {
            self.tag(0);
        }
        Ok(())
    }
    fn serialize_some<T: Serialize + ?Sized>(self, v: &T) -> Hashed {
        if self.rule == Rule::Drop {
            return Ok(());
        }
        self.tag(1);
        v.serialize(self)
    }
    fn serialize_unit(self) -> Hashed {
        Ok(())
    }
    fn serialize_unit_struct(self, _: &'static str) -> Hashed {
        Ok(())
    }
    fn serialize_unit_variant(self, _: &'static str, at: u32, _: &'static str) -> Hashed {
        self.tag(u64::from(at));
        Ok(())
    }
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, v: &T) -> Hashed {
        v.serialize(self)
    }
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &'static str,
        at: u32,
        _: &'static str,
        v: &T,
    ) -> Hashed {
        self.tag(u64::from(at));
        v.serialize(self)
    }
    fn serialize_seq(self, len: Option<usize>) -> Result<Self::SerializeSeq, HashError> {
        self.tag(len.unwrap_or(usize::MAX) as u64);
        Ok(Parts::new(self, ""))
    }
    fn serialize_tuple(self, _: usize) -> Result<Self::SerializeTuple, HashError> {
        Ok(Parts::new(self, "tuple"))
    }
    fn serialize_tuple_struct(
        self,
        _: &'static str,
        _: usize,
    ) -> Result<Self::SerializeTupleStruct, HashError> {
        Ok(Parts::new(self, ""))
    }
    fn serialize_tuple_variant(
        self,
        _: &'static str,
        at: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self::SerializeTupleVariant, HashError> {
        self.tag(u64::from(at));
        Ok(Parts::new(self, ""))
    }
    fn serialize_map(self, len: Option<usize>) -> Result<Self::SerializeMap, HashError> {
        self.tag(len.unwrap_or(usize::MAX) as u64);
        Ok(Parts::new(self, ""))
    }
    fn serialize_struct(
        self,
        name: &'static str,
        _: usize,
    ) -> Result<Self::SerializeStruct, HashError> {
        let section = std::mem::take(&mut self.section);
        Ok(Parts::new(self, if name == "V1" { section } else { name }))
    }
    fn serialize_struct_variant(
        self,
        name: &'static str,
        at: u32,
        _: &'static str,
        _: usize,
    ) -> Result<Self::SerializeStructVariant, HashError> {
        self.tag(u64::from(at));
        Ok(Parts::new(self, name))
    }
}

impl<'b, 'a> Parts<'b, 'a> {
    fn new(canon: &'b mut Canon<'a>, of: &'static str) -> Self {
        Self { canon, of, at: 0 }
    }

    fn element<T: Serialize + ?Sized>(&mut self, v: &T) -> Hashed {
        let rule = match (self.canon.rule, self.of, self.at) {
            (Rule::Cursor | Rule::Failure, "tuple", 0) => Rule::Session,
            (Rule::Cursor, "tuple", _) => Rule::Group,
            (Rule::Failure, "tuple", _) => Rule::Ago(1),
            (other, ..) => other,
        };
        self.at += 1;
        self.canon.under(rule, v)
    }

    fn field<T: Serialize + ?Sized>(&mut self, name: &'static str, v: &T) -> Hashed {
        if self.of == "groups" {
            self.canon.is_in_groups = name == "by_id";
        }
        match rule(self.of, name, self.canon.scale) {
            Rule::Drop => Ok(()),
            rule => self.canon.under(rule, v),
        }
    }
}

macro_rules! elements {
    ($($kind:ident: $part:ident),*) => {
        $(impl ser::$kind for Parts<'_, '_> {
            type Ok = ();
            type Error = HashError;
            fn $part<T: Serialize + ?Sized>(&mut self, v: &T) -> Hashed {
                self.element(v)
            }
            fn end(self) -> Hashed {
                Ok(())
            }
        })*
    };
}

elements!(SerializeSeq: serialize_element, SerializeTuple: serialize_element, SerializeTupleStruct: serialize_field,
    SerializeTupleVariant: serialize_field);

macro_rules! fields {
    ($($kind:ident),*) => {
        $(impl ser::$kind for Parts<'_, '_> {
            type Ok = ();
            type Error = HashError;
            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &'static str, v: &T) -> Hashed {
                self.field(name, v)
            }
            fn end(self) -> Hashed {
                Ok(())
            }
        })*
    };
}

fields!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Parts<'_, '_> {
    type Ok = ();
    type Error = HashError;
    fn serialize_key<T: Serialize + ?Sized>(&mut self, v: &T) -> Hashed {
        v.serialize(&mut *self.canon)
    }
    fn serialize_value<T: Serialize + ?Sized>(&mut self, v: &T) -> Hashed {
        // The rule only applied to the keys.
        self.canon.under(Rule::AsIs, v)
    }
    fn end(self) -> Hashed {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::LogIndex;

    use super::*;
    use crate::model::coord::sizes::plain;
    use crate::model::coord::{Coord, TERM};
    use crate::model::explorer::Model as _;

    /// If the rules stop matching the stored form, the model check never ends.
    #[test]
    fn the_applied_index_does_not_count() {
        let scale = Scale {
            minimum_tenure_ms: 1,
            depose_window_ms: 1,
            failures_max: 1,
        };
        let fingerprint = |state: &State| {
            let mut hash = Hash128::default();
            hash_state(state, &scale, &mut hash);
            hash.finish128()
        };
        let state = Coord::new(2, vec![plain()]).initial().state;
        let mut later = state.clone();
        later.note_applied(LogIndex(100), TERM);
        assert_eq!(fingerprint(&later), fingerprint(&state));
    }
}
