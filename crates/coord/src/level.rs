//! Feature levels: what servers may write and send, so that all servers of the cluster can read it
//! (protocol, section 8).
//!
//! A release adds at most one level to those of the release before. All its new formats and
//! behaviour belong to that level. CONTRIBUTING.md, "Commands, fields and formats", says how to add
//! to it.

use quorate_text::{Message, Quantity, Text};
use quorate_types::FeatureLevel;

use crate::command::validate;
use crate::command::{Command, Subcommand};
use crate::context::Context;
use crate::reply::Outcome;
use crate::state::State;

/// The level at which every cluster begins.
pub const FEATURE_LEVEL_FIRST: FeatureLevel = FeatureLevel(1);

/// The highest level that this release can follow.
pub const FEATURE_LEVEL_MAX: FeatureLevel = FeatureLevel(3);

/// The level that has access control.
pub(crate) const FEATURE_LEVEL_OF_ACCESS: FeatureLevel = FeatureLevel(2);

/// The level that has members' keys, and votes signed with them.
pub const FEATURE_LEVEL_OF_KEYS: FeatureLevel = FeatureLevel(2);

/// The level that has operations.
pub(crate) const FEATURE_LEVEL_OF_OPERATIONS: FeatureLevel = FeatureLevel(2);

/// The level that has shards.
pub(crate) const FEATURE_LEVEL_OF_SHARDS: FeatureLevel = FeatureLevel(2);

/// The level from which shards and operations are planned outside apply.
pub const FEATURE_LEVEL_OF_PLANNERS: FeatureLevel = FeatureLevel(3);

/// The format byte for the contents of a feature level: of log entries, peer messages, snapshots,
/// and the stored state that is digested.
#[must_use]
pub const fn format_of(level: FeatureLevel) -> u8 {
    // The first level has format 4. Only levels that this release refuses reach the maximum.
    let format = level.0.saturating_add(3);
    if format > u8::MAX as u32 {
        u8::MAX
    } else {
        format as u8
    }
}

impl Command {
    /// The level that must be in force before this may be in the log. Every variant is listed, so
    /// that a new one cannot be forgotten.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        match self {
            // A server that cannot follow the new level must not read past this entry.
            Self::RaiseFeatureLevel { level } => *level,
            Self::Access { .. } | Self::AskForMembers { .. } | Self::Decide { .. } => {
                FEATURE_LEVEL_OF_ACCESS
            }
            Self::MemberKeys { .. } | Self::Elected { .. } => FEATURE_LEVEL_OF_KEYS,
            Self::StartOperation { .. }
            | Self::SteerOperation { .. }
            | Self::OfferSteps { .. }
            | Self::ReportStep { .. } => FEATURE_LEVEL_OF_OPERATIONS,
            Self::CreateShards { .. }
            | Self::SteerShards { .. }
            | Self::HostShards { .. }
            | Self::ShardMerged { .. } => FEATURE_LEVEL_OF_SHARDS,
            Self::Shards(command) => command.feature_level(),
            Self::Operations(command) => command.feature_level(),
            Self::Names(command) => command.feature_level(),
            Self::Overload(command) => command.feature_level(),
            Self::Divergences(command) => command.feature_level(),
            Self::Audit(command) => command.feature_level(),
            Self::OpenSession { .. }
            | Self::CloseSession { .. }
            | Self::RevokeSession { .. }
            | Self::ExpireSessions { .. }
            | Self::VacateTenures { .. }
            | Self::Advance
            | Self::CreateGroups { .. }
            | Self::UpdateGroup { .. }
            | Self::DeleteGroup { .. }
            | Self::Contend { .. }
            | Self::Withdraw { .. }
            | Self::Report { .. }
            | Self::Transfer { .. }
            | Self::AbortTransfer { .. }
            | Self::AdmitNode { .. }
            | Self::Rebalance { .. }
            | Self::ReportFaulty { .. }
            | Self::WithdrawReport { .. }
            | Self::Kv { .. }
            | Self::CompactKv { .. }
            | Self::GrantLease { .. }
            | Self::RevokeLease { .. }
            | Self::Alarm { .. }
            | Self::Auth { .. }
            | Self::MarkSilent { .. }
            | Self::UnmarkSilent { .. } => FEATURE_LEVEL_FIRST,
        }
    }
}

impl State {
    /// The level in force, which decides how entries are applied, and what may be written and sent.
    #[must_use]
    pub fn feature_level(&self) -> FeatureLevel {
        self.feature_level
    }

    /// Records the level that the log has reached. Only for a witness, which applies no commands.
    pub fn note_feature_level(&mut self, level: FeatureLevel) {
        self.feature_level = self.feature_level.max(level);
    }

    /// A message in the form that the level in force stores.
    pub(crate) fn text(&self, message: Message) -> Text {
        let mut text = Text::from(message);
        text.adapt_to(self.feature_level);
        text
    }

    /// Whether feature level 3 is in force.
    #[must_use]
    pub fn has_planners(&self) -> bool {
        self.feature_level >= FEATURE_LEVEL_OF_PLANNERS
    }

    pub(crate) fn raise_feature_level(
        &mut self,
        cx: &mut Context<'_>,
        level: FeatureLevel,
    ) -> Outcome {
        validate::at_most(Quantity::FeatureLevel, level.0, FEATURE_LEVEL_MAX.0)?;
        // It never falls: an earlier leader's raise may be applied after a later one's.
        let had_planners = self.has_planners();
        self.note_feature_level(level);
        if self.has_planners() && !had_planners {
            self.adopt_operations(cx);
        }
        if self.has_planners() {
            self.retire_level2_timers(cx);
            self.claim_live_names();
            self.extend_key_history();
        }
        Self::done()
    }
}
