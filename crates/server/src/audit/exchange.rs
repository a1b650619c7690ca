//! Asks other servers for items and hashes of the audit log, and answers them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use quorate_replica::{PeerMessage, RecordPart};
use quorate_storage::RecordReader;
use quorate_types::ReplicaId;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::{AuditView, blocking};
use crate::data::audit_hashes::HASHES_TOGETHER;
use crate::membership::Known;
use crate::peer::Peers;
use crate::publish::Publisher;
use crate::tasks;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Items or hashes, with the number of the first. It is a later one if the peer lacks some.
pub(super) type Pieces = (u64, Vec<Vec<u8>>);
/// The peer, the part, and the first number that was asked for.
type Question = (ReplicaId, RecordPart, u64);

/// Takes the peers' messages about the audit log.
#[derive(Clone)]
pub(crate) struct Exchange {
    pub(crate) view: AuditView,
    pub(super) publisher: Arc<Publisher>,
    peers: Arc<Peers>,
    answers: mpsc::Sender<(Question, Pieces)>,
}

/// Asks the peers, one question at a time.
pub(crate) struct Fetcher {
    own: ReplicaId,
    known: watch::Receiver<Arc<Known>>,
    peers: Arc<Peers>,
    answers: mpsc::Receiver<(Question, Pieces)>,
    /// Peers that have not answered in this round, and are not waited for again.
    pub(super) silent: BTreeSet<ReplicaId>,
}

fn read(reader: &RecordReader, part: RecordPart, from: u64) -> Pieces {
    if part == RecordPart::Copied {
        return (from, Vec::new());
    }
    if part == RecordPart::Hashes {
        let count = reader.tree.size().saturating_sub(from).min(HASHES_TOGETHER);
        return (
            from,
            reader
                .folder
                .read_hashes(0, from, count)
                .iter()
                .map(|it| it.0.to_vec())
                .collect(),
        );
    }
    let items = reader.read(from, usize::MAX);
    let later = items
        .is_empty()
        .then(|| reader.next_readable(from))
        .flatten();
    later.map_or((from, items), |first| {
        (first, reader.read(first, usize::MAX))
    })
}

impl Exchange {
    pub(crate) fn new(
        own: ReplicaId,
        known: watch::Receiver<Arc<Known>>,
        view: AuditView,
        publisher: Arc<Publisher>,
        peers: Arc<Peers>,
    ) -> (Self, Fetcher) {
        let (sender, answers) = mpsc::channel(4);
        let fetcher = Fetcher {
            own,
            known,
            peers: Arc::clone(&peers),
            answers,
            silent: BTreeSet::new(),
        };
        (
            Self {
                view,
                publisher,
                peers,
                answers: sender,
            },
            fetcher,
        )
    }

    /// Takes a message that is about the audit log, and returns any other.
    pub(crate) fn take(&self, peer: ReplicaId, message: PeerMessage) -> Option<PeerMessage> {
        match message {
            // Heartbeats come over the same connection, so it is not held up.
            PeerMessage::AskForRecord { part, from } => {
                let answering = self.clone().answer((peer, part, from));
                tasks::spawn(timeout(ANSWER_TIMEOUT, answering).map(drop));
            }
            PeerMessage::Record {
                part: RecordPart::Copied,
                from,
                ..
            } => {
                self.view
                    .copied_by
                    .send_modify(|all| all.extend([(peer, from)]));
            }
            // It came too late if nobody waits.
            PeerMessage::Record {
                part,
                from,
                first,
                pieces,
            } => {
                drop(self.answers.try_send(((peer, part, from), (first, pieces))));
            }
            other => return Some(other),
        }
        None
    }

    async fn answer(self, (peer, part, from): Question) {
        if part == RecordPart::Copied {
            self.view.copied(&self.publisher, from).await;
        }
        if let Some(reader) = self.view.reader(&self.publisher.version().state).await {
            let (first, pieces) = blocking(&reader, move |it| read(it, part, from)).await;
            self.peers.send(
                peer,
                PeerMessage::Record {
                    part,
                    from,
                    first,
                    pieces,
                },
            );
        }
    }
}

impl Fetcher {
    /// The other servers that keep an audit log.
    pub(super) fn others(&self) -> Vec<ReplicaId> {
        let known = self.known.borrow();
        let ids = known.members().keys().copied();
        ids.filter(|id| *id != self.own && !known.configuration.witnesses.contains(id))
            .collect()
    }

    pub(super) async fn ask(
        &mut self,
        peer: ReplicaId,
        part: RecordPart,
        from: u64,
    ) -> Option<Pieces> {
        if !self.silent.insert(peer) {
            return None;
        }
        self.peers
            .send(peer, PeerMessage::AskForRecord { part, from });
        let answer = timeout(ANSWER_TIMEOUT, async {
            loop {
                let (question, pieces) = self.answers.recv().await?;
                if question == (peer, part, from) {
                    return Some(pieces);
                }
            }
        });
        let pieces = answer.await.ok()??;
        self.silent.remove(&peer);
        Some(pieces)
    }
}
