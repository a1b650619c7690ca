//! The steps of operations: `restart`, `compact`, and the stages of a migration.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::api::AgentView;
use quorate_client::replica::Replica;
use quorate_client::{NodeHealth, Revision, Session, StepOrder, StepOutcome};

use crate::log::Log;
use crate::node::{Node, stop_on};

/// How long a conversion waits for other disks.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Carries out steps for as long as the session lasts.
pub(crate) async fn serve(node: Arc<Node>, session: Session) {
    let commands = ["restart", "compact", "expand", "backfill", "contract"];
    let agent = AgentView {
        node: node.options.name.clone(),
        labels: [("zone".to_owned(), node.options.zone.clone())].into(),
        commands: commands.into_iter().map(str::to_owned).collect(),
    };
    let served = async {
        let offered = session
            .offer_agent(&agent, &NodeHealth::Unchecked, Revision::ZERO)
            .await?;
        let started = *node.first_offer.get_or_init(|| offered.revision);
        let orders = session.serve_orders(|order, _| {
            let is_restarted = order.order.is_repeated && order.first_token.0 <= started.0;
            let done = step(Arc::clone(&node), order.order, is_restarted);
            async {
                done.await
                    .map_or_else(StepOutcome::Failed, |()| StepOutcome::Done)
                    .into()
            }
        });
        tokio::select! {
            ended = orders => ended,
            ended = session.answer_roll_calls(&agent) => ended,
        }
    };
    if let Err(error) = served.await {
        eprintln!("{}: {error}", node.options.name);
    }
}

/// The replica that a step names.
fn named(node: &Node, order: &StepOrder) -> Result<Arc<Replica<Log>>, String> {
    let shard = order.arguments.first().map_or("", String::as_str);
    let mut replicas = node.host.replicas().into_iter();
    let found = replicas.find(|it| it.key().name.as_str() == shard && it.assignment().is_some());
    found.ok_or_else(|| format!("this node hosts no shard {shard:?}"))
}

/// `is_restarted`: the step was first ordered before this process started.
async fn step(node: Arc<Node>, order: StepOrder, is_restarted: bool) -> Result<(), String> {
    match order.run.as_str() {
        "restart" if is_restarted || order.undoes => Ok(()),
        "restart" => {
            node.stop.notify_one();
            std::future::pending().await
        }
        "compact" => {
            let compacted = named(&node, &order)?.maintain(Log::compact);
            compacted
                .unwrap_or(Ok(()))
                .unwrap_or_else(|error| stop_on(&error));
            Ok(())
        }
        "backfill" => {
            let replica = named(&node, &order)?;
            let slot = replica.assignment().map_or(0, |it| it.slots.from);
            let written = replica.write(slot, |log| log.convert(if order.undoes { 1 } else { 2 }));
            let written = written.unwrap_or_else(|error| stop_on(&error));
            let at = written.ok_or("this node does not lead the shard")?;
            match tokio::time::timeout(TIMEOUT, replica.acknowledged(at)).await {
                Ok(true) => Ok(()),
                _ => Err("too few replicas have the conversion".to_owned()),
            }
        }
        // All nodes read both formats.
        _ => Ok(()),
    }
}
