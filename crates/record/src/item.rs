//! One item of the record: what one entry of the log changed.

use std::collections::BTreeSet;

use quorate_keys::{PublicKey, Signature};
use quorate_text::Text;
use quorate_types::{
    Cause, ChangeNumber, GroupName, LogIndex, NodeName, OperationNumber, Principal, ReplicaId,
    Revision, Term, TraceId, WallTime,
};
use serde::{Deserialize, Serialize};

use crate::{Hash, Move, Moves, hash_of};

/// The first byte of each item. Another format gets another one.
const FORMAT: u8 = 1;

/// Changes that were made together, and who ordered them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Item {
    /// The entry of the log.
    pub index: LogIndex,
    /// Its term.
    pub term: Term,
    /// The revision after it.
    pub revision: Revision,
    /// When, by the clock of the server that was asked. For what servers decide themselves, it is
    /// reckoned from the last such time.
    pub at: WallTime,
    /// Who ordered it; `quorate` for the servers themselves.
    pub by: Principal,
    /// Follows the request through logs.
    pub trace: TraceId,
    /// What changed.
    pub changes: Vec<Change>,
}

/// A change that is recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Somebody ordered this, or asked for it where it needs approvals.
    Ordered {
        /// The command.
        what: Text,
        /// What it concerns.
        on: Vec<Subject>,
        /// Who allowed it, if it needed approvals.
        approvals: Option<Approvals>,
    },
    /// A server was elected to lead the others.
    Elected {
        /// The server.
        leader: ReplicaId,
        /// Who voted for it, each with the signature of a [`quorate_keys::Vote`].
        votes: Vec<(ReplicaId, Signature)>,
    },
    /// The servers' keys from then on.
    Keys(Vec<(ReplicaId, PublicKey)>),
    /// The servers from then on.
    Members(Text),
    /// The session of a node ended.
    SessionEnded {
        /// The node.
        node: NodeName,
        /// Why.
        cause: Cause,
    },
    /// Tenures began or ended.
    Tenures(Moves),
    /// An operation, or a step of it, ended or failed.
    Step {
        /// The operation.
        operation: OperationNumber,
        /// The step's node.
        node: Option<NodeName>,
        /// What became of it.
        what: Text,
    },
    /// A key whose changes are recorded was put or deleted.
    Key {
        /// The key.
        #[serde(serialize_with = "serialize_bytes")]
        key: Vec<u8>,
        /// Whether it is gone.
        is_deleted: bool,
    },
}

/// Gives the same bytes as serde's default, which writes them one by one.
fn serialize_bytes<S: serde::Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

/// What people ask the record about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Subject {
    /// A group.
    Group(GroupName),
    /// A node.
    Node(NodeName),
    /// A user.
    User(String),
    /// A key.
    Key(Vec<u8>),
    /// The servers: who leads them, and which there are.
    Servers,
}

impl Subject {
    /// A short number by which files are searched. Others may have the same.
    #[must_use]
    pub fn code(&self) -> u32 {
        let bytes = postcard::to_extend(self, Vec::new()).expect("plain data has an encoding");
        let Hash([a, b, c, d, ..]) = hash_of(&bytes);
        u32::from_le_bytes([a, b, c, d])
    }
}

/// Who allowed a change that needed approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approvals {
    /// The change's number.
    pub change: ChangeNumber,
    /// Who asked for it.
    pub asked_by: Principal,
    /// Who approved it.
    pub approved_by: Vec<Principal>,
    /// Why an administrator made it without all approvals.
    pub overridden: Option<String>,
}

/// Why an item cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ItemError {
    /// It has another format.
    #[error("an item of the audit log has format {found}, and this release reads {FORMAT}")]
    Format {
        /// Its format.
        found: u8,
    },
    /// Its bytes are no item.
    #[error("an item of the audit log is damaged")]
    Damaged,
}

impl Item {
    /// Its bytes, which the tree seals.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, vec![FORMAT]).expect("plain data has an encoding")
    }

    /// What it tells of, and who ordered it, without repetitions.
    ///
    /// # Errors
    /// [`ItemError::Damaged`]: its tenures cannot be read.
    pub fn subjects(&self) -> Result<BTreeSet<Subject>, ItemError> {
        let mut subjects = BTreeSet::from([Subject::User(self.by.to_string())]);
        for change in &self.changes {
            match change {
                Change::Ordered { on, .. } => subjects.extend(on.iter().cloned()),
                Change::Elected { .. } | Change::Keys(_) | Change::Members(_) => {
                    subjects.insert(Subject::Servers);
                }
                Change::SessionEnded { node, .. } => {
                    subjects.insert(Subject::Node(node.clone()));
                }
                Change::Step { node, .. } => subjects.extend(node.clone().map(Subject::Node)),
                Change::Key { key, .. } => {
                    subjects.insert(Subject::Key(key.clone()));
                }
                Change::Tenures(moves) => {
                    let moves = moves.unpack(self.revision).ok_or(ItemError::Damaged)?;
                    for Move { group, node, .. } in moves {
                        subjects.insert(Subject::Group(group));
                        subjects.extend(node.map(Subject::Node));
                    }
                }
            }
        }
        Ok(subjects)
    }

    /// Reads an item.
    ///
    /// # Errors
    /// [`ItemError`]: the record is damaged, or from a newer release.
    pub fn decode(bytes: &[u8]) -> Result<Self, ItemError> {
        match bytes.split_first() {
            Some((&FORMAT, body)) => postcard::from_bytes(body).map_err(|_| ItemError::Damaged),
            Some((&found, _)) => Err(ItemError::Format { found }),
            None => Err(ItemError::Damaged),
        }
    }
}
