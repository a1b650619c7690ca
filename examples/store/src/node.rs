//! A node of the store: hosts the shards that Quorate gives it, and serves those that it leads.

use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use quorate_client::divergence::{Tails, read_rules};
use quorate_client::replica::{HostEvent, HostOptions, Replica, ReplicaHost};
use quorate_client::{
    Client, ClientOptions, DataPosition, NodeName, NodeSpec, Revision, boot_time, slot_of,
};
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::disk::Disk;
use crate::journal::Accepted;
use crate::log::Log;
use crate::merge::Leaders;
use crate::wire::{Answer, Line, Question};
use crate::{replication, steps};

/// How long a request waits for other disks.
const TIMEOUT: Duration = Duration::from_secs(2);
const TAIL_LIMIT_BYTES: u64 = 1 << 30;

/// How to start a node.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// Its name.
    pub name: NodeName,
    /// Its zone. Each shard has a replica in three.
    pub zone: String,
    /// Where its logs are.
    pub directory: PathBuf,
    /// Quorate's servers.
    pub endpoints: Vec<String>,
    /// How long it may be silent before others lead its shards.
    pub ttl: Duration,
    /// A file for its [journal](crate::journal), if it is to keep one.
    pub journal: Option<PathBuf>,
    /// With a file of merge rules it runs in the asynchronous mode.
    pub rules: Option<PathBuf>,
}

pub(crate) struct Node {
    pub(crate) options: NodeOptions,
    pub(crate) host: ReplicaHost<Disk>,
    pub(crate) stop: Arc<Notify>,
    /// The revision at which this process first offered to carry out steps.
    pub(crate) first_offer: OnceLock<Revision>,
    journal: Option<File>,
}

/// Ends the process. After a failed write nobody knows what the file holds.
pub(crate) fn stop_on(error: &io::Error) -> ! {
    eprintln!("write a log: {error}");
    std::process::exit(1)
}

/// Runs a node until `stop` is notified, or a step of an operation restarts it.
///
/// # Errors
/// If its disk fails, or Quorate's servers refuse it.
pub async fn run(options: NodeOptions, stop: Arc<Notify>) -> anyhow::Result<()> {
    let rules = options.rules.clone();
    rules.as_deref().map(read_rules).transpose()?;
    let tails = Arc::new(Tails::open(
        &options.directory.join("tails"),
        options.name.clone(),
        TAIL_LIMIT_BYTES,
    )?);
    let disk = Disk::open(&options.directory, Arc::clone(&tails))?;
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let mut spec = NodeSpec::new(options.name.clone());
    spec.labels.insert("zone".to_owned(), options.zone.clone());
    let mut hosting = HostOptions::new(crate::set(), spec, listener.local_addr()?.to_string());
    hosting.session.ttl = options.ttl;
    let client = Client::lazy(&options.endpoints, ClientOptions::default())?;
    let append = |path| File::options().append(true).create(true).open(path);
    let node = Arc::new(Node {
        host: ReplicaHost::new(disk, hosting),
        journal: options.journal.as_ref().map(append).transpose()?,
        first_offer: OnceLock::new(),
        options,
        stop,
    });
    // These tasks wait for the disk and its locks, which must not delay the session's keep-alives.
    let disk_runtime = tokio::runtime::Runtime::new()?;
    disk_runtime.spawn(serve(Arc::clone(&node), listener));
    let (saved, leaders) = (Arc::clone(&tails), Leaders(client.clone()));
    disk_runtime.spawn(async move {
        saved
            .reconcile(&leaders.0, &leaders, rules.as_deref())
            .await
    });
    let (agent, tasks) = (Arc::clone(&node), disk_runtime.handle().clone());
    let on_event = move |event| match event {
        HostEvent::Replica(replica) => {
            drop(tasks.spawn(replication::follow(replica, Arc::clone(&tails))));
        }
        HostEvent::Session(session) => {
            drop(tasks.spawn(steps::serve(Arc::clone(&agent), session)));
        }
        _ => {}
    };
    let hosted = node.host.run(&client, on_event, node.stop.notified()).await;
    disk_runtime.shutdown_background();
    Ok(hosted?)
}

async fn serve(node: Arc<Node>, listener: TcpListener) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // Out of file descriptors, for example.
            tokio::time::sleep(Duration::from_millis(100)).await;
            continue;
        };
        let node = Arc::clone(&node);
        tokio::spawn(async move {
            let mut line = Line::new(stream);
            while let Ok(Some(question)) = line.hear().await {
                let answer = node.answer(question).await.unwrap_or(Answer::Elsewhere);
                if line.say(&answer).await.is_err() {
                    return;
                }
            }
        });
    }
}

/// The answer, once enough replicas have all that it depends on.
async fn once_acknowledged(replica: &Replica<Log>, at: DataPosition, answer: Answer) -> Answer {
    match timeout(TIMEOUT, replica.acknowledged(at)).await {
        Ok(true) => answer,
        _ => Answer::Unknown,
    }
}

impl Node {
    /// `None` if this node does not serve the key or the shard.
    async fn answer(&self, question: Question) -> Option<Answer> {
        Some(match question {
            Question::Put { key, value } => {
                self.write(&["put", &key, &value], |_| Some(value.clone()))
                    .await?
            }
            Question::Add { key, amount, note } => {
                self.write(&["add", &key, &amount.to_string(), &note], |log| {
                    log.sum(&key, amount)
                })
                .await?
            }
            Question::History { shard } => {
                let replica = self.host.replica(&shard)?;
                let (history, at) = replica.serve_follower(Log::history)?;
                once_acknowledged(&replica, at, Answer::History(history)).await
            }
            Question::Merge { step, scope } => {
                let (slot, mut verdict) = (slot_of(&step.key.0), None);
                let replica = self.host.replica_for(slot)?;
                let written = replica.write(slot, |log| {
                    log.merge(replica.key(), &step, &scope)
                        .map(|it| verdict = Some(it))
                });
                let at = written.unwrap_or_else(|error| stop_on(&error))?;
                once_acknowledged(&replica, at, Answer::Verdict(verdict?)).await
            }
            Question::Get { key } => {
                let slot = slot_of(key.as_bytes());
                let replica = self.host.replica_for(slot)?;
                let (value, at) = replica.read(slot, |log| log.get(&key))?;
                once_acknowledged(&replica, at, Answer::Value(value)).await
            }
            Question::Pull {
                shard,
                follower,
                last,
            } => replication::serve(self.host.replica(&shard)?.as_ref(), &follower, last).await,
        })
    }

    /// Stores the value that a client's command leads to. The command's second word is the key.
    async fn write(
        &self,
        command: &[&str],
        value: impl FnOnce(&Log) -> Option<String>,
    ) -> Option<Answer> {
        let (key, is_asynchronous) = (command[1], self.options.rules.is_some());
        let slot = slot_of(key.as_bytes());
        let replica = self.host.replica_for(slot)?;
        let (before, mut answer) = (boot_time().0, Answer::Refused);
        let written = replica.write(slot, |log| {
            let Some(value) = value(log) else {
                return Ok(());
            };
            answer = Answer::Done;
            let kept = if is_asynchronous { command } else { &[] };
            log.put(
                key,
                &value,
                kept.iter().map(|it| (*it).to_owned()).collect(),
            )
        });
        let at = written.unwrap_or_else(|error| stop_on(&error))?;
        self.note_write(&replica, slot, at, before);
        Some(match is_asynchronous {
            true => answer,
            false => once_acknowledged(&replica, at, answer).await,
        })
    }

    fn note_write(&self, replica: &Replica<Log>, slot: u32, at: DataPosition, before: u64) {
        let Some(mut journal) = self.journal.as_ref() else {
            return;
        };
        let assignment = replica.assignment();
        let is_own = |it: &quorate_client::Assignment| {
            it.leader.as_ref().map(|it| it.token) == Some(at.token)
        };
        let accepted = Accepted {
            node: self.options.name.clone(),
            token: at.token,
            slot,
            slots: assignment
                .filter(is_own)
                .map(|it| it.slots)
                .unwrap_or_default(),
            between: (before, boot_time().0),
        };
        let line = serde_json::to_string(&accepted).expect("plain data has an encoding") + "\n";
        (journal.write_all(line.as_bytes())).unwrap_or_else(|error| stop_on(&error));
    }
}
