//! Limits of users' input, checked before anything changes: a refusal has no partial effect.

use quorate_text::{Message, Quantity};
use quorate_types::{
    BATCH_MAX, ContenderSpec, DeposeQuorum, ElectionPolicy, GroupSpec, REASON_BYTES_MAX,
    SPEC_BYTES_MAX,
};

use crate::groups::contract::CONTRACT_VERSIONS;
use crate::reply::{Rejection, refuse};
use crate::sessions::spec::{NodeSpec, TTL_MS_MAX, TTL_MS_MIN};

/// Longest deadline, minimum tenure or cool-down in milliseconds: one day.
pub const DEADLINE_MS_MAX: u64 = 86_400_000;
/// Most preferred labels of a group.
pub const PREFER_MAX: usize = 32;
/// Most endpoints of a member of a replica set, and their bytes together.
const ENDPOINTS_MAX: usize = 8;
const ENDPOINTS_BYTES_MAX: usize = 600;
/// Most memory of the specs of a set's shards, counted as if they shared nothing.
pub(crate) const SET_SPECS_BYTES_MAX: usize = 32 << 20;

fn wide(number: impl TryInto<u64>) -> u64 {
    number.try_into().unwrap_or(u64::MAX)
}

/// Refuses a number.
pub(crate) fn beyond(what: Quantity, found: impl TryInto<u64>, allowed: Message) -> Rejection {
    Rejection::out_of_bounds(what, Message::Number { value: wide(found) }, allowed)
}

pub(crate) fn within<T: TryInto<u64>>(
    what: Quantity,
    found: T,
    min: T,
    max: T,
) -> Result<(), Rejection> {
    let (found, min, max) = (wide(found), wide(min), wide(max));
    if (min..=max).contains(&found) {
        return Ok(());
    }
    Err(beyond(what, found, Message::Between { min, max }))
}

pub(crate) fn at_most<T: TryInto<u64>>(what: Quantity, found: T, max: T) -> Result<(), Rejection> {
    let (found, max) = (wide(found), wide(max));
    if found <= max {
        return Ok(());
    }
    Err(beyond(what, found, Message::AtMost { max }))
}

fn spec_bytes(what: Quantity, bytes: usize) -> Result<(), Rejection> {
    within(what, bytes, 0, SPEC_BYTES_MAX)
}

pub(crate) fn ttl(ttl_ms: u64) -> Result<(), Rejection> {
    within(Quantity::SessionTtl, ttl_ms, TTL_MS_MIN, TTL_MS_MAX)
}

pub(crate) fn batch(what: Quantity, count: usize) -> Result<(), Rejection> {
    within(what, count, 0, BATCH_MAX)
}

pub(crate) fn node(spec: &NodeSpec) -> Result<(), Rejection> {
    within(Quantity::NodeWeight, spec.weight, 1, u32::MAX)?;
    spec_bytes(Quantity::NodeSpecSize, spec.size_bytes())?;
    let (min, max) = (spec.contract_min.0, spec.contract_max.0);
    if min > max || min > *CONTRACT_VERSIONS.end() || max < *CONTRACT_VERSIONS.start() {
        let versions = |min, max| {
            let (min, max) = (wide(min), wide(max));
            Message::Between { min, max }.into()
        };
        return Err(Rejection::ContractMismatch {
            found: versions(min, max),
            allowed: versions(*CONTRACT_VERSIONS.start(), *CONTRACT_VERSIONS.end()),
        });
    }
    Ok(())
}

pub(crate) fn group(spec: &GroupSpec) -> Result<(), Rejection> {
    let deadline = |what, ms, min| within(what, ms, min, DEADLINE_MS_MAX);
    deadline(Quantity::PrepareDeadline, spec.prepare_deadline_ms, 1)?;
    deadline(Quantity::HandoverDeadline, spec.handover_deadline_ms, 1)?;
    deadline(Quantity::MinimumTenure, spec.minimum_tenure_ms, 0)?;
    deadline(Quantity::Cooldown, spec.cooldown_ms, 0)?;
    deadline(
        Quantity::CooldownMax,
        spec.cooldown_max_ms,
        spec.cooldown_ms,
    )?;
    within(Quantity::GroupWeight, spec.weight, 1, u32::MAX)?;
    if let DeposeQuorum::Reports { min } = spec.depose_quorum {
        within(Quantity::DeposeQuorum, min, 1, u32::MAX)?;
    }
    deadline(Quantity::DeposeWindow, spec.depose_window_ms, 1)?;
    within(Quantity::PreferredLabels, spec.prefer.len(), 0, PREFER_MAX)?;
    if let ElectionPolicy::Freshest {
        answers_min: Some(answers_min),
    } = spec.policy
    {
        within(Quantity::PollAnswers, answers_min, 1, u32::MAX)?;
    }
    spec_bytes(Quantity::GroupSpecSize, spec.size_bytes())
}

/// Control characters are refused, because the reason is shown on terminals.
pub(crate) fn reason(reason: &str) -> Result<(), Rejection> {
    within(Quantity::ReasonSize, reason.len(), 1, REASON_BYTES_MAX)?;
    let Some(value) = reason.chars().find(|c| c.is_control()) else {
        return Ok(());
    };
    let (found, allowed) = (Message::Character { value }, Message::NoControlCharacters);
    refuse(Quantity::ReasonCharacter, found, allowed)
}

pub(crate) fn contender(spec: &ContenderSpec) -> Result<(), Rejection> {
    let bytes = spec.size_bytes();
    spec_bytes(Quantity::ConfigurationSize, bytes)
}

/// Each change of a shard copies its leader's endpoints for all replicas.
pub(crate) fn replica_endpoints(endpoints: &[String]) -> Result<(), Rejection> {
    at_most(Quantity::ReplicaEndpoints, endpoints.len(), ENDPOINTS_MAX)?;
    let bytes = endpoints.iter().map(String::len).sum();
    at_most(Quantity::ReplicaEndpointsSize, bytes, ENDPOINTS_BYTES_MAX)
}
