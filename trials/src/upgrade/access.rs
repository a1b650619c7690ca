//! Access control and the audit log during an upgrade, through the commands of both releases.

use std::fs::{self, File};
use std::process::Command;

use anyhow::{Context, ensure};
use quorate_client::{Client, ClientOptions};

use super::servers::{ADMIN, PASSWORD, Servers, output_of};
use super::{Release, until};

/// The user of shard hosts and agents, who has only the role `node`.
pub(super) const NODE_USER: &str = "service";
const RELEASES: [Release; 2] = [Release::Released, Release::This { is_held: false }];

fn released(servers: &Servers, words: &str) -> Command {
    let mut command = servers.client(Release::Released);
    command.args(words.split(' '));
    command
}

/// Turns on the audit log and access control, and logs in.
pub(super) async fn enable(servers: &mut Servers) -> anyhow::Result<()> {
    output_of(&mut released(servers, "audit on"))?;
    let password = servers.path("password");
    fs::write(&password, PASSWORD)?;
    for (user, role) in [(ADMIN, "admin"), (NODE_USER, "node")] {
        let mut add = released(servers, "access add-user");
        output_of(add.arg(user).stdin(File::open(&password)?))?;
        output_of(released(servers, "access grant").args([user, role]))?;
    }
    output_of(&mut released(servers, "access enable"))?;
    servers.log_in().await
}

/// A client of the SDK that logs in as `user`.
pub(super) fn client(servers: &Servers, user: &str) -> anyhow::Result<Client> {
    let client = Client::lazy(servers.addresses().to_vec(), ClientOptions::default())?;
    Ok(client.with_user(user, PASSWORD))
}

/// Checks that the released program is refused with the reasons that it knows. Refusals are
/// replicated, so the next comparison of states covers them. Also notes the audit log's checkpoint.
pub(super) fn check(servers: &Servers) -> anyhow::Result<()> {
    for (user, words, reason) in [
        (None, "group list", "access control is on"),
        (
            Some(NODE_USER),
            "group delete upgrade/0",
            "lacks the role `operator`",
        ),
        (
            Some(ADMIN),
            "shards create none --count 0",
            "allowed: 1 to 10000",
        ),
        (
            Some(ADMIN),
            "shards move data/0001 host-0 old-0",
            "data/0001",
        ),
    ] {
        let mut command = servers.client_as(Release::Released, user, servers.addresses());
        let output = command.args(words.split(' ')).output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(
            !output.status.success() && error.contains(reason),
            "`quorate {words}`: expected a refusal with {reason:?}, found {error:?}"
        );
    }
    let keys = servers.path("keys.json");
    if !keys.exists() {
        fs::write(keys, output_of(&mut released(servers, "proof keys"))?)?;
    }
    let witness = "audit witness checkpoint.txt --keys keys.json --once";
    output_of(&mut released(servers, witness)).context("the audit log must continue")?;
    Ok(())
}

/// Both releases verify the audit log of every server, and find its beginning and its end.
pub(super) async fn verify_audit_log(servers: &Servers) -> anyhow::Result<()> {
    for server in servers.addresses().chunks(1) {
        let audit = |release, words: &str| {
            let mut command = servers.client_as(release, Some(ADMIN), server);
            output_of(command.arg("audit").args(words.split(' ')))
        };
        // A server that caught up by a snapshot fetches the items that it missed.
        until("a server has the whole audit log", async || {
            let items = audit(RELEASES[1], "all").unwrap_or_default();
            Ok(items.contains(NODE_USER) && items.contains("operation 1 (upgrade) is done"))
        })
        .await?;
        for release in RELEASES {
            audit(release, "verify")?;
        }
    }
    for (name, exporter) in ["old.jsonl", "new.jsonl"].into_iter().zip(RELEASES) {
        output_of(servers.client(exporter).args(["audit", "export", name]))?;
        for verifier in RELEASES {
            let verify = ["audit", "verify", name, "--keys", "keys.json"];
            output_of(servers.client(verifier).args(verify))?;
        }
    }
    println!("both releases verify the audit log of each server, and each other's exports");
    Ok(())
}
