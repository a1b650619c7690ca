//! The calls around divergences.

use quorate_types::{
    Divergence, DivergenceOrder, FencingToken, Revision, TailRange, TailReport, TailState,
    WallTime, WriteCounts,
};

use super::{Convert, Decoded, decode, required_field, same_fields, same_variants};
use crate::api::{DivergenceList, ListDivergences, ReportTail, SteerDivergence};
use crate::proto;

same_variants!(
    TailState,
    "state",
    [Unsaved, Saved, Snapshot, Resolved, Dropped],
    other
);
same_variants!(
    DivergenceOrder,
    "order",
    [DryRun, Merge, Discard, Abandon],
    other
);

same_fields! {
    WriteCounts <=> WriteCounts { merged, superseded, discarded, held }
    ListDivergences <=> ListDivergencesRequest { freshness, node }
    DivergenceList <=> ListDivergencesReply { divergences }
    ReportTail <=> ReportTailRequest { mutation, tail }
    SteerDivergence <=> SteerDivergenceRequest { mutation, id, shard, order }
}

required_field!(TailReport, proto::TailReport, "tail");

impl Convert<proto::TailReport> for TailReport {
    fn decode(report: proto::TailReport) -> Decoded<Self> {
        let range = TailRange {
            fork: decode(report.fork)?,
            end: decode(report.end)?,
            successor: FencingToken(report.successor),
        };
        let mut tail = Self::new(decode(report.shard)?, decode(report.node)?, range);
        tail.state = decode(report.state)?;
        tail.path = report.path;
        tail.counts = decode(report.counts.unwrap_or_default())?;
        tail.preview = decode(report.preview)?;
        tail.problem = report.problem;
        tail.answered = Revision(report.answered);
        tail.ledger_id = report.ledger_id;
        Ok(tail)
    }

    fn encode(self) -> proto::TailReport {
        proto::TailReport {
            shard: self.shard.encode(),
            node: self.node.encode(),
            fork: self.range.fork.encode(),
            end: self.range.end.encode(),
            successor: self.range.successor.0,
            state: self.state.encode(),
            path: self.path,
            counts: Some(self.counts.encode()),
            preview: self.preview.encode(),
            problem: self.problem,
            answered: self.answered.0,
            ledger_id: self.ledger_id,
        }
    }
}

impl Convert<proto::Divergence> for Divergence {
    fn decode(found: proto::Divergence) -> Decoded<Self> {
        let mut divergence = Self::new(found.id, WallTime(found.found_at_ms), decode(found.tail)?);
        if found.order != 0 {
            divergence.order = Some((decode(found.order)?, Revision(found.order_revision)));
        }
        Ok(divergence)
    }

    fn encode(self) -> proto::Divergence {
        proto::Divergence {
            id: self.id,
            found_at_ms: self.found_at.0,
            tail: self.tail.encode(),
            order: self.order.map_or(0, |(order, _)| order.encode()),
            order_revision: self.order.map_or(0, |(_, revision)| revision.0),
        }
    }
}
