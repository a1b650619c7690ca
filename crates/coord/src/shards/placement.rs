//! Which nodes are to host which shards: a pure function, with as few moves as possible.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_types::stable_hash;

/// How far apart nodes may be before anything moves for balance alone: this part of the average.
const UNEVEN_PART: u64 = 10;

/// A node, as far as placement needs it.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    /// How much it can carry, next to the others.
    pub(crate) weight: u32,
    /// Nodes with the same number share the value of the label by which replicas are spread.
    pub(crate) value: usize,
    /// How many replicas of other sets it has.
    pub(crate) elsewhere: u64,
    /// Whether it may get replicas.
    pub(crate) is_open: bool,
    /// Whether it is to lose those that it has.
    pub(crate) is_lost: bool,
    /// Whether it is lost for good, so that even data that only it has cannot be waited for.
    pub(crate) is_gone: bool,
    /// Whether a copy to it has stalled, so that it gets only what no other node can host.
    pub(crate) is_stalled: bool,
    /// Whether it keeps crashing, so that it has only what no steady node can host.
    pub(crate) is_flapping: bool,
}

/// A shard, with its nodes by their places.
#[derive(Clone, Debug, Default)]
pub(crate) struct Placed {
    /// How much it adds to a node's load.
    pub(crate) load: u32,
    /// The nodes that are to host it.
    pub(crate) nodes: Vec<usize>,
    /// Nodes that have its data, but are not to keep it. They come first for a new replica.
    pub(crate) spare: Vec<usize>,
    /// Spare nodes that take the place of absent ones at once.
    pub(crate) standby: Vec<usize>,
    /// Nodes that have not loaded it yet, so that choosing others costs no copy.
    pub(crate) empty: Vec<usize>,
    /// Nodes that are loading it. Moving that for balance would throw their progress away.
    pub(crate) loading: Vec<usize>,
    /// Nodes whose copy lags behind the leader.
    pub(crate) lagging: Vec<usize>,
    /// Nodes whose copy has made no progress for too long.
    pub(crate) stalled: Vec<usize>,
    /// Nodes that cannot get it now.
    pub(crate) barred: Vec<usize>,
    /// Whether it stays where it is, as long as its nodes are not gone.
    pub(crate) stays: bool,
}

/// The load of all nodes while shards are placed.
struct Plan<'a> {
    places: &'a [Place],
    load: Vec<u64>,
}

impl Plan<'_> {
    /// Whether a shard's replica may be on `to` once that of `from` is gone.
    fn fits(&self, shard: &Placed, to: usize, from: Option<usize>) -> bool {
        let value = self.places[to].value;
        let mut others = shard.nodes.iter().filter(|node| Some(**node) != from);
        !shard.barred.contains(&to)
            && !shard.stalled.contains(&to)
            && !others.any(|node| *node == to || self.places[*node].value == value)
    }

    /// The node's load for its weight, to be compared only.
    fn relative(&self, node: usize) -> u128 {
        (u128::from(self.load[node]) << 32) / u128::from(self.places[node].weight)
    }

    /// The node's replicas of other sets for its weight, to be compared only.
    fn elsewhere(&self, node: usize) -> u128 {
        (u128::from(self.places[node].elsewhere) << 32) / u128::from(self.places[node].weight)
    }

    fn move_replica(&mut self, shard: &mut Placed, from: usize, to: usize) {
        self.load[from] -= u64::from(shard.load);
        self.load[to] += u64::from(shard.load);
        let place = shard.nodes.iter_mut().find(|node| **node == from);
        *place.expect("it hosts the shard") = to;
    }

    /// The open node for a new replica of a shard. Who has the data already comes first, then
    /// the least loaded. Ties differ for each shard, so that many nodes take over from a lost one.
    fn best_for(&self, number: usize, shard: &Placed, from: Option<usize>) -> Option<usize> {
        let open = (0..self.places.len()).filter(|node| self.places[*node].is_open);
        let fitting = open.filter(|node| self.fits(shard, *node, from));
        fitting.min_by_key(|node| {
            let numbers = [number as u64, *node as u64];
            let tie = stable_hash(numbers.into_iter().flat_map(u64::to_le_bytes));
            let load = (self.relative(*node), self.elsewhere(*node));
            let (place, is_new) = (&self.places[*node], !shard.spare.contains(node));
            (place.is_flapping, is_new, place.is_stalled, load, tie)
        })
    }

    /// Whether both nodes together are more even after a move.
    fn evens_out(&self, from: usize, to: usize, moved: u32) -> bool {
        let weight = |node: usize| u128::from(self.places[node].weight);
        let (load, moved) = (|node: usize| u128::from(self.load[node]), u128::from(moved));
        (2 * load(to) + moved) * weight(from) + moved * weight(to) < 2 * load(from) * weight(to)
    }
}

/// Places the shards: replaces lost nodes, adds missing replicas and drops those too many, then evens
/// out. Small differences stay, unless `is_thorough`.
pub(crate) fn place(places: &[Place], shards: &mut [Placed], replicas: usize, is_thorough: bool) {
    let mut plan = Plan {
        places,
        load: vec![0; places.len()],
    };
    for shard in &*shards {
        for node in &shard.nodes {
            plan.load[*node] += u64::from(shard.load);
        }
    }
    for (number, shard) in shards.iter_mut().enumerate() {
        let is_lost = |at: &usize| {
            let (place, before) = (&places[shard.nodes[*at]], &shard.nodes[..*at]);
            let is_doubled = before.iter().any(|it| places[*it].value == place.value);
            let is_stalled = shard.stalled.contains(&shard.nodes[*at]);
            place.is_gone || !shard.stays && (place.is_lost || is_doubled || is_stalled)
        };
        let lost = (0..shard.nodes.len()).filter(is_lost);
        for at in lost.collect::<Vec<_>>() {
            let from = shard.nodes[at];
            // Without another node the replica stays, and with it the data.
            if let Some(to) = plan.best_for(number, shard, Some(from)) {
                plan.move_replica(shard, from, to);
            }
        }
        for from in shard.nodes.clone() {
            if places[from].is_flapping
                && !shard.stays
                && let Some(to) = plan.best_for(number, shard, Some(from))
                && !places[to].is_flapping
            {
                plan.move_replica(shard, from, to);
            }
        }
        for to in shard.standby.clone() {
            let mut absent = shard.nodes.iter().filter(|it| !places[**it].is_open);
            if let Some(&from) = absent.find(|it| plan.fits(shard, to, Some(**it))) {
                plan.move_replica(shard, from, to);
            }
        }
        while shard.nodes.len() < replicas
            && let Some(to) = plan.best_for(number, shard, None)
        {
            plan.load[to] += u64::from(shard.load);
            shard.nodes.push(to);
        }
        // Fewer are asked for than before.
        while shard.nodes.len() > replicas && !shard.stays {
            let burden = |at: &usize| {
                let node = shard.nodes[*at];
                let (place, is_empty) = (&places[node], shard.empty.contains(&node));
                let is_unfit = !place.is_open || place.is_flapping || shard.lagging.contains(&node);
                (place.is_lost, is_unfit, is_empty, plan.relative(node))
            };
            let most = (0..shard.nodes.len()).max_by_key(burden);
            let from = shard
                .nodes
                .remove(most.expect("it has more than it should"));
            plan.load[from] -= u64::from(shard.load);
        }
    }
    let mut receivers = match is_thorough {
        true => (0..places.len()).filter(|it| places[*it].is_open).collect(),
        false => underloaded(&plan, shards),
    };
    receivers.retain(|node| !places[*node].is_flapping);
    take_back(&mut plan, shards, &receivers);
    receivers.retain(|node| !places[*node].is_stalled);
    even_out(&mut plan, shards, receivers);
    fill_idle_nodes(&mut plan, shards);
}

/// The nodes that some move would help by a clear margin. Zones of different sizes never even out,
/// so only moves that fit count. The margin keeps noise in the loads from moving anything.
fn underloaded(plan: &Plan<'_>, shards: &[Placed]) -> BTreeSet<usize> {
    let open = || (0..plan.places.len()).filter(|node| plan.places[*node].is_open);
    let average = open().map(|it| plan.relative(it)).sum::<u128>() / open().count().max(1) as u128;
    let most = (0..plan.places.len()).map(|it| plan.relative(it)).max();
    let is_worthwhile = |from: usize, to: usize, moved: u32| {
        let gap = plan.relative(from).saturating_sub(plan.relative(to));
        gap * u128::from(UNEVEN_PART) > average
            && plan.evens_out(from, to, moved.saturating_add(moved / 2))
    };
    let can_gain = |to: &usize| {
        let gap = most.unwrap_or(0) - plan.relative(*to);
        gap * u128::from(UNEVEN_PART) > average
            && shards.iter().filter(|it| !it.stays).any(|shard| {
                shard.nodes.iter().any(|from| {
                    is_worthwhile(*from, *to, shard.load) && plan.fits(shard, *to, Some(*from))
                })
            })
    };
    open().filter(can_gain).collect()
}

/// Returns replicas to nodes that still have their data, from nodes that have not loaded them yet.
fn take_back(plan: &mut Plan<'_>, shards: &mut [Placed], receivers: &BTreeSet<usize>) {
    for shard in shards.iter_mut().filter(|it| !it.stays) {
        for to in shard.spare.clone() {
            let mut empty = shard.empty.iter().copied();
            let from = empty.find(|it| shard.nodes.contains(it) && plan.fits(shard, to, Some(*it)));
            if let Some(from) = from.filter(|_| receivers.contains(&to)) {
                plan.move_replica(shard, from, to);
            }
        }
    }
}

/// A set with fewer replicas than nodes is even on any of them, so it goes to those that host
/// least.
fn fill_idle_nodes(plan: &mut Plan<'_>, shards: &mut [Placed]) {
    let places = plan.places;
    let is_idle = |node: &usize| {
        let place = &places[*node];
        place.is_open && !place.is_stalled && !place.is_flapping && plan.load[*node] == 0
    };
    let mut idle: Vec<_> = (0..places.len()).filter(is_idle).collect();
    idle.sort_by_key(|node| plan.elsewhere(*node));
    for to in idle {
        // The replica counts at both ends, and the donor must have clearly more.
        let after = (u128::from(places[to].elsewhere + 1) << 32) / u128::from(places[to].weight);
        let movable = shards.iter().enumerate().filter(|(_, it)| !it.stays);
        let moves = movable.flat_map(|(at, it)| it.nodes.iter().map(move |from| (at, *from)));
        let found = moves
            .filter(|(at, from)| {
                plan.elsewhere(*from) >= after + after / u128::from(UNEVEN_PART)
                    && places[to].weight >= places[*from].weight
                    && plan.fits(&shards[*at], to, Some(*from))
            })
            .max_by_key(|(_, from)| plan.elsewhere(*from));
        if let Some((at, from)) = found {
            plan.move_replica(&mut shards[at], from, to);
        }
    }
}

/// Moves replicas to the `open` nodes until no move evens out more.
fn even_out(plan: &mut Plan<'_>, shards: &mut [Placed], mut open: BTreeSet<usize>) {
    if open.is_empty() {
        return;
    }
    let mut hosted: Vec<Vec<usize>> = vec![Vec::new(); plan.places.len()];
    for (at, shard) in shards.iter().enumerate().filter(|(_, it)| !it.stays) {
        for node in shard.nodes.iter().filter(|it| !shard.loading.contains(it)) {
            hosted[*node].push(at);
        }
    }
    for shards_of_node in &mut hosted {
        // Replicas that are on their way already cost no further copy.
        shards_of_node.sort_by_key(|at| shards[*at].empty.is_empty());
    }
    // Pairs of nodes between which nothing can move.
    let mut is_barren = vec![vec![false; plan.places.len()]; plan.places.len()];
    while let Some(to) = open.iter().copied().min_by_key(|node| plan.relative(*node)) {
        let mut donors: Vec<usize> = (0..plan.places.len())
            .filter(|from| !is_barren[*from][to] && plan.evens_out(*from, to, 1))
            .collect();
        donors.sort_by_key(|node| (Reverse(plan.relative(*node)), *node));
        let found = donors.into_iter().find_map(|from| {
            let found = hosted[from].iter().position(|at| {
                let shard = &shards[*at];
                plan.evens_out(from, to, shard.load) && plan.fits(shard, to, Some(from))
            });
            is_barren[from][to] = found.is_none();
            Some((from, found?))
        });
        let Some((from, found)) = found else {
            open.remove(&to);
            continue;
        };
        let at = hosted[from].remove(found);
        hosted[to].push(at);
        plan.move_replica(&mut shards[at], from, to);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPLICAS: usize = 3;

    fn zones(nodes: usize) -> Vec<Place> {
        let place = |at: usize| Place {
            weight: 1,
            value: at % 3,
            elsewhere: 0,
            is_open: true,
            is_lost: false,
            is_gone: false,
            is_stalled: false,
            is_flapping: false,
        };
        (0..nodes).map(place).collect()
    }

    fn placed(places: &[Place], shards: usize) -> Vec<Placed> {
        let shard = Placed {
            load: 1,
            ..Placed::default()
        };
        let mut shards = vec![shard; shards];
        place(places, &mut shards, REPLICAS, false);
        shards
    }

    fn counts(places: &[Place], shards: &[Placed]) -> Vec<usize> {
        let on = |node: usize| {
            let hosted = shards.iter().filter(|shard| shard.nodes.contains(&node));
            hosted.count()
        };
        (0..places.len()).map(on).collect()
    }

    #[test]
    fn node_whose_copies_stall_is_not_filled_again_and_takes_no_copy_under_way() {
        let mut places = zones(6);
        let mut shards = placed(&places, 20);
        for shard in shards.iter_mut().filter(|it| it.nodes.contains(&2)) {
            (shard.empty, shard.stalled) = (vec![2], vec![2]);
        }
        places[2].is_stalled = true;
        place(&places, &mut shards, REPLICAS, true);
        assert_eq!(counts(&places, &shards)[2], 0);
        places[2].is_stalled = false;
        for shard in &mut shards {
            (shard.empty, shard.loading, shard.stalled) = (vec![5], vec![5], Vec::new());
        }
        place(&places, &mut shards, REPLICAS, true);
        assert_eq!(counts(&places, &shards)[5], 20);
    }

    fn check(places: &[Place], shards: &[Placed]) {
        for shard in shards {
            let values: BTreeSet<_> = shard.nodes.iter().map(|at| places[*at].value).collect();
            assert_eq!((shard.nodes.len(), values.len()), (REPLICAS, REPLICAS));
        }
    }

    fn moves(before: &[Placed], after: &[Placed]) -> usize {
        let pairs = before.iter().zip(after);
        let new = pairs.map(|(old, new)| {
            let mut nodes = new.nodes.clone();
            nodes.retain(|node| !old.nodes.contains(node));
            nodes.len()
        });
        new.sum()
    }

    #[test]
    fn node_that_joins_gets_its_share_and_nothing_else_moves() {
        let before = placed(&zones(12), 10_000);
        check(&zones(12), &before);
        assert_eq!(counts(&zones(12), &before), [2_500; 12]);
        let mut after = before.clone();
        place(&zones(13), &mut after, REPLICAS, false);
        check(&zones(13), &after);
        // One of its zone's five nodes hosts a fifth.
        assert_eq!(counts(&zones(13), &after)[12], 2_000);
        assert_eq!(moves(&before, &after), 2_000);
    }

    #[test]
    fn many_nodes_can_take_over_from_a_lost_one() {
        let shards = placed(&zones(12), 1_200);
        for lost in 0..12 {
            let of_lost = shards.iter().filter(|shard| shard.nodes.contains(&lost));
            let heirs: BTreeSet<_> = of_lost.flat_map(|shard| &shard.nodes).collect();
            assert_eq!(heirs.len(), 1 + 8, "all nodes of the other zones");
        }
    }

    #[test]
    fn replicas_of_a_lost_node_go_to_others_of_its_zone_or_stay() {
        let mut places = zones(12);
        let before = placed(&places, 1_200);
        let mut after = before.clone();
        (places[0].is_open, places[0].is_lost) = (false, true);
        place(&places, &mut after, REPLICAS, false);
        check(&places, &after);
        assert_eq!(
            (counts(&places, &after)[0], moves(&before, &after)),
            (0, 300)
        );
        for place in places.iter_mut().step_by(3) {
            (place.is_open, place.is_lost) = (false, true);
        }
        let mut stay = before.clone();
        place(&places, &mut stay, REPLICAS, false);
        assert_eq!(moves(&before, &stay), 0, "there is no other zone");
    }

    #[test]
    fn replicas_follow_the_number_that_is_asked_for() {
        let places = zones(12);
        let before = placed(&places, 1_200);
        let mut fewer = before.clone();
        place(&places, &mut fewer, 2, false);
        assert!(fewer.iter().all(|shard| shard.nodes.len() == 2));
        assert_eq!(moves(&before, &fewer), 0);
        let counts = counts(&places, &fewer);
        assert!(counts.iter().all(|count| count.abs_diff(200) <= 1));
        let mut more = fewer.clone();
        place(&places, &mut more, REPLICAS, false);
        check(&places, &more);
        assert_eq!(moves(&fewer, &more), 1_200);
    }

    #[test]
    fn replicas_that_are_away_empty_or_lagging_go_first_when_fewer_are_asked_for() {
        for unusable in 0..3 {
            let mut places = zones(3);
            let mut loading = placed(&places, 1);
            let (mut away, mut lagging) = (loading.clone(), loading.clone());
            lagging[0].lagging = vec![unusable];
            place(&places, &mut lagging, 2, false);
            assert!(!lagging[0].nodes.contains(&unusable));
            loading[0].empty = vec![unusable];
            place(&places, &mut loading, 2, false);
            places[unusable].is_open = false;
            place(&places, &mut away, 2, false);
            assert!(!loading[0].nodes.contains(&unusable) && !away[0].nodes.contains(&unusable));
        }
    }

    #[test]
    fn replicas_that_came_to_share_a_zone_are_separated() {
        let mut places = zones(6);
        let mut shards = placed(&places, 1);
        let moved = shards[0].nodes[1];
        places[moved].value = places[shards[0].nodes[0]].value;
        place(&places, &mut shards, REPLICAS, false);
        check(&places, &shards);
    }

    #[test]
    fn shard_whose_data_is_only_there_stays_unless_a_node_is_gone() {
        let mut places = zones(6);
        let mut shards = placed(&places, 1);
        shards[0].stays = true;
        let [first, second, _] = shards[0].nodes[..] else {
            unreachable!("it has three replicas")
        };
        (places[first].is_open, places[first].is_lost) = (false, true);
        let before = shards.clone();
        place(&places, &mut shards, REPLICAS, true);
        assert_eq!(moves(&before, &shards), 0);
        (places[second].is_open, places[second].is_gone) = (false, true);
        place(&places, &mut shards, REPLICAS, true);
        assert_eq!(moves(&before, &shards), 1);
    }

    #[test]
    fn small_differences_stay_and_weights_and_loads_count() {
        let mut places = zones(6);
        let mut shards = placed(&places, 600);
        let before = shards.clone();
        for shard in shards.iter_mut().take(30) {
            shard.load = 2;
        }
        let loaded = shards.clone();
        place(&places, &mut shards, REPLICAS, false);
        assert_eq!(moves(&before, &shards), 0);
        places[0].weight = 3;
        place(&places, &mut shards, REPLICAS, false);
        let load = |node: usize| -> u32 {
            let hosted = shards.iter().filter(|shard| shard.nodes.contains(&node));
            hosted.map(|shard| shard.load).sum()
        };
        assert!(
            load(0).abs_diff(3 * load(3)) <= 4,
            "{} {}",
            load(0),
            load(3)
        );
        assert!(moves(&loaded, &shards) <= 160);
    }

    #[test]
    fn noise_in_the_loads_moves_nothing_in_zones_of_different_sizes() {
        for count in [26, 100, 1_000] {
            let places = zones(13);
            let mut shards = placed(&places, count);
            let before = shards.clone();
            for round in 0..30 {
                for (at, shard) in shards.iter_mut().enumerate() {
                    let bytes = [at, round].into_iter().flat_map(usize::to_le_bytes);
                    shard.load = 950 + (stable_hash(bytes) % 101) as u32;
                }
                place(&places, &mut shards, REPLICAS, false);
                assert_eq!(moves(&before, &shards), 0, "{count} shards");
            }
        }
    }

    #[test]
    fn node_that_is_filled_at_once_keeps_its_replicas() {
        let mut places = zones(12);
        let before = placed(&places, 400);
        let mut shards = before.clone();
        (places[0].is_open, places[0].is_lost) = (false, true);
        place(&places, &mut shards, REPLICAS, false);
        for (old, new) in before.iter().zip(&mut shards) {
            new.spare = Vec::from_iter(old.nodes.contains(&0).then_some(0));
            new.empty = new.nodes.clone();
            new.empty.retain(|node| !old.nodes.contains(node));
        }
        place(&zones(12), &mut shards, REPLICAS, false);
        assert_eq!(moves(&before, &shards), 0);
    }

    #[test]
    fn small_sets_use_all_nodes_even_if_some_join_late() {
        let mut sets = vec![placed(&zones(6), 2); 20];
        for at in 0..sets.len() {
            let mut places = zones(12);
            for other in sets.iter().take(at).chain(sets.iter().skip(at + 1)) {
                for (node, count) in counts(&zones(12), other).into_iter().enumerate() {
                    places[node].elsewhere += count as u64;
                }
            }
            place(&places, &mut sets[at], REPLICAS, false);
            check(&places, &sets[at]);
        }
        let counts = counts(&zones(12), &sets.concat());
        assert!(counts.iter().all(|it| it.abs_diff(10) <= 1), "{counts:?}");
    }

    #[test]
    fn spare_replica_is_taken_back_before_another_node_loads_the_data() {
        let mut places = zones(6);
        let mut shards = vec![Placed {
            load: 1,
            nodes: vec![0, 1, 2],
            spare: vec![5],
            ..Placed::default()
        }];
        (places[2].is_open, places[2].is_lost) = (false, true);
        place(&places, &mut shards, REPLICAS, false);
        assert_eq!(shards[0].nodes, [0, 1, 5]);
    }
}
