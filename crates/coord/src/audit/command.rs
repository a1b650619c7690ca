//! What servers add to the audit log by themselves, from feature level 3 on. No API sends these.

use quorate_keys::PublicKey;
use quorate_record::{Endorsement, Subject};
use quorate_text::Message;
use quorate_types::{FeatureLevel, Principal, ReplicaId};
use serde::{Deserialize, Serialize};

use crate::access::permissions::Needs;
use crate::command::{Envelope, Subcommand};
use crate::context::Context;
use crate::level::Rule;
use crate::reply::Outcome;
use crate::state::State;

/// A command about the audit log. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditCommand {
    /// A server has denied calls.
    Denied {
        /// The caller; `None` for the calls beyond the rate limit.
        user: Option<Principal>,
        /// The call, and why it was denied.
        call: String,
        /// How often.
        count: u64,
    },
    /// The caller downloads a snapshot.
    DownloadSnapshot,
    /// A server vouches for the history of the servers' keys.
    Endorse(Box<(PublicKey, Endorsement)>),
    /// The caller asks to move the servers' leader, perhaps to a certain server.
    TransferLeader(Option<ReplicaId>),
}

impl Subcommand for AuditCommand {
    fn feature_level(&self) -> FeatureLevel {
        Rule::ServerAuditItems.level()
    }

    fn needs(&self) -> Needs<'_> {
        Needs::Nothing
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        match self.clone() {
            Self::Denied { user, call, count } => {
                let subjects = user
                    .iter()
                    .map(|it| Subject::User(it.to_string()))
                    .collect();
                Some((Message::Denied { user, call, count }, subjects))
            }
            Self::DownloadSnapshot => Some((Message::DownloadSnapshot, Vec::new())),
            Self::TransferLeader(to) => Some((
                Message::TransferLeader {
                    to: to.map(|it| it.0),
                },
                vec![Subject::Servers],
            )),
            Self::Endorse(_) => None,
        }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Denied { user, call, .. } => {
                user.as_ref().map_or(0, |it| it.as_str().len()) + call.len()
            }
            Self::DownloadSnapshot | Self::TransferLeader(_) => 0,
            Self::Endorse(_) => size_of::<(PublicKey, Endorsement)>(),
        }
    }

    fn effort(&self, _: &State) -> usize {
        1
    }

    fn apply(&self, state: &mut State, _: &mut Context<'_>, _: &Envelope) -> Outcome {
        if let Self::Endorse(endorsed) = self {
            state.key_history_mut().endorse(&endorsed.0, endorsed.1);
        }
        State::done()
    }
}
