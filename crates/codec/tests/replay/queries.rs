//! Pins the plans, and the answers of the read-only queries that apply a rule. Queries that only
//! return stored values are covered by the digest.

use std::collections::BTreeSet;

use quorate_coord::{Outage, PlanInput, PollBlock, State};
use quorate_types::{Action, NodeName, Revision, ShardOrder};

use crate::results::Results;
use crate::run::Cluster;

/// Reduces English text to its numbers and numbered names, so that it may be reworded.
fn facts_in(text: Option<String>) -> Option<BTreeSet<String>> {
    let text = text?;
    let words = text.split(|letter: char| !letter.is_alphanumeric());
    let facts = words.filter(|word| word.contains(char::is_numeric));
    Some(facts.map(str::to_owned).collect())
}

/// The kind of a block, its numbers and its nodes.
fn encode_block(block: PollBlock) -> (&'static str, Vec<u64>, Vec<Vec<NodeName>>) {
    match block {
        PollBlock::Votes {
            counted,
            needed,
            silent,
            wiped,
        } => (
            "votes",
            vec![counted as u64, needed as u64],
            vec![silent, wiped],
        ),
        PollBlock::Silent(nodes) => ("silent", vec![], vec![nodes]),
        PollBlock::Behind { released } => ("behind", vec![released], vec![]),
        PollBlock::Unelectable(node) => ("unelectable", vec![], vec![vec![node]]),
        PollBlock::ChangedAfterSnapshot(node) => ("changed", vec![], vec![vec![node]]),
        PollBlock::NewAtSnapshot => ("new", vec![], vec![]),
        PollBlock::TokenAhead(node) => ("token ahead", vec![], vec![vec![node]]),
        PollBlock::TokenMissing(node) => ("token missing", vec![], vec![vec![node]]),
    }
}

fn encode_outage(outage: Outage<'_>) -> (&'static str, &str) {
    match outage {
        Outage::NoAgent => ("no agent", ""),
        Outage::Unhealthy(output) => ("unhealthy", output),
        Outage::NoSession => ("no session", ""),
        Outage::NotChecked => ("not checked", ""),
    }
}

/// Pins the plan of a leader that has just heard from all sessions in doubt, or from none.
pub(crate) fn plan(cluster: &Cluster, has_heard: bool, results: &mut Results<'_>) {
    let state = &cluster.state;
    let heard = state.nodes().sessions_in_doubt().filter(|_| has_heard);
    let plan = state.plan(&PlanInput {
        wall: cluster.wall,
        heard: heard.map(|id| (id, state.cluster_time())).collect(),
    });
    results.pin("plan", &(plan.commands, plan.actions, plan.wake_at));
}

pub(crate) fn pin_answers(cluster: &Cluster, results: &mut Results<'_>) {
    results.pin("needs_planning", &cluster.state.needs_planning());
    plan(cluster, false, results);
    groups(&cluster.state, results);
    sessions(&cluster.state, results);
    nodes(&cluster.state, results);
    operations(cluster, results);
    shards(&cluster.state, results);
    previews(cluster, results);
    permissions(cluster, results);
    approvals(cluster, results);
}

fn groups(state: &State, results: &mut Results<'_>) {
    for group in state.groups().iter() {
        let name = &group.key.name;
        results.pin("explain", &state.group_reader().explain(name));
        let block = state.group_reader().poll_block(group).map(encode_block);
        results.pin("poll_block", &(name, block));
        let waits = (
            state.group_reader().poll_would_wait(group),
            state.group_reader().silent_contender(group),
            state.group_reader().awaits_healthy_successor(group),
            state.group_reader().awaits_split(group),
        );
        results.pin("what a group waits for", &(name, waits));
        let blocked = state.group_reader().blocked_groups(name).map(|all| {
            let encoded = all.into_iter().map(|one| {
                let block = encode_block(one.block);
                (one.group, block, one.survivor, one.awaited)
            });
            encoded.collect::<Vec<_>>()
        });
        results.pin("blocked_groups", &blocked);
    }
    results.pin(
        "spreading",
        &(
            state.groups().spreading(),
            state.group_reader().spread_ahead(8),
        ),
    );
}

fn sessions(state: &State, results: &mut Results<'_>) {
    results.pin_all("sessions_in_doubt", state.nodes().sessions_in_doubt());
    for session in state.sessions().iter() {
        let id = session.key.id;
        results.pin("standing", &(id, state.group_reader().standing(id)));
        results.pin(
            "replica_standing",
            &(id, state.shard_reader().replica_standing(id)),
        );
        results.pin("orders_for", &(id, state.operations().orders_for(id)));
        results.pin(
            "is_ownerless",
            &(id, state.nodes().is_ownerless(session.key)),
        );
        let shards = state.shard_reader().shards_for(session.key, Revision::ZERO);
        let shards = shards.map(|all| (all.hosted, all.others, all.count, all.revision));
        results.pin("shards_for", &(id, shards));
    }
}

fn nodes(state: &State, results: &mut Results<'_>) {
    let mut names: BTreeSet<_> = state
        .sessions()
        .nodes()
        .map(|node| &node.spec.name)
        .collect();
    names.extend(state.agents().known().map(|(name, _)| name));
    for name in names {
        let outage = state.nodes().outage_of(name).map(encode_outage);
        results.pin("outage_of", &(name, outage));
        results.pin("is_unheard", &(name, state.nodes().is_unheard(name)));
        results.pin(
            "service_start",
            &(name, state.sessions().service_start(name)),
        );
        results.pin(
            "is_drained_by_step",
            &(name, state.nodes().is_drained_by_step(name)),
        );
    }
}

fn operations(cluster: &Cluster, results: &mut Results<'_>) {
    let state = &cluster.state;
    results.pin("ordered_at", &state.operations().ordered_at());
    for (number, _) in state.operations().iter() {
        let texts = state
            .operation_reader()
            .steps_wait_for(number, (state.cluster_time(), cluster.wall));
        results.print("texts of steps_wait_for", &texts);
        results.pin_all("steps_wait_for", texts.into_iter().map(facts_in));
    }
}

fn shards(state: &State, results: &mut Results<'_>) {
    results.pin("shards_moving", &state.shards().moving_count());
    for (set, health) in state.shard_reader().shard_health(state.cluster_time()) {
        let counts = (health.leaderless, health.under_replicated, health.stuck);
        results.pin("shard_health", &(set, counts));
        results.pin(
            "awaits_placement",
            &(set, state.shards().awaits_placement(set)),
        );
        let known = Revision(state.revision().0.saturating_sub(8));
        results.pin_all(
            "shards_changed_after",
            state.shard_reader().shards_changed_after(set, known),
        );
    }
    for (name, shard) in state.shard_reader().iter() {
        results.pin("route", &state.shard_reader().route(name));
        results.pin(
            "replicas_needed",
            &(name, state.shards().replicas_needed(shard)),
        );
        let text = state.shard_reader().shard_waits_for(name, shard);
        results.print("text of shard_waits_for", &text);
        results.pin("shard_waits_for", &(name, facts_in(text)));
        let status = |replica| state.shard_reader().replica_status(name, replica);
        results.pin_all("replica_status", shard.replicas.iter().map(status));
    }
}

/// Previews one order, because each runs the planner.
fn previews(cluster: &Cluster, results: &mut Results<'_>) {
    let state = &cluster.state;
    let shard = cluster.pick(4, state.shard_reader().iter());
    let host = cluster.pick(5, state.shards().hosts());
    let (Some((name, shard)), Some((node, _))) = (shard, host) else {
        return;
    };
    let (set, to) = (shard.set.clone(), node.clone());
    let from = cluster.pick(6, shard.wanted()).unwrap_or(node).clone();
    let shard = || name.clone();
    let orders = [
        ShardOrder::Move {
            shard: shard(),
            from,
            to,
        },
        ShardOrder::Rebalance { set: set.clone() },
        ShardOrder::Drain { node: node.clone() },
        ShardOrder::Fill { node: node.clone() },
        ShardOrder::Split { shard: shard() },
        ShardOrder::Merge { shard: shard() },
        ShardOrder::Delete { set },
    ];
    let order = cluster.pick(7, orders).unwrap();
    let preview = state.shard_reader().preview_shards(&order);
    let preview = preview.map(|preview| (preview.moves, facts_in(preview.effect)));
    results.pin("preview_shards", &(&order, preview));
    let allowed = |user| state.policy().allow_preview(user, &order);
    results.pin_all("allow_preview", cluster.users.iter().map(allowed));
}

/// Asks for one user's permissions: everywhere, and on one group.
fn permissions(cluster: &Cluster, results: &mut Results<'_>) {
    let state = &cluster.state;
    results.pin("is_guarded", &state.access().is_guarded());
    let Some(user) = cluster.pick(8, &cluster.users) else {
        return;
    };
    let group = cluster.pick(9, state.groups().iter());
    let scope = group.map(|group| state.policy().scope_of(&group.key.name));
    for on in [None, Some(""), scope.as_deref()] {
        let allowed = ACTIONS.map(|action| state.roles().allow(user, action, on));
        results.pin("allow", &(user, on, allowed));
    }
    let allowed = |session: &quorate_coord::Session| state.nodes().allow_session(user, session.key);
    results.pin_all("allow_session", state.sessions().iter().map(allowed));
    let on = scope.as_deref().unwrap_or_default();
    let serves = |(node, _)| (node, state.nodes().may_agent_serve(node, on));
    results.pin_all("may_agent_serve", state.agents().known().map(serves));
}

fn approvals(cluster: &Cluster, results: &mut Results<'_>) {
    let state = &cluster.state;
    results.pin(
        "approval_rule",
        &ACTIONS.map(|action| state.access().approval_rule(action)),
    );
    for (number, waiting) in state.access().waiting_changes(state.cluster_time()) {
        let has_lapsed = state.policy().has_lapsed(number, waiting, cluster.wall);
        results.pin("has_lapsed", &(number, has_lapsed));
        results.pin(
            "valid_approvers",
            &(number, state.policy().valid_approvers(waiting)),
        );
        results.pin(
            "current_rule",
            &(number, state.policy().current_rule(waiting)),
        );
        results.pin(
            "describe_change",
            &state.audit_reader().describe_change(&waiting.change),
        );
    }
    results.pin(
        "record_expired_before",
        &state.record().expired_before(cluster.wall),
    );
}

/// The actions of level 3. `Action::all` may grow.
const ACTIONS: [Action; 19] = [
    Action::View,
    Action::Contend,
    Action::CreateGroup,
    Action::UpdateGroup,
    Action::DeleteGroup,
    Action::Transfer,
    Action::ForcedTransfer,
    Action::AbortTransfer,
    Action::Rebalance,
    Action::AdmitNode,
    Action::Drain,
    Action::RevokeSession,
    Action::Approve,
    Action::TransferLeader,
    Action::ChangeMembers,
    Action::RemoveMember,
    Action::Reshape,
    Action::ChangeAccess,
    Action::Operate,
];
