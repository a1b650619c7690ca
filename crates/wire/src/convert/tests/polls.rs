//! A poll names its shard's id.

use quorate_types::{Assignment, ReplicaDirective, ShardId, ShardKey, Slots};

use super::*;
use crate::proto::{directive, node_down};

fn tenure(group: &str) -> TenureId {
    TenureId {
        group: name(group),
        incarnation: Revision(1),
        number: TenureNumber(2),
    }
}

#[test]
fn poll_has_the_id_and_reads_as_a_plain_one() {
    let poll = NodeDown::Directive(Directive {
        seq: DirectiveSeq(1),
        tenure: tenure("s/0"),
        kind: DirectiveKind::Poll {
            token: FencingToken(3),
            deadline_ms: 4,
        },
    });
    let sent: proto::NodeDown = SessionDown::ShardPoll(poll.clone(), ShardId(9)).encode();
    let Some(node_down::Message::Directive(directive)) = &sent.message else {
        panic!("{sent:?}")
    };
    assert!(matches!(&directive.kind, Some(directive::Kind::Poll(it)) if it.shard_id == Some(9)));
    assert_eq!(SessionDown::decode(sent), Ok(SessionDown::Plain(poll)));
}

#[test]
fn standing_has_the_id_of_each_polled_shard() {
    let standing = |group, part| StandingTenure {
        tenure: tenure(group),
        part,
        token: FencingToken(3),
        predecessor: None,
        deadline_ms: None,
        successor: None,
    };
    let host = |group, id| {
        let (name, id) = (name(group), ShardId(id));
        let assignment = Assignment::new(ShardKey { name, id }, Slots::default());
        ReplicaDirective::Host(Box::new(assignment))
    };
    let down = SessionDown::Standing {
        directive_seq: DirectiveSeq(1),
        tenures: vec![
            standing("s/0", Part::Active),
            standing("s/1", Part::Polled),
            standing("job", Part::Polled),
        ],
        replicas: vec![host("s/0", 8), host("s/1", 9)],
    };
    let sent: proto::NodeDown = down.encode();
    let Some(node_down::Message::Standing(standing)) = sent.message else {
        panic!("no standing")
    };
    let ids = Vec::from_iter(standing.tenures.iter().map(|it| it.shard_id));
    assert_eq!(ids, [None, Some(9), None]);
}
