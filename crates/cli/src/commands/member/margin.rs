//! Whether the other voters would still form a quorum without one. The leader knows only who
//! answers; that includes voters that are far behind, or reached through the one that is to stop.

use quorate_client::ReplicaId;
use quorate_client::api::{QuorumShape, ServerMember, Warning};
use quorate_server::{peer_unreachable, server_lags};

/// A warning, and the server that has it.
pub(super) type Reported = (ReplicaId, Warning);

/// Why no voter but `stopped` could lead enough others. `None` unless a warning or the
/// members' kinds show that.
pub(super) fn shortfall(
    members: &[ServerMember],
    shape: QuorumShape,
    stopped: ReplicaId,
    reported: &[Reported],
) -> Option<String> {
    let voters = || members.iter().filter(|it| it.voter);
    let needed = match shape {
        QuorumShape::Flexible { election, commit } => usize::from(election.max(commit)),
        _ => voters().count() / 2 + 1,
    };
    let left = || voters().filter(|it| it.id != stopped);
    let lags = |it: &ServerMember| {
        let warning = server_lags(it.id, &it.name);
        reported.iter().any(|it| it.1.message == warning.message)
    };
    let misses = |from: &ServerMember, to: &ServerMember| {
        let warning = peer_unreachable(to.id, &to.name);
        (reported.iter()).any(|it| it.0 == from.id && it.1.message == warning.message)
    };
    let could_lead = |leader: &ServerMember| {
        let follows = |it: &&ServerMember| !(lags(it) || misses(leader, it) || misses(it, leader));
        !leader.witness && !lags(leader) && left().filter(follows).count() >= needed
    };
    if left().any(could_lead) {
        return None;
    }
    if left().next().is_some() && left().all(|it| it.witness) {
        return Some("only witnesses would be left, and they cannot lead".into());
    }
    left().find_map(|one| {
        let lag = lags(one).then(|| format!("server {} is far behind", one.id));
        let missed = left().find(|other| misses(one, other));
        lag.or(missed.map(|it| format!("server {} has no connection to server {}", one.id, it.id)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_needs_voters_that_are_current_and_connected() {
        let id = ReplicaId;
        let cut = |from, to| (id(from), peer_unreachable(id(to), ""));
        let behind = |of| (id(1), server_lags(id(of), ""));
        let cases = [
            (3, vec![], true),
            (3, vec![cut(1, 2)], false),
            (3, vec![cut(1, 3), cut(3, 2), behind(3)], true),
            (3, vec![behind(2)], false),
            (5, vec![cut(1, 2), cut(2, 1), behind(4)], true),
            (5, vec![behind(4), behind(5)], false),
        ];
        for (count, reported, is_safe) in cases {
            let members = Vec::from_iter((1..=count).map(|it| ServerMember {
                id: id(it),
                name: String::new(),
                peer_address: String::new(),
                client_address: String::new(),
                voter: true,
                witness: false,
                region: String::new(),
                priority: 0,
                standing: quorate_client::api::LearnerStanding::Stays,
                drained: false,
            }));
            let why = shortfall(&members, QuorumShape::Majority, id(3), &reported);
            assert_eq!(why.is_none(), is_safe, "{reported:?}");
        }
    }
}
