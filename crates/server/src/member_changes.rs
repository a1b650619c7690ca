//! What a change of the members passes before it is made, whichever API asks for it.

use std::sync::Arc;

use quorate_consensus::{Configuration, Member, MemberChange, Standing};
use quorate_coord::Command;
use quorate_text::{Field, Message};
use quorate_types::Action;

use crate::audit::AuditView;
use crate::lock;
use crate::peer::{Introduction, Peers};
use crate::replica::ReplicaHandle;
use crate::tls::Port;

pub(crate) struct MemberChanges {
    pub(crate) replica: Arc<ReplicaHandle>,
    pub(crate) peers: Arc<Peers>,
    /// For the names in the peers' certificates.
    pub(crate) introduction: Arc<Introduction>,
    pub(crate) peer_tls: Option<Arc<Port>>,
    pub(crate) audit: AuditView,
}

impl MemberChanges {
    /// Refuses a change that would cut a member off, or lose the audit log.
    pub(crate) async fn check(&self, change: &MemberChange) -> Result<(), String> {
        let mut certificates = lock(&self.introduction.certificates).clone();
        certificates.extend((self.peer_tls.iter()).map(|it| (self.replica.own, it.names())));
        let cut_off = self
            .replica
            .membership
            .borrow()
            .cut_off_by(change, &certificates);
        if let Some(id) = cut_off {
            return Err(format!(
                "the certificate of member {id} would then name only other members, and be refused: choose another name, or give it another certificate first"
            ));
        }
        Ok(self
            .audit
            .check_copy(&self.replica, &self.peers, change)
            .await?)
    }

    /// Whether a change of members goes through the state first, for approvals or the audit log.
    pub(crate) fn must_ask(&self) -> bool {
        let state = &self.replica.version().state;
        state.access().is_guarded() || state.record().is_recorded()
    }

    /// The command that asks whether a change of the members needs approvals. If it does, the
    /// command is refused, and the change waits.
    pub(crate) fn ask(&self, change: &MemberChange) -> Command {
        let known = Arc::clone(&self.replica.membership.borrow());
        Command::AskForMembers {
            action: action_of(change),
            what: describe(change, &known.configuration),
            change: serde_json::to_string(change).expect("a change of the members has a JSON form"),
        }
    }
}

/// Another address can cut a member off, and so can a name that its certificate lacks. Its region
/// decides the quorums.
fn action_of_update(old: &Member, new: &Member) -> Action {
    // A member that etcd's API has added gets its name when it joins.
    let is_renamed = old.name != new.name && !old.name.is_empty();
    if old.peer_address != new.peer_address || is_renamed {
        Action::RemoveMember
    } else if old.region != new.region {
        Action::Reshape
    } else {
        Action::ChangeMembers
    }
}

/// The action whose approvals a change of the members needs.
fn action_of(change: &MemberChange) -> Action {
    match change {
        MemberChange::Remove { .. } | MemberChange::Replace { .. } => Action::RemoveMember,
        MemberChange::Reshape { .. } | MemberChange::Promote { .. } => Action::Reshape,
        MemberChange::UpdateIfUnchanged { old, member, .. } => action_of_update(old, member),
        MemberChange::AddLearner { member, .. } if member.standing == Standing::Promoted => {
            Action::Reshape
        }
        _ => Action::ChangeMembers,
    }
}

fn detailed(summary: String, fields: Vec<Field>) -> String {
    let what = Message::Detailed {
        summary: Box::new(Message::Verbatim { value: summary }),
        fields,
        omitted: 0,
    };
    what.render()
}

/// A change of the members in words, with all its values.
fn describe(change: &MemberChange, known: &Configuration) -> String {
    let update = |id, old, new| detailed(format!("update server {id}"), Field::changed(old, new));
    match change {
        MemberChange::AddLearner {
            id,
            member,
            is_witness,
        } => {
            let kind = if *is_witness { "witness" } else { "server" };
            let id = id.map(|it| Field::new("id", &it));
            let fields = id.into_iter().chain(Field::chosen(member)).collect();
            detailed(format!("add a {kind}"), fields)
        }
        MemberChange::Promote { id } => format!("make server {id} a voter"),
        MemberChange::Remove { id } => format!("remove server {id}"),
        MemberChange::Replace { old, new } => format!("replace server {old} by server {new}"),
        MemberChange::Update { id, member } => {
            update(id, known.members.get(id).unwrap_or(member), member)
        }
        MemberChange::UpdateIfUnchanged { id, old, member } => update(id, old, member),
        MemberChange::Reshape { shape } => format!("change the quorums to {shape:?}"),
        MemberChange::Drain { id, is_forced } => {
            let how = if *is_forced { " by force" } else { "" };
            format!("drain server {id}{how}")
        }
        MemberChange::Undrain { id } => format!("undrain server {id}"),
        MemberChange::Prefer { regions } => format!("prefer a leader in the regions {regions:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_name_counts_as_a_removal_unless_it_is_the_first() {
        let named = |name: &str| Member {
            name: name.into(),
            ..Member::default()
        };
        let actions = ["s1", ""].map(|old| action_of_update(&named(old), &named("s2")));
        assert_eq!(actions, [Action::RemoveMember, Action::ChangeMembers]);
    }
}
