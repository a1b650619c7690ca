//! Changes that wait for approvals.

use quorate_record::{Change, Item};
use quorate_types::{
    AccessRole, Action, ApprovalRule, ChangeNumber, ElectionPolicy, GroupSpec, OverduePolicy,
    Principal, TransferMode,
};

use super::access::*;
use super::world::*;
use crate::kv::AuthChange;
use crate::{AccessChange, Command, Decision, Event, Outcome, Rejection, Reply, State};

const MINUTE: u64 = 60_000;

fn require(action: Action, approvals: u32) -> AccessChange {
    let rule = ApprovalRule {
        approvals,
        from: AccessRole::Approver,
        within_ms: 15 * MINUTE,
    };
    AccessChange::Require {
        action,
        rule: Some(rule),
    }
}

fn delete(name: &str) -> Command {
    Command::DeleteGroup {
        group: group(name),
        expected: None,
    }
}

/// The number by which a change waits.
fn waits(outcome: &Outcome) -> ChangeNumber {
    match outcome {
        Err(Rejection::NeedsApproval { change, .. }) => *change,
        other => panic!("{other:?}"),
    }
}

impl World {
    fn decide(&mut self, by: &str, change: ChangeNumber, decision: Decision) -> Outcome {
        self.by(by, Command::Decide { change, decision })
    }

    fn approve(&mut self, by: &str, change: ChangeNumber) -> Outcome {
        self.decide(by, change, Decision::Approve)
    }
}

/// `otto` operates, `amy` and `abe` approve, and deleting a group needs two approvals.
fn governed() -> World {
    let mut world = guarded();
    let roles = [
        ("otto", AccessRole::Operator, ""),
        ("amy", AccessRole::Approver, ""),
        ("abe", AccessRole::Approver, "jobs/"),
    ];
    for (name, given, prefix) in roles {
        world
            .change("ada", grant(name, role(given, prefix)))
            .unwrap();
    }
    world
        .change("ada", require(Action::DeleteGroup, 2))
        .unwrap();
    world
}

fn missing(outcome: &Outcome) -> u32 {
    match outcome {
        Ok(Reply::Decided { missing, .. }) => *missing,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_change_is_made_by_its_last_approval() {
    let mut world = governed();
    let change = waits(&world.by("otto", delete("jobs/1")));
    assert!(world.state.group(&group("jobs/1")).is_some());
    // Asking again is the same change.
    assert_eq!(waits(&world.by("otto", delete("jobs/1"))), change);
    assert_eq!(missing(&world.approve("amy", change)), 1);
    assert_eq!(missing(&world.approve("amy", change)), 1, "she counts once");
    assert_eq!(missing(&world.approve("abe", change)), 0);
    assert!(world.state.group(&group("jobs/1")).is_none());
    let gone = world.approve("amy", change);
    assert_eq!(gone, Err(Rejection::UnknownChange { change }));
}

#[test]
fn a_new_user_inherits_no_requests_or_approvals_of_a_removed_one() {
    let mut world = governed();
    let level = quorate_types::FeatureLevel(3);
    world.apply(Command::RaiseFeatureLevel { level }).unwrap();
    let replace = |world: &mut World, name: &str, given| {
        let change = AuthChange::DeleteUser { name: name.into() };
        let caller = caller("ada", &world.state);
        world.by("ada", Command::Auth { caller, change }).unwrap();
        world.change("ada", grant(name, role(given, ""))).unwrap();
    };
    let change = waits(&world.by("otto", delete("jobs/1")));
    world.approve("amy", change).unwrap();
    replace(&mut world, "amy", AccessRole::Approver);
    assert_eq!(missing(&world.approve("abe", change)), 1);
    replace(&mut world, "otto", AccessRole::Operator);
    let gone = world.approve("amy", change);
    assert_eq!(gone, Err(Rejection::UnknownChange { change }));
}

#[test]
fn a_waiting_grant_does_not_bring_a_removed_user_back() {
    let mut world = governed();
    world.raise(3);
    let rule = require(Action::ChangeAccess, 1);
    world.change("ada", rule).unwrap();
    let granted = waits(&world.change("ada", grant("otto", role(AccessRole::Admin, ""))));
    let change = AuthChange::DeleteUser {
        name: "otto".into(),
    };
    let caller = caller("ada", &world.state);
    let removed = waits(&world.by("ada", Command::Auth { caller, change }));
    world.approve("amy", removed).unwrap();
    let gone = Rejection::UnknownChange { change: granted };
    assert_eq!(world.approve("amy", granted), Err(gone));
}

#[test]
fn an_order_about_an_operation_drops_those_whose_effect_it_changes() {
    use quorate_types::{
        OperationNumber, OperationOrder, OperationPlan, OperationStage, OperationStep,
        StepCondition, StepPlace,
    };
    let operation = OperationNumber(1);
    let steer = |order| Command::SteerOperation { operation, order };
    let cancel = Command::Operations(crate::OperationCommand::Cancel(operation));
    let exclude = Command::Operations(crate::OperationCommand::Exclude(operation, node("n1")));
    for (made, spare) in [
        (cancel.clone(), cancel),
        (steer(OperationOrder::Resume), steer(OperationOrder::Resume)),
        (steer(OperationOrder::Abort), steer(OperationOrder::Skip(0))),
        (steer(OperationOrder::Abort), exclude),
    ] {
        let mut world = governed();
        world.raise(3);
        let steps = vec![OperationStep {
            on: StepPlace::Node(node("n1")),
            run: "note".into(),
            arguments: Vec::new(),
            after: StepCondition::Nothing,
        }];
        let plan = OperationPlan {
            stages: vec![OperationStage {
                steps,
                ..OperationStage::default()
            }],
            ..OperationPlan::default()
        };
        world.by("otto", Command::StartOperation { plan }).unwrap();
        world.change("ada", require(Action::Operate, 1)).unwrap();
        let first = waits(&world.by("otto", made));
        let change = waits(&world.by("ada", spare));
        world.approve("amy", first).unwrap();
        let gone = Rejection::UnknownChange { change };
        assert_eq!(world.approve("amy", change), Err(gone));
    }
}

#[test]
fn the_record_tells_who_approved_a_change_and_who_overrode_it() {
    let mut world = governed();
    let record = AccessChange::Record { is_on: true };
    world.change("ada", record).unwrap();
    let recorded = |world: &World| {
        let item = world.events.iter().find_map(|event| match event {
            Event::Recorded { item, .. } => Some(Item::decode(&item.encode()).unwrap()),
            _ => None,
        });
        let item = item.expect("it is recorded");
        match &item.changes[0] {
            Change::Ordered {
                what, approvals, ..
            } => (
                item.by.to_string(),
                what.as_stored().to_owned(),
                approvals.clone(),
            ),
            other => panic!("{other:?}"),
        }
    };
    let change = waits(&world.by("otto", delete("jobs/1")));
    let (by, what, approvals) = recorded(&world);
    assert_eq!((by.as_str(), approvals), ("otto", None));
    assert!(what.starts_with("ask for approvals to delete group"));
    world.approve("amy", change).unwrap();
    assert_eq!(recorded(&world).1, format!("approve change {change}"));
    world.approve("abe", change).unwrap();
    let (by, what, approvals) = recorded(&world);
    assert_eq!(
        (by.as_str(), what.as_str()),
        ("abe", "delete group \"jobs/1\"")
    );
    let approvals = approvals.unwrap();
    let approved: Vec<_> = approvals
        .approved_by
        .iter()
        .map(Principal::as_str)
        .collect();
    assert_eq!(
        (approvals.asked_by.as_str(), approved),
        ("otto", vec!["abe", "amy"])
    );

    let change = waits(&world.by("otto", delete("orders/1")));
    let reason = "the disk is full".to_owned();
    let decision = Decision::Override { reason };
    world.decide("ada", change, decision).unwrap();
    let approvals = recorded(&world).2.unwrap();
    assert_eq!(approvals.overridden.as_deref(), Some("the disk is full"));
}

#[test]
fn only_others_with_the_role_approve() {
    let mut world = governed();
    let approver = role(AccessRole::Approver, "");
    world.change("ada", grant("otto", approver)).unwrap();
    let change = waits(&world.by("otto", delete("orders/1")));
    let own = world.approve("otto", change);
    assert_eq!(own, Err(Rejection::OwnChange { change }));
    assert!(is_denied(&world.approve("eve", change)));
    // His role is for other groups.
    assert!(is_denied(&world.approve("abe", change)));
    assert!(is_denied(&world.decide("abe", change, Decision::Reject)));
    assert_eq!(missing(&world.approve("amy", change)), 1);
    assert_eq!(missing(&world.approve("ada", change)), 0);
}

#[test]
fn all_conditions_are_checked_again_at_the_last_approval() {
    let mut world = governed();
    let change = waits(&world.by("otto", delete("jobs/1")));
    assert_eq!(missing(&world.approve("amy", change)), 1);
    // Who approved lost the role.
    let approver = || role(AccessRole::Approver, "");
    world.change("ada", revoke("amy", approver())).unwrap();
    assert_eq!(missing(&world.approve("abe", change)), 1);
    world.change("ada", grant("amy", approver())).unwrap();
    // Who asked lost the right.
    let operator = || role(AccessRole::Operator, "");
    world.change("ada", revoke("otto", operator())).unwrap();
    assert!(is_denied(&world.approve("amy", change)));
    world.change("ada", grant("otto", operator())).unwrap();
    // Somebody else was faster.
    let other = waits(&world.by("ada", delete("jobs/1")));
    assert_eq!(missing(&world.approve("amy", other)), 1);
    assert_eq!(missing(&world.approve("abe", other)), 0);
    assert!(matches!(
        world.approve("amy", change),
        Err(Rejection::UnknownGroup { .. })
    ));
}

#[test]
fn a_wrong_change_is_refused_at_once() {
    let mut world = governed();
    assert!(matches!(
        world.by("otto", delete("jobs/7")),
        Err(Rejection::UnknownGroup { .. })
    ));
    assert!(is_denied(&world.by("eve", delete("jobs/1"))));
    assert_eq!(waiting(&world.state), 0);
}

fn waiting(state: &State) -> usize {
    state.access().waiting_changes(state.cluster_time()).count()
}

#[test]
fn what_is_not_approved_in_time_is_dropped() {
    let mut world = governed();
    let change = waits(&world.by("otto", delete("jobs/1")));
    assert_eq!(missing(&world.approve("amy", change)), 1);
    world.now = world.now.plus_ms(15 * MINUTE);
    let late = world.approve("abe", change);
    assert_eq!(late, Err(Rejection::UnknownChange { change }));
    assert_eq!(waiting(&world.state), 0);
    assert!(world.state.group(&group("jobs/1")).is_some());
}

#[test]
fn an_administrator_can_override_with_a_reason() {
    let mut world = governed();
    let change = waits(&world.by("otto", delete("jobs/1")));
    let reason = |text: &str| Decision::Override {
        reason: text.to_owned(),
    };
    assert!(is_denied(&world.decide("amy", change, reason("now"))));
    assert!(matches!(
        world.decide("ada", change, reason(" ")),
        Err(Rejection::OutOfBounds { .. })
    ));
    let made = world.decide("ada", change, reason("the disk is full"));
    assert_eq!(missing(&made), 0);
    assert!(world.state.group(&group("jobs/1")).is_none());
    let [kept] = world.state.access().overrides() else {
        panic!("one change was overridden");
    };
    assert_eq!(kept.what.as_stored(), "delete group \"jobs/1\"");
    assert_eq!(kept.reason, "the disk is full");
}

#[test]
fn there_is_no_way_around_an_approval() {
    let mut world = governed();
    for action in [
        Action::ForcedTransfer,
        Action::RevokeSession,
        Action::ChangeAccess,
    ] {
        world.change("ada", require(action, 1)).unwrap();
    }
    let nodes = role(AccessRole::Node, "");
    let asked = world.change("ada", grant("n1", nodes));
    assert_eq!(missing(&world.approve("amy", waits(&asked))), 0);
    let session = world.session("n1");
    // Ending the holder's session moves its leaderships by force, too.
    for command in [
        Command::RevokeSession {
            session: session.id,
        },
        Command::CloseSession { session },
    ] {
        waits(&world.by("otto", command));
    }
    assert!(world.by("n1", Command::CloseSession { session }).is_ok());
    // Roles can be given through the key space's API, too.
    let change = AuthChange::GrantRole {
        user: "otto".into(),
        role: crate::kv::ROOT.into(),
    };
    let caller = caller("ada", &world.state);
    let asked = waits(&world.by("ada", Command::Auth { caller, change }));
    assert!(world.state.auth().user("otto").unwrap().roles.is_empty());
    assert_eq!(missing(&world.approve("amy", asked)), 0);
    assert!(!world.state.auth().user("otto").unwrap().roles.is_empty());
    // So is taking the rule back, or turning access control off.
    let rule = None;
    let action = Action::DeleteGroup;
    waits(&world.change("ada", AccessChange::Require { action, rule }));
    waits(&world.change("ada", AccessChange::Disable));
}

#[test]
fn a_change_of_the_members_goes_to_the_server_that_completes_it() {
    let mut world = governed();
    let ask = || Command::AskForMembers {
        action: Action::RemoveMember,
        what: "remove server 3".into(),
        change: "3".into(),
    };
    assert!(matches!(world.by("ada", ask()), Ok(Reply::Done { .. })));
    assert!(is_denied(&world.by("otto", ask())));
    world
        .change("ada", require(Action::RemoveMember, 1))
        .unwrap();
    let change = waits(&world.by("ada", ask()));
    let Ok(Reply::Decided { members, .. }) = world.approve("amy", change) else {
        panic!("one approval is enough");
    };
    assert_eq!(members.as_deref(), Some("3"));
}

#[test]
fn rules_have_bounds() {
    let mut world = governed();
    let rule = |approvals, from, within_ms| ApprovalRule {
        approvals,
        from,
        within_ms,
    };
    let approver = AccessRole::Approver;
    for (action, rule) in [
        (Action::View, rule(1, approver, MINUTE)),
        (Action::Drain, rule(0, approver, MINUTE)),
        (Action::Drain, rule(17, approver, MINUTE)),
        (Action::Drain, rule(1, approver, 999)),
        (Action::Drain, rule(1, AccessRole::Viewer, MINUTE)),
    ] {
        let rule = Some(rule);
        let refused = world.change("ada", AccessChange::Require { action, rule });
        assert!(matches!(refused, Err(Rejection::OutOfBounds { .. })));
    }
}

#[test]
fn a_forced_transfer_waits_and_a_handover_does_not() {
    let mut world = governed();
    world
        .change("ada", require(Action::ForcedTransfer, 1))
        .unwrap();
    let nodes = role(AccessRole::Node, "");
    for name in ["n1", "n2"] {
        world.change("ada", grant(name, nodes.clone())).unwrap();
        let session = world.session(name);
        let groups = vec![(group("jobs/1"), quorate_types::ContenderSpec::default())];
        let stand = Command::Contend { session, groups };
        world.by(name, stand).unwrap();
    }
    let transfer = |mode| Command::Transfer {
        group: group("jobs/1"),
        to: None,
        mode,
    };
    waits(&world.by("otto", transfer(TransferMode::Force)));
    assert!(world.by("otto", transfer(TransferMode::Handover)).is_ok());
}

#[test]
fn discarding_a_divergence_waits_and_merging_it_does_not() {
    use quorate_types::{
        DivergenceOrder, NodeName, ShardId, ShardKey, TailRange, TailReport, TailState,
    };

    use crate::DivergenceCommand;

    let mut world = governed();
    world.raise(3);
    world
        .change("ada", require(Action::ForcedTransfer, 1))
        .unwrap();
    let shard = ShardKey {
        name: group("jobs/1"),
        id: ShardId(1),
    };
    let mut tail = TailReport::new(shard, NodeName::new("n1").unwrap(), TailRange::default());
    tail.state = TailState::Saved;
    let report = Command::Divergences(DivergenceCommand::Report(Box::new(tail)));
    assert!(world.by("otto", report.clone()).is_err());
    world.by("ada", report).unwrap();
    let steer = |order| {
        Command::Divergences(DivergenceCommand::Steer {
            id: 1,
            shard: group("jobs/1"),
            order,
        })
    };
    world.by("otto", steer(DivergenceOrder::Merge)).unwrap();
    waits(&world.by("otto", steer(DivergenceOrder::Discard)));
    waits(&world.by("otto", steer(DivergenceOrder::Abandon)));
    assert_eq!(world.stored().divergences().iter().count(), 1);
}

#[test]
fn another_policy_for_a_freshest_group_needs_the_approvals_of_accepting_a_loss() {
    let mut world = governed();
    world.raise(3);
    let rule = require(Action::ForcedTransfer, 1);
    world.change("ada", rule).unwrap();
    let spec = |answers, weight| GroupSpec {
        policy: ElectionPolicy::Freshest {
            answers_min: Some(answers),
        },
        weight,
        ..plain()
    };
    world.create("db", spec(2, 1));
    let update = |spec| Command::UpdateGroup {
        group: group("db"),
        spec,
        expected: None,
    };
    world.by("otto", update(spec(2, 5))).unwrap();
    waits(&world.by("otto", update(spec(1, 5))));
    let mut elsewhere = spec(2, 5);
    elsewhere.require.insert("host".into(), "stale".into());
    waits(&world.by("otto", update(elsewhere)));
    let node_role = grant("tester", role(AccessRole::Node, ""));
    world.change("ada", node_role).unwrap();
    let voter = world.open("n1");
    world.contend(voter, "db");
    assert_eq!(world.group("db").holder(), None);
    waits(&world.by("otto", Command::RevokeSession { session: voter.id }));
}

#[test]
fn every_setting_but_a_preference_needs_the_approvals_of_a_forced_transfer() {
    let mut world = governed();
    world.raise(3);
    let rule = require(Action::ForcedTransfer, 1);
    world.change("ada", rule).unwrap();
    let mut update = |change: fn(&mut GroupSpec)| {
        let mut spec = world.group("jobs/1").spec.as_ref().clone();
        change(&mut spec);
        let update = Command::UpdateGroup {
            group: group("jobs/1"),
            spec,
            expected: None,
        };
        world.by("otto", update)
    };
    waits(&update(|it| it.readiness ^= true));
    waits(&update(|it| it.prepare_deadline_ms += 1));
    waits(&update(|it| it.handover_deadline_ms += 1));
    waits(&update(|it| it.cooldown_max_ms += 1));
    waits(&update(|it| it.depose_window_ms += 1));
    waits(&update(|it| it.require = [("a".into(), "b".into())].into()));
    waits(&update(|it| {
        it.prefer.push(("quorate/paused".into(), "true".into()));
    }));
    update(|it| it.prefer.push(("a".into(), "b".into()))).unwrap();
    update(|it| it.weight += 1).unwrap();
    update(|it| it.spread ^= true).unwrap();
    update(|it| it.minimum_tenure_ms += 1).unwrap();
}

#[test]
fn the_logins_of_a_restored_copy_are_void_in_the_original() {
    let mut world = governed();
    world.raise(3);
    let restore = crate::Restore {
        ttl_ms_longest: 0,
        drift: quorate_types::DriftBound::default(),
    };
    let copy = world.state.clone().restored(&restore);
    let later = grant("newcomer", role(AccessRole::Viewer, ""));
    world.change("ada", later).unwrap();
    let revision = copy.auth().revision();
    assert!(copy.auth().accepts_token_of("amy", revision));
    assert!(!world.state.auth().accepts_token_of("amy", revision));
}

#[test]
fn a_restore_reuses_no_number_of_a_change() {
    let mut world = governed();
    world.raise(3);
    let restore = crate::Restore {
        ttl_ms_longest: 0,
        drift: quorate_types::DriftBound::default(),
    };
    let restored = world.state.clone().restored(&restore);
    let lost = waits(&world.by("otto", delete("jobs/1")));
    world.adopt(restored);
    world.catch_up();
    assert!(waits(&world.by("otto", delete("jobs/1"))) > lost);
    let unknown = Rejection::UnknownChange { change: lost };
    assert_eq!(world.approve("amy", lost), Err(unknown));
}

#[test]
fn a_vacant_group_gets_no_other_spec_without_the_approvals_of_a_forced_transfer() {
    let mut world = governed();
    let (action, rule) = (Action::DeleteGroup, None);
    for change in [
        AccessChange::Require { action, rule },
        require(Action::ForcedTransfer, 1),
    ] {
        world.change("ada", change).unwrap();
    }
    world.raise(3);
    let update = Command::UpdateGroup {
        group: group("jobs/1"),
        spec: GroupSpec {
            policy: ElectionPolicy::Freshest {
                answers_min: Some(9),
            },
            ..plain()
        },
        expected: None,
    };
    waits(&world.by("otto", update));
    waits(&world.by("otto", delete("jobs/1")));
}

#[test]
fn a_waiting_change_does_not_outlive_its_group() {
    let mut world = governed();
    world.raise(3);
    let create = || Command::CreateGroups {
        groups: vec![(group("jobs/9"), GroupSpec::default())],
    };
    world.by("otto", create()).unwrap();
    let [first, second] = ["otto", "ada"].map(|by| waits(&world.by(by, delete("jobs/9"))));
    world.approve("amy", first).unwrap();
    world.approve("abe", first).unwrap();
    world.by("otto", create()).unwrap();
    assert_eq!(
        world.approve("amy", second),
        Err(Rejection::UnknownChange { change: second })
    );
}

#[test]
fn other_required_labels_need_the_approvals_of_a_drain() {
    let mut world = governed();
    world.raise(3);
    world.change("ada", require(Action::Drain, 1)).unwrap();
    let update = |spec| Command::UpdateGroup {
        group: group("jobs/1"),
        spec,
        expected: None,
    };
    let mut spec = GroupSpec {
        weight: 2,
        ..plain()
    };
    world.by("otto", update(spec.clone())).unwrap();
    spec.require.insert("zone".into(), "nowhere".into());
    waits(&world.by("otto", update(spec)));
}

#[test]
fn no_handover_is_revoked_within_a_second_while_forced_transfers_need_approvals() {
    let mut world = governed();
    world.raise(3);
    let spec = GroupSpec {
        handover_deadline_ms: 1,
        handover_overdue: OverduePolicy::Revoke,
        ..plain()
    };
    world.create("hasty", spec);
    let rule = require(Action::ForcedTransfer, 1);
    world.change("ada", rule).unwrap();
    let node_role = grant("tester", role(AccessRole::Node, ""));
    world.change("ada", node_role).unwrap();
    let [holder, _] = ["n1", "n2"].map(|name| {
        let session = world.open(name);
        world.contend(session, "hasty");
        session
    });
    let drain = Command::AdmitNode {
        node: node("n1"),
        admission: quorate_types::NodeAdmission::Draining,
    };
    world.apply(drain).unwrap();
    world.advance(999);
    world.check("hasty", quorate_types::Phase::Draining, Some(holder));
    world.advance(1);
    world.check("hasty", quorate_types::Phase::Revoking, Some(holder));
}

#[test]
fn large_changes_count_several_times() {
    let mut world = governed();
    world.raise(3);
    world
        .change("ada", require(Action::ForcedTransfer, 1))
        .unwrap();
    let create = |weight| {
        let spec = GroupSpec {
            weight,
            handover_overdue: OverduePolicy::Revoke,
            handover_deadline_ms: 500,
            ..plain()
        };
        let groups = (0..10_000).map(|it| (group(&format!("big/{it}")), spec.clone()));
        Command::CreateGroups {
            groups: groups.collect(),
        }
    };
    let waits = |it: &Outcome| matches!(it, Err(Rejection::NeedsApproval { .. }));
    let outcomes = (1..=10).map(|weight| world.by("otto", create(weight)));
    let accepted = outcomes.take_while(waits).count();
    assert!((2..10).contains(&accepted), "{accepted}");
    assert!(waits(&world.by("ada", create(1))));
}

#[test]
fn acting_for_anothers_agent_needs_the_approvals_of_operations() {
    let mut world = governed();
    let level = quorate_types::FeatureLevel(3);
    world.apply(Command::RaiseFeatureLevel { level }).unwrap();
    for change in [
        grant("db", role(AccessRole::Node, "")),
        require(Action::Operate, 1),
    ] {
        world.change("ada", change).unwrap();
    }
    let (ttl_ms, node) = (1_000, None);
    world
        .by("db", Command::OpenSession { ttl_ms, node })
        .unwrap();
    let offer = Command::OfferSteps {
        session: world.state.sessions().iter().last().unwrap().key,
        node: node_spec("db").name,
        labels: [].into(),
        commands: ["run".to_owned()].into(),
    };
    waits(&world.by("otto", offer.clone()));
    world.by("db", offer).unwrap();
}

#[test]
fn a_rebalance_lapses_with_its_set() {
    let mut world = governed();
    world.raise(3);
    world.change("ada", require(Action::Operate, 1)).unwrap();
    let set = group("s");
    let create = Command::CreateShards {
        set: set.clone(),
        count: 1,
        spec: Default::default(),
    };
    let steer = |order| Command::SteerShards { order };
    world.by("otto", create.clone()).unwrap();
    let rebalance = quorate_types::ShardOrder::Rebalance { set: set.clone() };
    let change = waits(&world.by("otto", steer(rebalance)));
    let deletion = waits(&world.by("otto", steer(quorate_types::ShardOrder::Delete { set })));
    world.approve("amy", deletion).unwrap();
    world.approve("ada", deletion).unwrap();
    world.by("otto", create).unwrap();
    assert_eq!(
        world.approve("amy", change),
        Err(Rejection::UnknownChange { change })
    );
}

#[test]
fn a_revocation_lapses_if_another_lease_gets_its_id() {
    let mut world = governed();
    let level = quorate_types::FeatureLevel(3);
    world.apply(Command::RaiseFeatureLevel { level }).unwrap();
    let rule = require(Action::RevokeSession, 1);
    world.change("ada", rule).unwrap();
    let auth_revision = world.state.auth().revision();
    let caller = |user: &str| {
        let user = user.to_owned();
        Some(crate::kv::KvCaller {
            user,
            auth_revision,
        })
    };
    let grant = |user| Command::GrantLease {
        caller: caller(user),
        id: 7,
        ttl_ms: MINUTE,
    };
    let revoke = |user| Command::RevokeLease {
        caller: caller(user),
        id: 7,
    };
    world.by("abe", grant("abe")).unwrap();
    let change = waits(&world.by("otto", revoke("otto")));
    world.by("abe", revoke("abe")).unwrap();
    world.by("ada", grant("ada")).unwrap();
    assert_eq!(
        world.approve("amy", change),
        Err(Rejection::UnknownChange { change })
    );
    assert_eq!(world.state.sessions().count(), 1);
}

#[test]
fn a_plan_is_refused_if_its_approvers_would_not_see_all_commands() {
    use quorate_types::{
        NodeName, OperationPlan, OperationStage, OperationStep, StepCondition, StepPlace,
    };

    let mut world = governed();
    world.raise(3);
    world.change("ada", require(Action::Operate, 1)).unwrap();
    let step = |number: usize| OperationStep {
        on: StepPlace::Node(NodeName::new("n1").unwrap()),
        run: "note".into(),
        arguments: vec![format!("{number:01000}")],
        after: StepCondition::Nothing,
    };
    let start = |steps: usize| Command::StartOperation {
        plan: OperationPlan {
            title: "padded".into(),
            stages: vec![OperationStage {
                steps: (0..steps).map(step).collect(),
                ..OperationStage::default()
            }],
            ..OperationPlan::default()
        },
    };
    waits(&world.by("otto", start(200)));
    let refusal = world.by("otto", start(400)).unwrap_err().to_string();
    assert!(refusal.contains("approvers must see"), "{refusal}");
}
