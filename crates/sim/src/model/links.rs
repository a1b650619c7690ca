//! Link promises, as an abstract model with clocks (docs/internals/failover.md#without-agents).
//!
//! One primary has no lease and no other promises, so only links open its fence. Data,
//! acknowledgements and the agents' looks at their databases may be arbitrarily late. The simulator
//! runs the shipping rules; this covers every order of their steps.

use super::Wanted;
use super::explorer::{Bounds, Model, Report, explore, fingerprint_of};

const REPLICAS: usize = 2;
/// In ticks.
const LEASE: u8 = 2;

/// A rule to leave out, to show that the model needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The fence counts a replica that is no member.
    CountsStrangers,
    /// The fence counts a member that has not promised, as an agent of 0.3.0 does not.
    CountsWithoutPromise,
    /// An acknowledgement counts although it covers no new data.
    CountsOldData,
    /// A restarted agent does not wait.
    RestartForgets,
    /// The promise ends with the deadline that the primary's agent knows of.
    EndsWithoutDemotion,
    /// The members change while the fence has links.
    ChangesUnderLinks,
}

/// One size of the model.
#[derive(Clone, Copy, Debug)]
pub struct Links {
    /// How many members besides the primary have an acknowledged write.
    pub acks: usize,
    /// Whether replica 1 is no member, and may take the place of replica 0.
    pub has_stranger: bool,
    /// The rule that is left out.
    pub flaw: Option<Flaw>,
}

/// Whether a replica has received, and acknowledged, data sent after the fence's last sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum News {
    #[default]
    Unsent,
    Received,
    Acknowledged,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Stage {
    #[default]
    Attached,
    Parked,
    Answered,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Replica {
    stage: Stage,
    news: News,
    has_promised: bool,
    /// Whether the fence has its name.
    is_counted: bool,
    /// Whether it has received data since its agent's last look.
    is_unseen: bool,
    /// The rest of its promise.
    wait: u8,
}

/// A state of the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct LinksState {
    replicas: [Replica; REPLICAS],
    /// The replica that is no member.
    stranger: Option<usize>,
    /// For how long the fence stays open.
    open: u8,
    /// For how long it would, if the sample were acknowledged.
    sample: u8,
    is_demoted: bool,
}

/// Something that happens. The number is a replica's.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// Time passes.
    Tick,
    /// The fence notes the time and the offset.
    Sample,
    /// The fence counts acknowledgements.
    Extend,
    /// The primary's agent takes the links from the fence.
    Disarm,
    /// The primary's agent confirms the other members.
    Change,
    /// The primary is parked for good.
    Demote,
    /// An agent stores its promise.
    Promise(usize),
    /// The primary's agent names a replica to the fence.
    Count(usize),
    /// A replica gets data.
    Receive(usize),
    /// Its acknowledgement arrives.
    Acknowledge(usize),
    /// Its agent looks at it.
    Look(usize),
    /// Its agent restarts.
    Restart(usize),
    /// Its agent hears that the tenure has ended.
    Release(usize),
    /// Its agent parks it.
    Park(usize),
    /// Its agent answers the poll.
    Answer(usize),
}

impl Links {
    fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    fn act_on_primary(&self, state: &mut LinksState, action: Action) -> Option<()> {
        let replicas = &mut state.replicas;
        match action {
            Action::Tick => {
                let waits = replicas.iter_mut().map(|replica| &mut replica.wait);
                for left in waits.chain([&mut state.open, &mut state.sample]) {
                    *left = left.saturating_sub(1);
                }
            }
            Action::Sample => {
                state.sample = LEASE;
                replicas.iter_mut().for_each(|it| it.news = News::Unsent);
            }
            Action::Extend => {
                let counts = |it: &&Replica| it.is_counted && it.news == News::Acknowledged;
                (replicas.iter().filter(counts).count() >= self.acks).then_some(())?;
                state.open = state.open.max(state.sample);
            }
            Action::Disarm => replicas.iter_mut().for_each(|it| it.is_counted = false),
            Action::Change => {
                let is_disarmed = replicas.iter().all(|replica| !replica.is_counted);
                let may = is_disarmed || self.has(Flaw::ChangesUnderLinks);
                (may && state.open == 0).then_some(())?;
                state.stranger = state.stranger.and(Some(0));
            }
            _ => state.is_demoted = true,
        }
        Some(())
    }

    fn act_on_replica(&self, state: &mut LinksState, action: Action, at: usize) -> Option<()> {
        let replica = &mut state.replicas[at];
        match (action, replica.stage) {
            (Action::Promise(_), Stage::Attached | Stage::Parked) => replica.has_promised = true,
            (Action::Count(_), _) => {
                let is_member = Some(at) != state.stranger || self.has(Flaw::CountsStrangers);
                let is_bound = replica.has_promised || self.has(Flaw::CountsWithoutPromise);
                replica.is_counted |= is_member && is_bound;
            }
            (Action::Receive(_), Stage::Attached) => {
                (replica.is_unseen, replica.wait) = (true, 0);
                if replica.news == News::Unsent {
                    replica.news = News::Received;
                }
            }
            (Action::Acknowledge(_), _)
                if replica.news == News::Received || self.has(Flaw::CountsOldData) =>
            {
                replica.news = News::Acknowledged;
            }
            (Action::Look(_), _) if replica.is_unseen => {
                (replica.is_unseen, replica.wait) = (false, LEASE);
            }
            (Action::Restart(_), _) => {
                (replica.is_unseen, replica.wait) = (!self.has(Flaw::RestartForgets), 0);
            }
            (Action::Release(_), _) if state.is_demoted || self.has(Flaw::EndsWithoutDemotion) => {
                replica.has_promised = false;
            }
            (Action::Park(_), Stage::Attached) => replica.stage = Stage::Parked,
            (Action::Answer(_), Stage::Parked)
                if !replica.is_unseen && (replica.wait == 0 || !replica.has_promised) =>
            {
                replica.stage = Stage::Answered;
            }
            _ => return None,
        }
        Some(())
    }

    /// Explores this size.
    #[must_use]
    pub fn explore(&self) -> Report {
        let stranger = if self.has_stranger {
            ", a stranger"
        } else {
            ""
        };
        let name = format!("links: W {}{stranger}", self.acks);
        explore(&name, self, Bounds::default())
    }
}

impl Model for Links {
    type State = LinksState;
    type Action = Action;

    fn initial(&self) -> LinksState {
        LinksState {
            stranger: self.has_stranger.then_some(1),
            ..LinksState::default()
        }
    }

    fn actions(&self, _: &LinksState, out: &mut Vec<Action>) {
        use Action::*;
        out.extend([Tick, Sample, Extend, Disarm, Change, Demote]);
        let of_replicas = [
            Promise,
            Count,
            Receive,
            Acknowledge,
            Look,
            Restart,
            Release,
            Park,
            Answer,
        ];
        out.extend(
            of_replicas
                .iter()
                .flat_map(|action| (0..REPLICAS).map(action)),
        );
    }

    fn next(&self, state: &LinksState, action: &Action) -> Result<Option<LinksState>, String> {
        use Action::*;
        let mut next = *state;
        let acted = match *action {
            Promise(at) | Count(at) | Receive(at) | Acknowledge(at) | Look(at) | Restart(at)
            | Release(at) | Park(at) | Answer(at) => self.act_on_replica(&mut next, *action, at),
            _ => self.act_on_primary(&mut next, *action),
        };
        Ok(acted.map(|()| next).filter(|next| next != state))
    }

    fn fingerprint(&self, state: &LinksState) -> u128 {
        fingerprint_of(state)
    }

    fn invariant(&self, state: &LinksState) -> Result<(), String> {
        let members = (0..REPLICAS).filter(|at| Some(*at) != state.stranger);
        let has_answered = |at: &usize| state.replicas[*at].stage == Stage::Answered;
        // The primary is a member too.
        let may_elect = members.clone().filter(has_answered).count() > members.count() - self.acks;
        match may_elect && state.open > 0 && !state.is_demoted {
            true => Err("one_primary: a poll can succeed while the fence is open".into()),
            false => Ok(()),
        }
    }
}

/// Explores the wanted sizes.
#[must_use]
pub fn run(wanted: &Wanted) -> Vec<Report> {
    let sizes = [(1, false), (2, false), (1, true)].map(|(acks, has_stranger)| Links {
        acks,
        has_stranger,
        flaw: None,
    });
    let sizes = sizes.iter().filter(|_| wanted.has("links"));
    sizes.map(Links::explore).collect()
}
