//! Previews name what an order destroys.

use super::*;

impl Stores {
    pub(super) fn losses(&self, order: &ShardOrder) -> String {
        let preview = self.world.state.shard_reader().preview_shards(order);
        preview.unwrap().losses.join("; ")
    }
}

#[test]
fn preview_of_a_rebalance_after_a_restore_names_the_copies_that_it_deletes() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let (rebalance, copy) = (ShardOrder::Rebalance { set: group("s") }, stores.key(LOWER));
    assert_eq!(stores.losses(&rebalance), "");
    let restored = stores.world.state.clone().restored(&Restore {
        ttl_ms_longest: 0,
        drift: DriftBound::default(),
    });
    stores.world.adopt(restored);
    stores.sessions.clear();
    // The shard has moved to this node since the snapshot.
    stores.join("d", vec![copy]);
    let losses = stores.losses(&rebalance);
    assert!(
        losses.contains(&format!("spare copies: {LOWER} on d;")),
        "{losses}"
    );
    assert!(
        losses.ends_with(&format!("no leader: {LOWER} on d")),
        "{losses}"
    );
}

#[test]
fn preview_of_a_change_says_when_a_write_needs_fewer_copies() {
    let stores = Stores::new(&["a", "b", "c"], 1);
    let losses = |replicas| {
        let (_, set) = stores.world.state.shards().sets().next().unwrap();
        let spec = ShardSpec {
            replicas,
            ..set.spec.clone()
        };
        stores.losses(&ShardOrder::Change {
            set: group("s"),
            spec,
        })
    };
    assert!(losses(1).starts_with("W falls from 1 to 0"));
    assert_eq!((losses(2), losses(5)), (String::new(), String::new()));
}
