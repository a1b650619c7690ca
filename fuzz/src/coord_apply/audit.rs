//! Generates what servers propose for the audit log, and the adoption of a session.

use quorate_coord::{AuditCommand, Command, NameCommand};
use quorate_keys::MemberKey;
use quorate_record::Endorsement;
use quorate_types::{
    Cause, LogIndex, Outage, OutageCause, OutageId, Principal, ReplicaId, SessionKey, TraceId,
    WallTime,
};

use crate::input::Input;

const ENDINGS: [Cause; 16] = {
    use Cause::*;
    [
        Elected,
        Polled,
        Ready,
        Released,
        Expired,
        Closed,
        Ordered,
        WaitedOut,
        Overdue,
        Failed,
        Aborted,
        Rebalanced,
        Withdrawn,
        Deleted,
        SessionRevoked,
        Deposed,
    ]
};

fn outage(session: SessionKey, input: &mut Input<'_>) -> Outage {
    Outage {
        id: OutageId {
            index: LogIndex(input.below(4)),
            session: Some(session.id),
        },
        is_over: input.below(2) == 0,
        cause: OutageCause::ALL[usize::from(input.u8()) % OutageCause::ALL.len()],
        detail: input.text(),
        node: None,
        ending: ENDINGS.get(usize::from(input.u8()) % 17).copied(),
        began_ms: WallTime(input.below(4)),
        servers_down_ms: input.below(4),
        groups: input.below(3),
        groups_unled: input.below(2),
        leaderless_ms: u64::MAX,
        leaderless_ms_max: input.below(4),
        tenures: Vec::new(),
        trace: TraceId(input.u8().into()),
    }
}

pub(super) fn command(session: SessionKey, input: &mut Input<'_>) -> Command {
    Command::Audit(match input.below(9) {
        8 => AuditCommand::Expire(quorate_types::WallTime(input.below(5_000))),
        7 => AuditCommand::QuorumRegained {
            after_ms: input.below(5_000),
        },
        6 => AuditCommand::Outages(vec![outage(session, input), outage(session, input)]),
        5 => AuditCommand::ListZnodes,
        0 => return Command::Names(NameCommand::Adopt { session }),
        1 => AuditCommand::DownloadSnapshot,
        2 => AuditCommand::Denied {
            user: Principal::new(&input.text()).ok(),
            call: input.text(),
            count: input.below(3),
        },
        3 => AuditCommand::TransferLeader(Some(ReplicaId(input.below(4)))),
        _ => {
            let key = MemberKey::from_seed(&[input.u8(); 32]);
            let (count, signature) = (input.u8().into(), key.sign(b"quorate keys\n"));
            AuditCommand::Endorse(Box::new((key.public(), Endorsement { count, signature })))
        }
    })
}
