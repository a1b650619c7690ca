//! Replicas in memory, and the network between them.

use quorate_consensus::{HardState, LogPosition};

use super::*;

/// More messages than this at one moment are a storm.
const MESSAGES_AT_ONCE_MAX: usize = 100_000;

/// Replicas 1 to n, with a network that loses messages across a cut.
pub(super) struct Cluster {
    pub(super) now: Time,
    pub(super) replicas: BTreeMap<ReplicaId, Replica>,
    pub(super) network: VecDeque<(ReplicaId, ReplicaId, PeerMessage)>,
    pub(super) cut: BTreeSet<ReplicaId>,
    /// Pairs without a link, the lower id first.
    pub(super) links_cut: BTreeSet<(ReplicaId, ReplicaId)>,
    /// Replicas whose disks finish no writes, so messages that wait for them are never sent.
    pub(super) stuck: BTreeSet<ReplicaId>,
    pub(super) slow_disks: BTreeMap<ReplicaId, slow_disks::SlowDisk>,
    /// Replicas that take no steps. Their messages still queue.
    pub(super) paused: BTreeSet<ReplicaId>,
    pub(super) answers: BTreeMap<CallId, Response>,
    pub(super) events: Vec<(ReplicaId, Event)>,
    /// Replicas whose state in memory is damaged.
    pub(super) rotten: BTreeSet<ReplicaId>,
    /// Replicas that apply large entries only when a test says so, and the entries waiting there.
    pub(super) slow: BTreeMap<ReplicaId, VecDeque<Box<LargeEntry>>>,
    /// Replicas with another planner than the shipped one.
    pub(super) planners: BTreeMap<ReplicaId, fn(&PlanRequest) -> Planned>,
    /// How many states were digested.
    pub(super) digested: usize,
    /// Why replicas stopped. They are paused then.
    pub(super) stopped: BTreeMap<ReplicaId, FatalError>,
    pub(super) calls: u64,
}

impl Cluster {
    pub(super) fn of(size: u64) -> Self {
        let ids: BTreeSet<ReplicaId> = (1..=size).map(ReplicaId).collect();
        let configuration = Configuration {
            epoch: ConfigEpoch(1),
            incoming: VoterSet::majority(ids.clone()),
            members: ids.iter().map(|id| (*id, Member::default())).collect(),
            ..Configuration::default()
        };
        Self::with(&configuration)
    }

    pub(super) fn with(configuration: &Configuration) -> Self {
        let mut cluster = Self::unintroduced(configuration, &State::new());
        for member in configuration.replicas() {
            cluster.introduce(member, Some(FEATURE_LEVEL_MAX));
        }
        cluster
    }

    /// Replicas that start from a state, and do not know each other's feature levels yet.
    pub(super) fn unintroduced(configuration: &Configuration, state: &State) -> Self {
        let now = Time(1_000_000_000);
        let replicas = configuration
            .replicas()
            .into_iter()
            .map(|id| (id, start(id, configuration, state.clone(), now)))
            .collect();
        Self {
            now,
            replicas,
            network: VecDeque::new(),
            cut: BTreeSet::new(),
            links_cut: BTreeSet::new(),
            paused: BTreeSet::new(),
            stuck: BTreeSet::new(),
            slow_disks: BTreeMap::new(),
            answers: BTreeMap::new(),
            events: Vec::new(),
            rotten: BTreeSet::new(),
            slow: BTreeMap::new(),
            planners: BTreeMap::new(),
            digested: 0,
            stopped: BTreeMap::new(),
            calls: 0,
        }
    }

    pub(super) fn step(&mut self, id: ReplicaId, input: Input) {
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let mut out = Vec::new();
            let replica = self.replicas.get_mut(&id).expect("a known replica");
            replica.step(self.now, input, &mut out);
            replica.publish(&mut out);
            replica.check_invariants();
            for output in out {
                match output {
                    Output::Persist(_) | Output::SendAfterPersist { .. }
                        if self.stuck.contains(&id) => {}
                    Output::Persist(_) | Output::SendAfterPersist { .. }
                        if self.slow_disks.contains_key(&id) =>
                    {
                        self.slow_disks.get_mut(&id).unwrap().waiting.push(output);
                    }
                    Output::Persist(write) => {
                        inputs.push_back(Input::Persisted { through: write.seq });
                    }
                    // Everything here is durable as soon as it is ordered.
                    Output::Send { to, message } | Output::SendAfterPersist { to, message, .. } => {
                        self.network.push_back((id, to, message));
                    }
                    Output::Answer { call, response } => {
                        let before = self.answers.insert(call, response);
                        assert_eq!(before, None, "call {call:?} is answered twice");
                    }
                    Output::Publish(published) => {
                        let events = published
                            .applied
                            .into_iter()
                            .flat_map(|applied| applied.events);
                        self.events.extend(events.map(|event| (id, event)));
                    }
                    Output::SaveSnapshot { meta, .. } => {
                        inputs.push_back(Input::SnapshotSaved { meta });
                    }
                    Output::Free(_) | Output::FreeOutcome(_) => {}
                    Output::DigestState { index, state } => {
                        self.digested += 1;
                        let mut digest = StateDigest::of(&state);
                        if self.rotten.contains(&id) {
                            digest.hash ^= id.0;
                        }
                        inputs.push_back(Input::StateDigested { index, digest });
                    }
                    Output::Apply(entry) => match self.slow.get_mut(&id) {
                        Some(waiting) => waiting.push_back(entry),
                        None => inputs.push_back(Input::Applied(Box::new(entry.apply()))),
                    },
                    Output::Plan(request) => {
                        let planner = self
                            .planners
                            .get(&id)
                            .copied()
                            .unwrap_or(|it| it.run(WallTime::default()));
                        inputs.push_back(Input::Planned(planner(&request)));
                    }
                    Output::Fatal(error) => {
                        self.paused.insert(id);
                        self.stopped.insert(id, error);
                        return;
                    }
                    Output::RoleChanged { .. } | Output::Membership { .. } => {}
                    other => panic!("unexpected {other:?}"),
                }
            }
        }
    }

    pub(super) fn deliver(&mut self) {
        for _ in 0..MESSAGES_AT_ONCE_MAX {
            let Some((from, to, message)) = self.network.pop_front() else {
                return;
            };
            let link = (from.min(to), from.max(to));
            let is_whole = self.cut.contains(&from) == self.cut.contains(&to)
                && !self.links_cut.contains(&link);
            if is_whole && !self.paused.contains(&to) {
                self.step(to, Input::Peer { from, message });
            }
        }
        panic!("replicas never stop sending messages");
    }

    /// Runs for a while, with ticks whenever a replica needs one.
    pub(super) fn run(&mut self, time: Duration) {
        let end = self.now + time;
        loop {
            self.deliver();
            let awake = self
                .replicas
                .iter()
                .filter(|(id, _)| !self.paused.contains(id));
            let first = awake.map(|(id, replica)| (replica.deadline(), *id)).min();
            let Some((due, id)) = first.filter(|(due, _)| *due <= end) else {
                self.now = end;
                return;
            };
            self.now = self.now.max(due);
            self.step(id, Input::Tick);
        }
    }

    pub(super) fn leader(&self) -> ReplicaId {
        let leads =
            |id: &&ReplicaId| self.replicas[id].role() == Role::Leader && !self.cut.contains(id);
        *self.replicas.keys().find(leads).expect("somebody leads")
    }

    pub(super) fn follower(&self) -> ReplicaId {
        let follows =
            |id: &&ReplicaId| self.replicas[id].role() != Role::Leader && !self.cut.contains(id);
        *self
            .replicas
            .keys()
            .find(follows)
            .expect("somebody follows")
    }

    pub(super) fn call(&mut self, at: ReplicaId, request: Request) -> CallId {
        self.calls += 1;
        let call = CallId(self.calls);
        self.step(at, Input::Calls(vec![(call, request)]));
        call
    }

    /// Calls and waits for the answer.
    pub(super) fn ask(&mut self, at: ReplicaId, request: Request) -> Response {
        let call = self.call(at, request);
        self.deliver();
        self.answers
            .get(&call)
            .cloned()
            .expect("the call is answered at once")
    }

    pub(super) fn propose(&mut self, at: ReplicaId, command: Command) -> Outcome {
        let request = proposal(u128::from(self.calls) + 1_000, command);
        match self.ask(at, request) {
            Response::Applied { outcome, .. } => outcome,
            other => panic!("not applied: {other:?}"),
        }
    }

    pub(super) fn open(&mut self, name: &str) -> SessionKey {
        self.open_for(name, TTL)
    }

    pub(super) fn open_for(&mut self, name: &str, ttl: Duration) -> SessionKey {
        let node = NodeSpec {
            name: NodeName::new(name).unwrap(),
            labels: BTreeMap::new(),
            weight: 1,
            max_tenures: 0,
            max_preparing: 0,
            contract_min: ContractVersion(1),
            contract_max: ContractVersion(1),
        };
        let at = self.leader();
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap();
        match self.propose(
            at,
            Command::OpenSession {
                ttl_ms,
                node: Some(node),
            },
        ) {
            Ok(Reply::SessionOpened { session, .. }) => session,
            other => panic!("not opened: {other:?}"),
        }
    }

    pub(super) fn keep_alive(&mut self, at: ReplicaId, session: SessionKey, seq: u64) -> Response {
        self.ask(at, Request::KeepAlive { session, seq })
    }

    pub(super) fn state(&self) -> &State {
        self.replicas[&self.leader()].state()
    }

    /// A group led by a node of this name.
    pub(super) fn lead(&mut self, group: &str, node: &str) -> (GroupName, SessionKey) {
        let name = GroupName::new(group).unwrap();
        let session = self.open(node);
        let at = self.leader();
        self.propose(
            at,
            Command::CreateGroups {
                groups: vec![(name.clone(), GroupSpec::default())],
            },
        )
        .unwrap();
        self.propose(
            at,
            Command::Contend {
                session,
                groups: vec![(name.clone(), ContenderSpec::default())],
            },
        )
        .unwrap();
        assert_eq!(self.state().group(&name).unwrap().phase, Phase::Active);
        (name, session)
    }
}

fn start(id: ReplicaId, configuration: &Configuration, state: State, now: Time) -> Replica {
    let timing = Timing {
        heartbeat_interval: ms(50),
        election_timeout: ms(300),
    };
    let config = Config {
        consensus: quorate_consensus::Config {
            id,
            timing,
            timing_bounds: TimingBounds::fixed(timing),
            append_bytes_max: 1 << 20,
            appends_in_flight_max: 16,
            uncommitted_bytes_max: 1 << 26,
            seed: id.0,
        },
        key: MemberKey::from_seed(&[u8::try_from(id.0).unwrap(); 32]),
        drift: DriftBound::default(),
        incarnation: id.0,
        snapshot_entries: 50,
        snapshot_retain: 10,
        catch_up_bytes_max: 1 << 20,
        calls_max: 1000,
        call_timeout: ms(2_000),
        stall_min: ms(100),
        replace_silent_after: Some(ms(5_000)),
        disk_stall: ms(300),
        compare_every: ms(500),
        apply_effort_max: 100,
        feature_level_max: FEATURE_LEVEL_MAX,
    };
    let (index, term) = state.applied();
    let snapshot = SnapshotMeta {
        last: LogPosition { term, index },
        configuration: configuration.clone(),
    };
    let consensus = ConsensusBoot {
        hard_state: HardState {
            term,
            voted_for: None,
        },
        snapshot,
        entries: Vec::new(),
        unloaded: Vec::new(),
    };
    Replica::new(config, Boot { consensus, state }, now)
}
