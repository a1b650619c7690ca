//! `quorate`: servers, commands for operators and scripts, and the demo, in one binary.
//!
//! Only this crate turns errors into `error: ...`, `hint: ...` and an exit code.

// These macros panic once the reader has gone; `output` does not.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod args;
mod authority;
mod certificate;
mod commands;
mod context;
mod files;
mod flags;
mod help;
mod hint;
mod host;
mod input;
mod plan;
mod verdict;

use std::process::ExitCode;
use std::time::Duration;

use mimalloc::MiMalloc;
use quorate_agent::process;
use quorate_frontend::{aside, clock, exit, logging, moves, output, plans, signals, watching};
use quorate_heap::Metered;

use args::{Cli, Command};
use context::Context;

#[global_allocator]
static ALLOCATOR: Metered<MiMalloc> = Metered(MiMalloc);

/// How long a server or an agent tries to print the error that ends it.
const ERROR_OUTPUT_TIMEOUT: Duration = Duration::from_secs(2);

fn main() -> ExitCode {
    let cli = args::parse();
    let is_service = match &cli.command {
        Command::Server(_) | Command::Agent(_) => true,
        Command::Redis(redis) => redis.is_service(),
        _ => false,
    };
    let is_holder = match &cli.command {
        Command::Contend(_) | Command::Lock(_) => true,
        Command::Lease(lease) => lease.is_keep_alive(),
        _ => false,
    };
    let _queues = is_holder.then(logging::queue_output);
    match run(cli) {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            let code = hint::code_of(&error);
            if is_service {
                // A stalled reader of the log must not keep a failed service from restarting.
                exit::force_after(ERROR_OUTPUT_TIMEOUT, code);
            }
            output::note(format!("error: {error:#}"));
            if let Some(hint) = hint::of(&error) {
                output::note(format!("hint: {hint}"));
            }
            ExitCode::from(code as u8)
        }
    }
}

fn run(cli: Cli) -> anyhow::Result<u8> {
    if let Some(parent) = cli.die_with {
        process::die_with(parent)?;
    }
    // These need no runtime, or must run before threads exist.
    match cli.command {
        Command::Exec(exec) => {
            // 127 is a shell's exit code for a command that cannot be run.
            let error = anyhow::Error::new(process::become_command(&exec.command, exec.detach));
            output::note(format!("error: {error:#}"));
            Ok(127)
        }
        Command::Guard(guard) => guard.run(),
        Command::Step => Ok(quorate_agent::supervisor::run()?),
        Command::Completion(completion) => completion.run(),
        Command::Man(man) => man.run(),
        Command::Version => commands::version::run(cli.global.output),
        Command::DemoCheck(check) => check.run(),
        Command::Bench(bench) => bench.run(&Context::new(cli.global).for_lab()),
        // These run servers of their own.
        command @ (Command::Server(_) | Command::Dev(_) | Command::Demo(_)) => {
            start(&Context::new(cli.global), &command)
        }
        command => start(&Context::new(cli.global).with_host_defaults(), &command),
    }
}

/// Whether the command writes files that contain cluster state. Only their owner may read them.
/// Commands that start other programs leave the umask alone.
fn keeps_state(command: &Command) -> bool {
    matches!(
        command,
        Command::Server(_)
            | Command::Dev(_)
            | Command::Demo(_)
            | Command::Recover(_)
            | Command::Snapshot(_)
    )
}

/// Whether the command can hold a session or a watch for long, and has no log of its own. The SDK
/// retries those without end, so only its warnings show why they fail.
fn stays_connected(command: &Command) -> bool {
    matches!(
        command,
        Command::Contend(_)
            | Command::Lock(_)
            | Command::Kv(_)
            | Command::Group(_)
            | Command::Node(_)
            | Command::Import(_)
    )
}

fn start(context: &Context, command: &Command) -> anyhow::Result<u8> {
    let log = stays_connected(command).then(logging::start_for_client);
    let _log = log.transpose()?;
    if keeps_state(command) {
        rustix::process::umask(rustix::fs::Mode::RWXG | rustix::fs::Mode::RWXO);
    }
    let mut builder = match command {
        Command::Agent(_) => tokio::runtime::Builder::new_current_thread(),
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder.enable_all().build()?;
    let outcome = runtime.block_on(commands::run(command, context));
    // Does not wait for blocking reads of standard input.
    runtime.shutdown_background();
    outcome
}
