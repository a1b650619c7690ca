//! The commands of the tree, from feature level 4 on.

use std::sync::Arc;

use quorate_record::Subject;
use quorate_text::Message;
use quorate_types::{Action, ClusterTime, FeatureLevel, SessionKey};
use serde::{Deserialize, Serialize};

use crate::command::permissions::Needs;
use crate::command::{Envelope, RequestKey, Subcommand, validate};
use crate::context::Context;
use crate::event::Event;
use crate::level::{Now, Rule};
use crate::reply::{Outcome, Rejection, Reply};
use crate::sessions::SessionStore;
use crate::tree::write::Caller;
use crate::tree::{
    Client, Id, ImportedZnode, PasswordHash, TreeStore, Txn, TxnResult, Write, Written, Zxid,
};

/// While access control is on, a client needs the role `node` for this prefix.
pub const TREE_SCOPE: &str = "zookeeper/";

/// A command about the tree. Positions are encoded: add variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TreeCommand {
    /// Opens a client's session, in generation 0.
    Open {
        /// Its TTL.
        timeout_ms: u64,
        /// See [`Client`].
        password: PasswordHash,
        /// See [`Client`].
        address: String,
    },
    /// Moves a session to a new connection, and shuts out the old one's late writes. The server has
    /// checked the password.
    Resume {
        /// The session.
        session: SessionKey,
        /// The generation that ends. So a late copy of this command cannot shut out a later
        /// connection.
        generation: u64,
        /// See [`Client`].
        address: String,
    },
    /// Transactions of the session in the request's key, in order. Each may fail alone.
    Write {
        /// The identities of the connection.
        identities: Arc<[Id]>,
        /// Whether the proposing server's quota is used up. Servers may have different ones.
        is_full: bool,
        /// The transactions.
        txns: Arc<[Txn]>,
    },
    /// Adds znodes that were copied from ZooKeeper, all or none. Refused while a client has a
    /// session, since no watch fires.
    Import {
        /// Whether to delete all znodes first.
        clears: bool,
        /// The tree's zxid rises to this one, or the source's clients would be turned away.
        zxid: Zxid,
        /// Parents come before their children.
        znodes: Vec<ImportedZnode>,
        /// Until an import with this, no session can be opened.
        completes: bool,
    },
}

/// What a command about the tree did. Positions are encoded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TreeReply {
    /// A session was opened or resumed.
    Attached {
        /// The session.
        session: SessionKey,
        /// Its new generation.
        generation: u64,
        /// The connection's first request has the number after this.
        request_seq: u64,
    },
    /// The result of each transaction.
    Written(Arc<[TxnResult]>),
}

impl TreeReply {
    pub(crate) fn size_bytes(&self) -> usize {
        let Self::Written(results) = self else {
            return 0;
        };
        let steps = results.iter().flat_map(|result| &result.outcome).flatten();
        16 * results.len() + steps.map(Written::size_bytes).sum::<usize>()
    }
}

impl Subcommand for TreeCommand {
    fn feature_level(&self) -> FeatureLevel {
        Rule::Tree.level()
    }

    fn needs(&self) -> Needs<'_> {
        match self {
            // It sets ACLs, and can delete what they protect.
            Self::Import { .. } => Needs::Right(Action::ChangeAccess, ""),
            _ => Needs::Right(Action::Contend, TREE_SCOPE),
        }
    }

    fn audit(&self) -> Option<(Message, Vec<Subject>)> {
        let &Self::Import {
            clears, ref znodes, ..
        } = self
        else {
            return None;
        };
        let count = znodes.len() as u64;
        Some((Message::ImportZnodes { count, clears }, Vec::new()))
    }

    fn size_bytes(&self) -> usize {
        match self {
            Self::Open { address, .. } | Self::Resume { address, .. } => address.len() + 32,
            Self::Write {
                identities, txns, ..
            } => {
                let writes = txns.iter().flatten().map(Write::size_bytes);
                (identities.iter().map(Id::size_bytes).chain(writes)).sum::<usize>() + txns.len()
            }
            Self::Import { znodes, .. } => znodes.iter().map(ImportedZnode::size_bytes).sum(),
        }
    }
}

impl TreeCommand {
    /// How many writes or znodes it holds.
    pub(crate) fn step_count(&self) -> usize {
        match self {
            Self::Open { .. } | Self::Resume { .. } => 1,
            Self::Write { txns, .. } => txns.iter().map(Vec::len).sum(),
            Self::Import { znodes, .. } => znodes.len(),
        }
    }

    /// How many znodes it changes.
    pub(crate) fn effort(&self, tree: &TreeStore) -> usize {
        let clears = matches!(self, Self::Import { clears: true, .. });
        self.step_count() + if clears { tree.count() } else { 0 }
    }
}

/// Applies the tree's commands.
pub(crate) struct TreeWriter<'a> {
    pub(crate) tree: &'a mut TreeStore,
    pub(crate) sessions: &'a mut SessionStore,
    /// Until then, clients of a cluster that was restored may believe in locks that it has lost.
    pub(crate) granting_from: ClusterTime,
    pub(crate) now: Now,
}

impl TreeWriter<'_> {
    /// Writes leave the revision alone, like those of keys: no planner or node needs to wake up.
    pub(crate) fn apply(
        &mut self,
        cx: &mut Context<'_>,
        envelope: &Envelope,
        command: &TreeCommand,
    ) -> Outcome {
        match command {
            TreeCommand::Open {
                timeout_ms,
                password,
                address,
            } => {
                validate::ttl(*timeout_ms)?;
                self.check_open()?;
                let user = &envelope.principal;
                let session = self.sessions.open(self.now, cx, user, *timeout_ms, None)?;
                let client = Client {
                    password: *password,
                    generation: 0,
                    address: address.clone(),
                };
                self.tree.clients.insert(session.id, Arc::new(client));
                Ok(Reply::Tree(TreeReply::Attached {
                    session,
                    generation: 0,
                    request_seq: 0,
                }))
            }
            TreeCommand::Resume {
                session,
                generation,
                address,
            } => {
                let attached = self.resume(cx, *session, *generation, address)?;
                // The resuming user becomes the owner, since only the owner may close the session.
                (self.sessions).set_session_user(session.id, &envelope.principal);
                Ok(attached)
            }
            TreeCommand::Write {
                identities,
                is_full,
                txns,
            } => {
                let RequestKey::Session { session, .. } = envelope.request else {
                    return Err(Rejection::TreeSessionMoved);
                };
                self.client(session)?;
                let caller = Caller {
                    session: session.id,
                    identities,
                    is_full: *is_full,
                    now: self.now.time,
                    wall_ms: envelope.wall.0.cast_signed(),
                };
                let results = (txns.iter()).map(|txn| self.tree.transact(caller, txn, cx.events));
                Ok(Reply::Tree(TreeReply::Written(results.collect())))
            }
            TreeCommand::Import {
                clears,
                zxid,
                znodes,
                completes,
            } => {
                let imported = self.tree.import(*clears, *zxid, znodes)?;
                self.tree.is_incomplete = !completes;
                Ok(imported)
            }
        }
    }

    /// After a restore, a client may hold a lock that the tree has lost, and only the end of its
    /// session tells it. Its ephemeral znodes stay until it has stopped believing in them.
    pub(crate) fn revoke_sessions(&mut self) {
        let (mut unheard, now) = (Vec::new(), self.now.time);
        for session in Vec::from_iter(self.tree.sessions()) {
            let revoked = self
                .sessions
                .revoke(&mut Context::new(&mut unheard), session);
            if revoked.is_err() {
                self.tree.end_session(session, now, &mut unheard);
            }
        }
    }

    fn check_open(&self) -> Result<(), Rejection> {
        match self.granting_from.ms_since(self.now.time) {
            _ if self.tree.is_incomplete => Err(Rejection::TreeIncomplete),
            0 => Ok(()),
            left_ms => Err(Rejection::TreeRestored { left_ms }),
        }
    }

    fn client(&self, session: SessionKey) -> Result<&Client, Rejection> {
        self.sessions.unrevoked(session)?;
        let session = session.id;
        (self.tree.client(session)).ok_or(Rejection::UnknownSession { session })
    }

    fn resume(
        &mut self,
        cx: &mut Context<'_>,
        session: SessionKey,
        generation: u64,
        address: &str,
    ) -> Outcome {
        if self.client(session)?.generation != generation {
            return Err(Rejection::TreeSessionMoved);
        }
        let client = Arc::make_mut(&mut self.tree.clients[&session.id]);
        client.generation = generation.wrapping_add(1);
        address.clone_into(&mut client.address);
        (cx.events).push(Event::TreeSessionLeft {
            session: session.id,
        });
        Ok(Reply::Tree(TreeReply::Attached {
            session,
            generation: client.generation,
            request_seq: self.sessions.skip_request(session.id),
        }))
    }
}
