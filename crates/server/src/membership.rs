//! The members according to this server's log, for the API and for the peer transport.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use quorate_consensus::{Configuration, Member, MemberChange};
use quorate_types::{ConfigEpoch, ReplicaId};

use crate::config::InitialMember;
use crate::tls::Names;

/// How long to keep connecting to a removed member, so that the leader can tell it about the
/// removal.
pub(crate) const FAREWELL: Duration = Duration::from_secs(10);

/// The membership at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Known {
    /// The newest configuration in the log; without voters on a server that has just joined.
    pub(crate) configuration: Arc<Configuration>,
    /// Whether `configuration` is known to be committed.
    pub(crate) committed: bool,
    /// The members that a joining server was told about, used until its log has a configuration.
    joined: BTreeMap<ReplicaId, Member>,
    /// Addresses that peers sent for themselves, with the membership version that has them. Only
    /// versions that this server's log lacks: these peers joined or moved while it was away.
    introduced: BTreeMap<ReplicaId, (ConfigEpoch, String)>,
}

impl Known {
    pub(crate) fn new(configuration: Arc<Configuration>, joined: &[InitialMember]) -> Self {
        Self {
            configuration,
            committed: false,
            joined: joined.iter().map(InitialMember::entry).collect(),
            introduced: BTreeMap::new(),
        }
    }

    /// Returns a copy with the newest configuration of the log.
    pub(crate) fn followed_by(&self, configuration: Arc<Configuration>, committed: bool) -> Self {
        let mut next = self.clone();
        next.introduced
            .retain(|_, (epoch, _)| *epoch > configuration.epoch);
        next.configuration = configuration;
        next.committed = committed;
        next
    }

    /// Records the address that a peer sent for itself, if its membership version is newer than the
    /// log's. Returns whether the address has changed.
    pub(crate) fn introduce(&mut self, id: ReplicaId, epoch: ConfigEpoch, address: &str) -> bool {
        if epoch <= self.configuration.epoch {
            return false;
        }
        let is_news = self.addresses().get(&id) != Some(&address);
        self.introduced.insert(id, (epoch, address.to_owned()));
        is_news
    }

    /// The addresses to connect to.
    pub(crate) fn addresses(&self) -> BTreeMap<ReplicaId, &str> {
        let members = self.members().iter();
        let members = members.map(|(id, member)| (*id, member.peer_address.as_str()));
        let introduced = self.introduced.iter();
        members
            .chain(introduced.map(|(id, (_, address))| (*id, address.as_str())))
            .collect()
    }

    pub(crate) fn members(&self) -> &BTreeMap<ReplicaId, Member> {
        if self.configuration.members.is_empty() {
            &self.joined
        } else {
            &self.configuration.members
        }
    }

    /// The member that a certificate names, if it names another member and not also `id`.
    pub(crate) fn named_instead(&self, id: ReplicaId, names: &Names) -> Option<ReplicaId> {
        named_instead(self.members(), id, names)
    }

    /// A member whose certificate would name only others after a change of the members' names.
    pub(crate) fn cut_off_by(
        &self,
        change: &MemberChange,
        certificates: &BTreeMap<ReplicaId, Names>,
    ) -> Option<ReplicaId> {
        let (id, member) = match change {
            MemberChange::AddLearner { member, .. } => (ReplicaId::ZERO, member),
            MemberChange::Update { id, member }
            | MemberChange::UpdateIfUnchanged { id, member, .. } => (*id, member),
            _ => return None,
        };
        let mut after = self.members().clone();
        after.insert(id, member.clone());
        let mut cut_off = certificates.iter().filter(|(id, names)| {
            self.members().contains_key(id)
                && self.named_instead(**id, names).is_none()
                && named_instead(&after, **id, names).is_some()
        });
        cut_off.next().map(|(id, _)| *id)
    }

    /// The membership version without `id`, if `id` was removed for good. All other peers of the
    /// cluster are welcome: a server that has just joined, or was away, may know none of the
    /// current voters and learns about them only from themselves.
    pub(crate) fn removed(&self, id: ReplicaId) -> Option<ConfigEpoch> {
        let is_removed = self.committed && self.configuration.was_removed(id);
        is_removed.then_some(self.configuration.epoch)
    }
}

fn named_instead(
    members: &BTreeMap<ReplicaId, Member>,
    id: ReplicaId,
    names: &Names,
) -> Option<ReplicaId> {
    let mut named = members.iter().filter(|(_, member)| names.has(&member.name));
    let first = named.next()?.0;
    (*first != id && named.all(|(other, _)| *other != id)).then_some(*first)
}
