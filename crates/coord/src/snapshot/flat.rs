//! The layout of feature levels 1 to 4: the fields of all stores in one row, to which each level
//! has appended its own. It is frozen. A field that [`Flat::visit`] omits is read as empty.

use std::marker::PhantomData;
use std::sync::Arc;

use quorate_types::ReplicaId;
use serde::Serialize;
use serde::de::{DeserializeOwned, SeqAccess};
use serde::ser::SerializeTuple;

use crate::command::AlarmKind;
use crate::level::Rule;
use crate::snapshot::{ImageError, bounded, next};
use crate::state::State;
use crate::{access, audit, groups, kv, operations, sessions, shards};

/// Writes or reads one field, so that both follow the same list.
trait Fields {
    type Error;

    fn field<T: Serialize + DeserializeOwned>(&mut self, value: &mut T) -> Result<(), Self::Error>;
}

struct Writer<'a, S>(&'a mut S);

impl<S: SerializeTuple> Fields for Writer<'_, S> {
    type Error = S::Error;

    fn field<T: Serialize + DeserializeOwned>(&mut self, value: &mut T) -> Result<(), S::Error> {
        self.0.serialize_element(value)
    }
}

struct Reader<'a, 'de, A>(&'a mut A, PhantomData<&'de ()>);

impl<'de, A: SeqAccess<'de>> Fields for Reader<'_, 'de, A> {
    type Error = A::Error;

    fn field<T: Serialize + DeserializeOwned>(&mut self, value: &mut T) -> Result<(), A::Error> {
        *value = next(self.0)?;
        Ok(())
    }
}

struct Flat {
    /// For the stores that the layout has in one piece.
    state: State,
    alarms: bounded::Map<(AlarmKind, ReplicaId), ()>,
    kv: kv::image::V1,
    sessions: sessions::stored::V1,
    access: access::stored::V1,
    groups: groups::stored::V1,
    shards: shards::stored::V1,
    operations: operations::stored::V1,
    split: operations::flat::SplitOperations,
    audit: audit::stored::V1,
}

pub(super) fn write<S: SerializeTuple>(state: &State, to: &mut S) -> Result<(), S::Error> {
    Flat::new(state.clone()).visit(&mut Writer(to))
}

/// Fills the stores of an empty state.
pub(super) fn read<'de, A: SeqAccess<'de>>(
    state: State,
    from: &mut A,
) -> Result<Result<State, ImageError>, A::Error> {
    let mut flat = Flat::new(state);
    flat.visit(&mut Reader(from, PhantomData))?;
    Ok(flat.into_state().map_err(ImageError::Inconsistent))
}

impl Flat {
    fn new(state: State) -> Self {
        let operations = operations::stored::V1::from(&*state.operations);
        Self {
            alarms: bounded::Map(state.alarms.clone()),
            kv: (&state.kv).into(),
            sessions: (&state.sessions).into(),
            access: (&state.access).into(),
            groups: (&state.groups).into(),
            shards: (&*state.shards).into(),
            split: (&operations.by_number).into(),
            operations,
            audit: (&*state.record).into(),
            state,
        }
    }

    fn into_state(mut self) -> Result<State, String> {
        self.operations.by_number = self.split.join(self.state.has(Rule::Planners))?;
        Ok(State {
            alarms: self.alarms.0,
            kv: self.kv.into(),
            sessions: self.sessions.into(),
            access: self.access.into(),
            groups: self.groups.into(),
            shards: Arc::new(self.shards.into()),
            operations: Arc::new(self.operations.into()),
            record: Arc::new(self.audit.into()),
            ..self.state
        })
    }

    fn visit<F: Fields>(&mut self, to: &mut F) -> Result<(), F::Error> {
        to.field(&mut self.sessions.last)?;
        to.field(&mut self.groups.last)?;
        to.field(&mut self.sessions.by_id)?;
        to.field(&mut self.sessions.nodes)?;
        to.field(&mut self.groups.by_id)?;
        to.field(&mut self.sessions.dedup)?;
        to.field(&mut self.groups.balance)?;
        to.field(&mut self.groups.sweep)?;
        to.field(&mut self.alarms)?;
        to.field(&mut self.state.auth)?;
        to.field(&mut self.kv.keys)?;
        to.field(&mut self.groups.granting_from)?;
        if !self.state.has(Rule::AccessControl) {
            return Ok(());
        }
        to.field(&mut self.access.is_on)?;
        to.field(&mut self.access.turned_auth_on)?;
        to.field(&mut self.access.grants)?;
        to.field(&mut self.access.approvals)?;
        to.field(&mut self.state.members)?;
        to.field(&mut self.audit.is_on)?;
        to.field(&mut self.audit.tree)?;
        to.field(&mut self.audit.prefixes)?;
        to.field(&mut self.audit.kept_ms)?;
        to.field(&mut self.audit.clock)?;
        to.field(&mut self.operations.last)?;
        to.field(&mut self.split.level2)?;
        to.field(&mut self.operations.agents.present)?;
        to.field(&mut self.operations.ordered_at)?;
        to.field(&mut self.shards.sets)?;
        to.field(&mut self.shards.by_id)?;
        to.field(&mut self.shards.hosts)?;
        to.field(&mut self.shards.moving)?;
        to.field(&mut self.shards.changed_at)?;
        to.field(&mut self.shards.stuck_at)?;
        if !self.state.has(Rule::Planners) {
            return Ok(());
        }
        to.field(&mut self.shards.requests)?;
        to.field(&mut self.shards.replica_sets)?;
        to.field(&mut self.shards.removed)?;
        to.field(&mut self.shards.losses)?;
        to.field(&mut self.groups.polls)?;
        to.field(&mut self.access.owners)?;
        to.field(&mut self.access.bases)?;
        to.field(&mut self.split.level3)?;
        to.field(&mut self.operations.agents.known)?;
        to.field(&mut self.operations.agents.doubts)?;
        to.field(&mut self.operations.clocks)?;
        to.field(&mut self.operations.barred)?;
        to.field(&mut self.state.overload)?;
        to.field(&mut self.kv.own_compacted)?;
        to.field(&mut self.state.divergences)?;
        to.field(&mut self.audit.keys)?;
        to.field(&mut self.audit.expired_before)?;
        if !self.state.has(Rule::ClusterIdentity) {
            return Ok(());
        }
        to.field(&mut self.state.identity)?;
        to.field(&mut self.groups.turnovers)?;
        to.field(&mut self.groups.troubles)?;
        to.field(&mut self.split.level4)?;
        to.field(&mut self.state.tree)?;
        to.field(&mut self.audit.outages)?;
        Ok(())
    }
}
