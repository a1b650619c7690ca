//! Problems of this server that need an operator. `quorate status` prints each as a line.

use quorate_replica::{PlannerFault, Status};
use quorate_wire::api::Warning;

pub(super) fn of(status: &Status) -> Vec<Warning> {
    status.planner_fault.map(of_planner).into_iter().collect()
}

fn of_planner(fault: PlannerFault) -> Warning {
    let (code, what, way_out) = match fault {
        PlannerFault::Failed => (
            "planner_fails",
            "its planner panics".to_owned(),
            "its log has the cause",
        ),
        PlannerFault::Stuck(lasts) => (
            "planner_stuck",
            format!("its planner has not finished for {} s", lasts.as_secs()),
            "restart it",
        ),
    };
    Warning::new(
        code,
        format!("{what}, so shard moves and operations wait; {way_out}"),
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn planner_faults_have_the_documented_codes() {
        assert_eq!(of_planner(PlannerFault::Failed).code, "planner_fails");
        let stuck = of_planner(PlannerFault::Stuck(Duration::from_secs(42)));
        assert_eq!(stuck.code, "planner_stuck");
        assert!(stuck.message.contains("42 s"), "{stuck:?}");
    }
}
