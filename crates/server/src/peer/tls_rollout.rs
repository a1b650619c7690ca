//! Lets a cluster turn on TLS one server at a time (docs/reference/server.md#turning-on-tls).
//!
//! A server that has run in plaintext and now has certificates prefers TLS, but speaks both. Once
//! TLS has worked with every other member, it refuses plaintext for good. A server that began with
//! certificates never speaks plaintext.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_types::ReplicaId;
use tokio::sync::watch;

use super::Introduction;
use crate::config::ServerConfig;
use crate::membership::Known;
use crate::metrics::Metrics;
use crate::stop::{Stop, StopReason};
use crate::tasks;

/// The peers with which TLS has worked. Both directions count, because only the dialler checks the
/// host's name in a certificate.
#[derive(Default)]
struct Progress {
    dialled: BTreeSet<ReplicaId>,
    accepted: BTreeSet<ReplicaId>,
}

pub(crate) struct TlsRollout {
    /// `None` unless the rollout is under way.
    progress: watch::Sender<Option<Progress>>,
    /// Whether the configuration accepts plaintext. Without that, progress is only recorded.
    is_allowed: bool,
}

impl TlsRollout {
    pub(crate) fn new(config: &ServerConfig, has_plaintext_peers: bool) -> Self {
        let is_under_way = has_plaintext_peers && config.peer_tls.is_some();
        let is_allowed = config.allows_plaintext_peers();
        if is_under_way && !is_allowed {
            tracing::warn!(
                "this server has run without TLS: while other servers still do, it needs `insecure = true` to reach them"
            );
        }
        Self {
            progress: watch::Sender::new(is_under_way.then(Progress::default)),
            is_allowed,
        }
    }

    /// Whether this server speaks plaintext although it has certificates.
    pub(super) fn allows_plaintext(&self) -> bool {
        self.is_allowed && self.progress.borrow().is_some()
    }

    /// Waits until connections in plaintext must end.
    pub(super) async fn over(&self) {
        let mut progress = self.progress.subscribe();
        let over = progress.wait_for(Option::is_none).await;
        drop(over.expect("self holds the sender"));
    }

    /// This server has connected to a peer, which may have gone back to plaintext.
    pub(super) fn note_dialled(&self, peer: ReplicaId, is_tls: bool) {
        self.progress.send_if_modified(|progress| {
            progress.as_mut().is_some_and(|progress| match is_tls {
                true => progress.dialled.insert(peer),
                false => progress.dialled.remove(&peer),
            })
        });
    }

    /// A peer has connected with TLS.
    pub(super) fn note_accepted(&self, peer: ReplicaId) {
        self.progress.send_if_modified(|progress| {
            (progress.as_mut()).is_some_and(|progress| progress.accepted.insert(peer))
        });
    }

    /// The members with which TLS has yet to work.
    fn awaited(&self, own: ReplicaId, known: &Known) -> Vec<ReplicaId> {
        let Some(Progress { dialled, accepted }) = &*self.progress.borrow() else {
            return Vec::new();
        };
        let peers = known.addresses().into_keys().filter(|id| *id != own);
        peers
            .filter(|id| !(dialled.contains(id) && accepted.contains(id)))
            .collect()
    }

    /// The text of the warning, while this server allows plaintext although it has certificates.
    pub(crate) fn describe(&self, own: ReplicaId, known: &Known) -> Option<String> {
        self.allows_plaintext().then(|| {
            let awaited = self.awaited(own, known);
            let ids = Vec::from_iter(awaited.iter().map(|id| format!("server {id}")));
            let ids = match ids.is_empty() {
                true => "all servers".to_owned(),
                false => ids.join(" and "),
            };
            format!(
                "its peer port accepts plaintext until TLS works with {ids}; see docs/reference/server.md#turning-on-tls"
            )
        })
    }
}

/// Ends the rollout once TLS has worked with every other member.
pub(crate) async fn finish(introduction: Arc<Introduction>, metrics: Arc<Metrics>, stop: Stop) {
    let rollout = &introduction.tls_rollout;
    let (mut progress, mut members) = (rollout.progress.subscribe(), introduction.members.clone());
    if progress.borrow().is_none() {
        return;
    }
    (metrics.peer_tls_pending).set(u8::from(rollout.is_allowed));
    loop {
        let known = Arc::clone(&members.borrow_and_update());
        if rollout.awaited(introduction.own, &known).is_empty() {
            break;
        }
        tokio::select! {
            _ = progress.changed() => {}
            Ok(()) = members.changed() => {}
        }
    }
    // The disk comes first, so that no restart allows plaintext again after the warning has ended.
    let data_dir = introduction.data_dir.clone();
    match tasks::spawn_blocking(move || data_dir.forget_plaintext_peers()).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => return stop.leave(StopReason::Storage(Arc::new(error))),
        Err(_) => return, // the server stops
    }
    rollout.progress.send_replace(None);
    metrics.peer_tls_pending.set(0);
    tracing::info!("TLS works with all other servers: the peer port refuses plaintext");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{ConfigFile, TlsFile};

    #[test]
    fn other_machines_get_plaintext_only_with_insecure_and_a_past_in_plaintext() {
        for (insecure, has_plaintext_peers, expected) in [
            (true, true, true),
            (false, true, false),
            (true, false, false),
        ] {
            let file = ConfigFile {
                name: Some("s1".to_owned()),
                data_dir: Some("data".into()),
                peer_listen: Some("0.0.0.0:2380".to_owned()),
                initial_cluster: Some("s1=one,s2=two".to_owned()),
                peer_tls: TlsFile {
                    cert: Some("cert".into()),
                    key: Some("key".into()),
                    ca: Some("ca".into()),
                },
                insecure: Some(insecure),
                ..ConfigFile::default()
            };
            let rollout = TlsRollout::new(&file.resolve().unwrap(), has_plaintext_peers);
            assert_eq!(rollout.allows_plaintext(), expected);
        }
    }
}
