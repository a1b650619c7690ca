//! Explains in words who leads a group and why, and shows the contract's table.

use quorate_coord as coord;
use quorate_types::{
    Action, Cause, ClusterMode, ClusterTime, GroupName, NodeAdmission, NodeName, Phase,
};
use quorate_wire::api;

use crate::history::History;
use crate::publish::Version;

/// Explains who leads a group, or why nobody does.
pub(super) fn explain(
    version: &Version,
    dates: &History,
    name: &GroupName,
) -> Option<api::Explanation> {
    let state = &version.state;
    let group = state.group(name)?;
    let found = coord::Explanation {
        now: version.cluster_time_now(),
        ..state.group_reader().explain(name)?
    };
    let block = state.group_reader().poll_block(group);
    let tenure = found.tenure.as_ref();
    let mut contenders = Vec::new();
    if let Some(holder) = tenure.and_then(|tenure| tenure.holder)
        && let Some(contender) = group.contenders.get(&holder)
        && let Some(node) = tenure.and_then(|tenure| tenure.node.clone())
    {
        contenders.push(api::ContenderVerdict {
            session: holder,
            node,
            priority: contender.priority,
            holder: true,
            eligible: true,
            verdict: reason(state, group, &found),
            cooldown_left_ms: 0,
        });
    }
    let successor = tenure.and_then(|tenure| tenure.successor.as_ref());
    for other in &found.others {
        let cooldown = found
            .cooldowns
            .iter()
            .find(|cooldown| cooldown.node == other.node);
        let verdict = match &other.excluded {
            _ if successor.is_some_and(|successor| successor.session == other.session) => {
                "it is the chosen successor".to_owned()
            }
            None | Some(coord::Exclusion::HeldLast) if found.phase == Phase::Polling => {
                let asked = group
                    .tenure
                    .as_ref()
                    .and_then(|it| it.asked.get(&other.session));
                match asked.copied().flatten() {
                    Some(position) => format!("it answered the poll with position {}", position.0),
                    None => "it has not answered the poll".to_owned(),
                }
            }
            None if group.tenure.is_none() && state.group_reader().awaits_split(group) => {
                "it waits for the split to finish".to_owned()
            }
            Some(coord::Exclusion::Outranked { .. } | coord::Exclusion::HolderStays { .. })
                if matches!(
                    state.nodes().outage_of(&other.node),
                    Some(coord::Outage::Unhealthy(_))
                ) =>
            {
                "its health command fails".to_owned()
            }
            Some(exclusion) => excluded(exclusion, found.now),
            None => "it is about to be elected".to_owned(),
        };
        contenders.push(api::ContenderVerdict {
            session: other.session,
            node: other.node.clone(),
            priority: other.priority,
            holder: false,
            eligible: matches!(
                other.excluded,
                None | Some(
                    coord::Exclusion::Outranked { .. } | coord::Exclusion::HolderStays { .. }
                )
            ),
            verdict,
            cooldown_left_ms: cooldown.map_or(0, |cooldown| cooldown.until.ms_since(found.now)),
        });
    }
    // Cluster time skips outages. Clients subtract these times, so they get a clock that does not.
    let now_ms = crate::clock::wall().0;
    let age_ms = |at| now_ms - dates.unix_ms(version, at, now_ms);
    let ages = found.history.iter().map(|past| age_ms(past.granted_at));
    let clock_ms = ages.fold(found.now.0, u64::max);
    let history = found.history.iter().rev().map(|past| api::PastTenure {
        number: past.number,
        token: past.token,
        node: past.node.clone(),
        began_ms: clock_ms.saturating_sub(age_ms(past.granted_at)),
        ended_ms: clock_ms.saturating_sub(age_ms(past.ended_at)),
        cause: past.cause,
        revoked_for: past.revoked_for,
        fault_reports: past.reports.iter().cloned().collect(),
    });
    let way_out = block.as_ref().map(|_| {
        format!(
            "if the missing data does not return, `quorate accept-loss {name}` shows the way out"
        )
    });
    let way_out = way_out.or_else(|| {
        let mut nodes = (group.contenders.keys()).filter_map(|it| state.session(*it)?.node.as_ref());
        let node = nodes.find(|it| found.phase == Phase::Vacant && state.nodes().is_drained_by_step(it))?;
        Some(format!(
            "a step keeps `{node}` drained; if it runs and has its data, `quorate node undrain {node}` lets it lead"
        ))
    });
    let held = held_handover(state, group);
    let degraded = (state.overload().mode() == ClusterMode::Degraded).then(|| {
        "the cluster is degraded, so handovers for priority or spreading wait; see `quorate overload`".to_owned()
    });
    let set = state.shard_reader().membership(name).map(|membership| {
        let nodes = membership.set.members.iter().map(|it| it.node.as_str());
        let (nodes, acks) = (nodes.collect::<Vec<_>>().join(", "), membership.set.acks);
        let start = membership.starts.last();
        let start = start.map_or_else(String::new, |(_, at)| {
            format!("; the last leader began at {at}")
        });
        format!("the replica set is [{nodes}], and a write needs {acks} besides the leader{start}")
    });
    let reports = tenure.map_or(&[][..], |tenure| &tenure.reports);
    Some(api::Explanation {
        revision: state.revision(),
        state: crate::publish::deltas::group_state(group),
        reason: match &block {
            Some(block) => format!("{}: {}", reason(state, group, &found), poll_block(block)),
            None => reason(state, group, &found),
        },
        contenders,
        pending: pending(group, &found)
            .into_iter()
            .chain(held)
            .chain(sick_holder(state, group))
            .chain(degraded)
            .chain(way_out)
            .chain(set)
            .collect(),
        history: history.collect(),
        cluster_time_ms: clock_ms,
        fault_reports: reports.to_vec(),
        fault_reports_needed: tenure.and_then(|tenure| tenure.reports_needed),
    })
}

/// Why the holder is to be replaced, while that waits.
fn sick_holder(state: &coord::State, group: &coord::Group) -> Option<String> {
    let sickness = state.group_reader().sickness(group);
    let what = match sickness.filter(|_| group.phase == Phase::Active)? {
        coord::Sickness::Failing if state.group_reader().poll_would_wait(group) => {
            "the holder's health command keeps failing; it is replaced once all followers are \
             healthy, and enough for a poll. See `quorate op agents`"
        }
        coord::Sickness::Failing => {
            "the holder's health command keeps failing; it is replaced once a healthy node can \
             take over. See `quorate op agents`"
        }
        coord::Sickness::CutOff => {
            "the holder reaches no follower; it is replaced if enough healthy members outlast \
             their TTL. See `quorate shards list`"
        }
    };
    Some(what.to_owned())
}

/// Why handovers wait for other nodes, and the way out.
fn held_handover(state: &coord::State, group: &coord::Group) -> Option<String> {
    let waits =
        group.phase == Phase::Active && group.pending.is_some() && !group.holder_withdraws();
    let name = &group.key.name;
    let lacks_answers = state.group_reader().poll_would_wait(group);
    if lacks_answers && let Some(node) = state.group_reader().silent_contender(group) {
        Some(format!(
            "handovers wait: `{node}` did not answer the last poll. Mend it and restart it, or use \
             `quorate group transfer {name} --force`"
        ))
    } else if waits && lacks_answers {
        Some(format!(
            "the handover waits: a node that must answer the poll is away, unhealthy or in a step. \
             See `quorate op agents`; `quorate group transfer {name} --force` polls at once, \
             and may leave the group without a leader meanwhile"
        ))
    } else {
        (waits && state.group_reader().awaits_healthy_successor(group)).then(|| {
            "the handover waits: no other open node is known to be healthy, or it lags, or has \
             just failed to prepare. See `quorate op agents` and `quorate shards list`; if a check \
             is broken, reload its agent without `[health]`"
                .to_owned()
        })
    }
}

fn reason(state: &coord::State, group: &coord::Group, found: &coord::Explanation) -> String {
    let Some(tenure) = &found.tenure else {
        return if group.contenders.is_empty() {
            "it has no contenders".to_owned()
        } else if found.now < state.groups().granting_from() {
            let seconds = state
                .groups()
                .granting_from()
                .ms_since(found.now)
                .div_ceil(1_000);
            format!(
                "after a restore, it waits up to {seconds} s for leaders that the snapshot does not know"
            )
        } else {
            "no contender is eligible".to_owned()
        };
    };
    let Some(node) = &tenure.node else {
        return format!(
            "tenure {} polls its contenders for the freshest data",
            tenure.number
        );
    };
    let deposed = group.tenure.as_ref().and_then(|tenure| tenure.revoked_for);
    if deposed == Some(Cause::Deposed) {
        let count = tenure.reports.len();
        return format!(
            "{node} was deposed: {count} contender(s) reported it as faulty; the group waits until it has stopped or its lease has ended"
        );
    }
    let role = match found.phase {
        Phase::Preparing => "is elected and is preparing",
        Phase::Draining => "leads and is handing over",
        Phase::Revoking => "was elected, and must now stop or lose its lease",
        _ => "leads",
    };
    match tenure.won_by.filter(|_| found.phase != Phase::Revoking) {
        Some(by) => format!("{node} {role}: {}", criterion(by)),
        None => format!("{node} {role}"),
    }
}

/// Why a poll elects nobody, and the way out.
pub(super) fn poll_block(block: &coord::PollBlock) -> String {
    use coord::PollBlock;
    let list = |nodes: &[NodeName]| {
        nodes
            .iter()
            .map(NodeName::as_str)
            .collect::<Vec<_>>()
            .join(", ")
    };
    match block {
        PollBlock::Votes {
            counted,
            needed,
            silent,
            wiped,
        } => {
            let mut reason = format!("only {counted} of the {needed} answers that it needs count");
            for (nodes, what) in [
                (silent, "no answer from"),
                (wiped, "a wiped or restarted copy on"),
            ] {
                if !nodes.is_empty() {
                    reason += &format!("; {what} {}", list(nodes));
                }
            }
            reason
        }
        PollBlock::Silent(nodes) => format!("no answer from {}", list(nodes)),
        PollBlock::Behind { released } => {
            format!("nobody has reached position {released}, at which the last leader released it")
        }
        PollBlock::Unelectable(node) => {
            format!("{node} has the newest data, but failed here or lacks a label")
        }
        PollBlock::ChangedAfterSnapshot(node) => format!(
            "{node} knows of changed members, a split or a merge after the restored snapshot, so \
             other nodes or shards may have newer data"
        ),
        PollBlock::TokenAhead(node) => format!(
            "{node} has data of a later token than this cluster's, so an earlier restore had the \
             same epoch; restore again with a higher --epoch"
        ),
        PollBlock::TokenMissing(node) => format!(
            "{node} has the highest offset, but no token; let it answer with one, or stop it"
        ),
        PollBlock::NewAtSnapshot => {
            "it had no copies yet in the restored snapshot, so its data may be on other nodes, or \
             in files with an earlier id, which no poll sees"
                .into()
        }
    }
}

fn criterion(by: coord::Criterion) -> &'static str {
    match by {
        coord::Criterion::Only => "nobody else was eligible",
        coord::Criterion::Ordered => "an order named it",
        coord::Criterion::Succession => "it caught up as the chosen successor",
        coord::Criterion::Position => "its data were the freshest",
        coord::Criterion::Recovery => {
            "too few copies had kept their votes, and its data were the newest that remained"
        }
        coord::Criterion::Priority => "its priority was the highest",
        coord::Criterion::Locality => "its labels matched the preferred ones best",
        coord::Criterion::Load => "its node had the lowest load for its weight",
        coord::Criterion::Hash => "all else was equal, and the hash of group and node decided",
    }
}

fn excluded(exclusion: &coord::Exclusion, now: ClusterTime) -> String {
    match exclusion {
        coord::Exclusion::SessionRevoked => "its session is revoked".to_owned(),
        coord::Exclusion::NotAMember => "its copy is not in the replica set".to_owned(),
        coord::Exclusion::LacksRole => quorate_text::Message::LacksRole.render(),
        coord::Exclusion::Lagging => "its copy lags behind the leader".to_owned(),
        coord::Exclusion::InStep => "a step of an operation needs it to follow".to_owned(),
        coord::Exclusion::Withdrawing => "it has withdrawn".to_owned(),
        coord::Exclusion::NotOpen {
            admission: NodeAdmission::Draining,
        } => "its node is being drained".to_owned(),
        coord::Exclusion::NotOpen { .. } => "its node is cordoned".to_owned(),
        coord::Exclusion::Label { key, value } => format!("its node lacks the label {key}={value}"),
        coord::Exclusion::CoolingDown { until, failures } => {
            format!(
                "it failed here {failures} time(s) in a row and cools down for {} ms more",
                until.ms_since(now)
            )
        }
        coord::Exclusion::TenuresMax { limit } => {
            format!("its node already holds its maximum of {limit} tenures")
        }
        coord::Exclusion::PreparingMax { limit } => {
            format!("its node is already preparing its maximum of {limit} tenures")
        }
        coord::Exclusion::HeldLast => {
            "it held the previous tenure: it is elected only if no other node is as healthy"
                .to_owned()
        }
        coord::Exclusion::Outranked { by } => format!("the holder won: {}", criterion(*by)),
        coord::Exclusion::HolderStays { by } => {
            format!(
                "it would win an election now ({}), but that is too small a gain, or too soon, to move the leadership, or the cluster is degraded",
                criterion(*by)
            )
        }
    }
}

fn pending(group: &coord::Group, found: &coord::Explanation) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(pending) = &found.pending {
        let what = match pending.kind {
            coord::PendingKind::Transfer => "a transfer was ordered",
            coord::PendingKind::NodeDrain => "the holder's node is being drained",
            coord::PendingKind::Withdrawal => "the holder withdrew",
            coord::PendingKind::Spread => "a lighter or higher-ranked node takes over",
            coord::PendingKind::Unhealthy => "the holder's health command keeps failing",
        };
        let part = |word: &str, node: Option<&NodeName>| {
            node.map_or_else(String::new, |node| format!(", {word} {node}"))
        };
        let from = part("from", pending.from.as_ref());
        let to = part("to", pending.to.as_ref());
        lines.push(format!(
            "{what}{from}{to}, {} ms ago",
            found.now.ms_since(pending.since)
        ));
    }
    if let Some(tenure) = &found.tenure {
        if let Some(deadline) = tenure.deadline {
            lines.push(format!(
                "the {:?} phase has {} ms left",
                found.phase,
                deadline.ms_since(found.now)
            ));
        }
        if let Some(successor) = &tenure.successor {
            lines.push(format!("{} is the chosen successor", successor.node));
        }
    }
    if found.phase.is_believed()
        && let Some(tenure) = &found.tenure
    {
        let needed = tenure.reports_needed;
        let needed = needed.map_or_else(String::new, |n| format!(" ({n} reports would depose it)"));
        for report in &tenure.reports {
            lines.push(format!(
                "{} reports the holder as faulty, {} ms ago: {}{needed}",
                report.node,
                found.now.ms_since(ClusterTime(report.at_ms)),
                report.reason,
            ));
        }
    }
    if group.deleting {
        lines.push("the group is deleted once its tenure has ended".to_owned());
    }
    if found.calm_until > found.now {
        lines.push(format!(
            "no voluntary handover for {} ms more",
            found.calm_until.ms_since(found.now)
        ));
    }
    lines
}

/// The actions by which an operator can cause a transition, of those that can need approvals.
fn ordered_by(row: &coord::Transition) -> &'static [Action] {
    match (row.cause, row.to) {
        (Cause::Deleted, _) => &[Action::DeleteGroup],
        (Cause::SessionRevoked, _) => &[Action::RevokeSession],
        (Cause::Ordered, Phase::Revoking) => &[Action::ForcedTransfer],
        (Cause::Ordered, _) if row.from != Phase::Polling => &[Action::Drain],
        _ => &[],
    }
}

/// The table against which `coord` checks every transition, with the approvals that each needs.
pub(super) fn contract(state: &coord::State) -> api::Contract {
    let approval = |row: &coord::Transition| {
        let rules = ordered_by(row).iter().filter_map(|action| {
            let rule = state.access().approval_rule(*action)?;
            Some(format!("{action}: {} from {}", rule.approvals, rule.from))
        });
        rules.collect::<Vec<_>>().join("; ")
    };
    let initiator = |initiator: &coord::Initiator| match initiator {
        coord::Initiator::Holder => "holder",
        coord::Initiator::Contender => "contender",
        coord::Initiator::Operator => "operator",
        coord::Initiator::Leader => "leader of the cluster",
        coord::Initiator::ClusterTime => "cluster time",
        coord::Initiator::Peers => "quorum of contenders",
    };
    let row = |row: &coord::Transition| api::Transition {
        from: row.from,
        to: row.to,
        cause: row.cause,
        initiator: row
            .initiators
            .iter()
            .map(initiator)
            .collect::<Vec<_>>()
            .join(", "),
        requires: row.needs.to_owned(),
        approval: approval(row),
    };
    api::Contract {
        version_min: quorate_types::ContractVersion(*coord::CONTRACT_VERSIONS.start()),
        version_max: quorate_types::ContractVersion(*coord::CONTRACT_VERSIONS.end()),
        transitions: coord::TRANSITIONS.iter().map(row).collect(),
    }
}
