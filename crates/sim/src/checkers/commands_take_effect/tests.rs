//! Rare entries that the checker must accept.

use quorate_types::{
    ClusterTime, ContenderSpec, ContractVersion, Principal, Term, TraceId, WallTime,
};

use super::*;

/// Applies a command, and has the checker judge it.
fn apply(state: &mut State, at_ms: u64, command: Command) -> (Reply, Vec<Event>) {
    let envelope = Envelope {
        principal: Principal::new("t").unwrap(),
        request: RequestKey::Unkeyed,
        trace: TraceId(1),
        wall: WallTime(0),
        cluster_time: ClusterTime(at_ms),
        contract: ContractVersion(1),
        command,
    };
    let (before, index, mut events) = (state.clone(), state.applied().0.next(), Vec::new());
    let outcome = state.apply(index, Term(1), &envelope, &mut events);
    let entry = AppliedEntry {
        index,
        term: Term(1),
        revision: state.revision(),
        cluster_time: state.cluster_time(),
        trace: envelope.trace,
        events,
    };
    let verdict = Effects::default().on_committed(&entry, &envelope, &outcome, &before, state);
    assert_eq!(verdict, Ok(()));
    (outcome.unwrap(), entry.events)
}

#[test]
fn transfer_returns_a_group_to_the_node_whose_deadline_passes_in_the_same_entry() {
    let mut state = State::new();
    let group = GroupName::new("g").unwrap();
    let spec = GroupSpec {
        readiness: true,
        prepare_deadline_ms: 500,
        ..GroupSpec::default()
    };
    let groups = vec![(group.clone(), spec)];
    apply(&mut state, 0, Command::CreateGroups { groups });
    for name in ["a", "b"] {
        let node = Some(quorate_coord::NodeSpec {
            name: NodeName::new(name).unwrap(),
            labels: [].into(),
            weight: 1,
            max_tenures: 0,
            max_preparing: 0,
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        });
        let (opened, _) = apply(&mut state, 0, Command::OpenSession { ttl_ms: 900, node });
        let Reply::SessionOpened { session, .. } = opened else {
            panic!("{opened:?}")
        };
        let groups = vec![(group.clone(), ContenderSpec::default())];
        apply(&mut state, 0, Command::Contend { session, groups });
    }
    let (to, mode) = (NodeName::new("a").ok(), TransferMode::Force);
    let (_, events) = apply(&mut state, 600, Command::Transfer { group, to, mode });
    let causes = events.iter().filter_map(|event| match event {
        Event::Transition { cause, tenure, .. } => Some((tenure.node.as_ref()?.as_str(), *cause)),
        _ => None,
    });
    let expected = [
        ("a", Cause::Overdue),
        ("b", Cause::Elected),
        ("b", Cause::Ordered),
        ("a", Cause::Elected),
    ];
    assert_eq!(causes.collect::<Vec<_>>(), expected);
}
