//! The election after restarts, as an abstract model (docs/internals/failover.md#recovery).
//!
//! Three copies have prefixes of one history, in memory and in files. Copy 0 is the primary, and one
//! replica confirms a write. The winner must have each confirmed write that any copy still has, and
//! all of them if it wins by votes. A replica that loads does not lead if it wins.

use super::Wanted;
use super::explorer::{Bounds, Model, Report, explore, fingerprint_of};

const COPIES: usize = 3;
const VOTES_NEEDED: usize = 2;
const WRITES_MAX: u8 = 3;

/// A rule to leave out, to show that the model needs it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A recovery needs only as many answers as a poll needs votes.
    RecoversEarly,
    /// An instance that misses its files counts as answered.
    EmptyVolumeAnswers,
    /// A primary with synced files keeps its vote through a power cut too.
    SettingIsProof,
    /// A copy that was shut down in order keeps its vote, whichever file it loads.
    ShutdownIsProof,
    /// A replica that loads answers as an empty one.
    LoaderForgets,
}

/// The model.
#[derive(Clone, Copy, Debug)]
pub struct Recovery {
    /// The rule that is left out.
    pub flaw: Option<Flaw>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Instance {
    /// How many writes it has.
    memory: u8,
    /// How many its disk has for certain.
    file: u8,
    /// How many it had before a full sync dropped them.
    dropped: Option<u8>,
    /// It has restarted or answered, and takes no more writes.
    is_parked: bool,
    has_lost_vote: bool,
    is_unmounted: bool,
    /// The servers forget an answer when its copy is replaced.
    answer: Option<u8>,
}

/// A state of the model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct RecoveryState {
    copies: [Instance; COPIES],
    confirmed: u8,
}

/// Something that happens. The number is a copy's.
#[derive(Clone, Copy, Debug)]
pub enum Action {
    /// The primary takes a write, or a replica copies one, or ends its load.
    Write(usize),
    /// Its disk catches up.
    Sync(usize),
    /// Its host loses power, and restarts.
    PowerCut(usize),
    /// As `PowerCut`, but its volume is not mounted.
    Unmount(usize),
    /// It is shut down in order, and restarts from the file that it had before. That is an older
    /// one, unless `Sync` came first.
    Restart(usize),
    /// A replica begins to load a full sync.
    Load(usize),
    /// The primary restarts under its running agent, from the host's cache.
    Crash,
    /// It answers the poll.
    Answer(usize),
}

impl Recovery {
    /// Explores it.
    #[must_use]
    pub fn explore(&self) -> Report {
        explore("recovery", self, Bounds::default())
    }
}

impl Model for Recovery {
    type State = RecoveryState;
    type Action = Action;

    fn initial(&self) -> RecoveryState {
        RecoveryState::default()
    }

    fn actions(&self, _: &RecoveryState, out: &mut Vec<Action>) {
        use Action::*;
        let of_copies = [Write, Sync, PowerCut, Unmount, Restart, Load, Answer];
        out.extend(of_copies.iter().flat_map(|action| (0..COPIES).map(action)));
        out.push(Crash);
    }

    fn next(
        &self,
        state: &RecoveryState,
        action: &Action,
    ) -> Result<Option<RecoveryState>, String> {
        let (mut next, primary) = (*state, state.copies[0]);
        let copies = &mut next.copies;
        match *action {
            Action::Write(at) | Action::Load(at) if primary.is_parked || copies[at].is_parked => {}
            Action::Write(0) => copies[0].memory = WRITES_MAX.min(primary.memory + 1),
            Action::Write(at) => {
                let reached =
                    (copies[at].dropped.take()).map_or(copies[at].memory + 1, |_| WRITES_MAX);
                copies[at].memory = primary.memory.min(reached);
                next.confirmed = next.confirmed.max(copies[at].memory);
            }
            Action::Sync(at) => copies[at].file = copies[at].file.max(copies[at].memory),
            Action::PowerCut(at) | Action::Unmount(at) => {
                let is_unmounted = matches!(action, Action::Unmount(_));
                let keeps_vote = at == 0 && self.flaw == Some(Flaw::SettingIsProof);
                copies[at] = Instance {
                    memory: if is_unmounted { 0 } else { copies[at].file },
                    file: copies[at].file,
                    dropped: None,
                    is_parked: true,
                    has_lost_vote: !keeps_vote || is_unmounted || primary.has_lost_vote,
                    is_unmounted,
                    answer: None,
                };
            }
            Action::Load(0) => {}
            Action::Load(at) => {
                let copy = &mut copies[at];
                copy.dropped.get_or_insert(copy.memory);
                (copy.memory, copy.file) = (0, 0);
            }
            Action::Restart(at) => {
                let copy = &mut copies[at];
                let is_complete = copy.file == copy.memory && copy.dropped.take().is_none();
                copy.has_lost_vote |= !is_complete && self.flaw != Some(Flaw::ShutdownIsProof);
                (copy.memory, copy.is_unmounted) = (copy.file, false);
                (copy.is_parked, copy.answer) = (true, None);
            }
            Action::Crash => copies[0].is_parked = true,
            Action::Answer(at) => {
                copies[at].is_parked = true;
                let counts =
                    !copies[at].is_unmounted || self.flaw == Some(Flaw::EmptyVolumeAnswers);
                let dropped =
                    (copies[at].dropped).filter(|_| self.flaw != Some(Flaw::LoaderForgets));
                copies[at].answer = counts.then_some(dropped.unwrap_or(copies[at].memory));
            }
        }
        Ok(Some(next).filter(|next| next != state))
    }

    fn fingerprint(&self, state: &RecoveryState) -> u128 {
        fingerprint_of(state)
    }

    fn invariant(&self, state: &RecoveryState) -> Result<(), String> {
        let copies = state.copies.iter();
        let answers = Vec::from_iter(copies.clone().filter_map(|copy| copy.answer));
        let voters = copies.clone().filter(|copy| !copy.has_lost_vote);
        let votes = Vec::from_iter(voters.filter_map(|copy| copy.answer));
        let kept = copies.map(|copy| copy.memory.max(copy.file)).max();
        let answers_needed = match self.flaw {
            Some(Flaw::RecoversEarly) => VOTES_NEEDED,
            _ => COPIES,
        };
        let (winner, owed) = if votes.len() >= VOTES_NEEDED {
            (votes.into_iter().max(), Some(state.confirmed))
        } else if answers.len() >= answers_needed {
            (answers.into_iter().max(), kept.min(Some(state.confirmed)))
        } else {
            return Ok(());
        };
        match winner < owed {
            true => Err("confirmed_writes_are_kept: the winner lacks one".into()),
            false => Ok(()),
        }
    }
}

/// Explores the model, if it is wanted.
#[must_use]
pub fn run(wanted: &Wanted) -> Vec<Report> {
    Vec::from_iter((wanted.has("recovery")).then(|| Recovery { flaw: None }.explore()))
}
