//! The commands and the snapshot of feature level 4.

use quorate_codec::{decode_snapshot, encode_snapshot};
use quorate_coord::tree::{
    Acl, Create, Id, ImportedZnode, PasswordHash, Perms, Stat, TreeCommand, Write, Zxid,
};
use quorate_coord::{Command, Envelope, OperationCommand, RequestKey, ShardCommand, State};
use quorate_types::{
    Cause, ClusterIdentity, FeatureLevel, FencingToken, GroupName, Lag, LogIndex, OperationPacing,
    Outage, OutageCause, OutageId, ReplicaReport, ShardKey, TraceId, WallTime,
};

use crate::commands::envelope;
use crate::level3::{self, apply};
use crate::values::{meta, node, session};
use crate::{golden, hex, level2};

const RAISE: Command = Command::RaiseFeatureLevel {
    level: FeatureLevel(4),
};

const IDENTIFY: Command = Command::Identify {
    identity: ClusterIdentity(0x0123_4567_89ab_cdef_fedc_ba98_7654_3210),
};

const ENDINGS: [Cause; 16] = {
    use Cause::*;
    [
        Elected,
        Polled,
        Ready,
        Released,
        Expired,
        Closed,
        Ordered,
        WaitedOut,
        Overdue,
        Failed,
        Aborted,
        Rebalanced,
        Withdrawn,
        Deleted,
        SessionRevoked,
        Deposed,
    ]
};

pub(crate) fn commands() -> Vec<Command> {
    vec![
        RAISE,
        IDENTIFY,
        report_lag(&level3::state()),
        start_settling(),
        import_znodes(),
        open_client(),
        Command::Tree(TreeCommand::Resume {
            session: session(),
            generation: 2,
            address: "10.0.0.8:40000".into(),
        }),
        write_znodes(),
        Command::Audit(quorate_coord::AuditCommand::ListZnodes),
        record_outage(),
        Command::Audit(quorate_coord::AuditCommand::QuorumRegained { after_ms: 12_000 }),
    ]
}

fn record_outage() -> Command {
    let outage = Outage {
        id: OutageId {
            index: LogIndex(7),
            session: Some(session().id),
        },
        is_over: true,
        cause: OutageCause::HandoverOverdue,
        detail: "why".into(),
        node: Some(node().name),
        ending: Some(Cause::Overdue),
        began_ms: WallTime(1_000),
        servers_down_ms: 1,
        groups: 3,
        groups_unled: 2,
        leaderless_ms: 5,
        leaderless_ms_max: 4,
        tenures: vec![(GroupName::new("logs/0000").unwrap(), FencingToken(6))],
        trace: TraceId(u128::MAX),
    };
    // Their positions are encoded. The state keeps only the first, since all have one id.
    let causes = OutageCause::ALL.into_iter().cycle();
    let all = ENDINGS
        .into_iter()
        .zip(causes)
        .map(|(ending, cause)| Outage {
            cause,
            ending: Some(ending),
            ..outage.clone()
        });
    Command::Audit(quorate_coord::AuditCommand::Outages(all.collect()))
}

fn import_znodes() -> Command {
    let znode = ImportedZnode {
        path: "/old".into(),
        data: None,
        acl: vec![Acl::anyone(Perms::ALL)],
        stat: Stat {
            czxid: Zxid(1),
            mzxid: Zxid(2),
            ctime_ms: 3,
            mtime_ms: 4,
            version: 5,
            cversion: 6,
            aversion: 7,
            ephemeral_owner: 0,
            data_length: 0,
            children: 2,
            pzxid: Zxid(8),
        },
    };
    Command::Tree(TreeCommand::Import {
        clears: true,
        zxid: Zxid(1 << 32),
        znodes: vec![znode],
        completes: true,
    })
}

fn open_client() -> Command {
    Command::Tree(TreeCommand::Open {
        timeout_ms: 30_000,
        password: PasswordHash([9; 16]),
        address: "10.0.0.7:40000".into(),
    })
}

/// Each kind of write and of znode, and a transaction that fails.
fn write_znodes() -> Command {
    let create = |path, mode, ttl_ms| {
        Write::Create(Create {
            ttl_ms,
            wants_stat: ttl_ms > 0,
            ..Create::open(path, b"data", mode)
        })
    };
    let (path, version) = (|| "/old".into(), -1);
    let delete = Write::Delete {
        path: "/container/gone".into(),
        version,
    };
    let own = Acl {
        perms: Perms::ALL,
        id: Id::new("auth", ""),
    };
    let writes = vec![
        create("/ephemeral", Create::EPHEMERAL_SEQUENTIAL, -1),
        create("/ttl", Create::TTL, 60_000),
        create("/container", Create::CONTAINER, -1),
        create("/container/gone", Create::PERSISTENT, -1),
        delete.clone(),
        Write::SetData {
            path: path(),
            data: Some("new".into()),
            version,
        },
        Write::SetAcl {
            path: path(),
            acl: vec![own],
            version,
        },
        Write::Check {
            path: path(),
            version,
        },
    ];
    Command::Tree(TreeCommand::Write {
        identities: [Id::new("digest", "app:hash")].into(),
        is_full: false,
        txns: [writes, vec![delete]].into(),
    })
}

/// The leader of the replica set in the state of level 3 says that it is cut off.
fn report_lag(state: &State) -> Command {
    let name = GroupName::new("logs/0000").unwrap();
    let group = state.group(&name).unwrap();
    let id = state.shard_reader().membership(&name).unwrap().id;
    let reports = vec![ReplicaReport::Lag {
        token: group.token_last,
        shard: ShardKey { name, id },
        lag: Lag::new(2, vec![node().name], true),
    }];
    let session = state.session(group.holder().unwrap()).unwrap().key;
    Command::Shards(ShardCommand::Report { session, reports })
}

fn start_settling() -> Command {
    let mut pacing = OperationPacing::default();
    pacing.settle_ms = 30_000;
    Command::Operations(OperationCommand::start(level2::plan(), pacing))
}

/// The state of level 3, with a value in each part that level 4 adds.
pub(crate) fn state() -> State {
    let mut state = level3::state();
    apply(&mut state, RAISE).unwrap();
    apply(&mut state, IDENTIFY).unwrap();
    let lag = report_lag(&state);
    apply(&mut state, lag).unwrap();
    apply(&mut state, start_settling()).unwrap();
    apply(&mut state, record_outage()).unwrap();
    apply(&mut state, import_znodes()).unwrap();
    apply(&mut state, open_client()).unwrap();
    let id = state.tree().sessions().next().unwrap();
    let (session, seq) = (state.session(id).unwrap().key, 1);
    let write = Envelope {
        request: RequestKey::Session { session, seq },
        ..envelope(write_znodes())
    };
    let (last, term) = state.applied();
    (state.apply(last.next(), term, &write, &mut Vec::new())).unwrap();
    assert_eq!(state.tree().ephemeral_count(), 1);
    state
}

#[test]
fn snapshots_of_level_4_are_written_and_read_as_ever() {
    let state = state();
    let bytes = encode_snapshot(&meta(), &state);
    let stored = golden("snapshot_v7", &bytes);
    assert_eq!((hex(&bytes), bytes[0]), (hex(&stored), 7));
    let (_, read) = decode_snapshot(&stored).unwrap();
    read.check_invariants();
    assert_eq!(read.digest(), state.digest());
}
