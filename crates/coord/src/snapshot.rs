//! The state as stored in snapshots, without derived data (docs/internals/storage.md#formats).
//!
//! A [`Header`] comes first. Its feature level says whether `sections` follow, or the `flat` layout
//! of older levels. Both are written and read piece by piece. Loading checks the state and never
//! panics.

pub(crate) mod bounded;
mod digest;
mod flat;
pub(crate) mod restore;
mod sections;

use std::sync::Arc;

use quorate_types::{ClusterTime, FeatureLevel, LogIndex, Revision, SessionId, Term};
use serde::de::{Error as _, SeqAccess, Visitor};
use serde::ser::SerializeTuple as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::apply::kv::ALARMS_MAX;
use crate::level::{FEATURE_LEVEL_FIRST, FEATURE_LEVEL_MAX, Rule};
use crate::state::State;

/// Why a stored state that decodes cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ImageError {
    /// The snapshot is corrupt: fetch another one from a peer.
    #[error("the stored state is inconsistent: {0}")]
    Inconsistent(String),
    /// A newer release wrote it.
    #[error(
        "the stored state has version {version} of section {tag:?}, which this release cannot read: upgrade this server"
    )]
    UnknownSection {
        /// The section's tag.
        tag: String,
        /// Its version.
        version: u32,
    },
}

/// The start of a stored state. It is the same at all levels.
#[derive(Serialize, Deserialize)]
struct Header {
    applied_index: LogIndex,
    applied_term: Term,
    revision: Revision,
    cluster_time: ClusterTime,
    feature_level: FeatureLevel,
}

/// A stored state is a tuple whose length follows from its content. Postcard stores no length.
const ELEMENTS_MAX: usize = usize::MAX;

impl Serialize for State {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let mut to = to.serialize_tuple(ELEMENTS_MAX)?;
        to.serialize_element(&Header {
            applied_index: self.applied_index,
            applied_term: self.applied_term,
            revision: self.revision,
            cluster_time: self.cluster_time,
            feature_level: self.feature_level,
        })?;
        match self.has(Rule::SnapshotSections) {
            true => sections::write(self, &mut to)?,
            false => flat::write(self, &mut to)?,
        }
        to.end()
    }
}

impl<'de> Deserialize<'de> for State {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Self::load(from)?.map_err(D::Error::custom)
    }
}

struct StateVisitor;

impl<'de> Visitor<'de> for StateVisitor {
    type Value = Result<State, ImageError>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a stored state")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<Self::Value, A::Error> {
        let header: Header = next(&mut from)?;
        let empty = State {
            applied_index: header.applied_index,
            applied_term: header.applied_term,
            revision: header.revision,
            cluster_time: header.cluster_time,
            feature_level: header.feature_level,
            ..State::new()
        };
        let read = match empty.has(Rule::SnapshotSections) {
            true => sections::read(empty, &mut from)?,
            false => flat::read(empty, &mut from)?,
        };
        Ok(read.and_then(|state| state.indexed().map_err(ImageError::Inconsistent)))
    }
}

fn next<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(from: &mut A) -> Result<T, A::Error> {
    (from.next_element()?).ok_or_else(|| A::Error::custom("the stored state ends early"))
}

pub(crate) fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

impl State {
    /// Reads a stored state. Unlike `deserialize`, it says why one is refused: postcard drops the
    /// messages of custom errors.
    ///
    /// # Errors
    /// The outer one if the bytes do not decode, the inner one if their content is refused.
    pub fn load<'de, D: Deserializer<'de>>(from: D) -> Result<Result<Self, ImageError>, D::Error> {
        from.deserialize_tuple(ELEMENTS_MAX, StateVisitor)
    }

    /// Checks a state that was just read, and builds its indexes.
    fn indexed(mut self) -> Result<Self, String> {
        self.check_primary()?;
        self.group_writer().rebuild();
        Arc::make_mut(&mut self.shards).rebuild_index();
        Arc::make_mut(&mut self.operations).rebuild_index();
        self.check_derived()?;
        Ok(self)
    }

    /// Asserts that the state is consistent, and that derived data match the groups. O(n).
    ///
    /// # Panics
    /// When they do not, which is a bug.
    pub fn check_invariants(&self) {
        if let Err(broken) = self.check_primary().and_then(|()| self.check_derived()) {
            panic!("invariant broken at {:?}: {broken}", self.applied_index);
        }
        let mut twin = self.clone();
        twin.group_writer().rebuild();
        self.groups.assert_indexes(&twin.groups);
        assert_eq!(
            twin.sessions, self.sessions,
            "loads and the index of requests, rebuilt and kept"
        );
        self.shards.assert_index();
        self.kv.check_invariants();
        self.tree.assert_indexes();
    }

    /// The checks that need the indexes.
    fn check_derived(&self) -> Result<(), String> {
        self.groups.check_names()?;
        self.groups.check_group_keys(&self.kv)?;
        self.sessions.check_requests()
    }

    fn check_primary(&self) -> Result<(), String> {
        let known = FEATURE_LEVEL_FIRST..=FEATURE_LEVEL_MAX;
        ensure(known.contains(&self.feature_level), || {
            format!("its feature level is {}", self.feature_level)
        })?;
        ensure(self.alarms.len() <= ALARMS_MAX, || {
            "too many alarms are on".into()
        })?;
        self.sessions.check_sessions(self.now())?;
        self.group_reader().check_groups()?;
        self.kv.check_primary()?;
        self.access.check(&self.auth)?;
        self.record.check()?;
        let has_session = |id| self.sessions.get(id).is_some();
        self.operations.check(has_session)?;
        self.tree.check(has_session)?;
        self.shards
            .check(|id| self.groups.try_by_id(*id).is_some())?;
        let has_level = Rule::AccessControl.holds_at(self.feature_level);
        ensure(has_level || self.access.is_unused(), || {
            "access control is used below its feature level".into()
        })?;
        let mut leases = self.kv.leases();
        if let Some(lease) = leases.find(|lease| !has_session(SessionId(*lease))) {
            return Err(format!("keys of session {lease} outlived it"));
        }
        Ok(())
    }
}
