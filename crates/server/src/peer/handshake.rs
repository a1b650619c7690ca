//! The handshake: both sides check who the other is, and whether it belongs to this cluster, before
//! they read anything else.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use quorate_codec::{Handshake, decode_handshake, encode_handshake};
use quorate_coord::FEATURE_LEVEL_MIN;
use quorate_replica::Lane;
use quorate_storage::StorageError;
use quorate_types::{ClusterEpoch, ClusterId, ConfigEpoch, FeatureLevel, ReplicaId};
use tokio::sync::watch;

use super::{LANES, Levels, LostDisks, Probation, lane_name};
use crate::config::UPGRADE_STEP;
use crate::data::boot::SharedDataDir;
use crate::lock;
use crate::membership::Known;
use crate::tasks;
use crate::tls::Names;

/// The format of the peer connections. Servers with an older one are refused.
const FORMAT: u16 = 5;

/// What tells two servers apart that have the same cluster, epoch, member and disk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Process {
    /// Drawn at each start.
    pub(crate) incarnation: u64,
    /// The digest of the state from which its data directory was restored; 0 if it was not.
    pub(crate) origin: u64,
}

impl Process {
    pub(super) fn to_bytes(self) -> Vec<u8> {
        [self.incarnation.to_le_bytes(), self.origin.to_le_bytes()].concat()
    }

    /// Decodes a `Process` from the start of a frame. Also returns the remaining bytes.
    pub(super) fn read(frame: &[u8]) -> Result<(Self, &[u8]), RefusedPeer> {
        let read = || {
            let (incarnation, rest) = frame.split_first_chunk()?;
            let (origin, rest) = rest.split_first_chunk()?;
            let [incarnation, origin] = [*incarnation, *origin].map(u64::from_le_bytes);
            Some((
                Self {
                    incarnation,
                    origin,
                },
                rest,
            ))
        };
        read().ok_or_else(|| RefusedPeer::garbage("the frame is too short"))
    }
}

// A refusal is sent as text, and released servers recognise these parts of it. Do not reword them.
const OTHER_EPOCH: &str = "the refused server is of cluster epoch";
const WRONG_MEMBER: &str = "a handshake for member";
const TOLD_BY_DISK: &str = "; the refusing server has disk ";

fn has_disk(member: ReplicaId) -> String {
    format!("member {member} has disk ")
}

/// Why a connection is refused. Both sides log the text, so it must be clear on either.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RefusedPeer {
    #[error(
        "the refused server belongs to cluster {theirs}, the refusing one to {ours}: check initial_cluster, cluster_token and data_dir"
    )]
    ForeignCluster { theirs: ClusterId, ours: ClusterId },
    #[error(
        "{OTHER_EPOCH} {theirs}, the refusing one of {ours}: one of them was restored by disaster recovery"
    )]
    OtherEpoch {
        peer: ReplicaId,
        theirs: ClusterEpoch,
        ours: ClusterEpoch,
    },
    #[error(
        "the two servers were restored from different snapshots, or with different --ttl-longest or --cluster-identity: restore all members from one file"
    )]
    OtherOrigin,
    #[error(
        "a second process claims to be member {member}, which still answers at its own address: stop the one that runs with a copy of its data directory"
    )]
    Clone { member: ReplicaId },
    #[error(
        "{WRONG_MEMBER} {meant} reached member {ours}: two members share an address, or addresses were swapped"
    )]
    WrongMember { meant: ReplicaId, ours: ReplicaId },
    #[error("member {theirs} answered instead of member {expected}")]
    Unexpected {
        theirs: ReplicaId,
        expected: ReplicaId,
    },
    #[error("both servers are member {ours}: they run with copies of one data directory")]
    SameMember { ours: ReplicaId },
    #[error(
        "member {theirs} was removed from this cluster (membership version {epoch}): its id is never used again{TOLD_BY_DISK}{disk:016x}"
    )]
    Removed {
        theirs: ReplicaId,
        epoch: ConfigEpoch,
        disk: u64,
    },
    #[error(
        "member {theirs} is new to the refusing server, which has data that most members have lost: it may have joined an empty cluster that those have founded"
    )]
    UnknownToSurvivor { theirs: ReplicaId },
    #[error(
        "{}{presented:016x}, but had {known:016x} before: if it lost its data directory, it needs a new id (name and addresses may stay): `quorate member remove {peer}`, then `quorate member add NAME PEER-ADDRESS CLIENT-ADDRESS --promote`, then start it with --join and an empty directory; if a majority lost theirs, see docs/guides/members.md#when-a-majority-is-gone-for-good",
        has_disk(*peer)
    )]
    DiskChanged {
        peer: ReplicaId,
        known: u64,
        presented: u64,
    },
    #[error(
        "the cluster is at feature level {in_force}, but the release of member {member} supports at most {known}: start a newer release there"
    )]
    OlderRelease {
        member: ReplicaId,
        known: FeatureLevel,
        in_force: FeatureLevel,
    },
    #[error("member {member} runs a release before 0.4.0: upgrade it to 0.4.0 first")]
    OlderFormat { member: ReplicaId },
    #[error(
        "member {member} supports at most feature level {known}, and the refusing server needs {FEATURE_LEVEL_MIN}: {UPGRADE_STEP}"
    )]
    BelowMinimum {
        member: ReplicaId,
        known: FeatureLevel,
    },
    #[error(
        "the refused server is member {theirs}, but its certificate is member {named}'s: give each member its own, or one that names no member"
    )]
    OthersCertificate { theirs: ReplicaId, named: ReplicaId },
    #[error(
        "the refused server's certificate is a client's: give it one with the key usage serverAuth"
    )]
    ClientsCertificate,
    #[error("the handshake failed: {why}")]
    Garbage { why: String },
}

impl RefusedPeer {
    fn garbage(why: impl std::fmt::Display) -> Self {
        let why = why.to_string();
        Self::Garbage { why }
    }

    /// The label in metrics.
    pub(super) fn label(&self) -> &'static str {
        match self {
            Self::ForeignCluster { .. } => "foreign_cluster",
            Self::OtherEpoch { .. } => "other_epoch",
            Self::WrongMember { .. } | Self::Unexpected { .. } => "wrong_member",
            Self::OtherOrigin => "other_snapshot",
            Self::SameMember { .. } | Self::Clone { .. } => "same_member",
            Self::Removed { .. } => "removed",
            Self::DiskChanged { .. } | Self::UnknownToSurvivor { .. } => "disk_changed",
            Self::OlderRelease { .. } | Self::BelowMinimum { .. } | Self::OlderFormat { .. } => {
                "features"
            }
            Self::OthersCertificate { .. } | Self::ClientsCertificate => "others_certificate",
            Self::Garbage { .. } => "garbage",
        }
    }
}

pub(super) enum Answer {
    /// The connection is accepted.
    Welcome {
        /// The highest feature level that the acceptor supports.
        level: FeatureLevel,
        process: Process,
    },
    /// The connection is refused, with the acceptor's message.
    Refused(String),
    /// The acceptor says that this member was removed.
    Removed {
        /// The membership version without this member.
        epoch: ConfigEpoch,
        /// The acceptor's message.
        words: String,
    },
}

fn words(text: &[u8]) -> String {
    String::from_utf8_lossy(text).escape_debug().collect()
}

/// This member's own identity, and what it checks the others against.
pub(crate) struct Introduction {
    pub(crate) cluster: ClusterId,
    pub(crate) epoch: ClusterEpoch,
    pub(crate) own: ReplicaId,
    pub(crate) disk_id: u64,
    pub(crate) process: Process,
    /// The origin of the first restored server that this process has met, which may be itself.
    pub(crate) origin: OnceLock<u64>,
    pub(crate) probation: Probation,
    pub(crate) lost_disks: LostDisks,
    pub(crate) levels: Arc<Levels>,
    pub(crate) members: watch::Receiver<Arc<Known>>,
    /// Records the disk with which each peer was first seen.
    pub(crate) data_dir: SharedDataDir,
    /// The disks seen since the start, so that the file is read and written once per peer.
    pub(crate) disks: Mutex<BTreeMap<ReplicaId, u64>>,
    /// The names in each peer's most recent certificate.
    pub(crate) certificates: Mutex<BTreeMap<ReplicaId, Names>>,
    pub(crate) tls_rollout: super::tls_rollout::TlsRollout,
}

impl Introduction {
    fn to(&self, peer: ReplicaId) -> Handshake {
        Handshake {
            cluster: self.cluster,
            epoch: self.epoch,
            from: self.own,
            to: peer,
            disk_id: self.disk_id,
            format: FORMAT,
            features: self.levels.range(),
        }
    }

    /// This member's address, and the membership version that has it. The other side may have been
    /// away when this member joined or moved.
    pub(super) fn address(&self) -> Option<(ConfigEpoch, String)> {
        let known = self.members.borrow();
        let own = known.configuration.members.get(&self.own)?;
        Some((known.configuration.epoch, own.peer_address.clone()))
    }

    /// The dialler's first frame: the lane and its identity.
    pub(super) fn request(&self, peer: ReplicaId, lane: Lane) -> Vec<u8> {
        let place = LANES
            .iter()
            .position(|l| *l == lane)
            .expect("all lanes are listed");
        let mut frame = vec![u8::try_from(place).expect("three lanes")];
        frame.extend(encode_handshake(&self.to(peer)));
        frame
    }

    /// Reads and checks the dialler's first frame.
    pub(super) async fn on_request(
        self: &Arc<Self>,
        frame: &[u8],
        names: &Names,
    ) -> Result<(Handshake, Lane), RefusedPeer> {
        let (place, body) = frame
            .split_first()
            .ok_or_else(|| RefusedPeer::garbage("the request is empty"))?;
        let lane = *LANES
            .get(usize::from(*place))
            .ok_or_else(|| RefusedPeer::garbage("unknown lane"))?;
        let theirs = decode_handshake(body).map_err(RefusedPeer::garbage)?;
        self.check(&theirs, names).await?;
        tracing::debug!(
            peer = theirs.from.0,
            lane = lane_name(lane),
            "accepted a peer"
        );
        Ok((theirs, lane))
    }

    /// The answer that accepts a dialler.
    pub(super) fn welcome(&self, theirs: &Handshake) -> Vec<u8> {
        let mut frame = [vec![3], self.process.to_bytes()].concat();
        frame.extend(encode_handshake(&self.to(theirs.from)));
        frame
    }

    /// Refuses a peer restored from another snapshot: its log would match ours, but not its data.
    /// A member that has joined later keeps to one origin too, or it would connect the two.
    pub(super) fn check_origin(&self, theirs: Process) -> Result<(), RefusedPeer> {
        let origins = [self.process.origin, theirs.origin].into_iter();
        let mut restored = origins.filter(|it| *it != 0);
        match restored.all(|it| *self.origin.get_or_init(|| it) == it) {
            true => Ok(()),
            false => Err(RefusedPeer::OtherOrigin),
        }
    }

    /// The answer that refuses a dialler.
    pub(super) fn refusal(refused: &RefusedPeer) -> Vec<u8> {
        let mut frame = match refused {
            RefusedPeer::Removed { epoch, .. } => {
                let mut frame = vec![2];
                frame.extend(epoch.0.to_le_bytes());
                frame
            }
            _ => vec![1],
        };
        frame.extend(refused.to_string().as_bytes().iter().take(512));
        frame
    }

    /// Whether a refusal is [`RefusedPeer::DiskChanged`].
    pub(super) fn refuses_disk(&self, words: &str) -> bool {
        words.starts_with(&has_disk(self.own))
    }

    /// Whether a refusal shows that this cluster already exists: the peer was restored from a
    /// snapshot, or has replaced a founding member.
    pub(super) fn shows_survivor(words: &str) -> bool {
        words.starts_with(OTHER_EPOCH) || words.starts_with(WRONG_MEMBER)
    }

    /// Reads and checks the acceptor's answer.
    pub(super) async fn on_answer(
        self: &Arc<Self>,
        frame: &[u8],
        peer: ReplicaId,
        names: &Names,
    ) -> Result<Answer, RefusedPeer> {
        match frame.split_first() {
            Some((0, _)) => Err(RefusedPeer::OlderFormat { member: peer }),
            Some((3, body)) => {
                let (process, body) = Process::read(body)?;
                let theirs = decode_handshake(body).map_err(RefusedPeer::garbage)?;
                if theirs.from != peer {
                    return Err(RefusedPeer::Unexpected {
                        theirs: theirs.from,
                        expected: peer,
                    });
                }
                self.check(&theirs, names).await?;
                let level = theirs.features.1;
                Ok(Answer::Welcome { level, process })
            }
            Some((1, text)) => Ok(Answer::Refused(words(text))),
            Some((2, rest)) if rest.len() >= 8 => {
                let (epoch, text) = rest.split_at(8);
                let epoch = epoch.try_into().expect("split at eight bytes");
                let words = words(text);
                // A member that has lost its disk speaks for another cluster.
                let disk = words.split_once(TOLD_BY_DISK);
                if let Some(disk) = disk.and_then(|(_, it)| u64::from_str_radix(it, 16).ok()) {
                    self.check_disk(peer, disk).await?;
                }
                Ok(Answer::Removed {
                    epoch: ConfigEpoch(u64::from_le_bytes(epoch)),
                    words,
                })
            }
            _ => Err(RefusedPeer::garbage("unknown kind of answer")),
        }
    }

    async fn check(self: &Arc<Self>, theirs: &Handshake, names: &Names) -> Result<(), RefusedPeer> {
        // One authority may sign the certificates of both ports.
        if names.is_only_client {
            return Err(RefusedPeer::ClientsCertificate);
        }
        if theirs.cluster != self.cluster {
            return Err(RefusedPeer::ForeignCluster {
                theirs: theirs.cluster,
                ours: self.cluster,
            });
        }
        if theirs.epoch != self.epoch {
            // A member of a restored cluster that has lost its disk starts in the first epoch.
            if theirs.epoch < self.epoch && self.data_dir.has_met(theirs.from) {
                drop(self.check_disk(theirs.from, theirs.disk_id).await);
            }
            return Err(RefusedPeer::OtherEpoch {
                peer: theirs.from,
                theirs: theirs.epoch,
                ours: self.epoch,
            });
        }
        if theirs.to != self.own {
            return Err(RefusedPeer::WrongMember {
                meant: theirs.to,
                ours: self.own,
            });
        }
        if theirs.from == self.own {
            return Err(RefusedPeer::SameMember { ours: self.own });
        }
        let removed = self.members.borrow().removed(theirs.from);
        if let Some(epoch) = removed {
            return Err(RefusedPeer::Removed {
                theirs: theirs.from,
                epoch,
                disk: self.disk_id,
            });
        }
        let named = self.members.borrow().named_instead(theirs.from, names);
        if let Some(named) = named {
            return Err(RefusedPeer::OthersCertificate {
                theirs: theirs.from,
                named,
            });
        }
        if theirs.format < FORMAT {
            return Err(RefusedPeer::OlderFormat {
                member: theirs.from,
            });
        }
        self.levels.check(self.own, theirs.from, theirs.features)?;
        self.check_disk(theirs.from, theirs.disk_id).await?;
        lock(&self.certificates).insert(theirs.from, names.clone());
        Ok(())
    }

    /// Whether the members that still have their disks are no quorum.
    pub(crate) fn is_survivor(&self) -> bool {
        (self.lost_disks).leave_no_quorum(&self.members.borrow().configuration)
    }

    /// Refuses a member with another disk than before, since it may have forgotten its votes
    /// (protocol, section 7). A survivor also refuses members that it has never met: their leader
    /// would overwrite its log.
    async fn check_disk(
        self: &Arc<Self>,
        peer: ReplicaId,
        presented: u64,
    ) -> Result<(), RefusedPeer> {
        if self.is_survivor() && !self.data_dir.has_met(peer) {
            return Err(RefusedPeer::UnknownToSurvivor { theirs: peer });
        }
        let compared = self.compare_disk(peer, presented).await;
        if matches!(compared, Err(RefusedPeer::DiskChanged { .. })) {
            (self.lost_disks).note(peer, &self.members.borrow().configuration);
        }
        compared
    }

    async fn compare_disk(
        self: &Arc<Self>,
        peer: ReplicaId,
        presented: u64,
    ) -> Result<(), RefusedPeer> {
        let known = lock(&self.disks).get(&peer).copied();
        match known {
            Some(known) if known == presented => return Ok(()),
            Some(known) => {
                return Err(RefusedPeer::DiskChanged {
                    peer,
                    known,
                    presented,
                });
            }
            None => {}
        }
        let introduction = Arc::clone(self);
        let remembered =
            tasks::spawn_blocking(move || introduction.data_dir.remember_peer(peer, presented))
                .await;
        match remembered {
            Ok(Ok(())) => {
                lock(&self.disks).insert(peer, presented);
                Ok(())
            }
            Ok(Err(StorageError::PeerChanged {
                peer,
                known,
                presented,
            })) => Err(RefusedPeer::DiskChanged {
                peer,
                known,
                presented,
            }),
            Ok(Err(error)) => Err(RefusedPeer::Garbage {
                why: format!("the refusing server cannot record the other's disk: {error}"),
            }),
            Err(_) => Err(RefusedPeer::garbage("the refusing server is stopping")),
        }
    }
}
