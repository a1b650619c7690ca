//! A node's reports about other holders: that one is faulty, or that a report was wrong.

use quorate_coord::Command;
use quorate_types::{Phase, TenureId};

use crate::world::World;

impl World {
    /// Reports a holder that this node's server knows of: usually a random one, repeatedly the one
    /// node that always works badly.
    pub(super) fn report_holder(&mut self, node: usize) {
        let violence = self.setup.habits.violence;
        if violence == 0 || self.is_calm() {
            return;
        }
        // In some worlds the first node leads badly, and all others notice.
        let suspects_first = violence >= 8 && node > 0 && self.random.u8(..3) == 0;
        if !suspects_first && self.random.u8(..12) > 0 {
            return;
        }
        let group = self.draw_group();
        let this = &self.nodes[node];
        let Some(session) = this.session else { return };
        let Some(running) = &self.servers[this.server].running else {
            return;
        };
        let state = running.replica.state();
        let faulty = suspects_first.then(|| &self.nodes[0].spec.name);
        let led_badly = |group: &quorate_coord::Group| -> Option<TenureId> {
            let tenure = group.tenure.as_ref()?;
            let is_led = matches!(group.phase, Phase::Active | Phase::Draining);
            let is_meant = faulty.is_none_or(|name| tenure.node.as_ref() == Some(name));
            (is_led && is_meant && tenure.holder != Some(session.id))
                .then(|| group.tenure_key())
                .flatten()
        };
        // A group led by the faulty node, or any group.
        let found = if suspects_first {
            state.groups().iter().find_map(led_badly)
        } else {
            state.group(&self.groups[group]).and_then(led_badly)
        };
        let Some(tenure) = found else { return };
        let command = if self.random.u8(..8) == 0 {
            Command::WithdrawReport { session, tenure }
        } else {
            let reason = "its writes time out".to_owned();
            Command::ReportFaulty {
                session,
                tenure,
                reason,
            }
        };
        self.nodes[node].wants.push_back(command);
    }
}
