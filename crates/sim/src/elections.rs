//! Counts how many elections the first round of candidacies decides. Only elections without faults
//! count, because the others say nothing about the protocol (docs/internals/simulation.md).

use std::collections::BTreeSet;

use quorate_types::Term;

/// The current or next election.
///
/// # Invariants
/// - `stood` only holds terms after `elected`.
#[derive(Debug, Default)]
pub(crate) struct Elections {
    /// A matrix over all servers: whether both are up and reach each other; on the diagonal,
    /// whether the server is up.
    links: Vec<bool>,
    /// Whether a quorum of voters is up and fully connected.
    has_quorum: bool,
    /// The newest leader's term.
    elected: Term,
    /// Terms after `elected` in which a server stood.
    stood: BTreeSet<Term>,
    /// A fault struck after the first candidacy, or a quorum was missing.
    is_hindered: bool,
    /// The leader asked another server to stand, so this election follows no failure.
    is_handover: bool,
}

/// The result of a finished election.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Decided after this many terms.
    Rounds(usize),
    /// A fault struck during the election.
    Hindered,
    /// The leader handed over.
    Handover,
}

impl Elections {
    /// Updates the matrix of links. `elects` tells whether servers are an election quorum.
    pub(crate) fn on_links(&mut self, links: Vec<bool>, elects: impl Fn(&[usize]) -> bool) {
        if links == self.links {
            return;
        }
        let was_lost = self.links.iter().zip(&links).any(|(had, has)| *had && !has);
        let had_quorum = self.has_quorum;
        self.has_quorum = has_linked(&links, links.len().isqrt(), &mut Vec::new(), &elects);
        self.links = links;
        if self.stood.is_empty() {
            self.is_hindered = !self.has_quorum;
        } else if was_lost || !had_quorum {
            self.is_hindered = true;
        }
    }

    /// A server stands for election in a term.
    pub(crate) fn on_stands(&mut self, term: Term) {
        if term > self.elected {
            self.stood.insert(term);
        }
    }

    /// The leader asked another server to stand.
    pub(crate) fn on_handover(&mut self) {
        self.is_handover = true;
    }

    /// A leader was elected.
    pub(crate) fn on_elected(&mut self, term: Term) -> Option<Outcome> {
        if term <= self.elected {
            return None;
        }
        let verdict = if self.is_handover {
            Outcome::Handover
        } else if self.is_hindered {
            Outcome::Hindered
        } else {
            Outcome::Rounds(self.stood.len())
        };
        self.elected = term;
        self.stood.retain(|stood| *stood > term);
        self.is_hindered = !self.has_quorum;
        self.is_handover = false;
        Some(verdict)
    }
}

/// Whether `chosen`, together with some servers before `end`, form a fully connected quorum.
fn has_linked(
    links: &[bool],
    end: usize,
    chosen: &mut Vec<usize>,
    elects: &impl Fn(&[usize]) -> bool,
) -> bool {
    if elects(chosen) {
        return true;
    }
    let servers = links.len().isqrt();
    (0..end).any(|next| {
        let fits =
            links[next * servers + next] && chosen.iter().all(|with| links[next * servers + with]);
        if !fits {
            return false;
        }
        chosen.push(next);
        let found = has_linked(links, next, chosen, elects);
        chosen.pop();
        found
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three servers; those in `up` are up and reach each other.
    fn links(up: &[usize]) -> Vec<bool> {
        let is_up = |at: usize| up.contains(&at);
        (0..9).map(|at| is_up(at / 3) && is_up(at % 3)).collect()
    }

    fn three() -> Elections {
        let mut elections = Elections::default();
        look(&mut elections, &[0, 1, 2]);
        elections.on_stands(Term(1));
        assert_eq!(elections.on_elected(Term(1)), Some(Outcome::Rounds(1)));
        elections
    }

    fn look(elections: &mut Elections, up: &[usize]) {
        elections.on_links(links(up), |chosen| chosen.len() >= 2);
    }

    #[test]
    fn terms_stood_for_since_the_last_leader_are_rounds() {
        let mut elections = three();
        look(&mut elections, &[1, 2]);
        elections.on_stands(Term(2));
        elections.on_stands(Term(2));
        elections.on_stands(Term(3));
        assert_eq!(elections.on_elected(Term(3)), Some(Outcome::Rounds(2)));
        // A late message of an earlier term changes nothing.
        elections.on_stands(Term(2));
        assert_eq!(elections.on_elected(Term(2)), None);
    }

    #[test]
    fn a_fault_within_an_election_hinders_it_and_one_before_does_not() {
        let mut elections = three();
        look(&mut elections, &[0]);
        look(&mut elections, &[1, 2]);
        elections.on_stands(Term(2));
        look(&mut elections, &[0, 1, 2]); // Who comes back is no fault.
        assert_eq!(elections.on_elected(Term(2)), Some(Outcome::Rounds(1)));
        elections.on_stands(Term(3));
        look(&mut elections, &[0, 1]);
        assert_eq!(elections.on_elected(Term(3)), Some(Outcome::Hindered));
    }

    #[test]
    fn a_quorum_must_be_linked_each_with_each() {
        // Four servers with links 0-1, 1-2 and 2-3: no three are fully connected.
        let mut pairs = vec![false; 16];
        for (a, b) in [(0, 0), (1, 1), (2, 2), (3, 3), (0, 1), (1, 2), (2, 3)] {
            (pairs[a * 4 + b], pairs[b * 4 + a]) = (true, true);
        }
        let has = |count| has_linked(&pairs, 4, &mut Vec::new(), &|chosen| chosen.len() == count);
        assert!(has(2));
        assert!(!has(3));
    }

    #[test]
    fn a_handover_is_no_election_after_a_loss() {
        let mut elections = three();
        elections.on_handover();
        elections.on_stands(Term(2));
        assert_eq!(elections.on_elected(Term(2)), Some(Outcome::Handover));
        elections.on_stands(Term(3));
        assert_eq!(elections.on_elected(Term(3)), Some(Outcome::Rounds(1)));
    }
}
