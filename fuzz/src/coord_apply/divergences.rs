//! Generates the commands about divergences.

use quorate_coord::{Command, DivergenceCommand};
use quorate_types::{
    DivergenceOrder, GroupName, NodeName, Revision, ShardId, ShardKey, TailRange, TailReport,
    TailState,
};

use crate::input::Input;

pub(super) fn command(input: &mut Input<'_>) -> Command {
    let shard = GroupName::new(input.pick(["a/0000", "b/0000"])).expect("a valid name");
    if input.below(2) == 0 {
        let order = input.pick([
            DivergenceOrder::DryRun,
            DivergenceOrder::Merge,
            DivergenceOrder::Discard,
            DivergenceOrder::Abandon,
        ]);
        let id = input.below(3);
        return Command::Divergences(DivergenceCommand::Steer { id, shard, order });
    }
    let shard = ShardKey {
        name: shard,
        id: ShardId(input.below(2)),
    };
    let node = NodeName::new("n1").expect("a valid name");
    let mut tail = TailReport::new(shard, node, TailRange::default());
    tail.state = input.pick([
        TailState::Unsaved,
        TailState::Saved,
        TailState::Snapshot,
        TailState::Resolved,
        TailState::Dropped,
    ]);
    (tail.path, tail.answered) = (input.text(), Revision(input.below(32)));
    Command::Divergences(DivergenceCommand::Report(Box::new(tail)))
}
