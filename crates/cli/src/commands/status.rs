//! `quorate status` and `quorate transfer-leader`.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use quorate_client::api::{Role, ServerStatus, TreeStatus, VoterTiming, Warning};
use quorate_client::{ApiErrorKind, ErrorKind};
use quorate_text::AUTHENTICATION_FAILED;
use quorate_types::{ClusterIdentity, GroupName, ReplicaId};
use serde::Serialize;

use super::approvals::overridden;
use super::member::find;
use crate::context::{Context, word};
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::hint::{OTHER_CLUSTER, UNREACHABLE};
use crate::output::{self, Format, Table};
use crate::verdict::Verdict;

mod health;
mod level;

use level::Level;

/// How often `transfer-leader` asks who leads.
const TRANSFER_POLL: Duration = Duration::from_millis(50);

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct StatusArgs {
    /// Ask only the given endpoints, not the other members that they name.
    #[arg(long)]
    only_endpoints: bool,
}

/// A server's answer, or why there is none.
#[derive(Debug, Default, Serialize)]
struct Asked {
    endpoint: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<ServerStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster_identity: Option<ClusterIdentity>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    warnings: Vec<Warning>,
    /// If it has the port.
    #[serde(skip_serializing_if = "Option::is_none")]
    zookeeper: Option<TreeStatus>,
    /// Whether it is not of the cluster in `--cluster-identity`.
    #[serde(skip)]
    is_foreign: bool,
    /// Whether it gave its status, but not its warnings in time.
    #[serde(skip)]
    lacks_warnings: bool,
}

impl Asked {
    fn own_warnings(&self) -> impl Iterator<Item = &Warning> {
        (self.warnings.iter()).filter(|warning| warning.subject.is_empty())
    }
}

/// Every server with the state lists them, so they are taken from the one that knows best.
fn cluster_warnings(servers: &[Asked]) -> impl Iterator<Item = &Warning> {
    let rank = |server: &&Asked| {
        let status = server.status.as_ref().filter(|it| role(it) != "witness");
        status.filter(|_| !server.lacks_warnings).map(reliability)
    };
    let warnings = servers.iter().max_by_key(rank).into_iter();
    (warnings.flat_map(|server| &server.warnings)).filter(|warning| !warning.subject.is_empty())
}

/// The servers that have answered.
fn statuses(servers: &[Asked]) -> impl Iterator<Item = &ServerStatus> {
    servers.iter().filter_map(|server| server.status.as_ref())
}

/// Witnesses, and servers that have just started, do not know it.
fn identity(servers: &[Asked]) -> Option<ClusterIdentity> {
    servers.iter().find_map(|server| server.cluster_identity)
}

/// Time limit for each server, so that one that is down does not delay the others' answers.
pub(super) const ASK_MAX: Duration = Duration::from_secs(2);
/// `quorate status` warns of certificates that expire in fewer days.
const CERTIFICATE_DAYS: u64 = 14;

#[derive(Debug, Serialize)]
struct Status {
    verdict: Verdict,
    cluster_identity: Option<ClusterIdentity>,
    feature_level: Option<Level>,
    servers: Vec<Asked>,
}

impl StatusArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let asked = ask_all(context, !self.only_endpoints).await;
        let is_silent = |error: &anyhow::Error| crate::hint::code_of(error) == Code::Unavailable;
        if context.format() == Format::Table && asked.as_ref().is_err_and(is_silent) {
            // A command that fails prints nothing on standard output.
            output::note("unavailable: no server answers");
        }
        let servers = asked?;
        let verdict = health::judge(context, &servers, self.only_endpoints).await?;
        let status = Status {
            verdict,
            cluster_identity: identity(&servers),
            feature_level: best(&servers).map(|best| Level::of(best, statuses(&servers))),
            servers,
        };
        context.print(&status, |status| {
            output::line(status.verdict.line())?;
            print(&status.servers)
        })
    }
}

/// The status of every member that answers; an error if none does.
pub(super) async fn ask_members(context: &Context) -> anyhow::Result<Vec<ServerStatus>> {
    let servers = ask_all(context, true).await?;
    Ok(servers
        .into_iter()
        .filter_map(|server| server.status)
        .collect())
}

/// Asks the endpoints, these addresses, and the members that those name. Returns the answers, and
/// the endpoints that did not answer.
pub(super) async fn ask_at(
    context: &Context,
    addresses: &[String],
) -> anyhow::Result<(Vec<ServerStatus>, Vec<String>)> {
    let endpoints = context.endpoints();
    let scheme = endpoints.first().map_or("http", |first| scheme_of(first));
    let more = addresses.iter().map(|at| format!("{scheme}://{at}"));
    let endpoints = endpoints.iter().cloned().chain(more).collect();
    let (mut answering, mut silent) = (Vec::new(), Vec::new());
    for server in gather(context, endpoints, true).await? {
        match server.status {
            Some(status) => answering.push(status),
            None => silent.push(server.endpoint),
        }
    }
    Ok((answering, silent))
}

fn scheme_of(endpoint: &str) -> &str {
    endpoint
        .split_once("://")
        .map_or("http", |(scheme, _)| scheme)
}

/// Asks every endpoint, and optionally the members that they name.
async fn gather(
    context: &Context,
    mut wait: Vec<String>,
    members_too: bool,
) -> anyhow::Result<Vec<Asked>> {
    let mut asked: Vec<Asked> = Vec::new();
    for endpoint in &mut wait {
        if !endpoint.contains("://") {
            *endpoint = format!("http://{endpoint}");
        }
    }
    let mut known: BTreeSet<String> = wait.iter().cloned().collect();
    while !wait.is_empty() {
        let mut tasks = Vec::new();
        for endpoint in std::mem::take(&mut wait) {
            let context = context.clone();
            tasks.push(tokio::spawn(async move { ask(&context, endpoint).await }));
        }
        for task in tasks {
            let one = task.await.context("ask a server")??;
            if members_too && let Some(status) = &one.status {
                let scheme = scheme_of(&one.endpoint);
                let seen: BTreeSet<ReplicaId> = statuses(&asked).map(|status| status.id).collect();
                for member in status.members.iter().filter(|m| {
                    !m.client_address.is_empty() && m.id != status.id && !seen.contains(&m.id)
                }) {
                    let endpoint = format!("{scheme}://{}", member.client_address);
                    if known.insert(endpoint.clone()) {
                        wait.push(endpoint);
                    }
                }
            }
            // Count a server with two addresses once.
            let is_known = |own: &ServerStatus| {
                statuses(&asked).any(|other| (other.cluster, other.id) == (own.cluster, own.id))
            };
            let identities = one.cluster_identity.zip(identity(&asked));
            let is_foreign = identities.is_some_and(|(own, first)| own != first);
            if is_foreign || !one.status.as_ref().is_some_and(is_known) {
                asked.push(one);
            }
        }
    }
    asked.sort_by_key(|one| one.status.as_ref().map_or(u64::MAX, |status| status.id.0));
    Ok(asked)
}

/// Like `gather`; an error if none answers, or if they belong to two clusters.
async fn ask_all(context: &Context, members_too: bool) -> anyhow::Result<Vec<Asked>> {
    let asked = gather(context, context.endpoints().to_vec(), members_too).await?;
    refuse_two_clusters(&asked)?;
    if asked.iter().any(|server| server.status.is_some()) {
        return Ok(asked);
    }
    let errors: Vec<_> = asked
        .iter()
        .filter_map(|s| Some(format!("{}: {}", s.endpoint, s.error.as_ref()?)))
        .collect();
    if errors
        .iter()
        .any(|error| error.contains(AUTHENTICATION_FAILED))
    {
        let failure = Failure::usage("the servers refuse this user's name or password");
        return Err(failure
            .with_hint("check --user and QUORATE_PASSWORD")
            .into());
    }
    if asked.iter().all(|server| server.is_foreign) {
        return Err(Failure::usage(errors.join("; "))
            .with_hint(OTHER_CLUSTER)
            .into());
    }
    Err(Failure::new(
        Code::Unavailable,
        format!("no server answers: {}", errors.join("; ")),
    )
    .with_hint(UNREACHABLE)
    .into())
}

/// The id and, if known, the client endpoint of each member that is not a witness.
/// The second list has the endpoints that did not answer.
pub(super) async fn members_with_state(
    context: &Context,
) -> anyhow::Result<(Vec<(ReplicaId, Option<String>)>, Vec<String>)> {
    let asked = ask_all(context, true).await?;
    let silent = asked.iter().filter(|server| server.status.is_none());
    let silent = silent.map(|server| server.endpoint.clone()).collect();
    let answered = (asked.iter()).filter_map(|it| Some((&it.endpoint, it.status.as_ref()?)));
    let (endpoint, newest) =
        (answered.max_by_key(|(_, it)| it.config_epoch)).expect("one has answered");
    let members = newest.members.iter().filter(|it| !it.witness).map(|it| {
        let address = Some(&it.client_address).filter(|it| !it.is_empty());
        (
            it.id,
            address.map(|it| format!("{}://{it}", scheme_of(endpoint))),
        )
    });
    Ok((members.collect(), silent))
}

/// The warnings of all members that answer.
pub(super) async fn all_warnings(context: &Context) -> anyhow::Result<Vec<(ReplicaId, Warning)>> {
    let asked = ask_all(context, true).await?.into_iter();
    let answered = asked.filter_map(|it| Some((it.status?.id, it.warnings)));
    let pairs = answered.flat_map(|(id, all)| all.into_iter().map(move |it| (id, it)));
    Ok(pairs.collect())
}

/// Refuses to mix the answers of two clusters.
fn refuse_two_clusters(asked: &[Asked]) -> anyhow::Result<()> {
    let differ = |cluster_of: fn(&Asked) -> Option<String>| {
        let mut answers = (asked.iter()).filter_map(|one| Some((&one.endpoint, cluster_of(one)?)));
        let (first, of) = answers.next()?;
        let (second, other) = answers.find(|(_, other)| *other != of)?;
        Some(format!("{first} is of {of}, {second} of {other}"))
    };
    let by_id = differ(|it| Some(format!("cluster {}", it.status.as_ref()?.cluster)));
    let by_identity = differ(|it| {
        Some(format!(
            "the cluster with identity {}",
            it.cluster_identity?
        ))
    });
    let Some(message) = by_id.or(by_identity) else {
        return Ok(());
    };
    Err(Failure::usage(message)
        .with_hint("name servers of one cluster in --endpoints; `quorate status --only-endpoints` asks no others")
        .into())
}

async fn ask(context: &Context, endpoint: String) -> anyhow::Result<Asked> {
    let client = context.client_of(std::slice::from_ref(&endpoint))?;
    // A slow name server is not a silent server. The call below reports a failed look-up.
    let address = endpoint.rsplit("://").next().unwrap_or_default();
    drop(tokio::time::timeout(context.timeout(), quorate_wire::resolve(address)).await);
    let timeout = context.timeout().min(ASK_MAX);
    let mut answers = client.status_of_all(timeout).await;
    let (_, answer) = answers.pop().expect("one endpoint, one answer");
    let mut asked = Asked {
        endpoint,
        is_foreign: matches!(&answer, Err(it) if it.api_kind() == Some(ApiErrorKind::OtherCluster)),
        ..Asked::default()
    };
    match answer {
        Ok(status) => {
            // A witness refuses that call, and the client would repeat it until its timeout.
            let is_witness = (status.members.iter()).any(|of| of.id == status.id && of.witness);
            let tree = async {
                match is_witness {
                    true => None,
                    false => client.tree_status().await.ok(),
                }
            };
            let (warnings, tree) = tokio::join!(
                tokio::time::timeout(timeout, client.warnings()),
                tokio::time::timeout(timeout, tree),
            );
            asked.zookeeper = tree.ok().flatten().filter(|tree| tree.listen.is_some());
            asked.lacks_warnings = warnings.is_err() && !is_witness;
            asked.warnings = warnings.ok().and_then(Result::ok).unwrap_or_default();
            asked.status = Some(status);
            asked.cluster_identity = client.identity();
        }
        // Here a server answers, and the others would say the same.
        Err(error) if *error.kind() == ErrorKind::Denied => return Err(error.into()),
        Err(error) => asked.error = Some(format!("{:#}", anyhow::Error::new(error))),
    }
    Ok(asked)
}

/// A server's role. A witness is shown as one, whatever its role in Raft.
fn role(status: &ServerStatus) -> String {
    let own = status.members.iter().find(|of| of.id == status.id);
    match own {
        Some(own) if own.voter && own.witness => "witness".to_owned(),
        _ => word(&status.role),
    }
}

/// A warning if witnesses keep too much of the log for a member, and the remedy.
pub(super) fn kept_by_witnesses(status: &ServerStatus) -> Option<String> {
    let (peer, kept) = status
        .peers
        .iter()
        .find_map(|peer| Some((peer.id, peer.kept_by_witnesses?)))?;
    let member = status.members.iter().find(|of| of.id == peer);
    let name = member.map_or("", |of| &of.name);
    Some(format!(
        "witnesses keep {kept} entries that server {peer} ({name}) lacks: bring it back, or `quorate member replace {peer} --with LEARNER`"
    ))
}

fn warning_lines(server: &Asked) -> impl Iterator<Item = String> {
    server.status.iter().flat_map(|status| {
        let line = |it: &Warning| format!("server {} ({}): {}", status.id, status.name, it.message);
        server.own_warnings().map(line)
    })
}

fn zookeeper_line(servers: &[Asked]) -> Option<String> {
    let answered = servers
        .iter()
        .filter_map(|it| Some((it.status.as_ref()?, it.zookeeper.as_ref())));
    let ports = answered
        .clone()
        .filter_map(|(status, port)| Some((status, port?)));
    let (_, tree) = ports.max_by_key(|(status, _)| status.applied)?;
    let connections = answered.map(|(status, port)| match port {
        Some(port) => format!("{} at {}", port.connections, status.name),
        None => format!("NO PORT at {}", status.name),
    });
    Some(format!(
        "ZooKeeper: {} znodes, {} bytes, {} sessions; connections: {}",
        tree.znodes,
        tree.size_bytes,
        tree.sessions,
        Vec::from_iter(connections).join(", ")
    ))
}

/// The most reliable view of the cluster: the leader's, else that of the most advanced server.
fn best(servers: &[Asked]) -> Option<&ServerStatus> {
    statuses(servers).max_by_key(|status| reliability(status))
}

fn reliability(status: &ServerStatus) -> impl Ord + use<> {
    (status.role == Role::Leader, status.term, status.applied)
}

fn print(servers: &[Asked]) -> anyhow::Result<()> {
    let Some(best) = best(servers) else {
        return Ok(());
    };
    output::line(format!(
        "cluster {}, membership version {}, revision {}",
        best.cluster, best.config_epoch, best.revision
    ))?;
    output::line(Level::of(best, statuses(servers)).line())?;
    output::lines(identity(servers).map(|it| format!("identity {it}")))?;
    output::lines(best.overrides.iter().map(overridden))?;
    let mut table = Table::new(&[
        "SERVER", "NAME", "ENDPOINT", "ROLE", "TERM", "COMMIT", "APPLIED", "VERSION", "UPTIME",
    ]);
    for server in servers {
        match &server.status {
            Some(status) => table.row([
                status.id.to_string(),
                status.name.clone(),
                server.endpoint.clone(),
                role(status),
                status.term.to_string(),
                status.commit.to_string(),
                status.applied.to_string(),
                status.version.clone(),
                format!("{} s", status.uptime_ms / 1_000),
            ]),
            None => {
                let dash = || "-".to_owned();
                let member = best.members.iter().find(|member| {
                    !member.client_address.is_empty()
                        && server
                            .endpoint
                            .ends_with(&format!("://{}", member.client_address))
                });
                table.row([
                    member.map_or_else(dash, |member| member.id.to_string()),
                    member.map_or_else(dash, |member| member.name.clone()),
                    server.endpoint.clone(),
                    "unreachable".to_owned(),
                    dash(),
                    dash(),
                    dash(),
                    dash(),
                    dash(),
                ]);
            }
        }
    }
    output::line("")?;
    output::table(&table)?;
    for server in servers {
        if let Some(error) = &server.error {
            // The table shows what was tried; keep only the system's reason.
            let why = error.rsplit(": ").next().unwrap_or(error);
            output::line(format!("{}: {why}", server.endpoint))?;
        }
    }
    for status in statuses(servers) {
        if let Some(ms) = status.disk_stalled_ms {
            output::paragraph(format!(
                "the disk of server {} ({}) has finished no write for {:.1} s",
                status.id,
                status.name,
                ms as f64 / 1e3
            ))?;
        }
    }
    for status in statuses(servers) {
        let days = status.certificate_left_s.map(|left| left / (24 * 3_600));
        if let Some(days) = days.filter(|days| *days < CERTIFICATE_DAYS) {
            output::paragraph(format!(
                "a certificate of server {} ({}) expires in {days} days: replace the file in place",
                status.id, status.name
            ))?;
        }
    }
    output::lines(zookeeper_line(servers))?;
    for line in servers.iter().flat_map(warning_lines) {
        output::paragraph(line)?;
    }
    if let Some(kept) = kept_by_witnesses(best) {
        output::paragraph(kept)?;
    }
    for warning in cluster_warnings(servers) {
        output::paragraph(format!("{} (for {})", warning.message, warning.owner))?;
    }
    print_timing(best)?;
    if best.leader.is_none() {
        output::paragraph(
            "no leader: reads and changes wait until a majority of servers reach each other",
        )?;
    }
    print_groups(best)
}

/// Prints the groups in each phase, and the changes that are under way.
fn print_groups(status: &ServerStatus) -> anyhow::Result<()> {
    let groups: u64 = status.groups.iter().map(|(_, count)| count).sum();
    let (sessions, nodes) = (status.sessions, status.nodes);
    let mut totals = format!("{sessions} sessions, {nodes} nodes, {groups} groups");
    for (at, (phase, count)) in status.groups.iter().enumerate() {
        let separator = if at == 0 { ":" } else { "," };
        totals += &format!("{separator} {count} {}", word(phase));
    }
    let pending = |names: &[GroupName], total: u64| {
        let shown = &names[..names.len().min(10)];
        match total.saturating_sub(shown.len() as u64) {
            _ if total == 0 => "none".to_owned(),
            0 => output::join(shown, ", "),
            more => format!("{} and {more} more", output::join(shown, ", ")),
        }
    };
    let transfers = pending(&status.pending_transfers, status.pending_transfers_total);
    let specs = pending(&status.pending_specs, status.pending_specs.len() as u64);
    let drains = status.drains.iter().map(|drain| {
        let state = if drain.cordoned {
            "cordoned"
        } else {
            "draining"
        };
        format!(
            "{} ({state}, {} groups left)",
            drain.node, drain.tenures_left
        )
    });
    let drains = match status.drains.is_empty() {
        true => "none".to_owned(),
        false => output::join(drains, ", "),
    };
    output::paragraph(totals)?;
    output::line(format!("pending transfers: {transfers}"))?;
    output::line(format!("pending spec changes: {specs}"))?;
    output::line(format!("node drains: {drains}"))
}

/// A member's name, or its id if it has none.
pub(super) fn name(status: &ServerStatus, id: ReplicaId) -> String {
    let member = status.members.iter().find(|member| member.id == id);
    member
        .map(|member| member.name.clone())
        .filter(|name| !name.is_empty())
        .unwrap_or_else(|| id.to_string())
}

/// Prints the timing in force, and the measurements behind it.
fn print_timing(status: &ServerStatus) -> anyhow::Result<()> {
    let timing = &status.timing;
    let ms = |us: u64| {
        format!(
            "{:.1} ms",
            Duration::from_micros(us).as_secs_f64() * 1_000.0
        )
    };
    if timing.version == 0 {
        return Ok(());
    }
    let succession = timing.succession.iter().map(|id| name(status, *id));
    output::paragraph(format!(
        "heartbeats every {}. If the leader is lost, the others stand for election in this order,",
        ms(timing.heartbeat_interval_us)
    ))?;
    output::line(format!(
        "each after its election timeout (DETECTION) and {} later than the one before: {}",
        ms(timing.gap_us),
        output::join(succession, ", "),
    ))?;
    let leads = |voter: &&VoterTiming| Some(voter.id) == status.leader;
    // In the leader's own entry, `worst_us` is how long a quorum took.
    let quorum_us = timing
        .voters
        .iter()
        .find(leads)
        .map_or(0, |own| own.worst_us);
    let because = |voter: &VoterTiming| {
        let usual_us = voter.round_trip_us + 4 * voter.deviation_us;
        match voter.detection_timeout_us {
            // The leader's own timeout applies only once it follows.
            _ if leads(&voter) => "(it leads)",
            at if at <= timing.detection_min_us => "the configured minimum",
            at if at >= timing.detection_max_us => "the configured maximum",
            at if at < 2 * usual_us + 10_000 => "its round trips",
            at if at < 2 * quorum_us + 10_000 => "a recent slow answer of a quorum",
            _ => "a recent stall or a slower voter",
        }
    };
    Table::of(&timing.voters)
        .column("VOTER", |voter| name(status, voter.id))
        .column("DETECTION", |voter| ms(voter.detection_timeout_us))
        .column("ROUND TRIP", |voter| ms(voter.round_trip_us))
        .column("DEVIATION", |voter| ms(voter.deviation_us))
        .column("RECENT WORST", |voter| ms(voter.worst_us))
        .column("LOST", |voter| {
            format!("{:.2} %", f64::from(voter.loss_ppm) / 10_000.0)
        })
        .column("TIMEOUT SET BY", because)
        .print()
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct TransferLeaderArgs {
    /// The next leading server, by id or name; by default the most advanced server.
    #[arg(long, value_name = "SERVER")]
    to: Option<String>,
    #[command(flatten)]
    careful: Careful,
}

impl TransferLeaderArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        let status = client.status().await?;
        let to = match &self.to {
            None => None,
            // A handover must work while reads stall, so only an unknown name waits for one.
            Some(text) => Some(match find(&status, text) {
                Ok(member) => member.id,
                Err(_) => {
                    let status = client.current_status().await?;
                    let hint = "`quorate status` lists the members";
                    find(&status, text)
                        .map_err(|failure| failure.with_hint(hint))?
                        .id
                }
            }),
        };
        let target = to.map_or_else(
            || "the most advanced server".to_owned(),
            |id| format!("server {id}"),
        );
        if self.careful.dry_run {
            return context.say(&format!("would make {target} the leader"));
        }
        context
            .confirm(self.careful, &format!("Make {target} the leader?"))
            .await?;
        client.transfer_leader(to).await?;
        let has_moved = |now: ServerStatus| match to {
            Some(_) => now.leader == to,
            None => now.leader.is_some() && now.term > status.term,
        };
        let moved = async {
            while !client.status().await.is_ok_and(has_moved) {
                tokio::time::sleep(TRANSFER_POLL).await;
            }
        };
        if tokio::time::timeout(context.timeout(), moved)
            .await
            .is_err()
        {
            let message = format!(
                "the leadership has not moved to {target} within {:?}",
                context.timeout()
            );
            let hint = "it may still move, after a slow transaction; `quorate status` shows the leader, and who lags";
            return Err(Failure::new(Code::Unknown, message).with_hint(hint).into());
        }
        let said = format!("the leadership has moved to {target}");
        context.done(&serde_json::json!({ "to": to }), &said)
    }
}
