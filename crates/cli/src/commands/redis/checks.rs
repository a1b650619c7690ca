//! What `create`, `add` and `run` require of the instances, from their agents' reports. The agents
//! enforce the same; these checks refuse before anything is ordered.

use quorate_client::api::AgentDetail;
use quorate_client::{NodeHealth, NodeName};
use quorate_failover::Status;

use crate::exit::{Code, Failure};

fn problem_of(agent: &AgentDetail) -> Option<&str> {
    match &agent.health {
        NodeHealth::Failing(why) if agent.is_present => Some(why),
        _ => None,
    }
}

/// Refuses instances that lack what the guarantee needs.
pub(super) fn check_strength<'a>(
    agents: impl IntoIterator<Item = &'a AgentDetail>,
) -> Result<(), Failure> {
    for agent in agents {
        if let Some(lack) = problem_of(agent).and_then(|why| why.strip_prefix(Status::TOO_WEAK)) {
            let (risk, remedy) = lack.split_once("; ").unwrap_or((lack, ""));
            let message = format!("{} cannot keep the guarantee: {risk}", agent.view.node);
            return Err(Failure::new(Code::Failed, message).with_hint(remedy));
        }
    }
    Ok(())
}

/// A node with data, if the chosen primary has none. That is nearly always the wrong host.
pub(super) fn overlooked_data<'a>(
    agents: &'a [AgentDetail],
    primary: &NodeName,
) -> Option<&'a NodeName> {
    let saying = |problem| {
        let agents = agents.iter();
        let found = agents.filter(move |agent| problem_of(agent) == Some(problem));
        found.map(|agent| &agent.view.node)
    };
    let is_empty = saying(Status::NO_REPLICA).any(|node| node == primary);
    (saying(Status::NO_REPLICA_WITH_DATA).next()).filter(|_| is_empty)
}
