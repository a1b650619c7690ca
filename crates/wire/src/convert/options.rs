//! The options of a set. A group's view has them twice on the wire: typed, and as labels for
//! programs of the previous release, whose servers send only those. Plain types have them typed.

use quorate_types::SetOptions;

use super::{Convert, Decoded, decode, required_field, same_fields};
use crate::api::{GroupSpec, GroupView, UpdateSetOptions};
use crate::proto;

same_fields! {
    UpdateSetOptions <=> UpdateSetOptionsRequest { mutation, set, options, expected }
}

required_field!(SetOptions, proto::SetOptions, "options");

impl Convert<proto::SetOptions> for SetOptions {
    fn decode(message: proto::SetOptions) -> Decoded<Self> {
        let mut options = Self::default();
        options.first_primary = decode(message.first_primary)?;
        options.recovers = message.recovers;
        options.has_fixed_slots = message.has_fixed_slots;
        options.is_paused = message.is_paused;
        options.winner = decode(message.winner)?;
        Ok(options)
    }

    fn encode(self) -> proto::SetOptions {
        proto::SetOptions {
            first_primary: self.first_primary.encode(),
            recovers: self.recovers,
            has_fixed_slots: self.has_fixed_slots,
            is_paused: self.is_paused,
            winner: self.winner.encode(),
        }
    }
}

impl Convert<proto::GroupView> for GroupView {
    fn decode(view: proto::GroupView) -> Decoded<Self> {
        let state = decode(view.state)?;
        let mut spec: GroupSpec = decode(view.spec)?;
        let labelled = SetOptions::take_labels(&mut spec);
        let typed: Option<SetOptions> = decode(view.options)?;
        Ok(Self {
            state,
            spec,
            spec_revision: decode(view.spec_revision)?,
            contenders: view.contenders,
            successor: decode(view.successor)?,
            transfer_pending: view.transfer_pending,
            deleting: view.deleting,
            fault_reports: view.fault_reports,
            options: typed.or(labelled).unwrap_or_default(),
        })
    }

    fn encode(mut self) -> proto::GroupView {
        self.options.write_labels(&mut self.spec);
        proto::GroupView {
            state: self.state.encode(),
            spec: self.spec.encode(),
            spec_revision: self.spec_revision.encode(),
            contenders: self.contenders,
            successor: self.successor.encode(),
            transfer_pending: self.transfer_pending,
            deleting: self.deleting,
            fault_reports: self.fault_reports,
            options: (!self.options.is_default()).then(|| self.options.encode()),
        }
    }
}
