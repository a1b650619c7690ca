//! Generates commands about roles, approvals, the audit log and the servers.

use quorate_coord::{AccessChange, Command, Decision, FEATURE_LEVEL_MAX};
use quorate_keys::{PublicKey, Signature};
use quorate_types::{
    AccessGrant, AccessRole, Action, ApprovalRule, ChangeNumber, FeatureLevel, Principal, ReplicaId,
};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn user(input: &mut Input<'_>) -> Principal {
        Principal::new(input.pick(["root", "ada", "bob", "anonymous"])).expect("it is a name")
    }

    pub(super) fn access_command(input: &mut Input<'_>) -> Command {
        let server = ReplicaId(input.below(3));
        match input.below(13) {
            0 => Command::RaiseFeatureLevel {
                level: FeatureLevel(input.pick(0..=FEATURE_LEVEL_MAX.0)),
            },
            1 => Command::MemberKeys {
                keys: vec![(server, PublicKey([input.u8(); 32]))],
            },
            2 => Command::Elected {
                leader: server,
                votes: vec![(server, Signature::from_bytes(&[7; 64]).expect("64 bytes"))],
            },
            3 => Command::AskForMembers {
                action: input.pick(Action::all()),
                what: input.text(),
                change: input.text(),
            },
            4..=6 => Command::Decide {
                change: ChangeNumber(input.below(4)),
                decision: match input.below(4) {
                    0 => Decision::Reject,
                    1 => Decision::Override {
                        reason: input.text(),
                    },
                    _ => Decision::Approve,
                },
            },
            12 => Command::Identify {
                identity: quorate_types::ClusterIdentity(input.u8().into()),
            },
            _ => Command::Access {
                change: access_change(input),
            },
        }
    }
}

fn grant(input: &mut Input<'_>) -> AccessGrant {
    AccessGrant {
        role: input.pick(AccessRole::ALL),
        prefix: input.pick(["", "", "g", "s0/"]).to_owned(),
    }
}

fn access_change(input: &mut Input<'_>) -> AccessChange {
    match input.below(10) {
        0 => AccessChange::Revoke {
            user: World::user(input),
            grant: grant(input),
        },
        1 => AccessChange::Enable {
            token_key: b"key".as_slice().into(),
        },
        2 => AccessChange::Disable,
        3 | 4 => AccessChange::Require {
            action: input.pick(Action::approvable()),
            rule: (input.below(4) > 0).then(|| ApprovalRule {
                approvals: input.count(),
                from: input.pick(AccessRole::ALL),
                within_ms: input.number(60_000),
            }),
        },
        5 => AccessChange::Record {
            is_on: input.flag(),
        },
        6 => AccessChange::RecordKeys {
            prefix: input.text(),
            is_on: input.flag(),
        },
        7 => AccessChange::KeepRecord {
            kept_ms: input.flag().then(|| input.number(3_600_000)),
        },
        _ => AccessChange::Grant {
            user: World::user(input),
            grant: grant(input),
        },
    }
}
