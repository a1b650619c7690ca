//! Converts the state machine's types into those of the API.

use quorate_coord as coord;
use quorate_wire::api;

use crate::publish::deltas::group_state;

pub(super) fn node_in(
    spec: api::NodeSpec,
    contract_min: quorate_types::ContractVersion,
    contract_max: quorate_types::ContractVersion,
) -> coord::NodeSpec {
    let api::NodeSpec {
        name,
        labels,
        weight,
        max_tenures,
        max_preparing,
    } = spec;
    coord::NodeSpec {
        name,
        labels,
        weight,
        max_tenures,
        max_preparing,
        contract_min,
        contract_max,
    }
}

pub(super) fn group_view(state: &coord::State, group: &coord::Group) -> api::GroupView {
    api::GroupView {
        state: group_state(group),
        spec: (*group.spec).clone(),
        spec_revision: group.spec_revision,
        contenders: u32::try_from(group.contenders.len()).unwrap_or(u32::MAX),
        successor: group.successor().map(|successor| successor.node.clone()),
        transfer_pending: group.pending.is_some(),
        deleting: group.deleting,
        fault_reports: u32::try_from(state.group_reader().fault_reports(group).count())
            .unwrap_or(u32::MAX),
        options: state.shards().options_of(group),
    }
}

pub(super) fn contenders(state: &coord::State, group: &coord::Group) -> Vec<api::ContenderView> {
    let view = |(id, contender): (&quorate_types::SessionId, &coord::Contender)| {
        let node = state
            .session(*id)
            .and_then(|session| session.node.clone())?;
        let spec = api::ContenderSpec {
            priority: contender.priority,
            configuration: (*contender.configuration).clone(),
        };
        Some(api::ContenderView {
            session: *id,
            node,
            spec,
        })
    };
    group.contenders.iter().filter_map(view).collect()
}

pub(super) fn node_view(state: &coord::State, node: &coord::Node) -> api::NodeView {
    let session = node.session.and_then(|id| state.session(id));
    let spec = &node.spec;
    api::NodeView {
        spec: api::NodeSpec {
            name: spec.name.clone(),
            labels: spec.labels.clone(),
            weight: spec.weight,
            max_tenures: spec.max_tenures,
            max_preparing: spec.max_preparing,
        },
        session: session.map(|session| session.key),
        ttl_ms: session.map_or(0, |session| session.ttl_ms),
        admission: node.admission,
        tenures: node.load.tenures,
        preparing: node.load.preparing,
        load: node.load.weight,
        revoked: session.is_some_and(|session| session.revoked),
    }
}

/// The result of a session's request that was applied.
pub(super) fn request_done(
    outcome: quorate_coord::Outcome,
) -> Result<api::RequestDone, api::ApiError> {
    match outcome {
        Ok(coord::Reply::Done { revision } | coord::Reply::Moving { revision, .. }) => {
            Ok(api::RequestDone {
                revision,
                refused: Vec::new(),
            })
        }
        Ok(coord::Reply::Partly { revision, refused }) => {
            let refused = refused
                .iter()
                .map(|(at, why)| (*at, super::refusal::of_rejection(why)))
                .collect();
            Ok(api::RequestDone { revision, refused })
        }
        // Does not happen on a session's stream; a session was opened at that revision.
        Ok(coord::Reply::SessionOpened { session, .. }) => Ok(api::RequestDone {
            revision: session.created,
            refused: Vec::new(),
        }),
        Ok(
            reply @ (coord::Reply::Kv { .. }
            | coord::Reply::Compacted { .. }
            | coord::Reply::LeaseGranted { .. }
            | coord::Reply::LeaseRevoked { .. }
            | coord::Reply::Alarmed { .. }
            | coord::Reply::AuthChanged { .. }
            | coord::Reply::Decided { .. }
            | coord::Reply::Tree(_)
            | coord::Reply::OperationStarted { .. }),
        ) => Err(unexpected(&reply)),
        Err(rejection) => Err(super::refusal::of_rejection(&rejection)),
    }
}

/// The error for a command that was applied with the reply of another one.
pub(super) fn unexpected(reply: &coord::Reply) -> api::ApiError {
    api::ApiError::new(
        api::ApiErrorKind::Internal,
        format!("the command was applied with an unexpected reply: {reply:?}"),
    )
}
