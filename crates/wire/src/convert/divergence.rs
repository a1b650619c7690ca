//! The calls around divergences.

use quorate_types::{
    Divergence, DivergenceOrder, FencingToken, Revision, TailRange, TailReport, TailState,
    WallTime, WriteCounts,
};

use super::replica::{key, key_to, position, position_to};
use super::{
    Decoded, both_ways, freshness, freshness_to, group_name, mutation, mutation_to, node_name,
    node_name_or_none, not_known, required,
};
use crate::api::{ApiError, DivergenceList, ListDivergences, ReportTail, SteerDivergence};
use crate::proto;

const STATES: [(TailState, i32); 5] = [
    (TailState::Unsaved, proto::TailState::Unsaved as i32),
    (TailState::Saved, proto::TailState::Saved as i32),
    (TailState::Snapshot, proto::TailState::Snapshot as i32),
    (TailState::Resolved, proto::TailState::Resolved as i32),
    (TailState::Dropped, proto::TailState::Dropped as i32),
];
const ORDERS: [(DivergenceOrder, i32); 4] = [
    (
        DivergenceOrder::DryRun,
        proto::DivergenceOrder::DryRun as i32,
    ),
    (DivergenceOrder::Merge, proto::DivergenceOrder::Merge as i32),
    (
        DivergenceOrder::Discard,
        proto::DivergenceOrder::Discard as i32,
    ),
    (
        DivergenceOrder::Abandon,
        proto::DivergenceOrder::Abandon as i32,
    ),
];

fn variant<T: Copy>(table: &[(T, i32)], field: &str, number: i32) -> Decoded<T> {
    let row = table.iter().find(|it| it.1 == number);
    row.map(|it| it.0).ok_or_else(|| not_known(field, number))
}

fn variant_to<T: Copy + PartialEq>(table: &[(T, i32)], variant: T) -> i32 {
    table.iter().find(|it| it.0 == variant).map_or(0, |it| it.1)
}

both_ways!(
    WriteCounts,
    WriteCounts,
    |it| Self {
        merged: it.merged,
        superseded: it.superseded,
        discarded: it.discarded,
        held: it.held
    },
    |it| Self {
        merged: it.merged,
        superseded: it.superseded,
        discarded: it.discarded,
        held: it.held
    }
);

both_ways!(
    TailReport,
    TailReport,
    |it| {
        let range = TailRange {
            fork: position(it.fork),
            end: position(it.end),
            successor: FencingToken(it.successor),
        };
        let mut tail = Self::new(key(it.shard)?, node_name(&it.node)?, range);
        tail.state = variant(&STATES, "state", it.state)?;
        tail.counts = it.counts.unwrap_or_default().try_into()?;
        tail.preview = it.preview.map(TryInto::try_into).transpose()?;
        (tail.path, tail.problem, tail.answered) = (it.path, it.problem, Revision(it.answered));
        tail.ledger_id = it.ledger_id;
        tail
    },
    |it| Self {
        shard: Some(key_to(it.shard)),
        node: it.node.to_string(),
        fork: Some(position_to(it.range.fork)),
        end: Some(position_to(it.range.end)),
        successor: it.range.successor.0,
        state: variant_to(&STATES, it.state),
        path: it.path,
        counts: Some(it.counts.into()),
        preview: it.preview.map(Into::into),
        problem: it.problem,
        answered: it.answered.0,
        ledger_id: it.ledger_id,
    }
);

both_ways!(
    Divergence,
    Divergence,
    |it| {
        let tail = required(it.tail, "tail")?.try_into()?;
        let mut divergence = Self::new(it.id, WallTime(it.found_at_ms), tail);
        if it.order != 0 {
            divergence.order = Some((
                variant(&ORDERS, "order", it.order)?,
                Revision(it.order_revision),
            ));
        }
        divergence
    },
    |it| Self {
        id: it.id,
        found_at_ms: it.found_at.0,
        tail: Some(it.tail.into()),
        order: it.order.map_or(0, |(order, _)| variant_to(&ORDERS, order)),
        order_revision: it.order.map_or(0, |(_, revision)| revision.0),
    }
);

both_ways!(
    ListDivergences,
    ListDivergencesRequest,
    |it| Self::new(freshness(it.freshness), node_name_or_none(&it.node)?),
    |it| Self {
        freshness: freshness_to(it.freshness),
        node: it.node.map(|it| it.to_string()).unwrap_or_default()
    }
);

both_ways!(
    DivergenceList,
    ListDivergencesReply,
    |it| Self::new(
        it.divergences
            .into_iter()
            .map(TryInto::try_into)
            .collect::<Decoded<_>>()?
    ),
    |it| Self {
        divergences: it.divergences.into_iter().map(Into::into).collect()
    }
);

both_ways!(
    ReportTail,
    ReportTailRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        required(it.tail, "tail")?.try_into()?
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        tail: Some(it.tail.into())
    }
);

both_ways!(
    SteerDivergence,
    SteerDivergenceRequest,
    |it| Self::new(
        mutation(it.mutation)?,
        it.id,
        group_name(&it.shard)?,
        variant(&ORDERS, "order", it.order)?
    ),
    |it| Self {
        mutation: mutation_to(it.mutation),
        id: it.id,
        shard: it.shard.to_string(),
        order: variant_to(&ORDERS, it.order)
    }
);
