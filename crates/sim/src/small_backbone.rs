//! What the small worlds share, whose servers are one log without consensus.

use std::collections::BTreeMap;

use quorate_coord::{Command, Envelope, RequestKey};
use quorate_types::{
    ClusterTime, ContractVersion, Principal, SessionKey, TenureId, Term, TraceId, WallTime,
};

pub(crate) const TERM: Term = Term(1);

/// A command as the log holds it.
pub(crate) fn envelope(now_ms: u64, cluster_time: ClusterTime, command: Command) -> Envelope {
    Envelope {
        principal: Principal::new("sim").expect("a valid name"),
        request: RequestKey::Unkeyed,
        trace: TraceId::default(),
        wall: WallTime(now_ms),
        cluster_time,
        contract: ContractVersion(1),
        command,
    }
}

/// Removes the sessions and revocations whose wait is over, and returns the commands that end them.
/// Both maps hold the time at which a wait began.
pub(crate) fn take_expired(
    heard_ms: &mut BTreeMap<SessionKey, u64>,
    revoked_ms: &mut BTreeMap<TenureId, u64>,
    is_over: impl Fn(u64) -> bool,
) -> Vec<Command> {
    let silent = heard_ms.extract_if(.., |_, at| is_over(*at));
    let sessions: Vec<_> = silent.map(|(session, _)| session).collect();
    let waited = revoked_ms.extract_if(.., |_, at| is_over(*at));
    let tenures: Vec<_> = waited.map(|(tenure, _)| tenure).collect();
    let term = TERM;
    let commands = [
        (!sessions.is_empty()).then_some(Command::ExpireSessions { term, sessions }),
        (!tenures.is_empty()).then_some(Command::VacateTenures { term, tenures }),
    ];
    commands.into_iter().flatten().collect()
}
