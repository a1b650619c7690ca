//! A change of members while only the leaving one keeps up. Random runs rarely lose the leader at
//! that moment.

use quorate_types::{DataId, GroupName, ShardId, ShardLeader};

use super::*;

#[derive(Debug, Default)]
struct Counter(DataPosition);

impl ReplicaLog for Counter {
    fn data_id(&self) -> DataId {
        DataId(1)
    }

    fn position(&self) -> DataPosition {
        self.0
    }

    fn begin(&mut self, token: FencingToken) -> io::Result<()> {
        (self.0.token, self.0.offset) = (token, self.0.offset + 1);
        Ok(())
    }

    fn take_slots(&mut self, _: Slots, _: &Self) -> io::Result<()> {
        unreachable!("nothing splits here")
    }

    fn confirmed(&self) -> Revision {
        Revision::ZERO
    }

    fn store_confirmed(&mut self, _: Revision) -> io::Result<()> {
        Ok(())
    }
}

fn write(core: &mut ReplicaCore<Counter>) -> DataPosition {
    let append = |log: &mut Counter| {
        log.0.offset += 1;
        Ok(())
    };
    core.write(0, append).unwrap().unwrap()
}

#[test]
fn the_next_set_must_have_earlier_writes_to_be_confirmed_and_later_ones_to_acknowledge() {
    let [leader, leaving, staying] = ["a", "b", "c"].map(|it| Member {
        node: NodeName::new(it).unwrap(),
        data: DataId(1),
    });
    let shard = ShardKey {
        name: GroupName::new("s/0000").unwrap(),
        id: ShardId(1),
    };
    let mut assignment = Assignment::new(shard, Slots { from: 0, to: 1 });
    let next = ReplicaSet::new(vec![leader.clone(), staying.clone()], 1);
    assignment.set = ReplicaSet::new(vec![leader.clone(), leaving.clone(), staying.clone()], 1);
    assignment.change = Some(SetChange::Members(next));
    assignment.leader = Some(ShardLeader::new(
        leader.node.clone(),
        FencingToken(5),
        Vec::new(),
    ));
    (assignment.role, assignment.standing) = (ReplicaRole::Following, Some(DataId(1)));
    let mut core = ReplicaCore::new(leader.node, Counter::default());
    core.assign(assignment).unwrap();
    let (joined, earlier) = (core.log().position(), write(&mut core));
    assert!(!core.is_prepared());
    core.note_follower(&leaving, earlier);
    core.note_follower(&staying, joined);
    assert!(!core.is_prepared(), "only the leaving member has the write");
    let later = write(&mut core);
    core.note_follower(&leaving, later);
    core.note_follower(&staying, earlier);
    assert!(core.is_prepared());
    assert_eq!(core.acknowledged(), Some(earlier));
    core.note_follower(&staying, later);
    assert_eq!(core.acknowledged(), Some(later));
}
