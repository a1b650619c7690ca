//! Generates what servers propose for the audit log, and the adoption of a session.

use quorate_coord::{AuditCommand, Command, NameCommand};
use quorate_keys::MemberKey;
use quorate_record::Endorsement;
use quorate_types::{Principal, ReplicaId, SessionKey};

use crate::input::Input;

pub(super) fn command(session: SessionKey, input: &mut Input<'_>) -> Command {
    Command::Audit(match input.below(6) {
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
