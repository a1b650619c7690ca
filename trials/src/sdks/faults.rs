//! The trial: each fault hits a node while it works, and all groups must be worked in again after.

use std::time::Duration;

use anyhow::Context;
use fastrand::Rng;
use quorate_client::{GroupName, NodeAdmission, TransferMode};
use rustix::process::Signal;
use rustix::time::{ClockId, clock_gettime};
use tokio::time::sleep;

use super::judge::{Judge, Nanos};
use super::nodes::{Node, Programs, Task};
use super::{Cluster, until};

const TASK: Task = Task {
    mode: "work",
    groups: 12,
    ttl: Duration::from_secs(2),
};
/// How many groups a node gets before its fault.
const GROUPS_AT_STAKE: usize = 3;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Freeze,
    Partition,
    Drain,
    Terminate,
    KillLeadingServer,
}

const FAULTS: [Fault; 6] = [
    Fault::Kill,
    Fault::Freeze,
    Fault::Partition,
    Fault::Drain,
    Fault::Terminate,
    Fault::KillLeadingServer,
];

struct Trial<'a> {
    cluster: Cluster,
    programs: &'a Programs,
    groups: Vec<GroupName>,
    /// One for each language, in their order.
    nodes: Vec<Node>,
    judge: Judge,
    random: Rng,
    /// How many runs have ended in drains.
    drained: usize,
}

fn now() -> Nanos {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs() * 1_000_000_000 + now.tv_nsec.unsigned_abs()
}

pub(super) async fn run(cluster: Cluster, programs: &Programs, count: usize) -> anyhow::Result<()> {
    anyhow::ensure!(
        programs.languages.len() > 1,
        "the trial needs two languages or more"
    );
    let mut trial = Trial {
        groups: cluster.create_groups(TASK.groups).await?,
        cluster,
        programs,
        nodes: Vec::new(),
        judge: Judge::default(),
        random: Rng::with_seed(now()),
        drained: 0,
    };
    for language in &programs.languages {
        (trial.nodes).push(Node::start(&trial.cluster, programs, *language, TASK).await?);
    }
    for round in 0..count {
        let at = round % trial.nodes.len();
        let fault = FAULTS[round / trial.nodes.len() % FAULTS.len()];
        let what = format!(
            "{:>4}  {fault:?}, with {} at work",
            round + 1,
            trial.nodes[at].name
        );
        trial.play(at, fault).await.context(what.clone())?;
        trial.judge.check_leaders().context(what.clone())?;
        println!("{what}");
    }
    trial.await_all_contending().await?;
    trial.await_work(now(), |_| true).await?;
    for (node, (done, lost)) in &trial.judge.jobs {
        println!(
            "{node}: {done} jobs done under the lease; {lost} outlived it, none in a drain or a partition"
        );
    }
    println!(
        "{count} faults, {} tenures: no two nodes led at once, and tokens rose; {} runs were drained without losing work",
        trial.judge.check_leaders()?,
        trial.drained
    );
    Ok(())
}

impl Trial<'_> {
    async fn play(&mut self, at: usize, fault: Fault) -> anyhow::Result<()> {
        self.await_all_contending().await?;
        self.give_groups(at).await?;
        // Anywhere in a job, and between two keep-alives.
        sleep(Duration::from_millis(self.random.u64(..700))).await;
        // From unnoticed to well beyond the TTL.
        let absence = TASK.ttl.mul_f64(0.1 + 1.9 * self.random.f64());
        let (node, client) = (&mut self.nodes[at], self.cluster.client.clone());
        let name = node.name.clone();
        let is_other = |worker: &str| worker != name.as_str();
        // Includes the jobs in flight.
        let began = now() - 100_000_000;
        match fault {
            Fault::Kill => {
                node.process.kill()?;
                node.process.wait()?;
                self.restart(at).await?;
            }
            Fault::Freeze => {
                node.process.signal(Signal::STOP)?;
                sleep(absence).await;
                node.process.signal(Signal::CONT)?;
            }
            Fault::Partition => {
                node.link.cut(true);
                sleep(absence).await;
                node.link.cut(false);
                self.read_record(at)?;
                self.judge.check_stopped_in_time(name.as_str(), began)?;
            }
            Fault::Drain => {
                client.admit_node(&name, NodeAdmission::Draining).await?;
                self.await_work(now(), is_other).await?;
                self.read_record(at)?;
                self.drained += self.judge.check_drained(name.as_str(), began)?;
                client.admit_node(&name, NodeAdmission::Open).await?;
            }
            Fault::Terminate => {
                node.terminate().await?;
                self.restart(at).await?;
                self.drained += self.judge.check_drained(name.as_str(), began)?;
            }
            Fault::KillLeadingServer => self.kill_leading_server(absence).await?,
        }
        self.await_work(now(), |_| true).await
    }

    async fn kill_leading_server(&mut self, absence: Duration) -> anyhow::Result<()> {
        let mut leader = None;
        until("a server leads", async || {
            leader = self.cluster.client.status().await?.leader;
            Ok(leader.is_some())
        })
        .await?;
        let at = usize::try_from(leader.expect("it was awaited").0)? - 1;
        self.cluster.servers.running[at] = None;
        sleep(absence).await;
        self.cluster.start_server(at)
    }

    /// Starts a node whose process has ended, at once and under the same name.
    async fn restart(&mut self, at: usize) -> anyhow::Result<()> {
        self.read_record(at)?;
        let language = self.programs.languages[at];
        self.nodes[at] = Node::start(&self.cluster, self.programs, language, TASK).await?;
        Ok(())
    }

    fn read_record(&mut self, at: usize) -> anyhow::Result<()> {
        let node = &mut self.nodes[at];
        while let Some(line) = node.next_line()? {
            (self.judge).note(node.name.as_str(), node.process.id(), &line)?;
        }
        Ok(())
    }

    fn read_records(&mut self) -> anyhow::Result<()> {
        self.nodes.iter_mut().try_for_each(Node::check_running)?;
        (0..self.nodes.len()).try_for_each(|at| self.read_record(at))
    }

    async fn await_all_contending(&mut self) -> anyhow::Result<()> {
        until("all nodes contend in all groups", async || {
            self.read_records()?;
            let groups = self.cluster.client.list_all_groups("").await?.groups;
            Ok((groups.iter()).all(|group| group.contenders as usize == self.nodes.len()))
        })
        .await
    }

    /// Waits until each group has had a whole job since a time, by a node that `is_wanted`.
    async fn await_work(
        &mut self,
        since: Nanos,
        is_wanted: impl Fn(&str) -> bool,
    ) -> anyhow::Result<()> {
        until("all groups are worked in", async || {
            self.read_records()?;
            let worker = |group: &GroupName| self.judge.worker(group.as_str(), since);
            Ok(self
                .groups
                .iter()
                .all(|it| worker(it).is_some_and(&is_wanted)))
        })
        .await
    }

    /// Hands some groups over to a node, and waits until it works in them.
    async fn give_groups(&mut self, at: usize) -> anyhow::Result<()> {
        let (name, since) = (self.nodes[at].name.clone(), now());
        let groups = self
            .random
            .choose_multiple(self.groups.clone(), GROUPS_AT_STAKE);
        until(&format!("{name} works"), async || {
            self.read_records()?;
            let mut is_working = true;
            for group in &groups {
                if self.judge.worker(group.as_str(), since) != Some(name.as_str()) {
                    is_working = false;
                    // It is refused while the node leads, or the group is changing hands.
                    let (client, to) = (&self.cluster.client, Some(&name));
                    drop(
                        client
                            .transfer_group(group, to, TransferMode::Handover)
                            .await,
                    );
                }
            }
            Ok(is_working)
        })
        .await
    }
}
