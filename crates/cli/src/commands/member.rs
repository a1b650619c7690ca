//! `quorate member`: lists the servers of the cluster, and changes them while it runs.

use std::fmt::Write as _;

use quorate_client::Client;
use quorate_client::api::{
    LearnerStanding, MemberChange, MemberUpdate, Membership, NewMember, QuorumShape, ServerMember,
    ServerStatus,
};
use quorate_types::ReplicaId;
use serde::Serialize;

use crate::commands::status::ASK_MAX;
use crate::context::Context;
use crate::exit::{Code, Failure};
use crate::flags::Careful;
use crate::output::{self, Table, or_dash, text_or_dash};

mod drain;
mod margin;
mod plan;
mod reach;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct MemberArgs {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Clone, Debug, clap::Subcommand)]
enum Verb {
    /// List the members and their progress.
    List,
    /// Add a server, which receives everything but does not vote yet. Start it with `quorate server
    /// --join`.
    Add(AddArgs),
    /// Let a learner vote once it has caught up.
    Promote(OneArgs),
    /// Remove a member for good. Its id is never used again.
    Remove(OneArgs),
    /// Replace a voter by a learner, in one step.
    Replace(ReplaceArgs),
    /// Change a member's name, addresses, region or priority.
    Update(UpdateArgs),
    /// Change the quorums: `majority`, `E/C` (E votes to elect, C to commit), or `regions`.
    Shape(ShapeArgs),
    /// Compare ways to form quorums: what each survives, how long commits take, and how long writes
    /// stop when the leader is lost.
    Plan(plan::PlanArgs),
    /// Set the preferred regions of the leader, the most preferred first.
    Prefer(PreferArgs),
    /// Move the leadership away from a server, and wait until it is safe to stop it for a while.
    Drain(drain::DrainArgs),
    /// Let a drained server lead again.
    Undrain(OneArgs),
}

#[derive(Clone, Debug, clap::Args)]
struct AddArgs {
    /// Name of the new member.
    name: String,
    /// Address for other servers: HOST:PORT.
    peer_address: String,
    /// Address for clients: HOST:PORT.
    client_address: String,
    /// Region of the member.
    #[arg(long, default_value = "")]
    region: String,
    /// Priority for leading; higher is preferred.
    #[arg(long, default_value_t = 0)]
    priority: u32,
    /// Vote and keep the log, but hold no state and never lead.
    #[arg(long)]
    witness: bool,
    /// Let it vote as soon as it has caught up.
    #[arg(long, conflicts_with = "spare")]
    promote: bool,
    /// Keep it ready to replace a voter that is silent for too long (`--replace-silent-after-s` of
    /// the servers).
    #[arg(long)]
    spare: bool,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct OneArgs {
    /// Member, by id or name.
    member: String,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct ReplaceArgs {
    /// Voter to remove, by id or name.
    old: String,
    /// Learner that replaces it, by id or name.
    #[arg(long = "with", value_name = "MEMBER")]
    new: String,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct UpdateArgs {
    /// Member, by id or name.
    member: String,
    /// New name.
    #[arg(long)]
    name: Option<String>,
    /// New address for other servers.
    #[arg(long, value_name = "HOST:PORT")]
    peer_address: Option<String>,
    /// New address for clients.
    #[arg(long, value_name = "HOST:PORT")]
    client_address: Option<String>,
    /// New region.
    #[arg(long)]
    region: Option<String>,
    /// New priority for leading; higher is preferred.
    #[arg(long)]
    priority: Option<u32>,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct ShapeArgs {
    /// `majority`, `E/C`, or `regions`.
    #[arg(value_parser = shape)]
    shape: QuorumShape,
    #[command(flatten)]
    careful: Careful,
}

#[derive(Clone, Debug, clap::Args)]
struct PreferArgs {
    /// `REGION,REGION...`; an empty list (`''`) means no preference.
    regions: String,
    #[command(flatten)]
    careful: Careful,
}

fn shape(text: &str) -> Result<QuorumShape, String> {
    match text {
        "majority" => Ok(QuorumShape::Majority),
        "regions" => Ok(QuorumShape::Regions),
        sizes => sizes
            .split_once('/')
            .and_then(|(election, commit)| {
                Some(QuorumShape::Flexible {
                    election: election.parse().ok()?,
                    commit: commit.parse().ok()?,
                })
            })
            .ok_or_else(|| "write majority, regions, or sizes such as 4/2".to_owned()),
    }
}

/// A shape for people.
pub(crate) fn shown(shape: QuorumShape) -> String {
    match shape {
        QuorumShape::Majority => "majority".to_owned(),
        QuorumShape::Regions => "by region".to_owned(),
        QuorumShape::Flexible { election, commit } => {
            format!("{election} to elect, {commit} to commit")
        }
    }
}

impl MemberArgs {
    pub(crate) async fn run(&self, context: &Context) -> anyhow::Result<u8> {
        let client = context.client()?;
        match &self.verb {
            Verb::List => return list(context, &client).await,
            Verb::Plan(args) => return args.run(context).await,
            Verb::Drain(args) => return args.run(context, &client).await,
            _ => {}
        }
        let status = client.current_status().await?;
        let step = self.step(&status)?;
        let planned = client.change_members(step.change.clone(), true).await?;
        if matches!(self.verb, Verb::Add(_) | Verb::Update(_)) {
            reach::warn_of_unreachable(&planned.members);
        }
        if step.careful.dry_run {
            return context.done(
                &planned,
                &format!("would {}: {}", step.what, lines(&planned)),
            );
        }
        context
            .confirm(step.careful, &format!("{}?", capitalized(&step.what)))
            .await?;
        let done = client.change_members(step.change, false).await?;
        let mut sentence = format!("{}: {}", step.done, lines(&done));
        if let Verb::Add(args) = &self.verb
            && let Some(added) = done.members.iter().find(|of| of.name == args.name)
        {
            let _ = write!(
                sentence,
                "\n{}",
                how_to_start(context, &done.members, added)
            );
        }
        context.done_lines(&done, sentence.lines())
    }

    /// The change that a subcommand asks for.
    fn step(&self, status: &ServerStatus) -> anyhow::Result<Step> {
        let find = |text: &str| find(status, text);
        Ok(match &self.verb {
            Verb::List | Verb::Plan(_) | Verb::Drain(_) => unreachable!("run() has handled them"),
            Verb::Add(args) => Step {
                what: format!("add server `{}` at {}", args.name, args.peer_address),
                done: format!("added `{}`", args.name),
                careful: args.careful,
                change: MemberChange::Add {
                    id: None,
                    member: NewMember {
                        name: args.name.clone(),
                        peer_address: args.peer_address.clone(),
                        client_address: args.client_address.clone(),
                        region: args.region.clone(),
                        priority: args.priority,
                        witness: args.witness,
                        standing: if args.promote {
                            LearnerStanding::Promoted
                        } else if args.spare {
                            LearnerStanding::Spare
                        } else {
                            LearnerStanding::Stays
                        },
                    },
                },
            },
            Verb::Promote(args) => {
                let member = find(&args.member)?;
                Step {
                    what: format!("let {} vote", called(member)),
                    done: format!("{} votes", called(member)),
                    careful: args.careful,
                    change: MemberChange::Promote { id: member.id },
                }
            }
            Verb::Remove(args) => {
                let member = find(&args.member)?;
                Step {
                    what: format!("remove {} for good", called(member)),
                    done: format!("removed {}", called(member)),
                    careful: args.careful,
                    change: MemberChange::Remove { id: member.id },
                }
            }
            Verb::Replace(args) => {
                let (old, new) = (find(&args.old)?, find(&args.new)?);
                Step {
                    what: format!("replace {} by {}", called(old), called(new)),
                    done: format!("replaced {} by {}", called(old), called(new)),
                    careful: args.careful,
                    change: MemberChange::Replace {
                        old: old.id,
                        new: new.id,
                    },
                }
            }
            Verb::Update(args) => {
                let member = find(&args.member)?;
                Step {
                    what: format!("change {}", called(member)),
                    done: format!("changed {}", called(member)),
                    careful: args.careful,
                    change: MemberChange::Update {
                        id: member.id,
                        update: MemberUpdate {
                            name: args.name.clone(),
                            peer_address: args.peer_address.clone(),
                            client_address: args.client_address.clone(),
                            region: args.region.clone(),
                            priority: args.priority,
                        },
                    },
                }
            }
            Verb::Shape(args) => Step {
                what: format!("change the quorums to: {}", shown(args.shape)),
                done: format!("changed the quorums to: {}", shown(args.shape)),
                careful: args.careful,
                change: MemberChange::Reshape { shape: args.shape },
            },
            Verb::Prefer(args) => {
                let regions = args.regions.split(',').map(str::trim);
                let regions = regions.filter(|region| !region.is_empty());
                let regions: Vec<String> = regions.map(str::to_owned).collect();
                Step {
                    what: format!("prefer {} for the leader", preferred(&regions)),
                    done: format!("preferred {} for the leader", preferred(&regions)),
                    careful: args.careful,
                    change: MemberChange::Prefer { regions },
                }
            }
            Verb::Undrain(args) => {
                let member = find(&args.member)?;
                Step {
                    what: format!("let {} lead again", called(member)),
                    done: format!("{} may lead again", called(member)),
                    careful: args.careful,
                    change: MemberChange::Undrain { id: member.id },
                }
            }
        })
    }
}

/// The command that starts an added server, listening on the ports it was added with.
fn how_to_start(context: &Context, members: &[ServerMember], added: &ServerMember) -> String {
    let endpoints = context.endpoints();
    let is_plain = endpoints.iter().all(|at| !at.starts_with("https://"));
    let scheme = if is_plain { "http" } else { "https" };
    let others = members.iter().filter(|of| of.id != added.id && !of.witness);
    let join: Vec<String> = others
        .filter(|of| !of.client_address.is_empty())
        .map(|of| format!("{scheme}://{}", of.client_address))
        .collect();
    let listen = |address: &str| {
        let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
        let is_local = ["127.0.0.1", "localhost"].contains(&host);
        let host = if is_local { "127.0.0.1" } else { "0.0.0.0" };
        format!("{host}:{port}")
    };
    let is_remote = !listen(&added.peer_address).starts_with("127.");
    let insecure = if is_plain && is_remote {
        " --insecure"
    } else {
        ""
    };
    let quoted = |word: &str| format!("'{}'", word.replace('\'', r"'\''"));
    let user = match context.user() {
        Some((name, _)) => format!(" --user {}    # with QUORATE_PASSWORD set", quoted(name)),
        None if context.has_certificates() => {
            "    # with access control, add a user's --cacert, --cert and --key".into()
        }
        None => String::new(),
    };
    format!(
        "now start server {} with the same settings as the others (TLS, --zookeeper-listen, --replace-silent-after-s ...):\n\
         quorate server --name {} --data-dir EMPTY-DIRECTORY \\\n    \
         --peer-listen {} --client-listen {}{insecure} \\\n    --join {}{user}",
        added.id,
        quoted(&added.name),
        listen(&added.peer_address),
        listen(&added.client_address),
        join.join(",")
    )
}

struct Step {
    what: String,
    done: String,
    careful: Careful,
    change: MemberChange,
}

fn preferred(regions: &[String]) -> String {
    let regions = Vec::from_iter(regions.iter().map(|it| quorate_text::printable(it)));
    match &regions[..] {
        [] => "no region".to_owned(),
        [one] => format!("region {one}"),
        _ => format!("regions {}", regions.join(", then ")),
    }
}

fn called(member: &ServerMember) -> String {
    if member.name.is_empty() {
        format!("server {}", member.id)
    } else {
        format!("server {} (`{}`)", member.id, member.name)
    }
}

fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| {
        first.to_uppercase().chain(letters).collect()
    })
}

pub(super) fn find<'a>(status: &'a ServerStatus, text: &str) -> Result<&'a ServerMember, Failure> {
    let found = status
        .members
        .iter()
        .find(|member| member.name == text || member.id.to_string() == text);
    found.ok_or_else(|| {
        Failure::new(Code::NotFound, format!("server `{text}` is not a member"))
            .with_hint("`quorate member list` lists the members")
    })
}

fn role(member: &ServerMember, leader: Option<ReplicaId>) -> &'static str {
    match (member.voter, member.witness) {
        (true, _) if leader == Some(member.id) => "leader",
        (true, true) => "witness",
        (true, false) => "voter",
        (false, true) => "learner (witness)",
        (false, false) if member.standing == LearnerStanding::Spare => "spare",
        (false, false) => "learner",
    }
}

/// The membership on one line.
fn lines(membership: &Membership) -> String {
    let names = |voter: bool| -> Vec<String> {
        let of = membership.members.iter().filter(|of| of.voter == voter);
        of.map(|of| {
            if of.name.is_empty() {
                of.id.to_string()
            } else {
                of.name.clone()
            }
        })
        .collect()
    };
    let mut text = format!(
        "version {}, voters {}",
        membership.config_epoch,
        names(true).join(" ")
    );
    let learners = names(false);
    if !learners.is_empty() {
        let _ = write!(text, ", learners {}", learners.join(" "));
    }
    let _ = write!(text, ", quorums: {}", shown(membership.shape));
    if membership.shape == QuorumShape::Majority {
        let voters = names(true).len();
        let _ = write!(text, " ({} of {voters})", voters / 2 + 1);
    }
    if membership.joint {
        text.push_str(" (by a joint step)");
    }
    if !membership.preferred_regions.is_empty() {
        let regions = preferred(&membership.preferred_regions);
        let _ = write!(text, ", leader preferred in {regions}");
    }
    text
}

/// A member, as it is listed.
#[derive(Serialize)]
struct Listed<'a> {
    #[serde(flatten)]
    member: &'a ServerMember,
    role: &'static str,
    /// How many entries it lacks of the leader's log, if known.
    lag: Option<u64>,
    silent_ms: Option<u64>,
    #[serde(skip)]
    never_heard: bool,
}

/// Lists the members, from the leader's view if it answers.
async fn list(context: &Context, client: &Client) -> anyhow::Result<u8> {
    let answers = client.status_of_all(context.timeout().min(ASK_MAX)).await;
    let statuses = answers.into_iter().filter_map(|(_, answer)| answer.ok());
    let best = statuses.max_by_key(|status| (status.leader == Some(status.id), status.term));
    let status = match best {
        Some(status) => status,
        None => client.status().await?,
    };
    if status.leader != Some(status.id) {
        output::note(format!(
            "note: no leader answered, so this is the view of server {}, which may be outdated",
            status.id
        ));
    }
    let listed: Vec<Listed> = status
        .members
        .iter()
        .map(|member| {
            let peer = status.peers.iter().find(|peer| peer.id == member.id);
            Listed {
                member,
                role: role(member, status.leader),
                lag: if member.id == status.id {
                    Some(0)
                } else {
                    peer.map(|peer| status.last_index.0.saturating_sub(peer.matched.0))
                },
                silent_ms: peer.and_then(|peer| peer.silent_ms),
                never_heard: !member.voter && peer.is_some_and(|peer| peer.matched.0 == 0),
            }
        })
        .collect();
    context.print(&listed, |listed| print_list(listed, &status))
}

fn print_list(listed: &[Listed], status: &ServerStatus) -> anyhow::Result<()> {
    Table::of(listed)
        .column("ID", |one| one.member.id)
        .column("NAME", |one| text_or_dash(&one.member.name))
        .column("ROLE", |one| match one.member.drained {
            true => format!("{}, drained", one.role),
            false => one.role.to_owned(),
        })
        .column("LAG", |one| or_dash(one.lag))
        // A learner that has acknowledged nothing was never heard, whatever `silent_ms` says.
        .column("SILENT", |one| match one.silent_ms {
            Some(_) if one.never_heard => "never heard".to_owned(),
            silent => or_dash(silent.map(|ms| format!("{ms} ms"))),
        })
        .column("PEERS AT", |one| text_or_dash(&one.member.peer_address))
        .column("CLIENTS AT", |one| text_or_dash(&one.member.client_address))
        .column("REGION", |one| text_or_dash(&one.member.region))
        .column("PRIORITY", |one| one.member.priority)
        .print()?;
    let joint = if status.joint {
        "; a change is under way"
    } else {
        ""
    };
    output::line(format!(
        "membership version {}, quorums: {}{joint}",
        status.config_epoch,
        shown(status.shape)
    ))?;
    if status.leader.is_none() {
        output::line("no leader: progress is unknown, and the membership cannot be changed")?;
    }
    if let Some(kept) = super::status::kept_by_witnesses(status) {
        output::line(kept)?;
    }
    if !status.preferred_regions.is_empty() {
        let regions = preferred(&status.preferred_regions);
        output::line(format!("the leader is preferred in {regions}"))?;
    }
    Ok(())
}
