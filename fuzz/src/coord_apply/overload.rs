//! Generates the commands about load.

use quorate_coord::{Command, OverloadCommand};
use quorate_types::{ClusterMode, ReplicaId};

use super::World;
use crate::input::Input;

impl World {
    pub(super) fn overload_command(input: &mut Input<'_>) -> Command {
        let (server, why) = (ReplicaId(input.below(3)), input.text());
        Command::Overload(match input.below(7) {
            0 => OverloadCommand::Begin { server, why },
            1 => OverloadCommand::Renew { server, why },
            2 => OverloadCommand::End { server },
            3 => OverloadCommand::SlowLeader {
                server,
                delay_us: input.u64(),
            },
            4 => OverloadCommand::LimitRate {
                user: Self::user(input),
                per_second: input.count(),
            },
            5 => OverloadCommand::TrimOwnKeys {
                before: input.below(64),
            },
            _ => {
                let modes = [None, Some(ClusterMode::Normal), Some(ClusterMode::Degraded)];
                OverloadCommand::Pin(input.pick(modes))
            }
        })
    }
}
