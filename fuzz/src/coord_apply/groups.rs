//! Generates commands about sessions, nodes and groups.

use quorate_coord::{Command, NodeSpec};
use quorate_types::{
    ContenderSpec, ContractVersion, DeposeQuorum, ElectionPolicy, GroupName, GroupSpec,
    NodeAdmission, NodeName, OverduePolicy, Position, Report, Revision, SessionId, SessionKey,
    TenureId, TenureNumber, Term, TransferMode,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn session(&self, input: &mut Input<'_>) -> SessionKey {
        let (which, count) = (input.u8(), self.state.sessions().count());
        if which >= 250 || count == 0 {
            return SessionKey {
                id: SessionId(input.number(3)),
                created: Revision(input.number(9)),
            };
        }
        let nth = usize::from(which) % count;
        let found = self.state.sessions().iter().nth(nth);
        found.expect("it is below their number").key
    }

    pub(super) fn group(input: &mut Input<'_>) -> GroupName {
        if input.below(4) == 3 {
            return Self::shard(input);
        }
        GroupName::new(&format!("g{}", input.below(6))).expect("it is a name")
    }

    pub(super) fn node(input: &mut Input<'_>) -> NodeName {
        NodeName::new(&format!("n{}", input.below(5))).expect("it is a name")
    }

    pub(super) fn tenure(&self, input: &mut Input<'_>) -> TenureId {
        let name = Self::group(input);
        let known = self.state.group(&name).and_then(|group| group.tenure_key());
        match known {
            Some(known) if input.u8() < 250 => known,
            _ => TenureId {
                group: name,
                incarnation: Revision(input.number(4)),
                number: TenureNumber(input.number(1)),
            },
        }
    }

    pub(super) fn spec(input: &mut Input<'_>) -> GroupSpec {
        let traits = input.u8();
        let labels = || ("zone".to_owned(), "x".to_owned());
        GroupSpec {
            require: (traits & 1 != 0).then(labels).into_iter().collect(),
            prefer: (traits & 2 != 0).then(labels).into_iter().collect(),
            policy: match input.below(4) {
                0 => ElectionPolicy::Freshest { answers_min: None },
                1 => ElectionPolicy::Freshest {
                    answers_min: Some(u32::from(input.u8())),
                },
                _ => ElectionPolicy::Priority,
            },
            readiness: traits & 4 != 0,
            prepare_deadline_ms: input.number(100),
            handover_deadline_ms: input.number(100),
            handover_overdue: if traits & 8 != 0 {
                OverduePolicy::Abort
            } else {
                OverduePolicy::Revoke
            },
            minimum_tenure_ms: input.number(100),
            cooldown_ms: input.number(20),
            cooldown_max_ms: input.number(200),
            spread: traits & 16 != 0,
            weight: if traits & 32 != 0 { u32::MAX } else { 1 },
            depose_quorum: input.pick([
                DeposeQuorum::Majority,
                DeposeQuorum::Reports { min: 1 },
                DeposeQuorum::Off,
            ]),
            ..GroupSpec::default()
        }
    }

    pub(super) fn node_spec(input: &mut Input<'_>) -> NodeSpec {
        let traits = input.u8();
        let zone = if traits & 1 != 0 { "x" } else { "y" };
        NodeSpec {
            name: Self::node(input),
            labels: [("zone".to_owned(), zone.to_owned())].into(),
            weight: if traits & 2 != 0 { u32::MAX } else { 1 },
            max_tenures: u32::from(traits >> 6),
            max_preparing: u32::from(traits >> 4 & 3),
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        }
    }

    fn report(&self, input: &mut Input<'_>) -> Command {
        let count = 1 + input.below(3);
        let mut session = self.session(input);
        let mut reports = Vec::new();
        for _ in 0..count {
            let tenure = self.tenure(input);
            let group = self.state.group(&tenure.group);
            // Usually report from a session that the tenure concerns.
            let concerned = match input.below(4) {
                0 => None,
                1 => group.and_then(|group| group.successor().map(|heir| heir.session)),
                _ => group.and_then(|group| group.holder()),
            };
            if let Some(found) = concerned.and_then(|id| self.state.session(id)) {
                session = found.key;
            }
            let position = Position(input.number(5));
            reports.push((
                tenure,
                match input.below(6) {
                    0 => Report::Polled { position },
                    1 | 2 => Report::Ready { position },
                    3 => Report::Failed,
                    4 => Report::Released {
                        position: input.flag().then_some(position),
                    },
                    _ => Report::Declined,
                },
            ));
        }
        Command::Report { session, reports }
    }

    fn stamp(&self, input: &mut Input<'_>) -> Term {
        if input.below(8) == 1 {
            Term(input.number(self.term.0))
        } else {
            self.term
        }
    }

    pub(super) fn group_command(&self, input: &mut Input<'_>) -> Command {
        let expected =
            |input: &mut Input<'_>| (input.below(4) == 1).then(|| Revision(input.number(3)));
        match input.below(28) {
            0..=2 => Command::OpenSession {
                ttl_ms: 1_000,
                node: (input.below(8) > 0).then(|| Self::node_spec(input)),
            },
            3 => Command::CloseSession {
                session: self.session(input),
            },
            4 => Command::RevokeSession {
                session: self.session(input).id,
            },
            5 => Command::ExpireSessions {
                term: self.stamp(input),
                sessions: (0..input.below(3)).map(|_| self.session(input)).collect(),
            },
            6 => Command::VacateTenures {
                term: self.stamp(input),
                tenures: (0..input.below(4)).map(|_| self.tenure(input)).collect(),
            },
            7 => Command::Advance,
            8 | 9 => Command::CreateGroups {
                groups: (0..=input.below(3))
                    .map(|_| (Self::group(input), Self::spec(input)))
                    .collect(),
            },
            10 => Command::UpdateGroup {
                group: Self::group(input),
                spec: Self::spec(input),
                expected: expected(input),
            },
            11 => Command::DeleteGroup {
                group: Self::group(input),
                expected: expected(input),
            },
            12..=14 => Command::Contend {
                session: self.session(input),
                groups: (0..=input.below(5))
                    .map(|_| {
                        let spec = ContenderSpec {
                            priority: i32::from(input.u8() % 3) - 1,
                            ..ContenderSpec::default()
                        };
                        (Self::group(input), spec)
                    })
                    .collect(),
            },
            15 => Command::Withdraw {
                session: self.session(input),
                groups: (0..=input.below(3)).map(|_| Self::group(input)).collect(),
            },
            16..=19 => self.report(input),
            20 => Command::Transfer {
                group: Self::group(input),
                to: input.flag().then(|| Self::node(input)),
                mode: if input.flag() {
                    TransferMode::Handover
                } else {
                    TransferMode::Force
                },
            },
            21 => Command::AbortTransfer {
                group: Self::group(input),
            },
            22 => Command::AdmitNode {
                node: Self::node(input),
                admission: match input.below(3) {
                    0 => NodeAdmission::Open,
                    1 => NodeAdmission::Cordoned,
                    _ => NodeAdmission::Draining,
                },
            },
            23 => Command::ReportFaulty {
                session: self.session(input),
                tenure: self.tenure(input),
                reason: input.text(),
            },
            24 => Command::WithdrawReport {
                session: self.session(input),
                tenure: self.tenure(input),
            },
            25 => Command::MarkSilent {
                term: self.stamp(input),
                marks: vec![(self.session(input), input.number(500))],
            },
            26 => Command::UnmarkSilent {
                term: self.stamp(input),
                sessions: vec![self.session(input)],
            },
            _ => Command::Rebalance {
                prefix: if input.flag() { "g" } else { "" }.to_owned(),
                moves_max: u32::from(input.u8()),
            },
        }
    }
}
