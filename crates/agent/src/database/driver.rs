//! Carries out a manager's orders one at a time, by the driver that the agent's file names.

use quorate_client::NodeName;
use quorate_failover::{Observation, Order, Outage};
use tokio::sync::{mpsc, watch};

use super::Handle;
use super::config::DatabaseConfig;
use super::divergence::Saver;
use super::exec::Exec;
use super::redis::Redis;

pub(super) enum Driver {
    /// With the receiver of its process id.
    Redis(Box<Redis>, watch::Sender<Option<u32>>),
    Exec(Box<Exec>),
}

impl Driver {
    /// Also returns the id of the database's process, while that is known.
    pub(super) fn new(
        config: &DatabaseConfig,
        node: NodeName,
        handle: Handle,
    ) -> (Self, watch::Receiver<Option<u32>>) {
        let (sender, pid) = watch::channel(None);
        let driver = match (config.redis.clone(), config.exec.clone()) {
            (Some(redis), _) => Self::Redis(Box::new(Redis::new(redis)), sender),
            (_, Some(exec)) => Self::Exec(Box::new(Exec::new(exec, node, handle))),
            (None, None) => unreachable!("the file was checked"),
        };
        (driver, pid)
    }

    async fn carry_out(&mut self, order: &Order) -> Result<Observation, Outage> {
        match self {
            Self::Redis(redis, pid) => {
                let result = redis.carry_out(order).await;
                pid.send_replace(redis.pid());
                result
            }
            Self::Exec(exec) => exec.carry_out(order).await,
        }
    }

    pub(super) async fn run(
        mut self,
        mut saver: Saver,
        mut orders: mpsc::UnboundedReceiver<Order>,
        results: mpsc::UnboundedSender<Result<Observation, Outage>>,
    ) {
        let mut run = String::new();
        while let Some(order) = orders.recv().await {
            saver.before(&order);
            let mut result = self.carry_out(&order).await;
            if let Ok(seen) = &mut result {
                // The order is about the copy that was last observed.
                let is_same = std::mem::replace(&mut run, seen.run.clone()) == seen.run;
                if let (Order::Save(tail), true) = (&order, is_same) {
                    seen.is_tail_saved = saver.save(tail, seen).await;
                }
            }
            // The runner may have ended.
            let _ = results.send(result);
        }
    }
}
