//! Groups: their contenders, elections, tenures and handovers.

pub(crate) mod alike;
mod commands;
pub(crate) mod contract;
mod deadline;
pub(crate) mod depose;
pub(crate) mod elect;
pub(crate) mod explain;
pub(crate) mod footprint;
pub(crate) mod group;
pub(crate) mod handover;
pub(crate) mod keys;
pub(crate) mod lifecycle;
pub(crate) mod map;
mod orders;
mod poll;
pub(crate) mod rare;
mod report;
pub(crate) mod set;
pub(crate) mod spread;
pub(crate) mod standing;
