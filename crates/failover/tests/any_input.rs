//! A failed assertion ends an agent, so none may depend on what the manager is told. These inputs
//! are plausible enough to reach every state, but follow no protocol.

use std::collections::BTreeSet;
use std::time::Duration;

use fastrand::Rng;
use quorate_failover::{
    Group, GroupAnswer, Host, Input, LinkState, Loaded, Log, Manager, Observation, Order, Outage,
    Output, Promise, Question, Resync, Role, Serving, Settings, Shutdown, Status, Stored,
};
use quorate_types::{
    Assignment, DataId, DataPosition, FencingToken, GroupName, Member, NodeName, ReplicaDirective,
    ReplicaReport, ReplicaRole, ReplicaSet, Revision, SessionId, SessionKey, SetChange, SetOptions,
    ShardId, ShardKey, ShardLeader, Slots, TenureId, TenureNumber, Time,
};

const SEEDS: u64 = 300;
const STEPS: usize = 1_000;
const TTL: Duration = Duration::from_secs(1);

/// The surroundings of node 0.
struct World {
    rng: Rng,
    /// One in so many choices is an odd one.
    rarity: u32,
    now: Time,
    token: u64,
    leader: u64,
    shard: u64,
    version: u64,
    run: u64,
    has_fence: bool,
    has_history: bool,
    role: Role,
    order: Option<Order>,
    options: SetOptions,
    stored: Stored,
}

fn node(number: u64) -> NodeName {
    NodeName::new(&format!("n{number}")).expect("it is a valid name")
}

fn group() -> GroupName {
    GroupName::new("db").expect("it is a valid name")
}

impl World {
    fn rarely(&mut self) -> bool {
        self.rng.u32(..self.rarity) == 0
    }

    /// Mostly the usual number, and otherwise one of its neighbours.
    fn near(&mut self, usual: u64) -> u64 {
        if self.rarely() {
            self.rng.u64(usual.saturating_sub(1)..=usual + 1)
        } else {
            usual
        }
    }

    fn token(&mut self) -> FencingToken {
        FencingToken(self.near(self.token))
    }

    fn position(&mut self) -> DataPosition {
        DataPosition {
            token: self.token(),
            offset: self.rng.u64(..4),
        }
    }

    fn set(&mut self, own: DataId) -> ReplicaSet {
        let count = if self.rarely() { 0 } else { self.rng.u64(2..5) };
        let member = |number| Member {
            node: node(number),
            data: if number == 0 {
                own
            } else {
                DataId(self.near(number))
            },
        };
        ReplicaSet::new((0..count).map(member).collect(), self.rng.u32(..3))
    }

    fn assignment(&mut self, own: DataId) -> Input {
        let shard = ShardKey {
            name: group(),
            id: ShardId(self.shard),
        };
        let mut assignment = Assignment::new(shard, Slots { from: 0, to: 1 });
        self.version += 1;
        assignment.version = Revision(self.near(self.version));
        assignment.set = self.set(own);
        assignment.change = self.rng.bool().then(|| SetChange::Members(self.set(own)));
        let leader = ShardLeader::new(node(self.leader), self.token(), Vec::new());
        assignment.leader = (self.rng.u8(..5) > 0).then_some(leader);
        assignment.standing = Some(DataId(self.near(own.0 - 1) + 1));
        if self.rng.bool() {
            assignment.role = ReplicaRole::Loading;
        }
        Input::Directive(ReplicaDirective::Host(Box::new(assignment)))
    }

    fn role_after(&mut self, order: &Order) -> Role {
        match order {
            _ if self.rarely() => {
                [Role::Primary, Role::Parked, Role::Unknown][self.rng.usize(..3)].clone()
            }
            Order::Lead { .. } => Role::Primary,
            Order::Quiesce { .. } => Role::Quiesced,
            Order::Park => Role::Parked,
            Order::Follow { address, .. } => Role::Following {
                address: address.clone(),
                is_linked: !self.rarely(),
            },
            Order::Observe | Order::Save(_) => self.role.clone(),
        }
    }

    fn result(&mut self, order: &Order) -> Result<Observation, Outage> {
        self.role = self.role_after(order);
        self.run += u64::from(self.rarely() && self.rarely());
        let log = if self.has_history {
            Log::History {
                id: self.token().to_string(),
                offset: (!self.rarely()).then(|| self.rng.u64(..4)),
                is_empty: self.rarely(),
                is_append_only: self.rarely(),
                has_backlog: !self.rarely(),
                loaded: self.rng.bool().then(|| Loaded {
                    history: self.token().to_string(),
                    offset: self.rng.u64(..4),
                    is_exact: self.rng.bool(),
                    is_synced: self.rng.bool(),
                    before: None,
                }),
            }
        } else {
            Log::Position(self.position())
        };
        let seen = Observation {
            run: self.run.to_string(),
            site: quorate_failover::Site {
                is_elsewhere: self.rarely(),
                directory: Some(self.rarely().to_string()),
            },
            weakness: self.rarely().then(|| "what".into()),
            address: "n0".into(),
            role: self.role.clone(),
            log,
            attached: self.rng.u32(..4),
            priority: self.rarely().into(),
            is_hidden: false,
            has_fence: self.has_fence != self.rarely(),
            link: LinkState {
                name: Some("n0".into()),
                replicas: vec!["n0".into()],
                is_supported: self.has_fence,
                extended_until: self.rng.bool().then(|| self.now + TTL / self.rng.u32(1..4)),
            },
            version: vec![7 + u32::from(self.rarely())],
            marked: None,
            shutdown: self.rng.bool().then(|| Shutdown {
                run: self.run.saturating_sub(1).to_string(),
                history: self.token().to_string(),
                filed: self.rng.u64(..4),
                offset: self.rng.u64(..4),
            }),
            resync: self.rarely().then(|| Resync {
                dropped: self.rng.u64(..4),
                is_loading: self.rng.bool(),
            }),
            has_files: self.rng.bool(),
            refusal: self.rarely().then(|| "why".into()),
            is_tail_saved: self.rng.bool(),
        };
        let why = String::from("why");
        match self.rng.u32(..3 * self.rarity) {
            0 => Err(Outage::Stopped(why)),
            1 => Err(Outage::Unknown(why)),
            _ => Ok(seen),
        }
    }

    fn peer(&mut self, own: Status) -> Status {
        let (number, token) = (self.rng.u64(1..4), self.token());
        let serving = Serving {
            token,
            admitted: vec![node(self.near(0))],
            ports: [(node(0), self.near(0).to_string())].into(),
            is_handing_over: self.rarely(),
            is_on_promises: false,
            linked: self.rarely().then(Vec::new),
            outlasts_agents: false,
        };
        let duration_ms = if self.rarely() { u64::MAX } else { 1_000 };
        Status {
            node: node(number),
            shard: Some(ShardId(self.near(self.shard))),
            data: Some(DataId(self.near(number))),
            address: (!self.rarely()).then(|| format!("n{number}")),
            server_id: own.server_id.clone().filter(|_| self.rarely()),
            role: Some(Role::Following {
                address: "n0".into(),
                is_linked: self.rng.u8(..4) > 0,
            }),
            position: (!self.rarely()).then(|| self.position()),
            serving: (number == self.near(self.leader)).then_some(serving),
            stopped: FencingToken(self.near(self.token - 1)),
            polled: self.token(),
            asked: self.token(),
            is_demoted: self.rng.bool(),
            is_leaving: self.rarely(),
            link_promise: self.rng.bool().then_some(Promise { token, duration_ms }),
            is_cut_off: self.rarely(),
            is_rejoining: self.rarely(),
            promise: self.rng.bool().then_some(Promise { token, duration_ms }),
            problem: own.problem.clone().filter(|_| self.rarely()),
            ..own
        }
    }

    fn start(&mut self) -> Manager {
        let settings = Settings {
            node: node(0),
            shard: group(),
            port: "0".into(),
            ttl: TTL,
            busy_timeout: 3 * TTL,
            host: Host {
                lock_id: Some(self.rarely().to_string()),
                ..Host::default()
            },
            interval: TTL / 20,
            seed: self.rng.u64(..),
        };
        self.order = None;
        Manager::new(settings, self.stored.clone(), self.now)
    }

    fn tenure(&self) -> TenureId {
        TenureId {
            group: group(),
            incarnation: Revision(1),
            number: TenureNumber(self.token),
        }
    }

    fn found(&mut self) -> Input {
        let count = self.near(3);
        let contender = |number| (node(number), vec![String::new(), self.near(0).to_string()]);
        Input::Group(GroupAnswer::Found(Box::new(Group {
            contenders: (0..=count).map(contender).collect(),
            tenure: Some((self.tenure(), self.token())),
            options: self.options.clone(),
        })))
    }

    fn next_input(&mut self, manager: &mut Manager) -> Option<Input> {
        let (now, token) = (self.now, self.token());
        let own = manager.view(now).own;
        let data = own.data.unwrap_or(DataId(1));
        Some(match self.rng.u8(..100) {
            0..30 => {
                let order = self.order.take()?;
                Input::Result(Box::new(self.result(&order)))
            }
            30..60 => Input::Answer(now - TTL / self.rng.u32(1..100), Box::new(self.peer(own))),
            60..66 => Input::Question(Question {
                token,
                has_news: self.rarely(),
            }),
            66..72 => self.found(),
            72..78 => Input::Lease(token, now + TTL / self.rng.u32(1..4)),
            78..80 => self.assignment(data),
            80 => Input::Handover(token, self.rng.bool().then(|| node(1))),
            81 => {
                self.options.first_primary = Some(node(self.rng.u64(..2)));
                self.options.winner = self.rarely().then(|| node(self.rng.u64(..2)));
                self.options.is_paused = self.rarely();
                self.found()
            }
            82 => {
                (self.token, self.leader) = (self.token + 1, self.rng.u64(..2));
                if self.rng.bool() {
                    Input::Poll(self.tenure(), self.token())
                } else {
                    self.assignment(data)
                }
            }
            _ if self.rarely() => return self.disturb(manager, token),
            _ => return None,
        })
    }

    fn disturb(&mut self, manager: &mut Manager, token: FencingToken) -> Option<Input> {
        match self.rng.u8(..17) {
            0 => self.shard += 1,
            1 => self.now = self.now + TTL * self.rng.u32(1..12),
            2 => *manager = self.start(),
            other => return Some(self.rare_input(other, token)),
        }
        None
    }

    fn rare_input(&mut self, choice: u8, token: FencingToken) -> Input {
        match choice {
            3 => Input::SessionLost,
            4 => Input::Directives(Vec::new()),
            5 => Input::Directive(ReplicaDirective::Delete(ShardKey {
                name: group(),
                id: ShardId(self.near(self.shard)),
            })),
            6 => Input::Group(GroupAnswer::Missing),
            7 => Input::Group(GroupAnswer::Denied),
            8 => Input::Group(GroupAnswer::LoginFailed {
                confirmed_until: self.now + TTL * self.rng.u32(..2),
            }),
            9 => Input::Denied,
            10 => Input::Continue(token),
            11 => Input::Revoked(token),
            12 => Input::Ended(token),
            13 => Input::Expired(token),
            14 => Input::Leave,
            15 => Input::Working,
            _ => Input::Opened(SessionKey {
                id: SessionId(1),
                created: Revision(1),
            }),
        }
    }
}

/// Runs one seed, and notes the outputs that only the rarer states have.
fn run(seed: u64, reached: &mut BTreeSet<&str>) {
    let mut rng = Rng::with_seed(seed);
    let mut world = World {
        rarity: 2 << rng.u32(..7),
        now: Time::ZERO + TTL * rng.u32(..5),
        token: 1,
        leader: 0,
        shard: 1,
        version: 0,
        run: 0,
        has_fence: rng.bool(),
        has_history: rng.bool(),
        role: Role::Parked,
        order: None,
        options: SetOptions::default(),
        stored: Stored::default(),
        rng,
    };
    let (mut manager, pause_ms_max) = (world.start(), 2 << world.rng.u32(..8));
    for _ in 0..STEPS {
        world.now = world.now + Duration::from_millis(world.rng.u64(..pause_ms_max));
        if let Some(input) = world.next_input(&mut manager) {
            manager.on_input(world.now, input);
        }
        if world.rarely() {
            continue;
        }
        for output in manager.step(world.now) {
            reached.extend(match &output {
                Output::Order(Order::Save(_)) => Some("save"),
                Output::Report(ReplicaReport::Answer { .. }) => Some("answer"),
                Output::Report(ReplicaReport::Confirm { .. }) => Some("confirm"),
                Output::Release(_, Some(_)) => Some("hand over"),
                Output::CloseSession => Some("close"),
                Output::Exit { .. } => Some("exit"),
                Output::HangUp(_) => Some("hang up"),
                Output::Suspect(_) => Some("suspect"),
                _ => None,
            });
            match output {
                Output::Store(stored) => world.stored = *stored,
                Output::Order(order) => world.order = Some(order),
                _ => {}
            }
        }
        assert!(manager.wake_at(world.now) > world.now, "seed {seed}");
    }
}

#[test]
fn no_input_breaks_an_invariant() {
    let mut reached = BTreeSet::new();
    (0..SEEDS).for_each(|seed| run(seed, &mut reached));
    assert_eq!(
        reached,
        [
            "answer",
            "close",
            "confirm",
            "exit",
            "hand over",
            "hang up",
            "save",
            "suspect"
        ]
        .into()
    );
}
