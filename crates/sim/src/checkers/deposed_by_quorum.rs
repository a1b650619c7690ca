//! A holder is only deposed by enough reports of others: live contenders that sent them within the
//! group's window (docs/internals/groups.md#contenders-may-depose-a-faulty-holder).

use std::collections::BTreeMap;

use quorate_coord::{Event, Group, State};
use quorate_replica::AppliedEntry;
use quorate_types::{Cause, ClusterTime, DeposeQuorum, SessionId, TenureId};

use super::{Verdict, Violation};

/// Reports about holders.
#[derive(Debug, Default)]
pub struct Deposals {
    reports: BTreeMap<TenureId, BTreeMap<SessionId, ClusterTime>>,
    /// Reports that were made.
    pub reported: u64,
    /// How many depositions were checked.
    pub checked: u64,
}

impl Deposals {
    /// Checks an entry when a server first applies it. `state` is that of the whole log.
    ///
    /// # Errors
    /// If too few reports deposed a holder.
    pub fn on_committed(&mut self, entry: &AppliedEntry, state: &State) -> Verdict {
        for event in &entry.events {
            match event {
                Event::HolderReported { tenure, report } => {
                    self.reported += 1;
                    let reports = self.reports.entry(tenure.clone()).or_default();
                    reports.insert(report.session, entry.cluster_time);
                    if let Some(group) = state.group(&tenure.group) {
                        check_explained(group, state)?;
                    }
                }
                Event::ReportWithdrawn { tenure, session } => {
                    if let Some(reports) = self.reports.get_mut(tenure) {
                        reports.remove(&session.id);
                    }
                }
                Event::Transition {
                    cause: Cause::Deposed,
                    tenure,
                    ..
                } => {
                    let Some(group) = state
                        .group(&tenure.key.group)
                        .filter(|group| group.key == tenure.key.group_key())
                    else {
                        continue;
                    };
                    let stands = |session: &SessionId| stands(*session, group, state);
                    let reports = self.reports.remove(&tenure.key).unwrap_or_default();
                    let window_ms = group.spec.depose_window_ms;
                    let counting = reports.iter().filter(|(session, at)| {
                        tenure.holder != Some(**session)
                            && stands(session)
                            && entry.cluster_time.ms_since(**at) < window_ms
                    });
                    let standing = group.contenders.keys().filter(|session| stands(session));
                    self.on_deposed(
                        &tenure.key,
                        counting.count(),
                        standing.count(),
                        group.spec.depose_quorum,
                    )?;
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn on_deposed(
        &mut self,
        tenure: &TenureId,
        reports: usize,
        standing: usize,
        quorum: DeposeQuorum,
    ) -> Verdict {
        self.checked += 1;
        if needed(quorum, standing).is_some_and(|needed| reports >= needed) {
            return Ok(());
        }
        violated(format!(
            "{tenure:?} was deposed by {reports} valid reports, with {standing} contenders; the quorum is {quorum:?}"
        ))
    }
}

/// How many reports depose a holder, by the number of standing contenders.
fn needed(quorum: DeposeQuorum, standing: usize) -> Option<usize> {
    match quorum {
        DeposeQuorum::Off => None,
        DeposeQuorum::Majority => Some((standing / 2 + 1).max(2)),
        DeposeQuorum::Reports { min } => Some(usize::try_from(min).expect("a small number").max(1)),
    }
}

fn stands(session: SessionId, group: &Group, state: &State) -> bool {
    group.contenders.contains_key(&session)
        && state.session(session).is_some_and(|found| !found.revoked)
}

/// Checks the number of reports that `why` gives as needed to depose the holder.
fn check_explained(group: &Group, state: &State) -> Verdict {
    let sessions = group.contenders.keys();
    let standing = sessions.filter(|session| stands(**session, group, state));
    let expected = needed(group.spec.depose_quorum, standing.count());
    let told = state.group_reader().fault_reports_needed(group);
    let told = told.map(|told| usize::try_from(told).expect("a small number"));
    if told == expected {
        return Ok(());
    }
    violated(format!(
        "the state says that {told:?} reports depose the holder of {:?}, but {expected:?} do",
        group.key.name
    ))
}

fn violated(what: String) -> Verdict {
    Err(Violation {
        checker: "deposed_by_quorum",
        guarantee: "the contract: peers may depose a holder by a quorum of fresh reports",
        what,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    use quorate_types::{GroupName, Revision, TenureNumber};

    #[test]
    fn a_holder_deposed_by_too_few_is_reported() {
        let tenure = TenureId {
            group: GroupName::new("g").unwrap(),
            incarnation: Revision(1),
            number: TenureNumber(1),
        };
        let mut deposals = Deposals::default();
        let mut check = |reports, standing, quorum| {
            deposals
                .on_deposed(&tenure, reports, standing, quorum)
                .is_ok()
        };
        assert!(check(2, 3, DeposeQuorum::Majority));
        assert!(!check(1, 2, DeposeQuorum::Majority), "one of two alone");
        assert!(!check(2, 5, DeposeQuorum::Majority));
        assert!(check(1, 5, DeposeQuorum::Reports { min: 1 }));
        assert!(!check(5, 5, DeposeQuorum::Off));
    }
}
