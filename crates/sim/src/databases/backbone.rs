//! The servers as one log that can be away.

use std::collections::BTreeMap;

use quorate_coord::{Command, Event, FEATURE_LEVEL_MAX, Outcome, PlanInput, State};
use quorate_types::{
    ClusterTime, ElectionPolicy, GroupName, NodeName, Phase, Revision, SessionKey, ShardSpec,
    TenureId,
};

use super::agent::Directive;
use super::{HOSTS, TTL_MS, World};
use crate::small_backbone::{TERM, envelope, take_expired};

/// How long a server waits out a lease.
const WAIT_MS: u64 = TTL_MS + TTL_MS / 50;

#[derive(Default)]
pub(super) struct Backbone {
    pub(super) state: State,
    pub(super) away_until_ms: u64,
    /// When each live session's last keep-alive arrived.
    pub(super) heard_ms: BTreeMap<SessionKey, u64>,
    /// When each revocation began.
    revoked_ms: BTreeMap<TenureId, u64>,
    /// The revision of the last plan, and when it wants the next.
    planned: (Revision, Option<ClusterTime>),
}

pub(super) fn set() -> GroupName {
    GroupName::new("db").expect("a valid name")
}

pub(super) fn shard() -> GroupName {
    GroupName::new("db/0000").expect("a valid name")
}

/// A set for `WAIT 1`.
pub(super) fn spec(replicas: u32) -> ShardSpec {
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
    spec
}

impl Backbone {
    pub(super) fn is_free(&self, node: &NodeName) -> bool {
        self.state.node(node).is_none_or(|it| it.session.is_none())
    }

    pub(super) fn members(&self) -> Vec<NodeName> {
        let members = self
            .state
            .membership(&shard())
            .into_iter()
            .flat_map(|it| &it.set.members);
        members.map(|it| it.node.clone()).collect()
    }
}

impl World {
    /// The last host is a spare, and comes late.
    pub(super) fn found_set(&mut self) {
        let level = FEATURE_LEVEL_MAX;
        self.apply(Command::RaiseFeatureLevel { level })
            .expect("the level is known");
        self.apply(Command::CreateShards {
            set: set(),
            count: 1,
            spec: spec(3),
        })
        .expect("the spec is valid");
        for at in 0..HOSTS {
            let start_ms = if at + 1 == HOSTS {
                2_000
            } else {
                self.random.u64(..300)
            };
            self.restart_agent(at, start_ms);
        }
    }

    pub(super) fn is_blocked(&self) -> bool {
        self.backbone
            .state
            .blocked_groups(&set())
            .is_ok_and(|it| !it.is_empty())
    }

    /// Commits a command, and sends its directives.
    pub(super) fn apply(&mut self, command: Command) -> Outcome {
        let envelope = envelope(self.now_ms, ClusterTime(self.now_ms), command);
        let (before, state, mut events) = (
            self.backbone.members(),
            &mut self.backbone.state,
            Vec::new(),
        );
        let outcome = state.apply(state.applied().0.next(), TERM, &envelope, &mut events);
        crate::capture::applied(state, &envelope);
        self.trace(|| format!("{:?} -> {outcome:?}", envelope.command));
        let after = self.backbone.members();
        for host in &mut self.hosts {
            host.redis.is_stray =
                !after.contains(&host.name) && (host.redis.is_stray || before.contains(&host.name));
        }
        events.into_iter().for_each(|it| self.on_event(it));
        outcome
    }

    fn on_event(&mut self, event: Event) {
        let (to, directive) = match event {
            Event::Directive { session, directive } => (
                session,
                Directive::Tenure(directive.tenure, directive.kind.as_ref().clone()),
            ),
            Event::ReplicaDirective {
                session, directive, ..
            } => (session, Directive::Replica(directive.as_ref().clone())),
            Event::SessionOpened { session, .. } => {
                return self.backbone.heard_ms.extend([(session, self.now_ms)]);
            }
            Event::SessionEnded { session, .. } => {
                return self.backbone.heard_ms.retain(|it, _| *it != session);
            }
            Event::Transition {
                to, cause, tenure, ..
            } => {
                self.trace(|| format!("  {to:?} {cause:?} {:?} {:?}", tenure.token, tenure.node));
                let elected = tenure.node.as_ref().filter(|_| to == Phase::Active);
                (self.intact_primary)
                    .take_if(|at| elected.is_some_and(|it| *it != self.hosts[*at].name));
                let revoked = (to == Phase::Revoking).then_some((tenure.key, self.now_ms));
                return self.backbone.revoked_ms.extend(revoked);
            }
            _ => return,
        };
        let arrival_ms = self.arrival_ms();
        let mut sessions = self
            .hosts
            .iter_mut()
            .filter_map(|it| it.agent.as_mut()?.session.as_mut());
        if let Some(session) = sessions.find(|it| it.key == to) {
            session.down.push_back((arrival_ms, directive));
        }
    }

    pub(super) fn tick_backbone(&mut self) {
        let (now_ms, backbone) = (self.now_ms, &mut self.backbone);
        if now_ms < backbone.away_until_ms {
            // A new leader of the servers begins each wait anew.
            return (backbone
                .heard_ms
                .values_mut()
                .chain(backbone.revoked_ms.values_mut()))
            .for_each(|it| *it = now_ms);
        }
        let mut commands = take_expired(&mut backbone.heard_ms, &mut backbone.revoked_ms, |at| {
            at + WAIT_MS <= now_ms
        });
        let is_due = [backbone.state.next_deadline(), backbone.planned.1]
            .iter()
            .flatten()
            .any(|at| at.0 <= now_ms);
        commands.extend(is_due.then_some(Command::Advance));
        for command in commands {
            self.apply(command).expect("the leader's own command");
        }
        if is_due || self.backbone.planned.0 != self.backbone.state.revision() {
            let plan = self.backbone.state.plan(&PlanInput::default());
            self.backbone.planned = (self.backbone.state.revision(), plan.wake_at);
            plan.commands
                .into_iter()
                .for_each(|it| drop(self.apply(it)));
        }
    }
}
