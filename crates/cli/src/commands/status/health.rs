//! The verdict of `quorate status`.

use quorate_client::api::{GroupView, QuorumShape, Role, ServerMember, ServerStatus};
use quorate_client::{Client, ErrorKind};
use quorate_server::peer_unreachable;
use quorate_types::Cause;

use super::{ASK_MAX, Asked, CERTIFICATE_DAYS, best, kept_by_witnesses, name, statuses};
use crate::context::Context;
use crate::output::{self, counted};
use crate::verdict::Verdict;

/// How the codes of warnings begin that are not about the server that reports them.
const OF_CLUSTER: [&str; 12] = [
    "agents_",
    "alarm",
    "degraded",
    "divergences_",
    "leader_failed",
    "mode_",
    "nodes_",
    "operations_",
    "primary_down",
    "restore_",
    "set_",
    "shards_",
];

/// `servers` has at least one answer.
pub(super) async fn judge(
    context: &Context,
    servers: &[Asked],
    only_endpoints: bool,
) -> anyhow::Result<Verdict> {
    let best = best(servers).expect("one has answered");
    let is_silent = |member: &&ServerMember| statuses(servers).all(|status| status.id != member.id);
    let silent = best.members.iter().filter(is_silent);
    // The others say whether they reach a member that was not asked.
    let silent = Vec::from_iter(
        silent.filter(|member| !only_endpoints && !member.client_address.is_empty()),
    );
    let mut problems = of_silence(servers, &silent, only_endpoints);
    problems.extend(servers.iter().flat_map(|server| of_server(server, &silent)));
    problems.extend(of_members(best));

    let Some(leader) = best.leader else {
        return Ok(Verdict::unavailable(
            "no server that answers knows a leader".to_owned(),
            problems,
        ));
    };
    if !have_enough_disks(best, servers, &silent) {
        let why = "too few servers can write to their disks".to_owned();
        return Ok(Verdict::unavailable(why, problems));
    }
    let endpoints = Vec::from_iter(
        servers
            .iter()
            .filter(has_state)
            .map(|server| server.endpoint.clone()),
    );
    if endpoints.is_empty() {
        problems.push("only a witness has answered, which knows no groups".to_owned());
        return Ok(Verdict::of(String::new(), problems));
    }
    let (client, limit) = (
        context.client_of(&endpoints)?,
        context.timeout().min(ASK_MAX),
    );
    // A server that has just lost its quorum still says that it leads, but cannot serve a read.
    let read = tokio::time::timeout(limit, client.current_status()).await;
    let is_served = read.is_ok_and(|answer| {
        answer
            .err()
            .is_none_or(|error| *error.kind() != ErrorKind::Retry)
    });
    if !is_served {
        let why = format!("no quorum has confirmed a read within {limit:?}");
        return Ok(Verdict::unavailable(why, problems));
    }

    let groups: u64 = best.groups.iter().map(|(_, count)| count).sum();
    let led = best.groups.iter().filter(|(phase, _)| phase.is_believed());
    let led: u64 = led.map(|(_, count)| count).sum();
    if led < groups {
        let unchecked = || {
            Some(format!(
                "{} of {groups} groups have no leader",
                groups - led
            ))
        };
        let found = tokio::time::timeout(limit, of_groups(&client)).await;
        let found = found.ok().and_then(Result::ok).unwrap_or_else(unchecked);
        problems.splice(0..0, found);
    }
    let (answers, members) = (statuses(servers).count(), best.members.len());
    let mut summary = format!(
        "{answers} of {members} servers answer, {} leads, and {led} of {groups} groups have a leader",
        name(best, leader)
    );
    if best.role != Role::Leader {
        summary += "; only the leading server reports on shards and operations, and was not asked";
    }
    Ok(Verdict::of(summary, problems))
}

fn has_state(server: &&Asked) -> bool {
    (server.status.as_ref()).is_some_and(|status| super::role(status) != "witness")
}

fn of_silence(servers: &[Asked], silent: &[&ServerMember], only_endpoints: bool) -> Vec<String> {
    if only_endpoints {
        let failed = servers.iter().filter(|server| server.status.is_none());
        return Vec::from_iter(failed.map(|server| format!("{} does not answer", server.endpoint)));
    }
    let line =
        |member: &&ServerMember| format!("server {} ({}) does not answer", member.id, member.name);
    silent.iter().map(line).collect()
}

/// The problems that a server reports of itself, except that it misses the silent ones.
fn of_server(server: &Asked, silent: &[&ServerMember]) -> Vec<String> {
    let Some(status) = &server.status else {
        return Vec::new();
    };
    let days = status.certificate_left_s.map(|left| left / (24 * 3_600));
    let own = [
        (status.disk_stalled_ms).map(|_| "its disk is stalled".to_owned()),
        (days.filter(|days| *days < CERTIFICATE_DAYS))
            .map(|days| format!("a certificate expires in {days} days")),
        (server.lacks_warnings).then(|| "it is too slow to report its warnings".to_owned()),
    ];
    let repeated = Vec::from_iter(
        silent
            .iter()
            .map(|member| peer_unreachable(member.id, &member.name)),
    );
    let warnings = server
        .warnings
        .iter()
        .filter(|warning| !repeated.contains(warning));
    let named = |problem: &str| format!("server {} ({}): {problem}", status.id, status.name);
    let warnings = warnings.map(|warning| {
        match OF_CLUSTER
            .iter()
            .any(|start| warning.code.starts_with(start))
        {
            true => warning.message.clone(),
            false => named(&warning.message),
        }
    });
    let own = own.iter().flatten().map(|problem| named(problem));
    own.chain(warnings).collect()
}

fn of_members(best: &ServerStatus) -> impl Iterator<Item = String> {
    let drained = best.members.iter().filter(|member| member.drained);
    let drained =
        drained.map(|member| format!("server {} ({}) is drained", member.id, member.name));
    kept_by_witnesses(best).into_iter().chain(drained)
}

/// False if stalled disks leave too few voters to commit. Reads may still succeed then.
fn have_enough_disks(best: &ServerStatus, servers: &[Asked], silent: &[&ServerMember]) -> bool {
    let voters = || best.members.iter().filter(|member| member.voter);
    let is_stalled = |voter: &ServerMember| {
        statuses(servers).any(|status| status.id == voter.id && status.disk_stalled_ms.is_some())
    };
    let needed = match best.shape {
        QuorumShape::Majority => voters().count() / 2 + 1,
        QuorumShape::Flexible { commit, .. } => usize::from(commit),
        // That depends on which voters are left.
        QuorumShape::Regions => 1,
    };
    let working = voters().filter(|voter| !is_stalled(voter) && !silent.contains(voter));
    !voters().any(is_stalled) || working.count() >= needed
}

/// Names the groups that lack a leader and should have one.
async fn of_groups(client: &Client) -> Result<Option<String>, quorate_client::Error> {
    let groups = client.list_all_groups("").await?.groups;
    let names = groups.iter().filter(|group| lacks_leader(group));
    let names = Vec::from_iter(names.map(|group| &group.state.name));
    Ok(names.first().map(|first| {
        format!(
            "no leader in {}: {}; see `quorate why {first}`",
            counted(names.len(), "group"),
            output::some_of(&names, names.len())
        )
    }))
}

/// A group that nobody contends in is idle, unless its last leader failed. The servers warn of
/// databases, which may serve without a leader.
fn lacks_leader(group: &GroupView) -> bool {
    let has_failed = matches!(
        group.state.vacancy,
        Some(Cause::Expired | Cause::WaitedOut | Cause::Overdue | Cause::Failed | Cause::Deposed)
    );
    let is_exempt = group.deleting || group.options.first_primary.is_some();
    !group.state.phase.is_believed() && !is_exempt && (group.contenders > 0 || has_failed)
}
