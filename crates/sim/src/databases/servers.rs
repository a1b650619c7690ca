//! The set at the servers, and what the hosts get from their commits and answers.

use quorate_coord::{Command, Criterion, Event, Reply, State};
use quorate_types::{
    ElectionPolicy, GroupName, NodeName, Phase, RECOVERY_LABEL, Report, ShardSpec,
};

use super::agent::Directive;
use super::{Client, HOSTS, Weather, World};
use crate::checkers::Verdict;
use crate::cluster::{Committed, Notice};

pub(super) fn set() -> GroupName {
    GroupName::new("db").expect("a valid name")
}

pub(super) fn shard() -> GroupName {
    GroupName::new("db/0000").expect("a valid name")
}

/// A set for `WAIT 1`.
pub(super) fn spec(replicas: u32, weather: Weather) -> ShardSpec {
    let mut spec = ShardSpec {
        replicas,
        ..ShardSpec::default()
    };
    spec.group.policy = ElectionPolicy::Freshest {
        answers_min: Some(replicas - 1),
    };
    (
        spec.group.prepare_deadline_ms,
        spec.group.handover_deadline_ms,
    ) = (2_000, 3_000);
    if weather == Weather::Recovering {
        spec.group.prefer = vec![(RECOVERY_LABEL.into(), "true".into())];
    }
    spec
}

fn members_in(state: &State) -> Vec<NodeName> {
    let membership = state.shard_reader().membership(&shard()).into_iter();
    let members = membership.flat_map(|membership| &membership.set.members);
    members.map(|member| member.node.clone()).collect()
}

impl World {
    /// The last host is a spare, and comes late.
    pub(super) fn found_set(&mut self) -> Verdict {
        let create = Command::CreateShards {
            set: set(),
            count: 1,
            spec: spec(3, self.weather),
        };
        self.cluster.found(Client::Operator, None, [create])?;
        for at in 0..HOSTS {
            let start_ms = if at + 1 == HOSTS {
                2_000
            } else {
                self.random.u64(..300)
            };
            self.restart_agent(at, start_ms);
        }
        Ok(())
    }

    pub(super) fn members(&self) -> Vec<NodeName> {
        members_in(self.cluster.state())
    }

    pub(super) fn is_blocked(&self) -> bool {
        let blocked = self.cluster.state().group_reader().blocked_groups(&set());
        blocked.is_ok_and(|groups| !groups.is_empty())
    }

    pub(super) fn on_notice(&mut self, notice: Notice<Client>) {
        match notice {
            Notice::Committed(committed) => self.on_committed(&committed),
            Notice::LeaderChanged => {
                let group = self.cluster.state().group(&shard());
                if group.is_some_and(|group| group.phase != Phase::Active) {
                    self.count("new leading servers during a failover or switch");
                }
            }
            Notice::Answered {
                client: Client::Agent(at),
                outcome: Ok(Reply::SessionOpened { session, .. }),
            } => self.on_opened(at, session),
            Notice::KeptAlive {
                client: Client::Agent(at),
                session,
                seq,
                ..
            } => self.on_kept_alive(at, session, seq),
            Notice::Read {
                client: Client::Agent(at),
            } => self.on_read(at),
            _ => {}
        }
    }

    /// Sends an entry's directives, and follows who is a member and who is elected.
    fn on_committed(&mut self, committed: &Committed) {
        match committed.accepted() {
            Some(Command::Transfer { .. }) => self.count("switches ordered"),
            Some(Command::Report { reports, .. }) => {
                // A late duplicate of an earlier tenure's report is no switch.
                if let [(tenure, Report::Released { position: Some(_) })] = &reports[..]
                    && let Some(group) = committed.before.group(&shard())
                    && group.tenure_key().as_ref() == Some(tenure)
                    && let Some(node) = group.tenure.as_ref().and_then(|it| it.node.as_ref())
                {
                    self.lose_released_primary(node);
                }
            }
            _ => {}
        }
        let (before, after) = (members_in(&committed.before), self.members());
        for host in &mut self.hosts {
            host.redis.is_stray =
                !after.contains(&host.name) && (host.redis.is_stray || before.contains(&host.name));
        }
        for event in &committed.events {
            match event {
                Event::Directive { session, directive } => {
                    let kind = directive.kind.as_ref().clone();
                    self.send_down(*session, Directive::Tenure(directive.tenure.clone(), kind));
                }
                Event::ReplicaDirective {
                    session, directive, ..
                } => self.send_down(*session, Directive::Replica(directive.as_ref().clone())),
                Event::HolderDeposed { .. } => self.count("primaries deposed"),
                Event::Transition {
                    to: Phase::Active,
                    tenure,
                    ..
                } => {
                    if tenure.won_by == Some(Criterion::Recovery) {
                        self.count("recoveries");
                    }
                    let elected = tenure.node.as_ref();
                    (self.intact_primary)
                        .take_if(|at| elected.is_some_and(|node| *node != self.hosts[*at].name));
                }
                _ => {}
            }
        }
    }
}
