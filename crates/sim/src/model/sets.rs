//! The rules of replica sets, as an abstract model (docs/internals/failover.md#how-it-is-checked).
//!
//! Unlike the other models it wraps no shipping code, because it also covers two ways to use the
//! rules that no store here has: Redis' counting, and promises in place of a lease. Logs are sets
//! of writes, and a follower copies its leader's whole log in one step. Messages may be arbitrarily
//! late: a leader hears of the servers' state, and a poll of a node's position, only by actions of
//! their own.

use super::Wanted;
use super::explorer::{Bounds, Model, Report, explore, fingerprint_of};

const NODES: usize = 4;

/// A set of nodes, or of writes.
type Bits = u8;

fn has(bits: Bits, at: usize) -> bool {
    bits >> at & 1 == 1
}

/// How a leader counts acknowledgements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Counting {
    /// Members only, of both sets during a change.
    Members,
    /// Every attached replica, as Redis' `WAIT` does. A replica attaches only as a member, and is
    /// detached for good before its removal is confirmed.
    Attached,
}

/// A rule to leave out, to show that the model needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The leader counts only the old set during a change.
    OneSetAcks,
    /// It confirms a change at once.
    NoBarrier,
    /// A poll compares offsets only.
    NoTokens,
    /// A wiped disk votes.
    WipedVotes,
    /// A replica attaches before it is a member.
    StrangerAttaches,
    /// Promises of the old set are enough during a change.
    OneSetPromises,
}

/// One size of the model. Nodes 0 to 2 are the first members, and node 0 leads.
#[derive(Clone, Copy, Debug)]
pub struct Sets {
    /// How many members besides the leader have an acknowledged write.
    pub acks: u32,
    /// How they are counted.
    pub counting: Counting,
    /// Whether a leader may go on by its followers' promises after its lease.
    pub has_promises: bool,
    /// The most writes, changes, polls and wiped disks.
    pub budget: [u8; 4],
    /// The rule that is left out.
    pub flaw: Option<Flaw>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct View {
    set: Bits,
    /// The set after the pending change; without one, `set`.
    next: Bits,
    version: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Lead {
    view: View,
    /// The log that each follower is known to have, if it has joined.
    copies: [Option<Bits>; NODES],
    /// The log when the leader heard of the pending change.
    barrier: Bits,
    /// The followers whose promises it holds.
    promises: Bits,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Node {
    log: Bits,
    token: u8,
    fence: u8,
    is_wiped: bool,
    has_promised: bool,
    lead: Option<Lead>,
}

/// The servers and all nodes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SetsState {
    nodes: [Node; NODES],
    view: View,
    token: u8,
    /// `None` during a poll.
    leader: Option<usize>,
    last_winner: usize,
    answers: [Option<(u8, u32)>; NODES],
    acknowledged: Bits,
    /// What is left of the budget.
    left: [u8; 4],
}

/// A step of a node or of the servers.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "`next` says what each does")]
pub enum SetsAction {
    Write(usize),
    Copy { leader: usize, follower: usize },
    Acknowledge(usize),
    Hear(usize),
    Confirm(usize),
    Propose(usize),
    Cancel,
    Poll,
    Answer(usize),
    Elect(usize),
    Wipe(usize),
    Promise { leader: usize, follower: usize },
    ExpirePromise(usize),
}

const WRITES: usize = 0;
const CHANGES: usize = 1;
const POLLS: usize = 2;
const WIPES: usize = 3;

impl Lead {
    fn new(view: View) -> Self {
        Self {
            view,
            copies: [None; NODES],
            barrier: 0,
            promises: 0,
        }
    }

    /// How many of these nodes are known to have all of these writes.
    fn count(&self, nodes: Bits, writes: Bits) -> u32 {
        let holds = |at: &usize| {
            has(nodes, *at) && self.copies[*at].is_some_and(|log| log & writes == writes)
        };
        (0..NODES).filter(holds).count() as u32
    }
}

impl SetsState {
    fn spend(&mut self, what: usize) -> Option<u8> {
        self.left[what] = self.left[what].checked_sub(1)?;
        Some(self.left[what])
    }
}

impl Sets {
    fn lacks(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Whether a node's followers keep its lease going.
    fn is_promised(&self, lead: &Lead) -> bool {
        let blocks = |set: Bits| (lead.promises & set).count_ones() >= self.acks;
        self.has_promises
            && blocks(lead.view.set)
            && (self.lacks(Flaw::OneSetPromises) || blocks(lead.view.next))
    }

    fn step(&self, state: &mut SetsState, action: SetsAction) -> Option<()> {
        match action {
            SetsAction::Write(node) => {
                state.nodes[node].lead?;
                state.nodes[node].log |= 1 << state.spend(WRITES)?;
            }
            SetsAction::Copy { leader, follower } => self.copy(state, leader, follower)?,
            SetsAction::Acknowledge(node) => {
                let (log, lead) = (state.nodes[node].log, state.nodes[node].lead?);
                let meets = |set| lead.count(set, log) >= self.acks;
                let is_met = match self.counting {
                    Counting::Members => {
                        meets(lead.view.set)
                            && (self.lacks(Flaw::OneSetAcks) || meets(lead.view.next))
                    }
                    Counting::Attached => meets(Bits::MAX),
                };
                state.acknowledged |= is_met.then_some(log)?;
            }
            SetsAction::Hear(node) => {
                let (view, log) = (state.view, state.nodes[node].log);
                let lead = state.nodes[node].lead.as_mut();
                let lead = lead.filter(|it| state.leader == Some(node) && it.view != view)?;
                (lead.view, lead.barrier) = (view, log);
                for at in (0..NODES)
                    .filter(|at| self.counting == Counting::Attached && !has(view.next, *at))
                {
                    lead.copies[at] = None;
                }
            }
            SetsAction::Confirm(node) => self.confirm(state, node)?,
            SetsAction::Propose(node) => {
                (state.leader? != node && state.view.set == state.view.next).then_some(())?;
                state.spend(CHANGES)?;
                state.view.next ^= 1 << node;
                state.view.version += 1;
            }
            SetsAction::Cancel => {
                (state.view.set != state.view.next).then_some(())?;
                state.view.next = state.view.set;
                state.view.version += 1;
            }
            SetsAction::Poll => {
                state.spend(POLLS)?;
                (state.token, state.leader, state.answers) = (state.token + 1, None, [None; NODES]);
                state.view.next = state.view.set;
            }
            SetsAction::Answer(at) => {
                let node = &mut state.nodes[at];
                (state.leader.is_none() && !node.has_promised).then_some(())?;
                (node.fence, node.lead) = (state.token, None);
                let counts =
                    has(state.view.set, at) && (!node.is_wiped || self.lacks(Flaw::WipedVotes));
                let token = if self.lacks(Flaw::NoTokens) {
                    0
                } else {
                    node.token
                };
                state.answers[at] = counts.then_some((token, node.log.count_ones()));
            }
            SetsAction::Elect(at) => {
                let needed = state.view.set.count_ones().saturating_sub(self.acks).max(1);
                let is_enough = state.answers.iter().flatten().count() as u32 >= needed
                    || state.answers[state.last_winner].is_some();
                let is_best = Some(&state.answers[at]?) == state.answers.iter().flatten().max();
                // A winner that was wiped since its answer has lost its session.
                let is_there = !state.nodes[at].is_wiped || self.lacks(Flaw::WipedVotes);
                (state.leader.is_none() && is_enough && is_best && is_there).then_some(())?;
                (state.leader, state.last_winner, state.answers) = (Some(at), at, [None; NODES]);
                (state.nodes[at].token, state.nodes[at].lead) =
                    (state.token, Some(Lead::new(state.view)));
            }
            SetsAction::Wipe(at) => {
                state.spend(WIPES)?;
                state.nodes[at] = Node {
                    is_wiped: true,
                    ..Node::default()
                };
            }
            SetsAction::Promise { leader, follower } => {
                let (token, node) = (state.nodes[leader].token, state.nodes[follower]);
                (self.has_promises && node.token == token && node.fence == token).then_some(())?;
                state.nodes[leader].lead.as_mut()?.promises |= 1 << follower;
                state.nodes[follower].has_promised = true;
            }
            SetsAction::ExpirePromise(at) => {
                // The leader counts from when it asked, so its side ends first.
                state.nodes[at].has_promised = false;
                for lead in state.nodes.iter_mut().filter_map(|it| it.lead.as_mut()) {
                    lead.promises &= !(1 << at);
                }
            }
        }
        Some(())
    }

    fn copy(&self, state: &mut SetsState, leader: usize, follower: usize) -> Option<()> {
        let (from, to) = (state.nodes[leader], state.nodes[follower]);
        let view = from.lead?.view;
        let may_attach = self.counting == Counting::Members
            || has(view.set & view.next, follower)
            || self.lacks(Flaw::StrangerAttaches) && !has(view.set, follower);
        // A wiped disk is another copy, which would need a change of its own.
        (may_attach && to.fence <= from.token && !to.is_wiped).then_some(())?;
        state.nodes[follower] = Node {
            log: from.log,
            token: from.token,
            fence: from.token,
            lead: None,
            ..to
        };
        state.nodes[leader].lead.as_mut()?.copies[follower] = Some(from.log);
        Some(())
    }

    fn confirm(&self, state: &mut SetsState, node: usize) -> Option<()> {
        let lead = state.nodes[node].lead?;
        let View { set, next, .. } = lead.view;
        let is_ready = lead.count(next, lead.barrier) >= self.acks.min(next.count_ones() - 1)
            || self.lacks(Flaw::NoBarrier)
            // A newcomer cannot attach before it is a member, and a larger set loses nothing, if W
            // + 1 members have the writes.
            || self.counting == Counting::Attached && next & set == set && set.count_ones() > self.acks;
        (is_ready && set != next && state.leader == Some(node) && state.view == lead.view)
            .then_some(())?;
        state.view.set = next;
        state.view.version += 1;
        Some(())
    }
}

impl Model for Sets {
    type State = SetsState;
    type Action = SetsAction;

    fn initial(&self) -> SetsState {
        let view = View {
            set: 0b111,
            next: 0b111,
            version: 0,
        };
        let mut nodes = [Node::default(); NODES];
        (nodes[0].token, nodes[0].fence, nodes[0].lead) = (1, 1, Some(Lead::new(view)));
        SetsState {
            nodes,
            view,
            token: 1,
            leader: Some(0),
            last_winner: 0,
            answers: [None; NODES],
            acknowledged: 0,
            left: self.budget,
        }
    }

    fn actions(&self, state: &SetsState, out: &mut Vec<SetsAction>) {
        use SetsAction as Do;
        out.extend([Do::Poll, Do::Cancel]);
        for (at, node) in state.nodes.iter().enumerate() {
            out.extend(
                [
                    Do::Propose,
                    Do::Answer,
                    Do::Elect,
                    Do::Wipe,
                    Do::ExpirePromise,
                ]
                .map(|it| it(at)),
            );
            if node.lead.is_some() {
                out.extend([Do::Write, Do::Acknowledge, Do::Hear, Do::Confirm].map(|it| it(at)));
                for follower in (0..NODES).filter(|it| *it != at) {
                    out.extend([
                        Do::Copy {
                            leader: at,
                            follower,
                        },
                        Do::Promise {
                            leader: at,
                            follower,
                        },
                    ]);
                }
            }
        }
    }

    fn next(&self, state: &SetsState, action: &SetsAction) -> Result<Option<SetsState>, String> {
        let mut next = state.clone();
        Ok(self
            .step(&mut next, *action)
            .map(|()| next)
            .filter(|next| next != state))
    }

    fn fingerprint(&self, state: &SetsState) -> u128 {
        fingerprint_of(state)
    }

    fn invariant(&self, state: &SetsState) -> Result<(), String> {
        let Some(leader) = state.leader.filter(|it| state.nodes[*it].lead.is_some()) else {
            return Ok(());
        };
        if state.acknowledged & !state.nodes[leader].log != 0 {
            return Err(format!(
                "writes_are_kept: node {leader} leads without an acknowledged write"
            ));
        }
        let is_promised = |at: &usize| {
            state.nodes[*at]
                .lead
                .is_some_and(|it| self.is_promised(&it))
        };
        match (0..NODES).filter(|at| *at != leader).find(is_promised) {
            Some(old) => Err(format!(
                "one_leader: node {old} still has promises while {leader} leads"
            )),
            None => Ok(()),
        }
    }
}

impl Sets {
    /// Explores this size.
    #[must_use]
    pub fn explore(&self) -> Report {
        let promises = if self.has_promises { ", promises" } else { "" };
        let name = format!(
            "sets: {:?}, W {}{promises} {:?}",
            self.counting, self.acks, self.budget
        );
        explore(&name, self, Bounds::default())
    }
}

/// Explores the wanted sizes.
#[must_use]
pub fn run(wanted: &Wanted) -> Vec<Report> {
    let mut sizes = Vec::new();
    let budgets: &[_] = match wanted.is_deep {
        true => &[
            (false, [1, 2, 1, 1]),
            (false, [2, 1, 2, 0]),
            (true, [0, 2, 1, 1]),
        ],
        false => &[
            (false, [1, 2, 1, 0]),
            (false, [1, 0, 1, 1]),
            (true, [0, 1, 1, 0]),
        ],
    };
    for (acks, counting) in [1, 2]
        .into_iter()
        .flat_map(|w| [(w, Counting::Members), (w, Counting::Attached)])
    {
        sizes.extend(budgets.iter().map(|&(has_promises, budget)| Sets {
            acks,
            counting,
            has_promises,
            budget,
            flaw: None,
        }));
    }
    sizes.retain(|it| wanted.has(&format!("sets: {:?}", it.counting)));
    sizes.iter().map(Sets::explore).collect()
}
