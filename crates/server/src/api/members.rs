//! Shows and changes the membership.

use std::sync::Arc;

use quorate_consensus::{Configuration, Member, MemberChange, NewShape, Shape, Standing};
use quorate_replica::{MembersRefused, RefusedBecause, Request, Response};
use quorate_types::NAME_BYTES_MAX;
use quorate_wire::api::{self, ApiError, ApiErrorKind, QuorumShape};

use super::{NativeApi, refusal};
use crate::config::{CLIENT_PORT, ConfigError, PEER_PORT, address_of_member, check_name};

impl NativeApi {
    /// Changes the membership through the leader.
    pub(super) async fn make_members(
        &self,
        change: MemberChange,
        dry_run: bool,
    ) -> Result<Arc<Configuration>, ApiError> {
        let checked = self.member_changes.check(&change).await;
        checked.map_err(|why| ApiError::new(ApiErrorKind::MembershipRefused, why))?;
        let change = Box::new(change);
        match self
            .replica
            .calls
            .ask(Request::ChangeMembers { change, dry_run })
            .await
        {
            Response::Members(configuration) => Ok(configuration),
            Response::MembersRefused(refused) => Err(refused_of(refused)),
            Response::Refused(refused) => Err(refusal::of(refused)),
            Response::Unknown => Err(ApiError::unknown_outcome(
                "the leader did not confirm the change; `quorate member list` shows whether it was made",
            )),
            other => unreachable!("a change of members was answered with {other:?}"),
        }
    }

    pub(super) fn change_of(&self, change: api::MemberChange) -> Result<MemberChange, ApiError> {
        Ok(match change {
            api::MemberChange::Add { member, id } => MemberChange::AddLearner {
                id,
                is_witness: member.witness,
                member: member_of(member)?,
            },
            api::MemberChange::Promote { id } => MemberChange::Promote { id },
            api::MemberChange::Remove { id } => MemberChange::Remove { id },
            api::MemberChange::Replace { old, new } => MemberChange::Replace { old, new },
            api::MemberChange::Update { id, update } => {
                let known = Arc::clone(&self.replica.membership.borrow());
                let old = known.members().get(&id).cloned().ok_or_else(|| {
                    ApiError::new(
                        ApiErrorKind::MembershipRefused,
                        format!("there is no member {id}"),
                    )
                })?;
                let api::MemberUpdate {
                    name,
                    peer_address,
                    client_address,
                    region,
                    priority,
                } = update;
                let mut member = old.clone();
                // Fields that stay are not checked: a member added by a client of etcd may have no
                // name or client address yet.
                if let Some(name) = name {
                    member.name = checked_name(name)?;
                }
                if let Some(address) = peer_address {
                    member.peer_address = checked_peer(&address)?;
                }
                if let Some(address) = client_address {
                    member.client_address = checked_client(&address)?;
                }
                if let Some(region) = region {
                    check_length("the region", &region)?;
                    member.region = region;
                }
                member.priority = priority.unwrap_or(member.priority);
                let old = Box::new(old);
                MemberChange::UpdateIfUnchanged { id, old, member }
            }
            api::MemberChange::Reshape { shape } => MemberChange::Reshape {
                shape: match shape {
                    QuorumShape::Majority => NewShape::Majority,
                    QuorumShape::Flexible { election, commit } => {
                        NewShape::Flexible { election, commit }
                    }
                    QuorumShape::Regions => NewShape::Regions,
                },
            },
            api::MemberChange::Drain { id, forced } => MemberChange::Drain {
                id,
                is_forced: forced,
            },
            api::MemberChange::Undrain { id } => MemberChange::Undrain { id },
            api::MemberChange::Prefer { regions } => {
                (regions.iter()).try_for_each(|region| check_length("a region", region))?;
                MemberChange::Prefer { regions }
            }
        })
    }
}

fn wrong(error: &ConfigError) -> ApiError {
    ApiError::invalid(error.to_string())
}

/// Every snapshot and every change of the membership repeats these texts.
fn check_length(what: &str, text: &str) -> Result<(), ApiError> {
    match text.len() {
        ..=NAME_BYTES_MAX => Ok(()),
        bytes => Err(ApiError::invalid(format!(
            "{what} has {bytes} bytes; at most {NAME_BYTES_MAX} are allowed"
        ))),
    }
}

fn checked_name(name: String) -> Result<String, ApiError> {
    check_name(&name).map_err(|error| wrong(&error))?;
    Ok(name)
}

fn checked_peer(address: &str) -> Result<String, ApiError> {
    check_length("the peer address", address)?;
    address_of_member("peer_address", address, PEER_PORT).map_err(|error| wrong(&error))
}

fn checked_client(address: &str) -> Result<String, ApiError> {
    check_length("the client address", address)?;
    address_of_member("client_address", address, CLIENT_PORT).map_err(|error| wrong(&error))
}

/// Checks a new member's name and addresses.
fn member_of(member: api::NewMember) -> Result<Member, ApiError> {
    let api::NewMember {
        name,
        peer_address,
        client_address,
        region,
        priority,
        witness: _,
        standing,
    } = member;
    check_length("the region", &region)?;
    let (peer_address, client_address) = (
        checked_peer(&peer_address)?,
        checked_client(&client_address)?,
    );
    if peer_address == client_address {
        let message =
            format!("`{peer_address}` cannot be the address for both other servers and clients");
        return Err(ApiError::invalid(message));
    }
    Ok(Member {
        name: checked_name(name)?,
        peer_address,
        client_address,
        priority,
        region,
        standing: match standing {
            api::LearnerStanding::Stays => Standing::Stays,
            api::LearnerStanding::Promoted => Standing::Promoted,
            api::LearnerStanding::Spare => Standing::Spare,
        },
        drained: false,
    })
}

/// The shape of the quorums; during a change, of the next ones.
pub(super) fn shape_of(configuration: &Configuration) -> QuorumShape {
    match configuration.incoming.shape {
        Shape::Majority => QuorumShape::Majority,
        Shape::Flexible { election, commit } => QuorumShape::Flexible { election, commit },
        Shape::Regions { .. } => QuorumShape::Regions,
    }
}

pub(super) fn members_of(configuration: &Configuration) -> Vec<api::ServerMember> {
    configuration
        .members
        .iter()
        .map(|(id, member)| api::ServerMember {
            id: *id,
            name: member.name.clone(),
            peer_address: member.peer_address.clone(),
            client_address: member.client_address.clone(),
            voter: configuration.is_voter(*id),
            witness: configuration.is_witness(*id),
            region: member.region.clone(),
            priority: member.priority,
            standing: match member.standing {
                Standing::Stays => api::LearnerStanding::Stays,
                Standing::Promoted => api::LearnerStanding::Promoted,
                Standing::Spare => api::LearnerStanding::Spare,
            },
            drained: member.drained,
        })
        .collect()
}

pub(super) fn membership(configuration: &Configuration) -> api::Membership {
    api::Membership {
        config_epoch: configuration.epoch,
        members: members_of(configuration),
        shape: shape_of(configuration),
        joint: configuration.is_joint(),
        preferred_regions: configuration.preferred_regions.clone(),
    }
}

fn refused_of(MembersRefused { because, why }: MembersRefused) -> ApiError {
    match because {
        // The change under way ends soon.
        RefusedBecause::Busy => ApiError::new(ApiErrorKind::Overloaded, why).retry_after_ms(100),
        RefusedBecause::NoChange
        | RefusedBecause::Unknown
        | RefusedBecause::IdReused
        | RefusedBecause::Exists
        | RefusedBecause::NotALearner
        | RefusedBecause::Behind
        | RefusedBecause::QuorumLost
        | RefusedBecause::Invalid => ApiError::new(ApiErrorKind::MembershipRefused, why),
    }
}
