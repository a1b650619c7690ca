//! May this node lead? One table lists the obstacles for each purpose.
//!
//! [`GroupReader::contender`] gathers the facts about a contender, and [`ContenderFacts::obstacle`]
//! returns the first obstacle in the purpose's row. To change who is eligible, change a row.
//!
//! Deliberately absent: which of the eligible contenders wins (`rank`).

use quorate_types::{ClusterTime, NodeAdmission, NodeName, SessionId};

use crate::groups::GroupReader;
use crate::groups::group::{Contender, Cooldown, Group};
use crate::level::Rule;
use crate::nodes::facts::{Condition, NodeFacts};
use crate::sessions::Node;

/// What a contender is considered for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// To count as a possible leader at all, or to remain a handover's successor.
    Stand,
    /// The same, with nothing known against its health. A transfer may name such a successor.
    StandHealthy,
    /// To win an election, or to become a successor. `prepares`: it has to prepare first.
    Lead { prepares: bool },
    /// To win a poll with fresher data than all that may lead. Limits must never cost data.
    LeadAsFreshest,
    /// To win a poll although its node is closed, because no other has its data.
    LeadWithOnlyCopy,
    /// To lead again after it released, because the handover found no sound successor.
    Return,
    /// To lead although a step excludes it, because no other is well.
    LastResort { prepares: bool },
    /// To be named by a transfer.
    BecomeTarget { prepares: bool },
    /// To get the holder's last writes in a handover.
    CatchUp,
    /// To take over by a handover. Nothing forces one, so this demands more than an election.
    Succeed,
    /// To take over from a node that a step is about to disrupt.
    SucceedForStep,
    /// To count as a leader in reserve while a step takes another node down.
    CoverForStep,
    /// To count as a leader in reserve when another node gives up its copy of a shard.
    CoverForCopy,
    /// To vote, and to acknowledge writes, once a holder that is cut off has been replaced.
    ServeWithoutHolder,
    /// To be trusted with data although a step has worked on its node.
    BeIntact,
    /// To be expected to answer the poll after its own release.
    AnswerAsLeader,
    /// To be expected to answer the poll after the leader's release.
    AnswerAsFollower,
    /// To have its answer kept in a replica set's first poll, which makes it the only member.
    Found,
}

/// Why a contender does not qualify for a purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    SessionRevoked,
    /// Its user lacks the role for this group, or it has no user yet.
    LacksRole,
    Withdrawing,
    /// Its node is cordoned or draining.
    NotOpen,
    LacksLabel,
    /// A step needs its node to follow in this group.
    InStep,
    /// Its copy is not in the shard's replica set.
    Outsider,
    /// The same while the group has a holder. Without one, the poll decides whose copy counts.
    OutsiderUnderHolder,
    /// The shard's leader has reported that its copy lags.
    Lagging,
    CoolingDown,
    /// Its cool-down applies even if nobody else is eligible.
    CoolingDownStrictly,
    TenuresMax,
    /// Applies only to a purpose for which it has to prepare.
    PreparingMax,
    /// Its health command fails.
    Failing,
    /// Its health command fails, or its last pass may be out of date.
    Unwell,
    /// Its session may be that of a process that a step has killed.
    OldSession,
    /// Its service has stopped, and has not kept a session alive since.
    Unheard,
    /// A step's command may take its node down, or has.
    Restarting,
    /// The same, or such a step may be tried again.
    MayBeRestarted,
    /// A step has taken its node, and neither a poll nor its health shows that it still has data.
    MayBeWiped,
    /// More than a step excludes it, or the step may have harmed it.
    NotInReserve,
}

impl Purpose {
    /// The table: the purpose whose obstacles apply first, and the further ones in the order in
    /// which they are reported.
    #[rustfmt::skip]
    const fn row(self) -> (Option<Self>, &'static [Obstacle]) {
        use Obstacle::*;
        use Purpose::*;
        match self {
            Stand => (None, &[
                SessionRevoked, LacksRole, Withdrawing, NotOpen, LacksLabel, InStep,
                OutsiderUnderHolder,
            ]),
            StandHealthy        => (Some(Stand), &[Unwell]),
            Lead { .. }         => (Some(Stand), &[CoolingDown, TenuresMax, PreparingMax]),
            LeadAsFreshest      => (Some(Stand), &[CoolingDownStrictly]),
            LeadWithOnlyCopy    => (None, &[LacksRole, CoolingDownStrictly, LacksLabel]),
            Return              => (Some(LeadWithOnlyCopy), &[SessionRevoked, Withdrawing]),
            LastResort { .. }   => (Some(Return), &[TenuresMax, PreparingMax, NotInReserve]),
            BecomeTarget { .. } => (Some(StandHealthy), &[TenuresMax, PreparingMax]),
            CatchUp             => (None, &[Lagging]),
            Succeed             => (Some(CatchUp), &[Unwell]),
            SucceedForStep      => (Some(Succeed), &[Unheard, Restarting]),
            CoverForStep        => (Some(Stand), &[Unwell, Unheard, Restarting, Outsider, Lagging]),
            CoverForCopy => (None, &[
                SessionRevoked, Withdrawing, NotOpen, Outsider, Unwell, MayBeRestarted, Lagging,
            ]),
            ServeWithoutHolder => (None, &[
                SessionRevoked, LacksRole, Withdrawing, Outsider, Unwell, Restarting,
            ]),
            BeIntact            => (None, &[OldSession, Restarting, MayBeWiped]),
            // An unhealthy leader may still serve, and yet give no position. A step that works on
            // the leader is no reason to keep it.
            AnswerAsLeader      => (None, &[Failing]),
            AnswerAsFollower    => (None, &[Unwell]),
            Found               => (None, &[Restarting]),
        }
    }

    const fn prepares(self) -> bool {
        match self {
            Self::Lead { prepares }
            | Self::LastResort { prepares }
            | Self::BecomeTarget { prepares } => prepares,
            _ => false,
        }
    }
}

/// All that decides whether a contender may lead its group.
pub(crate) struct ContenderFacts<'a> {
    pub(super) group: &'a Group,
    pub(super) session: SessionId,
    pub(super) contender: &'a Contender,
    pub(crate) node: &'a Node,
    pub(super) health: NodeFacts<'a>,
    /// Its copy's part in the replica set, if the group has one.
    pub(super) replica: Option<ReplicaFacts>,
    /// When a handover to it failed, if that was lately.
    pub(super) failed_at: Option<ClusterTime>,
    now: ClusterTime,
    is_revoked: bool,
    has_role: bool,
    pub(super) is_barred: bool,
    has_last_resort: bool,
}

#[derive(Clone, Copy)]
pub(super) struct ReplicaFacts {
    is_member: bool,
    is_lagging: bool,
    /// Its host has lost several sessions in a row.
    pub(super) is_unsteady: bool,
}

impl<'a> ContenderFacts<'a> {
    /// The first obstacle to a purpose.
    pub(crate) fn obstacle(&self, purpose: Purpose) -> Option<Obstacle> {
        let (base, further) = purpose.row();
        base.and_then(|base| self.obstacle(base)).or_else(|| {
            let mut further = further.iter().copied();
            further.find(|obstacle| self.has(*obstacle, purpose))
        })
    }

    pub(crate) fn may(&self, purpose: Purpose) -> bool {
        self.obstacle(purpose).is_none()
    }

    fn has(&self, obstacle: Obstacle, purpose: Purpose) -> bool {
        let (group, node, health) = (self.group, self.node, &self.health);
        let is_outsider = self.replica.is_some_and(|replica| !replica.is_member);
        match obstacle {
            Obstacle::SessionRevoked => self.is_revoked,
            Obstacle::LacksRole => !self.has_role,
            Obstacle::Withdrawing => self.contender.withdrawing,
            Obstacle::NotOpen => node.admission != NodeAdmission::Open,
            Obstacle::LacksLabel => missing_label(group, node).is_some(),
            Obstacle::InStep => self.is_barred,
            Obstacle::Outsider => is_outsider,
            Obstacle::OutsiderUnderHolder => is_outsider && group.holder().is_some(),
            Obstacle::Lagging => self.replica.is_some_and(|replica| replica.is_lagging),
            // An order that names the node overrides its cool-down. So does having held the last
            // tenure, or the group might have no leader although its only data are there.
            Obstacle::CoolingDown => self.cooldown().is_some_and(|cooldown| {
                !(self.is_ordered() || self.held_last() && !cooldown.strict)
            }),
            Obstacle::CoolingDownStrictly => {
                self.cooldown().is_some_and(|cooldown| cooldown.strict)
            }
            Obstacle::TenuresMax => !node.has_tenure_room(),
            Obstacle::PreparingMax => purpose.prepares() && !node.has_preparing_room(),
            Obstacle::Failing => health.condition == Condition::Failing,
            Obstacle::Unwell => health.condition != Condition::Well,
            Obstacle::OldSession => health.has_old_session,
            Obstacle::Unheard => health.is_unheard,
            Obstacle::Restarting => health.steps().is_restarting,
            Obstacle::MayBeRestarted => health.steps().may_be_restarted,
            Obstacle::MayBeWiped => {
                let is_polled = group.is_polled(self.replica.is_some());
                !is_polled && !health.passes_health && health.steps().is_taken
            }
            Obstacle::NotInReserve => !self.is_in_reserve(),
        }
    }

    /// Whether only a step closes the group to it, and has done it no harm. A compaction is
    /// stopped if such a node has to lead.
    pub(super) fn is_in_reserve(&self) -> bool {
        self.has_last_resort
            && match self.node.admission {
                NodeAdmission::Open => self.is_barred && !self.health.has_old_session,
                _ => self.health.steps().is_closed && self.may(Purpose::BeIntact),
            }
    }

    pub(crate) fn name(&self) -> &'a NodeName {
        &self.node.spec.name
    }

    /// Its cool-down in this group, unless that is over.
    pub(crate) fn cooldown(&self) -> Option<&'a Cooldown> {
        let cooldown = self.group.cooldown(self.name());
        cooldown.filter(|cooldown| cooldown.until > self.now)
    }

    /// Whether an operator's order names it as the next leader.
    pub(super) fn is_ordered(&self) -> bool {
        self.group.pending_to() == Some(self.name())
    }

    pub(super) fn held_last(&self) -> bool {
        self.group.holder_last.as_ref() == Some(self.name())
    }
}

/// The first required label that the node lacks.
pub(super) fn missing_label<'a>(group: &'a Group, node: &Node) -> Option<(&'a String, &'a String)> {
    let mut required = group.spec.require.iter();
    required.find(|(key, value)| node.spec.labels.get(*key) != Some(*value))
}

impl<'a> GroupReader<'a> {
    /// The facts about a contender. `None` if the session does not contend, or is just ending.
    pub(crate) fn contender(&self, group: &'a Group, id: SessionId) -> Option<ContenderFacts<'a>> {
        let contender = group.contenders.get(&id)?;
        let session = self.sessions.get(id)?;
        let name = session.node.as_ref()?;
        let replica = self.shards.has_replica_set(group.id).then(|| {
            let copy = self.shards.copy_of(group.id, name, id);
            ReplicaFacts {
                is_member: copy.is_some_and(|copy| copy.is_member),
                is_lagging: self.groups.is_lagging(group.id, name),
                is_unsteady: self.shards.is_unsteady(self.now, name),
            }
        });
        Some(ContenderFacts {
            group,
            session: id,
            contender,
            node: self.sessions.node(name)?,
            health: self.nodes.facts(name),
            replica,
            failed_at: (self.groups.trouble(group.id))
                .and_then(|trouble| trouble.failed_at(id, self.now.time)),
            now: self.now.time,
            is_revoked: session.revoked,
            has_role: self.nodes.may_win(session, &group.key.name),
            is_barred: self.nodes.steps.is_barred(name, &group.key.name),
            has_last_resort: self.now.has(Rule::LastResort),
        })
    }

    /// The facts about a node's session, if that contends.
    pub(crate) fn contender_on(
        &self,
        group: &'a Group,
        node: &NodeName,
    ) -> Option<ContenderFacts<'a>> {
        self.contender(group, self.sessions.session_of(node)?)
    }

    /// The facts about all contenders, in the order of their sessions.
    pub(crate) fn contenders(self, group: &'a Group) -> impl Iterator<Item = ContenderFacts<'a>> {
        let sessions = group.contenders.keys();
        sessions.filter_map(move |session| self.contender(group, *session))
    }
}
