//! One rolling operation that lasts for the whole upgrade, run by agents of both releases. It is
//! judged by the journal that its steps write.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use quorate_client::api::OperationStatus;
use quorate_client::{
    Client, NodeName, OperationPlan, OperationStage, OperationStep, StepCondition, StepPlace,
};
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::access::{NODE_USER, client};
use super::servers::{ADMIN, Servers};
use super::shards::{HOSTS, Hosts, Shards};
use super::{Release, until};

const STEPS: usize = 30;
/// A step takes five seconds until the file `hurry` exists.
const COMMANDS: &str = r#"
[commands.work]
run = ["sh", "-c", """
echo begin $QUORATE_NODE $QUORATE_STEP >> journal
test -e hurry && sleep 0.05 || sleep 5
echo end $QUORATE_NODE $QUORATE_STEP >> journal
"""]
"#;

pub(super) struct Operation {
    admin: Client,
    agents: Vec<Child>,
    journal: PathBuf,
    /// Ends only with a violation.
    probe: JoinHandle<String>,
}

impl Operation {
    pub(super) async fn start(servers: &Servers, shards: &Shards) -> anyhow::Result<Self> {
        let journal = servers.path("journal");
        let mut operation = Self {
            admin: client(servers, ADMIN)?,
            agents: Vec::new(),
            probe: tokio::spawn(probe(journal.clone(), shards.hosts.clone())),
            journal,
        };
        let releases = [Release::Released, Release::This { is_held: true }];
        for (host, release) in HOSTS.into_iter().zip(releases.into_iter().cycle()) {
            let config = servers.path(&format!("{host}.toml"));
            fs::write(&config, format!("node = '{host}'{COMMANDS}"))?;
            let log = File::create(config.with_extension("log"))?;
            let mut agent = servers.client_as(release, Some(NODE_USER), servers.addresses());
            agent.args(["agent", "--config"]).arg(config);
            let agent = agent.stdout(Stdio::null()).stderr(log).spawn();
            operation.agents.push(agent.context("start an agent")?);
        }
        operation.admin.start_operation(plan()).await?;
        until("the first step runs", async || {
            Ok(operation.journal.exists())
        })
        .await?;
        Ok(operation)
    }

    /// Lets the remaining steps run, and checks what all steps did.
    pub(super) async fn finish(&mut self) -> anyhow::Result<()> {
        let before = fs::read_to_string(&self.journal)?.lines().count() / 2;
        ensure!(before < STEPS, "the operation ended before the upgrade did");
        fs::write(self.journal.with_file_name("hurry"), "")?;
        // Each step waits for keep-alives of its node, so each has a deadline of its own.
        for step in before..=STEPS {
            until("the operation goes on", async || {
                let found = self.admin.describe_operations(None).await?.operations;
                let found = &found.first().context("the operation is gone")?.view;
                ensure!(found.paused.is_none(), "it paused: {:?}", found.paused);
                Ok(found.steps_done as usize > step || found.status == OperationStatus::Done)
            })
            .await?;
        }
        self.probe.abort();
        if let Ok(violation) = (&mut self.probe).await {
            bail!(violation);
        }
        check_journal(&fs::read_to_string(&self.journal)?, STEPS)?;
        println!(
            "{STEPS} steps ran once each, one at a time, on drained nodes; {before} of them during the upgrade"
        );
        Ok(())
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        for agent in &mut self.agents {
            // It may be gone already.
            let _ = agent.kill();
            let _ = agent.wait();
        }
    }
}

fn host_of(step: usize) -> &'static str {
    HOSTS[step % HOSTS.len()]
}

fn plan() -> OperationPlan {
    let steps = (0..STEPS).map(|step| OperationStep {
        on: StepPlace::Node(NodeName::new(host_of(step)).expect("a constant, valid name")),
        run: "work".to_owned(),
        arguments: Vec::new(),
        after: StepCondition::Drained,
    });
    let stage = OperationStage {
        name: "work".to_owned(),
        is_final: false,
        steps: steps.collect(),
    };
    OperationPlan {
        title: "upgrade".to_owned(),
        stages: vec![stage],
        ..OperationPlan::default()
    }
}

/// Returns once a node leads a shard while a step runs on it.
async fn probe(journal: PathBuf, hosts: Hosts) -> String {
    let read = || fs::read_to_string(&journal).unwrap_or_default();
    loop {
        let text = read();
        let running = text.lines().last().and_then(|it| it.strip_prefix("begin "));
        if let Some((host, step)) = running.and_then(|it| it.split_once(' '))
            && hosts.leads(host)
            // The step may have ended meanwhile.
            && read() == text
        {
            return format!("{host} leads a shard while step {step} runs on it");
        }
        sleep(Duration::from_millis(25)).await;
    }
}

/// Checks that each step ran exactly once, on its node, and ended before the next began.
fn check_journal(journal: &str, steps: usize) -> anyhow::Result<()> {
    let expected = |step| format!("begin {0} {step}, end {0} {step}", host_of(step));
    let mut missing: BTreeSet<String> = (0..steps).map(expected).collect();
    for lines in journal.lines().collect::<Vec<_>>().chunks(2) {
        let run = lines.join(", ");
        ensure!(
            missing.remove(&run),
            "steps overlap, repeat or are misplaced: {run}"
        );
    }
    ensure!(missing.is_empty(), "steps never ran: {missing:?}");
    Ok(())
}

#[test]
fn steps_that_overlap_repeat_or_are_missing_are_found() {
    let lines = [
        "begin host-0 0",
        "end host-0 0",
        "begin host-1 1",
        "end host-1 1",
    ];
    let check = |order: &[usize]| {
        let journal: Vec<_> = order.iter().map(|at| lines[*at]).collect();
        check_journal(&journal.join("\n"), 2)
    };
    assert!(check(&[2, 3, 0, 1]).is_ok());
    for wrong in [&[0, 2, 1, 3][..], &[0, 1, 0, 1, 2, 3], &[0, 1]] {
        assert!(check(wrong).is_err(), "{wrong:?}");
    }
}
