//! What servers add to the audit log by themselves, from feature level 3 on. No API sends these.

use std::sync::Arc;

use quorate_keys::PublicKey;
use quorate_record::{Endorsement, Subject};
use quorate_text::Message;
use quorate_types::{FeatureLevel, Outage, Principal, ReplicaId, WallTime};
use serde::{Deserialize, Serialize};

use crate::audit::{RECORD_KEPT_WHILE_ROOM, RecordStore};
use crate::command::Subcommand;
use crate::command::permissions::Needs;
use crate::context::Context;
use crate::event::Event;
use crate::level::Rule;
use crate::reply::{Outcome, done};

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
    /// The caller reads the whole tree, whatever its ACLs say.
    ListZnodes,
    /// A server has measured outages.
    Outages(Vec<Outage>),
    /// A server has lacked a quorum until a moment ago. Any other that had one later says so.
    QuorumRegained {
        /// For how long.
        after_ms: u64,
    },
    /// The items before this time no longer fit. It has an effect only with the retention
    /// [`RECORD_KEPT_WHILE_ROOM`].
    Expire(WallTime),
}

impl Subcommand for AuditCommand {
    fn feature_level(&self) -> FeatureLevel {
        match self {
            Self::ListZnodes => Rule::Tree.level(),
            Self::Outages(_) | Self::QuorumRegained { .. } => Rule::Outages.level(),
            Self::Expire(_) => Rule::BoundedAuditLog.level(),
            _ => Rule::ServerAuditItems.level(),
        }
    }

    fn needs(&self) -> Needs<'_> {
        Needs::Nothing
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        match self.clone() {
            Self::Denied { user, call, count } => {
                let subject = user.as_ref().map(|user| Subject::User(user.to_string()));
                let what = Message::Denied { user, call, count };
                Some((what, Vec::from_iter(subject)))
            }
            Self::DownloadSnapshot => Some((Message::DownloadSnapshot, Vec::new())),
            Self::TransferLeader(to) => {
                let to = to.map(|server| server.0);
                Some((Message::TransferLeader { to }, vec![Subject::Servers]))
            }
            Self::ListZnodes => Some((Message::ListZnodes, Vec::new())),
            // Each outage gets a line of its own when it is applied.
            Self::Endorse(_) | Self::Outages(_) | Self::QuorumRegained { .. } | Self::Expire(_) => {
                None
            }
        }
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Denied { user, call, .. } => {
                user.as_ref().map_or(0, |caller| caller.as_str().len()) + call.len()
            }
            Self::DownloadSnapshot
            | Self::TransferLeader(_)
            | Self::ListZnodes
            | Self::Expire(_)
            | Self::QuorumRegained { .. } => 0,
            Self::Outages(outages) => (outages.iter())
                .map(|outage| size_of::<Outage>() + outage.text_bytes())
                .sum(),
            Self::Endorse(_) => size_of::<(PublicKey, Endorsement)>(),
        }
    }
}

impl AuditCommand {
    pub(crate) fn apply(&self, record: &mut Arc<RecordStore>, cx: &mut Context<'_>) -> Outcome {
        match self {
            Self::Endorse(endorsed) => {
                let keys = &mut Arc::make_mut(record).keys;
                keys.endorse(&endorsed.0, endorsed.1);
            }
            Self::Outages(outages) => {
                let list = &mut Arc::make_mut(record).outages;
                outages.iter().for_each(|outage| list.record(cx, outage));
            }
            &Self::QuorumRegained { after_ms } => {
                cx.events.push(Event::QuorumRegained { after_ms });
            }
            // An owner may have chosen a retention since this was proposed.
            &Self::Expire(before) if record.kept_ms == Some(RECORD_KEPT_WHILE_ROOM) => {
                let expired = &mut Arc::make_mut(record).expired_before;
                *expired = before.max(*expired);
            }
            Self::Expire(_)
            | Self::Denied { .. }
            | Self::DownloadSnapshot
            | Self::TransferLeader(_)
            | Self::ListZnodes => {}
        }
        done()
    }
}
