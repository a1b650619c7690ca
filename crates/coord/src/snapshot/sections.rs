//! The state as a list of sections, one for each store: a tag, a version, and the store's stored
//! type of that version. CONTRIBUTING.md, "Commands, fields and formats", says how to add to it.
//!
//! A section has no length. Writing one would take a second pass or a buffer, and no reader needs
//! it: a server that skipped a section would apply entries differently from the others.

use std::sync::Arc;

use quorate_types::ClusterIdentity;
use serde::de::SeqAccess;
use serde::ser::SerializeTuple;
use serde::{Deserialize, Serialize};

use crate::apply::kv::Alarms;
use crate::reply::excerpt;
use crate::snapshot::{ImageError, bounded, next};
use crate::state::State;
use crate::{access, audit, groups, kv, operations, sessions, shards};

/// A snapshot has each of these sections once, in this order.
const TAGS: [&str; 13] = [
    "cluster",
    "kv",
    "auth",
    "members",
    "overload",
    "sessions",
    "tree",
    "access",
    "divergences",
    "groups",
    "shards",
    "operations",
    "audit",
];

/// The fields of the state that belong to no store.
#[derive(Serialize, Deserialize)]
struct ClusterV1 {
    identity: Option<ClusterIdentity>,
    #[serde(deserialize_with = "bounded::map")]
    alarms: Alarms,
}

pub(super) fn write<S: SerializeTuple>(state: &State, to: &mut S) -> Result<(), S::Error> {
    let cluster = ClusterV1 {
        identity: state.identity,
        alarms: state.alarms.clone(),
    };
    to.serialize_element(&(TAGS.len() as u32))?;
    put(to, "cluster", 1, &cluster)?;
    put(to, "kv", 1, &kv::image::V1::from(&state.kv))?;
    put(to, "auth", 1, &state.auth)?;
    put(to, "members", 1, &state.members)?;
    put(to, "overload", 1, &state.overload)?;
    put(
        to,
        "sessions",
        1,
        &sessions::stored::V1::from(&state.sessions),
    )?;
    put(to, "tree", 1, &state.tree)?;
    put(to, "access", 1, &access::stored::V1::from(&state.access))?;
    put(to, "divergences", 1, &state.divergences)?;
    put(to, "groups", 1, &groups::stored::V1::from(&state.groups))?;
    put(to, "shards", 1, &shards::stored::V1::from(&*state.shards))?;
    put(
        to,
        "operations",
        1,
        &operations::stored::V1::from(&*state.operations),
    )?;
    put(to, "audit", 1, &audit::stored::V1::from(&*state.record))
}

fn put<S: SerializeTuple>(
    to: &mut S,
    tag: &str,
    version: u32,
    stored: &impl Serialize,
) -> Result<(), S::Error> {
    to.serialize_element(&(tag, version))?;
    to.serialize_element(stored)
}

/// Fills the stores of an empty state.
pub(super) fn read<'de, A: SeqAccess<'de>>(
    mut state: State,
    from: &mut A,
) -> Result<Result<State, ImageError>, A::Error> {
    let misplaced = || ImageError::Inconsistent("a section is missing or repeated".into());
    let mut expected = TAGS.into_iter();
    for _ in 0..next::<u32, A>(from)? {
        let (tag, version): (String, u32) = next(from)?;
        match (tag.as_str(), version) {
            ("cluster", 1) => {
                let ClusterV1 { identity, alarms } = next(from)?;
                (state.identity, state.alarms) = (identity, alarms);
            }
            ("kv", 1) => state.kv = next::<kv::image::V1, A>(from)?.into(),
            ("auth", 1) => state.auth = next(from)?,
            ("members", 1) => state.members = next(from)?,
            ("overload", 1) => state.overload = next(from)?,
            ("sessions", 1) => state.sessions = next::<sessions::stored::V1, A>(from)?.into(),
            ("tree", 1) => state.tree = next(from)?,
            ("access", 1) => state.access = next::<access::stored::V1, A>(from)?.into(),
            ("divergences", 1) => state.divergences = next(from)?,
            ("groups", 1) => state.groups = next::<groups::stored::V1, A>(from)?.into(),
            ("shards", 1) => state.shards = Arc::new(next::<shards::stored::V1, A>(from)?.into()),
            ("operations", 1) => {
                state.operations = Arc::new(next::<operations::stored::V1, A>(from)?.into());
            }
            ("audit", 1) => state.record = Arc::new(next::<audit::stored::V1, A>(from)?.into()),
            _ => {
                let tag = excerpt(&tag);
                return Ok(Err(ImageError::UnknownSection { tag, version }));
            }
        }
        if expected.next() != Some(&tag) {
            return Ok(Err(misplaced()));
        }
    }
    Ok(expected.next().map_or(Ok(state), |_| Err(misplaced())))
}
