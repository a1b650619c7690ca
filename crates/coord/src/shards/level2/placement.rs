//! Frozen: the placement of feature level 2. It is a copy, so that the planner's can change.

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
    /// Whether it may get replicas.
    pub(crate) is_open: bool,
    /// Whether it is to lose those that it has.
    pub(crate) is_lost: bool,
    /// Whether it is lost for good, so that even data that only it has cannot be waited for.
    pub(crate) is_gone: bool,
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
            && !others.any(|node| *node == to || self.places[*node].value == value)
    }

    /// The node's load for its weight, to be compared only.
    fn relative(&self, node: usize) -> u128 {
        (u128::from(self.load[node]) << 32) / u128::from(self.places[node].weight)
    }

    /// The open node for a new replica of a shard. Who has the data already comes first, then
    /// the least loaded. Ties differ for each shard, so that many nodes take over from a lost one.
    fn best_for(&self, number: usize, shard: &Placed, from: Option<usize>) -> Option<usize> {
        let open = (0..self.places.len()).filter(|node| self.places[*node].is_open);
        let fitting = open.filter(|node| self.fits(shard, *node, from));
        fitting.min_by_key(|node| {
            let tie = stable_hash(
                [number, *node]
                    .into_iter()
                    .flat_map(|it| (it as u64).to_le_bytes()),
            );
            (!shard.spare.contains(node), self.relative(*node), tie)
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
            place.is_gone || !shard.stays && (place.is_lost || is_doubled)
        };
        let lost = (0..shard.nodes.len()).filter(is_lost);
        for at in lost.collect::<Vec<_>>() {
            let from = shard.nodes[at];
            // Without another node the replica stays, and with it the data.
            if let Some(to) = plan.best_for(number, shard, Some(from)) {
                plan.load[from] -= u64::from(shard.load);
                plan.load[to] += u64::from(shard.load);
                shard.nodes[at] = to;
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
                (places[node].is_lost, plan.relative(node))
            };
            let most = (0..shard.nodes.len()).max_by_key(burden);
            let from = shard
                .nodes
                .remove(most.expect("it has more than it should"));
            plan.load[from] -= u64::from(shard.load);
        }
    }
    even_out(&mut plan, shards, is_thorough);
}

fn even_out(plan: &mut Plan<'_>, shards: &mut [Placed], is_thorough: bool) {
    let mut open: BTreeSet<usize> = (0..plan.places.len())
        .filter(|node| plan.places[*node].is_open)
        .collect();
    let loads: Vec<u128> = open.iter().map(|node| plan.relative(*node)).collect();
    let (Some(least), Some(most)) = (loads.iter().min(), loads.iter().max()) else {
        return;
    };
    let average = loads.iter().sum::<u128>() / loads.len() as u128;
    if !is_thorough && (most - least) * u128::from(UNEVEN_PART) <= average {
        return;
    }
    let mut hosted: Vec<Vec<usize>> = vec![Vec::new(); plan.places.len()];
    for (at, shard) in shards.iter().enumerate().filter(|(_, it)| !it.stays) {
        for node in &shard.nodes {
            hosted[*node].push(at);
        }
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
        let at = hosted[from].swap_remove(found);
        hosted[to].push(at);
        let load = u64::from(shards[at].load);
        plan.load[from] -= load;
        plan.load[to] += load;
        let mut nodes = shards[at].nodes.iter_mut();
        *nodes
            .find(|node| **node == from)
            .expect("it hosts the shard") = to;
    }
}
