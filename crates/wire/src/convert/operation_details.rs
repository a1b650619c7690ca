//! Pacing, health and details of operations.

use proto::end_step_request::Outcome;
use quorate_types::{MaintenanceWindow, NodeHealth, OperationPacing, StepOutcome, StepReport};

use super::{Convert, Decoded, decode, missing, required, same_fields};
use crate::api::*;
use crate::proto;

same_fields! {
    StartPacedOperation <=> StartPacedOperationRequest { mutation, plan, pacing }
    CancelOperation <=> CancelOperationRequest { mutation, number }
    ExcludeNode <=> ExcludeNodeRequest { mutation, number, node }
    ForgetAgent <=> ForgetAgentRequest { mutation, node }
    OfferAgent <=> OfferAgentRequest { mutation, session, agent, health, service_start, seq }
    AgentOrder <=> AgentOrder { order, first_token, is_interrupted, drains }
    AgentOrders <=> TakeOrdersReply { orders, revision, service_start }
    StepDetail <=> StepDetail { view, began_ms, ended_ms, stdout, stderr }
    OperationDetail <=> OperationDetail {
        view, pacing, is_over, is_cancelled, steps_succeeded, steps_skipped, excluded, each,
    }
    AgentDetail <=> AgentDetail if check_agent {
        view, is_present, health, has_session, unavailable,
    }
    ListSetAgents <=> ListSetAgentsRequest { set }
    ListNodePrefixes <=> ListNodePrefixesRequest { node }
    NodePrefixes <=> ListNodePrefixesReply { prefixes }
    SetAgents <=> ListSetAgentsReply { agents }
    OperationDetails <=> DescribeOperationsReply { revision, operations, agents, feature_level }
}

/// Other messages call this field `agent`.
fn check_agent(detail: proto::AgentDetail) -> Decoded<proto::AgentDetail> {
    match detail.view {
        None => Err(missing("view")),
        Some(_) => Ok(detail),
    }
}

impl Convert<Option<proto::OperationPacing>> for OperationPacing {
    fn decode(from: Option<proto::OperationPacing>) -> Decoded<Self> {
        let from = from.unwrap_or_default();
        let mut pacing = Self::default();
        pacing.canary = from.canary;
        pacing.delay_ms = from.delay_ms;
        pacing.leaders_last = from.leaders_last;
        pacing.covers = from.covers;
        pacing.settle_ms = from.settle_ms;
        if from.wait_max_ms > 0 {
            pacing.wait_max_ms = from.wait_max_ms;
        }
        if let Some(window) = from.window {
            let days = u8::try_from(window.days);
            pacing.window = Some(MaintenanceWindow {
                days: days.map_err(|_| ApiError::invalid("a window's days have seven bits"))?,
                opens_minute: window.opens_minute,
                minutes: window.minutes,
            });
        }
        Ok(pacing)
    }

    fn encode(self) -> Option<proto::OperationPacing> {
        Some(proto::OperationPacing {
            canary: self.canary,
            delay_ms: self.delay_ms,
            leaders_last: self.leaders_last,
            window: self.window.map(|window| proto::MaintenanceWindow {
                days: window.days.into(),
                opens_minute: window.opens_minute,
                minutes: window.minutes,
            }),
            wait_max_ms: self.wait_max_ms,
            covers: self.covers,
            settle_ms: self.settle_ms,
        })
    }
}

impl Convert<Option<proto::NodeHealth>> for NodeHealth {
    fn decode(health: Option<proto::NodeHealth>) -> Decoded<Self> {
        Ok(match health {
            None => Self::Unchecked,
            Some(health) if health.passes => Self::Passing,
            Some(health) => Self::Failing(health.problem),
        })
    }

    fn encode(self) -> Option<proto::NodeHealth> {
        let (passes, problem) = match self {
            Self::Unchecked => return None,
            Self::Passing => (true, String::new()),
            Self::Failing(problem) => (false, problem),
        };
        Some(proto::NodeHealth { passes, problem })
    }
}

impl Convert<proto::EndStepRequest> for EndStep {
    fn decode(request: proto::EndStepRequest) -> Decoded<Self> {
        let mut report = StepReport::from(match required(request.outcome, "outcome")? {
            Outcome::Done(_) => StepOutcome::Done,
            Outcome::Failed(why) => StepOutcome::Failed(why),
            Outcome::NeedsOperator(why) => StepOutcome::NeedsOperator(why),
        });
        (report.stdout, report.stderr) = (request.stdout, request.stderr);
        Ok(Self {
            mutation: decode(request.mutation)?,
            session: decode(request.session)?,
            number: decode(request.operation)?,
            step: request.step,
            attempt: request.attempt,
            report,
        })
    }

    fn encode(self) -> proto::EndStepRequest {
        proto::EndStepRequest {
            mutation: self.mutation.encode(),
            session: self.session.encode(),
            operation: self.number.0,
            step: self.step,
            attempt: self.attempt,
            outcome: Some(match self.report.outcome {
                StepOutcome::Done => Outcome::Done(true),
                StepOutcome::Failed(why) => Outcome::Failed(why),
                StepOutcome::NeedsOperator(why) => Outcome::NeedsOperator(why),
            }),
            stdout: self.report.stdout,
            stderr: self.report.stderr,
        }
    }
}
