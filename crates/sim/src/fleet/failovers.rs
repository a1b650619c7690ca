//! Two trials at the end of a run, each with one fault alone, so that its outcome is certain: a
//! leader whose health command keeps failing, and the first failover of a freshest group.

use quorate_coord::{Command, NodeSpec, ShardCommand};
use quorate_types::{
    ContenderSpec, ContractVersion, DataPosition, ElectionPolicy, FencingToken, GroupName,
    GroupSpec, NodeName, Phase, PollAnswer, Position, ReplicaReport, Report, SessionKey,
};

use super::{Client, TICK_MS, TURN_MS, World, groups};
use crate::checkers::{Verdict, Violation};

/// Enough for all hosts to come back, and for pauses after handovers to end.
const RECOVERY_MS: u64 = 20_000;
/// Ten seconds of failing, an overdue handover, a TTL, an overdue poll, and some slack.
const REPLACEMENT_MS: u64 = 35_000;

fn broken(checker: &'static str, what: String) -> Verdict {
    Err(Violation {
        checker,
        guarantee: "9: a group is led by a node that can do the work, if it has one",
        what,
    })
}

/// A node of the new group.
struct Copy {
    name: NodeName,
    session: SessionKey,
    writes: u64,
}

fn new_group() -> GroupName {
    GroupName::new("new").expect("a valid name")
}

impl World {
    pub(super) fn try_failovers(&mut self) -> Verdict {
        if self.has_sessions && self.has_health {
            self.try_sick_leader()?;
        }
        self.try_first_failover()
    }

    fn run_hosts(&mut self, ms: u64) -> Verdict {
        for _ in 0..ms / TICK_MS {
            self.now_ms += TICK_MS;
            for at in 0..self.hosts.len() {
                self.run_servers(self.now_ms + TURN_MS * at as u64)?;
                self.tick_host(at)?;
            }
        }
        Ok(())
    }

    fn try_sick_leader(&mut self) -> Verdict {
        self.run_hosts(RECOVERY_MS)?;
        let names = [groups()[self.random.usize(..2)].to_string()];
        let leader = (0..self.hosts.len()).find(|at| self.leads(*at, &names));
        // The others must be enough for a poll.
        let can_spare = self.answers_min < self.hosts.len()
            && self.hosts.iter().all(|host| !host.is_gone)
            && self.state().groups().iter().all(|group| {
                let is_calm = group.calm_until <= self.state().cluster_time()
                    && group.cooldowns.iter().all(|cooldown| cooldown.failures < 2);
                is_calm
                    && self
                        .state()
                        .group_reader()
                        .silent_contender(group)
                        .is_none()
            });
        let Some(leader) = leader.filter(|_| can_spare) else {
            return Ok(());
        };
        self.hosts[leader].sick_until_ms = u64::MAX;
        self.hosts[leader].hangs = self.random.bool();
        self.run_hosts(REPLACEMENT_MS)?;
        if !(0..self.hosts.len()).any(|at| at != leader && self.leads(at, &names)) {
            let what = format!("n{leader} is sick, and no other host leads {names:?}");
            return broken("sick_leaders_are_replaced", what);
        }
        self.count(match self.hosts[leader].hangs {
            true => "hung leaders replaced",
            false => "sick leaders replaced",
        });
        Ok(())
    }

    /// Commits a command, and lets a moment pass.
    fn commit(&mut self, command: Command) -> Verdict {
        self.cluster.propose_valid(Client::Operator, command);
        while !self.cluster.is_idle(Client::Operator) {
            self.now_ms = self.cluster.now_ms() + TURN_MS;
            self.run_servers(self.now_ms)?;
        }
        Ok(())
    }

    /// Starts a node of the new group with an empty disk.
    fn start_copy(&mut self, name: NodeName) -> Result<Copy, Violation> {
        let node = Some(NodeSpec {
            name: name.clone(),
            labels: Default::default(),
            weight: 1,
            max_tenures: 0,
            max_preparing: 0,
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        });
        let ttl_ms = 60_000;
        self.commit(Command::OpenSession { ttl_ms, node })?;
        let id = self.state().node(&name).and_then(|node| node.session);
        let session = id.and_then(|id| self.state().session(id));
        let session = session.expect("it was just opened").key;
        let groups = vec![(new_group(), ContenderSpec::default())];
        self.commit(Command::Contend { session, groups })?;
        Ok(Copy {
            name,
            session,
            writes: 0,
        })
    }

    fn restart_copy(&mut self, copy: &Copy) -> Result<Copy, Violation> {
        let session = copy.session;
        self.commit(Command::CloseSession { session })?;
        self.start_copy(copy.name.clone())
    }

    fn report_no_writes(&mut self, leader: &Copy) -> Verdict {
        let group = self.state().group(&new_group());
        let tenure = group.and_then(|group| group.tenure_key());
        let (session, position) = (leader.session, Position(0));
        let reports = vec![(tenure.expect("it leads"), Report::Ready { position })];
        self.commit(Command::Report { session, reports })
    }

    fn answer_poll(&mut self, copy: &Copy, is_full: bool) -> Verdict {
        let group = self.state().group(&new_group());
        let polled = group.filter(|group| group.phase == Phase::Polling);
        let Some(tenure) = polled.and_then(|group| group.tenure_key()) else {
            return Ok(());
        };
        let (session, token, offset) = (copy.session, FencingToken::ZERO, copy.writes);
        self.commit(if is_full {
            let answer = PollAnswer::at(DataPosition { token, offset });
            let reports = vec![ReplicaReport::Answer { tenure, answer }];
            Command::Shards(ShardCommand::Report { session, reports })
        } else {
            let position = Position(offset);
            let reports = vec![(tenure, Report::Polled { position })];
            Command::Report { session, reports }
        })
    }

    /// The first leader of a new group dies, perhaps after a write and the loss of some disks.
    fn try_first_failover(&mut self) -> Verdict {
        let spec = GroupSpec {
            policy: ElectionPolicy::Freshest { answers_min: None },
            ..GroupSpec::default()
        };
        let groups = vec![(new_group(), spec)];
        self.commit(Command::CreateGroups { groups })?;
        let (is_full, mut copies) = (self.random.bool(), Vec::new());
        for number in 0..self.random.usize(3..=5) {
            let name = NodeName::new(&format!("copy-{number}")).expect("a short name");
            let copy = self.start_copy(name)?;
            self.answer_poll(&copy, is_full)?;
            copies.push(copy);
        }
        // The first one leads, and a majority has its write.
        let writes = self.random.u64(..2);
        if self.random.bool() {
            let restarted = self.random.usize(1..copies.len());
            copies[restarted] = self.restart_copy(&copies[restarted])?;
            self.report_no_writes(&copies[0])?;
        }
        let holders = self.random.usize(copies.len() / 2 + 1..=copies.len());
        (copies.iter_mut().take(holders)).for_each(|copy| copy.writes = writes);
        let (leader, mut is_intact) = (copies.remove(0), true);
        for copy in &mut copies {
            if writes > 0 && self.random.bool() {
                (*copy, is_intact) = (self.restart_copy(copy)?, false);
            }
        }
        let session = leader.session;
        self.commit(Command::CloseSession { session })?;
        for copy in &copies {
            self.answer_poll(copy, is_full)?;
        }
        let holder = (self.state().group(&new_group())).and_then(|group| group.holder());
        let elected = copies.iter().find(|copy| Some(copy.session.id) == holder);
        match elected {
            Some(copy) if copy.writes < writes => {
                let what = format!("{} leads without the acknowledged write", copy.name);
                return broken("empty_nodes_never_lead", what);
            }
            None if is_intact && copies.iter().all(|copy| copy.writes == writes) => {
                let what = format!("all followers have all {writes} writes, and none leads");
                return broken("first_failovers_succeed", what);
            }
            Some(_) if writes == 0 => self.count("failovers without writes"),
            None if !is_intact => self.count("polls that refuse wiped nodes"),
            _ => {}
        }
        Ok(())
    }
}
