//! The specs of sets of managed databases.

use quorate_client::{ElectionPolicy, GroupSpec, NodeName, SetOptions, ShardSpec};

use crate::exit::Failure;

/// A declined or overdue switch is tried again after this long.
const HANDOVER_DEADLINE_MS: u64 = 5_000;

/// The spec of a new set.
pub fn new_spec(primary: &NodeName, replicas: u32, acks: u32) -> anyhow::Result<ShardSpec> {
    let mut group = GroupSpec {
        handover_deadline_ms: HANDOVER_DEADLINE_MS,
        // A switch disconnects all clients, which is too costly for balancing leaders.
        spread: false,
        ..GroupSpec::default()
    };
    let mut options = SetOptions::default();
    (options.first_primary, options.recovers) = (Some(primary.clone()), true);
    options.write_labels(&mut group);
    sized(
        ShardSpec {
            group,
            ..ShardSpec::default()
        },
        replicas,
        acks,
    )
}

/// Sets the number of instances, and how many replicas must confirm a write.
pub fn sized(mut spec: ShardSpec, replicas: u32, acks: u32) -> anyhow::Result<ShardSpec> {
    if replicas <= acks {
        let message = format!(
            "`WAIT {acks}` needs at least {} Redis instances, not {replicas}",
            acks + 1
        );
        return Err(Failure::usage(message).into());
    }
    spec.replicas = replicas;
    spec.group.policy = ElectionPolicy::Freshest {
        answers_min: Some(replicas - acks),
    };
    Ok(spec)
}
