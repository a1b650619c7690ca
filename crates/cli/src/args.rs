//! The command line: the table of subcommands, and an environment variable for every flag.

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use crate::commands::{
    access, agent, approvals, audit, completion, contend, contract, dev, export, group, guard,
    import, kv, lease, lock, member, node, op, proof, recover, server, session, shards, snapshot,
    status, why,
};
use crate::exit::HELP;
use crate::flags::Global;

/// Leader election and coordination for distributed services.
#[derive(Debug, Parser)]
#[command(name = "quorate", version, after_help = HELP, max_term_width = 120, propagate_version = false)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    /// PID of the parent process; this process exits when the parent dies.
    #[arg(long, hide = true, global = true, value_name = "PID")]
    pub(crate) die_with: Option<u32>,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The headings of `--help`, each with its commands.
pub(crate) const GROUPS: &[(&str, &[&str])] = &[
    ("Try it", &["demo", "dev", "bench"]),
    ("Diagnose", &["status", "why", "advise", "audit"]),
    (
        "Elect leaders",
        &["contend", "group", "node", "session", "contract"],
    ),
    (
        "Run databases",
        &[
            "redis",
            "shards",
            "agent",
            "op",
            "divergence",
            "accept-loss",
        ],
    ),
    ("Use keys", &["kv", "lease", "lock", "import", "export"]),
    ("Control access", &["certs", "access", "approvals", "proof"]),
    (
        "Run servers",
        &[
            "server",
            "member",
            "transfer-leader",
            "overload",
            "snapshot",
            "recover",
        ],
    ),
    ("Other", &["completion", "version"]),
];

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a server.
    ///
    /// Options come from the --config file, the environment and the command line. The command line
    /// overrides the environment, which overrides the file.
    Server(server::ServerArgs),
    /// Run three servers in this terminal, for development.
    Dev(dev::DevArgs),
    /// Start a cluster, kill its leaders, and check that no two ever led at once.
    ///
    /// Starts three servers and six nodes that contend in 1,000 groups, kills and pauses some of
    /// them, and compares the times at which each node believed that it led.
    Demo(quorate_lab::DemoArgs),
    /// Say whether the cluster is healthy, and show its servers and groups.
    ///
    /// The first line is a verdict: healthy, needs attention, or unavailable. The exit code is 0
    /// whenever a server answers; scripts read `verdict.state` from `-o json`.
    Status(status::StatusArgs),
    /// Report failovers by cause, and say what to tune.
    Advise(crate::commands::advise::AdviseArgs),
    /// Create, list and change groups, or move their leadership.
    Group(group::GroupArgs),
    /// List or drain nodes, the processes of your service.
    Node(node::NodeArgs),
    /// List and end the sessions of nodes and of ZooKeeper's clients.
    Session(session::SessionArgs),
    /// Make a CA, and TLS certificates for servers and clients.
    Certs(crate::commands::certs::CertsArgs),
    /// Manage users and their roles, and turn access control on.
    #[command(after_help = access::ROLES)]
    Access(access::AccessArgs),
    /// Approve, reject or override changes that wait for approvals.
    Approvals(approvals::ApprovalsArgs),
    /// Run rolling restarts, migrations and compactions on many nodes.
    Op(op::OpArgs),
    /// Run the agent, which executes the steps of operations on this node.
    Agent(agent::AgentArgs),
    /// Place, move, split and merge shards.
    Shards(shards::ShardsArgs),
    /// Run replicated Redis or Valkey: create a set, show it, switch its primary, change it.
    Redis(crate::commands::redis::RedisArgs),
    /// Show, merge or discard writes that a failover left on the former leader.
    Divergence(crate::commands::divergence::DivergenceArgs),
    /// Show or pin the cluster's mode under load, and limit a user's requests.
    Overload(crate::commands::overload::OverloadArgs),
    /// Show and verify the audit log: who led what, when and why.
    Audit(audit::AuditArgs),
    /// Prove who leads a group, and verify proofs.
    Proof(proof::ProofArgs),
    /// Read, write and watch keys.
    Kv(kv::KvArgs),
    /// Grant, renew and revoke leases. A lease's keys are deleted when it ends.
    Lease(lease::LeaseArgs),
    /// Run COMMAND while holding a lock.
    #[command(after_help = lock::HELP)]
    Lock(lock::LockArgs),
    /// Save the state to a file, inspect it, or start a new cluster from it.
    Snapshot(snapshot::SnapshotArgs),
    /// Save one survivor's state after a majority is lost for good; may lose writes.
    Recover(recover::RecoverArgs),
    /// Copy the data of etcd or ZooKeeper into Quorate, or keys back to etcd.
    Import(import::ImportArgs),
    /// Write the ZooKeeper tree as a snapshot, to go back to ZooKeeper.
    Export(export::ExportArgs),
    /// List, add, replace, drain and remove servers.
    Member(member::MemberArgs),
    /// Make another server the leading server.
    TransferLeader(status::TransferLeaderArgs),
    /// Explain why a node leads a group, and why the others do not.
    Why(why::WhyArgs),
    /// Elect a leader in a group or in shards whose newest data may be gone.
    ///
    /// An election waits while too few of the nodes with the data answer. This command shows which
    /// groups are blocked in this way, who would lead, and after which position writes would be
    /// lost. In a script, it changes something only with --yes. It needs the permission for a
    /// forced transfer.
    AcceptLoss(crate::commands::accept_loss::AcceptLossArgs),
    /// Print the phases of a leadership, and who may change each to the next.
    Contract(contract::ContractArgs),
    /// Run COMMAND for each group that this node leads, while it leads.
    ///
    /// COMMAND finds QUORATE_GROUP, QUORATE_TENURE and QUORATE_FENCING_TOKEN in its environment;
    /// its standard input is empty. It is started once for each tenure. When it exits, the group is
    /// released, and its exit code becomes that of this command. When the leadership ends or is not
    /// confirmed in time, COMMAND is stopped, and this command contends again.
    ///
    /// On SIGTERM or Ctrl-C, COMMAND is stopped and the group handed over. Without an answer from
    /// the servers this command gives up after --timeout, and the session ends after its TTL.
    #[command(visible_alias = "elect")]
    Contend(contend::ContendArgs),
    /// Measure the throughput and latency of Quorate's or etcd's servers.
    #[command(after_help = quorate_lab::BENCH_HELP)]
    Bench(quorate_lab::BenchArgs),
    /// Print a completion script for a shell.
    Completion(completion::CompletionArgs),
    /// Write man pages, one for each command.
    #[command(name = "__man", hide = true)]
    Man(completion::ManArgs),
    /// Print the version.
    Version,
    #[command(name = "__guard", hide = true)]
    Guard(guard::GuardArgs),
    #[command(name = "__exec", hide = true)]
    Exec(ExecArgs),
    #[command(name = "__step", hide = true)]
    Step,
    #[command(name = "__demo-node", hide = true)]
    DemoNode(quorate_lab::NodeProcessArgs),
    #[command(name = "__demo-store", hide = true)]
    DemoStoreNode(quorate_lab::StoreNodeArgs),
    #[command(name = "__demo-check", hide = true)]
    DemoCheck(quorate_lab::DemoCheckArgs),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ExecArgs {
    #[arg(long)]
    pub(crate) detach: bool,
    #[arg(last = true, required = true)]
    pub(crate) command: Vec<String>,
}

/// The command line. The flag `--min-safe` can also be set as `QUORATE_MIN_SAFE`.
pub(crate) fn command() -> clap::Command {
    crate::help::grouped(with_environment(Cli::command()))
}

/// Subcommands of `quorate member` that describe another server than the one that the environment
/// configures.
const OF_OTHERS: [&str; 2] = ["add", "update"];

fn with_environment(command: clap::Command) -> clap::Command {
    let is_member = command.get_name() == "member";
    let command = command.mut_args(|arg| match arg.get_long() {
        // No variable for internal flags, for flags that print and exit, and for flags that must
        // not be inherited by accident.
        None | Some("help" | "version" | "die-with" | "yes" | "force" | "prefix" | "from-key") => {
            arg
        }
        Some(_) if arg.is_hide_set() || arg.get_env().is_some() => arg,
        Some(long) => {
            // clap needs a static name. Leaked once per flag, at startup.
            let name: &'static str =
                format!("QUORATE_{}", long.to_uppercase().replace('-', "_")).leak();
            if is_meant(std::env::var(name).ok().as_deref()) {
                arg.env(name).hide_env_values(true)
            } else {
                arg
            }
        }
    });
    let names: Vec<String> = command
        .get_subcommands()
        .filter(|c| !c.get_name().starts_with("__"))
        .filter(|c| !(is_member && OF_OTHERS.contains(&c.get_name())))
        .map(|c| c.get_name().to_owned())
        .collect();
    names.iter().fold(command, |command, name| {
        command.mut_subcommand(name, with_environment)
    })
}

/// False for values to ignore: empty ones, and those that Kubernetes sets in every pod next to a
/// service named `quorate`, such as `QUORATE_PORT=tcp://10.0.0.1:2379`.
fn is_meant(value: Option<&str>) -> bool {
    value.is_none_or(|value| {
        let is_service = ["tcp://", "udp://", "sctp://"]
            .iter()
            .any(|scheme| value.starts_with(scheme));
        !value.is_empty() && !is_service
    })
}

/// The first variable whose value is in quotes: some readers of env files keep them.
fn quoted_variable(command: &clap::Command) -> Option<String> {
    let variables = command.get_arguments().filter_map(clap::Arg::get_env);
    let mut quoted = variables.filter(|name| {
        let value = std::env::var(name).unwrap_or_default();
        value.len() > 1
            && ['"', '\'']
                .iter()
                .any(|quote| value.starts_with(*quote) && value.ends_with(*quote))
    });
    let found = quoted
        .next()
        .map(|name| name.to_string_lossy().into_owned());
    found.or_else(|| command.get_subcommands().find_map(quoted_variable))
}

/// Whether the environment, and not the command line, asks for a dry run.
fn inherits_dry_run(matches: &ArgMatches) -> bool {
    match matches.subcommand() {
        Some((_, matches)) => inherits_dry_run(matches),
        None => {
            matches!(matches.try_get_one("dry_run"), Ok(Some(true)))
                && matches.value_source("dry_run") == Some(ValueSource::EnvVariable)
        }
    }
}

/// Parses the command line; exits with code 2 if it is wrong.
pub(crate) fn parse() -> Cli {
    let mut command = command();
    if let Some(name) = quoted_variable(&command) {
        let message = format!("the value of `{name}` includes quotes: write `{name}=value`");
        command.error(ErrorKind::InvalidValue, message).exit();
    }
    // Finding each command's examples takes longer than parsing, so only the help waits for it.
    let matches = (command.try_get_matches())
        .unwrap_or_else(|_| crate::help::with_examples(self::command()).get_matches());
    if inherits_dry_run(&matches) {
        crate::output::note("warning: QUORATE_DRY_RUN is set, so this command changes nothing");
    }
    Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    #[test]
    fn every_flag_has_an_environment_variable_but_those_that_must_be_meant() {
        fn check(command: &clap::Command, is_without: bool) {
            let is_member = command.get_name() == "member";
            for arg in command.get_arguments().filter(|arg| !arg.is_hide_set()) {
                let Some(long) = arg.get_long() else { continue };
                let must_be_meant = is_without
                    || ["help", "version", "yes", "force", "prefix", "from-key"].contains(&long);
                assert_eq!(
                    arg.get_env().is_none(),
                    must_be_meant,
                    "--{long} of `{}`",
                    command.get_name()
                );
            }
            command
                .get_subcommands()
                .filter(|c| !c.is_hide_set())
                .for_each(|c| check(c, is_member && OF_OTHERS.contains(&c.get_name())));
        }
        check(&command(), false);
    }

    #[test]
    fn variables_that_others_set_are_passed_over() {
        assert!(is_meant(None) && is_meant(Some("2379")) && is_meant(Some("http://a")));
        assert!(!is_meant(Some("")) && !is_meant(Some("tcp://10.0.0.1:2379")));
    }
}
