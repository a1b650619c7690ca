//! What a line of the audit log says, as fields of `-o json`.

use quorate_record::{Approvals, Change, Item, Move, Moved};
use quorate_text::{Message, Text};
use quorate_types::{Cause, FencingToken, GroupName, NodeName, ReplicaId, TenureNumber, Term};
use serde::Serialize;

/// The fields of a line that depend on its kind.
#[derive(Debug, Default, Serialize)]
pub struct Facts {
    /// Such as `tenure_began`.
    pub kind: &'static str,
    /// A tenure's group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<NodeName>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tenure: Option<TenureNumber>,
    /// The token of a tenure that begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<FencingToken>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<Cause>,
    #[serde(skip_serializing_if = "Option::is_none")]
    server: Option<ReplicaId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    term: Option<Term>,
    /// What was ordered, from feature level 3 on.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub change: Option<Message>,
    #[serde(skip_serializing_if = "Option::is_none")]
    approvals: Option<Approvals>,
    /// What was ordered, at any feature level.
    #[serde(skip)]
    order: Option<Text>,
}

impl Facts {
    /// Whether it is an order with a sentence in place of data, as at feature level 2.
    #[must_use]
    pub fn is_of_level_2(&self) -> bool {
        self.order.is_some() && self.change.is_none()
    }

    /// Whether it was recorded at feature level 3. A restore has data at any level.
    #[must_use]
    pub fn is_of_level_3(&self) -> bool {
        (self.change.as_ref()).is_some_and(|it| !matches!(it, Message::Restored { .. }))
    }

    /// Whether this is what was ordered. Unlike `change`, it works for items of feature level 2.
    #[must_use]
    pub fn orders(&self, message: &Message) -> bool {
        self.order.as_ref().is_some_and(|it| it.is(message))
    }

    pub(super) fn of(item: &Item, change: &Change) -> Self {
        let of_kind = |kind| Self {
            kind,
            ..Self::default()
        };
        match change {
            Change::Ordered {
                what, approvals, ..
            } => {
                let change = what.message();
                let is_outage = matches!(change, Some(Message::Outage { .. }));
                Self {
                    change,
                    approvals: approvals.clone(),
                    order: Some(what.clone()),
                    ..of_kind(if is_outage { "outage" } else { "ordered" })
                }
            }
            Change::Elected { leader, .. } => Self {
                server: Some(*leader),
                term: Some(item.term),
                ..of_kind("elected")
            },
            Change::Members(what) => Self {
                change: what.message(),
                ..of_kind("members")
            },
            Change::SessionEnded { node, cause } => Self {
                node: Some(node.clone()),
                cause: Some(*cause),
                ..of_kind("session_ended")
            },
            Change::Step { node, what, .. } => Self {
                node: node.clone(),
                change: what.message(),
                ..of_kind("step")
            },
            Change::Key {
                is_deleted: true, ..
            } => of_kind("key_deleted"),
            Change::Key { .. } => of_kind("key_put"),
            Change::Keys(_) => of_kind("server_keys"),
            Change::Tenures(_) => unreachable!("each move has a line of its own"),
        }
    }

    pub(super) fn of_move(found: &Move) -> Self {
        let (kind, token, cause) = match found.moved {
            Moved::Began { token } => ("tenure_began", Some(token), None),
            Moved::Ended { cause } => ("tenure_ended", None, Some(cause)),
        };
        Self {
            kind,
            group: Some(found.group.clone()),
            node: found.node.clone(),
            tenure: Some(found.tenure),
            token,
            cause,
            ..Self::default()
        }
    }
}
