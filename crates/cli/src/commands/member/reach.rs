//! Notices a member's address that the other hosts cannot use.

use quorate_client::api::ServerMember;
use quorate_settings::Reach;

use crate::output;

pub(super) fn warn_of_unreachable(members: &[ServerMember]) {
    let is_spread = (members.iter()).any(|it| Reach::of(&it.peer_address) == Reach::Network);
    for member in members {
        let mut addresses = [&member.peer_address, &member.client_address].into_iter();
        if let Some(address) = addresses.find(|it| Reach::of(it).misleads(is_spread)) {
            output::note(format!(
                "warning: member `{}` announces `{address}`, where other hosts would reach \
                 themselves; `quorate member update` sets its address on the network",
                member.name
            ));
        }
    }
}
