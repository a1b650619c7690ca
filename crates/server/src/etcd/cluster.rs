//! The Cluster service: lists and changes the members.
//!
//! etcd adds a voter at once. Quorate adds a learner that becomes a voter once it has caught up,
//! because until then it would only be in the way.

use std::sync::Arc;

use quorate_consensus::{Configuration, Member, MemberChange, Standing};
use quorate_replica::{MembersRefused, RefusedBecause, Request as Call, Response as Answer};
use quorate_types::{NAME_BYTES_MAX, ReplicaId};
use quorate_wire::etcd::etcdserverpb as pb;
use quorate_wire::etcd::etcdserverpb::cluster_server::Cluster;
use tonic::{Request, Response, Status};

use super::{Caller, Etcd, errors};
use crate::membership::Known;
use crate::tls::Ports;

impl Etcd {
    /// Without a revision, as in etcd: members are not part of the key space.
    fn cluster_header(&self) -> pb::ResponseHeader {
        self.header(0)
    }

    fn known(&self) -> Arc<Known> {
        Arc::clone(&self.replica.membership.borrow())
    }

    fn check_member(&self, id: u64) -> Result<Member, Status> {
        let known = self.known();
        let member = known.members().get(&ReplicaId(id)).cloned();
        member.ok_or_else(|| Status::not_found("etcdserver: member not found"))
    }

    /// A member's address as a URL; empty if it has not reported one yet.
    fn urls(scheme_tls: bool, address: &str) -> Vec<String> {
        if address.is_empty() {
            return Vec::new();
        }
        let scheme = if scheme_tls { "https" } else { "http" };
        vec![format!("{scheme}://{address}")]
    }

    fn check_urls(urls: &[String]) -> Result<(), Status> {
        let is_url = |url: &String| {
            without_scheme(url).is_some_and(|rest| {
                rest.rsplit_once(':')
                    .is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
            })
        };
        for url in urls {
            errors::check_name("a member's URL", url.as_bytes(), NAME_BYTES_MAX)?;
        }
        if urls.is_empty() || !urls.iter().all(is_url) {
            return Err(Status::invalid_argument(
                "etcdserver: given member URLs are invalid",
            ));
        }
        Ok(())
    }

    fn members(&self, configuration: &Configuration) -> Vec<pb::Member> {
        let Ports { client, peer, .. } = &self.certificates;
        let members = configuration.members.iter();
        members
            .map(|(id, member)| pb::Member {
                id: id.0,
                name: member.name.clone(),
                peer_ur_ls: Self::urls(peer.is_some(), &member.peer_address),
                // Clients that sync their endpoints would add a server that refuses their calls.
                client_ur_ls: match configuration.is_witness(*id) {
                    true => Vec::new(),
                    false => Self::urls(client.is_some(), &member.client_address),
                },
                is_learner: !configuration.is_voter(*id),
            })
            .collect()
    }

    /// Changes the membership, unless that needs approvals.
    async fn change_members(
        &self,
        caller: &Caller,
        change: MemberChange,
    ) -> Result<Arc<Configuration>, Status> {
        if self.member_changes.must_ask() {
            // What would be refused in the end is refused at once.
            self.make_members(change.clone(), true).await?;
            self.apply(caller, self.member_changes.ask(&change)).await?;
        }
        let made = self.make_members(change, false).await;
        made.inspect_err(|status| {
            if errors::Cause::TimedOut.is_source_of(status) {
                return; // it may have been made
            }
            let call = format!("the change of the members: {}", status.message());
            self.replica.note_refused(&caller.sharer(), &call);
        })
    }

    async fn make_members(
        &self,
        change: MemberChange,
        dry_run: bool,
    ) -> Result<Arc<Configuration>, Status> {
        (self.member_changes.check(&change).await).map_err(Status::failed_precondition)?;
        let call = Call::ChangeMembers {
            change: Box::new(change),
            dry_run,
        };
        match self.replica.calls.ask(call).await {
            Answer::Members(configuration) => Ok(configuration),
            Answer::MembersRefused(refused) => Err(refused_of(refused)),
            Answer::Refused(_) => Err(Status::unavailable("etcdserver: no leader")),
            Answer::Unknown => Err(errors::timed_out()),
            other => unreachable!("a change of members was answered with {other:?}"),
        }
    }
}

fn without_scheme(url: &str) -> Option<&str> {
    url.strip_prefix("http://")
        .or_else(|| url.strip_prefix("https://"))
}

fn refused_of(MembersRefused { because, why }: MembersRefused) -> Status {
    match because {
        RefusedBecause::Busy => Status::unavailable("etcdserver: unhealthy cluster"),
        RefusedBecause::Unknown => Status::not_found("etcdserver: member not found"),
        RefusedBecause::IdReused => {
            Status::failed_precondition("etcdserver: member ID already exist")
        }
        RefusedBecause::Exists => {
            Status::failed_precondition("etcdserver: Peer URLs already exists")
        }
        RefusedBecause::NotALearner => {
            Status::failed_precondition("etcdserver: can only promote a learner member")
        }
        RefusedBecause::Behind => Status::failed_precondition(
            "etcdserver: can only promote a learner member which is in sync with leader",
        ),
        RefusedBecause::QuorumLost => Status::failed_precondition(
            "etcdserver: re-configuration failed due to not enough started members",
        ),
        RefusedBecause::NoChange | RefusedBecause::Invalid => {
            Status::failed_precondition(errors::own_text(&why))
        }
    }
}

#[tonic::async_trait]
impl Cluster for Etcd {
    async fn member_add(
        &self,
        request: Request<pb::MemberAddRequest>,
    ) -> Result<Response<pb::MemberAddResponse>, Status> {
        Self::check_urls(&request.get_ref().peer_ur_ls)?;
        let caller = self.caller(&request)?;
        self.confirm_admin(&caller).await?;
        let request = request.into_inner();
        let peer_address = without_scheme(&request.peer_ur_ls[0])
            .expect("checked above")
            .to_owned();
        let standing = if request.is_learner {
            Standing::Stays
        } else {
            Standing::Promoted
        };
        let change = MemberChange::AddLearner {
            id: None,
            member: Member {
                peer_address: peer_address.clone(),
                standing,
                ..Member::default()
            },
            is_witness: false,
        };
        let configuration = self.change_members(&caller, change).await?;
        let members = self.members(&configuration);
        let added = configuration
            .members
            .iter()
            .find(|(_, member)| member.peer_address == peer_address)
            .map(|(id, _)| id.0);
        Ok(Response::new(pb::MemberAddResponse {
            header: Some(self.cluster_header()),
            member: members
                .iter()
                .find(|member| Some(member.id) == added)
                .cloned(),
            members,
        }))
    }

    async fn member_remove(
        &self,
        request: Request<pb::MemberRemoveRequest>,
    ) -> Result<Response<pb::MemberRemoveResponse>, Status> {
        let caller = self.caller(&request)?;
        self.confirm_admin(&caller).await?;
        let id = ReplicaId(request.get_ref().id);
        self.check_member(id.0)?;
        let configuration = self
            .change_members(&caller, MemberChange::Remove { id })
            .await?;
        Ok(Response::new(pb::MemberRemoveResponse {
            header: Some(self.cluster_header()),
            members: self.members(&configuration),
        }))
    }

    async fn member_update(
        &self,
        request: Request<pb::MemberUpdateRequest>,
    ) -> Result<Response<pb::MemberUpdateResponse>, Status> {
        let caller = self.caller(&request)?;
        self.confirm_admin(&caller).await?;
        let request = request.into_inner();
        let old = self.check_member(request.id)?;
        Self::check_urls(&request.peer_ur_ls)?;
        let address = without_scheme(&request.peer_ur_ls[0]).expect("checked above");
        let configuration = if old.peer_address != address {
            let mut member = old.clone();
            member.peer_address = address.to_owned();
            let (id, old) = (ReplicaId(request.id), Box::new(old));
            let change = MemberChange::UpdateIfUnchanged { id, old, member };
            self.change_members(&caller, change).await?
        } else {
            self.known().configuration.clone()
        };
        Ok(Response::new(pb::MemberUpdateResponse {
            header: Some(self.cluster_header()),
            members: self.members(&configuration),
        }))
    }

    async fn member_list(
        &self,
        request: Request<pb::MemberListRequest>,
    ) -> Result<Response<pb::MemberListResponse>, Status> {
        let caller = self.caller(&request)?;
        self.check_known(&caller)?;
        if request.get_ref().linearizable {
            let index = self.read_index(&caller.context).await?;
            // Include changes that were committed before the call.
            drop(
                self.replica
                    .publisher
                    .reached(index, quorate_types::Revision::ZERO)
                    .await,
            );
        }
        Ok(Response::new(pb::MemberListResponse {
            header: Some(self.cluster_header()),
            members: self.members(&self.known().configuration),
        }))
    }

    async fn member_promote(
        &self,
        request: Request<pb::MemberPromoteRequest>,
    ) -> Result<Response<pb::MemberPromoteResponse>, Status> {
        let caller = self.caller(&request)?;
        self.confirm_admin(&caller).await?;
        let id = ReplicaId(request.get_ref().id);
        self.check_member(id.0)?;
        if self.known().configuration.is_voter(id) {
            return Err(Status::failed_precondition(
                "etcdserver: can only promote a learner member",
            ));
        }
        let configuration = self
            .change_members(&caller, MemberChange::Promote { id })
            .await?;
        Ok(Response::new(pb::MemberPromoteResponse {
            header: Some(self.cluster_header()),
            members: self.members(&configuration),
        }))
    }
}
