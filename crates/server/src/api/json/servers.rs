//! The servers, as this one sees them.

use futures_util::future::join_all;
use quorate_replica::Status;
use quorate_types::{Action, OutageCause, ReplicaId, Term};
use quorate_wire::api::{ApiError, ServerMember};
use serde::Serialize;

use super::commands::Commands;
use super::outages::{OutageRow, newest_rows};
use super::{Answer, Ask};
use crate::api::members;
use crate::history::{Happening, Minute};
use crate::warnings::links::SILENCE_MAX;

const HISTORY_MAX: usize = 50;

#[derive(Serialize)]
pub(super) struct ServerRow {
    id: ReplicaId,
    pub(super) name: String,
    address: String,
    region: String,
    role: &'static str,
    pub(super) is_up: bool,
    is_drained: bool,
    round_trip_us: Option<u64>,
    health: &'static str,
    problems: Vec<String>,
}

#[derive(Serialize)]
pub(super) struct ServerList {
    servers: Vec<ServerRow>,
    term: Term,
}

#[derive(Serialize)]
pub(super) struct ServerPage {
    server: ServerRow,
    history: Vec<Happening>,
    outages: Vec<OutageRow>,
    last_hour: Option<Vec<Minute>>,
    commands: Commands,
}

impl Ask {
    /// A leader hears all members anyway. Any other server asks them.
    async fn is_up(&self, status: &Status, id: ReplicaId) -> bool {
        if id == status.id || Some(id) == status.leader {
            return true;
        }
        match (
            status.progress.iter().find(|it| it.id == id),
            self.api.sources.peers.path(id),
        ) {
            (Some(peer), _) => crate::clock::now().since(peer.heard_at) < SILENCE_MAX,
            (None, Some(path)) => path.answers().await,
            (None, None) => false,
        }
    }

    /// What is wrong with a server that answers.
    fn problems_of(&self, status: &Status, id: ReplicaId) -> Vec<String> {
        if id != status.id {
            let seen = self.api.warnings.seen_from_here(status, id).into_iter();
            return seen.map(|warning| warning.message).collect();
        }
        let own = [
            status.leader.is_none().then_some("it has no leader"),
            status.disk_stalled.map(|_| "its disk is stalled"),
        ];
        let warnings = self.api.warnings.for_console(status).into_iter();
        let own = own.into_iter().flatten().map(str::to_owned);
        own.chain(warnings.map(|warning| warning.message)).collect()
    }

    async fn server_row(&self, status: &Status, member: &ServerMember) -> ServerRow {
        let role = match member {
            _ if Some(member.id) == status.leader => "leader",
            ServerMember { voter: false, .. } => "learner",
            ServerMember { witness: true, .. } => "witness",
            _ => "follower",
        };
        let is_up = self.is_up(status, member.id).await;
        let problems = match is_up {
            true => self.problems_of(status, member.id),
            false => vec![format!(
                "it does not answer server {}",
                self.api.replica.name
            )],
        };
        let health = match (is_up, problems.is_empty()) {
            (false, _) => "down",
            // It may only miss another server.
            (true, false) => "warning",
            (true, true) => "healthy",
        };
        let round_trips = self
            .api
            .sources
            .peers
            .round_trips(std::time::Instant::now());
        let round_trip = round_trips.iter().find(|(to, _)| to.0 == member.id.0);
        ServerRow {
            id: member.id,
            name: member.name.clone(),
            address: member.client_address.clone(),
            region: member.region.clone(),
            role,
            is_up,
            is_drained: member.drained,
            round_trip_us: round_trip.map(|(_, trip)| trip.typical.as_micros() as u64),
            health,
            problems,
        }
    }

    fn members(&self) -> Vec<ServerMember> {
        members::members_of(&self.api.replica.membership.borrow().configuration)
    }

    pub(super) async fn server_rows(&self, status: &Status) -> Vec<ServerRow> {
        let members = self.members();
        join_all(members.iter().map(|member| self.server_row(status, member))).await
    }

    pub(super) async fn servers(&self) -> Answer<ServerList> {
        let status = self.api.replica_status().await?;
        Ok(ServerList {
            servers: self.server_rows(&status).await,
            term: status.term,
        })
    }

    pub(super) async fn server(&self) -> Answer<ServerPage> {
        let (name, members) = (self.name(str::parse::<String>)?, self.members());
        let Some(member) = members.iter().find(|member| member.name == name) else {
            let names = Vec::from_iter(members.iter().map(|member| member.name.as_str()));
            let message = format!("there is no server {name:?}, only {}", names.join(", "));
            return Err(ApiError::invalid(message));
        };
        let status = self.api.replica_status().await?;
        let roles = self.version.state.roles();
        let may_change = roles
            .allow(&self.caller.principal, Action::ChangeMembers, None)
            .is_ok();
        let command = match member.drained {
            true => "member undrain",
            false => "member drain --dry-run",
        };
        let outages = self.all_outages();
        let of_servers =
            (outages.iter()).filter(|seen| seen.outage.cause == OutageCause::ServersDown);
        Ok(ServerPage {
            server: self.server_row(&status, member).await,
            history: self.api.history.of_server(&name, HISTORY_MAX),
            outages: newest_rows(of_servers),
            last_hour: (member.id == status.id).then(|| self.last_hour(&outages)),
            commands: Vec::from_iter((may_change && status.leader.is_some()).then_some(command)),
        })
    }
}
