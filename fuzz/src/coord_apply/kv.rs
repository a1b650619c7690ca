//! Generates commands about the key space, its leases, alarms and users.

use quorate_coord::kv::{
    Access, AuthChange, Compare, CompareResult, CompareTarget, DeleteRange, KeyRange, KvCaller,
    KvOp, Permission, Put, Range, SortOrder, SortTarget, Txn,
};
use quorate_coord::{AlarmAction, AlarmKind, Command};
use quorate_types::ReplicaId;

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn kv_command(&self, input: &mut Input<'_>) -> Command {
        let caller = input.flag().then(|| KvCaller {
            user: Self::user(input).to_string(),
            auth_revision: input.number(self.state.auth().revision()),
        });
        match input.below(10) {
            0 => Command::CompactKv {
                caller,
                revision: input.number(2).cast_signed(),
            },
            1 => Command::GrantLease {
                caller,
                id: input.number(9),
                ttl_ms: input.number(1_000),
            },
            2 => Command::RevokeLease {
                caller,
                id: self.session(input).id.0,
            },
            3 => Command::Alarm {
                action: input.pick([AlarmAction::Clear, AlarmAction::Raise]),
                member: ReplicaId(1),
                kind: input.pick([AlarmKind::NoSpace, AlarmKind::Corrupt]),
            },
            4..=6 => Command::Auth {
                caller,
                change: auth_change(input),
            },
            _ => Command::Kv {
                caller,
                op: operation(input, 2),
            },
        }
    }
}

fn range(input: &mut Input<'_>) -> KeyRange {
    KeyRange {
        key: input.pick(["a", "b", "c", "", "/quorate/"]).into(),
        range_end: input.pick(["", "c", "\0"]).into(),
    }
}

/// An operation with at most `depth` levels of transactions.
fn operation(input: &mut Input<'_>, depth: u8) -> KvOp {
    match input.below(6) {
        0 => KvOp::DeleteRange(DeleteRange {
            range: range(input),
            prev_kv: input.flag(),
        }),
        1 => KvOp::Range(Range {
            range: range(input),
            sort_order: input.pick([SortOrder::None, SortOrder::Ascend, SortOrder::Descend]),
            sort_target: input.pick([
                SortTarget::Key,
                SortTarget::Version,
                SortTarget::Create,
                SortTarget::Mod,
                SortTarget::Value,
            ]),
            ..Range::default()
        }),
        2 | 3 if depth > 0 => KvOp::Txn(Txn {
            compare: input.several(comparison),
            success: input.several(|input| operation(input, depth - 1)),
            failure: input.several(|input| operation(input, depth - 1)),
        }),
        _ => KvOp::Put(Put {
            key: range(input).key,
            value: input.text().as_str().into(),
            lease: input.pick([0, 0, 1, 9]),
            ..Put::default()
        }),
    }
}

fn comparison(input: &mut Input<'_>) -> Compare {
    let number = input.number(1).cast_signed();
    Compare {
        result: input.pick([
            CompareResult::Equal,
            CompareResult::Greater,
            CompareResult::Less,
            CompareResult::NotEqual,
        ]),
        target: input.pick([
            CompareTarget::Version(number),
            CompareTarget::Create(number),
            CompareTarget::Mod(number),
            CompareTarget::Value("a".into()),
            CompareTarget::Lease(9),
        ]),
        range: range(input),
    }
}

fn auth_change(input: &mut Input<'_>) -> AuthChange {
    let user = World::user(input).to_string();
    let role = input.pick(["root", "reader", ""]).to_owned();
    let secret = b"secret".as_slice().into();
    match input.below(11) {
        0 => AuthChange::Enable { token_key: secret },
        1 => AuthChange::Disable,
        2 => AuthChange::AddUser {
            name: user,
            password: input.flag().then_some(secret),
        },
        3 => AuthChange::DeleteUser { name: user },
        4 => AuthChange::ChangePassword {
            name: user,
            password: secret,
        },
        5 => AuthChange::GrantRole { user, role },
        6 => AuthChange::RevokeRole { user, role },
        7 => AuthChange::AddRole { name: role },
        8 => AuthChange::DeleteRole { name: role },
        9 => AuthChange::RevokePermission {
            role,
            range: range(input),
        },
        _ => AuthChange::GrantPermission {
            role,
            permission: Permission {
                access: input.pick([Access::Read, Access::Write, Access::ReadWrite]),
                range: range(input),
            },
        },
    }
}
