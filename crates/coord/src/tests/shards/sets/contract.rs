//! Standing again, fixed slots, and the shard that a poll names.

use super::*;

impl Stores {
    fn stand_at(&mut self, session: SessionKey, endpoint: &str, priority: i32) {
        let mut spec = ContenderSpec {
            priority,
            ..ContenderSpec::default()
        };
        spec.configuration.endpoints = vec![endpoint.to_owned()];
        let (shard, data) = (self.key(LOWER), DataId(session.id.0));
        self.report(session, ReplicaReport::Stand { shard, data, spec });
    }

    fn routed_endpoints(&self, name: &str) -> Vec<String> {
        let route = self.world.state.shard_reader().route(&group(LOWER));
        let mut replicas = route.unwrap().replicas.into_iter();
        replicas.find(|(it, _)| *it == node(name)).unwrap().1
    }

    fn fix_slots(&mut self, is_fixed: bool) {
        let set = group("s");
        let mut spec = self.world.state.shards().labelled_spec(&set).unwrap();
        spec.set_fixed_slots(is_fixed);
        self.steer(ShardOrder::Change { set, spec });
        self.run(4);
    }
}

#[test]
fn follower_that_stands_again_changes_its_route_from_level_4_on() {
    let mut stores = Stores::new(&["a", "b", "c"], 1);
    let follower = stores.followers()[0];
    stores.stand_at(stores.sessions[follower], "new:1", 0);
    assert_eq!(stores.routed_endpoints(follower), [""; 0]);

    stores.world.raise(4);
    let (before, token) = (
        stores.world.state.revision(),
        stores.world.group(LOWER).token_last,
    );
    stores.stand_at(stores.sessions[follower], "new:1", 0);
    assert_eq!(stores.routed_endpoints(follower), ["new:1"]);
    let (set, shards) = (group("s"), stores.world.state.shard_reader());
    assert_eq!(shards.shards_changed_after(&set, before).count(), 1);
    assert_eq!(stores.world.group(LOWER).phase, Phase::Active);
    assert_eq!(stores.world.group(LOWER).token_last, token);

    let before = stores.world.state.revision();
    stores.stand_at(stores.sessions[follower], "new:1", 0);
    assert_eq!(stores.world.state.revision(), before, "a repetition");
}

#[test]
fn leader_with_new_endpoints_publishes_them_in_a_new_tenure() {
    let mut stores = Stores::at_level_4(&["a"]);
    let leader = stores.leader(LOWER);
    stores.stand_at(leader, "new:1", 0);
    assert_eq!(stores.world.group(LOWER).phase, Phase::Revoking);
    stores.world.release(leader, LOWER, None);
    stores.run(20);
    let route = stores.world.state.shard_reader().route(&group(LOWER));
    assert_eq!(route.unwrap().leader.unwrap().endpoints, ["new:1"]);

    stores.stand_at(leader, "new:1", 5);
    let led = stores.world.group(LOWER);
    assert_eq!(
        (led.phase, led.contenders[&leader.id].priority),
        (Phase::Active, 5)
    );
}

#[test]
fn set_with_fixed_slots_is_neither_split_nor_merged() {
    for (fixed_at, split_at) in [(4, 4), (4, 5), (5, 5)] {
        check_fixed_slots(fixed_at, split_at);
    }
}

fn check_fixed_slots(fixed_at: u32, split_at: u32) {
    let mut stores = Stores::new(&["a", "b", "c"], 2);
    stores.world.raise(fixed_at);
    stores.fix_slots(true);
    stores.world.raise(split_at);
    let shard = group(LOWER);
    let orders = [
        ShardOrder::Split {
            shard: shard.clone(),
        },
        ShardOrder::Merge { shard },
    ];
    for order in orders.clone() {
        let refused = stores.world.apply(Command::SteerShards { order });
        assert!(refused.unwrap_err().to_string().contains("fixed slots"));
    }
    stores.fix_slots(false);
    for order in orders {
        stores.clone().steer(order);
    }
}

#[test]
fn tenure_names_its_shard_only_in_its_own_incarnation() {
    let stores = Stores::new(&["a"], 1);
    let mut tenure = stores.world.group(LOWER).tenure_key().unwrap();
    let shards = stores.world.state.shard_reader();
    assert_eq!(shards.shard_id(&tenure), Some(stores.key(LOWER).id));
    tenure.incarnation = Revision(tenure.incarnation.0 - 1);
    assert_eq!(shards.shard_id(&tenure), None);
}
