//! Generates commands about ZooKeeper's tree, on few paths, so that they meet.

use quorate_coord::Command;
use quorate_coord::tree::{
    Acl, Create, Id, ImportedZnode, PasswordHash, Path, Perms, Stat, TreeCommand, Write, Zxid,
};

use super::World;
use crate::input::Input;

const PATHS: [&str; 8] = ["/a", "/a/b", "/a/", "/c", "/", "/zookeeper", "", "/a//b"];

fn path(input: &mut Input<'_>) -> Path {
    match input.below(16) {
        0 => input.text().into(),
        _ => input.pick(PATHS).into(),
    }
}

fn acl(input: &mut Input<'_>) -> Vec<Acl> {
    if input.below(4) > 0 {
        return vec![Acl::anyone(Perms::ALL)];
    }
    input.several(|input| Acl {
        perms: Perms(input.u8().into()),
        id: Id::new(input.pick(["auth", "digest", "ip", "x509"]), &input.text()),
    })
}

fn write(input: &mut Input<'_>) -> Write {
    let (path, version) = (path(input), input.pick([-1, -1, 0, 1]));
    let data = input.flag().then(|| input.text().as_str().into());
    match input.below(8) {
        0 => Write::Check { path, version },
        1 | 2 => Write::Delete { path, version },
        3 => Write::SetData {
            path,
            data,
            version,
        },
        4 => Write::SetAcl {
            path,
            acl: acl(input),
            version,
        },
        _ => {
            let mode = input.below(8) as i32;
            Write::Create(Create {
                path,
                data,
                acl: acl(input),
                mode,
                ttl_ms: if mode < Create::TTL {
                    -1
                } else {
                    input.number(500) as i64
                },
                wants_stat: input.flag(),
            })
        }
    }
}

impl World {
    pub(super) fn tree_command(&self, input: &mut Input<'_>) -> Command {
        Command::Tree(match input.below(8) {
            0 | 1 => TreeCommand::Open {
                timeout_ms: input.number(4_000),
                password: PasswordHash([input.u8(); 16]),
                address: input.text(),
            },
            2 => TreeCommand::Resume {
                session: self.session(input),
                generation: input.below(3),
                address: input.text(),
            },
            3 => TreeCommand::Import {
                clears: input.flag(),
                completes: input.below(4) > 0,
                zxid: Zxid(input.number(9) as i64),
                znodes: input.several(|input| ImportedZnode {
                    path: path(input),
                    data: None,
                    acl: acl(input),
                    stat: Stat {
                        czxid: Zxid(input.number(1) as i64),
                        cversion: input.number(4) as i32,
                        ..Stat::default()
                    },
                }),
            },
            _ => TreeCommand::Write {
                identities: [Id::new("digest", "a:b"), Id::new("ip", "::1")].into(),
                is_full: input.below(8) == 0,
                txns: input.several(|input| input.several(write)).into(),
            },
        })
    }
}
