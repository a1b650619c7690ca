//! The verdict of `quorate status`.

use quorate_client::ErrorKind;
use quorate_client::api::{QuorumShape, ServerMember, ServerStatus, Warning};
use quorate_server::peer_unreachable;

use super::{
    ASK_MAX, Asked, CERTIFICATE_DAYS, best, cluster_warnings, kept_by_witnesses, name, statuses,
};
use crate::context::Context;
use crate::verdict::Verdict;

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
    problems.extend(kept_by_witnesses(best));
    problems.extend(cluster_warnings(servers).map(|warning| warning.message.clone()));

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
    let (answers, members) = (statuses(servers).count(), best.members.len());
    let summary = format!(
        "{answers} of {members} servers answer, {} leads, and {led} of {groups} groups have a leader",
        name(best, leader)
    );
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
    let is_repeated = |warning: &Warning| (repeated.iter()).any(|it| it.message == warning.message);
    let warnings = (server.own_warnings()).filter(|warning| !is_repeated(warning));
    let named = |problem: &str| format!("server {} ({}): {problem}", status.id, status.name);
    let warnings = warnings.map(|warning| named(&warning.message));
    let own = own.iter().flatten().map(|problem| named(problem));
    own.chain(warnings).collect()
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
