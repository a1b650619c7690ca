//! Roles, owners and waiting changes in snapshots.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_types::AccessGrant;
use serde::{Deserialize, Serialize};

use crate::access::AccessStore;
use crate::access::approvals::{ApprovalStore, Bases};
use crate::access::owners::Owners;
use crate::snapshot::bounded;

/// Version 1 of the section `access`.
#[derive(Serialize, Deserialize)]
pub(crate) struct V1 {
    pub(crate) is_on: bool,
    pub(crate) turned_auth_on: bool,
    pub(crate) grants: bounded::Map<String, BTreeSet<AccessGrant>>,
    pub(crate) approvals: Arc<ApprovalStore>,
    pub(crate) owners: Owners,
    pub(crate) bases: Arc<Bases>,
}

impl From<&AccessStore> for V1 {
    fn from(store: &AccessStore) -> Self {
        Self {
            is_on: store.is_on,
            turned_auth_on: store.turned_auth_on,
            grants: bounded::Map(store.grants.clone()),
            approvals: store.approvals.clone(),
            owners: store.owners.clone(),
            bases: store.bases.clone(),
        }
    }
}

impl From<V1> for AccessStore {
    fn from(stored: V1) -> Self {
        Self {
            is_on: stored.is_on,
            turned_auth_on: stored.turned_auth_on,
            grants: stored.grants.0,
            approvals: stored.approvals,
            owners: stored.owners.indexed(),
            bases: stored.bases,
        }
    }
}
