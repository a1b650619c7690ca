//! The client protocol: protobuf bytes to plain types, in both directions.

use std::fmt::Debug;

use quorate_wire::WireMessage;
use quorate_wire::api;

use crate::input::Input;

fn round<T: WireMessage + Clone + Debug + PartialEq>(bytes: &[u8]) -> Option<T> {
    let message = T::from_wire(bytes).ok()?;
    let again = T::from_wire(&message.clone().into_wire());
    assert_eq!(
        again.as_ref(),
        Ok(&message),
        "a message does not round-trip"
    );
    Some(message)
}

/// Decodes the message type that the first byte selects, and checks that it round-trips.
pub fn run(data: &[u8]) {
    let mut input = Input::new(data);
    let which = input.u8();
    let bytes = input.rest();
    match which {
        0 => drop(round::<api::NodeUp>(bytes)),
        1 => drop(round::<api::NodeDown>(bytes)),
        2 => drop(round::<api::WatchGroups>(bytes)),
        3 => drop(round::<api::WatchItem>(bytes)),
        4 => drop(round::<api::CreateGroups>(bytes)),
        5 => drop(round::<api::UpdateGroup>(bytes)),
        6 => drop(round::<api::DeleteGroup>(bytes)),
        7 => drop(round::<api::GetGroup>(bytes)),
        8 => drop(round::<api::GroupDetail>(bytes)),
        9 => drop(round::<api::ListGroups>(bytes)),
        10 => drop(round::<api::GroupPage>(bytes)),
        11 => drop(round::<api::ExplainGroup>(bytes)),
        12 => drop(round::<api::Explanation>(bytes)),
        13 => drop(round::<api::TransferGroup>(bytes)),
        14 => drop(round::<api::AbortTransfer>(bytes)),
        15 => drop(round::<api::Rebalance>(bytes)),
        16 => drop(round::<api::Moving>(bytes)),
        17 => drop(round::<api::Freshness>(bytes)),
        18 => drop(round::<api::NodeList>(bytes)),
        19 => drop(round::<api::AdmitNode>(bytes)),
        20 => drop(round::<api::RevokeSession>(bytes)),
        21 => drop(round::<api::Done>(bytes)),
        22 => drop(round::<api::TransferLeader>(bytes)),
        23 => drop(round::<api::ServerStatus>(bytes)),
        24 => drop(round::<api::Contract>(bytes)),
        25 => drop(round::<api::SignedProof>(bytes)),
        26 => drop(round::<quorate_wire::ProofKeys>(bytes)),
        27 => drop(round::<api::RecordPage>(bytes)),
        28 => drop(round::<api::RecordProof>(bytes)),
        29 => drop(round::<api::ProveTenure>(bytes)),
        30 => drop(round::<api::ReadRecord>(bytes)),
        31 => drop(round::<api::ProveRecord>(bytes)),
        32 => drop(round::<api::SessionDown>(bytes)),
        33 => drop(round::<api::HostReplicas>(bytes)),
        34 => drop(round::<api::ReportReplicas>(bytes)),
        35 => drop(round::<api::RequestDone>(bytes)),
        36 => drop(round::<api::WatchRoutes>(bytes)),
        37 => drop(round::<api::RouteUpdate>(bytes)),
        38 => drop(round::<api::PageShards>(bytes)),
        39 => drop(round::<api::ShardPage>(bytes)),
        40 => drop(round::<api::ListBlocked>(bytes)),
        41 => drop(round::<api::BlockedList>(bytes)),
        42 => drop(round::<api::AcceptLoss>(bytes)),
        43 => drop(round::<api::ReleaseName>(bytes)),
        44 => drop(round::<api::OverloadView>(bytes)),
        45 => drop(round::<api::PinMode>(bytes)),
        46 => drop(round::<api::LimitRate>(bytes)),
        47 => drop(round::<api::DivergenceList>(bytes)),
        48 => drop(round::<api::ListDivergences>(bytes)),
        49 => drop(round::<api::ReportTail>(bytes)),
        50 => drop(round::<api::SteerDivergence>(bytes)),
        51 => drop(round::<api::KeyHistory>(bytes)),
        52 => drop(round::<api::ResizeSet>(bytes)),
        53 => drop(round::<api::UpdateSetOptions>(bytes)),
        _ => {}
    }
}
