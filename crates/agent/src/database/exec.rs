//! The driver for any database: commands in the agent's file
//! (docs/reference/agent.md#the-driver-exec).

pub(super) mod tail;

use std::time::Duration;

use quorate_client::{DataPosition, FencingToken, NodeName, Time, boot_time};
use quorate_failover::{Log, Observation, Order, Outage, Role};

use super::Handle;
use super::config::ExecConfig;
use crate::health::run_command;

/// A replica that lags is told to follow again if it has not moved for so many TTLs.
const STUCK_TTLS: u32 = 3;

pub(super) struct Exec {
    config: ExecConfig,
    node: NodeName,
    handle: Handle,
    /// Its last position, and since when that has neither moved nor been repaired.
    progress: (DataPosition, Time),
    /// What the last commands have made of the database, unless any has failed since.
    role: Role,
    /// The tenure that it leads or follows.
    token: FencingToken,
    copy: Option<String>,
}

fn parse_position(text: &str) -> Option<(String, DataPosition)> {
    let line = quorate_wire::strip_bom(text)
        .lines()
        .rfind(|it| !it.trim().is_empty())?;
    let [copy, token, offset] = line.split_whitespace().collect::<Vec<_>>()[..] else {
        return None;
    };
    let (token, offset) = (FencingToken(token.parse().ok()?), offset.parse().ok()?);
    Some((copy.into(), DataPosition { token, offset }))
}

impl Exec {
    pub(super) fn new(config: ExecConfig, node: NodeName, handle: Handle) -> Self {
        Self {
            config,
            node,
            handle,
            progress: Default::default(),
            role: Role::Unknown,
            token: FencingToken::ZERO,
            copy: None,
        }
    }

    async fn run(
        &self,
        name: &str,
        words: &[String],
        extra: &[(&str, String)],
    ) -> Result<String, String> {
        let role = match self.role {
            Role::Primary => "primary",
            Role::Following { .. } => "replica",
            _ => "none",
        };
        let mut variables = vec![
            ("QUORATE_NODE", self.node.to_string()),
            ("QUORATE_ROLE", role.into()),
            ("QUORATE_TOKEN", self.token.to_string()),
        ];
        variables.extend_from_slice(extra);
        let result = run_command(words, &variables, self.config.timeout()).await;
        result.map_err(|why| format!("`{name}` fails: {why}"))
    }

    async fn position(&self) -> Result<(String, DataPosition), String> {
        let text = self.run("position", &self.config.position, &[]).await?;
        parse_position(&text)
            .ok_or_else(|| format!("`position` must print `COPY TOKEN OFFSET`, not {text:?}"))
    }

    async fn fence(&self, until: Time) -> Result<(), String> {
        let Some(words) = &self.config.fence else {
            return Ok(());
        };
        let deadline = [("QUORATE_DEADLINE_NS", until.0.to_string())];
        self.run("fence", words, &deadline).await.map(drop)
    }

    async fn demote(&mut self) -> Result<(), String> {
        if matches!(self.role, Role::Primary | Role::Unknown) {
            self.run("demote", &self.config.demote, &[]).await?;
            self.role = Role::Quiesced;
        }
        Ok(())
    }

    /// A step may have stopped the database to work on its files. A change of role may start it.
    async fn check_not_stopped_by_step(&self) -> Result<(), String> {
        match self.handle.has_running_step() {
            true => self.run("health", &self.config.health, &[]).await.map(drop),
            false => Ok(()),
        }
    }

    fn is_stuck(&self) -> bool {
        let is_behind = self.handle.published.borrow().view.own.is_behind();
        is_behind && boot_time() >= self.progress.1 + STUCK_TTLS * self.handle.ttl
    }

    async fn change_role(&mut self, order: &Order) -> Result<(), String> {
        match order {
            Order::Park if self.role != Role::Parked => {
                self.demote().await?;
                if self.check_not_stopped_by_step().await.is_ok() {
                    self.run("stop_following", &self.config.stop_following, &[])
                        .await?;
                    self.role = Role::Parked;
                }
            }
            Order::Follow { token, address }
                if !self.role.is_linked() || self.token != *token || self.is_stuck() =>
            {
                self.check_not_stopped_by_step().await?;
                self.demote().await?;
                self.token = *token;
                self.run(
                    "follow",
                    &self.config.follow,
                    &[("QUORATE_PRIMARY", address.clone())],
                )
                .await?;
                self.progress.1 = boot_time();
                let (address, is_linked) = (address.clone(), true);
                self.role = Role::Following { address, is_linked };
            }
            Order::Lead { token, until, .. } if self.role != Role::Primary => {
                self.check_not_stopped_by_step().await?;
                self.token = *token;
                self.fence(*until).await?;
                // A restart may have brought another copy since the election.
                if Some(self.position().await?.0) == self.copy && boot_time() < *until {
                    self.run("promote", &self.config.promote, &[]).await?;
                    self.role = Role::Primary;
                }
            }
            Order::Lead { until, .. } => self.fence(*until).await?,
            Order::Quiesce { .. } => self.demote().await?,
            Order::Observe | Order::Save(_) | Order::Park | Order::Follow { .. } => {}
        }
        Ok(())
    }

    /// A check that hangs must not hold up the order to stop a primary.
    async fn observe(&mut self, limit: Duration) -> Result<Observation, String> {
        let check = async {
            if self.config.health != self.config.position {
                self.run("health", &self.config.health, &[]).await?;
            }
            self.position().await
        };
        let checked = tokio::time::timeout(limit, check).await;
        let (run, position) =
            checked.map_err(|_| "`health` and `position` take too long for the TTL")??;
        if self.copy.replace(run.clone()).is_some_and(|it| it != run) {
            self.role = Role::Unknown;
        }
        if position != self.progress.0 {
            self.progress = (position, boot_time());
        }
        Ok(Observation {
            run,
            site: quorate_failover::Site::default(),
            address: self.config.address.clone(),
            role: self.role.clone(),
            log: Log::Position(position),
            attached: 0,
            priority: 0,
            is_hidden: false,
            has_fence: self.config.fence.is_some(),
            link: quorate_failover::LinkState::default(),
            version: Vec::new(),
            marked: None,
            shutdown: None,
            resync: None,
            has_files: true,
            refusal: None,
            weakness: None,
            is_tail_saved: false,
        })
    }

    pub(super) async fn carry_out(&mut self, order: &Order) -> Result<Observation, Outage> {
        let was_primary = self.role == Role::Primary;
        let changed = self.change_role(order).await;
        let limit = match order {
            // A slow promotion outlasts its order's deadline, which has been extended since.
            Order::Lead { until, .. } if !was_primary => {
                until.since(boot_time()).max(self.handle.ttl / 2)
            }
            Order::Lead { until, .. } | Order::Quiesce { until } => until.since(boot_time()),
            _ => self.handle.ttl,
        };
        let result = match changed {
            Err(why) => Err(Outage::Unknown(why)),
            Ok(()) if *order == Order::Park => self.observe(limit).await.map_err(Outage::Stopped),
            Ok(()) => self.observe(limit).await.map_err(Outage::Unknown),
        };
        if result.is_err() {
            self.role = Role::Unknown;
        }
        result
    }
}
