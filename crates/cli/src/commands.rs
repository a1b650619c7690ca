//! The commands: one noun per file. Each parses its arguments, calls the SDK and prints.

pub(crate) mod accept_loss;
pub(crate) mod access;
pub(crate) mod advise;
pub(crate) mod agent;
pub(crate) mod approvals;
pub(crate) mod audit;
pub(crate) mod certs;
pub(crate) mod completion;
pub(crate) mod contend;
pub(crate) mod contract;
pub(crate) mod dev;
pub(crate) mod divergence;
pub(crate) mod export;
pub(crate) mod group;
pub(crate) mod guard;
pub(crate) mod import;
pub(crate) mod kv;
pub(crate) mod lease;
pub(crate) mod lock;
pub(crate) mod member;
pub(crate) mod node;
pub(crate) mod op;
pub(crate) mod overload;
pub(crate) mod proof;
pub(crate) mod recover;
pub(crate) mod redis;
pub(crate) mod server;
pub(crate) mod session;
pub(crate) mod shards;
pub(crate) mod snapshot;
pub(crate) mod status;
pub(crate) mod version;
pub(crate) mod why;

use futures_util::future::LocalBoxFuture;

use crate::args::Command;
use crate::context::Context;

/// Begins a command that needs a runtime, and returns the future of its exit code. The futures are
/// boxed: one future with all commands inside is slow to compile.
pub(crate) fn run<'a>(
    command: &'a Command,
    context: &'a Context,
) -> LocalBoxFuture<'a, anyhow::Result<u8>> {
    match command {
        Command::Server(server) => Box::pin(server.clone().run(context)),
        Command::Dev(dev) => Box::pin(dev.run(context)),
        Command::Demo(demo) => Box::pin(demo.run()),
        Command::DemoNode(node) => Box::pin(async { node.run(&context.for_lab()).await }),
        Command::DemoStoreNode(node) => Box::pin(async { node.run(&context.for_lab()).await }),
        Command::Status(status) => Box::pin(status.run(context)),
        Command::Advise(advise) => Box::pin(advise.run(context)),
        Command::Group(group) => Box::pin(group.run(context)),
        Command::Node(node) => Box::pin(node.run(context)),
        Command::Session(session) => Box::pin(session.run(context)),
        Command::Access(access) => Box::pin(access.run(context)),
        Command::Approvals(approvals) => Box::pin(approvals.run(context)),
        Command::Op(op) => Box::pin(op.run(context)),
        Command::Agent(agent) => Box::pin(agent.run(context)),
        Command::Shards(shards) => Box::pin(shards.run(context)),
        Command::Redis(redis) => Box::pin(redis.run(context)),
        Command::Divergence(divergence) => Box::pin(divergence.run(context)),
        Command::Overload(overload) => Box::pin(overload.run(context)),
        Command::Audit(audit) => Box::pin(audit.run(context)),
        Command::Certs(certs) => Box::pin(certs.run(context)),
        Command::Proof(proof) => Box::pin(proof.run(context)),
        Command::Kv(kv) => Box::pin(kv.run(context)),
        Command::Lease(lease) => Box::pin(lease.run(context)),
        Command::Import(import) => Box::pin(import.run(context)),
        Command::Export(export) => Box::pin(export.run(context)),
        Command::Recover(recover) => Box::pin(recover.run(context)),
        Command::Snapshot(snapshot) => Box::pin(snapshot.run(context)),
        Command::Lock(lock) => Box::pin(lock.run(context)),
        Command::Member(member) => Box::pin(member.run(context)),
        Command::TransferLeader(transfer) => Box::pin(transfer.run(context)),
        Command::AcceptLoss(accept) => Box::pin(accept.run(context)),
        Command::Why(why) => Box::pin(why.run(context)),
        Command::Contract(contract) => Box::pin(contract.run(context)),
        Command::Contend(contend) => Box::pin(contend.run(context)),
        Command::Exec(_)
        | Command::Guard(_)
        | Command::Step
        | Command::Completion(_)
        | Command::Man(_)
        | Command::Version
        | Command::Bench(_)
        | Command::DemoCheck(_) => {
            unreachable!("`main` runs this command without a runtime")
        }
    }
}
