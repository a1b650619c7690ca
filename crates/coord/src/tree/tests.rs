//! What a comparison with ZooKeeper cannot show: time, sessions, restores, imports and the quota.

use quorate_types::{ContractVersion, DriftBound, Principal, SessionKey, Term, TraceId, WallTime};

use super::*;
use crate::{
    AccessChange, Command, Envelope, Event, FEATURE_LEVEL_MAX, Outcome, Rejection, Reply,
    RequestKey, Restore, State,
};

struct World {
    state: State,
    now: ClusterTime,
    events: Vec<Event>,
    is_full: bool,
    user: &'static str,
}

fn create(path: &str, mode: i32) -> Write {
    Write::Create(Create::open(path, b"data", mode))
}

fn delete(path: &str) -> Write {
    let (path, version) = (path.into(), -1);
    Write::Delete { path, version }
}

fn set(path: &str, data: &str) -> Write {
    Write::SetData {
        path: path.into(),
        data: Some(data.into()),
        version: -1,
    }
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            state: State::new(),
            now: ClusterTime(1),
            events: Vec::new(),
            is_full: false,
            user: "app",
        };
        let level = FEATURE_LEVEL_MAX;
        world.run(Command::RaiseFeatureLevel { level }).unwrap();
        world
    }

    /// Also checks that the state survives a snapshot.
    fn apply(&mut self, request: RequestKey, command: Command) -> Outcome {
        let envelope = Envelope {
            principal: Principal::new(self.user).unwrap(),
            request,
            trace: TraceId::default(),
            wall: WallTime(1_000),
            cluster_time: self.now,
            contract: ContractVersion(1),
            command,
        };
        self.events.clear();
        let index = self.state.applied().0.next();
        let outcome = self
            .state
            .apply(index, Term(1), &envelope, &mut self.events);
        self.state.check_invariants();
        let stored = postcard::to_allocvec(&self.state).unwrap();
        let loaded: State = postcard::from_bytes(&stored).unwrap();
        assert_eq!(loaded.tree(), self.state.tree());
        outcome
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.apply(RequestKey::Unkeyed, command)
    }

    fn try_open(&mut self) -> Outcome {
        self.run(Command::Tree(TreeCommand::Open {
            timeout_ms: 4_000,
            password: PasswordHash([7; 16]),
            address: "host:1".into(),
        }))
    }

    fn open(&mut self) -> SessionKey {
        match self.try_open() {
            Ok(Reply::Tree(TreeReply::Attached { session, .. })) => session,
            other => panic!("{other:?}"),
        }
    }

    fn send(&mut self, session: SessionKey, seq: u64, txn: &[Write]) -> Outcome {
        let command = Command::Tree(TreeCommand::Write {
            identities: [].into(),
            is_full: self.is_full,
            txns: [txn.to_vec()].into(),
        });
        self.apply(RequestKey::Session { session, seq }, command)
    }

    fn write(&mut self, session: SessionKey, txn: &[Write]) -> Result<Vec<Written>, ErrorCode> {
        let seq = self.state.session(session.id).unwrap().request_seq + 1;
        match self.send(session, seq, txn) {
            Ok(Reply::Tree(TreeReply::Written(results))) => {
                results[0].outcome.clone().map_err(|failure| failure.code)
            }
            other => panic!("{other:?}"),
        }
    }

    fn advance(&mut self, ms: u64) {
        self.now = self.now.plus_ms(ms);
        self.apply(RequestKey::Internal, Command::Advance).unwrap();
    }

    /// What the last command added to the audit log, each change after its user.
    #[expect(clippy::disallowed_methods, reason = "a test reads it as people do")]
    fn recorded(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for event in &self.events {
            if let Event::Recorded { item, .. } = event {
                let item = quorate_record::Item::decode(&item.encode()).unwrap();
                lines.extend(item.changes.iter().map(|change| match change {
                    quorate_record::Change::Ordered { what, .. } => {
                        format!("{}: {}", item.by, what.render())
                    }
                    other => panic!("{other:?}"),
                }));
            }
        }
        lines
    }

    fn has(&self, path: &str) -> bool {
        self.state.tree().get(path).is_some()
    }

    fn import(&mut self, clears: bool, paths: &[&str]) -> Outcome {
        let znode = |path: &&str| ImportedZnode {
            path: (*path).into(),
            data: None,
            acl: vec![Acl::anyone(Perms::ALL)],
            stat: Stat {
                czxid: Zxid(5),
                version: 3,
                cversion: 12,
                children: 2,
                ..Stat::default()
            },
        };
        self.run(Command::Tree(TreeCommand::Import {
            clears,
            zxid: Zxid(1 << 33),
            znodes: paths.iter().map(znode).collect(),
            completes: true,
        }))
    }
}

#[test]
fn failed_multi_changes_nothing_and_fires_nothing() {
    let mut world = World::new();
    let session = world.open();
    let before = world.state.tree().clone();
    let txn = [create("/a", Create::EPHEMERAL), delete("/missing")];
    assert_eq!(world.write(session, &txn), Err(ErrorCode::NoNode));
    assert_eq!((world.state.tree(), world.events.len()), (&before, 0));
}

#[test]
fn writes_leave_the_revision_alone() {
    let mut world = World::new();
    let session = world.open();
    let revision = world.state.revision();
    world.write(session, &[create("/a", 0)]).unwrap();
    assert_eq!(world.state.revision(), revision);
}

#[test]
fn children_are_found_among_neighbours_with_similar_names() {
    let mut world = World::new();
    let session = world.open();
    let paths = ["/a", "/a.b", "/a0", "/a/x", "/a/x/y", "/a.b/z", "/a/w"];
    world
        .write(session, &paths.map(|path| create(path, 0)))
        .unwrap();
    let tree = world.state.tree();
    let names = |after| Vec::from_iter(tree.children_after("/a", after).map(|(name, _)| name));
    assert_eq!((names(""), names("w")), (vec!["w", "x"], vec!["x"]));
    assert_eq!(tree.descendant_count("/a"), 3);
    let all = Vec::from_iter(tree.znodes_after(None).map(|(path, _)| path));
    for (at, path) in all.iter().enumerate().skip(1) {
        assert!(
            all[..at]
                .iter()
                .any(|before| Some(&**before) == parent_of(path))
        );
    }
    assert_eq!(tree.znodes_after(Some(&all[2])).count(), all.len() - 3);
}

#[test]
fn container_goes_only_after_it_has_been_empty_for_a_while() {
    let mut world = World::new();
    let session = world.open();
    world
        .write(session, &[create("/c", Create::CONTAINER)])
        .unwrap();
    assert_eq!(world.state.next_deadline(), None);
    world
        .write(session, &[create("/c/x", 0), delete("/c/x")])
        .unwrap();
    world.advance(CONTAINER_IDLE_MS - 1);
    world.write(session, &[create("/c/x", 0)]).unwrap();
    world.advance(CONTAINER_IDLE_MS);
    world.write(session, &[delete("/c/x")]).unwrap();
    let due = world.now.plus_ms(CONTAINER_IDLE_MS);
    assert_eq!(world.state.next_deadline(), Some(due));
    world.advance(CONTAINER_IDLE_MS);
    assert!(!world.has("/c"));
    assert!(matches!(&world.events[..], [Event::TreeChanged(change)] if &*change.path == "/c"));
}

#[test]
fn ttl_counts_from_the_last_write_and_waits_for_children() {
    let mut world = World::new();
    let session = world.open();
    let with_ttl = Create {
        ttl_ms: 100,
        ..Create::open("/t", b"", Create::TTL)
    };
    world.write(session, &[Write::Create(with_ttl)]).unwrap();
    world.advance(99);
    world.write(session, &[set("/t", "again")]).unwrap();
    world.advance(99);
    world.write(session, &[create("/t/x", 0)]).unwrap();
    world.advance(1_000);
    world.write(session, &[delete("/t/x")]).unwrap();
    world.advance(0);
    assert!(!world.has("/t"));
}

#[test]
fn end_of_a_session_deletes_only_its_ephemerals_in_one_transaction() {
    let mut world = World::new();
    let (session, other) = (world.open(), world.open());
    let ephemeral = |path| create(path, Create::EPHEMERAL);
    world
        .write(session, &[ephemeral("/a"), ephemeral("/b")])
        .unwrap();
    world.write(other, &[ephemeral("/c")]).unwrap();
    let zxid = world.state.tree().zxid();
    world.run(Command::CloseSession { session }).unwrap();
    assert_eq!(
        ["/a", "/b", "/c"].map(|path| world.has(path)),
        [false, false, true]
    );
    assert_eq!(
        world.state.tree().get("/").unwrap().stat().pzxid,
        zxid.next()
    );
    assert_eq!(world.state.tree().zxid(), zxid.next());
}

#[test]
fn etcd_cannot_revoke_a_clients_session() {
    let mut world = World::new();
    let (caller, id) = (None, world.open().id.0);
    assert!(world.run(Command::RevokeLease { caller, id }).is_err());
    assert_eq!(world.state.tree().sessions().len(), 1);
}

#[test]
fn resuming_shuts_out_a_late_write_and_a_late_resumption() {
    let mut world = World::new();
    let session = world.open();
    let resume = Command::Tree(TreeCommand::Resume {
        session,
        generation: 0,
        address: "host:2".into(),
    });
    world.run(resume.clone()).unwrap();
    let late = world.send(session, 1, &[create("/late", 0)]);
    assert!(matches!(late, Err(Rejection::RequestOutOfOrder { .. })));
    assert_eq!(world.run(resume), Err(Rejection::TreeSessionMoved));
    let sequential = [create("/n", Create::SEQUENTIAL)];
    let first = world.send(session, 2, &sequential);
    assert_eq!(world.send(session, 2, &sequential), first);
    assert_eq!(world.state.tree().count(), BUILT_IN_PATHS.len() + 1);
}

#[test]
fn full_quota_refuses_only_what_adds_data() {
    let mut world = World::new();
    let session = world.open();
    world.write(session, &[create("/a", 0)]).unwrap();
    world.is_full = true;
    for write in [create("/b", 0), set("/a", "longer")] {
        assert_eq!(
            world.write(session, &[write]),
            Err(ErrorCode::QuotaExceeded)
        );
    }
    world
        .write(session, &[set("/a", "same"), delete("/a")])
        .unwrap();
    assert_eq!(world.state.tree().size_bytes(), 0);
}

#[test]
fn restore_raises_the_zxid_and_keeps_ephemerals_until_their_sessions_expire() {
    let mut world = World::new();
    let (session, revoked) = (world.open(), world.open());
    world
        .write(session, &[create("/a", Create::EPHEMERAL)])
        .unwrap();
    world
        .write(revoked, &[create("/b", Create::EPHEMERAL)])
        .unwrap();
    let session_id = revoked.id;
    world
        .run(Command::RevokeSession {
            session: session_id,
        })
        .unwrap();
    world.state = world.state.restored(&Restore {
        ttl_ms_longest: 0,
        drift: DriftBound::default(),
    });
    assert!(world.state.tree().zxid() > Zxid(1 << 40));
    let refused = world.send(session, 2, &[set("/a", "")]);
    assert!(matches!(refused, Err(Rejection::SessionRevoked { .. })));
    assert_eq!((world.has("/a"), world.has("/b")), (true, false));
    // The old session may have taken a lock after the snapshot.
    world.advance(4_000);
    assert!(matches!(
        world.try_open(),
        Err(Rejection::TreeRestored { .. })
    ));
    world.advance(100);
    assert!(
        world.open().id.0 > 1 << 40,
        "lost sessions had the next ids"
    );
}

#[test]
fn whoever_resumes_a_session_owns_it_and_no_agent_can_use_it() {
    let mut world = World::new();
    let session = world.open();
    world.user = "renamed";
    let resume = TreeCommand::Resume {
        session,
        generation: 0,
        address: "host:2".into(),
    };
    world.run(Command::Tree(resume)).unwrap();
    let owner = &world.state.session(session.id).unwrap().principal;
    assert_eq!(owner.as_str(), "renamed");
    let offer = world.run(Command::OfferSteps {
        session,
        node: quorate_types::NodeName::new("n1").unwrap(),
        labels: Default::default(),
        commands: Default::default(),
    });
    assert!(matches!(offer, Err(Rejection::UnknownSession { .. })));
}

#[test]
#[expect(clippy::disallowed_methods, reason = "only addresses show sharing")]
fn siblings_share_their_attributes_also_after_a_snapshot() {
    let mut world = World::new();
    let session = world.open();
    let txn = [
        create("/a", 0),
        create("/b", 0),
        create("/c", Create::EPHEMERAL),
    ];
    world.write(session, &txn).unwrap();
    let stored = postcard::to_allocvec(world.state.tree()).unwrap();
    for tree in [world.state.tree(), &postcard::from_bytes(&stored).unwrap()] {
        let [a, b, c] = ["/a", "/b", "/c"].map(|path| tree.get(path).unwrap());
        assert!(Arc::ptr_eq(&a.attributes, &b.attributes));
        assert!(Arc::ptr_eq(a.acl(), c.acl()) && c.owner().is_some());
    }
    // With its reference counts, this fills one of the allocator's size classes.
    assert_eq!(size_of::<Znode>(), 80);
}

#[test]
fn import_keeps_versions_and_sequence_counters() {
    let mut world = World::new();
    world.import(false, &["/", "/queue"]).unwrap();
    let session = world.open();
    let written = world.write(session, &[create("/queue/n", Create::SEQUENTIAL)]);
    assert_eq!(
        written.unwrap(),
        [Written::Created("/queue/n0000000007".into(), None)]
    );
    let stat = world.state.tree().get("/queue").unwrap().stat();
    assert_eq!((stat.version, stat.pzxid), (3, Zxid((1 << 33) + 1)));
    let refused = world.import(true, &[]);
    assert_eq!(refused, Err(Rejection::TreeInUse { sessions: 1 }));
}

#[test]
fn no_session_opens_on_a_partly_imported_tree() {
    let mut world = World::new();
    let begun = TreeCommand::Import {
        clears: true,
        zxid: Zxid(0),
        znodes: Vec::new(),
        completes: false,
    };
    world.run(Command::Tree(begun)).unwrap();
    assert_eq!(world.try_open(), Err(Rejection::TreeIncomplete));
    world.import(false, &[]).unwrap();
    world.open();
}

#[test]
fn import_takes_all_znodes_or_none() {
    let mut world = World::new();
    world.import(false, &["/old"]).unwrap();
    for bad in ["/old", "/no/parent", "/a/.."] {
        let refused = world.import(false, &["/a", bad]);
        assert!(matches!(refused, Err(Rejection::CannotImport { .. })));
        assert!(!world.has("/a"));
    }
    world.import(true, &["/a"]).unwrap();
    assert_eq!((world.has("/a"), world.has("/old")), (true, false));
}

#[test]
fn audit_log_records_the_chosen_paths_under_their_writer() {
    let mut world = World::new();
    let (prefix, is_on) = (format!("{AUDIT_PREFIX}/hbase/"), true);
    for change in [
        AccessChange::Record { is_on },
        AccessChange::RecordKeys { prefix, is_on },
    ] {
        world.run(Command::Access { change }).unwrap();
    }
    let session = world.open();
    let (path, acl, version) = ("/hbase/a".into(), vec![Acl::anyone(Perms::ALL)], -1);
    let txn = [
        create("/hbase", Create::PERSISTENT),
        create("/hbase/a", Create::PERSISTENT),
        set("/hbase/a", "new"),
        Write::SetAcl { path, acl, version },
        delete("/hbase/a"),
    ];
    world.write(session, &txn).unwrap();
    let id = format!("{:#x}", session.id.0);
    let expected = ["create", "set the data of", "set the ACL of", "delete"]
        .map(|verb| format!(r#"app: {verb} znode "/hbase/a", in session {id} from host:1"#));
    assert_eq!(world.recorded(), expected);

    let ttl = Write::Create(Create {
        ttl_ms: 100,
        ..Create::open("/hbase/ttl", b"", Create::TTL)
    });
    let txn = [create("/hbase/master", Create::EPHEMERAL), ttl];
    world.write(session, &txn).unwrap();
    // Another user's command brings the deadline about.
    world.now = world.now.plus_ms(100);
    world.open();
    let expired = r#"quorate: znode "/hbase/ttl" is deleted: it has expired"#;
    assert_eq!(world.recorded(), [expired]);
    world.run(Command::CloseSession { session }).unwrap();
    let ended = format!(r#"quorate: znode "/hbase/master" is deleted: session {id} has ended"#);
    assert_eq!(world.recorded(), [ended]);
}

#[test]
fn a_prefix_covers_the_znodes_whose_names_as_keys_begin_with_it() {
    for (prefix, is_covered) in [
        ("", true),
        ("zoo", true),
        ("zookeeper:", true),
        ("zookeeper:/a", true),
        ("zookeeper:/b", false),
        ("zookeeper/", false),
        ("/a", false),
    ] {
        let mut world = World::new();
        let (prefix, is_on) = (prefix.to_owned(), true);
        for change in [
            AccessChange::Record { is_on },
            AccessChange::RecordKeys { prefix, is_on },
        ] {
            world.run(Command::Access { change }).unwrap();
        }
        let session = world.open();
        world.write(session, &[create("/a", 0)]).unwrap();
        assert_eq!(world.recorded().len(), usize::from(is_covered));
    }
}

#[test]
fn networks_match_by_their_prefix_and_family() {
    let is_allowed = |network: &str, address: &str| {
        let (perms, id) = (Perms::READ, Id::new("ip", network));
        allows(&[Acl { perms, id }], perms, &[Id::new("ip", address)])
    };
    assert!(is_allowed("10.1.0.0/16", "10.1.9.9") && is_allowed("10.0.0.0/0", "1.2.3.4"));
    assert!(is_allowed("fd00::/8", "fd12::1") && is_allowed("::1", "::1"));
    assert!(!is_allowed("10.1.0.0/16", "10.2.0.1") && !is_allowed("::/0", "10.0.0.1"));
}
