//! The flags for a group's spec.

use quorate_client::api::{DeposeQuorum, ElectionPolicy, GroupSpec, OverduePolicy};

use crate::exit::Failure;
use crate::flags::duration;
use crate::input::{List, pairs};

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Policy {
    /// By priority, locality, load, then a hash.
    Priority,
    /// Ask contenders for their positions, and elect one of the most advanced.
    Freshest,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Overdue {
    /// The leader keeps leading.
    Abort,
    /// Revoke the tenure, and wait until its lease has expired.
    Revoke,
}

/// Flags for a group's spec. A missing flag keeps the value, or the default of a new group.
#[derive(Clone, Debug, clap::Args)]
pub(super) struct SpecArgs {
    /// Label that a node must have to contend; can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pairs, help_heading = "Spec")]
    require: Option<Vec<List<(String, String)>>>,
    /// Label to prefer among equal priorities, most important first; can be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = pairs, help_heading = "Spec")]
    prefer: Option<Vec<List<(String, String)>>>,
    /// How to choose the leader among eligible contenders.
    #[arg(long, value_enum, help_heading = "Spec")]
    policy: Option<Policy>,
    /// How many contenders must report their position with the freshest policy; by default all that
    /// are alive.
    #[arg(long, value_name = "COUNT", help_heading = "Spec")]
    answers_min: Option<u32>,
    /// Whether an elected contender must report that it is ready before it leads.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", help_heading = "Spec")]
    readiness: Option<bool>,
    /// Time limit for reporting positions, and for getting ready.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    prepare_deadline: Option<u64>,
    /// Time limit of a handover.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    handover_deadline: Option<u64>,
    /// What to do with a handover that exceeds its time limit.
    #[arg(long, value_enum, help_heading = "Spec")]
    handover_overdue: Option<Overdue>,
    /// No voluntary handover before a tenure is this old.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    minimum_tenure: Option<u64>,
    /// Do not elect a contender for this long after its tenure failed; doubled with each failure in
    /// a row.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    cooldown: Option<u64>,
    /// Longest cooldown.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    cooldown_max: Option<u64>,
    /// Whether groups move by themselves to a node that joins with a lighter load.
    #[arg(long, value_name = "BOOL", help_heading = "Spec")]
    spread: Option<bool>,
    /// How much leading this group adds to the load of a node.
    #[arg(long, value_name = "WEIGHT", help_heading = "Spec")]
    weight: Option<u32>,
    /// How many contenders must report a live leader as faulty to depose it: `off`, `majority`, or
    /// a number.
    #[arg(long, value_name = "QUORUM", value_parser = depose_quorum, help_heading = "Spec")]
    depose_quorum: Option<DeposeQuorum>,
    /// How long a report of a faulty leader counts, unless it is repeated.
    #[arg(long, value_name = "TIME", value_parser = milliseconds, help_heading = "Spec")]
    depose_window: Option<u64>,
}

fn depose_quorum(text: &str) -> Result<DeposeQuorum, String> {
    match (text, text.parse()) {
        ("off", _) => Ok(DeposeQuorum::Off),
        ("majority", _) => Ok(DeposeQuorum::Majority),
        (_, Ok(min)) if min > 0 => Ok(DeposeQuorum::Reports { min }),
        _ => Err("expected `off`, `majority`, or a number of at least 1".to_owned()),
    }
}

fn milliseconds(text: &str) -> Result<u64, String> {
    let time = duration(text).map_err(|error| error.to_string())?;
    u64::try_from(time.as_millis()).map_err(|_| format!("`{text}` is too long"))
}

impl SpecArgs {
    /// `base` with the given flags applied.
    pub(super) fn over(&self, base: GroupSpec) -> anyhow::Result<GroupSpec> {
        let policy = match (self.policy, self.answers_min, base.policy) {
            (Some(Policy::Priority), None, _) => ElectionPolicy::Priority,
            (Some(Policy::Freshest), answers_min, _) => ElectionPolicy::Freshest { answers_min },
            (None, Some(answers_min), ElectionPolicy::Freshest { .. }) => {
                ElectionPolicy::Freshest {
                    answers_min: Some(answers_min),
                }
            }
            (_, Some(_), _) => {
                let hint = "add --policy freshest";
                return Err(Failure::usage("--answers-min needs the freshest policy")
                    .with_hint(hint)
                    .into());
            }
            (None, None, policy) => policy,
        };
        Ok(GroupSpec {
            require: self
                .require
                .as_deref()
                .map_or(base.require, |given| List::all(given).into_iter().collect()),
            prefer: self.prefer.as_deref().map_or(base.prefer, List::all),
            policy,
            readiness: self.readiness.unwrap_or(base.readiness),
            prepare_deadline_ms: self.prepare_deadline.unwrap_or(base.prepare_deadline_ms),
            handover_deadline_ms: self.handover_deadline.unwrap_or(base.handover_deadline_ms),
            handover_overdue: match self.handover_overdue {
                Some(Overdue::Abort) => OverduePolicy::Abort,
                Some(Overdue::Revoke) => OverduePolicy::Revoke,
                None => base.handover_overdue,
            },
            minimum_tenure_ms: self.minimum_tenure.unwrap_or(base.minimum_tenure_ms),
            cooldown_ms: self.cooldown.unwrap_or(base.cooldown_ms),
            cooldown_max_ms: self.cooldown_max.unwrap_or(base.cooldown_max_ms),
            spread: self.spread.unwrap_or(base.spread),
            weight: self.weight.unwrap_or(base.weight),
            depose_quorum: self.depose_quorum.unwrap_or(base.depose_quorum),
            depose_window_ms: self.depose_window.unwrap_or(base.depose_window_ms),
        })
    }
}
