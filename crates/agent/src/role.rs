//! Databases that elect their own primary: asks for the role, and has a primary step down
//! (docs/guides/agent.md#databases-that-elect-their-own-primary).

use std::time::Duration;

use quorate_client::{NodeHealth, NodeName, PRIMARY_ROLE};
use tokio::time::{Instant, sleep};

use crate::config::{Config, HealthCommand, RoleCommands};
use crate::health::{probe, run_command};
use crate::output::last_line;

const ROLE_BYTES_MAX: usize = 64;
/// Pause between two questions to a primary that was told to step down.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The database on an agent's node.
pub(crate) struct Member<'a> {
    commands: &'a RoleCommands,
    health: &'a HealthCommand,
    node: &'a NodeName,
}

/// The role in a command's output, in lower case.
fn parse_role(output: &str) -> Result<String, String> {
    let role = last_line(output).unwrap_or_default().trim();
    if role.is_empty() || role.len() > ROLE_BYTES_MAX || role.contains(char::is_whitespace) {
        return Err(format!(
            "expected one word of at most {ROLE_BYTES_MAX} bytes, such as `{PRIMARY_ROLE}`, found {role:?}"
        ));
    }
    Ok(role.to_lowercase())
}

impl<'a> Member<'a> {
    /// `None` if the file has no `[role]`.
    pub(crate) fn of(config: &'a Config, node: &'a NodeName) -> Option<Self> {
        Some(Self {
            commands: config.role.as_ref()?,
            health: config.health.as_ref()?,
            node,
        })
    }

    async fn run(&self, words: &[String], limit: Duration) -> Result<String, String> {
        run_command(words, &[("QUORATE_NODE", self.node.to_string())], limit).await
    }

    pub(crate) async fn role(&self) -> Result<String, String> {
        let output = self.run(&self.commands.run, self.health.timeout()).await;
        let role = output.and_then(|output| parse_role(&output));
        role.map_err(|why| format!("the role command fails: {why}"))
    }

    pub(crate) fn can_step_down(&self) -> bool {
        !self.commands.step_down.is_empty()
    }

    /// Whether it has to step down. A database that is down leads nothing, and a step may mend it.
    pub(crate) async fn must_step_down(&self) -> Result<bool, String> {
        if !self.can_step_down() {
            return Ok(false);
        }
        match self.role().await {
            Ok(role) => Ok(role == PRIMARY_ROLE),
            Err(why) if probe(self.health, self.node).await == NodeHealth::Passing => Err(why),
            Err(_) => Ok(false),
        }
    }

    /// Returns once the database reports another role.
    pub(crate) async fn step_down(&self, limit: Duration) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        let told = self.run(&self.commands.step_down, limit).await;
        told.map_err(|why| format!("`step_down` fails: {why}"))?;
        loop {
            let why = match self.role().await {
                Ok(role) if role != PRIMARY_ROLE => return Ok(()),
                Ok(_) => "the database is still the primary after `step_down`".to_owned(),
                Err(why) => why,
            };
            if Instant::now() + POLL_INTERVAL >= deadline {
                return Err(why);
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_role_is_the_one_word_of_the_last_line() {
        assert_eq!(parse_role("a warning\nPRIMARY\r\n").unwrap(), PRIMARY_ROLE);
        for output in ["", "\n", "not primary", &"x".repeat(65)] {
            assert!(parse_role(output).unwrap_err().contains("one word"));
        }
    }
}
